//! Reasons why a replica does not run, as operators see them.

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
