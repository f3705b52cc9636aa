//! All removal of data from the record store.
//!
//! Contract: nothing is removed without a durable replacement. Spaces and engine directories are removed only in this
//! file, which a tidy test enforces, and each removal requires a value that only its reason can create:
//!
//! | removed | requires | because |
//! |---|---|---|
//! | a space that was never completed | [`Fresh`] | it was never active |
//! | replaced generations | [`Replaced`] | the new one is synced and active, or the replica's [`WholeLog`] contains everything |
//! | inactive generations found at startup | the catalog | they are one of the above |
//! | a copy of an engine | the engine | it was created for inspection, see `salvage` |
//! | a space that cannot be merged | the names of such spaces | its files are linked into a directory of its own, like an engine that is set aside |
//! | an engine that was set aside, or a space that has lost its name | the log and the open shards | every replica is durable in the new store |
//!
//! A space removes its own replaced files: see `engine::windows`.
//!
//! An engine that cannot be opened is not removed but renamed ([`RecordStore::set_aside`]), and can be renamed back.

use super::catalog::{CATALOG, Generation, space_name};
use super::durable_positions::{DurablePosition, durable_spaces};
use super::engine::migrate::keyspace_names::is_unnamed;
use super::engine::unreadable::IdleDatabase;
use super::engine::{EngineKind, EngineSpace, RecordEngine};
use super::error::StoreError;
use super::salvage;
use super::store::{RecordStore, Shared, engine_dir};
use super::unreadable::remove_note;
use crate::disk::Disk;
use crate::log::{GroupId, GroupLog, Log, LogError, LogPosition};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The maximum number of engines set aside at a time: each takes as much space as the store did.
const SET_ASIDE_MAX: usize = 3;

/// A part of the directory name of an engine that was set aside; a number follows.
const SET_ASIDE: &str = ".damaged-";

/// An empty space of a new generation, which is not active yet.
#[derive(Debug)]
pub(super) struct Fresh {
    pub(super) space: Arc<dyn EngineSpace>,
    pub(super) generation: u64,
}

/// Proof that a replica's log contains everything that its records ever contained: nothing was purged, and it reaches
/// the last durable position of the records.
#[derive(Debug)]
pub struct WholeLog(GroupId);

/// The replacement of a replica's records.
pub(super) enum Replacement<'a> {
    /// A space that was filled and synced, up to this position.
    Records(Option<LogPosition>),
    /// The log, from which an empty space is refilled.
    Log(&'a WholeLog),
    /// None: the replica has no records on this node.
    New,
}

/// Generations that have been durably replaced.
#[derive(Debug)]
#[must_use]
pub(super) struct Replaced(Vec<Generation>);

/// The state of the engines that were set aside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetAside {
    /// There are none.
    Nothing,
    /// They are kept, because these replicas are not yet durable in the current store.
    Kept(Vec<GroupId>),
    /// They were removed: everything in them has a durable replacement.
    Removed,
}

impl WholeLog {
    /// The replica whose log it is.
    pub(super) fn id(&self) -> GroupId {
        self.0
    }
}

impl Shared {
    /// Creates an empty space for a new generation.
    pub(super) fn fresh(&self, id: GroupId) -> Result<Fresh, StoreError> {
        let generation = self.catalog.next(id);
        let space = self.engine.space(&space_name((id, generation)))?;
        Ok(Fresh { space, generation })
    }

    /// Removes a space that will not be used.
    pub(super) fn give_up(&self, id: GroupId, fresh: Fresh) {
        let Fresh { space, generation } = fresh;
        drop(space);
        if !self.catalog.counts((id, generation)) {
            self.drop_space((id, generation));
        }
    }

    /// Makes a generation the active one, durably, and records its durable position. Returns the generations that it
    /// replaces: the previously active one, and the `open` one, which may only have been a placeholder for unusable
    /// records.
    pub(super) fn let_count(
        &self,
        (id, generation): Generation,
        by: &Replacement<'_>,
        open: Option<u64>,
    ) -> Result<Replaced, StoreError> {
        let position = match by {
            Replacement::Records(position) => *position,
            Replacement::Log(WholeLog(whole)) if *whole != id => {
                return Err(StoreError::io("replace a shard's records", "that is another replica's log"));
            }
            Replacement::Log(_) | Replacement::New => None,
        };
        let counted = self.catalog.get(id);
        self.catalog.set(self.engine.as_ref(), (id, generation))?;
        let durable = position.map(|position| DurablePosition { generation, position });
        self.durable_positions.lock().update(&[(id, durable)])?;
        let mut replaced: Vec<Generation> = counted.into_iter().chain(open).map(|old| (id, old)).collect();
        replaced.dedup();
        Ok(Replaced(replaced))
    }

    /// Removes replaced generations. Their spaces should no longer be in use.
    pub(super) fn drop_replaced(&self, Replaced(generations): Replaced) {
        generations.into_iter().for_each(|generation| self.drop_space(generation));
    }

    /// Removes inactive generations found at startup: replaced ones, and ones that were never completed.
    pub(super) fn drop_leftovers(&self, leftovers: Vec<Generation>) {
        let leftovers = leftovers.into_iter().filter(|generation| !self.catalog.counts(*generation));
        leftovers.for_each(|generation| self.drop_space(generation));
    }

    /// Removes the records of a replica that this node no longer has. The catalog's row is removed last, so that a
    /// removal interrupted by a crash is repeated.
    pub(super) fn drop_replica(&self, id: GroupId) -> Result<(), StoreError> {
        let Some(generation) = self.catalog.get(id) else { return Ok(()) };
        self.durable_positions.lock().update(&[(id, None)])?;
        self.drop_space((id, generation));
        self.catalog.remove(self.engine.as_ref(), id)
    }

    /// If a removal fails, the next start repeats it.
    fn drop_space(&self, generation: Generation) {
        let name = space_name(generation);
        if let Err(error) = self.engine.drop_space(&name) {
            tracing::warn!(space = name, %error, "failed to remove an unused space");
        }
    }
}

/// Recreates an unreadable catalog. It is restored from the spaces that it describes.
pub(super) fn recreate_catalog(
    engine: &dyn RecordEngine,
    unreadable: Arc<dyn EngineSpace>,
) -> Result<Arc<dyn EngineSpace>, StoreError> {
    drop(unreadable);
    engine.drop_space(CATALOG)?;
    engine.space(CATALOG)
}

/// Removes a copy of an engine, but only if the engine itself exists.
pub(super) fn remove_copy(copy: &Path, engine: &Path) -> Result<(), StoreError> {
    if !copy.exists() || !engine.exists() {
        return Ok(());
    }
    std::fs::remove_dir_all(copy).map_err(|error| StoreError::io("remove a copy of the engine", error))
}

impl RecordStore {
    /// The position that a replica's records must reach so that its log can continue from there: the purge position, or
    /// the durable position of the records if the log ends before it. `None` if the log has all entries from the first
    /// one on.
    ///
    /// # Errors
    /// [`LogError`] if the log is unusable.
    pub fn needed(&self, log: &GroupLog) -> Result<Option<LogPosition>, LogError> {
        let state = log.state()?;
        let durable = self.shared.durable_positions.lock().get(log.id()).map(|durable| durable.position);
        let is_lost = |durable: &LogPosition| state.last.is_none_or(|last| last.index < durable.index);
        Ok(state.purged.max(durable.filter(is_lost)))
    }

    /// The replicas whose log was purged, with the position that their records must reach. Replicas whose own log is
    /// damaged are omitted: they no longer take part.
    #[must_use]
    pub fn purged_replicas(log: &Log) -> Vec<(GroupId, LogPosition)> {
        let purged = |id: GroupId| Some((id, log.group(id).state().ok()?.purged?));
        log.groups().into_iter().filter_map(purged).collect()
    }

    /// All replicas that have entries, with the same position.
    #[must_use]
    pub fn used_replicas(log: &Log) -> Vec<(GroupId, LogPosition)> {
        let used = |id: GroupId| {
            let state = log.group(id).state().ok()?;
            state.last.map(|_| (id, state.purged.unwrap_or(LogPosition { term: 0, index: 0 })))
        };
        log.groups().into_iter().filter_map(used).collect()
    }

    /// Proof that a replica's log contains everything that its records ever contained, if it does.
    ///
    /// # Errors
    /// [`LogError`] if the log is unusable.
    pub fn whole_log(&self, log: &GroupLog) -> Result<Option<WholeLog>, LogError> {
        Ok(self.needed(log)?.is_none().then(|| WholeLog(log.id())))
    }

    /// Whether an engine was set aside and not removed yet.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a disk error.
    pub fn has_set_aside(disk: &dyn Disk, dir: &Path, kind: &EngineKind) -> Result<bool, StoreError> {
        Ok(!list_set_aside(disk, dir, kind)?.is_empty())
    }

    /// Renames an engine that cannot be opened, so that the next opening creates a new one. Its contents are kept until
    /// [`RecordStore::remove_set_aside`] finds that they have been replaced. Returns the new path.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a disk error, or if too many engines are already set aside.
    pub fn set_aside(disk: &dyn Disk, dir: &Path, kind: &EngineKind) -> Result<PathBuf, StoreError> {
        let failed = |error| StoreError::io(SETTING_ASIDE, error);
        let aside = next_aside(disk, dir, kind)?;
        match kind {
            EngineKind::Memory(engine) => engine.set_aside(),
            EngineKind::Fjall | EngineKind::Sled => {
                // Done first: a new engine must not be mistaken for the failed one.
                remove_note(disk, dir)?;
                disk.rename(&engine_dir(dir, kind), &aside).map_err(failed)?;
            }
        }
        disk.sync_dir(dir).map_err(failed)?;
        Ok(aside)
    }

    /// Removes the engines that were set aside and the spaces without a name, once every replica known to the log is
    /// durable in this store up to the start of its log. A replica whose own log is damaged never is. May take long.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a disk error.
    pub fn remove_set_aside(&self, log: &Log) -> Result<SetAside, StoreError> {
        let (disk, dir, kind) = (self.shared.disk.as_ref(), &self.shared.dir, &self.shared.config.kind);
        let names = list_set_aside(disk, dir, kind)?;
        let mut unnamed = self.shared.engine.space_names()?;
        unnamed.retain(|name| is_unnamed(name));
        if names.is_empty() && unnamed.is_empty() {
            return Ok(SetAside::Nothing);
        }
        let waiting: Vec<GroupId> =
            log.groups().into_iter().filter(|id| !self.is_replaced(&log.group(*id))).collect();
        if !waiting.is_empty() {
            return Ok(SetAside::Kept(waiting));
        }
        unnamed.iter().try_for_each(|name| self.shared.engine.drop_space(name))?;
        let failed = |error| StoreError::io("remove an engine that was replaced", error);
        for name in names {
            match kind {
                EngineKind::Memory(engine) => engine.remove_set_aside(),
                EngineKind::Fjall | EngineKind::Sled => {
                    std::fs::remove_dir_all(dir.join(name)).map_err(failed)?
                }
            }
        }
        disk.sync_dir(dir).map_err(failed)?;
        Ok(SetAside::Removed)
    }

    /// Whether a replica's durable records and its log together are complete.
    fn is_replaced(&self, log: &GroupLog) -> bool {
        let Ok(needed) = self.needed(log) else { return false };
        let shard = self.shards.lock().get(&log.id()).cloned();
        let durable = shard.filter(|shard| shard.counts()).and_then(|shard| shard.durable());
        needed.is_none_or(|needed| durable.is_some_and(|durable| durable.index >= needed.index))
    }
}

const SETTING_ASIDE: &str = "set damaged records aside";

/// The path for the next engine to be set aside.
fn next_aside(disk: &dyn Disk, dir: &Path, kind: &EngineKind) -> Result<PathBuf, StoreError> {
    let others = list_set_aside(disk, dir, kind)?;
    if others.len() >= SET_ASIDE_MAX {
        let others = others.join(", ");
        return Err(StoreError::io(
            SETTING_ASIDE,
            format!("{others} in {} are already set aside and not replaced yet", dir.display()),
        ));
    }
    let number = others.iter().filter_map(|name| number_of(name)).max().unwrap_or(0) + 1;
    Ok(PathBuf::from(format!("{}{SET_ASIDE}{number}", engine_dir(dir, kind).display())))
}

/// Removes spaces from a closed engine. First, their files are linked into the directory that is returned, one
/// subdirectory each.
pub(super) fn set_aside_spaces(
    disk: &dyn Disk,
    dir: &Path,
    kind: &EngineKind,
    spaces: &[&str],
) -> Result<PathBuf, StoreError> {
    let failed = |error| StoreError::io(SETTING_ASIDE, error);
    let aside = next_aside(disk, dir, kind)?;
    let database = IdleDatabase::open(&engine_dir(dir, kind), &durable_spaces(disk, dir)?)?;
    for space in spaces {
        database.take_out(space, |files| {
            let kept = salvage::copy_whole(files, &aside.join(space), &[]);
            kept.and_then(|()| disk.sync_dir(&aside)).and_then(|()| disk.sync_dir(dir)).map_err(failed)
        })?;
    }
    Ok(aside)
}

/// The names of the engines that were set aside.
fn list_set_aside(disk: &dyn Disk, dir: &Path, kind: &EngineKind) -> Result<Vec<String>, StoreError> {
    if let EngineKind::Memory(engine) = kind {
        return Ok((1..=engine.count_set_aside())
            .map(|number| format!("memory{SET_ASIDE}{number}"))
            .collect());
    }
    let names = match disk.list(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        names => names.map_err(|error| StoreError::io("list the store's directory", error))?,
    };
    Ok(names.into_iter().filter(|name| number_of(name).is_some()).collect())
}

fn number_of(name: &str) -> Option<u64> {
    name.split_once(SET_ASIDE)?.1.parse().ok()
}
