//! The file `manifest.json`, in each format that a release has written.

use super::clock_lags::ClockLags;
use super::routes::RouteCopy;
use anyhow::{Context as _, ensure};
use hapax_core::WallTime;
use hapax_core::split::Slice;
use serde::{Deserialize, Serialize};

const FORMAT_UNSPLIT: u32 = 1;
/// A shard has split.
const FORMAT_SPLIT: u32 = 2;
/// The file has only an [outline](super::Outline). The manifest, in one of the other formats, is encrypted.
pub(super) const FORMAT_ENCRYPTED: u32 = 3;

/// Whether this `manifest.json` is that of an encrypted backup. An unknown format is an error.
pub(super) fn is_of_encrypted(text: &[u8]) -> anyhow::Result<bool> {
    #[derive(Deserialize)]
    struct Head {
        format: u32,
    }

    let Head { format } = serde_json::from_slice(text).context(super::MANIFEST)?;
    ensure!(
        (FORMAT_UNSPLIT..=FORMAT_ENCRYPTED).contains(&format),
        "the backup has format {format}; this program reads {FORMAT_ENCRYPTED}"
    );
    Ok(format == FORMAT_ENCRYPTED)
}

/// The contents of a complete backup.
#[derive(Debug, Deserialize, Serialize)]
pub struct Manifest {
    pub(super) format: u32,
    /// The id of the cluster.
    pub(super) cluster: String,
    /// The founding of the cluster, unless its version did not report one. A cluster with another one has other records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founding: Option<String>,
    /// Everything acknowledged before this time is in the backup; ms since 1970.
    pub began_ms: u64,
    pub(super) map_sha256: String,
    /// The data shards, by number.
    pub shards: Vec<ShardFile>,
    /// What it has of each region route. For their tenants, this takes the place of `began_ms`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<RouteCopy>,
    #[serde(default)]
    pub(super) lags: ClockLags,
    /// Where clients reached the nodes. A restore checks that none of them still answers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub client_addrs: Vec<String>,
}

impl Manifest {
    /// The oldest format that can describe these files.
    pub(super) fn format_for(shards: &[ShardFile]) -> u32 {
        if shards.iter().any(|file| file.modulus.is_some()) { FORMAT_SPLIT } else { FORMAT_UNSPLIT }
    }

    /// The number of records in all shards.
    pub fn records(&self) -> u64 {
        self.shards.iter().map(|file| file.records).fold(0, u64::saturating_add)
    }

    /// The slice of each file, in a cluster that was founded with this many shards; `None` unless they cover all addresses.
    pub fn slices(&self, founded: u32) -> Option<Vec<Slice>> {
        let slices = self.shards.iter().map(|file| file.slice(founded)).collect::<Option<Vec<_>>>()?;
        Slice::cover(slices.iter().copied(), founded).then_some(slices)
    }

    /// It has all that was acknowledged before this time; `None` if a copy of a route is partial or has a gap.
    pub(crate) fn whole_until(&self) -> Option<WallTime> {
        let copies = self.routes.iter().map(|copy| copy.reached_ms.filter(|_| copy.gap_ends_ms.is_empty()));
        copies.fold(Some(self.began_ms), Option::min).map(WallTime)
    }

    /// The size of the files of all shards.
    pub fn bytes(&self) -> u64 {
        self.shards.iter().map(|file| file.bytes).fold(0, u64::saturating_add)
    }
}

/// The contents of one shard's file.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub struct ShardFile {
    /// The shard.
    pub shard: u32,
    /// It has the addresses whose hash, divided by this, leaves the shard's number. Absent unless it has taken part in a split.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) modulus: Option<u32>,
    /// The number of its records, without those that it has given to another shard.
    pub records: u64,
    /// The size of the file.
    pub bytes: u64,
    /// The last entry applied.
    pub(super) index: u64,
    /// The log time of that entry.
    pub log_time_ms: u64,
    pub(crate) epoch: u8,
    pub(super) sha256: String,
}

impl ShardFile {
    /// Its addresses, in a cluster that was founded with this many shards.
    pub fn slice(&self, founded: u32) -> Option<Slice> {
        Slice::new(self.shard, self.modulus.unwrap_or(founded)).ok()
    }
}
