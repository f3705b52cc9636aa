//! Claims that may have run in a gap.
//!
//! A claim that would be granted is suspect if it was first sent before the gap's end, however long before, or if it finds an
//! open record of its key or revision. A record clears it only if it was granted or resolved after the gap: a release by an old
//! holder does not, since a later attempt may have run in the gap.

use super::ancestry::{Ancestry, Suspect};
use super::apply::{Site, held_back, unavailable};
use super::partial_release;
use super::table::{Gap, RouteTable};
use crate::address::Address;
use crate::command::{Claim, Complete, Verb};
use crate::nonce::Nonce;
use crate::policy::{Mode, OnGap, OnLapse};
use crate::record::{InDoubt, Open, OpenCause, Prior, Record, State};
use crate::reply::{Granted, InDoubtReply, Reply};
use crate::shard_state::Step;
use crate::text::Reason;
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::{Change, Transition};
use crate::verbs::claim::{AHEAD_MAX_MS, is_same_request, shadow};
use crate::verbs::complete::{completed, leaves_doubt};
use crate::view::{StateKind, View};

/// The field of a refusal that a gap causes.
pub(super) const FIELD: &str = "gap";
const REFUSAL: &str = "the request may have run in a region that has failed: see `hapax region status`";
pub(super) const DOUBT_REASON: &str = "it may have run in another region";
const LOST_REASON: &str = "it may have run before a restore or a recovery";

/// Whether a claim that would be granted may have run in this gap. Expiry must have been applied to `found`.
fn is_suspect(claim: &Claim, found: Option<&Record>, gap: Gap, now: LogTime, format: u8) -> bool {
    if is_forgotten(claim, gap, now) {
        return false;
    }
    match gap.is_cleared(claim, found, format) {
        Some(is_cleared) => !is_cleared || found.is_some_and(|it| partial_release::misses_gap(it, gap)),
        None => claim.first_sent.is_some_and(|sent| sent < gap.end || sent > now.after(AHEAD_MAX_MS)),
    }
}

impl Gap {
    /// Whether the open record of a claim's request was granted or resolved after this gap; `None` if there is no such record.
    /// That of another request clears nothing. Expiry must have been applied to `found`.
    pub(crate) fn is_cleared(self, claim: &Claim, found: Option<&Record>, format: u8) -> Option<bool> {
        let is_own = |record: &&Record| {
            matches!(record.state, State::Open(_))
                && record.revisions().map(|it| it.last) == claim.revision.map(|it| it.number())
        };
        let record = found.filter(is_own)?;
        let resolved = record.resolution.as_ref().filter(|it| it.token == record.token);
        let is_cleared = record.token >= self.floor || resolved.is_some_and(|it| it.at >= self.end);
        (!is_cleared || format < 4 || is_same_request(record, claim, format)).then_some(is_cleared)
    }
}

/// Dates the doubt in a reply no earlier than the end of each gap that its token is from: later attempts may have run until then.
/// Callers wait for a doubt to reach a certain age before they trust a lookup.
pub fn date_doubt(reply: &mut Reply, gaps: impl FnOnce() -> Vec<Gap>) {
    match reply {
        Reply::InDoubt(doubt) => doubt.since = not_before(doubt.since, doubt.token, &gaps()),
        Reply::Granted(Granted { shadow_of: Some(real), .. }) => date_doubt(real, gaps),
        Reply::State(view) => date_view(view, gaps),
        _ => {}
    }
}

/// The same for a view.
pub fn date_view(view: &mut View, gaps: impl FnOnce() -> Vec<Gap>) {
    if view.state == StateKind::InDoubt {
        view.since = view.since.map(|since| not_before(since, view.token, &gaps()));
    }
}

fn not_before(since: LogTime, token: Token, gaps: &[Gap]) -> LogTime {
    gaps.iter().filter(|gap| token < gap.floor).map(|gap| gap.end).fold(since, LogTime::max)
}

/// Whether nothing that ran in the gap would be remembered by now.
fn is_forgotten(claim: &Claim, gap: Gap, now: LogTime) -> bool {
    gap.end.after(claim.terms.retention_success_ms).after(claim.terms.memory_ms).has_passed_at(now)
}

/// What a claim gets, given what it would get without gaps.
pub(super) fn check(
    decided: Transition,
    (claim, address): (&Claim, &Address),
    found: Option<&Record>,
    site: Site<'_>,
) -> Transition {
    let (Reply::Granted(granted), Change::Put(record)) = (&decided.reply, &decided.change) else {
        return decided;
    };
    let now = site.at.time;
    let by_lapse =
        if claim.terms.on_lapse == OnLapse::AlwaysTakeover { OnGap::Grant } else { OnGap::InDoubt };

    // The end of a gap does not answer this doubt, so a refusal would never end.
    if found.is_some_and(|it| it.doubts_next_revision() || partial_release::misses_run(claim, it)) {
        return match by_lapse {
            OnGap::Grant => take_over(granted, record),
            _ => unless_observed(claim, doubt((claim, record), found, 0, site)),
        };
    }

    let Some((route, _)) =
        site.table.gaps(address).find(|(_, gap)| is_suspect(claim, found, *gap, now, site.format))
    else {
        return decided;
    };
    match claim.on_gap.unwrap_or(by_lapse) {
        OnGap::Grant => take_over(granted, record),
        OnGap::Refuse => unless_observed(claim, held_back(FIELD, REFUSAL)),
        OnGap::InDoubt => unless_observed(claim, doubt((claim, record), found, route, site)),
    }
}

/// Under `observe`, a claim that is stopped gets a shadow grant, and changes nothing.
pub(super) fn unless_observed(claim: &Claim, stopped: Transition) -> Transition {
    if claim.terms.mode == Mode::Observe {
        Transition::keep(shadow(claim, Some(stopped.reply)))
    } else {
        stopped
    }
}

/// The grant as one that follows a marked attempt.
fn take_over(granted: &Granted, record: &Record) -> Transition {
    let mut record = Record { attempt: record.attempt.max(2), may_give_up: false, ..record.clone() };
    if let State::Claimed(claimed) = &mut record.state {
        (claimed.prior, claimed.marked) = (Prior::Marked, false);
    }
    if let Some(history) = &mut record.history {
        history.is_uncertain = true;
    }
    let granted = Granted {
        attempt: record.attempt,
        takeover: true,
        prior_mark: true,
        marked: false,
        ..granted.clone()
    };
    Transition::put(Reply::Granted(granted), record)
}

/// Puts a lapsed claim in doubt under its own token, so that its holder can still complete; or else the record that the claim
/// would be granted, as a placeholder.
fn doubt(
    (claim, granted): (&Claim, &Record),
    found: Option<&Record>,
    route: u64,
    site: Site<'_>,
) -> Transition {
    let now = site.at.time;
    let last = found.filter(|found| found.incarnation == granted.incarnation);
    let open = last.and_then(|last| if let State::Open(open) = &last.state { Some(open) } else { None });
    let lapse = open.filter(|open| open.cause == OpenCause::Lapsed).map(|open| open.since);
    let base = last.filter(|_| lapse.is_some()).unwrap_or(granted);
    let since = lapse.unwrap_or(now);
    let checkpoint = open.map(|open| open.checkpoint.clone()).unwrap_or_default();
    let marked = open.is_some_and(|open| open.marked);
    let mut record = base.with_state(State::InDoubt(InDoubt {
        claimed_at: since,
        since,
        checkpoint: checkpoint.clone(),
        marked,
    }));
    let is_vouched = open.is_none_or(|open| open.cause == OpenCause::Vouched);
    let first_sent = claim
        .first_sent
        .filter(|sent| *sent <= now && !found.is_some_and(|it| matches!(it.state, State::Open(_))));
    let suspect = Some(Suspect {
        is_placeholder: lapse.is_none(),
        is_vouched,
        route,
        first_sent: first_sent.unwrap_or_default(),
    });
    let ancestry = match found {
        Some(found) => found.ancestry().into_owned(),
        None => Ancestry { vector: super::Vector::default(), ..record.ancestry().into_owned() },
    };
    record.routed = Some(Box::new(Ancestry { suspect, ..ancestry }));
    if lapse.is_none() {
        // The claim has held nothing, so its retry must not hear that its claim has ended.
        record.nonce = Nonce::try_from([u8::MAX; 16]).unwrap_or(record.nonce);
    }
    let is_lost = site.route.is_none() && found.is_some_and(|it| it.token < site.lost_below);
    record.release_reason = Reason::new(if is_lost { LOST_REASON } else { DOUBT_REASON }).ok();
    let (token, attempt, revision) = (record.token, record.attempt, record.revisions().map(|it| it.last));
    Transition::put(Reply::InDoubt(InDoubtReply { token, attempt, since, checkpoint, revision }), record)
}

/// A holder that reports an unknown outcome, or the error of a revision, finds its claim in doubt already. From then on the
/// doubt is its own, and outlasts the gap.
pub(super) fn confirm(decided: Transition, token: Token, found: Option<&Record>) -> Transition {
    let is_taken =
        matches!(decided, Transition { reply: Reply::Released | Reply::Completed(_), change: Change::Keep });
    let Some(found) = found.filter(|it| is_taken && it.token == token && it.gap_doubt().is_some()) else {
        return decided;
    };
    let mut record = found.clone();
    if let (State::InDoubt(doubt), Some(ancestry)) = (&mut record.state, &mut record.routed) {
        (doubt.marked, ancestry.suspect) = (true, None);
    }
    Transition::put(decided.reply, record)
}

/// Takes the outcome of a holder whose claim a verdict has released, if only a placeholder has come since: that was no grant.
pub(super) fn complete_released(
    complete: &Complete,
    found: Option<&Record>,
    now: LogTime,
) -> Option<Transition> {
    let is_released =
        |record: &&Record| record.resolution.as_ref().is_some_and(|it| it.token == complete.token);
    let is_unfinished = |record: &&Record| record.is_placeholder() && record.state.checkpoint().is_some();
    let found =
        found.filter(is_released).filter(is_unfinished).filter(|it| !leaves_doubt(it, &complete.outcome))?;

    let mut record = Record { token: complete.token, resolution: None, ..found.clone() };
    record.routed.as_mut()?.suspect = None;
    let record = record.with_outcome(completed(&complete.outcome, complete.retention_ms, now));
    Some(Transition::put(super::conflict::late(complete, now), record))
}

/// Ends a doubt whose gap has closed: a placeholder is released, and a claim has lapsed again.
pub(super) fn clear(
    (token, address): (Token, &Address),
    found: Option<&Record>,
    site: Site<'_>,
) -> Transition {
    let Some(route) = site.route.filter(|route| route.gap.is_none()) else {
        return unavailable("the gap of the route is open");
    };
    let doubtful = found.filter(|record| record.token == token).and_then(|it| Some((it, it.gap_doubt()?)));
    let Some((record, suspect)) = doubtful.filter(|(_, suspect)| suspect.route == route.route.id) else {
        return Transition::keep(Reply::Ignored);
    };
    // The other region may have lost what it ran, although it has shipped all that it has.
    // And an outcome whose claim has not come with them is a run.
    let has_run = site.format >= 4 && record.conflicts().is_some();
    if has_run || site.table.gaps(address).any(|(_, gap)| suspect.first_sent < gap.end) {
        let mut kept = record.clone();
        kept.routed.iter_mut().for_each(|it| it.suspect = Some(Suspect { route: 0, ..suspect }));
        return Transition::put(Reply::Ignored, kept);
    }
    let (cause, since) = match (suspect.is_placeholder, suspect.is_vouched) {
        (false, _) => (OpenCause::Lapsed, record.state.since()),
        (true, false) => (OpenCause::Released, site.at.time),
        (true, true) => (OpenCause::Vouched, site.at.time),
    };
    let checkpoint = record.state.checkpoint().cloned().unwrap_or_default();
    let open = Open { cause, since, checkpoint, marked: record.state.is_marked() };
    Transition::put(Reply::Released, record.with_state(State::Open(open)))
}

/// What a gap has meant for a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GapReply {
    /// It was suspect, and put in doubt.
    InDoubt,
    /// It was suspect, and refused.
    Refused,
    /// It was suspect, and granted as a takeover.
    Granted,
    /// It had no `first_sent`, found no record, and was granted.
    Undated,
}

/// What a gap has meant for an applied command, with the prefix of that gap.
#[must_use]
pub fn gap_reply<'a>(step: &Step<'_>, table: &'a RouteTable) -> Option<(&'a super::Prefix, GapReply)> {
    let (Verb::Claim(claim), address, now) = (&step.command.verb, &step.command.address, step.at.time) else {
        return None;
    };
    table.gaps(address).find(|(_, gap)| !is_forgotten(claim, *gap, now))?;
    let found = step.found.and_then(|record| record.settle(now));
    let format = table.format_of(step.command);
    let was_suspect =
        || table.gaps(address).any(|(_, gap)| is_suspect(claim, found.as_deref(), gap, now, format));
    let reply = match (step.reply, step.change) {
        (Reply::InDoubt(_), Change::Put(_)) => GapReply::InDoubt,
        (Reply::Error(refusal), _) if refusal.text == REFUSAL => GapReply::Refused,
        (Reply::Granted(_), Change::Put(_)) if was_suspect() => GapReply::Granted,
        (Reply::Granted(granted), Change::Put(_)) if claim.first_sent.is_none() && !granted.takeover => {
            GapReply::Undated
        }
        _ => return None,
    };
    let lasting =
        || table.lasting_gaps.iter().map(|(prefix, _)| prefix).find(|prefix| prefix.covers(address));
    Some((table.find(address).map(|it| &it.route.prefix).or_else(lasting)?, reply))
}
