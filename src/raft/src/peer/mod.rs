//! Communication between nodes: outgoing links, an acceptor, and openraft's network over both.
//!
//! Each node dials every other: requests go out on the dialled connection and their replies come back on it, matched by
//! number and in any order. Snapshots use a second connection, so that their volume never delays a heartbeat. A link
//! that is down fails its requests at once, every request has a deadline, and every queue is limited in bytes or in
//! messages.

pub mod acceptor;
pub mod append_worker;
mod beats;
mod bundle;
pub mod connection;
pub mod convert;
pub mod host;
pub mod link;
pub mod link_error;
pub mod links;
pub mod network;
mod pipeline;
pub mod replies;
pub mod service;
pub mod snapshot_in;
pub mod snapshot_out;
pub mod transfers;
pub mod whereabouts;
