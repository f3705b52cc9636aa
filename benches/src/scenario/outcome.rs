//! What a scenario has shown, as JSON and as text.

use super::Via;
use crate::curves::bench::as_f64;
use crate::load::Report;
use serde::Serialize;

/// The reports of a scenario's loads.
#[derive(Clone, Debug, Serialize)]
pub struct Outcome {
    /// The load; with a quiet tenant, the one that ran beside it.
    #[serde(flatten)]
    pub report: Report,
    /// How it reached the cluster.
    pub via: Via,
    /// How many tenants it had.
    pub tenants: usize,
    /// The comparison with a quiet tenant, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sharing: Option<Sharing>,
    /// Why the figures may not show what was asked for.
    pub warnings: Vec<String>,
}

/// A busy load and a quiet tenant on the same cluster.
#[derive(Clone, Debug, Serialize)]
pub struct Sharing {
    /// The busy load without the quiet tenant.
    pub alone: Report,
    /// The quiet tenant's calls.
    pub quiet: Report,
    /// The busy load's rate beside the quiet tenant, divided by its rate alone.
    pub rate_of_alone: f64,
    /// The quiet tenant's p99, divided by the p50 of the busy load beside it.
    pub quiet_p99_of_busy_p50: f64,
}

impl Sharing {
    pub(super) fn new(alone: Report, busy: &Report, quiet: Report) -> Self {
        let rate_of_alone = busy.all.ops_per_s / alone.all.ops_per_s;
        let quiet_p99_of_busy_p50 = as_f64(quiet.all.p99_us) / as_f64(busy.all.p50_us);
        Self { alone, quiet, rate_of_alone, quiet_p99_of_busy_p50 }
    }
}

impl Outcome {
    /// Whether every load was answered, and rightly.
    #[must_use]
    pub fn is_right(&self) -> bool {
        self.report.is_right()
            && self.sharing.iter().all(|sharing| sharing.alone.is_right() && sharing.quiet.is_right())
    }

    /// For people.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = self.report.table();
        if let Some(Sharing { alone, quiet, rate_of_alone, quiet_p99_of_busy_p50 }) = &self.sharing {
            text = format!(
                "The busy load alone:\n{}\nThe busy load beside the quiet tenant:\n{text}\nThe quiet tenant:\n{}\n\
                 the busy load keeps {rate_of_alone:.2} of its rate alone; \
                 the quiet tenant's p99 is {quiet_p99_of_busy_p50:.2} times the busy load's p50\n",
                alone.table(),
                quiet.table(),
            );
        }
        text.extend(self.warnings.iter().map(|warning| format!("warning: {warning}\n")));
        text
    }
}
