//! fjall tables that a merge cannot read.
//!
//! Merges run on the database's own threads. After one fails, the database accepts no more writes, and starts the same
//! merge when it is opened again. Here it is therefore opened without threads: nothing is merged while its tables are
//! checked, or while a keyspace is removed.

use super::fjall::{failed_to_read, open_database};
use super::guard::guarded;
use crate::records::error::StoreError;
use fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions};
use std::path::Path;

/// A database without threads.
pub(in crate::records) struct IdleDatabase(Database);

impl IdleDatabase {
    /// Opens an existing database.
    ///
    /// # Errors
    /// As for [`super::open_engine`].
    pub(in crate::records) fn open(dir: &Path, needed: &[String]) -> Result<Self, StoreError> {
        open_database(dir, Database::builder(dir).worker_threads_unchecked(0), needed).map(Self)
    }

    fn keyspace(&self, name: &str) -> Result<Keyspace, StoreError> {
        guarded("open a keyspace", || {
            let opened = self.0.keyspace(name, KeyspaceCreateOptions::default);
            opened.map_err(|error| failed_to_read("open a keyspace", error))
        })
    }

    /// Returns the spaces that a merge could not read, with the error. For those in `suspects` each table is read
    /// completely, for the others only the first block, which a merge reads first.
    ///
    /// # Errors
    /// If the disk fails for any reason other than unreadable data.
    pub(in crate::records) fn find_unreadable(
        &self,
        suspects: &[String],
    ) -> Result<Vec<(String, StoreError)>, StoreError> {
        let mut found = Vec::new();
        for name in self.0.list_keyspace_names() {
            let name = name.to_string();
            match read_tables(&self.keyspace(&name)?, suspects.contains(&name)) {
                Ok(()) => {}
                Err(error) if error.is_damage() => found.push((name, error)),
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    /// Removes a space, after `keep` has saved its files, which are in the directory passed to it.
    ///
    /// # Errors
    /// Any error of `keep` or the engine.
    pub(in crate::records) fn take_out(
        &self,
        name: &str,
        keep: impl FnOnce(&Path) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let keyspace = self.keyspace(name)?;
        keep(keyspace.path())?;
        guarded("drop a keyspace", || {
            let dropped = self.0.delete_keyspace(keyspace);
            dropped.map_err(|error| failed_to_read("drop a keyspace", error))
        })
    }
}

/// Reads tables like a merge does: bypassing the cache, block by block.
fn read_tables(keyspace: &Keyspace, wholly: bool) -> Result<(), StoreError> {
    let failed = |error| failed_to_read("read a table", fjall::Error::Storage(error));
    guarded("read a table", || {
        for table in keyspace.tree.current_version().iter_tables() {
            let mut rows = table.scan().map_err(failed)?;
            if wholly {
                rows.try_for_each(|row| row.map(drop)).map_err(failed)?;
            }
        }
        Ok(())
    })
}
