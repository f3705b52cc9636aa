//! Decides the next step of a split from the states of both groups.
//!
//! Contract: nothing is remembered between two steps, so any leader of the parent continues where another has stopped. Either
//! state may be old. Silence is never taken for an answer.

use super::pages::{self, Source};
use super::state::{Attempt, FillCursor, Giving, Phase, Scan, ShardSplit};
use super::verb::{Opening, SplitStep, SplitVerb};
use crate::regions::ShardRoutes;
use crate::shard_state::ShardState;
use crate::time::{LogTime, WallTime};

/// How often the child's cursor is logged in the parent, ms of log time.
const COPIED_INTERVAL_MS: u64 = 10_000;

/// What the cluster asks of a parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Order {
    /// The newest attempt.
    pub attempt: Attempt,
    /// Whether it should go on. After the seal it does in any case.
    pub is_wanted: bool,
    /// When its child was last recovered, if ever.
    pub child_lost_until: WallTime,
}

/// The parent at one applied position, on a replica that was confirmed as its leader afterwards (P7).
#[derive(Clone, Debug)]
pub struct Parent {
    /// Its position and log time.
    pub state: ShardState,
    /// Its region routes and its lift.
    pub routes: ShardRoutes,
    /// Its slice and phase.
    pub split: ShardSplit,
    /// The leader's stamp.
    pub stamp: LogTime,
}

/// What is known of the child of the order's attempt.
#[derive(Clone, Debug)]
pub enum Child {
    /// Nothing.
    Silent,
    /// It was destroyed after [`Next::Discard`].
    Discarded,
    /// It has answered.
    Known {
        /// An applied state of it.
        split: ShardSplit,
        /// Whether its group has all its voters.
        has_voters: bool,
    },
}

/// What the parent's leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// It has this step proposed in the log of [`SplitVerb::shard`].
    Propose(SplitVerb),
    /// It decides again later.
    Wait(WaitsFor),
    /// The attempt's child never opens, and may be destroyed.
    Discard,
    /// The split has ended.
    Done,
}

/// Why a split cannot take a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitsFor {
    /// The order does not fit the parent's state.
    Order,
    /// The child has not answered.
    Child,
    /// The child lacks voters.
    Voters,
    /// The child has more of the parent's log than this replica has applied.
    Apply,
}

/// What the answer of a child proves about an attempt.
enum Proven<'a> {
    Nothing,
    Filling(&'a FillCursor),
    Open,
    NeverOpens,
}

impl Child {
    fn proves(&self, attempt: Attempt) -> Proven<'_> {
        let split = match self {
            Self::Silent => None,
            Self::Discarded => return Proven::NeverOpens,
            Self::Known { split, .. } => split.get(),
        };
        let split = split.filter(|it| it.slice == attempt.child() && it.attempt == attempt.number);
        match split.map(|it| &it.phase) {
            None => Proven::Nothing,
            Some(Phase::Filling(cursor)) => Proven::Filling(cursor),
            Some(Phase::Abandoned) => Proven::NeverOpens,
            Some(_) => Proven::Open,
        }
    }
}

/// The next step.
///
/// # Errors
/// Those of `source`.
pub fn next<S: Source>(order: Order, parent: &Parent, child: &Child, source: &S) -> Result<Next, S::Error> {
    let attempt = order.attempt;
    let own = parent.split.or_whole(attempt.parent);
    let propose = |step| Next::Propose(SplitVerb { attempt, step });

    // P10: records and `Open` go only to the child of the parent's own attempt.
    let is_running = own.attempt == attempt.number;
    let is_sealed = is_running && own.slice == attempt.parent.kept();
    if own.attempt > attempt.number || !(is_sealed || own.slice == attempt.parent) {
        return Ok(Next::Wait(WaitsFor::Order));
    }

    let next = match (&own.phase, child.proves(attempt)) {
        (Phase::Whole, Proven::Open) if is_sealed => Next::Done,

        // P14: a child that was lost after the seal gets the leftovers, and then opens like any other (P7).
        (_, Proven::Filling(cursor)) if is_sealed && cursor.is_refill() && cursor.scan != Scan::Ended => {
            propose(SplitStep::Fill(pages::refill(attempt.child(), cursor, parent.state.time, source)?))
        }
        (_, Proven::Filling(_)) if is_sealed => propose(SplitStep::Open(opening(parent))),
        (Phase::Whole, _) if is_sealed => Next::Wait(WaitsFor::Child),

        // P10: a child is discarded only after its attempt has ended in the parent's log.
        (Phase::Whole, _) if is_running => Next::Discard,
        (Phase::Whole | Phase::Giving(_), _) if !order.is_wanted => propose(SplitStep::Cancel),
        (Phase::Whole | Phase::Giving(_), Proven::NeverOpens) => propose(SplitStep::Cancel),
        (Phase::Whole | Phase::Giving(_), Proven::Filling(it)) if it.is_refill() => {
            propose(SplitStep::Cancel)
        }
        (Phase::Giving(_), _) if !is_running => propose(SplitStep::Cancel),

        // P6.
        (Phase::Whole, Proven::Filling(_)) => match child {
            Child::Known { has_voters: true, .. } => propose(SplitStep::Begin),
            _ => Next::Wait(WaitsFor::Voters),
        },
        (Phase::Giving(giving), Proven::Filling(cursor)) => {
            copy(attempt, parent, giving, cursor, source)?.map_or(Next::Wait(WaitsFor::Apply), propose)
        }

        // P11.
        (Phase::Sealed | Phase::Unsure, Proven::Open) => propose(SplitStep::BeginDrop),
        (Phase::Dropping(cursor), Proven::Open) => {
            propose(SplitStep::Drop(pages::leftovers(attempt.child(), cursor, source)?))
        }

        // P14: an `Open` of the lost group may still be on its way.
        (Phase::Unsure, Proven::Filling(_)) => propose(SplitStep::Abandon),
        (Phase::Unsure, Proven::NeverOpens) => propose(SplitStep::Resume(order.child_lost_until)),

        _ => Next::Wait(WaitsFor::Child),
    };

    check_step(&next, is_sealed, &child.proves(attempt));
    Ok(next)
}

/// What must be known before each step that cannot be taken back.
fn check_step(next: &Next, is_sealed: bool, child: &Proven<'_>) {
    let is_open = matches!(child, Proven::Open);
    match next {
        Next::Propose(SplitVerb { step: SplitStep::Open(_), .. }) => {
            debug_assert!(is_sealed, "P7: a child opens only after its parent's seal");
        }
        Next::Propose(SplitVerb { step: SplitStep::BeginDrop | SplitStep::Drop(_), .. }) => {
            debug_assert!(is_open, "P11: leftovers stay until the child is open");
        }
        Next::Propose(SplitVerb { step: SplitStep::Resume(_), .. }) => {
            debug_assert!(matches!(child, Proven::NeverOpens), "P14: silence is no leave to resume");
        }
        Next::Discard => debug_assert!(!is_sealed, "P10: the child of a sealed parent is never discarded"),
        Next::Done => debug_assert!(is_sealed && is_open, "a split ends with both halves served"),
        Next::Propose(_) | Next::Wait(_) => {}
    }
}

/// The next step of the copy; `None` if this replica is behind the cursor.
fn copy<S: Source>(
    attempt: Attempt,
    parent: &Parent,
    giving: &Giving,
    cursor: &FillCursor,
    source: &S,
) -> Result<Option<SplitStep>, S::Error> {
    // P5: its records would be older than the cursor says.
    if (parent.state.index, 0) < (cursor.index, cursor.commands) {
        return Ok(None);
    }

    if giving.is_copied(cursor) {
        return Ok(Some(SplitStep::Seal(cursor.clone())));
    }
    if cursor.index > giving.copied && giving.copied_at.after(COPIED_INTERVAL_MS) <= parent.stamp {
        return Ok(Some(SplitStep::Copied(cursor.index)));
    }

    // P5: without the log, a second scan would keep the keys that were forgotten since.
    let fill = pages::fill(attempt.child(), cursor, &parent.state, source)?;
    Ok(Some(fill.map_or(SplitStep::Cancel, SplitStep::Fill)))
}

fn opening(parent: &Parent) -> Opening {
    Opening {
        floor: parent.routes.token_after(parent.state.epoch, parent.state.index),
        lift: parent.routes.lift,
        lost_until: parent.split.get().map_or(WallTime::ZERO, |it| it.lost_until),
        time: parent.stamp.max(parent.state.time),
        routes: parent.routes.table.clone(),
    }
}
