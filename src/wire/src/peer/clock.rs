//! Wall clocks, for the quorum's median, and the log times known to replicas.

use super::body::body;
use crate::codec::fields;
use crate::limits::GROUPS;
use hapax_core::LogTime;

/// Requests the wall clock time, and the log times that the peer knows for these shards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// The shards.
    pub shards: Vec<u32>,
}
fields!(Clock { shards: GROUPS });
body!(Clock, CLOCK);

/// The reply to a [`Clock`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockReply {
    /// The replying node's wall clock when it sent this, ms since 1970.
    pub wall_ms: u64,
    /// One for each requested shard that has a replica there.
    pub times: Vec<ShardTime>,
}
fields!(ClockReply { wall_ms, times: GROUPS });
body!(ClockReply, CLOCK_REPLY);

/// The log time of one shard, as known to a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardTime {
    /// The shard.
    pub shard: u32,
    /// Its current log time; `None` if the replica has received no entry that was fresh on arrival, in this run of its
    /// process or an earlier one since its machine was started.
    pub time: Option<LogTime>,
    /// When the replica's process was started.
    pub begun: ProcessStart,
}
fields!(ShardTime { shard, time, begun });

/// When the process of a replica was started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProcessStart {
    /// The term of the last stamped entry in the replica's log at that time; 0 if there was none.
    pub term: u64,
    /// The index of that entry; 0 if there was none.
    pub index: u64,
    /// How long the process has been running, ms of its machine's boot clock.
    pub up_ms: u64,
}
fields!(ProcessStart { term, index, up_ms });
