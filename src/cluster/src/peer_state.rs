//! The state that this node shares with its peers, from before the cluster is formed.

use hapax_host::env::Env;
use hapax_raft::boot_record::BootRecords;
use hapax_raft::founding_record::keeper::Keeper;
use hapax_raft::router::Router;
use hapax_raft::transport::connection::Introduction;
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;
use hapax_wire::peer::{Roster, RosterNode};
use parking_lot::RwLock;
use std::sync::{Arc, Weak};

/// State that the connections of peers share.
pub struct PeerState {
    me: Introduction,
    env: Env,
    boot_records: Arc<BootRecords>,
    founding: Arc<Keeper>,
    met: RwLock<Vec<RosterNode>>,
    roster: RwLock<Option<Roster>>,
    heard: RwLock<Option<Map>>,
    router: RwLock<Weak<Router>>,
}

impl PeerState {
    /// For a node that knows no roster yet.
    #[must_use]
    pub fn new(me: Introduction, env: Env, boot_records: Arc<BootRecords>, founding: Arc<Keeper>) -> Self {
        let (met, roster, router) = (RwLock::default(), RwLock::new(None), RwLock::new(Weak::new()));
        Self { me, env, boot_records, founding, met, roster, heard: RwLock::new(None), router }
    }

    /// The roster that is sent to peers.
    #[must_use]
    pub fn roster(&self) -> Option<Roster> {
        self.roster.read().clone()
    }

    /// Sets the roster that is sent to peers.
    pub fn set_roster(&self, roster: Roster) {
        let nodes = roster.nodes.iter().map(|node| (NodeId::from_u64(node.id), node.name.as_str()));
        self.me.security.set_ids(nodes);
        *self.roster.write() = Some(roster);
    }

    /// The nodes that this one has met, before there is a roster.
    #[must_use]
    pub fn met(&self) -> Vec<RosterNode> {
        self.met.read().clone()
    }

    /// Sets the nodes that this one has met.
    pub fn set_met(&self, met: Vec<RosterNode>) {
        *self.met.write() = met;
    }

    /// The newest map that this node started with, or that a peer has sent unasked on connecting.
    #[must_use]
    pub fn heard(&self) -> Option<Map> {
        self.heard.read().clone()
    }

    /// Notes such a map. A node that has a cluster takes only the addresses from one that it is not in, which may be of another
    /// founding.
    pub fn hear(&self, map: Map) {
        if self.founding.id().is_some() && map.node(self.me.node).is_none() {
            return self.founding.note_nodes(&map);
        }
        let mut heard = self.heard.write();
        if heard.as_ref().is_none_or(|known| known.version < map.version) {
            *heard = Some(map);
        }
    }

    /// The boot records known to this node.
    #[must_use]
    pub fn boot_records(&self) -> &Arc<BootRecords> {
        &self.boot_records
    }

    /// The founding of this node's cluster.
    #[must_use]
    pub fn founding(&self) -> &Arc<Keeper> {
        &self.founding
    }

    /// How this node introduces itself.
    #[must_use]
    pub fn me(&self) -> &Introduction {
        &self.me
    }

    /// This node's clocks.
    #[must_use]
    pub fn env(&self) -> &Env {
        &self.env
    }

    /// Begins to serve peers, through this router.
    pub fn attach(&self, router: &Arc<Router>) {
        *self.router.write() = Arc::downgrade(router);
    }

    /// This node's router, once it serves peers.
    #[must_use]
    pub fn router(&self) -> Option<Arc<Router>> {
        self.router.read().upgrade()
    }
}
