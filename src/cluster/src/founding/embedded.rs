//! Stands in for `hapax init` where a node runs inside a test or the simulator. The `hapax` program never calls it.

use super::exchange::{self, ANSWER_TIMEOUT};
use crate::peer_state::PeerState;
use hapax_raft::base::config::NodeConfig;
use hapax_wire::founding::{Founder, NodeState, Stage};
use std::time::Duration;

/// The pause between two rounds.
const ROUND_INTERVAL: Duration = Duration::from_millis(20);

/// Runs `forming`. Meanwhile it lets a restored node serve, and a founder found the cluster once all known nodes are empty.
pub async fn with_init<T>(
    peer_state: &PeerState,
    config: &NodeConfig,
    forming: impl Future<Output = T>,
) -> T {
    let permitting = async {
        loop {
            if let Some(founders) = founders(peer_state, config).await {
                peer_state.founding().set_permit(founders);
            }
            tokio::time::sleep(ROUND_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        formed = forming => formed,
        never = permitting => never,
    }
}

async fn founders(peer_state: &PeerState, config: &NodeConfig) -> Option<Vec<Founder>> {
    let founder = |state: NodeState| Founder { node: state.node, peer_addr: state.peer_addr };
    let own = peer_state.founding().state()?;
    match own.stage {
        Stage::Restored => return Some(vec![founder(own)]),
        Stage::Empty if !own.joins => {}
        _ => return None,
    }

    let addrs = exchange::addresses(peer_state, config, None);
    let mut founders = vec![founder(own)];
    for (peer_addr, answer) in exchange::ask_all(peer_state, addrs, ANSWER_TIMEOUT).await {
        let peer = answer.ok().filter(|peer| peer.stage == Stage::Empty)?;
        founders.push(Founder { node: peer.node, peer_addr });
    }
    Some(founders)
}
