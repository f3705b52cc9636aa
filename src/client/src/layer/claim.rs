//! Claims the key of a request, and decides whether it runs or what it gets instead.

use super::fingerprint::may_differ_in_target;
use super::redirect::{Redirect, look_up};
use crate::client::Client;
use crate::env;
use crate::error::Error;
use crate::execute::{Acquired, Ending, Execute, OwnClaim, stored};
use crate::fingerprint::Print;
use crate::reply::ClaimReply;
use hapax_core::{Address, StateKind, Trace, TraceParent};
use std::convert::Infallible;
use std::future::ready;
use std::time::Duration;

/// The timeout of one call to the cluster.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request waits while another one with the same key runs.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// The requested lease: how long the keys of a dead process stay in flight.
const LEASE_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause while another request holds the key only to look for its redirect.
const LOOKUP_BACKOFF: Duration = Duration::from_millis(10);

/// What a request claims.
pub(super) struct Claim {
    pub(super) address: Address,
    pub(super) print: Print,
    pub(super) trace: Option<TraceParent>,
    pub(super) redirect: Redirect,
}

/// The result of a claim.
pub(super) enum Decision {
    /// The request runs.
    Run(Box<OwnClaim>),
    /// It gets this instead.
    Answer(ClaimReply),
    /// It must not run, even unprotected, but the cluster did not say what it gets instead.
    Undecided(Error),
}

impl Claim {
    /// Claims the key.
    ///
    /// # Errors
    /// Only while nothing is known about the key.
    pub(super) async fn decide(&self, client: &Client) -> Result<Decision, Error> {
        let mut execute = client.execute(self.address.clone(), self.print.clone()).lease(LEASE_TIMEOUT);
        // As text too: a node that takes no traces with calls still keeps this one in the record.
        if let Some(trace) = self.trace.and_then(|parent| Trace::new(parent.to_string()).ok()) {
            execute = execute.trace(trace);
        }
        Ok(match acquire(&execute).await? {
            Acquired::Ours(claim) => self.granted(client, claim).await,
            Acquired::Not(replied) if matches!(replied.reply, ClaimReply::Mismatch(_)) => {
                let decided = self.mismatched(client, &execute, replied.reply).await;
                decided.unwrap_or_else(Decision::Undecided)
            }
            Acquired::Not(replied) => Decision::Answer(replied.reply),
        })
    }

    /// A takeover may be the retry of a request that was redirected. It gets the same redirect.
    async fn granted(&self, client: &Client, claim: Box<OwnClaim>) -> Decision {
        // If the lookup fails, the service is asked again, as after any release.
        if claim.is_takeover()
            && let Ok(Some(redirect @ ClaimReply::Replayed(_))) = self.redirect.find(client).await
        {
            let nothing = |_| ready(Ok::<_, Infallible>(Ending::TryAgain("redirected again".to_owned())));
            let _lapses_otherwise = claim.run_apart(stored(), nothing).await;
            return Decision::Answer(redirect);
        }
        Decision::Run(claim)
    }

    /// A mismatch is not final for two requests: one that was redirected, and one that follows a redirect while a
    /// duplicate of the redirected request holds the key for its lookup.
    async fn mismatched(
        &self,
        client: &Client,
        execute: &Execute,
        mut reply: ClaimReply,
    ) -> Result<Decision, Error> {
        let until = env::after(client.env().now(), CALL_TIMEOUT);
        let (mut seen, mut is_looked_up) = (None, false);
        while let ClaimReply::Mismatch(mismatch) = &reply {
            // Read first: the sooner, the more surely it is the state that caused the mismatch.
            let view = match may_differ_in_target(&mismatch.fields) {
                true => Some(look_up(client, &self.address).await?),
                false => None,
            };
            if !std::mem::replace(&mut is_looked_up, true)
                && let Some(redirect) = self.redirect.find(client).await?
            {
                return Ok(Decision::Answer(redirect));
            }
            let Some(view) = view.filter(|it| matches!(it.state, StateKind::Claimed | StateKind::Open))
            else {
                break;
            };
            let is_lookup = view.state == StateKind::Claimed && view.attempt > 1 && !view.marked;
            let has_changed = seen.replace((view.token, view.state)) != Some((view.token, view.state));
            if !(is_lookup || has_changed) || client.env().now() >= until {
                break;
            }
            if is_lookup {
                env::sleep(LOOKUP_BACKOFF).await;
            }
            reply = match acquire(execute).await? {
                Acquired::Ours(claim) => return Ok(self.granted(client, claim).await),
                Acquired::Not(replied) => replied.reply,
            };
        }
        Ok(Decision::Answer(reply))
    }
}

/// Claims without a wait first, to detect an unavailable cluster within [`CALL_TIMEOUT`]; waits only for a request that
/// is known to run.
async fn acquire(execute: &Execute) -> Result<Acquired, Error> {
    match execute.clone().wait(Duration::ZERO).acquire().await? {
        Acquired::Not(running) if matches!(running.reply, ClaimReply::InFlight(_)) => {
            // Even if the cluster stops answering now, this request must not run.
            Ok(execute.clone().wait(WAIT_MAX).acquire().await.unwrap_or(Acquired::Not(running)))
        }
        acquired => Ok(acquired),
    }
}
