//! The calls of a middleware, under `/v1/http/`: the node judges a request and its response by the gateway's rules.
//!
//! Contract: every call to the cluster is made as the caller, with its roles, rate and trace. A fault of the end client's
//! request comes with the response for that client; a fault of the call itself does not.

pub(super) mod bodies;
mod identify;
pub(super) mod messages;

use super::answers::{Body, WithStepKey};
use super::calls::{self, Line};
use super::encoding::{self, Encoding, Shown};
use super::status_codes::{self, Rendered};
use super::strict_json::invalid;
use super::trace_context::TraceContext;
use super::unread_calls::{Sender, without_key};
use super::{Api, Backend, shared_fields};
use crate::security::Identified;
use crate::telemetry::meaning::Notable;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::Response;
use bodies::{HttpClaim, HttpEnd, HttpResolve};
use hapax_client::first_sent;
use hapax_client::http_rules::remote::{Context, Ended, Handled, Keyed, Step};
use hapax_client::http_rules::{Calls, KeyPresence, Place, Problem, SeenPlaces};
use hapax_core::request::GiveUpAsk;
use hapax_core::{Address, Answer, Ask, Key, LogTime, Nonce, Operation, Reason, Refusal, Reply, Tenant};
use hapax_host::env::Env;
use identify::identify;
use messages::ReadyResponse;
use serde::Serialize;
use std::sync::Arc;
use tokio::time::Instant;
#[cfg(test)]
use utoipa::ToSchema;

/// The maximum size of a call, bytes: room for a request of 1 MiB in base64.
const CALL_BYTES_MAX: usize = 2 << 20;

/// The calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Call {
    Claim,
    Release,
    End,
    Resolve,
}

impl Call {
    /// Every call, with its path.
    pub(super) const ALL: [(Self, &str); 4] = [
        (Self::Claim, "/v1/http/claim"),
        (Self::Release, "/v1/http/release"),
        (Self::End, "/v1/http/end"),
        (Self::Resolve, "/v1/http/resolve"),
    ];
}

/// A reply or a problem, with what a middleware needs beside it.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct HttpReply {
    /// The key of the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<String>))]
    key: Option<Shown>,
    /// The encoding of `key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_encoding: Option<Encoding>,
    /// With a grant: an opaque string for `/v1/http/end`.
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<String>,
    /// With a grant on a route with `only_flows`: the `fingerprint` for the claim of its flow.
    #[serde(skip_serializing_if = "Option::is_none")]
    fingerprint: Option<String>,
    /// With a grant: true, since this node takes `mark` in a middleware's claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    takes_mark: Option<bool>,
    /// `success`, `rejected` or `error`; from `/v1/http/end` also `release` or `in_doubt`.
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<&'static str>,
    /// The response for the end client.
    #[serde(skip_serializing_if = "Option::is_none")]
    http: Option<ReadyResponse>,
    /// What the middleware logs for the application's developers, each text once.
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<Vec<String>>,
}

impl HttpReply {
    fn warning(texts: Vec<String>) -> Self {
        Self { warnings: Some(texts).filter(|it| !it.is_empty()), ..Self::default() }
    }
}

/// The cluster, as one caller reaches it.
struct Cluster<'a> {
    line: Line<'a>,
    sender: Sender<'a>,
    env: &'a Env,
    backend: &'a dyn Backend,
    places: &'a SeenPlaces,
    /// The `not_after` of a claim that asks for the mark.
    marks_until: Option<LogTime>,
}

impl Cluster<'_> {
    /// Whether the caller may use these names. Otherwise it must not get a label for them.
    fn may_use(&self, tenant: &Tenant, operation: &Operation) -> bool {
        // The role for a holder's call does not depend on its key.
        Key::new("-").is_ok_and(|any| self.sender.may_call(Address::new(tenant, operation, &any)))
    }

    /// Counts a call that is refused before it reaches a shard.
    fn count_refused(&self, verb: &'static str, tenant: Option<&str>, operation: &str, refusal: &Refusal) {
        if let Some(address) = without_key(tenant, operation) {
            self.sender.report_at(verb, &address, refusal);
        }
    }

    /// Counts a request by its key.
    fn count_key(&self, tenant: &Tenant, operation: &Operation, key: KeyPresence) {
        if self.may_use(tenant, operation) {
            self.backend.count_key(tenant, operation, key);
        }
    }

    /// Counts the places of a request that none has had yet, and returns their warnings.
    fn warn_of_unseen(&self, tenant: &Tenant, operation: &Operation, places: Vec<Place>) -> Vec<String> {
        if places.is_empty() || !self.may_use(tenant, operation) {
            return Vec::new();
        }
        let unseen = self.places.unseen(operation.as_str(), places);
        if let Some(first) = unseen.first() {
            self.backend.count_notable(
                &Address::operation_prefix(tenant, operation),
                Notable::UnseenPlace(first.option),
            );
        }
        unseen.iter().map(Place::to_string).collect()
    }
}

impl Calls for Cluster<'_> {
    async fn ask(&self, ask: Ask) -> Result<Answer, hapax_client::Error> {
        let wait_ms = if let Ask::Claim(claim) = &ask { claim.wait_ms } else { 0 };
        let not_after = self.marks_until.filter(|_| matches!(&ask, Ask::Claim(claim) if claim.mark));
        match calls::answer(&self.line, hapax_core::Request { not_after, ask }, wait_ms).await {
            Answer { reply: Reply::Error(refusal), .. } => Err(refusal.into()),
            answer => Ok(answer),
        }
    }

    fn nonce(&self) -> Result<Nonce, hapax_client::Error> {
        Ok(self.env.nonce())
    }

    fn now(&self) -> Instant {
        Instant::now()
    }

    fn wall_ms(&self) -> u64 {
        self.env.clock.wall_ms()
    }
}

/// Handles one call.
pub(super) async fn serve(api: Arc<Api>, call: Call, caller: Identified, request: Request) -> Response {
    let (trace, version) = (TraceContext::of(request.headers()), request.version());
    let served = async {
        let body = api.room.read_up_to(request, CALL_BYTES_MAX).await?;
        let sender = Sender { api: &api, caller: &caller, trace: &trace };
        let service = api.service()?;
        let mut cluster = Cluster {
            line: api.as_caller(&*service, caller.clone(), trace.clone(), version),
            sender,
            env: &api.env,
            backend: &*api.backend,
            places: &api.places,
            marks_until: None,
        };
        match call {
            Call::Claim => {
                let call = sender.read("claim", body.text()?, HttpClaim::read)?;
                let tenant = call.tenant.clone();
                let operation = call.operation.clone();
                let claimed = claim(&mut cluster, call, body).await;
                claimed.inspect_err(|it| cluster.count_refused("claim", tenant.as_deref(), &operation, it))
            }
            Call::Release => {
                release(&cluster, sender.read("release", body.text()?, HttpClaim::read)?, body).await
            }
            Call::End => {
                let text = body.text()?;
                let ended = end(&cluster, sender.read("complete", text, HttpEnd::read)?).await;
                ended.inspect_err(|refusal| sender.report("complete", text, refusal))
            }
            Call::Resolve => {
                resolve(&cluster, sender.read("resolve", body.text()?, HttpResolve::read)?).await
            }
        }
    };
    match Box::pin(served).await {
        Ok(rendered) => api.room.respond(rendered),
        Err(refusal) => api.refuse(&refusal),
    }
}

/// `reserved` is the memory of the call, which is returned before the claim waits.
async fn claim(
    cluster: &mut Cluster<'_>,
    mut call: HttpClaim,
    reserved: super::body::Text,
) -> Result<Rendered, Refusal> {
    cluster.marks_until = call.marks_until()?;
    let cluster = &*cluster;
    let tenant = Tenant::new(call.tenant.as_deref().unwrap_or(shared_fields::TENANT))?;
    let operation = Operation::new(&*call.operation)?;
    let refused = |problem| {
        render_refusal(problem, |it| {
            cluster.count_refused("claim", Some(tenant.as_str()), operation.as_str(), it)
        })
    };
    let mut terms = call.take_terms();
    let stated_first_sent = call.first_sent.take();
    let only_flows = bodies::has_only_flows(call.route.as_ref());
    let resumable = call.mark.is_some() || only_flows;
    let identified = match identify(call, reserved, Some(cluster.wall_ms())).await? {
        Ok(identified) => identified,
        Err(problem) => return Ok(refused(problem)),
    };
    let presence = match &identified.0 {
        // A claim that waits is the second call for its request.
        Ok(Some(_)) => terms.wait_ms.is_none_or(|ms| ms == 0).then_some(KeyPresence::Present),
        Ok(None) => Some(KeyPresence::Missing),
        Err(problem) => problem.key_fault(),
    };
    if let Some(presence) = presence {
        cluster.count_key(&tenant, &operation, presence);
    }
    let (Keyed { key, print, dated, context, fallback, places }, route, request) = match identified {
        (Ok(Some(keyed)), route, request) => (keyed, route, request),
        (Ok(None), route, _) => {
            if cluster.may_use(&tenant, &operation) {
                cluster.backend.count_without_key(&Address::operation_prefix(&tenant, &operation));
            }
            let warnings =
                cluster.warn_of_unseen(&tenant, &operation, route.key_place(false).into_iter().collect());
            let without_key =
                Rendered { status: 200, retry_after_s: None, text: br#"{"reply":"without_key"}"#.into() };
            return Ok(without_key.with(&HttpReply::warning(warnings)));
        }
        (Err(problem), ..) => return Ok(refused(problem)),
    };
    let first_sent = match &stated_first_sent {
        Some(text) => first_sent::parse(text, cluster.wall_ms())
            .map(Some)
            .map_err(|invalid| Problem::invalid(invalid.field, invalid.why)),
        // No source that has a text reads the body.
        None => route.first_sent(&request, &[], key.as_bytes(), cluster.wall_ms()),
    };
    drop(request);
    terms.first_sent_ms = match first_sent {
        Ok(time) => time.map(|time| time.0),
        Err(problem) => return Ok(refused(problem)),
    };
    if let Some(why) = fallback {
        let operation = operation.as_str();
        tracing::warn!(operation, why, "`only` or `ignore` cannot be applied: comparing the whole body");
    }
    let mut ask = terms.ask(Address::new(&tenant, &operation, &key), Some(print), &|| cluster.env.nonce())?;
    ask.mark = cluster.marks_until.is_some();
    ask.resumable = resumable || route.retries_failures();
    ask.dated = dated;
    let unseen = cluster.warn_of_unseen(&tenant, &operation, places);
    let step = route.claim(cluster, &ask, &context).await;
    log_warnings(&step, operation.as_str());
    let context = match &step.answer.reply {
        Reply::Granted(granted) => Some(context.encode(granted, only_flows)),
        _ => None,
    };
    let (key, key_encoding) = Some(encoding::text(key.as_bytes())).unzip();
    let takes_mark = context.is_some().then_some(true);
    let fingerprint = ask.fingerprint.filter(|_| only_flows && context.is_some());
    let fingerprint = fingerprint.map(|it| format!("opaque:{}", hex::encode(it.digest)));
    let step_key = WithStepKey::of(Some(&(ask.address, None)), &step.answer.reply);
    let more =
        HttpReply { key, key_encoding, context, fingerprint, takes_mark, ..HttpReply::warning(unseen) };
    Ok(render(step, more).with(&step_key))
}

/// Gives up the claim that was sent with this body.
async fn release(
    cluster: &Cluster<'_>,
    call: HttpClaim,
    reserved: super::body::Text,
) -> Result<Rendered, Refusal> {
    let tenant = Tenant::new(call.tenant.as_deref().unwrap_or(shared_fields::TENANT))?;
    let operation = Operation::new(&*call.operation)?;
    let nonce = shared_fields::nonce(call.nonce.as_deref().ok_or_else(|| invalid("nonce", "is missing"))?)?;

    // The signature may have expired since the claim, and only its claimant knows the nonce.
    let answer = match identify(call, reserved, None).await? {
        Ok((Ok(Some(keyed)), ..)) => {
            let ask =
                Ask::GiveUp(GiveUpAsk { address: Address::new(&tenant, &operation, &keyed.key), nonce });
            calls::answer(&cluster.line, hapax_core::Request { not_after: None, ask }, 0).await
        }
        // No copy of its claim can reach a record.
        _ => Answer { reply: Reply::Ignored, witness: None },
    };
    Ok(status_codes::render(&answer, false))
}

async fn end(cluster: &Cluster<'_>, call: HttpEnd) -> Result<Rendered, Refusal> {
    let HttpEnd { tenant, operation, key, key_encoding, token, context, route, http } = call;
    let address = shared_fields::address(tenant.as_deref(), &operation, (&key.0, key_encoding))?;
    let only_flows = bodies::has_only_flows(route.as_ref());
    let (token, route) = (shared_fields::token(&token)?, bodies::route(route, &operation)?);
    let context = Context::decode(&context).ok_or_else(|| invalid("context", "is not that of a grant"))?;
    let raised = http.raised.unwrap_or_default();
    let has_begun = http.begun.unwrap_or_default();
    let handled = Handled { raised, has_begun, only_flows, response: http.into_response()? };

    let Ended { outcome, step } = route.end(cluster, (address.clone(), token), &context, handled).await;
    log_warnings(&step, address.operation());
    Ok(render(step, HttpReply { outcome: Some(outcome), ..HttpReply::default() }))
}

async fn resolve(cluster: &Cluster<'_>, call: HttpResolve) -> Result<Rendered, Refusal> {
    let HttpResolve { tenant, operation, key, key_encoding, token, reason, route, http } = call;
    let address = shared_fields::address(tenant.as_deref(), &operation, (&key.0, key_encoding))?;
    let (token, route) = (shared_fields::token(&token)?, bodies::route(route, &operation)?);
    let answer =
        route.resolve(cluster, (address, token), Reason::new(reason)?, http.into_response()?).await?;
    Ok(status_codes::render(&answer, false))
}

/// Renders the refusal of the end client's request.
fn render_refusal(problem: Problem, count: impl FnOnce(&Refusal)) -> Rendered {
    let response = problem.into_bytes();
    let refusal = match response.status() {
        StatusCode::PAYLOAD_TOO_LARGE => Refusal::too_large("http.body", 1 << 20),
        _ => invalid("http", "cannot be protected; the response in http says why"),
    };
    count(&refusal);
    render(
        Step { answer: Answer::refused(refusal), response: Some(response), warnings: Vec::new() },
        HttpReply::default(),
    )
}

/// Operators read the node's log, and developers the middleware's.
fn log_warnings(step: &Step, operation: &str) {
    for warning in &step.warnings {
        tracing::warn!(operation, "{warning}");
    }
}

fn render(Step { answer, response, warnings }: Step, mut more: HttpReply) -> Rendered {
    for warning in warnings {
        more.warnings.get_or_insert_default().push(warning.to_owned());
    }
    let more = HttpReply { http: response.map(ReadyResponse::from), ..more };
    status_codes::render_as(&answer, Body::without_result, false).with(&more)
}
