//! Which votes let an extension hold, when a voter may have started on a copy of its disks (rules 1 and 28). Pure.
//!
//! Any two quorums share one voter. If that one has forgotten its votes, the other data region may have served unknown to this
//! one, until a horizon after that voter's start. Its vote then counts only after that time, and under an *assumed* gap.

use super::entry::{Cause, Entry, Phase};
use super::known::{Known, KnownRoute, LastReport};
use bincode::{Decode, Encode};
use hapax_core::WallTime;
use hapax_core::regions::{Extension, Gap, Side};

/// How long the other data region is given to confirm its start, ms.
const CONFIRMATION_MAX_MS: u64 = 3_000;

/// The starts at which votes may have been forgotten. The encoding is frozen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Restarts {
    /// The last start of this member. A data region keeps it until it knows how far the other one had come.
    pub(super) own: Option<WallTime>,
    /// The last start of the witness that is known to hide nothing, or whose gap was opened.
    witness: Option<WallTime>,
    /// The end of the assumed gap, until the other data region has voted and sent all that it wrote before.
    pub(super) assumed_end: Option<WallTime>,
}

/// The votes for the generation of a data region.
pub(super) struct Quorum<'a> {
    pub(super) side: Side,
    pub(super) known: &'a Known,
    pub(super) route: &'a KnownRoute,
}

impl Quorum<'_> {
    /// Notes which starts hide nothing any more.
    pub(super) fn note_progress(&self, entry: &mut Entry) {
        // Both data regions may be copies, and have forgotten extensions that the witness never had.
        let confirmed = self.route.peer.filter(|peer| peer.started_at.is_none());
        let theirs = entry.theirs();
        let is_known = |peer: LastReport| {
            let last = peer.report.vote.of(self.side.other());
            theirs.join(last) == theirs || entry.copy.drained >= last.generation
        };
        let is_covered = entry.added.restarts.own.is_some_and(|at| end_of_forgotten(entry, at).is_none());
        if is_covered || confirmed.is_some_and(is_known) {
            entry.added.restarts.own = None;
        }

        let witness = self.route.witness.and_then(|it| it.started_at);
        if witness.is_some_and(|at| entry.holds_at(at)) {
            entry.added.restarts.witness = witness;
        }

        let whole_until = confirmed.map(|peer| peer.report.time.min(self.route.reached(entry)));
        entry.added.restarts.assumed_end.take_if(|end| Some(*end) <= whole_until);
    }

    /// The newest extension that has its second vote. It opens the assumed gap if that vote needs one.
    pub(super) fn count(&self, entry: &mut Entry) -> Option<Extension> {
        let own = entry.vote.of(self.side);
        let by_peer = if entry.is_forced { Some(own) } else { self.stored(entry, self.route.peer) };
        let by_witness = self.stored(entry, self.route.witness);

        // A vote that can hide nothing is enough.
        let own_end = entry.added.restarts.own.and_then(|at| end_of_forgotten(entry, at));
        let votes = [(by_peer, self.end_by_peer(entry)), (by_witness, self.end_by_witness(entry))];
        let votes = votes.into_iter().filter_map(|(stored, end)| Some((stored?, end.max(own_end))));
        let assumed_end = entry.added.restarts.assumed_end;
        let sound = votes.clone().filter(|(_, end)| *end <= assumed_end);
        let sound = sound.map(|(stored, _)| stored).reduce(Extension::join);
        debug_assert!(
            sound.is_none_or(|it| own.join(it) == own),
            "rule 1: no vote counts for more than was asked"
        );
        let is_live = |it: &Extension| !it.horizon.has_passed_at(self.known.now);
        if sound.as_ref().is_some_and(is_live) {
            return sound;
        }

        // Rule 6 holds for an assumed gap too.
        let live = votes.filter(|(stored, _)| is_live(stored));
        let ended = live.filter_map(|(stored, end)| Some((stored, end?))).min_by_key(|(_, end)| *end);
        let Some((stored, end)) = ended.filter(|(_, end)| end.has_passed_at(self.known.now)) else {
            return sound;
        };
        if matches!(entry.phase, Phase::Candidate { cause: Cause::Handover, .. }) {
            return sound;
        }

        self.assume(entry, end);
        Some(stored)
    }

    /// Rule 1: as much of its extension as this voter has stored.
    fn stored(&self, entry: &Entry, voter: Option<LastReport>) -> Option<Extension> {
        let vote = voter?.report.vote;
        let own = entry.vote.of(self.side);
        let stored = vote.of(self.side);
        let generation = entry.vote.promised;
        (vote.promised == generation && stored.generation == generation).then(|| Extension {
            generation,
            horizon: stored.horizon.min(own.horizon),
            ceiling: stored.ceiling.min(own.ceiling),
        })
    }

    /// The end of what the other data region may have written with the witness's votes, if its start is unconfirmed.
    fn end_by_peer(&self, entry: &Entry) -> Option<WallTime> {
        let peer = self.route.peer.filter(|_| entry.route.witness.is_some())?;
        let started_at = peer.started_at?;
        let last = started_at.max(peer.report.vote.of(self.side.other()).horizon);

        // By rule 27, the gap of a failover covers the start.
        let is_in_gap = !entry.is_drained() && last <= entry.theirs().horizon;
        let end = last.after(entry.route.settings.max_skew_ms).max(started_at.after(CONFIRMATION_MAX_MS));
        (!entry.holds_at(last) && !is_in_gap).then_some(end)
    }

    /// The end of the extensions that the witness may have forgotten, or has accepted since it forgot its promise.
    fn end_by_witness(&self, entry: &Entry) -> Option<WallTime> {
        let witness = self.route.witness?;
        let start = witness.started_at.filter(|at| Some(*at) != entry.added.restarts.witness);
        let forgotten = start.and_then(|at| end_of_forgotten(entry, at));

        let last = witness.report.vote.of(self.side.other());
        let is_news = last.horizon > entry.theirs().horizon;
        forgotten.max(is_news.then(|| last.gap(entry.route.settings.max_skew_ms).end))
    }

    fn assume(&self, entry: &mut Entry, end: WallTime) {
        debug_assert!(
            end.has_passed_at(self.known.now),
            "rule 6: a region serves only after the end of a gap"
        );
        let reported = self.route.witness.map(|it| it.report.vote.of(self.side.other()));
        if let Some(last) = reported.filter(|it| it.gap(entry.route.settings.max_skew_ms).end <= end) {
            entry.vote.learn(last);
        }

        // The other region has begun at a ceiling of this one, or at its own.
        entry.open_gap(Gap::assumed(end, Extension::ceiling_above(entry.ceiling())));
        entry.added.restarts.assumed_end = Some(end);
        entry.added.restarts.own = None;
    }
}

/// The end of the last extension that a voter can have accepted before this start, unless a later one is known.
fn end_of_forgotten(entry: &Entry, started_at: WallTime) -> Option<WallTime> {
    let settings = entry.route.settings;
    let horizon = started_at.after(settings.max_skew_ms + settings.horizon_ms);
    (horizon > entry.theirs().horizon).then(|| horizon.after(settings.max_skew_ms))
}
