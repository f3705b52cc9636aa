//! Anomaly detection: names what is wrong, for which tenant or node, and what to do.
//!
//! Contract: [`Alarms`] counts answers as they are given, and judges once a minute. It is pure: the caller supplies the
//! time and the node's readings, and ends each minute. All its tables have a fixed bound. Four mechanisms find symptoms:
//!
//! | mechanism | modules |
//! |---|---|
//! | shares of keys, now against usual | `compare`, `pairs`, `answers`; fed by `once`, `content`, `grants` |
//! | heavy hitters | `hot_keys` |
//! | fixed limits | `node_limits`, `plain_limits`, `clock_keys` |
//! | a node against its peers | `node_limits` |
//!
//! `book` turns lasting symptoms into alarms, with `evidence` and `wording`. A node sees only the shards that it leads, so
//! [`merge`] joins the alarms of all nodes.
//!
//! [`Watch`] is independent of all that. It scores the node's overall shares of mismatches, takeovers and fenced verbs in
//! standard deviations above their recent history.

mod alarms;
mod answers;
mod book;
mod clock_keys;
mod compare;
mod content;
mod detector;
mod evidence;
mod grants;
mod hot_keys;
mod latch;
mod merging;
mod node_limits;
mod once;
mod pairs;
mod plain_limits;
mod series;
mod shards;
#[cfg(test)]
mod tests;
mod watch;
mod wording;

pub use alarms::{Alarms, Readings};
pub use detector::{Detector, Settings};
pub use merging::merge;
pub(crate) use pairs::Learned;
pub use watch::{Counts, Finding, Signal, Watch};
