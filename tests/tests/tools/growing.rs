//! A cluster that grows from one node: when it is ready, who may join it, and how its replicas and nodes move.

use anyhow::{Result, ensure};
use hapax_tests::chaos::faults::restart_during_move;
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(60);

/// Changes the lines of a node's configuration.
fn edit_config(cluster: &TestCluster, i: usize, edit: impl Fn(&str) -> String) -> Result<()> {
    let lines: Vec<String> = fs::read_to_string(cluster.config_file(i))?.lines().map(edit).collect();
    Ok(fs::write(cluster.config_file(i), lines.join("\n"))?)
}

/// Waits until a node says why it does not get into the cluster.
async fn is_refused(cluster: &TestCluster, i: usize, why: &str) -> Result<()> {
    until("the node to be refused", WITHIN, async || match cluster.readiness(i).await {
        Ok((503, text)) if text.contains(why) => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await
}

/// Three nodes, of which only the first has founded the cluster.
async fn grown(spec: Spec) -> Result<TestCluster> {
    let cluster = TestCluster::start(program!(), spec).await?;
    [1, 2].into_iter().try_for_each(|i| cluster.launch(i))?;
    for i in [1, 2, 0] {
        cluster.ready(i).await?;
    }
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread")]
async fn once_all_are_ready_any_node_may_stop_and_no_other_takes_its_name() -> Result<()> {
    let cluster = grown(Spec::nodes(1).shards(4).joining(3)).await?;
    let client = cluster.client().await?;
    let map = client.map(Vec::new()).await?;
    ensure!(map.rows.iter().all(|row| row.staying().len() == 3 && !row.is_moving()), "{map:?}");

    edit_config(&cluster, 3, |line| line.replace("\"node-4\"", "\"node-1\""))?;
    cluster.launch(3)?;
    is_refused(&cluster, 3, "\"node-1\" belongs to a node that is running").await?;
    ensure!(cluster.stop(0).await?.success());
    is_refused(&cluster, 3, "may only be restarting").await?;
    ensure!(client.map(Vec::new()).await?.nodes == map.nodes);
    cluster.ready(1).await?;
    cluster.ready(2).await?;
    cluster.finish()
}

/// The founder's file names no other node, and the others name only the founder.
#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_change_their_addresses_at_once_and_find_each_other_through_join() -> Result<()> {
    let spec = Spec::nodes(1).shards(1).joining(2);
    let old = grown(spec.clone()).await?;
    (0..3).try_for_each(|i| old.kill(i).map(drop))?;

    let new = TestCluster::prepare(program!(), spec.environment("HAPAX_CLUSTER_ID", old.id()))?;
    let join = format!("join = [{:?}]", new.peer_addr(0));
    for i in 0..3 {
        fs::rename(old.data_dir(i), new.data_dir(i))?;
        edit_config(&new, i, |line| if line.starts_with("join = ") { &join } else { line }.to_owned())?;
        new.launch(i)?;
    }
    for i in 0..3 {
        new.ready(i).await?;
    }
    let client = new.client().await?;
    until("the map to have the new addresses", WITHIN, async || {
        let map = client.map(Vec::new()).await.map_err(|error| error.to_string())?;
        let has = |i| map.nodes.iter().flat_map(|node| &node.site).any(|it| it.peer_addr == new.peer_addr(i));
        if (0..3).all(has) { Ok(()) } else { Err(format!("{:?}", map.nodes)) }
    })
    .await?;
    old.finish()?;
    new.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn clean_restarts_of_both_ends_of_a_move_lose_no_result() -> Result<()> {
    let spec = Spec::nodes(1).shards(1).joining(1);
    let cluster =
        TestCluster::start(program!(), spec.environment("HAPAX_LIMITS_LOG_ENTRIES_PER_SHARD", "16")).await?;
    cluster.launch(1)?;
    cluster.ready(1).await?;
    restart_during_move(&cluster, 0).await?;
    cluster.finish()
}
