//! Finds peers that can provide records which this node has but cannot read.
//!
//! Used before a whole record store is replaced by an empty one, when no replica of this node runs yet. A peer can
//! provide a shard's records if its own replica runs and has applied at least the entries that this node's log no
//! longer has.

use crate::base::config::{NodeConfig, PeerConfig};
use crate::transport::connection::{Introduction, dial, request};
use futures_util::future::join_all;
use hapax_store::log::{GroupId, LogPosition};
use hapax_wire::peer::{Channel, PeerBody, PeerFrame, PeerStatusAsk};
use hapax_wire::status::{NodeStatus, ShardRole};
use std::fmt;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for a peer's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of shards that are listed.
const LISTED_SHARDS_MAX: usize = 10;

/// Shards whose records no peer can provide at present.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    /// The shards, ascending.
    pub shards: Vec<u32>,
    /// The reason of each peer, by name.
    pub peers: Vec<(String, String)>,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named: Vec<String> = self.shards.iter().take(LISTED_SHARDS_MAX).map(u32::to_string).collect();
        write!(f, "shards {}", named.join(", "))?;
        if self.shards.len() > LISTED_SHARDS_MAX {
            write!(f, " and {} more", self.shards.len() - LISTED_SHARDS_MAX)?;
        }
        self.peers.iter().try_for_each(|(name, reason)| write!(f, "; {name}: {reason}"))
    }
}

/// Asks every peer for the state of its replicas. `wanted` are this node's groups, each with the position that its
/// records must reach.
///
/// # Errors
/// [`Missing`], if some of them cannot be provided.
pub async fn find(config: &NodeConfig, wanted: &[(GroupId, LogPosition)]) -> Result<(), Missing> {
    let me = Introduction::of(config);
    let peers = config.peers.iter().filter(|peer| peer.name != config.name);
    let answers = join_all(peers.map(|peer| async {
        let answer = timeout(ANSWER_TIMEOUT, ask(&me, peer)).await;
        (peer.name.clone(), answer.unwrap_or_else(|_| Err("it does not answer".to_owned())))
    }));
    let answers = answers.await;
    let has = |status: &NodeStatus, (id, position): &(GroupId, LogPosition)| {
        status.shards.iter().any(|shard| {
            (shard.shard == id.shard && shard.replica != id.replica)
                && shard.role != ShardRole::Stopped
                && shard.applied_index >= position.index
        })
    };
    let is_had = |one: &&(GroupId, LogPosition)| {
        answers.iter().filter_map(|(_, answer)| answer.as_ref().ok()).any(|status| has(status, one))
    };
    let mut shards: Vec<u32> = wanted.iter().filter(|one| !is_had(one)).map(|(id, _)| id.shard).collect();
    if shards.is_empty() {
        return Ok(());
    }
    shards.sort_unstable();
    let reason = |answer: Result<NodeStatus, String>| match answer {
        Ok(_) => "its replicas are stopped or behind".to_owned(),
        Err(why) => why,
    };
    Err(Missing { shards, peers: answers.into_iter().map(|(name, answer)| (name, reason(answer))).collect() })
}

async fn ask(me: &Introduction, peer: &PeerConfig) -> Result<NodeStatus, String> {
    let dialled = dial(&peer.peer_addr, me, Channel::Control, ANSWER_TIMEOUT).await;
    let (mut stream, mut decoder, _) = dialled.map_err(|error| error.to_string())?;
    match request(&mut stream, &mut decoder, PeerFrame { rpc: 1, body: PeerStatusAsk.into() }).await? {
        PeerBody::PeerStatus(reply) => Ok(reply.status),
        PeerBody::Refused(refused) => Err(refused.refusal.text),
        _ => Err("it sent an unexpected answer".to_owned()),
    }
}
