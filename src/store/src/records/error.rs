//! The errors of the record store, by what the caller must do about them.

use crate::codec::CodecError;
use std::sync::Arc;

/// An error of the record store. Cheap to clone: one failed sync is reported to every waiting caller.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// The disk or the engine failed. After a failed write or sync the state of the disk is unknown: the process must
    /// end, and the next opening determines what is on the disk.
    #[error("the record store failed to {doing}: {reason}")]
    Io {
        /// The failed operation.
        doing: &'static str,
        /// The reason.
        reason: Arc<str>,
    },
    /// Stored data is damaged. The store (or this shard of it) must be rebuilt from the log or from a peer; until then
    /// it serves nothing, and keeps its data.
    #[error("the record store is damaged: {what}: {reason}")]
    Damaged {
        /// The kind of damaged data.
        what: &'static str,
        /// The evidence, without any payload bytes.
        reason: Arc<str>,
    },
    /// Stored data is intact, but in a format that this version does not support, for example after a downgrade. This
    /// is not damage: nothing may be changed.
    #[error(
        "{what} has format {found}, which this version of hapax does not support: start the version that wrote it, or a \
         later one; nothing was changed"
    )]
    Version {
        /// The kind of data.
        what: &'static str,
        /// The format number.
        found: u8,
    },
    /// A consistent view of this shard is open, and the engine cannot write meanwhile: retry later.
    #[error("the shard is pinned by a reader")]
    Pinned,
    /// The configured reserve of free space is not available: snapshots are not accepted now.
    #[error("not enough disk space for a snapshot")]
    NoRoom,
    /// The engine has stopped at a full disk, and there is room again. Only a new process can open it.
    #[error("the disk was full during a write, and has room again")]
    MustReopen,
    /// A received snapshot is invalid; nothing was changed.
    #[error("invalid snapshot: {0}")]
    BadSnapshot(&'static str),
    /// The store was closed, or its writer has stopped.
    #[error("the record store is closed")]
    Closed,
}

impl StoreError {
    /// A disk or engine error.
    pub(crate) fn io(doing: &'static str, reason: impl ToString) -> Self {
        Self::Io { doing, reason: reason.to_string().into() }
    }

    /// An error about damaged data.
    pub(crate) fn damaged(what: &'static str, reason: impl ToString) -> Self {
        Self::Damaged { what, reason: reason.to_string().into() }
    }

    /// Whether a full disk is the cause.
    #[must_use]
    pub fn is_of_full_disk(&self) -> bool {
        matches!(self, Self::MustReopen | Self::Io { .. }) && names_full_disk(&self.to_string())
    }

    /// Whether the records must be rebuilt.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. })
    }
}

/// Whether the text of an error says that a disk is full. The engines keep only that text.
#[must_use]
pub fn names_full_disk(text: &str) -> bool {
    ["No space left on device", "Disk quota exceeded", "Quota exceeded", "the disk was full"]
        .iter()
        .any(|it| text.contains(it))
}

impl From<CodecError> for StoreError {
    fn from(error: CodecError) -> Self {
        match error {
            CodecError::Version { what, found } => Self::Version { what, found },
            damage => Self::damaged("a stored value", damage),
        }
    }
}
