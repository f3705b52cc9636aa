//! Alerts about nodes that are down, configured wrongly or in the wrong cluster.

use super::prometheus::Prometheus;
use super::traffic::{Load, Shop};
use anyhow::Result;
use hapax_tests::{Spec, TestCluster, program};
use std::fs;

/// Restarts a node with this configuration.
async fn restart(cluster: &TestCluster, i: usize, config: &str) -> Result<()> {
    cluster.stop(i).await?;
    fs::write(cluster.config_file(i), config)?;
    cluster.launch(i)?;
    cluster.ready(i).await
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_node_is_killed_and_then_a_quorum_and_then_all() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(3)).await?;
        let (_load, shop) = (Load::charges(&cluster), Shop::start(&cluster).await?);
        let mut prometheus = Prometheus::start(&cluster, Some(&shop.metrics)).await?;
        let one = [r#"HapaxNodeDown{instance="node-3"}"#, "HapaxShardShortOfReplicas", "HapaxReplicationLag"];
        let (quorum, all) =
            (["HapaxMajorityDown", "HapaxShardWithoutLeader"], ["HapaxGatewayWithoutCluster"]);
        let alerts = [&one[..], &quorum, &all].concat();
        prometheus.silent(&alerts).await?;
        cluster.kill(2)?;
        prometheus.firing(&one).await?;
        let outage = r#"ALERTS{alertname=~"HapaxMajorityDown|HapaxShardWithoutLeader"}"#;
        prometheus.holds(&format!("absent({outage})")).await?;
        cluster.kill(1)?;
        prometheus.firing(&quorum).await?;
        cluster.kill(0)?;
        prometheus.firing(&all).await?;

        cluster.launch_all()?;
        cluster.all_ready().await?;
        prometheus.silent(&alerts).await?;
        prometheus.finish("outage").await?;
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn one_node_is_open_has_other_policies_and_a_wrong_clock() -> Result<()> {
        let spec = Spec::nodes(3).shards(1).faulty().extra("[anomaly]\nminute_ms = 500");
        let cluster = TestCluster::start(program!(), spec).await?;
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let open = r#"ALERTS{alertname="HapaxOpen", alertstate="firing", instance="node-3"}"#;
        prometheus.all_hold(vec![open.to_owned()]).await?;

        let alerts = [
            r#"HapaxSettingsDiffer{setting="policies"}"#,
            r#"HapaxAnomaly{instance="node-3", kind="clock"}"#,
        ];
        prometheus.silent(&alerts).await?;
        let usual = fs::read_to_string(cluster.config_file(2))?;
        restart(&cluster, 2, &format!("{usual}[policies.default]\nlease_ms = 11000\n")).await?;
        cluster.order_now(2, |orders| orders.clock.offset_ms = 3000).await?;
        prometheus.firing(&alerts).await?;

        cluster.order_now(2, |orders| orders.clock.offset_ms = 0).await?;
        prometheus.silent(&alerts[1..]).await?;
        restart(&cluster, 2, &usual).await?;
        prometheus.silent(&alerts).await?;
        prometheus.finish("misconfiguration").await?;
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_replica_is_moved_to_a_node_whose_disk_has_stalled() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(1).joining(1).shards(1).faulty()).await?;
        let hapax = cluster.command();
        hapax.succeeds(&["cluster", "set", "--paused", "true"]).await?;
        cluster.launch(1)?;
        cluster.ready(1).await?;
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let stuck = [r#"HapaxMoveStuck{shard="0"}"#];
        prometheus.silent(&stuck).await?;
        // The command may go to either node, and one with a stalled disk never answers it.
        cluster.order_now(1, |orders| orders.disk.slow_ms = 1500).await?;
        hapax.succeeds(&["shard", "move", "0", "--from", "node-1", "--to", "node-2", "--no-wait"]).await?;
        cluster.order_now(1, |orders| (orders.disk.stalled, orders.disk.slow_ms) = (true, 0)).await?;
        prometheus.firing(&stuck).await?;
        cluster.order_now(1, |orders| orders.disk.stalled = false).await?;
        prometheus.silent(&stuck).await?;
        prometheus.finish("stuck move").await?;
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_split_is_ordered_in_a_paused_cluster() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let stuck = ["HapaxSplitStuck"];
        prometheus.silent(&stuck).await?;
        cluster.command().succeeds(&["cluster", "set", "--paused", "true", "--shards", "2"]).await?;
        prometheus.firing(&stuck).await?;
        cluster.command().succeeds(&["cluster", "set", "--paused", "false"]).await?;
        prometheus.silent(&stuck).await?;
        prometheus.finish("stuck split").await?;
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn an_operator_founds_a_second_cluster_on_a_wiped_founder() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(1).joining(2).shards(1)).await?;
        (1..3).try_for_each(|i| cluster.launch(i))?;
        cluster.settled(&[0, 1, 2]).await?;
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let second = [r#"HapaxSecondCluster{instance="node-1"}"#];
        prometheus.silent(&second).await?;
        (0..3).try_for_each(|i| cluster.kill(i).map(drop))?;
        fs::remove_dir_all(cluster.data_dir(0))?;
        cluster.launch(0)?;
        cluster.init().await?;
        (1..3).try_for_each(|i| cluster.launch(i))?;
        prometheus.firing(&second).await?;

        cluster.kill(0)?;
        fs::remove_dir_all(cluster.data_dir(0))?;
        cluster.launch(0)?;
        cluster.ready(0).await?;
        prometheus.silent(&second).await?;
        prometheus.finish("second cluster").await?;
        cluster.finish()
    }
}
