//! A group as the parent of a split. The test carries the steps, and has the child's state.

use crate::asks::{
    Connection, address, answer, ask_node, claim, complete, get, key_in, list, stale, token_of,
};
use crate::gate::Gate;
use crate::harness::{Cluster, Setup};
use crate::node::Storage;
use crate::storing::{fill, keeps_little, purged};
use hapax_core::regions::ShardRoutes;
use hapax_core::split::{self, Attempt, Child, Next, Order, ShardSplit, Slice, SplitStep, SplitVerb};
use hapax_core::{Address, Ask, LogTime, Record, Records, Reply, ShardState, State, WallTime, apply_entry};
use hapax_raft::base::codec::encode_payload;
use hapax_raft::base::types::{Payload, Proposal};
use hapax_raft::shard::replica::restore::SeedWriter;
use hapax_raft::shard::replica::split_step::{self, StepError};
use hapax_store::codec::batch::{decode_batch, encode_batch};
use hapax_store::log::{GroupId, LogEntry, LogPosition};
use hapax_store::records::AppliedMeta;
use hapax_wire::map::Seed;
use openraft::async_runtime::WatchReceiver as _;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

#[derive(Default)]
struct Rows(BTreeMap<Address, Arc<Record>>);

impl Records for Rows {
    type Error = Infallible;

    fn get(&mut self, address: &Address) -> Result<Option<Arc<Record>>, Infallible> {
        Ok(self.0.get(address).cloned())
    }

    fn put(&mut self, address: &Address, record: Option<Arc<Record>>) -> Result<(), Infallible> {
        self.0.remove(address);
        self.0.extend(record.map(|record| (address.clone(), record)));
        Ok(())
    }
}

fn attempt() -> Attempt {
    Attempt::new(Slice::new(0, 1).unwrap(), 1).unwrap()
}

async fn leader(cluster: &Cluster) -> usize {
    loop {
        cluster.wait("the parent has a leader", |it| it.leader_of(0).is_some()).await;
        if let Some(leader) = cluster.leader_of(0) {
            return leader;
        }
    }
}

/// Splits the only shard of a cluster.
struct Driver {
    state: ShardState,
    split: ShardSplit,
    rows: Rows,
}

impl Driver {
    fn new() -> Self {
        Self {
            state: ShardState::new(1, 0),
            split: ShardSplit::of_new_child(attempt()),
            rows: Rows::default(),
        }
    }

    async fn next(&self, cluster: &Cluster, i: usize) -> Result<Next, StepError> {
        let node = &cluster.node(i).node;
        let order = Order { attempt: attempt(), is_wanted: true, child_lost_until: WallTime::ZERO };
        let child = Child::Known { split: self.split.clone(), has_voters: true };
        split_step::next(node.context(), &node.replicas().of(0).unwrap(), order, child).await
    }

    /// Takes steps, and returns the first that `is_end` instead of taking it.
    async fn until(&mut self, cluster: &Cluster, is_end: fn(&SplitStep) -> bool) -> Option<SplitVerb> {
        loop {
            let leader = leader(cluster).await;
            match self.next(cluster, leader).await {
                Ok(Next::Done) => return None,
                Ok(Next::Propose(verb)) if is_end(&verb.step) => return Some(verb),
                Ok(Next::Propose(verb)) => self.propose(cluster, leader, verb).await,
                Err(StepError::NotLeader) => tokio::task::yield_now().await,
                other => panic!("{other:?}"),
            }
        }
    }

    async fn propose(&mut self, cluster: &Cluster, leader: usize, verb: SplitVerb) {
        let parent = cluster.node(leader).node.replicas().of(0).unwrap();
        let shard = verb.shard();
        let entry = encode_batch(&verb.into_entry(parent.state().stamp().unwrap()));
        if shard == 0 {
            let _decided_again_if_lost = parent.raft().client_write(Proposal(entry)).await;
            return;
        }

        let Self { state, split, rows } = self;
        let batch = decode_batch(&entry).unwrap();
        let index = state.index + 1;
        apply_entry(state, &mut ShardRoutes::default(), split, &batch, index, rows, |_, _| ()).unwrap();
    }
}

fn stored(cluster: &Cluster, i: usize) -> BTreeMap<Address, Arc<Record>> {
    let replica = cluster.node(i).node.replicas().of(0).unwrap();
    replica.state().records.scan(&[], None, 10_000).unwrap().rows.into_iter().collect()
}

async fn completed(cluster: &Cluster, key: &str) {
    let token = token_of(&cluster.ask(0, claim(key, 1, 0)).await);
    cluster.insist(0, complete(key, token, "paid")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_split_outlasts_its_leader_who_returns_by_snapshot() {
    let mut cluster = Cluster::form_with(Setup { on_disk: true, ..keeps_little(3, 1) }).await;
    let mut driver = Driver::new();
    fill(&cluster, 0, 0, "before", 600).await;
    driver.until(&cluster, |step| matches!(step, SplitStep::Seal(_))).await;

    // The next leader has kept the log after the cursor, although that is more than it keeps otherwise.
    let away = leader(&cluster).await;
    let left_at = cluster.replica(away, 0).unwrap().last_index;
    cluster.stop(away).await;
    let next = leader(&cluster).await;
    let parent = cluster.node(next).node.replicas().of(0).unwrap();
    for round in 0..4 {
        let before = cluster.replica(next, 0).unwrap().applied_index;
        for n in 0..5 {
            fill(&cluster, next, 0, &format!("during-{round}-{n}"), 1).await;
        }
        let is_flushed = |_: &Cluster| {
            parent.raft().metrics().borrow_watched().snapshot.is_some_and(|it| it.index > before)
        };
        cluster.wait("the log could be purged", is_flushed).await;
    }
    let copied = parent.state().applied.lock().split.log_needed_after().unwrap();
    for i in (0..3).filter(|i| *i != away) {
        let status = cluster.replica(i, 0).unwrap();
        assert!(status.purged_index <= copied, "{status:?}");
    }
    drop(parent);
    let (given, kept): (BTreeMap<_, _>, _) =
        stored(&cluster, next).into_iter().partition(|(address, _)| attempt().child().contains(address));
    driver.until(&cluster, |step| matches!(step, SplitStep::Drop(_))).await;
    assert!(given.len() > 250 && driver.rows.0 == given);

    for i in (0..3).filter(|i| *i != away) {
        purged(&cluster, i, 0, left_at + 20).await;
    }
    cluster.start(away).await;
    cluster.wait_ready().await;
    cluster.check_agreement().await;

    driver.until(&cluster, |_| false).await;
    cluster.check_agreement().await;
    for i in 0..3 {
        assert!(stored(&cluster, i) == kept);
        assert_eq!(cluster.replica(i, 0).unwrap().records, kept.len() as u64);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_read_sees_a_leftover_even_after_a_restart() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let [kept, given] = [0, 1].map(|shard| key_in(shard, 2, "key"));
    completed(&cluster, &kept).await;
    completed(&cluster, &given).await;
    Driver::new().until(&cluster, |step| matches!(step, SplitStep::Open(_))).await;

    let is_stale_answered = |key: &str| {
        use hapax_raft::shard::serve::stale::{Stale, look};
        let Ask::Get(ask) = stale(key) else { unreachable!() };
        let replica = cluster.node(0).node.replicas().of(0).unwrap();
        replica.state().record(&ask.address).unwrap();
        matches!(look(replica.state(), &ask, hapax_core::ReadRights::READER), Stale::Answer(_))
    };
    assert!(is_stale_answered(&kept) && !is_stale_answered(&given));

    for restarts in [false, true] {
        if restarts {
            cluster.stop(0).await;
            cluster.start(0).await;
        }
        assert!(matches!(cluster.insist(0, claim(&kept, 2, 0)).await, Reply::Replayed(_)));
        for ask in [get(&given, 0), claim(&given, 2, 0), get(&key_in(1, 2, "absent"), 0)] {
            assert_eq!(ask_node(cluster.node(0), ask, 10_000).await.reply, Reply::Error(split::moved()));
        }
        assert_eq!(ask_node(cluster.node(0), list(), 10_000).await.reply, Reply::Error(split::moved()));
        let Ask::List(mut half) = list() else { unreachable!() };
        half.shard = attempt().kept().to_number();
        let Reply::Page(page) = cluster.insist(0, Ask::List(half)).await else { panic!("a page") };
        assert_eq!(page.rows.into_iter().map(|row| row.address).collect::<Vec<_>>(), [address(&kept)]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_that_waits_for_the_disk_over_the_seal_is_moved() {
    let mut cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let given = key_in(1, 2, "key");
    completed(&cluster, &given).await;
    cluster.stop(0).await;
    cluster.start(0).await;
    let mut driver = Driver::new();
    driver.until(&cluster, |step| matches!(step, SplitStep::Seal(_))).await;

    // Only the call's own read is held.
    let Storage::Simulated(_, engine) = &cluster.homes[0].storage else { panic!("it is in memory") };
    let gate = Arc::new(Gate::default());
    let held = Arc::clone(&gate);
    gate.set(true);
    engine.set_on_get(move || held.pass());
    let (_, waiting) = Connection::new().send(cluster.node(0), vec![get(&given, 0)], 30_000).remove(0);
    cluster.wait("the record is being read", |_| gate.waiting() > 0).await;
    engine.set_on_get(|| ());

    driver.until(&cluster, |step| matches!(step, SplitStep::BeginDrop)).await;
    gate.set(false);
    assert_eq!(answer(waiting).await.reply, Reply::Error(split::moved()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_confirmed_leader_opens_the_child() {
    let cluster = Cluster::form_with(Setup { shards: 1, wired: true, ..Setup::of(3) }).await;
    let mut driver = Driver::new();
    driver.until(&cluster, |step| matches!(step, SplitStep::Open(_))).await.unwrap();
    cluster.check_agreement().await;

    (0..3).for_each(|i| cluster.isolate(i, true));
    for i in 0..3 {
        assert!(matches!(driver.next(&cluster, i).await, Err(StepError::NotLeader)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_seed_marks_a_running_claim_that_came_by_a_fill() {
    let cluster = Cluster::form_with(Setup { shards: 1, ..Setup::of(1) }).await;
    let given = key_in(1, 2, "key");
    token_of(&cluster.ask(0, claim(&given, 1, 0)).await);
    let verb = Driver::new().until(&cluster, |step| matches!(step, SplitStep::Fill(_))).await.unwrap();
    let node = cluster.node(0);
    node.node.shutdown().await;

    // A replica of the child that has logged the step, and not applied it.
    let store = &node.node.context().records;
    let [old, new] = [0, 1].map(|n| GroupId { shard: 1, replica: cluster.homes[0].id.replica(n).as_u64() });
    let start = LogPosition { term: 1, index: 1 };
    let records = store.shard_from(old, None).unwrap();
    let split = ShardSplit::of_new_child(attempt());
    records.apply([], AppliedMeta { position: Some(start), split, ..AppliedMeta::default() });
    records.flush().await.unwrap();
    let log = node.log.group(old);
    let payload = encode_payload(&Payload::Normal(Proposal(encode_batch(&verb.into_entry(LogTime::ZERO)))));
    log.purge_to(start).await.unwrap();
    log.append(vec![LogEntry { term: 1, index: 2, payload }], Box::new(drop)).await.unwrap();

    let seed = Seed { replica: cluster.homes[0].id.replica(1), from: None, epoch: 1, at: WallTime::ZERO };
    let mut writer = SeedWriter::begin(&node.log, store, 1, seed).unwrap().unwrap();
    writer.copy(records.view().unwrap().chunks()).await.unwrap();
    writer.replay(&log).await.unwrap();
    assert_eq!(writer.finish(None).await.unwrap(), 1);
    let record = store.shard_from(new, None).unwrap().get(&address(&given)).unwrap().unwrap();
    assert!(matches!(&record.state, State::Claimed(claimed) if claimed.marked));
}
