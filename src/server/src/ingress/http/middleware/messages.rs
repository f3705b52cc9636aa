//! HTTP messages inside JSON: bodies in base64, and headers with one character for each byte.

use super::bodies::{HttpRequest, HttpResponse};
use crate::ingress::http::strict_json::{Member, invalid};
use crate::text::values;
use axum::http::header::HOST;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use hapax_client::http_rules::{BodyDigest, PathParameters, Problem};
use hapax_core::Refusal;
use serde::Serialize;
use serde_json::value::RawValue;
#[cfg(test)]
use utoipa::ToSchema;

/// A body.
pub(super) struct Base64(Bytes);

impl Member for Base64 {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        Ok(Self(BASE64_STANDARD.decode(String::read(raw)?).map_err(|_| "is not base64")?.into()))
    }
}

/// A response for an end client.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct ReadyResponse {
    /// Its status.
    status: u16,
    /// Its headers, each a name and a value, with one character for each byte.
    #[cfg_attr(test, schema(value_type = Vec<Vec<String>>))]
    headers: Vec<(String, String)>,
    /// Its body in base64.
    body: String,
}

impl From<Response<Bytes>> for ReadyResponse {
    fn from(response: Response<Bytes>) -> Self {
        let text = |value: &HeaderValue| value.as_bytes().iter().copied().map(char::from).collect();
        Self {
            status: response.status().as_u16(),
            headers: response.headers().iter().map(|(name, value)| (name.to_string(), text(value))).collect(),
            body: BASE64_STANDARD.encode(response.body()),
        }
    }
}

impl HttpRequest {
    /// The request, or the refusal of one that a gateway would not have accepted either.
    pub(super) fn into_parts(self) -> Result<(Parts, Bytes), Problem> {
        let malformed = |part| Problem::invalid(part, "is malformed");
        let (mut parts, ()) = Request::new(()).into_parts();
        parts.method = self.method.parse().map_err(|_| malformed("method"))?;
        parts.uri = self.target.parse().map_err(|_| malformed("target"))?;
        parts.headers.insert(HOST, value_of(&self.host).ok_or_else(|| malformed("host"))?);
        for line in self.headers.iter().flatten().filter(|(name, _)| !name.eq_ignore_ascii_case("host")) {
            append(&mut parts.headers, line).ok_or_else(|| malformed("header"))?;
        }

        if let Some(text) = &self.body_sha256 {
            let digest = values::hex(text).filter(|_| self.body.0.is_empty());
            parts.extensions.insert(BodyDigest(digest.ok_or_else(|| malformed("body_sha256"))?));
        }
        if let Some(parameters) = self.parameters {
            parts.extensions.insert(PathParameters(parameters));
        }
        Ok((parts, self.body.0))
    }
}

impl HttpResponse {
    pub(super) fn into_response(self) -> Result<Response<Option<Bytes>>, Refusal> {
        let mut response = Response::new(self.body.map(|body| body.0));
        *response.status_mut() = StatusCode::from_u16(self.status)
            .map_err(|_| invalid("http.status", "is not from 100 to 999"))?;
        for line in self.headers.iter().flatten() {
            // The handler has run: a header that no client could get must not cost the outcome.
            let _malformed = append(response.headers_mut(), line);
        }
        Ok(response)
    }
}

fn append(headers: &mut HeaderMap, (name, value): &(String, String)) -> Option<()> {
    headers.try_append(name.parse::<HeaderName>().ok()?, value_of(value)?).ok().map(drop)
}

/// A text beyond Latin-1 counts as its UTF-8. Space around a value is no part of it.
fn value_of(text: &str) -> Option<HeaderValue> {
    let latin_1: Option<Vec<u8>> = text.chars().map(|it| u8::try_from(it).ok()).collect();
    HeaderValue::from_bytes(latin_1.as_deref().unwrap_or(text.as_bytes()).trim_ascii()).ok()
}
