//! The bytes of a shard's file: the chunks of a snapshot, each after its length (u32, little-endian).

use super::manifest::ShardFile;
use anyhow::ensure;
use hapax_core::{Address, LogTime, Record};
use hapax_store::records::SnapshotReader;
use hapax_store::records::snapshot::CHUNK_BYTES_MAX;
use sha2::{Digest as _, Sha256};
use std::io::{self, BufRead, Write};

/// The chunks, not verified. `progress` gets the number of bytes that each took.
pub(super) fn chunks(
    mut file: impl BufRead,
    progress: impl Fn(u64),
) -> impl Iterator<Item = io::Result<Vec<u8>>> {
    let report = move |chunk: &Vec<u8>| progress((size_of::<u32>() + chunk.len()) as u64);
    std::iter::from_fn(move || Some(next_chunk(&mut file).transpose()?.inspect(&report)))
}

/// Verifies every record, and writes the file's bytes to `copy`. `observe` gets the shard's own records, with its log time.
pub(super) fn verify(
    shard: u32,
    chunks: impl Iterator<Item = io::Result<Vec<u8>>>,
    copy: &mut impl Write,
    mut observe: impl FnMut(LogTime, Vec<(Address, Record)>) -> anyhow::Result<()>,
) -> anyhow::Result<ShardFile> {
    let (mut reader, mut hash, mut bytes) = (SnapshotReader::new(shard), Sha256::new(), 0);
    let mut records = 0;
    for chunk in chunks {
        let chunk = chunk?;
        let mut rows = reader.read(&chunk)?;
        if let Some(meta) = reader.meta() {
            rows.retain(|(address, _)| meta.split.owns(address));
            records += rows.len() as u64;
            observe(meta.time, rows)?;
        }
        for part in [u32::try_from(chunk.len())?.to_le_bytes().as_slice(), &chunk] {
            hash.update(part);
            copy.write_all(part)?;
            bytes += part.len() as u64;
        }
    }

    let meta = reader.finish()?;
    ensure!(meta.format <= hapax_core::command::FORMAT, "a newer version of Hapax wrote these records");
    ensure!(meta.split.serves_its_slice(), "the shard did not serve when it was saved");
    Ok(ShardFile {
        shard,
        modulus: meta.split.get().map(|split| split.slice.modulus()),
        records,
        bytes,
        index: meta.position.map_or(0, |position| position.index),
        log_time_ms: meta.time.0,
        epoch: meta.epoch,
        sha256: hex::encode(hash.finalize()),
    })
}

fn next_chunk(file: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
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
