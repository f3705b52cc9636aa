//! Counts records by state as log time advances.
//!
//! A record's state changes with time, without any write: a lease lapses, a result expires, its memory ends. The counts
//! therefore include future changes with their due times, and follow log time alone. Due times are rounded up by at
//! most 1/32 of the time span that they end, so that there are few of them. Replacing a record subtracts exactly what
//! it added, because both follow from the record.
//!
//! A record that is replaced without being read stays counted until it would have ended. Commands always read it.

use super::engine::EngineView;
use super::error::StoreError;
use super::keys;
use crate::codec;
use bytes::Bytes;
use hapax_core::{LogTime, Record, State, StateKind};
use std::collections::BTreeMap;

/// Records by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Claimed, and the lease has not ended.
    pub claimed: u64,
    /// Open.
    pub open: u64,
    /// In doubt.
    pub in_doubt: u64,
    /// Completed, and the result is stored.
    pub completed: u64,
    /// Spent.
    pub spent: u64,
}

impl Counts {
    /// All records.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.claimed + self.open + self.in_doubt + self.completed + self.spent
    }

    /// The counts in the order of their row.
    pub(crate) fn numbers(&self) -> [u64; 5] {
        [self.claimed, self.open, self.in_doubt, self.completed, self.spent]
    }

    pub(crate) fn from_numbers([claimed, open, in_doubt, completed, spent]: [u64; 5]) -> Self {
        Self { claimed, open, in_doubt, completed, spent }
    }
}

/// The change of each count.
type Change = [i64; 5];

fn index_of(kind: StateKind) -> Option<usize> {
    match kind {
        StateKind::Absent => None,
        StateKind::Claimed => Some(0),
        StateKind::Open => Some(1),
        StateKind::InDoubt => Some(2),
        StateKind::Completed => Some(3),
        StateKind::Spent => Some(4),
    }
}

/// Counts without a due time, such as those of an older version, end after the longest default lifetime of a record.
const DEFAULT_LIFETIME_MAX_MS: u64 = 8 * 24 * 3_600_000;

/// The counts of one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    now: Change,
    due: BTreeMap<LogTime, Change>,
    /// Changes due by this time have been applied.
    time: LogTime,
}

impl Tally {
    /// Counts a record.
    pub(crate) fn add(&mut self, record: &Record) {
        self.count(record, 1);
    }

    /// Subtracts a record that was counted.
    pub(crate) fn remove(&mut self, record: &Record) {
        self.count(record, -1);
    }

    fn count(&mut self, record: &Record, by: i64) {
        let (mut state, mut is_counted) = (record.state.kind(), false);
        for (at, next) in steps(record).into_iter().flatten() {
            if at > self.time {
                if !is_counted {
                    change(&mut self.now, state, by);
                    is_counted = true;
                }
                let then = self.due.entry(at).or_default();
                change(then, state, -by);
                change(then, next, by);
                if *then == Change::default() {
                    self.due.remove(&at);
                }
            }
            state = next;
        }
        if !is_counted {
            change(&mut self.now, state, by);
        }
    }

    /// Advances the log time.
    pub(crate) fn advance(&mut self, time: LogTime) {
        self.time = self.time.max(time);
        while let Some(first) = self.due.first_entry()
            && *first.key() <= self.time
        {
            let due = first.remove();
            self.now.iter_mut().zip(due).for_each(|(count, change)| *count += change);
        }
    }

    /// The counts at a log time, or at the tally's own if that is later.
    pub(crate) fn at(&self, time: LogTime) -> Counts {
        let mut now = self.now;
        for change in self.due.range(..=time).flat_map(|(_, due)| due.iter().enumerate()) {
            now[change.0] += change.1;
        }
        Counts::from_numbers(now.map(|count| u64::try_from(count).unwrap_or(0)))
    }

    /// The row with the future changes.
    pub(crate) fn row(&self) -> (Bytes, Option<Bytes>) {
        let numbers =
            self.due.iter().flat_map(|(at, due)| [at.0].into_iter().chain(due.map(i64::cast_unsigned)));
        let value = codec::encode_numbers(&numbers.collect::<Vec<_>>(), keys::DUE);
        (Bytes::from_static(keys::DUE), Some(value.into()))
    }

    /// Restores a tally from the counts of a shard's last batch and its future changes. If an older version wrote that
    /// batch, or the row is damaged, some of the counts end late.
    pub(crate) fn load(view: &dyn EngineView, counts: Counts, time: LogTime) -> Result<Self, StoreError> {
        let now = counts.numbers().map(|count| i64::try_from(count).unwrap_or(i64::MAX));
        let mut tally = Self { now, due: BTreeMap::new(), time };
        let numbers =
            view.get(keys::DUE)?.map(|row| codec::decode_all_numbers(&row, keys::DUE, "what is due"));
        let numbers = numbers.and_then(Result::ok).unwrap_or_default();
        let (rows, _) = numbers.as_chunks::<6>();
        tally.due = rows.iter().map(|[at, due @ ..]| (LogTime(*at), due.map(u64::cast_signed))).collect();
        let mut left = tally.now;
        tally.due.values().for_each(|due| left.iter_mut().zip(due).for_each(|(left, due)| *left += due));
        // Records in doubt never end by themselves.
        left[2] = 0;
        if left != Change::default() {
            let then = tally.due.entry(LogTime(time.0.saturating_add(DEFAULT_LIFETIME_MAX_MS))).or_default();
            then.iter_mut().zip(left).for_each(|(due, left)| *due -= left);
        }
        tally.advance(time);
        Ok(tally)
    }
}

fn change(counts: &mut Change, kind: StateKind, by: i64) {
    if let Some(index) = index_of(kind) {
        counts[index] += by;
    }
}

/// The future state changes of a record without further commands.
fn steps(record: &Record) -> [Option<(LogTime, StateKind)>; 2] {
    let gone = record.absent_at();
    let first = match &record.state {
        State::Claimed(claimed) => {
            let is_open = gone.is_some()
                || ((record.conflicts().is_some() || record.flow.is_some())
                    && record.kind_at(claimed.deadline) == StateKind::Open);
            let lapsed = if is_open { StateKind::Open } else { StateKind::InDoubt };
            Some((claimed.claimed_at, claimed.deadline, lapsed))
        }
        _ if record.conflicts().is_some() => None,
        State::Completed(completed) => Some((completed.completed_at, completed.expires_at, StateKind::Spent)),
        State::Open(_) | State::InDoubt(_) | State::Spent(_) => None,
    };
    let since = match &record.state {
        State::Open(open) => open.since,
        State::Spent(spent) => spent.completed_at,
        _ => first.map_or(LogTime::ZERO, |(_, at, _)| at),
    };
    let first = first.map(|(from, at, next)| (round(from, at), next));
    let not_before = first.map_or(LogTime::ZERO, |(at, _)| at);
    [first, gone.map(|at| (round(since, at).max(not_before), StateKind::Absent))]
}

/// The end of a time span, rounded up by less than 1/32 of the span.
fn round(from: LogTime, to: LogTime) -> LogTime {
    let span = to.0.saturating_sub(from.0);
    let unit = (span / 32).checked_next_power_of_two().unwrap_or(1).max(2) / 2;
    LogTime(to.0.checked_next_multiple_of(unit).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::record::{Claimed, Completed, Open, OpenCause, Spent};
    use hapax_core::{
        Blob, Fields, Fingerprint, Metadata, Nonce, Outcome, OutcomeClass, Policy, Principal, Terms, Token,
    };

    const HOUR: u64 = 3_600_000;

    fn record(state: State) -> Record {
        let policy = Policy::default();
        Record {
            fingerprint: Fingerprint::EMPTY,
            fields: Fields::default(),
            incarnation: Token::from(1),
            token: Token::from(1),
            nonce: Nonce::try_from([1; 16]).expect("valid"),
            attempt: 1,
            principal: Principal::default(),
            first_trace: None,
            value: None,
            label: None,
            terms: Terms {
                on_lapse: policy.on_lapse,
                mode: policy.mode,
                max_hold_ms: policy.max_hold_ms,
                abandoned_ms: HOUR,
                retention_success_ms: 24 * HOUR,
                memory_ms: 48 * HOUR,
            },
            resolution: None,
            exact: None,
            release_reason: None,
            is_protected: false,
            state,
            history: None,
            imported: None,
            may_give_up: false,
            too_old_at: None,
            routed: None,
            flow: None,
            holder: None,
        }
    }

    fn claimed(at: u64, marked: bool) -> Record {
        record(State::Claimed(Claimed {
            claimed_at: LogTime(at),
            deadline: LogTime(at + 30_000),
            lease_ms: 30_000,
            checkpoint: Blob::default(),
            renewal_seq: 0,
            marked,
            prior: hapax_core::record::Prior::Unmarked,
            trace: None,
        }))
    }

    fn completed(at: u64) -> Record {
        let outcome =
            Outcome { class: OutcomeClass::Success, result: "".into(), metadata: Metadata::default() };
        record(State::Completed(Completed {
            outcome,
            digest: [0; 16],
            completed_at: LogTime(at),
            expires_at: LogTime(at + 24 * HOUR),
        }))
    }

    #[test]
    fn records_are_counted_as_what_they_are_at_a_log_time() {
        let mut tally = Tally::default();
        tally.add(&claimed(1_000, false));
        tally.add(&claimed(1_000, true));
        tally.add(&completed(1_000));
        tally.add(&record(State::Open(Open {
            cause: OpenCause::Released,
            since: LogTime(1_000),
            checkpoint: Blob::default(),
            marked: false,
        })));
        let mut counts = |time: u64| {
            let ahead = tally.at(LogTime(time));
            tally.advance(LogTime(time));
            assert_eq!(tally.at(LogTime::ZERO), ahead);
            ahead.numbers()
        };
        assert_eq!(counts(1_000), [2, 1, 0, 1, 0]);
        assert_eq!(counts(30_999), [2, 1, 0, 1, 0]);
        assert_eq!(counts(32_000), [0, 2, 1, 1, 0], "one lapsed and is open, the marked one is in doubt");
        assert_eq!(counts(HOUR + HOUR / 32 + 1_000), [0, 1, 1, 1, 0], "the released one is gone");
        assert_eq!(counts(25 * HOUR), [0, 1, 1, 0, 1], "the result has expired");
        assert_eq!(counts(75 * HOUR), [0, 0, 1, 0, 0], "only doubt stays");
    }

    /// In any order, and also if some of it has ended in between.
    #[test]
    fn what_a_record_adds_it_takes_away() {
        let spent = |at| {
            record(State::Spent(Spent {
                class: None,
                digest: [0; 16],
                completed_at: LogTime(at),
                forgotten_at: LogTime(at + 72 * HOUR),
            }))
        };
        let records: Vec<Record> = (0..500)
            .flat_map(|n| [claimed(n * 977, n % 2 == 0), completed(n * 977), spent(n * 977)])
            .collect();
        for time in [0, 10_000, 400_000, 30 * HOUR, 100 * HOUR] {
            let mut tally = Tally::default();
            records.iter().for_each(|record| tally.add(record));
            assert!(tally.due.len() < 700, "{} times are kept", tally.due.len());
            tally.advance(LogTime(time));
            records.iter().rev().for_each(|record| tally.remove(record));
            assert_eq!((tally.now, tally.due.len()), (Change::default(), 0), "at {time}");
        }
    }
}
