//! Replaces records that cannot be used, before the replica takes part.
//!
//! If the log has everything from its first entry on, it is applied again. If it was purged, a peer must provide a
//! snapshot. The replica asks for it: a leader sends snapshots only to followers whose log is behind, and a replica
//! that kept its log and lost its records looks complete to it. Any replica's snapshot will do if it reaches at least
//! the start of this replica's log. The old records stay until the replacement is durable: if no peer can provide one,
//! or there is no other replica, nothing more is lost.

use crate::base::observe::Anomaly;
use crate::base::own_replicas::Placement;
use crate::shard::context::Context;
use crate::shard::replica::open_error::OpenError;
use crate::transport::connection::{dial, next_frame, write_out};
use bytes::BytesMut;
use hapax_host::env;
use hapax_store::log::{GroupLog, LogPosition};
use hapax_store::records::{ShardRecords, StoreError};
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{Channel, PeerBody, PeerFrame, Position, SnapshotAsk};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for the next chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);

/// How far a snapshot must reach.
#[derive(Clone, Copy)]
struct Needed {
    /// The position after which the replica's own log continues.
    log_start: LogPosition,
    /// The index at which the replica's digest differed. Its own entries up to there must not be applied again.
    differed_at: Option<u64>,
}

impl Needed {
    fn check(self, snapshot: Option<LogPosition>) -> Result<(), FetchError> {
        if snapshot.is_some_and(|snapshot| self.is_met_by(snapshot)) {
            return Ok(());
        }
        Err(FetchError::Connection("its snapshot does not reach far enough".to_owned()))
    }

    fn is_met_by(self, snapshot: LogPosition) -> bool {
        snapshot >= self.log_start && self.differed_at.is_none_or(|index| snapshot.index >= index)
    }
}

/// Replaces a replica's records. `why` says what is wrong with them.
///
/// # Errors
/// [`OpenError::Lost`] if there is no other replica, [`OpenError::NoSource`] if none can provide a snapshot now, or an
/// error of the log or the record store. The records are unchanged then.
pub async fn rebuild(
    context: &Context,
    placement: &Placement,
    log: &GroupLog,
    why: &str,
) -> Result<Arc<ShardRecords>, OpenError> {
    let shard = placement.shard;
    let Some(log_start) = context.records.needed(log)? else {
        context.observer.anomaly(shard, Anomaly::RecordsDamaged);
        tracing::error!(shard, why, "the records are damaged and are rebuilt from the log");
        if let Some(whole) = context.records.whole_log(log)? {
            context.records.begin_again(&whole)?;
        }
        return Ok(context.records.shard_from(log.id(), None)?);
    };
    // The records say who votes, and they are damaged. Any replica with a recent enough snapshot will do.
    let mut others = context.map.row(shard).map(|row| row.by_preference()).unwrap_or_default();
    others.retain(|other| *other != placement.replica);
    if others.is_empty() {
        return Err(OpenError::Lost(why.to_owned()));
    }
    replace_from(context, &others, log, Needed { log_start, differed_at: None }, why).await
}

/// Replaces a replica's records with those of one of the `sources`, even if its own log reaches back far enough: that
/// log may be what made them differ. So the snapshot must reach `differed_at`, the index of the differing digest.
///
/// # Errors
/// As [`rebuild`].
pub async fn replace(
    context: &Context,
    sources: &[ReplicaId],
    log: &GroupLog,
    differed_at: u64,
) -> Result<Arc<ShardRecords>, OpenError> {
    let log_start = context.records.needed(log)?.unwrap_or(LogPosition { term: 0, index: 0 });
    let needed = Needed { log_start, differed_at: Some(differed_at) };
    replace_from(context, sources, log, needed, "their digest differed from that of the other replicas").await
}

async fn replace_from(
    context: &Context,
    sources: &[ReplicaId],
    log: &GroupLog,
    needed: Needed,
    why: &str,
) -> Result<Arc<ShardRecords>, OpenError> {
    let shard = log.id().shard;
    context.observer.anomaly(shard, Anomaly::RecordsDamaged);
    tracing::error!(shard, why, "the records are damaged and are rebuilt from another replica");
    let records = context.records.replaceable(log.id())?;
    records.count_quotas(context.counting(shard));
    fetch(context, sources, &records, needed, why).await?;
    // The committed hint may refer to entries that were applied before and no longer are.
    log.save_committed(records.applied().position)?;
    Ok(context.records.shard_from(log.id(), Some(needed.log_start))?)
}

/// Asks the sources in turn until one has provided a snapshot that reaches to `needed`.
async fn fetch(
    context: &Context,
    sources: &[ReplicaId],
    records: &Arc<ShardRecords>,
    needed: Needed,
    why: &str,
) -> Result<(), OpenError> {
    let mut reasons = Vec::new();
    for source in sources {
        match fetch_from(context, records, needed, *source).await {
            Ok(()) => return Ok(()),
            Err(FetchError::Store(error @ (StoreError::Io { .. } | StoreError::Closed))) => {
                return Err(error.into());
            }
            Err(error) => {
                let name =
                    context.links.config_of(source.node()).map_or_else(|| "?".to_owned(), |it| it.name);
                reasons.push(format!("{name}: {error}"));
            }
        }
    }
    Err(OpenError::NoSource { why: why.to_owned(), peers: reasons.join("; ") })
}

#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error("{0}")]
    Connection(String),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Store(#[from] StoreError),
}

async fn fetch_from(
    context: &Context,
    records: &Arc<ShardRecords>,
    needed: Needed,
    source: ReplicaId,
) -> Result<(), FetchError> {
    let unknown = || FetchError::Connection("its address is not known".to_owned());
    let addr = context.links.get(source.node()).ok_or_else(unknown)?.addr();
    let connect = Duration::from_millis(context.config.timing.connect_ms);
    let (mut stream, mut decoder, _) = dial(&addr, context.links.me(), Channel::Snapshot, connect)
        .await
        .map_err(|error| FetchError::Connection(error.to_string()))?;
    let least = Position { term: needed.log_start.term, index: needed.log_start.index };
    let ask = SnapshotAsk { shard: records.id().shard, to: source.as_u64(), least: Some(least) };
    let mut out = BytesMut::new();
    let frame = PeerFrame { rpc: 1, body: ask.into() };
    frame.put(&mut out).map_err(|fault| FetchError::Connection(fault.to_string()))?;
    write_out(&mut stream, &out).await?;
    let mut sink = records.install()?;
    let receiving = context.links.transfers().receiving(records.id().shard);
    loop {
        let frame = timeout(CHUNK_TIMEOUT, next_frame(&mut stream, &mut decoder)).await;
        let frame = frame.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
        let frame = frame.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
        let part = PeerFrame::take(&frame).map_err(|fault| FetchError::Connection(fault.to_string()))?;
        match part.body {
            // Refuse early what would be refused at the end.
            PeerBody::SnapshotOpen(open) => {
                needed.check(open.last.map(|last| LogPosition { term: last.term, index: last.index }))?;
            }
            PeerBody::SnapshotChunk(chunk) => {
                receiving.chunk(chunk.bytes.len()).await;
                env::blocking(|| sink.write(chunk.bytes.as_slice()))?;
            }
            PeerBody::SnapshotEnd(_) => {
                // The received data decides how far the snapshot reaches, whatever was announced.
                needed.check(sink.position())?;
                env::blocking(|| sink.finish())?;
                return Ok(());
            }
            PeerBody::SnapshotReply(reply) => {
                return Err(FetchError::Connection(reply.refusal.unwrap_or_default()));
            }
            _ => return Err(FetchError::Connection("it did not send a snapshot".to_owned())),
        }
    }
}
