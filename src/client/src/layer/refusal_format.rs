//! Refusals in the error format of an application.

use super::body::Body;
use crate::http_rules::problem::Document;
use bytes::Bytes;
use http::Response;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use serde_json::Value;

/// Replaces a [`Problem`](super::Problem) by what `format` makes of its document, and leaves any other response alone. Its
/// headers stay unless they are replaced. So does its status, unless the new one is an error too: a client must not take a
/// refusal for a success.
#[doc(hidden)]
pub fn reformat(response: &mut Response<Body>, format: impl FnOnce(&Value) -> Response<Bytes>) {
    let Some(Document(document)) = response.extensions_mut().remove() else { return };
    let (parts, body) = format(&document).into_parts();

    if parts.status.as_u16() >= 400 {
        *response.status_mut() = parts.status;
    }
    let headers = response.headers_mut();
    headers.remove(CONTENT_TYPE);
    headers.extend(parts.headers);
    headers.remove(CONTENT_LENGTH);
    *response.body_mut() = body.into();
}
