//! Recovery of an engine that cannot be opened, from its intact part.
//!
//! A power failure or a kill tears the end of the engine's journal, which was never reported as durable; a flipped bit
//! there looks the same. The difference is whether data is missing, that is, whether the log continues from where the
//! records end. This is tested on a copy of the engine that has only the intact part of the journals. The journals
//! themselves are cut only if the logs of all replicas continue from there; until then the engine is not modified.
//!
//! The disk may be full: a node that was killed for lack of space must be able to start. Tables are therefore
//! hard-linked, and the copied journals contain only the rows that show how far the records reach (see
//! `copy_reserved`). Cutting needs no space.

use super::config::RecordConfig;
use super::durable_positions;
use super::engine::EngineKind;
use super::engine::inspect::{Journal, MARKER, copy_reserved, journals};
use super::engine::sled::rows;
use super::engine::windows;
use super::error::StoreError;
use super::removal;
use super::store::{RecordStore, engine_dir};
use crate::disk::Disk;
use crate::log::Log;
use std::fs;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;

/// The copy's name in the store's directory.
const COPY: &str = "probe";

fn failed(error: io::Error) -> StoreError {
    StoreError::io("inspect the engine's intact part", error)
}

impl RecordStore {
    /// Cuts an engine that cannot be opened to its intact part, if the log has everything else. Returns whether it
    /// does.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a disk error.
    pub fn salvage(
        disk: &Arc<dyn Disk>,
        dir: &Path,
        config: &RecordConfig,
        log: &Log,
    ) -> Result<bool, StoreError> {
        let engine = engine_dir(dir, &config.kind);
        match config.kind {
            EngineKind::Fjall => {}
            EngineKind::Sled => return salvage_rows(disk, dir, config, log),
            EngineKind::Memory(_) => return Ok(false),
        }
        let journals = match journals(&engine) {
            Err(error) if error.is_damage() => return Ok(false),
            journals => journals?,
        };
        remove_copy(dir, &config.kind)?;
        let copy = dir.join(COPY);
        copy_whole(&engine, &engine_dir(&copy, &config.kind), &journals).map_err(failed)?;
        write_marker(&engine_dir(&copy, &config.kind)).map_err(failed)?;
        link_durable_positions(dir, &copy).map_err(failed)?;
        let is_enough = goes_on(disk, &copy, config, log);
        remove_copy(dir, &config.kind)?;
        if is_enough? {
            journals.iter().try_for_each(cut).map_err(failed)?;
            write_marker(&engine).map_err(failed)?;
            return Ok(true);
        }
        Ok(false)
    }
}

/// The same for sled, whose rows are all in one file. No copy is needed: an engine opened for inspection does not
/// modify the file.
fn salvage_rows(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    config: &RecordConfig,
    log: &Log,
) -> Result<bool, StoreError> {
    let found = match rows::find_end(&engine_dir(dir, &config.kind)) {
        Err(error) if error.is_damage() => return Ok(false),
        found => found?,
    };
    let Some((file, end)) = found.filter(|(_, end)| !end.is_clean) else { return Ok(false) };
    remove_copy(dir, &config.kind)?;
    let copy = dir.join(COPY);
    let engine = engine_dir(&copy, &config.kind);
    fs::create_dir_all(&engine).map_err(failed)?;
    fs::hard_link(&file, engine.join(file.file_name().unwrap_or_default())).map_err(failed)?;
    let is_enough = goes_on(disk, &copy, config, log);
    remove_copy(dir, &config.kind)?;
    if is_enough? {
        rows::cut(&file, end).map_err(failed)?;
        return Ok(true);
    }
    Ok(false)
}

/// Lets the copy look for the same spaces as the engine. The file is only ever replaced, so the copy cannot change it.
fn link_durable_positions(dir: &Path, copy: &Path) -> io::Result<()> {
    match fs::hard_link(dir.join(durable_positions::FILE_NAME), copy.join(durable_positions::FILE_NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        linked => linked,
    }
}

/// Removes a copy left by a crash.
pub(super) fn remove_copy(dir: &Path, kind: &EngineKind) -> Result<(), StoreError> {
    removal::remove_copy(&dir.join(COPY), &engine_dir(dir, kind))
}

/// Writes the marker file of a database. If this is interrupted, the file is invalid, and the next
/// start writes it again.
fn write_marker(engine: &Path) -> io::Result<()> {
    let path = engine.join("version");
    // A valid marker is kept: the disk may have no space for another.
    if fs::read(&path).is_ok_and(|marker| marker == MARKER) {
        return Ok(());
    }
    let mut file = fs::File::create(path)?;
    file.write_all(MARKER)?;
    file.sync_all()
}

/// Truncates a journal to its intact batches.
fn cut(journal: &Journal) -> io::Result<()> {
    let file = fs::File::options().write(true).open(&journal.path)?;
    file.set_len(journal.whole_bytes)?;
    file.sync_all()
}

/// Copies a database, or one keyspace of it. Tables and windows never change, so they are hard-linked; of the given journals, only
/// the rows that show how far the records reach are copied. Matching files by name is safe: no keyspace directory
/// contains a journal or a marker.
pub(super) fn copy_whole(from: &Path, to: &Path, journals: &[Journal]) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let path = entry?.path();
        let target = to.join(path.file_name().unwrap_or_default());
        if path.is_dir() {
            copy_whole(&path, &target, &[])?;
        } else if from.file_name().is_some_and(|name| name == "tables" || name == windows::DIR_NAME) {
            fs::hard_link(&path, &target)?;
        } else if path.file_name().is_some_and(|name| name == "version") {
            // It is the same for every database, and may be damaged: see `write_marker`.
        } else if let Some(journal) = journals.iter().find(|journal| journal.path == path) {
            copy_reserved(journal, &target)?;
        } else {
            fs::copy(&path, &target)?;
            fs::File::open(&target)?.sync_all()?;
        }
    }
    fs::File::open(to)?.sync_all()
}

/// Whether every replica's log continues from where its records end in the copy. The copy's tables are those of the
/// engine, and there is no space to merge them, so it is opened without threads.
fn goes_on(disk: &Arc<dyn Disk>, copy: &Path, config: &RecordConfig, log: &Log) -> Result<bool, StoreError> {
    let mut config = config.clone();
    config.engine.worker_threads = 0;
    let (store, _writer) = match RecordStore::open(Arc::clone(disk), copy, config) {
        Err(error) if error.is_damage() => return Ok(false),
        opened => opened?,
    };
    for (id, needed) in RecordStore::purged_replicas(log) {
        match store.shard_from(id, Some(needed)) {
            Ok(_) => {}
            Err(error) if error.is_damage() => return Ok(false),
            Err(error) => return Err(error),
        }
    }
    Ok(true)
}
