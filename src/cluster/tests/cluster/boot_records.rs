//! Data directories that were set back in time or copied, and nodes that moved to another address.

use crate::asks::{ask_node, claim, claim_sent_at, complete, key_in, token_of};
use crate::gate::Gate;
use crate::growing::{self, EDIT_TIMEOUT};
use crate::harness::{Cluster, Setup};
use crate::node::{Home, Storage, TestNode};
use crate::planning::set;
use crate::recovery;
use futures_util::FutureExt as _;
use hapax_cluster::node::Readiness;
use hapax_core::{META_SHARD, Reply};
use hapax_raft::base::config::Timing;
use hapax_raft::boot_record::Standing;
use hapax_raft::shard::tasks::boot_exchange;
use hapax_store::log::GroupId;
use hapax_wire::map::{Change, Map, SettingsUpdate};
use hapax_wire::peer::BootRecord;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const KEYS: usize = 9;

/// A copy of a node's disk as it is now.
fn copy(home: &Home) -> Storage {
    let Storage::Simulated(disk, engine) = &home.storage else { panic!("only a simulated disk") };
    Storage::Simulated(disk.fork(), engine.crash(engine.unsynced()))
}

async fn complete_all(cluster: &Cluster, i: usize, name: &str) {
    for n in 0..KEYS {
        let key = format!("{name}-{n}");
        let token = token_of(&cluster.ask(i, claim(&key, 1, 0)).await);
        let reply = cluster.insist(i, complete(&key, token, &key)).await;
        assert!(matches!(reply, Reply::Completed(_) | Reply::AlreadyCompleted), "{reply:?}");
    }
}

async fn replays_all(cluster: &Cluster, i: usize, name: &str) {
    for n in 0..KEYS {
        let reply = cluster.insist(i, claim(&format!("{name}-{n}"), 2, 0)).await;
        assert!(matches!(reply, Reply::Replayed(_)), "{reply:?}");
    }
}

/// Whether a node says that its data directory is not the newest.
fn is_refused(cluster: &Cluster, i: usize) -> bool {
    match cluster.node(i).node.readiness() {
        Readiness::Ready => false,
        Readiness::NotReady { reasons } => reasons[0].contains("Put the newest data directory back"),
    }
}

/// How much node `of` has written, as far as node `i` knows.
fn written_by(cluster: &Cluster, i: usize, of: usize) -> u64 {
    let boot_records = &cluster.node(i).node.context().boot_records;
    boot_records.boot_record_of(cluster.homes[of].id).map_or(0, |boot| boot.written)
}

/// Writes until the others know that node 1 has written more since this was called.
async fn write_on(cluster: &Cluster) {
    let before = written_by(cluster, 0, 1).max(written_by(cluster, 2, 1));
    for n in 0.. {
        // What was written before this may be reported one round later.
        if written_by(cluster, 0, 1).min(written_by(cluster, 2, 1)) > before + 1 {
            return;
        }
        cluster.insist(0, claim(&format!("on-{n}"), 1, 0)).await;
    }
}

/// The quorum that acknowledged the results never meets again in full: one of it is away, the other has forgotten.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_directory_was_set_back_forms_no_quorum_that_has_forgotten() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    cluster.stop(1).await;
    let old = copy(&cluster.homes[1]);
    cluster.start(1).await;
    cluster.wait_ready().await;
    cluster.stop(2).await;
    complete_all(&cluster, 0, "charge").await;
    cluster.stop(1).await;
    let newest = std::mem::replace(&mut cluster.homes[1].storage, old);
    cluster.stop(0).await;
    cluster.start(2).await;
    cluster.start(1).await;
    cluster.wait("the old directory is refused", |cluster| is_refused(cluster, 1)).await;
    for n in 0..KEYS {
        let answer = ask_node(cluster.node(2), claim(&format!("charge-{n}"), 2, 0), 300).await;
        assert!(matches!(answer.reply, Reply::Error(_)), "{answer:?}");
    }
    // It remembers, whoever is there to tell it.
    cluster.stop(1).await;
    cluster.stop(2).await;
    cluster.start(1).await;
    assert!(is_refused(&cluster, 1));
    cluster.stop(1).await;
    cluster.homes[1].storage = newest;
    cluster.start(2).await;
    cluster.start(1).await;
    replays_all(&cluster, 2, "charge").await;
    cluster.start(0).await;
    cluster.wait_ready().await;
    cluster.check_agreement().await;
}

/// A snapshot of the disk under a running process: no start lies between it and what it lacks.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_made_of_a_running_node_is_as_old_as_what_was_written_since() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let old = copy(&cluster.homes[1]);
    complete_all(&cluster, 0, "charge").await;
    write_on(&cluster).await;
    cluster.cut_power(1, 3);
    cluster.homes[1].storage = old;
    cluster.start(1).await;
    cluster.wait("the old directory is refused", |cluster| is_refused(cluster, 1)).await;
    replays_all(&cluster, 2, "charge").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_a_directory_in_use_takes_no_part_beside_it() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let home = &cluster.homes[1];
    let twin =
        Home { id: home.id, storage: copy(home), clock: Arc::clone(&home.clock), observer: Arc::default() };
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let twin = TestNode::start(&twin, cluster.plan(1), listener).await;
    complete_all(&cluster, 1, "charge").await;
    write_on(&cluster).await;
    assert!(twin.node.context().links.all().iter().all(|link| !link.is_up()), "it has to wait");
    let says_so = |_: &Cluster| match twin.node.readiness() {
        Readiness::Ready => false,
        Readiness::NotReady { reasons } => reasons[0].contains("its data directory may be a copy"),
    };
    cluster.wait("the copy says why it has to wait", says_so).await;
    assert!(!is_refused(&cluster, 1), "the one that was there first goes on");
    // Even when it is alone.
    cluster.stop(1).await;
    cluster.nodes[1] = Some(twin);
    cluster.wait("the copy is refused", |cluster| is_refused(cluster, 1)).await;
    replays_all(&cluster, 2, "charge").await;
}

/// Three nodes, of which the first is the only voter of these shards.
async fn cluster_with_one_voter(shards: &[u32]) -> Cluster {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    set(&cluster, 0, SettingsUpdate { replication: Some(1), paused: Some(true), ..Default::default() }).await;
    let node = &cluster.node(0).node;
    for &shard in shards {
        for i in [2, 1] {
            let leave = Change::Move { shard, from: Some(cluster.homes[i].id.replica(0)), to: None };
            node.edit(&[leave], Duration::from_secs(20)).await.unwrap();
            cluster.wait("the replica has left", |_| node.map().row(shard).unwrap().members.len() == i).await;
        }
    }
    cluster
}

/// Whether a node has stopped a replica because another process of the same node may serve it.
fn is_displaced(node: &TestNode) -> bool {
    node.node.troubles().iter().any(|(_, why)| why.contains("only voter"))
}

/// As after a recovery: it needs no peer to grant keys.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_the_only_voter_stops_its_replica() {
    let cluster = cluster_with_one_voter(&[0]).await;
    let home = &cluster.homes[0];
    let twin =
        Home { id: home.id, storage: copy(home), clock: Arc::clone(&home.clock), observer: Arc::default() };
    let twin =
        TestNode::start(&twin, cluster.plan(0), std::net::TcpListener::bind("127.0.0.1:0").unwrap()).await;
    cluster.wait("the copy has stopped its replica", |_| is_displaced(&twin)).await;
    complete_all(&cluster, 0, "charge").await;
    let reply = ask_node(&twin, claim("charge-0", 2, 0), 500).await.reply;
    assert!(matches!(reply, Reply::Error(_)), "{reply:?}");
}

/// On one thread, so that the refusal comes before the replica has opened.
#[tokio::test]
async fn the_only_voter_stays_stopped_from_an_early_refusal_until_a_peer_accepts_it() {
    let mut cluster = cluster_with_one_voter(&[0]).await;
    for i in 0..3 {
        cluster.stop(i).await;
    }
    cluster.start(0).await;
    // A node of the map: the refusal of any other is dropped whenever the map is applied.
    let refusing = cluster.homes[1].id;
    let boot_records = Arc::clone(&cluster.node(0).node.context().boot_records);
    boot_records.set_displaced(refusing, true);
    cluster.wait("the replica has stopped", |cluster| is_displaced(cluster.node(0))).await;

    boot_records.set_unreachable(refusing);
    assert!(boot_records.displacement().is_some(), "a partition must not restart a copy");

    cluster.start(2).await;
    cluster.wait("the replica leads again", |cluster| cluster.leader_of(0) == Some(0)).await;
    complete_all(&cluster, 0, "charge").await;
}

/// Stops all nodes, and starts the first one alone on a copy that lacks the keys `charge`. Returns its newest disk.
async fn start_copy_alone(cluster: &mut Cluster) -> Storage {
    let (old, known) = (copy(&cluster.homes[0]), written_by(cluster, 1, 0));
    cluster.stop(0).await;
    cluster.start(0).await;
    cluster.wait_ready().await;
    complete_all(cluster, 0, "charge").await;
    cluster.wait("a peer knows of that", |cluster| written_by(cluster, 1, 0) > known).await;
    for i in 0..3 {
        cluster.stop(i).await;
    }
    let newest = std::mem::replace(&mut cluster.homes[0].storage, old);
    cluster.start(0).await;
    newest
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_map_of_a_refused_copy_reaches_no_peer() {
    let mut cluster = cluster_with_one_voter(&[0, META_SHARD]).await;
    let newest = start_copy_alone(&mut cluster).await;
    for moves in 5..=9 {
        set(&cluster, 0, SettingsUpdate { moves: Some(moves), ..Default::default() }).await;
    }
    cluster.start(1).await;
    // The peer has asked for a map at its start, and the copy would send one when it greets the peer.
    let link = cluster.node(0).node.context().links.get(cluster.homes[1].id).unwrap();
    cluster.wait("the copy is refused", |cluster| is_refused(cluster, 0) && link.format().is_some()).await;
    cluster.stop(0).await;
    cluster.homes[0].storage = newest;
    cluster.start(0).await;
    replays_all(&cluster, 1, "charge").await;
    set(&cluster, 0, SettingsUpdate { paused: Some(false), ..Default::default() }).await;
    let settings = |cluster: &Cluster| cluster.node(1).node.map().settings;
    cluster.wait("the peer follows the node", |cluster| !settings(cluster).paused).await;
    assert!(settings(&cluster).moves < 5);
}

/// Recovers the only shard and splits it. Then starts the node of this shard's seed alone, on a copy from before both, with the
/// newest map: a peer gives that to any node that asks.
async fn check_that_a_copy_writes_no_seed(shard: u32) {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let copies: Vec<Storage> = cluster.homes.iter().map(copy).collect();
    let node = Arc::clone(&cluster.node(0).node);
    node.edit(&[recovery::order(&cluster, 0)], EDIT_TIMEOUT).await.unwrap();
    growing::order(&cluster, 0, 2).await;
    growing::grown(&cluster, 2).await;
    cluster.wait("the seed has reported", |_| !node.map().row(shard).unwrap().is_moving()).await;

    let key = key_in(shard, 2, "charge");
    let charge = |cluster: &Cluster, i: usize, nonce| {
        claim_sent_at(&key, nonce, cluster.node(i).node.context().env.clock.wall_ms())
    };
    let token = token_of(&cluster.ask(0, charge(&cluster, 0, 1)).await);
    cluster.insist(0, complete(&key, token, "paid")).await;

    let map = Map::clone(&node.map());
    drop(node);
    let seed = map.row(shard).unwrap().lineage.seed.unwrap().replica;
    let i = cluster.homes.iter().position(|home| home.id == seed.node()).unwrap();
    for i in 0..3 {
        cluster.stop(i).await;
    }
    cluster.homes[i].storage = copies[i].clone();
    cluster.start(i).await;
    let node = &cluster.node(i).node;
    node.context().map.take(map).await.unwrap();
    let has_started =
        |_: &Cluster| node.replicas().of(shard).is_some_and(|it| it.placement().replica == seed);
    cluster.wait("the replica has started", has_started).await;

    // A seed has a vote before it starts, and soon leads.
    let log = cluster.node(i).log.group(GroupId { shard, replica: seed.as_u64() });
    let has_seed = log.state().unwrap().vote.is_some();
    assert!(!has_seed, "a second seed answers {:?}", cluster.insist(i, charge(&cluster, i, 2)).await);
    let reply = ask_node(cluster.node(i), charge(&cluster, i, 2), 300).await.reply;
    assert!(matches!(reply, Reply::Error(_)), "{reply:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_does_not_recover_a_shard_a_second_time() {
    check_that_a_copy_writes_no_seed(0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_does_not_begin_an_open_child_a_second_time() {
    check_that_a_copy_writes_no_seed(1).await;
}

/// Starts the first node alone on an old copy, with a map that still waits for its seed of this shard: a peer that was away has
/// no newer one.
async fn check_that_a_copy_carries_out_no_old_order(
    cluster: &mut Cluster,
    old: Storage,
    ordered: Map,
    shard: u32,
) {
    let seed = ordered.due_seed(shard).unwrap().0.replica;
    cluster.stop(0).await;
    cluster.homes[0].storage = old;
    cluster.start(0).await;
    let node = &cluster.node(0).node;
    node.context().map.take(ordered).await.unwrap();

    let has_started = || node.replicas().by_id(shard, seed.as_u64()).is_some();
    let waits =
        || node.replicas().troubles().iter().any(|(it, why)| it.replica == seed && why.contains("copy"));
    cluster.wait("the node has decided", |_| has_started() || waits()).await;
    assert!(!has_started(), "a second seed leads alone");
    let log = cluster.node(0).log.group(GroupId { shard, replica: seed.as_u64() });
    assert!(log.state().unwrap().vote.is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_does_not_recover_a_shard_by_a_map_that_is_out_of_date() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let old = copy(&cluster.homes[0]);
    let ordered = cluster.node(0).node.edit(&[recovery::order(&cluster, 0)], EDIT_TIMEOUT).await.unwrap();
    cluster.wait("the seed has reported", |it| it.node(0).node.map().due_seed(0).is_none()).await;
    for i in 1..3 {
        cluster.stop(i).await;
    }
    check_that_a_copy_carries_out_no_old_order(&mut cluster, old, Map::clone(&ordered), 0).await;
}

/// With a meta shard of its own, the copy would prove any map to itself.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_does_not_recover_the_meta_shard_a_second_time() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    let old = copy(&cluster.homes[0]);
    let ordered = recovery::meta_order(&cluster, 0);
    for i in 1..3 {
        cluster.cut_power(i, 1);
    }
    let node = &cluster.node(0).node;
    assert!(node.context().map.take_recovered(ordered.clone(), node.map().version).await.unwrap());
    cluster.wait("the seed has reported", |_| node.map().due_seed(META_SHARD).is_none()).await;
    check_that_a_copy_carries_out_no_old_order(&mut cluster, old, ordered, META_SHARD).await;
}

/// A node that was away meets the copy first, which dials it, and takes it for the one that it knew.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_went_on_is_not_refused_for_a_copy_that_a_peer_met_first() {
    let base = Setup::of(3);
    // No two of them elect a leader while the third is out of reach.
    let timing = Timing { election_min_ms: 6_000, election_max_ms: 8_000, ..base.timing };
    let mut cluster = Cluster::form_with(Setup { shards: 1, wired: true, timing, ..base }).await;
    // Before the copy is made: it must know all that this node has heard.
    cluster.stop(2).await;
    let home = &cluster.homes[1];
    let (id, storage) = (home.id, copy(home));
    let twin = Home { id, storage, clock: Arc::clone(&home.clock), observer: Arc::default() };
    let before = written_by(&cluster, 0, 1);
    for n in 0.. {
        if written_by(&cluster, 0, 1) > before + 6 {
            break;
        }
        cluster.insist(0, claim(&format!("on-{n}"), 1, 0)).await;
    }
    complete_all(&cluster, 0, "charge").await;
    cluster.isolate(2, true);
    cluster.start(2).await;
    let mut plan = cluster.plan(1);
    cluster.peer_addr(2).clone_into(&mut plan.peers[2].peer_addr);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let twin = TestNode::start(&twin, plan, listener).await;
    let boot =
        |cluster: &Cluster, i: usize| cluster.node(i).node.context().boot_records.boot_record_of(id).unwrap();
    cluster
        .wait("the copy is taken for the node", |cluster| boot(cluster, 2).id != boot(cluster, 0).id)
        .await;
    cluster.isolate(2, false);
    cluster.wait("all know the node again", |cluster| boot(cluster, 2).id == boot(cluster, 0).id).await;
    cluster.wait_ready().await;
    assert!(!is_refused(&cluster, 1));
    replays_all(&cluster, 2, "charge").await;
    drop(twin);
    cluster.check_agreement().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_emptied_but_for_its_identity_does_not_vote_again() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    complete_all(&cluster, 0, "charge").await;
    cluster.stop(1).await;
    cluster.homes[1].storage = Storage::Simulated(Default::default(), Default::default());
    cluster.start(1).await;
    cluster.wait("the empty directory is refused", |cluster| is_refused(cluster, 1)).await;
    replays_all(&cluster, 2, "charge").await;
}

/// The others are not restarted, and their configuration names the old address.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_comes_back_at_another_address_is_found_there() {
    let mut cluster = Cluster::form_with(Setup { shards: 3, ..Setup::of(3) }).await;
    cluster.stop(1).await;
    cluster.start_elsewhere(1).await;
    cluster.wait_ready().await;
    complete_all(&cluster, 0, "charge").await;
    replays_all(&cluster, 1, "charge").await;
    let id = cluster.homes[1].id.as_u64();
    let table = cluster.node(0).node.table();
    let entry = table.nodes.iter().find(|node| node.id == id).unwrap();
    assert_eq!(entry.client_addr, "client-of-node-1-elsewhere", "clients are sent there, too");
}

/// Two nodes greet each other at the same time. The second greeting once passed before the first had stored the new boot
/// record, and a witness that was killed then knew nothing against an older directory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_greeting_ends_before_a_new_life_is_stored() {
    let mut cluster = Cluster::form(3).await;
    let mut report = cluster.node(1).node.context().boot_records.report().await.unwrap();
    cluster.stop(1).await;
    let (peer, boot_records) = (cluster.homes[1].id, &cluster.node(0).node.context().boot_records);
    let last = BootRecord { written: report.own[0].written + 100, ..report.own[0] };
    report.own = vec![BootRecord { start: last.start + 1, id: 77, ..last }, last];
    boot_records.set_connected(peer, None);

    let Storage::Simulated(disk, _) = &cluster.homes[0].storage else { panic!("a simulated disk") };
    let gate = Arc::new(Gate::default());
    let held = Arc::clone(&gate);
    disk.stall_with(move |_| held.pass());
    gate.set(true);
    let (mut first, mut second) =
        (pin!(boot_records.receive(peer, &report)), pin!(boot_records.receive(peer, &report)));
    let waits = [first.as_mut().now_or_never().is_none(), second.as_mut().now_or_never().is_none()];
    gate.set(false);
    assert_eq!(waits, [true; 2]);
    assert_eq!(tokio::join!(first, second), (Standing::Newest(77), Standing::Newest(77)));
}

mod slow {
    use super::*;

    /// A load test on a copy, for example.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn a_copy_of_the_only_voter_is_refused_however_much_it_wrote_alone() {
        let mut cluster = cluster_with_one_voter(&[0]).await;
        let newest = start_copy_alone(&mut cluster).await;
        // Growth is counted by the half second: this is more than twice what the node has written since the copy.
        let began = Instant::now();
        for n in (0..).take_while(|_| began.elapsed() < 20 * boot_exchange::EXCHANGE_INTERVAL) {
            cluster.insist(0, claim(&format!("alone-{n}"), 1, 0)).await;
            sleep(boot_exchange::EXCHANGE_INTERVAL / 4).await;
        }
        cluster.start(1).await;
        cluster.wait("the copy is refused", |cluster| is_refused(cluster, 0)).await;
        cluster.stop(0).await;
        cluster.homes[0].storage = newest;
        cluster.start(0).await;
        replays_all(&cluster, 0, "charge").await;
    }
}
