//! The record store: the state that apply works on, and its durable copy.
//!
//! ```text
//! apply ──▶ overlay (memory) ──▶ background writer ──▶ engine ──▶ disk
//!   ▲          │ reads first        one batch = a prefix    one sync for all shards,
//!   └──────────┘                    of what was applied     then the durable positions
//! ```
//!
//! Contract:
//! - [`ShardRecords`] never makes apply wait for the engine. Applied changes are visible immediately.
//! - The engine is a lazily written copy: whatever it loses in a crash is replayed from the log, which is purged only
//!   up to the durable positions.
//! - Expiry is logical: [`hapax_core::Record::settle`] decides by log time. The engines reclaim only what had ended by
//!   the log time of the last synced batch, so that a replay finds the same records as the other replicas did.
//! - A damaged store is never served: [`StoreError::Damaged`] means that it must be rebuilt, from the log or from a
//!   peer.
//! - Nothing is removed without a durable replacement: see `removal`.
//!
//! | module | contains |
//! |---|---|
//! | [`engine`] | the interface to fjall, sled and memory; the windows of fjall |
//! | `store`, `shard`, `writer` | the node's store, one of its shards, and the background writer |
//! | `overlay`, `cache`, `scan` | pending changes, recently used records, and pages that merge both with the engine |
//! | `filter` | addresses that the engine certainly does not hold |
//! | `budget`, `memory_care` | the node's memory for filters, caches and memtables, and how the writer shares it out |
//! | `durable_positions`, `ledger`, `doubt` | durable positions, detection of missing batches, records in doubt |
//! | `flow_index` | unfinished flows, by when they are due |
//! | `tally` | record counts, which decrease as records end |
//! | `catalog`, `removal` | the active generation of each replica's records, and all removal of data |
//! | `salvage`, `crash_loop` | recovery from a torn journal, and unfinished openings |
//! | `unreadable` | tables that a merge cannot read |
//! | `compaction` | which rows may be dropped or shrunk |
//! | `room` | writes by the writer and by merges while disk space is low |
//! | [`snapshot`] | a shard as a stream of verified chunks |

mod budget;
mod cache;
mod catalog;
mod compaction;
mod config;
mod crash_loop;
mod doubt;
mod durable_positions;
pub mod engine;
mod error;
mod filter;
mod flow_index;
mod keys;
mod ledger;
mod memory_care;
mod overlay;
mod pace;
mod quota_rows;
mod removal;
mod room;
mod salvage;
mod scan;
mod shard;
mod signal;
pub mod snapshot;
mod store;
mod tally;
mod unreadable;
mod writer;

pub use config::{OnFatal, RecordConfig};
pub use engine::{EngineConfig, EngineKind, MemoryEngine, WindowConfig, WindowStats, is_guarded};
pub use error::{StoreError, names_full_disk};
pub use flow_index::FlowCounts;
pub use removal::{SetAside, WholeLog};
pub use scan::{PageSize, ScanPage};
pub use shard::SnapshotSink;
pub use shard::{AddressRange, Change, Changes, Content, Counting, Expired, Look, ShardRecords, ShardStats};
pub use snapshot::{SnapshotChunks, SnapshotReader, SnapshotSource};
pub use store::RecordStore;
pub use tally::Counts;
pub use unreadable::Unreadable;
pub use writer::RecordWriter;

pub use crate::codec::meta::AppliedMeta;
