//! Sends the queued spans to the receiver.
//!
//! Contract: one request at a time. The address is the configured one, whatever
//! the `OTEL_*` variables say. Losses are logged at most once a minute.

use super::queue::{Counts, Queue};
use super::receiver::Receiver;
use hapax_host::env::Env;
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest,
};
use opentelemetry_proto::transform::common::tonic::ResourceAttributesWithSchema;
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::EnvResourceDetector;
use opentelemetry_sdk::trace::SpanData;
use parking_lot::Mutex;
use prost::Message as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The pause after the queue was emptied.
const EXPORT_INTERVAL: Duration = Duration::from_millis(500);
/// The least time between two log lines about losses.
const LOSS_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The most spans in one request.
const BATCH_SPANS: u64 = 512;

/// The way from the queue to the receiver.
pub(super) struct Exporter {
    url: String,
    receiver: Receiver,
    resource: ResourceAttributesWithSchema,
    scope: InstrumentationScope,
    env: Env,
    queue: Arc<Mutex<Queue>>,
    /// Locked while a request is under way. It holds the last error that is not logged yet.
    sending: tokio::sync::Mutex<Option<String>>,
}

impl Exporter {
    pub(super) fn new(url: String, node: &str, env: &Env, queue: Arc<Mutex<Queue>>) -> Self {
        let receiver = Receiver::new(url.clone(), env);
        let resource = (&resource(node)).into();
        let scope = InstrumentationScope::builder("hapax").build();
        Self {
            url,
            receiver,
            resource,
            scope,
            env: env.clone(),
            queue,
            sending: tokio::sync::Mutex::default(),
        }
    }

    /// Sends until the task is aborted.
    pub(super) async fn run(self: Arc<Self>) {
        let (mut logged, mut quiet_until) = (Counts::default(), Instant::now());
        loop {
            if !self.batch().await {
                sleep(EXPORT_INTERVAL).await;
            }
            let counts = self.queue.lock().counts;
            if Instant::now() >= quiet_until && self.log_losses(logged, counts).await {
                (logged, quiet_until) = (counts, Instant::now() + LOSS_LOG_INTERVAL);
            }
        }
    }

    /// Sends until the queue is empty.
    pub(super) async fn send_queued(&self) {
        while self.batch().await {}
    }

    /// Sends the oldest spans, after the request that is under way. Returns whether more are waiting.
    async fn batch(&self) -> bool {
        let mut last_error = self.sending.lock().await;
        let (calls, has_more) = {
            let mut queue = self.queue.lock();
            (queue.pop(BATCH_SPANS), !queue.is_empty())
        };
        if calls.is_empty() {
            return false;
        }
        let random = || self.env.random_u64();
        let spans: Vec<_> = calls.iter().flat_map(|call| call.spans(&self.scope, &random)).collect();
        let count = spans.len() as u64;
        let sent = self.send(spans).await;
        let counts = &mut self.queue.lock().counts;
        match sent {
            Ok(answer) => {
                let rejected = u64::try_from(answer.rejected_spans).unwrap_or(0).min(count);
                counts.exported += count - rejected;
                counts.unsent += rejected;
                if rejected > 0 {
                    *last_error = Some(format!("the receiver rejected spans: {:.500}", answer.error_message));
                }
            }
            Err(error) => {
                counts.unsent += count;
                counts.failures += 1;
                *last_error = Some(error);
            }
        }
        has_more
    }

    async fn send(&self, spans: Vec<SpanData>) -> Result<ExportTracePartialSuccess, String> {
        let resource_spans = group_spans_by_resource_and_scope(spans, &self.resource);
        let body = ExportTraceServiceRequest { resource_spans }.encode_to_vec();
        self.receiver.send(body).await.map_err(|error| error.to_string())
    }

    /// Logs what was lost between two readings, and returns whether anything was.
    async fn log_losses(&self, before: Counts, now: Counts) -> bool {
        let (rate, queue) = (now.over_rate - before.over_rate, now.over_queue - before.over_queue);
        let export = now.unsent - before.unsent;
        if rate + queue + export == 0 {
            return false;
        }
        let error = self.sending.lock().await.take();
        tracing::warn!(rate, queue, export, error, endpoint = self.url, "spans were dropped");
        true
    }
}

/// The attributes of the node, and those that the environment adds or replaces.
fn resource(node: &str) -> Resource {
    let resource = Resource::builder_empty()
        .with_service_name("hapax")
        .with_attribute(KeyValue::new("service.instance.id", node.to_owned()))
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_detector(Box::new(EnvResourceDetector::new()));
    let name = std::env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());
    resource.with_attributes(name.map(|name| KeyValue::new("service.name", name))).build()
}
