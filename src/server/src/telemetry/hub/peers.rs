//! Asks the nodes of the map, all at once.
//!
//! Contract: asking ends after a short time, whatever a node does, and says of each node without an answer why it has none.

use super::Hub;
use super::parts::{Ask, quote};
use futures_util::future::join_all;
use hapax_cluster::node::Node;
use hapax_core::Blob;
use hapax_raft::transport::link_error::LinkError;
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Map, MapNode};
use hapax_wire::peer::{PeerBody, PeerStatusAsk, TelemetryAsk};
use hapax_wire::status::NodeStatus;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a node may take to answer from memory; well below the life of a connection to the page.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long it may take to scan its journal; below the default timeout of a client.
const SCAN_TIMEOUT: Duration = Duration::from_secs(8);
/// The size of a frame without its question, for the link's queue.
const FRAME_BYTES: usize = 64;

/// Why a node gave no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Absence {
    Silent,
    Late,
    Refused(String),
}

impl Absence {
    /// The rest of a sentence that begins with the node's name.
    pub(crate) fn why(&self) -> String {
        match self {
            Self::Silent => "is silent".to_owned(),
            Self::Late => "did not answer in time".to_owned(),
            Self::Refused(why) => format!("does not report: {}", quote(why)),
        }
    }
}

fn time_for(ask: &Ask) -> Duration {
    if matches!(ask, Ask::Lines { .. }) { SCAN_TIMEOUT } else { ANSWER_TIMEOUT }
}

/// Asks these nodes, which may include this one; the answers are in their order.
pub(crate) async fn ask_all<T: DeserializeOwned>(
    (hub, node): (&Arc<Hub>, &Node),
    nodes: &[MapNode],
    ask: &Ask,
) -> Vec<Result<T, Absence>> {
    let asks = nodes.iter().map(|it| async move {
        if it.id != node.context().config.node {
            return ask_peer(node, it.id, ask).await;
        }
        let answer = timeout(time_for(ask), Arc::clone(hub).answer(ask.clone())).await;
        read(&answer.map_err(|_| Absence::Late)?.map_err(|refusal| Absence::Refused(refusal.text))?)
    });
    join_all(asks).await
}

/// The answers of those peers that give one.
pub(super) async fn ask_others<T: DeserializeOwned>(node: &Node, ask: &Ask) -> Vec<T> {
    let peers: Vec<NodeId> = node.context().links.all().iter().map(|link| link.peer()).collect();
    join_all(peers.into_iter().map(|peer| ask_peer(node, peer, ask))).await.into_iter().flatten().collect()
}

/// Asks one peer.
pub(super) async fn ask_peer<T: DeserializeOwned>(
    node: &Node,
    peer: NodeId,
    ask: &Ask,
) -> Result<T, Absence> {
    let link = node.context().links.get(peer).filter(|link| link.is_up()).ok_or(Absence::Silent)?;
    let question = serde_json::to_vec(ask).map_err(|error| Absence::Refused(error.to_string()))?;
    let size = FRAME_BYTES + question.len();
    match link.ask(TelemetryAsk { question: question.into() }, size, time_for(ask)).await {
        Ok(PeerBody::TelemetryReply(reply)) => read(&reply.report),
        Ok(_) => Err(Absence::Refused(LinkError::Confused.to_string())),
        Err(LinkError::Refused(why)) => Err(Absence::Refused(why)),
        Err(LinkError::Timeout) if matches!(ask, Ask::Lines { .. }) => Err(Absence::Late),
        Err(_) => Err(Absence::Silent),
    }
}

/// Reads an answer.
pub(crate) fn read<T: DeserializeOwned>(report: &Blob) -> Result<T, Absence> {
    serde_json::from_slice(report.as_slice())
        .map_err(|error| Absence::Refused(format!("its report is not understood: {error}")))
}

/// The status of every node of `map`, in its order.
pub(crate) async fn statuses(node: &Node, map: &Map) -> Vec<Option<NodeStatus>> {
    let asks = map.nodes.iter().map(|it| async move {
        if it.id == node.context().config.node {
            return Some(node.status());
        }
        match node.context().links.get(it.id)?.ask(PeerStatusAsk, FRAME_BYTES, ANSWER_TIMEOUT).await {
            Ok(PeerBody::PeerStatus(reply)) => Some(reply.status),
            _ => None,
        }
    });
    join_all(asks).await
}
