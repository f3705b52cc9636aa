//! The files of a backup.
//!
//! Contract: a backup is a directory with one file for each shard, the file `map`, and `manifest.json`, which is written last
//! and has the SHA-256 of every other file. Without it the backup is incomplete. A shard's file holds the chunks of a snapshot,
//! each after its length (u32, little-endian). Only the owner may read those files: they contain every result.
//!
//! The files' slices have each address exactly once. They need not fit the map, since shards may split while they are saved.

pub mod clock_lags;
mod manifest;
pub mod parallel;
pub mod routes;
pub mod series;

pub use manifest::{Manifest, ShardFile};

use crate::text::sha256;
use anyhow::{Context as _, bail, ensure};
use clock_lags::ClockLags;
use hapax_store::disk::{Disk as _, RealDisk, read_file, replace_file};
use hapax_store::records::SnapshotReader;
use hapax_store::records::snapshot::CHUNK_BYTES_MAX;
use hapax_wire::founding::FoundingId;
use hapax_wire::map::{MAP_BYTES_MAX, Map};
use routes::RouteCopy;
use sha2::{Digest as _, Sha256};
use std::fs::{DirBuilder, File};
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

const MANIFEST: &str = "manifest.json";
const MANIFEST_BYTES_MAX: usize = 1 << 20;
const MAP: &str = "map";

/// The cluster that a backup is of.
pub struct Origin<'a> {
    /// Its map.
    pub map: &'a Map,
    /// Its founding, unless its version does not report one.
    pub founding: Option<FoundingId>,
    /// Where clients reach its nodes.
    pub client_addrs: Vec<String>,
}

/// The directory of a backup.
#[derive(Clone)]
pub struct Backup(PathBuf);

impl Backup {
    /// An existing backup.
    pub fn at(dir: &Path) -> Self {
        Self(dir.to_owned())
    }

    /// Begins a backup in a directory that is new or empty.
    pub fn create(dir: &Path) -> anyhow::Result<Self> {
        let shown = dir.display();
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(dir)
            .with_context(|| format!("cannot create {shown}"))?;
        ensure!(
            is_empty(dir)?,
            "{shown} is not empty: each backup needs a directory of its own, which --keep makes"
        );
        let backup = Self(dir.canonicalize()?);
        // Two commands that found it empty must not mix their files.
        File::create_new(backup.0.join(MAP)).with_context(|| format!("cannot begin a backup in {shown}"))?;
        Ok(backup)
    }

    fn path(&self, shard: u32) -> PathBuf {
        self.0.join(format!("shard-{shard}"))
    }

    /// An empty file for a shard.
    pub fn create_shard(&self, shard: u32) -> io::Result<File> {
        File::options().write(true).create(true).truncate(true).mode(0o600).open(self.path(shard))
    }

    /// The chunks of a shard, not verified. `progress` gets the number of bytes that each took in the file.
    pub(crate) fn chunks(
        &self,
        shard: u32,
        progress: impl Fn(u64),
    ) -> io::Result<impl Iterator<Item = io::Result<Vec<u8>>>> {
        let mut file = BufReader::new(File::open(self.path(shard))?);
        let report = move |chunk: &Vec<u8>| progress((size_of::<u32>() + chunk.len()) as u64);
        Ok(std::iter::from_fn(move || Some(next_chunk(&mut file).transpose()?.inspect(&report))))
    }

    /// Reads and verifies every record of a shard.
    pub fn read_shard(&self, shard: u32) -> anyhow::Result<ShardFile> {
        self.read_shard_with(shard, drop)
    }

    fn read_shard_with(&self, shard: u32, progress: impl Fn(u64)) -> anyhow::Result<ShardFile> {
        let (mut reader, mut hash, mut bytes) = (SnapshotReader::new(shard), Sha256::new(), 0);
        let mut records = 0;
        for chunk in self.chunks(shard, progress)? {
            let chunk = chunk?;
            let rows = reader.read(&chunk)?;
            if let Some(meta) = reader.meta() {
                records += rows.iter().filter(|(address, _)| meta.split.owns(address)).count() as u64;
            }
            for part in [u32::try_from(chunk.len())?.to_le_bytes().as_slice(), &chunk] {
                hash.update(part);
                bytes += part.len() as u64;
            }
        }
        let meta = reader.finish()?;
        ensure!(meta.format <= hapax_core::command::FORMAT, "a newer version of Hapax wrote these records");
        ensure!(meta.split.serves_its_slice(), "the shard did not serve when it was saved");
        let index = meta.position.map_or(0, |position| position.index);
        Ok(ShardFile {
            shard,
            modulus: meta.split.get().map(|split| split.slice.modulus()),
            records,
            bytes,
            index,
            log_time_ms: meta.time.0,
            epoch: meta.epoch,
            sha256: hex::encode(hash.finalize()),
        })
    }

    /// Completes the backup. The files of the shards must be synced.
    pub fn finish(
        &self,
        Origin { map, founding, client_addrs }: Origin<'_>,
        began_ms: u64,
        shards: Vec<ShardFile>,
        routes: Vec<RouteCopy>,
        lags: ClockLags,
    ) -> anyhow::Result<Manifest> {
        let bytes = map.to_bytes()?;
        replace_file(&RealDisk, &self.0.join(MAP), &bytes)?;
        let (cluster, map_sha256) = (map.cluster.to_string(), sha256(&bytes));
        let founding = founding.map(|id| id.to_string());
        let format = Manifest::format_for(&shards);
        let manifest =
            Manifest { format, cluster, founding, began_ms, map_sha256, shards, routes, lags, client_addrs };
        ensure!(
            manifest.slices(map.founded_shards()).is_some(),
            "the saved shards do not have each key once"
        );
        replace_file(&RealDisk, &self.0.join(MANIFEST), &serde_json::to_vec_pretty(&manifest)?)?;
        self.0.parent().map_or(Ok(()), |parent| RealDisk.sync_dir(parent))?;
        Ok(manifest)
    }

    /// Reads the manifest, and the map that it names.
    pub fn open(&self) -> anyhow::Result<(Manifest, Map)> {
        let text = match read_file(&RealDisk, &self.0.join(MANIFEST), MANIFEST_BYTES_MAX) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let mut below = series::directories(&self.0).unwrap_or_default().into_iter();
                if let Some(last) = below.rfind(|dir| dir.join(MANIFEST).exists()) {
                    bail!(
                        "{} is not a backup, but holds some: name one, such as {}",
                        self.0.display(),
                        last.display()
                    );
                }
                bail!(
                    "{} has no {MANIFEST}: it is not a backup, or the backup did not finish",
                    self.0.display()
                )
            }
            text => text.context(MANIFEST)?,
        };
        let manifest: Manifest = serde_json::from_slice(&text).context(MANIFEST)?;
        manifest.check_format()?;
        let bytes = read_file(&RealDisk, &self.0.join(MAP), MAP_BYTES_MAX).context(MAP)?;
        ensure!(sha256(&bytes) == manifest.map_sha256, "the file {MAP} does not match {MANIFEST}");
        let map = Map::from_bytes(&bytes)?;
        map.policy_table()?;
        ensure!(manifest.slices(map.founded_shards()).is_some(), "{MANIFEST} does not list every shard");
        Ok((manifest, map))
    }

    /// Checks that the file of each shard is there and has its size, without reading it.
    pub fn check_sizes(&self, manifest: &Manifest) -> anyhow::Result<()> {
        for file in &manifest.shards {
            let path = self.path(file.shard);
            let found = path.metadata().with_context(|| path.display().to_string())?;
            ensure!(
                found.len() == file.bytes,
                "{} does not have the size that {MANIFEST} says",
                path.display()
            );
        }
        Ok(())
    }

    /// Verifies that a shard's file is the one that the manifest describes.
    pub fn verify(&self, file: &ShardFile) -> anyhow::Result<()> {
        self.verify_with(file, drop)
    }

    /// Like [`Backup::verify`], and passes the size of each part that was read to `progress`.
    pub(crate) fn verify_with(&self, file: &ShardFile, progress: impl Fn(u64)) -> anyhow::Result<()> {
        let path = self.path(file.shard);
        let found = self.read_shard_with(file.shard, progress).with_context(|| path.display().to_string())?;
        ensure!(
            found == *file,
            "{} does not match {MANIFEST}: it may belong to another backup",
            path.display()
        );
        Ok(())
    }
}

/// Whether a directory is absent, or has nothing but what a new file system has.
pub(crate) fn is_empty(dir: &Path) -> anyhow::Result<bool> {
    match std::fs::read_dir(dir) {
        Ok(mut entries) => {
            Ok(entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found")))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", dir.display())),
    }
}

fn next_chunk(file: &mut BufReader<File>) -> io::Result<Option<Vec<u8>>> {
    if file.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let mut read = |into: &mut [u8]| match file.read_exact(into) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            Err(io::Error::other("the file is truncated"))
        }
        read => read,
    };
    let mut length = [0; 4];
    read(&mut length)?;
    let length = usize::try_from(u32::from_le_bytes(length)).ok().filter(|length| *length <= CHUNK_BYTES_MAX);
    let mut chunk = vec![0; length.ok_or_else(|| io::Error::other("a chunk has an invalid length"))?];
    read(&mut chunk)?;
    Ok(Some(chunk))
}
