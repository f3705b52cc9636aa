//! Clusters whose shards split by themselves, once that is ordered.

use crate::asks::{
    Connection, address, answer, ask_all, ask_node, claim, claim_for, complete, get, key_in, list, token_of,
};
use crate::harness::{Cluster, Setup};
use crate::storing::{fill, keeps_little};
use futures_util::future::join_all;
use hapax_cluster::backup::export::Export;
use hapax_core::request::{ExportAsk, ListAsk};
use hapax_core::split::Phase;
use hapax_core::{Address, Ask, ErrorCode, Payload, Reply, StateKind};
use hapax_wire::map::ShardsUpdate;
use std::time::Duration;

pub(crate) const EDIT_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) async fn order(cluster: &Cluster, i: usize, shards: u32) {
    cluster.node(i).node.set_shards(ShardsUpdate::to(shards), EDIT_TIMEOUT).await.unwrap();
}

fn has_shards(cluster: &Cluster, shards: u32) -> bool {
    let mut maps = cluster.nodes.iter().flatten().map(|node| node.node.map());
    maps.all(|map| map.modulus() == shards && map.shards() == shards)
}

/// Waits for one split after the other.
pub(crate) async fn grown(cluster: &Cluster, shards: u32) {
    for count in 1..=shards {
        let has_begun =
            |it: &Cluster| it.nodes.iter().flatten().all(|node| node.node.map().shards() >= count);
        cluster.wait("the next split begins", has_begun).await;
    }
    cluster.wait("the splits end", |it| has_shards(it, shards)).await;
}

/// Keeps the first child from getting its voters, or lets it.
pub(crate) fn hold_child(cluster: &Cluster, is_held: bool) {
    (0..3).for_each(|i| cluster.hold_snapshots(i, is_held));
}

pub(crate) async fn with_held_child() -> Cluster {
    let cluster = Cluster::form_with(Setup { shards: 1, wired: true, ..Setup::of(3) }).await;
    hold_child(&cluster, true);
    order(&cluster, 0, 2).await;
    cluster
        .wait("each node has a replica of the child", |it| (0..3).all(|i| it.replica(i, 1).is_some()))
        .await;
    cluster
}

/// Asks the shards of the founding, as a released client does.
pub(crate) async fn listed(cluster: &Cluster, is_export: bool) -> Vec<Address> {
    let mut all = Vec::new();
    for shard in 0..cluster.shards() {
        let Ask::List(first) = list() else { unreachable!() };
        let mut next = Some(ListAsk { shard, limit: 70, ..first });
        while let Some(list) = next {
            let ask = if is_export {
                Ask::Export(ExportAsk { list: list.clone(), since: None })
            } else {
                Ask::List(list.clone())
            };
            let (rows, after): (Vec<_>, _) = match cluster.insist(0, ask).await {
                Reply::Page(page) => (page.rows.into_iter().map(|row| row.address).collect(), page.next),
                Reply::Exported(page) => (page.rows.into_iter().map(|row| row.0).collect(), page.next),
                other => panic!("{other:?}"),
            };
            assert!(rows.is_sorted() && rows.len() <= 70);
            all.extend(rows);
            next = after.map(|after| ListAsk { after: Some(after), ..list });
        }
    }
    all.sort();
    all
}

/// Each has its key as its result, and each replica counts exactly those of its slice.
pub(crate) async fn check_records(cluster: &Cluster, addresses: &[Address], shards: u32) {
    for some in addresses.chunks(64) {
        let replays = some.iter().map(|address| async move {
            let key = str::from_utf8(address.key()).unwrap();
            let reply = cluster.insist(0, claim(&format!("{key}@{}", address.tenant()), 2, 0)).await;
            assert!(
                matches!(&reply, Reply::Replayed(it) if it.result == Payload::from(key)),
                "{key}: {reply:?}"
            );
        });
        join_all(replays).await;
    }

    cluster.check_agreement().await;
    for shard in 0..shards {
        let count = addresses.iter().filter(|it| it.shard(shards) == shard).count() as u64;
        let has_count = |it: &Cluster| {
            (0..it.nodes.len()).filter_map(|i| it.replica(i, shard)).all(|it| it.records == count)
        };
        cluster.wait("the counts are exact", has_count).await;
    }
}

async fn grows_under_load(setup: Setup, shards: u32) {
    let cluster = &Cluster::form_with(setup).await;
    fill(cluster, 0, 0, "before", 300).await;
    let before = listed(cluster, false).await;
    assert_eq!(before.len(), 300);

    let pays = (0..4).map(|worker| async move {
        let i = worker % cluster.nodes.len();
        let mut paid = Vec::new();
        while !has_shards(cluster, shards) {
            let key = format!("during-{worker}-{}@shop", paid.len());
            let Reply::Granted(granted) = cluster.insist(i, claim(&key, 1, 0)).await else { panic!("{key}") };
            let reply = cluster.insist(i, complete(&key, granted.token, key.trim_end_matches("@shop"))).await;
            assert!(matches!(reply, Reply::Completed(_) | Reply::AlreadyCompleted), "{key}: {reply:?}");
            paid.push(address(&key));
        }
        paid
    });
    let lists = async {
        while !has_shards(cluster, shards) {
            assert!(listed(cluster, false).await == before);
        }
    };
    order(cluster, 0, shards).await;
    let (paid, (), ()) = tokio::join!(join_all(pays), lists, grown(cluster, shards));

    assert!(listed(cluster, false).await == before && listed(cluster, true).await == before);
    assert_eq!(cluster.node(0).node.table().shards.len(), cluster.shards() as usize);
    check_records(cluster, &[before, paid.concat()].concat(), shards).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_shard_becomes_four_under_load_on_disks() {
    grows_under_load(Setup { on_disk: true, ..keeps_little(3, 1) }, 4).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_shards_become_six_under_load_with_nodes_that_lack_replicas() {
    grows_under_load(Setup { shards: 3, ..Setup::of(4) }, 6).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_of_one_node_see_no_error_and_keep_their_order() {
    let cluster = &Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let pays = (0..8).map(|worker| async move {
        for key in (0..).map(|n| format!("{worker}-{n}")).take_while(|_| !has_shards(cluster, 8)) {
            let token = token_of(&ask_node(cluster.node(0), claim(&key, 1, 0), 30_000).await);
            let asks = vec![get(&key, 0), complete(&key, token, &key), get(&key, 0)];
            let replies: Vec<_> =
                ask_all(cluster.node(0), asks, 30_000).await.into_iter().map(|it| it.reply).collect();
            let [Reply::State(before), Reply::Completed(_), Reply::State(after)] = &replies[..] else {
                panic!("{replies:?}")
            };
            assert_eq!((before.state, after.state), (StateKind::Claimed, StateKind::Completed));
        }
    });
    order(cluster, 0, 8).await;
    tokio::join!(join_all(pays), grown(cluster, 8));

    let refusal = Export::begin(cluster.node(0).node.router(), 0).await.err().unwrap();
    assert_eq!(refusal.code, ErrorCode::Version, "a backup of the founding shard would have an eighth");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_claim_and_its_waiter_move_to_the_child_which_ignores_the_wall_clocks() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let key = key_in(1, 2, "key");
    let token = token_of(&cluster.ask(0, claim_for(&key, 1, 0, Some(300_000))).await);
    cluster.homes[0].clock.set_wall_offset(3_600_000);

    let node = cluster.node(0);
    order(&cluster, 0, 2).await;
    let (_, waiter) = Connection::new().send(node, vec![claim(&key, 2, 30_000)], 40_000).remove(0);
    grown(&cluster, 2).await;

    assert!(matches!(cluster.ask(0, claim(&key, 3, 0)).await.reply, Reply::InFlight(_)));
    assert!(matches!(cluster.insist(0, complete(&key, token, "paid")).await, Reply::Completed(_)));
    let woken = answer(waiter).await;
    assert!(matches!(woken.reply, Reply::Replayed(_)) && woken.witness.unwrap().shard == 1, "{woken:?}");
    assert!(token_of(&cluster.ask(0, claim(&key_in(1, 2, "next"), 1, 0)).await) > token);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_automatic_cluster_doubles_until_it_has_over_half_as_many_shards_as_nodes() {
    let mut setup = Setup { shards: 1, ..Setup::of(4) };
    setup.timing.outgrown_ms = 300;
    let cluster = Cluster::form_with(setup).await;
    let update = ShardsUpdate { target: None, is_automatic: Some(true) };
    cluster.node(0).node.set_shards(update, EDIT_TIMEOUT).await.unwrap();

    grown(&cluster, 4).await;
    assert_eq!(cluster.node(0).node.map().target_shards(), 4);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancelled_child_is_destroyed_and_the_next_one_opens() {
    let cluster = with_held_child().await;
    fill(&cluster, 0, 0, "key", 20).await;
    let keys = listed(&cluster, false).await;
    cluster.wait_ready().await;

    order(&cluster, 0, 1).await;
    let is_gone = |it: &Cluster| (0..3).flat_map(|i| it.node(i).log.groups()).all(|id| id.shard != 1);
    cluster.wait("the child is destroyed", |it| has_shards(it, 1) && is_gone(it)).await;
    hold_child(&cluster, false);

    order(&cluster, 0, 2).await;
    grown(&cluster, 2).await;
    check_records(&cluster, &keys, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_split_ends_although_both_leaders_lose_power_and_then_all_nodes() {
    let mut cluster = with_held_child().await;
    fill(&cluster, 0, 0, "key", 1_200).await;
    let keys = listed(&cluster, false).await;
    assert_eq!(keys.len(), 1_200);
    hold_child(&cluster, false);

    // Each blow comes as soon as a replica of the parent shows its phase, or a later one.
    for (least, shard) in [(1, Some(0)), (1, Some(1)), (2, Some(0)), (2, None)] {
        let progress = |it: &Cluster, i: usize| {
            let split = it.node(i).node.replicas().of(0)?.state().applied.lock().split.clone();
            Some(if matches!(split.get()?.phase, Phase::Giving(_)) { 1 } else { 2 })
        };
        cluster.wait("the split goes on", |it| (0..3).any(|i| progress(it, i) >= Some(least))).await;

        let struck = shard.map_or(vec![0, 1, 2], |shard| vec![cluster.leader_of(shard).unwrap_or(0)]);
        struck.iter().for_each(|i| cluster.cut_power(*i, least));
        for i in struck {
            cluster.start(i).await;
        }
    }

    grown(&cluster, 2).await;
    check_records(&cluster, &keys, 2).await;
}
