//! Brings a node into its cluster at each start.
//!
//! Every node draws its own id. One without a map asks all nodes that it knows of, and joins the cluster that it finds. If there
//! is none, and `hapax init` permits one, it asks every other node of the configuration for its id and the nodes that it has met. Once
//! all have met the same nodes (see [`meeting`]), each computes the same layout from the same names and ids, and saves it. A
//! node that finds a layout at a peer adopts it, if it is in it. A node that is not in it has lost its disk: it must be replaced
//! under its new id, and never resumes its old replicas.
//!
//! Silence does not show that there is no cluster, so founding is a command: `hapax init`. If that command founds a second one,
//! [`hapax_raft::founding_record`] stops it when the two meet.
//!
//! Before the layout is saved, the node's first boot record is made durable in its log. From then on, an empty log means
//! that the log was wiped, and the node refuses to start: it would vote again without its memory.

pub mod meeting;
mod search;

use crate::founding::exchange::{self, ANSWER_TIMEOUT};
use crate::peer_state::PeerState;
use futures_util::future::join_all;
use hapax_core::cluster_history::SharedTenants;
use hapax_core::{Blob, META_SHARD};
use hapax_raft::base::atomic_file::AtomicFileError;
use hapax_raft::base::cluster_history;
use hapax_raft::base::config::NodeConfig;
use hapax_raft::base::current_map;
use hapax_raft::base::current_map::MapFileError;
use hapax_raft::base::layout::{self, Layout, LayoutError};
use hapax_raft::base::security::Stream;
use hapax_raft::founding_record::record::Record;
use hapax_raft::transport::connection::{dial, request};
use hapax_store::disk::Disk;
use hapax_store::log::{Log, LogError};
use hapax_wire::Decoder;
use hapax_wire::founding::{NodeState, Stage};
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Map, MapError};
use hapax_wire::peer::{BootReportAsk, Channel, MapAsk, PeerBody, PeerFrame};
use search::{Entry, name_of, search};
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::time::timeout;

/// How long a node that starts waits for the foundings of its peers, and then for their maps.
const PEER_STATE_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause between two rounds of a restored node that waits.
const RESTORED_INTERVAL: Duration = Duration::from_secs(1);

/// What a node without a cluster waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// For a cluster to join, or for `hapax init`.
    Waiting {
        /// The nodes that are silent or of no use, each with the reason.
        missing: Vec<(String, String)>,
    },
    /// It was restored from a backup, and waits for `hapax init`.
    Restored {
        /// The nodes that are silent or of no use, each with the reason.
        missing: Vec<(String, String)>,
    },
    /// For the other founders, after `hapax init`.
    Meeting {
        /// Nodes met, this one included.
        met: usize,
        /// Nodes of the configuration.
        of: usize,
        /// The nodes that are silent or of no use, each with the reason.
        missing: Vec<(String, String)>,
    },
}

impl std::fmt::Display for Progress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        const WAITING: &str = "waiting for a cluster, or for `hapax init`";
        let (before, missing) = match self {
            Self::Waiting { missing } => f.write_str(WAITING).map(|()| ("; asked", missing))?,
            Self::Restored { missing } => {
                write!(f, "restored from a backup; {WAITING}").map(|()| ("; asked", missing))?
            }
            Self::Meeting { met, of, missing } => {
                write!(f, "{met} of {of} nodes met").map(|()| ("; waiting for", missing))?
            }
        };
        let separators = std::iter::once(before).chain(std::iter::repeat(","));
        separators.zip(missing).try_for_each(|(before, (name, why))| write!(f, "{before} {name} ({why})"))
    }
}

/// Passes on each progress that differs from the last.
struct Reporter<'a> {
    to: &'a (dyn Fn(Progress) + Send + Sync),
    last: Option<Progress>,
}

impl Reporter<'_> {
    fn report(&mut self, progress: Progress) {
        if self.last.as_ref() != Some(&progress) {
            (self.to)(self.last.insert(progress).clone());
        }
    }
}

/// The reason why a cluster cannot be formed or joined.
#[derive(Debug, thiserror::Error)]
pub enum FormationError {
    /// The layout file cannot be used.
    #[error(transparent)]
    Layout(#[from] LayoutError),
    /// The map file.
    #[error(transparent)]
    Map(#[from] MapFileError),
    /// The file with the founding.
    #[error("the file `founding` cannot be read: {0}. Copy it from another node of the cluster")]
    Founding(#[from] AtomicFileError),
    /// A file could not be written.
    #[error("the map of the cluster could not be saved: {0}")]
    Io(#[from] io::Error),
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The log is empty although the cluster was formed.
    #[error(
        "the log is empty although this node was in the cluster: a part of the data directory was wiped. If the other \
         nodes serve, wipe all of it to let this one join as a new one; otherwise keep it, and see \
         docs/runbooks/lost-disk.md"
    )]
    LogWiped,
    /// There are replicas, but nothing says where they belong.
    #[error(
        "the data directory has replicas but no map: `hapax restore` did not finish, or a file was removed. Empty the \
         directory, then restore again or let the node join its cluster"
    )]
    NoMap,
    /// The data directory belongs to another node of the cluster.
    #[error("this is the directory of another node, {owner}, not of {name}")]
    OtherNode {
        /// Its node.
        owner: String,
        /// This node.
        name: String,
    },
    /// The cluster continues without this node.
    #[error("node {0:?} was removed from the cluster: wipe its data directory to let it join as a new one")]
    Removed(String),
    /// The same, and the cluster may have lost records that this node has.
    #[error(
        "node {0:?} was removed from the cluster, which has been recovered: its data directory may have records that \
         the cluster lost. Move it aside to let the node join as a new one"
    )]
    LeftBehind(String),
    /// A peer has a map that this program cannot use.
    #[error("the map of the node at {0}: {1}")]
    PeerMap(String, MapError),
    /// There are two clusters with this id.
    #[error(
        "the node at {0} comes from another restore or recovery of this cluster, and both would grant the same keys: \
         keep one, and start the other nodes with empty data directories"
    )]
    Diverged(String),
    /// This node runs where the configuration has another one.
    #[error(
        "the configuration has {expected:?} at {addr}, but this node answers there, and is named {found:?}: one \
         of the names is wrong"
    )]
    WrongName {
        /// The address.
        addr: String,
        /// The configured name.
        expected: String,
        /// This node's name.
        found: String,
    },
}

/// Computes the layout of the nodes, sorted by name; every node must compute the same.
pub type LayoutFn<'a> = &'a (dyn Fn(&[(NodeId, String)]) -> Layout + Send + Sync);

/// Reads the map, if this node is in a cluster; before anything is written to the log.
///
/// # Errors
/// [`FormationError`], if this node is no longer a member.
pub fn recall(
    config: &NodeConfig,
    disk: &dyn Disk,
    dir: &Path,
    log: &Log,
) -> Result<Option<Map>, FormationError> {
    let founded = || Ok(Layout::load(disk, dir, config.cluster)?.map(|layout| layout.to_map(config.cluster)));
    let found = match current_map::load(disk, dir, config.cluster)? {
        // The process may have ended between the two files.
        Some(map) => layout::retire(disk, dir).map(|()| Some(map))?,
        None => founded().map_err(FormationError::Layout)?,
    };
    let Some(map) = found else {
        let has_replicas = log.groups().iter().any(|group| group.shard <= META_SHARD);
        return if has_replicas { Err(FormationError::NoMap) } else { Ok(None) };
    };
    if log.is_new() {
        return Err(FormationError::LogWiped);
    }
    check_membership(&map, config)?;
    Ok(Some(map))
}

/// Takes the map that was `recalled`, joins the cluster of another node, or founds one.
///
/// # Errors
/// [`FormationError`]. Peers that do not answer are waited for.
pub async fn form(
    peer_state: &PeerState,
    config: &NodeConfig,
    disk: &dyn Disk,
    dir: &Path,
    recalled: Option<Map>,
    make_layout: LayoutFn<'_>,
    progress: &(dyn Fn(Progress) + Send + Sync),
) -> Result<Map, FormationError> {
    let mut reporter = Reporter { to: progress, last: None };
    let map = match recalled {
        Some(map) => resume(peer_state, config, (disk, dir), map, &mut reporter).await?,
        None => {
            peer_state.boot_records().save().await?;
            peer_state.founding().open_empty();
            reporter.report(Progress::Waiting { missing: Vec::new() });
            let (entry, record) = search(peer_state, config, make_layout, &mut reporter).await?;
            record.save(disk, dir)?;
            save_shared_tenants(config, &entry, (disk, dir))?;
            let map = match entry {
                Entry::Founded(layout) => {
                    layout.save(disk, dir, config.cluster)?;
                    layout.to_map(config.cluster)
                }
                Entry::Joined(map) => {
                    current_map::save(disk, dir, &map)?;
                    map
                }
            };
            peer_state.founding().open(&map, record, Stage::Starting);
            map
        }
    };
    peer_state.set_roster(map.to_roster());
    peer_state.founding().follow(&map, Stage::Starting);
    save_record(peer_state, disk, dir)?;
    Ok(map)
}

/// Notes the tenants that a founder must ask other regions about.
fn save_shared_tenants(
    config: &NodeConfig,
    entry: &Entry,
    (disk, dir): (&dyn Disk, &Path),
) -> io::Result<()> {
    let is_founder = !matches!(entry, Entry::Joined(map) if map.version > 1);
    let Some(region) = config.region.as_ref().filter(|_| is_founder) else { return Ok(()) };

    let shared =
        region.peers.iter().flat_map(|(name, peer)| peer.tenants.iter().map(|it| (name.clone(), it.clone())));
    cluster_history::save_founded(disk, dir, SharedTenants::founded(shared))
}

/// Goes on with the map of the data directory, or a newer one.
async fn resume(
    peer_state: &PeerState,
    config: &NodeConfig,
    (disk, dir): (&dyn Disk, &Path),
    map: Map,
    reporter: &mut Reporter<'_>,
) -> Result<Map, FormationError> {
    let record = Record::load(disk, dir)?;
    let awaits_init = record.is_fresh_restore;
    peer_state.founding().open(&map, record, if awaits_init { Stage::Restored } else { Stage::Starting });
    if awaits_init {
        await_init(peer_state, config, (disk, dir), reporter).await?;
    }
    // Peers that start at the same time, or have lost their disks, must find the cluster here.
    peer_state.set_roster(map.to_roster());
    peer_state.hear(map.clone());
    let Some(newer) = newer_map(peer_state, config, &map).await? else { return Ok(map) };
    current_map::save(disk, dir, &newer)?;
    check_membership(&newer, config)?;
    Ok(newer)
}

/// Waits until `hapax init` has seen every node, and this one as the only restored one.
async fn await_init(
    peer_state: &PeerState,
    config: &NodeConfig,
    (disk, dir): (&dyn Disk, &Path),
    reporter: &mut Reporter<'_>,
) -> Result<(), FormationError> {
    let mut changes = peer_state.founding().changes();
    reporter.report(Progress::Restored { missing: Vec::new() });
    loop {
        save_record(peer_state, disk, dir)?;
        if matches!(peer_state.founding().permit().as_slice(), [only] if only.node == config.node) {
            return Ok(());
        }
        let ask = async {
            let answers =
                exchange::ask_all(peer_state, exchange::addresses(peer_state, config, None), ANSWER_TIMEOUT)
                    .await;
            let trouble = |(addr, answer): (String, Result<NodeState, String>)| {
                let has_map = |peer: NodeState| peer.node != config.node && peer.side.is_some();
                let why = answer.map(|peer| has_map(peer).then(|| "it has another cluster".to_owned()));
                Some((name_of(config, &addr), why.unwrap_or_else(Some)?))
            };
            reporter
                .report(Progress::Restored { missing: answers.into_iter().filter_map(trouble).collect() });
            tokio::time::sleep(RESTORED_INTERVAL).await;
        };
        tokio::select! {
            () = ask => {}
            _sender_lives = changes.changed() => {}
        }
    }
}

fn save_record(peer_state: &PeerState, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    if let Some(record) = peer_state.founding().unsaved() {
        record.save(disk, dir)?;
        peer_state.founding().set_saved(record);
    }
    Ok(())
}

/// Asks all peers for a newer map before any replica starts. Nodes that were given up for lost may come back together, as a
/// quorum of a group that was recovered without them. The map of another founding is never taken: it would end this node's.
async fn newer_map(
    peer_state: &PeerState,
    config: &NodeConfig,
    own: &Map,
) -> Result<Option<Map>, FormationError> {
    let Some(before) = peer_state.founding().state().and_then(|state| state.side) else { return Ok(None) };
    let mut addrs = Vec::new();
    for (addr, answer) in
        exchange::ask_all(peer_state, exchange::addresses(peer_state, config, Some(own)), PEER_STATE_TIMEOUT)
            .await
    {
        let Ok(peer) = answer else { continue };
        let Some(theirs) = &peer.side else { continue };
        if !theirs.has_diverged_from(&before) {
            addrs.extend(theirs.shares_founding(&before).then_some(addr));
            continue;
        }
        // The other one is there first. A cluster that has stopped already starts, so that its keys can be listed.
        let is_first = peer.stage == Stage::Running || theirs.outranks(&before);
        let is_chosen = before.rank.kept_ms > theirs.rank.kept_ms;
        if is_first && !is_chosen && peer.serving().is_some() && before.stopped_for().is_none() {
            return Err(FormationError::Diverged(addr));
        }
    }
    let answers =
        join_all(addrs.iter().map(|addr| timeout(PEER_STATE_TIMEOUT, changed_map(peer_state, own, addr))))
            .await;
    let mut newest: Option<Map> = None;
    for (addr, answer) in addrs.into_iter().zip(answers) {
        let Ok(Some(bytes)) = answer else { continue };
        let map = Map::from_bytes(bytes.as_slice())
            .map_err(|error| FormationError::PeerMap(addr.clone(), error))?;
        if map.has_diverged_from(own) {
            return Err(FormationError::Diverged(addr));
        }
        if map.cluster == own.cluster && map.version > newest.as_ref().unwrap_or(own).version {
            newest = Some(map);
        }
    }
    Ok(newest)
}

/// The map of the node at `addr`, if it answers and its cluster has ever changed.
async fn changed_map(peer_state: &PeerState, own: &Map, addr: &str) -> Option<Blob> {
    let dialled = dial(addr, peer_state.me(), Channel::Control, PEER_STATE_TIMEOUT).await.ok();
    let (mut stream, mut decoder, _) = dialled?;
    let bytes = ask_map(&mut stream, &mut decoder).await?;
    // A node that was removed reports nothing: what it knows must not stop a cluster that was recovered without it.
    let is_next = |map: Map| map.version > own.version && map.node(peer_state.me().node).is_some();
    if !Map::from_bytes(bytes.as_slice()).is_ok_and(is_next) {
        return Some(bytes);
    }
    // If the peer is a copy, it learns so from this, and keeps its map to itself.
    let boot_records = peer_state.boot_records().report_of_others();
    request(&mut stream, &mut decoder, PeerFrame { rpc: 1, body: BootReportAsk { boot_records }.into() })
        .await
        .ok()?;
    ask_map(&mut stream, &mut decoder).await
}

async fn ask_map(stream: &mut Stream, decoder: &mut Decoder) -> Option<Blob> {
    match request(stream, decoder, PeerFrame { rpc: 1, body: MapAsk { version: 1 }.into() }).await {
        Ok(PeerBody::MapReply(reply)) => reply.map,
        _ => None,
    }
}

fn check_membership(map: &Map, config: &NodeConfig) -> Result<(), FormationError> {
    match map.node(config.node) {
        Some(own) if own.name == config.name => Ok(()),
        Some(other) => {
            Err(FormationError::OtherNode { owner: other.name.clone(), name: config.name.clone() })
        }
        None if map.rows.iter().any(|row| !row.lineage.old.is_empty()) => {
            Err(FormationError::LeftBehind(config.name.clone()))
        }
        None => Err(FormationError::Removed(config.name.clone())),
    }
}
