//! The machine's file system, through the standard library and `pwritev`, `fallocate`, `fdatasync`.

use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use rustix::fs::{AtFlags, FallocateFlags, FlockOperation, StatxFlags};

use super::direct::DirectFile;
use super::{Disk, DiskFile, DiskLock, OpenMode};

/// The real disk. It has no state, so all instances are equivalent.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

#[derive(Debug)]
struct RealFile {
    file: File,
    direct: Option<DirectFile>,
}

/// A file and its directory, each locked with `flock`; the kernel releases the locks with the descriptors.
#[derive(Debug)]
struct RealLock(
    #[expect(dead_code, reason = "held for their descriptors, which carry the locks")] [Option<File>; 2],
);

/// A file system without free inodes is full, whatever its free bytes. A node creates about one file per MiB, so a free
/// inode counts as that much.
const BYTES_PER_INODE: u64 = 1 << 20;

/// The magic numbers of ext4 and XFS, which overwrite in place and mark reserved extents as unwritten.
const EXTENT_FILE_SYSTEMS: [rustix::fs::FsWord; 2] = [0xEF53, 0x5846_5342];

/// Adds the path to a permission error, so that the user knows which of many files to check.
fn named(path: &Path, error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::PermissionDenied {
        io::Error::new(error.kind(), format!("{}: {error}", path.display()))
    } else {
        error
    }
}

impl Disk for RealDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(RealFile { file: open(path, mode)?, direct: None }))
    }

    fn open_blocks(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = open(path, mode)?;
        Ok(Arc::new(RealFile { file, direct: DirectFile::open(path) }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(dir)? {
            // This program only creates UTF-8 names.
            names.extend(entry?.file_name().into_string().ok());
        }
        names.sort_unstable();
        Ok(names)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        fs::create_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        // `parent()` returns an empty path for a bare name: that is the working directory.
        let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
        File::open(dir)?.sync_all()
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(dir)?;
        let bytes = stat.f_bavail.saturating_mul(stat.f_frsize);
        // Some file systems allocate inodes on demand and report none at all.
        let inodes = if stat.f_files == 0 { u64::MAX } else { stat.f_favail };
        Ok(bytes.min(inodes.saturating_mul(BYTES_PER_INODE)))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DiskLock>> {
        // Also lock the directory: if the lock file were removed while locked, the next process would create and lock a
        // new one.
        let directory = path.parent().map(lock_directory).transpose()?.flatten();
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        Ok(Box::new(RealLock([directory, Some(file)])))
    }
}

/// Locks a directory; `None` if the file system can only lock files, like NFS.
fn lock_directory(dir: &Path) -> io::Result<Option<File>> {
    let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
    let directory = File::open(dir)?;
    match rustix::fs::flock(&directory, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Some(directory)),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(io::ErrorKind::WouldBlock.into()),
        Err(_) => Ok(None),
    }
}

fn open(path: &Path, mode: OpenMode) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true);
    match mode {
        OpenMode::Read => {}
        OpenMode::ReadWrite => {
            options.write(true);
        }
        OpenMode::CreateNew => {
            options.write(true).create_new(true);
        }
    }
    options.open(path).map_err(|error| named(path, error))
}

impl DiskFile for RealFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buf, offset)
    }

    fn write_at(&self, slices: &[IoSlice<'_>], offset: u64) -> io::Result<usize> {
        if let Some(written) = self.direct.as_ref().and_then(|direct| direct.write_at(slices, offset)) {
            return written;
        }
        loop {
            match rustix::io::pwritev(&self.file, slices, offset) {
                Err(rustix::io::Errno::INTR) => {}
                result => return Ok(result?),
            }
        }
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn preallocate(&self, len: u64) -> io::Result<()> {
        match rustix::fs::fallocate(&self.file, FallocateFlags::empty(), 0, len) {
            // Some file systems cannot reserve space. A sparse file is still correct, but slower, and its writes may
            // run out of space.
            Err(rustix::io::Errno::OPNOTSUPP) => self.file.set_len(len),
            result => Ok(result?),
        }
    }

    fn has_slow_first_writes(&self) -> bool {
        rustix::fs::fstatfs(&self.file).is_ok_and(|stat| EXTENT_FILE_SYSTEMS.contains(&stat.f_type))
    }

    fn is_deleted(&self) -> bool {
        // Not `fstat`: once the times of a file were read, the kernel updates them with the next write.
        let stat = rustix::fs::statx(&self.file, "", AtFlags::EMPTY_PATH, StatxFlags::NLINK);
        stat.is_ok_and(|stat| stat.stx_mask & StatxFlags::NLINK.bits() != 0 && stat.stx_nlink == 0)
    }

    fn sync_data(&self) -> io::Result<()> {
        rustix::fs::fdatasync(&self.file)?;
        Ok(())
    }
}

impl DiskLock for RealLock {}
