//! Nodes join, leave, lose their disks and are replaced under load: each key is granted once, and what was acknowledged is there
//! when no node is left of those that founded the cluster.

use anyhow::{Result, ensure};
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, program, until};
use std::time::Duration;

const LOAD: Load = Load { keys: 6_000, copies: 2, workers: 16, within: Duration::from_secs(240) };
const LITTLE: Load = Load { keys: 300, copies: 2, workers: 8, within: Duration::from_secs(60) };

/// The map has the old addresses, and cannot be corrected before the nodes have found each other.
#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_of_a_cluster_that_has_changed_move_to_other_addresses_at_once() -> Result<()> {
    let spec = Spec::nodes(3).shards(1);
    let old = TestCluster::start(program!(), spec.clone().joining(1)).await?;
    old.command().succeeds(&["cluster", "set", "--paused", "true"]).await?;
    old.launch(3)?;
    old.ready(3).await?;
    let ledger = LITTLE.begin(Caller::of(&old).await?).finish().await?;
    (0..4).try_for_each(|i| old.kill(i).map(drop))?;

    let new = TestCluster::prepare(program!(), spec.environment("HAPAX_CLUSTER_ID", old.id()))?;
    (0..3).try_for_each(|i| std::fs::rename(old.data_dir(i), new.data_dir(i)))?;
    new.launch_all()?;
    new.all_ready().await?;
    ensure!(ledger.check_on_every_node(&new).await? == 900);
    old.finish()?;
    new.finish()
}

/// The new replica gets a snapshot, and no entry of a caller after it.
#[tokio::test(flavor = "multi_thread")]
async fn the_only_replica_of_an_idle_shard_passes_its_log_time_on() -> Result<()> {
    let spec = Spec::nodes(1).shards(1).joining(1).extra("[limits]\nlog_entries_per_shard = 16\n");
    let cluster = TestCluster::start(program!(), spec).await?;
    cluster.command().succeeds(&["cluster", "set", "--replication", "1"]).await?;
    let ledger = LITTLE.begin(Caller::of(&cluster).await?).finish().await?;
    until("the log to be purged", LITTLE.within, async || {
        let metrics = cluster.metrics(0).await.map_err(|error| error.to_string())?;
        let purged = metrics.lines().find_map(|it| it.strip_prefix("hapax_shard_purged_index{shard=\"0\"} "));
        if purged.is_some_and(|index| index != "0") { Ok(()) } else { Err(format!("{purged:?}")) }
    })
    .await?;

    cluster.launch(1)?;
    cluster.ready(1).await?;
    cluster.command().succeeds(&["node", "remove", "node-1", "--timeout", "60s"]).await?;
    cluster.kill(0)?;
    ensure!(ledger.check_on_every_node(&cluster).await? > 0);
    cluster.logs(1, "installed a snapshot shard=0").await?;
    ensure!(!cluster.log(1).contains("log time is held"));
    cluster.finish()
}

mod slow {
    use super::*;

    /// Its configuration knows no other node: it learns of the cluster from those that dial it.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_only_founder_loses_its_disk_and_comes_back_into_its_cluster() -> Result<()> {
        let spec = Spec::nodes(1).shards(4).joining(2);
        let cluster = TestCluster::start(program!(), spec).await?;
        for joining in [1, 2] {
            cluster.launch(joining)?;
            cluster.ready(joining).await?;
        }
        cluster.settled(&[0, 1, 2]).await?;
        let ledger = LITTLE.begin(Caller::of(&cluster).await?).finish().await?;

        cluster.kill(0)?;
        std::fs::remove_dir_all(cluster.data_dir(0))?;
        std::fs::create_dir_all(cluster.data_dir(0).join("lost+found"))?;
        cluster.launch(0)?;
        cluster.ready(0).await?;
        cluster.settled(&[0, 1, 2]).await?;
        let read = ledger.check_on_every_node(&cluster).await?;
        ensure!(read > 0, "no result was read back");
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn no_founder_is_left_and_every_result_is_there() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(4).joining(1).secure()).await?;
        let load = LOAD.begin(Caller::of(&cluster).await?);

        // A fourth node joins, and takes over from the first one.
        cluster.launch(3)?;
        cluster.ready(3).await?;
        until("the join to be in an audit log", Duration::from_secs(20), async || {
            let read = |i| std::fs::read_to_string(cluster.data_dir(i).join("audit/0000000000000001.jsonl"));
            let has_it =
                (0..3).flat_map(read).any(|log| log.contains(r#""event":"joined","client":"node-4""#));
            if has_it { Ok(()) } else { Err("it is in none".to_owned()) }
        })
        .await?;
        let drained = cluster.command().run(&["node", "remove", "node-1", "--timeout", "60s"]).await?;
        ensure!(drained.status == 0, "{drained:?}");
        cluster.settled(&[1, 2, 3]).await?;
        // The removed node may be the one that answers. Its peers refuse its reads, so it shows its own map until it next polls.
        until("node-1 to be no longer listed", Duration::from_secs(20), async || {
            let listed =
                cluster.command().run(&["node", "list"]).await.map_err(|error| error.to_string())?.text();
            if listed.contains("node-4") && !listed.contains("node-1") { Ok(()) } else { Err(listed) }
        })
        .await?;
        cluster.kill(0)?;

        // The other two lose their disks, one after the other.
        for founder in [1, 2] {
            cluster.kill(founder)?;
            let listed = cluster.command().run(&["node", "list"]).await?.text();
            let is_silent =
                |line: &str| line.contains(&format!("node-{}", founder + 1)) && line.contains(" NO ");
            ensure!(listed.lines().any(is_silent) && listed.contains(" yes "), "{listed}");
            std::fs::remove_dir_all(cluster.data_dir(founder))?;
            cluster.launch(founder)?;
            cluster.ready(founder).await?;
            cluster.settled(&[1, 2, 3]).await?;
        }
        let ledger = load.finish().await?;
        cluster.all_ready().await?;
        let read = ledger.check_on_every_node(&cluster).await?;
        ensure!(read > 0, "no result was read back");
        cluster.finish()
    }
}
