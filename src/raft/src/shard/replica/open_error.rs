//! Reasons why a replica does not run, as operators see them.

use crate::base::atomic_file::AtomicFileError;
use crate::base::codec;
use crate::base::types::Types;
use hapax_core::command::FORMAT;
use hapax_store::log::LogError;
use hapax_store::records::StoreError;
use openraft::ConfigError;
use openraft::errors::RaftError;

/// The reason why a replica does not run.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// It is the first replica after a recovery, and cannot be written.
    #[error("the shard could not be recovered: {0}")]
    Seed(#[from] crate::shard::replica::restore::SeedError),
    /// It is the first replica after a recovery, which may have been carried out already.
    #[error(
        "the recovery waits until the meta shard confirms it, since this data directory could be an old copy: {0}"
    )]
    Unproven(String),
    /// It is the first replica of the meta shard after a recovery that another directory of this node has ordered.
    #[error(
        "this data directory did not order the recovery, so it is an old copy: see docs/runbooks/old-data-directory.md"
    )]
    NotOrdered,
    /// It is the first replica of the meta shard after a recovery, whose order cannot be read.
    #[error("the file `recovery` cannot be read: {0}. Run `hapax shard recover meta` again")]
    Order(AtomicFileError),
    /// The log is damaged, or its disk failed.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The record store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A newer version wrote the records; this one would misread them.
    #[error(
        "a newer version of hapax wrote the records (command format {found}, this one supports {FORMAT}); \
         start that version again"
    )]
    Newer {
        /// The newest format applied.
        found: u8,
    },
    /// The stored membership does not decode.
    #[error(transparent)]
    Codec(#[from] codec::PayloadError),
    /// The records are damaged and there is no other replica to rebuild them from.
    #[error(
        "the records are damaged ({0}); the log does not reach back to the beginning, and the shard has no other \
         replica. Nothing was removed: see docs/runbooks/damaged-records.md"
    )]
    Lost(String),
    /// The records are damaged and no other replica can provide them at present.
    #[error(
        "the records are damaged ({why}), and no other replica can provide them now: {peers}. Nothing was removed; \
         retrying"
    )]
    NoSource {
        /// What is wrong with the records.
        why: String,
        /// The answer of each of the others.
        peers: String,
    },
    /// The records were found damaged while the consensus applied the entries that they lacked.
    #[error("the records are damaged: {0}")]
    Damaged(RaftError<Types, ConfigError>),
    /// The consensus did not start.
    #[error("the consensus did not start: {0}")]
    Raft(#[from] RaftError<Types, ConfigError>),
}
