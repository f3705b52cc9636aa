//! Replication, with the test in place of the leader's consensus.

use crate::harness::{Cluster, Setup};
use crate::storage_suite::Builder;
use futures_util::{TryStreamExt as _, stream};
use hapax_core::LogTime;
use hapax_host::stop::StopFlag;
use hapax_raft::base::config::Timing;
use hapax_raft::base::types::{Entry, Payload, Proposal, RaftLogId, Vote, log_id};
use hapax_raft::shard::consensus::network::NetworkFactory;
use hapax_raft::shard::consensus::state_machine::RaftGroup;
use hapax_store::log::LogPosition;
use hapax_wire::ids::NodeId;
use openraft::RaftLogReader as _;
use openraft::RaftNetworkFactory as _;
use openraft::RaftSnapshotBuilder as _;
use openraft::errors::RPCError;
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2 as _;
use openraft::raft::AppendEntriesRequest;
use openraft::storage::{RaftLogStorageExt as _, RaftStateMachine as _};
use openraft::testing::log::StoreBuilder as _;
use std::sync::Arc;
use std::time::Duration;

const APPLY_TIMEOUT: Option<Duration> = Some(Duration::from_secs(20));

fn at(index: u64) -> RaftLogId {
    log_id(LogPosition { term: 1, index })
}

fn entry(index: u64) -> Entry {
    let payload = if index == 0 { Payload::Blank } else { Payload::Normal(Proposal::tick(LogTime(index))) };
    Entry { log_id: at(index), payload }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_applies_the_entries_that_it_has_beyond_a_snapshot() {
    let (_leader, _, mut leader) = Builder::default().build().await.unwrap();
    leader.apply(stream::iter((0..=5).map(|index| Ok((entry(index), None))))).await.unwrap();
    let snapshot = leader.get_snapshot_builder().await.build_snapshot().await.unwrap();

    // The follower sends nothing, so any node's links will do.
    let cluster = Cluster::form(1).await;
    let links = Arc::clone(&cluster.node(0).node.context().links);
    let me = NodeId::from_u64(1 << 20).replica(0);
    let network = network_of(me, links, Timing::default());
    let (_follower, log, machine) = Builder::default().build().await.unwrap();
    let follower = RaftGroup::new(me.as_u64(), Arc::default(), network, log, machine).await.unwrap();

    let vote = Vote::new_committed(1, 7);
    let entries = (0..=10).map(entry).collect();
    let append = AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: Some(at(2)) };
    follower.append_entries(append).await.unwrap().unwrap();
    follower.wait(APPLY_TIMEOUT).applied_index(Some(2), "the committed entries").await.unwrap();
    follower.install_full_snapshot(vote, snapshot).await.unwrap();

    let last = Some(at(10));
    let heartbeat =
        AppendEntriesRequest { vote, prev_log_id: last, entries: Vec::new(), leader_commit: last };
    follower.append_entries(heartbeat).await.unwrap().unwrap();
    follower.wait(APPLY_TIMEOUT).applied_index(Some(10), "all, without a further entry").await.unwrap();
    follower.shutdown().await.unwrap();
}

/// openraft collects a whole range before it applies any of it, however far the engine is behind.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backlog_keeps_its_commands_in_the_log_and_is_applied_whole() {
    let (store, mut log, mut machine) = Builder::default().build().await.unwrap();
    log.blocking_append((0..=2000).map(entry)).await.unwrap();

    let backlog: Vec<Entry> = log.entries_stream(..).await.try_collect().await.unwrap();
    let loaded = backlog.iter().filter(|it| it.payload == entry(it.log_id.index).payload).count();
    assert_eq!(backlog.len(), 2001);
    assert!((2..=20).contains(&loaded), "{loaded} entries are in memory");

    machine.apply(stream::iter(backlog.into_iter().map(|it| Ok((it, None))))).await.unwrap();
    assert_eq!(store.shard.applied.lock().state.time, LogTime(2000));

    log.blocking_append([entry(2001)]).await.unwrap();
    for lost in [log_id(LogPosition { term: 2, index: 2001 }), at(2002)] {
        let lost = Entry { log_id: lost, payload: Payload::Normal(Proposal::IN_LOG) };
        assert!(machine.apply(stream::iter([Ok((lost, None))])).await.is_err());
    }
}

/// openraft sends a follower no heartbeat while the last one is open.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_heartbeat_without_a_reply_is_given_up_long_before_an_append() {
    let cluster = Cluster::form_with(Setup { wired: true, shards: 1, ..Setup::of(3) }).await;
    let links = Arc::clone(&cluster.node(0).node.context().links);
    cluster.wait("the link is up", |it| links.get(it.homes[1].id).is_some_and(|link| link.is_up())).await;
    let timing = Timing { rpc_ms: 600_000, ..Timing::default() };
    let me = cluster.homes[0].id.replica(0);
    let mut network = network_of(me, links, timing);
    let mut client = network.new_heartbeat_client(cluster.homes[1].id.replica(0).as_u64(), &()).await;

    cluster.hold(0, 1, true, false);
    let vote = Vote::new_committed(0, me.as_u64());
    let heartbeat =
        AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
    let reply = client.append_entries(heartbeat, RPCOption::new(Duration::ZERO)).await;
    assert!(matches!(reply, Err(RPCError::Timeout(_))), "{reply:?}");
}

fn network_of(
    me: hapax_wire::ids::ReplicaId,
    links: Arc<hapax_raft::transport::links::Links>,
    timing: Timing,
) -> NetworkFactory {
    NetworkFactory {
        shard: 0,
        me,
        links,
        timing,
        damaged: StopFlag::new(),
        retained_log: Arc::default(),
        dispute: Arc::default(),
        elections: Arc::default(),
        last_applied: Arc::default(),
    }
}
