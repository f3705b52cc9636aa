//! Digests of stored records, which replicas compare a range at a time. Since protocol version 4.

use super::body::body;
use crate::codec::fields;
use crate::limits::CANONICAL_ADDRESS_BYTES;
use hapax_core::{Blob, LogTime};

/// Requests the digest of a replica's records in a range of canonical addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentAsk {
    /// The shard.
    pub shard: u32,
    /// The replica that is asked.
    pub to: u64,
    /// The address before the range; absent from the start.
    pub after: Option<Blob>,
    /// The last address of the range; absent to the end.
    pub through: Option<Blob>,
    /// The log time up to which expiry is applied to the records.
    pub at: LogTime,
    /// The log index that the replica must have applied.
    pub least_index: u64,
    /// Whether the two replicas differed in this range the last time: the one that is asked should check it, too.
    pub has_differed: bool,
}
fields!(ContentAsk {
    shard,
    to,
    after: CANONICAL_ADDRESS_BYTES,
    through: CANONICAL_ADDRESS_BYTES,
    at,
    least_index,
    has_differed,
});
body!(ContentAsk, CONTENT_ASK);

/// The reply to a [`ContentAsk`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentReply {
    /// The last address that the digest covers: the requested one, or an earlier one if the range was too large.
    pub through: Option<Blob>,
    /// The log index at which the records were read.
    pub index: u64,
    /// The sum of their content digests.
    pub digest: [u8; 16],
}
fields!(ContentReply { through: CANONICAL_ADDRESS_BYTES, index, digest });
body!(ContentReply, CONTENT_REPLY);
