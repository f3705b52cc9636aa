//! The files of the audit log.

use super::WRITE_RETRY_INTERVAL;
use super::chain::{self, Checker, Head};
use super::line_format::Entry;
use anyhow::Context as _;
use hapax_store::disk::{Disk, DiskFile, OpenMode, read_file, replace_file, write_all_at};
use std::io::IoSlice;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::time::Instant;

/// The suffix of a file name, after the number of its first line.
const SUFFIX: &str = ".jsonl";
/// The additional suffix of a file with data that did not belong to the log.
pub const DAMAGED: &str = ".damaged";
/// The maximum size of a file: the limit plus one write.
const FILE_BYTES_MAX: usize = 256 << 20;

/// The limits of the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// The size at which a new file is started.
    pub(super) file_bytes: u64,
    /// With less free disk space, only entries that no call waits for are written.
    pub(super) free_bytes_min: u64,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { file_bytes: 64 << 20, free_bytes_min: 0 }
    }
}

/// The log, open for appending.
pub(super) struct AuditFile {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    bounds: Bounds,
    /// The newest file.
    path: Option<PathBuf>,
    /// The end of the last synced line.
    length: u64,
    head: Head,
    /// Whether the end of the file may not be on disk, because a write or a sync failed, possibly in the previous
    /// process.
    needs_repair: bool,
    rewritten_at: Option<Instant>,
    set_aside: u64,
}

impl AuditFile {
    /// Opens the last file. A line that a crash left incomplete is truncated: it was never acknowledged. A power
    /// failure may also leave zeros, and lines may have been tampered with: whatever does not continue the chain is
    /// moved to a separate file next to this one.
    pub(super) fn open(disk: Arc<dyn Disk>, dir: PathBuf, bounds: Bounds) -> anyhow::Result<Self> {
        let within = || format!("audit.dir: {}", dir.display());
        disk.create_dir(&dir).with_context(within)?;
        if let Some(parent) = dir.parent() {
            disk.sync_dir(parent).with_context(within)?;
        }
        let names = disk.list(&dir).with_context(within)?;
        let mut log = Self {
            disk,
            dir: dir.clone(),
            bounds,
            path: None,
            length: 0,
            head: Head::default(),
            needs_repair: false,
            rewritten_at: None,
            set_aside: 0,
        };
        // The newest file that has a line; a crash may have left one without.
        for name in names.iter().rev().filter(|name| name.ends_with(SUFFIX)) {
            let path = dir.join(name);
            let bytes = read_file(&*log.disk, &path, FILE_BYTES_MAX).with_context(within)?;
            let (head, whole) = whole_lines(&bytes);
            let rest = &bytes[whole..];
            if rest.contains(&b'\n') {
                let aside = dir.join(format!("{name}.{whole}{DAMAGED}"));
                replace_file(&*log.disk, &aside, rest).with_context(within)?;
                let (file, bytes) = (aside.display(), rest.len());
                tracing::error!(%file, bytes, "the audit log had data at its end that does not belong to it");
                log.set_aside += rest.len() as u64;
            }
            let Some(head) = head else {
                log.disk.remove(&path).with_context(within)?;
                continue;
            };
            (log.path, log.length, log.head) = (Some(path), whole as u64, head);
            break;
        }
        // The previous process may have ended after a failed sync.
        log.rewrite().with_context(within)?;
        Ok(log)
    }

    /// The last line.
    pub(super) fn head(&self) -> (u64, &str) {
        (self.head.seq, &self.head.chain)
    }

    /// How many bytes were moved to a separate file when the log was opened.
    pub(super) fn set_aside(&self) -> u64 {
        self.set_aside
    }

    /// Checks that there is free space beyond what the node needs for itself.
    pub(super) fn check_room(&mut self) -> Result<(), String> {
        self.repair()?;
        let named = |error| format!("{}: {error}", self.dir.display());
        let free_bytes = self.disk.free_bytes(&self.dir).map_err(named)?;
        if free_bytes < self.bounds.free_bytes_min {
            return Err(format!(
                "less than {} bytes are free (twice storage.reserve_bytes)",
                self.bounds.free_bytes_min
            ));
        }
        Ok(())
    }

    /// Appends and syncs lines, all or none.
    pub(super) fn append(&mut self, entries: Vec<Entry>) -> Result<(), String> {
        self.repair()?;
        let (mut text, mut head) = (String::new(), self.head.clone());
        for mut entry in entries {
            head.seq += 1;
            entry.seq = head.seq;
            let line = serde_json::to_string(&entry).map_err(|error| error.to_string())?;
            // People also read these files with `cat` and `grep`.
            let mut line = crate::text::printable::text(&line).into_owned();
            head.chain = chain::add(&head.chain, &mut line);
            text.push_str(&line);
            text.push('\n');
        }
        let file = self.file().map_err(|error| format!("{}: {error}", self.dir.display()))?;
        if let Err(error) = write_all_at(&*file, &mut [IoSlice::new(text.as_bytes())], self.length) {
            self.needs_repair = file.set_len(self.length).is_err();
            return Err(error.to_string());
        }
        if let Err(error) = file.sync_data() {
            self.needs_repair = true;
            return Err(error.to_string());
        }
        self.length += text.len() as u64;
        self.head = head;
        Ok(())
    }

    /// Rewrites the file after a failed sync, at most once per [`WRITE_RETRY_INTERVAL`], so as not to add load to a
    /// failing disk.
    fn repair(&mut self) -> Result<(), String> {
        if !self.needs_repair {
            return Ok(());
        }
        if self.rewritten_at.is_some_and(|at| at.elapsed() < WRITE_RETRY_INTERVAL) {
            return Err("a sync failed; retrying in a few seconds".to_owned());
        }
        self.rewritten_at = Some(Instant::now());
        self.rewrite().map_err(|error| error.to_string())?;
        self.needs_repair = false;
        Ok(())
    }

    /// Durably ends the file at the last accepted line. After a failed sync its pages are readable but considered
    /// clean, so another sync alone would not write them.
    fn rewrite(&self) -> std::io::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        match self.disk.open(path, OpenMode::ReadWrite) {
            Ok(file) => {
                // A file that was truncated externally is left as it is.
                if file.len()? >= self.length {
                    file.set_len(self.length)?;
                    let bytes = read_file(&*self.disk, path, FILE_BYTES_MAX)?;
                    write_all_at(&*file, &mut [IoSlice::new(&bytes)], 0)?;
                    file.sync_data()?;
                }
            }
            // Removed externally: the next lines go to a new file.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        self.disk.sync_dir(&self.dir)
    }

    /// The file to write to: the newest one, or a new one if that is full, or was moved or changed externally. It is
    /// opened by name each time, so that no line goes to a file that is no longer part of the log.
    fn file(&mut self) -> std::io::Result<Arc<dyn DiskFile>> {
        if let Some(path) = &self.path
            && self.length < self.bounds.file_bytes
        {
            if let Ok(file) = self.disk.open(path, OpenMode::ReadWrite)
                && file.len().is_ok_and(|length| length == self.length)
            {
                return Ok(file);
            }
            let file = path.display();
            tracing::error!(%file, "the newest file of the audit log was moved or changed by another program: starting a new one");
            self.path = None;
        }
        let path = self.dir.join(format!("{:016}{SUFFIX}", self.head.seq + 1));
        let file = self.disk.open(&path, OpenMode::CreateNew)?;
        (self.path, self.length) = (Some(path), 0);
        self.disk.sync_dir(&self.dir).inspect_err(|_| self.needs_repair = true)?;
        Ok(file)
    }
}

/// The last line that continues the chain of those before it, and its end.
fn whole_lines(bytes: &[u8]) -> (Option<Head>, usize) {
    let (mut checker, mut whole) = (Checker::default(), 0);
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        let text = line.strip_suffix(b"\n").and_then(|line| std::str::from_utf8(line).ok());
        if text.is_none_or(|text| checker.take(text).is_err()) {
            break;
        }
        whole += line.len();
    }
    ((whole > 0).then(|| checker.head()), whole)
}
