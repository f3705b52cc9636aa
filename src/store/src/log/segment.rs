//! The log's files: segments in use with their live bytes, and files kept for reuse.
//!
//! Contract:
//! - `<id>.log` is a segment, `<id>.free` a file kept for reuse, and `<id>.v2` shows that segments are of version 2
//!   from this id on. Ids are 16 hex digits, only increase, and are never reused.
//! - A segment's live bytes are those of records that recovery still needs. Only the oldest segment is freed, once it
//!   has none, so the ids in use are always contiguous.
//! - A new segment is always created from a free file, and its header is durable before it is renamed: from version 2
//!   on, a file named as a segment has its own header or is damaged.
//! - If the disk has no room for a whole segment, a small write may still start a short one: votes and purges must get
//!   through, because purging frees space.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;

use crate::disk::{self, Disk, DiskFile, OpenMode};

use super::error::LogError;
use super::format::{Seeds, SegmentHeader};

/// The location and length of a record, including header and padding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Located {
    pub(super) segment: u64,
    pub(super) offset: u32,
    pub(super) len: u32,
}

#[derive(Debug)]
pub(super) struct Segment {
    pub(super) file: Arc<dyn DiskFile>,
    /// Its size on disk.
    bytes: u64,
    pub(super) seeds: Seeds,
    live_bytes: AtomicU64,
}

/// The segments in use, by id. Shared between the writer, which adds and removes them, and the readers.
#[derive(Debug, Default)]
pub(super) struct Segments {
    in_use: RwLock<BTreeMap<u64, Arc<Segment>>>,
}

/// The maximum segment id, which no log can reach. A file with a higher one is not ours: ids could not continue from
/// it.
const SEGMENT_ID_MAX: u64 = u64::MAX >> 1;

/// A parsed file name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileName {
    Log(u64),
    Free(u64),
    New(u64),
}

impl FileName {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (id, kind) = name.split_once('.')?;
        if id.len() != 16 {
            return None;
        }
        let id = u64::from_str_radix(id, 16).ok().filter(|id| *id <= SEGMENT_ID_MAX)?;
        let parsed = match kind {
            "log" => Self::Log(id),
            "free" => Self::Free(id),
            "v2" => Self::New(id),
            _ => return None,
        };
        (parsed.to_string() == name).then_some(parsed)
    }

    pub(super) fn path(self, dir: &Path) -> PathBuf {
        dir.join(self.to_string())
    }

    pub(super) fn id(self) -> u64 {
        let (Self::Log(id) | Self::Free(id) | Self::New(id)) = self;
        id
    }
}

impl std::fmt::Display for FileName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Log(id) => write!(f, "{id:016x}.log"),
            Self::Free(id) => write!(f, "{id:016x}.free"),
            Self::New(id) => write!(f, "{id:016x}.v2"),
        }
    }
}

impl Segments {
    pub(super) fn add(&self, id: u64, file: Arc<dyn DiskFile>, bytes: u64, seeds: Seeds) {
        let segment = Segment { file, bytes, seeds, live_bytes: AtomicU64::new(0) };
        self.in_use.write().insert(id, Arc::new(segment));
    }

    pub(super) fn get(&self, id: u64) -> Option<Arc<Segment>> {
        self.in_use.read().get(&id).cloned()
    }

    pub(super) fn live(&self, at: Located) {
        if let Some(segment) = self.in_use.read().get(&at.segment) {
            debug_assert!(at.len > 0, "every live record keeps its segment");
            segment.live_bytes.fetch_add(u64::from(at.len), Ordering::Relaxed);
        }
    }

    pub(super) fn dead(&self, at: Located) {
        if let Some(segment) = self.in_use.read().get(&at.segment) {
            let live_bytes = segment.live_bytes.fetch_sub(u64::from(at.len), Ordering::Relaxed);
            debug_assert!(live_bytes >= u64::from(at.len), "a record dies once");
        }
    }

    pub(super) fn count(&self) -> usize {
        self.in_use.read().len()
    }

    /// The oldest segment and its live bytes.
    pub(super) fn oldest(&self) -> Option<(u64, u64)> {
        let in_use = self.in_use.read();
        in_use.first_key_value().map(|(id, segment)| (*id, segment.live_bytes.load(Ordering::Relaxed)))
    }

    /// Whether copying all live records of the segments before `current` would free at least as much space as it takes.
    pub(super) fn is_sparse_before(&self, current: u64) -> bool {
        let in_use = self.in_use.read();
        let (live_bytes, bytes) = in_use.range(..current).fold((0, 0), |(live, all), (_, segment)| {
            (live + segment.live_bytes.load(Ordering::Relaxed), all + segment.bytes)
        });
        live_bytes <= bytes / 2
    }

    /// The first segment that has live bytes or is `current`.
    pub(super) fn first_needed(&self, current: u64) -> u64 {
        let in_use = self.in_use.read();
        let needed = |segment: &Segment| segment.live_bytes.load(Ordering::Relaxed) > 0;
        in_use.iter().find(|(id, segment)| **id >= current || needed(segment)).map_or(current, |(id, _)| *id)
    }

    pub(super) fn live_bytes(&self) -> u64 {
        self.in_use.read().values().map(|segment| segment.live_bytes.load(Ordering::Relaxed)).sum()
    }

    /// Removes the segments below `first`. Those without readers are returned with their file, ready to be overwritten;
    /// the others must be unlinked, so that their readers can finish.
    pub(super) fn take_below(&self, first: u64) -> Vec<(u64, Option<Arc<dyn DiskFile>>)> {
        let mut in_use = self.in_use.write();
        let kept = in_use.split_off(&first);
        let taken = std::mem::replace(&mut *in_use, kept);
        taken
            .into_iter()
            .map(|(id, segment)| (id, Arc::into_inner(segment).map(|segment| segment.file)))
            .collect()
    }
}

/// A new segment.
#[derive(Debug)]
pub(super) struct Begun {
    pub(super) header: SegmentHeader,
    pub(super) file: Arc<dyn DiskFile>,
    /// Whether the file was used by an earlier segment.
    pub(super) is_recycled: bool,
}

/// A file kept for reuse.
#[derive(Debug)]
struct Spare {
    id: u64,
    file: Arc<dyn DiskFile>,
    is_recycled: bool,
}

/// The length of a short segment, as a fraction of a whole one. It is used only for writes of at most a quarter of it.
const SHORT_PART: u64 = 16;

/// The free files and the next id. Used only by the writer.
#[derive(Debug)]
pub(super) struct Pool {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    segment_bytes: u64,
    kept_max: usize,
    free: Vec<Spare>,
    /// Segments that a crash left without a write.
    empty: Vec<u64>,
    last_id: u64,
}

impl Pool {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        segment_bytes: u64,
        kept_max: usize,
        empty: Vec<u64>,
        last_id: u64,
    ) -> Self {
        Self { disk, dir, segment_bytes, kept_max, free: Vec::new(), empty, last_id }
    }

    pub(super) fn free_count(&self) -> usize {
        self.free.len()
    }

    /// Sets the maximum number of free files, and removes the excess.
    pub(super) fn keep(&mut self, kept_max: usize) -> Result<(), LogError> {
        self.kept_max = kept_max;
        while self.free.len() > kept_max.max(1) {
            let Some(Spare { id, .. }) = self.free.pop() else { break };
            let path = FileName::Free(id).path(&self.dir);
            self.disk.remove(&path).map_err(LogError::io("remove a free segment"))?;
        }
        Ok(())
    }

    /// Adds a free file from an earlier run, or removes it if its size does not fit.
    pub(super) fn adopt(&mut self, id: u64) -> Result<(), LogError> {
        let path = FileName::Free(id).path(&self.dir);
        let file =
            self.disk.open_blocks(&path, OpenMode::ReadWrite).map_err(LogError::io("open a free segment"))?;
        let len = file.len().map_err(LogError::io("measure a free segment"))?;
        if len == self.segment_bytes && self.free.len() < self.kept_max.max(1) {
            // It may never have been written.
            self.free.push(Spare { id, file, is_recycled: false });
            return Ok(());
        }
        self.disk.remove(&path).map_err(LogError::io("remove a free segment"))
    }

    /// Keeps a segment's file for reuse if there is room for it and it has no readers; otherwise removes it.
    pub(super) fn retire(&mut self, id: u64, file: Option<Arc<dyn DiskFile>>) -> Result<(), LogError> {
        let path = FileName::Log(id).path(&self.dir);
        match file {
            Some(file) if self.free.len() < self.kept_max && file.len().ok() == Some(self.segment_bytes) => {
                let free = FileName::Free(id).path(&self.dir);
                self.disk.rename(&path, &free).map_err(LogError::io("retire a segment"))?;
                self.free.push(Spare { id, file, is_recycled: true });
                Ok(())
            }
            _ => self.disk.remove(&path).map_err(LogError::io("remove a segment")),
        }
    }

    /// Replaces all free files by a new one; returns whether the disk had room for that.
    pub(super) fn renew(&mut self) -> Result<bool, LogError> {
        let Some(new) = self.make(self.segment_bytes)? else { return Ok(false) };
        for Spare { id, .. } in std::mem::replace(&mut self.free, vec![new]) {
            self.disk
                .remove(&FileName::Free(id).path(&self.dir))
                .map_err(LogError::io("remove a free segment"))?;
        }
        Ok(true)
    }

    /// No file has this id or a higher one yet.
    pub(super) fn next_id(&self) -> u64 {
        self.last_id + 1
    }

    /// Creates a free file with its space reserved; returns whether the disk had room.
    pub(super) fn prepare(&mut self) -> Result<bool, LogError> {
        let made = self.make(self.segment_bytes)?;
        let had_room = made.is_some();
        self.free.extend(made);
        Ok(had_room)
    }

    /// Creates a file of this length with its space reserved; `None` if the disk has no room.
    fn make(&mut self, bytes: u64) -> Result<Option<Spare>, LogError> {
        let id = self.last_id + 1;
        self.last_id = id;
        let path = FileName::Free(id).path(&self.dir);
        let made = self.disk.open_blocks(&path, OpenMode::CreateNew).and_then(|file| {
            file.preallocate(bytes)?;
            Ok(file)
        });
        match made {
            Ok(file) => Ok(Some(Spare { id, file, is_recycled: false })),
            Err(error) => {
                // The space may have been partly allocated. If the file cannot be removed, the next opening checks its
                // length.
                let _stays = self.disk.remove(&path);
                if is_no_room(&error) { Ok(None) } else { Err(LogError::io("create a segment")(error)) }
            }
        }
    }

    /// Returns a free or a new file: of full length, or, if the disk has room only for that and a write of
    /// `write_bytes` is small enough, a short one.
    fn find(&mut self, write_bytes: u64) -> Result<Option<(Spare, u64)>, LogError> {
        if !self.free.is_empty() || self.prepare()? {
            return Ok(self.free.pop().map(|found| (found, self.segment_bytes)));
        }
        let short_bytes = self.segment_bytes / SHORT_PART;
        if write_bytes > short_bytes / 4 {
            return Ok(None);
        }
        Ok(self.make(short_bytes)?.map(|made| (made, short_bytes)))
    }

    /// Starts a segment for a first write of `write_bytes`. `header` builds the header from id and length. Returns
    /// `None` while the disk has no room. The name is durable only after the directory is synced.
    pub(super) fn take(
        &mut self,
        write_bytes: u64,
        header: impl FnOnce(u64, u64) -> SegmentHeader,
    ) -> Result<Option<Begun>, LogError> {
        let Some((Spare { id: free_id, file, is_recycled }, bytes)) = self.find(write_bytes)? else {
            return Ok(None);
        };
        if !self.empty.is_empty() {
            for id in self.empty.drain(..) {
                let path = FileName::Log(id).path(&self.dir);
                self.disk.remove(&path).map_err(LogError::io("remove an empty segment"))?;
            }
            // Recovery treats only the newest segments as empty: none of them may reappear after the new one.
            self.sync_dir()?;
        }
        let id = self.last_id + 1;
        self.last_id = id;
        let header = header(id, bytes);
        // Written before the file gets its name: it may contain data from an earlier use, and callers control the
        // payloads.
        disk::write_all_at(file.as_ref(), &mut [IoSlice::new(&header.encode())], 0)
            .map_err(LogError::io("write a segment header"))?;
        file.sync_data().map_err(LogError::io("sync a segment header"))?;
        let (free, path) = (FileName::Free(free_id).path(&self.dir), FileName::Log(id).path(&self.dir));
        self.disk.rename(&free, &path).map_err(LogError::io("start a segment"))?;
        Ok(Some(Begun { header, file, is_recycled }))
    }

    pub(super) fn sync_dir(&self) -> Result<(), LogError> {
        self.disk.sync_dir(&self.dir).map_err(LogError::io("sync the log's directory"))
    }
}

/// Whether the disk or the quota is full.
pub(super) fn is_no_room(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}
