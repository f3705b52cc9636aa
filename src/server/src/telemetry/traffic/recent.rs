//! The last minute of each pair, the last minute and hour of each operation, and how busy they are in the long run.
//!
//! Contract: time is the steady clock's. Slots begin as by the wall clock at the start, so that those of all nodes agree.

use super::activity::{Activity, Name, Weights};
use super::call::{Call, ClaimReply, operation_in};
use super::histogram::SHORT_BOUNDS;
use super::labels::{Candidates, LabelList, OPERATIONS_MAX, pair_bytes};
use super::ring::Ring;
use super::rows::Route;
use serde::{Deserialize, Serialize};

const MINUTE_MS: u64 = 60_000;
/// The last minute is this many slots, of which the last is in progress.
const SLOTS: usize = 6;
const SLOT_MS: u64 = MINUTE_MS / SLOTS as u64;
/// The minutes of the last hour.
pub(super) const MINUTES: usize = 60;

/// Weights are halved in this time.
const HALF_LIFE_MS: u64 = 24 * 60 * MINUTE_MS;
const DECAY_STEP_MS: u64 = 10 * MINUTE_MS;

/// The pairs without labels whose last minute is kept.
const UNLABELLED_PAIRS_MAX: usize = 1024;
/// The same for operations.
const UNLABELLED_OPERATIONS_MAX: usize = 128;
/// The pairs without labels that a node proposes at once.
const CANDIDATE_PAIRS_MAX: usize = 100;

/// The calls of some time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Tally {
    pub(super) claims: u64,
    /// The denominator of the hit rate.
    pub(super) hits_and_misses: u64,
    pub(super) hits: u64,
    pub(super) mismatches: u64,
    #[serde(default)]
    pub(super) superseded: u64,
    #[serde(default)]
    pub(super) revision_conflicts: u64,
    pub(super) errors: u64,
    /// The calls in each bucket of the time to serve.
    pub(super) latency: [u64; SHORT_BOUNDS + 1],
}

impl Tally {
    fn count(&mut self, call: &Call<'_>) {
        if let Some(reply) = call.claim {
            self.claims += 1;
            self.hits_and_misses += u64::from(reply.is_hit_or_miss());
            self.hits += u64::from(reply.is_hit());
            self.mismatches += u64::from(reply == ClaimReply::Mismatch);
            self.superseded += u64::from(reply == ClaimReply::Superseded);
            self.revision_conflicts += u64::from(reply == ClaimReply::RevisionConflict);
        }
        self.errors += u64::from(call.is_error);
        if let Some(latency) = call.latency {
            self.latency[latency.bucket.min(SHORT_BOUNDS)] += 1;
        }
    }

    /// Combines each count with the same count of another tally.
    pub(super) fn combine(&mut self, other: &Self, by: fn(u64, u64) -> u64) {
        self.claims = by(self.claims, other.claims);
        self.hits_and_misses = by(self.hits_and_misses, other.hits_and_misses);
        self.hits = by(self.hits, other.hits);
        self.mismatches = by(self.mismatches, other.mismatches);
        self.superseded = by(self.superseded, other.superseded);
        self.revision_conflicts = by(self.revision_conflicts, other.revision_conflicts);
        self.errors = by(self.errors, other.errors);
        for (own, other) in self.latency.iter_mut().zip(other.latency) {
            *own = by(*own, other);
        }
    }

    /// About the number of calls; 0 only if there were none.
    pub(super) fn size(&self) -> u64 {
        self.latency.iter().fold(self.errors, |sum, count| sum.saturating_add(*count))
    }
}

#[derive(Default)]
struct LastMinute(Ring<Tally, SLOTS>);

impl LastMinute {
    fn sum(&self, slot: u64) -> Tally {
        let mut sum = Tally::default();
        self.0.window(slot).flatten().for_each(|tally| sum.combine(tally, u64::saturating_add));
        sum
    }
}

#[derive(Default)]
struct PairFigures {
    /// Its rows in the metrics; kept here to save a second look-up for each call.
    route: Option<Route>,
    minute: LastMinute,
}

#[derive(Default)]
struct OperationFigures {
    minute: LastMinute,
    claims_by_minute: Ring<u64, MINUTES>,
}

impl OperationFigures {
    fn count(&mut self, call: &Call<'_>, slot: u64) {
        self.minute.0.at(slot).count(call);
        *self.claims_by_minute.at(slot / SLOTS as u64) += u64::from(call.claim.is_some());
    }

    fn window(&self, slot: u64) -> OperationWindow {
        let minutes = self.claims_by_minute.window(slot / SLOTS as u64);
        let last_hour = minutes.map(|claims| claims.copied().unwrap_or(0)).collect();
        OperationWindow { minute: self.minute.sum(slot), last_hour }
    }
}

/// The last minute and hour of an operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OperationWindow {
    pub(super) minute: Tally,
    /// The claims of each minute, the oldest first.
    pub(super) last_hour: Vec<u64>,
}

impl OperationWindow {
    /// As [`Tally::combine`].
    pub(super) fn combine(&mut self, other: &Self, by: fn(u64, u64) -> u64) {
        self.minute.combine(&other.minute, by);
        self.last_hour.resize(MINUTES, 0);
        for (own, other) in self.last_hour.iter_mut().zip(&other.last_hour) {
            *own = by(*own, *other);
        }
    }

    /// As [`Tally::size`].
    pub(super) fn size(&self) -> u64 {
        self.last_hour.iter().fold(self.minute.size(), |sum, claims| sum.saturating_add(*claims))
    }
}

/// All recent figures at one moment.
pub(super) struct Windows {
    /// The time that the last minute covers.
    pub(super) covered_ms: u64,
    pub(super) total: OperationWindow,
    pub(super) operations: Vec<(Name, OperationWindow)>,
    pub(super) pairs: Vec<(Name, Tally)>,
    /// Whether every call of the last minute is in `pairs`.
    pub(super) has_all_pairs: bool,
}

/// The recent figures of a node.
pub(super) struct Recent {
    /// How far into a minute the wall clock was at the start.
    phase_ms: u64,
    elapsed_ms: u64,
    slot: u64,
    decayed_at_ms: u64,
    /// The last slot at whose start the figures of pairs were dropped for lack of room.
    crowded_slot: Option<u64>,
    total: OperationFigures,
    operations: Activity<OperationFigures>,
    pairs: Activity<PairFigures>,
}

impl Recent {
    pub(super) fn new(wall_ms: u64) -> Self {
        let phase_ms = wall_ms % MINUTE_MS;
        Self {
            phase_ms,
            elapsed_ms: 0,
            slot: phase_ms / SLOT_MS,
            decayed_at_ms: 0,
            crowded_slot: None,
            total: OperationFigures::default(),
            operations: Activity::new(UNLABELLED_OPERATIONS_MAX),
            pairs: Activity::new(UNLABELLED_PAIRS_MAX),
        }
    }

    /// Moves on to this time since the start.
    pub(super) fn advance(&mut self, elapsed_ms: u64) {
        self.elapsed_ms = elapsed_ms;
        let slot = elapsed_ms.saturating_add(self.phase_ms) / SLOT_MS;
        if slot == self.slot {
            return;
        }
        if self.pairs.is_crowded() {
            self.crowded_slot = Some(self.slot + 1);
        }
        self.slot = slot;
        self.pairs.sweep(|figures| figures.minute.0.window(slot).flatten().map(Tally::size).sum());
        self.operations.sweep(|figures| figures.window(slot).size());
        let since_ms = elapsed_ms - self.decayed_at_ms;
        if since_ms >= DECAY_STEP_MS {
            let factor = 0.5f64.powf(since_ms as f64 / HALF_LIFE_MS as f64);
            self.pairs.decay(factor);
            self.operations.decay(factor);
            self.decayed_at_ms = elapsed_ms;
        }
    }

    /// Counts a call, and returns its rows in the metrics: `find_route` is asked if they are not known.
    pub(super) fn count(&mut self, call: &Call<'_>, find_route: impl FnOnce() -> Route) -> Route {
        self.total.count(call, self.slot);
        if let Some(figures) = self.operations.note(operation_in(call.pair), call.has_weight()) {
            figures.count(call, self.slot);
        }
        let Some(figures) = self.pairs.note(call.pair, call.has_weight()) else { return find_route() };
        figures.minute.0.at(self.slot).count(call);
        *figures.route.get_or_insert_with(find_route)
    }

    /// Gives a pair and its operation the weight of one claim.
    pub(super) fn weigh(&mut self, pair: &[u8]) {
        self.operations.note(operation_in(pair), true);
        self.pairs.note(pair, true);
    }

    /// Must be called when the rows of the metrics have changed.
    pub(super) fn forget_routes(&mut self) {
        self.pairs.figures_mut().for_each(|figures| figures.route = None);
    }

    /// Takes a new list.
    pub(super) fn follow(&mut self, labels: &LabelList) {
        self.pairs.set_labels(&labels.pairs.iter().filter_map(pair_bytes).collect::<Vec<_>>());
        self.operations.set_labels(&labels.operations.iter().map(|it| it.clone().into()).collect::<Vec<_>>());
    }

    /// The weights of pairs, and of operations.
    pub(super) fn weights(&mut self) -> (Weights, Weights) {
        (self.pairs.weights(CANDIDATE_PAIRS_MAX), self.operations.weights(OPERATIONS_MAX))
    }

    /// Adds the weights from before a restart.
    pub(super) fn restore(&mut self, candidates: &Candidates) {
        for (pair, weight) in candidates.pairs.iter().filter_map(|it| Some((pair_bytes(&it.0)?, it.1))) {
            self.pairs.restore(&pair, weight);
        }
        for (operation, weight) in &candidates.operations {
            self.operations.restore(operation.as_bytes(), *weight);
        }
    }

    pub(super) fn windows(&self) -> Windows {
        let slot = self.slot;
        let window_ms = MINUTE_MS - SLOT_MS + self.elapsed_ms.saturating_add(self.phase_ms) % SLOT_MS;
        let was_crowded = self.crowded_slot.is_some_and(|crowded| slot < crowded + SLOTS as u64);
        let operations = self.operations.figures().map(|(name, it)| (name.clone(), it.window(slot)));
        let pairs = self.pairs.figures().map(|(name, it)| (name.clone(), it.minute.sum(slot)));
        Windows {
            covered_ms: window_ms.min(self.elapsed_ms),
            total: self.total.window(slot),
            operations: operations.filter(|(_, window)| window.size() > 0).collect(),
            pairs: pairs.filter(|(_, tally)| tally.size() > 0).collect(),
            has_all_pairs: !was_crowded && !self.pairs.is_crowded(),
        }
    }
}
