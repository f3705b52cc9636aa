//! The catalog: which generation of each replica's records is active.
//!
//! Each replica has one engine space for each generation, and a row here that names the active one. The rows are
//! redundant: a space is filled first and its position is written last, so the newest generation with a position is
//! complete. Lost or unreadable rows are therefore restored from the spaces; a space is never treated as a leftover
//! just because its row is missing.

use super::engine::{EngineSpace, RESERVED_FROM, RecordEngine};
use super::error::StoreError;
use super::keys;
use super::removal;
use crate::codec;
use crate::log::GroupId;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

/// The space that contains the rows.
pub(super) const CATALOG: &str = "catalog";

/// The first byte of a row's key: reserved, so that compaction skips it.
const ROW_KEY_PREFIX: u8 = RESERVED_FROM;

/// A replica and one generation of its records.
pub(super) type Generation = (GroupId, u64);

/// The rows and their contents.
#[derive(Debug)]
pub(super) struct Catalog {
    space: Arc<dyn EngineSpace>,
    counting: Mutex<BTreeMap<GroupId, u64>>,
    /// The highest generation of each replica for which a space was created.
    made: Mutex<BTreeMap<GroupId, u64>>,
}

/// The name of the space of a generation.
pub(super) fn space_name((id, generation): Generation) -> String {
    format!("{:08x}-{:016x}-{generation:x}", id.shard, id.replica)
}

/// The generation whose space has this name; `None` if the space has another purpose.
pub(super) fn generation_of(name: &str) -> Option<Generation> {
    let mut parts = name.split('-').map(|part| u64::from_str_radix(part, 16).ok());
    let (shard, replica, generation) = (parts.next()??, parts.next()??, parts.next()??);
    let found = (GroupId { shard: u32::try_from(shard).ok()?, replica }, generation);
    (space_name(found) == name).then_some(found)
}

fn key(id: GroupId) -> Bytes {
    let mut key = vec![ROW_KEY_PREFIX];
    key.extend_from_slice(&id.shard.to_be_bytes());
    key.extend_from_slice(&id.replica.to_be_bytes());
    key.into()
}

fn id_of(key: &[u8]) -> Option<GroupId> {
    let (shard, replica) = key.strip_prefix(&[ROW_KEY_PREFIX])?.split_first_chunk::<4>()?;
    Some(GroupId { shard: u32::from_be_bytes(*shard), replica: u64::from_be_bytes(replica.try_into().ok()?) })
}

impl Catalog {
    /// Reads the rows, and restores missing ones from the spaces. Also returns the inactive generations.
    pub(super) fn open(engine: &dyn RecordEngine) -> Result<(Self, Vec<Generation>), StoreError> {
        let mut space = engine.space(CATALOG)?;
        let (rows, is_whole) = read(space.as_ref())?;
        if !is_whole {
            space = removal::recreate_catalog(engine, space)?;
        }
        let mut spaces: BTreeMap<GroupId, Vec<u64>> = BTreeMap::new();
        for (id, generation) in engine.space_names()?.iter().filter_map(|name| generation_of(name)) {
            spaces.entry(id).or_default().push(generation);
        }
        let mut counting = rows.clone();
        let mut leftovers = Vec::new();
        let mut made = rows.clone();
        for (id, mut generations) in spaces {
            generations.sort_unstable();
            let last = generations.last().copied().unwrap_or(0);
            made.entry(id).and_modify(|made| *made = last.max(*made)).or_insert(last);
            let row = rows.get(&id).copied();
            if generations != row.as_slice() {
                let found = look(engine, id, &generations)?;
                let chosen = choose(&found, row);
                counting.extend(chosen.map(|generation| (id, generation)));
                let others = found.into_iter().filter(|(generation, found)| {
                    Some(*generation) < chosen || *found == Found::Unfinished && Some(*generation) != chosen
                });
                leftovers.extend(others.map(|(generation, _)| (id, generation)));
            }
        }
        let is_written = |(id, generation): &(&GroupId, &u64)| is_whole && rows.get(*id) == Some(*generation);
        let restored: Vec<_> = counting.iter().filter(|row| !is_written(row)).collect();
        if !restored.is_empty() {
            tracing::warn!(replicas = restored.len(), "restored rows of the record store's catalog");
            let rows = restored.into_iter().map(|(id, generation)| row(*id, *generation));
            space.write(&rows.collect::<Vec<_>>())?;
            engine.sync()?;
        }
        Ok((Self { space, counting: Mutex::new(counting), made: Mutex::new(made) }, leftovers))
    }

    /// The active generation of a replica.
    pub(super) fn get(&self, id: GroupId) -> Option<u64> {
        self.counting.lock().get(&id).copied()
    }

    /// Whether a generation is the active one.
    pub(super) fn counts(&self, (id, generation): Generation) -> bool {
        self.get(id) == Some(generation)
    }

    /// The replicas that have records in this store.
    pub(super) fn replicas(&self) -> Vec<GroupId> {
        self.counting.lock().keys().copied().collect()
    }

    /// The number for a new generation of a replica, higher than all existing ones.
    pub(super) fn next(&self, id: GroupId) -> u64 {
        let counting = self.get(id).unwrap_or(0);
        let mut made = self.made.lock();
        let last = made.entry(id).or_insert(0);
        *last = counting.max(*last) + 1;
        *last
    }

    /// Makes a generation the active one, durably. Its contents must have been synced.
    pub(super) fn set(
        &self,
        engine: &dyn RecordEngine,
        (id, generation): Generation,
    ) -> Result<(), StoreError> {
        self.space.write(&[row(id, generation)])?;
        engine.sync()?;
        self.counting.lock().insert(id, generation);
        Ok(())
    }

    /// Frees the files that merges have replaced. That costs a table, which is cheapest in this space.
    pub(super) fn release_replaced(&self) -> Result<(), StoreError> {
        self.space.release_replaced()
    }

    /// Removes a replica's row, durably.
    pub(super) fn remove(&self, engine: &dyn RecordEngine, id: GroupId) -> Result<(), StoreError> {
        self.space.write(&[(key(id), None)])?;
        engine.sync()?;
        self.counting.lock().remove(&id);
        Ok(())
    }
}

fn row(id: GroupId, generation: u64) -> (Bytes, Option<Bytes>) {
    let key = key(id);
    let value = codec::encode_number(generation, &key);
    (key, Some(value.into()))
}

/// The readable rows, and whether that is all of them. A value of another version is an error: it must not be
/// overwritten.
fn read(space: &dyn EngineSpace) -> Result<(BTreeMap<GroupId, u64>, bool), StoreError> {
    let (mut found, mut is_whole) = (BTreeMap::new(), true);
    for row in space.view()?.rows(Bound::Unbounded, Bound::Unbounded) {
        let read = row.and_then(|(key, value)| {
            let generation = codec::decode_number(&value, &key, "a row of the catalog")?;
            Ok(id_of(&key).map(|id| (id, generation)))
        });
        match read {
            Ok(row) => found.extend(row),
            Err(error) if error.is_damage() => {
                tracing::warn!(%error, "part of the record store's catalog is unreadable");
                is_whole = false;
            }
            Err(error) => return Err(error),
        }
    }
    Ok((found, is_whole))
}

/// The state of a generation according to its space: its position is written last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Found {
    Whole,
    Unfinished,
    /// It was complete once.
    Unreadable,
}

fn look(
    engine: &dyn RecordEngine,
    id: GroupId,
    generations: &[u64],
) -> Result<Vec<(u64, Found)>, StoreError> {
    let look = |generation: &u64| {
        let found = match engine.space(&space_name((id, *generation)))?.get(keys::META) {
            Ok(Some(_)) => Found::Whole,
            Ok(None) => Found::Unfinished,
            Err(_) => Found::Unreadable,
        };
        Ok((*generation, found))
    };
    generations.iter().map(look).collect()
}

/// Chooses the newest complete generation, unless the row names a newer one.
fn choose(found: &[(u64, Found)], row: Option<u64>) -> Option<u64> {
    let row = row.filter(|row| found.iter().any(|(generation, _)| generation == row));
    let newest =
        |kind: Found| found.iter().rev().find(|(_, found)| *found == kind).map(|(generation, _)| *generation);
    newest(Found::Whole).max(row).or_else(|| newest(Found::Unreadable))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_whole_generation_counts_unless_the_row_names_a_newer_one() {
        use Found::{Unfinished, Unreadable, Whole};
        assert_eq!(
            choose(&[(1, Whole), (2, Unfinished)], Some(1)),
            Some(1),
            "a snapshot that never came to its end"
        );
        assert_eq!(
            choose(&[(1, Whole), (2, Whole)], Some(1)),
            Some(2),
            "one that did, and was not switched to"
        );
        assert_eq!(choose(&[(1, Whole), (2, Unfinished)], Some(2)), Some(2), "begun again from the log");
        assert_eq!(
            choose(&[(1, Whole), (2, Unreadable)], Some(2)),
            Some(2),
            "damaged, as opening it will show"
        );
        assert_eq!(choose(&[(1, Whole), (2, Whole)], None), Some(2), "a lost row");
        assert_eq!(choose(&[(1, Whole)], Some(2)), Some(1), "a lost space");
        assert_eq!(choose(&[(1, Unfinished), (2, Unreadable)], None), Some(2));
        assert_eq!(choose(&[(1, Unfinished)], None), None, "nothing was ever there");
    }

    #[test]
    fn the_name_of_a_space_tells_its_generation() {
        let generation = (GroupId { shard: 3, replica: 0xabcd_0000 }, 17);
        assert_eq!(space_name(generation), "00000003-00000000abcd0000-11");
        assert_eq!(generation_of(&space_name(generation)), Some(generation));
        for other in [CATALOG, "", "3-7-1", "00000003-00000000abcd0000", "00000003-00000000abcd0000-11-1"] {
            assert_eq!(generation_of(other), None, "{other}");
        }
    }
}
