//! Replicas stopped because their digest differs. They stay stopped across restarts.
//!
//! The file `halted` in the data directory lists them. It is durable before the replica stops, so that the replica
//! never serves its records again. When the process starts again, they are replaced by the records of a replica from
//! the majority that outvoted it. If there was no majority, it is unknown which replica was right, and this one waits
//! until a majority of other replicas agrees at the index in question.

use crate::base::atomic_file::{AtomicFileError, Kind};
use bincode::{Decode, Encode};
use hapax_host::env::blocking;
use hapax_store::disk::{Disk, is_unreadable};
use parking_lot::Mutex;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const FILE_NAME: &str = "halted";
const KIND: Kind = Kind { magic: b"HAPAXHA\n", version: 1 };

/// A replica that was stopped.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Halted {
    /// Its shard.
    pub shard: u32,
    /// The log index at which it differed.
    pub index: u64,
    /// The replicas that agreed on another digest, if they were a majority; otherwise empty.
    pub majority: Vec<u64>,
}

/// The stopped replicas of this node.
pub struct Halts {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    halted: Mutex<Vec<Halted>>,
    writing: Mutex<()>,
}

impl Halts {
    /// Loads the file `halted` in `dir`.
    ///
    /// # Errors
    /// When the disk cannot read the file at the moment: without it, a stopped replica would serve.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> io::Result<Self> {
        let path = dir.join(FILE_NAME);
        let found = match KIND.load::<Vec<Halted>>(disk.as_ref(), &path) {
            Ok(found) => found.unwrap_or_default(),
            Err(AtomicFileError::Io(error)) if is_temporary(&error) => return Err(error),
            Err(error) => {
                // A replica that differs will be detected again.
                tracing::error!(file = %path.display(), %error, "cannot read which replicas were stopped");
                Vec::new()
            }
        };
        Ok(Self { disk, path, halted: Mutex::new(found), writing: Mutex::default() })
    }

    /// How a shard's replica was stopped, if it was.
    #[must_use]
    pub fn get(&self, shard: u32) -> Option<Halted> {
        self.halted.lock().iter().find(|halted| halted.shard == shard).cloned()
    }

    /// The shards whose replica is stopped.
    #[must_use]
    pub fn shards(&self) -> Vec<u32> {
        self.halted.lock().iter().map(|halted| halted.shard).collect()
    }

    /// Saves that a replica is stopped. Durable on return, unless the disk fails.
    pub fn halt(&self, halted: Halted) {
        self.change(halted.shard, Some(halted));
    }

    /// Saves that a replica has correct records again.
    pub fn clear(&self, shard: u32) {
        self.change(shard, None);
    }

    fn change(&self, shard: u32, to: Option<Halted>) {
        blocking(|| {
            // A separate lock, so that readers do not wait for the disk.
            let _writing = self.writing.lock();
            let now = {
                let mut halted = self.halted.lock();
                halted.retain(|halted| halted.shard != shard);
                halted.extend(to);
                halted.clone()
            };
            if let Err(error) = KIND.save(self.disk.as_ref(), &self.path, &now) {
                tracing::error!(shard, %error, "could not save which replicas are stopped");
            }
        });
    }
}

/// Whether the read may succeed later: the disk failed, but the file is not damaged.
fn is_temporary(error: &io::Error) -> bool {
    error.kind() != io::ErrorKind::FileTooLarge && !is_unreadable(error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_store::disk::{SimDisk, read_file, replace_file};

    const DIR: &str = "/node";

    fn disk() -> SimDisk {
        let disk = SimDisk::new();
        disk.create_dir(Path::new(DIR)).unwrap();
        disk.sync_dir(Path::new("/")).unwrap();
        disk
    }

    fn open(disk: &SimDisk) -> Halts {
        Halts::open(Arc::new(disk.clone()), Path::new(DIR)).expect("read")
    }

    #[test]
    fn a_stopped_replica_is_remembered_across_power_loss_until_it_is_rebuilt() {
        let disk = disk();
        let halted = Halted { shard: 3, index: 320, majority: vec![5, 7] };
        let undecided = Halted { shard: 4, index: 64, majority: Vec::new() };
        let halts = open(&disk);
        halts.halt(halted.clone());
        halts.halt(undecided.clone());
        disk.crash(1);
        let halts = open(&disk);
        assert_eq!((halts.get(3), halts.get(4), halts.get(5)), (Some(halted), Some(undecided.clone()), None));
        halts.clear(3);
        disk.crash(2);
        let halts = open(&disk);
        assert_eq!((halts.get(3), halts.get(4)), (None, Some(undecided)));
    }

    #[test]
    fn the_file_format_is_stable() {
        const BYTES: &[u8] = b"HAPAXHA\n\x01\xe5\xac\xc6\x52\x01\x03\xfb\x40\x01\x02\x05\x07";
        let (disk, path) = (disk(), Path::new(DIR).join(FILE_NAME));
        let halted = Halted { shard: 3, index: 320, majority: vec![5, 7] };
        open(&disk).halt(halted.clone());
        assert_eq!(read_file(&disk, &path, 1_000).unwrap(), BYTES);
        replace_file(&disk, &path, BYTES).unwrap();
        assert_eq!(open(&disk).get(3), Some(halted));
    }
}
