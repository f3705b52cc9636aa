//! Makes a forget last against what the other region still has.
//!
//! Contract: a result that was forgotten does not come back by a merge. A forget does not cover an outcome that it has not seen,
//! except that an erase drops its result.

use super::apply::{Site, held_back};
use super::gap;
use super::table::Gap;
use crate::command::{Forget, ForgetMode};
use crate::record::Record;
use crate::reply::Reply;
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::{Change, Transition};

/// What a forget does, given what it would do without routes.
pub(super) fn make_last(
    decided: Transition,
    forget: &Forget,
    found: Option<&Record>,
    site: Site<'_>,
) -> Transition {
    if decided.reply != Reply::Forgotten {
        return decided;
    }
    if site.route.and_then(|route| route.gap).is_some_and(|gap| may_be_in(gap, forget, found, site)) {
        return held_back(gap::FIELD, "the record may be in the gap of its route");
    }
    let is_reset = forget.mode == ForgetMode::Reset;
    let Some(found) = found else { return decided };
    if site.route.is_none() && (found.routed.is_none() || is_reset) {
        return decided;
    }

    let mut ancestry = found.ancestry().into_owned();
    let is_repeated = !is_reset && ancestry.forgotten.has_seen(ancestry.granted);
    let has_no_outcome = found.ending().is_none() && found.conflicts().is_none();
    let spares_outcomes = site.rules().resets_only_what_it_saw() && is_reset && has_no_outcome;
    if !is_repeated && !spares_outcomes {
        ancestry.forgotten = ancestry.vector;
        // By this a merge tells it from a reset that has seen only an erase.
        if let Some(route) = site.route.filter(|_| site.rules().resets_only_what_it_saw() && is_reset) {
            ancestry.forgotten.advance(route.side, Token::NONE);
        }
    }

    let mut record = match &decided.change {
        Change::Remove => {
            // Their claims are yet to arrive, perhaps with the same results.
            for run in
                ancestry.conflicts.take().iter().flat_map(|it| &it.losers).filter(|run| run.detail.is_early)
            {
                let covered = &mut ancestry.forgotten.0[run.side.index()];
                *covered = run.token.max(*covered);
            }
            ancestry.suspect = None;
            ancestry.kept_until = ancestry.kept_until.max(end_of_copy(found, site));
            found.tombstone()
        }
        Change::Put(erased) => Record::clone(erased),
        Change::Keep => found.clone(),
    };
    ancestry.conflicts.iter_mut().for_each(|conflicts| conflicts.erase());
    record.routed = Some(Box::new(ancestry));
    if record == *found { decided } else { Transition::put(Reply::Forgotten, record) }
}

/// Whether the result that the caller wants gone may still arrive, perhaps under a token that is not known here.
fn may_be_in(gap: Gap, forget: &Forget, found: Option<&Record>, site: Site<'_>) -> bool {
    let waits = forget.mode == ForgetMode::Erase || (site.rules().resets_only_what_it_saw() && !forget.force);
    found.is_none_or(|record| {
        let is_old = record.token < gap.floor && waits;
        let is_erased_unended = site.rules().resets_only_what_it_saw()
            && forget.mode == ForgetMode::Reset
            && record.ending().is_none();
        // The old home may have an early outcome too. Only a reset covers that copy.
        let has_early = record.conflicts().is_some_and(|it| it.losers.iter().any(|run| run.detail.is_early));
        (record.state.checkpoint().is_some() && (record.is_placeholder() || is_old))
            || (is_erased_unended && is_old)
            || (has_early && forget.mode == ForgetMode::Erase)
    })
}

/// When the other region's copy of a record has ended by itself. The tombstone of a reset lasts as long, however late that
/// region hears of it.
fn end_of_copy(record: &Record, site: Site<'_>) -> LogTime {
    let Some(route) = site.route.filter(|_| site.rules().resets_only_what_it_saw()) else {
        return LogTime::ZERO;
    };
    let end = record.remembered_until(site.at.time).max(record.memory_ends_at());
    end.after(route.route.settings.max_skew_ms)
}
