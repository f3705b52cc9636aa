//! Gets a node its first map: it joins the cluster that it finds, or founds one.
//!
//! Contract: a node that has seen a sign of a cluster founds none. It founds one only with exactly the nodes that
//! `hapax init` has permitted.

use super::meeting::Meeting;
use super::{FormationError, LayoutFn, Progress, Reporter};
use crate::founding::exchange::{self, ANSWER_TIMEOUT};
use crate::join;
use crate::peer_state::PeerState;
use hapax_core::ErrorCode;
use hapax_raft::base::config::{NodeConfig, PeerConfig};
use hapax_raft::base::layout::Layout;
use hapax_raft::founding_record::record::Record;
use hapax_raft::transport::connection::{dial, request};
use hapax_wire::founding::{Founder, NodeState, Stage};
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;
use hapax_wire::peer::{Channel, MeetAsk, PeerBody, PeerFrame, RosterNode};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// The pause between two rounds of a node that may found the cluster.
const MEETING_INTERVAL: Duration = Duration::from_millis(100);
/// The same, once all founders answer: they only have to learn of each other.
const AGREEING_INTERVAL: Duration = Duration::from_millis(20);
/// The pause between two rounds of a node that waits for a cluster.
const WAITING_INTERVAL: Duration = Duration::from_millis(500);

/// How a node came into a cluster.
pub(super) enum Entry {
    /// It is one of the founders.
    Founded(Layout),
    /// The cluster was there, and took it in.
    Joined(Map),
}

/// The nodes that a round did not get on with, each with the reason.
type Missing = Vec<(String, String)>;

/// Asks all known nodes in rounds, until this one is in a cluster.
pub(super) async fn search(
    peer_state: &PeerState,
    config: &NodeConfig,
    make_layout: LayoutFn<'_>,
    reporter: &mut Reporter<'_>,
) -> Result<(Entry, Record), FormationError> {
    let mut founders = Founders::new(config);
    let mut changes = peer_state.founding().changes();
    loop {
        let permit = peer_state.founding().permit();
        let mut addrs = exchange::addresses(peer_state, config, peer_state.heard().as_ref());
        addrs.extend(permit.iter().filter(|it| it.node != config.node).map(|it| it.peer_addr.clone()));
        let (mut answered, mut missing) = (Vec::new(), Missing::new());
        for (addr, answer) in exchange::ask_all(peer_state, addrs.clone(), ANSWER_TIMEOUT).await {
            match answer {
                Ok(peer) => answered.push((addr, peer)),
                Err(why) => missing.push((name_of(config, &addr), why)),
            }
        }
        check_own_name(config, &answered)?;
        answered.retain(|(_, peer)| peer.side.is_some());
        if let Some(entered) = enter_best(peer_state, config, &mut answered, &mut missing).await {
            return Ok(entered);
        }
        let may_found = permit.iter().any(|founder| founder.node == config.node);
        if may_found
            && missing.is_empty()
            && let Some(nodes) = founders.round(peer_state, config, &permit, &mut missing).await
        {
            if !may_have_missed_a_cluster(peer_state, config, &addrs) {
                let record =
                    Record::founded(nodes.iter().map(|(id, _)| *id), peer_state.env().clock.wall_ms());
                return Ok((Entry::Founded(make_layout(&nodes)), record));
            }
            missing.push(("a cluster".to_owned(), "one of its nodes has dialled this one".to_owned()));
        }
        missing.sort();
        let pause = match (may_found, missing.is_empty()) {
            (true, true) => AGREEING_INTERVAL,
            (true, false) => MEETING_INTERVAL,
            (false, _) => WAITING_INTERVAL,
        };
        if !may_found {
            reporter.report(Progress::Waiting { missing });
        } else if !missing.is_empty() {
            // A node may be missing for two reasons, or not be in the configuration.
            let is_met = |peer: &&PeerConfig| missing.iter().all(|(name, _)| *name != peer.name);
            let met = config.peers.iter().filter(is_met).count();
            reporter.report(Progress::Meeting { met, of: config.peers.len(), missing });
        }
        let _or_news = timeout(pause, changes.changed()).await;
    }
}

/// Whether a cluster has shown itself whose nodes are not all among the `asked` ones, which have answered that they are empty.
fn may_have_missed_a_cluster(peer_state: &PeerState, config: &NodeConfig, asked: &BTreeSet<String>) -> bool {
    let heard = peer_state.heard();
    let is_unknown = |node| PeerConfig::of(node, &config.peers).is_none();
    heard.iter().flat_map(|map| &map.nodes).any(is_unknown)
        || !exchange::addresses(peer_state, config, heard.as_ref()).is_subset(asked)
}

/// The configured name of the node at a peer address; the address if there is none.
pub(super) fn name_of(config: &NodeConfig, addr: &str) -> String {
    config.peers.iter().find(|peer| peer.peer_addr == addr).map_or(addr, |peer| &peer.name).to_owned()
}

/// Fails if this node answers where the configuration has another one.
fn check_own_name(config: &NodeConfig, answered: &[(String, NodeState)]) -> Result<(), FormationError> {
    let mut others = config.peers.iter().filter(|peer| peer.name != config.name);
    let is_own = |addr: &str| answered.iter().any(|(at, peer)| at == addr && peer.node == config.node);
    match others.find(|peer| is_own(&peer.peer_addr)) {
        Some(PeerConfig { name, peer_addr, .. }) => Err(FormationError::WrongName {
            addr: peer_addr.clone(),
            expected: name.clone(),
            found: config.name.clone(),
        }),
        None => Ok(()),
    }
}

/// Enters the cluster of one of these peers. If there are rivals, it tries only the one that will continue.
async fn enter_best(
    peer_state: &PeerState,
    config: &NodeConfig,
    peers: &mut [(String, NodeState)],
    missing: &mut Missing,
) -> Option<(Entry, Record)> {
    peers.sort_by_key(|(_, peer)| {
        peer.serving().map(|side| (!side.has_quorum, Reverse(side.rank.kept_ms), side.rank.founding))
    });
    let best = peers.iter().find_map(|(_, peer)| peer.serving());
    for (addr, peer) in &*peers {
        let why = match peer.serving() {
            None if peer.stage == Stage::Restored => "it was restored, and waits for `hapax init`".to_owned(),
            None => "its cluster has stopped for another one".to_owned(),
            Some(side) if best.is_some_and(|best| best.is_rival_of(side)) => {
                "it has a second cluster".to_owned()
            }
            Some(side) => match enter(peer_state, config, addr).await {
                Ok(entry) => return Some((entry, Record { rank: side.rank, ..Record::default() })),
                Err(why) => format!("it has a cluster: {why}"),
            },
        };
        missing.push((name_of(config, addr), why));
    }
    None
}

async fn enter(peer_state: &PeerState, config: &NodeConfig, addr: &str) -> Result<Entry, String> {
    let layout = exchange::roster(peer_state, addr).await?.as_ref().map(Layout::from_roster);
    // The first one has each founder, and changes nothing.
    match layout.filter(|it| it.version == 1 && it.nodes.iter().any(|(node, _)| *node == config.node)) {
        Some(layout) => Ok(Entry::Founded(layout)),
        None => join::ask(peer_state.me(), config, addr).await.map(Entry::Joined),
    }
}

/// This node's meeting with the nodes of its configuration.
struct Founders<'a> {
    /// Sorted by name.
    peers: Vec<&'a PeerConfig>,
    meeting: Meeting,
}

impl<'a> Founders<'a> {
    fn new(config: &'a NodeConfig) -> Self {
        let mut peers: Vec<&PeerConfig> = config.peers.iter().collect();
        peers.sort_by(|a, b| a.name.cmp(&b.name));
        let me = peers.iter().position(|peer| peer.name == config.name).unwrap_or(peers.len());
        Self { meeting: Meeting::new(config.node, me, peers.len()), peers }
    }

    /// One round; returns the founders if they may found the cluster now.
    async fn round(
        &mut self,
        peer_state: &PeerState,
        config: &NodeConfig,
        permit: &[Founder],
        missing: &mut Missing,
    ) -> Option<Vec<(NodeId, String)>> {
        let is_permitted = |node: NodeId| permit.iter().any(|it| it.node == node);
        for (i, peer) in self.peers.iter().enumerate().filter(|(_, peer)| peer.name != config.name) {
            let why = match timeout(ANSWER_TIMEOUT, ask(peer_state, &peer.peer_addr)).await {
                // That node will fail by itself, and may come back with the correct configuration.
                Ok(Ok(met)) if met.name != peer.name => format!("{} answers at its address", met.name),
                // The next round enters its cluster.
                Ok(Ok(met)) if met.has_roster => continue,
                Ok(Ok(met)) if !is_permitted(met.node) => "it was wiped: run `hapax init` again".to_owned(),
                Ok(Ok(met)) => {
                    self.meeting.note_answer(i, met.node, met.met);
                    continue;
                }
                Ok(Err(why)) => why,
                Err(_) => "it does not answer".to_owned(),
            };
            missing.push((peer.name.clone(), why));
        }
        let agreed = self.meeting.end_round();
        let names = self.peers.iter().map(|peer| peer.name.clone());
        let met = self.meeting.announced().iter().zip(names.clone());
        peer_state.set_met(met.map(|(id, name)| RosterNode { id: id.as_u64(), name }).collect());
        Some(agreed?.into_iter().zip(names).collect())
    }
}

/// A peer's answer in a meeting.
struct Met {
    node: NodeId,
    name: String,
    /// The nodes that it has met, in the order of their names; absent if its version does not report them.
    met: Option<Vec<NodeId>>,
    has_roster: bool,
}

async fn ask(peer_state: &PeerState, addr: &str) -> Result<Met, String> {
    let dialled = dial(addr, peer_state.me(), Channel::Control, ANSWER_TIMEOUT).await;
    let (mut stream, mut decoder, welcome) = dialled.map_err(|error| error.to_string())?;
    let (node, name) = (NodeId::from_u64(welcome.node), welcome.name);
    match request(&mut stream, &mut decoder, PeerFrame { rpc: 1, body: MeetAsk.into() }).await? {
        PeerBody::MeetReply(reply) => {
            let met = reply.met.iter().map(|node| NodeId::from_u64(node.id)).collect();
            Ok(Met { node, name, met: Some(met), has_roster: reply.roster.is_some() })
        }
        PeerBody::Refused(refused) if refused.refusal.code == ErrorCode::Invalid => {
            Ok(Met { node, name, met: None, has_roster: exchange::roster(peer_state, addr).await?.is_some() })
        }
        _ => Err("the reply does not match the request".to_owned()),
    }
}
