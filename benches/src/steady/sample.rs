//! The figures of one moment of a steady load.

use super::callers::Calls;
use crate::curves::bench::as_f64;
use crate::curves::report::Figures;
use crate::servers::usage::{Servers, disk_bytes, written_by_threads};
use anyhow::Result;
use hapax_nodes::TestCluster;
use hapax_nodes::http::metric;
use tokio::time::Instant;

/// How the names of the record store's threads begin.
const STORE_THREADS: [&str; 4] = ["hapax-records", "hapax-windows", "hapax-merger", "fjall"];

/// The counts of the last sample.
pub(super) struct Sampler {
    at: Instant,
    written_bytes: u64,
}

impl Sampler {
    pub(super) fn new(nodes: &TestCluster, at: Instant) -> Result<Self> {
        Ok(Self { at, written_bytes: written_by_threads(nodes.pid(0)?, &STORE_THREADS)? })
    }

    pub(super) async fn take(&mut self, nodes: &TestCluster, calls: &Calls) -> Result<Figures> {
        let before = std::mem::replace(self, Self::new(nodes, Instant::now())?);
        let executions = as_f64(calls.times.len());
        let mut figures = Figures::from([
            ("executions_per_s", executions / (self.at - before.at).as_secs_f64()),
            ("p99_us", as_f64(calls.times.value_at_quantile(0.99))),
            ("max_us", as_f64(calls.times.max())),
            ("errors", as_f64(calls.errors)),
            (
                "written_bytes_per_execution",
                as_f64(self.written_bytes.saturating_sub(before.written_bytes)) / executions.max(1.0),
            ),
            ("memory_bytes", as_f64(Servers::new(vec![nodes.pid(0)?]).resident_bytes()?)),
            ("log_bytes", as_f64(disk_bytes(&nodes.data_dir(0).join("log"))?)),
        ]);

        // Without the journals, whose size is fixed.
        let disk = as_f64(disk_bytes(&nodes.data_dir(0).join("records/fjall/keyspaces"))?);
        let own = nodes.metrics(0).await?;
        figures.extend([("disk_bytes", disk), ("windows", metric(&own, "hapax_records_windows", &[]))]);

        // Only the leader counts the records, and a node may be starting.
        let mut records: f64 = 0.0;
        for node in 0..nodes.len() {
            records =
                records.max(metric(&nodes.metrics(node).await.unwrap_or_default(), "hapax_records", &[]));
        }
        if records > 0.0 {
            let filter_bytes = metric(&own, "hapax_records_filter_bytes", &[]);
            figures.extend([
                ("records", records),
                ("disk_bytes_per_record", disk / records),
                ("filter_bytes_per_record", filter_bytes / records),
            ]);
        }
        Ok(figures)
    }
}
