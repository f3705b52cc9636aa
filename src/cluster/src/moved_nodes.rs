//! Finds nodes that are not where the map has them, without a quorum.
//!
//! Only a quorum of the meta shard can correct the map, and it has none if all nodes have moved. A node that misses a peer
//! therefore exchanges addresses with the nodes of `cluster.join`, and with the peers that it does reach.
//!
//! Contract: a reported address is only one more for a link to try, and only to a peer that `cluster.nodes` lacks.
//! The link's handshake decides who is there, and each node corrects its own entry in the map ([`super::join::announce`]).

use futures_util::future::{join, join_all};
use hapax_host::stop::Stopping;
use hapax_raft::base::config::PeerConfig;
use hapax_raft::shard::context::Context;
use hapax_raft::transport::connection::{dial, request};
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{Channel, NodeSite, PeerBody, PeerFrame, SitesAsk, SitesReply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The pause between two searches. It doubles while the same peers are missing: they may just be down.
const SEARCH_BACKOFF: Duration = Duration::from_millis(500);
const SEARCH_BACKOFF_MAX: Duration = Duration::from_secs(8);
/// Timeout for one exchange, including its connection.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(2);
/// How many connected peers are asked in one search.
const ASKED_PEERS_MAX: usize = 4;
/// Upper estimate of the size of a request, bytes.
const ASK_BYTES: usize = 640;

/// Searches for missing peers until `stop`.
pub async fn run(context: Arc<Context>, mut stop: Stopping) {
    let search_on = async {
        let (mut backoff, mut missed) = (SEARCH_BACKOFF, Vec::new());
        for turn in 0..usize::MAX {
            sleep(backoff).await;
            let missing = missing_peers(&context);
            let is_old_news = !missing.is_empty() && missing == missed;
            backoff = if is_old_news { SEARCH_BACKOFF_MAX.min(2 * backoff) } else { SEARCH_BACKOFF };
            missed = missing;
            if !missed.is_empty() {
                search(&context, turn).await;
            }
        }
    };
    tokio::select! {
        () = search_on => {}
        () = stop.wait() => {}
    }
}

fn missing_peers(context: &Context) -> Vec<NodeId> {
    let is_missing = |node: &NodeId| *node != context.config.node && !context.links.is_up(*node);
    context.map.now().nodes.iter().map(|node| node.id).filter(is_missing).collect()
}

async fn search(context: &Context, turn: usize) {
    // A copy must not draw the peers of its node to itself.
    let Some(own) = own_site(context).filter(|_| !context.boot_records.may_be_copy()) else { return };
    let ask = &SitesAsk { own };
    let mut links = context.links.all();
    links.retain(|link| link.is_up());
    let first = turn.wrapping_mul(ASKED_PEERS_MAX) % links.len().max(1);
    links.rotate_left(first);
    links.truncate(ASKED_PEERS_MAX);
    let peers =
        links.iter().map(|link| async { link.ask(ask.clone(), ASK_BYTES, EXCHANGE_TIMEOUT).await.ok() });
    let seeds = context.config.join.iter().map(|addr| async move {
        timeout(EXCHANGE_TIMEOUT, ask_seed(context, addr, ask.clone())).await.ok().flatten()
    });
    let (peers, seeds) = join(join_all(peers), join_all(seeds)).await;
    for reply in peers.into_iter().chain(seeds).flatten() {
        if let PeerBody::SitesReply(reply) = reply {
            reply.sites.into_iter().for_each(|site| suggest(context, site));
        }
    }
}

async fn ask_seed(context: &Context, addr: &str, ask: SitesAsk) -> Option<PeerBody> {
    let dialled = dial(addr, context.links.me(), Channel::Control, EXCHANGE_TIMEOUT).await.ok();
    let (mut stream, mut decoder, _) = dialled?;
    request(&mut stream, &mut decoder, PeerFrame { rpc: 1, body: ask.into() }).await.ok()
}

/// Notes where the node `from` is, and reports where the others are.
#[must_use]
pub fn answer(context: &Context, from: NodeId, ask: SitesAsk) -> SitesReply {
    suggest(context, NodeSite { node: from.as_u64(), ..ask.own });
    let connected = context.links.all().into_iter().filter(|link| link.is_up()).filter_map(|link| {
        let zone = context.links.config_of(link.peer())?.zone;
        let client_addr = context.links.client_addr(link.peer())?;
        Some(NodeSite { node: link.peer().as_u64(), zone, peer_addr: link.addr(), client_addr })
    });
    let own = own_site(context).filter(|_| !context.boot_records.may_be_copy());
    SitesReply { sites: own.into_iter().chain(connected).collect() }
}

fn own_site(context: &Context) -> Option<NodeSite> {
    let config = &context.config;
    let PeerConfig { zone, peer_addr, client_addr, .. } =
        config.peers.iter().find(|peer| peer.name == config.name)?.clone();
    Some(NodeSite { node: config.node.as_u64(), zone, peer_addr, client_addr })
}

fn suggest(context: &Context, NodeSite { node, zone, peer_addr, client_addr }: NodeSite) {
    let map = context.map.now();
    if let Some(node) = map.node(NodeId::from_u64(node)).filter(|node| node.id != context.config.node) {
        context.links.suggest(node.id, PeerConfig { name: node.name.clone(), peer_addr, client_addr, zone });
    }
}
