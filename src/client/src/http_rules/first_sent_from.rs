//! Where a request says when it was first sent: in a header or in its key.
//!
//! Contract: a request has no time only if its source is absent. One that cannot be read is refused.

use super::options::can_be_compared;
use super::places::Place;
use super::problem::Problem;
use crate::error::Error;
use crate::first_sent::{self, FIELD};
use hapax_core::{ErrorCode, Invalid, LogTime};
use http::HeaderName;
use http::request::Parts;
use std::sync::Arc;

/// The header's default name.
const HEADER: &str = "idempotency-first-sent";

/// The source of the time at which a request was [first sent](crate::first_sent); by default the header
/// `Idempotency-First-Sent`.
#[derive(Clone)]
pub struct FirstSentFrom(Source);

type TimeOf = Arc<dyn Fn(&Parts, &[u8]) -> Option<LogTime> + Send + Sync>;

#[derive(Clone)]
enum Source {
    Header(HeaderName),
    Key,
    Function(TimeOf),
}

impl Default for FirstSentFrom {
    fn default() -> Self {
        Self::header(HeaderName::from_static(HEADER))
    }
}

impl FirstSentFrom {
    /// A header, in a form that [`first_sent::parse`] reads. A request without it has no time.
    #[must_use]
    pub fn header(name: HeaderName) -> Self {
        Self(Source::Header(name))
    }

    /// The key, which must then be a UUID of version 7 or a ULID.
    #[must_use]
    pub fn key() -> Self {
        Self(Source::Key)
    }

    /// What `time_of` finds in a request and its body. It must be the same for every retry.
    #[must_use]
    pub fn function(time_of: impl Fn(&Parts, &[u8]) -> Option<LogTime> + Send + Sync + 'static) -> Self {
        Self(Source::Function(Arc::new(time_of)))
    }

    /// Parses the option `first_sent_from`.
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let name: HeaderName = match (text, text.strip_prefix("header:")) {
            ("key", _) => return Ok(Self::key()),
            ("header", _) => return Ok(Self::default()),
            (_, Some(name)) => name.parse().map_err(|_| "has a malformed header name")?,
            _ => return Err("is not key, header or header:NAME"),
        };
        if ["authorization", "proxy-authorization", "cookie"].contains(&name.as_str())
            || !can_be_compared(&name)
        {
            return Err("names credentials, or a header of a single connection");
        }
        Ok(Self::header(name))
    }

    /// Whether it reads one of these headers.
    pub(crate) fn reads_any(&self, names: &[HeaderName]) -> bool {
        matches!(&self.0, Source::Header(name) if names.contains(name))
    }

    /// The header that it names.
    pub(crate) fn place(&self, request: &Parts) -> Option<Place> {
        let Source::Header(name) = &self.0 else { return None };
        Some(Place {
            option: "first_sent_from",
            name: name.to_string(),
            is_present: request.headers.contains_key(name),
        })
    }

    /// The time of a request. The error is the part at fault, `None` for the key, and a phrase that follows its name.
    pub(crate) fn find(
        &self,
        (request, body): (&Parts, &[u8]),
        key: &[u8],
        now_ms: u64,
    ) -> Result<Option<LogTime>, (Option<&str>, &'static str)> {
        let (part, found) = match &self.0 {
            Source::Header(name) => (Some(name.as_str()), in_header(request, name, now_ms)),
            Source::Key => (None, Some(first_sent::of_key(key, now_ms))),
            Source::Function(time_of) => {
                (Some(FIELD), time_of(request, body).map(|time| first_sent::checked(time, now_ms)))
            }
        };
        found.transpose().map_err(|invalid| (part, invalid.why))
    }
}

fn in_header(request: &Parts, name: &HeaderName, now_ms: u64) -> Option<Result<LogTime, Invalid>> {
    let mut lines = request.headers.get_all(name).iter();
    Some(match (lines.next()?, lines.next()) {
        (only, None) => first_sent::parse(only.to_str().unwrap_or_default(), now_ms),
        _ => Err(Invalid::new(FIELD, "appears more than once")),
    })
}

/// Whether a claim failed because its policy requires the time.
pub(crate) fn is_required_by(error: &Error) -> bool {
    error.code() == ErrorCode::Invalid && error.field() == Some(FIELD)
}

/// The refusal of a request without a time, under a policy that requires one.
pub(crate) fn missing(source: Option<&FirstSentFrom>) -> Problem {
    match source {
        Some(FirstSentFrom(Source::Header(name))) => Problem::invalid(
            name.as_str(),
            "is missing: send the time of the first attempt, the same with every retry, in milliseconds since \
             1970 or RFC 3339",
        ),
        _ => Problem::invalid(
            FIELD,
            "is required, but the service found no time of the first attempt in the request; its operator \
             chooses the place with first_sent_from",
        ),
    }
}

impl std::fmt::Debug for FirstSentFrom {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FirstSentFrom")
    }
}
