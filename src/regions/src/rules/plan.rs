//! The steps that a region takes by itself: extending its horizon, standing for a generation, closing a gap. Pure.
//!
//! Contract: a step changes only the ledger, and is stored before anything follows from it. It depends on no earlier step's
//! memory, so a new coordinator continues where the last one was killed.
//!
//! A change of the home:
//! 1. The candidate promises itself a generation, and gets a second promise, which reports the other region's last extension.
//! 2. It waits until it has drained that generation, or until its clock has reached the end of it. It never serves from a partial copy.
//! 3. It has the ceilings of its other routes extended above that extension's ceiling, its floor.
//! 4. It gets an extension. One table then raises a shard's tokens to the floor, and lets it serve.

use super::entry::{Cause, Entry, Phase};
use super::known::{Known, KnownRoute, LastReport};
use super::ledger::Ledger;
use super::quorum::Quorum;
use super::start::Withheld;
use hapax_core::regions::{Extension, Gap, Side};
use hapax_core::{Token, WallTime};
use hapax_wire::region::Report;

/// The oldest report on which a region deposes another, ms.
const REPORT_AGE_MAX_MS: u64 = 1_000;
/// How long a candidate may take after the end to get its extension, ms.
const OPENING_MAX_MS: u64 = 3_000;

/// Takes the steps that are due.
pub(super) fn step(ledger: &mut Ledger, known: &Known) {
    if known.data_seeded > ledger.data_seeded && !ledger.entries.is_empty() {
        ledger.data_seeded = known.data_seeded;
        ledger.entries.iter_mut().for_each(|entry| entry.lose_records(known.now));
    }
    ledger.lasting_gaps.retain(|(_, gap)| is_remembered(*gap, known));

    let is_above = |entry: &Entry| match entry.phase {
        Phase::Home(held) => has_room(held, ledger.next_floor) || held.horizon <= known.now,
        _ => true,
    };
    let are_ceilings_ready = ledger.entries.iter().all(is_above);
    let mut floors = Floors { now: ledger.floor, next: ledger.next_floor, are_ceilings_ready };

    let nothing = KnownRoute::default();
    let mut inherited = Vec::new();
    for entry in &mut ledger.entries {
        // A clock that was far ahead at a start must not put off a failover once it is right again.
        if entry.added.restarts.own > Some(known.now.after(entry.route.settings.max_skew_ms)) {
            entry.added.restarts.own = Some(known.now);
        }

        let Some(side) = entry.side else { continue };
        let turn = Turn { side, known, route: known.routes.get(&entry.route.id).unwrap_or(&nothing) };
        turn.note_progress(entry);
        turn.quorum().note_progress(entry);
        match entry.phase {
            Phase::Home(held) => turn.serve(entry, held, &mut floors),
            Phase::Candidate { cause, has_promise } => turn.campaign(entry, cause, has_promise, &mut floors),
            Phase::Standby | Phase::Emptying => turn.follow(entry),
            Phase::Inheriting(gap) if gap.end.has_passed_at(known.now) => {
                floors.now = floors.now.max(gap.floor);
                inherited.push((entry.route.id, entry.route.prefix.clone(), gap));
            }
            Phase::Inheriting(_) | Phase::Adding | Phase::Retired { .. } => {}
        }
        entry.gap.take_if(|gap| !is_remembered(*gap, known));
        entry.added.start.take_if(|start| !is_remembered(start.gap, known));
        entry.added.restarts.assumed_end.take_if(|_| entry.gap.is_none());
    }

    ledger.floor = floors.now;
    ledger.next_floor = floors.next;
    for (id, prefix, gap) in inherited {
        ledger.add_lasting_gap(&prefix, gap);
        ledger.remove(id);
    }
}

/// Whether a run in this gap could still be remembered.
pub(super) fn is_remembered(gap: Gap, known: &Known) -> bool {
    !gap.end.after(known.memory_ms).has_passed_at(known.now)
}

/// The last extension that a region may have had of which no voter is left: one made just now, in this token's epoch.
pub(super) fn assumed_extension(entry: &Entry, known: &Known) -> Extension {
    let epoch = entry.ceiling().max(known.next_token).epoch().saturating_add(1).min(Token::EPOCH_MAX);
    let ceiling = Token::of_grant(epoch, 0, 0).unwrap_or_default().max(entry.ceiling());
    Extension { generation: 0, horizon: known.now.after(entry.route.settings.horizon_ms), ceiling }
        .join(entry.theirs())
}

/// Whether an extension leaves enough tokens above this one to last until the next.
fn has_room(extension: Extension, token: Token) -> bool {
    extension.ceiling.as_u64() > token.as_u64().midpoint(Extension::ceiling_above(token).as_u64())
}

struct Floors {
    now: Token,
    next: Token,
    /// Whether every route that serves has a ceiling above `next`, as it was before this step.
    are_ceilings_ready: bool,
}

impl Floors {
    fn lift(&mut self, floor: Token) {
        self.now = self.now.max(floor);
        self.next = self.next.max(floor);
    }
}

/// One step of one route.
struct Turn<'a> {
    side: Side,
    known: &'a Known,
    route: &'a KnownRoute,
}

impl Turn<'_> {
    fn quorum(&self) -> Quorum<'_> {
        Quorum { side: self.side, known: self.known, route: self.route }
    }

    fn note_progress(&self, entry: &mut Entry) {
        if self.known.shows_set_back(entry) {
            entry.set_back(self.known.now);
        }
        if self.route.witness.is_some() {
            entry.added.witness_limit = None;
        }
        if self.known.confirms_start(entry) {
            entry.added.start = None;
        }
        if let Some(start) = entry.added.start.as_mut().filter(|_| self.route.peer.is_some()) {
            start.withheld = None;
        }

        if let Some(LastReport { report, .. }) = self.route.peer {
            (entry.peer_shards, entry.shipped) = (report.shards, report.drained);
            // A forced region has extensions that no other voter has stored. With a witness none is forced, and a home
            // that answers but cannot ask must not put off its own failover for ever.
            if entry.route.witness.is_none() {
                entry.vote.learn(report.vote.of(self.side.other()));
            }
            if entry.has_lost_votes {
                entry.stood = entry.stood.max(report.vote.of(self.side).generation);
            }
        }

        let Some(fed) = self.route.fed.filter(|fed| fed.copy == entry.copy.number) else { return };
        entry.copy.drained = entry.copy.drained.max(fed.sealed);
        entry.copy.is_partial &= fed.reached == WallTime::ZERO;
        // Not with each batch: every change of the ledger is an entry in the log.
        if fed.reached >= entry.copy.reached.after(entry.route.settings.extension_interval_ms()) {
            entry.copy.reached = fed.reached;
        }
    }

    fn serve(&self, entry: &mut Entry, held: Extension, floors: &mut Floors) {
        // Rule 11. The extension that goes with this news covers what the shards granted before they had the route.
        let is_news = !entry.vote.is_enrolled
            && self.known.enrolled.contains(&entry.route.id)
            && self.may_extend(entry);
        entry.vote.is_enrolled |= is_news;
        let holds = self.extend(entry, floors, is_news);
        entry.phase = Phase::Home(holds.map_or(held, |holds| held.join(holds)));

        if entry.lacks_nothing() {
            entry.gap = None;
        } else if entry.is_drained() {
            // Rule 30: what is left of the gap is only assumed.
            entry.gap = entry.gap.map(Gap::only_assumed);
        }
    }

    /// Rule 20: a new extension would hide one that this region has lost. Rule 26: as after a failover, it waits for the end.
    fn may_extend(&self, entry: &Entry) -> bool {
        self.known.is_checked(entry)
            && entry.added.start.is_none_or(|start| start.gap.end.has_passed_at(self.known.now))
    }

    /// Accepts a new extension of its own if one is due; returns the newest that holds.
    fn extend(&self, entry: &mut Entry, floors: &mut Floors, is_due: bool) -> Option<Extension> {
        if !self.may_extend(entry) {
            return None;
        }

        // Rule 26: it does without a member.
        if let Some(start) = &mut entry.added.start {
            start.is_open = true;
            let gap = start.gap;
            entry.open_gap(gap);
            floors.lift(gap.floor);
        }

        let (now, settings, generation) = (self.known.now, entry.route.settings, entry.vote.promised);
        let (horizon, highest) = (now.after(settings.horizon_ms), self.known.next_token.max(floors.next));
        let stored = self.route.reports().filter(|report| report.vote.promised == generation);
        let stored = stored.map(|report| report.vote.of(self.side)).filter(|it| it.generation == generation);
        let stored = stored.reduce(Extension::join);
        if let Some((own, stored)) = entry.proposal().zip(stored) {
            entry.is_forced &= own.join(stored) != stored;
        }

        let is_fresh = |own: &Extension| {
            own.horizon.after(settings.extension_interval_ms()) > horizon && has_room(*own, highest)
        };
        let has_heard = entry.is_forced || self.route.reports().next().is_some();
        if is_due || (has_heard && !entry.proposal().is_some_and(|own| is_fresh(&own))) {
            // Rule 25: a silent member may have an extension that this one would hide.
            let limit = entry.vote.of(self.side);
            if entry.route.witness.is_some() && self.route.witness.is_none() {
                entry.added.witness_limit.get_or_insert(limit);
            }
            if let Some(start) = entry.added.start.as_mut().filter(|_| self.route.peer.is_none()) {
                start.withheld.get_or_insert(Withheld { limit, first_horizon: horizon });
            }
            entry.vote.accept(Extension { generation, horizon, ceiling: Extension::ceiling_above(highest) });
        }

        // Rules 1, 7 and 28.
        let holds = self.quorum().count(entry);
        if let Some(gap) = entry.gap.filter(|_| entry.has_assumed_gap()) {
            floors.lift(gap.floor);
        }
        holds
    }

    fn campaign(&self, entry: &mut Entry, cause: Cause, has_promise: bool, floors: &mut Floors) {
        let (now, settings, generation) = (self.known.now, entry.route.settings, entry.vote.promised);
        if cause == Cause::Handover && entry.promised_at.after(settings.horizon_ms).has_passed_at(now) {
            return entry.step_down();
        }

        // Rule 2: the second promise says how far the other region may have come.
        if !has_promise {
            match self.route.reports().find(|report| report.vote.promised == generation) {
                Some(report) => entry.vote.learn(report.vote.of(self.side.other())),
                // Rule 10: only a route without a witness is forced, so this region has stored every extension that held.
                None if entry.is_forced => {}
                None => return,
            }
            entry.phase = Phase::Candidate { cause, has_promise: true };
        }

        let gap = entry.theirs().gap(settings.max_skew_ms);
        let is_announced = floors.next >= gap.floor;
        floors.next = floors.next.max(gap.floor);

        // Rules 6 and 12: the other region has stopped, and the copy is whole.
        let has_ended = cause != Cause::Handover && gap.end.has_passed_at(now);
        if entry.copy.is_partial || !(entry.is_drained() || has_ended) {
            return;
        }

        // A route whose voters are away must not keep this one waiting.
        let has_waited = entry.promised_at.after(settings.extension_interval_ms()).has_passed_at(now);
        let holds = self.extend(entry, floors, false);
        let Some(held) = holds.filter(|_| (is_announced && floors.are_ceilings_ready) || has_waited) else {
            return;
        };

        // Rule 7: the table that lets a shard serve also lifts its tokens.
        floors.now = floors.now.max(gap.floor);
        if entry.lacks_nothing() {
            entry.gap = None;
        } else if !entry.is_drained() {
            entry.open_gap(self.known.showing(gap));
        } else if let Some(open) = &mut entry.gap {
            // Rules 26 and 28: a forgotten turn may have taken over the other region's open records.
            open.floor = open.floor.max(gap.floor);
        }
        (entry.phase, entry.must_clear, entry.copy.must_empty) = (Phase::Home(held), true, false);
    }

    fn follow(&self, entry: &mut Entry) {
        let (now, settings) = (self.known.now, entry.route.settings);
        let since = self.route.reached(entry).max(entry.copy.began);
        if !entry.copy.must_empty && since.after(settings.grace_ms) < now {
            entry.restart_copy(now);
        }

        let is_fresh = |heard: &LastReport| heard.at.after(REPORT_AGE_MAX_MS) >= now;
        let peer = self.route.peer.filter(is_fresh).map(|heard| heard.report);
        let witness = self.route.witness.filter(is_fresh).map(|heard| heard.report);

        // Rule 16.
        let has_home = peer.is_some_and(|peer| peer.is_home && peer.vote.promised == entry.vote.promised);
        if entry.phase == Phase::Standby && entry.copy.must_empty && entry.has_shipped() && has_home {
            entry.phase = Phase::Emptying;
            entry.lose_records(now);
        }

        if let Some(cause) = self.cause_to_stand(entry, peer, witness) {
            entry.vote.is_enrolled = true;
            entry.stand(self.side, cause, now);
        }
    }

    /// Why a standby stands by itself, if it does. It asks a second voter before it stores anything: if it is cut off, it
    /// deposes no home.
    fn cause_to_stand(&self, entry: &Entry, peer: Option<Report>, witness: Option<Report>) -> Option<Cause> {
        let now = self.known.now;
        let settings = entry.route.settings;
        let second = witness.or(peer)?;

        // Rules 4 and 11.
        let is_enrolled = entry.vote.is_enrolled || second.vote.is_enrolled || self.side == Side::First;
        if entry.has_lost_votes || !is_enrolled || !self.known.has_listened {
            return None;
        }

        // The other region no longer serves, by the clocks of both voters. The witness's report may be from just before that
        // region's first extension.
        let other = self.side.other();
        let theirs = entry.theirs().join(second.vote.of(other));
        let newer = peer.map(|peer| peer.vote.of(other)).filter(|it| it.generation > theirs.generation);
        let theirs = newer.map_or(theirs, |newer| theirs.join(newer));
        if !theirs.horizon.has_passed_at(now.min(second.time)) {
            return None;
        }

        // Rule 22.
        if self.route.is_weaker && entry.vote.of(self.side).generation <= theirs.generation {
            return None;
        }

        // A candidate has had its time.
        let has_candidate = entry.vote.promised > theirs.generation;
        if has_candidate && !entry.promised_at.after(self.patience_ms(entry, theirs)).has_passed_at(now) {
            return None;
        }

        // This region lacks nothing, or little enough.
        if entry.copy.drained >= theirs.generation {
            return Some(Cause::Vacancy);
        }
        let reached = self.route.reached(entry);
        let is_close = reached > WallTime::ZERO && reached.after(settings.max_auto_lag_ms) >= theirs.horizon;
        (witness.is_some() && settings.max_auto_lag_ms > 0 && is_close).then_some(Cause::Automatic)
    }

    /// How long a candidate is left alone: one horizon, and the time to wait for the end unless it has said that it needs none.
    /// After that the last home comes first.
    fn patience_ms(&self, entry: &Entry, theirs: Extension) -> u64 {
        let settings = entry.route.settings;
        let needs_no_end =
            |it: LastReport| it.report.vote.promised == entry.vote.promised && !it.report.is_failing_over;
        let end_ms =
            if self.route.peer.is_some_and(needs_no_end) { 0 } else { settings.max_skew_ms + OPENING_MAX_MS };
        let is_last_home = entry.vote.of(self.side).generation > theirs.generation;
        settings.horizon_ms + end_ms + if is_last_home { 0 } else { settings.horizon_ms / 2 }
    }
}
