//! The gateway's metrics and health.

use crate::ingress::monitor::{Figures, Health};
use crate::telemetry::metrics::{Families, Kind, counter_vec, register, render};
use hapax_client::Client;
use hapax_client::http_rules::Place;
use hapax_client::layer::{Handled, KeyPresence, Report};
use prometheus::{
    Histogram, HistogramOpts, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Upper bounds for the latency added by the gateway, s.
const ADDED_S: [f64; 13] =
    [0.0005, 0.001, 0.0015, 0.002, 0.003, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1.0, 5.0];

/// The replies that `enforce` may give a gateway instead of a grant.
const WOULD_REFUSE: [&str; 5] = ["in_flight", "mismatch", "in_doubt", "replayed", "spent"];

/// The metrics of a gateway.
pub(super) struct GatewayMetrics {
    registry: Registry,
    requests: IntCounterVec,
    keys: IntCounterVec,
    would_refuse: IntCounterVec,
    unseen: IntCounterVec,
    fallbacks: IntCounter,
    added: Histogram,
    connections: IntGaugeVec,
}

impl GatewayMetrics {
    pub(super) fn new() -> Result<Self, prometheus::Error> {
        let registry = Registry::new();
        let requests = counter_vec(
            &registry,
            "hapax_gateway_requests_total",
            "Counts the requests by how the gateway handled them.",
            &["outcome"],
        )?;
        let keys = counter_vec(
            &registry,
            "hapax_gateway_keys_total",
            "Counts the requests to the routes of an operation by their key: present, missing or invalid.",
            &["operation", "key"],
        )?;
        let would_refuse = counter_vec(
            &registry,
            "hapax_gateway_would_refuse_total",
            "Counts the requests that ran under the mode observe but would have been refused under \
             enforce, by reply.",
            &["reply"],
        )?;
        let unseen = counter_vec(
            &registry,
            "hapax_gateway_unseen_places_total",
            "Counts the requests whose route has an option with a member or header that no request has had yet, \
             such as a misspelt one.",
            &["operation", "option"],
        )?;
        let fallbacks = IntCounter::new(
            "hapax_gateway_fingerprint_fallbacks_total",
            "Counts the requests whose whole body was compared although their route sets the field only \
             or ignore.",
        );
        let fallbacks = register(&registry, fallbacks?)?;
        let added = HistogramOpts::new(
            "hapax_gateway_added_seconds",
            "Measures the latency that the gateway adds to that of the backend, in seconds.",
        );
        let added = register(&registry, Histogram::with_opts(added.buckets(ADDED_S.to_vec()))?)?;
        let connections = Opts::new(
            "hapax_gateway_connections",
            "Shows the open connections by kind: client (requests) or http (metrics and health).",
        );
        let connections = register(&registry, IntGaugeVec::new(connections, &["kind"])?)?;
        // Create all series at zero: an increase from a missing series would not be detected.
        for outcome in Handled::ALL.map(Handled::name).into_iter().chain(["passed", "malformed"]) {
            requests.with_label_values(&[outcome]);
        }
        for reply in WOULD_REFUSE {
            would_refuse.with_label_values(&[reply]);
        }
        Ok(Self { registry, requests, keys, would_refuse, unseen, fallbacks, added, connections })
    }

    /// Counts a request. Those that reach no layer may also be `passed` or `malformed`.
    pub(super) fn request(&self, outcome: &'static str) {
        self.requests.with_label_values(&[outcome]).inc();
    }

    /// Returns what counts the requests that a layer handles for an operation of the configuration.
    pub(super) fn watcher(self: &Arc<Self>, operation: &str) -> impl Fn(&Report) + Send + Sync + use<> {
        let counter = |key: &KeyPresence| self.keys.with_label_values(&[operation, key.name()]);
        let (metrics, keys) = (Arc::clone(self), KeyPresence::ALL.iter().map(counter).collect::<Vec<_>>());
        for option in Place::OPTIONS {
            self.unseen.with_label_values(&[operation, option]);
        }

        let operation = operation.to_owned();
        move |report: &Report| {
            if let Some(option) = report.unseen {
                metrics.unseen.with_label_values(&[&operation, option]).inc();
            }
            if let Some(key) = report.key {
                keys[key as usize].inc();
            }
            metrics.report(report);
        }
    }

    fn report(&self, report: &Report) {
        self.request(report.handled.name());
        if let Some(added) = report.added {
            self.added.observe(added.as_secs_f64());
        }
        if report.fallback.is_some() {
            self.fallbacks.inc();
        }
        if let Some(reply) = report.would {
            self.would_refuse.with_label_values(&[reply]).inc();
        }
    }
}

impl Figures for GatewayMetrics {
    fn connections(&self, kind: &'static str) -> IntGauge {
        self.connections.with_label_values(&[kind])
    }

    fn render(&self, levels: Families) -> Result<String, prometheus::Error> {
        render(&self.registry, levels)
    }
}

/// The health of the gateway, including whether the cluster answers.
pub(super) struct GatewayHealth {
    pub(super) client: Client,
    pub(super) is_stopping: AtomicBool,
    pub(super) is_cluster_away: AtomicBool,
}

impl Health for GatewayHealth {
    fn not_ready(&self) -> Vec<String> {
        let stopping = self.is_stopping.load(Ordering::Relaxed);
        stopping.then(|| "the gateway is stopping".to_owned()).into_iter().collect()
    }

    /// An unavailable cluster is no reason to redirect requests: other gateways have the same problem, and unprotected
    /// requests are still forwarded.
    fn notes(&self) -> Vec<String> {
        let away = self.is_cluster_away.load(Ordering::Relaxed);
        away.then(|| "the cluster does not answer".to_owned()).into_iter().collect()
    }

    fn levels(&self) -> Families {
        let mut levels = Families::new();
        let running = u32::try_from(self.client.executions().len()).unwrap_or(u32::MAX);
        let away = self.is_cluster_away.load(Ordering::Relaxed);
        levels.single(
            Kind::Gauge,
            "hapax_gateway_running",
            "Shows how many protected requests are in progress.",
            running.into(),
        );
        levels.single(
            Kind::Gauge,
            "hapax_gateway_cluster_up",
            "Is 1 while the cluster answers.",
            f64::from(u8::from(!away)),
        );
        levels
    }
}
