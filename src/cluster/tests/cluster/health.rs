//! What nodes know of their own health and that of their peers, and who leads because of it.

use crate::asks::{claim, complete, is_definite, key_in, token_of};
use crate::gate::Gate;
use crate::harness::{Cluster, Setup};
use crate::node::Storage;
use crate::planning::{missing, set};
use hapax_cluster::join;
use hapax_cluster::node::Readiness;
use hapax_core::{ErrorCode, Reply};
use hapax_raft::transport::connection::Introduction;
use hapax_wire::ids::NodeId;
use hapax_wire::map::SettingsUpdate;
use hapax_wire::status::ShardRole;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Somebody else fills up the disk of a node, or gives the space back.
fn fill(cluster: &Cluster, i: usize, full: bool) {
    let Storage::Simulated(disk, _) = &cluster.homes[i].storage else { unreachable!("a simulated disk") };
    disk.limit_capacity(full.then(|| disk.used()));
}

fn reasons(cluster: &Cluster, i: usize) -> String {
    match cluster.node(i).node.readiness() {
        Readiness::Ready => String::new(),
        Readiness::NotReady { reasons } => reasons.join("; "),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn where_no_node_has_room_leaders_stay_and_end_what_was_begun() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let token = token_of(&cluster.ask(0, claim("held", 1, 0)).await);
    (0..3).for_each(|i| fill(&cluster, i, true));
    cluster.wait("all nodes say so", |cluster| (0..3).all(|i| reasons(cluster, i).contains("disk"))).await;
    let refused = crate::asks::ask_node(cluster.node(0), claim("new", 2, 0), 1_000).await;
    assert!(is_definite(&refused, ErrorCode::Unavailable), "{refused:?}");
    // Also when their leader is gone.
    let leader = cluster.leader_of(0).unwrap();
    cluster.cut_power(leader, 7);
    let reply = cluster.insist((leader + 1) % 3, complete("held", token, "paid")).await;
    assert!(matches!(reply, Reply::Completed(_)), "{reply:?}");
}

/// Otherwise no node with free space could join.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_map_changes_while_all_disks_are_below_their_reserve() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    for home in &cluster.homes {
        let Storage::Simulated(disk, _) = &home.storage else { unreachable!("a simulated disk") };
        disk.limit_capacity(Some(disk.used() + (1 << 20)));
    }
    cluster.wait("all nodes say so", |cluster| (0..3).all(|i| reasons(cluster, i).contains("disk"))).await;
    set(&cluster, 0, SettingsUpdate { moves: Some(7), ..SettingsUpdate::default() }).await;
    cluster.wait("all nodes have it", |it| (0..3).all(|i| it.node(i).node.map().settings.moves == 7)).await;
}

/// Each node writes down now and then what it knows of log time, which is more often while its clock is being corrected.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_stands_still_is_noticed_although_nobody_calls() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let leader = cluster.leader_of(0).unwrap();
    token_of(&cluster.ask(leader, claim("k", 1, 0)).await);
    cluster.homes.iter().for_each(|home| home.clock.set_wall_offset(3_600_000));
    let Storage::Simulated(disk, _) = &cluster.homes[leader].storage else { panic!("a simulated disk") };
    let gate = Arc::new(Gate::default());
    let held = Arc::clone(&gate);
    disk.stall_with(move |_| held.pass());
    gate.set(true);
    let others_lead = |it: &Cluster| (0..3).any(|i| i != leader && it.node(i).node.leads(0));
    cluster.wait("another leads", others_lead).await;
    assert!(reasons(&cluster, leader).contains("does not finish"), "{}", reasons(&cluster, leader));
    gate.set(false);
    cluster.wait_ready().await;
}

/// It lacks only one entry, so only its silence shows that it could neither lead nor make up a quorum.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_whose_disk_stands_still_counts_as_missing() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    cluster.wait("no replica is missing", |it| missing(it) == Some(0)).await;
    let leader = cluster.leader_of(0).unwrap();
    let Storage::Simulated(disk, _) = &cluster.homes[(leader + 1) % 3].storage else {
        panic!("a simulated disk")
    };
    let gate = Arc::new(Gate::default());
    let held = Arc::clone(&gate);
    disk.stall_with(move |_| held.pass());

    gate.set(true);
    cluster.insist(leader, claim("k", 1, 0)).await;
    let is_missed = cluster.wait("a replica is missing", |it| missing(it) == Some(1));
    let is_missed = tokio::time::timeout(Duration::from_secs(15), is_missed).await.is_ok();
    // A node cannot end while its writer waits at the gate.
    gate.set(false);
    assert!(is_missed);
    cluster.wait("it is back", |it| missing(it) == Some(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_without_a_quorum_knows_no_leader_and_is_not_ready() {
    let mut cluster = Cluster::form_with(Setup { shards: 3, ..Setup::of(3) }).await;
    cluster.wait("leads are spread", |cluster| cluster.leads() == [1, 1, 1]).await;
    cluster.cut_power(1, 7);
    cluster.cut_power(2, 8);
    let knows_none = |cluster: &Cluster| {
        let node = &cluster.node(0).node;
        let status = node.status().shards;
        status.len() == 4
            && status.iter().all(|shard| shard.leader.is_none() && shard.role != ShardRole::Leader)
            && node.table().shards.iter().all(|shard| shard.leader.is_none())
            && (0..3).all(|shard| reasons(cluster, 0).contains(&format!("shard {shard}: ")))
    };
    cluster.wait("it knows that none leads", knows_none).await;
    // What it has stored names the last leader of each shard, who is no more alive for that.
    cluster.cut_power(0, 9);
    cluster.start(0).await;
    cluster.wait("it knows that still", knows_none).await;
    cluster.start(1).await;
    cluster.start(2).await;
    cluster.wait_ready().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_with_different_policies_know_it_and_serve() {
    let cluster = Cluster::form_with(Setup { policy_digests: vec![1, 1, 2], ..Setup::of(3) }).await;
    let [a, b, c] = [0, 1, 2].map(|i| cluster.homes[i].id);
    let differ = |cluster: &Cluster, i: usize| {
        let settings = cluster.node(i).node.context().health.differing();
        let mut peers = settings.into_iter().find(|(name, _)| name == "policies").unwrap().1;
        peers.sort_unstable();
        peers
    };
    let mut others = vec![a, b];
    others.sort_unstable();
    cluster
        .wait("each knows who differs", |cluster| {
            differ(cluster, 0) == [c] && differ(cluster, 1) == [c] && differ(cluster, 2) == others
        })
        .await;
    cluster.wait_ready().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_other_policies_does_not_join() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let mut config = cluster.node(0).node.context().config.clone();
    (config.node, config.name) = (NodeId::from_u64(99 << 20), "new".to_owned());
    (config.peers[0].name, config.peers[0].peer_addr) = ("new".to_owned(), "127.0.0.1:1".to_owned());
    config.peers[0].client_addr = "client-of-new".to_owned();
    let same = config.clone();
    config.settings[0].digest = [9; 16];
    let ask = async |config| join::ask(&Introduction::of(config), config, cluster.peer_addr(0)).await;
    assert!(ask(&config).await.unwrap_err().contains("other policies"));
    assert_eq!(ask(&same).await.unwrap().nodes.len(), 2);
}

/// As with a certificate that the peers refuse: they connect to the node, but it cannot connect to them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_cannot_connect_to_a_majority_gets_no_leadership() {
    let cluster = Cluster::form_with(Setup { shards: 3, wired: true, ..Setup::of(3) }).await;
    cluster.wait("leads are spread", |cluster| cluster.leads() == [1, 1, 1]).await;
    let hold = |held| [1, 2].into_iter().for_each(|to| cluster.hold(0, to, held, held));
    hold(true);
    let others = [1, 2].map(|i| Arc::clone(&cluster.node(i).node));
    let own = cluster.homes[0].id;
    let are_warned = |_: &Cluster| others.iter().all(|node| !node.context().health.peer_can_lead(own));
    cluster.wait("the peers know", are_warned).await;
    cluster.wait("they lead all", |cluster| cluster.leads()[1..].iter().sum::<usize>() == 3).await;
    hold(false);
    cluster.wait("leads are spread again", |cluster| cluster.leads() == [1, 1, 1]).await;
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn a_node_without_room_leads_nothing_until_it_has_room_again() {
        let mut cluster = Cluster::form_with(Setup { shards: 3, ..Setup::of(3) }).await;
        cluster.wait("leads are spread", |cluster| cluster.leads() == [1, 1, 1]).await;
        fill(&cluster, 0, true);
        cluster
            .wait("its leads are led elsewhere", |cluster| {
                let leads = cluster.leads();
                leads[0] == 0 && leads.iter().sum::<usize>() == 3
            })
            .await;
        assert!(reasons(&cluster, 0).contains("storage.reserve_bytes"), "{}", reasons(&cluster, 0));
        // New keys of every shard are taken, also by way of that node.
        for shard in 0..3 {
            let key = key_in(shard, 3, "new");
            assert!(matches!(cluster.insist(0, claim(&key, 1, 0)).await, Reply::Granted(_)));
        }
        // Nor does it stand where another leader goes, as long as one is left that can write.
        cluster.cut_power(1, 7);
        cluster.wait("the last one that can leads all", |cluster| cluster.leads() == [0, 0, 3]).await;
        // Longer than it takes to hand a lead back to the preferred replica.
        let since = Instant::now();
        cluster
            .wait("time has passed", |cluster| {
                assert_eq!(cluster.leads()[0], 0, "it got a lead back");
                since.elapsed() > Duration::from_secs(7)
            })
            .await;
        fill(&cluster, 0, false);
        cluster.start(1).await;
        cluster.wait("leads are spread again", |cluster| cluster.leads() == [1, 1, 1]).await;
        cluster.wait_ready().await;
        cluster.check_agreement().await;
    }
}
