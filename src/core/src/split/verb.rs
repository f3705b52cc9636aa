//! The commands of a split. No client can send one.
//!
//! Contract: each is an entry of its own. Its reply is `Imported` if it took effect, and `Ignored` if it changed nothing.

use super::state::{Attempt, DropCursor, FillCursor};
use crate::address::Address;
use crate::command::{Batch, Command, Verb};
use crate::record::Record;
use crate::regions::{Lift, RegionVerb, RouteTable};
use crate::tagged;
use crate::text::Principal;
use crate::time::{LogTime, WallTime};
use crate::token::Token;
use bincode::{Decode, Encode};
use std::sync::Arc;

/// One step of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SplitVerb {
    /// The attempt (P10).
    pub attempt: Attempt,
    /// The step.
    pub step: SplitStep,
}

/// The steps, for the parent's log unless they name the child. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SplitStep {
    /// Starts to note the changes of the child's slice.
    Begin,
    /// Copies records into the child.
    Fill(Fill),
    /// Notes the index of the child's cursor, so that every replica may purge its log up to there.
    Copied(u64),
    /// Gives the half away for good, if the child with this cursor has all of it.
    Seal(FillCursor),
    /// Makes the child serve.
    Open(Opening),
    /// Notes that the child is open.
    BeginDrop,
    /// Removes leftovers.
    Drop(DropPage),
    /// Ends an attempt before its seal.
    Cancel,
    /// Keeps the child from opening.
    Abandon,
    /// Makes a recovered parent serve both halves, since its child never opens. A lost group of it may have served until this time.
    Resume(WallTime),
}
tagged!(SplitStep {
    1 => Begin, 2 => Fill(Fill), 3 => Copied(u64), 4 => Seal(FillCursor), 5 => Open(Opening), 6 => BeginDrop,
    7 => Drop(DropPage), 8 => Cancel, 9 => Abandon, 10 => Resume(WallTime),
});

/// Records for a child.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Fill {
    /// The cursor that the child must have.
    pub from: FillCursor,
    /// Its cursor afterwards.
    pub to: FillCursor,
    /// The parent's applied log time.
    pub time: LogTime,
    /// The records; `None` removes one.
    pub rows: Vec<(Address, Option<Arc<Record>>)>,
}

/// What a child inherits from its sealed parent (P8).
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Opening {
    /// The parent's next token.
    pub floor: Token,
    /// Its lift. A refilled child is above the floor by its epoch, but its loss must end above the parent's tokens too.
    pub lift: Lift,
    /// Its [`super::Split::lost_until`].
    pub lost_until: WallTime,
    /// A stamp of the parent's leader, not before the seal.
    pub time: LogTime,
    /// The parent's region routes.
    pub routes: Option<Arc<RouteTable>>,
}

/// Leftovers to remove.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DropPage {
    /// The cursor that the parent must have.
    pub from: DropCursor,
    /// Its cursor afterwards.
    pub to: DropCursor,
    /// The leftovers between them.
    pub addresses: Vec<Address>,
}

impl SplitVerb {
    /// The step that an entry is, if it is one.
    #[must_use]
    pub fn of(batch: &Batch) -> Option<&Self> {
        let [Command { verb: Verb::Split(verb), .. }] = batch.commands.as_slice() else { return None };
        Some(verb)
    }

    /// The shard for whose log it is.
    #[must_use]
    pub fn shard(&self) -> u32 {
        match self.step {
            SplitStep::Fill(_) | SplitStep::Open(_) | SplitStep::Abandon => self.attempt.child().shard(),
            _ => self.attempt.parent.shard(),
        }
    }

    /// The records that it stores, or removes with `None`, if it takes effect.
    pub fn rows(&self) -> impl Iterator<Item = (&Address, Option<&Arc<Record>>)> {
        let filled = if let SplitStep::Fill(fill) = &self.step { fill.rows.as_slice() } else { &[] };
        let dropped = if let SplitStep::Drop(page) = &self.step { page.addresses.as_slice() } else { &[] };
        let filled = filled.iter().map(|(address, record)| (address, record.as_ref()));
        filled.chain(dropped.iter().map(|address| (address, None)))
    }

    /// The parent's log time that it brings to the child (P9).
    pub(crate) fn time(&self) -> Option<LogTime> {
        match self.step {
            SplitStep::Fill(Fill { time, .. }) | SplitStep::Open(Opening { time, .. }) => Some(time),
            _ => None,
        }
    }

    /// Its entry, under a `stamp` of the parent's leader.
    #[must_use]
    pub fn into_entry(self, stamp: LogTime) -> Batch {
        let time = self.time().unwrap_or(stamp);
        let command = Command {
            format: super::FORMAT,
            principal: Principal::of_cluster(),
            not_after: None,
            address: RegionVerb::register("split").expect("this name is a key"),
            verb: Verb::Split(Box::new(self)),
        };
        Batch { time, commands: vec![command] }
    }
}
