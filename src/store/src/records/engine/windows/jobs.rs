//! The jobs of a space, step by step. One runs at a time.
//!
//! A job that fails before its commit has changed nothing, and is tried again. Damage that it finds stops the replica. A
//! failed commit ends the store, since it is unknown which list the disk has.

use super::layout::{self, Layout, Window};
use super::list::{Entry, List};
use super::part::Part;
use super::part_writer::{PartWriter, Unlisted};
use super::plan::{Facts, Head, Job};
use super::rewrite::Rewrite;
use super::space::WindowedSpace;
use super::{WindowConfig, merge};
use crate::records::engine::fjall::SMALL_JOB_BYTES;
use crate::records::engine::{EngineSpace as _, Rows};
use crate::records::error::StoreError;
use bytes::Bytes;
use hapax_core::LogTime;
use std::ops::{Bound, Range};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A job pauses after this many rows or bytes: about half a millisecond of work.
const PAUSE_ROWS: usize = 256;
const PAUSE_BYTES: usize = 256 << 10;

/// How many turns a space sits out after a failed job, and how long a plan without a job is trusted.
const RESTING_TURNS: u32 = 50;

/// The state between two jobs.
#[derive(Default)]
pub(super) struct Work {
    /// Whether the head has a list.
    is_listed: bool,
    /// Whether the head's tables are known to be without rows that windows have taken over.
    is_swept: bool,
    /// Replaced parts, until no view needs them.
    retired: Vec<Arc<Part>>,
    /// The facts for which no job was due.
    settled: Option<(u64, LogTime, Head)>,
    resting_turns: u32,
}

impl Work {
    pub(super) fn new(is_listed: bool) -> Self {
        Self { is_listed, is_swept: !is_listed, ..Self::default() }
    }

    /// Removes the files of replaced parts that no view needs any more. Their replacement is in a table.
    fn remove_retired(&mut self) {
        let retired = std::mem::take(&mut self.retired).into_iter();
        self.retired = retired.filter_map(|part| Arc::try_unwrap(part).map(Part::remove).err()).collect();
    }
}

/// The next layout, while a job builds it.
pub(super) struct Draft {
    pub(super) list: List,
    windows: Vec<Window>,
    replaced: Vec<Arc<Part>>,
}

type NewParts = Vec<(Entry, Part)>;

impl Draft {
    pub(super) fn of(layout: &Layout) -> Self {
        Self { list: layout.list.clone(), windows: layout.windows.clone(), replaced: Vec::new() }
    }

    /// What holds from one layout to the next.
    fn check_follows(&self, old: &Layout) {
        let (from, to) = (&old.list.moved, &self.list.moved);
        debug_assert!(to.sealed >= from.sealed, "no sealed row of the head counts again");
        debug_assert!(to.sealed < old.open, "the open rows are never taken for sealed");
        debug_assert!(
            to.unconverted_after.is_none()
                || (from.unconverted_after.is_some() && to.unconverted_after >= from.unconverted_after),
            "no converted row counts again"
        );
        debug_assert!(
            self.list.windows.iter().map(Vec::len).eq(self.windows.iter().map(|it| it.0.len())),
            "the list names the open parts"
        );
        debug_assert!(self.list.windows.iter().all(|parts| !parts.is_empty()), "no window is empty");
        debug_assert!(
            self.windows.iter().map(|it| it.0.len()).sum::<usize>() + self.replaced.len()
                >= old.parts().count(),
            "each part stays, or is retired"
        );
    }

    /// Puts one window, unless it is empty, in the place of some.
    pub(super) fn replace_windows(&mut self, places: Range<usize>, parts: NewParts) {
        self.list.windows.splice(places.clone(), [Vec::new()]);
        self.replaced
            .extend(self.windows.splice(places.clone(), [Window::default()]).flat_map(|window| window.0));
        self.replace_parts(places.start, 0..0, parts);
    }

    pub(super) fn replace_parts(&mut self, window: usize, places: Range<usize>, parts: NewParts) {
        let (entries, parts): (Vec<_>, Vec<_>) =
            parts.into_iter().map(|(entry, it)| (entry, Arc::new(it))).unzip();
        self.list.windows[window].splice(places.clone(), entries);
        self.replaced.extend(self.windows[window].0.splice(places, parts));
        debug_assert!(
            self.windows[window].0.is_sorted_by(|a, b| a.last_key() < b.first_key()),
            "parts do not overlap"
        );

        if self.windows[window].0.is_empty() {
            self.list.windows.remove(window);
            self.windows.remove(window);
        }
    }
}

/// One job in progress.
pub(super) struct Run<'a> {
    pub(super) space: &'a WindowedSpace,
    pub(super) work: &'a mut Work,
    config: WindowConfig,
    now: LogTime,
    /// Whether it must not pause.
    is_urgent: &'a dyn Fn() -> bool,
}

/// What surrounds the rows of a job.
pub(super) struct Place {
    pub(super) older: Range<usize>,
    pub(super) newer: Range<usize>,
    pub(super) kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Seal,
    Windows,
    /// It ends once it has written this many bytes.
    Conversion(u64),
}

impl WindowedSpace {
    /// Does the next job, unless none is due or one is running. Returns whether it did.
    pub(super) fn run_next_job(&self, is_urgent: &dyn Fn() -> bool) -> bool {
        let Some((config, mut work)) = self.config.zip(self.work.try_lock()) else { return false };
        work.remove_retired();
        let now = self.head.floor().newest();
        let version = self.layout.lock().version;
        let facts = (version, now, self.head_facts());

        work.resting_turns = work.resting_turns.saturating_sub(1);
        let is_resting = work.resting_turns > 0 && work.settled.is_none_or(|settled| settled == facts);
        if is_resting || self.damage.get().is_some() {
            return false;
        }

        let done = Run { space: self, work: &mut work, config, now, is_urgent }.next();
        work.settled = matches!(done, Ok(false)).then_some(facts);
        work.resting_turns = if matches!(done, Ok(true)) { 0 } else { RESTING_TURNS };
        self.handle_error(done).unwrap_or(false)
    }

    /// Seals the head, and rewrites every part that has something to reclaim.
    pub(super) fn reclaim_all(&self) -> Result<(), StoreError> {
        let Some(config) = self.config else { return Ok(()) };
        let now = self.head.floor().newest();
        let step = |step: &dyn Fn(&mut Run<'_>) -> Result<bool, StoreError>| {
            let mut work = self.work.lock();
            self.damage.get().cloned().map_or(Ok(()), Err)?;
            let done = step(&mut Run { space: self, work: &mut work, config, now, is_urgent: &|| true });
            work.remove_retired();
            self.handle_error(done)
        };

        // The second seal is for the open rows, if the first has finished an earlier one.
        let was_sealing = self.layout().is_sealing();
        for _ in 0..=usize::from(was_sealing) {
            step(&|run| run.seal_if_any())?;
        }
        // A large conversion goes on in the background.
        while self.head.size_bytes() <= config.head_bytes && step(&|run| run.convert_if_any())? {}
        step(&|run| run.sweep())?;
        while step(&|run| run.reclaim_any())? {}
        Ok(())
    }

    /// Whether its jobs lag so far that none may pause.
    pub(super) fn is_behind(&self) -> bool {
        let is_behind =
            |config| super::plan::is_behind(&config, self.unsealed_bytes(), self.layout().windows.len());
        self.config.is_some_and(is_behind)
    }

    fn head_facts(&self) -> Head {
        Head {
            bytes: self.unsealed_bytes(),
            tables: self.head.waiting_tables(),
            is_sealing: self.layout().is_sealing(),
        }
    }

    /// Acts on the error of a job.
    fn handle_error<T>(&self, done: Result<T, StoreError>) -> Result<T, StoreError> {
        match &done {
            Ok(_) | Err(StoreError::Closed) => {}
            Err(error) if error.is_damage() => {
                tracing::error!(space = self.name, %error, "found damaged records while rewriting windows");
                self.damage.get_or_init(|| error.clone());
            }
            Err(StoreError::NoRoom) => tracing::warn!(space = self.name, "no disk space to rewrite windows"),
            Err(error) => {
                tracing::warn!(space = self.name, %error, "failed to rewrite windows; trying again")
            }
        }
        done
    }

    /// What a job may write, and what is spare; an error if none could end.
    fn room(&self) -> Result<(u64, u64), StoreError> {
        self.head.room_for_job().ok_or(StoreError::NoRoom)
    }

    fn check_open(&self) -> Result<(), StoreError> {
        let is_closed = self.is_dropped.load(Ordering::Relaxed) || self.head.merges().is_closed();
        if is_closed { Err(StoreError::Closed) } else { self.head.merges().check() }
    }

    /// Ends the store after a failed change of the head.
    fn fatal(&self, changed: Result<(), StoreError>) -> Result<(), StoreError> {
        changed.or_else(|error| {
            self.check_open()?;
            self.head.merges().fail(error.clone());
            Err(error)
        })
    }

    /// Allows parts to be written.
    pub(super) fn begin_parts(&self, work: &mut Work) -> Result<Unlisted, StoreError> {
        // The directory exists only after a list is in a table: files without a list are then damage, not leftovers.
        self.room()?;
        if !self.shelf.exists() {
            self.commit(work, Draft::of(&self.layout()))?;
            self.shelf.create()?;
        }
        Ok(Unlisted::new(&self.shelf))
    }

    /// Makes a draft the layout, durably.
    pub(super) fn commit(&self, work: &mut Work, draft: Draft) -> Result<(), StoreError> {
        draft.check_follows(&self.layout());
        self.check_open()?;
        self.fatal(self.head.write_as_table(draft.list.row()))?;
        work.is_listed = true;

        // Readers get the new layout before the head may drop a row that the old one looks for.
        let Draft { list, windows, replaced } = draft;
        let old = self.layout();
        let moved = list.moved.clone();
        work.is_swept &= moved == old.list.moved;
        *self.layout.lock() = Arc::new(Layout { version: old.version + 1, list, open: old.open, windows });
        self.head.floor().set_moved(moved);
        work.retired.extend(replaced);
        Ok(())
    }
}

impl Run<'_> {
    pub(super) fn facts<'a>(&'a self, list: &'a List) -> Facts<'a> {
        let (room_bytes, spare_bytes) = self.space.room().unwrap_or_default();
        Facts {
            config: &self.config,
            list,
            head: self.space.head_facts(),
            now: self.now,
            room_bytes,
            spare_bytes,
        }
    }

    /// Does the most urgent job; returns whether there was one.
    fn next(&mut self) -> Result<bool, StoreError> {
        if self.space.room().is_err() {
            return Ok(false);
        }
        if self.restore_filter()? || self.sweep()? || self.begin_list()? {
            return Ok(true);
        }

        // Without a log time the space is not in use: it is being filled, or is damaged, or was replaced.
        let layout = self.space.layout();
        let job = self.facts(&layout.list).next().filter(|job| self.now > LogTime::ZERO || *job == Job::Seal);
        drop(layout);
        job.map_or(Ok(false), |job| self.run(job).map(|()| true))
    }

    fn run(&mut self, job: Job) -> Result<(), StoreError> {
        tracing::debug!(space = self.space.name, ?job, "rewriting windows");
        match job {
            Job::Seal => self.seal(),
            Job::Reclaim { window, parts } => self.reclaim(window, parts),
            Job::Join(windows) => self.join(windows),
            Job::Convert => self.convert(),
        }
    }

    fn seal_if_any(&mut self) -> Result<bool, StoreError> {
        if self.space.unsealed_bytes() == 0 { Ok(false) } else { self.seal().map(|()| true) }
    }

    fn reclaim_any(&mut self) -> Result<bool, StoreError> {
        let job = self.facts(&self.space.layout().list).any_reclaim();
        job.map_or(Ok(false), |job| self.run(job).map(|()| true))
    }

    /// Gives one part its filter, if one lacks it and the budget has room.
    fn restore_filter(&self) -> Result<bool, StoreError> {
        let layout = self.space.layout();
        let Some(part) = layout.parts().find(|part| !part.has_filter() && part.has_memory_for_filter())
        else {
            return Ok(false);
        };
        if !part.load_filter() && part.has_memory_for_filter() {
            part.rebuild_filter()?;
        }
        Ok(part.has_filter())
    }

    /// Stores since when the head has rows, so that its age survives a restart. The journal is enough for that.
    fn begin_list(&mut self) -> Result<bool, StoreError> {
        let has_rows = self.space.unsealed_bytes() > 0;
        if self.work.is_listed || !has_rows || self.now == LogTime::ZERO {
            return Ok(false);
        }

        let old = self.space.layout();
        let opened_at = self.space.first_time.get().copied().unwrap_or(self.now);
        let list = List { opened_at, ..old.list.clone() };
        self.space.check_open()?;
        self.space.fatal(self.space.head.write(&[list.row()]))?;
        *self.space.layout.lock() =
            Arc::new(Layout { version: old.version + 1, list, ..Layout::clone(&old) });
        self.work.is_listed = true;
        Ok(true)
    }

    /// Removes the rows that windows have taken over from the head's tables.
    fn sweep(&mut self) -> Result<bool, StoreError> {
        // It would wait behind a running merge, which may wait for the space that later jobs free.
        if self.work.is_swept || self.space.head.merges().is_merging(&self.space.name) {
            return Ok(false);
        }
        let moved = self.space.layout().list.moved.clone();
        let ranges = moved.ranges();
        let head = &self.space.head;
        let has_rows = |(from, to): &(Bound<Vec<u8>>, Bound<Vec<u8>>)| {
            head.last_key(layout::borrowed(from), layout::borrowed(to)).map(|last| last.is_some())
        };
        if !has_rows(&ranges[0])? && !has_rows(&ranges[1])? {
            self.work.is_swept = true;
            return Ok(false);
        }

        // Merging the head is cheap only without unconverted rows. Until then its own merges drop the rest.
        let merges = moved.unconverted_after.is_none();
        let written_bytes = if merges { self.space.unsealed_bytes() } else { 0 };
        if self.space.room()?.0 < written_bytes {
            return Ok(false);
        }
        self.space.check_open()?;
        self.space.fatal(head.drop_ranges(ranges, merges))?;
        self.space.measure_head();
        self.work.is_swept = true;
        Ok(true)
    }

    fn seal(&mut self) -> Result<(), StoreError> {
        let space = self.space;
        if !space.layout().is_sealing() {
            let _no_batch = space.writing.lock();
            let old = space.layout();
            *space.layout.lock() =
                Arc::new(Layout { version: old.version + 1, open: old.open + 1, ..Layout::clone(&old) });
            space
                .sizes
                .sealing_bytes
                .store(space.sizes.open_bytes.swap(0, Ordering::Relaxed), Ordering::Relaxed);
        }

        let layout = space.layout();
        let number = layout.list.moved.sealed + 1;
        debug_assert!(number < layout.open, "no batch writes under a number that is being sealed");
        let rows =
            Layout::numbered_rows(space.head.view()?.as_ref(), number, Bound::Unbounded, Bound::Unbounded);
        let all = layout.windows.len();
        let (mut draft, parts, _) =
            self.rewrite(rows, Place { older: 0..all, newer: all..all, kind: Kind::Seal })?;

        let rows = parts.iter().map(|(entry, _)| entry.rows).sum();
        draft.list.moved.sealed = number;
        draft.list.opened_at = self.now;
        draft.replace_windows(all..all, parts);
        space.commit(self.work, draft)?;
        space.sizes.sealing_bytes.store(0, Ordering::Relaxed);
        space.sizes.sealed_rows.store(rows, Ordering::Relaxed);
        Ok(())
    }

    fn reclaim(&mut self, window: usize, places: Range<usize>) -> Result<(), StoreError> {
        debug_assert!(!places.is_empty(), "a job does some work, so that the space comes to rest");
        let layout = self.space.layout();
        let rows = layout::all_rows(layout.windows[window].0[places.clone()].to_vec());
        let place = Place::among(&layout, window..window + 1, &layout.list.windows[window][places.clone()]);
        let (mut draft, parts, _) = self.rewrite(rows, place)?;
        draft.replace_parts(window, places, parts);
        self.space.commit(self.work, draft)
    }

    fn join(&mut self, places: Range<usize>) -> Result<(), StoreError> {
        debug_assert!(places.len() >= 2, "a join leaves fewer windows");
        let layout = self.space.layout();
        let sources =
            layout.windows[places.clone()].iter().rev().map(|window| layout::all_rows(window.0.clone()));
        let place =
            Place::among(&layout, places.clone(), layout.list.windows[places.clone()].iter().flatten());
        let (mut draft, parts, _) = self.rewrite(merge::newest(sources.collect()), place)?;
        draft.replace_windows(places, parts);
        self.space.commit(self.work, draft)
    }

    /// Writes rows as parts. Returns a draft with the marks on older parts, the new parts, and the last key that was read if
    /// rows may be left.
    pub(super) fn rewrite(
        &mut self,
        rows: Rows,
        place: Place,
    ) -> Result<(Draft, NewParts, Option<Bytes>), StoreError> {
        let space = self.space;
        let mut unlisted = space.begin_parts(self.work)?;
        let layout = space.layout();
        let mut draft = Draft::of(&layout);
        debug_assert!(place.older.start == 0, "a tombstone is dropped only if nothing older has its key");
        debug_assert!(place.older.end <= place.newer.start, "no window is both older and newer");
        debug_assert!(
            place.kind != Kind::Seal || place.newer.is_empty(),
            "the head is newer than all windows"
        );
        let is_unconverted = |key: &[u8]| {
            let may_be = !matches!(place.kind, Kind::Conversion(_)) && layout.list.moved.is_unconverted(key);
            Ok(may_be && space.head.get(key)?.is_some())
        };
        let mut rewrite = Rewrite {
            now: self.now,
            tombstone_end: self.now.after(self.config.linger_ms.max(1)),
            newer: &layout.windows[place.newer.clone()],
            older: &layout.windows[place.older.clone()],
            is_unconverted: &is_unconverted,
            is_seal: place.kind == Kind::Seal,
            list: &mut draft.list,
            parts: PartWriter::new(&mut unlisted, self.config.part_bytes),
        };

        let mut progress = Progress::default();
        let mut stopped_at = None;
        for row in rows {
            let (key, value) = row?;
            progress.read_bytes += (key.len() + value.len()) as u64;
            let written_bytes = rewrite.row(&key, value)?;
            if progress.add(written_bytes) {
                self.pause(progress.written_bytes)?;
            }
            // A range that has ended writes nothing, and must not hold up the other jobs either.
            if matches!(place.kind, Kind::Conversion(max) if progress.written_bytes.max(progress.read_bytes / 4) >= max)
            {
                stopped_at = Some(key);
                break;
            }
        }

        rewrite.parts.finish()?;
        drop(rewrite);
        space.room()?;

        // Rows from the head are on the disk twice until its merge has ended, so they must not take that merge's room.
        let is_large_copy = place.kind != Kind::Windows && progress.written_bytes > SMALL_JOB_BYTES;
        if is_large_copy && space.head.merges().may_stall(&space.name) {
            return Err(StoreError::NoRoom);
        }
        Ok((draft, unlisted.for_list(), stopped_at))
    }

    /// Lets callers have the processor, and gives up if the store closes or the disk has become full.
    fn pause(&self, written_bytes: u64) -> Result<(), StoreError> {
        self.space.check_open()?;
        if written_bytes > SMALL_JOB_BYTES && self.space.head.merges().job_room().0 == 0 {
            return Err(StoreError::NoRoom);
        }
        if !(self.is_urgent)() {
            self.space.head.merges().rest();
        }
        Ok(())
    }
}

impl Place {
    /// The place of these parts of some windows. Newer windows are asked only if one of them has replaced a row.
    fn among<'a>(layout: &Layout, windows: Range<usize>, parts: impl IntoIterator<Item = &'a Entry>) -> Self {
        let is_marked = parts.into_iter().any(|part| part.superseded_bytes > 0 || part.erased_at.is_some());
        let newer_end = if is_marked { layout.windows.len() } else { windows.end };
        Self { older: 0..windows.start, newer: windows.end..newer_end, kind: Kind::Windows }
    }
}

/// How far a job has come.
#[derive(Default)]
struct Progress {
    read_bytes: u64,
    written_bytes: u64,
    unpaused_rows: usize,
    unpaused_bytes: usize,
}

impl Progress {
    /// Counts a row, and returns whether a pause is due.
    fn add(&mut self, written_bytes: usize) -> bool {
        self.written_bytes += written_bytes as u64;
        self.unpaused_rows += 1;
        self.unpaused_bytes += written_bytes;
        let is_due = self.unpaused_rows >= PAUSE_ROWS || self.unpaused_bytes >= PAUSE_BYTES;
        if is_due {
            self.unpaused_rows = 0;
            self.unpaused_bytes = 0;
        }
        is_due
    }
}
