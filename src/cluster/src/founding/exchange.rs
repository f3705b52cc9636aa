//! Asks peers which clusters they belong to, and answers them.
//!
//! Contract: both ends of an exchange learn from it. A peer that does not answer is reported as silent, never as empty.

use crate::peer_state::PeerState;
use futures_util::future::join_all;
use hapax_core::{ErrorCode, Refusal};
use hapax_raft::base::config::{NodeConfig, PeerConfig};
use hapax_raft::base::security::Stream;
use hapax_raft::router::Router;
use hapax_raft::shard::tasks::health_watch::of_group;
use hapax_raft::transport::connection::{dial, request};
use hapax_wire::Decoder;
use hapax_wire::founding::NodeState;
use hapax_wire::map::Map;
use hapax_wire::peer::{
    Channel, FoundingAsk, FoundingReply, PeerBody, PeerFrame, PeerWelcome, Refused, Roster, RosterAsk,
};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// How long a peer may take to answer.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Why a node reports no state yet.
const OPENING: &str = "the node has not read its data directory yet";

/// This node's state; `None` before the data directory has been read.
#[must_use]
pub fn state(peer_state: &PeerState) -> Option<NodeState> {
    let mut state = peer_state.founding().state()?;
    if let (Some(side), Some(router)) = (&mut state.side, peer_state.router()) {
        side.has_quorum = has_quorum(&router);
    }
    Some(state)
}

fn has_quorum(router: &Router) -> bool {
    let context = router.context();
    // A leader without a quorum still sends heartbeats, so a follower must also reach a majority.
    let reaches_a_majority = context.links.reach_a_majority();
    !context.boot_records.may_be_copy()
        && router.replicas().running().iter().any(|replica| {
            let leader = of_group(context, replica).leader;
            leader.is_some_and(|leader| leader == replica.placement().replica || reaches_a_majority)
        })
}

/// Answers a peer that has proved to be the node that it reports on.
pub(crate) fn answer(peer_state: &PeerState, ask: &FoundingAsk) -> PeerBody {
    peer_state.founding().note_caller(&ask.state);
    peer_state.founding().observe(&ask.state);
    match state(peer_state) {
        Some(state) => FoundingReply { state: Box::new(state) }.into(),
        None => Refused { refusal: Refusal::definite(ErrorCode::Unavailable, OPENING) }.into(),
    }
}

/// The peer addresses at which this node looks for clusters: those of its configuration, of peers that have dialled it, and
/// of the nodes of `map`.
#[must_use]
pub fn addresses(peer_state: &PeerState, config: &NodeConfig, map: Option<&Map>) -> BTreeSet<String> {
    let mapped = map.iter().flat_map(|map| &map.nodes).filter_map(|node| PeerConfig::of(node, &config.peers));
    let others = mapped.chain(config.peers.iter().cloned()).filter(|peer| peer.name != config.name);
    let mut addrs = peer_state.founding().contacts();
    addrs.extend(others.map(|peer| peer.peer_addr).chain(config.join.iter().cloned()));
    addrs
}

/// Asks all these addresses at once; an error says why there is no answer.
pub async fn ask_all(
    peer_state: &PeerState,
    addrs: BTreeSet<String>,
    within: Duration,
) -> Vec<(String, Result<NodeState, String>)> {
    let ask = async |addr: String| {
        let answer = timeout(within, ask(peer_state, &addr, within)).await;
        (addr, answer.unwrap_or_else(|_| Err("it does not answer".to_owned())))
    };
    join_all(addrs.into_iter().map(ask)).await
}

/// A connection that carries one request at a time.
struct Connection(Stream, Decoder);

impl Connection {
    async fn ask(&mut self, body: impl Into<PeerBody>) -> Result<PeerBody, String> {
        request(&mut self.0, &mut self.1, PeerFrame { rpc: 1, body: body.into() }).await
    }

    async fn roster(&mut self, peer_state: &PeerState) -> Result<Option<Roster>, String> {
        let (node, name) = (peer_state.me().node.as_u64(), peer_state.me().name.clone());
        match self.ask(RosterAsk { node, name, roster: None }).await? {
            PeerBody::RosterReply(reply) => Ok(reply.roster),
            other => Err(unexpected(other)),
        }
    }
}

async fn connect(
    peer_state: &PeerState,
    addr: &str,
    within: Duration,
) -> Result<(Connection, PeerWelcome), String> {
    let dialled = dial(addr, peer_state.me(), Channel::Control, within).await;
    dialled.map(|(stream, decoder, it)| (Connection(stream, decoder), it)).map_err(|error| error.to_string())
}

/// The roster of the node at `addr`, if it has one.
pub(crate) async fn roster(peer_state: &PeerState, addr: &str) -> Result<Option<Roster>, String> {
    let ask = async { connect(peer_state, addr, ANSWER_TIMEOUT).await?.0.roster(peer_state).await };
    timeout(ANSWER_TIMEOUT, ask).await.unwrap_or_else(|_| Err("it does not answer".to_owned()))
}

async fn ask(peer_state: &PeerState, addr: &str, within: Duration) -> Result<NodeState, String> {
    let (mut connection, welcome) = connect(peer_state, addr, within).await?;
    let own = state(peer_state).ok_or(OPENING)?;
    let peer = match connection.ask(FoundingAsk { state: Box::new(own) }).await? {
        PeerBody::FoundingReply(reply) if reply.state.node.as_u64() == welcome.node => *reply.state,
        other => return Err(unexpected(other)),
    };
    peer_state.founding().observe(&peer);
    Ok(peer)
}

fn unexpected(reply: PeerBody) -> String {
    match reply {
        PeerBody::Refused(refused) => refused.refusal.text,
        _ => "the reply does not match the request".to_owned(),
    }
}
