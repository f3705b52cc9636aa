//! The resources that one client uses on a node, over all its connections.
//!
//! Contract: a client may use half of what a node has for all, so that none can take it from the others. Without
//! security callers are not identified, and only the limits for all apply.

use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Limit of half-sent frames and unread replies of one client on a node, bytes.
const CLIENT_BUFFER_BYTES_MAX: usize = 256 << 20;

/// The unit of a client's call rate: its allowance is full again after this time.
const CALL_RATE_INTERVAL: Duration = Duration::from_secs(1);

/// The resources that a client uses now.
#[derive(Debug, Default)]
pub struct Usage {
    connections: AtomicUsize,
    http_connections: AtomicUsize,
    http_waiting: AtomicUsize,
    waiting: AtomicUsize,
    bytes: AtomicUsize,
    /// The calls left in this second, and when that was computed.
    calls: Mutex<Option<(f64, Instant)>>,
}

/// A resource in use, until this is dropped.
#[derive(Debug)]
pub struct Used {
    usage: Arc<Usage>,
    of: fn(&Usage) -> &AtomicUsize,
    count: usize,
}

impl Usage {
    fn take(self: &Arc<Self>, of: fn(&Self) -> &AtomicUsize, all: usize) -> Option<Used> {
        let fits = |used: usize| (used < (all / 2).max(1)).then_some(used + 1);
        of(self).try_update(Ordering::Relaxed, Ordering::Relaxed, fits).ok()?;
        Some(Used { usage: Arc::clone(self), of, count: 1 })
    }

    /// Takes one of the `all` connections of the node; `None` if this client has half of them.
    #[must_use]
    pub fn connect(self: &Arc<Self>, all: usize) -> Option<Used> {
        self.take(|usage| &usage.connections, all)
    }

    /// Takes one of the `all` connections of the HTTP API; `None` if this client has half of them.
    #[must_use]
    pub fn connect_http(self: &Arc<Self>, all: usize) -> Option<Used> {
        self.take(|usage| &usage.http_connections, all)
    }

    /// Takes one of the `all` connections of the HTTP API on which calls may wait; `None` if this client has half of them.
    #[must_use]
    pub fn wait_over_http(self: &Arc<Self>, all: usize) -> Option<Used> {
        self.take(|usage| &usage.http_waiting, all)
    }

    /// Takes one of the `all` slots for waiting calls; `None` if this client has half of them.
    #[must_use]
    pub fn wait(self: &Arc<Self>, all: usize) -> Option<Used> {
        self.take(|usage| &usage.waiting, all)
    }

    /// Counts bytes that wait for this client, starting from zero.
    #[must_use]
    pub fn bytes(self: &Arc<Self>) -> Used {
        Used { usage: Arc::clone(self), of: |usage| &usage.bytes, count: 0 }
    }

    /// How many of these calls are within the client's rate per second; a burst may use one second's worth.
    #[must_use]
    pub fn may_call(&self, calls: usize, rate: u32, now: Instant) -> usize {
        let rate = f64::from(rate);
        let mut counted = self.calls.lock();
        let (left, since) = counted.unwrap_or((rate, now));
        let left = (left + rate * now.saturating_duration_since(since).as_secs_f64()).min(rate);
        let allowed = (1..=calls).take_while(|calls| *calls as f64 <= left).last().unwrap_or(0);
        *counted = Some((left - allowed as f64, now));
        allowed
    }

    /// Whether it can be forgotten: its calls are more than a second ago.
    pub(crate) fn is_over(&self, now: Instant) -> bool {
        self.calls.lock().is_none_or(|(_, since)| now.saturating_duration_since(since) >= CALL_RATE_INTERVAL)
    }
}

impl Used {
    /// Changes the count; returns false if this client uses too much in total.
    #[must_use]
    pub fn set(&mut self, count: usize) -> bool {
        let counter = (self.of)(&self.usage);
        counter.fetch_add(count, Ordering::Relaxed);
        let before = counter.fetch_sub(self.count, Ordering::Relaxed);
        let all = before - self.count;
        self.count = count;
        all <= CLIENT_BUFFER_BYTES_MAX
    }
}

impl Drop for Used {
    fn drop(&mut self) {
        (self.of)(&self.usage).fetch_sub(self.count, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_has_at_most_half_and_gives_back() {
        let usage = Arc::new(Usage::default());
        let first: Vec<_> = std::iter::from_fn(|| usage.connect(10)).collect();
        assert_eq!(first.len(), 5);
        drop(first);
        assert!(usage.connect(10).is_some());
        assert!(usage.wait(1).is_some(), "one is always allowed");
    }

    #[test]
    fn bytes_are_counted_over_all_connections() {
        let usage = Arc::new(Usage::default());
        let (mut one, mut two) = (usage.bytes(), usage.bytes());
        assert!(one.set(200 << 20));
        assert!(!two.set(57 << 20));
        assert!(two.set(56 << 20));
        drop(one);
        assert!(two.set(256 << 20));
        drop(two);
        assert_eq!(usage.bytes.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn a_rate_allows_a_burst_and_then_the_rate() {
        let (usage, now) = (Usage::default(), Instant::now());
        assert_eq!([60, 60, 1].map(|calls| usage.may_call(calls, 100, now)), [60, 40, 0]);
        let later = now + Duration::from_millis(500);
        assert!(!usage.is_over(later));
        // More than a second's worth in one frame: some of them are allowed, not none for ever.
        assert_eq!(usage.may_call(1000, 100, later), 50);
        assert_eq!(usage.may_call(1000, 100, later + Duration::from_secs(60)), 100);
        assert!(usage.is_over(later + Duration::from_secs(61)));
    }
}
