//! The files of one part of a window: `ID.table`, which never changes, and `ID.filter`.
//!
//! Contract: a table is synced, with its name, before a list names it. A missing or damaged table is damage. A missing or
//! damaged filter is rebuilt from its table, and until then calls nothing absent; so it needs no sync.

use super::fuse::{self, Fuse};
use super::list::{Entry, List};
use crate::records::budget::{Budget, Taken};
use crate::records::engine::Rows;
use crate::records::engine::fjall::failed_to_read;
use crate::records::engine::guard::guarded;
use crate::records::error::StoreError;
use bytes::Bytes;
use fjall::{AbstractTree as _, Keyspace};
use lsm_tree::{Checksum, InternalValue, SeqNo, Slice, Table};
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// The directory of the parts, within that of their keyspace: whatever removes or sets aside that takes them along.
pub(in crate::records) const DIR_NAME: &str = "windows";

/// Added to the number of a part's table in fjall's caches, which know it as a table of the keyspace.
pub(super) const TABLE_IDS_FROM: u64 = 1 << 62;

/// Where the parts of a space are, and what they share.
pub(super) struct Shelf {
    dir: PathBuf,
    keyspace: Keyspace,
    budget: Arc<Budget>,
    next_id: AtomicU64,
}

/// An open part.
pub(super) struct Part {
    shelf: Arc<Shelf>,
    id: u64,
    table: Table,
    /// `None` inside if no filter can be built for its keys.
    filter: OnceLock<Option<(Fuse, Taken)>>,
}

fn unreadable(doing: &'static str) -> impl Fn(lsm_tree::Error) -> StoreError {
    move |error| failed_to_read(doing, fjall::Error::Storage(error))
}

impl Shelf {
    pub(super) fn new(keyspace: &Keyspace, budget: Arc<Budget>) -> Arc<Self> {
        let dir = keyspace.path().join(DIR_NAME);
        Arc::new(Self { dir, keyspace: keyspace.clone(), budget, next_id: AtomicU64::new(1) })
    }

    pub(super) fn exists(&self) -> bool {
        self.dir.is_dir()
    }

    /// Creates the directory, durably.
    pub(super) fn create(&self) -> Result<(), StoreError> {
        let synced =
            fs::create_dir_all(&self.dir).and_then(|()| fs::File::open(self.keyspace.path())?.sync_all());
        synced.map_err(|error| StoreError::io("create the directory of the windows", error))
    }

    pub(super) fn new_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn path(&self, id: u64, kind: &str) -> PathBuf {
        self.dir.join(format!("{id}.{kind}"))
    }

    /// Removes the files that a list does not name: unfinished ones, and replaced ones. The list must be in a table.
    pub(super) fn remove_unlisted(&self, list: &List) -> io::Result<()> {
        let listed: BTreeSet<u64> = list.entries().map(|entry| entry.id).collect();
        self.next_id.fetch_max(listed.last().map_or(1, |last| last + 1), Ordering::Relaxed);
        if !self.exists() {
            return Ok(());
        }

        // A process that was killed may not have synced the name of that table's manifest.
        fs::File::open(self.keyspace.path())?.sync_all()?;
        let id_of = |path: &Path| path.file_stem()?.to_str()?.parse::<u64>().ok();
        for file in fs::read_dir(&self.dir)? {
            let path = file?.path();
            if let Some(id) = id_of(&path).filter(|id| !listed.contains(id)) {
                self.next_id.fetch_max(id.saturating_add(1), Ordering::Relaxed);
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Removes the files of a part that no list names. If that fails, the next opening repeats it.
    pub(super) fn remove(&self, id: u64) {
        for path in [self.path(id, "table"), self.path(id, "filter")] {
            match fs::remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    tracing::warn!(path = %path.display(), %error, "failed to remove a part of a window");
                }
                _ => {}
            }
        }
    }

    /// Opens a part, without its filter.
    pub(super) fn open(self: &Arc<Self>, entry: &Entry) -> Result<Part, StoreError> {
        const DOING: &str = "open a window";
        let path = self.path(entry.id, "table");
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        let file = fs::metadata(&path).map_err(|error| unreadable(DOING)(named(error).into()))?;
        if file.len() != entry.file_bytes {
            return Err(StoreError::damaged(DOING, format!("{} has another length", path.display())));
        }

        let tree = &self.keyspace.tree;
        let cache = Arc::clone(&tree.tree_config().cache);
        let files = tree.tree_config().descriptor_table.clone();
        let checksum = Checksum::from_raw(entry.checksum);
        let table = guarded(DOING, || {
            Table::recover(path.clone(), checksum, 0, tree.id(), cache, files, false, false)
                .map_err(unreadable(DOING))
        })?;
        if table.id() != TABLE_IDS_FROM + entry.id || table.metadata.item_count != entry.rows {
            return Err(StoreError::damaged(DOING, format!("{} is another table", path.display())));
        }
        Ok(Part { shelf: Arc::clone(self), id: entry.id, table, filter: OnceLock::new() })
    }
}

impl Part {
    pub(super) fn first_key(&self) -> &[u8] {
        self.table.metadata.key_range.min()
    }

    pub(super) fn last_key(&self) -> &[u8] {
        self.table.metadata.key_range.max()
    }

    /// Whether it may have the key with this hash.
    pub(super) fn may_hold(&self, hash: u64) -> bool {
        self.fuse().is_none_or(|fuse| fuse.may_hold(hash))
    }

    /// Its filter, if that is in memory.
    pub(super) fn fuse(&self) -> Option<&Fuse> {
        self.filter.get()?.as_ref().map(|(fuse, _)| fuse)
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        guarded("read a window", || {
            // The hash is for a filter that these tables do not have.
            let row = self.table.get(key, SeqNo::MAX, 0).map_err(unreadable("read a window"))?;
            Ok(row.map(|row| row.value.into()))
        })
    }

    /// The rows between two bounds, through the block cache.
    pub(super) fn rows(self: &Arc<Self>, from: Bound<Bytes>, to: Bound<Bytes>) -> Rows {
        let range = (from.map(Slice::from), to.map(Slice::from));
        self.guarded_rows(move |table| Ok(Box::new(table.range(range))))
    }

    /// All rows, past the block cache.
    pub(super) fn all_rows(self: &Arc<Self>) -> Rows {
        self.guarded_rows(|table| Ok(Box::new(table.scan()?)))
    }

    /// The iterator keeps the part, and with it the files.
    fn guarded_rows(
        self: &Arc<Self>,
        open: impl FnOnce(&Table) -> lsm_tree::Result<TableRows> + Send + 'static,
    ) -> Rows {
        const DOING: &str = "scan a window";
        let part = Arc::clone(self);
        let mut open = Some(open);
        let mut rows = None;
        Box::new(std::iter::from_fn(move || {
            let row = guarded(DOING, || {
                if let Some(open) = open.take() {
                    rows = Some(open(&part.table).map_err(unreadable(DOING))?);
                }
                rows.as_mut().and_then(Iterator::next).transpose().map_err(unreadable(DOING))
            });
            if !matches!(row, Ok(Some(_))) {
                rows = None;
            }
            row.transpose().map(|row| row.map(|row| (row.key.user_key.into(), row.value.into())))
        }))
    }

    pub(super) fn has_filter(&self) -> bool {
        self.filter.get().is_some()
    }

    pub(super) fn filter_bytes(&self) -> usize {
        self.fuse().map_or(0, Fuse::bytes)
    }

    /// Whether the budget has room for its filter.
    pub(super) fn has_memory_for_filter(&self) -> bool {
        // Small filters take the most for each key.
        let bytes_max = self.table.metadata.item_count.saturating_mul(4).saturating_add(256);
        self.shelf.budget.free_for_windows_bytes() as u64 >= bytes_max
    }

    /// Reads its filter, if the file is intact and the budget has room. Returns whether it has one then.
    pub(super) fn load_filter(&self) -> bool {
        if self.has_memory_for_filter() {
            let bytes = fs::read(self.shelf.path(self.id, "filter")).unwrap_or_default();
            Fuse::decode(&bytes, self.table.checksum().into_u128())
                .into_iter()
                .for_each(|fuse| self.keep(fuse));
        }
        self.has_filter()
    }

    /// Builds its filter from its table.
    pub(super) fn rebuild_filter(self: &Arc<Self>) -> Result<(), StoreError> {
        tracing::warn!(path = %self.shelf.path(self.id, "filter").display(), "rebuilding the filter of a window");
        let hashes = self.all_rows().map(|row| row.map(|(key, _)| fuse::hash(&key)));
        self.store_filter(hashes.collect::<Result<_, _>>()?);
        Ok(())
    }

    /// Builds and stores the filter of the keys with these hashes, which must be all of its keys.
    pub(super) fn store_filter(&self, hashes: Vec<u64>) {
        let Some(fuse) = Fuse::build(hashes) else {
            self.filter.get_or_init(|| None);
            return;
        };

        // A new file: the old one may have a second name in a copy of the engine.
        let path = self.shelf.path(self.id, "filter");
        let _may_be_missing = fs::remove_file(&path);
        if let Err(error) = fs::write(&path, fuse.encode(self.table.checksum().into_u128())) {
            tracing::warn!(path = %path.display(), %error, "failed to store the filter of a window");
        }
        self.keep(fuse);
    }

    fn keep(&self, fuse: Fuse) {
        if let Some(taken) = self.shelf.budget.take_for_window(fuse.bytes()) {
            self.filter.get_or_init(|| Some((fuse, taken)));
        }
    }

    /// Removes its files. No list in a table may name it.
    pub(super) fn remove(self) {
        self.shelf.remove(self.id);
    }
}

type TableRows = Box<dyn Iterator<Item = lsm_tree::Result<InternalValue>> + Send>;

impl Drop for Part {
    /// An open file would keep its disk space.
    fn drop(&mut self) {
        let tree = &self.shelf.keyspace.tree;
        if let Some(files) = &tree.tree_config().descriptor_table {
            files.remove_for_table(&(tree.id(), self.table.id()).into());
        }
    }
}
