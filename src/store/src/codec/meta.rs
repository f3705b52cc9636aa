//! The applied position of a shard's records: `[version: u8][crc32c: u32][fields]`, and then its routes if it ever had any.
//! A shard that has taken part in a split always has its routes, and then the state of that split.

use super::{CodecError, decode_plain, encode_plain, set_checksum, verify_checksum, with_blank_prefix};
use crate::log::LogPosition;
use bincode::{Decode, Encode};
use bytes::Bytes;
use hapax_core::regions::ShardRoutes;
use hapax_core::split::{ShardSplit, Split};
use hapax_core::{Blob, LogTime};

const WHAT: &str = "applied state";

/// A shard's applied state, apart from its records. Always written together with them in one atomic batch, so that the
/// two stay consistent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AppliedMeta {
    /// The last entry applied; `None` before the first.
    pub position: Option<LogPosition>,
    /// The log time after that entry.
    pub time: LogTime,
    /// The rolling digest over the effects of apply.
    pub digest: u128,
    /// The shard's lineage.
    pub epoch: u8,
    /// The membership last applied by the Raft layer, in its own encoding: a few KiB.
    pub membership: Bytes,
    /// The highest command format applied so far.
    pub format: u8,
    /// Its routes.
    pub routes: ShardRoutes,
    /// Which addresses it owns.
    pub split: ShardSplit,
}

/// The fields in encoding order. Frozen.
#[derive(Encode, Decode)]
struct Fields {
    position: Option<(u64, u64)>,
    time: LogTime,
    digest: u128,
    epoch: u8,
    membership: Blob,
    format: u8,
}

/// Encodes `meta` for storage under `key`.
#[must_use]
pub fn encode_meta(meta: &AppliedMeta, key: &[u8]) -> Vec<u8> {
    let mut out = with_blank_prefix(64 + meta.membership.len());
    let fields = Fields {
        position: meta.position.map(|position| (position.term, position.index)),
        time: meta.time,
        digest: meta.digest,
        epoch: meta.epoch,
        membership: meta.membership.clone().into(),
        format: meta.format,
    };
    encode_plain(&fields, &mut out);
    if let Some(split) = meta.split.get() {
        encode_plain(&(&meta.routes, split), &mut out);
    } else if meta.routes != ShardRoutes::default() {
        encode_plain(&meta.routes, &mut out);
    }
    set_checksum(&mut out, key);
    out
}

/// Decodes a value of [`encode_meta`].
///
/// # Errors
/// [`CodecError`] if any bit has changed, or if another version wrote it.
pub fn decode_meta(bytes: &[u8], key: &[u8]) -> Result<AppliedMeta, CodecError> {
    let body = verify_checksum(bytes, key, WHAT)?;
    let without_routes = decode_plain(body, WHAT).map(|fields| (fields, ShardRoutes::default()));
    let (fields, routes, split) = match without_routes.or_else(|_| decode_plain(body, WHAT)) {
        Ok((fields, routes)) => (fields, routes, ShardSplit::default()),
        Err(_) => {
            let (fields, routes, split): (Fields, ShardRoutes, Split) = decode_plain(body, WHAT)?;
            (fields, routes, split.into())
        }
    };
    Ok(AppliedMeta {
        position: fields.position.map(|(term, index)| LogPosition { term, index }),
        time: fields.time,
        digest: fields.digest,
        epoch: fields.epoch,
        membership: fields.membership.into_bytes(),
        format: fields.format,
        routes,
        split,
    })
}
