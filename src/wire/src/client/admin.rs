//! Requests about one node's own data, for backups and recoveries. They are never forwarded, and a connection has one in
//! flight at a time, except for those of the archive.

use super::archive::{ArchiveProgress, ArchiveReport, ChangesAsk, ChangesReply, ReportReply};
use crate::ids::{NodeId, ReplicaId};
use crate::message::message;
use crate::position::Position;
use bincode::{Decode, Encode};
use hapax_core::split::Slice;
use hapax_core::{Blob, WallTime, shard_name, tagged};

/// The most bytes in one [`AdminReply::Part`].
pub const PART_BYTES: usize = 256 << 10;

/// An [`AdminRequest`] with its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminAsk {
    /// Unique among this connection's calls and requests in flight.
    pub id: u64,
    /// The request.
    pub request: AdminRequest,
}
message!(AdminAsk, ADMIN_ASK, CLIENT_FRAME_BYTES, id, request);

/// The answer to an [`AdminAsk`]; a refusal comes as an [`super::Answer`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminAnswer {
    /// The id of the request.
    pub id: u64,
    /// The reply.
    pub reply: AdminReply,
}
message!(AdminAnswer, ADMIN_ANSWER, CLIENT_FRAME_BYTES, id, reply);

/// A request to one node. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminRequest {
    /// Begins to export a shard that the node leads, and ends this connection's previous export. Returns the first part.
    /// A shard that has split refuses with `version`, unless it is asked for [a slice](Slice::to_number) that includes its own.
    Export(u32),
    /// Returns the next part of this connection's export.
    NextPart,
    /// Returns the node's inventory.
    Inventory,
    /// Begins the meta shard again on this node, if its map still has this version. Returns the inventory.
    RecoverMeta(u64),
    /// Returns the shards whose replica on this node is halted. A node that does not know this request closes the connection.
    Halted,
    /// Returns the changes of a shard that the node leads. From version 6.
    Changes(ChangesAsk),
    /// Stores how far the archive has come, if the node leads the meta shard. From version 6.
    Report(ArchiveReport),
}
tagged!(AdminRequest {
    1 => Export(u32), 2 => NextPart, 3 => Inventory, 4 => RecoverMeta(u64), 5 => Halted, 6 => Changes(ChangesAsk),
    7 => Report(ArchiveReport),
});

impl AdminRequest {
    /// Whether it is one of an archive's follower.
    #[must_use]
    pub fn is_of_archive(&self) -> bool {
        matches!(self, Self::Changes(_) | Self::Report(_))
    }
}

impl std::fmt::Display for AdminRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Export(number) => {
                write!(
                    f,
                    "export shard {}",
                    shard_name(Slice::from_number(*number).map_or(*number, Slice::shard))
                )
            }
            Self::Report(ArchiveReport { progress: ArchiveProgress::Unfollowed, .. }) => {
                f.write_str("forget the archive")
            }
            Self::Changes(_) | Self::Report(_) => f.write_str("follow the cluster for an archive"),
            Self::NextPart => f.write_str("continue the export"),
            Self::Inventory => f.write_str("list the replicas"),
            Self::Halted => f.write_str("list the halted replicas"),
            Self::RecoverMeta(version) => write!(f, "recover the meta shard from map {version}"),
        }
    }
}

/// The reply to an [`AdminRequest`]. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminReply {
    /// The next bytes of an export: the chunks of a snapshot, each after its length (u32, little-endian).
    Part(Blob),
    /// The export is complete.
    End,
    /// What the node has.
    Inventory(Inventory),
    /// The shards whose replica was stopped because its digest differs.
    Halted(Vec<u32>),
    /// The changes of a shard.
    Changes(ChangesReply),
    /// The report is stored.
    Report(ReportReply),
}
tagged!(AdminReply {
    1 => Part(Blob), 2 => End, 3 => Inventory(Inventory), 4 => Halted(Vec<u32>), 5 => Changes(ChangesReply),
    6 => Report(ReportReply),
});

/// What a node has; it needs no quorum.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Inventory {
    /// The node.
    pub node: NodeId,
    /// Its wall clock.
    pub now: WallTime,
    /// Its newest map, as [`crate::map::Map::to_bytes`] gives it.
    pub map: Blob,
    /// The peers that it is connected to.
    pub connected: Vec<NodeId>,
    /// Its replicas, including those that do not run.
    pub replicas: Vec<StoredReplica>,
}

/// One replica on a node's disk.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StoredReplica {
    /// The shard.
    pub shard: u32,
    /// The replica.
    pub replica: ReplicaId,
    /// The last entry that a seed made from it would have; `None` if it has no usable data.
    pub last: Option<Position>,
    /// Whether it runs.
    pub runs: bool,
    /// Whether it leads, and a quorum confirms that.
    pub leads: bool,
    /// The voters of its group, if it runs: one set, or two while they change.
    pub voters: Vec<Vec<ReplicaId>>,
}
