//! The bytes of a segment, known here once more so that checksums can be made to fit after a change.
//!
//! The format is frozen; see the store's `log/format.rs`.

use super::workload::BLOCK_BYTES;
use hapax_store::disk::SimDisk;
use std::path::Path;

pub(super) const RECORD_HEADER_BYTES: usize = 48;
pub(super) const SEGMENT_HEADER_BYTES: usize = 76;
/// Where a segment's header has its checksums.
const SEGMENT_SUMS: [usize; 2] = [52, 72];
/// Where it stands a second time.
const SEGMENT_COPY_AT: usize = 4096;
const NONCE_AT: usize = 56;
const MARK: u8 = 1;

/// A header that checks out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Spot {
    /// Which segment file.
    pub(super) file: usize,
    /// What the checksums of headers and bodies begin with in that segment.
    seeds: [u32; 2],
    pub(super) offset: usize,
    /// The tag of a record; none for a segment's header.
    kind: Option<u8>,
    pub(super) body_bytes: usize,
}

impl Spot {
    pub(super) fn is_mark(&self) -> bool {
        self.kind == Some(MARK)
    }

    pub(super) fn header_bytes(&self) -> usize {
        if self.kind.is_some() { RECORD_HEADER_BYTES } else { SEGMENT_HEADER_BYTES }
    }

    /// Makes the checksums fit what stands here now.
    pub(super) fn set_checksum(&self, bytes: &mut [u8]) {
        let at = self.offset;
        if self.kind.is_none() {
            for end in SEGMENT_SUMS {
                let sum = crc32c::crc32c(&bytes[at..at + end]);
                bytes[at + end..at + end + 4].copy_from_slice(&sum.to_le_bytes());
            }
            return;
        }
        let length = number(bytes, at + 8, 4);
        let body = at + RECORD_HEADER_BYTES..at + RECORD_HEADER_BYTES + usize::try_from(length).unwrap();
        if let Some(body) = bytes.get(body) {
            let seed = [&bytes[at + 16..at + 20], &bytes[at + 24..at + 32], &bytes[at + 40..at + 48]];
            let sum = crc32c::crc32c_append(crc32c::crc32c_append(self.seeds[1], &seed.concat()), body);
            bytes[at + 4..at + 8].copy_from_slice(&sum.to_le_bytes());
        }
        let sum = header_sum(self.seeds[0], at, &bytes[at + 4..at + RECORD_HEADER_BYTES]);
        bytes[at..at + 4].copy_from_slice(&sum.to_le_bytes());
    }
}

fn number(bytes: &[u8], at: usize, len: usize) -> u64 {
    let mut number = [0; 8];
    number[..len].copy_from_slice(&bytes[at..at + len]);
    u64::from_le_bytes(number)
}

fn header_sum(seed: u32, offset: usize, rest: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(seed, &(offset as u64).to_le_bytes()), rest)
}

/// All headers of a segment that check out.
pub(super) fn spots(disk: &SimDisk, file: usize, path: &Path) -> Vec<Spot> {
    let bytes = disk.contents(path).unwrap();
    let seeds = [NONCE_AT, NONCE_AT + 8]
        .map(|half| crc32c::crc32c_append(crc32c::crc32c(&bytes[half..half + 8]), &bytes[16..24]));
    let header = |offset| Spot { file, seeds, offset, kind: None, body_bytes: 0 };
    let mut spots = vec![header(0), header(SEGMENT_COPY_AT)];
    let mut at = SEGMENT_COPY_AT + BLOCK_BYTES;
    while at + RECORD_HEADER_BYTES <= bytes.len() {
        let header = &bytes[at..at + RECORD_HEADER_BYTES];
        if number(header, 0, 4) == u64::from(header_sum(seeds[0], at, &header[4..])) {
            let body_bytes = usize::try_from(number(header, 8, 4)).unwrap();
            spots.push(Spot { file, seeds, offset: at, kind: Some(header[12]), body_bytes });
        }
        at += 8;
    }
    spots
}
