//! The protocol between clients and nodes.
//!
//! The client starts with [`Hello`]; the node replies with [`Welcome`], or with [`Error`] and closes. The client then
//! sends [`Calls`] without waiting for answers. Each call has an id that is unique among those in flight on its
//! connection, and gets exactly one [`Answer`], in any order. [`Cancel`] withdraws a call whose caller is gone. All
//! other messages are requests with an id and their replies. Calls that are unanswered when the connection ends have an
//! unknown outcome.

pub mod admin;
mod answer;
pub mod archive;
mod calls;
mod cancel;
mod error;
mod hello;
pub mod init;
mod inspect;
mod map;
mod ping;
mod status;
mod table;
mod welcome;

pub use admin::{AdminAnswer, AdminAsk};
pub use answer::Answer;
pub use calls::{Call, Calls, CallsFrame, Malformed, Push};
pub use cancel::Cancel;
pub use error::Error;
pub use hello::Hello;
pub use init::{InitAnswer, InitAsk};
pub use inspect::{InspectAnswer, InspectAsk};
pub use map::{CHANGES, MapAsk, MapIs, ShardsAsk};
pub use ping::{Ping, Pong};
pub use status::{Status, StatusAsk};
pub use table::{ChildTable, NodeEntry, ReplicaRef, ShardEntry, ShardTable, Table, TableAsk};
pub use welcome::{Limits, Welcome};

pub(crate) use calls::{put_call, take_call};

use crate::message::message_set;

/// The messages that a node may receive from a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToServer {
    /// Opens the connection.
    Hello(Hello),
    /// Operations.
    Calls(Calls),
    /// Withdraws a call.
    Cancel(Cancel),
    /// Requests the shard table.
    TableAsk(TableAsk),
    /// Requests the node's status.
    StatusAsk(StatusAsk),
    /// Asks for the map of the cluster, or changes it.
    MapAsk(MapAsk),
    /// Changes the number of shards.
    ShardsAsk(ShardsAsk),
    /// A step of a backup or a recovery.
    AdminAsk(AdminAsk),
    /// Asks about the founding of the cluster, or orders it.
    InitAsk(InitAsk),
    /// A question about the whole cluster.
    InspectAsk(InspectAsk),
    /// Checks whether the connection is alive.
    Ping(Ping),
    /// The client closes the connection.
    Error(Error),
}
message_set!(ToServer {
    Hello,
    Calls,
    Cancel,
    TableAsk,
    StatusAsk,
    MapAsk,
    ShardsAsk,
    AdminAsk,
    InitAsk,
    InspectAsk,
    Ping,
    Error
});

/// The messages that a client may receive from a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToClient {
    /// The handshake is done.
    Welcome(Welcome),
    /// The answer to one operation.
    Answer(Answer),
    /// The shard table.
    Table(Table),
    /// The shards that splits have added.
    ChildTable(ChildTable),
    /// The node's status.
    Status(Status),
    /// The map of the cluster.
    MapIs(MapIs),
    /// The result of a step of a backup or a recovery.
    AdminAnswer(AdminAnswer),
    /// The reply to a request about the founding.
    InitAnswer(InitAnswer),
    /// The report for a question about the whole cluster.
    InspectAnswer(InspectAnswer),
    /// The reply to a ping.
    Pong(Pong),
    /// The node closes the connection.
    Error(Error),
}
message_set!(ToClient {
    Welcome,
    Answer,
    Table,
    ChildTable,
    Status,
    MapIs,
    AdminAnswer,
    InitAnswer,
    InspectAnswer,
    Pong,
    Error
});
