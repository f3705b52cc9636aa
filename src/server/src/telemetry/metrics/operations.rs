//! Operations by verb and reply, and their latency.
//!
//! The counters of all verbs and replies are created in advance: updating one takes an index and an atomic operation.

use super::{counter_vec, register};
use crate::telemetry::meaning::is_transfer;
use hapax_core::{ErrorCode, Refusal, Reply};
use prometheus::{Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, Registry};

/// The verbs, by their stable names.
const VERBS: [&str; 11] =
    ["claim", "renew", "complete", "release", "resolve", "forget", "get", "list", "import", "export", "step"];

/// Upper bounds of the latency buckets, s: from an answer out of memory to the longest wait.
const LATENCY_BUCKETS: [f64; 18] = [
    0.0001, 0.000_25, 0.0005, 0.001, 0.002, 0.003, 0.005, 0.0075, 0.01, 0.02, 0.035, 0.05, 0.1, 0.25, 0.5,
    1.0, 5.0, 60.0,
];

/// The metrics of one verb.
struct Verb {
    replies: Vec<(&'static str, IntCounter)>,
    errors: IntCounter,
    latency: Histogram,
}

/// Operations by verb and reply.
pub struct Operations {
    verbs: Vec<Verb>,
    errors: Vec<[IntCounter; 2]>,
    other: IntCounterVec,
}

impl Operations {
    pub(super) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let operations = counter_vec(
            registry,
            "hapax_operations_total",
            "Counts the calls that this node answered, by verb and reply.",
            &["verb", "reply"],
        )?;
        let latency = HistogramOpts::new(
            "hapax_operation_duration_seconds",
            "Measures the time from a call's arrival at this node to its answer, including waits, in \
             seconds.",
        );
        let latency = latency.buckets(LATENCY_BUCKETS.to_vec());
        let latency = register(registry, HistogramVec::new(latency, &["verb"])?)?;
        let errors = counter_vec(
            registry,
            "hapax_errors_total",
            "Counts the calls that were answered with an error, by code; definite is true if the call \
             certainly had no effect.",
            &["code", "definite"],
        )?;
        let verbs = VERBS.iter().map(|verb| Verb {
            replies: Reply::names_for(verb)
                .map(|reply| (reply, operations.with_label_values(&[*verb, reply])))
                .collect(),
            errors: operations.with_label_values(&[*verb, "error"]),
            latency: latency.with_label_values(&[verb]),
        });
        let verbs = verbs.collect();
        let errors = ErrorCode::ALL
            .iter()
            .map(|code| ["false", "true"].map(|definite| errors.with_label_values(&[code.name(), definite])))
            .collect();
        Ok(Self { verbs, errors, other: operations })
    }

    /// Counts an answered operation and its latency.
    pub fn answered(&self, verb: &'static str, reply: &Reply, latency_us: u64) {
        let Some(at) = VERBS.iter().position(|name| *name == verb) else { return };
        let metrics = &self.verbs[at];
        metrics.latency.observe(std::time::Duration::from_micros(latency_us).as_secs_f64());
        if let Reply::Error(refusal) = reply {
            metrics.errors.inc();
            self.error(refusal);
            return;
        }
        let name = reply.name();
        match metrics.replies.iter().find(|(known, _)| *known == name) {
            Some((_, counter)) => counter.inc(),
            None => self.other.with_label_values(&[verb, name]).inc(),
        }
    }

    /// The number of operations answered since the process started, without imports and exports.
    pub(super) fn total(&self) -> u64 {
        let of_verb = |verb: &Verb| {
            verb.replies.iter().map(|(_, counter)| counter.get()).sum::<u64>() + verb.errors.get()
        };
        VERBS
            .iter()
            .zip(&self.verbs)
            .filter(|(name, _)| !is_transfer(name))
            .map(|(_, verb)| of_verb(verb))
            .sum()
    }

    /// Counts a call that was refused before its verb was examined.
    pub fn refused(&self, refusal: &Refusal) {
        self.error(refusal);
    }

    fn error(&self, refusal: &Refusal) {
        let code = ErrorCode::ALL.iter().position(|code| *code == refusal.code).unwrap_or(0);
        self.errors[code][usize::from(refusal.definite)].inc();
    }
}
