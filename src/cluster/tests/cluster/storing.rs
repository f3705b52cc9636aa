//! Snapshots, purging, and replicas that lost something.

use crate::asks::{ask_all, ask_node, claim, complete, get, key_in, refusal_of, token_of};
use crate::digests::{claim_until_replicas_differ, corrupt, is_stopped};
use crate::gate::Gate;
use crate::harness::{Cluster, Setup};
use crate::node::Storage;
use bytes::Bytes;
use hapax_cluster::node::Readiness;
use hapax_core::request::GetAsk;
use hapax_core::{Ask, Basis, Payload, Reply, StateKind};
use hapax_raft::base::config::NodeLimits;
use hapax_raft::base::observe::Anomaly;
use hapax_store::disk::Disk;
use hapax_store::records::engine::RecordEngine as _;
use hapax_wire::status::ShardRole;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver as _;
use std::ops::Bound::Unbounded;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

const KEPT: u64 = 8;

pub(crate) fn keeps_little(nodes: usize, shards: u32) -> Setup {
    let limits = NodeLimits { log_kept_entries: KEPT, ..NodeLimits::default() };
    Setup { shards, limits, ..Setup::of(nodes) }
}

/// Puts so many claims and completes through a shard, 16 at a time.
pub(crate) async fn fill(cluster: &Cluster, i: usize, shard: u32, name: &str, keys: usize) {
    let names: Vec<String> =
        (0..keys).map(|n| key_in(shard, cluster.shards(), &format!("{name}-{n}"))).collect();
    for some in names.chunks(16) {
        let runs = some.iter().map(|key| async move {
            let token = token_of(&cluster.ask(i, claim(key, 1, 0)).await);
            let reply = cluster.ask(i, complete(key, token, key)).await.reply;
            assert!(matches!(reply, Reply::Completed(_)), "{reply:?}");
        });
        futures_util::future::join_all(runs).await;
        let status = cluster.replica(i, shard).unwrap();
        assert!(status.purged_index <= status.applied_index, "purging never overtakes apply: {status:?}");
    }
}

async fn check_filled(cluster: &Cluster, i: usize, shard: u32, name: &str, keys: usize) {
    for n in (0..keys).step_by(7) {
        let key = key_in(shard, cluster.shards(), &format!("{name}-{n}"));
        match cluster.ask(i, claim(&key, 2, 0)).await.reply {
            Reply::Replayed(replayed) => assert_eq!(replayed.result, Payload::from(key.as_str())),
            other => panic!("{key}: {other:?}"),
        }
    }
}

pub(crate) async fn purged(cluster: &Cluster, i: usize, shard: u32, least: u64) {
    cluster
        .wait("the log is purged", |cluster| cluster.replica(i, shard).unwrap().purged_index > least)
        .await;
}

/// Loses all records of a stopped node, and what is marked of them.
fn lose_records(cluster: &Cluster, i: usize) {
    let Storage::Simulated(disk, engine) = &cluster.homes[i].storage else { panic!("a simulated disk") };
    disk.remove(Path::new("/node/records/marks")).unwrap();
    engine.lose();
}

/// Flips a bit of the position up to which a node's records are applied, without which none of them can be used.
fn flip_position(cluster: &Cluster, i: usize) {
    let Storage::Simulated(_, engine) = &cluster.homes[i].storage else { panic!("a simulated disk") };
    assert!(engine.flip_bit(&space_of_shard(cluster, i), &[0xFD], 99), "the position is there");
}

fn space_of_shard(cluster: &Cluster, i: usize) -> String {
    format!("{:08x}-{:016x}-1", 0, cluster.homes[i].id.replica(0).as_u64())
}

/// Those of the data shard alone: the meta shard may write at any time.
fn stored_rows(cluster: &Cluster, i: usize) -> Vec<(Bytes, Bytes)> {
    let Storage::Simulated(_, engine) = &cluster.homes[i].storage else { panic!("a simulated disk") };
    let view = engine.space(&space_of_shard(cluster, i)).unwrap().view().unwrap();
    view.rows(Unbounded, Unbounded).map(Result::unwrap).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_of_large_entries_is_purged_long_before_their_count_is_reached() {
    let limits = NodeLimits { log_bytes: 1 << 20, ..NodeLimits::default() };
    let cluster = Cluster::form_with(Setup { shards: 1, limits, ..Setup::of(3) }).await;
    let leader = cluster.leader_of(0).unwrap();
    let result = "r".repeat(20_000);
    for n in 0..60 {
        let key = format!("k{n}");
        let token = token_of(&cluster.ask(leader, claim(&key, 1, 0)).await);
        assert!(matches!(
            cluster.ask(leader, complete(&key, token, &result)).await.reply,
            Reply::Completed(_)
        ));
    }

    for node in 0..3 {
        purged(&cluster, node, 0, 60).await;
        let status = cluster.replica(node, 0).unwrap();
        assert!(status.purged_index + 16 <= status.applied_index, "{status:?}");
    }
    cluster.check_agreement().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_the_log_no_longer_reaches_comes_back_by_a_snapshot() {
    let mut cluster = Cluster::form_with(keeps_little(3, 1)).await;
    let leader = cluster.leader_of(0).unwrap();
    let away = (leader + 1) % 3;
    fill(&cluster, leader, 0, "before", 20).await;
    cluster.stop(away).await;
    let left_at = cluster.replica(leader, 0).unwrap().applied_index;
    fill(&cluster, leader, 0, "meanwhile", 500).await;
    purged(&cluster, leader, 0, left_at + 1).await;
    cluster.start(away).await;
    cluster
        .wait("the follower has caught up", |cluster| {
            let (here, there) = (cluster.replica(leader, 0), cluster.replica(away, 0));
            here.zip(there).is_some_and(|(here, there)| here.applied_index == there.applied_index)
        })
        .await;
    // Its own log begins behind where it left: what is between came by the snapshot.
    purged(&cluster, away, 0, left_at).await;
    cluster.check_agreement().await;
    // It has the records, too: it leads and answers.
    fill(&cluster, leader, 0, "after", 20).await;
    for i in (0..3).filter(|i| *i != away) {
        cluster.cut_power(i, 3);
    }
    for i in (0..3).filter(|i| *i != away) {
        cluster.start(i).await;
    }
    cluster.wait_ready().await;
    check_filled(&cluster, away, 0, "meanwhile", 500).await;
    cluster.check_agreement().await;
}

/// Makes a follower install a snapshot, and drops its replies. Returns the leader and that follower.
async fn lose_reply_to_snapshot(cluster: &mut Cluster) -> (usize, usize) {
    let leader = cluster.leader_of(0).unwrap();
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    let left_at = cluster.replica(leader, 0).unwrap().applied_index;
    fill(cluster, leader, 0, "meanwhile", 100).await;
    purged(cluster, leader, 0, left_at + 1).await;
    cluster.lose_snapshot_answers(away, true);
    cluster.start(away).await;
    cluster
        .wait("a snapshot came", |cluster| {
            cluster.replica(away, 0).is_some_and(|replica| replica.purged_index > left_at)
        })
        .await;
    (leader, away)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_is_gone_before_it_answers_a_snapshot_is_not_waited_for() {
    let mut cluster = Cluster::form_with(Setup { wired: true, ..keeps_little(3, 1) }).await;
    let (leader, away) = lose_reply_to_snapshot(&mut cluster).await;
    cluster.cut_power(away, 1);
    cluster.lose_snapshot_answers(away, false);
    cluster.start(away).await;
    fill(&cluster, leader, 0, "after", 20).await;
    cluster.check_agreement().await;
}

/// The follower's node stays, so its link does not break. Found by seed 8001784 of the simulator.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_whose_reply_to_a_snapshot_is_lost_catches_up() {
    let mut setup = Setup { wired: true, ..keeps_little(3, 1) };
    setup.timing.snapshot_reply_ms = 500;
    let mut cluster = Cluster::form_with(setup).await;
    let (leader, away) = lose_reply_to_snapshot(&mut cluster).await;
    cluster.lose_snapshot_answers(away, false);
    fill(&cluster, leader, 0, "after", 20).await;
    cluster.check_agreement().await;
}

/// With one node down, the shard has no quorum for writes until this snapshot has arrived.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_outlasts_the_lease_of_its_leader() {
    let mut cluster = Cluster::form_with(Setup { wired: true, ..keeps_little(3, 1) }).await;
    let leader = cluster.leader_of(0).unwrap();
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    let left_at = cluster.replica(leader, 0).unwrap().applied_index;
    fill(&cluster, leader, 0, "meanwhile", 200).await;
    purged(&cluster, leader, 0, left_at + 1).await;
    cluster.hold_snapshots(away, true);
    cluster.start(away).await;
    cluster.wait("a snapshot is under way", |cluster| cluster.snapshots_to(away) > 0).await;

    cluster.stop(3 - leader - away).await;
    cluster.hold(leader, away, false, true);
    let replicas = cluster.node(leader).node.replicas().running();
    let metrics = replicas.iter().find(|it| it.placement().shard == 0).unwrap().raft().metrics();
    let silence = || metrics.borrow_watched().last_quorum_acked.unwrap().elapsed();
    cluster.wait("the lease of 600 ms has ended", |_| silence() > Duration::from_millis(700)).await;
    cluster.hold(leader, away, false, false);

    cluster.hold_snapshots(away, false);
    token_of(&cluster.ask(leader, claim("after", 1, 0)).await);
    assert_eq!(cluster.snapshots_to(away), 1);
}

/// The log goes on meanwhile by more than is kept for followers that are away. Purged behind the snapshot, it would have the
/// follower need the next one at once, for ever.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_whose_snapshot_takes_long_goes_on_from_where_it_ends() {
    let mut cluster = Cluster::form_with(Setup { wired: true, ..keeps_little(3, 1) }).await;
    let leader = cluster.leader_of(0).unwrap();
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    let left_at = cluster.replica(leader, 0).unwrap().applied_index;
    fill(&cluster, leader, 0, "meanwhile", 200).await;
    purged(&cluster, leader, 0, left_at + 1).await;
    cluster.hold_snapshots(away, true);
    cluster.start(away).await;
    cluster.wait("a snapshot is under way", |cluster| cluster.snapshots_to(away) > 0).await;
    let sent_at = cluster.replica(leader, 0).unwrap().applied_index;
    for n in 0.. {
        if cluster.replica(leader, 0).unwrap().applied_index > sent_at + 5 * KEPT {
            break;
        }
        fill(&cluster, leader, 0, &format!("during-{n}"), 16).await;
    }
    // The other follower purges behind the snapshot, and so would a leader that holds nothing.
    let other = 3 - leader - away;
    purged(&cluster, other, 0, sent_at).await;
    assert!(cluster.replica(leader, 0).unwrap().purged_index <= sent_at);
    cluster.hold_snapshots(away, false);
    cluster.check_agreement().await;
    assert_eq!(cluster.snapshots_to(away), 1, "it goes on by the log");
    fill(&cluster, leader, 0, "after", 200).await;
    purged(&cluster, leader, 0, sent_at).await;
}

/// Makes a follower need a snapshot, and holds its installation at the gate that is returned.
async fn hold_installation(cluster: &mut Cluster, leader: usize, away: usize) -> Arc<Gate> {
    cluster.stop(away).await;
    let left_at = cluster.replica(leader, 0).unwrap().applied_index;
    fill(cluster, leader, 0, "meanwhile", 100).await;
    purged(cluster, leader, 0, left_at + 1).await;
    cluster.hold_snapshots(away, true);
    cluster.start(away).await;
    cluster.wait("a snapshot is under way", |cluster| cluster.snapshots_to(away) > 0).await;
    // The first to look at the received records is the installation.
    let Storage::Simulated(_, engine) = &cluster.homes[away].storage else { panic!("a simulated disk") };
    let (gate, is_later) = (Arc::new(Gate::default()), AtomicBool::new(false));
    gate.set(true);
    let held = Arc::clone(&gate);
    engine.set_on_view(move || {
        if Handle::try_current().is_ok() && !is_later.swap(true, Ordering::Relaxed) {
            held.pass();
        }
    });
    cluster.hold_snapshots(away, false);
    cluster.wait("it is being installed", |_| gate.waiting() > 0).await;
    gate
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_installs_slowly_takes_no_further_copies_meanwhile() {
    let mut setup = Setup { wired: true, ..keeps_little(3, 1) };
    setup.timing.snapshot_reply_ms = 2_000;
    let mut cluster = Cluster::form_with(setup).await;
    let leader = cluster.leader_of(0).unwrap();
    let away = (leader + 1) % 3;
    let gate = hold_installation(&mut cluster, leader, away).await;
    let received = || cluster.node(away).node.context().links.transfers().received();
    let sent = cluster.snapshots_to(away);
    cluster.wait("the leader tries again", |cluster| cluster.snapshots_to(away) > sent).await;
    let before = received();
    cluster.wait("and twice more", |cluster| cluster.snapshots_to(away) > sent + 2).await;
    let after = received();
    gate.set(false);
    assert_eq!(after, before);
    fill(&cluster, leader, 0, "after", 20).await;
    cluster.check_agreement().await;
}

/// Gets sent in one frame, one of which is likely to be read right when a snapshot replaces the records.
const READ_AT_ONCE: usize = 2_000;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_read_while_a_snapshot_is_installed_shows_nothing_later_than_its_label() {
    let mut cluster = Cluster::form_with(keeps_little(3, 1)).await;
    let leader = cluster.leader_of(0).unwrap();
    let away = (leader + 1) % 3;
    for round in 0..4 {
        cluster.stop(away).await;
        let left_at = cluster.replica(leader, 0).unwrap().applied_index;
        let name = format!("round-{round}");
        fill(&cluster, leader, 0, &name, 300).await;
        purged(&cluster, leader, 0, left_at + 1).await;
        cluster.start(away).await;
        let key = key_in(0, cluster.shards(), &format!("{name}-299"));
        let Ask::Get(ask) = get(&key, 0) else { panic!("a get") };
        let mut seen = 0;
        let deadline = Instant::now() + Duration::from_secs(30);
        while seen == 0 && cluster.leader_of(0) != Some(away) {
            assert!(Instant::now() < deadline, "no stale read was answered in round {round}");
            let asks = vec![Ask::Get(GetAsk { stale: true, ..ask.clone() }); READ_AT_ONCE];
            for answer in ask_all(cluster.node(away), asks, 2_000).await {
                let Some(witness) = answer.witness.filter(|witness| witness.basis == Basis::Stale) else {
                    continue;
                };
                let Reply::State(view) = &answer.reply else { panic!("{answer:?}") };
                assert!(view.since.is_some_and(|since| since <= witness.time), "{answer:?}");
                seen += 1;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_lost_under_a_purged_log_are_made_again_from_a_peer() {
    let mut cluster = Cluster::form_with(keeps_little(3, 1)).await;
    let leader = cluster.leader_of(0).unwrap();
    fill(&cluster, leader, 0, "k", 300).await;
    for (round, i) in [(leader + 1) % 3, leader].into_iter().enumerate() {
        purged(&cluster, i, 0, 1).await;
        cluster.stop(i).await;
        lose_records(&cluster, i);
        cluster.start(i).await;
        cluster.wait_ready().await;
        assert!(cluster.homes[i].observer.has(Anomaly::RecordsDamaged));
        fill(&cluster, i, 0, &format!("round-{round}"), 5).await;
        cluster.check_agreement().await;
    }
    check_filled(&cluster, leader, 0, "k", 300).await;
}

/// Whatever made all of them unreadable may be fixed: another version of the program, say, or an older one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_that_no_replica_can_give_stay_where_they_are_and_that_is_said() {
    let mut cluster = Cluster::form_with(keeps_little(3, 1)).await;
    let leader = cluster.leader_of(0).unwrap();
    fill(&cluster, leader, 0, "k", 300).await;
    for i in 0..3 {
        purged(&cluster, i, 0, 1).await;
    }
    for i in 0..3 {
        cluster.stop(i).await;
        flip_position(&cluster, i);
    }
    let before: Vec<_> = (0..3).map(|i| stored_rows(&cluster, i)).collect();
    for i in 0..3 {
        cluster.start(i).await;
    }
    for i in 0..3 {
        cluster
            .wait("the node says that nobody can help", |cluster| {
                matches!(cluster.node(i).node.readiness(), Readiness::NotReady { reasons }
                    if reasons.iter().any(|reason| reason.contains("no other replica can provide them now")))
            })
            .await;
    }
    for (i, rows) in before.into_iter().enumerate() {
        cluster.stop(i).await;
        assert!(rows.len() > 1 && stored_rows(&cluster, i) == rows, "nothing was removed");
    }
    // One is fixed: the others are filled from it.
    flip_position(&cluster, 1);
    for i in 0..3 {
        cluster.start(i).await;
    }
    cluster.wait_ready().await;
    for i in 0..3 {
        check_filled(&cluster, i, 0, "k", 300).await;
    }
    cluster.check_agreement().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_node_makes_lost_records_again_from_a_whole_log() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    fill(&cluster, 0, 0, "k", 50).await;
    let before = cluster.replica(0, 0).unwrap();
    cluster.stop(0).await;
    lose_records(&cluster, 0);
    cluster.start(0).await;
    cluster.wait_ready().await;
    check_filled(&cluster, 0, 0, "k", 50).await;
    let after = cluster.replica(0, 0).unwrap();
    assert_eq!((after.records, after.term > before.term), (before.records, true));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_node_that_lost_records_under_a_purged_log_stays_stopped_and_says_so() {
    let mut cluster = Cluster::form_with(keeps_little(1, 1)).await;
    fill(&cluster, 0, 0, "k", 300).await;
    purged(&cluster, 0, 0, 1).await;
    cluster.stop(0).await;
    lose_records(&cluster, 0);
    cluster.start(0).await;
    cluster
        .wait("the replica is out of service", |cluster| !cluster.node(0).node.troubles().is_empty())
        .await;
    for _ in 0..3 {
        sleep(Duration::from_millis(300)).await;
        assert!(matches!(cluster.node(0).node.readiness(), Readiness::NotReady { .. }));
        assert!(refusal_of(&ask_node(cluster.node(0), claim("k-0", 9, 0), 1_000).await).definite);
        assert_eq!(cluster.replica(0, 0).unwrap().role, ShardRole::Stopped);
    }
}

/// Nodes 0 and 1 differ while node 2 needs a snapshot. With a copy of either, node 2 would decide which one is right.
async fn check_that_no_disputed_replica_is_copied(meanwhile: fn(&Cluster)) {
    let mut cluster = Cluster::form_with(keeps_little(3, 1)).await;
    fill(&cluster, 0, 0, "before", 300).await;
    purged(&cluster, 2, 0, 1).await;
    cluster.stop(2).await;
    meanwhile(&cluster);
    let left_at = (0..2).map(|i| cluster.replica(i, 0).unwrap().applied_index).max().unwrap();
    fill(&cluster, 0, 0, "meanwhile", 500).await;
    for i in 0..2 {
        purged(&cluster, i, 0, left_at + 2 * KEPT).await;
    }
    corrupt(&cluster, 0, 1);
    claim_until_replicas_differ(&cluster).await;
    let both_know = |it: &Cluster| it.homes[..2].iter().all(|home| home.observer.has(Anomaly::DigestDiffers));
    cluster.wait("both see the difference", both_know).await;
    cluster.start(2).await;
    for i in 0..2 {
        is_stopped(&cluster, i).await;
    }
    let copied = cluster.replica(2, 0).filter(|it| it.applied_index > left_at + 2 * KEPT);
    assert!(copied.is_none(), "{copied:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_whose_log_is_damaged_takes_no_part_and_the_others_serve_on() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    fill(&cluster, 0, 0, "k", 200).await;
    // A quorum may have answered without this one, which would have little to be damaged then.
    cluster.check_agreement().await;
    cluster.stop(1).await;
    let Storage::Simulated(disk, _) = cluster.homes[1].storage.clone() else { panic!("a simulated disk") };
    let dir = Path::new("/node/log");
    let first = disk.list(dir).unwrap().into_iter().find(|name| name.ends_with(".log"));
    // A row of flipped bytes in the middle of what was written: how much that is depends on how calls gathered.
    assert!(disk.tamper(&dir.join(first.unwrap()), |bytes| {
        let written = bytes.iter().rposition(|byte| *byte != 0).unwrap() / 4096;
        assert!(written >= 12, "{written} blocks were written");
        bytes[written / 3 * 4096..written / 2 * 4096].iter_mut().for_each(|byte| *byte ^= 0x55);
    }));
    cluster.start(1).await;
    cluster.wait("the damage is told", |cluster| cluster.homes[1].observer.has(Anomaly::Quarantined)).await;
    cluster
        .wait("the replica is shown as stopped", |cluster| {
            cluster.replica(1, 0).is_some_and(|replica| replica.role == ShardRole::Stopped)
        })
        .await;
    let leader = cluster.leader_of(0);
    assert!(leader.is_some_and(|leader| leader != 1));
    fill(&cluster, 0, 0, "after", 20).await;
    check_filled(&cluster, 1, 0, "k", 200).await;
    assert_eq!(cluster.replica(1, 0).unwrap().role, ShardRole::Stopped, "it stays out");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_whose_consensus_dies_is_started_again_from_disk() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(3) }).await;
    fill(&cluster, 0, 0, "k", 20).await;
    for _ in 0..2 {
        let leader = cluster.leader_of(0).unwrap();
        let group = cluster.node(leader).node.replicas().running().remove(0);
        group.raft().shutdown().await.unwrap();
        drop(group);
        cluster
            .wait("the group was rebuilt", |cluster| {
                cluster.homes[leader].observer.has(Anomaly::GroupRebuilt)
            })
            .await;
        cluster.wait_ready().await;
    }
    check_filled(&cluster, 0, 0, "k", 20).await;
    cluster.check_agreement().await;
}

/// Nobody asks for the damaged record; only the snapshot that a follower needs has to read it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_comes_upon_damage_in_a_snapshot_is_made_again() {
    let mut setup = keeps_little(3, 1);
    setup.timing.scrub_rest_ms = 3_600_000;
    let mut cluster = Cluster::form_with(setup).await;
    fill(&cluster, 0, 0, "k", 200).await;
    purged(&cluster, 0, 0, 1).await;
    cluster.stop(0).await;
    let Storage::Simulated(_, engine) = cluster.homes[0].storage.clone() else { panic!("a simulated disk") };
    let space = format!("{:08x}-{:016x}-1", 0, cluster.homes[0].id.replica(0).as_u64());
    let address = crate::asks::address(&key_in(0, 1, "k-3"));
    assert!(engine.flip_bit(&space, address.canonical(), 200), "the record is there");
    cluster.start(0).await;
    cluster.wait("the preferred one leads again", |cluster| cluster.leader_of(0) == Some(0)).await;
    let left_at = cluster.replica(2, 0).unwrap().applied_index;
    cluster.stop(2).await;
    fill(&cluster, 0, 0, "meanwhile", 500).await;
    purged(&cluster, 0, 0, left_at + 1).await;
    assert!(!cluster.homes[0].observer.has(Anomaly::RecordsDamaged));
    cluster.start(2).await;
    cluster
        .wait("the damage is told", |cluster| cluster.homes[0].observer.has(Anomaly::RecordsDamaged))
        .await;
    cluster.wait_ready().await;
    check_filled(&cluster, 2, 0, "meanwhile", 500).await;
    cluster.check_agreement().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_record_is_never_answered_and_the_replica_is_made_again() {
    let mut cluster = Cluster::form_with(keeps_little(3, 1)).await;
    fill(&cluster, 0, 0, "k", 200).await;
    purged(&cluster, 0, 0, 1).await;
    cluster.stop(0).await;
    let Storage::Simulated(_, engine) = cluster.homes[0].storage.clone() else { panic!("a simulated disk") };
    let key = key_in(0, 1, "k-3");
    let space = format!("{:08x}-{:016x}-1", 0, cluster.homes[0].id.replica(0).as_u64());
    assert!(engine.flip_bit(&space, crate::asks::address(&key).canonical(), 200), "the record is there");
    cluster.start(0).await;
    cluster.wait("the preferred one leads again", |cluster| cluster.leader_of(0) == Some(0)).await;
    match cluster.ask(0, get(&key, 0)).await.reply {
        Reply::State(view) => assert_eq!(view.state, StateKind::Completed),
        other => panic!("{other:?}"),
    }
    cluster
        .wait("the damage is told", |cluster| cluster.homes[0].observer.has(Anomaly::RecordsDamaged))
        .await;
    cluster.wait_ready().await;
    check_filled(&cluster, 0, 0, "k", 200).await;
    cluster.check_agreement().await;
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn a_leader_whose_digest_is_in_dispute_sends_no_snapshot() {
        check_that_no_disputed_replica_is_copied(|_| {}).await;
    }

    /// Installing a snapshot takes as long as the disk takes. A replica that was started meanwhile would have its records
    /// replaced under it.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn a_replica_that_stops_while_it_installs_a_snapshot_is_started_again_only_after_that() {
        let mut cluster = Cluster::form_with(Setup { wired: true, ..keeps_little(3, 1) }).await;
        let leader = cluster.leader_of(0).unwrap();
        let away = (leader + 1) % 3;
        let gate = hold_installation(&mut cluster, leader, away).await;
        let group = cluster.node(away).node.replicas().running().remove(0);
        let raft = group.raft().clone();
        drop(group);
        let ended = tokio::spawn(async move { raft.shutdown().await });
        let runs = |cluster: &Cluster| cluster.node(away).node.replicas().of(0).is_some();
        cluster.wait("the replica stops", |cluster| !runs(cluster)).await;
        // Longer than a replica that stops is waited for, and than the pause after that.
        let since = Instant::now();
        cluster
            .wait("time has passed", |cluster| {
                assert!(!runs(cluster), "two replicas work on the same records");
                since.elapsed() > Duration::from_secs(9)
            })
            .await;
        gate.set(false);
        cluster.wait("it is started again", runs).await;
        drop(ended);
        fill(&cluster, leader, 0, "after", 20).await;
        cluster.check_agreement().await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn lost_records_are_not_rebuilt_from_a_replica_whose_digest_is_in_dispute() {
        check_that_no_disputed_replica_is_copied(|cluster| lose_records(cluster, 2)).await;
    }
}
