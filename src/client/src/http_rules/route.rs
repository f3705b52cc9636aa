//! The rules of one route: which key a request has, which requests are the same, and what a response means.
//!
//! Contract: pure.

use super::fingerprint::{self, Identity, Members, Rules};
use super::first_sent_from::{self, FirstSentFrom};
use super::headers::{self, Kept};
use super::key_from::KeyFrom;
use super::outcome::{self, Outcome};
use super::places::Place;
use super::problem::Problem;
use super::signature::Secret;
use super::webhook::{self, OnFailure, Webhook};
use super::{grpc, is_event_stream};
use crate::error::Error;
use crate::execute::{Ending, Stored, stored};
use bytes::Bytes;
use hapax_core::{Dated, ErrorCode, Key, LogTime, Metadata, OutcomeClass, Payload, Witness};
use http::request::Parts;
use http::{HeaderMap, HeaderName, Response, StatusCode};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a key is kept after the last moment at which its sender can resend it.
const RETENTION_MARGIN_MIN: Duration = Duration::from_hours(24);

/// The rules of a route.
#[derive(Clone, Debug)]
pub struct Route {
    /// `None` for the webhook's source, or else the default.
    pub(crate) key_from: Option<KeyFrom>,
    pub(crate) key_required: bool,
    pub(crate) first_sent_from: Option<FirstSentFrom>,
    pub(crate) webhook: Option<(Webhook, OnFailure)>,
    /// With it, a webhook's signature is checked here.
    secret: Option<Secret>,
    /// Whether a webhook takes an id at another path for the same event.
    pub(crate) any_path: bool,
    /// Whether a webhook's replay has the body of the first response.
    pub(crate) keep_body: bool,
    pub(crate) rules: Rules,
    /// The configured outcomes.
    pub(crate) outcomes: BTreeMap<StatusCode, Outcome>,
    pub(crate) kept: Kept,
}

/// A response, as far as it was read.
pub(crate) struct Answered<'a> {
    pub(crate) status: StatusCode,
    pub(crate) headers: &'a HeaderMap,
    /// The outcome that the service stated.
    pub(crate) stated: Option<Outcome>,
    /// Whether the work is known to have begun, as by the handler's own mark or checkpoint.
    pub(crate) has_begun: bool,
    /// Whether an earlier attempt may have done a part of the work, which this one [repeats](super::outcome::is_repeat).
    pub(crate) is_repeat: bool,
    /// The body with its trailers, unless it is a stream or too large.
    pub(crate) whole: Option<(&'a Bytes, Option<&'a HeaderMap>)>,
    /// Whether the request was gRPC-Web.
    pub(crate) is_grpc: bool,
}

/// What a response means for its claim.
pub(crate) struct Judged {
    /// The outcome, before a webhook's `on_failure` applies.
    pub(crate) outcome: Outcome,
    /// Whether the client would take it for a final no, also if it is not stored as one.
    pub(crate) is_refusal: bool,
    pub(crate) ending: Ending<Stored>,
    /// The redirect to store before the key is released.
    pub(crate) redirect: Option<Metadata>,
}

impl Default for Route {
    fn default() -> Self {
        Self {
            key_from: None,
            key_required: true,
            first_sent_from: None,
            webhook: None,
            secret: None,
            any_path: false,
            keep_body: false,
            rules: Rules { members: Members::All, headers: Vec::new() },
            outcomes: BTreeMap::new(),
            kept: Kept::default(),
        }
    }
}

impl Route {
    pub(crate) fn key_from(&self) -> KeyFrom {
        self.key_from.clone().or_else(|| Some(self.webhook?.0.key_from())).unwrap_or_default()
    }

    /// The header that has the key, unless the key is elsewhere.
    #[must_use]
    pub fn key_header(&self) -> Option<HeaderName> {
        self.key_from().header_name().cloned()
    }

    /// All headers that have a part of the key.
    #[must_use]
    pub fn key_headers(&self) -> Vec<HeaderName> {
        self.key_from().header_names()
    }

    /// The same rules, which admit only deliveries that their sender has signed with this secret.
    ///
    /// # Errors
    /// A phrase that follows the option's name. It contains nothing of the secret.
    pub fn with_secret(self, text: &str) -> Result<Self, &'static str> {
        let (sender, _) = self.webhook.ok_or("applies only to a webhook")?;
        Ok(Self { secret: Some(Secret::new(sender, text)?), ..self })
    }

    /// Checks the signature of a request, if the route has a secret.
    ///
    /// # Errors
    /// The refusal for the sender.
    pub fn verify(&self, request: &Parts, body: &[u8], now_ms: u64) -> Result<(), Problem> {
        match &self.secret {
            Some(secret) if !secret.has_signed(request, body, now_ms) => Err(Problem::unverified()),
            _ => Ok(()),
        }
    }

    /// The key of a request; `None` if it has none and needs none.
    pub(crate) fn key(&self, request: &Parts, body: &[u8], limit: usize) -> Result<Option<Key>, Problem> {
        if !self.key_required {
            return self.optional_key(request, body, limit);
        }
        self.key_from().find(request, body, limit)?.ok_or_else(|| self.key_is_missing()).map(Some)
    }

    /// The key of a request that needs none. A client that sends `Idempotency-Key` expects protection, wherever the route looks
    /// first.
    pub(crate) fn optional_key(
        &self,
        request: &Parts,
        body: &[u8],
        limit: usize,
    ) -> Result<Option<Key>, Problem> {
        match self.key_from().find(request, body, limit)? {
            None => KeyFrom::default().find(request, body, limit),
            key => Ok(key),
        }
    }

    pub(crate) fn key_is_missing(&self) -> Problem {
        self.key_from().refusal("is missing").for_key(super::KeyPresence::Missing)
    }

    /// The place of an optional key. A required one that is misspelt shows in every refusal.
    #[must_use]
    pub fn key_place(&self, is_present: bool) -> Option<Place> {
        let name = self.key_from.as_ref().filter(|_| !self.key_required)?.place()?;
        Some(Place { option: "key_from", name, is_present })
    }

    /// When a request with this key was first sent, if the route has a source for that and the request a time.
    ///
    /// # Errors
    /// The refusal for the end client.
    pub fn first_sent(
        &self,
        request: &Parts,
        body: &[u8],
        key: &[u8],
        now_ms: u64,
    ) -> Result<Option<LogTime>, Problem> {
        let Some(source) = &self.first_sent_from else { return Ok(None) };
        source.find((request, body), key, now_ms).map_err(|(part, why)| match part {
            Some(part) => Problem::invalid(part, why),
            None => self.key_from().refusal(why),
        })
    }

    /// The time that an event has in its body.
    pub(crate) fn dated(&self, body: &[u8]) -> Option<Dated> {
        self.webhook?.0.dated(body)
    }

    /// Whether the header with that time would be part of the fingerprint.
    pub(crate) fn compares_first_sent(&self) -> bool {
        self.first_sent_from.as_ref().is_some_and(|source| source.reads_any(&self.rules.headers))
    }

    /// The refusal of a request whose claim failed.
    pub(crate) fn not_claimed(&self, error: &Error) -> Problem {
        self.fault_of_request(error).unwrap_or_else(|| Problem::not_claimed(error))
    }

    /// The refusal of a request whose claim failed for what its client has sent.
    pub(crate) fn fault_of_request(&self, error: &Error) -> Option<Problem> {
        if first_sent_from::is_required_by(error) {
            let problem = first_sent_from::missing(self.first_sent_from.as_ref());
            return Some(problem.for_key(super::KeyPresence::Present));
        }
        (error.code() == ErrorCode::Invalid && error.field() == Some("key")).then(|| {
            let why =
                "has a part that stands for a missing id, such as undefined or None: send the id itself";
            Problem::invalid("key", why).for_key(super::KeyPresence::Invalid)
        })
    }

    /// Identifies a request that has a key.
    pub(crate) fn identify(&self, request: &Parts, body: &[u8], limit: usize) -> Identity {
        let mut identity = match self.webhook {
            Some(_) => Identity::of_delivery((!self.any_path).then_some(request.uri.path())),
            None => fingerprint::identify(request, body, &self.rules, limit),
        };
        identity.places.extend(self.key_place(true));
        identity.places.extend(self.first_sent_from.as_ref().and_then(|source| source.place(request)));
        identity
    }

    /// The least retention to ask for, if the policy's may be too short for the sender.
    #[must_use]
    pub fn retention(&self) -> Option<Duration> {
        Some(self.webhook?.0.resend_span()? + RETENTION_MARGIN_MIN)
    }

    /// The warning after a completion whose policy has cut that retention.
    pub(crate) fn short_retention(
        &self,
        expires_at: LogTime,
        witness: Option<Witness>,
    ) -> Option<&'static str> {
        let granted = Duration::from_millis(expires_at.left_at(witness?.time));
        (granted < self.webhook?.0.resend_span()?).then_some(
            "the sender can resend an event for 30 days, but the policy's retention_max_ms is shorter: raise it, or \
             let memory_ms cover the rest",
        )
    }

    /// Whether a request that may have had its effect runs again. Its claim then gets no mark.
    #[must_use]
    pub fn retries_failures(&self) -> bool {
        matches!(self.webhook, Some((_, OnFailure::Retry)))
    }

    /// The ending of a request that may have had its effect.
    pub(crate) fn failure(&self, why: impl Into<String>) -> Ending<Stored> {
        if self.retries_failures() { Ending::TryAgain(why.into()) } else { Ending::Unknown(why.into()) }
    }

    /// The outcome that the service has stated, or that is configured for the status.
    fn stated(&self, answered: &Answered<'_>) -> Option<Outcome> {
        let stated = answered.stated.or_else(|| self.outcomes.get(&answered.status).copied());
        stated.filter(|outcome| self.webhook.is_none() || webhook::may_have(answered.status, *outcome))
    }

    pub(crate) fn judge(&self, answered: &Answered<'_>) -> Judged {
        let Answered { status, headers, whole, has_begun, .. } = *answered;
        let stated = self.stated(answered);
        let frames = whole.map(|(body, trailers)| (&body[..], trailers));
        let grpc = grpc::status_of(headers, frames, answered.is_grpc).filter(|_| self.webhook.is_none());
        let outcome = stated.unwrap_or_else(|| match self.webhook {
            Some(_) => webhook::outcome_of(status),
            None => outcome::infer(status, headers, grpc, has_begun),
        });
        let is_refusal = outcome == Outcome::Rejected;
        // The refusal may be of the repeat alone, or follow from the earlier attempt's effect.
        let outcome =
            if is_refusal && answered.is_repeat && stated.is_none() { Outcome::InDoubt } else { outcome };

        // A stated release asks for the service to be called again, for example after a redirect to a login page.
        let is_redirect = stated.is_none() && outcome == Outcome::Release && status.is_redirection();
        let redirect = is_redirect.then(|| headers::of_redirect(status, headers, &self.kept));

        let why = || match grpc.filter(|_| status == StatusCode::OK).map(|status| status.code) {
            Some(Some(code)) => format!("answered with grpc-status {code}"),
            Some(None) => "answered without grpc-status".to_owned(),
            None => format!("answered with {}", status.as_u16()),
        };
        let remedy = match stated {
            Some(_) => "",
            None if answered.is_repeat => {
                " in a repeat; a final refusal needs the header `Hapax-Outcome: rejected`"
            }
            None if has_begun => " after the work had begun",
            None => {
                "; if that proves that nothing was done, send the header `Hapax-Outcome: release` or set `outcomes`"
            }
        };
        let stored = || self.stored(answered, grpc.is_some());
        let ending = match outcome {
            Outcome::Success => Ending::Success(stored()),
            Outcome::Rejected => Ending::Rejected(stored()),
            Outcome::Error => Ending::Error(stored()),
            Outcome::Release => Ending::TryAgain(why()),
            // A sender that has got a 2xx delivers no more, so only an operator can finish the event.
            Outcome::InDoubt if status.is_success() => Ending::Unknown(why() + remedy),
            Outcome::InDoubt => self.failure(why() + if self.retries_failures() { "" } else { remedy }),
        };
        Judged { outcome, is_refusal, ending, redirect }
    }

    fn stored(&self, answered: &Answered<'_>, has_grpc_status: bool) -> Stored {
        let Answered { status, headers, whole, .. } = *answered;
        if self.webhook.is_some() && !self.keep_body {
            let metadata = Metadata { status: Some(status.as_u16()), ..Metadata::default() };
            return Stored { result: Vec::new().into(), metadata };
        }
        let trailers = whole.and_then(|(_, trailers)| trailers).filter(|_| has_grpc_status);
        let result = match whole {
            Some((body, _)) if !is_event_stream(headers) => Payload::Kept(body.clone().into()),
            _ => crate::omitted(&[]),
        };
        Stored { result, metadata: headers::metadata(status, headers, trailers, &self.kept) }
    }

    /// The outcome that resolves a key in doubt with this response.
    pub(crate) fn recovered(
        &self,
        response: Response<Option<Bytes>>,
    ) -> Result<hapax_core::Outcome, &'static str> {
        let (mut parts, body) = response.into_parts();
        let answered = Answered {
            status: parts.status,
            stated: outcome::take_stated(&mut parts.headers),
            headers: &parts.headers,
            whole: body.as_ref().map(|body| (body, None)),
            has_begun: false,
            is_repeat: false,
            is_grpc: false,
        };
        let is_final = self.stated(&answered).is_some() || !outcome::may_be_of_lookup(parts.status);
        match self.judge(&answered).ending {
            Ending::Success(it) => Ok(stored().outcome(OutcomeClass::Success, &it)),
            Ending::Rejected(it) if is_final => Ok(stored().outcome(OutcomeClass::Rejected, &it)),
            _ => Err("is neither a success nor a final refusal"),
        }
    }
}
