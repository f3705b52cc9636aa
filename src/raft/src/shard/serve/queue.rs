//! The queue into a shard's scheduler.
//!
//! Bounded: over `queued_calls_per_shard` calls, a new one is refused as overloaded. Calls that end or extend a claim
//! may exceed the limit by a quarter: a refused claim is retried, but a holder that cannot report its end loses its
//! lease, and its work is done twice.

use crate::shard::serve::call::QueuedCall;
use crate::shard::serve::scheduler::{Event, refusals};
use hapax_core::Refusal;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::mpsc::error::SendError;

/// How many calls a shard has.
#[derive(Debug, Default)]
pub struct Load {
    /// Calls that the scheduler has not received yet.
    pub arriving: AtomicUsize,
    /// Calls that it has yet to propose or answer.
    pub queued: AtomicUsize,
    /// Calls that wait for another caller's claim to end.
    pub for_holder: AtomicUsize,
}

/// The queue into a shard's scheduler; cheap to clone.
#[derive(Clone)]
pub struct CallQueue {
    events: UnboundedSender<Event>,
    load: Arc<Load>,
    queued_max: usize,
}

impl CallQueue {
    /// For the scheduler that receives `events`.
    #[must_use]
    pub fn new(events: UnboundedSender<Event>, queued_max: usize) -> Self {
        Self { events, load: Arc::default(), queued_max }
    }

    /// Submits the calls of one frame; returns those that are refused, with the reason.
    ///
    /// # Errors
    /// The refused calls.
    pub fn submit(&self, mut calls: Vec<QueuedCall>) -> Result<(), (Vec<QueuedCall>, Refusal)> {
        let mut queued = self.queued();
        let mut over = Vec::new();
        if queued + calls.len() > self.queued_max {
            (calls, over) = calls.into_iter().partition(|call| {
                let fits = queued < call.queue_limit(self.queued_max);
                queued += usize::from(fits);
                fits
            });
        }
        self.load.arriving.fetch_add(calls.len(), Ordering::Relaxed);
        if let Err(SendError(Event::Arrived(calls))) = self.events.send(Event::Arrived(calls)) {
            over.extend(calls);
            return Err((over, refusals::stopping()));
        }
        if over.is_empty() { Ok(()) } else { Err((over, refusals::overloaded("the shard's queue is full"))) }
    }

    /// Has the calls that wait for a holder check whether the shard still owns their addresses.
    pub fn wake_waiters(&self) {
        let _stopped = self.events.send(Event::Narrowed);
    }

    /// Calls that have yet to be proposed or answered.
    #[must_use]
    pub fn queued(&self) -> usize {
        self.load.arriving.load(Ordering::Relaxed) + self.load.queued.load(Ordering::Relaxed)
    }

    /// Calls that wait for another caller's claim to end.
    #[must_use]
    pub fn for_holder(&self) -> usize {
        self.load.for_holder.load(Ordering::Relaxed)
    }

    /// The counters, which the scheduler's task updates.
    #[must_use]
    pub fn load(&self) -> &Load {
        &self.load
    }
}
