//! Outgoing replies, delivered one connection at a time.

use crate::base::observe::Observer;
use crate::shard::serve::call::QueuedCall;
use hapax_core::{Answer, Refusal};
use std::sync::Arc;
use tokio::time::Instant;

/// Collects replies and delivers those of each connection in one call.
pub struct Outbox<'a> {
    shard: u32,
    observer: &'a dyn Observer,
    answers: Vec<(QueuedCall, Answer)>,
}

impl<'a> Outbox<'a> {
    /// For replies of one shard.
    #[must_use]
    pub fn new(shard: u32, observer: &'a dyn Observer) -> Self {
        Self { shard, observer, answers: Vec::new() }
    }

    /// Adds an answer.
    pub fn answer(&mut self, call: QueuedCall, answer: Answer) {
        self.answers.push((call, answer));
    }

    /// Adds an error for a call that was not proposed.
    pub fn refuse(&mut self, call: QueuedCall, refusal: Refusal) {
        self.answers.push((call, Answer::refused(refusal)));
    }

    /// Delivers everything collected so far.
    pub fn flush(&mut self) {
        let now = Instant::now();
        let mut answers = std::mem::take(&mut self.answers).into_iter().peekable();
        while let Some((call, answer)) = answers.next() {
            let caller = Arc::clone(&call.caller);
            self.observe(&call, &answer, now);
            let mut share = vec![(call.id, answer)];
            while let Some((call, answer)) = answers.next_if(|(next, _)| Arc::ptr_eq(&next.caller, &caller)) {
                self.observe(&call, &answer, now);
                share.push((call.id, answer));
            }
            caller.deliver(share);
        }
    }

    fn observe(&self, call: &QueuedCall, answer: &Answer, now: Instant) {
        let latency = now.saturating_duration_since(call.arrived).as_micros();
        self.observer.answered(self.shard, call.verb, answer, u64::try_from(latency).unwrap_or(u64::MAX));
    }
}

impl Drop for Outbox<'_> {
    fn drop(&mut self) {
        self.flush();
    }
}
