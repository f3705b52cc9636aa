//! The sled engine: one tree for each space, and a file with all rows ([`rows`]).
//!
//! Its characteristics:
//! - sled's own files do not survive a power failure. They are not synced, and are rebuilt from the row file at each
//!   start, which takes as long as inserting all rows. A crash, truncation or damage in them is therefore harmless.
//! - It keeps no versions: a view blocks the writes of its tree ([`StoreError::Pinned`]) until it is dropped.
//! - It does not reclaim by itself: [`EngineSpace::sweep`] does, in small batches between the writer's.
//! - It panics on malformed files; that counts as damage here.

pub(in crate::records) mod rows;

use self::rows::{Change, Frame, RowFile};
use super::guard::guarded;
use super::migrate::sled_database;
use super::{BatchRow, EngineConfig, EngineSpace, EngineView, RecordEngine, Rows, row_bytes};
use crate::records::compaction::{self, Decision};
use crate::records::error::StoreError;
use bytes::Bytes;
use hapax_core::LogTime;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The prefix of the trees' directories. Each opening has its own, because sled removes a directory some time after
/// closing it.
const TREES: &str = "trees-";
/// How much of the row file is read before the rows are inserted into the trees, bytes.
const READ_BYTES: usize = 32 << 20;
/// The approximate size of a frame when all rows are rewritten, bytes.
const FRAME_BYTES: usize = 1 << 20;

/// The sled engine.
#[derive(Clone)]
pub struct SledEngine(Arc<Inner>);

struct Inner {
    trees: sled::Db,
    kept: Mutex<Kept>,
    sizes: Sizes,
}

/// The size of the row file, now and approximately after a rewrite, for callers that must not wait for the lock.
#[derive(Default)]
struct Sizes {
    now: AtomicU64,
    again: AtomicU64,
}

impl Sizes {
    fn note(&self, file: &RowFile) {
        self.now.store(file.bytes(), Ordering::Relaxed);
        self.again.store(file.bytes_again(), Ordering::Relaxed);
    }
}

/// The durable state. Its lock is held while a batch is appended and applied, so that both happen in the same order.
struct Kept {
    file: RowFile,
    spaces: Spaces,
}

impl std::fmt::Debug for SledEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SledEngine").finish_non_exhaustive()
    }
}

impl SledEngine {
    /// Opens or creates the database in `dir`.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] if the row file is damaged; [`StoreError::Io`] on a disk error.
    pub fn open(dir: &Path, config: &EngineConfig) -> Result<Self, StoreError> {
        let failed = |error| StoreError::io("open the database", error);
        fs::create_dir_all(dir).map_err(failed)?;
        // Done before anything needs disk space.
        remove(dir, &[TREES, rows::UNFINISHED]).map_err(failed)?;
        if !rows::is_in(dir)? {
            RowFile::write(dir, 1, |append| sled_database::copy_rows(dir, config, append))?;
        }
        sled_database::remove(dir).map_err(failed)?;
        let trees = open_trees(dir, config)?;
        let (open, read) = (BTreeMap::new(), BTreeMap::new());
        let mut spaces = Spaces { trees: trees.clone(), open, last: 0, read, read_bytes: 0 };
        // With no worker threads, the database is opened only for inspection.
        let file = RowFile::open(dir, config.worker_threads == 0, |change| spaces.apply(change))?;
        spaces.apply_read()?;
        let sizes = Sizes::default();
        sizes.note(&file);
        Ok(Self(Arc::new(Inner { trees, kept: Mutex::new(Kept { file, spaces }), sizes })))
    }
}

/// The existing spaces, one tree each.
struct Spaces {
    trees: sled::Db,
    open: BTreeMap<u32, (String, sled::Tree)>,
    last: u32,
    /// Rows that were read but not inserted yet: sled inserts faster in key order, and many rows are replaced soon
    /// after they were written.
    read: BTreeMap<(u32, Bytes), Option<Bytes>>,
    read_bytes: usize,
}

impl Spaces {
    /// Applies a change read from the file.
    fn apply(&mut self, change: Change) -> Result<(), StoreError> {
        match change {
            Change::Made { space, name } => drop(self.make(space, &name)?),
            // The space had already been dropped.
            Change::Wrote { space, .. } if !self.open.contains_key(&space) => {}
            Change::Wrote { space, rows } => {
                self.read_bytes += rows.iter().map(row_bytes).sum::<usize>();
                self.read.extend(rows.into_iter().map(|(key, value)| ((space, key), value)));
                if self.read_bytes >= READ_BYTES {
                    self.apply_read()?;
                }
            }
            Change::Dropped { space } => {
                self.apply_read()?;
                self.forget(space)?;
            }
            Change::Begun => {}
        }
        Ok(())
    }

    /// Inserts the rows read so far into their trees.
    fn apply_read(&mut self) -> Result<(), StoreError> {
        self.read_bytes = 0;
        for ((space, key), value) in std::mem::take(&mut self.read) {
            let Some((_, tree)) = self.open.get(&space) else { continue };
            guarded("write a row", || {
                let written = match value {
                    Some(value) => tree.insert(key, value.as_ref()),
                    None => tree.remove(key),
                };
                written.map(|_| ()).map_err(|error| failed("write a row", error))
            })?;
        }
        Ok(())
    }

    fn make(&mut self, space: u32, name: &str) -> Result<sled::Tree, StoreError> {
        let tree = guarded("open a tree", || {
            self.trees.open_tree(name).map_err(|error| failed("open a tree", error))
        })?;
        self.open.insert(space, (name.to_owned(), tree.clone()));
        self.last = self.last.max(space);
        Ok(tree)
    }

    fn forget(&mut self, space: u32) -> Result<(), StoreError> {
        let Some((name, _)) = self.open.remove(&space) else { return Ok(()) };
        guarded("drop a tree", || {
            self.trees.drop_tree(&name).map(|_| ()).map_err(|error| failed("drop a tree", error))
        })
    }

    fn find(&self, name: &str) -> Option<(u32, &sled::Tree)> {
        self.open.iter().find(|(_, (other, _))| other == name).map(|(space, (_, tree))| (*space, tree))
    }

    /// Passes all rows to `append`, as the frames of a new file.
    fn write_all(&self, append: &mut dyn FnMut(Frame) -> Result<(), StoreError>) -> Result<(), StoreError> {
        self.open.iter().try_for_each(|(space, (name, tree))| append_all(*space, name, tree, append))
    }
}

/// Passes all rows of a space to `append`.
pub(super) fn append_all(
    space: u32,
    name: &str,
    tree: &sled::Tree,
    append: &mut dyn FnMut(Frame) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    append(Frame::made(space, name))?;
    let mut frame = Frame::wrote(space);
    for row in scan(tree, Bound::Unbounded, Bound::Unbounded, None) {
        let (key, value) = row?;
        frame.push(&key, Some(&value))?;
        if frame.bytes() >= FRAME_BYTES {
            append(std::mem::replace(&mut frame, Frame::wrote(space)))?;
        }
    }
    append(frame)
}

fn apply_batch(tree: &sled::Tree, batch: sled::Batch) -> Result<(), StoreError> {
    guarded("write a batch", || tree.apply_batch(batch).map_err(|error| failed("write a batch", error)))
}

/// Opens an empty database for the trees.
fn open_trees(dir: &Path, config: &EngineConfig) -> Result<sled::Db, StoreError> {
    static OPENINGS: AtomicU64 = AtomicU64::new(0);
    let opening = OPENINGS.fetch_add(1, Ordering::Relaxed);
    guarded("open the database", || {
        sled::Config::new()
            .path(dir.join(format!("{TREES}{opening}")))
            .cache_capacity(config.block_cache_bytes)
            .flush_every_ms(None)
            // Neither synced nor kept.
            .temporary(true)
            .open()
            .map_err(|error| failed("open the database", error))
    })
}

pub(super) fn remove(dir: &Path, prefixes: &[&str]) -> std::io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if !prefixes.iter().any(|prefix| entry.file_name().as_encoded_bytes().starts_with(prefix.as_bytes()))
        {
            continue;
        }
        let removed = if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())
        } else {
            fs::remove_file(entry.path())
        };
        match removed {
            // sled also removes them when a database is closed.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            removed => removed?,
        }
    }
    Ok(())
}

pub(super) fn failed(doing: &'static str, error: sled::Error) -> StoreError {
    match error {
        sled::Error::Io(error) => StoreError::io(doing, error),
        sled::Error::CollectionNotFound(_) => StoreError::Closed,
        // Its text may contain bytes of the file; the kind is enough.
        sled::Error::Corruption { .. } => StoreError::damaged(doing, "sled found corruption"),
        sled::Error::ReportableBug(_) => StoreError::damaged(doing, "sled reported an internal bug"),
        sled::Error::Unsupported(_) => StoreError::damaged(doing, "sled does not support it"),
    }
}

impl RecordEngine for SledEngine {
    fn space(&self, name: &str) -> Result<Arc<dyn EngineSpace>, StoreError> {
        let mut kept = self.0.kept.lock();
        let (space, tree) = match kept.spaces.find(name) {
            Some((space, tree)) => (space, tree.clone()),
            None => {
                let space = kept.spaces.last + 1;
                kept.file.append(Frame::made(space, name))?;
                (space, kept.spaces.make(space, name)?)
            }
        };
        let engine = Arc::clone(&self.0);
        Ok(Arc::new(SledSpace { engine, space, tree, gate: Gate::default(), before: AtomicU64::new(0) }))
    }

    fn space_names(&self) -> Result<Vec<String>, StoreError> {
        Ok(self.0.kept.lock().spaces.open.values().map(|(name, _)| name.clone()).collect())
    }

    fn drop_space(&self, name: &str) -> Result<(), StoreError> {
        let mut kept = self.0.kept.lock();
        let Some((space, _)) = kept.spaces.find(name) else { return Ok(()) };
        kept.file.append(Frame::dropped(space))?;
        kept.spaces.forget(space)
    }

    fn sync(&self) -> Result<(), StoreError> {
        let file = self.0.kept.lock().file.to_sync()?;
        if let Err(error) = file.sync_data() {
            self.0.kept.lock().file.failed();
            return Err(StoreError::io("sync the rows", error));
        }
        self.0.write_again_if_due()
    }

    fn size_bytes(&self) -> u64 {
        let trees = guarded("measure the database", || {
            self.0.trees.size_on_disk().map_err(|error| failed("measure the database", error))
        });
        self.0.sizes.now.load(Ordering::Relaxed) + trees.unwrap_or(0)
    }
}

impl Inner {
    /// Rewrites the row file when half of it has been replaced. Batches wait meanwhile.
    fn write_again_if_due(&self) -> Result<(), StoreError> {
        let Kept { file, spaces } = &mut *self.kept.lock();
        if !file.is_due() {
            return Ok(());
        }
        let written = file.write_again(|append| spaces.write_all(append));
        self.sizes.note(file);
        match written {
            Err(error @ StoreError::Io { .. }) => {
                // The current file stays in use; it only takes more space.
                tracing::warn!(%error, "failed to compact the row file");
                file.put_off();
                Ok(())
            }
            written => written,
        }
    }
}

/// The number of open views. A batch holds the lock while it is written, so a view opened meanwhile waits until it is
/// complete.
type Gate = Arc<Mutex<usize>>;

/// One tree.
struct SledSpace {
    engine: Arc<Inner>,
    space: u32,
    tree: sled::Tree,
    gate: Gate,
    before: AtomicU64,
}

impl std::fmt::Debug for SledSpace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SledSpace").finish_non_exhaustive()
    }
}

impl EngineSpace for SledSpace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        get(&self.tree, key)
    }

    fn write_rows(&self, rows: &mut dyn Iterator<Item = BatchRow>, _bytes: usize) -> Result<(), StoreError> {
        let views = self.gate.lock();
        if *views > 0 {
            return Err(StoreError::Pinned);
        }
        let (mut frame, mut batch) = (Frame::wrote(self.space), sled::Batch::default());
        for (key, value) in rows {
            frame.push(&key, value.as_deref())?;
            match value {
                Some(value) => batch.insert(key.as_ref(), value.as_ref()),
                None => batch.remove(key.as_ref()),
            }
        }
        let mut kept = self.engine.kept.lock();
        kept.file.append(frame)?;
        self.engine.sizes.note(&kept.file);
        apply_batch(&self.tree, batch)
    }

    fn view(&self) -> Result<Arc<dyn EngineView>, StoreError> {
        Ok(Arc::new(SledView { tree: self.tree.clone(), pin: Arc::new(Pin::new(&self.gate)) }))
    }

    fn reclaim_before(&self, time: LogTime) {
        self.before.fetch_max(time.0, Ordering::Relaxed);
    }

    fn sweep(&self, after: Option<Bytes>, rows_max: usize) -> Result<Option<Bytes>, StoreError> {
        let before = LogTime(self.before.load(Ordering::Relaxed));
        let from = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let (mut rows, mut reclaimed_bytes) = (Vec::new(), 0);
        let mut last = None;
        for row in scan(&self.tree, from, Bound::Unbounded, None).take(rows_max) {
            let (key, value) = row?;
            let smaller = match compaction::decide(&key, &value, before) {
                Decision::Keep => None,
                Decision::Drop => Some(None),
                Decision::Shrink(smaller) => Some(Some(smaller.into())),
            };
            if let Some(smaller) = smaller {
                reclaimed_bytes += (key.len() + value.len()) as u64;
                rows.push((key.clone(), smaller));
            }
            last = Some(key);
        }
        self.write(&rows)?;
        self.engine.kept.lock().file.reclaimed(reclaimed_bytes);
        self.engine.write_again_if_due()?;
        Ok(last)
    }

    fn merge_bytes(&self) -> u64 {
        self.engine.sizes.again.load(Ordering::Relaxed)
    }
}

/// Blocks writes to a tree while it exists.
struct Pin(Gate);

impl Pin {
    fn new(gate: &Gate) -> Self {
        *gate.lock() += 1;
        Self(Arc::clone(gate))
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        *self.0.lock() -= 1;
    }
}

/// The tree itself, with writes blocked.
struct SledView {
    tree: sled::Tree,
    pin: Arc<Pin>,
}

impl EngineView for SledView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        get(&self.tree, key)
    }

    fn rows(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Rows {
        scan(&self.tree, from, to, Some(Arc::clone(&self.pin)))
    }
}

fn get(tree: &sled::Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
    guarded("read a row", || {
        let value = tree.get(key).map_err(|error| failed("read a row", error))?;
        Ok(value.map(|value| Bytes::copy_from_slice(&value)))
    })
}

fn scan(tree: &sled::Tree, from: Bound<&[u8]>, to: Bound<&[u8]>, pin: Option<Arc<Pin>>) -> Rows {
    let own = |bound: Bound<&[u8]>| bound.map(<[u8]>::to_vec);
    let rows = guarded("scan rows", || Ok(tree.range::<Vec<u8>, _>((own(from), own(to)))));
    let (mut rows, mut first_error) = match rows {
        Ok(rows) => (Some(rows), None),
        Err(error) => (None, Some(error)),
    };
    Box::new(std::iter::from_fn(move || {
        let _held = &pin;
        if let Some(error) = first_error.take() {
            return Some(Err(error));
        }
        let row = guarded("scan rows", || {
            let Some(row) = rows.as_mut().and_then(Iterator::next) else { return Ok(None) };
            let (key, value) = row.map_err(|error| failed("scan rows", error))?;
            Ok(Some((Bytes::copy_from_slice(&key), Bytes::copy_from_slice(&value))))
        });
        if !matches!(row, Ok(Some(_))) {
            rows = None;
        }
        row.transpose()
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows_of(engine: &SledEngine, space: &str) -> Vec<(Bytes, Bytes)> {
        let view = engine.space(space).unwrap().view().unwrap();
        view.rows(Bound::Unbounded, Bound::Unbounded).collect::<Result<_, _>>().unwrap()
    }

    /// The files in a directory, except the trees of engines that are still being closed.
    fn files(dir: &Path) -> Vec<String> {
        let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<_> = names.filter(|name| !name.starts_with(TREES)).collect();
        names.sort();
        names
    }

    #[test]
    fn a_database_of_an_earlier_version_is_taken_over() {
        let dir = tempfile::tempdir().unwrap();
        let earlier = sled::open(dir.path()).unwrap();
        let tree = earlier.open_tree("space").unwrap();
        let rows: Vec<_> = (0..1_000u32).map(|key| (key.to_be_bytes(), vec![7; 300])).collect();
        rows.iter().for_each(|(key, value)| drop(tree.insert(key, value.clone()).unwrap()));
        earlier.flush().unwrap();
        drop((tree, earlier));
        // sled's threads hold its lock beyond the drop.
        std::fs::File::open(dir.path().join(sled_database::EARLIER)).unwrap().lock().unwrap();
        for _ in 0..2 {
            let engine = SledEngine::open(dir.path(), &EngineConfig::default()).unwrap();
            assert_eq!(engine.space_names().unwrap(), ["space"]);
            let found = rows_of(&engine, "space");
            assert!(
                found.iter().zip(&rows).all(|(found, row)| found.0 == row.0.as_slice() && found.1 == row.1)
            );
            assert_eq!(found.len(), rows.len());
            assert_eq!(files(dir.path()), ["db", "rows-1"]);
        }
    }

    /// It would create a new database, which the next upgrade removed with everything written to it.
    #[test]
    fn an_earlier_version_cannot_open_the_database_and_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let engine = SledEngine::open(dir.path(), &EngineConfig::default()).unwrap();
        engine
            .space("space")
            .unwrap()
            .write(&[(Bytes::from_static(b"a"), Some(Bytes::from_static(b"1")))])
            .unwrap();
        drop(engine);
        let refused = sled::Config::new().path(dir.path()).flush_every_ms(None).open();
        assert!(matches!(refused, Err(sled::Error::Io(_))), "{refused:?}");
        let engine = SledEngine::open(dir.path(), &EngineConfig::default()).unwrap();
        assert_eq!(rows_of(&engine, "space").len(), 1);
    }

    #[test]
    fn what_comes_too_late_for_a_space_touches_no_later_one_of_its_name() {
        let dir = tempfile::tempdir().unwrap();
        let row = |key: &'static [u8]| [(Bytes::from_static(key), Some(Bytes::from_static(b"value")))];
        let engine = SledEngine::open(dir.path(), &EngineConfig::default()).unwrap();
        let earlier = engine.space("space").unwrap();
        earlier.write(&row(b"earlier")).unwrap();
        engine.drop_space("space").unwrap();
        engine.space("space").unwrap().write(&row(b"later")).unwrap();
        let _refused = earlier.write(&row(b"too late"));
        let kept = rows_of(&engine, "space");
        assert_eq!(kept.len(), 1);
        drop((earlier, engine));
        let engine = SledEngine::open(dir.path(), &EngineConfig::default()).unwrap();
        assert_eq!(rows_of(&engine, "space"), kept);
    }

    #[test]
    fn rows_outlive_the_file_that_they_were_written_to() {
        let dir = tempfile::tempdir().unwrap();
        let engine = SledEngine::open(dir.path(), &EngineConfig::default()).unwrap();
        let space = engine.space("space").unwrap();
        let value = Bytes::from(vec![7; 1 << 20]);
        for n in 0..200u8 {
            space.write(&[(Bytes::from(vec![n % 10]), Some(value.clone()))]).unwrap();
            engine.sync().unwrap();
        }
        assert!(engine.0.kept.lock().file.bytes() < 80 << 20, "it was written again");
        assert_ne!(files(dir.path()), ["db", "rows-1"]);
        drop((space, engine));
        let engine = SledEngine::open(dir.path(), &EngineConfig::default()).unwrap();
        assert_eq!(rows_of(&engine, "space").len(), 10);
    }
}
