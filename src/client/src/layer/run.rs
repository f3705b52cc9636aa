//! One run of the inner service under its claim. It runs to completion even if the client disconnects.

use super::Settings;
use super::answer::{self, Call, Read};
use super::body::Body;
use super::inner_claims::InnerClaims;
use super::memory::Share;
use super::report::{Handled, Reporter};
use super::stream::{Stream, StreamEnd};
use crate::client::Client;
use crate::env;
use crate::execute::{Ending, Execution, Stored};
use crate::flow::called::{CalledFlows, Overruled};
use crate::flow::request::{RequestFlows, RequestKey};
use crate::http_rules::redirect::Redirect;
use crate::http_rules::request_flows::{REFUSED_AFTER_FLOW, Told};
use crate::http_rules::{Problem, grpc};
use hapax_core::caller_hash;
use http::{HeaderValue, Request, Response, StatusCode};
use std::future::Future;
use std::time::Duration;
use tokio::sync::oneshot;

/// A request that is about to run.
pub(super) struct Pending {
    pub(super) request: Request<Body>,
    /// Memory reserved for the response.
    pub(super) share: Share,
    pub(super) redirect: Redirect,
    /// The client for this request's calls.
    pub(super) client: Client,
    /// Set if the service has no effect outside its flows.
    pub(super) key_for_flows: Option<RequestKey>,
}

/// The response for the client once the claim is closed.
pub(super) struct Ran<E> {
    pub(super) answer: Result<Response<Body>, E>,
    pub(super) report: Reporter,
}

/// The ways to the client, who may have gone.
pub(super) struct Replies<E> {
    /// For a response that waits until the claim is closed.
    pub(super) whole: oneshot::Sender<Ran<E>>,
    /// For one that is sent at once, since the claim is held until it has ended.
    pub(super) streamed: oneshot::Sender<Result<Response<Body>, E>>,
}

/// Marks the claim, calls the service and reads its response. Returns how the claim ends.
pub(super) async fn run<F, E>(
    execution: Execution,
    inner: impl FnOnce(Request<Body>) -> F,
    Pending { mut request, share, redirect, client, key_for_flows }: Pending,
    settings: &Settings,
    mut report: Reporter,
    replies: Replies<E>,
) -> Ending<Stored>
where
    F: Future<Output = Result<Response<Body>, E>>,
{
    report.handled(Handled::Unavailable);
    if settings.marks()
        && let Err(error) = execution.mark_ahead().await
    {
        // The service was not called: nothing has happened, even if the mark was set.
        return Ending::TryAgain(format!("the mark was not confirmed: {error}"));
    }
    // The default in case the service panics.
    report.handled(Handled::by_ending(&settings.route.failure("")));
    let (address, is_shadow) = (execution.address().clone(), execution.is_shadow());
    request.extensions_mut().insert(execution.clone().without_checkpoints(settings.only_flows));
    let earlier_flows = CalledFlows::of(execution.last_checkpoint().filter(|_| settings.only_flows));
    let env = settings.client.env();
    let (begun, is_grpc) = (env.now(), grpc::expects_status(request.headers()));
    let inner_claims = &InnerClaims::default();
    let answering = async {
        let answer = match key_for_flows {
            None => inner(request).await?,
            Some(key) => match RequestFlows::of(key, &execution, async { inner(request).await }).await {
                (answer, None) => answer?,
                (_, Some(unended)) => return Ok(instead(unended)),
            },
        };
        // The claim must be completed while the client still waits. If the client has given up, only the record waits.
        let in_time = env::after(begun, settings.answer_within / 10 * 9);
        let until = if env.now() < in_time { in_time } else { env::after(begun, settings.give_up) };
        let call = Call { execution: &execution, inner_claims, until, is_grpc };
        let read = answer::read(answer, settings, share, call).await;
        Ok(earlier_flows.overrule(&client, read.told).await.map_or(read, instead))
    };
    let answered = env::by(env::after(begun, settings.give_up), inner_claims.watch(answering)).await;
    report.served(env.now().saturating_duration_since(begun));

    let (answer, mut ending, stream) = match answered {
        Some(Ok(Read { mut answer, ending, redirect: metadata, stream, .. })) => {
            if let Some(metadata) = metadata.filter(|_| !is_shadow) {
                redirect.store(&client, metadata).await;
            }
            if let Some(reply) = execution.shadow_of() {
                report.would(reply.name());
                if settings.warn {
                    answer.headers_mut().insert("hapax-would", HeaderValue::from_static(reply.name()));
                }
            }
            (Ok(answer), ending, stream)
        }
        Some(Err(error)) => (Err(error), settings.route.failure("the service failed"), None),
        None => (
            Ok(given_up(settings.give_up).into_response()),
            settings.route.failure("the service did not answer in time"),
            None,
        ),
    };

    let mut unsent = None;
    if let Some(stream) = stream {
        // A sender that has the head delivers no more, so from here a crash must leave doubt.
        if settings.route.retries_failures()
            && let Err(error) = execution.mark_ahead().await
        {
            drop(replies.streamed.send(Ok(not_marked().into_response())));
            return Ending::TryAgain(format!("the mark was not confirmed before the response: {error}"));
        }
        drop(replies.streamed.send(answer));
        report.first_byte();
        ending = after_stream(stream, ending, settings).await;
    } else {
        unsent = Some(answer);
    }

    // Its flows have records of their own.
    if settings.only_flows && matches!(ending, Ending::Error(_) | Ending::Unknown(_)) {
        ending = Ending::TryAgain("the service has failed".to_owned());
    }
    if let Ending::Unknown(why) = &ending
        && !is_shadow
        && settings.repeat_within.is_none()
    {
        tracing::warn!(
            tenant = &*caller_hash::hide(address.tenant()),
            operation = address.operation(),
            why,
            "a request may have had its effect: its key is in doubt until it is resolved"
        );
    }
    report.handled(Handled::by_ending(&ending));
    if let Some(answer) = unsent {
        let _client_may_have_gone = replies.whole.send(Ran { answer, report });
    }
    ending
}

/// Waits for the end of a stream whose head was judged as `ending`. That head is sent, so no sender of a webhook would retry.
async fn after_stream(stream: Stream, ending: Ending<Stored>, settings: &Settings) -> Ending<Stored> {
    match stream.end(|| env::after(settings.client.env().now(), settings.give_up)).await {
        StreamEnd::Whole => ending,
        StreamEnd::Broken => Ending::Unknown("the response broke off while it was streamed".to_owned()),
        StreamEnd::Cancelled => Ending::Unknown("the client hung up, which cancelled the stream".to_owned()),
    }
}

/// Answers in the place of the service.
fn instead(overruled: Overruled) -> Read {
    if overruled == Overruled::Ran {
        tracing::warn!("{REFUSED_AFTER_FLOW}");
    }
    let (answer, ending) = (overruled.problem().into_response(), Ending::TryAgain(overruled.reason()));
    Read { answer, ending, told: Told::TryAgain, redirect: None, stream: None }
}

fn not_marked() -> Problem {
    let title = "the service began to answer, but the cluster did not allow it to go on";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", title).indefinite().retry_after_ms(0)
}

fn given_up(after: Duration) -> Problem {
    tracing::warn!(?after, "the service did not answer");
    Problem::new(StatusCode::GATEWAY_TIMEOUT, "unavailable", "the service did not answer").indefinite()
}
