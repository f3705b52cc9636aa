//! The interface through which a node accesses all its files.
//!
//! Contract: bytes are durable once [`DiskFile::sync_data`] has returned, and names once [`Disk::sync_dir`] has.
//! Anything else may be lost, kept or torn at 512-byte blocks by a power failure. After a failed sync, the state of the
//! disk is unknown, and the sync is never retried. The traits are small so that a simulator can replace the disk:
//! [`SimDisk`] injects faults and crashes in memory, [`RealDisk`] is the file system.

mod direct;
mod needed;
mod real;
mod sim;

use std::fmt;
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;

pub use needed::SpaceNeeded;
pub use real::RealDisk;
pub use sim::{DiskOp, SECTOR_BYTES, SimDisk};

/// How a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, for reading only.
    Read,
    /// An existing file, for reading and writing.
    ReadWrite,
    /// A new file, for reading and writing; fails with `AlreadyExists` if the name is taken.
    CreateNew,
}

/// Names, directories and space. Paths are used as given, absolute or relative to the working directory.
pub trait Disk: Send + Sync + fmt::Debug {
    /// Opens or creates a file. A created name is durable only after [`Disk::sync_dir`] of its directory.
    ///
    /// # Errors
    /// `NotFound`, `AlreadyExists` depending on the mode, or any other file system error.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;

    /// Like [`Disk::open`], for a file that is mostly written, in whole blocks: uses direct I/O if the file system
    /// supports it.
    ///
    /// # Errors
    /// As for [`Disk::open`].
    fn open_blocks(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        self.open(path, mode)
    }

    /// Renames within one directory, replacing `to` if it exists. Durable after [`Disk::sync_dir`].
    ///
    /// # Errors
    /// `NotFound`, or any other file system error.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Open handles can still read it. Durable after [`Disk::sync_dir`].
    ///
    /// # Errors
    /// `NotFound`, or any other file system error.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// The names of the files and directories in a directory, sorted.
    ///
    /// # Errors
    /// `NotFound`, or any other file system error.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Creates a directory and its missing parents; succeeds if it exists. Durable after [`Disk::sync_dir`]
    /// of its parent.
    ///
    /// # Errors
    /// Any file system error.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// Any file system error; as after a failed file sync, the state of the names is then unknown.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// The number of bytes that an unprivileged process may still write to the file system of `dir`.
    ///
    /// # Errors
    /// Any file system error.
    fn free_bytes(&self, dir: &Path) -> io::Result<u64>;

    /// Takes the exclusive lock file at `path`, creating it if needed. The lock is released when the guard is dropped
    /// or the process dies, for whatever reason.
    ///
    /// # Errors
    /// `WouldBlock` if another process holds it.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn DiskLock>>;
}

/// An open file. All methods may be called concurrently from many threads.
pub trait DiskFile: Send + Sync + fmt::Debug {
    /// The length in bytes.
    ///
    /// # Errors
    /// Any file system error.
    fn len(&self) -> io::Result<u64>;

    /// Whether the file is empty.
    ///
    /// # Errors
    /// Any file system error.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Reads up to `buf.len()` bytes from `offset` and returns the number read; 0 at or past the end.
    ///
    /// # Errors
    /// Any file system error.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Writes the slices one after another from `offset` and returns the number of bytes written, which may be less
    /// than all.
    ///
    /// # Errors
    /// Any file system error; some bytes may have been written.
    fn write_at(&self, slices: &[IoSlice<'_>], offset: u64) -> io::Result<usize>;

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    /// Any file system error.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Extends the file to `len` with zeros, reserving the space if the file system supports it.
    ///
    /// # Errors
    /// `StorageFull` if there is not enough space.
    fn preallocate(&self, len: u64) -> io::Result<()>;

    /// Whether the first write to reserved space takes longer to sync than a later one, because the file system then
    /// records which blocks have been written. False if every write allocates new space.
    fn has_slow_first_writes(&self) -> bool;

    /// Whether the file is known to have no name any more. Writes and syncs still succeed, but nothing can read them back.
    fn is_deleted(&self) -> bool {
        false
    }

    /// Makes the data, and the length needed to read it back, durable.
    ///
    /// # Errors
    /// Any file system error. Never retry after one: the pages may be marked clean although they never reached the
    /// disk.
    fn sync_data(&self) -> io::Result<()>;
}

/// Holds an exclusive lock until it is dropped.
pub trait DiskLock: Send + Sync + fmt::Debug {}

/// The maximum number of slices in one vectored write on Linux.
const SLICES_PER_WRITE_MAX: usize = 1024;

/// Writes all slices from `offset`, continuing after short writes.
///
/// # Errors
/// Any disk error, or `WriteZero` if the disk accepts no bytes.
pub fn write_all_at(file: &dyn DiskFile, slices: &mut [IoSlice<'_>], mut offset: u64) -> io::Result<()> {
    let mut rest = slices;
    IoSlice::advance_slices(&mut rest, 0);
    while !rest.is_empty() {
        let window = &rest[..rest.len().min(SLICES_PER_WRITE_MAX)];
        let written = file.write_at(window, offset)?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        offset = offset.saturating_add(written as u64);
        IoSlice::advance_slices(&mut rest, written);
    }
    Ok(())
}

/// Whether a read failed because of the medium (a bad sector, a checksum mismatch in the file system) rather than the
/// request.
#[must_use]
pub fn is_unreadable(error: &io::Error) -> bool {
    use rustix::io::Errno;
    let of_the_medium =
        [Errno::IO, Errno::NODATA, Errno::BADMSG, Errno::ILSEQ, Errno::REMOTEIO, Errno::UCLEAN];
    error.raw_os_error().is_some_and(|raw| of_the_medium.iter().any(|errno| errno.raw_os_error() == raw))
}

/// Reads from `offset` until `buf` is full or the file ends, and returns the number of bytes read.
///
/// # Errors
/// What the disk says.
pub fn read_up_to(file: &dyn DiskFile, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut done = 0;
    while done < buf.len() {
        match file.read_at(&mut buf[done..], offset.saturating_add(done as u64)) {
            Ok(0) => break,
            Ok(read) => done += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(done)
}

/// Reads a whole small file of at most `bytes_max` bytes.
///
/// # Errors
/// Any disk error, or `FileTooLarge` if the file is larger.
pub fn read_file(disk: &dyn Disk, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
    let file = disk.open(path, OpenMode::Read)?;
    let len = usize::try_from(file.len()?).unwrap_or(usize::MAX);
    if len > bytes_max {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    let mut bytes = vec![0; len];
    let read = read_up_to(file.as_ref(), &mut bytes, 0)?;
    bytes.truncate(read);
    Ok(bytes)
}

/// Replaces a small file atomically: writes a temporary file, syncs it, renames it and syncs the directory. `path` must
/// have a parent and a file name.
///
/// # Errors
/// Any disk error; `InvalidInput` for a path without a parent or a file name.
pub fn replace_file(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let (Some(dir), Some(name)) = (path.parent(), path.file_name()) else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    let mut temporary = name.to_os_string();
    temporary.push(".new");
    let temporary = dir.join(temporary);
    match disk.remove(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let file = disk.open(&temporary, OpenMode::CreateNew)?;
    write_all_at(file.as_ref(), &mut [IoSlice::new(bytes)], 0)?;
    file.sync_data()?;
    disk.rename(&temporary, path)?;
    disk.sync_dir(dir)
}
