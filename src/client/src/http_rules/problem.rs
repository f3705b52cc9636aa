//! Refusals as problem documents (RFC 9457). Their texts contain nothing from the request.
//!
//! Each also has a member `error`: some clients, such as Stripe's, take any body without one for a success.

use super::explain::PROBLEMS_PATH;
use super::key::KeyPresence;
use crate::error::Error;
use bytes::Bytes;
use hapax_core::ErrorCode;
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use serde_json::{Map, Value, json};
use std::time::Duration;

/// The extension that identifies a response that the service did not make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Own {
    Refusal,
    Replay,
}

/// The document of a refusal, as an extension of its response.
#[derive(Clone, Debug)]
pub(crate) struct Document(pub(crate) Value);

/// The reason why a request was not run or has no response, as the JSON document sent to its client. Public for
/// services around the layer that refuse in the same format.
#[derive(Debug)]
#[must_use = "the client gets it only as a response"]
pub struct Problem {
    status: StatusCode,
    headers: Box<HeaderMap>,
    members: Map<String, Value>,
    key_fault: Option<KeyPresence>,
}

impl Problem {
    /// Creates the problem of a request that had no effect. `reply` is the stable name of the protocol's reply or
    /// error; `title` is for people.
    pub fn new(status: StatusCode, reply: &str, title: &str) -> Self {
        let mut members = Map::new();
        members.insert("type".to_owned(), format!("{PROBLEMS_PATH}{reply}").into());
        members.insert("title".to_owned(), title.into());
        members.insert("status".to_owned(), status.as_u16().into());
        members.insert("reply".to_owned(), reply.into());
        members.insert("definite".to_owned(), true.into());
        Self { status, headers: Box::default(), members, key_fault: None }
    }

    /// A claim that failed. Nothing ran, even if the claim was granted.
    pub(crate) fn not_claimed(error: &Error) -> Self {
        let status = match error.code() {
            ErrorCode::Quota => StatusCode::TOO_MANY_REQUESTS,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        // A silent cluster gets the same refusal as one that cannot be reached, here and in every middleware.
        let code = if is_away(error) { ErrorCode::Unavailable } else { error.code() };
        let problem = Self::new(status, code.name(), "the key could not be claimed");
        let passes = is_away(error) || matches!(error.code(), ErrorCode::Overloaded | ErrorCode::Quota);
        if passes { problem.retry_after_ms(1000) } else { problem }
    }

    /// A limit of this process was reached.
    pub(crate) fn overloaded() -> Self {
        let title = "too many requests are running";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "overloaded", title).retry_after_ms(1000)
    }

    /// A body over `limit` bytes.
    pub(crate) fn too_large(limit: usize) -> Self {
        let size = match limit.is_multiple_of(1 << 20) {
            true => format!("{} MiB", limit >> 20),
            false => format!("{limit} bytes"),
        };
        let title = format!("the request body exceeds {size} and cannot be protected");
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", &title)
    }

    /// A request with a key that cannot be honoured.
    pub(crate) fn unprotectable() -> Self {
        Self::invalid("key", "is not supported for this kind of request, such as gRPC")
    }

    /// A request whose signature is not valid.
    pub(crate) fn unverified() -> Self {
        Self::invalid("signature", "is not valid")
    }

    /// An operator has decided the response to retries while the request ran.
    pub(crate) fn overtaken() -> Self {
        let title = "the request was run, but another outcome was recorded meanwhile";
        Self::new(StatusCode::CONFLICT, "conflict", title).indefinite().retry_after_ms(0)
    }

    /// A malformed part of a request, such as its key or caller; `why` is a phrase that follows the part's name.
    pub fn invalid(field: &str, why: &str) -> Self {
        let problem = Self::new(StatusCode::BAD_REQUEST, "invalid", "the request cannot be protected");
        problem.with("field", field).with("detail", format!("{field} {why}"))
    }

    /// Flags the problem as indefinite: the request may have had its effect.
    pub fn indefinite(self) -> Self {
        self.with("definite", false)
    }

    /// Notes that the request is refused for its key.
    pub(crate) fn for_key(self, fault: KeyPresence) -> Self {
        Self { key_fault: Some(fault), ..self }
    }

    /// What is wrong with the request's key, if that is why it is refused.
    #[must_use]
    pub fn key_fault(&self) -> Option<KeyPresence> {
        self.key_fault
    }

    /// Adds a member.
    pub(crate) fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.members.insert(name.to_owned(), value.into());
        self
    }

    /// Sets `Retry-After`: when the same request may succeed. Only for transient problems.
    pub fn retry_after_ms(mut self, ms: u64) -> Self {
        self.headers.insert(RETRY_AFTER, retry_after(Duration::from_millis(ms)));
        self
    }

    /// Adds headers of a response that is no longer stored.
    pub(crate) fn with_headers(mut self, headers: HeaderMap) -> Self {
        self.headers.extend(headers);
        self
    }

    /// The response, with its body as bytes.
    #[must_use]
    pub fn into_bytes(mut self) -> Response<Bytes> {
        self.members.insert("error".to_owned(), self.error());
        let document = Value::Object(self.members);
        let mut response = Response::new(Bytes::from(document.to_string()));
        *response.status_mut() = self.status;
        *response.headers_mut() = *self.headers;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
        response.extensions_mut().insert(Own::Refusal);
        response.extensions_mut().insert(Document(document));
        response
    }

    /// The member `error`. Its types are those by which Stripe's clients choose their exception.
    fn error(&self) -> Value {
        let text = |name: &str| self.members.get(name).and_then(Value::as_str);
        let (code, title) = (text("reply").unwrap_or_default(), text("title").unwrap_or_default());
        let kind = match self.status.as_u16() {
            409 | 410 | 422 => "idempotency_error",
            429 => "rate_limit_error",
            400..=499 => "invalid_request_error",
            _ => "api_error",
        };
        let message = text("detail").map_or_else(|| title.to_owned(), |detail| format!("{title}: {detail}"));
        json!({ "type": kind, "code": code, "message": message })
    }
}

/// The value of `Retry-After`: whole seconds, at least one.
pub(crate) fn retry_after(span: Duration) -> HeaderValue {
    HeaderValue::from(span.as_secs().saturating_add((span.subsec_nanos() > 0).into()).max(1))
}

/// Whether the cluster did not answer.
fn is_away(error: &Error) -> bool {
    matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline)
}
