//! The boot records of nodes, which reveal a node that returns with an older data directory.
//!
//! Each start of a node's process on its data directory creates a boot record. Nodes exchange these messages before
//! any consensus messages, and repeatedly while they are connected. A peer of a version that does not support the
//! request replies with [`super::Refused`], and is accepted without this check.

use super::body::body;
use crate::codec::fields;
use crate::limits::{ADDR_BYTES, BOOT_RECORDS, NODES};

/// The record of one start of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BootRecord {
    /// The number of starts on the data directory, from 1; 0 if the count was lost through damage.
    pub start: u64,
    /// Random for each start, to distinguish two processes with copies of one directory.
    pub id: u64,
    /// Increases over all starts as the node's log grows: a directory with a lower number lacks some entries.
    pub written: u64,
}
fields!(BootRecord { start, id, written });

/// The newest boot record of a node that another node knows of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownBootRecord {
    /// The node.
    pub node: u64,
    /// Its boot record.
    pub boot_record: BootRecord,
}
fields!(KnownBootRecord { node, boot_record });

/// The boot records that a node knows of, and its current addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BootReport {
    /// Its own boot records, the current one first; at most 32.
    pub own: Vec<BootRecord>,
    /// The boot records of all nodes that it knows of, including what others report about itself.
    pub known: Vec<KnownBootRecord>,
    /// Its address for peers, from its own configuration.
    pub peer_addr: String,
    /// Its address for clients, from its own configuration.
    pub client_addr: String,
}
fields!(BootReport { own: BOOT_RECORDS, known: NODES, peer_addr: ADDR_BYTES, client_addr: ADDR_BYTES });

/// Reports the boot records known to the requesting node, and requests those known to the peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BootReportAsk {
    /// What the requesting node knows.
    pub boot_records: BootReport,
}
fields!(BootReportAsk { boot_records });
body!(BootReportAsk, BOOT_REPORT_ASK);

/// The reply to a [`BootReportAsk`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BootReportReply {
    /// What the replying node knows.
    pub boot_records: BootReport,
}
fields!(BootReportReply { boot_records });
body!(BootReportReply, BOOT_REPORT_REPLY);
