//! Windows: a space whose old rows are sealed by age, so that they are rewritten a few times at any size.
//!
//! ```text
//! batches ──▶ head (a fjall keyspace) ── seal ──▶ newest window … oldest window
//!                                                 join neighbours; reclaim what has ended
//! ```
//!
//! Contract:
//! - The list in the head says which files count. New files are synced, then the list becomes a table, and only then is
//!   anything removed that they replace. A lost journal therefore never brings back a list whose files are gone.
//! - No old version comes back: a removed or ended row stays as a tombstone while anything older has its key.
//! - A job reclaims by a log time that was durable before it began, and its list makes that position a table.
//! - A view keeps its windows.
//!
//! | module | contains |
//! |---|---|
//! | `space` | the space as the store uses it |
//! | `layout`, `merge` | the order in which rows are read |
//! | `list`, `ends`, `head_key` | what the head stores |
//! | `part`, `part_writer`, `fuse` | the files of a window |
//! | `absent` | addresses that the filters have just denied |
//! | `plan` | which job is due |
//! | `jobs`, `rewrite`, `rewriter` | the steps of a job, its rows, and its thread |
//! | `convert` | the job for rows from before windows |
//! | `loader` | a snapshot's way into a window |

mod absent;
mod convert;
mod ends;
mod fuse;
pub(super) mod head_key;
mod jobs;
mod layout;
mod list;
mod loader;
mod merge;
mod part;
mod part_writer;
mod plan;
mod rewrite;
mod rewriter;
mod space;

pub(super) use list::Moved;
pub(in crate::records) use part::DIR_NAME;
pub(super) use rewriter::Rewriter;
pub(super) use space::WindowedSpace;

const HOUR_MS: u64 = 3_600_000;

/// The sizes and times of windows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WindowConfig {
    /// A head is sealed once its rows have this size, bytes…
    pub head_bytes: u64,
    /// …or this age in log time, ms.
    pub head_age_ms: u64,
    /// The size at which a part of a window ends, bytes. It bounds one sync, and the memory for building a filter.
    pub part_bytes: u64,
    /// A part is rewritten at the latest this long after one of its results expired or was found erased, ms.
    pub linger_ms: u64,
}

impl WindowConfig {
    /// For heads of this size.
    #[must_use]
    pub fn of(head_bytes: u64) -> Self {
        let part_bytes = (head_bytes / 4).clamp(64 << 10, 32 << 20);
        Self { head_bytes, head_age_ms: 4 * HOUR_MS, part_bytes, linger_ms: 16 * HOUR_MS }
    }
}

impl Default for WindowConfig {
    fn default() -> Self {
        Self::of(128 << 20)
    }
}

/// The state of a space's windows, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WindowStats {
    /// Their number.
    pub windows: usize,
    /// The size of the head's tables, with the rows that are still to be converted, bytes.
    pub head_bytes: u64,
    /// Whether records are still stored as 0.2.0 wrote them, in an engine that could seal them.
    pub is_unconverted: bool,
    /// The size of their filters in memory, bytes.
    pub filter_bytes: usize,
    /// Whether a part has no filter in memory.
    pub lacks_filter: bool,
    /// Whether that is for lack of memory.
    pub lacks_memory: bool,
}
