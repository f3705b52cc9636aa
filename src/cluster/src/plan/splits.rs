//! When the next split begins, and when the number of shards should double.

use super::draft::{Draft, Seen, stays};
use hapax_core::limits;
use hapax_wire::map::{Map, SplitChange, SplitStage, Standing};
use std::collections::BTreeSet;

/// The mean shard should have no more records than this, and no more bytes on disk.
const SHARD_RECORDS_MAX: u64 = 200_000_000;
const SHARD_BYTES_MAX: u64 = 50_000_000_000;

/// Why the next shard gets no child now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// See [`hapax_wire::map::Settings::paused`].
    #[error("`hapax cluster set --paused false`")]
    Paused,
    /// The parent is not whole.
    #[error("its replicas, which are being moved or do not answer")]
    Parent,
    /// About one child is filled on each node at a time.
    #[error("an earlier split")]
    Turn,
    /// Too few nodes can take a replica of the child.
    #[error("enough nodes with room for another replica")]
    Receivers,
}

/// The split that is due, or its parent and what that waits for; `None` if every shard that shall split has its child.
#[must_use]
pub fn next(map: &Map, seen: &Seen) -> Option<Result<SplitChange, (u32, Obstacle)>> {
    let parent = map.row(map.next_parent()?)?;
    let draft = Draft::new(map, seen);
    let filling = map.splits().filter(|split| split.stage == SplitStage::Filling).count();
    let has_room = (filling + 1) * stays(parent).count() <= draft.usable().len();
    let receivers = draft.usable().into_iter().filter(|node| draft.can_receive(*node));

    let obstacle = match receivers.min_by_key(|node| draft.load(*node)) {
        _ if map.settings.paused => Obstacle::Paused,
        _ if parent.is_moving() || stays(parent).any(|it| seen.is_away(it.node())) => Obstacle::Parent,
        Some(node) if has_room => return Some(Ok(SplitChange::Start { parent: parent.shard, node })),
        _ if filling > 0 => Obstacle::Turn,
        _ => Obstacle::Receivers,
    };
    Some(Err((parent.shard, obstacle)))
}

/// What some replicas of data shards hold together. A hash spreads the records, so any of them tell the size of all.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sample {
    /// How many they are.
    pub replicas: u64,
    /// Their records.
    pub records: u64,
    /// Their bytes on disk.
    pub bytes: u64,
}

/// Why the number of shards should double, if it should. Load is no cause: on the same cores, more shards are slower.
#[must_use]
pub fn cause_to_double(map: &Map, sample: Sample) -> Option<String> {
    let shards = map.shards();
    if map.target_shards() != map.modulus() || shards != map.modulus() || 2 * shards > limits::SHARDS {
        return None;
    }

    // Of several nodes with one name, all but one have lost their disks.
    let serving = map.nodes.iter().filter(|node| node.standing == Standing::Serves);
    let nodes = serving.map(|node| &node.name).collect::<BTreeSet<_>>().len();
    let records = sample.records.checked_div(sample.replicas).unwrap_or(0);
    let bytes = sample.bytes.checked_div(sample.replicas).unwrap_or(0);
    if records > SHARD_RECORDS_MAX {
        Some(format!("the mean shard has {} million records", records / 1_000_000))
    } else if bytes > SHARD_BYTES_MAX {
        Some(format!("the mean shard has {} GB", bytes / 1_000_000_000))
    } else {
        (nodes >= 2 * shards as usize)
            .then(|| format!("{nodes} nodes serve, at least twice the number of shards"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::ids::NodeId;
    use hapax_wire::map::ShardsUpdate;

    fn node(number: u64) -> NodeId {
        NodeId::from_u64(number << 16)
    }

    fn founded(nodes: u64, shards: usize) -> Map {
        let named: Vec<_> = (1..=nodes).map(|it| (node(it), it.to_string())).collect();
        let row: Vec<_> = (1..=3).map(|it| node(it).replica(0)).collect();
        Map::founded(hapax_wire::ClusterId([1; 16]), 3, &named, &vec![row; shards])
    }

    fn changed(map: &Map, change: SplitChange) -> Map {
        map.with_split(change).unwrap().unwrap()
    }

    #[test]
    fn the_count_should_double_for_large_shards_or_many_nodes_unless_it_does_already() {
        let sample = |records, bytes| Sample { replicas: 2, records, bytes };
        let map = founded(5, 3);
        assert_eq!(cause_to_double(&map, sample(400_000_000, 100_000_000_000)), None);
        assert_eq!(cause_to_double(&map, Sample { bytes: u64::MAX, ..Sample::default() }), None);

        assert_eq!(
            cause_to_double(&map, sample(402_000_000, 0)).unwrap(),
            "the mean shard has 201 million records"
        );
        assert_eq!(cause_to_double(&map, sample(0, 102_000_000_000)).unwrap(), "the mean shard has 51 GB");
        assert!(cause_to_double(&founded(6, 3), Sample::default()).is_some());

        for map in [changed(&map, SplitChange::Set(ShardsUpdate::to(6))), founded(3, 513)] {
            assert_eq!(cause_to_double(&map, sample(u64::MAX, 0)), None);
        }
    }

    #[test]
    fn a_split_waits_for_a_whole_parent_for_room_and_for_its_turn() {
        assert_eq!(next(&founded(3, 2), &Seen::default()), None);
        let mut map = changed(&founded(3, 2), SplitChange::Set(ShardsUpdate::to(4)));

        let silent = Seen { silent: [node(2)].into(), ..Seen::default() };
        assert_eq!(next(&map, &silent), Some(Err((0, Obstacle::Parent))));
        let full = Seen { full: [node(2)].into(), ..Seen::default() };
        assert_eq!(next(&map, &full), Some(Err((0, Obstacle::Receivers))));

        map = changed(&map, next(&map, &Seen::default()).unwrap().unwrap());
        assert_eq!(next(&map, &Seen::default()), Some(Err((1, Obstacle::Turn))));
        map.settings.paused = true;
        assert_eq!(next(&map, &Seen::default()), Some(Err((1, Obstacle::Paused))));
    }
}
