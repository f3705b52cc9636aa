//! Receives a snapshot: checks it chunk by chunk into a separate space, then passes it to openraft, which has it
//! installed between two applies.

use crate::base::codec;
use crate::base::security::Stream;
use crate::base::types::{SnapshotMeta, Vote};
use crate::router::Router;
use crate::shard::consensus::convert::{ballot, to_log_id, vote};
use crate::shard::consensus::snapshot::SnapshotData;
use crate::shard::replica::Replica;
use crate::transport::connection::next_frame;
use hapax_host::env;
use hapax_store::records::SnapshotSink;
use hapax_wire::Decoder;
use hapax_wire::peer::{Ballot, PeerBody, PeerFrame, SnapshotOpen, SnapshotReply};
use openraft::storage::Snapshot;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::ReadHalf;
use tokio::time::timeout;

/// Timeout for the next chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a snapshot waits for the installation of an earlier one. This also spaces out the leader's attempts.
const EARLIER_INSTALL_TIMEOUT: Duration = Duration::from_secs(1);

/// Receives one snapshot after its opening, and returns the reply.
///
/// # Errors
/// When the connection fails; what was received is then discarded.
pub async fn receive(
    router: Option<Arc<Router>>,
    open: SnapshotOpen,
    rpc: u64,
    read: &mut ReadHalf<Stream>,
    decoder: &mut Decoder,
) -> io::Result<SnapshotReply> {
    let replica = router.as_ref().and_then(|router| router.replicas().by_id(open.shard, open.to));
    let (Some(router), Some(replica)) = (router, replica) else {
        return Ok(refused(Ballot::default(), "the node has no such replica"));
    };
    // A leader that gets no reply sends again. More copies would only load a disk that is already slow.
    if timeout(EARLIER_INSTALL_TIMEOUT, replica.state().installing.lock()).await.is_err() {
        return Ok(refused(Ballot::default(), "an earlier snapshot is still being installed"));
    }
    let mut sink = match env::blocking(|| replica.state().records.install()) {
        Ok(sink) => sink,
        Err(error) => return Ok(refused(Ballot::default(), &error.to_string())),
    };
    let receiving = router.context().links.transfers().receiving(open.shard);
    loop {
        let frame = timeout(CHUNK_TIMEOUT, next_frame(read, decoder))
            .await
            .map_err(|_| io::ErrorKind::TimedOut)??;
        let frame = frame.ok_or(io::ErrorKind::UnexpectedEof)?;
        let part = PeerFrame::take(&frame).map_err(|fault| io::Error::other(fault.to_string()))?;
        match part.body {
            PeerBody::SnapshotChunk(chunk) if part.rpc == rpc => {
                receiving.chunk(chunk.bytes.len()).await;
                if crc32c::crc32c(chunk.bytes.as_slice()) != chunk.crc {
                    return Ok(refused(Ballot::default(), "a chunk does not match its checksum"));
                }
                if let Err(error) = env::blocking(|| sink.write(chunk.bytes.as_slice())) {
                    return Ok(refused(Ballot::default(), &error.to_string()));
                }
            }
            PeerBody::SnapshotEnd(_) if part.rpc == rpc => return Ok(install(&replica, &open, sink).await),
            _ => return Err(io::Error::new(io::ErrorKind::InvalidData, "expected a part of a snapshot")),
        }
    }
}

async fn install(replica: &Replica, open: &SnapshotOpen, sink: SnapshotSink) -> SnapshotReply {
    let membership = match codec::decode_membership(open.membership.as_slice()) {
        Ok(membership) => membership,
        Err(error) => return refused(Ballot::default(), &error.to_string()),
    };
    let meta = SnapshotMeta { last_log_id: open.last.map(to_log_id), last_membership: membership };
    let snapshot = Snapshot { meta, snapshot: SnapshotData::Received(Box::new(sink)) };
    let leader: Vote = vote(open.ballot);
    let _installing = replica.state().installing.lock().await;
    match replica.raft().install_full_snapshot(leader, snapshot).await {
        Ok(response) => SnapshotReply { ballot: ballot(&response.vote), refusal: None },
        Err(error) => refused(Ballot::default(), &error.to_string()),
    }
}

fn refused(ballot: Ballot, why: &str) -> SnapshotReply {
    // The text may name a file in any script: cut it between characters.
    let cut = why.floor_char_boundary(hapax_wire::limits::REFUSAL_BYTES);
    SnapshotReply { ballot, refusal: Some(why[..cut].to_owned()) }
}
