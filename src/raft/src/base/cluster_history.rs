//! What this node knows of its cluster's [history](hapax_core::cluster_history), and the file that keeps it.
//!
//! Contract: what it hears counts at once, and is saved soon after. What a kill loses, it hears again. The file has the memories in
//! force, so a start with another configuration finds what they were.

use super::atomic_file::{AtomicFileError, Kind};
use super::policies::ActivePolicies;
use hapax_core::cluster_history::{ClusterHistory, Memories, Remembered, SharedTenants};
use hapax_core::regions::Prefix;
use hapax_core::{Address, LogTime, WallTime};
use hapax_host::env::aside;
use hapax_store::disk::Disk;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::{Mutex, watch};

const FILE_NAME: &str = "past";
const KIND: Kind = Kind { magic: b"HAPAXPA\n", version: 1 };

/// Writes the file of a node that founds its cluster.
pub fn save_founded(disk: &dyn Disk, dir: &Path, shared: SharedTenants) -> io::Result<()> {
    KIND.save(disk, &dir.join(FILE_NAME), &ClusterHistory { shared, ..ClusterHistory::default() })
}

/// The history, under the policies that it has last seen.
#[derive(Clone, Debug)]
pub struct KnownHistory {
    /// What the cluster has been through.
    pub cluster_history: ClusterHistory,
    policies: Arc<ActivePolicies>,
}

impl KnownHistory {
    /// From when on a shorter memory than that of the `active` policies may have ended the record of a request.
    pub(crate) fn forgotten_at(
        &self,
        address: &Address,
        first_sent: LogTime,
        active: &Arc<ActivePolicies>,
    ) -> Option<LogTime> {
        let earlier = self.cluster_history.remembered.earlier.forgotten_at(address, first_sent);
        if Arc::ptr_eq(&self.policies, active) {
            return earlier;
        }

        // The policies have changed just now.
        let last = self.policies.index.find(address.tenant(), address.operation());
        let forgotten_at = first_sent.after(last.retention_success_ms).after(last.memory_ms);
        Some(earlier.map_or(forgotten_at, |earlier| earlier.min(forgotten_at)))
    }

    /// The memories in force.
    pub fn present(&self) -> &Memories {
        &self.policies.memories
    }

    /// Adds what another node of the cluster knows.
    pub(crate) fn merge(&mut self, theirs: &ClusterHistory, now: WallTime) {
        self.cluster_history.remembered.merge(
            &theirs.remembered,
            &Prefix::ALL,
            (now, None),
            &self.policies.memories,
        );
        self.cluster_history.shared.merge(&theirs.shared);
    }

    /// Adds what another region remembers under a prefix. It has granted nothing after `end`, if that is known.
    pub fn hear_region(
        &mut self,
        theirs: &Remembered,
        prefix: &Prefix,
        now: WallTime,
        end: Option<WallTime>,
    ) {
        self.cluster_history.remembered.merge(theirs, prefix, (now, end), &self.policies.memories);
    }

    /// Notes the policies that are in force from `now` on.
    pub(crate) fn follow(&mut self, policies: Arc<ActivePolicies>, now: WallTime) {
        if !Arc::ptr_eq(&self.policies, &policies) {
            self.cluster_history.remembered.replace(&policies.memories, now);
            self.policies = policies;
        }
    }
}

/// The history of a running node.
pub struct ClusterHistoryFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    known: watch::Sender<Arc<KnownHistory>>,
    /// What the file has; held while it is written.
    saved: Arc<Mutex<ClusterHistory>>,
}

impl ClusterHistoryFile {
    /// Reads the file, and notes the policies with which the node starts.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        policies: Arc<ActivePolicies>,
        now: WallTime,
    ) -> Result<Self, AtomicFileError> {
        let path = dir.join(FILE_NAME);
        let mut saved: ClusterHistory = KIND.load(disk.as_ref(), &path)?.unwrap_or_default();
        let mut cluster_history = saved.clone();
        cluster_history.remembered.replace(&policies.memories, now);

        // Before the first grant. A node starts on a full disk too, and then tries again.
        if cluster_history != saved && KIND.save(disk.as_ref(), &path, &cluster_history).is_ok() {
            saved = cluster_history.clone();
        }
        let known = watch::Sender::new(Arc::new(KnownHistory { cluster_history, policies }));
        Ok(Self { disk, path, known, saved: Arc::new(Mutex::new(saved)) })
    }

    /// What is known now.
    pub fn now(&self) -> Arc<KnownHistory> {
        Arc::clone(&self.known.borrow())
    }

    /// What is known now, and each change of it.
    pub fn subscribe(&self) -> watch::Receiver<Arc<KnownHistory>> {
        self.known.subscribe()
    }

    /// Adds to what is known; returns whether that was news.
    pub fn change(&self, change: impl FnOnce(&mut KnownHistory)) -> bool {
        self.known.send_if_modified(|known| {
            let mut changed = KnownHistory::clone(known);
            change(&mut changed);
            let is_news = changed.cluster_history != known.cluster_history;
            *known = Arc::new(changed);
            is_news
        })
    }

    /// Returns once what is known now is on disk.
    pub async fn save(&self) -> io::Result<()> {
        let mut saved = Arc::clone(&self.saved).lock_owned().await;
        let known = self.now();
        if *saved == known.cluster_history {
            return Ok(());
        }

        // The write keeps the lock if the caller gives up, or it could replace a newer file.
        let (disk, path) = (Arc::clone(&self.disk), self.path.clone());
        let written = aside(move || {
            KIND.save(disk.as_ref(), &path, &known.cluster_history)?;
            saved.clone_from(&known.cluster_history);
            Ok(())
        });
        written.await.unwrap_or_else(|| Err(io::Error::other("writing the file `past` failed")))
    }
}
