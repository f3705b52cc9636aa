//! Requests about the founding of one node's cluster. They are never forwarded, and a node answers them before it has a
//! cluster. Only for a node that speaks version 4.

use crate::cluster::ClusterId;
use crate::founding::{Founder, FoundingId, NodeState, Winner};
use crate::message::message;
use bincode::{Decode, Encode};
use hapax_core::{fields_except, tagged};

/// An [`InitRequest`] with its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitAsk {
    /// Unique among this connection's calls and requests in flight.
    pub id: u64,
    /// The request.
    pub request: InitRequest,
}
message!(InitAsk, INIT_ASK, CLIENT_FRAME_BYTES, id, request);

/// The answer to an [`InitAsk`]; a refusal comes as an [`super::Answer`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitAnswer {
    /// The id of the request.
    pub id: u64,
    /// The reply.
    pub reply: InitReply,
}
message!(InitAnswer, INIT_ANSWER, CLIENT_FRAME_BYTES, id, reply);

/// A request to one node. All but the first return a [`Report`]. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InitRequest {
    /// Returns the node's [`Identity`]. A client asks this first on each connection.
    Identify,
    /// Changes nothing.
    Report,
    /// Makes the node ask every address that it knows of.
    Survey,
    /// Permits these nodes to found the cluster, or this restored one to serve.
    Found(Vec<Founder>),
    /// Lets the node's cluster continue, as the winner.
    Keep(Winner),
    /// Stops the node's cluster for the winner.
    Yield(Winner),
}
tagged!(InitRequest {
    1 => Identify, 2 => Report, 3 => Survey, 4 => Found(Vec<Founder>), 5 => Keep(Winner), 6 => Yield(Winner),
});

impl std::fmt::Display for InitRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Identify | Self::Report => f.write_str("report the founding"),
            Self::Survey => f.write_str("init: ask all nodes for their clusters"),
            Self::Found(founders) => {
                f.write_str("init: found the cluster with")?;
                founders.iter().try_for_each(|founder| write!(f, " {}", founder.node))
            }
            Self::Keep(winner) => write!(f, "init: keep founding {}", winner.rank.founding.id),
            Self::Yield(winner) => write!(f, "init: stop for founding {}", winner.rank.founding.id),
        }
    }
}

/// The reply to an [`InitRequest`]. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InitReply {
    /// What a client needs to know.
    Identity(Identity),
    /// What an operator needs to know.
    Report(Box<Report>),
}
tagged!(InitReply { 1 => Identity(Identity), 2 => Report(Box<Report>) } extended {
    3 => Identity(Identity).kept_ms,
});

/// Which cluster a node serves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The founding of its cluster; `None` before it runs its replicas.
    pub founding: Option<FoundingId>,
    /// Why it serves no calls, if so. With a founding: its cluster has stopped for another one.
    pub unavailable: Option<String>,
    /// The [rank](crate::founding::Rank::kept_ms) of its founding: a client follows to a higher one. From version 6.
    pub kept_ms: u64,
}
fields_except!(Identity { founding, unavailable } kept_ms);

/// The state of a node, for operators.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Report {
    /// Its `cluster.id`.
    pub cluster: ClusterId,
    /// The node and its cluster.
    pub state: NodeState,
    /// The highest protocol version that it speaks with peers.
    pub protocol_version: u16,
    /// The [level](crate::map::Map::level) of its map; 0 before it runs its replicas.
    pub level: u16,
    /// Why it is not ready.
    pub not_ready: Vec<String>,
    /// What is wrong with it although it may be ready.
    pub warnings: Vec<String>,
    /// After an [`InitRequest::Survey`]: the peers that have answered.
    pub peers: Vec<NodeState>,
    /// After an [`InitRequest::Survey`]: the others, each with the reason.
    pub silent: Vec<(String, String)>,
}
