//! Opens a replica: its log, its records, and whether they belong together.
//!
//! A damaged log stops the replica: it must not vote again under its id. Damaged or lagging records are replaced, from
//! the log if it reaches back to the first entry, otherwise from a peer: see [`rebuild`]. If neither is possible, the
//! replica stays stopped and reports it, and its records stay as they are.

use crate::base::codec;
use crate::base::observe::Anomaly;
use crate::base::own_replicas::Placement;
use crate::shard::consensus::counted_calls::CountedCalls;
use crate::shard::consensus::deferred_apply::Appends;
use crate::shard::consensus::election_gate::ElectionGate;
use crate::shard::consensus::log_store::newest_stamped;
use crate::shard::consensus::state::{AppliedState, ReplicaState};
use crate::shard::context::Context;
use crate::shard::replica::open_error::OpenError;
use crate::shard::replica::{due_seed, rebuild};
use hapax_core::ShardState;
use hapax_core::command::FORMAT;
use hapax_host::stop::StopFlag;
use hapax_store::log::{GroupLog, LogError, LogPosition};
use hapax_store::records::ShardRecords;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tokio::sync::watch;

/// Number of calls whose prevented value is remembered as counted: per shard, and for all shards of a node together
/// (about 100 bytes each).
const COUNTED_CALLS_PER_SHARD_MAX: usize = 65_536;
const COUNTED_CALLS_PER_NODE_MAX: usize = 1 << 20;

/// The log and records of an opened replica.
pub struct Opened {
    /// The group's log.
    pub log: GroupLog,
    /// The records.
    pub records: Arc<ShardRecords>,
    /// The last stamped entry in the log.
    pub newest: Option<LogPosition>,
}

/// Opens log and records and ensures that the log continues where the records end. Records that were found damaged when
/// the replica last ran are always rebuilt.
///
/// # Errors
/// [`OpenError`].
pub async fn open(context: &Context, placement: &Placement, damaged: bool) -> Result<Opened, OpenError> {
    let id = placement.log_group();
    let log = context.log.group(id);
    due_seed::write(context, placement, &log).await?;
    let needed = match context.records.needed(&log) {
        Ok(needed) => needed,
        Err(error) => {
            if matches!(error, LogError::Quarantined { .. }) {
                context.observer.anomaly(placement.shard, Anomaly::Quarantined);
            }
            return Err(error.into());
        }
    };
    let records = match context.records.shard_from(id, needed) {
        Ok(records) if records.applied().format > FORMAT => {
            return Err(OpenError::Newer { found: records.applied().format });
        }
        Ok(records) if !damaged => records,
        Ok(_) => rebuild::rebuild(context, placement, &log, "a record could not be read").await?,
        Err(error) if error.is_damage() => {
            rebuild::rebuild(context, placement, &log, &error.to_string()).await?
        }
        Err(error) => return Err(error.into()),
    };
    if let Some(applied) = records.applied().position {
        drop_overtaken(&log, applied).await?;
    }
    let newest = newest_stamped(&log)?;
    Ok(Opened { log, records, newest })
}

/// Drops the log from `applied` on if a later leader has replaced those entries. They were never committed. That leader
/// has not truncated this log yet, but records that came from a peer already include its entries.
///
/// # Errors
/// When the log cannot be read or truncated.
pub async fn drop_overtaken(log: &GroupLog, applied: LogPosition) -> Result<(), LogError> {
    let state = log.state()?;
    let is_purged = state.purged.is_some_and(|purged| purged.index >= applied.index);
    if is_purged || state.last.is_none_or(|last| last.index < applied.index) {
        return Ok(());
    }
    let read = log.read(applied.index, applied.index + 1, 0)?;
    if read.first().is_some_and(|entry| entry.term < applied.term) {
        tracing::warn!(?applied, last = ?state.last, "dropped entries that a later leader replaced");
        log.truncate_after(applied.index.checked_sub(1)).await?;
    }
    Ok(())
}

/// The shared state of an opened replica.
#[must_use]
pub fn shard(context: &Context, placement: &Placement, opened: &Opened) -> ReplicaState {
    let meta = opened.records.applied();
    let state = ShardState {
        shard: placement.shard,
        epoch: meta.epoch,
        index: meta.position.map_or(0, |position| position.index),
        time: meta.time,
        digest: meta.digest,
    };
    let membership = codec::decode_membership(&meta.membership).unwrap_or_else(|error| {
        tracing::error!(shard = placement.shard, %error, "the stored membership does not decode; using the log's");
        Default::default()
    });
    let applied = AppliedState {
        state,
        routes: meta.routes.clone(),
        split: meta.split.clone(),
        position: meta.position,
        membership,
        format: meta.format,
        is_retired: false,
        digests: Default::default(),
        running: Default::default(),
    };
    opened.records.count_quotas(context.counting(placement.shard));
    context.links.note_format(meta.format);
    let clock = context.clocks.clock(placement.shard);
    clock.lock().open(opened.newest);
    let shards = usize::try_from(context.map.now().target_shards()).unwrap_or(usize::MAX).max(1);
    let counted = COUNTED_CALLS_PER_SHARD_MAX.min(COUNTED_CALLS_PER_NODE_MAX / shards);
    let state = ReplicaState {
        shard: placement.shard,
        founded_shards: context.shards,
        replica: placement.replica,
        env: context.env.clone(),
        records: Arc::clone(&opened.records),
        applied: parking_lot::Mutex::new(applied),
        clock,
        clock_lags: Arc::clone(&context.clock_lags),
        readings: Arc::clone(&context.readings),
        lead: watch::Sender::new(None),
        elections: Arc::new(ElectionGate::new(Arc::clone(&context.health.pace))),
        last_applied: Arc::new(parking_lot::Mutex::new(meta.position)),
        is_orphaned: AtomicBool::new(false),
        damaged: StopFlag::new(),
        installing: tokio::sync::Mutex::default(),
        retained_log: Arc::default(),
        dispute: Arc::default(),
        appends: Appends::default(),
        differs: StopFlag::new(),
        led_term: 0.into(),
        counted: parking_lot::Mutex::new(CountedCalls::new(counted)),
        disk_reads: context.disk_reads.of_shard(placement.shard),
        uncounted: Arc::clone(&context.uncounted),
        routes: Default::default(),
        // The child of a shard that was never recovered has lost nothing.
        seeded: context
            .map
            .row(placement.shard)
            .and_then(|row| row.lineage.seed)
            .filter(|it| it.epoch > 0)
            .map(|it| (it.at, it.epoch)),
        map: context.map.subscribe(),
        node_routes: Arc::clone(&context.routes),
        observer: Arc::clone(&context.observer),
    };
    state.show_routes(&meta.routes);
    state
}
