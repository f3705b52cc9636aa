//! A segment's file during recovery.
//!
//! Contract: a block that the disk cannot read is returned as zeros, which never pass a checksum: its contents count as
//! damaged, and the rest of the file is unaffected. However, a quarantine is permanent, and disks also fail
//! temporarily. Opening can therefore be configured to fail at first, so that the caller can retry shortly after. If
//! many blocks are unreadable, the problem is not the blocks, and the log does not open.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::disk::{self, Disk, DiskFile, OpenMode, is_unreadable};

use super::error::LogError;
use super::format::{Seeds, SegmentHeader};
use super::scan::Write;
use super::segment::FileName;

/// A segment's file.
pub(super) struct Opened {
    pub(super) id: u64,
    pub(super) file: Arc<dyn DiskFile>,
    /// The initial checksum values, known after the scan.
    pub(super) seeds: Seeds,
}

/// Longer files are not segments of this log.
pub(super) const SEGMENT_BYTES_MAX: u64 = 1 << 30;

/// After a failed read, the file is read in pieces of this size, and then in blocks.
const PIECE_BYTES: usize = 1 << 20;
const BLOCK_BYTES: usize = 4096;

/// The maximum number of unreadable blocks in a segment.
const BAD_BLOCKS_MAX: usize = 32;
/// How often an unreadable block is tried.
const READ_ATTEMPTS_MAX: usize = 5;

impl Opened {
    pub(super) fn open(disk: &dyn Disk, dir: &Path, id: u64) -> Result<Self, LogError> {
        let path = FileName::Log(id).path(dir);
        let file = disk.open_blocks(&path, OpenMode::ReadWrite).map_err(LogError::io("open a segment"))?;
        Ok(Self { id, file, seeds: Seeds::new(id, None) })
    }

    /// Reads the first `bytes_max` bytes.
    pub(super) fn read(&self, bytes_max: u64, refuse_unreadable: bool) -> Result<Vec<u8>, LogError> {
        let len = self.file.len().map_err(LogError::io("measure a segment"))?;
        let len = usize::try_from(len.min(bytes_max).min(SEGMENT_BYTES_MAX)).unwrap_or(usize::MAX);
        let mut bytes = vec![0; len];
        let read = match disk::read_up_to(self.file.as_ref(), &mut bytes, 0) {
            Err(error) if is_unreadable(&error) && refuse_unreadable => {
                return Err(LogError::Unreadable { segment: self.id });
            }
            Err(error) if is_unreadable(&error) => self.read_around(&mut bytes),
            read => read,
        };
        bytes.truncate(read.map_err(LogError::io("read a segment"))?);
        Ok(bytes)
    }

    /// Reads whatever is readable, with zeros in place of the rest.
    fn read_around(&self, bytes: &mut [u8]) -> io::Result<usize> {
        let len = bytes.len();
        let mut bad = self.find_bad(bytes, 0..len, PIECE_BYTES)?;
        for _ in 0..READ_ATTEMPTS_MAX {
            if bad.is_empty() {
                break;
            }
            let mut still_bad = Vec::new();
            for block in bad {
                still_bad.extend(self.find_bad(bytes, block, BLOCK_BYTES)?);
            }
            bad = still_bad;
        }
        for block in bad {
            tracing::error!(segment = self.id, offset = block.start, "a log block is unreadable");
            bytes[block].fill(0);
        }
        Ok(len)
    }

    /// Reads a range piece by piece, and returns the blocks that are unreadable.
    fn find_bad(&self, bytes: &mut [u8], range: Range<usize>, step: usize) -> io::Result<Vec<Range<usize>>> {
        let mut bad = Vec::new();
        for start in range.clone().step_by(step) {
            let piece = start..range.end.min(start + step);
            match disk::read_up_to(self.file.as_ref(), &mut bytes[piece.clone()], start as u64) {
                Ok(_) => {}
                Err(error) if !is_unreadable(&error) => return Err(error),
                Err(_) if step > BLOCK_BYTES => bad.extend(self.find_bad(bytes, piece, BLOCK_BYTES)?),
                Err(_) => bad.push(piece),
            }
            if bad.len() > BAD_BLOCKS_MAX {
                return Err(io::Error::other("many of its blocks are unreadable: check the disk"));
            }
        }
        Ok(bad)
    }

    /// Writes the last accepted write again, unchanged. Its own sync may have failed, and the kernel may then consider
    /// pages clean that never reached the disk: only a new write makes the next sync reliable.
    pub(super) fn write_again(&self, bytes: &[u8], from: u64, to: u64) -> Result<(), LogError> {
        let range = usize::try_from(from).unwrap_or(usize::MAX)..usize::try_from(to).unwrap_or(usize::MAX);
        let slice = bytes.get(range).unwrap_or_default();
        disk::write_all_at(self.file.as_ref(), &mut [IoSlice::new(slice)], from)
            .map_err(LogError::io("rewrite the last write"))
    }

    /// Frees the space after the last accepted write: the next write starts a new segment, and a node that restarts
    /// repeatedly must not use up a whole segment each time.
    pub(super) fn give_back_behind(&self, end: u64) -> Result<(), LogError> {
        let len = self.file.len().map_err(LogError::io("measure a segment"))?;
        if len > end {
            self.file.set_len(end).map_err(LogError::io("shorten a segment"))?;
        }
        Ok(())
    }

    /// Writes the header of a version 1 segment that a crash tore off its first write, so that it does not count as
    /// damage later. All its fields are known from that write.
    pub(super) fn write_header(&self, first: &Write) -> Result<(), LogError> {
        let segment_bytes = self.file.len().map_err(LogError::io("measure a segment"))?;
        // A write starts on a block of at most 64 KiB, and the first write is in the second block.
        let block_bytes = u32::try_from(first.start).unwrap_or(u32::MAX);
        let (segment, previous_end) = (self.id, first.write_header.synced_end);
        let header =
            SegmentHeader { segment, block_bytes, segment_bytes, previous_end, nonce: None }.encode();
        disk::write_all_at(self.file.as_ref(), &mut [IoSlice::new(&header)], 0)
            .map_err(LogError::io("rewrite a segment header"))
    }
}
