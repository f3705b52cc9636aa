//! Which steps of a split a log accepts.
//!
//! Contract: a step may come late, twice, or from a leader that was replaced. Whether it takes effect depends only on the
//! shard's [`ShardSplit`], never on its records: replicas differ in what they have reclaimed.

use super::state::{DropCursor, Giving, Phase, Scan, ShardSplit, Split};
use super::verb::{SplitStep, SplitVerb};
use crate::transition::At;

/// The state after a step; `None` if the step is refused.
pub(crate) fn accept(state: &ShardSplit, verb: &SplitVerb, at: At) -> Option<Split> {
    let child = verb.attempt.child();
    if verb.shard() != at.shard || !verb.rows().all(|(address, _)| child.contains(address)) {
        return None;
    }

    let before = state.or_whole(verb.attempt.parent);
    let is_child = at.shard == child.shard();
    let after = if is_child { in_child(&before, verb, at) } else { in_parent(&before, verb, at) }?;

    debug_assert!(after.slice.shard() == at.shard, "a shard has its own slice");
    debug_assert!(after.slice.modulus() >= before.slice.modulus(), "a slice only narrows");
    debug_assert!(after.attempt >= before.attempt, "attempts only rise");
    debug_assert!(before.slice.includes(after.slice), "a shard gains no address");
    debug_assert!(
        after.slice == before.slice || matches!(after.phase, Phase::Sealed | Phase::Dropping(_)),
        "a parent that gives addresses away still has their records"
    );
    debug_assert!(before.phase != Phase::Abandoned, "P10: an abandoned child never opens");
    debug_assert!(is_child || after.lost_until >= before.lost_until, "P14: a parent forgets no loss");
    match (&before.phase, &after.phase) {
        (Phase::Filling(from), Phase::Filling(to)) => debug_assert!(to > from, "P4: a cursor only rises"),
        (Phase::Filling(cursor), Phase::Whole) => {
            debug_assert!(cursor.scan == Scan::Ended, "P7: a child opens only with its whole slice");
        }
        (from, Phase::Sealed) => debug_assert!(matches!(from, Phase::Giving(_)), "P6: a seal ends a copy"),
        (Phase::Sealed, to) => debug_assert!(matches!(to, Phase::Dropping(_)), "a seal is never taken back"),
        _ => {}
    }
    Some(after)
}

fn in_child(child: &Split, verb: &SplitVerb, at: At) -> Option<Split> {
    // P10.
    if child.slice != verb.attempt.child() || child.attempt != verb.attempt.number {
        return None;
    }

    // P4. Cursors only rise, so a late copy of a `Fill` never fits again.
    let Phase::Filling(cursor) = &child.phase else { return None };
    let phase = match &verb.step {
        SplitStep::Fill(fill) if fill.from == *cursor && fill.to > fill.from => {
            Phase::Filling(fill.to.clone())
        }
        // P14: the `Open` of a lost child may reach the one that is filled again.
        SplitStep::Open(opening) if cursor.scan == Scan::Ended => {
            return Some(Split {
                phase: Phase::Whole,
                since: at.index,
                lost_until: opening.lost_until,
                ..*child
            });
        }
        SplitStep::Abandon => Phase::Abandoned,
        _ => return None,
    };
    Some(Split { phase, ..*child })
}

fn in_parent(parent: &Split, verb: &SplitVerb, at: At) -> Option<Split> {
    let whole = verb.attempt.parent;
    let attempt = verb.attempt.number;

    // P10. A later attempt may only begin, or end this one.
    let is_narrow = matches!(parent.phase, Phase::Sealed | Phase::Dropping(_));
    if attempt < parent.attempt || parent.slice != if is_narrow { whole.kept() } else { whole } {
        return None;
    }
    let is_running = attempt == parent.attempt;

    let wide = |phase| Some(Split { attempt, phase, ..*parent });
    let since = if is_narrow { parent.since } else { at.index };
    let narrow = |phase| Some(Split { slice: whole.kept(), attempt, phase, since, ..*parent });
    match (&parent.phase, &verb.step) {
        (Phase::Whole, SplitStep::Begin) if !is_running => {
            wide(Phase::Giving(Giving { changed: at.index, copied: at.index, copied_at: at.time }))
        }
        (Phase::Whole | Phase::Giving(_), SplitStep::Cancel) => wide(Phase::Whole),

        // P14.
        (Phase::Unsure, SplitStep::Resume(until)) => {
            wide(Phase::Whole).map(|it| Split { lost_until: it.lost_until.max(*until), ..it })
        }
        (Phase::Unsure, SplitStep::BeginDrop) => narrow(Phase::Dropping(DropCursor::default())),

        _ if !is_running => None,
        (Phase::Giving(giving), SplitStep::Copied(index)) if *index > giving.copied => {
            wide(Phase::Giving(Giving { copied: *index, copied_at: at.time, ..*giving }))
        }

        // P6.
        (Phase::Giving(giving), SplitStep::Seal(cursor)) if giving.is_copied(cursor) => narrow(Phase::Sealed),

        // P11.
        (Phase::Sealed, SplitStep::BeginDrop) => narrow(Phase::Dropping(DropCursor::default())),
        (Phase::Dropping(cursor), SplitStep::Drop(page)) if page.from == *cursor => {
            narrow(if page.to.records == Scan::Ended {
                Phase::Whole
            } else {
                Phase::Dropping(page.to.clone())
            })
        }
        _ => None,
    }
}
