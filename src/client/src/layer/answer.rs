//! Splits the inner service's response: what the client gets, and how the claim ends.

use super::Settings;
use super::body::{AnswerBody, Body, read_answer};
use super::inner_claims::InnerClaims;
use super::memory::Share;
use super::stream::Stream;
use crate::env::Instant;
use crate::execute::{Ending, Execution, Stored};
use crate::http_rules::problem::Document;
use crate::http_rules::request_flows::Told;
use crate::http_rules::route::{Answered, Judged};
use crate::http_rules::{Outcome, Problem, Route, is_event_stream, outcome};
use bytes::Bytes;
use hapax_core::Metadata;
use http::{Response, StatusCode};

/// What is known about the call that a response answers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call<'a> {
    pub(super) execution: &'a Execution,
    pub(super) inner_claims: &'a InnerClaims,
    /// A response still incomplete at this time is a stream, and its client must not wait for its end.
    pub(super) until: Instant,
    /// Whether the request was gRPC-Web.
    pub(super) is_grpc: bool,
}

/// A response that was read.
pub(super) struct Read {
    pub(super) answer: Response<Body>,
    pub(super) ending: Ending<Stored>,
    pub(super) told: Told,
    /// The redirect to store before the key is released.
    pub(super) redirect: Option<Metadata>,
    /// The rest of a response whose `ending` holds only if it ends well.
    pub(super) stream: Option<Stream>,
}

/// Reads a response as far as it will be stored. `share` has room for a whole response.
pub(super) async fn read(answer: Response<Body>, settings: &Settings, share: Share, call: Call<'_>) -> Read {
    let (mut parts, body) = answer.into_parts();
    let stated = outcome::take_stated(&mut parts.headers);
    let has_begun = || call.execution.has_begun() || call.inner_claims.are_any();
    let judge = |whole: Option<(&Bytes, Option<&_>)>| {
        settings.route.judge(&Answered {
            status: parts.status,
            headers: &parts.headers,
            stated,
            has_begun: has_begun(),
            is_repeat: outcome::is_repeat(call.execution.granted(), settings.only_flows),
            whole,
            is_grpc: call.is_grpc,
        })
    };

    let is_events = is_event_stream(&parts.headers);
    let read = match is_events {
        true => Ok(AnswerBody::Long(Bytes::new(), body)),
        false => read_answer(body, call.until).await,
    };
    let is_long = matches!(read, Ok(AnswerBody::Long(..)));
    let (judged, mut body) = match read {
        Ok(AnswerBody::Whole(bytes, trailers)) => {
            let bytes = share.bind(bytes);
            (judge(Some((&bytes, trailers.as_ref()))), Body::whole(bytes, trailers))
        }
        Ok(AnswerBody::Long(read, rest)) => (judge(None), Body::resumed(share.bind(read), rest)),
        Err(error) => {
            tracing::warn!(%error, "the service's response was incomplete");
            return broken_off(judge(None).outcome, &settings.route);
        }
    };

    let told = Told::of(&judged, has_begun());
    let Judged { ending, redirect, .. } = judged;

    // A success is recorded only when the work is over.
    let is_completion = !matches!(ending, Ending::TryAgain(_) | Ending::Unknown(_));
    let mut stream = None;
    if is_completion && is_long {
        let watched = Stream::watch(body, is_events);
        stream = Some(watched.0);
        body = watched.1;
    }
    // The first client gets what its retries get, also if the service made it of a problem.
    if is_completion {
        parts.extensions.remove::<Document>();
    }
    Read { answer: Response::from_parts(parts, body), ending, told, redirect, stream }
}

/// Part of the response is missing, so there is nothing to replay. Only if the service did nothing may the request run
/// again.
fn broken_off(outcome: Outcome, route: &Route) -> Read {
    let why = "the response was incomplete";
    let problem =
        Problem::new(StatusCode::BAD_GATEWAY, "unavailable", "the service's response was incomplete");
    let (problem, ending) = match outcome {
        Outcome::Release => (problem, Ending::TryAgain(why.to_owned())),
        _ => (problem.indefinite(), route.failure(why)),
    };
    Read { answer: problem.into_response(), ending, told: Told::TryAgain, redirect: None, stream: None }
}
