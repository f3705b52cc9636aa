//! A node's alarms, as the rest of the node uses them.
//!
//! Contract: a batch of answers takes one lock once, and never waits for a judgement. Log lines are written outside of the locks, and
//! have no key.

use super::answers::{Repeat, Tables};
use super::book::{Book, Changes, Symptom};
use super::census::Step;
use super::figures::{Figure, Figures};
use super::history::RECENT;
use super::judge::Judge;
use super::learned::Learned;
use super::node_limits;
use super::series::Totals;
use crate::config::AnomalySection;
use crate::telemetry::balance::{Entry, LongRuns};
use crate::telemetry::metrics::Families;
use crate::telemetry::moment::Moment;
use crate::telemetry::report::{Alarm, AlarmKind, Doubts, Heavy, Pair, ShownKey};
use crate::telemetry::traffic::LabelList;
use hapax_core::Address;
use hapax_core::access::Scope;
use hapax_raft::base::grant_event::GrantEvent;
use hapax_raft::base::served::Served;
use parking_lot::Mutex;
use std::cmp::Reverse;

/// Without a usual time, one claim is stuck after this many minutes.
const FIRST_RUN_MINUTES_MAX: u64 = 60;
/// The steps that it takes to find an alarm again.
const FINDING_STEPS: usize = 6;

/// What a node knows at the end of a step, beside its answers.
#[derive(Clone, Copy)]
pub struct Readings<'a> {
    /// The claims in doubt, in the shards that this node leads.
    pub doubts: &'a [Doubts],
    /// The pairs with a claim that has run for a step or more, in those shards.
    pub long_runs: &'a [LongRuns],
    /// The share of all shards that they are.
    pub led_share: f64,
    /// Its wall clock minus the median of the quorum's, ms.
    pub clock_offset_ms: Option<i64>,
    /// How far log time is held behind the wall clocks, ms; `None` if it is not.
    pub time_held_ms: Option<u64>,
    /// How far log time is ahead of the clocks, if it is far.
    pub time_ahead_ms: Option<u64>,
    /// The 99th percentile of its log's recent syncs, ms.
    pub sync_p99_ms: Option<f64>,
    /// The same of each peer that reported it.
    pub peer_sync_p99_ms: &'a [f64],
}

/// Finds anomalies, and keeps them with their evidence.
pub struct Alarms {
    section: AnomalySection,
    /// `anomaly.expected`: the name of each kind, and where.
    expected: Vec<(String, Scope)>,
    node: String,
    state: Mutex<State>,
    judge: Mutex<Judge>,
}

struct State {
    tables: Tables,
    book: Book,
    totals: Totals,
    /// What the node has found alone, and its hot keys of the last minute.
    own: Vec<Symptom>,
    hot_keys: Vec<Symptom>,
    /// The steps that have ended, those that were learned before the start, and when the last one ended.
    steps: usize,
    learned_steps: f32,
    wall_ms: u64,
    /// The alarms that were active when the node stopped.
    interrupted: usize,
}

impl Alarms {
    /// Starts without a history. Keys are hashed under `secret`.
    #[must_use]
    pub fn new(section: &AnomalySection, node: &str, secret: [u8; 16], now: Moment) -> Self {
        let state = State {
            tables: Tables::new(section, node, secret, now),
            book: Book::default(),
            totals: Totals::new(),
            own: Vec::new(),
            hot_keys: Vec::new(),
            steps: 0,
            learned_steps: 0.0,
            wall_ms: now.wall_ms,
            interrupted: 0,
        };
        Self {
            section: section.clone(),
            expected: section.expected_alarms().map(|(kind, scope)| (kind.to_owned(), scope)).collect(),
            node: node.to_owned(),
            state: Mutex::new(state),
            judge: Mutex::default(),
        }
    }

    /// Counts answers.
    pub fn take(&self, served: &[Served<'_>], now: Moment) {
        let tables = &mut self.state.lock().tables;
        for served in served {
            tables.take(served, now);
        }
    }

    /// Counts beginnings and ends of grants.
    pub fn take_grants(&self, events: &[(&Address, GrantEvent)], now: Moment) {
        let tables = &mut self.state.lock().tables;
        for (address, event) in events.iter().filter(|(address, _)| !address.is_reserved()) {
            tables.take_grant(address, *event, now);
        }
    }

    /// Counts a request that made no call, for its [`Address::pair_bytes`].
    pub fn count(&self, pair: &[u8], entry: Entry) {
        self.state.lock().tables.take_entry(pair, entry);
    }

    /// Ends this node's step, and returns its repeated requests. Call it every half of `anomaly.minute_ms`, and then [`Alarms::judge`].
    pub fn end_step(&self, readings: &Readings<'_>, now: Moment) -> Vec<Repeat> {
        let doubts = readings.doubts.iter().filter(|it| it.claims > 0).map(|it| {
            (it.pair.clone(), states([(Figure::Doubts, it.claims), (Figure::DoubtMs, it.oldest_age_ms)]))
        });
        let runs = readings.long_runs.iter().map(|it| (it.pair.clone(), self.states_of(it)));
        let all: Vec<(Pair, Figures)> = doubts.chain(runs).collect();

        let state = &mut *self.state.lock();
        state.tables.census.end_step(all.into_iter(), readings.led_share);
        state.own = node_limits::symptoms(readings, &self.section);
        state.steps += 1;
        if state.steps.is_multiple_of(2) {
            state.tables.end_minute();
            state.hot_keys = state.tables.heavy.end_minute(now);
        }

        let mut repeats = std::mem::take(&mut state.tables.repeats);
        repeats.retain(|it| {
            !self.is_expected(AlarmKind::SameContent, it.address.tenant(), it.address.operation())
        });
        repeats
    }

    fn is_expected(&self, kind: AlarmKind, tenant: &str, operation: &str) -> bool {
        self.expected.iter().any(|(name, scope)| {
            name == kind.name() && scope.covers(tenant.as_bytes(), Some(operation.as_bytes()))
        })
    }

    fn states_of(&self, &LongRuns { runs, usual_ms, .. }: &LongRuns) -> Figures {
        let minute_ms = self.section.minute_ms;
        let allowed_ms = usual_ms
            .map_or(FIRST_RUN_MINUTES_MAX * minute_ms, |ms| ms.saturating_mul(self.section.factor.into()));
        let how = match runs.oldest_ms {
            ms if ms >= allowed_ms.max(minute_ms) => Figure::Stuck,
            ms if ms >= minute_ms && usual_ms.is_none() => Figure::Unproven,
            ms if usual_ms.is_some_and(|usual| ms <= usual) => return Figures::default(),
            _ => return states([(Figure::Running, runs.claims)]),
        };
        let times = [(Figure::RunningMs, runs.oldest_ms), (Figure::UsualRunMs, usual_ms.unwrap_or(0))];
        states([(Figure::Running, runs.claims), (how, runs.claims), times[0], times[1]])
    }

    /// What this node has counted since the last question of the node with this name.
    #[must_use]
    pub fn fetch(&self, asker: &str) -> Step {
        self.state.lock().tables.census.fetch(asker)
    }

    /// Judges the step with what the other nodes have counted, and logs the alarms that begin or end.
    pub fn judge(&self, mut parts: Vec<Step>, labels: &LabelList, now: Moment) {
        parts.push(self.fetch(&self.node));
        let active = Vec::from_iter(self.state.lock().book.active().filter_map(|alarm| alarm.pair.clone()));
        let mut symptoms =
            self.judge.lock().end_step(parts, &Vec::from_iter(&active), &self.section, now.wall_ms);

        let changes = {
            let state = &mut *self.state.lock();
            symptoms.extend(state.own.iter().chain(&state.hot_keys).cloned());
            symptoms.retain(|symptom| {
                symptom
                    .pair
                    .as_ref()
                    .is_none_or(|it| !self.is_expected(symptom.kind, &it.tenant, &it.operation))
            });
            let changes =
                state.book.end_step(symptoms, &mut state.tables.evidence, (&self.section, &self.node), now);
            state.totals.end_step(&changes.began, labels);
            state.wall_ms = now.wall_ms;
            changes
        };
        log(&changes);
    }

    /// The active alarms, then those that ended less than `past_ms` ago; each the newest first. Keys are shown.
    #[must_use]
    pub fn list(&self, past_ms: u64, now: Moment) -> Vec<Alarm> {
        let is_recent =
            |alarm: &&Alarm| alarm.until_ms.is_some_and(|it| now.wall_ms.saturating_sub(it) < past_ms);
        let mut alarms: Vec<Alarm> = {
            let book = &self.state.lock().book;
            book.active().chain(book.past().filter(is_recent)).cloned().collect()
        };
        alarms.sort_by_key(|alarm| (alarm.until_ms.is_some(), Reverse(alarm.since_ms)));
        alarms
    }

    /// Whether this node has not run long enough to judge any share.
    #[must_use]
    pub fn is_learning(&self) -> bool {
        let state = self.state.lock();
        let restored = if state.learned_steps > 0.0 { state.learned_steps + RECENT as f32 } else { 0.0 };
        state.steps as f32 + restored < 2.0 * self.section.learn_minutes as f32
    }

    /// Whether alarms were active before this node's restart, and it cannot know yet whether they still hold.
    #[must_use]
    pub fn is_unsure(&self) -> bool {
        let state = self.state.lock();
        state.interrupted > 0 && state.steps <= FINDING_STEPS
    }

    /// The 100 pairs and 50 keys with most refused and replayed claims, in the minute in progress and the one before.
    #[must_use]
    pub fn heavy(&self, now: Moment) -> Heavy {
        let tables = &self.state.lock().tables;
        tables.heavy.report(&tables.evidence, now)
    }

    /// The key of an address, as an operator sees it.
    #[must_use]
    pub fn shown_key(&self, address: &Address) -> ShownKey {
        self.state.lock().tables.evidence.shown(address)
    }

    /// What is usual, for a restart.
    #[must_use]
    pub fn learned(&self) -> Learned {
        Learned::of(&self.judge.lock())
    }

    /// Continues from that.
    pub fn restore_learned(&self, learned: Learned) {
        let steps = learned.restore(&mut self.judge.lock());
        self.state.lock().learned_steps = steps;
    }

    /// Adds the metrics of the alarms.
    pub fn scrape(&self, labels: &LabelList, families: &mut Families) {
        let state = self.state.lock();
        state.totals.scrape(&state.book, labels, families);
    }

    /// All alarms without their keys, for [`Alarms::restore`]. The active ones end with the last step: a node that
    /// restarts finds them again.
    #[must_use]
    pub fn save(&self) -> Vec<u8> {
        let (mut alarms, wall_ms): (Vec<Alarm>, u64) = {
            let state = self.state.lock();
            (state.book.active().chain(state.book.past()).cloned().collect(), state.wall_ms)
        };
        for alarm in &mut alarms {
            if alarm.until_ms.is_none() {
                alarm.last_seen_ms = Some(wall_ms.max(alarm.since_ms));
            }
            alarm.examples.iter_mut().for_each(|example| example.key.hide());
        }
        // These types always have a JSON form.
        serde_json::to_vec(&alarms).unwrap_or_default()
    }

    /// Takes saved alarms as past ones, and returns whether they could be read.
    pub fn restore(&self, bytes: &[u8], now: Moment) -> bool {
        let Ok(mut alarms) = serde_json::from_slice::<Vec<Alarm>>(bytes) else { return false };
        let interrupted = alarms.iter().filter(|alarm| alarm.until_ms.is_none()).count();
        for alarm in &mut alarms {
            // The clock may have been set back since.
            let until_ms =
                alarm.until_ms.or_else(|| alarm.last_seen_ms.take()).unwrap_or(u64::MAX).min(now.wall_ms);
            (alarm.since_ms, alarm.until_ms) = (alarm.since_ms.min(until_ms), Some(until_ms));
        }
        let state = &mut *self.state.lock();
        state.interrupted = interrupted;
        state.book.add_past(alarms);
        true
    }
}

fn states<const N: usize>(numbers: [(Figure, u64); N]) -> Figures {
    let mut figures = Figures::default();
    numbers.into_iter().for_each(|(figure, number)| figures[figure] = number as f32);
    figures
}

fn log(changes: &Changes) {
    fn names(alarm: &Alarm) -> (Option<&str>, Option<&str>) {
        alarm.pair.as_ref().map(|pair| (pair.tenant.as_str(), pair.operation.as_str())).unzip()
    }
    for alarm in &changes.ended {
        let ((tenant, operation), kind) = (names(alarm), alarm.kind.name());
        let lasted_ms = alarm.until_ms.map(|until_ms| until_ms.saturating_sub(alarm.since_ms));
        tracing::info!(kind, tenant, operation, lasted_ms, "an anomaly has ended");
    }
    for alarm in &changes.began {
        let ((tenant, operation), kind) = (names(alarm), alarm.kind.name());
        let (summary, advice) = (alarm.summary.as_str(), alarm.advice.as_str());
        tracing::warn!(kind, tenant, operation, summary, keys = alarm.keys, advice, "an anomaly has begun");
    }
    if let Some(left_out) = changes.newly_left_out {
        tracing::warn!(left_out, "there are too many anomalies to show all");
    }
}
