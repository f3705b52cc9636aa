//! The owner of a key, as configured.

use axum::http::HeaderName;
use axum::http::request::Parts;
use hapax_client::layer::caller;
use hapax_client::{Invalid, Tenant};
use serde::{Deserialize, Serialize};

/// The field `caller`: `header:NAME`, `authorization` or `one`, or a list of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "is not header:NAME, authorization, one, or a list of them")]
pub enum CallerConfig {
    /// One source.
    One(String),
    /// Several: `authorization`, or else the first, is required; the others are headers that may be absent.
    List(Vec<String>),
}

impl Default for CallerConfig {
    fn default() -> Self {
        Self::One(String::new())
    }
}

/// How callers are distinguished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Caller {
    required: Source,
    /// Headers that may be absent.
    optional: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Source {
    /// The value of this header.
    Header(String),
    /// A hash of the header `Authorization`.
    Authorization,
    /// Nothing: all callers share their keys.
    One,
}

impl Source {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "authorization" => Some(Self::Authorization),
            "one" => Some(Self::One),
            _ => {
                let name: HeaderName = text.strip_prefix("header:")?.parse().ok()?;
                Some(Self::Header(name.as_str().to_owned()))
            }
        }
    }
}

impl Caller {
    /// Parses the field.
    ///
    /// # Errors
    /// A description of the problem.
    pub(super) fn parse(config: &CallerConfig) -> Result<Self, &'static str> {
        let texts = match config {
            CallerConfig::One(text) if text.is_empty() => {
                return Err("is missing: set header:NAME, authorization or one, before the first [[route]]");
            }
            CallerConfig::One(text) => std::slice::from_ref(text),
            CallerConfig::List(texts) => texts,
        };
        let sources: Option<Vec<Source>> = texts.iter().map(|text| Source::parse(text)).collect();
        let sources = sources.filter(|sources| !sources.is_empty());
        let mut sources = sources.ok_or("is not header:NAME, authorization or one")?;
        let required =
            sources.remove(sources.iter().position(|it| *it == Source::Authorization).unwrap_or(0));
        let header = |source| match source {
            Source::Header(name) => Ok(name),
            _ => Err("may list only header:NAME beside authorization, or after its first entry"),
        };
        Ok(Self { required, optional: sources.into_iter().map(header).collect::<Result<_, _>>()? })
    }

    /// Whether a caller may need a segment of its own in the tenant.
    pub(super) fn adds_segment(&self) -> bool {
        self.required != Source::One || !self.optional.is_empty()
    }

    /// The headers that it reads.
    pub(super) fn headers(&self) -> impl Iterator<Item = &str> {
        let required = match &self.required {
            Source::Header(name) => Some(name.as_str()),
            Source::Authorization => Some("authorization"),
            Source::One => None,
        };
        required.into_iter().chain(self.optional.iter().map(String::as_str))
    }

    /// The tenant of a request, below `tenant`.
    pub(super) fn tenant(&self, request: &Parts, tenant: &str) -> Result<Tenant, Invalid> {
        let required = match &self.required {
            Source::Header(name) => caller::header(request, tenant, name),
            Source::Authorization => caller::authorization(request, tenant),
            Source::One => caller::one(tenant),
        };
        caller::with_headers(request, tenant, required?, &self.optional)
    }
}
