//! The rules of regions: what a shard does with the records of a route.
//!
//! Contract: apply decides from the shard's own [`RouteTable`], which changes only by a log command. So a leader with old
//! knowledge can neither grant after a seal, nor change a routed record without moving its version vector. Without a table,
//! every record keeps its bytes and every command its effect.
//!
//! Reading order: [`route`] (what an operator configures), [`table`] (what a shard knows of it), [`ancestry`] (what a record
//! keeps), `apply` (one command under a route), `gap` (claims that may have run elsewhere, or before a loss),
//! `key_time` (what dates them), [`losses`] (what operators have closed), `early` (outcomes of such
//! claims), `flows` (journals that may be cut short), `forget`, `feed` and `merge` (records for and from the other region), `order` (revisions on both sides of a gap),
//! `branch` (changes on a copy of the disks), `conflict` (runs that a merge did not keep). [`votes`] has the rules by which a home is chosen,
//! and [`orders`] what operators ask.

pub(crate) mod apply;
mod branch;
mod conflict;
mod early;
mod feed;
mod flows;
mod forget;
pub(crate) mod gap;
mod key_time;
pub mod losses;
mod merge;
mod order;
pub mod orders;
mod partial_release;
mod seen_runs;
pub mod table;
pub mod verb;
pub mod votes;

pub use crate::record::ancestry;
pub use crate::route;
pub use ancestry::{Ancestry, Conflicts, Dot, GapOrder, Run, RunDetail, Suspect, Vector};
pub use gap::{GapReply, gap_reply, is_undated};
pub use key_time::key_time;
pub use losses::{Closing, GapSource, GapStatus, KnownGaps, Losses};
pub use route::{Prefix, Route, RouteSettings, Side};
pub use seen_runs::SettleSeen;
pub use table::{Admission, Duty, Gap, Lift, RouteTable, ShardRoute, ShardRoutes};
pub use verb::RegionVerb;
pub use votes::{Extension, Vote};

/// The first command format that has routes.
pub const FORMAT: u8 = 3;
