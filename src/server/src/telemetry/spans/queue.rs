//! The calls whose spans wait to be sent. Pure: the caller supplies the time.
//!
//! Contract: a call is taken with all its spans or with none, and every span that is not taken is counted.

use super::call::{SampledCall, span_count};
use crate::telemetry::moment::Moment;
use hapax_raft::base::served::Served;
use std::collections::VecDeque;

/// The most spans that are taken in one second of the steady clock.
pub(super) const SPANS_PER_SECOND: u64 = 1000;
/// The most spans that wait.
pub(super) const QUEUED_SPANS: u64 = 4096;

/// What became of the spans since the node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) exported: u64,
    pub(super) over_rate: u64,
    pub(super) over_queue: u64,
    /// Spans in requests that failed.
    pub(super) unsent: u64,
    /// Requests that failed.
    pub(super) failures: u64,
}

/// The waiting calls, the oldest first.
#[derive(Default)]
pub(super) struct Queue {
    calls: VecDeque<SampledCall>,
    /// The number of spans of `calls`.
    spans: u64,
    second: u64,
    taken_in_second: u64,
    pub(super) counts: Counts,
}

impl Queue {
    /// Takes a sampled call if both limits allow it.
    pub(super) fn offer(&mut self, served: &Served<'_>, now: Moment) {
        // Shards read the clock before they take the lock, so an earlier second may follow a later one.
        if now.steady_ms / 1000 > self.second {
            (self.second, self.taken_in_second) = (now.steady_ms / 1000, 0);
        }
        let spans = span_count(&served.timing);
        if self.taken_in_second + spans > SPANS_PER_SECOND {
            self.counts.over_rate += spans;
        } else if self.spans + spans > QUEUED_SPANS {
            self.counts.over_queue += spans;
        } else if let Some(call) = SampledCall::of(served, now) {
            self.taken_in_second += spans;
            self.spans += spans;
            self.calls.push_back(call);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    /// Removes the oldest calls, with at most this many spans.
    pub(super) fn pop(&mut self, mut spans_max: u64) -> Vec<SampledCall> {
        let mut batch = Vec::new();
        while let Some(spans) = self.calls.front().map(|call| span_count(&call.timing))
            && spans <= spans_max
        {
            spans_max -= spans;
            self.spans -= spans;
            batch.extend(self.calls.pop_front());
        }
        batch
    }
}
