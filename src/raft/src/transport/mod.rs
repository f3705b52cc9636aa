//! Connections and links to peers. Nothing here knows openraft.
//!
//! Each node dials every other: requests go out on the dialled connection and their replies come back on it, matched by
//! number and in any order. Snapshots use a second connection, so that their volume never delays a heartbeat. A link
//! that is down fails its requests at once, every request has a deadline, and every queue is limited in bytes or in
//! messages.

pub mod boot_check;
mod bundle;
pub mod connection;
pub mod link;
pub mod link_error;
pub mod links;
pub mod transfers;
pub mod whereabouts;
