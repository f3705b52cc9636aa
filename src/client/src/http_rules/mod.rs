//! The rules for idempotent HTTP: which key a request has, which requests are the same, and what a response means. Not a
//! stable interface.
//!
//! Contract: layer, gateway, import and the node that judges for a middleware all decide here, so their records are equal.
//! The rules use the core's replies, and reach the cluster only through [`Calls`].

pub(crate) mod calls;
pub(crate) mod decide;
pub(crate) mod explain;
pub(crate) mod fingerprint;
pub(crate) mod first_sent_from;
pub(crate) mod grpc;
pub(crate) mod headers;
mod imported;
pub(crate) mod key;
pub(crate) mod key_from;
pub(crate) mod method;
mod options;
pub(crate) mod outcome;
mod parameters;
mod places;
pub(crate) mod problem;
pub(crate) mod redirect;
pub mod remote;
pub(crate) mod replay;
pub(crate) mod request_flows;
pub(crate) mod route;
mod signature;
pub(crate) mod webhook;

pub use calls::Calls;
pub use fingerprint::BodyDigest;
pub use key::KeyPresence;
pub use key_from::PathParameters;
pub use options::{DEFAULT_OPERATION, Faults, KeyPlaces, Options, guessing_options};
pub use outcome::Outcome;
pub use places::{Place, SeenPlaces};
pub use problem::Problem;
pub use route::Route;

use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue};

/// The default size limit for the body of one request.
pub(crate) const REQUEST_BYTES: usize = 1 << 20;

/// The media type of a message in lower case, without its parameters.
fn media_type(headers: &HeaderMap) -> Vec<u8> {
    let content_type = headers.get(CONTENT_TYPE).map_or(&b""[..], HeaderValue::as_bytes);
    content_type.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii().to_ascii_lowercase()
}

fn is_form(headers: &HeaderMap) -> bool {
    media_type(headers) == b"application/x-www-form-urlencoded"
}

pub(crate) fn is_event_stream(headers: &HeaderMap) -> bool {
    media_type(headers) == b"text/event-stream"
}
