//! Handling of tables that only a merge reads, and cannot read.
//!
//! A read that finds damage stops one replica, whose records are then rebuilt. A merge that finds it stops the engine
//! and with it the process, and the next start would run the same merge again. A store whose engine has failed
//! therefore writes a file that lists the spaces whose merges did not finish. If that file exists, the engine's tables
//! are checked before it is opened again ([`RecordStore::find_unreadable`]). Unreadable spaces are removed from the
//! engine ([`RecordStore::set_aside_unreadable`]), but their files are kept; the replica then has no records, and
//! restores them from the log or from a peer.
//!
//! Only fjall has such tables: those of sled are rebuilt at each start. Earlier versions kept sled's own files, whose
//! trees share pages, and recorded damage in them the same way: such a store counts as damaged as a whole, until it is
//! set aside.

use super::catalog::generation_of;
use super::config::RecordConfig;
use super::crash_loop::CrashLoop;
use super::durable_positions::durable_spaces;
use super::engine::EngineKind;
use super::engine::unreadable::IdleDatabase;
use super::error::StoreError;
use super::store::{Shared, engine_dir};
use super::{RecordStore, removal};
use crate::disk::{Disk, is_unreadable, read_file, replace_file};
use crate::log::GroupId;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The file's name in the store's directory. It contains one space name per line.
const NOTE: &str = "engine-failed";
const NOTE_BYTES_MAX: usize = 1 << 20;

/// A space with an unreadable table.
#[derive(Clone, Debug)]
pub struct Unreadable {
    space: String,
    /// The replica whose records it contains; `None` if it contains something else, which is restored automatically.
    pub replica: Option<GroupId>,
    /// The error found.
    pub error: StoreError,
}

impl Shared {
    /// Ends the process after an error outside the writer, recorded like one of the writer's.
    pub(super) fn check_fatal<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        if result.as_ref().is_err_and(|error| !error.is_of_full_disk()) {
            self.note_failure();
        }
        self.config.fatal.check(result)
    }

    /// Records that the engine has failed, for the next start. If that is not possible, the next start fails in the
    /// same way, and records it.
    pub(super) fn note_failure(&self) {
        if !matches!(self.config.kind, EngineKind::Fjall) {
            return;
        }
        let names = self.merges.failed().join("\n");
        if let Err(error) = replace_file(self.disk.as_ref(), &self.dir.join(NOTE), names.as_bytes()) {
            tracing::warn!(%error, "failed to record the engine failure");
        }
    }
}

/// The recorded spaces; `None` without the file.
fn noted(disk: &dyn Disk, dir: &Path) -> Result<Option<Vec<String>>, StoreError> {
    match read_file(disk, &dir.join(NOTE), NOTE_BYTES_MAX) {
        Ok(names) => Ok(Some(String::from_utf8_lossy(&names).lines().map(str::to_owned).collect())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) if error.kind() == ErrorKind::FileTooLarge || is_unreadable(&error) => {
            Ok(Some(Vec::new()))
        }
        Err(error) => Err(StoreError::io("read the engine's failure record", error)),
    }
}

/// Removes the file.
pub(super) fn remove_note(disk: &dyn Disk, dir: &Path) -> Result<(), StoreError> {
    match disk.remove(&dir.join(NOTE)) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(StoreError::io("remove the engine's failure record", error))
        }
        _ => Ok(()),
    }
}

/// Refuses a sled store in which an earlier version has found damage.
pub(super) fn check_note(disk: &dyn Disk, dir: &Path, kind: &EngineKind) -> Result<(), StoreError> {
    if matches!(kind, EngineKind::Sled) && noted(disk, dir)?.is_some() {
        return Err(StoreError::damaged("the database", "sled found damage in its last run"));
    }
    Ok(())
}

impl RecordStore {
    /// Whether the engine failed in its last run, so that its tables must be checked before it is opened.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a disk error.
    pub fn has_failed(disk: &dyn Disk, dir: &Path) -> Result<bool, StoreError> {
        Ok(noted(disk, dir)?.is_some())
    }

    /// Finds the tables that a merge could not read, if the engine failed in its last run. If it failed for another
    /// reason, such as a full disk, there are none, and it can be opened. May take as long as reading all records.
    ///
    /// # Errors
    /// As for [`RecordStore::open`].
    pub fn find_unreadable(
        disk: &dyn Disk,
        dir: &Path,
        config: &RecordConfig,
    ) -> Result<Vec<Unreadable>, StoreError> {
        check_note(disk, dir, &config.kind)?;
        let Some(suspects) = noted(disk, dir)? else { return Ok(Vec::new()) };
        let needed = durable_spaces(disk, dir)?;
        let attempts = CrashLoop::new(disk, dir);
        attempts.begin()?;
        let found = IdleDatabase::open(&engine_dir(dir, &config.kind), &needed)
            .and_then(|database| database.find_unreadable(&suspects));
        attempts.end()?;
        let found = found?;
        if found.is_empty() {
            remove_note(disk, dir)?;
        }
        let unreadable = |(space, error): (String, _)| {
            let replica = generation_of(&space).map(|(replica, _)| replica);
            Unreadable { space, replica, error }
        };
        Ok(found.into_iter().map(unreadable).collect())
    }

    /// Removes the given spaces from the engine, which can then be opened. Their files are kept until
    /// [`RecordStore::remove_set_aside`] finds that they have been replaced. Returns their path.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a disk error, or if too many engines are already set aside.
    pub fn set_aside_unreadable(
        disk: &dyn Disk,
        dir: &Path,
        config: &RecordConfig,
        found: &[Unreadable],
    ) -> Result<PathBuf, StoreError> {
        let spaces: Vec<&str> = found.iter().map(|found| found.space.as_str()).collect();
        let aside = removal::set_aside_spaces(disk, dir, &config.kind, &spaces)?;
        remove_note(disk, dir)?;
        Ok(aside)
    }
}
