//! Several calls in one request.
//!
//! Contract: each call gets the answer that it would get by itself, in order. An invalid call gets an error and does
//! not affect the others. The batch is not atomic across records; calls on the same record take effect in order.

use super::answers::WithStepKey;
use super::requests::{Asked, Verb};
use super::status_codes::{Rendered, json, render};
use super::strict_json::{Member, Members, invalid};
use super::trace_context::TraceContext;
use super::unread_calls::Sender;
use super::{Api, calls};
use crate::security::Identified;
use axum::extract::{Extension, Request, State};
use axum::response::Response;
use hapax_client::throttle;
use hapax_core::{Address, Answer, Ask, Refusal, limits};
use serde::Serialize;
use serde_json::value::RawValue;
use std::sync::Arc;
#[cfg(test)]
use utoipa::ToSchema;

/// Several calls.
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, serde(deny_unknown_fields))]
#[expect(dead_code, reason = "it is the shape of the body, for the OpenAPI document; see `read`")]
pub(super) struct Batch {
    /// The calls, at most 1024: each the body of a verb, with the member `verb` and without `wait_ms`.
    #[cfg_attr(test, schema(max_items = 1024))]
    calls: Vec<serde_json::Map<String, serde_json::Value>>,
}

/// The answers to a batch.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Answers {
    /// One for each call, in order: the body that the call would get by itself, with the member `status`.
    #[cfg_attr(test, schema(value_type = Vec<Object>))]
    answers: Vec<Box<RawValue>>,
}

/// Why the connection of a batch may serve only holders, if so.
#[derive(Clone)]
pub(super) struct OverLimit(pub(super) Option<Refusal>);

/// Serves `POST /v1/batch`. A holder's call waits for no claim beside it: that is refused instead.
pub(super) async fn serve(
    State(api): State<Arc<Api>>,
    Extension(caller): Extension<Identified>,
    Extension(OverLimit(over_limit)): Extension<OverLimit>,
    request: Request,
) -> Response {
    let (trace, version) = (TraceContext::of(request.headers()), request.version());
    let read = async { Ok((api.parse(request, (&caller, &trace), read).await?, api.service()?)) };
    let (asked, service) = match read.await {
        Ok(read) => read,
        Err(refusal) => return api.refuse(&refusal),
    };

    let has = |is_it: fn(&Ask) -> bool| asked.iter().flatten().any(|it| is_it(&it.request.ask));
    let (has_holder, is_claim) = (has(Ask::is_of_holder), |ask: &Ask| matches!(ask, Ask::Claim(_)));
    if let Some(refusal) = over_limit.as_ref().filter(|_| !has_holder) {
        api.intake.back_off().await;
        return api.refuse(refusal);
    }
    let turn = match (has(is_claim), has_holder) {
        (false, _) => None,
        (true, true) => api.intake.free_turn(api.backend.is_overloaded()),
        (true, false) => api.intake.turn(api.backend.is_overloaded()).await,
    };
    let admitted = |asked: Asked| match (&asked.request.ask, &over_limit) {
        (ask, Some(refusal)) if !ask.is_of_holder() => Err(refusal.clone()),
        (ask, _) if is_claim(ask) && turn.is_none() => Err(throttle::refusal()),
        _ => Ok(asked),
    };

    let mut requests = Vec::new();
    let (mut refused, mut subjects) = (Vec::new(), Vec::new());
    for call in asked {
        let call = call.and_then(|it| admitted(it).inspect_err(|it| api.metrics.operations.refused(it)));
        subjects.push(call.as_ref().ok().and_then(|asked| WithStepKey::subject(&asked.request.ask)));
        refused.push(call.map(|asked| requests.push(asked.request)).err());
    }
    let mut answered =
        calls::answers(&api.as_caller(&*service, caller, trace, version), requests, 0).await.into_iter();
    let answers = refused.into_iter().filter_map(|refusal| match refusal {
        Some(refusal) => Some(Answer::refused(refusal)),
        None => answered.next(),
    });
    api.room.respond(together(answers.zip(subjects)))
}

/// Parses each call of a batch.
fn read(sender: Sender<'_>, text: &str) -> Result<Vec<Result<Asked, Refusal>>, Refusal> {
    let mut members = Members::read(text, "the body")?;
    let calls: Calls = members.take("calls")?;
    members.end()?;
    if calls.0.len() > limits::BATCH_VERBS {
        return Err(invalid("calls", "has more than 1024 calls"));
    }
    Ok(calls.0.iter().map(|call| read_call(sender, call)).collect())
}

fn read_call(sender: Sender<'_>, text: &RawValue) -> Result<Asked, Refusal> {
    let mut members = Members::read(text.get(), "the call")?;
    let verb: Verb = members.take("verb")?;
    let env = &sender.api.env;
    let asked = verb.read(members, &|| env.nonce(), env.clock.wall_ms()).and_then(|asked| {
        // A waiting call would delay the answers to all others.
        if asked.wait_ms > 0 { Err(invalid("wait_ms", "is not allowed in a batch")) } else { Ok(asked) }
    });
    asked.inspect_err(|refusal| sender.report(verb.name(), text.get(), refusal))
}

struct Calls(Vec<Box<RawValue>>);

impl Member for Calls {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        let calls: Vec<Box<RawValue>> = serde_json::from_str(raw.get()).unwrap_or_default();
        let is_list = raw.get().starts_with('[') && calls.iter().all(|call| call.get().starts_with('{'));
        if is_list { Ok(Self(calls)) } else { Err("is not a list of objects") }
    }
}

/// Joins the answers, omitting those that would make the result too long.
fn together(answers: impl Iterator<Item = (Answer, Option<(Address, Option<u64>)>)>) -> Rendered {
    let mut bytes = 0;
    let mut all = Vec::new();
    for (mut answer, subject) in answers {
        let mut text = render(&answer, true).with(&WithStepKey::of(subject.as_ref(), &answer.reply)).text;
        if bytes > 0 && bytes + text.len() > calls::ANSWER_BYTES {
            calls::leave_out(&mut answer);
            text = render(&answer, true).text;
        }
        bytes += text.len();
        all.extend(String::from_utf8(text).ok().and_then(|text| RawValue::from_string(text).ok()));
    }
    Rendered { status: 200, retry_after_s: None, text: json(&Answers { answers: all }) }
}
