//! The links to all peers of a node.

use crate::base::config::{NodeConfig, PeerConfig};
use crate::boot_record::BootRecords;
use crate::transport::connection::Introduction;
use crate::transport::link::PeerLink;
use crate::transport::transfers::Transfers;
use hapax_core::command::FORMAT;
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Map, MapNode, Standing};
use hapax_wire::version::{VERSION_OLDEST, format_of};
use parking_lot::RwLock;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

/// The nodes of the cluster, with a link to each one except this.
pub struct Links {
    nodes: RwLock<BTreeMap<NodeId, Known>>,
    configured: Vec<PeerConfig>,
    me: Introduction,
    boot_records: Arc<BootRecords>,
    /// The map that the links follow.
    map: Arc<RwLock<Option<Arc<Map>>>>,
    queue_bytes: usize,
    transfers: Arc<Transfers>,
    connect: Duration,
    /// The newest command format that all nodes are known to support.
    format: AtomicU8,
}

/// A node of the cluster.
struct Known {
    config: PeerConfig,
    /// `None` for this node itself.
    link: Option<Arc<PeerLink>>,
}

impl Links {
    /// For a node that knows no others yet.
    #[must_use]
    pub fn new(config: &NodeConfig, boot_records: &Arc<BootRecords>) -> Arc<Self> {
        Arc::new(Self {
            nodes: RwLock::default(),
            configured: config.peers.clone(),
            me: Introduction::of(config),
            boot_records: Arc::clone(boot_records),
            map: Arc::default(),
            transfers: Arc::default(),
            queue_bytes: config.limits.peer_queue_bytes,
            connect: Duration::from_millis(config.timing.connect_ms),
            format: AtomicU8::new(format_of(VERSION_OLDEST)),
        })
    }

    /// From now on these are the nodes of the cluster. Where the map has no address of one, the configuration has. Links to
    /// others end once the messages under way are answered.
    pub fn follow(&self, map: &Map) {
        self.boot_records.set_nodes(map.nodes.iter().map(|node| node.id));
        *self.map.write() = Some(Arc::new(map.clone()));
        self.transfers.set_limit(map.settings.snapshot_bytes_per_s);
        let mut known = self.nodes.write();
        known.retain(|node, _| map.node(*node).is_some());
        for node in &map.nodes {
            let Some(config) = PeerConfig::of(node, &self.configured) else { continue };
            if known.get(&node.id).is_none_or(|known| known.config != config) {
                let link = (node.id != self.me.node).then(|| self.link(node.id, &config));
                known.insert(node.id, Known { config, link });
            }
        }
    }

    /// Notes where a node of the map is said to be. Its link tries that address, too; if it has none, it gets one. A
    /// node that the configuration lists is not looked for elsewhere: its address there may name a proxy or a network on purpose.
    pub fn suggest(&self, node: NodeId, config: PeerConfig) {
        if self.configured(&config.name).is_some() {
            return;
        }
        let mut known = self.nodes.write();
        let is_in_map = self.map.read().as_ref().is_some_and(|map| map.node(node).is_some());
        match known.get(&node) {
            Some(known) => {
                known.link.iter().for_each(|link| link.whereabouts().suggest(config.peer_addr.clone()))
            }
            None if is_in_map => {
                drop(known.insert(node, Known { link: Some(self.link(node, &config)), config }))
            }
            None => {}
        }
    }

    /// Whether this node and all connected ones speak a version. One that is away must not block a change of the map; if it returns,
    /// the map's level keeps it out.
    #[must_use]
    pub fn all_connected_speak(&self, version: u16) -> bool {
        self.me.versions.max >= version && self.all().iter().all(|link| !link.is_up() || link.speaks(version))
    }

    fn configured(&self, name: &str) -> Option<&PeerConfig> {
        self.configured.iter().find(|peer| peer.name == name)
    }

    fn link(&self, node: NodeId, config: &PeerConfig) -> Arc<PeerLink> {
        let (me, boot_records) = (self.me.clone(), Arc::clone(&self.boot_records));
        let addr = config.peer_addr.clone();
        let configured =
            self.configured(&config.name).map(|peer| peer.peer_addr.clone()).filter(|it| *it != addr);
        let map = Arc::clone(&self.map);
        let (link, task) =
            PeerLink::new(node, (addr, configured), me, (boot_records, map), self.queue_bytes, self.connect);
        hapax_host::task::spawn(task);
        link
    }

    /// The newest command format that may be proposed: every node of the cluster supports it. It rises once all of them
    /// have connected with a version that has it, and never falls: a node that is away comes back with the version that
    /// it ran, or a later one.
    #[must_use]
    pub fn format(&self) -> u8 {
        let known = self.format.load(Ordering::Relaxed);
        if known == FORMAT {
            return known;
        }
        let spoken = self.all().iter().map(|link| link.format().unwrap_or(known)).min();
        // A node without peers, too, may be held at an older version.
        self.note_format(spoken.unwrap_or(FORMAT).min(format_of(self.me.versions.max)))
    }

    /// Whether [`Links::format`] can no longer rise because a node connects for the first time.
    #[must_use]
    pub fn is_format_final(&self) -> bool {
        self.format() >= format_of(self.me.versions.max)
            || self.all().iter().all(|link| link.format().is_some())
    }

    /// Notes a command format that was applied or found in stored data: it was proposed because every node supported
    /// it. Returns the newest one known to be supported by all.
    pub fn note_format(&self, format: u8) -> u8 {
        self.format.fetch_max(format, Ordering::Relaxed).max(format)
    }

    /// The link to a node.
    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<Arc<PeerLink>> {
        self.nodes.read().get(&node)?.link.clone()
    }

    /// Whether there is a connection to a node; this node has none to itself.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|link| link.is_up())
    }

    /// All links.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<PeerLink>> {
        self.nodes.read().values().filter_map(|node| node.link.clone()).collect()
    }

    /// Whether this node is connected to enough peers for a majority. Peers may reach it even when it is not.
    ///
    /// Nodes that are gone for good do not count, or they could keep the cluster from replacing them: nodes with one name count
    /// once, and one that is being removed only while it is connected.
    #[must_use]
    pub fn reach_a_majority(&self) -> bool {
        let Some(map) = self.map.read().clone() else { return true };
        let is_up = |node: &&MapNode| node.id == self.me.node || self.is_up(node.id);
        let counted = map.nodes.iter().filter(|node| node.standing != Standing::Leaves || is_up(node));
        let up: BTreeSet<&String> = counted.clone().filter(is_up).map(|node| &node.name).collect();
        2 * up.len() > counted.map(|node| &node.name).collect::<BTreeSet<_>>().len()
    }

    /// The configuration of a node.
    #[must_use]
    pub fn config_of(&self, node: NodeId) -> Option<PeerConfig> {
        self.nodes.read().get(&node).map(|node| node.config.clone())
    }

    /// The address where clients reach a node; it may have moved since this node was configured.
    #[must_use]
    pub fn client_addr(&self, node: NodeId) -> Option<String> {
        // The map is corrected only while the meta shard has a quorum.
        if let Some(own) = self.configured(&self.me.name).filter(|_| node == self.me.node) {
            return Some(own.client_addr.clone());
        }
        let moved = self.boot_records.moved(node).map(|moved| moved.client);
        moved.or_else(|| self.config_of(node).map(|config| config.client_addr))
    }

    /// The snapshots that this node sends and receives.
    #[must_use]
    pub fn transfers(&self) -> &Arc<Transfers> {
        &self.transfers
    }

    /// How this node introduces itself.
    #[must_use]
    pub fn me(&self) -> &Introduction {
        &self.me
    }
}
