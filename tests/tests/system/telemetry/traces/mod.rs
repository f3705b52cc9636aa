//! Traces: what a receiver gets for calls that come by each way, and what a bad receiver does to a node.

mod receiver;

use crate::gateway_backends::exchange;
use anyhow::{Context as _, Result, ensure};
use axum::Router;
use axum::http::HeaderMap;
use hapax_client::request::GetAsk;
use hapax_client::{
    Address, Ask, ClaimRequest, Client, Ending, Executed, Execution, HoldError, Trace, TraceParent, address,
    fingerprint,
};
use hapax_tests::http::metric;
use hapax_tests::ports::Ports;
use hapax_tests::{Gateway, Spec, TestCluster, program, until};
use opentelemetry::context::FutureExt as _;
use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt as _, TraceFlags, TraceId, TraceState};
use opentelemetry_proto::tonic::trace::v1::Span;
use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use receiver::{Mode, Receiver, WITHIN, text};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::net::TcpListener;

const SHARDS: u32 = 3;
/// The start of every key, and every result.
const SECRET: &str = "top-secret";

/// A sampled span in a trace of its own.
fn parent(number: u8) -> TraceParent {
    TraceParent::new([number; 16], [!number; 8], 1).expect("not zero")
}

fn charge(key: &str) -> Result<Address> {
    Ok(address("acme", "payments.charge", format!("{SECRET}-{key}"))?)
}

fn get(key: &str) -> Result<GetAsk> {
    Ok(GetAsk { address: charge(key)?, fingerprint: None, wait_ms: 0, stale: false })
}

async fn execute(client: &Client, key: &str) -> Result<Executed<String>> {
    let work = |run: Execution| async move { run.mark().await.map(|()| Ending::Success(SECRET.to_owned())) };
    let execute = client.execute(charge(key)?, fingerprint::bytes(b"12.34")).manual_mark();
    Ok(execute.run::<_, HoldError, _, _>(work).await?)
}

/// Sends a request with these `traceparent` headers, and returns the answer if it has this status.
async fn send(at: &str, line: &str, parents: &[String], body: &str, status: u16) -> Result<String> {
    let parents: String = parents.iter().map(|parent| format!("traceparent: {parent}\r\n")).collect();
    let request = format!(
        "{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/json\r\n\
         tracestate: ot=th:8, shop=1\r\nauthorization: Bearer 1\r\nidempotency-key: {SECRET}\r\n{parents}content-length: {}\r\n\r\n{body}",
        body.len()
    );
    let answer = exchange(at, &request).await?;
    ensure!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {answer}");
    Ok(answer)
}

fn links_to(span: &Span, first: TraceParent) -> bool {
    matches!(&span.links[..], [link] if link.trace_id == first.trace_id() && link.span_id == first.span_id())
}

/// The names of a call's children, which must fill it.
fn stages(receiver: &Receiver, call: &Span) -> Result<Vec<String>> {
    let (children, mut until) = (receiver.children(&call.trace_id, &call.span_id), call.start_time_unix_nano);
    for child in &children {
        ensure!(child.start_time_unix_nano == until && child.end_time_unix_nano > until, "{children:?}");
        until = child.end_time_unix_nano;
    }
    ensure!(until == call.end_time_unix_nano, "{call:?}: {children:?}");
    Ok(children.into_iter().map(|child| child.name).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receiver_gets_the_sampled_calls_of_every_way_in_and_no_key() -> Result<()> {
    let receiver = Receiver::start().await?;
    let spec = Spec::nodes(3).shards(SHARDS).extra(&format!("[tracing]\nendpoint = \"{}\"", receiver.url));
    let cluster = TestCluster::start(program!(), spec).await?;
    let client = cluster.client().await?.within(WITHIN);
    tokio::try_join!(
        a_run_and_its_replay(&receiver, &client),
        the_current_span(&receiver, &client),
        a_held_claim_and_an_error(&receiver, &client),
        the_http_api(&receiver, &cluster),
        the_gateway(&receiver, &cluster),
    )?;
    for (_, body) in &receiver.inbox.lock().requests {
        ensure!(!String::from_utf8_lossy(body).contains(SECRET), "a key or a result was sent");
    }
    let spans = receiver.spans();
    ensure!(spans.iter().map(|span| &span.span_id).collect::<BTreeSet<_>>().len() == spans.len());
    cluster.finish()
}

async fn a_run_and_its_replay(receiver: &Receiver, client: &Client) -> Result<()> {
    let (first, retry) = (parent(1), parent(2));
    let unsampled = TraceParent::new([3; 16], [3; 8], 0).context("not zero")?;
    ensure!(execute(&client.with_trace(first), "run").await?.is_fresh());
    ensure!(!execute(&client.with_trace(unsampled), "run").await?.is_fresh());
    let Executed::Replayed(replay) = execute(&client.with_trace(retry), "run").await? else {
        anyhow::bail!("it was not replayed");
    };
    ensure!(replay.first_trace == Some(Trace::new(first.to_string())?), "{replay:?}");

    let claim = receiver.call(first, "claim", "granted").await?;
    let shard = charge("run")?.shard(SHARDS).to_string();
    for (name, expected) in [
        ("hapax.tenant", "acme"),
        ("hapax.operation", "payments.charge"),
        ("hapax.shard", shard.as_str()),
        ("hapax.attempt", "1"),
        ("service.name", "hapax"),
    ] {
        ensure!(text(&claim, name) == expected, "{name}: {claim:?}");
    }
    ensure!(claim.kind() == SpanKind::Server && claim.links.is_empty(), "{claim:?}");
    let written = stages(receiver, &claim)?;
    ensure!(
        ["hapax.replicate", "hapax.apply"].iter().all(|it| written.contains(&(*it).into())),
        "{written:?}"
    );
    receiver.call(first, "renew", "renewed").await?;
    receiver.call(first, "complete", "completed").await?;

    let replayed = receiver.call(retry, "claim", "replayed").await?;
    ensure!(links_to(&replayed, first), "{replayed:?}");
    ensure!(!stages(receiver, &replayed)?.is_empty());
    // A node sends in order, and the unsampled call came before the last one.
    ensure!(receiver.spans().iter().all(|span| span.trace_id != unsampled.trace_id()));
    Ok(())
}

async fn the_current_span(receiver: &Receiver, client: &Client) -> Result<()> {
    let current = parent(4);
    let (trace, span) = (TraceId::from_bytes(current.trace_id()), SpanId::from_bytes(current.span_id()));
    let ids = SpanContext::new(trace, span, TraceFlags::SAMPLED, false, TraceState::NONE);
    execute(client, "otel").with_context(opentelemetry::Context::new().with_remote_span_context(ids)).await?;
    for (verb, reply) in [("claim", "granted"), ("renew", "renewed"), ("complete", "completed")] {
        receiver.call(current, verb, reply).await?;
    }
    Ok(())
}

async fn a_held_claim_and_an_error(receiver: &Receiver, client: &Client) -> Result<()> {
    let (waiting, refused) = (parent(5), parent(6));
    let claim = ClaimRequest::new(charge("held")?).manual_mark().fingerprint(fingerprint::bytes(b"1"));
    client.claim(claim.clone()).await?;
    // On a busy machine, a wait may be over before the claim is first looked at.
    let mut wait = Duration::from_millis(300);
    until("a claim that was held", WITHIN, async || {
        let claim = claim.clone().wait(wait).trace(Trace::new(waiting.to_string()).expect("short"));
        client.claim(claim).await.map_err(|error| error.to_string())?;
        wait += Duration::from_millis(100);
        let is_held = |span: &Span| span.trace_id == waiting.trace_id() && span.name == "hapax.held";
        if receiver.spans().iter().any(is_held) { Ok(()) } else { Err("no such span".to_owned()) }
    })
    .await?;

    let without_fingerprint =
        client.with_trace(refused).claim(ClaimRequest::new(charge("refused")?).manual_mark()).await;
    ensure!(without_fingerprint.is_err(), "{without_fingerprint:?}");
    let span = receiver.call(refused, "claim", "error").await?;
    ensure!(span.status.as_ref().is_some_and(|status| status.code() == StatusCode::Error), "{span:?}");
    ensure!(text(&span, "error.type") == "invalid", "{span:?}");
    Ok(())
}

async fn the_http_api(receiver: &Receiver, cluster: &TestCluster) -> Result<()> {
    let call =
        |key: &str| json!({"operation": "payments.charge", "key": format!("{SECRET}-{key}"), "request": 1});
    let header = |number| [parent(number).to_string()];
    // At most one of the nodes leads the key's shard: the others forward.
    let mut forwarded = 0;
    for (i, number) in [(0, 10), (1, 11), (2, 12)] {
        send(&cluster.api_addr(i), "POST /v1/get", &header(number), &call("http").to_string(), 200).await?;
    }
    for (i, number) in [(0, 10), (1, 11), (2, 12)] {
        let span = receiver.call(parent(number), "get", "state").await?;
        ensure!(span.trace_state == "ot=th:8,shop=1", "{span:?}");
        let node = text(&span, "service.instance.id");
        ensure!(node.starts_with("node-"), "{node}");
        forwarded += usize::from(node != hapax_tests::spec::name(i));
    }
    ensure!(forwarded > 0, "no call was forwarded");

    let at = &cluster.api_addr(0);
    let mut calls = [call("batch"), call("batch")];
    (calls[0]["verb"], calls[1]["verb"]) = (json!("claim"), json!("get"));
    let batch = send(at, "POST /v1/batch", &header(13), &json!({"calls": calls}).to_string(), 200).await?;
    ensure!(batch.contains(&format!("\"first_trace\":\"{}\"", parent(13))), "{batch}");
    send(at, "GET /v1/records", &header(14), "", 200).await?;
    receiver.call(parent(13), "claim", "granted").await?;
    receiver.call(parent(13), "get", "state").await?;
    receiver.call(parent(14), "list", "page").await?;

    let [valid] = header(15);
    let ignored = [vec![valid.clone(), valid.clone()], vec![format!("{valid}-more")], vec!["é".to_owned()]];
    for (i, parents) in ignored.iter().enumerate() {
        let body = call(&format!("ignored-{i}")).to_string();
        send(at, "POST /v1/claim", parents, &body, 201).await?;
        let state = send(at, "POST /v1/get", &[], &body, 200).await?;
        ensure!(state.contains("\"first_trace\":null"), "{state}");
    }
    Ok(())
}

async fn the_gateway(receiver: &Receiver, cluster: &TestCluster) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let config = format!(
        "backend = \"http://{}\"\ncluster = \"{}\"\ncaller = [\"authorization\"]\n\
         [[route]]\nmatch = \"POST /charges\"\n",
        listener.local_addr()?,
        cluster.seeds()
    );
    let echo = Router::new().fallback(async |headers: HeaderMap| format!("{:?}", headers.get("traceparent")));
    let backend = tokio::spawn(async move { axum::serve(listener, echo).await });
    let ports = Ports::take()?;
    let [listen, metrics] = [0, 1].map(|offset| format!("127.0.0.1:{}", ports.base() + offset));
    let gateway =
        Gateway::start(cluster.program(), &cluster.path("gateway"), listen, metrics, &config).await?;

    let (first, retry) = (parent(20), parent(21));
    for parent in [first, retry] {
        // The gateway gives a call to the cluster 2 s, which a busy machine may exceed.
        let answer = until("an answer of the backend", WITHIN, async || {
            let sent = send(gateway.at(), "POST /charges", &[parent.to_string()], "{}", 200).await;
            sent.map_err(|error| error.to_string())
        })
        .await?;
        ensure!(answer.contains(&first.to_string()), "the backend got the header of the first: {answer}");
    }
    for (verb, reply) in [("claim", "granted"), ("complete", "completed")] {
        receiver.call(first, verb, reply).await?;
    }
    ensure!(links_to(&receiver.call(retry, "claim", "replayed").await?, first));
    backend.abort();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_receiver_loses_spans_which_are_counted_and_delays_no_call() -> Result<()> {
    let receiver = Receiver::start().await?;
    let spec = Spec::nodes(1)
        .shards(1)
        .extra(&format!("[tracing]\nendpoint = \"{}/v1/traces\"", receiver.url))
        .environment("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", &format!("{}/not-this", receiver.url))
        .environment("OTEL_EXPORTER_OTLP_HEADERS", "x-api-key=1234")
        .environment("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip")
        .environment("OTEL_SERVICE_NAME", "keys")
        .environment("OTEL_RESOURCE_ATTRIBUTES", "deployment.environment.name=test");
    let cluster = TestCluster::start(program!(), spec).await?;
    let client = cluster.client().await?.within(WITHIN);
    let is_above_0 = async |name: &str, labels: &[&str]| {
        let metrics = cluster.metrics(0).await.map_err(|error| error.to_string())?;
        if metric(&metrics, name, labels) > 0.0 { Ok(()) } else { Err("0".to_owned()) }
    };
    let metrics = cluster.metrics(0).await?;
    for name in
        ["spans_exported_total", "spans_dropped_total{reason=\"queue\"}", "span_export_failures_total"]
    {
        ensure!(metrics.contains(&format!("\nhapax_{name} 0\n")), "{name} is not shown from 0");
    }

    receiver.inbox.lock().mode = Mode::Refuse;
    client.with_trace(parent(1)).get(get("refused")?).await?;
    until("a failure", WITHIN, async || is_above_0("hapax_span_export_failures_total", &[]).await).await?;
    is_above_0("hapax_spans_dropped_total", &["export"]).await.map_err(anyhow::Error::msg)?;
    let logged = || cluster.log(0).matches("spans were dropped").count();
    until("a log line", WITHIN, async || if logged() > 0 { Ok(()) } else { Err(cluster.log(0)) }).await?;

    receiver.inbox.lock().mode = Mode::Busy;
    client.with_trace(parent(2)).get(get("accepted")?).await?;
    let span = receiver.call(parent(2), "get", "state").await?;
    ensure!(text(&span, "deployment.environment.name") == "test", "{span:?}");
    ensure!(text(&span, "service.name") == "keys", "{span:?}");
    ensure!(receiver.inbox.lock().requests.iter().all(|(headers, _)| headers["content-encoding"] == "gzip"));
    ensure!(receiver.inbox.lock().requests.iter().all(|(headers, _)| headers["x-api-key"] == "1234"));
    until("a success", WITHIN, async || is_above_0("hapax_spans_exported_total", &[]).await).await?;

    client.with_trace(parent(3)).get(get("last")?).await?;
    ensure!(cluster.stop(0).await?.success());
    receiver.call(parent(3), "get", "state").await.context("a node sends its spans before it stops")?;

    receiver.inbox.lock().mode = Mode::Stall;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    let flood = client.with_trace(parent(4));
    let gets: Vec<Ask> = (0..1000).map(|i| get(&i.to_string()).map(Ask::Get)).collect::<Result<_>>()?;
    until("spans above a limit, behind a request that stalls", WITHIN, async || {
        let answers = flood.batch(gets.clone()).await.expect("not too many");
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
        let has_stalled = receiver.inbox.lock().stalled > 0;
        let over = is_above_0("hapax_spans_dropped_total", &["rate"]).await;
        let over = over.or(is_above_0("hapax_spans_dropped_total", &["queue"]).await);
        if has_stalled { over } else { Err("no request yet".to_owned()) }
    })
    .await?;
    ensure!(cluster.stop(0).await?.success(), "a receiver that stalls does not keep a node from stopping");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_spans_count_as_dropped_and_a_closed_connection_is_tried_again() -> Result<()> {
    let (receiver, door) = (Receiver::start().await?, TcpListener::bind("127.0.0.1:0").await?);
    receiver.inbox.lock().mode = Mode::Reject;
    let spec =
        Spec::nodes(1).extra(&format!("[tracing]\nendpoint = \"http://{}/v1/traces\"", door.local_addr()?));
    let cluster = TestCluster::start(program!(), spec).await?;
    cluster.client().await?.with_trace(parent(1)).get(get("rejected")?).await?;

    let pass_the_second = async {
        drop(door.accept().await?);
        let mut to = tokio::net::TcpStream::connect(receiver.url.trim_start_matches("http://")).await?;
        tokio::io::copy_bidirectional(&mut door.accept().await?.0, &mut to).await?;
        std::future::pending().await
    };
    let logged = until("the receiver's message", WITHIN, async || {
        Some(cluster.log(0)).filter(|log| !log.contains("rejected spans: too old")).map_or(Ok(()), Err)
    });
    tokio::select! { ended = logged => ended?, failed = pass_the_second => return failed }

    let metrics = cluster.metrics(0).await?;
    ensure!(metric(&metrics, "hapax_spans_exported_total", &[]) < 1.0);
    ensure!(metric(&metrics, "hapax_spans_dropped_total", &["export"]) > 0.0);
    cluster.finish()
}
