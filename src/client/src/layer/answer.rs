//! Splits the inner service's response: what the client gets, and how the claim ends.

use super::body::{AnswerBody, Body, read_answer};
use super::memory::Share;
use super::outcome::{self, Outcome, Seen};
use super::problem::Problem;
use super::{Settings, grpc, headers, media_type};
use crate::env::Instant;
use crate::execute::{Ending, Stored};
use bytes::Bytes;
use hapax_core::{Metadata, Payload};
use http::{Response, StatusCode};

/// What is known about the call that a response answers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    /// When the service was called.
    pub(super) begun: Instant,
    /// A response still incomplete at this time is a stream, and its client must not wait for its end.
    pub(super) until: Instant,
    /// Whether the request was gRPC-Web.
    pub(super) is_grpc: bool,
}

/// A response that was read.
pub(super) struct Read {
    pub(super) answer: Response<Body>,
    pub(super) ending: Ending<Stored>,
    /// The redirect to store before the key is released.
    pub(super) redirect: Option<Metadata>,
}

/// Reads a response as far as it will be stored. `share` has room for a whole response.
pub(super) async fn read(answer: Response<Body>, settings: &Settings, share: Share, call: Call) -> Read {
    let (mut parts, body) = answer.into_parts();
    let elapsed = || settings.client.env().now().saturating_duration_since(call.begun);
    let mut took = elapsed();
    let stated = outcome::take_stated(&mut parts.headers).or_else(|| settings.outcomes.of(parts.status));
    let read = match media_type(&parts.headers) == b"text/event-stream" {
        true => Ok(AnswerBody::Long(Bytes::new(), body)),
        false => read_answer(body, call.until).await,
    };
    let whole = match &read {
        Ok(AnswerBody::Whole(bytes, trailers)) => Some((&bytes[..], trailers.as_ref())),
        _ => None,
    };
    let grpc = grpc::status_of(&parts.headers, whole, call.is_grpc);
    if grpc.is_some() {
        // Its status may come long after the headers.
        took = elapsed();
    }
    let seen = Seen { status: parts.status, headers: &parts.headers, grpc, took };
    let outcome = stated.unwrap_or_else(|| settings.outcomes.infer(&seen));
    let trailers = whole.and_then(|(_, trailers)| trailers).filter(|_| grpc.is_some());
    let metadata = headers::metadata(parts.status, &parts.headers, trailers, &settings.kept);
    let (result, body) = match read {
        Ok(AnswerBody::Whole(bytes, trailers)) => {
            let bytes = share.bind(bytes);
            (Payload::Kept(bytes.clone().into()), Body::whole(bytes, trailers))
        }
        Ok(AnswerBody::Long(read, rest)) => (crate::omitted(&[]), Body::resumed(share.bind(read), rest)),
        Err(error) => {
            tracing::warn!(%error, "the service's response was incomplete");
            return broken_off(outcome);
        }
    };
    // A stated release asks for the service to be called again, for example after a redirect to a login page.
    let is_redirect = matches!(parts.status.as_u16(), 307 | 308) && stated.is_none();
    let redirect = (is_redirect && outcome == Outcome::Release)
        .then(|| headers::of_redirect(parts.status, &parts.headers, &settings.kept));
    let why = || match grpc.filter(|_| parts.status == StatusCode::OK).map(|status| status.code) {
        Some(Some(code)) => format!("answered with grpc-status {code}"),
        Some(None) => "answered without grpc-status".to_owned(),
        None => format!("answered with {}", parts.status.as_u16()),
    };
    let stored = Stored { result, metadata };
    let ending = match outcome {
        Outcome::Success => Ending::Success(stored),
        Outcome::Rejected => Ending::Rejected(stored),
        Outcome::Error => Ending::Error(stored),
        Outcome::Release => Ending::TryAgain(why()),
        Outcome::InDoubt => Ending::Unknown(why()),
    };
    Read { answer: Response::from_parts(parts, body), ending, redirect }
}

/// Part of the response is missing, so there is nothing to replay. Only if the service did nothing may the request run
/// again.
fn broken_off(outcome: Outcome) -> Read {
    let why = "the response was incomplete";
    let problem =
        Problem::new(StatusCode::BAD_GATEWAY, "unavailable", "the service's response was incomplete");
    let (problem, ending) = match outcome {
        Outcome::Release => (problem, Ending::TryAgain(why.to_owned())),
        _ => (problem.indefinite(), Ending::Unknown(why.to_owned())),
    };
    Read { answer: problem.into_response(), ending, redirect: None }
}
