//! Alerts that disks cause.

use super::prometheus::Prometheus;
use super::traffic::{Load, NAMED};
use crate::charges::keep;
use anyhow::{Result, bail};
use hapax_tests::{Spec, TestCluster, program};
use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// The entries of these tests are within this much of a segment's start.
const WRITTEN_BYTES_MAX: u64 = 8 << 20;

/// Flips a bit of this text in the segments of a log.
fn damage(log: &Path, text: &str) -> Result<()> {
    for entry in fs::read_dir(log)? {
        let path = entry?.path();
        if path.extension().is_none_or(|extension| extension != "log") {
            continue;
        }
        let (file, mut bytes) = (File::options().read(true).write(true).open(path)?, Vec::new());
        (&file).take(WRITTEN_BYTES_MAX).read_to_end(&mut bytes)?;
        if let Some(at) = bytes.windows(text.len()).position(|window| window == text.as_bytes()) {
            return Ok(file.write_all_at(&[bytes[at] ^ 0x40], u64::try_from(at)?)?);
        }
    }
    bail!("no segment has {text}")
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn one_disk_fills_up_and_then_all() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(3).faulty()).await?;
        let _load = Load::charges(&cluster);
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let one =
            [r#"HapaxDiskAlmostFull{instance="node-3"}"#, r#"HapaxNodeTakesNoClaims{instance="node-3"}"#];
        let all = ["HapaxNoNodeTakesClaims", "HapaxErrors"];
        prometheus.silent(&one).await?;
        cluster.order_now(2, |orders| orders.disk.full = true).await?;
        prometheus.firing(&one).await?;

        prometheus.silent(&all).await?;
        for i in 0..2 {
            cluster.order_now(i, |orders| orders.disk.full = true).await?;
        }
        prometheus.firing(&all).await?;
        // The refusals burn the budget, but raise no further page.
        let burning = r#"hapax:slo_bad:ratio_rate1h{level="definite"} > 0.0144
            and hapax:slo_bad_calls:increase1h >= 10 unless on () ALERTS{alertname="HapaxBudgetBurn"}"#;
        prometheus.holds(burning).await?;

        for i in 0..3 {
            cluster.order_now(i, |orders| orders.disk.full = false).await?;
        }
        prometheus.silent(&[one, all].concat()).await?;
        prometheus.finish("full disks").await?;
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn slow_syncs_burn_the_budget_and_leave_a_ticket() -> Result<()> {
        // A busy machine alone must not make calls slow.
        let spec = Spec::nodes(1).shards(1).faulty().extra(NAMED).extra("slow_ms = 400");
        let cluster = TestCluster::start(program!(), spec).await?;
        let _load = Load::charges(&cluster);
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let slow = ["HapaxSyncSlow", r#"HapaxBudgetBurn{operation="payments.charge", level="slow"}"#];
        let leak = [r#"HapaxBudgetLeak{operation="payments.charge", level="slow"}"#];
        prometheus.silent(&slow).await?;
        prometheus.silent(&leak).await?;
        cluster.order_now(0, |orders| orders.disk.slow_ms = 450).await?;
        prometheus.firing(&slow).await?;
        // Enough to stay above the budget after the page has ended, among the calls that follow.
        prometheus.holds(r#"hapax_slo_bad_calls_total{level="slow"} > 80"#).await?;
        cluster.order_now(0, |orders| orders.disk.slow_ms = 0).await?;
        prometheus.silent(&slow).await?;
        prometheus.firing(&leak).await?;
        prometheus.silent(&leak).await?;
        prometheus.finish("slow disk").await?;
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_damaged_log_is_quarantined_while_repairs_are_paused() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let paused = ["HapaxPlannerPaused"];
        let damaged = [
            r#"HapaxReplicaQuarantined{instance="node-3"}"#,
            r#"HapaxReplicaStopped{instance="node-3"}"#,
            r#"HapaxShouldNotHappen{instance="node-3", what="quarantined"}"#,
        ];
        prometheus.silent(&paused).await?;
        prometheus.silent(&damaged).await?;
        cluster.command().succeeds(&["cluster", "set", "--paused", "true"]).await?;
        // Without node 2, node 3 has every entry that is acknowledged. Damage in its last writes would pass for a torn write.
        cluster.stop(1).await?;
        let client = cluster.client().await?;
        for n in 0..20 {
            keep(&client, &format!("order-{n}-")).await?;
        }
        cluster.launch(1)?;
        cluster.all_ready().await?;
        cluster.kill(2)?;
        damage(&cluster.data_dir(2).join("log"), "order-1-")?;
        cluster.launch(2)?;
        prometheus.firing(&damaged).await?;
        prometheus.firing(&paused).await?;

        cluster.command().succeeds(&["cluster", "set", "--paused", "false"]).await?;
        prometheus.silent(&paused).await?;
        prometheus.silent(&damaged).await?;
        prometheus.finish("damaged log").await?;
        cluster.finish()
    }
}
