//! A space with windows, as the store reads and writes it.

use super::absent::Absent;
use super::jobs::Work;
use super::layout::{Layout, LayoutView, Window};
use super::list::{List, Moved};
use super::loader::WindowLoader;
use super::part::Shelf;
use super::{WindowConfig, WindowStats, fuse, head_key};
use crate::codec::record::{RowForm, tombstone};
use crate::records::budget::Budget;
use crate::records::engine::fjall::FjallSpace;
use crate::records::engine::{ADDRESSES_END, BatchRow, EngineSpace, EngineView, Loader, row_bytes};
use crate::records::error::StoreError;
use crate::records::keys;
use bytes::{Bytes, BytesMut};
use hapax_core::LogTime;
use parking_lot::Mutex;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

/// With fewer windows, asking their filters again is cheaper than remembering the answer.
const REMEMBERED_WINDOWS_MIN: usize = 4;

/// A head, and its windows.
pub(in crate::records::engine) struct WindowedSpace {
    pub(super) me: Weak<Self>,
    pub(super) name: String,
    pub(super) head: FjallSpace,
    /// `None` if the space is only read and written: no job runs.
    pub(super) config: Option<WindowConfig>,
    pub(super) shelf: Arc<Shelf>,
    /// Replaced only under `work`.
    pub(super) layout: Mutex<Arc<Layout>>,
    /// What an opening or a job has found. No record is read after that.
    pub(super) damage: OnceLock<StoreError>,
    /// Held while a batch is written, so that all its rows get one number.
    pub(super) writing: Mutex<()>,
    /// Held during a job.
    pub(super) work: Mutex<Work>,
    pub(super) sizes: HeadSizes,
    /// The first durable log time since the space was opened.
    pub(super) first_time: OnceLock<LogTime>,
    pub(super) is_dropped: AtomicBool,
    absent: Mutex<Absent>,
}

/// Estimates of what the head holds.
#[derive(Default)]
pub(super) struct HeadSizes {
    /// The rows with the open number.
    pub(super) open_bytes: AtomicU64,
    /// The rows that are being sealed.
    pub(super) sealing_bytes: AtomicU64,
    /// Its tables.
    disk_bytes: AtomicU64,
    rows: AtomicU64,
    /// The rows of the last seal: the head will probably grow to as many again.
    pub(super) sealed_rows: AtomicU64,
}

impl std::fmt::Debug for WindowedSpace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WindowedSpace").field("name", &self.name).finish_non_exhaustive()
    }
}

impl WindowedSpace {
    /// Whether a keyspace has been written as a head, and so cannot be used without its windows.
    pub(in crate::records::engine) fn is_head(head: &FjallSpace) -> bool {
        let has_list = matches!(head.get(keys::WINDOWS), Ok(Some(_)));
        has_list
            || head.keyspace().path().join(super::DIR_NAME).exists()
            || matches!(last_number(head), Ok(Some(_)))
    }

    /// Opens the windows and their filters. Damage is reported by each read of a record, so that it stops one replica
    /// and not the store.
    pub(in crate::records::engine) fn open(
        name: &str,
        head: FjallSpace,
        config: Option<WindowConfig>,
        budget: Arc<Budget>,
    ) -> Result<Arc<Self>, StoreError> {
        let shelf = Shelf::new(head.keyspace(), budget);
        let ((layout, is_listed), damage) = match load(&head, &shelf) {
            Ok(loaded) => (loaded, OnceLock::new()),
            Err(error) if error.is_damage() => (Default::default(), OnceLock::from(error)),
            Err(error) => return Err(error),
        };

        let sizes = HeadSizes::default();
        if damage.get().is_none() {
            head.floor().set_moved(layout.list.moved.clone());
            let first = head_key::key(layout.list.moved.sealed + 1, &[]);
            let has_rows = last_number(&head)?.is_some_and(|last| last > layout.list.moved.sealed);
            let bytes = if has_rows { head.bytes_between(&first, head_key::NUMBERED_END).max(1) } else { 0 };
            sizes.open_bytes.store(bytes, Ordering::Relaxed);
        }

        let space = Arc::new_cyclic(|me| Self {
            me: me.clone(),
            name: name.to_owned(),
            head,
            config,
            shelf,
            layout: Mutex::new(Arc::new(layout)),
            damage,
            writing: Mutex::default(),
            work: Mutex::new(Work::new(is_listed)),
            sizes,
            first_time: OnceLock::new(),
            is_dropped: AtomicBool::new(false),
            absent: Mutex::default(),
        });
        space.measure_head();
        Ok(space)
    }

    pub(super) fn layout(&self) -> Arc<Layout> {
        Arc::clone(&self.layout.lock())
    }

    /// What `read` returns for a layout that was current throughout: the head drops its rows once a newer one has them.
    fn read<T>(&self, read: impl Fn(&Arc<Layout>) -> Result<T, StoreError>) -> Result<T, StoreError> {
        loop {
            if let Some(damage) = self.damage.get() {
                return Err(damage.clone());
            }
            let layout = self.layout();
            let found = read(&layout);
            if self.layout.lock().version == layout.version {
                return found;
            }
        }
    }

    /// Updates the estimates, which are read where nothing may wait for the engine.
    pub(super) fn measure_head(&self) {
        self.sizes.disk_bytes.store(self.head.size_bytes(), Ordering::Relaxed);
        self.sizes.rows.store(self.head.keyspace().approximate_len() as u64, Ordering::Relaxed);
    }

    pub(super) fn unsealed_bytes(&self) -> u64 {
        self.sizes.open_bytes.load(Ordering::Relaxed) + self.sizes.sealing_bytes.load(Ordering::Relaxed)
    }
}

/// The highest number under which the head has a row.
fn last_number(head: &FjallSpace) -> Result<Option<u64>, StoreError> {
    let last =
        head.last_key(Bound::Included(head_key::UNCONVERTED_END), Bound::Excluded(head_key::NUMBERED_END))?;
    Ok(last.and_then(|key| head_key::split(&key).map(|(number, _)| number)))
}

/// The layout of a head, and whether its list is stored.
fn load(head: &FjallSpace, shelf: &Arc<Shelf>) -> Result<(Layout, bool), StoreError> {
    let stored = head.get(keys::WINDOWS)?.map(|value| List::decode(&value)).transpose()?;
    let is_listed = stored.is_some();
    let list = match stored {
        Some(list) => list,
        None if shelf.exists() => return Err(StoreError::damaged("the list of windows", "it is missing")),
        None => {
            let unconverted = head.last_key(Bound::Unbounded, Bound::Excluded(head_key::UNCONVERTED_END))?;
            List {
                moved: Moved { sealed: 0, unconverted_after: unconverted.map(|_| Vec::new()) },
                ..List::default()
            }
        }
    };

    let open = last_number(head)?.unwrap_or(0).max(list.moved.sealed + 1);
    if open > list.moved.sealed + 2 {
        return Err(StoreError::damaged("the list of windows", "it is older than the rows"));
    }

    let open_all = |entries: &Vec<_>| {
        let parts = entries.iter().map(|entry| shelf.open(entry).map(Arc::new));
        parts.collect::<Result<_, _>>().map(Window)
    };
    let windows = list.windows.iter().map(open_all).collect::<Result<_, _>>()?;

    // Only now that all listed files were found: otherwise the others may be what an operator needs.
    if let Err(error) = shelf.remove_unlisted(&list) {
        tracing::warn!(%error, "failed to remove unused parts of windows");
    }
    let layout = Layout { version: 0, list, open, windows };
    layout.parts().for_each(|part| _ = part.load_filter());
    Ok((layout, is_listed))
}

impl EngineSpace for WindowedSpace {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if key >= ADDRESSES_END {
            return self.head.get(key);
        }
        self.read(|layout| layout.get(key, |key| self.head.get(key)))
    }

    fn write_rows(&self, rows: &mut dyn Iterator<Item = BatchRow>, bytes: usize) -> Result<(), StoreError> {
        let _one_number = self.writing.lock();
        let number = self.layout.lock().open;
        let mut keys = BytesMut::new();
        let mut record_bytes = 0;
        let mut numbered = rows.map(|(key, value)| {
            if key.as_ref() >= ADDRESSES_END {
                return (key, value);
            }
            // A deletion in the head would let the windows answer.
            let value = value.unwrap_or_else(|| Bytes::copy_from_slice(&tombstone(&key)));
            let row = (head_key::shared_key(&mut keys, number, &key), Some(value));
            record_bytes += row_bytes(&row) as u64;
            row
        });
        self.head.write_rows(&mut numbered, bytes)?;

        self.sizes.open_bytes.fetch_add(record_bytes, Ordering::Relaxed);
        self.measure_head();
        Ok(())
    }

    fn row_form(&self) -> RowForm {
        RowForm::Packed
    }

    fn is_backlogged(&self) -> bool {
        self.head.is_backlogged()
    }

    fn view(&self) -> Result<Arc<dyn EngineView>, StoreError> {
        self.read(|layout| {
            Ok(Arc::new(LayoutView { layout: Arc::clone(layout), head: self.head.view()? }) as _)
        })
    }

    fn reclaim_before(&self, time: LogTime) {
        if time > LogTime::ZERO {
            self.first_time.get_or_init(|| time);
        }
        self.head.reclaim_before(time);
    }

    fn sweep(&self, _after: Option<Bytes>, _rows_max: usize) -> Result<Option<Bytes>, StoreError> {
        Ok(None)
    }

    fn compact(&self) -> Result<(), StoreError> {
        self.reclaim_all()
    }

    fn size_bytes(&self) -> u64 {
        self.head.size_bytes() + self.layout().list.entries().map(|entry| entry.file_bytes).sum::<u64>()
    }

    fn rewritten_bytes(&self) -> u64 {
        self.unsealed_bytes()
    }

    fn merge_bytes(&self) -> u64 {
        let largest_part = self.layout().list.entries().map(|entry| entry.file_bytes).max();
        self.head.merge_bytes().max(self.unsealed_bytes()).max(largest_part.unwrap_or(0))
    }

    fn release_replaced(&self) -> Result<(), StoreError> {
        self.head.release_replaced()
    }

    fn limit_memtable(&self, bytes_max: usize) -> Result<(), StoreError> {
        self.head.limit_memtable(bytes_max)
    }

    fn parts(&self, keys_max: usize) -> Vec<Bytes> {
        let in_head = self.head.parts(keys_max).into_iter().map(|key| match head_key::split(&key) {
            Some(_) => head_key::address(&key),
            None => key,
        });
        let layout = self.layout();
        let mut keys: Vec<_> = layout.parts().map(|part| Bytes::copy_from_slice(part.first_key())).collect();
        keys.extend(in_head);
        keys.sort_unstable();
        let step = keys.len().div_ceil(keys_max.max(1)).max(1);
        keys.into_iter().step_by(step).collect()
    }

    fn may_have_sealed(&self, address: &[u8]) -> bool {
        // The read that follows reports the damage.
        if self.damage.get().is_some() {
            return true;
        }
        let layout = self.layout();
        if layout.windows.is_empty() {
            return false;
        }

        let hash = fuse::hash(address);
        if layout.windows.len() < REMEMBERED_WINDOWS_MIN {
            return layout.may_hold(address, hash);
        }
        let mut absent = self.absent.lock();
        if absent.has(layout.version, address, hash) {
            return false;
        }
        let may_hold = layout.may_hold(address, hash);
        if !may_hold {
            absent.add(layout.version, address, hash);
        }
        may_hold
    }

    fn unsealed_rows(&self) -> Option<u64> {
        Some(self.sizes.rows.load(Ordering::Relaxed).max(self.sizes.sealed_rows.load(Ordering::Relaxed)))
    }

    fn window_stats(&self) -> WindowStats {
        let layout = self.layout();
        let unfiltered = || layout.parts().filter(|part| !part.has_filter());
        WindowStats {
            windows: layout.windows.len(),
            is_unconverted: layout.list.moved.unconverted_after.is_some(),
            head_bytes: self.sizes.disk_bytes.load(Ordering::Relaxed),
            filter_bytes: layout.parts().map(|part| part.filter_bytes()).sum(),
            lacks_filter: unfiltered().next().is_some(),
            lacks_memory: unfiltered().any(|part| !part.has_memory_for_filter()),
        }
    }

    fn loader(&self) -> Option<Box<dyn Loader>> {
        Some(Box::new(WindowLoader::new(self.me.upgrade()?, self.config?)))
    }
}
