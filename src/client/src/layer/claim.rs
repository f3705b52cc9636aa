//! The layer's claim of a request's key, with its recovery if the key is in doubt.

use super::Settings;
use super::body::BoxError;
use crate::client::Client;
use crate::error::Error;
use crate::execute::{Acquired, Doubt, Ending, Execute, Finding, OwnClaim, resolve, stored};
use crate::fingerprint::Print;
use crate::http_rules::decide::{Claimant, Deciding, Decision};
use crate::http_rules::redirect::Redirect;
use crate::reply::ClaimReply;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hapax_core::{Address, LogTime, Reply, Trace, TraceParent};
use http::{Request, Response};
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

/// The timeout of one call to the cluster.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request waits while another one with the same key runs.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// The requested lease: how long the keys of a dead process stay in flight.
const LEASE_TIMEOUT: Duration = Duration::from_secs(10);

type Found = Result<Finding<Response<Bytes>>, BoxError>;

/// How a layer finds out about a key in doubt.
#[derive(Clone)]
pub(super) struct Recovery {
    pub(super) after: Duration,
    pub(super) lookup: Arc<dyn Fn(Request<Bytes>, Doubt) -> BoxFuture<'static, Found> + Send + Sync>,
}

/// What a request claims.
pub(super) struct Claim {
    pub(super) address: Address,
    pub(super) print: Print,
    pub(super) trace: Option<TraceParent>,
    pub(super) redirect: Redirect,
}

impl Claim {
    /// Claims the key.
    ///
    /// # Errors
    /// Only while nothing is known about the key.
    pub(super) async fn decide(
        &self,
        client: &Client,
        settings: &Settings,
        request: &Request<Bytes>,
        first_sent: Option<LogTime>,
    ) -> Result<Decision<Box<OwnClaim>>, Error> {
        let Self { address, redirect, .. } = self;
        let mut execute = client.execute(address.clone(), self.print.clone()).lease(LEASE_TIMEOUT);
        if !settings.route.retries_failures() {
            execute = execute.mark_with_claim();
        }
        if let Some(time) = first_sent {
            execute = execute.first_sent(time);
        }
        // As text too: a node that takes no traces with calls still keeps this one in the record.
        if let Some(trace) = self.trace.and_then(|parent| Trace::new(parent.to_string()).ok()) {
            execute = execute.trace(trace);
        }
        let deciding = Deciding { calls: client, claimant: &execute, address, redirect };
        let first = deciding.decide().await?;
        let Some(Recovery { after, lookup }) = &settings.recovery else { return Ok(first) };
        let Decision::Answer(Reply::InDoubt(reply), witness) = &first else { return Ok(first) };
        let doubt = Doubt::of_reply(address, &reply.clone().into());
        if !doubt.is_due(*after, *witness) {
            return Ok(first);
        }
        let found = lookup(request.clone(), doubt.clone()).await;
        let finding = doubt.unless_failed(found).unwrap_or(Finding::Unknown);
        let outcome = |_, response: Response<Bytes>| {
            let outcome = settings.route.recovered(response.map(Some));
            doubt.unless_failed(outcome.map_err(|why| format!("the recovered response {why}")))
        };
        let Some(ask) = doubt.resolution(finding, "recover", outcome) else { return Ok(first) };
        doubt.unless_failed(resolve(client, ask).await);
        Ok(deciding.decide().await.unwrap_or_else(Decision::Undecided))
    }
}

impl Claimant for Execute {
    type Grant = Box<OwnClaim>;

    // The service is asked again, as after any release.
    const RUNS_IF_LOOKUP_FAILS: bool = true;

    /// Claims without a wait first, to detect an unavailable cluster within [`CALL_TIMEOUT`]; waits only for a request
    /// that is known to run.
    async fn claim(&self) -> Result<Decision<Self::Grant>, Error> {
        let acquired = match self.clone().wait(Duration::ZERO).acquire().await? {
            Acquired::Not(running) if matches!(running.reply, ClaimReply::InFlight(_)) => {
                // Even if the cluster stops answering now, this request must not run.
                self.clone().wait(WAIT_MAX).acquire().await.unwrap_or(Acquired::Not(running))
            }
            acquired => acquired,
        };
        Ok(match acquired {
            Acquired::Ours(claim) => Decision::Run(claim),
            Acquired::Not(replied) => {
                Decision::Answer(crate::Reply::from(replied.reply).into(), replied.witness)
            }
        })
    }

    fn is_takeover(grant: &Self::Grant) -> bool {
        grant.is_takeover()
    }

    async fn release(&self, grant: Self::Grant, why: &str) {
        let nothing = |_| ready(Ok::<_, Infallible>(Ending::TryAgain(why.to_owned())));
        let _lapses_otherwise = grant.run_apart(stored(), nothing).await;
    }
}
