//! Detects data directories of this node and its peers that are not the newest that they had.
//!
//! A directory that was set back (restored from a copy or a snapshot of its disk, or copied and started twice) has
//! forgotten votes and entries that its node acknowledged. If the node took part with it, it would help to form a
//! quorum that has forgotten them too, and completed operations would run again.
//!
//! - Each start of a process adds a **boot record** with the next number and a random id. Its count `written` rises
//!   while the log grows. Both are stored in the log itself, whose order lets one number stand for all replicas: a
//!   directory that has it has everything from before it. Peers learn neither before it is durable, so an honest node is
//!   never refused, whichever node loses power at any time.
//! - The count rises by one step for each time that a peer has accepted the boot record. A copy that writes alone, as the
//!   only voter of a shard can, thus never overtakes the node that it was made from.
//! - Two nodes compare their boot records before a vote or an entry passes between them, so that no quorum forms without
//!   that; then twice a second. Each keeps the newest boot record that it knows of every node, and passes it on.
//! - A node that knows of something that a peer lacks gives it no vote and no entry, and accepts none. The peer learns
//!   why, stops all of its replicas, and stays stopped across restarts.
//!
//! **Not covered**: the only voter of a shard, while no peer has answered it, and so a cluster of one node; a copy that
//! meets the peers before the node does, if the node has written only while it was alone: the node is then refused;
//! a virtual machine that is set back together with its running processes; what was written less than
//! [`crate::shard::tasks::boot_exchange::EXCHANGE_INTERVAL`] before a node ended; and an older directory while every node
//! that knows of the newer one is down. The remaining nodes could not distinguish that from a cluster in which one node has
//! not come back yet, and which must keep serving.

pub mod record;

use crate::base::config::NodeConfig;
use hapax_host::env::Env;
use hapax_host::stop::{StopFlag, Stopping};
use hapax_store::log::{GroupId, GroupLog, Log, LogError};
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{BootRecord, BootReport as Report};
use parking_lot::Mutex;
use record::{Addresses, Findings, Record, RecordError};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// The group under which the record is stored in the log; no shard has this number.
const RESERVED_SHARD: u32 = u32::MAX;

/// How long the reports of a peer wait until its boot record, which is already known, is durable.
const SAVE_WAIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Reported by a process that has to wait for another one of its node.
const DISPLACED_REASON: &str = "another process of this node is connected to its peers, and this one takes no part \
    until that has ended: its data directory may be a copy. If both run, stop this one";

/// Reported by a process that was refused although the other nodes agree on it.
const CHOSEN_REASON: &str = "another process was started on a copy of this data directory at the same moment, and both \
    were refused. The other nodes have agreed on this one: stop the other process for good, and start this \
    node again";

/// The reason why a node's boot records cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BootRecordsError {
    /// The log cannot be read.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The record in the log cannot be read.
    #[error(transparent)]
    Record(#[from] RecordError),
}

/// The boot records known to this node.
pub struct BootRecords {
    me: NodeId,
    addresses: Addresses,
    log: GroupLog,
    state: Mutex<State>,
    /// Held while the record is written, so that the last write has the newest record.
    saving: tokio::sync::Mutex<()>,
    refused: StopFlag,
    /// The peers to which another process of this node is connected.
    displaced_at: watch::Sender<BTreeSet<NodeId>>,
}

struct State {
    now: Record,
    /// The record as stored in the log.
    durable: Record,
    nodes: Vec<NodeId>,
    /// The id of the boot record of each peer to which there is a connection.
    connected: HashMap<NodeId, u64>,
    /// The id of the boot record with which each peer was last found to lack something: each is logged once.
    lacking: HashMap<NodeId, u64>,
    /// Whether a peer has accepted this boot record since its count last rose.
    is_witnessed: bool,
    /// The last boot record of each peer whose report waited for a save, and until when its reports wait.
    awaited: HashMap<NodeId, (u64, Instant)>,
}

impl BootRecords {
    /// Adds the boot record of this start. It becomes durable before the first peer learns of it.
    ///
    /// # Errors
    /// [`BootRecordsError`].
    pub fn open(config: &NodeConfig, env: &Env, log: &Log) -> Result<Arc<Self>, BootRecordsError> {
        let (log, found, is_lost) = find(log, config.node)?;
        let durable = found.map_or_else(|| Ok(Record::default()), |bytes| Record::decode(&bytes))?;
        let mut now = durable.clone();
        now.begin(env.random_u64(), is_lost);
        let own = config.peers.iter().find(|peer| peer.name == config.name);
        let addresses =
            own.map(|own| Addresses { peer: own.peer_addr.clone(), client: own.client_addr.clone() });
        let lacks = now.lacks(config.node);
        let boot_records = Self {
            me: config.node,
            addresses: addresses.unwrap_or_default(),
            log,
            state: Mutex::new(State {
                now,
                durable,
                nodes: Vec::new(),
                connected: HashMap::new(),
                lacking: HashMap::new(),
                is_witnessed: false,
                awaited: HashMap::new(),
            }),
            saving: tokio::sync::Mutex::default(),
            refused: StopFlag::new(),
            displaced_at: watch::Sender::default(),
        };
        if lacks.is_some() {
            boot_records.refuse();
        }
        Ok(Arc::new(boot_records))
    }

    /// Sets the nodes of the cluster. Nothing new is kept about other nodes.
    pub fn set_nodes(&self, nodes: impl Iterator<Item = NodeId>) {
        let nodes: Vec<NodeId> = nodes.collect();
        let mut state = self.state.lock();
        state.now.make_room(self.me, &nodes);
        self.displaced_at.send_modify(|peers| peers.retain(|peer| nodes.contains(peer)));
        state.awaited.retain(|peer, _| nodes.contains(peer));
        state.nodes = nodes;
    }

    /// The reason why this node must not take part, if there is one.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        if !self.is_refused() {
            return None;
        }
        let state = self.state.lock();
        if state.now.lacks(self.me).is_none() {
            return Some(CHOSEN_REASON.to_owned());
        }
        let (here, seen) = (state.now.now(), state.now.boot_record_of(self.me).unwrap_or_default());
        Some(format!(
            "this data directory is older than what node {} has acknowledged, or another process ran on a copy \
             of it: other nodes know of start {} with {} writes, here is start {} with {}. Taking part would \
             run again what was completed. Put the newest data directory back; if it is lost, wipe this one \
             and start the node again, unless it has the only replica of a shard \
             (see docs/runbooks/old-data-directory.md)",
            self.me, seen.start, seen.written, here.start, here.written
        ))
    }

    /// Whether this node must not take part.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        self.refused.is_up()
    }

    /// Whether a peer takes this process for a copy. Its map may then have versions that the cluster never published, and
    /// must not reach its members.
    #[must_use]
    pub fn may_be_copy(&self) -> bool {
        self.is_refused() || self.displacement().is_some()
    }

    /// Waits until this node must not take part any more.
    #[must_use]
    pub fn refused(&self) -> Stopping {
        self.refused.subscribe()
    }

    fn refuse(&self) {
        if !self.is_refused() {
            self.refused.raise();
            tracing::error!("{}", self.refusal().unwrap_or_default());
        }
    }

    /// The report for a peer. This node's own boot record is durable by then.
    ///
    /// # Errors
    /// When the log does not accept it.
    pub async fn report(&self) -> Result<Report, LogError> {
        let has_begun = {
            let state = self.state.lock();
            state.durable.now().id == state.now.now().id
        };
        if !has_begun {
            self.save().await?;
        }
        let state = self.state.lock();
        Ok(state.now.report(&state.durable, &self.addresses))
    }

    /// A report without this node's own boot records. It needs no write, and no peer accepts this node by it.
    #[must_use]
    pub fn report_of_others(&self) -> Report {
        self.state.lock().now.report(&Record::default(), &self.addresses)
    }

    /// Handles a peer's report; returns how the peer's directory compares.
    pub async fn receive(&self, from: NodeId, report: &Report) -> Standing {
        let here = report.own.first().copied().unwrap_or_default();
        let Findings { peer_lacks, own_lacks, is_new } = {
            let mut state = self.state.lock();
            let State { now, nodes, connected, is_witnessed, .. } = &mut *state;
            // It may run on a copy of a directory that is in use: it waits until that process has ended.
            if connected.get(&from).is_some_and(|connected| *connected != here.id) {
                return Standing::Taken;
            }
            let me = (self.me.as_u64(), now.now().id);
            *is_witnessed |= report.known.iter().any(|known| (known.node, known.boot_record.id) == me);
            now.merge(self.me, from, report, nodes)
        };
        if own_lacks.is_some() {
            self.refuse();
        }
        // A boot record that was accepted must not be forgotten, and neither must a refusal, whichever peers are up at
        // the next start.
        let saved =
            if own_lacks.is_some() || is_new { self.save().await } else { self.join_save(from).await };
        if let Err(error) = saved {
            tracing::warn!(%error, "could not save the boot records that peers have reported");
        }
        let Some(seen) = peer_lacks else { return Standing::Newest(here.id) };
        if self.state.lock().lacking.insert(from, here.id) != Some(here.id) {
            tracing::error!(
                node = %from, ?seen, ?here,
                "the data directory of this node is older than what it has acknowledged: it takes no part until the \
                 newest one is put back"
            );
        }
        Standing::Lacks
    }

    /// Waits until a peer's boot record is durable, if an earlier report has brought it: a third node's, or its own, since
    /// two nodes greet each other at the same time. A disk that takes longer than [`SAVE_WAIT_TIMEOUT`] must not keep the
    /// nodes apart. The peer's entries may then be stored before its boot record, which a power cut before the next save
    /// would lose.
    async fn join_save(&self, peer: NodeId) -> Result<(), LogError> {
        let until = {
            let mut state = self.state.lock();
            let id = |record: &Record| record.boot_record_of(peer).map(|boot| boot.id);
            let Some(record_id) = id(&state.now).filter(|record_id| id(&state.durable) != Some(*record_id))
            else {
                return Ok(());
            };
            let new = (record_id, Instant::now() + SAVE_WAIT_TIMEOUT);
            let awaited = state.awaited.entry(peer).or_insert(new);
            if awaited.0 != record_id {
                *awaited = new;
            }
            awaited.1
        };
        if Instant::now() < until { timeout_at(until, self.save()).await.unwrap_or(Ok(())) } else { Ok(()) }
    }

    /// Whether a boot record of a node is the newest one known.
    #[must_use]
    pub fn is_newest(&self, node: NodeId, record_id: u64) -> bool {
        self.state.lock().now.boot_record_of(node).is_none_or(|newest| newest.id == record_id)
    }

    /// The newest boot record of a node that this one knows.
    #[must_use]
    pub fn boot_record_of(&self, node: NodeId) -> Option<BootRecord> {
        self.state.lock().now.boot_record_of(node)
    }

    /// Notes whether a peer refuses this process because another one of this node is connected to it.
    pub fn set_displaced(&self, peer: NodeId, is_displaced: bool) {
        let was_displaced = self.displacement().is_some();
        self.displaced_at
            .send_if_modified(|peers| if is_displaced { peers.insert(peer) } else { peers.remove(&peer) });
        if !was_displaced && is_displaced {
            tracing::warn!(%peer, "{DISPLACED_REASON}");
        }
    }

    /// Notes that a peer could not be greeted. That does not show that the other process has ended: a refusal by this peer
    /// stands unless another peer accepts this process.
    pub fn set_unreachable(&self, peer: NodeId) {
        let is_accepted = !self.state.lock().connected.is_empty();
        if is_accepted {
            self.set_displaced(peer, false);
        }
    }

    /// The reason why this process has to wait, if it has to: another one of the same node is connected to peers.
    #[must_use]
    pub fn displacement(&self) -> Option<&'static str> {
        (!self.displaced_at.borrow().is_empty()).then_some(DISPLACED_REASON)
    }

    /// Waits until this process is displaced, or until it is not.
    pub async fn wait_for_displacement(&self, is_displaced: bool) {
        let mut changes = self.displaced_at.subscribe();
        let _sender_lives = changes.wait_for(|peers| peers.is_empty() != is_displaced).await;
    }

    /// Notes the boot record of a connected peer, or that its connection has ended.
    pub fn set_connected(&self, peer: NodeId, record_id: Option<u64>) {
        let connected = &mut self.state.lock().connected;
        match record_id {
            Some(record_id) => connected.insert(peer, record_id),
            None => connected.remove(&peer),
        };
    }

    /// The addresses of a node, if it has moved since this one first knew it.
    #[must_use]
    pub fn moved(&self, node: NodeId) -> Option<Addresses> {
        self.state.lock().now.moved(node).cloned()
    }

    /// Saves the record if it has changed; durable on return.
    ///
    /// # Errors
    /// When the log does not accept it.
    pub async fn save(&self) -> Result<(), LogError> {
        let _in_turn = self.saving.lock().await;
        let record = {
            let state = self.state.lock();
            if state.now == state.durable {
                return Ok(());
            }
            state.now.clone()
        };
        self.log.save_vote(record.encode().into()).await?;
        self.state.lock().durable = record;
        Ok(())
    }

    /// Counts that the log has grown; returns false if that has to wait until a peer accepts this boot record again.
    pub(crate) fn count_growth(&self) -> bool {
        let mut state = self.state.lock();
        let is_witnessed = std::mem::take(&mut state.is_witnessed);
        if is_witnessed {
            state.now.grew();
        }
        is_witnessed
    }
}

/// How a peer's data directory compares with what is known of its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It lacks nothing that is known. The id is that of the peer's current boot record.
    Newest(u64),
    /// Another process of the same node is still connected: this one may run on a copy, and has to wait.
    Taken,
    /// It lacks something that the node had.
    Lacks,
}

/// The group of the record in the log, the stored record, and whether damage has destroyed it. A group whose log was
/// damaged is never written again, so the record continues under the next incarnation.
fn find(log: &Log, me: NodeId) -> Result<(GroupLog, Option<bytes::Bytes>, bool), LogError> {
    let known = log.groups();
    let mut is_lost = false;
    for incarnation in 0..=u16::MAX {
        let id = GroupId { shard: RESERVED_SHARD, replica: me.replica(incarnation).as_u64() };
        let replica =
            if incarnation == 0 || known.contains(&id) { log.group(id) } else { log.create_group(id) };
        match replica.state() {
            Ok(state) => return Ok((replica, state.vote.clone(), is_lost && state.vote.is_none())),
            Err(LogError::Quarantined { .. }) => is_lost = true,
            Err(error) => return Err(error),
        }
    }
    Err(LogError::Stopped)
}
