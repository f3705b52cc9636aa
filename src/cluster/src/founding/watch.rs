//! Keeps comparing foundings while the node runs, and saves what it learns.
//!
//! Contract: each second a node asks every address that it knows of and at which no node of its cluster is connected, and one
//! node of its cluster. It asks all of them when its record has changed.

use super::advice::advice;
use super::exchange::{ANSWER_TIMEOUT, addresses, ask_all, state};
use crate::peer_state::PeerState;
use hapax_host::env::aside;
use hapax_host::stop::Stopping;
use hapax_raft::shard::context::Context;
use hapax_store::disk::Disk;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{FoundingAsk, PeerBody};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The pause between two rounds.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after the record could not be saved.
const SAVE_BACKOFF: Duration = Duration::from_secs(1);
/// The size of a request in a link's queue, bytes.
const ASK_BYTES: usize = 512;

/// Compares foundings until `stop`, and keeps the record in `dir`.
pub async fn run(
    context: Arc<Context>,
    peer_state: Arc<PeerState>,
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    mut stop: Stopping,
) {
    tokio::select! {
        () = ask_addresses(&context, &peer_state) => {}
        () = ask_members(&context, &peer_state) => {}
        () = save(&peer_state, disk, dir) => {}
        () = log_advice(&context) => {}
        () = stop.wait() => {}
    }
}

async fn ask_addresses(context: &Context, peer_state: &PeerState) {
    // The node that last answered at each address: the configuration may have another address of it than its link.
    let mut found: BTreeMap<String, NodeId> = BTreeMap::new();
    let (mut changes, mut has_news) = (peer_state.founding().changes(), false);
    loop {
        let links = context.links.all();
        let linked: BTreeSet<String> = links.iter().filter(|it| it.is_up()).map(|it| it.addr()).collect();
        let is_member = |node: &NodeId| *node == context.config.node || context.links.is_up(*node);
        let mut addrs = addresses(peer_state, &context.config, Some(&context.map.now()));
        found.retain(|addr, _| addrs.contains(addr));
        addrs.retain(|addr| has_news || !(linked.contains(addr) || found.get(addr).is_some_and(is_member)));
        let answers = ask_all(peer_state, addrs, ANSWER_TIMEOUT).await;
        found.extend(answers.into_iter().filter_map(|(addr, answer)| Some((addr, answer.ok()?.node))));
        has_news = timeout(ROUND_INTERVAL, changes.changed()).await.is_ok();
    }
}

/// Asks one connected node of the cluster after the other, for the news that this one has missed.
async fn ask_members(context: &Context, peer_state: &PeerState) {
    for turn in 0..usize::MAX {
        sleep(ROUND_INTERVAL).await;
        let mut links = context.links.all();
        links.retain(|link| link.is_up());
        let (Some(link), Some(own)) = (links.get(turn % links.len().max(1)), state(peer_state)) else {
            continue;
        };
        let ask = FoundingAsk { state: Box::new(own) };
        if let Ok(PeerBody::FoundingReply(reply)) = link.ask(ask, ASK_BYTES, ANSWER_TIMEOUT).await {
            peer_state.founding().observe(&reply.state);
        }
    }
}

async fn save(peer_state: &PeerState, disk: Arc<dyn Disk>, dir: PathBuf) {
    let mut changes = peer_state.founding().changes();
    loop {
        let Some(record) = peer_state.founding().unsaved() else {
            let _sender_lives = changes.changed().await;
            continue;
        };
        let (disk, dir) = (Arc::clone(&disk), dir.clone());
        match aside(move || record.save(disk.as_ref(), &dir).map(|()| record)).await {
            Some(Ok(record)) => peer_state.founding().set_saved(record),
            failed => {
                let error = failed.and_then(Result::err).map(|error| error.to_string());
                tracing::error!(error, "the file `founding` could not be saved");
                sleep(SAVE_BACKOFF).await;
            }
        }
    }
}

async fn log_advice(context: &Context) {
    let (mut maps, mut logged) = (context.map.subscribe(), None);
    loop {
        let now = advice(&context.config, &context.map.now());
        if let Some(text) = now.as_ref().filter(|_| now != logged) {
            tracing::warn!("{text}");
        }
        logged = now;
        let _sender_lives = maps.changed().await;
    }
}
