//! Which calls carry which trace.

use crate::holder::{execute, holding, verbs};
use crate::world::{Act, World};
use hapax_client::{ClaimRequest, Ending, Execute, Trace, TraceParent, address};
use hapax_core::Ask;
use std::convert::Infallible;
use std::time::Duration;

fn parent(number: u8) -> TraceParent {
    TraceParent::new([number; 16], [number; 8], 1).expect("not zero")
}

fn traces(world: &World) -> Vec<Option<TraceParent>> {
    world.calls().iter().map(|seen| seen.trace).collect()
}

fn claim() -> ClaimRequest {
    ClaimRequest::new(address("t", "o", "k").expect("valid"))
}

/// Runs work that outlasts one renewal.
async fn run(execute: Execute) {
    let work = |_| async {
        tokio::time::sleep(Duration::from_millis(1500)).await;
        Ok::<_, Infallible>(Ending::Success(1))
    };
    assert!(execute.run(work).await.expect("it ran").is_fresh());
}

#[tokio::test(start_paused = true)]
async fn renewals_and_retries_of_an_execution_carry_its_trace() {
    let mut is_first = true;
    let (world, client) = holding(move |seen| {
        (matches!(seen.request.ask, Ask::Complete(_)) && std::mem::take(&mut is_first)).then_some(Act::HangUp)
    })
    .await;
    run(execute(&client.with_trace(parent(1)))).await;
    assert_eq!(verbs(&world), ["claim", "renew", "complete", "complete"]);
    assert_eq!(traces(&world), [Some(parent(1)); 4]);

    client.claim(claim()).await.expect("granted");
    assert_eq!(traces(&world)[4], None, "the client itself has no trace");
}

#[tokio::test(start_paused = true)]
async fn the_text_of_a_claim_comes_first_if_it_is_a_traceparent() {
    for (text, expected) in [(parent(2).to_string(), parent(2)), ("request 17".to_owned(), parent(1))] {
        let (world, client) = holding(|_| None).await;
        run(execute(&client.with_trace(parent(1))).trace(Trace::new(text).expect("short"))).await;
        assert_eq!(traces(&world), [Some(expected); 3]);
    }
}

#[cfg(feature = "otel")]
#[tokio::test(start_paused = true)]
async fn calls_belong_to_the_current_span_unless_the_client_has_a_trace() {
    use opentelemetry::Context;
    use opentelemetry::context::FutureExt as _;
    use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt as _, TraceFlags, TraceId, TraceState};

    let (trace, span) = (TraceId::from_bytes([3; 16]), SpanId::from_bytes([3; 8]));
    let ids = SpanContext::new(trace, span, TraceFlags::SAMPLED, false, TraceState::NONE);
    let (world, client) = holding(|_| None).await;
    let calls = async {
        run(execute(&client)).await;
        let inner = client.clone();
        let nested = |_| async move { inner.claim(claim()).await.map(|_| Ending::Success(1)) };
        execute(&client).run(nested).await.expect("it ran");
        client.with_trace(parent(1)).claim(claim()).await.expect("granted");
        client.with_trace(None).claim(claim()).await.expect("granted");
    };
    calls.with_context(Context::new().with_remote_span_context(ids)).await;
    client.claim(claim()).await.expect("granted");
    assert_eq!(traces(&world)[..6], [Some(parent(3)); 6]);
    assert_eq!(traces(&world)[6..], [Some(parent(1)), None, None]);
}
