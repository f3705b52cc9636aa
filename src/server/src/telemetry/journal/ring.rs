//! The journal's files in `<data_dir>/explain`: numbered files of blocks, and the node's key.
//!
//! Contract: together they never exceed the configured size, because the oldest file is removed before a block is
//! appended that would not fit. No space is reserved ahead, and only the key is synced, once. Files with other names are
//! left alone.

use super::block::Secret;
use hapax_store::disk::{Disk, DiskFile, OpenMode, read_file, read_up_to, replace_file, write_all_at};
use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const FOLDER_NAME: &str = "explain";
const LINES_SUFFIX: &str = ".lines";
/// It holds the key with its CRC-32C, twice: one flipped bit must not cost the whole journal.
const KEY_NAME: &str = "key";
const KEY_COPY_BYTES: usize = 16 + 4;
/// The journal has at least this many files when it is full, so that removing one costs little of it.
const FILES_MIN: u64 = 16;
/// The largest file; a scan holds one in memory.
const FILE_BYTES_MAX: u64 = 8 << 20;
/// A file is read in parts of this size, so that a bad sector costs one part.
const READ_BYTES: usize = 64 * 1024;

/// The journal's directory.
#[derive(Clone)]
pub(super) struct Folder {
    disk: Arc<dyn Disk>,
    data_dir: PathBuf,
    dir: PathBuf,
}

/// A file of blocks.
#[derive(Clone, Copy)]
pub(super) struct File {
    number: u64,
    bytes: u64,
}

/// The files at one moment, the oldest first, and the key to read them with.
#[derive(Clone)]
pub(super) struct Files {
    pub(super) secret: Secret,
    pub(super) list: VecDeque<File>,
}

impl Folder {
    pub(super) fn new(disk: Arc<dyn Disk>, data_dir: &Path) -> Self {
        Self { disk, data_dir: data_dir.to_owned(), dir: data_dir.join(FOLDER_NAME) }
    }

    pub(super) fn free_bytes(&self) -> io::Result<u64> {
        self.disk.free_bytes(&self.data_dir)
    }

    /// Removes all files of the journal.
    pub(super) fn clear(&self) -> io::Result<()> {
        self.numbers()?.into_iter().try_for_each(|number| self.remove(&self.path(number)))?;
        self.remove(&self.dir.join(KEY_NAME))
    }

    /// Reads a file into `bytes`. What cannot be read stays zero, which a reader takes for damage.
    pub(super) fn read(&self, file: File, bytes: &mut Vec<u8>) -> io::Result<()> {
        let opened = self.disk.open(&self.path(file.number), OpenMode::Read)?;
        bytes.clear();
        bytes.resize(usize::try_from(file.bytes.min(FILE_BYTES_MAX)).unwrap_or(0), 0);
        for (part, offset) in bytes.chunks_mut(READ_BYTES).zip((0..).step_by(READ_BYTES)) {
            let _seen_as_damage = read_up_to(opened.as_ref(), part, offset);
        }
        Ok(())
    }

    fn path(&self, number: u64) -> PathBuf {
        self.dir.join(name_of(number))
    }

    /// The numbers of the files, ascending.
    fn numbers(&self) -> io::Result<Vec<u64>> {
        let names = match self.disk.list(&self.dir) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            names => names?,
        };
        let number = |name: &String| {
            name.strip_suffix(LINES_SUFFIX)?.parse().ok().filter(|number| name_of(*number) == *name)
        };
        let mut numbers: Vec<u64> = names.iter().filter_map(number).collect();
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        match self.disk.remove(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// The stored key; `None` if there is no intact copy.
    fn secret(&self) -> io::Result<Option<Secret>> {
        let bytes = match read_file(self.disk.as_ref(), &self.dir.join(KEY_NAME), READ_BYTES) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::FileTooLarge) => Vec::new(),
            bytes => bytes?,
        };
        let intact =
            |copy: &[u8]| Some(Secret(*copy.first_chunk()?)).filter(|secret| copy_of(secret) == copy);
        Ok(bytes.chunks(KEY_COPY_BYTES).find_map(intact))
    }
}

fn name_of(number: u64) -> String {
    format!("{number:010}{LINES_SUFFIX}")
}

fn copy_of(secret: &Secret) -> Vec<u8> {
    [&secret.0[..], &crc32c::crc32c(&secret.0).to_le_bytes()].concat()
}

/// The files, open for appending. After an error it must be opened again.
pub(super) struct Ring {
    folder: Folder,
    /// The size that the files of blocks may have together.
    bytes_max: u64,
    files: Files,
    is_key_stored: bool,
    /// The newest file, once it has been written to.
    newest: Option<Arc<dyn DiskFile>>,
}

impl Ring {
    /// Finds the files, and removes those that exceed `bytes_max` or whose key is lost. Creates nothing. `fresh` becomes
    /// the key if none is stored.
    pub(super) fn open(folder: Folder, bytes_max: u64, fresh: Secret) -> io::Result<Self> {
        let stored = folder.secret()?;
        if stored.is_none() && !folder.numbers()?.is_empty() {
            tracing::warn!(
                "the key of the journal of answers is lost; `hapax explain` begins anew on this node"
            );
            folder.clear()?;
        }
        let file = |number| {
            Ok(File { number, bytes: folder.disk.open(&folder.path(number), OpenMode::Read)?.len()? })
        };
        let list = folder.numbers()?.into_iter().map(file).collect::<io::Result<_>>()?;
        let files = Files { secret: stored.unwrap_or(fresh), list };
        let bytes_max = bytes_max.saturating_sub(2 * KEY_COPY_BYTES as u64);
        let mut ring = Self { folder, bytes_max, files, is_key_stored: stored.is_some(), newest: None };
        ring.make_room(0)?;
        Ok(ring)
    }

    pub(super) fn files(&self) -> &Files {
        &self.files
    }

    /// The size of the files of blocks.
    pub(super) fn bytes(&self) -> u64 {
        self.files.list.iter().map(|file| file.bytes).sum()
    }

    /// Whether the file that it appends to was removed by another program.
    pub(super) fn is_deleted(&self) -> bool {
        self.newest.as_ref().is_some_and(|file| file.is_deleted())
    }

    /// Appends a block. It continues the newest file, even after a torn block, so that restarts add no files.
    pub(super) fn append(&mut self, block: &[u8]) -> io::Result<()> {
        if !self.is_key_stored {
            let Folder { disk, dir, .. } = &self.folder;
            disk.create_dir(dir)?;
            replace_file(disk.as_ref(), &dir.join(KEY_NAME), &copy_of(&self.files.secret).repeat(2))?;
            self.is_key_stored = true;
        }
        let bytes = block.len() as u64;
        self.make_room(bytes)?;
        let (file, opened) = self.file_for(bytes)?;
        if let Err(error) = write_all_at(opened.as_ref(), &mut [IoSlice::new(block)], file.bytes) {
            let _else_seen_as_damage = opened.set_len(file.bytes);
            return Err(error);
        }
        match self.files.list.back_mut() {
            Some(newest) if newest.number == file.number => newest.bytes += bytes,
            _ => self.files.list.push_back(File { bytes, ..file }),
        }
        self.newest = Some(opened);
        Ok(())
    }

    /// The newest file if it has room for so many bytes, or else a new one.
    fn file_for(&self, bytes: u64) -> io::Result<(File, Arc<dyn DiskFile>)> {
        let open =
            |file: File, mode| Ok((file, self.folder.disk.open(&self.folder.path(file.number), mode)?));
        let file_bytes_max = (self.bytes_max / FILES_MIN).min(FILE_BYTES_MAX);
        match self.files.list.back() {
            Some(&file) if file.bytes + bytes <= file_bytes_max => match &self.newest {
                Some(opened) => Ok((file, Arc::clone(opened))),
                None => open(file, OpenMode::ReadWrite),
            },
            newest => {
                let number = newest.map_or(1, |file| file.number.saturating_add(1));
                open(File { number, bytes: 0 }, OpenMode::CreateNew)
            }
        }
    }

    /// Removes the oldest files until so many more bytes fit.
    fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        let mut needed = self.bytes() + bytes;
        while needed > self.bytes_max
            && let Some(oldest) = self.files.list.pop_front()
        {
            self.folder.remove(&self.folder.path(oldest.number))?;
            needed -= oldest.bytes;
        }
        Ok(())
    }
}
