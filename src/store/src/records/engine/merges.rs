//! Disk space for the engine's merges.
//!
//! An engine merges its tables at any time, and rewrites what it reads before the old tables are deleted. Without space
//! for that it fails, and retries the same merge at each start. The store therefore reports how much the next merge may
//! write ([`SpaceNeeded`]), and code that refuses new claims keeps that much free.
//!
//! Contract: no merge reduces the free disk space below `least_bytes`, whatever else fills the disk. A merge that finds
//! less waits for space, and meanwhile rechecks the current row, which may end by then. If several merges run, only the
//! oldest may use the space of the next one; the others wait for it, so one of them always finishes.

use crate::disk::SpaceNeeded;
use crate::records::error::StoreError;
use parking_lot::{Condvar, Mutex};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// How much a merge writes between two checks of the free space.
const SPACE_CHECK_BYTES: u64 = 1 << 20;

/// The interval between checks of a full disk.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The length of a pause within a job of the windows.
const JOB_PAUSE_MAX: Duration = Duration::from_millis(1);

/// The node counts as short of space at about this many times `least_bytes`.
const SHORT_FACTOR: u64 = 16;

thread_local! {
    /// Whether the merges of this thread have had their room checked in advance.
    static HAS_ROOM: Cell<bool> = const { Cell::new(false) };
}

/// Runs merges on this thread that never wait for space. The caller has checked that there is room for them.
pub(super) fn without_waiting<T>(merge: impl FnOnce() -> T) -> T {
    HAS_ROOM.set(true);
    let merged = merge();
    HAS_ROOM.set(false);
    merged
}

type FreeBytes = Box<dyn Fn() -> u64 + Send + Sync>;

/// The merges of one engine.
pub struct Merges {
    free_bytes: FreeBytes,
    least_bytes: u64,
    needed: SpaceNeeded,
    state: Mutex<State>,
    closed: Condvar,
}

#[derive(Default)]
struct State {
    /// The maximum size of the next merge.
    next_bytes: u64,
    /// The bytes written by merges whose old tables still exist.
    written_bytes: u64,
    /// The spaces of the running merges, by number.
    running: BTreeMap<u64, String>,
    /// The running merges that wait for space.
    waiting: BTreeSet<u64>,
    begun: u64,
    has_replaced: bool,
    /// Whether replaced tables were waiting to be deleted at the last [`Merges::expect`].
    were_left: bool,
    /// The spaces whose merges did not finish.
    failed: BTreeSet<String>,
    /// Whether the store's own thread takes a step. That lasts until the new tables have taken effect.
    is_stepping: bool,
    /// The error that has ended that thread.
    error: Option<StoreError>,
    is_closed: bool,
}

impl State {
    fn left_bytes(&self) -> u64 {
        self.next_bytes.saturating_sub(self.written_bytes)
    }
}

impl fmt::Debug for Merges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Merges").field("least_bytes", &self.least_bytes).finish_non_exhaustive()
    }
}

impl Default for Merges {
    /// Merges that never wait.
    fn default() -> Self {
        Self::new(Box::new(|| u64::MAX), 0, SpaceNeeded::default())
    }
}

impl Merges {
    /// Merges that leave `least_bytes` free and report their expected use in `needed`. With 0 they never wait.
    #[must_use]
    pub fn new(free_bytes: FreeBytes, least_bytes: u64, needed: SpaceNeeded) -> Self {
        Self { free_bytes, least_bytes, needed, state: Mutex::default(), closed: Condvar::new() }
    }

    /// Sets the maximum size of the next merge. The caller then tries to have replaced tables deleted.
    pub(in crate::records) fn expect(&self, next_bytes: u64) {
        let mut state = self.state.lock();
        state.next_bytes = next_bytes;

        // Tables that have outlasted one try may go unnoticed, or stay until the next merge. It needs all its room either way.
        let are_left = state.has_replaced && state.running.is_empty();
        if std::mem::replace(&mut state.were_left, are_left) && are_left {
            state.written_bytes = 0;
        }
        self.report(&state);
    }

    /// Reports the space still needed, without what running merges have already written.
    fn report(&self, state: &State) {
        self.needed.set_merge(state.left_bytes());
    }

    /// Starts a merge. Never waits, because the engine holds its locks here.
    pub(super) fn begin(self: &Arc<Self>, space: &str) -> Merge {
        let mut state = self.state.lock();
        state.begun += 1;
        let number = state.begun;
        if state.running.is_empty() {
            // The tables replaced by the last merges may exist for long, if a view needs them.
            state.written_bytes = 0;
        }
        state.running.insert(number, space.to_owned());
        let (merges, space) = (Arc::clone(self), space.to_owned());
        Merge { merges, space, number, is_finished: false, is_short: false, unnoted_bytes: 0 }
    }

    /// Allows a step beyond those that fjall takes by itself, once the tables that earlier merges replaced are gone. They go
    /// only while no merge runs, so steps without a pause would fill the disk. An urgent step needs only room for itself.
    pub(super) fn begin_step(&self, is_urgent: bool) -> Option<Step<'_>> {
        let free_bytes = if is_urgent { self.free_bytes() } else { 0 };
        let mut state = self.state.lock();
        let has_room = is_urgent && free_bytes >= self.least_bytes.saturating_add(state.next_bytes);
        state.is_stepping =
            !state.is_closed && (has_room || (!state.has_replaced && state.running.is_empty()));
        state.is_stepping.then(|| Step(self))
    }

    /// Notes the error of a step. One that the closing has interrupted is none.
    pub(super) fn fail(&self, error: StoreError) {
        if !self.is_closed() {
            tracing::error!(%error, "a merge of the record store has failed");

            // All spaces get it. As damage, it would make sound replicas give up their records.
            let error = if error.is_damage() { StoreError::io("merge tables", error) } else { error };
            self.state.lock().error = Some(error);
        }
    }

    /// Returns the error of a step, if one has failed.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        self.state.lock().error.clone().map_or(Ok(()), Err)
    }

    /// The spaces whose merges did not finish: some of their data may be unreadable.
    pub(in crate::records) fn failed(&self) -> Vec<String> {
        self.state.lock().failed.iter().cloned().collect()
    }

    /// Whether merges have finished since the last time this returned true, and none is running: the tables that they
    /// replaced can then be deleted.
    pub(super) fn take_replaced(&self) -> bool {
        let mut state = self.state.lock();
        let can_go = state.has_replaced && state.running.is_empty() && !state.is_stepping;
        if can_go {
            (state.has_replaced, state.written_bytes) = (false, 0);
            self.report(&state);
        }
        can_go
    }

    /// Notes that the tables of the last [`Merges::take_replaced`] are still there.
    pub(super) fn keep_replaced(&self) {
        self.state.lock().has_replaced = true;
    }

    /// Ends the merges that wait for space.
    pub(super) fn close(&self) {
        self.state.lock().is_closed = true;
        self.closed.notify_all();
    }

    pub(super) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// Whether a merge is waiting for space.
    pub(in crate::records) fn is_short(&self) -> bool {
        !self.state.lock().waiting.is_empty()
    }

    /// Waits briefly, for code that waits for merges.
    pub(super) fn pause(&self) {
        self.closed.wait_for(&mut self.state.lock(), SPACE_CHECK_INTERVAL);
    }

    /// Pauses a job of the windows.
    pub(super) fn rest(&self) {
        self.closed.wait_for(&mut self.state.lock(), JOB_PAUSE_MAX);
    }

    /// What a job of the windows may write, and what it may write without making the node short of space.
    pub(super) fn job_room(&self) -> (u64, u64) {
        let free_bytes = self.free_bytes();
        let short_bytes = self.least_bytes.saturating_mul(SHORT_FACTOR).saturating_add(self.needed.bytes());
        (free_bytes.saturating_sub(self.least_bytes), free_bytes.saturating_sub(short_bytes))
    }

    /// Whether a merge of this space is running.
    pub(super) fn is_merging(&self, space: &str) -> bool {
        self.state.lock().running.values().any(|name| name == space)
    }

    /// Whether a merge of this space is running, and the disk may lack room for the rest of it.
    pub(super) fn may_stall(&self, space: &str) -> bool {
        // What is written between these two looks counts twice.
        let left_bytes = self.state.lock().left_bytes();
        self.is_merging(space) && self.free_bytes() < self.least_bytes.saturating_add(left_bytes)
    }

    pub(super) fn free_bytes(&self) -> u64 {
        if self.least_bytes == 0 { u64::MAX } else { (self.free_bytes)() }
    }

    /// Whether merge `number` may write this much; waits a while before it returns false.
    fn has_room(&self, number: u64, bytes: u64) -> io::Result<bool> {
        let free_bytes = self.free_bytes();
        let mut state = self.state.lock();
        let is_oldest = state.running.keys().next() == Some(&number);
        let for_others = if is_oldest { 0 } else { state.next_bytes };
        if free_bytes >= self.least_bytes.saturating_add(for_others) || HAS_ROOM.get() {
            state.waiting.remove(&number);
            state.written_bytes += bytes;
            self.report(&state);
            return Ok(true);
        }
        if state.is_closed {
            return Err(io::Error::other("the record store was closed"));
        }
        if state.waiting.insert(number) {
            tracing::warn!(free_bytes, "a merge of the record store is waiting for disk space");
        }
        self.closed.wait_for(&mut state, SPACE_CHECK_INTERVAL);
        Ok(false)
    }
}

/// A running step of the store's own thread.
pub(super) struct Step<'a>(&'a Merges);

impl Drop for Step<'_> {
    fn drop(&mut self) {
        self.0.state.lock().is_stepping = false;
    }
}

/// A running merge.
pub(super) struct Merge {
    merges: Arc<Merges>,
    space: String,
    number: u64,
    is_finished: bool,
    /// Whether there was no space at the last check.
    is_short: bool,
    unnoted_bytes: u64,
}

impl Merge {
    /// Accounts for the bytes written for the next row. `judge` returns them, together with a value that is passed
    /// through. While there is no space, `judge` is called repeatedly with `false`, because the row may end meanwhile.
    /// A merge that writes almost nothing never waits: it frees space. Must be called without any of the engine's
    /// locks.
    ///
    /// # Errors
    /// If the store is closed meanwhile: the merge must be abandoned.
    pub(super) fn write<T>(&mut self, mut judge: impl FnMut(bool) -> (T, usize)) -> io::Result<T> {
        let mut has_room = !self.is_short;
        loop {
            let (judged, bytes) = judge(has_room);
            let unnoted_bytes = self.unnoted_bytes + bytes as u64;
            if unnoted_bytes < SPACE_CHECK_BYTES {
                self.unnoted_bytes = unnoted_bytes;
                return Ok(judged);
            }
            has_room = self.merges.has_room(self.number, unnoted_bytes)?;
            self.is_short = !has_room;
            if has_room {
                self.unnoted_bytes = 0;
                return Ok(judged);
            }
        }
    }

    /// Must be called after all rows have passed.
    pub(super) fn finish(mut self) {
        self.is_finished = true;
    }
}

impl Drop for Merge {
    fn drop(&mut self) {
        let mut state = self.merges.state.lock();
        state.running.remove(&self.number);
        state.waiting.remove(&self.number);
        state.has_replaced = true;
        // Its old tables may go unnoticed while another merge runs, and the next one then needs all its room.
        if !state.running.is_empty() {
            state.written_bytes = 0;
            self.merges.report(&state);
        }
        if !self.is_finished {
            state.failed.insert(std::mem::take(&mut self.space));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
    use std::time::Instant;

    const MIB: u64 = 1 << 20;

    /// A disk with this much free space, and the number of checks of it.
    struct Free {
        bytes: AtomicU64,
        looks: AtomicU64,
    }

    impl Free {
        fn new(bytes: u64) -> Arc<Self> {
            Arc::new(Self { bytes: AtomicU64::new(bytes), looks: AtomicU64::new(0) })
        }

        /// Waits for this many more checks.
        fn looked_at(&self, times: u64) {
            let (began, enough) = (Instant::now(), self.looks.load(Ordering::Relaxed) + times);
            while self.looks.load(Ordering::Relaxed) < enough {
                assert!(began.elapsed() < Duration::from_secs(20), "nobody looks at the disk");
                std::thread::yield_now();
            }
        }
    }

    /// Merges that leave 4 MiB free.
    fn on_disk(free: &Arc<Free>) -> (Arc<Merges>, SpaceNeeded) {
        let (free, needed) = (Arc::clone(free), SpaceNeeded::default());
        let look = move || {
            free.looks.fetch_add(1, Ordering::Relaxed);
            free.bytes.load(Ordering::Relaxed)
        };
        (Arc::new(Merges::new(Box::new(look), 4 * MIB, needed.clone())), needed)
    }

    #[test]
    fn what_a_merge_has_written_is_needed_no_more_until_its_old_tables_are_gone() {
        let (merges, needed) = on_disk(&Free::new(1000 * MIB));
        merges.expect(100 * MIB);
        assert_eq!(needed.bytes(), 100 * MIB);
        let mut merge = merges.begin("s");
        (0..30).for_each(|_| merge.write(|_| ((), 1 << 20)).expect("there is room"));
        assert_eq!(needed.bytes(), 70 * MIB);
        assert!(!merges.take_replaced(), "it runs");
        merge.finish();
        assert_eq!(needed.bytes(), 70 * MIB, "old and new tables are there");
        assert!(merges.take_replaced() && !merges.take_replaced());
        assert_eq!(needed.bytes(), 100 * MIB);
        for _ in 0..2 {
            let mut merge = merges.begin("s");
            (0..60).for_each(|_| merge.write(|_| ((), 1 << 20)).expect("there is room"));
            merge.finish();
            assert_eq!(needed.bytes(), 40 * MIB, "although what the one before has replaced is there");
        }
    }

    #[test]
    fn what_a_merge_has_written_is_needed_again_if_it_ends_beside_another() {
        let (merges, needed) = on_disk(&Free::new(1000 * MIB));
        merges.expect(100 * MIB);
        let (mut merge, _other) = (merges.begin("s"), merges.begin("t"));
        (0..30).for_each(|_| merge.write(|_| ((), 1 << 20)).expect("there is room"));
        merge.finish();
        assert_eq!(needed.bytes(), 100 * MIB);
    }

    #[test]
    fn what_a_merge_has_written_is_needed_again_if_its_old_tables_outlast_a_try() {
        let (merges, needed) = on_disk(&Free::new(1000 * MIB));
        let mut merge = merges.begin("s");
        (0..30).for_each(|_| merge.write(|_| ((), 1 << 20)).expect("there is room"));
        merge.finish();
        merges.expect(100 * MIB);
        assert_eq!(needed.bytes(), 70 * MIB);
        merges.expect(100 * MIB);
        assert_eq!(needed.bytes(), 100 * MIB);
    }

    #[test]
    fn a_step_waits_for_replaced_tables_to_go_unless_it_is_urgent_and_has_room() {
        let free = Free::new(14 * MIB);
        let (merges, _) = on_disk(&free);
        merges.expect(10 * MIB);
        let step = merges.begin_step(false).expect("nothing is replaced");
        merges.begin("s").finish();
        assert!(!merges.take_replaced(), "the new tables have not taken effect");
        drop(step);

        assert!(merges.begin_step(false).is_none());
        assert!(merges.begin_step(true).is_some());
        free.bytes.store(14 * MIB - 1, Ordering::Relaxed);
        assert!(merges.begin_step(true).is_none());
        assert!(merges.take_replaced());
        assert!(merges.begin_step(false).is_some());
    }

    #[test]
    fn the_damage_of_one_space_ends_the_engine_and_is_no_damage_of_the_others() {
        let merges = Merges::default();
        merges.fail(StoreError::damaged("drop sealed rows", "a wrong checksum"));

        let error = merges.check().expect_err("it has ended");
        assert!(!error.is_damage() && error.to_string().contains("a wrong checksum"), "{error}");
    }

    #[test]
    fn a_merge_that_comes_to_no_end_names_its_space() {
        let merges = Arc::new(Merges::default());
        merges.begin("whole").finish();
        drop(merges.begin("damaged"));
        assert_eq!(merges.failed(), ["damaged"]);
    }

    #[test]
    fn a_merge_waits_while_the_disk_has_no_room_and_then_goes_on() {
        let free = Free::new(4 * MIB);
        let (merges, _) = on_disk(&free);
        let mut merge = merges.begin("s");
        merge.write(|_| ((), 1 << 20)).expect("just enough");
        free.bytes.store(4 * MIB - 1, Ordering::Relaxed);
        let rows = AtomicU64::new(0);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                (0..8).for_each(|_| {
                    merge.write(|_| ((), 1 << 19)).expect("it is not closed");
                    rows.fetch_add(1, Ordering::Relaxed);
                });
            });
            free.looked_at(3);
            assert_eq!(rows.load(Ordering::Relaxed), 1, "what is written between two looks");
            free.bytes.store(4 * MIB, Ordering::Relaxed);
        });
        assert_eq!(rows.load(Ordering::Relaxed), 8);
    }

    /// Two merges that share the last space would both wait for ever.
    #[test]
    fn where_room_is_scarce_the_oldest_merge_goes_first() {
        let free = Free::new(50 * MIB);
        let (merges, _) = on_disk(&free);
        merges.expect(47 * MIB);
        let (mut first, mut second) = (merges.begin("s"), merges.begin("s"));
        std::thread::scope(|scope| {
            let waiting = scope.spawn(move || second.write(|_| ((), 1 << 20)));
            free.looked_at(3);
            assert!(!waiting.is_finished(), "the disk has room for one merge");
            first.write(|_| ((), 1 << 20)).expect("it has the room");
            drop(first);
            waiting.join().expect("no panic").expect("it is the oldest now");
        });
    }

    #[test]
    fn a_merge_that_waits_leaves_out_what_ends_meanwhile() {
        let free = Free::new(0);
        let (merges, _) = on_disk(&free);
        let (mut merge, has_ended) = (merges.begin("s"), AtomicBool::new(false));
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| {
                merge.write(|_| if has_ended.load(Ordering::Relaxed) { (true, 0) } else { (false, 1 << 20) })
            });
            free.looked_at(2);
            has_ended.store(true, Ordering::Relaxed);
            assert!(waiting.join().expect("no panic").expect("it goes on without room"));
        });
        assert!(merges.is_short());
        drop(merge);
        assert!(!merges.is_short());
    }

    #[test]
    fn a_merge_that_waits_ends_with_the_store() {
        let free = Free::new(0);
        let (merges, _) = on_disk(&free);
        let mut merge = merges.begin("s");
        std::thread::scope(|scope| {
            let waiting = scope.spawn(move || merge.write(|_| ((), 1 << 20)));
            free.looked_at(2);
            merges.close();
            assert!(waiting.join().expect("no panic").is_err());
        });
    }
}
