//! Grows and shrinks a running cluster, and replaces nodes whose directory is gone.
//!
//! Contract: this changes only the map and the nodes' directories; the command that runs the cluster starts and ends processes to
//! match. Each step starts from what is there, so an interrupted change is finished by asking for it again.

use super::{Plan, READY_TIMEOUT, files};
use anyhow::{Context as _, ensure};
use hapax_client::map::{Change, Map, MapNode, Row, SettingsUpdate, Standing};
use hapax_client::{Client, ClientConfig};
use hapax_cluster::plan::{self, Seen};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The polling interval.
const RESIZE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the ports of a node that has ended may stay in use.
const PORT_RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// Adds the plan's nodes that are missing, removes all others, and waits until the replicas have moved.
pub(super) async fn resize(plan: &Plan, ask_within: Duration, say: &dyn Fn(&str)) -> anyhow::Result<()> {
    let _only_one = files::lock(&plan.dir.join("resize.lock"))?;
    let present = plan.present();
    let mut config =
        ClientConfig::new(present.iter().map(|it| plan.ports(*it).client.to_string()).collect::<Vec<_>>());
    (config.security, config.timeout) = (plan.secure.then(|| plan.user()), READY_TIMEOUT);
    let client = Client::connect(config).await?;
    let map = wait(&client, |_| true).await?;
    for number in plan.numbers().filter(|number| !present.contains(number)) {
        say(&format!("adding {}", Plan::name(number)));
        ports_are_free(plan, number).await?;
        files::add_node(plan, number)?;
    }
    super::wait_ready(plan, ask_within).await?;
    // No node may leave while shards need it for their replicas.
    let replication = map.settings.replication.max(3).min(u8::try_from(plan.nodes)?);
    if map.nodes.len() != usize::from(plan.nodes) && replication != map.settings.replication {
        say(&format!("setting replication to {replication}"));
        let update = SettingsUpdate { replication: Some(replication), ..SettingsUpdate::default() };
        client.map(vec![Change::Set(update)]).await?;
    }
    remove_others(plan, &client, say).await?;
    say("waiting for the replicas to move");
    let is_resized = |map: &Map| {
        map.nodes.len() == usize::from(plan.nodes)
            && !map.rows.iter().any(Row::is_moving)
            && plan::plan(map, &Seen::default()).is_empty()
    };
    wait(&client, is_resized).await.map(drop)
}

/// Removes the nodes that the plan does not have: from the map, and then from the disk.
async fn remove_others(plan: &Plan, client: &Client, say: &dyn Fn(&str)) -> anyhow::Result<()> {
    let fits = |map: &Map| map.rows.iter().all(|row| row.staying().len() <= usize::from(plan.nodes));
    let is_other = |node: &&MapNode| plan.numbers().all(|number| Plan::name(number) != node.name);
    let mut map = wait(client, fits).await?;
    let others = map.nodes.iter().filter(is_other).inspect(|node| say(&format!("removing {}", node.name)));
    map = client
        .map(others.map(|node| Change::Stand { id: node.id, standing: Standing::Leaves }).collect())
        .await?;
    loop {
        let has_left = |number: &u16| map.nodes.iter().all(|node| node.name != Plan::name(*number));
        for number in plan.present().into_iter().filter(|number| *number > plan.nodes).filter(has_left) {
            // The process ends once its configuration is gone.
            std::fs::remove_file(plan.config_file(number))?;
            ports_are_free(plan, number).await?;
            std::fs::remove_dir_all(plan.node_dir(number))?;
        }
        if !map.nodes.iter().any(|node| is_other(&node)) {
            return Ok(());
        }
        map = wait(client, |newer| newer.version > map.version).await?;
    }
}

/// Waits for a map that meets a condition. Gives up if the map stops changing.
async fn wait(client: &Client, is_met: impl Fn(&Map) -> bool) -> anyhow::Result<Map> {
    let (mut version, mut since) = (None, Instant::now());
    loop {
        let map = client.map(Vec::new()).await.context("cannot read the cluster's map")?;
        ensure!(!map.settings.paused, "the cluster is paused: run `hapax cluster set --paused false` first");
        if is_met(&map) {
            return Ok(map);
        }
        if version != Some(map.version) {
            (version, since) = (Some(map.version), Instant::now());
        }
        ensure!(
            since.elapsed() < READY_TIMEOUT,
            "no replica has moved for {} s: see `hapax shard list`, and repeat this command to continue",
            READY_TIMEOUT.as_secs()
        );
        sleep(RESIZE_POLL_INTERVAL).await;
    }
}

async fn ports_are_free(plan: &Plan, number: u16) -> anyhow::Result<()> {
    let deadline = Instant::now() + PORT_RELEASE_TIMEOUT;
    loop {
        match plan.check_ports(&[number]) {
            Err(_) if Instant::now() < deadline => sleep(RESIZE_POLL_INTERVAL).await,
            checked => return checked,
        }
    }
}
