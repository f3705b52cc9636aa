//! Snapshots of a group: building, sending and installing them.
//!
//! A snapshot is logical. Building one flushes and fsyncs the record store, so that the log may be purged up to it.
//! Sending one takes a consistent view of the engine and returns at once; the records are read only when a follower
//! needs them. Position and records come from the same view, so that one position never has two contents.

use crate::base::codec;
use crate::base::types::{SnapshotMeta, Types, log_id, position};
use crate::shard::consensus::state::ReplicaState;
use hapax_core::ShardState;
use hapax_store::records::{SnapshotSink, SnapshotSource};
use openraft::RaftSnapshotBuilder;
use openraft::storage::Snapshot;
use std::io;
use std::sync::Arc;

/// The content of a snapshot, outgoing or incoming.
#[derive(Debug)]
pub enum SnapshotData {
    /// A view of this node's engine.
    Source(SnapshotSource),
    /// Received from a peer and checked, but not yet installed.
    Received(Box<SnapshotSink>),
}

/// Builds one snapshot.
pub struct SnapshotBuilder {
    shard: Arc<ReplicaState>,
}

impl SnapshotBuilder {
    /// For this replica.
    #[must_use]
    pub fn new(shard: Arc<ReplicaState>) -> Self {
        Self { shard }
    }
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(
        &mut self,
    ) -> Result<openraft::alias::SnapshotOf<Types, SnapshotData>, io::Error> {
        self.shard.records.flush().await.map_err(io::Error::other)?;
        let source = self.shard.records.view().map_err(io::Error::other)?;
        let meta = meta_of(&source)?;
        Ok(Snapshot { meta, snapshot: SnapshotData::Source(source) })
    }
}

/// The metadata that openraft needs for a view.
///
/// # Errors
/// When the stored membership does not decode.
pub fn meta_of(source: &SnapshotSource) -> io::Result<SnapshotMeta> {
    let meta = source.meta();
    Ok(SnapshotMeta {
        last_log_id: meta.position.map(log_id),
        last_membership: codec::decode_membership(&meta.membership)?,
    })
}

/// Replaces the replica's state with a received snapshot, durably.
///
/// # Errors
/// When the store cannot be replaced, or the snapshot is not the one announced.
pub fn install(shard: &ReplicaState, meta: &SnapshotMeta, data: SnapshotData) -> io::Result<()> {
    if shard.applied.lock().is_retired {
        return Err(io::Error::other("the replica has stopped"));
    }
    let sink = match data {
        SnapshotData::Received(sink) => sink,
        // At startup openraft may offer this replica's own view, which is already installed.
        SnapshotData::Source(source) if source.meta().position == shard.records.applied().position => {
            return Ok(());
        }
        SnapshotData::Source(source) => {
            let mut sink = shard.records.install().map_err(io::Error::other)?;
            for chunk in source.chunks() {
                sink.write(&chunk.map_err(io::Error::other)?).map_err(io::Error::other)?;
            }
            Box::new(sink)
        }
    };
    // Checked before `finish`, which deletes the old records.
    if sink.position() != meta.last_log_id.as_ref().map(position) {
        return Err(io::Error::other("the snapshot is not the one announced"));
    }
    let installed = sink.finish().map_err(io::Error::other)?;
    {
        let mut applied = shard.applied.lock();
        applied.state = ShardState {
            shard: shard.shard,
            epoch: installed.epoch,
            index: installed.position.map_or(0, |position| position.index),
            time: installed.time,
            digest: installed.digest,
        };
        applied.position = installed.position;
        *shard.last_applied.lock() = installed.position;
        applied.membership = codec::decode_membership(&installed.membership)?;
        applied.format = installed.format;
        applied.routes = installed.routes.clone();
        applied.split = installed.split.clone();
        shard.show_routes(&applied.routes);
        applied.digests.clear();
        applied.running = Default::default();
        shard.uncounted.notify_one();
        // A replica that knows the current time is never behind its own state. One that does not learns nothing about
        // the current time from an old snapshot.
        let mut clock = shard.clock.lock();
        if !installed.split.is_open() {
            clock.unset();
        }
        if let (Some(_), Some(position)) = (clock.anchor(), installed.position) {
            clock.note_entry_time(position.term, installed.time, shard.env.clock.boot_ms());
        }
    }
    let index = installed.position.map_or(0, |position| position.index);
    tracing::info!(shard = shard.shard, index, "installed a snapshot");
    Ok(())
}
