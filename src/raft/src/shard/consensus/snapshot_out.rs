//! Sends a snapshot to a follower, on a connection of its own.
//!
//! A large one may take hours. So there are deadlines for each chunk and for the installation at the end, but not for
//! the whole.
//!
//! Nothing else is sent to the follower until its reply arrives, and a lost reply looks like a slow installation. So the
//! first wait is short, in proportion to the transfer, and it doubles with each reply that did not come: a lost reply
//! costs seconds, and a slow follower gets its time in the end.

use crate::base::codec;
use crate::base::config::Timing;
use crate::base::types::{SnapshotMeta, Types, Vote};
use crate::shard::consensus::convert::{ballot, to_position, vote};
use crate::shard::consensus::snapshot::SnapshotData;
use crate::transport::connection::{HandshakeError, Introduction, dial, next_frame, write_out};
use crate::transport::transfers::Transfers;
use bytes::BytesMut;
use hapax_host::env;
use hapax_store::records::{SnapshotSource, StoreError};
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{
    Ballot, Channel, PeerBody, PeerFrame, SnapshotChunk, SnapshotEnd, SnapshotOpen, SnapshotReply,
};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWrite;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// Timeout for writing one chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);
/// The request number: there is one snapshot at a time on a connection.
const RPC: u64 = 1;
/// The format of the content: the record store's chunks, version 1.
const FORMAT: u8 = 1;

/// The route of a snapshot.
pub struct Route {
    /// The group.
    pub shard: u32,
    /// This replica.
    pub from: ReplicaId,
    /// The follower.
    pub to: ReplicaId,
    /// The peer address of its node.
    pub addr: String,
    /// How this node introduces itself.
    pub me: Introduction,
    /// Timeout for connecting.
    pub connect: Duration,
    /// Timeout for the installation.
    pub reply: ReplyTimeout,
    /// Notifies when the link to the follower's node breaks. The link was up when this was created.
    pub breaks: watch::Receiver<()>,
    /// This node's rate limit.
    pub transfers: Arc<Transfers>,
}

/// How long the reply to a snapshot is waited for, after its last chunk.
#[derive(Clone, Copy, Debug)]
pub struct ReplyTimeout {
    shortest: Duration,
    longest: Duration,
}

impl ReplyTimeout {
    /// For the first snapshot to a follower.
    #[must_use]
    pub fn new(timing: &Timing) -> Self {
        Self {
            shortest: Duration::from_millis(timing.snapshot_reply_ms),
            longest: Duration::from_millis(timing.snapshot_ms),
        }
    }

    /// For the next snapshot, after this one's reply did not come within `waited`.
    #[must_use]
    pub fn doubled(self, waited: Duration) -> Self {
        Self { shortest: waited.saturating_mul(2), ..self }
    }

    fn after(self, transfer: Duration) -> Duration {
        self.shortest.saturating_add(transfer).min(self.longest)
    }
}

/// The reason why a snapshot was not installed.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// No connection.
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    /// The connection broke.
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    /// The records could not be read here.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The link to the follower's node broke before it reported that it had installed the snapshot.
    #[error("the link to the follower broke before it answered")]
    LinkBroke,
    /// It took too long to accept a chunk.
    #[error("the follower timed out")]
    Timeout,
    /// No reply came within this time after the last chunk.
    #[error("no reply within {} s after the last chunk: it was lost, or the follower's disk is slow", .0.as_secs())]
    NoReply(Duration),
    /// The follower refused it.
    #[error("the follower refused: {0}")]
    Refused(String),
}

impl SnapshotError {
    /// Whether the records here are damaged: sending them again would fail at the same position.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Store(error) if error.is_damage())
    }
}

/// Sends a snapshot and waits until the follower has installed it; returns the follower's vote.
///
/// # Errors
/// [`SnapshotError`]; the follower is then unchanged, or will report that it has installed the snapshot.
pub async fn send(
    route: &Route,
    leader: &Vote,
    snapshot: openraft::alias::SnapshotOf<Types, SnapshotData>,
) -> Result<Vote, SnapshotError> {
    let SnapshotData::Source(source) = snapshot.snapshot else {
        return Err(SnapshotError::Refused("a received snapshot cannot be sent on".to_owned()));
    };
    let (stream, mut decoder, _) = dial(&route.addr, &route.me, Channel::Snapshot, route.connect).await?;
    let (mut read, mut write) = tokio::io::split(stream);
    let ends =
        Ends { shard: route.shard, from: route.from.as_u64(), to: route.to.as_u64(), ballot: ballot(leader) };
    let mut breaks = route.breaks.clone();
    let sending = async {
        let began = Instant::now();
        write_snapshot(&mut write, RPC, &ends, &snapshot.meta, &source, &route.transfers).await?;
        let within = route.reply.after(began.elapsed());
        // A node that vanished never answers here, but its link is used every second.
        match timeout(within, breaks.changed()).await {
            Ok(_gone_with_its_link) => Err::<SnapshotReply, _>(SnapshotError::LinkBroke),
            Err(_) => Err(SnapshotError::NoReply(within)),
        }
    };
    let replying = async {
        let frame = next_frame(&mut read, &mut decoder)
            .await?
            .ok_or(io::ErrorKind::UnexpectedEof)
            .map_err(io::Error::from)?;
        match PeerFrame::take(&frame) {
            Ok(PeerFrame { body: PeerBody::SnapshotReply(reply), .. }) => Ok(reply),
            Ok(_) => Err(SnapshotError::Refused("the reply does not match the request".to_owned())),
            Err(fault) => Err(SnapshotError::Refused(fault.to_string())),
        }
    };
    // The follower may refuse long before the end.
    let reply = tokio::select! {
        reply = replying => reply?,
        failed = sending => failed?,
    };
    match reply.refusal {
        None => Ok(vote(reply.ballot)),
        // openraft must see a higher ballot; any other refusal is an error.
        Some(_) if vote(reply.ballot) > *leader => Ok(vote(reply.ballot)),
        Some(why) => Err(SnapshotError::Refused(why)),
    }
}

/// The sender and receiver of a snapshot, and the vote under which it is sent.
pub struct Ends {
    /// The group.
    pub shard: u32,
    /// The sending replica.
    pub from: u64,
    /// The receiving replica.
    pub to: u64,
    /// The leader's vote; the default if a follower provides its own snapshot.
    pub ballot: Ballot,
}

/// Writes a whole snapshot: its opening, its chunks, its end.
///
/// # Errors
/// When the records cannot be read, or the connection does not accept them.
pub async fn write_snapshot<W: AsyncWrite + Unpin>(
    write: &mut W,
    rpc: u64,
    ends: &Ends,
    meta: &SnapshotMeta,
    source: &SnapshotSource,
    transfers: &Transfers,
) -> Result<(), SnapshotError> {
    let last = meta.last_log_id.as_ref().map(to_position);
    let open = SnapshotOpen {
        shard: ends.shard,
        from: ends.from,
        to: ends.to,
        ballot: ends.ballot,
        last,
        membership: codec::encode_membership(&meta.last_membership).into(),
        snapshot: format!("{}-{}", ends.shard, last.map_or(0, |last| last.index)),
        format: FORMAT,
    };
    write_frame(write, rpc, open).await?;
    let mut chunks = source.chunks();
    let mut sent = 0u32;
    while let Some(chunk) = env::blocking(|| chunks.next()) {
        let bytes = chunk?;
        transfers.send(bytes.len()).await;
        let crc = crc32c::crc32c(&bytes);
        write_frame(write, rpc, SnapshotChunk { seq: sent, crc, bytes: bytes.into() }).await?;
        sent += 1;
    }
    // The last chunk carries the digest of all before it; the field here is unused.
    write_frame(write, rpc, SnapshotEnd { chunks: sent, digest: [0; 16] }).await
}

async fn write_frame<W: AsyncWrite + Unpin>(
    write: &mut W,
    rpc: u64,
    body: impl Into<PeerBody>,
) -> Result<(), SnapshotError> {
    let mut out = BytesMut::new();
    let frame = PeerFrame { rpc, body: body.into() };
    frame.put(&mut out).map_err(|fault| io::Error::other(fault.to_string()))?;
    timeout(CHUNK_TIMEOUT, write_out(write, &out)).await.map_err(|_| SnapshotError::Timeout)??;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_for_a_reply_grows_with_the_transfer_and_with_each_miss_up_to_its_limit() {
        let first = ReplyTimeout::new(&Timing::default());
        assert_eq!(first.after(Duration::from_secs(50)).as_secs(), 60);
        assert_eq!(first.after(Duration::from_secs(3_600)).as_secs(), 600);
        let next = |it: &ReplyTimeout| Some(it.doubled(it.after(Duration::ZERO)));
        let waits = std::iter::successors(Some(first), next).map(|it| it.after(Duration::ZERO).as_secs());
        assert_eq!(waits.take(8).collect::<Vec<_>>(), [10, 20, 40, 80, 160, 320, 600, 600]);
    }
}
