//! The errors of the log. Each one shows whether anything was written.

use std::io;
use std::sync::Arc;

use super::types::{GroupId, LogPosition};

/// An error of the shared log. Cheap to clone: one failed sync is reported to every waiting caller.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LogError {
    /// A write or sync failed. The log accepts nothing more until a new process opens it again.
    #[error("the log failed to {doing}: {error}")]
    Io {
        /// The failed operation, e.g. `sync a segment`.
        doing: &'static str,
        /// The disk's error.
        error: Arc<io::Error>,
    },
    /// The disk has less free space than the reserve. Nothing was written: definite.
    #[error("disk full: {free_bytes} bytes are free, {reserve_bytes} are reserved")]
    DiskFull {
        /// Free bytes, including recycled segments.
        free_bytes: u64,
        /// The configured reserve or a part of it, plus the space that other components are about to use.
        reserve_bytes: u64,
    },
    /// The log was stopped while it waited for disk space for a new segment. Nothing was written: definite.
    #[error("the disk has no room for another log segment of {segment_bytes} bytes")]
    NoRoom {
        /// The length of a segment.
        segment_bytes: u64,
    },
    /// An entry is longer than the configured limit. Nothing was written: definite.
    #[error("an entry of {bytes} bytes exceeds the limit of {bytes_max}")]
    EntryTooLarge {
        /// Its length.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The indexes are not consecutive, or do not follow the log's last one. Nothing was written: definite.
    #[error("log index {found} does not follow: expected {expected}")]
    OutOfOrder {
        /// The expected index.
        expected: u64,
        /// The index found.
        found: u64,
    },
    /// A record of this group was damaged on disk: the replica must not take part again under its id.
    #[error("the log of shard {} replica {} is quarantined: {reason}", group.shard, group.replica)]
    Quarantined {
        /// The group.
        group: GroupId,
        /// The damage found, without any payload bytes.
        reason: Arc<str>,
    },
    /// The group was removed. Nothing was written: definite.
    #[error("the log of shard {} replica {} was removed", .0.shard, .0.replica)]
    Removed(GroupId),
    /// The requested entries were purged.
    #[error("log index {from} is purged, up to {}", purged.index)]
    Purged {
        /// The first requested index.
        from: u64,
        /// The last purged position.
        purged: LogPosition,
    },
    /// An entry was repeatedly truncated or moved while it was being read; the caller may retry.
    #[error("the entries changed while they were read")]
    Changed,
    /// The log was stopped, or its writer is gone.
    #[error("the log is stopped")]
    Stopped,
    /// The configuration is invalid.
    #[error("log configuration: {0}")]
    Config(&'static str),
    /// The disk cannot read a part of the log, possibly only temporarily.
    #[error("the disk cannot read a block of segment {segment}")]
    Unreadable {
        /// The segment's id.
        segment: u64,
    },
    /// The directory contains a log in a format that this version does not support.
    #[error("segment {segment} has format version {found}, this program reads {supported}")]
    Version {
        /// The segment's id.
        segment: u64,
        /// The version found.
        found: u32,
        /// The version that this program writes and reads.
        supported: u32,
    },
}

impl LogError {
    /// Converts a disk error, adding the failed operation.
    pub(super) fn io(doing: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Io { doing, error: Arc::new(error) }
    }

    /// Whether the call had no effect and will have none.
    #[must_use]
    pub fn is_definite(&self) -> bool {
        !matches!(self, Self::Io { .. } | Self::Stopped)
    }
}
