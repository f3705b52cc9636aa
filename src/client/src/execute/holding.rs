//! A held claim: its lease by this process's clock, its renewals, its heartbeat.
//!
//! The lease counts from when the claim was first sent, then from when each successful renewal was first sent, on a
//! clock that includes suspensions. The holder acts for nine tenths of it. Renewals are sequential and numbered, so a
//! delayed copy of one never undoes a later one. A lost lease stays lost, whatever a late reply says: the work was
//! notified to stop.

use super::ending::{Fresh, HoldError};
use crate::backoff::Backoff;
use crate::claim::ClaimRequest;
use crate::client::Client;
use crate::env::{self, Env, Instant, Task};
use crate::lease::{act_until, renew_at};
use crate::replies::{Granted, Renewed};
use crate::reply::RenewReply;
use crate::{Address, Blob, OutcomeClass, Reply, Token, Witness};
use hapax_core::flow::FlowAsk;
use hapax_core::request::RenewAsk;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::sync::watch;

/// A held claim, or a shadow of one.
#[derive(Debug)]
pub(super) struct Holding {
    client: Client,
    address: Address,
    token: Token,
    attempt: u32,
    shadow_of: Option<Reply>,
    lease_ms: Option<u64>,
    witness: Option<Witness>,
    /// Whether the work has asked for a mark or a checkpoint.
    pub(super) has_begun: AtomicBool,
    lease: Mutex<Lease>,
    /// The number of the last renewal; held while one is under way.
    renewing: tokio::sync::Mutex<u64>,
    lost: watch::Sender<bool>,
    heart: Mutex<Option<Task>>,
}

/// Times of the clock that includes suspensions; see [`Env::lease_now`].
#[derive(Debug)]
struct Lease {
    act_until: Instant,
    beat_at: Instant,
    mark: Mark,
}

/// The no-return mark, as known to the holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    Unset,
    /// It was sent, and may be stored.
    Asked,
    /// The grant or a successful renewal confirmed it.
    Kept,
}

impl Holding {
    pub(super) fn begin(
        client: &Client,
        claim: &ClaimRequest,
        granted: &Granted,
        (sent, suspended): (Instant, Duration),
        witness: Option<Witness>,
    ) -> Arc<Self> {
        let (act_until, beat_at) = times(sent + suspended, granted.lease_left_ms);
        // The grant of a one-step form begins its step, so a failure from here on has an unknown outcome.
        let is_one_step = matches!(claim.flow, Some(FlowAsk::Transaction | FlowAsk::RepeatWithin(_)));
        let mark = if granted.marked || is_one_step { Mark::Kept } else { Mark::Unset };
        Arc::new(Self {
            client: client.clone(),
            address: claim.address.clone(),
            token: granted.token,
            attempt: granted.attempt,
            shadow_of: granted.shadow_of.as_deref().cloned(),
            lease_ms: claim.lease.map(|lease| u64::try_from(lease.as_millis()).unwrap_or(u64::MAX)),
            witness,
            has_begun: AtomicBool::new(false),
            lease: Mutex::new(Lease { act_until, beat_at, mark }),
            renewing: tokio::sync::Mutex::new(0),
            lost: watch::Sender::new(false),
            heart: Mutex::new(None),
        })
    }

    /// Renews first if a heartbeat is already due, as after a long wait, so that the work begins with a fresh lease.
    /// Then starts the heartbeat.
    pub(super) async fn freshen(self: &Arc<Self>) -> Result<(), HoldError> {
        if self.is_shadow() {
            return Ok(());
        }
        if self.lease.lock().beat_at <= self.env().lease_now() {
            self.renew(None, false, env::after(self.env().now(), self.client.timeout())).await?;
        }
        if self.is_lost() {
            // The renewal took longer than the new lease.
            return Err(HoldError::Lost);
        }
        let heart = self.env().spawn(beat(Arc::clone(self)));
        *self.heart.lock() = Some(heart);
        Ok(())
    }

    /// Stops the heartbeat and reports the lease as lost to every remaining handle on the claim.
    pub(super) fn stop(&self) {
        self.heart.lock().take();
        self.lose();
    }

    /// Renews the lease, and stores the recovery point and the mark with it.
    pub(super) async fn renew(
        &self,
        checkpoint: Option<Blob>,
        mark: bool,
        until: Instant,
    ) -> Result<(), HoldError> {
        if self.is_shadow() {
            return Ok(());
        }
        if self.client.is_of_other_process() {
            return Err(HoldError::Lost);
        }
        let Some(mut seq) = env::by(until, self.renewing.lock()).await else {
            return Err(crate::Error::late(false).into());
        };
        if self.was_lost() {
            return Err(HoldError::Lost);
        }
        *seq += 1;
        let mark_before = self.lease.lock().ask_for(mark);
        let ask = RenewAsk {
            address: self.address.clone(),
            token: self.token,
            seq: *seq,
            lease_ms: self.lease_ms,
            checkpoint,
            mark,
        };
        let left = until.saturating_duration_since(self.env().now());
        let suspended = self.env().suspended();
        let replied = self.client.within(left).renew(ask).await.inspect_err(|error| {
            if error.is_definite() {
                // Every copy was definitely refused: none set the mark.
                self.lease.lock().mark = mark_before;
            }
        })?;
        match replied.reply {
            RenewReply::Renewed(renewed) => self.renewed((replied.sent, suspended), &renewed, mark),
            RenewReply::Fenced | RenewReply::Ignored => {
                self.lose();
                Err(HoldError::Lost)
            }
        }
    }

    fn renewed(
        &self,
        (sent, suspended): (Instant, Duration),
        renewed: &Renewed,
        mark: bool,
    ) -> Result<(), HoldError> {
        let (act_until, beat_at) = times(sent + suspended, renewed.lease_left_ms);
        let mut lease = self.lease.lock();
        lease.act_until = lease.act_until.max(act_until);
        lease.beat_at = beat_at;
        if renewed.marked {
            lease.mark = Mark::Kept;
        }
        if mark && !renewed.marked {
            // A node that renews without marking does not support the mark: the effect must not begin.
            let text = "the node renewed the lease without setting the mark";
            return Err(crate::Error::indefinite(hapax_core::ErrorCode::Version, text).into());
        }
        Ok(())
    }

    /// A renewal requested by the work: it must succeed while the lease still holds.
    pub(super) async fn renew_in_time(&self, checkpoint: Option<Blob>, mark: bool) -> Result<(), HoldError> {
        let lease_end = self.env().timer(self.lease.lock().act_until);
        let until = lease_end.min(env::after(self.env().now(), self.client.timeout()));
        let renewed = self.renew(checkpoint, mark, until).await;
        if self.is_lost() { Err(HoldError::Lost) } else { renewed }
    }

    /// Sets the mark, unless it is stored.
    pub(super) async fn set_mark(&self) -> Result<(), HoldError> {
        match self.mark() {
            Mark::Kept if self.is_lost() => Err(HoldError::Lost),
            Mark::Kept => Ok(()),
            Mark::Unset | Mark::Asked => self.renew_in_time(None, true).await,
        }
    }

    pub(super) fn fresh<T>(&self, class: OutcomeClass, value: T) -> Fresh<T> {
        Fresh {
            class,
            value,
            token: self.token,
            attempt: self.attempt,
            late: false,
            expires_at: None,
            shadow_of: self.shadow_of.clone(),
            witness: self.witness,
        }
    }

    pub(super) fn client(&self) -> &Client {
        &self.client
    }

    pub(super) fn address(&self) -> &Address {
        &self.address
    }

    pub(super) fn token(&self) -> Token {
        self.token
    }

    pub(super) fn is_shadow(&self) -> bool {
        self.token.is_none()
    }

    pub(super) fn mark(&self) -> Mark {
        self.lease.lock().mark
    }

    pub(super) fn mark_was_asked(&self) -> bool {
        self.mark() != Mark::Unset
    }

    pub(super) fn lease_left(&self) -> Duration {
        if self.is_lost() {
            return Duration::ZERO;
        }
        self.lease.lock().act_until.saturating_duration_since(self.env().lease_now())
    }

    /// Whether the holder must stop acting, notified or not.
    pub(super) fn is_lost(&self) -> bool {
        self.client.is_of_other_process()
            || self.was_lost()
            || (!self.is_shadow() && self.lease.lock().act_until <= self.env().lease_now())
    }

    fn was_lost(&self) -> bool {
        *self.lost.borrow()
    }

    pub(super) async fn lost(&self) {
        let mut lost = self.lost.subscribe();
        // The sender lives as long as `self`.
        let _lost = lost.wait_for(|lost| *lost).await;
    }

    fn env(&self) -> &Env {
        self.client.env()
    }

    fn lose(&self) {
        self.lost.send_replace(true);
    }

    /// Waits for the next heartbeat and renews, unless a checkpoint has renewed the lease meanwhile. Retries after a
    /// backoff until the lease is lost.
    async fn beat(&self, pause: &mut Backoff) {
        let (beat_at, act_until) = self.lease.lock().times();
        env::sleep_until(self.env().timer(beat_at)).await;
        if self.lease.lock().beat_at > beat_at {
            return;
        }
        match self.renew(None, false, self.env().timer(act_until)).await {
            Ok(()) => pause.reset(),
            Err(HoldError::Lost) => {}
            Err(HoldError::Call(error)) => {
                tracing::debug!(%error, "could not renew a lease; retrying");
                env::sleep(pause.next(self.env())).await;
            }
        }
    }
}

impl Lease {
    /// Notes before a renewal is sent whether it carries the mark; returns the previous state.
    fn ask_for(&mut self, mark: bool) -> Mark {
        let before = self.mark;
        if mark && before == Mark::Unset {
            self.mark = Mark::Asked;
        }
        before
    }

    fn times(&self) -> (Instant, Instant) {
        (self.beat_at, self.act_until)
    }
}

/// Until when the holder acts, and when the next heartbeat is due.
fn times(sent: Instant, lease_left_ms: u64) -> (Instant, Instant) {
    (act_until(sent, lease_left_ms), renew_at(sent, lease_left_ms))
}

/// Renews a lease until its holder stops, and reports the lease as lost if renewing fails for too long.
async fn beat(holding: Arc<Holding>) {
    let mut pause = Backoff::new(holding.client.inner().config.retry_backoff);
    while !holding.was_lost() {
        let (_, act_until) = holding.lease.lock().times();
        let _in_time = env::by(holding.env().timer(act_until), holding.beat(&mut pause)).await;
        if holding.is_lost() {
            tracing::warn!(address = ?holding.address, "lost a lease");
            holding.lose();
        }
    }
}
