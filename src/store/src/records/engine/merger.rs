//! The thread that keeps fjall's merges going.
//!
//! fjall takes one step of merging for each ingestion and two for each flush, and never asks again. A large space needs more
//! steps than that, and its writes stop once too many tables wait.
//!
//! Contract: every open space gets steps, in turn with the others, until none is due. `Merges` says when a step may begin.
//! After an error the thread ends, and [`Merges::check`] reports it.

use super::guard::guarded;
use super::merges::Merges;
use crate::records::error::StoreError;
use fjall::{AbstractTree, Database, Keyspace};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::JoinHandle;

/// With this many unmerged tables a space is urgent: fjall begins to slow its writes down.
const URGENT_TABLES_MIN: usize = 20;

type Spaces = Arc<Mutex<BTreeMap<String, Arc<Merged>>>>;

/// The thread, and the spaces that it serves. Dropping it closes `Merges`, and waits for the running step.
pub(super) struct Merger {
    spaces: Spaces,
    merges: Arc<Merges>,
    thread: Option<JoinHandle<()>>,
}

/// A space that gets steps.
pub(super) struct Merged {
    keyspace: Keyspace,
    /// The version of its tables for which no step was due. Locked during a step.
    settled: Mutex<Option<u64>>,
}

impl Merger {
    /// One without a thread, for a store that is only inspected.
    pub(super) fn idle(merges: Arc<Merges>) -> Self {
        Self { spaces: Spaces::default(), merges, thread: None }
    }

    pub(super) fn start(database: Database, merges: Arc<Merges>) -> Result<Self, StoreError> {
        let mut merger = Self::idle(Arc::clone(&merges));
        let spaces = Arc::clone(&merger.spaces);
        let serve = move || {
            if let Err(error) = run(&database, &spaces, &merges) {
                merges.fail(error);
            }
        };

        let thread = std::thread::Builder::new().name("hapax-merger".to_owned()).spawn(serve);
        merger.thread = Some(thread.map_err(|error| StoreError::io("start the thread for merges", error))?);
        Ok(merger)
    }

    /// Serves a space from now on.
    pub(super) fn add(&self, name: &str, keyspace: &Keyspace) -> Arc<Merged> {
        let new = || Arc::new(Merged { keyspace: keyspace.clone(), settled: Mutex::default() });
        Arc::clone(self.spaces.lock().entry(name.to_owned()).or_insert_with(new))
    }

    /// Lets a dropped space go: its files stay for as long as anything holds it.
    pub(super) fn remove(&self, name: &str) {
        let _dropped_outside_the_lock = self.spaces.lock().remove(name);
    }
}

impl Drop for Merger {
    fn drop(&mut self) {
        self.merges.close();
        if let Some(thread) = self.thread.take() {
            let _panics_are_guarded = thread.join();
        }
    }
}

impl Merged {
    /// Keeps steps away. One would wait for the end of a rewrite of the whole space, and the other spaces with it.
    pub(super) fn hold(&self) -> MutexGuard<'_, Option<u64>> {
        self.settled.lock()
    }

    /// Takes one step if it may be due, and returns whether the tables have changed.
    fn step(&self, database: &Database, merges: &Merges) -> Result<bool, StoreError> {
        let tree = &self.keyspace.tree;
        let Some(mut settled) = self.settled.try_lock() else { return Ok(false) };
        let version = tree.current_version().id();
        if *settled == Some(version) {
            return Ok(false);
        }

        let Some(_step) = merges.begin_step(tree.l0_run_count() >= URGENT_TABLES_MIN) else {
            return Ok(false);
        };
        let strategy = Arc::clone(&self.keyspace.config.compaction_strategy);
        let unseen_before = database.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
        tree.compact(strategy, unseen_before).map_err(|error| StoreError::io("merge tables", error))?;

        // If another merge holds the tables that are due, its end changes the version.
        *settled = Some(version);
        Ok(tree.current_version().id() != version)
    }
}

fn run(database: &Database, spaces: &Spaces, merges: &Merges) -> Result<(), StoreError> {
    while !merges.is_closed() {
        let names: Vec<String> = spaces.lock().keys().cloned().collect();
        let mut has_changed = false;
        for name in names {
            let Some(space) = spaces.lock().get(&name).cloned() else { continue };
            has_changed |= guarded("merge tables", || space.step(database, merges))?;
        }

        if !has_changed {
            merges.pause();
        }
    }
    Ok(())
}
