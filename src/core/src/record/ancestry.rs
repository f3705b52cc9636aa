//! What a routed record keeps about its changes in both regions.
//!
//! Contract: it lasts across incarnations, and for at least the route's grace after the last change: a record that is absent
//! by then stays as a tombstone, which callers cannot tell from no record.

use crate::bytes::Blob;
use crate::fingerprint::{Fields, Fingerprint};
use crate::forms::Forms;
use crate::limits;
use crate::outcome::{Outcome, OutcomeClass};
use crate::record::{Record, Settled, Spent, State};
use crate::route::Side;
use crate::text::Principal;
use crate::time::{LogTime, WallTime};
use crate::token::Token;
use crate::view::StateKind;
use bincode::{Decode, Encode};
use std::borrow::Cow;
use std::cmp::{Ordering, Reverse};

/// The runs that a conflict stores beside the kept one; further ones are only counted.
pub const LOSERS_MAX: usize = 4;
/// The bytes of their outcomes together. With the kept outcome, a record then fits a log entry and a chunk of a snapshot.
const LOSER_BYTES_MAX: usize = 2 * (limits::RESULT_BYTES + limits::METADATA_BYTES);
/// The most that [`Record::payload_bytes`] can be.
pub const PAYLOAD_BYTES_MAX: usize = LOSER_BYTES_MAX + limits::RESULT_BYTES + limits::METADATA_BYTES;

/// The unconfirmed starts of which a record keeps its first change.
pub(crate) const BRANCHES_MAX: usize = 4;

/// One change: where it was made, and its position there in the form of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Dot {
    /// The region.
    pub side: Side,
    /// The position.
    pub at: Token,
}

/// The position of a record's last change in each region, by [`Side`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Vector(pub [Token; 2]);

impl Vector {
    /// The last change in a region.
    #[must_use]
    pub fn of(self, side: Side) -> Token {
        self.0[side.index()]
    }

    /// Whether it includes a change.
    #[must_use]
    pub fn has_seen(self, dot: Dot) -> bool {
        self.of(dot.side) >= dot.at
    }

    pub(crate) fn join(self, other: Self) -> Self {
        Self([self.0[0].max(other.0[0]), self.0[1].max(other.0[1])])
    }

    /// Adds a change at `position`, and returns it.
    pub(crate) fn advance(&mut self, side: Side, position: Token) -> Dot {
        let own = &mut self.0[side.index()];
        *own = position.max(Token::from(own.as_u64().saturating_add(1)));
        Dot { side, at: *own }
    }
}

/// Concurrent vectors have no order.
impl PartialOrd for Vector {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        match (self.0[0].cmp(&other.0[0]), self.0[1].cmp(&other.0[1])) {
            (first, Ordering::Equal) => Some(first),
            (Ordering::Equal, second) => Some(second),
            (first, second) => (first == second).then_some(first),
        }
    }
}

/// What a routed record keeps about its changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ancestry {
    /// Its version vector.
    pub vector: Vector,
    /// It is not reclaimed before this time.
    pub kept_until: LogTime,
    /// The change that gave it its token.
    pub granted: Dot,
    /// The change that last moved its `current` revision.
    pub current: Option<Dot>,
    /// The change that last replaced its checkpoint.
    pub progress: Option<Dot>,
    /// Its vector at its last forget, which has dropped the results of all runs granted up to there.
    pub forgotten: Vector,
    /// Set if a gap has put its token in doubt.
    pub suspect: Option<Suspect>,
    /// Runs that may have happened beside its own.
    pub conflicts: Option<Box<Conflicts>>,
    /// Its vector before [early outcomes](RunDetail::is_early) were stored beside it, while nothing else has changed since.
    pub unchanged: Option<Vector>,
    /// Its doubt also stands for an acknowledged run, so its holder's release does not end it. In an entity whose last revision
    /// has ended, the next one begins with such a doubt.
    pub needs_verdict: bool,
    /// Set if it is open by a release that named only its token, and may rest on a lookup from before this.
    pub release_misses: Option<Missed>,
    /// What this region has done to the entity under its open gap.
    pub order: Option<Box<GapOrder>>,
    /// Its first changes after the last unconfirmed starts, the oldest first.
    pub branches: Box<[Branch]>,
}

/// What was added to a doubt after it could first be seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missed {
    /// A gap, which may still close.
    Gap,
    /// An acknowledged run, or one in records that were lost. Only a verdict answers it.
    Run,
}

/// The changes of a record since a start of its region that may have been on a copy of the disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Branch {
    /// The vector that the record had before.
    pub base: Vector,
    /// The first of them.
    pub first: Dot,
    /// Its time.
    pub time: LogTime,
    /// [`Ancestry::kept_until`] after it.
    pub kept_until: LogTime,
    /// The last of them that was merged with a version from the lost history, if there is such a version.
    pub merged: Token,
}

impl Ancestry {
    /// Adds branches, or what is newer about those that it has.
    pub(crate) fn add_branches(&mut self, branches: &[Branch]) {
        if branches.is_empty() {
            return;
        }

        let mut all = [&self.branches, branches].concat();
        all.sort_by_key(|it| (it.time, it.first.at, Reverse(it.merged)));
        all.dedup_by_key(|it| (it.time, it.first));
        self.branches = all[all.len().saturating_sub(BRANCHES_MAX)..].into();
    }

    /// Drops the results of the other runs that a forget in either region covers.
    pub(crate) fn drop_forgotten(&mut self) {
        let forgotten = self.forgotten;
        let is_erased = forgotten.has_seen(self.granted);
        for run in self.conflicts.iter_mut().flat_map(|conflicts| &mut conflicts.losers) {
            // An early one is of a later claim than the record's, or the repeated outcome of an earlier one in either region.
            let is_erased =
                if run.detail.is_early { forgotten.0.iter().any(|at| *at >= run.token) } else { is_erased };
            run.outcome.take_if(|_| is_erased || forgotten.has_seen(Dot { side: run.side, at: run.token }));
        }
    }
}

/// What a home has done to an entity while it lacked the last records of the old home.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GapOrder {
    /// The end of the gap, before any restart has widened it.
    pub end: WallTime,
    /// The home's generation at its last change.
    pub generation: u64,
    /// The last change of this region before that.
    pub before: Dot,
    /// No revision below this one has run here since. 0 if that is unknown, or if a grant has relied on `expect`.
    pub lowest: u64,
    /// The last token of the old home and the digest of its outcome, if it had one here when the next token was made.
    pub replaced: Option<(Token, [u8; 16])>,
}

/// A doubt that a gap has made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Suspect {
    /// Whether its token was never granted. Otherwise it is that of a lapsed claim.
    pub is_placeholder: bool,
    /// Whether there was no earlier attempt, or only such for which their holders vouched.
    pub is_vouched: bool,
    /// The route whose drained feed ends the doubt, or [`Suspect::UNTIL_IMPORTED`]; 0 if only a resolve does.
    pub route: u64,
    /// When its request was first sent; zero if an open record has made it suspect. A gap may turn out to be lasting later.
    pub first_sent: WallTime,
}

impl Suspect {
    /// In the place of a route: no feed closes the gap, but an operator can, after an import.
    pub const UNTIL_IMPORTED: u64 = u64::MAX;

    /// Whether closing its gap ends the doubt.
    #[must_use]
    pub fn ends_with_gap(self) -> bool {
        self.route != 0
    }
}

/// The runs that lost a merge, until an operator has acknowledged them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Conflicts {
    /// At least one, at most [`LOSERS_MAX`].
    pub losers: Vec<Run>,
    /// How many more there were.
    pub unlisted: u32,
}

/// One side of a conflict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    /// Its token.
    pub token: Token,
    /// The region that granted it.
    pub side: Side,
    /// Its state at the merge.
    pub state: StateKind,
    /// When that state began.
    pub since: LogTime,
    /// Its revision, and the highest one that had succeeded there.
    pub revisions: Option<(u64, Option<u64>)>,
    /// How it ended, and the digest of its outcome.
    pub ending: Option<(OutcomeClass, [u8; 16])>,
    /// Whether a resolve has decided how it ended.
    pub is_verdict: bool,
    /// Its outcome, unless that has expired, was forgotten or does not fit.
    pub outcome: Option<Outcome>,
    /// What only its record stores of it.
    pub detail: RunDetail,
}
crate::fields_except!(Run { token, side, state, since, revisions, ending, is_verdict, outcome } detail);

/// What it takes to make a run the kept one. Empty before command format 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RunDetail {
    /// Its request, if that is known.
    pub request: Option<Forms>,
    /// Until when its result was promised.
    pub expires_at: Option<LogTime>,
    /// Whether it is known to have run without the mark, if at all.
    pub is_unmarked: bool,
    /// Whether its holder has completed it here, before its claim has arrived from the old home.
    pub is_early: bool,
}

impl Conflicts {
    pub(super) fn has_details(&self) -> bool {
        self.losers.iter().any(|run| run.detail != RunDetail::default())
    }

    /// Adds a run, or what is newer about a known one.
    pub(crate) fn add(&mut self, mut run: Run) {
        let is_same = |known: &Run| {
            known.token == run.token && known.ending.zip(run.ending).is_none_or(|(a, b)| a == b)
        };
        if let Some(known) = self.losers.iter().position(is_same) {
            if self.losers[known].ending.is_some() {
                return;
            }
            self.losers.remove(known);
        }
        if self.losers.len() >= LOSERS_MAX {
            self.unlisted = self.unlisted.saturating_add(1);
            return;
        }
        let room = LOSER_BYTES_MAX.saturating_sub(self.outcome_bytes());
        run.outcome.take_if(|outcome| outcome.size_bytes() > room);
        self.losers.push(run);
    }

    /// The size of the stored outcomes.
    #[must_use]
    pub fn outcome_bytes(&self) -> usize {
        self.losers.iter().filter_map(|run| run.outcome.as_ref()).map(Outcome::size_bytes).sum()
    }

    /// Drops the stored outcomes.
    pub fn erase(&mut self) {
        self.losers.iter_mut().for_each(|run| run.outcome = None);
    }
}

impl Record {
    /// Its ancestry. A record from before its route was made in the first home, and starts with its token.
    #[must_use]
    pub fn ancestry(&self) -> Cow<'_, Ancestry> {
        let first = || {
            let granted = Dot { side: Side::First, at: self.token };
            Cow::Owned(Ancestry {
                vector: Vector([self.token, Token::NONE]),
                kept_until: LogTime::ZERO,
                granted,
                current: None,
                progress: None,
                forgotten: Vector::default(),
                suspect: None,
                conflicts: None,
                unchanged: None,
                needs_verdict: false,
                release_misses: None,
                order: None,
                branches: Box::default(),
            })
        };
        self.routed.as_deref().map_or_else(first, Cow::Borrowed)
    }

    /// The runs that may have happened beside its own.
    #[must_use]
    pub fn conflicts(&self) -> Option<&Conflicts> {
        self.routed.as_ref()?.conflicts.as_deref()
    }

    /// Set while it is in doubt only because of a gap.
    #[must_use]
    pub fn gap_doubt(&self) -> Option<Suspect> {
        self.routed.as_ref()?.suspect.filter(|_| matches!(self.state, State::InDoubt(_)))
    }

    /// Whether it is in doubt only until its gap is closed: no run of it is known, and none was acknowledged.
    #[must_use]
    pub fn is_only_suspect(&self) -> bool {
        let is_plain = |it: &Ancestry| it.conflicts.is_none() && !it.needs_verdict;
        self.gap_doubt().is_some_and(Suspect::ends_with_gap) && self.routed.as_deref().is_some_and(is_plain)
    }

    /// Whether its token was never granted. An outcome that it has is then a statement about a run in the gap.
    pub(crate) fn is_placeholder(&self) -> bool {
        self.routed.as_ref().and_then(|it| it.suspect).is_some_and(|suspect| suspect.is_placeholder)
    }

    /// Whether it is a placeholder that an early outcome has made: not even its request is known.
    pub(crate) fn awaits_claim(&self) -> bool {
        self.imported == Some(super::Matching::Unknown) && self.is_placeholder()
    }

    /// What must be stored of it at `now`: the record, its tombstone, or nothing.
    #[must_use]
    pub fn retained(&self, now: LogTime) -> Settled<'_> {
        let is_in_grace = || self.routed.as_ref().is_some_and(|it| !it.kept_until.has_passed_at(now));
        self.settle(now).or_else(|| is_in_grace().then(|| Cow::Owned(self.tombstone())))
    }

    /// The record without all that callers could see. It is the same whether or not the record was shrunk before.
    pub(crate) fn tombstone(&self) -> Self {
        let (completed_at, forgotten_at) = (LogTime::ZERO, LogTime::ZERO);
        Self {
            fingerprint: Fingerprint::EMPTY,
            fields: Fields::default(),
            principal: Principal::default(),
            first_trace: None,
            value: None,
            label: None,
            resolution: None,
            exact: None,
            is_protected: false,
            history: None,
            imported: None,
            too_old_at: None,
            ..self.with_state(State::Spent(Spent {
                class: None,
                digest: [0; 16],
                completed_at,
                forgotten_at,
            }))
        }
    }

    /// How it ended, and the digest of its outcome.
    pub(crate) fn ending(&self) -> Option<(OutcomeClass, [u8; 16])> {
        match &self.state {
            State::Completed(completed) => Some((completed.outcome.class, completed.digest)),
            State::Spent(spent) => spent.class.map(|class| (class, spent.digest)),
            State::Claimed(_) | State::Open(_) | State::InDoubt(_) => None,
        }
    }

    /// Its last request as one side of a conflict. Expiry must have been applied.
    #[must_use]
    pub fn run(&self) -> Run {
        Run {
            token: self.token,
            side: self.ancestry().granted.side,
            state: self.state.kind(),
            since: self.state.since(),
            revisions: self.revisions().map(|it| (it.last, it.current)),
            ending: self.ending(),
            is_verdict: self.resolution.as_ref().is_some_and(|it| it.token == self.token),
            outcome: if let State::Completed(it) = &self.state { Some(it.outcome.clone()) } else { None },
            detail: RunDetail::default(),
        }
    }

    /// The size of its large parts: outcomes, checkpoint and journal.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        let own = match &self.state {
            State::Completed(completed) => completed.outcome.size_bytes(),
            state => state.checkpoint().map_or(0, Blob::len),
        };
        own + self.flow.as_ref().map_or(0, |flow| flow.size_bytes())
            + self.conflicts().map_or(0, Conflicts::outcome_bytes)
    }
}

impl State {
    /// The recovery point of an attempt that has not ended.
    pub(crate) fn checkpoint(&self) -> Option<&Blob> {
        match self {
            Self::Claimed(claimed) => Some(&claimed.checkpoint),
            Self::Open(open) => Some(&open.checkpoint),
            Self::InDoubt(doubt) => Some(&doubt.checkpoint),
            Self::Completed(_) | Self::Spent(_) => None,
        }
    }

    /// Whether an attempt that has not ended is marked.
    pub(crate) fn is_marked(&self) -> bool {
        match self {
            Self::Claimed(claimed) => claimed.marked,
            Self::Open(open) => open.marked,
            Self::InDoubt(doubt) => doubt.marked,
            Self::Completed(_) | Self::Spent(_) => false,
        }
    }
}
