//! Finds the key and the fingerprint of the request in a middleware's claim.

use super::bodies::{self, HttpClaim};
use crate::ingress::http::body::Text;
use crate::ingress::http::shared_fields;
use crate::ingress::http::slow_work::{self, INLINE_BYTES_MAX};
use axum::http::request::Parts;
use hapax_client::http_rules::remote::Keyed;
use hapax_client::http_rules::{Problem, Route};
use hapax_core::Refusal;

/// What the route has made of a request, that route, and the request's head.
pub(super) type Identified = (Result<Option<Keyed>, Problem>, Route, Parts);

/// The outer error is a fault of the call, and the inner one a malformed request. `reserved` is the memory of the call.
/// With `now_ms`, the request's signature is checked first; a holder's release comes without.
pub(super) async fn identify(
    call: HttpClaim,
    reserved: Text,
    now_ms: Option<u64>,
) -> Result<Result<Identified, Problem>, Refusal> {
    let route = bodies::route(call.route, &call.operation)?;
    let found =
        call.key.as_ref().map(|key| shared_fields::key_bytes(&key.0, call.key_encoding)).transpose()?;
    let (request, body) = match call.http.into_parts() {
        Ok(parts) => parts,
        Err(problem) => return Ok(Err(problem)),
    };

    let is_slow = body.len() > INLINE_BYTES_MAX || request.headers.contains_key("content-encoding");
    let identify = move || {
        let _until_identified = reserved;
        let verified = now_ms.map_or(Ok(()), |now_ms| route.verify(&request, &body, now_ms));
        (verified.and_then(|()| route.keyed(&request, &body, found)), route, request)
    };
    slow_work::run(is_slow, now_ms.is_none(), identify).await.map(Ok)
}
