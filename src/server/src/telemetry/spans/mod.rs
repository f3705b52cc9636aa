//! Spans of the calls that their callers sampled, sent to an OTLP/HTTP receiver.
//!
//! Contract: answering a call only puts a small record on a bounded queue; one task makes the spans and sends them. So
//! a receiver that is slow or gone delays nothing: spans are then dropped and counted. Without an endpoint nothing is
//! made or sent.

mod call;
mod export;
mod queue;
mod receiver;
#[cfg(test)]
mod tests;

use super::metrics::{Families, Kind};
use super::moment::Moment;
use crate::config::TracingSection;
use call::is_sampled;
use export::Exporter;
use hapax_host::env::Env;
use hapax_raft::base::served::Served;
use parking_lot::Mutex;
use queue::Queue;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// How long a node that stops waits for the receiver.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The spans of one node.
pub struct Spans {
    queue: Arc<Mutex<Queue>>,
    /// The exporter and its task, if there is an endpoint.
    export: Option<(Arc<Exporter>, JoinHandle<()>)>,
}

impl Spans {
    /// Starts the exporter, if the section has an endpoint; it ends when this is dropped. Needs a runtime.
    #[must_use]
    pub fn start(section: &TracingSection, node: &str, env: &Env) -> Self {
        let queue = Arc::<Mutex<Queue>>::default();
        let export = section.url().map(|url| {
            let exporter = Arc::new(Exporter::new(url, node, env, Arc::clone(&queue)));
            (Arc::clone(&exporter), hapax_host::task::spawn(exporter.run()))
        });
        Self { queue, export }
    }

    /// Queues the sampled calls among these answers.
    pub fn take(&self, served: &[Served<'_>], now: Moment) {
        if self.export.is_none() {
            return;
        }
        let mut queue = None;
        for served in served.iter().filter(|served| is_sampled(served)) {
            queue.get_or_insert_with(|| self.queue.lock()).offer(served, now);
        }
    }

    /// Adds the counters of the export.
    pub fn scrape(&self, families: &mut Families) {
        let counts = self.queue.lock().counts;
        let help = "Spans that the receiver of traces accepted.";
        families.single(Kind::Counter, "hapax_spans_exported_total", help, counts.exported as f64);
        let dropped = [("rate", counts.over_rate), ("queue", counts.over_queue), ("export", counts.unsent)];
        families.labelled(
            Kind::Counter,
            "hapax_spans_dropped_total",
            "Spans that were dropped: above 1,000 a second (rate), with 4,096 waiting (queue), or in a request that failed (export).",
            dropped.into_iter().map(|(reason, spans)| (vec![("reason", reason.to_owned())], spans as f64)),
        );
        let help = "Requests to the receiver of traces that failed or timed out.";
        families.single(Kind::Counter, "hapax_span_export_failures_total", help, counts.failures as f64);
    }

    /// Sends what is queued, for a node that stops; gives up after 2 s.
    pub async fn flush(&self) {
        if let Some((exporter, _)) = &self.export
            && tokio::time::timeout(FLUSH_TIMEOUT, exporter.send_queued()).await.is_err()
        {
            tracing::warn!("the last spans may be lost: the receiver of traces did not answer in time");
        }
    }
}

impl Drop for Spans {
    fn drop(&mut self) {
        if let Some((_, task)) = &self.export {
            task.abort();
        }
    }
}
