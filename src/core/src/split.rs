//! The rules by which a shard, the *parent*, gives half of its addresses to a new one, the *child*.
//!
//! `docs/internals/splits.md` has the protocol and its numbered rules. Reading order: [`Slice`] (which addresses),
//! [`ShardSplit`] (applied state), [`SplitVerb`] (changes to it), `apply` (what a log accepts), [`next`] (what the parent's
//! leader proposes), `pages` (which records a step carries), [`Place`] (how a recovered shard begins).

pub(crate) mod apply;
mod decide;
mod pages;
mod recovery;
mod slice;
mod state;
mod verb;

pub use decide::{Child, Next, Order, Parent, WaitsFor, next};
pub use pages::{Page, Source};
pub use recovery::Place;
pub use slice::Slice;
pub use state::{Attempt, DropCursor, FillCursor, Giving, Phase, Scan, ShardSplit, Split, is_moved, moved};
pub use verb::{DropPage, Fill, Opening, SplitStep, SplitVerb};

/// The first command format that has splits.
pub const FORMAT: u8 = 4;
