//! The limits of the protocol. Sizes in bytes, those of frames including the header.

use hapax_core::limits::SHARDS;

/// A frame's header.
pub const HEADER_BYTES: usize = 12;
/// Any frame before the handshake is complete.
pub const HANDSHAKE_BYTES: usize = 4 * 1024;
/// A frame between a client and a node.
pub const CLIENT_FRAME_BYTES: usize = 1024 * 1024;
/// A frame between nodes.
pub const PEER_FRAME_BYTES: usize = 8 * 1024 * 1024;
/// How long a handshake may take, ms.
pub const HANDSHAKE_MS: u64 = 2_000;
/// Operations in flight on one client connection.
pub const IN_FLIGHT: usize = 4096;

/// Calls in one frame.
pub const CALLS: usize = 1024;
/// The overhead of a call in its frame, in addition to the request.
pub const CALL_HEAD_BYTES: usize = 16;

/// The name of a client or a node.
pub const NAME_BYTES: usize = 64;
/// A client's credentials.
pub const CREDENTIALS_BYTES: usize = 2 * 1024;
/// An address to connect to, `host:port`.
pub const ADDR_BYTES: usize = 260;
/// A failure domain's label.
pub const ZONE_BYTES: usize = 64;
/// A software version.
pub const SOFTWARE_BYTES: usize = 64;

/// Nodes of a cluster.
pub const NODES: usize = 256;
/// The number of its own boot records that a node reports.
pub const BOOT_RECORDS: usize = 32;
/// Replicas of one shard, learners included.
pub const REPLICAS: usize = 16;
/// Raft groups: every data shard and the meta group.
pub const GROUPS: usize = SHARDS as usize + 1;

/// Entries in one append.
pub const ENTRIES: usize = 4096;
/// The overhead of an entry in its append, in addition to the payload.
pub const ENTRY_HEAD_BYTES: usize = 20;
/// The entries of one append, including their headers; the rest of the frame is for the append's own header.
pub const APPEND_BYTES: usize = PEER_FRAME_BYTES - 1024;
/// One chunk of a snapshot.
pub const CHUNK_BYTES: usize = 1024 * 1024;
/// A group's membership as the consensus layer encodes it.
pub const MEMBERSHIP_BYTES: usize = 16 * 1024;
/// The name of a snapshot.
pub const SNAPSHOT_ID_BYTES: usize = 128;
/// Log positions of one shard whose digests are compared at a time.
pub const DIGESTS: usize = 16;
/// The address of a record in its canonical form.
pub const CANONICAL_ADDRESS_BYTES: usize = 1024;
/// The reason why a peer refused a request.
pub const REFUSAL_BYTES: usize = 512;
/// Parts of the configuration that nodes compare.
pub const SETTINGS: usize = 16;

/// A question to telemetry; from a client, the frame that carries it.
pub const QUESTION_BYTES: usize = 16 * 1024;
/// A report of telemetry; it fits a client's frame.
pub const REPORT_BYTES: usize = CLIENT_FRAME_BYTES - 1024;

/// Named figures in one part of a status report.
pub const FIGURES: usize = 64;
/// The name of such a figure.
pub const FIGURE_NAME_BYTES: usize = 64;
