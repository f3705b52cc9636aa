//! How far the splits that this node drives have come, for operators. Nothing is decided by it.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// What a split is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Nothing is copied yet.
    Preparing,
    /// The child gets its records.
    Copying,
    /// The half changes its owner.
    Switching,
    /// The parent removes its leftovers.
    Dropping,
}

impl Activity {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Preparing, Self::Copying, Self::Switching, Self::Dropping];

    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Preparing => "preparing",
            Self::Copying => "copying",
            Self::Switching => "switching",
            Self::Dropping => "dropping",
        }
    }
}

/// One split, as its driver sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// What it is doing.
    pub activity: Activity,
    /// How much of that is done, judged by the counts of records.
    pub percent: Option<u8>,
    /// How long the rest takes at the rate so far.
    pub left: Option<Duration>,
    /// Why its last step was not taken.
    pub waits_for: Option<String>,
}

/// All that a node reports of splits.
#[derive(Clone, Debug, Default)]
pub struct SplitFigures {
    /// The splits that it drives, by parent.
    pub running: BTreeMap<u32, Progress>,
    /// The records that it has sent to children.
    pub copied: u64,
    /// The leftovers that it has removed.
    pub dropped: u64,
    /// The longest time for which a half was held before its child opened.
    pub pause_max: Duration,
}

/// The figures of a node.
pub type SplitWatch = Mutex<SplitFigures>;
