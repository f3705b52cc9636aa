//! All that can change the ledger.

use super::votes::Sender;
use hapax_core::regions::{Extension, Route, RouteTable, Side};
use hapax_core::{Token, WallTime};
use hapax_wire::peer::routes::Chore;
use hapax_wire::region::{Ballot, Join};
use std::sync::Arc;

/// What a task tells the coordinator. `id` is that of a route; for one that is gone, only a vote is refused.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// A coordinator has read the ledger. `origin` is a new random one, in case votes were lost.
    Started { origin: u64, meta_seeded: WallTime },
    /// Time has passed, or more is known.
    Tick,
    /// A data shard has this table.
    FoundTable(Arc<RouteTable>),

    /// A message of another member carries this generation.
    SawGeneration { id: u64, generation: u64 },
    /// All nodes of both data regions support this command format.
    BothSupport { id: u64, format: u8 },
    /// The other data region has read more of a log of this one than there is.
    SetBack { id: u64 },
    /// The other data region has removed the route by force.
    RemovedElsewhere { id: u64 },
    /// A data region has sent a ballot.
    AskedToVote { id: u64, sender: Sender, ballot: Box<Ballot> },
    /// The first home of a new route wants this region as its standby, or without a side as its witness.
    AskedToJoin { join: Box<Join>, side: Option<Side> },
    /// A data region removes the route.
    AskedToLeave { id: u64, sender: Sender },

    /// An operator adds a route, or repeats that.
    Add(Box<Route>),
    /// All other members have stored the route, with this extension.
    AllJoined { id: u64, first: Extension },
    /// No other member has the route that was being added.
    NoneJoined { id: u64 },
    /// An operator removes the route in its home.
    Remove { id: u64 },
    /// The standby has left the route that is being removed.
    StandbyLeft { id: u64 },
    /// An operator removes the route without the other members.
    RemoveAlone { id: u64 },
    /// An operator lets the former standby of a removed route serve its tenants.
    Free { id: u64 },
    /// An operator hands the route over to this region, whose home has just reported this generation.
    TakeOver { id: u64, home_generation: u64 },
    /// An operator orders a failover to this region.
    FailOver { id: u64, has_second_vote: bool },

    /// All shards have done a chore. `stood` is what the entry had when they began.
    Swept { id: u64, chore: Chore, stood: u64 },
    /// A feed shows that its source shard was recovered or restored at this time, and has come to this position.
    SourceSeeded { id: u64, at: WallTime, position: Token },
}
