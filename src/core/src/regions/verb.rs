//! The commands that a cluster gives itself for its routes. No client can send one.

use super::seen_runs::SettleSeen;
use super::table::RouteTable;
use crate::address::{Address, Key, Operation, RESERVED_TENANT, Tenant};
use crate::bytes::Blob;
use crate::command::{Command, Verb};
use crate::error::Invalid;
use crate::record::Record;
use crate::tagged;
use crate::text::Principal;
use crate::token::Token;
use bincode::{Decode, Encode};
use std::sync::Arc;

/// A command about routes. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegionVerb {
    /// Replaces the shard's table: `Imported`, or `Ignored` if the shard's is not older.
    SetRoutes(Arc<RouteTable>),
    /// Takes a record of the other region: `Imported`, `Ignored` if it is not newer, `Changed` if it is concurrent and this
    /// region must not merge.
    Merge(Merge),
    /// Removes a record of this route from a copy that is being dropped: `Forgotten`.
    Drop(u64),
    /// Ends the doubt that a gap, now closed, has made under this token: `Released`, or `Ignored` if it has ended otherwise.
    Clear(Token),
    /// Removes the run with this token from a conflict: `Resolved`, or `NotInDoubt` if there is none.
    Acknowledge(Token),
    /// Writes a register of the meta shard: `Imported`, or `Changed` if it has another number.
    Store(Store),
    /// Acknowledges or keeps a run on a condition, with the replies of [`RegionVerb::Acknowledge`], or `Changed`.
    SettleSeen(Box<SettleSeen>),
    /// Like [`RegionVerb::Clear`], once an operator has imported all gaps over its address.
    ClearImported(Token),
    /// Notes that an operator has declared a loss of records with tokens below this one: `Ignored`.
    DeclareLoss(Token),
}
tagged!(RegionVerb {
    1 => SetRoutes(Arc<RouteTable>), 2 => Merge(Merge), 3 => Drop(u64), 4 => Clear(Token), 5 => Acknowledge(Token),
    6 => Store(Store), 7 => SettleSeen(Box<SettleSeen>), 8 => ClearImported(Token), 9 => DeclareLoss(Token),
});

/// A record from the feed.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Merge {
    /// The route that it came by.
    pub route: u64,
    /// The record, or its tombstone.
    pub record: Box<Record>,
}

/// A compare-and-set on a register, which is a completed record that never expires. Its `attempt` is its number.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Store {
    /// The number that it must have; 0 if it must be absent.
    pub replaces: u32,
    /// Its new content; an empty one removes it.
    pub value: Blob,
}

impl Store {
    /// The register's number afterwards.
    #[must_use]
    pub fn next_number(&self) -> u32 {
        if self.value.is_empty() { 0 } else { self.replaces.checked_add(1).unwrap_or(1) }
    }
}

impl RegionVerb {
    /// The address of a register; also that of a command which concerns no record.
    ///
    /// # Errors
    /// [`Invalid`] if the name is no key.
    pub fn register(name: &str) -> Result<Address, Invalid> {
        Ok(Address::new(&Tenant::new(RESERVED_TENANT)?, &Operation::new("region")?, &Key::new(name)?))
    }

    /// The first command format that can carry it.
    #[must_use]
    pub fn format(&self) -> u8 {
        match self {
            Self::ClearImported(_) | Self::DeclareLoss(_) => super::losses::FORMAT,
            Self::SetRoutes(table) if table.shows_loss() => super::losses::FORMAT,
            Self::SetRoutes(table)
                if table.routes.iter().any(|it| it.set_back_at.is_some() || it.is_unconfirmed) =>
            {
                4
            }
            Self::SetRoutes(table) => table.routes.iter().map(|it| it.format).fold(super::FORMAT, u8::max),
            Self::Merge(merge) if merge.record.needs_format_5() => crate::flow::FORMAT,
            Self::Merge(merge) if merge.record.needs_format_4() => 4,
            Self::SettleSeen(_) => 4,
            Self::Merge(_) | Self::Drop(_) | Self::Clear(_) | Self::Acknowledge(_) | Self::Store(_) => {
                super::FORMAT
            }
        }
    }

    /// The command with this verb, in its first format. The leader raises that to the cluster's.
    #[must_use]
    pub fn on(self, address: Address) -> Command {
        Command {
            format: self.format(),
            principal: Principal::of_cluster(),
            not_after: None,
            address,
            verb: Verb::Region(self),
        }
    }
}
