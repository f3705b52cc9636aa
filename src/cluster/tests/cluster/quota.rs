//! What counts against a quota, and for how long; and who knows it.

use crate::asks::{
    address, ask_node, claim, claim_for, complete, is_definite, key_in, refusal_of, release, token_of,
};
use crate::gate::Gate;
use crate::harness::{Cluster, Setup};
use crate::node::Storage;
use hapax_core::request::{ClaimAsk, RenewAsk};
use hapax_core::{Address, Ask, ErrorCode, Key, Operation, Policy, PolicyTable, Reply, Tenant, Token};
use hapax_raft::base::config::NodeLimits;
use hapax_raft::base::own_replicas::Placement;
use hapax_raft::shard::replica::open::open;
use hapax_raft::shard::replica::rebuild;
use hapax_raft::shard::replica::restore::recover;
use hapax_store::records::engine::RecordEngine as _;
use hapax_store::records::{MemoryEngine, ShardRecords};
use hapax_wire::map::{Change, PackedPolicies};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

fn one_shard(nodes: usize, default: Policy) -> Setup {
    Setup { shards: 1, policies: PolicyTable { default, rules: vec![] }, ..Setup::of(nodes) }
}

fn engine(cluster: &Cluster, i: usize) -> &MemoryEngine {
    let Storage::Simulated(_, engine) = &cluster.homes[i].storage else { panic!("it is in memory") };
    engine
}

/// Shuts a node's records off from whoever reads many of them, but for the first `passes` times. Its writer of records,
/// which has a thread of its own, is let by.
fn hold_scans(cluster: &Cluster, i: usize, passes: usize) -> Arc<Gate> {
    let (gate, seen) = (Arc::new(Gate::default()), AtomicUsize::new(0));
    gate.set(true);
    let held = Arc::clone(&gate);
    engine(cluster, i).set_on_view(move || {
        if Handle::try_current().is_ok() && seen.fetch_add(1, Ordering::Relaxed) >= passes {
            held.pass();
        }
    });
    gate
}

/// Stops the only node of a cluster, and removes the stored counts, as if 0.2.0 had run it.
async fn stop_without_counts(cluster: &mut Cluster) {
    cluster.stop(0).await;
    let engine = engine(cluster, 0);
    for name in engine.space_names().unwrap() {
        let space = engine.space(&name).unwrap();
        let rows = space.view().unwrap().rows(Bound::Included(&[0xF8]), Bound::Excluded(&[0xF9]));
        space.write(&rows.map(|row| (row.unwrap().0, None)).collect::<Vec<_>>()).unwrap();
    }
    engine.sync().unwrap();
}

/// Starts a node, and returns how many scans it makes before it counts the few records of its only shard, by one more.
async fn scans_at_start(cluster: &mut Cluster, i: usize) -> usize {
    let scans = Arc::new(AtomicUsize::new(0));
    let seen = Arc::clone(&scans);
    engine(cluster, i).set_on_view(move || {
        seen.fetch_add(usize::from(Handle::try_current().is_ok()), Ordering::Relaxed);
    });
    cluster.start(i).await;
    let has_counted = |cluster: &Cluster| {
        cluster.node(i).node.replicas().running().first().is_some_and(|group| group.state().has_counted())
    };
    cluster.wait("it has counted", has_counted).await;
    scans.load(Ordering::Relaxed) - 1
}

/// The code with which a claim is refused, as soon as there is a leader that may propose.
async fn refused(cluster: &Cluster, i: usize, ask: Ask) -> ErrorCode {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        let answer = ask_node(cluster.node(i), ask.clone(), 5_000).await;
        let refusal = refusal_of(&answer);
        assert!(refusal.definite && Instant::now() < deadline, "{refusal:?}");
        match refusal.code {
            ErrorCode::NotLeader | ErrorCode::Unavailable => sleep(Duration::from_millis(20)).await,
            code => return code,
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn holders_that_died_give_their_quota_back_although_every_claim_is_refused() {
    let default = Policy { max_inflight: Some(1), ..Policy::default() };
    let policies = PolicyTable { default, rules: vec![] };
    let cluster = Cluster::form_with(Setup { shards: 2, policies, ..Setup::of(1) }).await;
    let [first, second] = ["first", "second"].map(|name| key_in(0, 2, name));
    token_of(&cluster.ask(0, claim_for(&first, 1, 0, Some(1_000))).await);
    let refused = ask_node(cluster.node(0), claim(&second, 2, 0), 10_000).await;
    assert!(is_definite(&refused, ErrorCode::Quota), "{:?}", refusal_of(&refused));
    // Nobody renews and nobody completes. What is refused makes no entry, and no entry tells that the lease is over.
    let deadline = Instant::now() + Duration::from_secs(30);
    while !matches!(ask_node(cluster.node(0), claim(&second, 2, 0), 10_000).await.reply, Reply::Granted(_)) {
        assert!(Instant::now() < deadline, "the dead holder counts for ever");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_knows_at_once_what_holds_a_quota() {
    let cluster =
        Cluster::form_with(one_shard(3, Policy { max_inflight: Some(2), ..Policy::default() })).await;
    let old = cluster.leader_of(0).unwrap();
    let token = token_of(&cluster.ask(old, claim("a", 1, 0)).await);
    token_of(&cluster.ask(old, claim("b", 1, 0)).await);
    // None of them could count its records now.
    let gates: Vec<_> = (0..3).map(|i| hold_scans(&cluster, i, 0)).collect();
    assert_eq!(cluster.node(old).node.hand_over(Duration::from_secs(10)).await, 0);
    cluster.wait("another leads", |cluster| cluster.leader_of(0).is_some_and(|new| new != old)).await;
    assert_eq!(refused(&cluster, old, claim("c", 1, 0)).await, ErrorCode::Quota);
    assert!(matches!(cluster.ask(old, complete("a", token, "x")).await.reply, Reply::Completed(_)));
    token_of(&cluster.ask(old, claim("c", 1, 0)).await);
    gates.iter().for_each(|gate| gate.set(false));
}

/// The same claim for an operation without a quota.
fn elsewhere(ask: Ask) -> Ask {
    let Ask::Claim(ask) = ask else { panic!("a claim") };
    let (tenant, operation) = (Tenant::new("acme").unwrap(), Operation::new("mails.send").unwrap());
    let address = Address::new(&tenant, &operation, &Key::new("k").unwrap());
    Ask::Claim(ClaimAsk { address, ..ask })
}

fn renew(key: &str, token: Token) -> Ask {
    Ask::Renew(RenewAsk {
        address: address(key),
        token,
        seq: 1,
        lease_ms: None,
        checkpoint: None,
        mark: false,
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_still_counts_refuses_only_new_keys_under_a_quota() {
    let quota = Policy { max_inflight: Some(100), ..Policy::default() };
    let rule = hapax_core::policy::PolicyRule {
        tenant: "acme".to_owned(),
        operation: Some("payments.charge".to_owned()),
        policy: quota,
    };
    let policies = PolicyTable { default: Policy::default(), rules: vec![rule] };
    let mut cluster = Cluster::form_with(Setup { shards: 1, policies, ..Setup::of(1) }).await;
    let done = token_of(&cluster.ask(0, claim("done", 1, 0)).await);
    assert!(matches!(cluster.ask(0, complete("done", done, "x")).await.reply, Reply::Completed(_)));
    let held = token_of(&cluster.ask(0, claim("held", 1, 0)).await);
    let given_up = token_of(&cluster.ask(0, claim("given up", 1, 0)).await);
    // All nodes of the cluster start again.
    stop_without_counts(&mut cluster).await;
    let scans = scans_at_start(&mut cluster, 0).await;
    stop_without_counts(&mut cluster).await;
    let gate = hold_scans(&cluster, 0, scans);
    cluster.start(0).await;
    cluster.wait_ready().await;
    cluster.wait("it counts", |_| gate.waiting() > 0).await;
    let answered = ask_node(cluster.node(0), claim("new", 1, 0), 5_000).await;
    assert!(is_definite(&answered, ErrorCode::Unavailable), "{answered:?}");
    assert!(refusal_of(&answered).text.contains("quota"), "{answered:?}");
    assert!(matches!(cluster.ask(0, claim("done", 2, 0)).await.reply, Reply::Replayed(_)));
    assert!(matches!(cluster.ask(0, claim("held", 2, 0)).await.reply, Reply::InFlight(_)));
    assert!(matches!(cluster.ask(0, renew("held", held)).await.reply, Reply::Renewed(_)));
    assert!(matches!(cluster.ask(0, complete("held", held, "x")).await.reply, Reply::Completed(_)));
    assert!(matches!(cluster.ask(0, release("given up", given_up)).await.reply, Reply::Released));
    token_of(&cluster.ask(0, elsewhere(claim("k", 1, 0))).await);
    assert!(gate.waiting() > 0, "it still counts");
    gate.set(false);
    token_of(&cluster.ask(0, claim("new", 1, 0)).await);
}

/// Sets the policies, and waits until every replica has a ledger if they have a quota, and none otherwise.
async fn set_quota(cluster: &Cluster, replaces: u64, max_records: Option<u64>) {
    let table = PolicyTable { default: Policy { max_records, ..Policy::default() }, rules: vec![] };
    let change = Change::Policies { replaces, table: PackedPolicies::pack(&table).unwrap() };
    cluster.node(0).node.edit(&[change], Duration::from_secs(20)).await.unwrap();
    cluster
        .wait("all follow", |it| (0..3).all(|i| is_counted(it, i).is_some() == max_records.is_some()))
        .await;
}

fn is_counted(cluster: &Cluster, i: usize) -> Option<bool> {
    cluster.node(i).node.replicas().of(0)?.state().records.with_quotas(|quotas| quotas.is_counted())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quota_set_at_run_time_counts_earlier_records_and_refuses_nothing_meanwhile() {
    let setup = Setup { policy_digests: vec![1, 2, 3], ..one_shard(3, Policy::default()) };
    let cluster = Cluster::form_with(setup).await;
    let differ =
        |it: &Cluster| it.node(0).node.context().health.differing().iter().any(|it| !it.1.is_empty());
    cluster.wait("the configured policies differ", differ).await;
    let leader = cluster.leader_of(0).unwrap();
    token_of(&cluster.ask(leader, claim("before", 1, 0)).await);

    let gate = hold_scans(&cluster, leader, 0);
    set_quota(&cluster, 0, Some(2)).await;
    let meanwhile = ask_node(cluster.node(leader), claim("meanwhile", 2, 0), 5_000).await;
    let was_counted = is_counted(&cluster, leader);
    gate.set(false);
    assert!(was_counted == Some(false) && matches!(meanwhile.reply, Reply::Granted(_)), "{meanwhile:?}");
    cluster.wait("it has counted", |it| is_counted(it, leader) == Some(true)).await;
    assert_eq!(refused(&cluster, leader, claim("third", 3, 0)).await, ErrorCode::Quota);
    cluster.wait("the configured policies are no longer compared", |it| !differ(it)).await;

    set_quota(&cluster, 1, None).await;
    token_of(&cluster.ask(leader, claim("third", 3, 0)).await);
}

/// Whether a replica that has just been opened needs no count of its records.
fn has_counts(records: &ShardRecords) -> bool {
    records.with_quotas(|quotas| quotas.is_counted()) == Some(true)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_records_of_a_recovery_are_counted_while_they_are_copied() {
    let cluster =
        Cluster::form_with(one_shard(1, Policy { max_records: Some(9), ..Policy::default() })).await;
    token_of(&cluster.ask(0, claim("kept", 1, 0)).await);
    let node = &cluster.node(0).node;
    let map = node.map().with(&[crate::recovery::order(&cluster, 0)]).unwrap().unwrap();
    let (context, seed) = (node.context(), map.rows[0].lineage.seed.unwrap());
    node.shutdown().await;
    recover(&context.log, &context.records, &map, 0, seed, false, context.counting(0)).await.unwrap();

    let placement = Placement { shard: 0, replica: seed.replica, is_founder: false };
    let opened = open(context, &placement, false).await.unwrap();
    assert!(has_counts(&opened.records));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_that_are_rebuilt_from_a_peer_are_counted_while_they_arrive() {
    let cluster =
        Cluster::form_with(one_shard(3, Policy { max_records: Some(9), ..Policy::default() })).await;
    let leader = cluster.leader_of(0).unwrap();
    token_of(&cluster.ask(leader, claim("kept", 1, 0)).await);
    let source = cluster.node(leader).node.replicas().placement(0).unwrap().replica;
    let node = &cluster.node((leader + 1) % 3).node;
    let id = node.replicas().placement(0).unwrap().log_group();
    node.shutdown().await;
    // As at a start that finds no records.
    node.context().records.remove(id).unwrap();

    let records =
        rebuild::replace(node.context(), &[source], &node.context().log.group(id), 0).await.unwrap();
    assert!(has_counts(&records));
}

mod slow {
    use super::*;

    /// A node that is preferred as a leader gets its leadership back, and knows what holds quotas without reading its records.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn a_node_leads_again_with_the_counts_of_what_a_snapshot_brought() {
        const KEYS: u64 = 60;
        let limits = NodeLimits { log_kept_entries: 8, ..NodeLimits::default() };
        let setup = one_shard(3, Policy { max_records: Some(KEYS), ..Policy::default() });
        let mut cluster = Cluster::form_with(Setup { limits, wired: true, ..setup }).await;
        cluster.wait("the preferred one leads", |cluster| cluster.leader_of(0) == Some(0)).await;
        token_of(&cluster.ask(0, claim("first", 1, 0)).await);
        cluster.stop(0).await;
        cluster.wait("another leads", |cluster| cluster.leader_of(0).is_some()).await;
        let leader = cluster.leader_of(0).unwrap();
        let left_at = cluster.replica(leader, 0).unwrap().applied_index;
        for n in 1..KEYS {
            token_of(&cluster.ask(leader, claim(&format!("k{n}"), 1, 0)).await);
        }
        let purged = |cluster: &Cluster| {
            let leader = cluster.leader_of(0).and_then(|leader| cluster.replica(leader, 0));
            leader.is_some_and(|leader| leader.purged_index > left_at)
        };
        cluster.wait("the log is purged", purged).await;
        cluster.hold_snapshots(0, true);
        cluster.start(0).await;
        cluster.wait("a snapshot is under way", |cluster| cluster.snapshots_to(0) > 0).await;
        // The records are replaced by those of the snapshot, which are read once for that, and not counted.
        let gate = hold_scans(&cluster, 0, 1);
        cluster.hold_snapshots(0, false);
        cluster.wait("the preferred one leads again", |cluster| cluster.leader_of(0) == Some(0)).await;
        assert_eq!(refused(&cluster, 0, claim("one too many", 1, 0)).await, ErrorCode::Quota);
        gate.set(false);
    }
}
