//! Forms a fixed cluster, once.
//!
//! Every node draws its own id. Before the first group starts, each node asks every other one of the configuration for
//! its id and the nodes that it has met. Once all have met the same nodes (see [`meeting`]), each computes the same
//! layout from the same names and ids, and saves it. A node that finds a layout at a peer adopts it, if it is in it. A
//! node that is not in it has lost its disk: it must be replaced under its new id, and never takes its old place.
//!
//! If all founders have lost their disks, only nodes that joined later know that there is a cluster. They look for the
//! founders, and show them the map; therefore a node listens for a while before it founds a cluster.
//!
//! Before the layout is saved, the node's first life is made durable in its log. From then on, an empty log means that
//! the log was wiped, and the node refuses to start: it would vote again without its memory.

pub mod meeting;

use crate::config::{NodeConfig, PeerConfig};
use crate::env::net::Stream;
use crate::ids::NodeId;
use crate::layout::{self, Layout, LayoutError};
use crate::map::current::MapFileError;
use crate::map::{Map, MapError, current, join};
use crate::peer::connection::{HandshakeError, dial, next_frame, write_out};
use crate::peer::host::Host;
use bytes::BytesMut;
use futures_util::future::join_all;
use hapax_core::{Blob, ErrorCode, META_SHARD};
use hapax_store::disk::Disk;
use hapax_store::log::{Log, LogError};
use hapax_wire::Decoder;
use hapax_wire::peer::{
    Channel, LivesAsk, MapAsk, MeetAsk, MeetReply, PeerBody, PeerFrame, Roster, RosterAsk, RosterNode,
};
use hapax_wire::version::VERSION_OF_MAPS;
use meeting::Meeting;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Interval between rounds.
const PAUSE: Duration = Duration::from_millis(100);
/// Timeout for one peer's answer.
const ANSWER: Duration = Duration::from_secs(2);
/// How long a node that starts waits for the maps of its peers.
const NEWER_MAP: Duration = Duration::from_secs(1);

/// The progress of formation, for logs and status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Nodes met, this one included.
    pub met: usize,
    /// Nodes of the configuration.
    pub of: usize,
    /// The names of those not met yet, and the reasons, as far as they are known.
    pub missing: Vec<(String, String)>,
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
    /// A file could not be written.
    #[error("the map of the cluster could not be saved: {0}")]
    Io(#[from] io::Error),
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The log is empty although the cluster was formed.
    #[error(
        "the log is empty although this node was in the cluster: a part of the data directory was wiped. If the other \
         nodes serve, wipe all of it to let this one join as a new one; otherwise keep it, and see docs/backup.md"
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
    /// The cluster goes on without this node.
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
pub type Place<'a> = &'a (dyn Fn(&[(NodeId, String)]) -> Layout + Send + Sync);

/// Reads the map, if this node is in a cluster; before anything is written to the log.
///
/// # Errors
/// [`FormationError`], if this node no longer has a place in it.
pub fn recall(
    config: &NodeConfig,
    disk: &dyn Disk,
    dir: &Path,
    log: &Log,
) -> Result<Option<Map>, FormationError> {
    let founded = || Ok(Layout::load(disk, dir, config.cluster)?.map(|layout| layout.to_map(config.cluster)));
    let found = match current::load(disk, dir, config.cluster)? {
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

/// Takes the map that was `recalled`, joins the cluster of a node of the configuration, or founds one with all of them.
///
/// # Errors
/// [`FormationError`]. Peers that do not answer are waited for.
pub async fn form(
    host: &Host,
    config: &NodeConfig,
    disk: &dyn Disk,
    dir: &Path,
    recalled: Option<Map>,
    place: Place<'_>,
    progress: &(dyn Fn(Progress) + Send + Sync),
) -> Result<Map, FormationError> {
    // Peers that start at the same time, or have lost their disks, must find the cluster here.
    if let Some(map) = &recalled {
        host.set_roster(map.to_roster());
        host.hear(map.clone());
    }
    let map = match recalled {
        Some(map) => match newer_map(host, config, &map).await? {
            Some(newer) => {
                current::save(disk, dir, &newer)?;
                check_membership(&newer, config)?;
                newer
            }
            None => map,
        },
        None => {
            host.lives().save().await?;
            match agree(host, config, place, progress).await? {
                Agreed::Founded(layout) => {
                    layout.save(disk, dir, config.cluster)?;
                    layout.to_map(config.cluster)
                }
                Agreed::Joined(map) => {
                    current::save(disk, dir, &map)?;
                    map
                }
            }
        }
    };
    host.set_roster(map.to_roster());
    Ok(map)
}

/// Asks all peers for a newer map before any replica starts. Nodes that were given up for lost may come back together, as a
/// quorum of a group that was recovered without them.
async fn newer_map(host: &Host, config: &NodeConfig, own: &Map) -> Result<Option<Map>, FormationError> {
    let others = own.nodes.iter().filter(|node| node.id != config.node);
    let peers = others.filter_map(|node| PeerConfig::of(node, &config.peers));
    let configured = config.peers.iter().filter(|peer| peer.name != config.name).cloned();
    let addrs: BTreeSet<String> =
        peers.chain(configured).map(|peer| peer.peer_addr).chain(config.join.clone()).collect();
    let answers = join_all(addrs.iter().map(|addr| timeout(NEWER_MAP, changed_map(host, own, addr)))).await;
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
async fn changed_map(host: &Host, own: &Map, addr: &str) -> Option<Blob> {
    let dialled = dial(addr, host.me(), Channel::Control, NEWER_MAP).await.ok();
    let (mut stream, mut decoder, _) = dialled.filter(|(_, _, it)| it.version >= VERSION_OF_MAPS)?;
    let bytes = ask_map(&mut stream, &mut decoder).await?;
    // A node that was removed reports nothing: what it knows must not stop a cluster that was recovered without it.
    let is_next = |map: Map| map.version > own.version && map.node(host.me().node).is_some();
    if !Map::from_bytes(bytes.as_slice()).is_ok_and(is_next) {
        return Some(bytes);
    }
    // If the peer is a copy, it learns so from this, and keeps its map to itself.
    let lives = host.lives().report_of_others();
    exchange(&mut stream, &mut decoder, LivesAsk { lives }.into()).await.ok()?;
    ask_map(&mut stream, &mut decoder).await
}

async fn ask_map(stream: &mut Stream, decoder: &mut Decoder) -> Option<Blob> {
    match exchange(stream, decoder, MapAsk { version: 1 }.into()).await {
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

/// How a node came into a cluster.
enum Agreed {
    /// It founded the cluster with all others.
    Founded(Layout),
    /// The cluster was there, and took it in.
    Joined(Map),
}

/// Meets every node of the configuration, until all have met the same nodes or one has a layout.
async fn agree(
    host: &Host,
    config: &NodeConfig,
    place: Place<'_>,
    progress: &(dyn Fn(Progress) + Send + Sync),
) -> Result<Agreed, FormationError> {
    if !config.join.is_empty() {
        return join(host, config, progress).await.map(Agreed::Joined);
    }
    let mut peers: Vec<&PeerConfig> = config.peers.iter().collect();
    peers.sort_by(|a, b| a.name.cmp(&b.name));
    let me = peers.iter().position(|peer| peer.name == config.name).unwrap_or(peers.len());
    let mut meeting = Meeting::new(config.node, me, peers.len());
    let names: Vec<String> = peers.iter().map(|peer| peer.name.clone()).collect();
    let mut reported = None;
    let mut ready_since = None;
    loop {
        let mut missing = Vec::new();
        // Nodes of a cluster look for this one: it has lost its disk, whatever the configuration says of its founders.
        let heard = host.heard();
        for node in heard.iter().flat_map(|map| &map.nodes).filter(|node| node.name != config.name) {
            let Some(peer) = PeerConfig::of(node, &config.peers) else { continue };
            match join::ask(host.me(), config, &peer.peer_addr).await {
                Ok(map) => return Ok(Agreed::Joined(map)),
                Err(why) => missing.push((peer.name, format!("it has a cluster: {why}"))),
            }
        }
        for (i, peer) in peers.iter().enumerate().filter(|(i, _)| *i != me) {
            match timeout(ANSWER, ask(host, &peer.peer_addr)).await {
                Ok(Ok(met)) if met.name != peer.name && met.node == config.node => {
                    let (addr, expected) = (peer.peer_addr.clone(), peer.name.clone());
                    return Err(FormationError::WrongName { addr, expected, found: met.name });
                }
                // That node will fail by itself, and may come back with the correct configuration.
                Ok(Ok(met)) if met.name != peer.name => {
                    missing.push((peer.name.clone(), format!("{} answers at its address", met.name)));
                }
                Ok(Ok(Met { roster: Some(roster), .. })) => {
                    let layout = Layout::from_roster(&roster);
                    // The first one has each founder, and changes nothing.
                    if layout.version == 1 && layout.nodes.iter().any(|(node, _)| *node == config.node) {
                        return Ok(Agreed::Founded(layout));
                    }
                    match join::ask(host.me(), config, &peer.peer_addr).await {
                        Ok(map) => return Ok(Agreed::Joined(map)),
                        Err(why) => missing.push((peer.name.clone(), format!("it has a cluster: {why}"))),
                    }
                }
                Ok(Ok(met)) => meeting.note_answer(i, met.node, met.met),
                Ok(Err(error)) => missing.push((peer.name.clone(), error.to_string())),
                Err(_) => missing.push((peer.name.clone(), "it does not answer".to_owned())),
            }
        }
        let founded = meeting.end_round();
        let met = meeting.announced().iter().zip(&names);
        host.set_met(met.map(|(id, name)| RosterNode { id: id.as_u64(), name: name.clone() }).collect());
        let waited = founded.is_some().then(|| ready_since.get_or_insert_with(Instant::now).elapsed());
        if waited.is_some_and(|waited| waited < Duration::from_millis(config.timing.founding_ms)) {
            sleep(PAUSE).await;
            continue;
        }
        if let Some(nodes) = founded.filter(|_| host.heard().is_none()) {
            let nodes: Vec<_> = nodes.into_iter().zip(names).collect();
            return Ok(Agreed::Founded(place(&nodes)));
        }
        if missing.is_empty() {
            // The others only have to learn of it.
            sleep(PAUSE / 5).await;
            continue;
        }
        // A node may be missing for two reasons, or not be in the configuration.
        let met = names.iter().filter(|name| missing.iter().all(|(it, _)| it != *name)).count();
        let now = Progress { met, of: peers.len(), missing };
        if reported.as_ref() != Some(&now) {
            progress(now.clone());
            reported = Some(now);
        }
        sleep(PAUSE).await;
    }
}

/// Asks the nodes that the configuration names for a place in their cluster, until one gives it.
async fn join(
    host: &Host,
    config: &NodeConfig,
    progress: &(dyn Fn(Progress) + Send + Sync),
) -> Result<Map, FormationError> {
    let mut reported = None;
    loop {
        let mut missing = Vec::new();
        for addr in &config.join {
            match join::ask(host.me(), config, addr).await {
                Ok(map) => return Ok(map),
                Err(why) => missing.push((addr.clone(), why)),
            }
        }
        let now = Progress { met: 0, of: config.join.len(), missing };
        if reported.as_ref() != Some(&now) {
            progress(now.clone());
            reported = Some(now);
        }
        sleep(10 * PAUSE).await;
    }
}

#[derive(Debug, thiserror::Error)]
enum AskError {
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("the reply does not match the request")]
    Confused,
}

/// A peer's answer.
struct Met {
    node: NodeId,
    name: String,
    /// The nodes that it has met, in the order of their names; absent if its version does not report them.
    met: Option<Vec<NodeId>>,
    roster: Option<Roster>,
}

async fn ask(host: &Host, addr: &str) -> Result<Met, AskError> {
    let me = host.me();
    let (mut stream, mut decoder, _) = dial(addr, me, Channel::Control, ANSWER).await?;
    match exchange(&mut stream, &mut decoder, MeetAsk.into()).await? {
        PeerBody::MeetReply(MeetReply { node, name, met, roster }) => {
            let met = met.iter().map(|node| NodeId::from_u64(node.id)).collect();
            Ok(Met { node: NodeId::from_u64(node), name, met: Some(met), roster })
        }
        PeerBody::Refused(refused) if refused.refusal.code == ErrorCode::Invalid => {
            let body = RosterAsk { node: me.node.as_u64(), name: me.name.clone(), roster: host.roster() };
            match exchange(&mut stream, &mut decoder, body.into()).await? {
                PeerBody::RosterReply(reply) => {
                    let (node, name, roster) = (NodeId::from_u64(reply.node), reply.name, reply.roster);
                    Ok(Met { node, name, met: None, roster })
                }
                _ => Err(AskError::Confused),
            }
        }
        _ => Err(AskError::Confused),
    }
}

async fn exchange(stream: &mut Stream, decoder: &mut Decoder, body: PeerBody) -> Result<PeerBody, AskError> {
    let mut out = BytesMut::new();
    (PeerFrame { rpc: 1, body }).put(&mut out).map_err(|_| AskError::Confused)?;
    write_out(stream, &out).await?;
    let frame = next_frame(stream, decoder).await?.ok_or(AskError::Confused)?;
    Ok(PeerFrame::take(&frame).map_err(|_| AskError::Confused)?.body)
}
