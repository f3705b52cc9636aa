//! Applies one command in a shard that has a table of routes, or to a record that a restore or a recovery has brought back.
//!
//! The verbs know nothing of regions. This module admits a command, lets its verb decide, checks a grant against conflicts and
//! gaps, and records the change in the record's ancestry.

use super::ancestry::{Ancestry, Vector};
use super::route::Side;
use super::table::{Admission, Duty, RouteTable, ShardRoute};
use super::verb::{RegionVerb, Store};
use super::{branch, conflict, early, flows, forget, gap, merge, order, partial_release};
use crate::command::{Claim, Command, Verb};
use crate::error::{ErrorCode, Refusal};
use crate::fingerprint::{Fields, Fingerprint};
use crate::formats::FormatRules;
use crate::nonce::Nonce;
use crate::outcome::{Metadata, Outcome, OutcomeClass, Payload};
use crate::policy::Policy;
use crate::record::{Record, State};
use crate::reply::Reply;
use crate::seen_doubt::GapsOver;
use crate::time::{LogTime, WallTime};
use crate::token::Token;
use crate::transition::{At, Change, Transition, decide, decide_in};
use crate::verbs::complete::completed;
use crate::view::StateKind;
use std::sync::Arc;

/// Where a command is applied.
#[derive(Clone, Copy)]
pub(super) struct Site<'a> {
    pub(super) table: &'a RouteTable,
    /// The route of its address.
    pub(super) route: Option<&'a ShardRoute>,
    /// Its position, with the shard's lift.
    pub(super) at: At,
    /// The format whose rules apply: the command's, or the route's if that is older.
    pub(super) format: u8,
    pub(super) lost: Lost,
}

impl Site<'_> {
    /// The rules of its format.
    pub(super) fn rules(&self) -> FormatRules {
        FormatRules::of(self.format)
    }
}

/// What a shard's own state says of its losses.
#[derive(Clone, Copy)]
pub(crate) struct Lost {
    /// Lower tokens may be from before a restore, a recovery or a declared loss.
    pub(crate) below: Token,
    /// The same for a declared loss alone.
    pub(crate) declared: Token,
}

/// Applies any command but [`RegionVerb::SetRoutes`] and [`RegionVerb::DeclareLoss`] to the record as stored.
pub(crate) fn apply(
    stored: Option<&Record>,
    command: &Command,
    at: At,
    table: &RouteTable,
    lost: Lost,
) -> Transition {
    let route = table.find(&command.address);
    let site = Site { table, route, at, format: table.format_of(command), lost };
    match &command.verb {
        Verb::Region(RegionVerb::Store(store)) => write_register(stored, store, at),
        Verb::Region(RegionVerb::Merge(merge)) => merge::apply(stored, merge, site),
        Verb::Region(RegionVerb::Drop(route)) => match site.route {
            Some(it) if it.route.id == *route && matches!(it.duty, Duty::Emptying | Duty::Retired) => {
                Transition::remove(Reply::Forgotten)
            }
            _ => unavailable("this region does not drop its copy of the route"),
        },
        // A note is no change that the other region must have.
        Verb::Protect(_) => decide(stored, command, at, at.time),
        _ => match table.admission(&command.address, time_of_horizon(command, at)) {
            Admission::All => serve(stored, command, site),
            Admission::OnlyComplete(refusal) if matches!(command.verb, Verb::Complete(_)) => {
                let saved = serve(stored, command, site);
                // Any other reply may be wrong: the token may be one of a later home.
                let is_saved = matches!(saved.reply, Reply::Completed(_) | Reply::AlreadyCompleted);
                if is_saved { saved } else { Transition::keep(Reply::Error(refusal)) }
            }
            Admission::OnlyComplete(refusal) | Admission::Nothing(refusal) => {
                Transition::keep(Reply::Error(refusal))
            }
        },
    }
}

/// From command format 5 the leader alone judges a horizon, when it stamps the entry: log time may be ahead of the wall clocks.
fn time_of_horizon(command: &Command, at: At) -> WallTime {
    if FormatRules::of(command.format).leader_judges_horizon() {
        WallTime::ZERO
    } else {
        at.time.as_wall_time()
    }
}

/// Dates a verdict before the horizon, within which the leader has admitted it. A later date would clear the next gap.
fn date_verdict(record: &mut Record, site: Site<'_>) {
    if let Some(ShardRoute { duty: Duty::Home(extension), route, .. }) = site.route
        && let Some(resolution) = record.resolution.as_mut().filter(|it| it.at == site.at.time)
        && extension.horizon.has_passed_at(site.at.time.as_wall_time())
    {
        resolution.at = extension.horizon.before(route.settings.horizon_ms).as_log_time();
    }
}

/// Whether a verb may change a record's ancestry although it changes nothing else: a read cannot answer it then.
pub(crate) fn may_change_ancestry(record: &Record, verb: &Verb) -> bool {
    match verb {
        Verb::Forget(_) => record.routed.is_some(),
        Verb::ReleaseUnknown(_) => record.gap_doubt().is_some(),
        Verb::Complete(_) => record.gap_doubt().is_some() || record.conflicts().is_some(),
        _ => false,
    }
}

/// A refusal of one key that may have run. Its field tells it from an outage, in which a middleware may run a request unprotected.
pub(super) fn held_back(field: &str, text: &str) -> Transition {
    let refusal =
        Refusal { field: Some(field.to_owned()), ..Refusal::definite(ErrorCode::Unavailable, text) };
    Transition::keep(Reply::Error(refusal))
}

pub(super) fn unavailable(text: &str) -> Transition {
    Transition::keep(Reply::Error(Refusal::definite(ErrorCode::Unavailable, text)))
}

fn serve(stored: Option<&Record>, command: &Command, site: Site<'_>) -> Transition {
    let now = site.at.time;
    let before = stored.and_then(|record| record.retained(now));
    let before = before.as_deref();
    let found = before.filter(|record| record.settle(now).is_some());
    let decided = || decide_in(site.format, found, command, site.at, now);
    let transition = match &command.verb {
        Verb::Claim(_) | Verb::Import(_) if is_at_ceiling(site) => {
            return unavailable("the shard's tokens have reached the ceiling of the route");
        }
        Verb::Claim(Claim { flow: Some(_), .. }) if !site.rules().has_flows() => return flows::too_new(),
        Verb::Step(step) => flows::step(step, command, found, site, decided),
        Verb::ResolveFlow(verdict) => flows::resolve(verdict, command, found, site),
        Verb::Claim(claim) => match (decided(), found.and_then(Record::conflicts)) {
            (Transition { reply: Reply::Granted(_), change: Change::Put(_) }, Some(_)) => {
                gap::unless_observed(claim, conflict::refusal())
            }
            (decided, _) if claim.flow.is_some() => {
                flows::check_claim(decided, (claim, command), found, site)
            }
            (decided, _) => gap::check(decided, (claim, command), found, site),
        },
        Verb::ResolveSeen(it)
            if it
                .is_outdated(found, &GapsOver::of(site.table.gaps(&command.address).map(|(_, gap)| gap))) =>
        {
            Transition::keep(Reply::Changed)
        }
        Verb::Resolve(_) => partial_release::note(decided(), &command.address, found, site),
        Verb::Release(_) | Verb::GiveUp(_) => partial_release::note_holder(decided(), found, site),
        Verb::Import(_) => {
            let decided = gap::import_over_running(command, found, site).unwrap_or_else(decided);
            conflict::keep_doubt(decided, found, now)
        }
        Verb::Renew(_) => conflict::hold_first_mark(decided(), found, site),
        Verb::Forget(forget) => forget::make_last(decided(), forget, found, site),
        Verb::ReleaseUnknown(release) => gap::confirm(decided(), release.token, found),
        Verb::Complete(complete) => match decided() {
            fenced @ Transition { reply: Reply::Fenced, .. } if site.rules().completes_after_verdict() => {
                match conflict::complete(complete, found, site)
                    .or_else(|| gap::complete_released(complete, found, now))
                {
                    Some(taken) => taken,
                    None => return early::store(complete, &command.address, before, site).unwrap_or(fenced),
                }
            }
            decided => gap::confirm(decided, complete.token, found),
        },
        Verb::Region(RegionVerb::Clear(token)) => gap::clear((*token, &command.address), found, site),
        Verb::Region(RegionVerb::ClearImported(token)) => gap::clear_imported(*token, found, now),
        Verb::Region(RegionVerb::Acknowledge(token)) => conflict::acknowledge(*token, found, site),
        Verb::Region(RegionVerb::SettleSeen(verdict)) => conflict::settle_seen(verdict, found, site),
        _ => decided(),
    };
    if let (Reply::Granted(granted), Change::Put(_)) = (&transition.reply, &transition.change) {
        debug_assert!(found.and_then(Record::conflicts).is_none(), "a key with a conflict is not granted");
        debug_assert!(
            site.route.is_none_or(|it| matches!(it.duty, Duty::Home(held) if granted.token < held.ceiling)),
            "only a home grants, and below its ceiling"
        );
        debug_assert!(!site.table.is_unknown, "a shard without its table grants nothing");
    }

    let Change::Put(mut record) = transition.change else { return transition };
    // A placeholder needs its version too: its tenant may get a route, whose feed must send it.
    let is_placeholder = FormatRules::of(command.format).every_loss_is_a_gap() && record.routed.is_some();
    if site.route.is_some() || is_placeholder || before.is_some_and(|before| before.routed.is_some()) {
        let record = Arc::make_mut(&mut record);
        date_verdict(record, site);
        note_change(record, before, site);
        order::note(record, before, &command.verb, site);
    }
    Transition { reply: transition.reply, change: Change::Put(record) }
}

pub(super) fn is_at_ceiling(site: Site<'_>) -> bool {
    let Some(ShardRoute { duty: Duty::Home(extension), .. }) = site.route else { return false };
    site.at.token().is_none_or(|token| token >= extension.ceiling)
}

/// Gives a changed record the ancestry of the one `before` it, and adds this change.
pub(super) fn note_change(record: &mut Record, before: Option<&Record>, site: Site<'_>) {
    let is_new_token = before.is_none_or(|before| before.token != record.token);
    let mut ancestry = match (record.routed.take(), before) {
        (Some(own), _) => own,
        (None, Some(before)) => {
            let suspect = before.ancestry().suspect.filter(|_| !is_new_token);
            Box::new(Ancestry { suspect, ..before.ancestry().into_owned() })
        }
        (None, None) => Box::new(Ancestry { vector: Vector::default(), ..record.ancestry().into_owned() }),
    };
    // A lapsed claim that has left the gap's doubt can only get into one of its own.
    ancestry.suspect.take_if(|it| !it.is_placeholder && !matches!(record.state, State::InDoubt(_)));
    let has_ended = |record: &Record| record.state.checkpoint().is_none();
    let is_same_entity = |before: &Record| !is_new_token || before.settle(site.at.time).is_some();
    let is_still_ended = has_ended(record) && before.is_some_and(|it| has_ended(it) && is_same_entity(it));
    ancestry.needs_verdict &= is_still_ended || matches!(record.state, State::InDoubt(_));
    ancestry.release_misses.take_if(|_| is_new_token || !matches!(record.state, State::Open(_)));
    ancestry.unchanged = None;
    if let Some(before) = before.map(Record::ancestry) {
        ancestry.vector = ancestry.vector.join(before.vector);
        ancestry.forgotten = ancestry.forgotten.join(before.forgotten);
        ancestry.add_branches(&before.branches);
    }
    if let Some(route) = site.route {
        let dot = advance(&mut ancestry, route, site.at);
        if is_new_token {
            ancestry.granted = dot;
        }
        let current = |record: &Record| record.revisions().and_then(|it| it.current);
        // The outcome of a placeholder is no run of this region.
        let is_placeholder = ancestry.suspect.is_some_and(|suspect| suspect.is_placeholder);
        if current(record) != before.and_then(current) && !is_placeholder {
            ancestry.current = Some(dot);
        }
        let checkpoint = record.state.checkpoint();
        let earlier = before.and_then(|before| before.state.checkpoint());
        if checkpoint.zip(earlier).is_some_and(|(now, earlier)| now != earlier) {
            ancestry.progress = Some(dot);
        }
    } else if is_new_token {
        // Should it get a route again, this region is the first home.
        ancestry.granted = ancestry.vector.advance(Side::First, record.token);
    }

    debug_assert!(
        before.is_none_or(|before| ancestry.vector >= before.ancestry().vector),
        "a change has seen all before it"
    );
    record.routed = Some(ancestry);
}

/// Adds a change of this region at `at`.
pub(super) fn advance(ancestry: &mut Ancestry, route: &ShardRoute, at: At) -> super::Dot {
    ancestry.kept_until = ancestry.kept_until.max(at.time.after(route.route.settings.grace_ms));
    let base = ancestry.vector;
    let dot = ancestry.vector.advance(route.side, at.token().unwrap_or_default());
    debug_assert!(
        ancestry.vector.of(route.side.other()) == base.of(route.side.other()),
        "a region counts only its own changes"
    );
    branch::note(ancestry, route, base, dot, at.time);
    dot
}

fn write_register(stored: Option<&Record>, store: &Store, at: At) -> Transition {
    if stored.map_or(0, |record| record.attempt) != store.replaces {
        return Transition::keep(Reply::Changed);
    }
    let reply = Reply::Imported(StateKind::Completed);
    let (Some(token), Ok(nonce), false) =
        (at.token(), Nonce::try_from([u8::MAX; 16]), store.value.is_empty())
    else {
        return Transition::remove(reply);
    };
    let (result, metadata) = (Payload::Kept(store.value.clone()), Metadata::default());
    let outcome = Outcome { class: OutcomeClass::Success, result, metadata };
    let for_ever_ms = LogTime(u64::MAX / 2).left_at(at.time);
    let record = Record {
        fingerprint: Fingerprint::EMPTY,
        fields: Fields::default(),
        incarnation: token,
        token,
        nonce,
        attempt: store.next_number(),
        principal: crate::Principal::of_cluster(),
        first_trace: None,
        value: None,
        label: None,
        terms: Policy::of_cluster().terms(),
        resolution: None,
        exact: None,
        release_reason: None,
        is_protected: false,
        history: None,
        imported: None,
        may_give_up: false,
        routed: None,
        too_old_at: None,
        flow: None,
        holder: None,
        state: State::Completed(completed(&outcome, for_ever_ms, at.time)),
    };
    Transition::put(reply, record)
}
