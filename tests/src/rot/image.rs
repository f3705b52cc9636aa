//! A data directory in memory, to be put back as often as needed.

use crate::rng::Rng;
use anyhow::{Context as _, Result, ensure};
use std::collections::BTreeSet;
use std::fmt;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// One in so many bits is drawn from the whole length of a file, most of which may never have been written.
const ANYWHERE: u64 = 8;
/// How much of a file's end is compared with zeros at once.
const BLOCK_BYTES: usize = 64 << 10;

/// One file.
#[derive(Debug)]
struct Stored {
    path: PathBuf,
    /// Without the zeros at its end.
    used: Vec<u8>,
    len: u64,
}

/// The files of one data directory.
#[derive(Debug, Default)]
pub(super) struct Image {
    dirs: Vec<PathBuf>,
    files: Vec<Stored>,
}

/// A bit of a file.
#[derive(Clone, Debug)]
pub(super) struct Bit {
    /// From the data directory.
    pub(super) path: PathBuf,
    pub(super) byte: u64,
    pub(super) bit: u8,
}

impl fmt::Display for Bit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bit {} of byte {} of {}", self.bit, self.byte, self.path.display())
    }
}

impl Image {
    /// Reads a directory that nobody writes to.
    pub(super) fn of(dir: &Path) -> Result<Self> {
        let mut image = Self::default();
        image.read(dir, Path::new(""))?;
        ensure!(!image.files.is_empty(), "there is nothing in {}", dir.display());
        Ok(image)
    }

    fn read(&mut self, root: &Path, below: &Path) -> Result<()> {
        self.dirs.push(below.to_owned());
        let mut entries = fs::read_dir(root.join(below))?.collect::<Result<Vec<_>, _>>()?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let path = below.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                self.read(root, &path)?;
                continue;
            }
            let file = File::open(entry.path())?;
            let len = file.metadata()?.len();
            self.files.push(Stored { path, used: without_last_zeros(&file, len)?, len });
        }
        Ok(())
    }

    /// Puts it back in place of whatever is there now.
    pub(super) fn restore(&self, dir: &Path) -> Result<()> {
        if dir.exists() {
            fs::remove_dir_all(dir)?;
        }
        for below in &self.dirs {
            fs::create_dir_all(dir.join(below))?;
        }
        for stored in &self.files {
            let file = File::create_new(dir.join(&stored.path))?;
            file.write_all_at(&stored.used, 0)?;
            file.set_len(stored.len)?;
        }
        Ok(())
    }

    /// A bit of any file: each file is as likely as the others.
    pub(super) fn draw(&self, rng: &mut Rng) -> Result<Bit> {
        let files: Vec<&Stored> = self.files.iter().filter(|stored| stored.len > 0).collect();
        let stored = files[rng.index(files.len())];
        let is_anywhere = rng.below(ANYWHERE) == 0 || stored.used.is_empty();
        let bytes = if is_anywhere { stored.len } else { stored.used.len() as u64 };
        let bit = u8::try_from(rng.below(8))?;
        Ok(Bit { path: stored.path.clone(), byte: rng.below(bytes), bit })
    }
}

/// The bytes of a file up to the last that is not zero. A segment of the log ends in 64 MiB of zeros, and is read after each
/// refusal, so they are compared by blocks.
fn without_last_zeros(file: &File, len: u64) -> Result<Vec<u8>> {
    let zeros = vec![0; BLOCK_BYTES];
    let mut block = zeros.clone();
    let mut end = usize::try_from(len)?;
    while end >= BLOCK_BYTES {
        file.read_exact_at(&mut block, (end - BLOCK_BYTES) as u64)?;
        if block != zeros {
            break;
        }
        end -= BLOCK_BYTES;
    }

    let mut used = vec![0; end];
    file.read_exact_at(&mut used, 0)?;
    used.truncate(used.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    Ok(used)
}

impl Bit {
    /// Flips it in a data directory. Twice is as never.
    pub(super) fn flip(&self, dir: &Path) -> Result<()> {
        let path = dir.join(&self.path);
        let file = File::options().read(true).write(true).open(&path);
        let file = file.with_context(|| format!("{} is gone", path.display()))?;
        let mut byte = [0];
        file.read_exact_at(&mut byte, self.byte).with_context(|| format!("{} was cut", path.display()))?;
        byte[0] ^= 1 << self.bit;
        Ok(file.write_all_at(&byte, self.byte)?)
    }
}

/// The keys whose results are somewhere in the files of a directory, as `load` makes them: `key-17 under …;`.
pub(super) fn results_in(dir: &Path) -> Result<BTreeSet<u32>> {
    const BEGINS: &[u8] = b"key-";
    const GOES_ON: &[u8] = b" under ";
    let mut found = BTreeSet::new();
    for stored in Image::of(dir)?.files {
        for at in memchr_all(&stored.used, BEGINS) {
            let rest = &stored.used[at + BEGINS.len()..];
            let digits = rest.iter().take(10).take_while(|byte| byte.is_ascii_digit()).count();
            if rest[digits..].starts_with(GOES_ON) {
                found.extend(std::str::from_utf8(&rest[..digits])?.parse::<u32>());
            }
        }
    }
    Ok(found)
}

/// Where a word begins.
fn memchr_all<'a>(bytes: &'a [u8], word: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
    let first = word[0];
    let starts = bytes.iter().enumerate().filter(move |(_, byte)| **byte == first).map(|(at, _)| at);
    starts.filter(move |at| bytes[*at..].starts_with(word))
}
