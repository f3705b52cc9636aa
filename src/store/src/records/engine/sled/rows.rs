//! The file that makes the rows of a sled engine durable.
//!
//! Contract: everything appended before a successful [`RowFile::sync`] is read back in order, whatever happens to the
//! power or the process. A change is read back completely or not at all. A file that ends in the middle of a change, or
//! has a flipped bit, is damaged: [`find_end`] returns how much of it is intact, and [`cut`] truncates it to that part.
//!
//! Layout: `[magic][crc32c]`, then frames: `[bytes: u32][crc32c of the body: u32][crc32c of those two: u32][body]`.
//! Both checksums are seeded with the frame's offset in the file. Integers are little-endian. A body is one [`Change`].
//!
//! The file is named `rows-N`. It grows until it is rewritten as `rows-N+1`, without replaced rows. A new file takes
//! effect when it gets that name, and the newest one is used.

use crate::disk::{Disk as _, RealDisk, is_unreadable};
use crate::records::engine::BatchRow;
use crate::records::error::StoreError;
use bytes::{Buf as _, BufMut as _, Bytes};
use std::fs::{self, File};
use std::io::{self, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The start of a file; the last byte is the format version.
const MAGIC: &[u8; 8] = b"HPXROWS\x01";
/// The first frame follows the magic and its checksum.
const FIRST_FRAME: u64 = 12;
/// The size of a frame's header.
const HEADER_BYTES: usize = 12;
/// The length field of a removed value.
const REMOVED: u32 = u32::MAX;
const PREFIX: &str = "rows-";
/// The name of a file until it is complete.
pub(super) const UNFINISHED: &str = "unfinished";

/// The contents of a frame. Spaces have numbers that are never reused, so a late change to a dropped space cannot
/// affect a newer one with the same name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// A space was created.
    Made { space: u32, name: String },
    /// A batch was written to a space.
    Wrote { space: u32, rows: Vec<BatchRow> },
    /// A space was dropped, with all its rows.
    Dropped { space: u32 },
    /// The initial rewrite of the file ends here.
    Begun,
}

/// A frame under construction.
pub(in crate::records::engine) struct Frame(Vec<u8>);

impl Frame {
    fn new(kind: u8, space: u32) -> Self {
        let mut bytes = vec![0; HEADER_BYTES];
        bytes.put_u8(kind);
        bytes.put_u32_le(space);
        Self(bytes)
    }

    /// See [`Change::Made`].
    pub(super) fn made(space: u32, name: &str) -> Self {
        let mut frame = Self::new(0, space);
        frame.0.put_slice(name.as_bytes());
        frame
    }

    /// See [`Change::Wrote`]; initially without rows.
    pub(super) fn wrote(space: u32) -> Self {
        Self::new(1, space)
    }

    /// See [`Change::Dropped`].
    pub(super) fn dropped(space: u32) -> Self {
        Self::new(2, space)
    }

    fn begun() -> Self {
        Self::new(3, 0)
    }

    /// Adds a row to a batch.
    pub(super) fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), StoreError> {
        let bytes = |of: &[u8]| u32::try_from(of.len()).map_err(|_| too_long());
        self.0.put_u32_le(bytes(key)?);
        self.0.put_u32_le(value.map_or(Ok(REMOVED), bytes)?);
        self.0.put_slice(key);
        self.0.put_slice(value.unwrap_or_default());
        Ok(())
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.len()
    }

    /// The encoded frame for this offset in the file.
    fn at(mut self, offset: u64) -> Result<Vec<u8>, StoreError> {
        let (header, body) = self.0.split_at_mut(HEADER_BYTES);
        let bytes = u32::try_from(body.len()).map_err(|_| too_long())?;
        header[..4].copy_from_slice(&bytes.to_le_bytes());
        header[4..8].copy_from_slice(&checksum(offset, body).to_le_bytes());
        let sum = checksum(offset, &header[..8]);
        header[8..].copy_from_slice(&sum.to_le_bytes());
        Ok(self.0)
    }
}

fn too_long() -> StoreError {
    StoreError::io(APPEND, "it exceeds 4 GiB")
}

const APPEND: &str = "append to the row file";
const READ: &str = "the row file";
const WRITE_AGAIN: &str = "rewrite the rows";

fn checksum(offset: u64, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&offset.to_le_bytes()), bytes)
}

/// Decodes a body.
fn decode(mut body: Bytes) -> Option<Change> {
    let (kind, space) = (body.try_get_u8().ok()?, body.try_get_u32_le().ok()?);
    match kind {
        0 => Some(Change::Made { space, name: String::from_utf8(body.into()).ok()? }),
        1 => {
            let mut rows = Vec::new();
            while body.has_remaining() {
                let (key, value) = (body.try_get_u32_le().ok()?, body.try_get_u32_le().ok()?);
                let mut take = |bytes: u32| {
                    let bytes = usize::try_from(bytes).ok()?;
                    (bytes <= body.len()).then(|| body.split_to(bytes))
                };
                let key = take(key)?;
                let value = if value == REMOVED { None } else { Some(take(value)?) };
                rows.push((key, value));
            }
            Some(Change::Wrote { space, rows })
        }
        2 => (!body.has_remaining()).then_some(Change::Dropped { space }),
        3 => (!body.has_remaining()).then_some(Change::Begun),
        _ => None,
    }
}

/// A row file open for appending.
#[derive(Debug)]
pub(super) struct RowFile {
    file: Arc<File>,
    dir: PathBuf,
    number: u64,
    bytes: u64,
    /// Its length after the initial rewrite.
    began_with_bytes: u64,
    /// The size of the rows reclaimed since then.
    reclaimed_bytes: u64,
    /// Whether nothing is appended, because the file was opened only for inspection.
    is_for_a_look: bool,
    /// Whether the state of its end or its name is unknown after an error: it then accepts no more changes.
    has_failed: bool,
}

/// Smaller files are not rewritten.
const REWRITE_BYTES_MIN: u64 = 64 << 20;
/// During a rewrite, the free disk space is checked after each such number of bytes, and this much is left free.
const SPACE_CHECK_BYTES: u64 = 16 << 20;
const LEFT_FREE_BYTES: u64 = 128 << 20;

impl RowFile {
    /// Writes a file that replaces all earlier ones, which are removed. `fill` passes the frames to the function that
    /// it receives. Durable on return.
    ///
    /// # Errors
    /// Any error of `fill` or the disk, or if the disk would have too little free space left: nothing has changed then.
    pub(super) fn write(
        dir: &Path,
        number: u64,
        fill: impl FnOnce(&mut dyn FnMut(Frame) -> Result<(), StoreError>) -> Result<(), StoreError>,
    ) -> Result<Self, StoreError> {
        let unfinished = dir.join(UNFINISHED);
        let (file, bytes) = match write_whole(dir, &unfinished, fill) {
            Ok(written) => written,
            Err(error) => {
                // It may have used up the last of the space.
                let _not_there = fs::remove_file(&unfinished);
                return Err(error);
            }
        };
        fs::rename(&unfinished, path(dir, number)).map_err(|error| StoreError::io(WRITE_AGAIN, error))?;
        let mut written = Self {
            file: Arc::new(file),
            dir: dir.to_owned(),
            number,
            bytes,
            began_with_bytes: bytes,
            reclaimed_bytes: 0,
            is_for_a_look: false,
            has_failed: false,
        };
        // From here on, the next opening may find this file, so no other file may be continued.
        match sync_dir(dir) {
            Ok(()) => {
                if let Err(error) = remove_others(dir, number) {
                    tracing::warn!(%error, "failed to remove a replaced row file; it stays until the next start");
                }
            }
            Err(error) => {
                tracing::error!(%error, "the name of a new row file may not be durable");
                written.has_failed = true;
            }
        }
        Ok(written)
    }

    /// Opens the newest file in `dir`, which must exist, and passes its contents to `read`. For inspection, the intact
    /// part of a damaged file is enough, and the file is never modified.
    pub(super) fn open(
        dir: &Path,
        is_for_a_look: bool,
        mut read: impl FnMut(Change) -> Result<(), StoreError>,
    ) -> Result<Self, StoreError> {
        let number = newest(dir)?.ok_or_else(|| StoreError::damaged(READ, "it is missing"))?;
        let path = path(dir, number);
        let (end, began_with_bytes) = read_changes(&path, &mut read)?;
        if !end.is_clean && !is_for_a_look {
            let reason = format!("{} is intact only up to byte {}", path.display(), end.whole_bytes);
            return Err(StoreError::damaged(READ, reason));
        }
        let failed = |error| StoreError::io("open the row file", error);
        remove_others(dir, number).map_err(failed)?;
        let file = File::options().append(true).open(&path).map_err(failed)?;
        Ok(Self {
            file: Arc::new(file),
            dir: dir.to_owned(),
            number,
            bytes: end.whole_bytes,
            began_with_bytes,
            reclaimed_bytes: 0,
            is_for_a_look,
            has_failed: false,
        })
    }

    /// Appends a change. It is durable after the next sync.
    ///
    /// # Errors
    /// Any disk error. The file is then either unchanged or accepts no more changes: anything after a partial change
    /// would be unreadable.
    pub(super) fn append(&mut self, frame: Frame) -> Result<(), StoreError> {
        if self.is_for_a_look {
            return Ok(());
        }
        self.check()?;
        let frame = frame.at(self.bytes)?;
        if let Err(error) = (&*self.file).write_all(&frame) {
            self.has_failed = self.file.set_len(self.bytes).is_err();
            return Err(StoreError::io(APPEND, error));
        }
        self.bytes += frame.len() as u64;
        Ok(())
    }

    /// The file, so that it can be synced without blocking appends. Errors must be reported to [`RowFile::failed`].
    ///
    /// # Errors
    /// If it has failed before.
    pub(super) fn to_sync(&self) -> Result<Arc<File>, StoreError> {
        self.check()?;
        Ok(Arc::clone(&self.file))
    }

    /// Must be called after a failed sync. Another sync would report success, whatever is on the disk.
    pub(super) fn failed(&mut self) {
        self.has_failed = true;
    }

    fn check(&self) -> Result<(), StoreError> {
        if self.has_failed { Err(StoreError::io(APPEND, "it has failed before")) } else { Ok(()) }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The approximate size of the file after a rewrite.
    pub(super) fn bytes_again(&self) -> u64 {
        self.began_with_bytes.max(self.bytes / 2)
    }

    /// Counts reclaimed bytes of rows.
    pub(super) fn reclaimed(&mut self, bytes: u64) {
        self.reclaimed_bytes += bytes;
    }

    /// Whether about half of it has been replaced or reclaimed.
    pub(super) fn is_due(&self) -> bool {
        let replaced = self.bytes.saturating_sub(self.began_with_bytes).max(self.reclaimed_bytes);
        !self.is_for_a_look && self.bytes >= REWRITE_BYTES_MIN && replaced >= self.bytes / 2
    }

    /// Postpones the next rewrite, for lack of disk space, until the file has doubled.
    pub(super) fn put_off(&mut self) {
        (self.began_with_bytes, self.reclaimed_bytes) = (self.bytes, 0);
    }

    /// Rewrites the file; see [`RowFile::write`].
    pub(super) fn write_again(
        &mut self,
        fill: impl FnOnce(&mut dyn FnMut(Frame) -> Result<(), StoreError>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        *self = Self::write(&self.dir, self.number + 1, fill)?;
        Ok(())
    }
}

/// Writes and syncs a complete file. Leaves some disk space free, because the log needs it.
fn write_whole(
    dir: &Path,
    to: &Path,
    fill: impl FnOnce(&mut dyn FnMut(Frame) -> Result<(), StoreError>) -> Result<(), StoreError>,
) -> Result<(File, u64), StoreError> {
    let failed = |error| StoreError::io(WRITE_AGAIN, error);
    let _left_by_a_crash = fs::remove_file(to);
    let mut file = File::options().append(true).create_new(true).open(to).map_err(failed)?;
    file.write_all(MAGIC).map_err(failed)?;
    file.write_all(&checksum(0, MAGIC).to_le_bytes()).map_err(failed)?;
    let (mut bytes, mut looked_at) = (FIRST_FRAME, FIRST_FRAME);
    let mut append = |frame: Frame| {
        let frame = frame.at(bytes)?;
        bytes += frame.len() as u64;
        if bytes - looked_at >= SPACE_CHECK_BYTES {
            looked_at = bytes;
            if RealDisk.free_bytes(dir).is_ok_and(|free| free < LEFT_FREE_BYTES) {
                return Err(StoreError::io(WRITE_AGAIN, "not enough disk space"));
            }
        }
        file.write_all(&frame).map_err(failed)
    };
    fill(&mut append)?;
    append(Frame::begun())?;
    file.sync_all().map_err(failed)?;
    Ok((file, bytes))
}

/// How much of a file is intact.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::records) struct End {
    pub(in crate::records) whole_bytes: u64,
    /// Whether nothing follows.
    pub(in crate::records) is_clean: bool,
}

/// Passes the changes of a file to `read`, up to its end or the first damaged one. Returns that position, and the
/// file's length after its initial rewrite.
fn read_changes(
    path: &Path,
    read: &mut dyn FnMut(Change) -> Result<(), StoreError>,
) -> Result<(End, u64), StoreError> {
    let failed = |error: io::Error| {
        if is_unreadable(&error) {
            StoreError::damaged(READ, error)
        } else {
            StoreError::io("read the rows", error)
        }
    };
    let file = File::open(path).map_err(failed)?;
    let bytes = file.metadata().map_err(failed)?.len();
    let mut file = BufReader::with_capacity(1 << 20, file);
    check_magic(&mut file, path).map_err(failed)??;
    let (mut offset, mut began_with_bytes) = (FIRST_FRAME, FIRST_FRAME);
    while offset < bytes {
        let Some(body) = read_body(&mut file, offset, bytes).map_err(failed)? else { break };
        let next = offset + (HEADER_BYTES + body.len()) as u64;
        match decode(body) {
            None => break,
            Some(Change::Begun) => began_with_bytes = next,
            Some(change) => read(change)?,
        }
        offset = next;
    }
    Ok((End { whole_bytes: offset, is_clean: offset == bytes }, began_with_bytes))
}

fn check_magic(file: &mut impl io::Read, path: &Path) -> io::Result<Result<(), StoreError>> {
    let (mut magic, mut sum) = ([0; MAGIC.len()], [0; 4]);
    let whole = file.read_exact(&mut magic).and_then(|()| file.read_exact(&mut sum));
    match whole {
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => return Err(error),
        Ok(()) if checksum(0, &magic).to_le_bytes() == sum => {}
        _ => {
            return Ok(Err(StoreError::damaged(
                READ,
                format!("{} has the wrong magic number", path.display()),
            )));
        }
    }
    let [.., version] = magic;
    Ok(if magic == *MAGIC {
        Ok(())
    } else {
        Err(StoreError::Version { what: "the row file", found: version })
    })
}

/// The body of the frame at `offset`, if it is intact.
fn read_body(file: &mut impl io::Read, offset: u64, file_bytes: u64) -> io::Result<Option<Bytes>> {
    let mut header = [0; HEADER_BYTES];
    if offset + HEADER_BYTES as u64 > file_bytes {
        return Ok(None);
    }
    file.read_exact(&mut header)?;
    let mut fields = header.as_slice();
    let (bytes, of_body, of_header) = (fields.get_u32_le(), fields.get_u32_le(), fields.get_u32_le());
    if checksum(offset, &header[..8]) != of_header
        || offset + HEADER_BYTES as u64 + u64::from(bytes) > file_bytes
    {
        return Ok(None);
    }
    let mut body = Vec::new();
    file.take(u64::from(bytes)).read_to_end(&mut body)?;
    Ok((checksum(offset, &body) == of_body).then(|| body.into()))
}

/// Whether there is a row file.
pub(super) fn is_in(dir: &Path) -> Result<bool, StoreError> {
    Ok(newest(dir)?.is_some())
}

/// The newest file and how much of it is intact; `None` if there is none.
pub(in crate::records) fn find_end(dir: &Path) -> Result<Option<(PathBuf, End)>, StoreError> {
    let Some(number) = newest(dir)? else { return Ok(None) };
    let path = path(dir, number);
    let (end, _) = read_changes(&path, &mut |_| Ok(()))?;
    Ok(Some((path, end)))
}

/// Truncates a file to its intact part.
pub(in crate::records) fn cut(path: &Path, end: End) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    file.set_len(end.whole_bytes)?;
    file.sync_all()
}

fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{PREFIX}{number}"))
}

fn newest(dir: &Path) -> Result<Option<u64>, StoreError> {
    let failed = |error| StoreError::io("list the engine's files", error);
    let mut newest = None;
    for entry in fs::read_dir(dir).map_err(failed)? {
        let name = entry.map_err(failed)?.file_name();
        newest = newest.max(name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.parse().ok()));
    }
    Ok(newest)
}

/// Removes all other row files; this one contains everything.
fn remove_others(dir: &Path, number: u64) -> io::Result<()> {
    let kept = path(dir, number);
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if path != kept && (name.starts_with(PREFIX) || name == UNFINISHED) {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

pub(in crate::records::engine) fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrote(space: u32, rows: &[(&str, Option<&str>)]) -> (Frame, Change) {
        let mut frame = Frame::wrote(space);
        for (key, value) in rows {
            frame.push(key.as_bytes(), value.map(str::as_bytes)).unwrap();
        }
        let bytes = |text: &str| Bytes::copy_from_slice(text.as_bytes());
        let rows = rows.iter().map(|(key, value)| (bytes(key), value.map(bytes))).collect();
        (frame, Change::Wrote { space, rows })
    }

    /// Creates a file with one change of each kind, and returns them.
    fn filled(dir: &Path) -> Vec<Change> {
        let mut file = RowFile::write(dir, 1, |append| append(Frame::made(1, "first"))).unwrap();
        let (frame, change) = wrote(1, &[("a", Some("1")), ("b", None), ("", Some(""))]);
        file.append(frame).unwrap();
        file.append(Frame::made(2, "second")).unwrap();
        file.append(Frame::dropped(2)).unwrap();
        let made = |space, name: &str| Change::Made { space, name: name.to_owned() };
        vec![made(1, "first"), change, made(2, "second"), Change::Dropped { space: 2 }]
    }

    fn read(dir: &Path, is_for_a_look: bool) -> Result<Vec<Change>, StoreError> {
        let mut changes = Vec::new();
        let opened = RowFile::open(dir, is_for_a_look, |change| {
            changes.push(change);
            Ok(())
        });
        opened.map(|_| changes)
    }

    #[test]
    fn changes_are_read_back_in_their_order_and_a_new_file_takes_the_place_of_the_old() {
        let dir = tempfile::tempdir().unwrap();
        assert!(!is_in(dir.path()).unwrap());
        let changes = filled(dir.path());
        assert_eq!(read(dir.path(), false).unwrap(), changes);
        let mut file = RowFile::open(dir.path(), false, |_| Ok(())).unwrap();
        file.write_again(|append| append(Frame::made(7, "all"))).unwrap();
        file.append(wrote(7, &[("c", Some("3"))]).0).unwrap();
        let all = Change::Made { space: 7, name: "all".to_owned() };
        assert_eq!(read(dir.path(), false).unwrap(), [all, wrote(7, &[("c", Some("3"))]).1]);
        let names: Vec<_> =
            fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["rows-2"]);
    }

    #[test]
    fn a_file_that_was_cut_or_has_a_flipped_bit_is_damaged_and_its_whole_part_can_be_kept() {
        let dir = tempfile::tempdir().unwrap();
        let changes = filled(dir.path());
        let path = path(dir.path(), 1);
        let whole = fs::read(&path).unwrap();
        let damaged =
            (0..whole.len()).map(|length| whole[..length].to_vec()).chain((0..whole.len() * 8).map(|bit| {
                let mut bytes = whole.clone();
                bytes[bit / 8] ^= 1 << (bit % 8);
                bytes
            }));
        let mut kept = 0;
        for bytes in damaged {
            fs::write(&path, &bytes).unwrap();
            match read(dir.path(), false) {
                // Cut between two changes.
                Ok(read) => assert!(bytes.len() < whole.len() && changes.starts_with(&read)),
                Err(error) => assert!(error.is_damage(), "{error}"),
            }
            let Ok(part) = read(dir.path(), true) else { continue };
            assert!(changes.starts_with(&part) && part.len() <= changes.len());
            assert_eq!(fs::read(&path).unwrap(), bytes, "a look changes nothing");
            let (found, end) = find_end(dir.path()).unwrap().unwrap();
            cut(&found, end).unwrap();
            assert_eq!(read(dir.path(), false).unwrap(), part);
            kept += part.len();
        }
        assert!(kept > 1_000, "{kept}");
    }

    /// Anything after a partial change would be unreadable, and a sync after a failed one would report success.
    #[test]
    fn a_file_whose_end_is_not_known_takes_nothing_more() {
        let dir = tempfile::tempdir().unwrap();
        let changes = filled(dir.path());
        let open = || RowFile::open(dir.path(), false, |_| Ok(())).unwrap();
        let mut file = open();
        // Neither written nor truncated.
        file.file = Arc::new(File::open(path(dir.path(), 1)).unwrap());
        file.append(Frame::made(3, "refused")).unwrap_err();
        file.file = open().file;
        file.append(Frame::made(3, "behind it")).unwrap_err();
        assert!(file.to_sync().is_err());
        let mut file = open();
        file.failed();
        file.append(Frame::made(3, "not durable")).unwrap_err();
        assert_eq!(read(dir.path(), false).unwrap(), changes);
    }

    #[test]
    fn a_file_that_cannot_be_written_again_leaves_the_present_one_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let changes = filled(dir.path());
        let mut file = RowFile::open(dir.path(), false, |_| Ok(())).unwrap();
        let failed = file.write_again(|append| {
            append(Frame::made(7, "all"))?;
            Err(StoreError::io("write", "no room"))
        });
        failed.unwrap_err();
        file.append(Frame::made(3, "goes on")).unwrap();
        assert_eq!(read(dir.path(), false).unwrap().len(), changes.len() + 1);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_is_due_when_half_of_it_was_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let row = vec![7; 4 << 20];
        let mut file = RowFile::write(dir.path(), 1, |_| Ok(())).unwrap();
        let mut appended = 0;
        while !file.is_due() {
            let mut frame = Frame::wrote(1);
            frame.push(b"key", Some(&row)).unwrap();
            file.append(frame).unwrap();
            appended += 1;
        }
        assert_eq!(appended, 16);
        file.put_off();
        assert!(!file.is_due());
        file.reclaimed(40 << 20);
        assert!(file.is_due());
    }
}
