//! Closing a claim once its work has ended.
//!
//! The outcome must reach the cluster, or the next caller may run the work again. So a separate task sends it and
//! renews the claim meanwhile; neither a disconnected caller nor a deadline interrupts it. If no node accepts the
//! outcome in time, it is resent for an hour: even a late one prevents a second run, or a record that stays in doubt.

use super::flow_claim::LastStep;
use super::guard::Running;
use super::holding::{Holding, Mark};
use super::payload::omit_result;
use crate::backoff::Backoff;
use crate::client::Client;
use crate::env;
use crate::error::Error;
use crate::reply::{CompleteReply, Replied};
use crate::{Answer, ErrorCode, Reason, Reply};
use hapax_core::request::{CompleteAsk, ReleaseAsk};
use std::time::Duration;
use tokio::sync::oneshot;
use tracing::Instrument as _;

/// How long a conclusion is resent.
pub(super) const CONCLUSION_RESEND_TIMEOUT: Duration = Duration::from_secs(3600);
/// The backoff between two attempts, from the first to the longest.
pub(super) const CONCLUSION_RESEND_BACKOFF: (Duration, Duration) =
    (Duration::from_millis(500), Duration::from_secs(15));

/// A holder's last message about its claim.
#[derive(Clone, Debug)]
pub(super) enum Conclusion {
    /// The work ended with this outcome.
    Outcome(CompleteAsk),
    /// Nothing happened: the next caller may run the work.
    Nothing(ReleaseAsk),
    /// It is unknown whether the effect happened: the record is in doubt at once.
    Unknown(ReleaseAsk),
    /// The attempt at a flow has ended.
    Step(Box<LastStep>),
}

impl Conclusion {
    pub(super) fn nothing(holding: &Holding, why: &str) -> Self {
        Self::Nothing(release_ask(holding, why))
    }

    pub(super) fn unknown(holding: &Holding, why: &str) -> Self {
        Self::Unknown(release_ask(holding, why))
    }

    /// For work that failed, panicked or was dropped: before its mark nothing has happened; after it, that is unknown.
    /// `None` if the mark was requested and not confirmed: the work got an error and did not begin its effect. The
    /// record then shows when the lease ends whether it is marked: in doubt if it is, open to the next caller if not.
    pub(super) fn without_result(holding: &Holding, why: &str) -> Option<Self> {
        match holding.mark() {
            Mark::Unset => Some(Self::nothing(holding, why)),
            Mark::Asked => None,
            Mark::Kept => Some(Self::unknown(holding, why)),
        }
    }

    /// Sends it until the client's deadline.
    pub(super) async fn send(&mut self, holding: &Holding) -> Result<Answer, Error> {
        let client = holding.client();
        match self {
            Self::Outcome(ask) => record(client, ask).await.map(Replied::into_answer),
            Self::Nothing(ask) => client.release(ask.clone()).await.map(Replied::into_answer),
            Self::Step(last) => last.send(holding).await,
            Self::Unknown(ask) => {
                let said = client.release_unknown(ask.clone()).await.map(Replied::into_answer);
                // If no node takes it, the mark has the same effect when the lease ends.
                if said.is_err() && is_marked(holding).await {
                    return Ok(Answer { reply: Reply::Released, witness: None });
                }
                said
            }
        }
    }

    /// Handles a permanent refusal. If an outcome was refused, the effect has happened nevertheless and must not be
    /// silently repeated.
    async fn refused(&self, holding: &Holding) {
        if matches!(self, Self::Outcome(_))
            && let Err(error) = Self::unknown(holding, "its outcome was refused").send(holding).await
        {
            tracing::error!(address = ?holding.address(), %error, "work whose outcome was refused may run again");
        }
    }

    /// Whether the record would stay wrong without it: an unmarked claim simply lapses.
    fn is_needed(&self, holding: &Holding) -> bool {
        !matches!(self, Self::Nothing(_)) || holding.mark() != Mark::Unset
    }
}

async fn is_marked(holding: &Holding) -> bool {
    holding.mark() == Mark::Kept || holding.renew_in_time(None, true).await.is_ok()
}

/// Closes a claim and waits for the first answer or the client's deadline. A conclusion that may still be accepted
/// later is resent in the background.
pub(super) async fn deliver(mut running: Running, mut conclusion: Conclusion) -> Result<Answer, Error> {
    // From here on, `running` must not release the claim when dropped.
    running.work_ended();
    if running.holding().is_shadow() {
        return Ok(Answer { reply: Reply::Ignored, witness: None });
    }
    let (sender, result) = oneshot::channel();
    let env = running.holding().client().env().clone();
    let sending = async move {
        let holding = running.holding();
        let said = conclusion.send(holding).await;
        let is_open = matches!(&said, Err(error) if may_pass(error)) && conclusion.is_needed(holding);
        if said.is_err() && !is_open {
            conclusion.refused(holding).await;
        }
        let _caller_may_be_gone = sender.send(said);
        if is_open {
            offer(holding, conclusion).await;
        }
    };
    let _runs_to_its_end = env.start(sending.in_current_span());
    let shut_down = || Error::indefinite(ErrorCode::Unavailable, "the runtime was shut down");
    result.await.unwrap_or_else(|_| Err(shut_down()))
}

/// Resends it until a node accepts it or permanently refuses it, or an hour has passed.
pub(super) async fn offer(holding: &Holding, mut conclusion: Conclusion) {
    let (env, address) = (holding.client().env(), holding.address());
    let until = env::after(env.now(), CONCLUSION_RESEND_TIMEOUT);
    let mut pause = Backoff::new(CONCLUSION_RESEND_BACKOFF);
    loop {
        env::sleep(pause.next(env)).await;
        match conclusion.send(holding).await.map(|answer| answer.reply) {
            Ok(Reply::Fenced | Reply::Conflict) => {
                tracing::warn!(?address, "the record changed before the outcome could be recorded");
                return;
            }
            Ok(_) => {
                tracing::info!(?address, "recorded the outcome after a retry");
                return;
            }
            Err(error) if may_pass(&error) && env.now() < until => {}
            Err(error) => {
                tracing::error!(?address, %error, "could not record the outcome");
                return conclusion.refused(holding).await;
            }
        }
    }
}

/// Whether a retry may succeed later: the cluster's state is the cause, not the request.
pub(crate) fn may_pass(error: &Error) -> bool {
    // A message unknown to nodes of an earlier version succeeds after their upgrade.
    let passing = [ErrorCode::Unavailable, ErrorCode::Deadline, ErrorCode::Overloaded, ErrorCode::Version];
    !error.is_definite() || passing.contains(&error.code())
}

/// Sends an outcome. If the result exceeds the policy's size limit, records the end without the result.
async fn record(client: &Client, ask: &mut CompleteAsk) -> Result<Replied<CompleteReply>, Error> {
    let replied = client.complete(ask.clone()).await;
    match &replied {
        Err(error) if error.code() == ErrorCode::TooLarge && ask.outcome.result.kept().is_some() => {
            omit_result(&mut ask.outcome);
            client.complete(ask.clone()).await
        }
        _ => replied,
    }
}

fn release_ask(holding: &Holding, why: &str) -> ReleaseAsk {
    let end = why.floor_char_boundary(hapax_core::limits::REASON_BYTES);
    let reason = Reason::new(&why[..end]).ok();
    ReleaseAsk { address: holding.address().clone(), token: holding.token(), reason }
}
