//! What a node keeps of its traffic over a restart: a CRC-32C, big-endian, and then the JSON that it covers.

use super::day::LastDay;
use super::labels::{Candidates, LabelList};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(super) struct Saved {
    /// When it was saved.
    pub(super) wall_ms: u64,
    pub(super) day: LastDay,
    pub(super) labels: LabelList,
    /// Without these, the first rounds after a restart would take labels from pairs that are busy at other hours.
    pub(super) candidates: Candidates,
}

impl Saved {
    pub(super) fn encode(&self) -> Vec<u8> {
        let json = serde_json::to_vec(self).unwrap_or_default();
        [&crc32c::crc32c(&json).to_be_bytes()[..], &json].concat()
    }

    /// `None` if the bytes are damaged, or of an unknown format.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (checksum, json) = bytes.split_first_chunk()?;
        (crc32c::crc32c(json) == u32::from_be_bytes(*checksum)).then(|| serde_json::from_slice(json).ok())?
    }
}
