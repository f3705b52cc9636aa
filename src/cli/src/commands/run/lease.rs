//! Holds the claim while the command runs.

use hapax_client::{Client, Error, GetReply, RenewReply, Replied};
use hapax_core::request::{GetAsk, RenewAsk};
use hapax_core::{Address, Blob, LogTime, StateKind, Token};
use hapax_server::text::times::{span, utc};
use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

/// The time limit for extending the lease before this process is stopped.
const PAUSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of initial renewals that may return only after their lease has ended.
const LATE_RENEWALS_MAX: u32 = 3;

/// Why a claim is no longer held.
#[derive(Debug)]
pub(super) enum Lost {
    /// The token is fenced, or the lease has lapsed.
    Fenced,
    /// Unknown: no renewal succeeded.
    Error(Error),
}

/// The claim to hold.
#[derive(Clone, Debug)]
pub(super) struct Terms {
    pub(super) address: Address,
    pub(super) token: Token,
    pub(super) lease_ms: u64,
    /// Whether to set the no-return mark at the start, so that the command is not silently repeated.
    pub(super) marks: bool,
    /// Where the command runs, for the person who resolves the key.
    pub(super) location: String,
}

/// The end of a lease that renewals no longer move.
#[derive(Clone, Copy, Debug)]
struct Limit {
    /// The policy's `max_hold_ms`, if the record could be read.
    max_hold_ms: Option<u64>,
}

impl std::fmt::Display for Limit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the policy's max_hold_ms")?;
        self.max_hold_ms.map_or(Ok(()), |ms| write!(f, " = {ms} ({})", span(ms)))
    }
}

/// A held claim.
pub(super) struct Lease {
    client: Client,
    terms: Terms,
    seq: Cell<u64>,
    act_until: Cell<Instant>,
    /// When the lease ends, in the shard's log time.
    deadline: Cell<LogTime>,
    /// A third of the granted lease.
    step: Cell<Duration>,
    /// What was left of the lease at the last renewal, ms.
    left_ms: Cell<u64>,
    /// Whether that renewal left the deadline where it was, although a whole lease would have moved it.
    is_at_limit: Cell<bool>,
    /// The limit that the user was warned of.
    limit: Cell<Option<Limit>>,
}

impl Lease {
    /// Renews the claim and, if `terms` says so, sets its mark. A renewal also gives a fresh lease to a grant that had
    /// to wait.
    pub(super) async fn begin(client: &Client, terms: Terms) -> Result<Self, Lost> {
        let now = Instant::now();
        // A shadow grant holds nothing and is never lost.
        let is_shadow = terms.token.is_none();
        let act_until = if is_shadow { now + super::TOTAL_WAIT_MAX } else { now };
        let lease = Self {
            client: client.clone(),
            terms,
            seq: Cell::new(0),
            act_until: Cell::new(act_until),
            deadline: Cell::new(LogTime(0)),
            step: Cell::new(super::TOTAL_WAIT_MAX),
            left_ms: Cell::new(0),
            is_at_limit: Cell::new(false),
            limit: Cell::new(None),
        };
        if !is_shadow {
            lease.start().await?;
        }
        Ok(lease)
    }

    /// Returns once the mark is stored and there is enough time left.
    async fn start(&self) -> Result<(), Lost> {
        for _ in 0..LATE_RENEWALS_MAX {
            let location = Some(self.terms.location.clone());
            self.renew(&self.client, self.terms.lease_ms, location, self.terms.marks).await?;
            if Instant::now() < self.act_until.get() {
                return Ok(());
            }
        }
        Err(Lost::Fenced)
    }

    /// When the lease ends without another renewal, as last reported.
    pub(super) fn deadline(&self) -> LogTime {
        self.deadline.get()
    }

    /// Why the claim is no longer held.
    pub(super) fn why_lost(&self) -> String {
        match self.limit.get() {
            Some(limit) => format!("the run reached {limit}"),
            None => "the lease was lost".to_owned(),
        }
    }

    /// Removes the checkpoint of a command that was not started: with it, the key would refuse a corrected command.
    pub(super) async fn clear_checkpoint(&self) {
        if !self.terms.token.is_none() {
            // If this fails, the key stays bound to this command, which is safe.
            let _kept = self.renew(&self.client, self.terms.lease_ms, Some(String::new()), false).await;
        }
    }

    /// Warns once when the lease has reached the longest hold of its policy.
    async fn watch_limit(&self, warn: &impl Fn(&str)) {
        if !self.is_at_limit.get() {
            return self.limit.set(None);
        }
        if self.limit.get().is_none() {
            let limit = Limit { max_hold_ms: self.max_hold_ms().await };
            self.limit.set(Some(limit));
            let (left, end) = (span(self.left_ms.get()), utc(self.deadline().0));
            warn(&format!(
                "this run reaches {limit} in {left}, at {end}; if the command still runs then, it is stopped"
            ));
        }
    }

    /// The time from the grant to the deadline. No reply carries the policy, but the record has both times.
    async fn max_hold_ms(&self) -> Option<u64> {
        let get = GetAsk { address: self.terms.address.clone(), fingerprint: None, wait_ms: 0, stale: false };
        let GetReply::State(view) = self.client.within(self.step.get()).get(get).await.ok()?.reply;
        let is_held = view.state == StateKind::Claimed && view.token == self.terms.token;
        self.deadline().0.checked_sub(view.since.filter(|_| is_held)?.0)
    }

    /// Renews at every third of the lease until the claim is lost; never returns while it is held. Returns how long the
    /// command may still take to exit: a key in doubt does not run again, but an unmarked one is taken over when the
    /// lease lapses. `warn` is called if the policy is about to end the claim.
    pub(super) async fn hold(&self, warn: impl Fn(&str)) -> Duration {
        let mut pause = self.step.get();
        loop {
            tokio::time::sleep_until(self.act_until.get().min(Instant::now() + pause)).await;
            // Evaluated only now: this process may have been stopped meanwhile, with a longer lease.
            let left = self.act_until.get().saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            pause = self.step.get();
            if self.terms.token.is_none() {
                continue;
            }
            match self.renew(&self.client.within(left), self.terms.lease_ms, None, false).await {
                Ok(()) => {
                    self.watch_limit(&warn).await;
                    pause = self.step.get();
                }
                Err(Lost::Fenced) => break,
                // The next one may succeed, as long as the lease lasts.
                Err(Lost::Error(error)) => {
                    tracing::warn!(%error, "the lease was not renewed; trying again");
                    pause /= 10;
                }
            }
        }
        // A holder acts during nine tenths of its lease, and renews at each third of that.
        if self.terms.marks { Duration::MAX } else { self.step.get() / 3 }
    }

    /// Requests the longest lease that the policy allows: this process is about to be stopped, and cannot renew until
    /// it is continued. Returns how long it may be stopped.
    pub(super) async fn outlast_a_stop(&self) -> Duration {
        if !self.terms.token.is_none() {
            let longest_ms = u64::try_from(super::TOTAL_WAIT_MAX.as_millis()).unwrap_or(u64::MAX);
            let client = self.client.within(PAUSE_TIMEOUT);
            if let Err(error) = self.renew(&client, longest_ms, None, false).await {
                tracing::warn!(?error, "the lease could not be extended");
            }
        }
        self.act_until.get().saturating_duration_since(Instant::now())
    }

    async fn renew(
        &self,
        client: &Client,
        lease_ms: u64,
        checkpoint: Option<String>,
        mark: bool,
    ) -> Result<(), Lost> {
        self.seq.set(self.seq.get() + 1);
        let ask = RenewAsk {
            address: self.terms.address.clone(),
            token: self.terms.token,
            seq: self.seq.get(),
            lease_ms: Some(lease_ms),
            checkpoint: checkpoint.map(|text| Blob::from(text.into_bytes())),
            mark,
        };
        let replied: Replied<RenewReply> = client.renew(ask).await.map_err(Lost::Error)?;
        let until = replied.act_until().ok_or(Lost::Fenced)?;
        if let RenewReply::Renewed(renewed) = &replied.reply {
            if mark && !renewed.marked {
                return Err(Lost::Fenced);
            }
            let stands = self.deadline.replace(renewed.deadline) == renewed.deadline;
            let was_left_ms = self.left_ms.replace(renewed.lease_left_ms);
            let is_short = renewed.lease_left_ms < was_left_ms.min(self.terms.lease_ms);
            self.is_at_limit.set(stands && (is_short || self.is_at_limit.get()));
        }
        self.act_until.set(until.max(self.act_until.get()));
        self.step.set(until.saturating_duration_since(replied.sent).min(self.lease()) / 3);
        Ok(())
    }

    /// The part of the requested lease during which the holder acts.
    fn lease(&self) -> Duration {
        Duration::from_millis(self.terms.lease_ms) / 10 * 9
    }
}
