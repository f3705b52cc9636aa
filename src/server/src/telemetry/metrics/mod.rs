//! A node's metrics, in the Prometheus text format.
//!
//! Contract: counters are updated on the hot path without a lock or an allocation; gauges are read on request. Labels
//! have few values: verbs, replies, error codes, events, shards, currencies (at most 32, the rest is `other`). Tenants and
//! operations are labels only in [`super::traffic`] and for alarms, and keys never. Every value called prevented is an
//! estimate.

mod events;
mod family_builder;
mod gauges;
mod operations;
pub mod regions;
mod runtime;
mod splits;
#[cfg(test)]
mod tests;

pub use events::Events;
pub use family_builder::{Families, Kind};
pub use gauges::{of_disk, of_node};
pub use operations::Operations;

use crate::telemetry::anomaly::{Counts, Finding, Signal};
use hapax_core::ErrorCode;
use hapax_raft::base::observe::Anomaly;
use prometheus::core::Collector;
use prometheus::{
    Encoder as _, Gauge, GaugeVec, IntCounter, IntCounterVec, IntGaugeVec, Opts, Registry, TextEncoder,
};

/// Registers a metric, and returns it for updates.
pub(crate) fn register<M: Collector + Clone + 'static>(
    registry: &Registry,
    metric: M,
) -> prometheus::Result<M> {
    registry.register(Box::new(metric.clone()))?;
    Ok(metric)
}

/// Creates and registers a counter with labels.
pub(crate) fn counter_vec(
    registry: &Registry,
    name: &str,
    help: &str,
    labels: &[&str],
) -> prometheus::Result<IntCounterVec> {
    register(registry, IntCounterVec::new(Opts::new(name, help), labels)?)
}

/// The metrics of a node.
pub struct Metrics {
    registry: Registry,
    /// Operations by verb and reply.
    pub operations: Operations,
    /// Protocol events and prevented runs.
    pub events: Events,
    anomalies: IntCounterVec,
    proposed_entries: IntCounter,
    proposed_commands: IntCounter,
    connections: IntGaugeVec,
    closed: IntCounterVec,
    score: GaugeVec,
    unusual: GaugeVec,
}

impl Metrics {
    /// Creates the metrics of a node of this version, all at zero.
    ///
    /// # Errors
    /// If two metrics had the same name. The names are fixed, and tests ensure that this never happens.
    pub fn new(version: &str) -> Result<Self, prometheus::Error> {
        let registry = Registry::new();
        let counter = |name: &str, help: &str| register(&registry, IntCounter::new(name, help)?);
        let gauge_vec = |name: &str, help: &str, labels: &[&str]| {
            register(&registry, GaugeVec::new(Opts::new(name, help), labels)?)
        };
        gauge_vec(
            "hapax_build_info",
            "Is always 1; the label has the version of the program.",
            &["version"],
        )?
        .with_label_values(&[version])
        .set(1.0);
        register(&registry, Gauge::new("hapax_up", "Is 1 while the process runs.")?)?.set(1.0);
        // It leaves out what it may not read in /proc.
        #[cfg(target_os = "linux")]
        registry.register(Box::new(prometheus::process_collector::ProcessCollector::for_self()))?;
        let connections = Opts::new(
            "hapax_connections",
            "Shows the open connections by kind: client (the client port), api (the HTTP API) or http \
             (metrics and health).",
        );
        let connections = register(&registry, IntGaugeVec::new(connections, &["kind"])?)?;
        let anomalies = counter_vec(
            &registry,
            "hapax_node_anomalies_total",
            "Counts events on this node that should not happen, such as damaged records, by kind.",
            &["what"],
        )?;
        let closed = counter_vec(
            &registry,
            "hapax_connections_closed_total",
            "Counts the client connections that the node closed, by error code.",
            &["code"],
        )?;
        // Create all series at zero: an alert would miss an increase from a missing series.
        for what in Anomaly::ALL {
            anomalies.with_label_values(&[what.name()]);
        }
        for code in ErrorCode::ALL {
            closed.with_label_values(&[code.name()]);
        }
        let score = gauge_vec(
            "hapax_anomaly_score",
            "Shows how far the share of a signal (mismatch, takeover or fenced) in the last bucket is \
             above its moving average, in standard deviations.",
            &["signal"],
        )?;
        let unusual = gauge_vec(
            "hapax_anomaly_active",
            "Is 1 while the score of a signal is above anomaly.threshold.",
            &["signal"],
        )?;
        for signal in Signal::ALL {
            score.with_label_values(&[signal.name()]);
            unusual.with_label_values(&[signal.name()]);
        }
        Ok(Self {
            operations: Operations::new(&registry)?,
            events: Events::new(&registry)?,
            anomalies,
            proposed_entries: counter(
                "hapax_proposed_entries_total",
                "Counts the log entries that this node proposed as a leader.",
            )?,
            proposed_commands: counter(
                "hapax_proposed_commands_total",
                "Counts the commands in the log entries that this node proposed.",
            )?,
            connections,
            closed,
            score,
            unusual,
            registry,
        })
    }

    /// Counts a proposed log entry with this number of commands.
    pub fn proposed(&self, commands: usize) {
        self.proposed_entries.inc();
        self.proposed_commands.inc_by(commands as u64);
    }

    /// Counts an event that should never happen, by its stable name.
    pub fn anomaly(&self, what: &'static str) {
        self.anomalies.with_label_values(&[what]).inc();
    }

    /// The gauge of open connections of a kind: `client`, `http`.
    #[must_use]
    pub fn connections(&self, kind: &'static str) -> prometheus::IntGauge {
        self.connections.with_label_values(&[kind])
    }

    /// Counts a client connection that the node closed with this error code.
    pub fn closed(&self, code: &'static str) {
        self.closed.with_label_values(&[code]).inc();
    }

    /// The totals for anomaly detection.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.events.counts(self.operations.total())
    }

    /// Updates the results of anomaly detection.
    pub fn found(&self, findings: &[Finding]) {
        for finding in findings {
            let label = [finding.signal.name()];
            self.score.with_label_values(&label).set(finding.score);
            self.unusual.with_label_values(&label).set(f64::from(u8::from(finding.active)));
        }
    }

    /// Renders everything as text; `levels` are gauges read for this request.
    ///
    /// # Errors
    /// If a family is empty or inconsistent; never with those built by [`Families`].
    pub fn render(&self, levels: Families) -> Result<String, prometheus::Error> {
        render(&self.registry, levels)
    }
}

/// Renders a registry and `levels` as text.
pub(crate) fn render(registry: &Registry, levels: Families) -> Result<String, prometheus::Error> {
    let mut families = registry.gather();
    families.extend(levels.into_families());
    let mut text = Vec::new();
    TextEncoder::new().encode(&families, &mut text)?;
    String::from_utf8(text).map_err(|error| prometheus::Error::Msg(error.to_string()))
}
