//! The layer's claim of a request's key, with its recovery if the key is in doubt.

use super::Settings;
use super::body::BoxError;
use crate::client::Client;
use crate::error::Error;
use crate::execute::{Acquired, Doubt, Ending, Execute, Finding, OwnClaim, resolve, stored};
use crate::fingerprint::Print;
use crate::flow::request::RequestKey;
use crate::http_rules::Problem;
use crate::http_rules::decide::{Claimant, Deciding, Decision};
use crate::http_rules::redirect::Redirect;
use crate::reply::ClaimReply;
use axum::extract::MatchedPath;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hapax_core::{Address, Dated, Fingerprint, LogTime, Reply, Trace, TraceParent, Witness};
use http::request::Parts;
use http::{Request, Response, StatusCode};
use std::convert::Infallible;
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The timeout of one call to the cluster.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// The requested lease: how long the keys of a dead process stay in flight.
const LEASE_TIMEOUT: Duration = Duration::from_secs(10);

type Found = Result<Finding<Response<Bytes>>, BoxError>;

/// How a layer finds out about a key in doubt.
#[derive(Clone)]
pub(super) struct Recovery {
    pub(super) after: Duration,
    pub(super) lookup: Arc<dyn Fn(Request<Bytes>, Doubt) -> BoxFuture<'static, Found> + Send + Sync>,
    /// The pattern of the first route of axum that a request has matched. The clones of a layer share it.
    pub(super) pattern: Arc<OnceLock<String>>,
}

impl Recovery {
    /// Refuses a request of a second route: a lookup that was written for one would answer for the other.
    pub(super) fn check_route(&self, request: &Parts) -> Result<(), Problem> {
        let Some(matched) = request.extensions.get::<MatchedPath>() else { return Ok(()) };
        let first = self.pattern.get_or_init(|| matched.as_str().to_owned());
        if first == matched.as_str() {
            return Ok(());
        }

        tracing::error!(
            first,
            second = matched.as_str(),
            "refused a request, because one `recover` covers two routes: give each route a layer with an operation and a \
             `recover` of its own"
        );
        let title = "the service has one `recover` for two routes: each needs its own";
        Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "invalid", title))
    }
}

/// What a request claims.
pub(super) struct Claim {
    pub(super) address: Address,
    pub(super) print: Print,
    pub(super) trace: Option<TraceParent>,
    pub(super) redirect: Redirect,
    /// Whether `recover` was written for the request's method.
    pub(super) is_recoverable: bool,
}

impl Claim {
    /// When a retry will settle the doubt that a request has met, if one will.
    pub(super) fn lookup_due_in(
        &self,
        settings: &Settings,
        reply: &Reply,
        witness: Option<Witness>,
    ) -> Option<Duration> {
        let Reply::InDoubt(doubt) = reply else { return None };
        let recovery = settings.recovery.as_ref().filter(|_| self.is_recoverable)?;
        Some(Doubt::of_reply(&self.address, doubt).due_in(recovery.after, witness))
    }

    /// What a flow without a key takes from the request. Its fingerprint is the one that a node gives to a middleware.
    pub(super) fn key_for_flows(&self, first_sent: Option<LogTime>) -> RequestKey {
        let fingerprint = Fingerprint { algorithm: Fingerprint::ALGORITHM_OPAQUE, ..self.print.fingerprint };
        RequestKey { address: self.address.clone(), fingerprint, first_sent }
    }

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
        let dated = settings.route.dated(request.body());
        let claimant = Local { claim: self, client, settings, first_sent, dated };
        let deciding =
            Deciding { calls: client, claimant: &claimant, route: &settings.route, address, redirect };
        let mut warnings = Vec::new();
        let first = deciding.decide(&mut warnings).await?;
        for warning in &warnings {
            tracing::warn!(operation = address.operation(), "{warning}");
        }

        let recovery = settings.recovery.as_ref().filter(|_| self.is_recoverable);
        let Some(Recovery { after, lookup, .. }) = recovery else { return Ok(first) };
        let Decision::Answer(Reply::InDoubt(reply), witness) = &first else { return Ok(first) };
        let doubt = Doubt::of_reply(address, reply);
        if !doubt.is_due(*after, *witness) {
            return Ok(first);
        }
        let found = lookup(request.clone(), doubt.clone()).await;
        let finding = doubt.unless_failed(found).unwrap_or(Finding::Unknown);
        let outcome = |_, response: Response<Bytes>| {
            let outcome = settings.route.recovered(response.map(Some));
            doubt.unless_failed(outcome.map_err(|why| format!("the recovered response {why}")))
        };
        let Some(mut ask) = doubt.resolution(finding, "recover", outcome) else { return Ok(first) };
        ask.retention_ms = ask.outcome.as_ref().and(settings.route.retention_ms());
        doubt.unless_failed(resolve(client, ask, doubt.since).await);
        Ok(deciding.decide(&mut warnings).await.unwrap_or_else(Decision::Undecided))
    }
}

/// The claim of a request that runs in this process.
struct Local<'a> {
    claim: &'a Claim,
    client: &'a Client,
    settings: &'a Settings,
    first_sent: Option<LogTime>,
    dated: Option<Dated>,
}

impl Local<'_> {
    fn execute(&self) -> Execute {
        let Claim { address, print, trace, .. } = self.claim;
        let mut execute =
            self.client.execute(address.clone(), print.clone()).lease(LEASE_TIMEOUT).dated(self.dated);

        if !self.settings.marks() {
            execute = execute.manual_mark();
        }
        if let Some(window) = self.settings.repeat_within {
            execute = execute.repeat_within(window);
        }
        execute.retention = self.settings.route.retention_ms().map(hapax_core::Retention::of_request);
        if let Some(time) = self.first_sent {
            execute = execute.first_sent(time);
        }
        // As text too: a node that takes no traces with calls still keeps this one in the record.
        if let Some(trace) = trace.and_then(|parent| Trace::new(parent.to_string()).ok()) {
            execute = execute.trace(trace);
        }
        execute
    }
}

impl Claimant for Local<'_> {
    type Grant = Box<OwnClaim>;

    // The service is asked again, as after any release.
    const RUNS_IF_LOOKUP_FAILS: bool = true;

    /// Claims without a wait first, to detect an unavailable cluster within [`CALL_TIMEOUT`]; waits only for a request
    /// that is known to run.
    async fn claim(&self) -> Result<Decision<Self::Grant>, Error> {
        let wait = self.settings.wait;
        let first = self.execute().runs_in_outage(self.settings.pass_when_unavailable);
        let acquired = match first.wait(Duration::ZERO).acquire().await? {
            Acquired::Not(running) if matches!(running.reply, ClaimReply::InFlight(_)) && !wait.is_zero() => {
                // Even if the cluster stops answering now, this request must not run.
                self.execute().wait(wait).acquire().await.unwrap_or(Acquired::Not(running))
            }
            acquired => acquired,
        };
        Ok(match acquired {
            Acquired::Ours(claim) => Decision::Run(claim),
            Acquired::Not(replied) => Decision::Answer(replied.reply.into(), replied.witness),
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
