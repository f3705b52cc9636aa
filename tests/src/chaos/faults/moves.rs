//! Clean restarts of both ends of a move. The shard has one replica, so that no other one hides a loss.

use crate::spec::name;
use crate::{TestCluster, until};
use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::map::{Change, Map, SettingsUpdate};
use hapax_client::{ClaimReply, ClaimRequest, Client, CompleteReply, address, fingerprint};
use hapax_core::request::CompleteAsk;
use hapax_core::{Metadata, Outcome, OutcomeClass};
use hapax_raft::status::SNAPSHOT_RECEIVED;
use std::time::Duration;

/// How long one step may take.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// Results that make the snapshot long enough to be interrupted: 12 MB.
const RESULTS: usize = 60;
const RESULT_BYTES: usize = 200_000;
/// How many of the entries that stored them may still be in the log.
const UNPURGED_ENTRIES_MAX: u64 = 30;
/// The rate until the restarts, bytes a second.
const SLOW_RATE: u64 = 2 << 20;
/// How much of the snapshot must have come: the receiver has then written a first table.
const RECEIVED_BYTES_MIN: u64 = 5 << 20;

/// Runs a fault while each shard has one replica, and then gives each as many as before.
///
/// # Errors
/// Those of the fault; or if the replicas do not follow.
pub async fn with_one_replica<T>(cluster: &TestCluster, fault: impl Future<Output = Result<T>>) -> Result<T> {
    let client = cluster.client().await?;
    let before = edit(&client, Vec::new()).await?.settings.replication;
    replicate(&client, 1).await?;
    let done = fault.await?;
    replicate(&client, before).await?;
    cluster.all_ready().await?;
    Ok(done)
}

/// Moves the only replica of a shard to another node. While the snapshot comes, it stops the sender, then the receiver, and
/// starts both; after the move it restarts the receiver. Returns what proves it.
///
/// # Errors
/// If a step fails, or a result is lost.
pub async fn restart_during_move(cluster: &TestCluster, shard: u32) -> Result<String> {
    let client = cluster.client().await?;
    let rate = edit(&client, Vec::new()).await?.settings.snapshot_bytes_per_s;
    let set = |paused, rate| {
        let (paused, snapshot_bytes_per_s) = (Some(paused), Some(rate));
        vec![Change::Set(SettingsUpdate { paused, snapshot_bytes_per_s, ..SettingsUpdate::default() })]
    };
    edit(&client, set(true, SLOW_RATE)).await?;
    let map = settled(&client, 1).await?;
    let from = map.row(shard).and_then(|row| row.staying().pop_first()).context("no such shard")?;
    let id_of = |i: usize| map.nodes.iter().find(|node| node.name == name(i)).map(|node| node.id);
    let sender = (0..cluster.len()).find(|i| id_of(*i) == Some(from.node())).context("no sender")?;
    let receiver = (sender + 1) % cluster.len();
    let requests = store_results(&client, shard, map.shards()).await?;
    purged(&client, shard).await?;

    edit(&client, vec![Change::Move { shard, from: Some(from), to: id_of(receiver) }]).await?;
    let received = received(&client, receiver, shard).await?;
    restart(cluster, &[sender, receiver]).await?;
    edit(&client, set(true, rate)).await?;
    settled(&client, 1).await?;
    restart(cluster, &[receiver]).await?;
    for request in &requests {
        let reply = client.claim(request.clone()).await?.reply;
        ensure!(matches!(reply, ClaimReply::Replayed(_)), "a result was lost: {reply:?}");
    }
    edit(&client, set(false, rate)).await?;
    let (sender, receiver) = (name(sender), name(receiver));
    Ok(format!(
        "{sender} and {receiver} exited with 0 after {received} bytes of shard {shard}; {RESULTS} replays"
    ))
}

/// Stops nodes cleanly in this order, and starts them again.
async fn restart(cluster: &TestCluster, nodes: &[usize]) -> Result<()> {
    for node in nodes {
        let status = cluster.stop(*node).await?;
        ensure!(status.success(), "{} ended with {status}", name(*node));
    }
    nodes.iter().try_for_each(|node| cluster.launch(*node))?;
    cluster.all_ready().await
}

async fn edit(client: &Client, changes: Vec<Change>) -> Result<Map> {
    let made = async || client.map(changes.clone()).await.map_err(|error| error.to_string());
    until("a change of the map", STEP_TIMEOUT, made).await
}

async fn replicate(client: &Client, replication: u8) -> Result<()> {
    let update = SettingsUpdate { replication: Some(replication), ..SettingsUpdate::default() };
    edit(client, vec![Change::Set(update)]).await?;
    settled(client, replication.into()).await.map(drop)
}

/// Waits until each shard has this many replicas, and none moves.
async fn settled(client: &Client, replicas: usize) -> Result<Map> {
    until("the moves to end", STEP_TIMEOUT, async || {
        let map = client.map(Vec::new()).await.map_err(|error| error.to_string())?;
        match map.rows.iter().find(|row| row.is_moving() || row.members.len() != replicas) {
            Some(row) => Err(format!("{row:?}")),
            None => Ok(map),
        }
    })
    .await
}

/// Completes keys of one shard with large results.
async fn store_results(client: &Client, shard: u32, shards: u32) -> Result<Vec<ClaimRequest>> {
    let mut requests = Vec::new();
    for n in 0.. {
        let address = address("moved", "ballast", format!("key-{n}"))?;
        if address.shard(shards) != shard {
            continue;
        }
        let request =
            ClaimRequest::new(address.clone()).manual_mark().fingerprint(fingerprint::bytes(b"ballast"));
        let ClaimReply::Granted(grant) = client.claim(request.clone()).await?.reply else {
            bail!("a new key was not granted");
        };
        let result = vec![7; RESULT_BYTES].as_slice().into();
        let outcome = Outcome { class: OutcomeClass::Success, result, metadata: Metadata::default() };
        let ask = CompleteAsk { address, token: grant.token, outcome, retention_ms: None };
        let reply = client.complete(ask).await?.reply;
        ensure!(matches!(reply, CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted), "{reply:?}");
        requests.push(request);
        if requests.len() == RESULTS {
            break;
        }
    }
    Ok(requests)
}

/// Waits until the log of a shard no longer begins with its first entry, so that a new replica needs a snapshot.
async fn purged(client: &Client, shard: u32) -> Result<()> {
    let mut stored_at = None;
    until("the log to be purged", STEP_TIMEOUT, async || {
        let statuses = client.status().await.into_iter().filter_map(|report| report.status.ok());
        let replica = statuses.flat_map(|status| status.shards).find(|it| it.shard == shard);
        let replica = replica.ok_or_else(|| "its node does not answer".to_owned())?;
        // A snapshot reaches at least as far as the purge: it then has most of the results.
        let needed = *stored_at.get_or_insert(replica.applied_index.saturating_sub(UNPURGED_ENTRIES_MAX));
        if replica.purged_index >= needed { Ok(()) } else { Err(format!("{replica:?}")) }
    })
    .await
}

/// Waits until a node is in the middle of a snapshot; returns how much it has.
async fn received(client: &Client, node: usize, shard: u32) -> Result<u64> {
    let figure = format!("{SNAPSHOT_RECEIVED}{shard}");
    until("a part of the snapshot", STEP_TIMEOUT, async || {
        let report = client.status().await.into_iter().find(|report| report.name == name(node));
        let mut figures =
            report.and_then(|report| report.status.ok()).into_iter().flat_map(|status| status.log);
        match figures.find(|it| it.name == figure).map(|it| it.value) {
            Some(bytes) if bytes >= RECEIVED_BYTES_MIN => Ok(bytes),
            other => Err(format!("{other:?} bytes have come")),
        }
    })
    .await
}
