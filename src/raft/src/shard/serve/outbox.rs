//! Outgoing replies: reported to the observer together, then delivered one connection at a time.

use crate::base::observe::Observer;
use crate::base::served::{Served, Stage, address_hash};
use crate::shard::serve::call::{QueuedCall, Work};
use hapax_core::facts::Facts;
use hapax_core::split::is_moved;
use hapax_core::{Answer, Refusal, TraceParent, Verb};
use std::sync::Arc;
use tokio::time::Instant;

/// Collects replies and delivers those of each connection in one call.
pub struct Outbox<'a> {
    shard: u32,
    observer: &'a dyn Observer,
    answers: Vec<Outgoing>,
}

struct Outgoing {
    call: QueuedCall,
    answer: Answer,
    facts: Facts,
    stopped_duplicate: bool,
}

impl<'a> Outbox<'a> {
    /// For replies of one shard.
    #[must_use]
    pub fn new(shard: u32, observer: &'a dyn Observer) -> Self {
        Self { shard, observer, answers: Vec::new() }
    }

    /// Adds an answer.
    pub fn answer(&mut self, call: QueuedCall, answer: Answer, facts: Facts, stopped_duplicate: bool) {
        self.answers.push(Outgoing { call, answer, facts, stopped_duplicate });
    }

    /// Adds an error for a call that was not proposed.
    pub fn refuse(&mut self, call: QueuedCall, refusal: Refusal) {
        self.answer(call, Answer::refused(refusal), Facts::default(), false);
    }

    /// Delivers everything collected so far.
    pub fn flush(&mut self) {
        if self.answers.is_empty() {
            return;
        }
        self.observe();
        let mut answers = std::mem::take(&mut self.answers).into_iter().peekable();
        while let Some(Outgoing { call, answer, .. }) = answers.next() {
            let mut share = vec![(call.id, answer)];
            while let Some(next) = answers.next_if(|next| Arc::ptr_eq(&next.call.caller, &call.caller)) {
                share.push((next.call.id, next.answer));
            }
            call.caller.deliver(share);
        }
    }

    /// Reports the answers to clients. It comes first, so that a caller with an answer finds it counted.
    fn observe(&self) {
        let now = Instant::now();
        let of_clients =
            self.answers.iter().filter(|it| !it.call.is_of_cluster() && !is_moved(&it.answer.reply));
        let mut served = Vec::with_capacity(self.answers.len());
        served.extend(of_clients.map(|it| it.served(self.shard, now)));
        if !served.is_empty() {
            self.observer.served(&served);
        }
    }
}

impl Outgoing {
    fn served(&self, shard: u32, now: Instant) -> Served<'_> {
        let call = &self.call;
        let verb = if let Work::Command { command, .. } = &call.work { Some(&command.verb) } else { None };
        let (claim, token) = match verb {
            Some(Verb::Claim(claim)) => (Some(claim), None),
            Some(Verb::Renew(it)) => (None, Some(it.token)),
            Some(Verb::Complete(it)) => (None, Some(it.token)),
            Some(Verb::Release(it) | Verb::ReleaseUnknown(it)) => (None, Some(it.token)),
            Some(Verb::ResolveSeen(it)) => (None, Some(it.resolve.token)),
            Some(Verb::ResolveFlow(it)) => (None, Some(it.resolve.token)),
            Some(Verb::Step(it)) => (None, Some(it.call.token)),
            Some(Verb::Resolve(it)) => (None, Some(it.token)),
            Some(Verb::Forget(it)) => (None, Some(it.token)),
            Some(Verb::Import(_) | Verb::GiveUp(_) | Verb::Region(_) | Verb::Split(_) | Verb::Protect(_))
            | None => (None, None),
        };
        let mut stopwatch = call.stopwatch;
        stopwatch.lap(Stage::Reply, now);
        Served {
            shard,
            verb: call.verb,
            address: call.address(),
            address_hash: call.address().map_or(0, address_hash),
            claim,
            token,
            answer: &self.answer,
            facts: self.facts,
            stopped_duplicate: self.stopped_duplicate,
            is_dry_run: matches!(verb, Some(Verb::Import(import)) if import.dry_run),
            principal: call.caller.principal(),
            from: call.caller.origin().from.map(|from| from.ip()),
            trace: call.trace.or_else(|| TraceParent::parse(claim?.trace.as_ref()?.as_str())),
            trace_state: call.caller.trace_state(),
            timing: stopwatch.timing(),
        }
    }
}

impl Drop for Outbox<'_> {
    fn drop(&mut self) {
        self.flush();
    }
}
