//! The thread that does the jobs of all spaces with windows, one job of each in turn.

use super::space::WindowedSpace;
use crate::records::engine::guard::guarded;
use crate::records::engine::merges::Merges;
use crate::records::error::StoreError;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

type Spaces = Arc<Mutex<BTreeMap<String, Arc<WindowedSpace>>>>;

/// The open spaces, and the thread. Dropping it closes `Merges`, which ends the running job.
pub(in crate::records::engine) struct Rewriter {
    spaces: Spaces,
    merges: Arc<Merges>,
    thread: Option<JoinHandle<()>>,
}

impl Rewriter {
    /// One without a thread.
    pub(in crate::records::engine) fn idle(merges: Arc<Merges>) -> Self {
        Self { spaces: Spaces::default(), merges, thread: None }
    }

    pub(in crate::records::engine) fn start(merges: Arc<Merges>) -> Result<Self, StoreError> {
        let mut rewriter = Self::idle(Arc::clone(&merges));
        let spaces = Arc::clone(&rewriter.spaces);
        let serve = move || {
            if let Err(error) = guarded("rewrite windows", || run(&spaces, &merges)) {
                merges.fail(error);
            }
        };

        let thread = std::thread::Builder::new().name("hapax-windows".to_owned()).spawn(serve);
        rewriter.thread =
            Some(thread.map_err(|error| StoreError::io("start the thread for windows", error))?);
        Ok(rewriter)
    }

    pub(in crate::records::engine) fn get(&self, name: &str) -> Option<Arc<WindowedSpace>> {
        self.spaces.lock().get(name).cloned()
    }

    pub(in crate::records::engine) fn add(&self, space: &Arc<WindowedSpace>) {
        self.spaces.lock().insert(space.name.clone(), Arc::clone(space));
    }

    /// Ends the jobs of a space that is being dropped.
    pub(in crate::records::engine) fn remove(&self, name: &str) {
        let removed = self.spaces.lock().remove(name);
        removed.iter().for_each(|space| space.is_dropped.store(true, Ordering::Relaxed));
    }

    /// The size of all windows on disk.
    pub(in crate::records::engine) fn size_bytes(&self) -> u64 {
        let layouts: Vec<_> = self.spaces.lock().values().map(|space| space.layout()).collect();
        layouts.iter().flat_map(|layout| layout.list.entries()).map(|entry| entry.file_bytes).sum()
    }
}

impl Drop for Rewriter {
    fn drop(&mut self) {
        self.merges.close();
        if let Some(thread) = self.thread.take() {
            let _panics_are_guarded = thread.join();
        }
    }
}

fn run(spaces: &Spaces, merges: &Merges) -> Result<(), StoreError> {
    let is_urgent = || spaces.lock().values().any(|space| space.is_behind());
    while !merges.is_closed() {
        merges.check()?;
        let names: Vec<String> = spaces.lock().keys().cloned().collect();
        let mut has_worked = false;
        for name in names {
            let Some(space) = spaces.lock().get(&name).cloned() else { continue };
            has_worked |= space.run_next_job(&is_urgent);
        }

        if !has_worked {
            merges.pause();
        }
    }
    Ok(())
}
