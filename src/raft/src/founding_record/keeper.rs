//! What a running process knows about the founding of its cluster.
//!
//! Contract: a stop takes effect at once, before it is on disk; an operator's order is confirmed only after it is. Until the
//! data directory has been read the node reports no state at all, so that it is never taken for an empty one.

use super::record::{Record, learn, yield_to};
use crate::base::config::NodeConfig;
use crate::migrate::lacks_id;
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::founding::{Founder, FoundingId, NodeState, Side, Stage, Winner};
use hapax_wire::ids::NodeId;
use hapax_wire::limits;
use hapax_wire::map::Map;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How long a rival counts as serving after it was last met.
const RIVAL_TIMEOUT: Duration = Duration::from_secs(10);

/// What a running process knows about the founding of its cluster.
pub struct Keeper {
    inner: Mutex<Inner>,
    /// Whether the cluster has stopped for another one.
    stopped: watch::Sender<bool>,
    /// Changes with the record, the permit and the contacts.
    changes: watch::Sender<()>,
    /// The record that is on disk.
    saved: watch::Sender<Record>,
    /// That of the rank, for each HTTP request.
    kept_ms: AtomicU64,
}

struct Inner {
    state: NodeState,
    /// Whether the data directory has been read.
    is_open: bool,
    is_fresh_restore: bool,
    /// The peer addresses of nodes that have dialled this one, and have another cluster than it has.
    contacts: BTreeSet<String>,
    /// The rivals that serve, each described, and when it was last met.
    rivals: BTreeMap<NodeId, (String, Instant)>,
}

impl Inner {
    fn record(&self) -> Record {
        let Some(side) = &self.state.side else { return Record::default() };
        Record {
            rank: side.rank,
            yielded_to: side.yielded_to.clone(),
            is_fresh_restore: self.is_fresh_restore,
        }
    }

    fn stop_reason(&self) -> Option<String> {
        let (own, addr) = (self.state.side.as_ref()?, &self.state.client_addr);
        let winner = own.stopped_for()?;
        let at =
            if winner.client_addr.is_empty() { String::new() } else { format!(" at {}", winner.client_addr) };
        Some(format!(
            "this is a second cluster with this cluster.id (founding {}), and has stopped for the one{at} (founding {}). Its \
             data is kept. Its keys may have run twice: list them with `hapax list --cluster {addr} --tenant TENANT`. Then \
             wipe its nodes, or choose it with `hapax init --keep`: see docs/runbooks/two-clusters.md",
            own.id(),
            winner.rank.founding.id,
        ))
    }

    fn note_rival(&mut self, peer: &NodeState) {
        let Some(own) = &self.state.side else { return };
        let Some(rival) = peer.serving().filter(|side| side.has_quorum && side.is_rival_of(own)) else {
            self.rivals.remove(&peer.node);
            return;
        };
        self.rivals.retain(|_, (_, met)| met.elapsed() < RIVAL_TIMEOUT);
        let text = format!(
            "{} at {} serves another cluster with this cluster.id (founding {}), and grants the same keys: see \
             docs/runbooks/two-clusters.md",
            peer.name.escape_debug(),
            peer.peer_addr.escape_debug(),
            rival.id()
        );
        if !self.rivals.contains_key(&peer.node) {
            tracing::error!("{text}");
        }
        self.rivals.insert(peer.node, (text, Instant::now()));
    }
}

impl Keeper {
    /// For a node whose data directory has not been read yet.
    #[must_use]
    pub fn new(config: &NodeConfig) -> Self {
        let own = config.peers.iter().find(|peer| peer.name == config.name);
        let mut listed: Vec<String> = config.peers.iter().map(|peer| peer.name.clone()).collect();
        listed.sort();
        let state = NodeState {
            node: config.node,
            name: config.name.clone(),
            peer_addr: own.map(|own| own.peer_addr.clone()).unwrap_or_default(),
            client_addr: own.map(|own| own.client_addr.clone()).unwrap_or_default(),
            stage: Stage::Empty,
            listed,
            joins: !config.join.is_empty(),
            permit: Vec::new(),
            side: None,
        };
        let (contacts, rivals) = (BTreeSet::new(), BTreeMap::new());
        Self {
            inner: Mutex::new(Inner { state, is_open: false, is_fresh_restore: false, contacts, rivals }),
            stopped: watch::Sender::new(false),
            changes: watch::Sender::new(()),
            saved: watch::Sender::default(),
            kept_ms: AtomicU64::new(0),
        }
    }

    /// Notes that the data directory has no map.
    pub fn open_empty(&self) {
        self.change(|inner| inner.is_open = true);
    }

    /// Notes the map and the record that the data directory has.
    pub fn open(&self, map: &Map, record: Record, stage: Stage) {
        self.saved.send_replace(record.clone());
        self.change(|inner| {
            let Record { rank, yielded_to, is_fresh_restore } = record;
            inner.state.side = Some(Side { rank, yielded_to, ..Side::new(inner.state.node, map) });
            (inner.state.stage, inner.is_open, inner.is_fresh_restore) = (stage, true, is_fresh_restore);
            inner.contacts.clear();
        });
    }

    /// Notes that the node continues with this map.
    pub fn follow(&self, map: &Map, stage: Stage) {
        self.change(|inner| {
            let renew = |side: Side| Side {
                rank: side.rank,
                yielded_to: side.yielded_to,
                ..Side::new(side.node, map)
            };
            inner.state.side = inner.state.side.take().map(renew);
            (inner.state.stage, inner.is_fresh_restore) = (stage, false);
            inner.state.permit.clear();
        });
    }

    /// The node's state, without a quorum; `None` before the data directory has been read.
    #[must_use]
    pub fn state(&self) -> Option<NodeState> {
        let inner = self.inner.lock();
        inner.is_open.then(|| inner.state.clone())
    }

    /// The id of the cluster's founding, once there is a map.
    #[must_use]
    pub fn id(&self) -> Option<FoundingId> {
        self.inner.lock().state.side.as_ref().map(Side::id)
    }

    /// The [rank](hapax_wire::founding::Rank::kept_ms) of the cluster's founding.
    #[must_use]
    pub fn kept_ms(&self) -> u64 {
        self.kept_ms.load(Ordering::Relaxed)
    }

    /// Takes what a peer says into account.
    pub fn observe(&self, peer: &NodeState) {
        self.change(|inner| {
            if !inner.is_open || peer.node == inner.state.node {
                return;
            }
            let own = &mut inner.state;
            let is_waiting = matches!(own.stage, Stage::Empty | Stage::Restored) && own.permit.is_empty();
            if is_waiting && peer.permit.iter().any(|founder| founder.node == own.node) {
                own.permit.clone_from(&peer.permit);
            }
            if let Some(side) = &mut own.side {
                learn(side, peer);
            }
            inner.note_rival(peer);
        });
    }

    /// Notes a peer that has dialled this node, if it has a cluster and this node is not of it.
    pub fn note_caller(&self, peer: &NodeState) {
        self.change(|inner| {
            let is_other =
                |theirs: &Side| inner.state.side.as_ref().is_none_or(|own| own.is_rival_of(theirs));
            if peer.side.as_ref().is_some_and(is_other) && inner.contacts.len() < limits::NODES {
                inner.contacts.insert(peer.peer_addr.clone());
            }
        });
    }

    /// Notes the nodes of a map that a peer has sent, and that this node is not in.
    pub fn note_nodes(&self, map: &Map) {
        self.change(|inner| {
            let sites = map.nodes.iter().filter_map(|node| node.site.as_ref());
            let room = limits::NODES.saturating_sub(inner.contacts.len());
            inner.contacts.extend(sites.map(|site| site.peer_addr.clone()).take(room));
        });
    }

    /// The peer addresses of such peers and nodes.
    pub fn contacts(&self) -> BTreeSet<String> {
        self.inner.lock().contacts.clone()
    }

    /// The nodes that may found the cluster; none before `hapax init`.
    pub fn permit(&self) -> Vec<Founder> {
        self.inner.lock().state.permit.clone()
    }

    /// Permits these nodes to found the cluster. A node that has one by now ignores that.
    pub fn set_permit(&self, founders: Vec<Founder>) {
        self.change(|inner| {
            if matches!(inner.state.stage, Stage::Empty | Stage::Restored) {
                inner.state.permit = founders;
            }
        });
    }

    /// Carries out an operator's choice of `winner`: this node's cluster continues if `is_kept`, and otherwise stops.
    /// Returns once that is on disk.
    ///
    /// # Errors
    /// `invalid` if the node has no cluster, or is to keep one that is not its own.
    pub async fn choose(&self, winner: &Winner, is_kept: bool) -> Result<(), Refusal> {
        let invalid = |why: &str| Refusal::definite(ErrorCode::Invalid, why);
        self.change(|inner| match &mut inner.state.side {
            None => Err(invalid("the node has no cluster")),
            Some(own) if is_kept && own.id() != winner.rank.founding.id && !lacks_id(own.id()) => {
                Err(invalid("the node belongs to another founding"))
            }
            Some(own) if is_kept => {
                own.rank.kept_ms = own.rank.kept_ms.max(winner.rank.kept_ms);
                Ok(())
            }
            Some(own) => {
                yield_to(own, winner);
                Ok(())
            }
        })?;
        let mut saved = self.saved.subscribe();
        while self.unsaved().is_some() {
            let _sender_lives = saved.changed().await;
        }
        Ok(())
    }

    /// Whether the cluster has stopped for another one.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        *self.stopped.borrow()
    }

    /// Follows [`Keeper::is_stopped`].
    pub fn stops(&self) -> watch::Receiver<bool> {
        self.stopped.subscribe()
    }

    /// Why the cluster has stopped, and what to do, if it has.
    #[must_use]
    pub fn stop_reason(&self) -> Option<String> {
        self.inner.lock().stop_reason()
    }

    /// Describes each node of another cluster that was recently found serving.
    #[must_use]
    pub fn rivals(&self) -> Vec<String> {
        let inner = self.inner.lock();
        let recent = inner.rivals.values().filter(|(_, met)| met.elapsed() < RIVAL_TIMEOUT);
        recent.map(|(text, _)| text.clone()).collect()
    }

    /// Changes with the record, the permit and the contacts.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// The record, if another one is on disk.
    pub fn unsaved(&self) -> Option<Record> {
        let record = self.inner.lock().record();
        (record != *self.saved.borrow()).then_some(record)
    }

    /// Notes that this record is on disk.
    pub fn set_saved(&self, record: Record) {
        self.saved.send_replace(record);
    }

    fn change<T>(&self, change: impl FnOnce(&mut Inner) -> T) -> T {
        let mut inner = self.inner.lock();
        let watched = |inner: &Inner| (inner.record(), inner.state.permit.clone(), inner.contacts.len());
        let before = watched(&inner);
        let result = change(&mut inner);
        self.kept_ms.store(inner.record().rank.kept_ms, Ordering::Relaxed);
        let reason = inner.stop_reason();
        if self.is_stopped() != reason.is_some() {
            self.stopped.send_replace(reason.is_some());
            match reason {
                Some(reason) => tracing::error!("{reason}"),
                None => tracing::info!("this node is no longer a part of a second cluster"),
            }
        }
        if watched(&inner) != before {
            self.changes.send_replace(());
        }
        result
    }
}
