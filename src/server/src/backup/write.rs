//! Writes a backup. Each record is verified on its way, since the writer of an encrypted one cannot read it back.

use super::clock_lags::ClockLags;
use super::routes::RouteCopy;
use super::{
    MANIFEST, MAP, Manifest, Outline, Place, PublicKeys, ShardFile, shard_file, shard_name, stored_name,
};
use crate::text::sha256;
use anyhow::{Context as _, ensure};
use hapax_wire::founding::FoundingId;
use hapax_wire::map::Map;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3;

/// The cluster that a backup is of.
pub struct Origin<'a> {
    /// Its map.
    pub map: &'a Map,
    /// Its founding, unless its version does not report one.
    pub founding: Option<FoundingId>,
    /// Where clients reach its nodes.
    pub client_addrs: Vec<String>,
}

/// A backup that is not complete yet. Its calls block.
#[derive(Clone)]
pub struct NewBackup {
    place: Place,
    keys: Option<PublicKeys>,
    /// The hash of each file as it is stored.
    written: Arc<Mutex<BTreeMap<String, u128>>>,
}

/// Hashes what passes.
struct Hashing<W>(W, Xxh3);

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.0.write(bytes)?;
        self.1.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl NewBackup {
    /// Begins a backup in a place that is new or empty. With keys it is encrypted.
    pub fn begin(place: Place, keys: Option<PublicKeys>) -> anyhow::Result<Self> {
        ensure!(
            place.is_empty()?,
            "{place} is not empty: each backup needs a place of its own, which --keep makes"
        );
        // Two commands that found it empty must not mix their files.
        place
            .make()
            .and_then(|()| place.create_new(&stored_name(MAP, keys.is_some()), b""))
            .with_context(|| format!("cannot begin a backup in {place}"))?;
        Ok(Self { place, keys, written: Arc::default() })
    }

    /// Saves the export of a shard, in the place of any earlier try.
    pub fn save_shard(&self, shard: u32, export: impl BufRead) -> anyhow::Result<ShardFile> {
        self.write(&shard_name(shard), |mut file| {
            shard_file::verify(shard, shard_file::chunks(export, drop), &mut file, |_, _| Ok(()))
        })
    }

    /// Completes the backup.
    pub fn finish(
        &self,
        Origin { map, founding, client_addrs }: Origin<'_>,
        began_ms: u64,
        shards: Vec<ShardFile>,
        routes: Vec<RouteCopy>,
        lags: ClockLags,
    ) -> anyhow::Result<Manifest> {
        let bytes = map.to_bytes()?;
        self.write(MAP, |file| Ok(file.write_all(&bytes)?))?;

        let (cluster, map_sha256) = (map.cluster.to_string(), sha256(&bytes));
        let founding = founding.map(|id| id.to_string());
        let format = Manifest::format_for(&shards);
        let manifest =
            Manifest { format, cluster, founding, began_ms, map_sha256, shards, routes, lags, client_addrs };
        ensure!(
            manifest.slices(map.founded_shards()).is_some(),
            "the saved shards do not have each key once"
        );

        let mut text = serde_json::to_vec_pretty(&manifest)?;
        if self.keys.is_some() {
            self.write(MANIFEST, |file| Ok(file.write_all(&text)?))?;
            text = serde_json::to_vec_pretty(&Outline::of(&manifest, map, self.encrypted_sizes(&manifest)?))?;
        }
        self.place.replace(MANIFEST, &text)?;
        Ok(manifest)
    }

    /// Checks that the place gives back what was written.
    pub fn read_back(&self) -> anyhow::Result<()> {
        let written = self.written.lock().clone();
        for (name, hash) in written {
            let (shown, mut read) = (self.place.join(&name), Hashing(io::sink(), Xxh3::new()));
            self.place
                .open(&name)
                .and_then(|mut file| io::copy(&mut file, &mut read))
                .with_context(|| shown.to_string())?;
            ensure!(read.1.digest128() == hash, "{shown} is not what was written");
        }
        super::Backup::outline(&self.place).map(drop)
    }

    fn encrypted_sizes(&self, manifest: &Manifest) -> anyhow::Result<BTreeMap<String, u64>> {
        let names = manifest
            .shards
            .iter()
            .map(|file| shard_name(file.shard))
            .chain([MAP, MANIFEST].map(str::to_owned));
        names
            .map(|name| stored_name(&name, true))
            .map(|name| Ok((name.clone(), self.place.size(&name)?)))
            .collect()
    }

    fn write<T>(
        &self,
        name: &str,
        fill: impl FnOnce(&mut dyn Write) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let name = stored_name(name, self.keys.is_some());
        let mut file = Hashing(self.place.create(&name)?, Xxh3::new());
        let filled = match &self.keys {
            None => fill(&mut file)?,
            Some(keys) => {
                let mut clear = keys.encrypt(&mut file)?;
                let filled = fill(&mut clear)?;
                clear.finish()?;
                filled
            }
        };
        file.0.finish()?;
        self.written.lock().insert(name, file.1.digest128());
        Ok(filled)
    }
}
