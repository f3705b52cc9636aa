//! Inspects fjall's files before fjall opens them.
//!
//! When fjall 3.1.14 opens a database, it acts on what it finds without verifying it: it deletes tables that a level
//! manifest does not name and keyspaces that the meta keyspace does not know, without checking the manifests, and it
//! cuts a journal at the first unreadable entry, however much follows. One flipped bit could thus destroy intact data.
//! The following is therefore checked first, without changing anything:
//!
//! - the format of the database, because a later version is not damage;
//! - that the files exist without which fjall would take the database for a new one;
//! - each `current` file, which has the checksum of the manifest that it names;
//! - the journals: complete batches, followed only by zeros.
//!
//! Tables have checksums of their own, which fjall verifies. A journal whose end was torn by a power failure is also
//! rejected here: see `salvage`. The sequence number of a batch is not covered by any checksum, and may go backwards
//! after a restart; missing or reordered batches are detected by the shard's ring (see `ledger`).

use super::RESERVED_FROM;
use crate::disk::is_unreadable;
use crate::records::error::StoreError;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::{Xxh3, xxh3_64, xxh3_128};

/// The start of a database's marker file and of a batch trailer; the format number follows.
const MAGIC: &[u8] = b"FJL";

/// The format that fjall 3 reads and writes.
const FORMAT: u8 = 3;

/// The formats of later versions. No single flipped bit turns [`FORMAT`] into one of these; any other number is damage,
/// because the marker has no checksum.
const LATER: std::ops::RangeInclusive<u8> = FORMAT + 1..=6;

/// The marker file of databases created by this program.
pub(in crate::records) const MARKER: &[u8] = b"FJL\x03";

/// The directory that has one directory for each keyspace, named by its id.
pub(super) const KEYSPACES: &str = "keyspaces";

/// The id of the keyspace that names all others.
pub(super) const META_ID: u64 = 0;

/// The file that names a keyspace's manifest.
pub(super) const MANIFEST_POINTER: &str = "current";

/// The read buffer size.
const BUFFER_BYTES: usize = 64 << 10;

/// Checks a database before it is opened.
///
/// # Errors
/// [`StoreError::Damaged`], [`StoreError::Version`], or [`StoreError::Io`] on a disk error.
pub(in crate::records) fn inspect(dir: &Path) -> Result<(), StoreError> {
    check_format(dir)?;
    check_manifests(dir)?;
    match journals(dir)?.iter().find(|journal| !journal.is_clean) {
        None => Ok(()),
        Some(journal) => {
            let (name, whole) = (journal.path.display(), journal.whole_bytes);
            Err(StoreError::damaged(
                "the engine's journal",
                format!("{name} is intact only up to byte {whole}"),
            ))
        }
    }
}

/// Unreadable data counts as damaged.
fn failed(doing: &'static str, path: &Path) -> impl Fn(io::Error) -> StoreError {
    move |error| {
        let text = format!("{}: {error}", path.display());
        if is_unreadable(&error) { StoreError::damaged(doing, text) } else { StoreError::io(doing, text) }
    }
}

fn check_format(dir: &Path) -> Result<(), StoreError> {
    const DOING: &str = "read the database's format";
    let path = dir.join("version");
    match std::fs::read(&path) {
        Ok(marker) => match marker.strip_prefix(MAGIC) {
            Some([FORMAT]) => Ok(()),
            Some([found]) if LATER.contains(found) => {
                Err(StoreError::Version { what: "the record store's engine", found: *found })
            }
            _ => Err(StoreError::damaged(DOING, "it is not a marker")),
        },
        // The marker is written after the first journal and before the first keyspace. `salvage` restores it.
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let is_new = keyspace_dirs(dir)?.is_empty() && journals(dir)?.is_empty();
            if is_new { Ok(()) } else { Err(StoreError::damaged(DOING, "its marker is missing")) }
        }
        Err(error) => Err(failed(DOING, &path)(error)),
    }
}

/// The paths in a directory; none if it does not exist.
fn list(dir: &Path) -> Result<Vec<PathBuf>, StoreError> {
    const DOING: &str = "list the engine's files";
    match std::fs::read_dir(dir) {
        Ok(entries) => {
            let paths: io::Result<Vec<_>> = entries.map(|entry| Ok(entry?.path())).collect();
            paths.map_err(failed(DOING, dir))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(failed(DOING, dir)(error)),
    }
}

/// The directories of a database's keyspaces, by id.
pub(super) fn keyspace_dirs(dir: &Path) -> Result<BTreeMap<u64, PathBuf>, StoreError> {
    let with_id = |path: PathBuf| Some((path.file_name()?.to_str()?.parse().ok()?, path));
    Ok(list(&dir.join(KEYSPACES))?.into_iter().filter_map(with_id).collect())
}

/// `current` contains the number of a manifest, its 128-bit xxh3, and the kind of that checksum.
fn check_manifests(dir: &Path) -> Result<(), StoreError> {
    const DOING: &str = "read a keyspace's manifest";
    let keyspaces = keyspace_dirs(dir)?;
    let mut has_meta = false;
    for (id, keyspace) in keyspaces {
        if id != META_ID && !has_meta {
            return Err(StoreError::damaged(DOING, "the meta keyspace, which names all others, is missing"));
        }
        let path = keyspace.join(MANIFEST_POINTER);
        let current = match std::fs::read(&path) {
            // Its creation or removal was interrupted; `meta` checks that.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            current => current.map_err(failed(DOING, &path))?,
        };
        let damaged = |how: &str| Err(StoreError::damaged(DOING, format!("{}: {how}", keyspace.display())));
        let Some((number, [sum @ .., _kind])) = current.split_first_chunk::<8>() else {
            return damaged("its pointer is truncated");
        };
        let path = keyspace.join(format!("v{}", u64::from_le_bytes(*number)));
        let manifest = match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return damaged("its pointer refers to a missing file");
            }
            manifest => manifest.map_err(failed(DOING, &path))?,
        };
        if xxh3_128(&manifest).to_le_bytes() != sum {
            return damaged("it does not match its checksum");
        }
        has_meta |= id == META_ID;
    }
    Ok(())
}

/// A journal, and how much of it is intact.
#[derive(Debug)]
pub(in crate::records) struct Journal {
    pub(in crate::records) path: PathBuf,
    /// The end of the last intact batch.
    pub(in crate::records) whole_bytes: u64,
    /// Whether only zeros follow.
    is_clean: bool,
}

/// The journals of a database, oldest first.
pub(in crate::records) fn journals(dir: &Path) -> Result<Vec<Journal>, StoreError> {
    const DOING: &str = "read the engine's journal";
    let number = |path: &PathBuf| path.file_stem()?.to_str()?.parse::<u64>().ok();
    let mut paths = list(dir)?;
    paths.retain(|path| path.extension().is_some_and(|kind| kind == "jnl"));
    paths.sort_by_key(number);
    let read = |path: PathBuf| {
        let (whole_bytes, is_clean) = scan(&path).map_err(failed(DOING, &path))?;
        Ok(Journal { path, whole_bytes, is_clean })
    };
    paths.into_iter().map(read).collect()
}

/// Returns how much of a journal is intact, and whether only zeros follow.
fn scan(path: &Path) -> io::Result<(u64, bool)> {
    let mut batches = Batches::open(path)?;
    let mut whole = 0;
    loop {
        match batches.skip() {
            Ok(true) => whole = batches.read,
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => return Err(error),
            _ => return Ok((whole, is_zero_from(path, whole)?)),
        }
    }
}

/// Copies the intact part of a journal, keeping only rows with reserved keys. They show the position of each space, and
/// take a few KiB, while the journal may take 64 MiB or more.
pub(in crate::records) fn copy_reserved(journal: &Journal, to: &Path) -> io::Result<()> {
    let mut batches = Batches::open(&journal.path)?;
    let mut out = BufWriter::new(File::create_new(to)?);
    while batches.read < journal.whole_bytes {
        let Batch { seqno, rows, items } = batches.take_reserved()?;
        if items > 0 {
            out.write_all(&[START])?;
            out.write_all(&items.to_le_bytes())?;
            out.write_all(&seqno)?;
            out.write_all(&rows)?;
            out.write_all(&[END])?;
            out.write_all(&xxh3_64(&rows).to_le_bytes())?;
            out.write_all(MAGIC)?;
            out.write_all(&[FORMAT])?;
        }
    }
    out.flush()
}

fn is_zero_from(path: &Path, from: u64) -> io::Result<bool> {
    use std::os::unix::fs::FileExt;
    let (file, mut buffer, mut at) = (File::open(path)?, vec![0; BUFFER_BYTES], from);
    loop {
        match file.read_at(&mut buffer, at)? {
            0 => return Ok(true),
            read if buffer[..read].iter().any(|byte| *byte != 0) => return Ok(false),
            read => at += read as u64,
        }
    }
}

/// Reads the batches of a journal, each consisting of a start, its items and an end. A length is not trusted until that
/// many bytes have been read.
struct Batches {
    bytes: BufReader<File>,
    read: u64,
}

/// The rows of a batch, as written.
struct Batch {
    seqno: [u8; 8],
    items: u32,
    rows: Vec<u8>,
}

/// The number of bytes between an item's kind and its key.
const HEAD_BYTES: usize = 20;

/// The length of the key and value that follow. The head consists of the kinds of value and compression, the keyspace,
/// and three lengths; the second one is the length of the uncompressed value.
fn body_bytes(head: &[u8; HEAD_BYTES]) -> u64 {
    let [.., k0, k1, _, _, _, _, v0, v1, v2, v3] = *head;
    u64::from(u16::from_le_bytes([k0, k1])) + u64::from(u32::from_le_bytes([v0, v1, v2, v3]))
}

/// The kinds of entries.
const START: u8 = 1;
const ITEM: u8 = 2;
const END: u8 = 3;
const CLEAR: u8 = 4;

impl Batches {
    fn open(path: &Path) -> io::Result<Self> {
        Ok(Self { bytes: BufReader::with_capacity(BUFFER_BYTES, File::open(path)?), read: 0 })
    }

    /// Returns the rows with reserved keys from the next batch, which must be intact.
    fn take_reserved(&mut self) -> io::Result<Batch> {
        let _start = self.take::<1>()?;
        let all = u32::from_le_bytes(self.take()?);
        let mut batch = Batch { seqno: self.take()?, items: 0, rows: Vec::new() };
        for _ in 0..all {
            let from = batch.rows.len();
            let kind = self.take::<1>()?;
            batch.rows.extend(kind);
            let is_kept = if kind == [CLEAR] {
                batch.rows.extend(self.take::<8>()?);
                true
            } else {
                let head = self.take::<HEAD_BYTES>()?;
                batch.rows.extend(head);
                let key = batch.rows.len();
                let body = body_bytes(&head);
                self.read += self.bytes.by_ref().take(body).read_to_end(&mut batch.rows)? as u64;
                batch.rows.get(key).is_some_and(|first| *first >= RESERVED_FROM)
            };
            if is_kept {
                batch.items += 1;
            } else {
                batch.rows.truncate(from);
            }
        }
        let _end_and_its_checksum = self.take::<13>()?;
        Ok(batch)
    }

    fn take<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.bytes.read_exact(&mut bytes)?;
        self.read += N as u64;
        Ok(bytes)
    }

    /// Skips the next batch; returns false if it is not intact.
    fn skip(&mut self) -> io::Result<bool> {
        if self.take::<1>()? != [START] {
            return Ok(false);
        }
        let items = u32::from_le_bytes(self.take()?);
        let _seqno = self.take::<8>()?;
        let mut sum = Xxh3::new();
        for _ in 0..items {
            if !self.skip_item(&mut sum)? {
                return Ok(false);
            }
        }
        let is_end = self.take::<1>()? == [END];
        let expected = u64::from_le_bytes(self.take()?);
        let [magic @ .., format] = self.take::<4>()?;
        Ok(is_end && expected == sum.digest() && magic == MAGIC && format == FORMAT)
    }

    /// Adds an item to the checksum: its kind, head, key and value.
    fn skip_item(&mut self, sum: &mut Xxh3) -> io::Result<bool> {
        let kind = self.take::<1>()?;
        sum.update(&kind);
        if kind == [CLEAR] {
            sum.update(&self.take::<8>()?);
            return Ok(true);
        }
        let head = self.take::<HEAD_BYTES>()?;
        sum.update(&head);
        let mut left = body_bytes(&head);
        let mut buffer = [0; 4096];
        while left > 0 && kind == [ITEM] {
            let part = usize::try_from(left).unwrap_or(usize::MAX).min(buffer.len());
            self.bytes.read_exact(&mut buffer[..part])?;
            sum.update(&buffer[..part]);
            self.read += part as u64;
            left -= part as u64;
        }
        Ok(kind == [ITEM])
    }
}
