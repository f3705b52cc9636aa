//! Serving calls: how a shard's leader turns them into replies.
//!
//! ```text
//!  queue ─▶ run ─▶ scheduler (pure: decides) ─▶ run (carries out) ─▶ Raft, disk, voters, answers
//!            ▲                                          │
//!            └───────────── results, as events ─────────┘
//! ```
//! [`scheduler`] owns every call from its arrival to its answer. [`run`] is the one task that passes events to it and
//! carries out its actions. [`stale`] has the reads that a follower answers itself.

pub mod call;
pub mod disk_loads;
pub mod group_commit;
pub mod lanes;
pub mod list;
pub mod outbox;
pub mod payload_memory;
pub mod queue;
pub mod run;
pub mod scheduler;
pub mod stale;
pub mod stopwatch;

use hapax_core::LeaderHint;
use std::sync::Arc;

/// Returns the node that leads a shard, as far as this one knows.
pub type LeaderHints = Arc<dyn Fn(u32) -> Option<LeaderHint> + Send + Sync>;
