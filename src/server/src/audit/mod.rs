//! The audit log: privileged calls and refusals.
//!
//! Contract: a privileged call (one that needs more than the caller role) is written and synced here before it runs; if
//! that is not possible, it does not run, but ordinary calls continue. Refusals and changes are written as they happen,
//! with a limit per minute. Each line carries a hash of all lines before it, across all files; see [`chain`]. The node
//! never deletes a file. No line contains a payload, a checkpoint or a fingerprint.

mod audited_calls;
pub mod chain;
mod file;
mod import_batches;
mod init;
mod inspection;
mod line_format;
mod rate_limit;
mod regions;
#[cfg(test)]
mod tests;
mod witness;

pub(crate) use audited_calls::Care;
pub use file::DAMAGED;
pub(crate) use import_batches::ImportBatches;
pub(crate) use line_format::{Entry, Event};

use crate::config::{AuditSection, Config};
use crate::text::times;
use file::{AuditFile, Bounds};
use hapax_core::{ErrorCode, Refusal};
use hapax_host::env::{self, Clock, Env};
use hapax_raft::base::security::{Denials, Denied};
use hapax_store::disk::Disk;
use parking_lot::Mutex;
use rate_limit::{Decision, Floods};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use witness::Witness;

/// The maximum number of queued entries. Beyond it, privileged calls wait; other entries are counted and omitted.
const QUEUED_ENTRIES_MAX: usize = 8192;
/// The maximum number of entries in one write.
const BATCH_ENTRIES_MAX: usize = 1024;
/// How long a call may wait for its entry.
const ENTRY_WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a log that could not be written is retried.
const WRITE_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How often the number of omitted entries is logged.
const OMITTED_REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// A logged change of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// The node started serving.
    Started,
    /// Its certificates or grants have changed.
    Security,
}

/// An entry, and the call that waits for it.
struct Queued {
    entry: Entry,
    written: Option<oneshot::Sender<Result<(), Refusal>>>,
}

/// The audit log of a node.
pub(crate) struct Audit {
    node: String,
    clock: Arc<dyn Clock>,
    queue: mpsc::Sender<Queued>,
    floods: Mutex<Floods>,
    left_out: Arc<AtomicU64>,
    has_failed: Arc<AtomicBool>,
    /// The tenants whose calls are all logged.
    tenants: Vec<hapax_core::Tenant>,
}

impl Audit {
    /// Opens the configured log, and starts the task that writes it. `None` if the node has neither security nor an
    /// `audit` setting.
    ///
    /// # Errors
    /// Names the file that cannot be continued.
    pub(crate) fn open(config: &Config, env: &Env, disk: Arc<dyn Disk>) -> anyhow::Result<Option<Arc<Self>>> {
        if config.security.dir.is_none() && config.audit == AuditSection::default() {
            return Ok(None);
        }
        let dir = config.audit.dir.clone().unwrap_or_else(|| config.node.data_dir.join("audit"));
        let bounds = Bounds { free_bytes_min: 2 * config.storage.reserve_bytes, ..Bounds::default() };
        Self::with(dir, bounds, &config.node.name, config.audit_tenants(), env, disk).map(Some)
    }

    fn with(
        dir: PathBuf,
        bounds: Bounds,
        node: &str,
        tenants: Vec<hapax_core::Tenant>,
        env: &Env,
        disk: Arc<dyn Disk>,
    ) -> anyhow::Result<Arc<Self>> {
        let file = AuditFile::open(disk, dir, bounds)?;
        let (queue, queued) = mpsc::channel(QUEUED_ENTRIES_MAX);
        let set_aside = file.set_aside();
        let (has_failed, left_out) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        hapax_host::task::spawn(write(file, queued, (Arc::clone(&has_failed), Arc::clone(&left_out))));
        let audit = Arc::new(Self {
            node: node.to_owned(),
            clock: Arc::clone(&env.clock),
            queue,
            floods: Mutex::default(),
            left_out,
            has_failed,
            tenants,
        });
        if set_aside > 0 {
            let mut entry = Entry::new(Event::SetAside);
            entry.count = Some(set_aside);
            audit.note(entry);
        }
        hapax_host::task::spawn(count_left_out(Arc::downgrade(&audit)));
        Ok(audit)
    }

    /// Whether the last write failed: privileged calls are refused.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// Writes and syncs entries before the calls that they describe may run.
    ///
    /// # Errors
    /// `unavailable`, definite.
    pub(crate) async fn first(&self, entries: Vec<Entry>) -> Result<(), Refusal> {
        let unavailable =
            |why: &str| Refusal::definite(ErrorCode::Unavailable, format!("the audit log {why}"));
        let mut written = Vec::new();
        let all = async {
            for entry in entries {
                let (sender, receiver) = oneshot::channel();
                let queued = Queued { entry: self.stamped(entry), written: Some(sender) };
                self.queue.send(queued).await.map_err(|_| unavailable("is closed"))?;
                written.push(receiver);
            }
            for receiver in written {
                receiver.await.map_err(|_| unavailable("is closed"))??;
            }
            Ok(())
        };
        tokio::time::timeout(ENTRY_WRITE_TIMEOUT, all)
            .await
            .unwrap_or_else(|_| Err(unavailable("did not take the entry in time")))
    }

    /// Writes an entry that no call waits for.
    pub(crate) fn note(&self, entry: Entry) {
        let queued = Queued { entry: self.stamped(entry), written: None };
        if self.queue.try_send(queued).is_err() {
            self.left_out.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Logs a change of the node, with the digests of the current files.
    pub(crate) fn changed(&self, change: Change, digests: &[(&'static str, String)]) {
        let event = match change {
            Change::Started => Event::Started,
            Change::Security => Event::SecurityChanged,
        };
        let mut entry = Entry::new(event);
        entry.digests = digests.iter().map(|(name, digest)| ((*name).to_owned(), digest.clone())).collect();
        self.note(entry);
    }

    /// Logs that the node is stopping, and waits until all entries are on disk.
    pub(crate) async fn stopping(&self) {
        // A failure to write the log has already been reported.
        let _said = self.first(vec![Entry::new(Event::Stopping)]).await;
    }

    fn stamped(&self, mut entry: Entry) -> Entry {
        entry.at = times::utc(self.clock.wall_ms());
        entry.node.clone_from(&self.node);
        entry
    }
}

impl Denials for Audit {
    fn joined(&self, name: &str, change: &hapax_wire::map::Change) {
        self.note(Entry::joined(name, change));
    }

    fn denied(&self, denied: &Denied<'_>) {
        let source = match denied.from {
            Some(from) => from.ip().to_string(),
            None => denied.client.to_owned(),
        };
        let minute = self.clock.boot_ms() / 60_000;
        if self.floods.lock().take(&source, minute) == Decision::Write {
            self.note(Entry::denied(denied));
        } else {
            self.left_out.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Writes queued entries in batches, until the queue is closed.
async fn write(
    file: AuditFile,
    mut queued: mpsc::Receiver<Queued>,
    (has_failed, left_out): (Arc<AtomicBool>, Arc<AtomicU64>),
) {
    let mut file = Some(file);
    let (mut batch, mut witness) = (Vec::new(), Witness::default());
    loop {
        // While the log cannot be written, it is retried even without new entries, so that the alarm ends when its
        // cause does.
        let is_over = !has_failed.load(Ordering::Relaxed);
        let received = tokio::select! {
            received = queued.recv_many(&mut batch, BATCH_ENTRIES_MAX) => received,
            () = tokio::time::sleep(WRITE_RETRY_INTERVAL), if !is_over => usize::MAX,
            () = witness.due() => {
                witness.log_head();
                continue;
            }
        };
        if received == 0 {
            return;
        }
        let Some(mut own) = file.take() else { return };
        let batch: Vec<Queued> = std::mem::take(&mut batch);
        // The disk may be slow.
        let wrote = env::aside(move || {
            // Entries that no call waits for are written as long as there is any space.
            let room = own.check_room();
            let is_written = |queued: &&Queued| room.is_ok() || queued.written.is_none();
            let entries: Vec<Entry> = batch.iter().filter(is_written).map(|it| it.entry.clone()).collect();
            let wrote = if entries.is_empty() { Ok(()) } else { own.append(entries) };
            let notes = batch.iter().filter(|queued| queued.written.is_none()).count() as u64;
            let lost = if wrote.is_err() { notes } else { 0 };
            (own, wrote.and(room), lost, batch)
        });
        let Some((own, wrote, lost, batch)) = wrote.await else { return };
        left_out.fetch_add(lost, Ordering::Relaxed);
        if let Err(why) = &wrote
            && !has_failed.swap(true, Ordering::Relaxed)
        {
            tracing::error!(why, "the audit log cannot be written: calls that must be audited are refused");
        }
        has_failed.store(wrote.is_err(), Ordering::Relaxed);
        let refusal = wrote.err().map(|why| {
            Refusal::definite(ErrorCode::Unavailable, format!("the audit log cannot be written: {why}"))
        });
        witness.moved_to(own.head());
        if batch.iter().any(|queued| queued.entry.is_last()) {
            witness.log_head();
        }
        for written in batch.into_iter().filter_map(|queued| queued.written) {
            // The caller may have gone.
            let _gone = written.send(refusal.clone().map_or(Ok(()), Err));
        }
        file = Some(own);
    }
}

/// Logs the number of omitted entries each minute.
async fn count_left_out(audit: std::sync::Weak<Audit>) {
    loop {
        tokio::time::sleep(OMITTED_REPORT_INTERVAL).await;
        let Some(audit) = audit.upgrade() else { return };
        let count = audit.left_out.swap(0, Ordering::Relaxed);
        if count > 0 {
            let mut entry = Entry::new(Event::LeftOut);
            entry.count = Some(count);
            audit.note(entry);
        }
    }
}
