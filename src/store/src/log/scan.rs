//! Parses one segment into writes and damage, without deciding what the damage means.
//!
//! Contract: nothing that fails a checksum is returned as a record. If a write header is readable, the whole write is
//! skipped, and damage to its records is attributed to the groups that the write header names. If a write header is
//! unreadable, the scan continues at the next readable one on a block boundary. That one describes the previous write:
//! if it fills the gap exactly, the damage is attributed to its groups, otherwise to all.

use super::error::LogError;
use super::format::{
    self, HeaderError, Kind, Previous, RecordHeader, Seeds, SegmentHeader, SegmentPosition, WriteHeader,
};
use super::types::GroupId;

/// The groups that may have had a record in a damaged range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Affected {
    /// None: the damaged data is also stored elsewhere.
    NoGroup,
    Groups(Vec<GroupId>),
    All,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Damage {
    /// The start of the damaged write.
    pub(super) at: SegmentPosition,
    pub(super) affected: Affected,
    pub(super) what: &'static str,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Record {
    /// The offset of its header in the segment.
    pub(super) offset: usize,
    pub(super) header: RecordHeader,
}

impl Record {
    pub(super) fn body<'a>(&self, segment: &'a [u8]) -> &'a [u8] {
        let start = self.offset + format::RECORD_HEADER_BYTES;
        segment.get(start..start + self.header.body_len as usize).unwrap_or_default()
    }
}

/// A write with a readable write header, and its readable records.
#[derive(Debug)]
pub(super) struct Write {
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) write_header: WriteHeader,
    pub(super) records: Vec<Record>,
}

/// The end of a segment's writes, according to the next segment.
#[derive(Clone, Debug, Default)]
pub(super) struct Ending {
    pub(super) offset: u64,
    /// The last write, if known.
    pub(super) last: Option<Previous>,
}

#[derive(Debug, Default)]
pub(super) struct Scan {
    /// `None` if the header is damaged, or was never written.
    pub(super) header: Option<SegmentHeader>,
    /// Whether the header is lost, and with it the initial checksum values: nothing here is readable.
    pub(super) is_lost: bool,
    pub(super) writes: Vec<Write>,
    pub(super) damages: Vec<Damage>,
    /// The end of the last readable write, or the start of the first possible one.
    pub(super) end: u64,
}

impl Scan {
    /// The end of the previous segment, if this one records it.
    pub(super) fn previous_end(&self) -> Option<SegmentPosition> {
        let by_write_headers = self.writes.first().map(|write| write.write_header.synced_end);
        self.header.map(|header| header.previous_end).or(by_write_headers)
    }

    /// The last write of the previous segment, if the first write describes it.
    pub(super) fn previous_write(&self) -> Option<Previous> {
        self.writes
            .first()
            .filter(|first| self.starts_with(first))
            .and_then(|first| first.write_header.previous.clone())
    }

    /// Whether `write` is the segment's first write, not only the first readable one.
    fn starts_with(&self, write: &Write) -> bool {
        self.header.is_some_and(|header| header.first_write() == write.start)
    }

    /// The initial checksum values for the segment's records.
    pub(super) fn seeds(&self, segment: u64) -> Seeds {
        self.header.map_or_else(|| Seeds::new(segment, None), |header| header.seeds())
    }

    /// The last position that this segment records as synced.
    pub(super) fn synced_end(&self) -> SegmentPosition {
        let by_write_headers = self.writes.iter().map(|write| write.write_header.synced_end).max();
        by_write_headers.max(self.header.map(|header| header.previous_end)).unwrap_or_default()
    }
}

struct Scanner<'a> {
    segment: u64,
    seeds: Seeds,
    bytes: &'a [u8],
    block: usize,
    scan: Scan,
}

/// The minimum alignment of writes, whatever the block size.
const BLOCK_BYTES_MIN: u32 = 512;

/// Scans the segment named `segment`. With `ending`, the writes must end exactly there, and anything after it is
/// ignored; without it, this is the last segment. A segment that `may_be_old` may be of version 1, whose header could
/// be torn off; it is then read without a header.
///
/// # Errors
/// [`LogError::Version`] for intact records of an unsupported version.
pub(super) fn scan(
    segment: u64,
    bytes: &[u8],
    ending: Option<&Ending>,
    may_be_old: bool,
) -> Result<Scan, LogError> {
    let (header, is_damaged) = match SegmentHeader::decode(bytes, segment) {
        Ok((header, is_damaged)) => (Some(header), is_damaged),
        Err(HeaderError::Damaged) => (None, true),
        Err(HeaderError::Version(found)) => return Err(version(segment, found)),
    };
    let block = header.map_or(BLOCK_BYTES_MIN, |header| header.block_bytes) as usize;
    if !is_block_size(block as u64) {
        return Err(LogError::Config("a segment header names an impossible block size"));
    }
    let wanted_end = ending.map(|ending| usize::try_from(ending.offset).unwrap_or(usize::MAX));
    let readable = &bytes[..wanted_end.unwrap_or(usize::MAX).min(bytes.len())];
    let scan = Scan { header, ..Scan::default() };
    let seeds = scan.seeds(segment);
    let mut scanner = Scanner { segment, seeds, bytes: readable, block, scan };
    if header.is_none() && !may_be_old {
        scanner.scan.is_lost = true;
        scanner.damage(0, Affected::All, "segment header");
        return Ok(scanner.scan);
    }
    if is_damaged {
        scanner.damage(0, Affected::NoGroup, "segment header");
    }
    scanner.run(ending)?;
    Ok(scanner.scan)
}

/// Whether this is a valid block size.
pub(super) fn is_block_size(bytes: u64) -> bool {
    bytes.is_power_of_two() && (512..=65536).contains(&bytes)
}

fn version(segment: u64, found: u32) -> LogError {
    LogError::Version { segment, found, supported: format::VERSION }
}

/// The groups that may have had a record between `at` and `end`, if the write ending there is `last`.
fn between(at: usize, end: u64, last: Option<&Previous>) -> Affected {
    match last {
        Some(last) if at as u64 + u64::from(last.write_bytes) == end => match last.groups.as_slice() {
            [] => Affected::NoGroup,
            groups => Affected::Groups(groups.to_vec()),
        },
        _ => Affected::All,
    }
}

impl Scanner<'_> {
    fn run(&mut self, ending: Option<&Ending>) -> Result<(), LogError> {
        let mut at = match self.scan.header {
            Some(header) => usize::try_from(header.first_write()).unwrap_or(usize::MAX),
            None => self.first_write()?,
        };
        self.scan.end = at as u64;
        // Everything after the ending was discarded.
        while at < self.bytes.len() {
            if let Some(write_header) = self.take_write(at)? {
                at += write_header.write_bytes as usize;
                self.scan.end = at as u64;
                continue;
            }
            let Some((next, write_header)) = self.next_write_header(at)? else { break };
            self.damage(at, between(at, next as u64, write_header.previous.as_ref()), "write header");
            at = next;
        }
        if let Some(ending) = ending
            && ending.offset != self.scan.end
        {
            let at = at.min(usize::try_from(ending.offset).unwrap_or(usize::MAX));
            self.damage(at, between(at, ending.offset, ending.last.as_ref()), "missing end of a segment");
        }
        Ok(())
    }

    /// Finds the first write of a segment whose header is damaged. Like the header, that write names the previous
    /// segment, so nothing is lost if it is readable.
    fn first_write(&mut self) -> Result<usize, LogError> {
        let Some((at, write_header)) = self.next_write_header(0)? else { return Ok(self.block) };
        if write_header.synced_end.segment == self.segment {
            self.damage(self.block, Affected::All, "write header");
        }
        Ok(at)
    }

    fn damage(&mut self, at: usize, affected: Affected, what: &'static str) {
        let at = SegmentPosition { segment: self.segment, offset: at as u64 };
        self.scan.damages.push(Damage { at, affected, what });
    }

    fn record_at(&self, at: usize) -> Result<Option<RecordHeader>, LogError> {
        let bytes = self.bytes.get(at..).unwrap_or_default();
        match RecordHeader::decode(bytes, self.seeds, at as u64) {
            Ok(header) => Ok(Some(header)),
            Err(HeaderError::Version(found)) if RecordHeader::is_of_another_version(bytes, self.seeds) => {
                Err(version(self.segment, found))
            }
            Err(_) => Ok(None),
        }
    }

    fn read_write_header(&self, at: usize) -> Result<Option<WriteHeader>, LogError> {
        let Some(header) = self.record_at(at)? else { return Ok(None) };
        if header.kind != Kind::WriteHeader {
            return Ok(None);
        }
        let body = Record { offset: at, header }.body(self.bytes);
        if !header.body_matches(self.seeds, body) {
            return Ok(None);
        }
        let write_header = WriteHeader::decode(body);
        let plausible = |write_header: &WriteHeader| {
            let len = write_header.write_bytes as usize;
            len >= format::write_header_bytes(write_header.groups.len(), write_header.previous.as_ref())
                && len.is_multiple_of(self.block)
        };
        Ok(write_header.filter(plausible))
    }

    fn next_write_header(&self, after: usize) -> Result<Option<(usize, WriteHeader)>, LogError> {
        let mut at = after + self.block;
        while at < self.bytes.len() {
            if let Some(write_header) = self.read_write_header(at)? {
                return Ok(Some((at, write_header)));
            }
            at += self.block;
        }
        Ok(None)
    }

    /// Reads the write that starts at `start`; `None` if its write header is unreadable.
    fn take_write(&mut self, start: usize) -> Result<Option<WriteHeader>, LogError> {
        let Some(write_header) = self.read_write_header(start)? else { return Ok(None) };
        let end = start + write_header.write_bytes as usize;
        let mut at =
            start + format::write_header_bytes(write_header.groups.len(), write_header.previous.as_ref());
        let mut records = Vec::new();
        for _ in 0..write_header.records {
            let header = if at < end { self.record_at(at)? } else { None };
            let Some(header) = header else {
                self.damage(start, Affected::Groups(write_header.groups.clone()), "record header");
                break;
            };
            let record = Record { offset: at, header };
            if header.body_matches(self.seeds, record.body(self.bytes)) {
                records.push(record);
            } else {
                self.damage(start, Affected::Groups(vec![header.group]), "record body");
            }
            at += format::record_bytes(header.body_len as usize);
        }
        self.scan.writes.push(Write {
            start: start as u64,
            end: end as u64,
            write_header: write_header.clone(),
            records,
        });
        Ok(Some(write_header))
    }
}
