//! Symptoms in the balance of a pair. Pure, and in force from a node's first minute.
//!
//! Contract: a limit is exceeded if the last minute was above its share, and the last 1, 5 or 60 minutes were so by a margin of
//! cases. The margin keeps chance from raising an alarm on little traffic.

use super::book::Symptom;
use crate::config::AnomalySection;
use crate::telemetry::balance::{Entry, Reading, Tally, WINDOWS};
use crate::telemetry::report::Group::{Ended, HolderRefused, Late, Refused, Stopped, Unprotected};
use crate::telemetry::report::{AlarmKind, Group};

/// Without a usual time, a claim is stuck after this many minutes, or after one if `anomaly.min_keys` are running
/// in the cluster.
const FIRST_RUN_MINUTES_MAX: u64 = 60;

/// An example of each sort of entry that the node of a call's arrival can count.
const ON_ARRIVAL: [Entry; 4] = [
    Entry(Refused, "unavailable"),
    Entry(Refused, "invalid"),
    Entry(HolderRefused, "invalid"),
    Entry::WITHOUT_KEY,
];

/// A share that a pair should stay below.
pub(super) struct Limit {
    pub(super) kind: AlarmKind,
    is_case: fn(Entry) -> bool,
    /// Of what the cases are a share.
    is_base: fn(Entry) -> bool,
    /// `None` if one case is too many.
    share: Option<f64>,
    /// Whether it must be exceeded for three minutes in a row: elections, deployments and chance exceed it briefly.
    pub(super) must_last: bool,
}

const fn limit(kind: AlarmKind, share: f64, is_base: fn(Entry) -> bool, is_case: fn(Entry) -> bool) -> Limit {
    Limit { kind, is_case, is_base, share: Some(share), must_last: false }
}

/// Of two limits of one kind, the later one names the cause.
pub(super) const LIMITS: [Limit; 16] = [
    limit(AlarmKind::Refused, 0.5, is_claim, is_outage).lasting(),
    limit(AlarmKind::Refused, 0.9, is_claim, |it| {
        matches!(it, Entry(Stopped, "superseded" | "revision_conflict"))
    }),
    limit(AlarmKind::Refused, 0.1, is_of_holder, |it| {
        it.0 == HolderRefused && !matches!(it.1, "fenced" | "lease_lost" | "unavailable" | "deadline")
    }),
    limit(AlarmKind::Refused, 0.1, is_claim, |it| {
        it.0 == Refused && !matches!(it.1, "mismatch" | "too_old") && !is_outage(it)
    }),
    limit(AlarmKind::Mismatch, 0.25, is_claim, |it| it == Entry(Refused, "mismatch")).lasting(),
    limit(AlarmKind::Mismatch, 0.5, is_claim, |it| it == Entry(Refused, "mismatch")),
    limit(AlarmKind::LateRetry, 0.5, is_claim, |it| {
        matches!(it, Entry(Refused, "too_old") | Entry(Stopped, "spent"))
    }),
    limit(AlarmKind::Failed, 0.1, is_end, is_failure).lasting(),
    limit(AlarmKind::Failed, 0.3, is_end, is_failure),
    limit(AlarmKind::Rejected, 0.5, is_end, |it| matches!(it, Entry(Ended | Late, "rejected"))),
    limit(AlarmKind::Released, 0.5, is_end, |it| matches!(it, Entry(Ended | Late, "released"))),
    limit(AlarmKind::Abandoned, 0.2, is_end, |it| it == Entry(Ended, "lapsed")).lasting(),
    limit(AlarmKind::Abandoned, 0.5, is_end, |it| it == Entry(Ended, "lapsed")),
    limit(AlarmKind::Fenced, 0.02, is_outcome, |it| it == Entry(HolderRefused, "fenced")),
    limit(AlarmKind::Unprotected, 0.5, is_claim, |it| it == Entry::WITHOUT_KEY),
    Limit {
        kind: AlarmKind::Unprotected,
        is_case: |it| matches!(it, Entry(Unprotected, "observe" | "off")),
        is_base: is_claim,
        share: None,
        must_last: false,
    },
];

fn is_claim(entry: Entry) -> bool {
    Group::OF_CLAIMS.contains(&entry.0)
}

fn is_end(entry: Entry) -> bool {
    entry.0 == Ended
}

/// Work that raises an error after its mark ends in doubt.
fn is_failure(entry: Entry) -> bool {
    matches!(entry, Entry(Ended | Late, "failed") | Entry(Ended, "in_doubt"))
}

fn is_of_holder(entry: Entry) -> bool {
    matches!(entry.0, Ended | HolderRefused)
}

fn is_outcome(entry: Entry) -> bool {
    matches!(entry, Entry(Ended | Late, "succeeded" | "rejected" | "failed") | Entry(HolderRefused, "fenced"))
}

/// Every election refuses some calls in this way, and their clients send them again.
fn is_outage(entry: Entry) -> bool {
    matches!(entry, Entry(Refused, "unavailable" | "deadline"))
}

impl Limit {
    const fn lasting(self) -> Self {
        Self { must_last: true, ..self }
    }

    /// The first window that exceeds it, from the cases and the base of each.
    pub(super) fn exceeded(
        &self,
        windows: [(u64, u64); WINDOWS.len()],
        section: &AnomalySection,
    ) -> Option<usize> {
        let allowed =
            |base: u64| self.share.map_or(1.0, |it| f64::from(section.min_keys) / 2.0 + it * base as f64);
        let (cases_now, base_now) = windows[0];
        let goes_on = cases_now as f64 > self.share.unwrap_or(0.0) * base_now as f64;
        windows.iter().position(|(cases, base)| goes_on && *cases as f64 >= allowed(*base))
    }

    /// Errors and requests without a key also count at a node that does not lead. They are a share of all calls that it took.
    fn base(&self, tally: &Tally) -> u64 {
        let is_counted_on_arrival = ON_ARRIVAL.into_iter().any(self.is_case);
        let forwarded = match (is_counted_on_arrival, (self.is_base)(Entry::GRANTED)) {
            (false, _) => 0,
            (true, true) => tally.forwarded.claims,
            (true, false) => tally.forwarded.ends,
        };
        tally.sum(self.is_base) + forwarded
    }

    fn symptom(&self, reading: &Reading, section: &AnomalySection) -> Option<Symptom> {
        let windows = reading.windows.each_ref().map(|it| (it.sum(self.is_case), self.base(it)));
        let window = self.exceeded(windows, section)?;
        let (cases, base) = windows[window];
        let of_limit = reading.windows[window].iter().filter(|(entry, _)| (self.is_case)(*entry));
        let (cause, _) = of_limit.max_by_key(|(_, count)| *count)?;

        let field = reading.last_field.as_ref().filter(|(entry, _)| *entry == cause);
        Some(Symptom {
            cause: Some(cause),
            field: field.map(|(_, field)| field.clone()),
            is_alarm_at_once: !self.must_last,
            ..Symptom::new(
                self.kind,
                Some(reading.pair.clone()),
                cases as f64 / base.max(cases) as f64,
                cases,
            )
        })
    }
}

/// The symptoms of one pair.
pub(super) fn symptoms(reading: &Reading, section: &AnomalySection) -> impl Iterator<Item = Symptom> {
    LIMITS.into_iter().filter_map(move |limit| limit.symptom(reading, section)).chain(stuck(reading, section))
}

fn stuck(
    Reading { pair, runs, long_run_ms, led_share, .. }: &Reading,
    section: &AnomalySection,
) -> Option<Symptom> {
    let allowed_ms = match long_run_ms {
        Some(long_ms) => long_ms.saturating_mul(section.factor.into()).max(section.minute_ms),
        None if runs.claims as f64 >= (f64::from(section.min_keys) * led_share).max(2.0) => section.minute_ms,
        None => FIRST_RUN_MINUTES_MAX * section.minute_ms,
    };
    (runs.oldest_ms >= allowed_ms).then(|| Symptom {
        usual: long_run_ms.map(|ms| ms as f64),
        ..Symptom::new(AlarmKind::Stuck, Some(pair.clone()), runs.oldest_ms as f64, runs.claims)
    })
}
