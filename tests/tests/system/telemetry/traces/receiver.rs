//! An OTLP/HTTP receiver that keeps what it gets.

use anyhow::Result;
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use hapax_client::TraceParent;
use hapax_tests::until;
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use parking_lot::Mutex;
use prost::Message as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

pub(super) const WITHIN: Duration = Duration::from_secs(60);

/// What the receiver does with a request.
#[derive(Clone, Copy, Default)]
pub(super) enum Mode {
    #[default]
    Accept,
    Refuse,
    /// Once, and then it accepts.
    Busy,
    /// It takes the request, but no span of it.
    Reject,
    Stall,
}

#[derive(Default)]
pub(super) struct Inbox {
    pub(super) mode: Mode,
    /// The accepted requests.
    pub(super) requests: Vec<(HeaderMap, Bytes)>,
    pub(super) stalled: usize,
}

pub(super) struct Receiver {
    /// Without a path.
    pub(super) url: String,
    pub(super) inbox: Arc<Mutex<Inbox>>,
    server: JoinHandle<std::io::Result<()>>,
}

impl Receiver {
    pub(super) async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (url, inbox) = (format!("http://{}", listener.local_addr()?), Arc::default());
        let routes = Router::new().route("/v1/traces", post(receive)).with_state(Arc::clone(&inbox));
        Ok(Self { url, inbox, server: tokio::spawn(async move { axum::serve(listener, routes).await }) })
    }

    /// All spans so far, each with the attributes of its resource added to its own.
    pub(super) fn spans(&self) -> Vec<Span> {
        let mut spans = Vec::new();
        for (headers, sent) in &self.inbox.lock().requests {
            let mut body = Vec::new();
            if headers.contains_key("content-encoding") {
                std::io::copy(&mut flate2::read::GzDecoder::new(&sent[..]), &mut body).expect("gzip");
            } else {
                body.extend(sent);
            }
            for of_node in ExportTraceServiceRequest::decode(&body[..]).expect("OTLP").resource_spans {
                let resource = of_node.resource.unwrap_or_default();
                for mut span in of_node.scope_spans.into_iter().flat_map(|scope| scope.spans) {
                    span.attributes.extend(resource.attributes.clone());
                    spans.push(span);
                }
            }
        }
        spans
    }

    /// Waits for the span of a call that `parent` made, with this verb and reply.
    pub(super) async fn call(&self, parent: TraceParent, verb: &str, reply: &str) -> Result<Span> {
        until(&format!("the span of {verb}, {reply}, in {parent}"), WITHIN, async || {
            let calls = self.children(&parent.trace_id(), &parent.span_id());
            let is_it =
                |span: &&Span| span.name == format!("hapax.{verb}") && text(span, "hapax.reply") == reply;
            calls.iter().find(is_it).cloned().ok_or_else(|| format!("{calls:?}"))
        })
        .await
    }

    pub(super) fn children(&self, trace_id: &[u8], span_id: &[u8]) -> Vec<Span> {
        let mut spans = self.spans();
        spans.retain(|span| span.trace_id == trace_id && span.parent_span_id == span_id);
        spans
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn receive(
    State(inbox): State<Arc<Mutex<Inbox>>>,
    headers: HeaderMap,
    body: Bytes,
) -> (StatusCode, Vec<u8>) {
    let mode = inbox.lock().mode;
    let status = match mode {
        Mode::Reject => {
            let rejected =
                ExportTracePartialSuccess { rejected_spans: 1000, error_message: "too old".to_owned() };
            return (
                StatusCode::OK,
                ExportTraceServiceResponse { partial_success: Some(rejected) }.encode_to_vec(),
            );
        }
        Mode::Accept => {
            inbox.lock().requests.push((headers, body));
            StatusCode::OK
        }
        Mode::Refuse => StatusCode::INTERNAL_SERVER_ERROR,
        Mode::Busy => {
            inbox.lock().mode = Mode::Accept;
            StatusCode::SERVICE_UNAVAILABLE
        }
        Mode::Stall => {
            inbox.lock().stalled += 1;
            std::future::pending().await
        }
    };
    (status, Vec::new())
}

/// An attribute as text; empty if the span has none of this name.
pub(super) fn text(span: &Span, name: &str) -> String {
    match span.attributes.iter().find(|it| it.key == name).and_then(|it| it.value.clone()?.value) {
        Some(Value::StringValue(text)) => text,
        Some(Value::IntValue(number)) => number.to_string(),
        Some(other) => format!("{other:?}"),
        None => String::new(),
    }
}
