//! Replies without an entry: sent once a quorum has confirmed that this replica led when the call arrived.
//!
//! Two things confirm leadership: a round of messages to the voters ([`crate::shard::consensus::leadership`]), and an entry,
//! since a quorum accepts one only from its leader. What counts is when they began. So rounds and entries are numbered
//! in one sequence, and a call keeps the last number assigned before it arrived. Any later one that succeeds confirms
//! the call, however early the call looked up its record.
//!
//! The reply may be older than its confirmation: no later leader was elected before the round began or the entry was
//! proposed, so everything that was acknowledged before the call arrived is in the state that the call saw. That this
//! state has nothing of a later leader is checked at the end, by this replica's own vote.

use super::waiting::{CallId, Stage};
use super::{Action, Now, Scheduler, refusals};
use crate::shard::consensus::leadership::Unconfirmed;
use hapax_core::facts::Facts;
use hapax_core::{Answer, Refusal, Reply, Witness};
use std::time::Duration;
use tokio::time::Instant;

/// How long a reply waits for an entry to confirm leadership before a round is started for it.
const CONFIRMING_ENTRY_TIMEOUT: Duration = Duration::from_millis(100);

/// Backoff after a round without a quorum.
const ROUND_BACKOFF: Duration = Duration::from_millis(20);

/// Rounds and entries that confirm leadership, and the replies that wait for one.
#[derive(Debug, Default)]
pub(super) struct Confirmations {
    /// The number of the last one that began.
    begun: u64,
    /// The highest number of those that succeeded.
    done: u64,
    /// The round in flight.
    round: Option<u64>,
    /// No round begins before this time.
    retry_at: Option<Instant>,
    /// The replies that wait, and when the first of them began to.
    replies: Vec<CallId>,
    since: Option<Instant>,
    /// The highest [`super::waiting::Waiting::came_after`] among them.
    newest: u64,
}

impl Confirmations {
    /// The number of the last one that began.
    pub(super) fn begun(&self) -> u64 {
        self.begun
    }

    /// The number for one that begins now.
    pub(super) fn begin(&mut self) -> u64 {
        self.begun += 1;
        self.begun
    }

    /// Notes that one has succeeded.
    pub(super) fn succeeded(&mut self, number: u64) {
        debug_assert!(number <= self.begun, "only what has begun confirms leadership");
        self.done = self.done.max(number);
    }

    /// How many replies wait.
    pub(super) fn replies(&self) -> usize {
        self.replies.len()
    }

    /// Forgets the waiting replies. A round in flight confirms no reply that comes after this.
    pub(super) fn forget(&mut self) {
        self.replies.clear();
        (self.round, self.retry_at, self.since) = (None, None, None);
    }
}

impl Scheduler {
    pub(super) fn keep_until_confirmed(&mut self, id: CallId, answer: Answer, facts: Facts, now: &Now<'_>) {
        let Some(waiting) = self.calls.get(id) else { return };
        let wait = &mut self.confirmations;
        debug_assert!(waiting.came_after <= wait.begun, "the next confirmation counts for it");
        wait.newest =
            if wait.replies.is_empty() { waiting.came_after } else { wait.newest.max(waiting.came_after) };
        wait.since.get_or_insert(now.at);
        wait.replies.push(id);
        self.calls.set_stage(id, Stage::Leadership(Box::new((answer, facts))));
    }

    pub(super) fn page_loaded(&mut self, id: CallId, page: Result<(Reply, Witness), Refusal>, now: &Now<'_>) {
        match page {
            Ok((reply, witness)) => {
                self.keep_until_confirmed(id, Answer { reply, witness: Some(witness) }, Facts::default(), now)
            }
            Err(refusal) => self.refuse(id, refusal),
        }
    }

    pub(super) fn round_ended(&mut self, round: u64, result: Result<(), Unconfirmed>, now: &Now<'_>) {
        if self.confirmations.round != Some(round) {
            return;
        }
        self.confirmations.round = None;
        match result {
            Ok(()) => self.confirmations.succeeded(round),
            Err(Unconfirmed::NoQuorum) => self.confirmations.retry_at = Some(now.at + ROUND_BACKOFF),
            Err(Unconfirmed::Replaced) => self.refuse_replies(now),
        }
    }

    /// Gives the replies that are confirmed, and begins a round if nothing under way will confirm the others.
    pub(super) fn give_confirmed(&mut self, now: &Now<'_>) {
        let Some(term) = self.term else { return };
        let done = self.confirmations.done;
        let calls = &self.calls;
        let is_confirmed = |id: &mut CallId| calls.get(*id).is_none_or(|waiting| waiting.came_after < done);
        let confirmed: Vec<CallId> = self.confirmations.replies.extract_if(.., is_confirmed).collect();
        if !confirmed.is_empty() {
            if !now.replica.has_own_vote(term) {
                self.confirmations.replies.extend(confirmed);
                return self.refuse_replies(now);
            }
            let mut is_any_given = false;
            for id in confirmed {
                let Some(waiting) = self.calls.remove(id) else { continue };
                debug_assert!(matches!(waiting.stage, Stage::Leadership(_)), "every call is answered");
                if let Stage::Leadership(kept) = waiting.stage {
                    let (answer, facts) = *kept;
                    self.actions.push(Action::Answer(waiting.call, answer, facts));
                    is_any_given = true;
                }
            }
            if self.confirmations.replies.is_empty() {
                self.confirmations.since = None;
            } else if is_any_given {
                self.confirmations.since = Some(now.at);
            }
        }
        if self.needs_round(now.at) {
            debug_assert!(self.confirmations.round.is_none(), "one round is in flight at a time");
            let round = self.confirmations.begin();
            (self.confirmations.round, self.confirmations.retry_at) = (Some(round), None);
            self.actions.push(Action::ConfirmLeadership(round, term));
        }
    }

    fn needs_round(&self, now: Instant) -> bool {
        let wait = &self.confirmations;
        let Some(since) = wait.since else { return false };
        if wait.round.is_some() || wait.retry_at.is_some_and(|at| now < at) {
            return false;
        }
        // An entry that was proposed after the last of them arrived is enough, and so is one that will be proposed
        // soon.
        let has_entry = self.entries.back().is_some_and(|entry| entry.number > wait.newest);
        let has_entry = has_entry || !self.ready.is_empty() || self.is_tick_wanted;
        !has_entry || now >= since + CONFIRMING_ENTRY_TIMEOUT
    }

    /// When a round may have to be begun.
    pub(super) fn next_round(&self, now: Instant) -> Option<Instant> {
        let wait = &self.confirmations;
        let since = wait.since.filter(|_| wait.round.is_none())?;
        Some(wait.retry_at.filter(|at| *at > now).unwrap_or(since + CONFIRMING_ENTRY_TIMEOUT))
    }

    fn refuse_replies(&mut self, now: &Now<'_>) {
        let mut replies = std::mem::take(&mut self.confirmations.replies);
        // In order of arrival, as when leadership ends.
        replies.sort_unstable();
        for id in replies {
            self.refuse(id, refusals::not_leader(now.replica.leader_hint()));
        }
        self.confirmations.since = None;
    }
}
