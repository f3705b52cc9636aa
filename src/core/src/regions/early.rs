//! Outcomes that arrive before their claims.
//!
//! Under a gap, an unknown token below the floor may be that of a running claim of the old home. Its outcome is listed beside
//! the record, like a run of a conflict, so the key is granted to nobody. When the claim arrives, it takes the outcome. If it
//! never does, the run stays listed for an operator.

use super::ancestry::{Ancestry, Dot, LOSERS_MAX, Run, RunDetail, Suspect, Vector};
use super::apply::{Site, is_at_ceiling, note_change, unavailable};
use super::route::Side;
use super::table::Gap;
use super::{conflict, gap};
use crate::address::Address;
use crate::bytes::Blob;
use crate::command::{Complete, FORMAT};
use crate::fingerprint::{Fields, Fingerprint};
use crate::nonce::Nonce;
use crate::policy::Policy;
use crate::record::{InDoubt, Matching, OpenCause, Record, State};
use crate::reply::Reply;
use crate::text::{Principal, Reason};
use crate::time::{LogTime, WallTime};
use crate::token::Token;
use crate::transition::Transition;
use crate::view::StateKind;

/// Marks a record that stands in for a claim which has not arrived.
pub(super) const STANDS_IN: Suspect =
    Suspect { is_placeholder: true, is_vouched: false, route: 0, first_sent: WallTime::ZERO };

/// Stores the outcome of a token that the record or tombstone `before` does not have. Returns `None` if the token is fenced.
pub(super) fn store(
    complete: &Complete,
    address: &Address,
    before: Option<&Record>,
    site: Site<'_>,
) -> Option<Transition> {
    let now = site.at.time;
    site.table.gaps(address).find(|(_, gap)| is_unknown(complete.token, before, *gap, site))?;

    let mut record = match before.filter(|record| record.settle(now).is_some()) {
        // A verdict has said the same of this run.
        Some(found)
            if found.is_placeholder()
                && found.ending().is_some_and(|it| it.1 == complete.outcome.digest()) =>
        {
            return Some(Transition::keep(Reply::AlreadyCompleted));
        }
        Some(found) if found.conflicts().is_some_and(|it| it.losers.len() >= LOSERS_MAX) => {
            return Some(conflict::refusal());
        }
        Some(found) => found.clone(),
        None => match site.at.token().filter(|_| !is_at_ceiling(site)) {
            Some(token) => placeholder(token, now),
            None => return Some(unavailable("the shard's tokens have reached the ceiling of the route")),
        },
    };

    let unchanged =
        before.map(Record::ancestry).map_or_else(Vector::default, |it| it.unchanged.unwrap_or(it.vector));
    record.routed = Some(Box::new(record.ancestry().into_owned()));
    note_change(&mut record, before, site);

    let run = Run {
        token: complete.token,
        side: site.route.map_or(Side::First, |route| route.side.other()),
        state: StateKind::Claimed,
        since: now,
        revisions: None,
        ending: None,
        is_verdict: false,
        outcome: None,
        detail: RunDetail { is_early: true, ..RunDetail::default() },
    };
    let ancestry = record.routed.as_mut()?;
    let run = conflict::ended(run, complete, now);
    ancestry.conflicts.get_or_insert_default().add(run);
    ancestry.unchanged = Some(unchanged);
    ancestry.drop_forgotten();
    Some(Transition::put(conflict::late(complete, now), record))
}

/// Whether a token may have been granted in this gap.
fn is_unknown(token: Token, before: Option<&Record>, gap: Gap, site: Site<'_>) -> bool {
    let is_superseded = |record: &Record| {
        let ancestry = record.ancestry();
        let is_since = |change: Token| (token..gap.floor).contains(&change);
        let has_seen = site.route.is_some_and(|route| ancestry.vector.of(route.side.other()) >= token);
        let was_forgotten = ancestry.forgotten.0.into_iter().any(is_since);
        // A placeholder is no grant. It may have replaced the lapsed claim of another revision, whose mark is in the gap.
        let may_be_displaced = record.gap_doubt().is_some_and(|it| it.is_placeholder)
            && record.history.is_some()
            && ancestry.current.is_none_or(|success| success.at < token);
        record.token == token
            || (has_seen && !may_be_displaced)
            || was_forgotten
            || (is_since(record.token) && !record.is_placeholder())
    };
    token < gap.floor && !before.is_some_and(is_superseded)
}

/// A record in doubt of which nothing is known. Only its claim or a verdict ends that.
pub(super) fn placeholder(token: Token, now: LogTime) -> Record {
    let mut record = Record {
        fingerprint: Fingerprint::EMPTY,
        fields: Fields::default(),
        incarnation: token,
        token,
        nonce: Nonce::OF_IMPORT,
        attempt: 1,
        principal: Principal::default(),
        first_trace: None,
        value: None,
        label: None,
        terms: Policy::default().terms(),
        resolution: None,
        exact: None,
        release_reason: Reason::new(gap::DOUBT_REASON).ok(),
        is_protected: false,
        history: None,
        imported: Some(Matching::Unknown),
        may_give_up: false,
        routed: None,
        too_old_at: None,
        flow: None,
        holder: None,
        state: State::InDoubt(InDoubt {
            claimed_at: now,
            since: now,
            checkpoint: Blob::default(),
            marked: true,
        }),
    };
    let ancestry =
        Ancestry { vector: Vector::default(), suspect: Some(STANDS_IN), ..record.ancestry().into_owned() };
    record.routed = Some(Box::new(ancestry));
    record
}

/// Whether a record only says how the run of `claim` has ended. The claim knows the request, its terms and its revisions.
pub(super) fn stands_in_for(record: &Record, claim: &Record) -> bool {
    let is_of_claim = record.awaits_claim() || (record.is_placeholder() && record.token == claim.token);
    is_of_claim && record.ending().is_some() && !claim.is_placeholder()
}

/// Before a merge: gives `claim` the early outcome that `beside` has of it, listed or as its own. Expiry must have been applied to both.
pub(super) fn join(claim: &mut Record, beside: &mut Record, now: LogTime) {
    // A reset has seen these outcomes.
    let is_absent = claim.settle(now).is_none();
    let forgotten = claim.ancestry().forgotten;
    beside.take_runs(|run| {
        let is_past = is_absent || run.token < claim.incarnation;
        run.detail.is_early && is_past && forgotten.has_seen(Dot { side: run.side, at: run.token })
    });

    let is_own = |run: &Run| run.detail.is_early && run.token == claim.token;
    let listed = beside.conflicts().and_then(|it| it.losers.iter().find(|run| is_own(run)));
    // A verdict does not say which revision it is about.
    let is_its_own = stands_in_for(beside, claim) && (beside.token == claim.token || claim.history.is_none());
    let Some(run) = listed.cloned().or_else(|| is_its_own.then(|| beside.lost_run(FORMAT))) else { return };
    let joined = match &claim.state {
        _ if is_absent => return,
        _ if claim.ending() == run.ending => claim.clone(),
        // Its holder has said something else there.
        _ if claim.ending().is_some() => return,
        State::Open(open) if matches!(open.cause, OpenCause::Released | OpenCause::Vouched) => return,
        state => {
            let outcome = run.outcome.clone().filter(|_| !matches!(state, State::Spent(_)));
            let ended = claim.with_outcome_of(&Run { outcome, ..run.clone() }, LogTime::ZERO);
            ended.unwrap_or_else(|| claim.clone().needing_verdict(run.since))
        }
    };
    beside.take_runs(is_own);

    let has_moved = joined.revisions() != claim.revisions();
    *claim = joined;
    if let Some(ancestry) = &mut claim.routed {
        ancestry.unchanged = None;
        ancestry.suspect = None;
        ancestry.current = if has_moved { Some(ancestry.granted) } else { ancestry.current };
    }
}
