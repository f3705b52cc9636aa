//! Counts the engine openings that never finished.
//!
//! An engine that trusts a damaged length may request more memory than exists, which aborts the process without a
//! catchable error. But a machine with too little memory does the same to an intact store, and so does killing the
//! process during startup. The count thus proves nothing about the store: the caller must weigh it, and must never
//! discard records because of it that are not available elsewhere. The file is removed when an opening succeeds or
//! fails with an error.

use super::error::StoreError;
use crate::codec;
use crate::disk::{Disk, is_unreadable, read_file, replace_file};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The seed of the file's checksum.
const CHECKSUM_KEY: &[u8] = b"attempts";

/// The counter of one store.
pub(super) struct CrashLoop<'a> {
    disk: &'a dyn Disk,
    path: PathBuf,
}

impl<'a> CrashLoop<'a> {
    pub(super) fn new(disk: &'a dyn Disk, dir: &Path) -> Self {
        Self { disk, path: dir.join("opening") }
    }

    /// The number of consecutive unfinished openings before this one.
    pub(super) fn earlier(&self) -> Result<u64, StoreError> {
        match read_file(self.disk, &self.path, 64) {
            // An unreadable number counts as zero.
            Ok(bytes) => Ok(codec::decode_number(&bytes, CHECKSUM_KEY, "the attempts").unwrap_or(0)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
            Err(error) if error.kind() == ErrorKind::FileTooLarge || is_unreadable(&error) => Ok(0),
            Err(error) => Err(StoreError::io("read the attempts", error)),
        }
    }

    /// Counts an attempt before it starts. If there is no space to save the count, the attempt continues anyway: a node
    /// with a full disk must be able to start, vote and serve reads.
    pub(super) fn begin(&self) -> Result<(), StoreError> {
        let attempts = self.earlier()?.saturating_add(1);
        match replace_file(self.disk, &self.path, &codec::encode_number(attempts, CHECKSUM_KEY)) {
            Err(error) if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {
                tracing::warn!(%error, "no disk space to record this start");
                Ok(())
            }
            written => written.map_err(|error| StoreError::io("write the attempts", error)),
        }
    }

    /// Resets the count, because this attempt succeeded or failed with an error. Need not be durable.
    pub(super) fn end(&self) -> Result<(), StoreError> {
        match self.disk.remove(&self.path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(StoreError::io("remove the attempts", error))
            }
            _ => Ok(()),
        }
    }
}
