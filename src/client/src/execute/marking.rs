//! A claim that carries the mark, and giving it up.
//!
//! A marked grant that no caller sees would end in doubt. So a marking claim has a nonce of its own, does not wait, and
//! expires with its call. If it ends without a grant while a copy is unanswered, it is given up: its nonce is never claimed
//! with again, and is released until the cluster answers at a log time at which no copy can be granted any more.

use super::conclusion::{CONCLUSION_RESEND_BACKOFF, CONCLUSION_RESEND_TIMEOUT, may_pass};
use super::slots::Slot;
use crate::backoff::Backoff;
use crate::claim::ClaimRequest;
use crate::client::Client;
use crate::env::{self, Instant};
use crate::error::Error;
use crate::reply::Replied;
use hapax_core::request::GiveUpAsk;
use hapax_core::{Answer, Ask, ErrorCode, LogTime, Reply, Request};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// How long claims ask for no mark after the cluster has found this machine's clock to be behind.
const SLOW_CLOCK_BACKOFF: Duration = Duration::from_secs(60);
/// The longest time in which a marking claim can be granted, whatever the client's timeout.
const CLAIM_LIFE_MAX: Duration = Duration::from_secs(60);
/// Added to the pause before a release that must come after a log time.
const LOG_TIME_BACKOFF: Duration = Duration::from_millis(100);
/// While this many claims are being given up, new ones ask for no mark. That bounds the memory in an outage.
const GIVING_UP_MAX: usize = 1024;

/// Whether the claims of a client may ask for the mark.
#[derive(Debug, Default)]
pub(crate) struct Marking {
    paused_until: Mutex<Option<Instant>>,
    /// Each claim that is being given up holds a clone.
    giving_up: Arc<()>,
}

impl Marking {
    fn is_on(&self, now: Instant) -> bool {
        self.paused_until.lock().is_none_or(|until| until <= now)
            && Arc::strong_count(&self.giving_up) <= GIVING_UP_MAX
    }
}

/// Claims with the mark. Returns `None` if a plain claim must follow: to wait, because the mark cannot be had, or
/// because its grant was lost and is released.
pub(super) async fn claim(
    client: &Client,
    claim: &ClaimRequest,
    slot: &Arc<Slot>,
    runs_in_outage: bool,
) -> Result<Option<Replied<Reply>>, Error> {
    let (env, marking) = (client.env(), &client.inner().marking);
    if !marking.is_on(env.now()) {
        return Ok(None);
    }
    let timeout_ms = u64::try_from(client.timeout().min(CLAIM_LIFE_MAX).as_millis()).unwrap_or(u64::MAX);
    let own_limit = LogTime(env.wall_ms()).after(timeout_ms);
    let not_after = client.latest_time().map_or(own_limit, |limit| limit.min(own_limit));
    let nonce = env.nonce()?;
    let ask = GiveUpAsk { address: claim.address.clone(), nonce };
    let mut pending =
        Pending(Some(GiveUp { client: client.at_any_time(), ask, not_after, slot: Arc::clone(slot) }));

    let marked = ClaimRequest { mark: true, wait: Duration::ZERO, ..claim.clone().nonce(nonce) };
    let mut is_unanswered = false;
    let replied = client.not_after(not_after).claim_noting(marked, &mut is_unanswered).await;
    let must_give_up = match &replied {
        Ok(Replied { reply: Reply::Granted(granted), .. }) if !granted.token.is_none() => false,
        Ok(_) => is_unanswered,
        // A release would vouch that nothing has run.
        Err(error) if runs_in_outage && is_outage(client, error) => false,
        Err(error) => !error.is_definite(),
    };
    if !must_give_up {
        pending.0 = None;
    }
    // The doubt may be that of its own grant, whose lease was shorter than the call.
    if let (Ok(Replied { reply: Reply::InDoubt(_), .. }), Some(GiveUp { client, ask, .. })) =
        (&replied, &pending.0)
        && release(client, ask).await.is_ok_and(|answer| answer.reply == Reply::Released)
    {
        return Ok(None);
    }
    match replied {
        Ok(Replied { reply: Reply::InFlight(_), .. }) if !claim.wait.is_zero() => Ok(None),
        Err(error) if error.code() == ErrorCode::TooLate && not_after == own_limit => {
            *marking.paused_until.lock() = Some(env::after(env.now(), SLOW_CLOCK_BACKOFF));
            Ok(None)
        }
        replied => replied.map(Some),
    }
}

/// Whether the cluster is unavailable. A process that shuts down refuses claims itself, which does not mean that. Nor does a key
/// that is held back.
pub(crate) fn is_outage(client: &Client, error: &Error) -> bool {
    matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline)
        && !error.is_held_back()
        && !client.inner().executions.is_draining()
}

async fn release(client: &Client, ask: &GiveUpAsk) -> Result<Answer, Error> {
    client.call(Request { not_after: None, ask: Ask::GiveUp(ask.clone()) }).await
}

/// Gives up the claim when dropped, which also happens when its caller is cancelled.
struct Pending(Option<GiveUp>);

impl Drop for Pending {
    fn drop(&mut self) {
        let Some(give_up) = self.0.take().filter(|it| !it.client.is_of_other_process()) else { return };
        let counted = Arc::clone(&give_up.client.inner().marking.giving_up);
        give_up.client.env().clone().spawn_on(async move {
            give_up.run().await;
            drop(counted);
        });
    }
}

/// A claim to give up.
struct GiveUp {
    client: Client,
    ask: GiveUpAsk,
    not_after: LogTime,
    /// Kept for the first call, so that a draining client waits for that one.
    slot: Arc<Slot>,
}

impl GiveUp {
    async fn run(self) {
        let Self { client, ask, not_after, slot } = self;
        let (env, mut slot) = (client.env(), Some(slot));
        let until = env::after(env.now(), CONCLUSION_RESEND_TIMEOUT);
        let mut backoff = Backoff::new(CONCLUSION_RESEND_BACKOFF);
        while env.now() < until {
            let answer = release(&client, &ask).await;
            drop(slot.take());
            let pause = match answer.map(|answer| answer.witness) {
                Ok(Some(witness)) if witness.time > not_after => return,
                Ok(Some(witness)) => {
                    Duration::from_millis(not_after.left_at(witness.time)) + LOG_TIME_BACKOFF
                }
                Err(error) if !may_pass(&error) => break,
                Ok(None) | Err(_) => backoff.next(env),
            };
            env::sleep(pause.min(CONCLUSION_RESEND_BACKOFF.1)).await;
        }
        tracing::warn!(address = ?ask.address, "could not give up a claim: its key may be in doubt although nothing ran");
    }
}
