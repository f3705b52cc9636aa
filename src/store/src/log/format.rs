//! The byte format of the log. Frozen: a change creates a new version, and old versions stay readable.
//!
//! A segment is a header, a copy of it at byte 4096, and then writes. A write starts on a block boundary. It consists
//! of a write header and the records synced with it; zeros fill its last block. All integers are little-endian.
//! Checksums are crc32c, seeded with the segment's id and, for headers, their offset, so that leftovers from an earlier
//! use of the file and misplaced blocks are never accepted. The seed also includes the segment's nonce, which callers
//! cannot know, so no payload can be crafted to look like a record.
//!
//! | record header, 48 bytes | at |   | segment header, 76 bytes | at |
//! |---|---|---|---|---|
//! | crc of the rest of the header | 0 | | magic `HAPAXLOG` | 0 |
//! | crc of the body, seeded with segment, group and index | 4 | | version | 8 |
//! | body length | 8 | | block bytes | 12 |
//! | kind, version (1 byte each) | 12 | | this segment's id | 16 |
//! | flags (2 bytes) | 14 | | the previous segment: id and end offset | 24, 32 |
//! | shard, zero | 16, 20 | | segment bytes | 40 |
//! | replica, term, index | 24, 32, 40 | | zero, crc of all before | 48, 52 |
//! | | | | nonce: 8 bytes for headers, 8 for bodies | 56 |
//! | | | | crc of all before | 72 |
//!
//! A body follows its header and is padded with zeros to 8 bytes.
//!
//! Segments of version 1 have only the first 56 bytes of that header and no copy of it (the first write follows in the
//! next block), and their write headers do not describe the previous write. They are read, never written. All later
//! versions keep those 56 bytes, so that an older program can report the version that it found.

use bytes::{Buf, BufMut, Bytes};

use super::types::GroupId;

/// The length of a record header.
pub(super) const RECORD_HEADER_BYTES: usize = 48;
/// The length of a segment's header.
const SEGMENT_HEADER_BYTES: usize = 76;
/// The part that all versions have.
const COMMON_HEADER_BYTES: usize = 56;
/// The offset of the copy of a segment's header: always in another sector, whatever the sector size. (In version 1 the
/// first write starts here, with a write header.)
const SEGMENT_HEADER_COPY_AT: usize = 4096;
/// The segment version that this program writes.
pub(super) const VERSION: u32 = 2;
const OLD_VERSION: u32 = 1;
/// The version of records.
const RECORD_VERSION: u8 = 1;
/// The maximum overhead of a write for commit records, the write header with its groups, and padding.
pub(super) const WRITE_OVERHEAD_MAX: u64 = 64 << 10;

const MAGIC: &[u8; 8] = b"HAPAXLOG";
const WRITE_HEADER_BODY_BYTES: usize = 40;
const WRITE_HEADER_GROUP_BYTES: usize = 12;
/// The size of a write header's part about the previous write, without its groups.
const WRITE_HEADER_PREVIOUS_BYTES: usize = 4;

/// The random bytes of a segment.
pub(super) type Nonce = [u8; 16];

/// The initial checksum values for a segment's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Seeds {
    headers: u32,
    bodies: u32,
}

impl Seeds {
    /// The seeds of a segment; segments of version 1 have no nonce.
    pub(super) fn new(segment: u64, nonce: Option<Nonce>) -> Self {
        let seed = |part: &[u8]| crc32c::crc32c_append(crc32c::crc32c(part), &segment.to_le_bytes());
        let (headers, bodies) = nonce.as_ref().map_or((&[][..], &[][..]), |nonce| nonce.split_at(8));
        Self { headers: seed(headers), bodies: seed(bodies) }
    }

    fn of_header(self, offset: u64, rest: &[u8]) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c_append(self.headers, &offset.to_le_bytes()), rest)
    }

    /// The checksum of a body.
    pub(super) fn of_body(self, group: GroupId, index: u64, body: &[u8]) -> u32 {
        let mut seed = [0; 20];
        let mut rest = &mut seed[..];
        rest.put_u32_le(group.shard);
        rest.put_u64_le(group.replica);
        rest.put_u64_le(index);
        crc32c::crc32c_append(crc32c::crc32c_append(self.bodies, &seed), body)
    }
}

/// A position in the log. Offsets increase within a segment, ids from segment to segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SegmentPosition {
    pub(super) segment: u64,
    pub(super) offset: u64,
}

/// The kind of a record. The tags are stored on disk and never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Kind {
    /// Starts a write and records where the previous one ended.
    WriteHeader = 1,
    /// An entry of a group; its body is the payload.
    Entry = 2,
    /// A vote; its body is the vote.
    Vote = 3,
    /// A commit position, or none if [`FLAG_NONE`] is set.
    Committed = 4,
    /// Entries from `index` on are deleted.
    Truncate = 5,
    /// Entries up to `index`, of `term`, are deleted.
    Purge = 6,
    /// The group is deleted.
    Remove = 7,
    /// The group is quarantined; the body contains the reason.
    Quarantine = 8,
    /// Damage before the position in `term` (segment) and `index` (offset) has been dealt with: see [`Judged`].
    Judged = 9,
}

/// On a commit record: nothing is committed.
pub(super) const FLAG_NONE: u16 = 1;
/// On any record except a write header: a copy, made so that an older segment can be freed.
pub(super) const FLAG_REWRITTEN: u16 = 2;

/// The result of an earlier opening that found damage which may have hit records of any group, even of groups no longer
/// named in the log. From then on, an unknown group cannot be assumed to be new.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Judged {
    /// All groups known at this position have quarantine records. Groups created later have no records before it, so
    /// such damage does not affect them.
    pub(super) up_to: SegmentPosition,
}

impl Kind {
    fn from_tag(tag: u8) -> Option<Self> {
        Some(match tag {
            1 => Self::WriteHeader,
            2 => Self::Entry,
            3 => Self::Vote,
            4 => Self::Committed,
            5 => Self::Truncate,
            6 => Self::Purge,
            7 => Self::Remove,
            8 => Self::Quarantine,
            9 => Self::Judged,
            _ => return None,
        })
    }
}

/// A decoded record header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecordHeader {
    pub(super) kind: Kind,
    pub(super) flags: u16,
    pub(super) group: GroupId,
    pub(super) term: u64,
    pub(super) index: u64,
    pub(super) body_len: u32,
    pub(super) body_crc: u32,
}

/// The reason why a header was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HeaderError {
    /// The header is damaged.
    Damaged,
    /// The header is intact, but of an unsupported version.
    Version(u32),
}

/// The size of a record in the log, including padding.
pub(super) fn record_bytes(body_len: usize) -> usize {
    RECORD_HEADER_BYTES + body_len.next_multiple_of(8)
}

/// The size of a write header with `groups` groups, after the write `previous`.
pub(super) fn write_header_bytes(groups: usize, previous: Option<&Previous>) -> usize {
    let previous_bytes = previous
        .map_or(0, |previous| WRITE_HEADER_PREVIOUS_BYTES + previous.groups.len() * WRITE_HEADER_GROUP_BYTES);
    record_bytes(WRITE_HEADER_BODY_BYTES + groups * WRITE_HEADER_GROUP_BYTES + previous_bytes)
}

impl RecordHeader {
    /// Encodes the header for `offset` of the segment with these seeds.
    pub(super) fn encode(&self, seeds: Seeds, offset: u64) -> [u8; RECORD_HEADER_BYTES] {
        let mut bytes = [0; RECORD_HEADER_BYTES];
        let mut rest = &mut bytes[4..];
        rest.put_u32_le(self.body_crc);
        rest.put_u32_le(self.body_len);
        rest.put_u8(self.kind as u8);
        rest.put_u8(RECORD_VERSION);
        rest.put_u16_le(self.flags);
        rest.put_u32_le(self.group.shard);
        rest.put_u32_le(0);
        rest.put_u64_le(self.group.replica);
        rest.put_u64_le(self.term);
        rest.put_u64_le(self.index);
        let crc = seeds.of_header(offset, &bytes[4..]);
        bytes[..4].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    /// Decodes the header at `offset` of the segment with these seeds.
    pub(super) fn decode(bytes: &[u8], seeds: Seeds, offset: u64) -> Result<Self, HeaderError> {
        let Some(mut bytes) = bytes.get(..RECORD_HEADER_BYTES) else { return Err(HeaderError::Damaged) };
        if bytes.get_u32_le() != seeds.of_header(offset, bytes) {
            return Err(HeaderError::Damaged);
        }
        let body_crc = bytes.get_u32_le();
        let body_len = bytes.get_u32_le();
        let tag = bytes.get_u8();
        let version = bytes.get_u8();
        let flags = bytes.get_u16_le();
        let shard = bytes.get_u32_le();
        bytes.advance(4);
        let group = GroupId { shard, replica: bytes.get_u64_le() };
        let (term, index) = (bytes.get_u64_le(), bytes.get_u64_le());
        match Kind::from_tag(tag) {
            Some(kind) if version == RECORD_VERSION => {
                Ok(Self { kind, flags, group, term, index, body_len, body_crc })
            }
            _ => Err(HeaderError::Version(u32::from(version))),
        }
    }

    /// Whether the bytes start with an intact record of an unsupported version. A matching header checksum alone is not
    /// enough: thousands of blocks are checked after the end of the log, so in about one of several hundred thousand
    /// openings, zeros or old bytes match by chance.
    pub(super) fn is_of_another_version(bytes: &[u8], seeds: Seeds) -> bool {
        let Some((mut header, rest)) = bytes.split_at_checked(RECORD_HEADER_BYTES) else { return false };
        header.advance(4);
        let (body_crc, body_len) = (header.get_u32_le(), header.get_u32_le());
        header.advance(4);
        let shard = header.get_u32_le();
        header.advance(4);
        let group = GroupId { shard, replica: header.get_u64_le() };
        header.advance(8);
        let body = usize::try_from(body_len).ok().and_then(|len| rest.get(..len));
        body.is_some_and(|body| seeds.of_body(group, header.get_u64_le(), body) == body_crc)
    }

    /// Whether `body` is intact, according to this header and the segment's seeds.
    pub(super) fn body_matches(&self, seeds: Seeds, body: &[u8]) -> bool {
        body.len() == self.body_len as usize && seeds.of_body(self.group, self.index, body) == self.body_crc
    }
}

/// The body of a write header.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct WriteHeader {
    /// The end of the last synced write. A write starts only after the previous one is synced, so everything before
    /// this position was durable.
    pub(super) synced_end: SegmentPosition,
    /// Segments below this one are no longer needed.
    pub(super) first_segment: u64,
    /// The length of the whole write: write header, records and padding.
    pub(super) write_bytes: u32,
    /// The number of records in the write.
    pub(super) records: u32,
    /// The groups with records in this write, sorted: they are affected if a record header is unreadable.
    pub(super) groups: Vec<GroupId>,
    /// The previous write, whose groups are affected if its write header is unreadable. `None` if it is unknown or has
    /// too many groups.
    pub(super) previous: Option<Previous>,
}

/// The description of a write in the next write's header.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Previous {
    /// The length of the write.
    pub(super) write_bytes: u32,
    /// The groups with records in it.
    pub(super) groups: Vec<GroupId>,
}

/// Writes with more groups are not described, to keep write headers small; if one is damaged, all groups count as
/// affected.
const PREVIOUS_GROUPS_MAX: usize = 256;

impl Previous {
    /// Describes a write with these groups.
    pub(super) fn new(write_bytes: u32, groups: Vec<GroupId>) -> Option<Self> {
        (groups.len() <= PREVIOUS_GROUPS_MAX).then_some(Self { write_bytes, groups })
    }
}

fn put_groups(bytes: &mut Vec<u8>, groups: &[GroupId]) {
    for group in groups {
        bytes.put_u32_le(group.shard);
        bytes.put_u64_le(group.replica);
    }
}

fn get_groups(bytes: &mut &[u8], len: usize) -> Vec<GroupId> {
    (0..len).map(|_| GroupId { shard: bytes.get_u32_le(), replica: bytes.get_u64_le() }).collect()
}

impl WriteHeader {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(write_header_bytes(self.groups.len(), self.previous.as_ref()));
        bytes.put_u64_le(self.synced_end.segment);
        bytes.put_u64_le(self.synced_end.offset);
        bytes.put_u64_le(self.first_segment);
        bytes.put_u32_le(self.write_bytes);
        bytes.put_u32_le(self.records);
        // Both are far below 4 billion. 0 means no previous write, 1 a previous write without groups.
        let previous_len = self.previous.as_ref().map_or(0, |previous| previous.groups.len() + 1);
        bytes.put_u32_le(u32::try_from(self.groups.len()).unwrap_or(u32::MAX));
        bytes.put_u32_le(u32::try_from(previous_len).unwrap_or(u32::MAX));
        put_groups(&mut bytes, &self.groups);
        if let Some(previous) = &self.previous {
            bytes.put_u32_le(previous.write_bytes);
            put_groups(&mut bytes, &previous.groups);
        }
        bytes
    }

    pub(super) fn decode(mut bytes: &[u8]) -> Option<Self> {
        if bytes.len() < WRITE_HEADER_BODY_BYTES {
            return None;
        }
        let synced_end = SegmentPosition { segment: bytes.get_u64_le(), offset: bytes.get_u64_le() };
        let first_segment = bytes.get_u64_le();
        let (write_bytes, records) = (bytes.get_u32_le(), bytes.get_u32_le());
        let (groups_len, previous_len) = (bytes.get_u32_le() as usize, bytes.get_u32_le() as usize);
        let previous_len = previous_len.checked_sub(1);
        let previous_bytes =
            previous_len.map_or(0, |len| WRITE_HEADER_PREVIOUS_BYTES + len * WRITE_HEADER_GROUP_BYTES);
        if bytes.len() != groups_len * WRITE_HEADER_GROUP_BYTES + previous_bytes {
            return None;
        }
        let groups = get_groups(&mut bytes, groups_len);
        let previous = previous_len
            .map(|len| Previous { write_bytes: bytes.get_u32_le(), groups: get_groups(&mut bytes, len) });
        Some(Self { synced_end, first_segment, write_bytes, records, groups, previous })
    }
}

/// The header of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SegmentHeader {
    pub(super) segment: u64,
    pub(super) block_bytes: u32,
    pub(super) segment_bytes: u64,
    /// The previous segment and the end of its last synced write; zeros for the first segment of a log.
    pub(super) previous_end: SegmentPosition,
    /// `None` in version 1.
    pub(super) nonce: Option<Nonce>,
}

impl SegmentHeader {
    /// All bytes before the first write: the header, its copy, and zeros.
    pub(super) fn encode(&self) -> Bytes {
        let header = self.encode_once();
        let mut bytes = header.clone();
        if self.nonce.is_some() {
            bytes.resize(SEGMENT_HEADER_COPY_AT, 0);
            bytes.extend_from_slice(&header);
        }
        bytes.resize(usize::try_from(self.first_write()).unwrap_or(usize::MAX), 0);
        bytes.into()
    }

    fn encode_once(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(SEGMENT_HEADER_BYTES);
        bytes.put_slice(MAGIC);
        bytes.put_u32_le(if self.nonce.is_some() { VERSION } else { OLD_VERSION });
        bytes.put_u32_le(self.block_bytes);
        bytes.put_u64_le(self.segment);
        bytes.put_u64_le(self.previous_end.segment);
        bytes.put_u64_le(self.previous_end.offset);
        bytes.put_u64_le(self.segment_bytes);
        bytes.put_u32_le(0);
        bytes.put_u32_le(crc32c::crc32c(&bytes));
        if let Some(nonce) = &self.nonce {
            bytes.put_slice(nonce);
            bytes.put_u32_le(crc32c::crc32c(&bytes));
        }
        bytes
    }

    /// The offset of the first write.
    pub(super) fn first_write(&self) -> u64 {
        let block_bytes = u64::from(self.block_bytes);
        if self.nonce.is_some() { first_write(block_bytes) } else { block_bytes }
    }

    /// The initial checksum values for the segment's records.
    pub(super) fn seeds(&self) -> Seeds {
        Seeds::new(self.segment, self.nonce)
    }

    /// Decodes the header of the file named after `segment`, or its copy if the header is damaged. Also returns whether
    /// the copy was used.
    pub(super) fn decode(bytes: &[u8], segment: u64) -> Result<(Self, bool), HeaderError> {
        let header = Self::decode_once(bytes, segment);
        if header != Err(HeaderError::Damaged) {
            let is_copied = |header: &Self| {
                let copy = bytes.get(SEGMENT_HEADER_COPY_AT..).unwrap_or_default();
                header.nonce.is_none() || Self::decode_once(copy, segment) == Ok(*header)
            };
            return header.map(|header| (header, !is_copied(&header)));
        }
        let copy = Self::decode_once(bytes.get(SEGMENT_HEADER_COPY_AT..).unwrap_or_default(), segment)?;
        // In version 1 this offset contains records, not a header.
        if copy.nonce.is_some() { Ok((copy, true)) } else { Err(HeaderError::Damaged) }
    }

    fn decode_once(bytes: &[u8], segment: u64) -> Result<Self, HeaderError> {
        let mut rest =
            checked(bytes, COMMON_HEADER_BYTES)?.strip_prefix(MAGIC).ok_or(HeaderError::Damaged)?;
        let version = rest.get_u32_le();
        let block_bytes = rest.get_u32_le();
        let found = rest.get_u64_le();
        let previous_end = SegmentPosition { segment: rest.get_u64_le(), offset: rest.get_u64_le() };
        let segment_bytes = rest.get_u64_le();
        if found != segment {
            return Err(HeaderError::Damaged);
        }
        let nonce = match version {
            OLD_VERSION => None,
            VERSION => {
                let mut nonce = &checked(bytes, SEGMENT_HEADER_BYTES)?[COMMON_HEADER_BYTES..];
                Some(nonce.get_u128_le().to_le_bytes())
            }
            _ => return Err(HeaderError::Version(version)),
        };
        Ok(Self { segment, block_bytes, segment_bytes, previous_end, nonce })
    }
}

/// Returns the first `len` bytes without their trailing checksum, if it matches.
fn checked(bytes: &[u8], len: usize) -> Result<&[u8], HeaderError> {
    let Some((checked, mut crc)) = bytes.get(..len).map(|all| all.split_at(len - 4)) else {
        return Err(HeaderError::Damaged);
    };
    if crc.get_u32_le() == crc32c::crc32c(checked) { Ok(checked) } else { Err(HeaderError::Damaged) }
}

/// The offset of a segment's first write: the first block boundary after the header and its copy.
pub(super) fn first_write(block_bytes: u64) -> u64 {
    ((SEGMENT_HEADER_COPY_AT + SEGMENT_HEADER_BYTES) as u64).next_multiple_of(block_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP: GroupId = GroupId { shard: 3, replica: 0x0102_0304_0506_0708 };
    const NONCE: Nonce = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16];

    fn header(seeds: Seeds) -> RecordHeader {
        let body_crc = seeds.of_body(GROUP, 42, b"payload");
        RecordHeader { kind: Kind::Entry, flags: 2, group: GROUP, term: 5, index: 42, body_len: 7, body_crc }
    }

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn the_bytes_of_a_record_header_are_frozen() {
        let bytes = [None, Some(NONCE)].map(|nonce| {
            let seeds = Seeds::new(7, nonce);
            let bytes = header(seeds).encode(seeds, 4096);
            assert_eq!(RecordHeader::decode(&bytes, seeds, 4096), Ok(header(seeds)));
            hex(&bytes)
        });
        let rest = "07000000020102000300000000000000080706050403020105000000000000002a00000000000000";
        assert_eq!(bytes[0], format!("30091cbce1c1f30e{rest}"), "version 1");
        assert_eq!(bytes[1], format!("cb7cad5a7306055d{rest}"));
    }

    #[test]
    fn the_bytes_of_a_mark_are_frozen() {
        let write_header = WriteHeader {
            synced_end: SegmentPosition { segment: 6, offset: 8192 },
            first_segment: 2,
            write_bytes: 4096,
            records: 1,
            groups: vec![GROUP],
            previous: None,
        };
        let alone = "06000000000000000020000000000000020000000000000000100000010000000100000000000000030000000807060504030201";
        assert_eq!(hex(&write_header.encode()), alone);
        assert_eq!(WriteHeader::decode(&write_header.encode()), Some(write_header.clone()));
        let previous = Previous::new(8192, vec![GROUP, GROUP]);
        let write_header = WriteHeader { previous, ..write_header };
        assert_eq!(
            hex(&write_header.encode()),
            "0600000000000000002000000000000002000000000000000010000001000000010000000300000003000000080706050403020100200000030000000807060504030201030000000807060504030201"
        );
        assert_eq!(WriteHeader::decode(&write_header.encode()), Some(write_header));
    }

    #[test]
    fn the_bytes_of_a_segment_header_are_frozen() {
        let previous_end = SegmentPosition { segment: 6, offset: 8192 };
        let old =
            SegmentHeader { segment: 7, block_bytes: 512, segment_bytes: 65536, previous_end, nonce: None };
        let bytes = old.encode();
        assert_eq!((bytes.len(), old.first_write()), (512, 512));
        assert_eq!(
            hex(&bytes[..COMMON_HEADER_BYTES]),
            "48415041584c4f47010000000002000007000000000000000600000000000000002000000000000000000100000000000000000017dbb1b4"
        );
        assert_eq!(SegmentHeader::decode(&bytes, 7), Ok((old, false)));
        assert_eq!(SegmentHeader::decode(&bytes, 8), Err(HeaderError::Damaged));
        let header = SegmentHeader { nonce: Some(NONCE), ..old };
        let bytes = header.encode();
        assert_eq!((bytes.len(), header.first_write()), (4608, 4608));
        assert_eq!(
            hex(&bytes[..SEGMENT_HEADER_BYTES]),
            "48415041584c4f47020000000002000007000000000000000600000000000000002000000000000000000100000000000000000056b742140102030405060708090a0b0c0d0e0f10c0ab6b5e"
        );
        assert_eq!(bytes[..SEGMENT_HEADER_BYTES], bytes[4096..4096 + SEGMENT_HEADER_BYTES]);
        assert_eq!(SegmentHeader::decode(&bytes, 7), Ok((header, false)));
        assert_eq!(SegmentHeader::decode(&bytes, 8), Err(HeaderError::Damaged));
    }

    #[test]
    fn either_copy_of_a_segment_header_is_enough() {
        let previous_end = SegmentPosition { segment: 6, offset: 8192 };
        let nonce = Some(NONCE);
        let header =
            SegmentHeader { segment: 7, block_bytes: 4096, segment_bytes: 65536, previous_end, nonce };
        let whole = header.encode();
        assert_eq!(whole.len(), 8192);
        for copy in [0, 4096] {
            for bit in 0..SEGMENT_HEADER_BYTES * 8 {
                let mut bytes = whole.to_vec();
                bytes[copy + bit / 8] ^= 1 << (bit % 8);
                assert_eq!(SegmentHeader::decode(&bytes, 7), Ok((header, true)), "copy at {copy}, bit {bit}");
                bytes[4096 - copy] ^= 1;
                assert_eq!(SegmentHeader::decode(&bytes, 7), Err(HeaderError::Damaged));
            }
        }
    }

    #[test]
    fn a_record_is_only_valid_where_it_was_written() {
        let seeds = Seeds::new(7, Some(NONCE));
        let bytes = header(seeds).encode(seeds, 4096);
        assert_eq!(RecordHeader::decode(&bytes, seeds, 8192), Err(HeaderError::Damaged));
        assert!(header(seeds).body_matches(seeds, b"payload"));
        let other_nonce = |at: usize| {
            let mut nonce = NONCE;
            nonce[at] ^= 1;
            Seeds::new(7, Some(nonce))
        };
        for other in [Seeds::new(8, Some(NONCE)), Seeds::new(7, None)] {
            assert_eq!(RecordHeader::decode(&bytes, other, 4096), Err(HeaderError::Damaged));
            assert!(!header(seeds).body_matches(other, b"payload"));
        }
        // An attacker who guessed one half of the nonce would still need the other.
        assert_eq!(RecordHeader::decode(&bytes, other_nonce(0), 4096), Err(HeaderError::Damaged));
        assert!(header(seeds).body_matches(other_nonce(0), b"payload"));
        assert!(RecordHeader::decode(&bytes, other_nonce(15), 4096).is_ok());
        assert!(!header(seeds).body_matches(other_nonce(15), b"payload"));
        let other = RecordHeader { index: 43, ..header(seeds) };
        assert!(!other.body_matches(seeds, b"payload"));
        let other = RecordHeader { group: GroupId { shard: 4, ..GROUP }, ..header(seeds) };
        assert!(!other.body_matches(seeds, b"payload"));
    }

    #[test]
    fn a_whole_header_of_another_version_is_told_apart_from_damage() {
        let seeds = Seeds::new(7, Some(NONCE));
        let mut bytes = header(seeds).encode(seeds, 4096);
        bytes[13] = 9;
        let crc = seeds.of_header(4096, &bytes[4..]);
        bytes[..4].copy_from_slice(&crc.to_le_bytes());
        assert_eq!(RecordHeader::decode(&bytes, seeds, 4096), Err(HeaderError::Version(9)));
    }

    #[test]
    fn every_cut_of_a_mark_is_refused() {
        let write_header = WriteHeader { groups: vec![GROUP, GROUP], ..WriteHeader::default() };
        let previous = Previous::new(4096, vec![GROUP]);
        for write_header in [write_header.clone(), WriteHeader { previous, ..write_header }]
            .map(|write_header| write_header.encode())
        {
            for len in 0..write_header.len() {
                assert_eq!(WriteHeader::decode(&write_header[..len]), None, "cut at {len}");
            }
        }
    }
}
