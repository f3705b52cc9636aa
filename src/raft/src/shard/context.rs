//! State shared by all replicas of a node.

use crate::base::cluster_history::ClusterHistoryFile;
use crate::base::config::NodeConfig;
use crate::base::current_map::CurrentMap;
use crate::base::observe::Observer;
use crate::base::read_permits::ReadPermits;
use crate::base::split_progress::SplitWatch;
use crate::boot_record::BootRecords;
use crate::founding_record::keeper::Keeper;
use crate::log_time::clock_file::ClockFile;
use crate::log_time::clock_lag_file::ClockLagFile;
use crate::log_time::readings::Readings;
use crate::shard::consensus::halts::Halts;
use crate::shard::health::Health;
use crate::shard::serve::LeaderHints;
use crate::shard::serve::group_commit::GroupCommit;
use crate::shard::serve::payload_memory::Payloads;
use crate::transport::links::Links;
use futures_util::future::BoxFuture;
use hapax_core::META_SHARD;
use hapax_core::formats::FormatRules;
use hapax_core::regions::losses;
use hapax_host::env::Env;
use hapax_store::log::Log;
use hapax_store::records::{Counting, RecordStore};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use tokio::sync::{Notify, watch};

/// Proves that the map with this version is the newest, or says why it cannot. A newer one that it finds is taken.
pub type MapProof = Box<dyn Fn(u64) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// State shared by all replicas of a node.
pub struct Context {
    /// The configuration.
    pub config: NodeConfig,
    /// Clocks and randomness.
    pub env: Env,
    /// The log of all groups.
    pub log: Log,
    /// The records of all groups.
    pub records: RecordStore,
    /// The name of the engine that keeps them.
    pub engine: &'static str,
    /// The links to the peers.
    pub links: Arc<Links>,
    /// The health of this node and its peers.
    pub health: Health,
    /// Detects data directories that are not the newest.
    pub boot_records: Arc<BootRecords>,
    /// The founding of the cluster, and whether it has stopped for another one.
    pub founding: Arc<Keeper>,
    /// Replicas that stay stopped because their digests differ.
    pub halts: Halts,
    /// The peers' wall clocks.
    pub readings: Arc<Mutex<Readings>>,
    /// The shards' log times, which outlive replicas and the process.
    pub clocks: Arc<ClockFile>,
    /// How far those were behind the wall clocks.
    pub clock_lags: Arc<ClockLagFile>,
    /// Calls of this node that wait for another caller's claim to end.
    pub waiters: Arc<AtomicUsize>,
    /// Decides when the shards that this node leads propose their entries.
    pub group_commit: Arc<Mutex<GroupCommit>>,
    /// Changes when a wait of the group commit ends.
    pub waves: watch::Sender<()>,
    /// Limits the memory for what callers send.
    pub payloads: Arc<Payloads>,
    /// Limits this node's reads from its engine.
    pub disk_reads: ReadPermits,
    /// Notified when the records of a replica must be counted for quotas.
    pub uncounted: Arc<Notify>,
    /// The leaders of the shards, as far as this node knows.
    pub hints: LeaderHints,
    /// Counts the leader changes that this node has seen.
    pub leader_changes: watch::Sender<u64>,
    /// Metrics.
    pub observer: Arc<dyn Observer>,
    /// The newest map of the cluster that this node has.
    pub map: CurrentMap,
    /// Asks the meta shard whether it is the newest.
    pub prove_map: MapProof,
    /// What this node knows of the cluster's history.
    pub cluster_history: ClusterHistoryFile,
    /// The routes, as the replicas of this node have applied them.
    pub routes: Arc<crate::base::routes::NodeRoutes>,
    /// How far the splits that this node drives have come.
    pub splits: SplitWatch,
    /// How many data shards the cluster was founded with.
    pub shards: u32,
}

impl Context {
    /// The newest command format that may be proposed. A map with losses admits no node that lacks their format, even if this
    /// node has not heard from all.
    #[must_use]
    pub fn format(&self) -> u8 {
        let format = self.links.format();
        if !FormatRules::of(format).every_loss_is_a_gap() && self.map.now().losses().is_some() {
            return self.links.note_format(losses::FORMAT);
        }
        format
    }

    /// Whether a replica of this shard that is being opened keeps counts for quotas.
    #[must_use]
    pub fn counting(&self, shard: u32) -> Counting {
        if self.map.policies().has_quotas && shard != META_SHARD {
            Counting::FromStart
        } else {
            Counting::Off
        }
    }
}
