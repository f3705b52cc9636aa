//! The bytes of a file, as often as they are needed.
//!
//! Contract: every pass gets the same bytes, or an error. What can be read only once is copied to a temporary file that
//! has no name, so no other user can open it and it vanishes with the process.

use super::lines::{LongLines, ROW_BYTES_MAX, too_long};
use anyhow::{Context as _, bail};
use flate2::Crc;
use flate2::bufread::MultiGzDecoder;
use std::cell::Cell;
use std::fs::{File, Metadata};
use std::io::{self, BufReader, IsTerminal as _, Read, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::rc::Rc;

/// How much is read at a time.
pub(super) const BUFFER_BYTES: usize = 128 * 1024;
/// More bytes without a line break are too long a line in every encoding.
const UNBROKEN_BYTES_MAX: usize = 2 * ROW_BYTES_MAX;

/// An open file.
#[derive(Clone)]
pub(crate) struct Source(Rc<Opened>);

struct Opened {
    file: File,
    at_start: Metadata,
    is_gzip: bool,
    long_lines: LongLines,
    /// The checksum of the first complete pass.
    checksum: Cell<Option<u32>>,
    /// How far the latest pass has come.
    position: Cell<u64>,
}

impl Source {
    /// Opens a file, or standard input for `-`.
    pub(crate) fn open(path: &Path, long_lines: LongLines) -> anyhow::Result<Self> {
        if path == Path::new("-") {
            if io::stdin().is_terminal() {
                bail!("standard input is a terminal: name a file, or pipe one in");
            }
            return Self::copy_of(io::stdin().lock(), long_lines);
        }
        let file = File::open(path)?;
        if file.metadata()?.is_file() { Self::of(file, long_lines) } else { Self::copy_of(file, long_lines) }
    }

    /// A private copy of a stream.
    pub(crate) fn copy_of(mut stream: impl Read, long_lines: LongLines) -> anyhow::Result<Self> {
        let mut file = tempfile::tempfile().context("cannot create a temporary file; TMPDIR says where")?;
        let mut buffer = vec![0; BUFFER_BYTES];
        let mut line = 1;
        let mut unbroken_bytes = 0;
        loop {
            let part = match stream.read(&mut buffer) {
                Ok(0) => return Self::of(file, long_lines),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                length => &buffer[..length?],
            };
            file.write_all(part).context("cannot copy it to a temporary file")?;

            // A line that will be refused must not fill the disk first.
            line += part.iter().filter(|byte| **byte == b'\n').count() as u64;
            let has_break = part.contains(&b'\n') || part.contains(&b'\r');
            unbroken_bytes = if has_break { 0 } else { unbroken_bytes + part.len() };
            if unbroken_bytes > UNBROKEN_BYTES_MAX && (long_lines == LongLines::Refused || line == 1) {
                return Err(too_long(line).into());
            }
        }
    }

    fn of(file: File, long_lines: LongLines) -> anyhow::Result<Self> {
        let mut start = [0; 2];
        file.read_at(&mut start, 0)?;
        let (at_start, is_gzip) = (file.metadata()?, start.starts_with(b"\x1f\x8b"));
        Ok(Self(Rc::new(Opened {
            file,
            at_start,
            is_gzip,
            long_lines,
            checksum: Cell::new(None),
            position: Cell::new(0),
        })))
    }

    /// Starts a pass over the content, which is unpacked if need be.
    pub(super) fn pass(&self) -> Box<dyn Read> {
        let pass = Pass { opened: Rc::clone(&self.0), position: 0, checksum: Crc::new() };
        if !self.is_gzip() {
            return Box::new(pass);
        }
        Box::new(Unpacked(MultiGzDecoder::new(BufReader::with_capacity(BUFFER_BYTES, pass))))
    }

    pub(super) fn long_lines(&self) -> LongLines {
        self.0.long_lines
    }

    pub(super) fn is_gzip(&self) -> bool {
        self.0.is_gzip
    }

    /// The bytes that the latest pass has read, and those of the whole file.
    pub(crate) fn progress(&self) -> (u64, u64) {
        (self.0.position.get(), self.0.at_start.len())
    }

    /// Whether `path` names this file.
    pub(crate) fn is_at(&self, path: &Path) -> bool {
        let ours = &self.0.at_start;
        path.metadata().is_ok_and(|it| (it.dev(), it.ino()) == (ours.dev(), ours.ino()))
    }
}

struct Pass {
    opened: Rc<Opened>,
    position: u64,
    checksum: Crc,
}

impl Read for Pass {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Opened { file, at_start, checksum, position, .. } = &*self.opened;
        let length = file.read_at(buffer, self.position)?;
        self.checksum.update(&buffer[..length]);
        self.position += length as u64;
        position.set(self.position);
        // Size and time show a change before its bytes are used; the checksum shows one that kept both.
        let stamp = |it: &Metadata| (it.len(), it.mtime(), it.mtime_nsec());
        let mut is_same = stamp(&file.metadata()?) == stamp(at_start);
        if length == 0 && !buffer.is_empty() {
            let sum = self.checksum.sum();
            is_same &= checksum.replace(Some(sum)).is_none_or(|first| first == sum);
        }
        if is_same { Ok(length) } else { Err(io::Error::other("the file changed while it was read")) }
    }
}

/// Names the cause of gzip's errors.
struct Unpacked<R>(R);

impl<R: Read> Read for Unpacked<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidInput | io::ErrorKind::InvalidData => {
                io::Error::other(format!("the gzip file is cut off or damaged: {error}"))
            }
            _ => error,
        })
    }
}
