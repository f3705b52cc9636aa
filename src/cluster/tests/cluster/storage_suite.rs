//! openraft's own storage suite over our log and state machine, for one group of a log that other
//! groups write to at the same time.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test says what went wrong by failing")]

use hapax_core::{Event, ShardState};
use hapax_host::env::Env;
use hapax_host::stop::StopFlag;
use hapax_raft::base::codec::decode_membership;
use hapax_raft::base::observe::{Anomaly, Observer};
use hapax_raft::base::types::{Entry, Payload, Proposal, Types, log_id};
use hapax_raft::log_time::clock_lag_file::ClockLagFile;
use hapax_raft::shard::consensus::log_store::LogStore;
use hapax_raft::shard::consensus::state::{AppliedState, ReplicaState};
use hapax_raft::shard::consensus::state_machine::StateMachine;
use hapax_store::disk::{Disk, RealDisk, SimDisk};
use hapax_store::log::{GroupId, GroupLog, Log, LogConfig, LogEntry, LogError, LogPosition};
use hapax_store::records::{EngineKind, MemoryEngine, RecordConfig, RecordStore};
use hapax_wire::ClusterId;
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;
use openraft::StorageError;
use openraft::storage::RaftStateMachine;
use openraft::testing::log::{StoreBuilder, Suite};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tokio::sync::watch;

struct Silent;

impl Observer for Silent {
    fn served(&self, _: &[hapax_raft::base::served::Served<'_>]) {}
    fn protected(&self, _: &hapax_core::Address, _: hapax_core::Money) {}
    fn proposed(&self, _: u32, _: usize) {}
    fn event(&self, _: u32, _: &Event, _: bool) {}
    fn anomaly(&self, _: u32, _: Anomaly) {}
}

/// Builds an empty store for each test of the suite.
#[derive(Default)]
pub(crate) struct Builder {
    on_disk: bool,
    /// Entries that other groups got through while the suite ran.
    others: Arc<AtomicU64>,
}

/// Ends a store and the groups that write beside it.
pub(crate) struct Guard {
    _dir: tempfile::TempDir,
    pub(crate) shard: Arc<ReplicaState>,
    records: RecordStore,
    busy: Arc<AtomicBool>,
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.busy.store(false, Ordering::Relaxed);
        self.records.close();
    }
}

impl StoreBuilder<Types, LogStore, StateMachine, Guard> for Builder {
    async fn build(&self) -> Result<(Guard, LogStore, StateMachine), StorageError<Types>> {
        let dir = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        let config = LogConfig {
            segment_bytes: 4 << 20,
            entry_bytes_max: 1 << 20,
            write_bytes_max: 1 << 20,
            reserve_bytes: 0,
            ..LogConfig::default()
        };
        let (log, writer) = Log::open(Arc::clone(&disk), &dir.path().join("log"), config).unwrap();
        let kind = if self.on_disk { EngineKind::Fjall } else { EngineKind::Memory(MemoryEngine::new()) };
        let config = RecordConfig { kind, ..RecordConfig::default() };
        let (records, record_writer) = RecordStore::open(disk, &dir.path().join("records"), config).unwrap();
        std::thread::spawn(move || writer.run_blocking());
        let clock = Env::real();
        std::thread::spawn(move || record_writer.run_blocking(move || clock.clock.boot_ms()));
        let busy = Arc::new(AtomicBool::new(true));
        for shard in 1..4 {
            tokio::spawn(write_beside(log.clone(), shard, Arc::clone(&busy), Arc::clone(&self.others)));
        }
        let shard = Arc::new(shard(&records));
        let group = log.create_group(GroupId { shard: 0, replica: shard.replica.as_u64() });
        let log = LogStore::new(group, Arc::clone(&shard));
        let (machine, _) = StateMachine::new(Arc::clone(&shard), log.clone());
        let guard = Guard { _dir: dir, shard, records, busy };
        Ok((guard, log, machine))
    }
}

/// What another group does meanwhile: appends, votes, truncations, purges. It ends with its log.
async fn write_beside(log: Log, shard: u32, busy: Arc<AtomicBool>, written: Arc<AtomicU64>) {
    let group = log.create_group(GroupId { shard, replica: 9 });
    let mut index = 0;
    while busy.load(Ordering::Relaxed) {
        if let Err(error) = write_once(&group, index).await {
            assert!(!busy.load(Ordering::Relaxed), "{error}");
        }
        index += 2;
        written.fetch_add(2, Ordering::Relaxed);
    }
}

async fn write_once(group: &GroupLog, index: u64) -> Result<(), LogError> {
    let entry = |index| LogEntry { term: 1, index, payload: bytes::Bytes::from(vec![0xee; 100]) };
    let (sender, synced) = tokio::sync::oneshot::channel();
    let done = Box::new(move |result: Result<(), _>| drop(sender.send(result)));
    group.append((index..index + 3).map(entry).collect(), done).await?;
    synced.await.map_err(|_| LogError::Stopped)??;
    group.save_vote(bytes::Bytes::from_static(b"theirs")).await?;
    group.truncate_after(Some(index + 1)).await?;
    if index % 20 == 18 {
        group.purge_to(LogPosition { term: 1, index: index - 10 }).await?;
    }
    Ok(())
}

fn shard(records: &RecordStore) -> ReplicaState {
    let replica = NodeId::from_u64(1 << 20).replica(0);
    let records = records.shard(GroupId { shard: 0, replica: replica.as_u64() }).unwrap();
    let meta = records.applied();
    let index = meta.position.map_or(0, |position| position.index);
    let state = ShardState { shard: 0, epoch: meta.epoch, index, time: meta.time, digest: meta.digest };
    let applied = AppliedState {
        state,
        position: meta.position,
        format: meta.format,
        membership: decode_membership(&meta.membership).unwrap(),
        is_retired: false,
        digests: Default::default(),
        running: Default::default(),
        split: Default::default(),
        routes: Default::default(),
    };
    let disk = SimDisk::new();
    disk.create_dir("/node".as_ref()).unwrap();
    ReplicaState {
        founded_shards: 1,
        clock_lags: Arc::new(ClockLagFile::open(Arc::new(disk), "/node".as_ref())),
        routes: Default::default(),
        seeded: None,
        map: watch::channel(Arc::new(Map::founded(ClusterId([1; 16]), 1, &[], &[]))).1,
        node_routes: Default::default(),
        shard: 0,
        replica,
        env: Env::real(),
        records,
        applied: Mutex::new(applied),
        clock: Arc::default(),
        readings: Arc::default(),
        lead: watch::Sender::new(None),
        elections: Arc::default(),
        last_applied: Arc::default(),
        is_orphaned: false.into(),
        damaged: StopFlag::new(),
        installing: tokio::sync::Mutex::default(),
        retained_log: Arc::default(),
        dispute: Arc::default(),
        appends: hapax_raft::shard::consensus::deferred_apply::Appends::default(),
        differs: StopFlag::new(),
        led_term: 0.into(),
        counted: Mutex::new(hapax_raft::shard::consensus::counted_calls::CountedCalls::new(16)),
        disk_reads: hapax_raft::base::read_permits::ReadPermits::new(1).of_shard(0),
        uncounted: Arc::default(),
        observer: Arc::new(Silent),
    }
}

async fn run(on_disk: bool) {
    let others = Arc::new(AtomicU64::new(0));
    Suite::test_all(Builder { on_disk, others: Arc::clone(&others) }).await.unwrap();
    assert!(others.load(Ordering::Relaxed) > 100, "the other groups wrote meanwhile");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_group_of_a_busy_log_passes_openrafts_suite_over_the_memory_engine() {
    run(false).await;
}

/// A follower's leader knows nothing of its disk and sends on; what the engine has not taken yet once filled the memory.
#[tokio::test]
async fn apply_waits_for_an_engine_that_is_far_behind() {
    let disk: Arc<dyn Disk> = Arc::new(hapax_store::disk::SimDisk::new());
    let kind = EngineKind::Memory(MemoryEngine::new());
    let config = RecordConfig { kind, pending_bytes_max: 20_000, ..RecordConfig::default() };
    let (records, mut writer) = RecordStore::open(disk, std::path::Path::new("/records"), config).unwrap();
    let shard = Arc::new(shard(&records));
    let (_store, unused_log, _) = Builder::default().build().await.unwrap();
    let (mut machine, _released) = StateMachine::new(Arc::clone(&shard), unused_log);
    let entry = |index: u64| {
        let ask = crate::asks::claim(&format!("k-{index}"), index, 0);
        let request = hapax_core::Request { not_after: None, ask };
        let policies = hapax_core::policy::Policies::new(&hapax_core::PolicyTable::default()).unwrap();
        let (principal, format) = (hapax_core::Principal::default(), hapax_core::command::FORMAT);
        let resolved = hapax_core::prepare_request(
            &request,
            &principal,
            hapax_core::ReadRights::READER,
            &policies,
            format,
        );
        let Ok(hapax_core::Prepared::Command { command, .. }) = resolved else { panic!("a command") };
        let batch = hapax_core::Batch { time: hapax_core::LogTime(index), commands: vec![command] };
        let proposal = Proposal(hapax_store::codec::batch::encode_batch(&batch));
        Ok((
            Entry { log_id: log_id(LogPosition { term: 1, index }), payload: Payload::Normal(proposal) },
            None,
        ))
    };
    let entries = futures_util::stream::iter((1..=500).map(entry));
    let mut applying = Box::pin(machine.apply(entries));
    let blocked = tokio::time::timeout(std::time::Duration::from_millis(300), &mut applying).await;
    assert!(blocked.is_err(), "it went on");
    let pending = shard.records.stats().pending_bytes;
    assert!((40_000..50_000).contains(&pending), "{pending} bytes wait");
    let working = async {
        for now_ms in (0..).step_by(5_000) {
            writer.step(now_ms).unwrap();
            tokio::time::sleep(std::time::Duration::from_millis(1)).await;
        }
    };
    tokio::select! {
        applied = applying => applied.unwrap(),
        () = working => {}
    }
    assert_eq!(shard.records.applied().position.map(|position| position.index), Some(500));
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "run by .ci/run full"]
    async fn one_group_of_a_busy_log_passes_openrafts_suite_over_fjall() {
        run(true).await;
    }
}
