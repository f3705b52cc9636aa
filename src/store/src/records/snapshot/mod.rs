//! A shard as a stream of verified chunks.
//!
//! Contract: the chunks depend only on the records as of the snapshot's log time, and on the applied position:
//! two replicas at the same position produce the same bytes, whatever each has reclaimed. A receiver detects every
//! flipped bit and every missing, repeated, reordered or foreign chunk before anything takes effect; it then replaces
//! its shard atomically.
//!
//! A chunk is at most [`CHUNK_BYTES_MAX`] long: `[version: u8][kind: u8][shard: u32][number: u32][crc32c of all else:
//! u32][body]`, little-endian. Kinds: 1, the applied position, comes first; 2, rows, each `[key length: u16][record
//! length: u32][key][record]`; 3, the end, with the number of rows, the sum of the records' content digests, and the
//! xxh3 of all chunks before it.

mod frame;
mod reader;
mod source;

pub use reader::SnapshotReader;
pub use source::{SnapshotChunks, SnapshotSource};

/// The maximum size of a chunk.
pub const CHUNK_BYTES_MAX: usize = 1 << 20;
