//! The health of this node and its peers, and whether their settings match.
//!
//! | part | does |
//! |---|---|
//! | [`serving`] | decides whether this node can serve a shard now |
//! | [`disk`] | the state of the disk |
//! | [`load`] | whether this node is busy, or slow |
//!
//! `tasks::health_watch` keeps them up to date and asks the peers; `tasks::readiness` decides for the whole node.
//!
//! A node whose disk accepts no new claims leads no shard that another replica could lead: it hands over
//! (`replica::hand_over`), takes no leadership back and does not stand for election. If no other replica can lead
//! either, it keeps leading, since running claims must still be ended. A node that is still counting quota usage
//! (`tasks::count_quotas`) does not take over either; one that already leads keeps leading.

pub mod disk;
pub mod load;
pub mod serving;

use crate::base::policies;
use crate::shard::consensus::choose_leader::Loads;
use crate::shard::consensus::pace::Pace;
use crate::shard::consensus::voters::Voters;
use crate::transport::links::Links;
use disk::{Disk, DiskWatch};
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::Map;
use hapax_wire::peer::{Health as Report, Load, Setting};
use load::LoadWatch;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The name under which nodes compare their heartbeat and election times.
pub const TIMING_SETTING: &str = "timing";

/// The health of this node, and of its peers as far as it is known.
pub struct Health {
    settings: Mutex<Vec<Setting>>,
    pub(crate) disk: Mutex<DiskWatch>,
    peers: Mutex<BTreeMap<NodeId, Peer>>,
    is_stopping: AtomicBool,
    /// Whether the node has started, and its Bloom filters have not read its records yet.
    is_warming_up: AtomicBool,
    spread_leaders: bool,
    pub(crate) pace: Arc<Pace>,
    pub(crate) load: Mutex<LoadWatch>,
    pub(crate) peer_loads: Mutex<BTreeMap<NodeId, Load>>,
}

/// A peer's last report.
#[derive(Clone, Debug)]
struct Peer {
    can_lead: bool,
    /// The settings that differ from this node's.
    differing: Vec<String>,
}

impl Health {
    /// For a node with these settings, which must be the same on all nodes.
    #[must_use]
    pub fn new(settings: Vec<Setting>, spread_leaders: bool) -> Self {
        Self {
            settings: Mutex::new(settings),
            disk: Mutex::new(DiskWatch::new(Instant::now())),
            peers: Mutex::default(),
            is_stopping: AtomicBool::new(false),
            is_warming_up: AtomicBool::new(false),
            spread_leaders,
            pace: Arc::default(),
            load: Mutex::default(),
            peer_loads: Mutex::default(),
        }
    }

    /// The state of this node's disk.
    #[must_use]
    pub fn disk(&self) -> Disk {
        self.disk.lock().disk()
    }

    /// Whether this node has more work than processor time.
    #[must_use]
    pub fn is_overloaded(&self) -> bool {
        self.pace.is_overloaded()
    }

    /// Whether its tasks have waited long for a processor, for some seconds.
    #[must_use]
    pub fn is_starved(&self) -> bool {
        self.load.lock().is_starved()
    }

    /// Whether this node should lead at all.
    #[must_use]
    pub fn can_lead(&self) -> bool {
        self.disk() == Disk::Writes
    }

    /// Whether a peer should lead. One that has not reported yet counts as able to.
    #[must_use]
    pub fn peer_can_lead(&self, peer: NodeId) -> bool {
        self.peers.lock().get(&peer).is_none_or(|peer| peer.can_lead)
    }

    /// Whether this node's replica leaves the shard to another one, which can be reached and is not `gone`. It does so
    /// if it would refuse claims: because of the disk, or until it `has_counted` quota usage.
    #[must_use]
    pub fn yields(&self, voters: &Voters, links: &Links, gone: Option<ReplicaId>, has_counted: bool) -> bool {
        let could_lead = |voter: ReplicaId| {
            Some(voter) != gone && links.is_up(voter.node()) && self.peer_can_lead(voter.node())
        };
        !(self.can_lead() && has_counted) && voters.iter().any(could_lead)
    }

    /// This node's report to its peers. `could_lead` means that, apart from its disk, this node can lead: it is
    /// connected to a majority, and all its replicas have counted quota usage.
    #[must_use]
    pub fn report(&self, could_lead: bool) -> Report {
        let can_lead = self.can_lead() && could_lead && !self.is_stopping.load(Ordering::Relaxed);
        Report { can_lead, settings: self.settings.lock().clone() }
    }

    /// From now on peers give this node no leadership.
    pub fn set_stopping(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// While the node warms up, it reports itself as slow: it leads only where no other node is faster.
    pub(crate) fn set_warming_up(&self, is_warming_up: bool) {
        self.is_warming_up.store(is_warming_up, Ordering::Relaxed);
    }

    /// Counts a peer that may be starting as slow, until it reports its load again.
    pub(crate) fn expect_start(&self, peer: NodeId) {
        self.peer_loads.lock().entry(peer).and_modify(|load| load.has_slow_syncs = true);
    }

    /// This node's load.
    #[must_use]
    pub fn load(&self) -> Load {
        let load = self.load.lock();
        Load { wants_spread: self.spread_leaders || load.is_busy(), has_slow_syncs: load.is_slow() }
    }

    /// The load that this node, which is `me`, reports. The node on which leaders gather speaks for all, also for peers that it
    /// no longer reaches. The others report only their own load: nodes that repeated each other would never gather again.
    #[must_use]
    pub fn reported_load(&self, me: NodeId, gathering: Option<NodeId>) -> Load {
        let mut load = self.load();
        load.has_slow_syncs |= self.is_warming_up.load(Ordering::Relaxed);
        load.wants_spread |=
            gathering == Some(me) && self.peer_loads.lock().values().any(|it| it.wants_spread);
        load
    }

    /// The loads of this node, which is `me`, and of the connected peers that can lead. A peer with other timing is left out:
    /// its heartbeats may be too rare for this node, which would take leadership back at once.
    #[must_use]
    pub fn loads(&self, me: NodeId, gathering: Option<NodeId>, links: &Links) -> Loads {
        let is_fit = |peer| self.peer_can_lead(peer) && !self.differs_in(peer, TIMING_SETTING);
        let peers = links.all().into_iter().filter(|link| link.is_up() && is_fit(link.peer()));
        let peers = peers.map(|link| (link.peer(), self.peer_loads.lock().get(&link.peer()).copied()));
        peers.chain([(me, Some(self.reported_load(me, gathering)))]).collect()
    }

    fn differs_in(&self, peer: NodeId, setting: &str) -> bool {
        self.peers.lock().get(&peer).is_some_and(|peer| peer.differing.iter().any(|name| name == setting))
    }

    /// Each setting, with the peers where it differs.
    #[must_use]
    pub fn differing(&self) -> Vec<(String, Vec<NodeId>)> {
        let peers = self.peers.lock();
        let differ = |name: &String| {
            let differ = peers.iter().filter(|(_, peer)| peer.differing.contains(name));
            differ.map(|(node, _)| *node).collect()
        };
        self.settings.lock().iter().map(|setting| (setting.name.clone(), differ(&setting.name))).collect()
    }

    /// Stops comparing what the map has made irrelevant: removed nodes, and configured policies that no longer apply.
    pub(crate) fn follow(&self, map: &Map) {
        self.peers.lock().retain(|peer, _| map.node(*peer).is_some());
        self.peer_loads.lock().retain(|peer, _| map.node(*peer).is_some());
        if map.policies.is_some() {
            self.settings.lock().retain(|setting| setting.name != policies::SETTING);
        }
    }

    /// Handles a peer's report, and logs when its settings begin or cease to differ.
    pub(crate) fn update(&self, peer: NodeId, name: &str, report: &Report) {
        let differing = differing(&self.settings.lock(), &report.settings);
        let reported = Peer { can_lead: report.can_lead, differing: differing.clone() };
        let before = self.peers.lock().insert(peer, reported);
        if !report.can_lead && before.as_ref().is_none_or(|before| before.can_lead) {
            tracing::warn!(
                peer = name,
                "a peer gets no leadership for now: it is stopping, its disk accepts no new claims, it cannot connect to a \
                 majority, or it is still counting its records for quotas"
            );
        }
        let before = before.map(|before| before.differing).unwrap_or_default();
        if before == differing {
            return;
        }
        if differing.is_empty() {
            tracing::info!(peer = name, "this node's settings match the peer's again");
        } else {
            tracing::warn!(
                peer = name,
                settings = differing.join(", "),
                "this node and a peer are configured differently: each shard uses its leader's configuration, \
                 and the leader may change; compare `hapax server --dump-config` of both"
            );
        }
    }
}

/// The names of the settings that both nodes have, with different values.
pub fn differing(own: &[Setting], theirs: &[Setting]) -> Vec<String> {
    let is_other = |own: &&Setting| theirs.iter().any(|it| it.name == own.name && it.digest != own.digest);
    own.iter().filter(is_other).map(|setting| setting.name.clone()).collect()
}

/// How long a shard's leader may show no sign of life before the shard counts as leaderless: by then another one has
/// long been elected, if that is possible.
#[must_use]
pub fn patience(timing: &crate::base::config::Timing) -> Duration {
    Duration::from_millis(2 * timing.election_max_ms).max(Duration::from_secs(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(name: &str, digest: u8) -> Setting {
        Setting { name: name.to_owned(), digest: [digest; 16] }
    }

    #[test]
    fn only_settings_that_both_nodes_know_can_differ() {
        let own = [setting("policies", 1), setting("timing", 2), setting("new here", 3)];
        let theirs = [setting("timing", 2), setting("policies", 4), setting("new there", 5)];
        assert_eq!(differing(&own, &theirs), ["policies"]);
        assert!(differing(&own, &[]).is_empty());
    }

    #[test]
    fn a_node_counts_as_slow_from_its_start_until_it_has_warmed_up() {
        let health = Health::new(Vec::new(), false);
        let [me, peer, old] = [1, 2, 3].map(|n| NodeId::from_u64(n << 20));
        for is_warming_up in [true, false] {
            health.set_warming_up(is_warming_up);
            assert_eq!(health.reported_load(me, None).has_slow_syncs, is_warming_up);
            assert!(
                health.report(true).can_lead,
                "it takes over from a node that stops, or whose disk is full"
            );
        }
        health.peer_loads.lock().insert(peer, health.load());
        health.expect_start(peer);
        health.expect_start(old);
        let slow = Load { wants_spread: false, has_slow_syncs: true };
        assert_eq!(*health.peer_loads.lock(), BTreeMap::from([(peer, slow)]));
    }

    #[test]
    fn only_the_gathering_node_speaks_for_its_peers_and_a_stopping_one_takes_no_leadership() {
        let health = Health::new(Vec::new(), false);
        let [me, peer] = [1, 2].map(|n| NodeId::from_u64(n << 20));
        health.peer_loads.lock().insert(peer, Load { wants_spread: true, has_slow_syncs: true });
        assert_eq!(health.reported_load(me, Some(me)), Load { wants_spread: true, has_slow_syncs: false });
        assert!(!health.reported_load(me, Some(peer)).wants_spread);
        assert!(health.report(true).can_lead);
        health.set_stopping();
        assert!(!health.report(true).can_lead);
    }

    #[test]
    fn a_difference_is_known_until_the_peer_reports_otherwise() {
        let health = Health::new(vec![setting("policies", 1), setting("timing", 2)], false);
        let [a, b] = [1, 2].map(|n| NodeId::from_u64(n << 20));
        health.update(a, "a", &Report { can_lead: true, settings: vec![setting("policies", 9)] });
        health.update(b, "b", &Report { can_lead: false, settings: vec![setting("policies", 1)] });
        assert_eq!(health.differing(), [("policies".to_owned(), vec![a]), ("timing".to_owned(), vec![])]);
        assert!(health.peer_can_lead(a) && !health.peer_can_lead(b));
        health.update(a, "a", &health.report(true));
        assert!(health.differing().iter().all(|(_, peers)| peers.is_empty()));
    }
}
