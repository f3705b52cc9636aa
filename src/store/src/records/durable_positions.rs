//! The durable positions, stored outside the engine: how far each shard's records are known to be on disk.
//!
//! Contract: a position is written after the engine sync that it describes, and the log may be purged up to it and no
//! further. If an engine reopens before its durable position, it has lost synced data. If the log still has that data,
//! it is replayed; if it was purged, the shard is damaged. The file is replaced atomically.

use super::catalog::space_name;
use super::error::StoreError;
use crate::codec;
use crate::disk::{Disk, is_unreadable, read_file, replace_file};
use crate::log::{GroupId, LogPosition};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The maximum number of replicas with records on one node.
pub(crate) const REPLICAS_MAX: usize = 4096;

/// The file's name in the store's directory.
pub(crate) const FILE_NAME: &str = "marks";

/// The numbers for each replica in the file: shard, replica, generation, term, index.
const NUMBERS_PER_REPLICA: usize = 5;

/// The maximum size of the file.
const FILE_BYTES_MAX: usize = 64 + REPLICAS_MAX * NUMBERS_PER_REPLICA * 8;

/// How much of one replica's records is known to be on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DurablePosition {
    /// The generation of the replica's space.
    pub(crate) generation: u64,
    /// The last durable position.
    pub(crate) position: LogPosition,
}

/// The durable positions of a node.
#[derive(Debug)]
pub(crate) struct DurablePositions {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    positions: BTreeMap<GroupId, DurablePosition>,
}

/// The seed of the file's checksum.
const CHECKSUM_KEY: &[u8] = b"marks";

impl DurablePositions {
    /// Reads the file in `dir`. If it is missing or damaged, there are no positions: the log's purge position then
    /// shows how far the records must reach, and the next sync writes the file again.
    pub(crate) fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join(FILE_NAME);
        let positions = load(disk.as_ref(), &path)?;
        Ok(Self { disk, path, positions })
    }

    pub(crate) fn get(&self, id: GroupId) -> Option<DurablePosition> {
        self.positions.get(&id).copied()
    }

    /// The spaces that have a durable position: the log may no longer have their records.
    pub(crate) fn spaces(&self) -> Vec<String> {
        spaces(&self.positions)
    }

    /// Changes positions (`None` removes one) and writes the file, unless nothing changed.
    pub(crate) fn update(
        &mut self,
        changes: &[(GroupId, Option<DurablePosition>)],
    ) -> Result<(), StoreError> {
        let mut positions = self.positions.clone();
        for (id, durable) in changes {
            match durable {
                Some(durable) => positions.insert(*id, *durable),
                None => positions.remove(id),
            };
        }
        if positions == self.positions {
            return Ok(());
        }
        replace_file(self.disk.as_ref(), &self.path, &encode(&positions))
            .map_err(|error| StoreError::io("write the durable positions", error))?;
        self.positions = positions;
        Ok(())
    }
}

/// The same as [`DurablePositions::spaces`], for a store in `dir` that is not open.
pub(crate) fn durable_spaces(disk: &dyn Disk, dir: &Path) -> Result<Vec<String>, StoreError> {
    Ok(spaces(&load(disk, &dir.join(FILE_NAME))?))
}

fn spaces(positions: &BTreeMap<GroupId, DurablePosition>) -> Vec<String> {
    positions.iter().map(|(id, durable)| space_name((*id, durable.generation))).collect()
}

fn load(disk: &dyn Disk, path: &Path) -> Result<BTreeMap<GroupId, DurablePosition>, StoreError> {
    let decoded = match read_file(disk, path, FILE_BYTES_MAX) {
        Ok(bytes) => decode(&bytes),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
        Err(error) if error.kind() == ErrorKind::FileTooLarge || is_unreadable(&error) => {
            Err(StoreError::damaged("the durable positions", error))
        }
        Err(error) => return Err(StoreError::io("read the durable positions", error)),
    };
    match decoded {
        Err(error) if error.is_damage() => {
            tracing::warn!(%error, file = %path.display(), "the durable positions are damaged; rebuilding them");
            Ok(BTreeMap::new())
        }
        decoded => decoded,
    }
}

fn encode(positions: &BTreeMap<GroupId, DurablePosition>) -> Vec<u8> {
    let numbers: Vec<u64> = positions
        .iter()
        .flat_map(|(id, durable)| {
            [
                u64::from(id.shard),
                id.replica,
                durable.generation,
                durable.position.term,
                durable.position.index,
            ]
        })
        .collect();
    codec::encode_numbers(&numbers, CHECKSUM_KEY)
}

fn decode(bytes: &[u8]) -> Result<BTreeMap<GroupId, DurablePosition>, StoreError> {
    let numbers = codec::decode_all_numbers(bytes, CHECKSUM_KEY, "the durable positions")?;
    let (positions, rest) = numbers.as_chunks::<NUMBERS_PER_REPLICA>();
    let read = |[shard, replica, generation, term, index]: &[u64; NUMBERS_PER_REPLICA]| {
        let id = GroupId { shard: u32::try_from(*shard).ok()?, replica: *replica };
        let position = LogPosition { term: *term, index: *index };
        Some((id, DurablePosition { generation: *generation, position }))
    };
    let read: Option<BTreeMap<_, _>> = positions.iter().map(read).collect();
    read.filter(|_| rest.is_empty())
        .ok_or_else(|| StoreError::damaged("the durable positions", "cannot be decoded"))
}
