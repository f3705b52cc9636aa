//! Claims that may have run in a gap.
//!
//! A claim that would be granted is suspect if it is dated before the gap's end, however long before, or if it finds an open
//! record of its key or revision. A record clears it only if it was granted or resolved after the gap: a release by an old holder
//! does not, since a later attempt may have run in the gap. A claim without a date and without a record waits while a loss is shown.
//!
//! | date | proves that a request is new | proves that it is old |
//! |---|---|---|
//! | `first_sent` | from the end on | before the end |
//! | the time of its key or event | from a minute after the end, and up to now | before the end |
//! | a broker's timestamp | never: a producer's second copy has a later one | before the end, or before the memory |

use super::ancestry::{Ancestry, Suspect};
use super::apply::{Site, held_back, unavailable};
use super::key_time::key_time;
use super::losses::KnownGaps;
use super::partial_release;
use super::table::{Gap, RouteTable};
use crate::Dated;
use crate::address::Address;
use crate::command::{Claim, Command, Complete, Verb};
use crate::formats::FormatRules;
use crate::nonce::Nonce;
use crate::policy::{Mode, OnGap, OnLapse};
use crate::record::{InDoubt, Open, OpenCause, Prior, Record, State};
use crate::reply::{Granted, InDoubtReply, Reply};
use crate::shard_state::Step;
use crate::text::Reason;
use crate::time::{LogTime, WallTime};
use crate::time_conversion::Ahead;
use crate::token::Token;
use crate::transition::{Change, Transition, decide_in};
use crate::verbs::claim::{AHEAD_MAX_MS, is_same_request, shadow, too_old_at};
use crate::verbs::complete::{completed, leaves_doubt};
use crate::view::StateKind;

/// The field of a refusal that a gap causes.
pub(super) const FIELD: &str = "gap";
const REFUSAL: &str = "the request may have run in a region that has failed: see `hapax region status`";
const REFUSAL_OF_LOST: &str = "the request may have run before records were lost: see `hapax status`";
const REFUSAL_OF_UNDATED: &str = "records were lost, and nothing shows that this request is new. It waits until an operator \
    has closed the gap: see `hapax status`";
const REFUSAL_BY_OLD_MAP: &str = "records were lost, and the shard's leader does not have the map that says so. If this lasts, \
    run `hapax gap declare` again";
pub(super) const DOUBT_REASON: &str = "it may have run in another region";
pub(super) const LOST_REASON: &str = "it may have run before a restore or a recovery";
const QUEUED_REASON: &str = "it was queued longer ago than keys are remembered";

/// How far the clock that made a key or an event may have been ahead at the end of a gap, ms.
const CREATOR_AHEAD_MAX_MS: u64 = 60_000;
/// By how much such a time may be after the leader's clock without being in the future, ms.
const CLOCK_TOLERANCE_MS: u64 = 1_000;

/// What a gap means for a claim that would be granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Finding {
    /// It has not run in the gap.
    New,
    /// Nothing tells.
    Undated,
    /// It may have run in the gap.
    Suspect,
}

/// A claim that would be granted, with all that gaps judge it by.
struct Candidate<'a> {
    claim: &'a Claim,
    address: &'a Address,
    /// Expiry must have been applied.
    found: Option<&'a Record>,
    now: LogTime,
    /// The format whose rules apply to its record.
    format: u8,
    /// `None` before the format in which a claim is dated by more than `first_sent`.
    known: Option<KnownGaps>,
}

impl<'a> Candidate<'a> {
    fn of(
        claim: &'a Claim,
        command: &'a Command,
        found: Option<&'a Record>,
        now: LogTime,
        table: &RouteTable,
    ) -> Self {
        // A gap may open between the leader's look and apply.
        let known = claim.gaps.as_deref().copied().unwrap_or_default();
        let known = (FormatRules::of(command.format).every_loss_is_a_gap()).then_some(known);
        Self { claim, address: &command.address, found, now, format: table.format_of(command), known }
    }

    /// The gaps that count for it, each with what ends a doubt of it. That of a route comes last: its end clears no other one.
    fn gaps(&self, table: &'a RouteTable) -> impl Iterator<Item = (u64, Gap)> {
        let lost = self.known.and_then(|known| known.lost).map(|gap| (Suspect::UNTIL_IMPORTED, gap));
        let of_table = table.gaps(self.address).filter_map(|(route, gap)| match self.known {
            Some(known) => {
                Some((if route == 0 { Suspect::UNTIL_IMPORTED } else { route }, known.of_region(gap)?))
            }
            None => Some((route, gap.only_assumed())),
        });
        let retention_max_ms = self.known.map_or(0, |known| known.retention_max_ms);
        let all = lost.into_iter().chain(of_table);
        all.filter(move |(_, gap)| !gap.is_forgotten(self.claim.terms, retention_max_ms, self.now))
    }

    fn finding(&self, gap: Gap) -> Finding {
        let suspect_if = |is_suspect| if is_suspect { Finding::Suspect } else { Finding::New };

        // A record always wins.
        let wall = self.known.map(|known| known.wall).filter(|wall| *wall > WallTime::ZERO);
        let ahead = wall.map(|wall| Ahead::between(self.now, wall)).unwrap_or_default();
        if let Some(is_cleared) = gap.is_cleared(self.claim, self.found, self.format, ahead) {
            return suspect_if(
                !is_cleared || self.found.is_some_and(|it| partial_release::misses_gap(it, gap)),
            );
        }

        // Log time may be held, far behind the clocks of callers.
        let latest = self.now.as_wall_time().max(self.known.map_or(WallTime::ZERO, |known| known.wall));
        if let Some(sent) = self.claim.first_sent.map(LogTime::as_wall_time) {
            return suspect_if(sent < gap.end || sent > latest.after(AHEAD_MAX_MS));
        }
        if self.known.is_none() {
            return Finding::Undated;
        }

        let new_times = gap.end.after(CREATOR_AHEAD_MAX_MS)..=latest.after(CLOCK_TOLERANCE_MS);
        let created = || creation_times(self.claim, self.address);
        let queued = self.claim.dated.and_then(Dated::queued).map(LogTime::as_wall_time);
        if created().chain(queued).any(|time| time < gap.end) {
            Finding::Suspect
        } else if created().any(|time| new_times.contains(&time)) {
            Finding::New
        } else {
            Finding::Undated
        }
    }

    /// The first gap in which it is suspect.
    fn suspect_in(&self, table: &'a RouteTable) -> Option<(u64, Gap)> {
        self.gaps(table).find(|(_, gap)| self.finding(*gap) == Finding::Suspect)
    }

    /// Whether a loss is shown, and nothing dates it.
    fn must_wait(&self, table: &'a RouteTable) -> bool {
        self.gaps(table).any(|(_, gap)| gap.is_shown() && self.finding(gap) == Finding::Undated)
    }
}

/// The times before which a request cannot have been sent. The key of an entity is older than its revisions, and dates none.
fn creation_times(claim: &Claim, address: &Address) -> impl Iterator<Item = WallTime> {
    let of_event = if let Some(Dated::Created(time)) = claim.dated { Some(time) } else { None };
    let of_key = key_time(address.key()).filter(|_| claim.revision.is_none());
    of_event.into_iter().chain(of_key).map(LogTime::as_wall_time)
}

/// Whether nothing in a claim could show it to be new after a loss.
#[must_use]
pub fn is_undated(claim: &Claim, address: &Address) -> bool {
    claim.first_sent.is_none() && creation_times(claim, address).next().is_none()
}

/// Whether a claim's message was queued so long ago that its record may have been forgotten.
pub(crate) fn is_queued_before_memory(claim: &Claim, now: LogTime) -> bool {
    claim.dated.and_then(Dated::queued).is_some_and(|queued| too_old_at(claim, queued).has_passed_at(now))
}

impl Gap {
    /// Whether the open record of a claim's request was granted or resolved after this gap; `None` if there is no such record.
    /// That of another request clears nothing. Expiry must have been applied to `found`.
    pub(crate) fn is_cleared(
        self,
        claim: &Claim,
        found: Option<&Record>,
        format: u8,
        ahead: Ahead,
    ) -> Option<bool> {
        let is_own = |record: &&Record| {
            matches!(record.state, State::Open(_))
                && record.revisions().map(|it| it.last) == claim.revision.map(|it| it.number())
        };
        let record = found.filter(is_own)?;
        let resolved = record.resolution.as_ref().filter(|it| it.token == record.token);
        let is_cleared = record.token >= self.floor
            || resolved.is_some_and(|it| ahead.earliest_wall_time(it.at) >= self.end);
        (!is_cleared
            || !FormatRules::of(format).clears_gap_for_one_request()
            || is_same_request(record, claim, format))
        .then_some(is_cleared)
    }
}

/// What a claim gets, given what it would get without gaps.
pub(super) fn check(
    decided: Transition,
    (claim, command): (&Claim, &Command),
    found: Option<&Record>,
    site: Site<'_>,
) -> Transition {
    let (Reply::Granted(granted), Change::Put(record)) = (&decided.reply, &decided.change) else {
        return decided;
    };
    if claim.gaps.as_ref().map_or(Token::NONE, |known| known.floor) < site.lost.declared {
        return unless_observed(claim, held_back(FIELD, REFUSAL_BY_OLD_MAP));
    }

    let now = site.at.time;
    let by_lapse =
        if claim.terms.on_lapse == OnLapse::AlwaysTakeover { OnGap::Grant } else { OnGap::InDoubt };

    // The end of a gap does not answer these doubts, so a refusal would never end.
    let is_lost = site.route.is_none() && found.is_some_and(|it| it.token < site.lost.below);
    let reason = if is_lost { LOST_REASON } else { DOUBT_REASON };
    let needs_verdict = match found {
        Some(it) if it.doubts_next_revision() || partial_release::misses_run(claim, it) => Some(reason),
        None if is_queued_before_memory(claim, now) => Some(QUEUED_REASON),
        _ => None,
    };
    if let Some(reason) = needs_verdict {
        return match by_lapse {
            OnGap::Grant => take_over(granted, record),
            _ => unless_observed(claim, doubt((claim, record), found, 0, reason, now)),
        };
    }

    let candidate = Candidate::of(claim, command, found, now, site.table);
    let on_gap = claim.on_gap.unwrap_or(by_lapse);
    let waits = on_gap != OnGap::Grant && candidate.must_wait(site.table);
    let Some((route, gap)) = candidate.suspect_in(site.table) else {
        // New requests look the same, and a doubt for each would bury the operator.
        return if waits { unless_observed(claim, held_back(FIELD, REFUSAL_OF_UNDATED)) } else { decided };
    };

    // The end of this gap must not free a key that waits for another one.
    let route = if waits { Suspect::UNTIL_IMPORTED } else { route };
    let is_own = candidate.known.is_some_and(|known| known.lost == Some(gap));
    let (refusal, reason) = if is_own { (REFUSAL_OF_LOST, LOST_REASON) } else { (REFUSAL, reason) };
    match on_gap {
        OnGap::Grant => take_over(granted, record),
        // The standby may still send the lost record back, and a doubt would pass for newer than that.
        OnGap::InDoubt if is_own && gap.is_shown() && site.route.is_some() => {
            unless_observed(claim, held_back(FIELD, refusal))
        }
        OnGap::Refuse => unless_observed(claim, held_back(FIELD, refusal)),
        OnGap::InDoubt => unless_observed(claim, doubt((claim, record), found, route, reason, now)),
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
pub(super) fn doubt(
    (claim, granted): (&Claim, &Record),
    found: Option<&Record>,
    route: u64,
    reason: &str,
    now: LogTime,
) -> Transition {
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
        first_sent: first_sent.unwrap_or_default().as_wall_time(),
    });
    let ancestry = match found {
        Some(found) => found.ancestry().into_owned(),
        None => Ancestry { vector: super::Vector::default(), ..record.ancestry().into_owned() },
    };
    record.routed = Some(Box::new(Ancestry { suspect, ..ancestry }));
    if lapse.is_none() {
        // The claim has held nothing, so its retry must not hear that its claim has ended.
        record.nonce = Nonce::try_from([u8::MAX; 16]).unwrap_or(record.nonce);
        record.holder = last.and_then(|last| last.holder.clone());
    }
    record.release_reason = Reason::new(reason).ok();
    let (token, attempt, revision) = (record.token, record.attempt, record.revisions().map(|it| it.last));
    Transition::put(
        Reply::InDoubt(InDoubtReply { token, attempt, since, checkpoint, revision, flow: None }),
        record,
    )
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

/// Lets an import tell how a claim has ended that was running before a declared loss. Unlike a restore, that marks no claim, so
/// this one would lapse and be granted again.
pub(super) fn import_over_running(
    command: &Command,
    found: Option<&Record>,
    site: Site<'_>,
) -> Option<Transition> {
    let found = found.filter(|it| matches!(it.state, State::Claimed(_)) && it.token < site.lost.declared)?;
    let (checkpoint, marked) =
        (found.state.checkpoint().cloned().unwrap_or_default(), found.state.is_marked());
    let lapsed = found.with_state(State::Open(Open {
        cause: OpenCause::Lapsed,
        since: site.at.time,
        checkpoint,
        marked,
    }));

    let decided = decide_in(site.format, Some(&lapsed), command, site.at, site.at.time);
    matches!(decided.reply, Reply::Imported(StateKind::Completed | StateKind::Spent | StateKind::InDoubt))
        .then_some(decided)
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
    let has_run = site.rules().keeps_unseen_runs() && record.conflicts().is_some();
    if has_run || site.table.gaps(address).any(|(_, gap)| suspect.first_sent < gap.end) {
        let route = if has_run || !site.rules().every_loss_is_a_gap() { 0 } else { Suspect::UNTIL_IMPORTED };
        let mut kept = record.clone();
        kept.routed.iter_mut().for_each(|it| it.suspect = Some(Suspect { route, ..suspect }));
        return Transition::put(Reply::Ignored, kept);
    }
    end_doubt(record, suspect, site.at.time)
}

/// The same once an operator has imported all gaps over the record.
pub(super) fn clear_imported(token: Token, found: Option<&Record>, now: LogTime) -> Transition {
    let doubtful = found.filter(|record| record.token == token && record.is_only_suspect());
    match doubtful.and_then(|record| Some((record, record.gap_doubt()?))) {
        Some((record, suspect)) => end_doubt(record, suspect, now),
        None => Transition::keep(Reply::Ignored),
    }
}

fn end_doubt(record: &Record, suspect: Suspect, now: LogTime) -> Transition {
    let (cause, since) = match (suspect.is_placeholder, suspect.is_vouched) {
        (false, _) => (OpenCause::Lapsed, record.state.since()),
        (true, false) => (OpenCause::Released, now),
        (true, true) => (OpenCause::Vouched, now),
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
    /// It was suspect or undated, and refused.
    Refused,
    /// It was suspect, and granted as a takeover.
    Granted,
    /// It had no date, found no record, and was granted.
    Undated,
}

/// What a gap has meant for an applied command, with the prefix of that gap.
#[must_use]
pub fn gap_reply<'a>(step: &Step<'_>, table: &'a RouteTable) -> Option<(&'a super::Prefix, GapReply)> {
    let (Verb::Claim(claim), address, now) = (&step.command.verb, &step.command.address, step.at.time) else {
        return None;
    };
    table.gaps(address).next()?;
    let found = step.found.and_then(|record| record.settle(now));
    let candidate = Candidate::of(claim, step.command, found.as_deref(), now, table);
    candidate.gaps(table).next()?;

    let is_undated = || candidate.gaps(table).any(|(_, gap)| candidate.finding(gap) == Finding::Undated);
    let reply = match (step.reply, step.change) {
        (Reply::InDoubt(_), Change::Put(_)) => GapReply::InDoubt,
        (Reply::Error(refusal), _) if refusal.field.as_deref() == Some(FIELD) => GapReply::Refused,
        (Reply::Granted(_), Change::Put(_)) if candidate.suspect_in(table).is_some() => GapReply::Granted,
        (Reply::Granted(granted), Change::Put(_)) if !granted.takeover && is_undated() => GapReply::Undated,
        _ => return None,
    };
    let lasting =
        || table.lasting_gaps.iter().map(|(prefix, _)| prefix).find(|prefix| prefix.covers(address));
    Some((table.find(address).map(|it| &it.route.prefix).or_else(lasting)?, reply))
}
