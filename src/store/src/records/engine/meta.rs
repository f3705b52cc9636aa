//! Makes fjall's meta keyspace safe to open.
//!
//! The meta keyspace maps the id of each keyspace directory to its name and options. When fjall 3.1.14 opens a database,
//! it deletes every directory without a name, and continues the ids after the highest directory. A dropped id can thus
//! be used again. In data of earlier versions its name can be older than the tombstone of its predecessor, and fjall
//! would delete those records.
//!
//! Contract of [`prepare`]:
//! - fjall gives out no id that the meta keyspace mentions.
//! - Every directory that must be kept has its name (see `migrate::keyspace_names`), and no merge can change that.
//! - It can be interrupted anywhere and repeated. It needs disk space only to fix names.

use super::fjall::failed_to_read;
use super::guard::guarded;
use super::inspect::{KEYSPACES, MANIFEST_POINTER, META_ID, keyspace_dirs};
use super::migrate::keyspace_names::{self, History, is_unnamed};
use crate::records::error::StoreError;
use lsm_tree::{AbstractTree, AnyTree, InternalValue, SeqNo, SequenceNumberCounter, Slice};
use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The first byte of a key; the keyspace's id follows, and for an option its name.
const NAME: u8 = b'n';
const OPTION: u8 = b'c';

/// A database that was just closed may hold its lock a little longer.
const LOCK_ATTEMPTS: u32 = 3;
const LOCK_BACKOFF: Duration = Duration::from_millis(100);

const DOING: &str = "check the names of the keyspaces";

/// Prepares an inspected database. The `needed` spaces hold records that no log may have any more.
///
/// # Errors
/// [`StoreError::Damaged`] if fjall would delete records that cannot be kept; [`StoreError::Io`] on a disk error.
pub(super) fn prepare(dir: &Path, needed: &[String]) -> Result<(), StoreError> {
    let directories = keyspace_dirs(dir)?;
    if !directories.get(&META_ID).is_some_and(|meta| has_manifest(meta)) {
        return Ok(());
    }
    guarded(DOING, || {
        let _lock = Lock::take(dir)?;
        let meta = Meta::open(&directories[&META_ID]).map_err(failed)?;
        let histories = meta.histories().map_err(failed)?;
        let whole = histories.iter().filter(|(id, _)| directories.get(id).is_some_and(|it| has_manifest(it)));
        let decided = keyspace_names::decide(&whole.map(|(id, history)| (*id, history)).collect(), needed);
        check_nothing_is_lost(&directories, &histories, &decided, needed)?;
        restore(&meta, &directories, &histories, &decided)?;
        if let Some(highest) = histories.keys().next_back() {
            reserve(dir, *highest).map_err(failed)?;
        }
        Ok(())
    })
}

/// Makes the entry of a new keyspace's directory durable. fjall syncs only what is inside, and then the keyspace's name.
pub(super) fn sync_entry(keyspace: &Path) -> io::Result<()> {
    keyspace.parent().map_or(Ok(()), |keyspaces| File::open(keyspaces)?.sync_all())
}

fn failed(error: impl Into<fjall::Error>) -> StoreError {
    failed_to_read(DOING, error.into())
}

fn has_manifest(keyspace: &Path) -> bool {
    keyspace.join(MANIFEST_POINTER).exists()
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// Refuses a database in which fjall would take tables for the remains of an interrupted creation or removal.
fn check_nothing_is_lost(
    directories: &BTreeMap<u64, PathBuf>,
    histories: &BTreeMap<u64, History>,
    decided: &BTreeMap<u64, String>,
    needed: &[String],
) -> Result<(), StoreError> {
    let is_missing = |name: &str| needed.iter().any(|it| it == name) && decided.values().all(|it| it != name);
    for (id, path) in directories.iter().filter(|(id, _)| **id != META_ID) {
        let why = match (histories.get(id), has_manifest(path)) {
            (None, true) => "the meta keyspace does not know it",
            (Some(it), false) if !it.is_dropped() && it.names().into_iter().any(is_missing) => {
                "the pointer to its manifest is missing"
            }
            _ => continue,
        };
        if fs::read_dir(path.join("tables")).is_ok_and(|mut tables| tables.next().is_some()) {
            return Err(StoreError::damaged(DOING, format!("{} has tables, but {why}", path.display())));
        }
    }
    Ok(())
}

/// Writes the decisions to the meta keyspace, unless it already has them.
fn restore(
    meta: &Meta,
    directories: &BTreeMap<u64, PathBuf>,
    histories: &BTreeMap<u64, History>,
    decided: &BTreeMap<u64, String>,
) -> Result<(), StoreError> {
    let is_wrong = |(id, it): &(&u64, &History)| !it.is_ordered() || it.visible.as_ref() != decided.get(id);
    let wrong: Vec<u64> = histories.iter().filter(is_wrong).map(|(id, _)| *id).collect();
    if wrong.is_empty() {
        return Ok(());
    }
    // The rewrite forgets dropped ids. Without their manifests, their directories stay recognisable as remains.
    for (_, path) in directories.iter().filter(|(id, _)| **id != META_ID && !decided.contains_key(id)) {
        if has_manifest(path) {
            let removed = fs::remove_file(path.join(MANIFEST_POINTER));
            removed.and_then(|()| File::open(path)?.sync_all()).map_err(failed)?;
        }
    }
    let restored: Vec<_> = wrong.iter().filter_map(|id| decided.get_key_value(id)).collect();
    match meta.rewrite(decided) {
        // A node with a full disk must be able to start, if no records depend on the rewrite.
        Err(lsm_tree::Error::Io(error)) if is_full(&error) && restored.is_empty() => {}
        rewritten => rewritten.map_err(failed)?,
    }
    for (keyspace, space) in restored {
        if is_unnamed(space) {
            tracing::warn!(keyspace, "a keyspace has lost its name; it is kept until all replicas are whole");
        } else {
            tracing::warn!(keyspace, space, "restored the name of a keyspace");
        }
    }
    Ok(())
}

/// Makes fjall continue its ids after this one: it counts an empty directory, and then removes it.
fn reserve(dir: &Path, id: u64) -> io::Result<()> {
    match fs::create_dir(dir.join(KEYSPACES).join(id.to_string())) {
        // On a full disk the id may be used again. The sequence numbers alone keep its new name visible.
        Err(error) if error.kind() == ErrorKind::AlreadyExists || is_full(&error) => Ok(()),
        created => created,
    }
}

/// fjall's lock on a database.
struct Lock(File);

impl Lock {
    fn take(dir: &Path) -> Result<Self, StoreError> {
        let file = File::options().append(true).create(true).open(dir.join("lock")).map_err(failed)?;
        for _ in 0..LOCK_ATTEMPTS {
            match file.try_lock() {
                Ok(()) => return Ok(Self(file)),
                Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_BACKOFF),
                Err(TryLockError::Error(error)) => return Err(failed(error)),
            }
        }
        Err(failed(fjall::Error::Locked))
    }
}

impl Drop for Lock {
    /// Closing the file is not enough while a child process that is being started shares it.
    fn drop(&mut self) {
        let _closed_next = self.0.unlock();
    }
}

/// The meta keyspace, opened by itself.
struct Meta {
    tree: AnyTree,
    /// Every version of every row, by ascending sequence number.
    rows: Vec<InternalValue>,
}

impl Meta {
    fn open(path: &Path) -> lsm_tree::Result<Self> {
        let seqno = SequenceNumberCounter::default();
        let tree = lsm_tree::Config::new(path, seqno.clone(), SequenceNumberCounter::default()).open()?;
        seqno.set(tree.get_highest_seqno().map_or(0, |highest| highest + 1));
        let mut rows = Vec::new();
        for table in tree.current_version().iter_tables() {
            rows.extend(table.scan()?.collect::<lsm_tree::Result<Vec<_>>>()?);
        }
        rows.sort_by_key(|row| row.key.seqno);
        Ok(Self { tree, rows })
    }

    fn histories(&self) -> lsm_tree::Result<BTreeMap<u64, History>> {
        let text = |name: &Slice| String::from_utf8_lossy(name).into_owned();
        let mut histories: BTreeMap<u64, History> = BTreeMap::new();
        for row in &self.rows {
            let Some((NAME, id)) = kind_and_id(&row.key.user_key) else { continue };
            let history = histories.entry(id).or_default();
            history.changes.push((row.key.seqno, (!row.key.is_tombstone()).then(|| text(&row.value))));
            history.visible = self.tree.get(&row.key.user_key, SeqNo::MAX)?.as_ref().map(text);
        }
        Ok(histories)
    }

    /// Leaves exactly these names, each with the options of its id, and no older version of any row.
    fn rewrite(&self, names: &BTreeMap<u64, String>) -> lsm_tree::Result<()> {
        let mut rows: BTreeMap<Slice, Option<Slice>> = BTreeMap::new();
        for row in self.rows.iter().filter(|row| !row.key.is_tombstone()) {
            let value = match kind_and_id(&row.key.user_key) {
                Some((NAME, id)) => names.get(&id).map(|name| Slice::from(name.as_bytes())),
                // All keyspaces have the same kinds of options, and any of their values fits any tables.
                Some((OPTION, id)) => names.contains_key(&id).then(|| row.value.clone()),
                _ => continue,
            };
            rows.insert(row.key.user_key.clone(), value);
        }
        let mut ingestion = self.tree.ingestion()?;
        for (key, value) in rows {
            match value {
                Some(value) => ingestion.write(key, value)?,
                None => ingestion.write_tombstone(key)?,
            }
        }
        ingestion.finish()?;
        self.tree.major_compact(u64::MAX, SeqNo::MAX)
    }
}

fn kind_and_id(key: &[u8]) -> Option<(u8, u64)> {
    let (kind, rest) = key.split_first()?;
    Some((*kind, u64::from_be_bytes(*rest.first_chunk()?)))
}
