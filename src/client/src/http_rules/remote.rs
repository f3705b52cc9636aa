//! The steps for a handler in another process: a node takes them for a middleware.
//!
//! Contract: nothing is kept between two steps, so any node can take the next one, and each may be repeated. What the end
//! needs of the request travels with the middleware, as a [`Context`].

use super::calls::Calls;
use super::decide::{Claimant, Deciding, Decision};
use super::fingerprint::{BodyDigest, Target};
use super::outcome::{self, Outcome};
use super::places::Place;
use super::problem::Problem;
use super::redirect::Redirect;
use super::request_flows::{REFUSED_AFTER_FLOW, Told};
use super::route::{Answered, Route};
use super::{KeyPresence, REQUEST_BYTES, grpc, key, replay};
use crate::error::Error;
use crate::execute::{Ending, omit_result, stored};
use crate::fingerprint::Print;
use crate::flow::called::{CalledFlows, Overruled};
use crate::verbs::unexpected_reply;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use bytes::Bytes;
use hapax_core::flow::names_flows;
use hapax_core::reply::{Granted, Mismatch};
use hapax_core::request::{ClaimAsk, CompleteAsk, ReleaseAsk, ResolveAsk};
use hapax_core::{
    Address, Answer, Ask, Dated, ErrorCode, Invalid, Key, OutcomeClass, Reason, Reply, Token, Witness,
};
use http::Response;
use http::request::Parts;
use std::sync::atomic::{AtomicBool, Ordering};

/// What the application must hear of a key that is held back.
const HELD_BACK: &str = "a request got 503 because the cluster may have lost the record of its key: `hapax status` says \
    how to end that. A key that is a UUID of version 7 does not wait";

/// A request that is protected.
#[derive(Debug)]
pub struct Keyed {
    /// Its key.
    pub key: Key,
    /// Its fingerprint.
    pub print: Print,
    /// The time that it has in its body.
    pub dated: Option<Dated>,
    /// What its later steps need.
    pub context: Context,
    /// Why its whole body counts, although members are chosen or ignored.
    pub fallback: Option<&'static str>,
    /// The members and headers that the route's options name.
    pub places: Vec<Place>,
}

/// What is needed of a request to judge its response.
#[derive(Debug)]
pub struct Context {
    exact: [u8; 32],
    is_grpc: bool,
    is_repeat: bool,
    /// The flows of earlier attempts.
    flows: CalledFlows,
    target: Target,
}

/// The result of a step.
#[derive(Debug)]
pub struct Step {
    /// The cluster's answer.
    pub answer: Answer,
    /// What the end client gets, unless that is the handler's response.
    pub response: Option<Response<Bytes>>,
    /// What the application must hear of.
    pub warnings: Vec<&'static str>,
}

/// How a claim has ended.
#[derive(Debug)]
pub struct Ended {
    /// The name of the outcome.
    pub outcome: &'static str,
    /// The call that recorded it.
    pub step: Step,
}

/// How a handler ended.
#[derive(Debug)]
pub struct Handled {
    /// Its response; without a body if that is a stream or too large.
    pub response: Response<Option<Bytes>>,
    /// Whether the framework made the response of an exception.
    pub raised: bool,
    /// Whether the work is known to have begun.
    pub has_begun: bool,
    /// Whether the handler has no effect outside its flows, so that it may run again after any failure.
    pub only_flows: bool,
}

impl Context {
    /// Its text, for the holder of this grant. Frozen, since a node of another version may get it.
    #[must_use]
    pub fn encode(&self, granted: &Granted, only_flows: bool) -> String {
        let flags = u8::from(self.is_grpc) | u8::from(outcome::is_repeat(granted, only_flows)) << 1;
        let text =
            BASE64_URL_SAFE_NO_PAD.encode([&[flags], &self.exact[..], &self.target.to_bytes()].concat());
        match granted.checkpoint.as_ref().filter(|it| only_flows && names_flows(it)) {
            Some(flows) => format!("{text}.{}", BASE64_URL_SAFE_NO_PAD.encode(flows.as_slice())),
            None => text,
        }
    }

    /// The context with this text.
    #[must_use]
    pub fn decode(text: &str) -> Option<Self> {
        let (text, flows) = text.split_once('.').unwrap_or((text, ""));
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let ([flags @ 0..4, exact @ ..], target) = bytes.split_first_chunk::<33>()? else { return None };
        Some(Self {
            exact: *exact,
            is_grpc: flags & 1 != 0,
            is_repeat: flags & 2 != 0,
            flows: CalledFlows::of(Some(&BASE64_URL_SAFE_NO_PAD.decode(flows).ok()?.into())),
            target: Target::from_bytes(target)?,
        })
    }

    fn redirect(&self, address: &Address) -> Redirect {
        Redirect::new(address, &self.exact, self.target.clone())
    }
}

impl Route {
    /// Identifies a request whose key the middleware may have `found`; `None` if it has no key and needs none.
    ///
    /// # Errors
    /// The refusal for the end client.
    pub fn keyed(
        &self,
        request: &Parts,
        body: &[u8],
        found: Option<Vec<u8>>,
    ) -> Result<Option<Keyed>, Problem> {
        let lacks_body = request.extensions.get::<BodyDigest>().is_some();
        if body.len() > REQUEST_BYTES || (lacks_body && found.is_none() && self.key_from().needs_body()) {
            return Err(Problem::too_large(REQUEST_BYTES));
        }
        let key = match found {
            Some(bytes) => Some(
                key::checked(bytes)
                    .map_err(|why| Problem::invalid("key", why).for_key(KeyPresence::Invalid))?,
            ),
            None => self.key(request, body, REQUEST_BYTES)?,
        };
        Ok(key.map(|key| {
            let identity = self.identify(request, body, REQUEST_BYTES);
            let is_grpc = grpc::expects_status(&request.headers);
            let context = Context {
                exact: identity.exact,
                is_grpc,
                is_repeat: false,
                flows: CalledFlows::default(),
                target: Target::of(request),
            };
            Keyed {
                key,
                print: identity.print,
                dated: self.dated(body),
                context,
                fallback: identity.fallback,
                places: identity.places,
            }
        }))
    }

    /// Claims the key of a request. If it asks for the mark, `calls` must give that claim its `not_after`.
    pub async fn claim(&self, calls: &impl Calls, ask: &ClaimAsk, context: &Context) -> Step {
        let (address, redirect) = (&ask.address, &context.redirect(&ask.address));
        let claimant = Remote { calls, ask, has_claimed: AtomicBool::new(false) };
        let deciding = Deciding { calls, claimant: &claimant, route: self, address, redirect };
        let refusal = |error| Some(self.not_claimed(error).into_bytes());
        let mut warnings = Vec::new();
        let decided = deciding.decide(&mut warnings).await;
        let decided = match decided {
            Err(error) if error.is_held_back() => {
                warnings.push(HELD_BACK);
                Ok(Decision::Undecided(error))
            }
            decided => decided,
        };
        let (reply, witness, response) = match decided {
            Ok(Decision::Run((granted, witness))) => (Reply::Granted(granted), witness, None),
            Ok(Decision::Answer(reply, witness)) => {
                (reply.clone(), witness, Some(replay::answer(reply, self)))
            }
            // Not the error, which would let a middleware pass the request.
            Ok(Decision::Undecided(error)) => (
                Reply::Mismatch(Mismatch { algorithm: false, fields: Vec::new(), revision: false }),
                None,
                refusal(&error),
            ),
            Err(error) => {
                let is_for_client =
                    error.code() == ErrorCode::Quota || self.fault_of_request(&error).is_some();
                let response = refusal(&error).filter(|_| is_for_client);
                (Reply::Error(error.to_refusal()), None, response)
            }
        };
        Step { answer: Answer { reply, witness }, response, warnings }
    }

    /// Ends a claim as its response demands.
    pub async fn end(
        &self,
        calls: &impl Calls,
        (address, token): (Address, Token),
        context: &Context,
        Handled { response, raised, has_begun, only_flows }: Handled,
    ) -> Ended {
        let (mut parts, body) = response.into_parts();
        let crash = (raised && parts.status.as_u16() >= 500).then_some(Outcome::InDoubt);
        let judged = self.judge(&Answered {
            status: parts.status,
            stated: outcome::take_stated(&mut parts.headers).or(crash),
            has_begun,
            is_repeat: context.is_repeat,
            headers: &parts.headers,
            whole: body.as_ref().map(|body| (body, None)),
            is_grpc: context.is_grpc,
        });
        if let Some(overruled) = context.flows.overrule(calls, Told::of(&judged, has_begun)).await {
            let reason = Reason::new(overruled.reason()).ok();
            let answer = record(calls, Ask::Release(ReleaseAsk { address, token, reason })).await;
            let warnings = (overruled == Overruled::Ran).then_some(REFUSED_AFTER_FLOW).into_iter().collect();
            let step = Step { answer, response: Some(overruled.problem().into_bytes()), warnings };
            return Ended { outcome: "release", step };
        }
        if let Some(metadata) = judged.redirect.filter(|_| !token.is_none()) {
            context.redirect(&address).store(calls, metadata).await;
        }
        let complete = |class: OutcomeClass, it| {
            let (address, outcome) = (address.clone(), stored().outcome(class, &it));
            (
                class.name(),
                Ask::Complete(CompleteAsk { address, token, outcome, retention_ms: self.retention_ms() }),
            )
        };
        let release = |why: String| {
            let why = if raised { after_exception(&why) } else { why };
            ReleaseAsk { address: address.clone(), token, reason: Reason::new(why).ok() }
        };
        let (name, ask) = match judged.ending {
            Ending::Success(it) => complete(OutcomeClass::Success, it),
            Ending::Rejected(it) => complete(OutcomeClass::Rejected, it),
            Ending::Error(_) | Ending::Unknown(_) if only_flows => (
                "release",
                Ask::Release(release(format!("the handler answered with status {}", parts.status.as_u16()))),
            ),
            Ending::Error(it) => complete(OutcomeClass::Error, it),
            Ending::TryAgain(why) => ("release", Ask::Release(release(why))),
            Ending::Unknown(why) => ("in_doubt", Ask::ReleaseUnknown(release(why))),
        };
        let answer = record(calls, ask).await;
        let response = (answer.reply == Reply::Conflict).then(|| Problem::overtaken().into_bytes());
        let warning = match &answer.reply {
            Reply::Completed(completed) => self.short_retention(completed.expires_at, answer.witness),
            _ => None,
        };
        let step = Step { answer, response, warnings: warning.into_iter().collect() };
        Ended { outcome: name, step }
    }

    pub(crate) fn retention_ms(&self) -> Option<u64> {
        let least_ms = u64::try_from(self.retention()?.as_millis()).ok()?;
        Some(hapax_core::Retention::AtLeast(least_ms).to_request())
    }

    /// Resolves a key in doubt with the response that its retries get.
    ///
    /// # Errors
    /// [`Invalid`] names `http` if the response decides nothing.
    pub async fn resolve(
        &self,
        calls: &impl Calls,
        (address, token): (Address, Token),
        reason: Reason,
        response: Response<Option<Bytes>>,
    ) -> Result<Answer, Invalid> {
        let outcome = Some(self.recovered(response).map_err(|why| Invalid::new("http", why))?);
        Ok(record(
            calls,
            Ask::Resolve(ResolveAsk { address, token, outcome, retention_ms: self.retention_ms(), reason }),
        )
        .await)
    }
}

/// Adds to the first clause of a reason.
fn after_exception(why: &str) -> String {
    let (cause, remedy) = why.split_at(why.find(';').unwrap_or(why.len()));
    format!("{cause} after an exception{remedy}")
}

/// Makes a call. If its result exceeds the policy's size limit, records the end without the result.
async fn record(calls: &impl Calls, mut ask: Ask) -> Answer {
    let mut answer = calls.ask(ask.clone()).await;
    if answer.as_ref().is_err_and(|error| error.code() == ErrorCode::TooLarge)
        && let Ask::Complete(CompleteAsk { outcome, .. })
        | Ask::Resolve(ResolveAsk { outcome: Some(outcome), .. }) = &mut ask
    {
        omit_result(outcome);
        answer = calls.ask(ask).await;
    }
    answer.unwrap_or_else(|error| Answer::refused(error.to_refusal()))
}

/// The claim of a middleware, which keeps its lease itself.
struct Remote<'a, C> {
    calls: &'a C,
    ask: &'a ClaimAsk,
    has_claimed: AtomicBool,
}

impl<C: Calls> Claimant for Remote<'_, C> {
    type Grant = (Granted, Option<Witness>);

    // Copies of one claim may reach several nodes, and share their grant. One that finds the redirect would release it
    // under the handler that another has started.
    const RUNS_IF_LOOKUP_FAILS: bool = false;

    async fn claim(&self) -> Result<Decision<Self::Grant>, Error> {
        let mut ask = self.ask.clone();
        // The middleware does not hear that a later claim was unanswered, so it would not give up its mark.
        ask.mark &= !self.has_claimed.swap(true, Ordering::Relaxed);
        let Answer { reply, witness } = self.calls.ask(Ask::Claim(ask)).await?;
        match reply {
            Reply::Granted(granted) => Ok(Decision::Run((granted, witness))),
            reply if Reply::names_for("claim").any(|name| name == reply.name()) => {
                Ok(Decision::Answer(reply, witness))
            }
            reply => Err(unexpected_reply(reply)),
        }
    }

    fn is_takeover((granted, _): &Self::Grant) -> bool {
        granted.takeover
    }

    async fn release(&self, (granted, _): Self::Grant, why: &str) {
        let (address, reason) = (self.ask.address.clone(), Reason::new(why).ok());
        let release = Ask::Release(ReleaseAsk { address, token: granted.token, reason });
        let _lapses_otherwise = self.calls.ask(release).await;
    }
}
