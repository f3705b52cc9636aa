//! The bytes of a write that holds one vote, as `log/format.rs` describes them, built without the log.

use bytes::BufMut;
use hapax_store::log::GroupId;

/// The position of a write, and what its header records about the log before it.
pub(crate) struct SegmentPosition {
    pub(crate) segment: u64,
    pub(crate) offset: usize,
    pub(crate) synced_end: (u64, u64),
    pub(crate) first_segment: u64,
}

/// The write, shorter than a block of 512 bytes. A segment of version 1 has no nonce.
pub(crate) fn vote(nonce: &[u8], position: &SegmentPosition, group: GroupId, vote: &[u8]) -> Vec<u8> {
    let mut header = Vec::new();
    header.put_u64_le(position.synced_end.0);
    header.put_u64_le(position.synced_end.1);
    header.put_u64_le(position.first_segment);
    header.put_u32_le(512);
    header.put_u32_le(1);
    header.put_u64_le(1);
    header.put_u32_le(group.shard);
    header.put_u64_le(group.replica);
    let no_group = GroupId { shard: 0, replica: 0 };
    let mut write = record(nonce, position.segment, position.offset, 1, no_group, &header);
    let vote = record(nonce, position.segment, position.offset + write.len(), 3, group, vote);
    write.extend(vote);
    write
}

fn record(nonce: &[u8], segment: u64, offset: usize, kind: u8, group: GroupId, body: &[u8]) -> Vec<u8> {
    let (headers, bodies) = nonce.split_at(nonce.len() / 2);
    let seed = |part: &[u8]| crc32c::crc32c_append(crc32c::crc32c(part), &segment.to_le_bytes());
    let mut owner = Vec::new();
    owner.put_u32_le(group.shard);
    owner.put_u64_le(group.replica);
    owner.put_u64_le(0);
    let body_crc = crc32c::crc32c_append(crc32c::crc32c_append(seed(bodies), &owner), body);
    let mut rest = Vec::new();
    rest.put_u32_le(body_crc);
    rest.put_u32_le(u32::try_from(body.len()).expect("small"));
    rest.put_slice(&[kind, 1, 0, 0]);
    rest.put_u32_le(group.shard);
    rest.put_u32_le(0);
    rest.put_u64_le(group.replica);
    rest.put_slice(&[0; 16]);
    let crc = crc32c::crc32c_append(seed(headers), &(offset as u64).to_le_bytes());
    let mut record = crc32c::crc32c_append(crc, &rest).to_le_bytes().to_vec();
    record.extend(rest);
    record.extend_from_slice(body);
    record.resize(record.len().next_multiple_of(8), 0);
    record
}
