//! When the bytes of a part can be reclaimed. Pure.

use bincode::{Decode, Encode};
use hapax_core::{LogTime, Record, State};

/// The ends of a part are stored in about this many steps.
const STEPS: u64 = 16;

/// What replaces a result in a spent record: its digest.
const DIGEST_BYTES: usize = 16;

/// The stored ends of a part's rows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Ends {
    /// Log times, and the bytes that have ended by then; both ascend. The first and the last end are exact.
    steps: Vec<(LogTime, u64)>,
    /// When the first and the last result expire.
    results: Option<(LogTime, LogTime)>,
}

impl Ends {
    /// At least this many bytes have ended by `time`.
    pub(super) fn ended_bytes(&self, time: LogTime) -> u64 {
        let passed = self.steps.partition_point(|(at, _)| *at <= time);
        passed.checked_sub(1).map_or(0, |last| self.steps[last].1)
    }

    pub(super) fn first_result(&self) -> Option<LogTime> {
        self.results.map(|(first, _)| first)
    }

    pub(super) fn last_result(&self) -> Option<LogTime> {
        self.results.map(|(_, last)| last)
    }
}

/// When one row ends.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RowEnd {
    /// When its result expires, and the bytes that this frees.
    pub(super) result: Option<(LogTime, usize)>,
    /// When the rest can be reclaimed.
    pub(super) rest: Option<LogTime>,
}

impl RowEnd {
    pub(super) fn at(time: LogTime) -> Self {
        Self { result: None, rest: Some(time) }
    }

    /// A record in doubt or with a conflict never ends.
    pub(super) fn of(record: &Record) -> Self {
        let Some(absent_at) = record.absent_at() else { return Self::default() };
        let result = match &record.state {
            State::Completed(completed) => {
                let bytes = completed.outcome.result.size_bytes() + header_bytes(&completed.outcome.metadata);
                Some((completed.expires_at, bytes.saturating_sub(DIGEST_BYTES)))
            }
            _ => None,
        };
        let kept_until = record.routed.as_ref().map_or(LogTime::ZERO, |routed| routed.kept_until);
        Self { result, rest: Some(absent_at.max(kept_until)) }
    }
}

/// The ends of rows that are being written.
#[derive(Debug, Default)]
pub(super) struct Collector {
    ends: Vec<(LogTime, u64)>,
    results: Option<(LogTime, LogTime)>,
}

impl Collector {
    pub(super) fn add(&mut self, end: RowEnd, row_bytes: usize) {
        let mut left_bytes = row_bytes;
        if let Some((expires_at, freed_bytes)) = end.result {
            let (first, last) = self.results.unwrap_or((expires_at, expires_at));
            self.results = Some((first.min(expires_at), last.max(expires_at)));

            // At least one byte, so that every expired result counts as something to reclaim.
            let freed_bytes = freed_bytes.max(1).min(row_bytes);
            self.ends.push((expires_at, freed_bytes as u64));
            left_bytes -= freed_bytes;
        }
        self.ends.extend(end.rest.map(|at| (at, left_bytes as u64)));
    }

    pub(super) fn finish(mut self) -> Ends {
        self.ends.sort_unstable_by_key(|(at, _)| *at);
        let all_bytes: u64 = self.ends.iter().map(|(_, bytes)| bytes).sum();
        let mut steps: Vec<(LogTime, u64)> = Vec::new();
        let mut ended_bytes = 0;
        for ends in self.ends.chunk_by(|(a, _), (b, _)| a == b) {
            ended_bytes += ends.iter().map(|(_, bytes)| bytes).sum::<u64>();
            let is_far = steps.last().is_none_or(|(_, before)| (ended_bytes - before) * STEPS >= all_bytes);
            if is_far || ended_bytes == all_bytes {
                steps.push((ends[0].0, ended_bytes));
            }
        }
        debug_assert!(steps.is_sorted_by(|a, b| a.0 < b.0 && a.1 <= b.1), "times and bytes ascend");
        debug_assert!(steps.last().map_or(0, |(_, bytes)| *bytes) == all_bytes, "the last end is exact");
        Ends { steps, results: self.results }
    }
}

/// The content type is left out: the usual one takes no byte.
fn header_bytes(metadata: &hapax_core::Metadata) -> usize {
    metadata.headers.iter().map(|(name, value)| name.len() + value.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ended_bytes_are_never_too_many_and_exact_at_both_ends() {
        let mut collector = Collector::default();
        (1..=1_000).rev().for_each(|at| collector.add(RowEnd::at(LogTime(at)), 10));
        let ends = collector.finish();
        assert!(ends.steps.len() <= 18, "{ends:?}");
        for at in 0..=1_001 {
            let missing = at.min(1_000) * 10 - ends.ended_bytes(LogTime(at));
            assert!(missing <= 10_000 / STEPS, "{missing} at {at}");
        }
        assert_eq!([0, 1, 1_000].map(|at| ends.ended_bytes(LogTime(at))), [0, 10, 10_000]);
    }
}
