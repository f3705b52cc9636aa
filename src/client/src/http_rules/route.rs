//! The rules of one route: which key a request has, which requests are the same, and what a response means.
//!
//! Contract: pure.

use super::fingerprint::{self, Identity, Members, Rules};
use super::first_sent_from::{self, FirstSentFrom};
use super::headers::{self, Kept};
use super::key_from::KeyFrom;
use super::outcome::{self, Outcome, Outcomes, Seen};
use super::places::Place;
use super::problem::Problem;
use super::webhook::{self, OnFailure, Webhook};
use super::{grpc, is_event_stream};
use crate::error::Error;
use crate::execute::{Ending, Stored, stored};
use bytes::Bytes;
use hapax_core::{Key, LogTime, Metadata, OutcomeClass, Payload, Witness};
use http::request::Parts;
use http::{HeaderMap, HeaderName, Response, StatusCode};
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
    /// Whether a webhook takes an id at another path for the same event.
    pub(crate) any_path: bool,
    /// Whether a webhook's replay has the body of the first response.
    pub(crate) keep_body: bool,
    pub(crate) rules: Rules,
    pub(crate) outcomes: Outcomes,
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
    /// The body with its trailers, unless it is a stream or too large.
    pub(crate) whole: Option<(&'a Bytes, Option<&'a HeaderMap>)>,
    /// Whether the request was gRPC-Web.
    pub(crate) is_grpc: bool,
    /// The time from the call to the status.
    pub(crate) to_status: Duration,
    /// The time from the call to the end of the body.
    pub(crate) to_end: Duration,
}

/// What a response means for its claim.
pub(crate) struct Judged {
    /// The outcome, before a webhook's `on_failure` applies.
    pub(crate) outcome: Outcome,
    pub(crate) ending: Ending<Stored>,
    /// The redirect to store before the key is released.
    pub(crate) redirect: Option<Metadata>,
    /// The status, if nothing else says that the key may be released.
    pub(crate) released_by: Option<StatusCode>,
}

impl Default for Route {
    fn default() -> Self {
        Self {
            key_from: None,
            key_required: true,
            first_sent_from: None,
            webhook: None,
            any_path: false,
            keep_body: false,
            rules: Rules { members: Members::All, headers: Vec::new() },
            outcomes: Outcomes::default(),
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

    /// The default rules, with the option `strict`.
    #[must_use]
    pub fn with_strict(strict: Option<bool>) -> Self {
        Self { outcomes: Outcomes { strict, ..Outcomes::default() }, ..Self::default() }
    }

    /// Whether `strict` is set to true.
    #[must_use]
    pub fn is_strict(&self) -> bool {
        self.outcomes.strict == Some(true)
    }

    /// The key of a request; `None` if it has none and needs none.
    pub(crate) fn key(&self, request: &Parts, body: &[u8], limit: usize) -> Result<Option<Key>, Problem> {
        match self.key_from().find(request, body, limit)? {
            None if self.key_required => Err(self.key_is_missing()),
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

    /// Whether the header with that time would be part of the fingerprint.
    pub(crate) fn compares_first_sent(&self) -> bool {
        self.first_sent_from.as_ref().is_some_and(|source| source.reads_any(&self.rules.headers))
    }

    /// The refusal of a request whose claim failed.
    pub(crate) fn not_claimed(&self, error: &Error) -> Problem {
        match first_sent_from::is_required_by(error) {
            true => first_sent_from::missing(self.first_sent_from.as_ref()),
            false => Problem::not_claimed(error),
        }
    }

    /// Identifies a request that has a key.
    pub(crate) fn identify(&self, request: &Parts, body: &[u8], limit: usize) -> Identity {
        let mut identity = match self.webhook {
            Some(_) => Identity::of_delivery(Some(request.uri.path()).filter(|_| !self.any_path)),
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
    pub(crate) fn retries_failures(&self) -> bool {
        matches!(self.webhook, Some((_, OnFailure::Retry)))
    }

    /// The ending of a request that may have had its effect.
    pub(crate) fn failure(&self, why: impl Into<String>) -> Ending<Stored> {
        if self.retries_failures() { Ending::TryAgain(why.into()) } else { Ending::Unknown(why.into()) }
    }

    pub(crate) fn judge(&self, answered: &Answered<'_>) -> Judged {
        let Answered { status, headers, whole, .. } = *answered;
        let stated = answered.stated.or_else(|| self.outcomes.of(status));
        let stated = stated.filter(|outcome| self.webhook.is_none() || webhook::may_have(status, *outcome));
        let frames = whole.map(|(body, trailers)| (&body[..], trailers));
        let grpc = grpc::status_of(headers, frames, answered.is_grpc).filter(|_| self.webhook.is_none());

        // The status of gRPC may come long after the headers.
        let took = if grpc.is_some() { answered.to_end } else { answered.to_status };
        let inferred = match self.webhook {
            Some(_) => webhook::outcome_of(status),
            None => self.outcomes.infer(&Seen { status, headers, grpc, took }),
        };

        // A key is released only on proof that nothing happened. Once the work has begun, a status is none.
        let is_too_late = answered.has_begun && inferred == Outcome::Release;
        let outcome = stated.unwrap_or(if is_too_late { Outcome::InDoubt } else { inferred });
        let released_by = (stated.is_none() && outcome == Outcome::Release).then_some(status);

        // A stated release asks for the service to be called again, for example after a redirect to a login page.
        let is_redirect =
            self.webhook.is_none() && released_by.is_some_and(|it| matches!(it.as_u16(), 307 | 308));
        let redirect = is_redirect.then(|| headers::of_redirect(status, headers, &self.kept));

        let why = || match grpc.filter(|_| status == StatusCode::OK).map(|status| status.code) {
            Some(Some(code)) => format!("answered with grpc-status {code}"),
            Some(None) => "answered without grpc-status".to_owned(),
            None => format!("answered with {}", status.as_u16()),
        };
        let remedy = match (stated, is_too_late) {
            (None, true) => " after the work had begun",
            (None, false) if self.is_strict() && self.webhook.is_none() => {
                "; if that proves that nothing was done, send the header `Hapax-Outcome: release` or set `outcomes`"
            }
            _ => "",
        };
        let stored = || self.stored(answered, grpc.is_some());
        let ending = match outcome {
            Outcome::Success => Ending::Success(stored()),
            Outcome::Rejected => Ending::Rejected(stored()),
            Outcome::Error => Ending::Error(stored()),
            Outcome::Release => Ending::TryAgain(why()),
            Outcome::InDoubt => self.failure(why() + remedy),
        };
        Judged { outcome, ending, redirect, released_by }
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

    /// The outcome that resolves a key in doubt with this response. A status that would release a claim without `strict`
    /// decides nothing here: it may be that of a lookup that failed.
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
            is_grpc: false,
            to_status: Duration::MAX,
            to_end: Duration::MAX,
        };
        let mut lax = self.clone();
        lax.outcomes.strict = Some(false);
        match lax.judge(&answered).ending {
            Ending::Success(it) => Ok(stored().outcome(OutcomeClass::Success, &it)),
            Ending::Rejected(it) => Ok(stored().outcome(OutcomeClass::Rejected, &it)),
            _ => Err("is neither a success nor a final refusal"),
        }
    }
}
