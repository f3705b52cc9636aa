//! A release that names only its token, of a doubt that has come to stand for more runs.
//!
//! Its caller may have looked before those runs. Nothing in the call tells, and programs written for 0.2.0 cannot say, so a
//! refusal would stop them for good. The release is taken as if it had come before the doubt grew. The next claim is then put
//! in doubt under a new token, which nobody can have seen too early.

use super::ancestry::Missed;
use super::apply::Site;
use super::table::Gap;
use crate::address::Address;
use crate::command::Claim;
use crate::record::{Record, State};
use crate::transition::{Change, Transition};
use std::sync::Arc;

/// Notes in the record that a verdict without a condition has opened what that verdict may have missed.
pub(super) fn note(
    decided: Transition,
    address: &Address,
    found: Option<&Record>,
    site: Site<'_>,
) -> Transition {
    with_note(decided, found.and_then(|found| added_to(found, address, site)), site)
}

/// The same for a holder's release. It vouches for its own run, and may be repeated after a later one was lost. A gap needs no
/// note: only a verdict clears that.
pub(super) fn note_holder(decided: Transition, found: Option<&Record>, site: Site<'_>) -> Transition {
    let is_held = |record: &&Record| matches!(record.state, State::Claimed(_) | State::InDoubt(_));
    let missed = found.filter(is_held).filter(|it| it.token < site.lost.below).map(|_| Missed::Run);
    with_note(decided, missed, site)
}

fn with_note(mut decided: Transition, missed: Option<Missed>, site: Site<'_>) -> Transition {
    if let Change::Put(record) = &mut decided.change
        && site.rules().notes_partial_releases()
        && matches!(record.state, State::Open(_))
        && let Some(missed) = missed
    {
        let mut ancestry = record.ancestry().into_owned();
        ancestry.release_misses = Some(missed);
        Arc::make_mut(record).routed = Some(Box::new(ancestry));
    }
    decided
}

fn added_to(record: &Record, address: &Address, site: Site<'_>) -> Option<Missed> {
    let State::InDoubt(_) = record.state else { return None };
    // It may have been released and run again in the records that were lost.
    if record.token < site.lost.below {
        return Some(Missed::Run);
    }

    // A placeholder began after its gap, so a lookup for it covers every run of the other region.
    if record.ancestry().needs_verdict && !record.is_placeholder() {
        return Some(Missed::Run);
    }

    // However late this doubt began, the other region may have had one under the same token.
    site.table.gaps(address).any(|(_, gap)| record.token < gap.floor).then_some(Missed::Gap)
}

/// Whether the release of an open record does not clear this gap.
pub(super) fn misses_gap(record: &Record, gap: Gap) -> bool {
    record.token < gap.floor && missed_by(record) == Some(Missed::Gap)
}

/// Whether a claim would repeat an acknowledged or lost run that the release of its record does not cover.
pub(super) fn misses_run(claim: &Claim, record: &Record) -> bool {
    missed_by(record) == Some(Missed::Run)
        && record.revisions().map(|it| it.last) == claim.revision.map(|it| it.number())
}

fn missed_by(record: &Record) -> Option<Missed> {
    record.routed.as_ref()?.release_misses
}
