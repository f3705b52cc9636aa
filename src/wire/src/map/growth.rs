//! How the map orders splits, and routes during them. See `docs/internals/splits.md`.
//!
//! Contract: only the logs say who owns an address; the map hears of it afterwards. Shards split in the order of their numbers,
//! so the rows stay dense. One doubling ends before the next begins, and no replica id is used twice.

use super::recovery::INCARNATIONS_SKIPPED;
use super::{Lineage, Map, MapError, Member, Row, Seed, rule};
use crate::ids::{NodeId, ReplicaId};
use bincode::{Decode, Encode};
use hapax_core::split::{Attempt, Order, Place, Slice};
use hapax_core::{Address, WallTime, limits, tagged};

/// What a map has once a split was ordered. The encoding is frozen.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Growth {
    /// The count of shards at the founding.
    founded: u32,
    /// The count after the last doubling that has ended.
    modulus: u32,
    /// The count that is wanted.
    target: u32,
    /// The attempts of the running doubling, by parent.
    splits: Vec<(u64, SplitStage)>,
    /// The first incarnation of a new row. Those below it were of cancelled children.
    incarnation: u16,
    /// The first incarnation of each range that a recovery has skipped. Lost versions of the map may have had such children.
    skipped: Vec<u16>,
    /// Whether the planner raises the target.
    is_automatic: bool,
}

/// What the map has heard of an attempt. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SplitStage {
    /// Nothing: either shard may own the child's slice.
    Filling,
    /// The child never opens.
    Discarded,
    /// The child serves.
    Open,
    /// The parent has dropped its leftovers.
    Done,
}
tagged!(SplitStage { 1 => Filling, 2 => Discarded, 3 => Open, 4 => Done });

/// One split of the running doubling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MapSplit {
    /// What its parent is asked to do.
    pub order: Order,
    /// How far it is.
    pub stage: SplitStage,
}

/// New values for what a cluster's splits aim at. The others are left alone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ShardsUpdate {
    /// How many data shards the cluster shall have.
    pub target: Option<u32>,
    /// Whether their number doubles by itself.
    pub is_automatic: Option<bool>,
}

impl ShardsUpdate {
    /// Only a new target.
    #[must_use]
    pub fn to(target: u32) -> Self {
        Self { target: Some(target), is_automatic: None }
    }
}

impl std::fmt::Display for ShardsUpdate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let target = self.target.map(|it| format!("shards = {it}"));
        let is_automatic = self.is_automatic.map(|it| format!("auto_split = {it}"));
        write!(f, "settings: {}", Vec::from_iter(target.into_iter().chain(is_automatic)).join(", "))
    }
}

/// A change of the map that concerns splits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SplitChange {
    /// An order of an operator, or of the planner.
    Set(ShardsUpdate),
    /// A shard gets an empty child.
    Start {
        /// The shard.
        parent: u32,
        /// The node of the child's seed.
        node: NodeId,
    },
    /// The parent's leader reports a stage.
    Reached(Attempt, SplitStage),
}

impl Growth {
    /// That of a map in which no split was ordered, or only in versions that it has lost.
    fn of_unsplit(map: &Map) -> Self {
        let shards = map.shards();
        let mut growth = Self {
            founded: shards,
            modulus: shards,
            target: shards,
            splits: Vec::new(),
            incarnation: 1,
            skipped: Vec::new(),
            is_automatic: false,
        };
        map.recoveries.iter().for_each(|_| growth.skip_incarnations());
        growth
    }

    fn skip_incarnations(&mut self) {
        self.skipped.push(self.incarnation);
        self.incarnation = self.incarnation.saturating_add(INCARNATIONS_SKIPPED);
    }

    fn has_opened(&self) -> bool {
        self.splits.iter().any(|(_, stage)| *stage >= SplitStage::Open)
    }

    fn set_target(&mut self, target: u32) -> Result<(), MapError> {
        let least = if self.has_opened() { 2 * self.modulus } else { self.modulus };
        if !doublings(least).any(|count| count == target) {
            let valid: Vec<String> = doublings(least).map(|count| count.to_string()).collect();
            let is_late = doublings(self.founded).any(|count| count == target);
            let why = if is_late {
                "shards have split already, and never merge"
            } else {
                "the number of shards only doubles"
            };
            return Err(rule(format!("{why}: choose one of {}", valid.join(", "))));
        }
        self.target = target;
        Ok(())
    }

    fn note(&mut self, attempt: Attempt, reached: SplitStage) {
        let split = self.splits.get_mut(attempt.parent().shard() as usize);
        if let Some((_, stage)) = split.filter(|(number, _)| *number == attempt.number()) {
            debug_assert!(
                *stage == SplitStage::Filling
                    || (*stage == SplitStage::Discarded) == (reached == SplitStage::Discarded),
                "P10: no child is both open and discarded"
            );
            *stage = reached.max(*stage);
        }

        // A seal may have come before the cancellation.
        if self.has_opened() {
            self.target = self.target.max(2 * self.modulus);
        }
    }

    fn are_all(&self, stage: SplitStage) -> bool {
        self.splits.iter().all(|(_, it)| *it == stage)
    }

    pub(super) fn check(&self, shards: u32) -> Result<(), MapError> {
        let is_valid = self.founded > 0
            && doublings(self.founded).any(|count| count == self.modulus)
            && doublings(self.modulus).any(|count| count == self.target)
            && self.splits.len() <= self.modulus as usize
            && shards as usize == self.modulus as usize + self.splits.len();
        if is_valid { Ok(()) } else { Err(rule("the splits do not fit the rows")) }
    }
}

/// This count, and all that it can double to.
fn doublings(count: u32) -> impl Iterator<Item = u32> {
    std::iter::successors(Some(count.max(1)), |it| it.checked_mul(2)).take_while(|it| *it <= limits::SHARDS)
}

impl Map {
    pub(super) fn growth(&self) -> Option<&Growth> {
        self.rows.last()?.lineage.growth.as_deref()
    }

    pub(super) fn set_growth(&mut self, growth: Option<Growth>) {
        if let Some(meta) = self.rows.last_mut() {
            meta.lineage.growth = growth.map(Box::new);
        }
    }

    /// How many data shards the cluster was founded with.
    #[must_use]
    pub fn founded_shards(&self) -> u32 {
        self.growth().map_or(self.shards(), |it| it.founded)
    }

    /// How many it had when the last doubling ended.
    #[must_use]
    pub fn modulus(&self) -> u32 {
        self.growth().map_or(self.shards(), |it| it.modulus)
    }

    /// How many it shall have.
    #[must_use]
    pub fn target_shards(&self) -> u32 {
        self.growth().map_or(self.shards(), |it| it.target)
    }

    /// Whether that number doubles by itself.
    #[must_use]
    pub fn splits_automatically(&self) -> bool {
        self.growth().is_some_and(|it| it.is_automatic)
    }

    /// Whether it has or shall have more shards than at its founding.
    #[must_use]
    pub fn grows(&self) -> bool {
        self.shards().max(self.target_shards()) > self.founded_shards()
    }

    /// The slices of the shards that are known to serve. Each may have split further.
    pub fn slices(&self) -> impl Iterator<Item = Slice> {
        Slice::all(self.modulus()).flat_map(|slice| match self.split_of(slice.shard()) {
            Some(MapSplit { stage: SplitStage::Open | SplitStage::Done, order }) => {
                vec![order.attempt.kept(), order.attempt.child()]
            }
            _ => vec![slice],
        })
    }

    /// What a recovery of this shard must know of splits.
    #[must_use]
    pub fn place(&self, shard: u32) -> Place {
        let is_child = shard >= self.modulus();
        let Some(split) = self.split_of(if is_child { shard - self.modulus() } else { shard }) else {
            let slice = Slice::new(shard, self.modulus()).ok();
            return slice
                .filter(|it| it.modulus() > self.founded_shards())
                .map_or(Place::Founded, Place::Whole);
        };

        let attempt = split.order.attempt;
        match (is_child, split.stage) {
            (false, SplitStage::Filling) => Place::Giving(attempt),
            (false, SplitStage::Discarded) => Place::Whole(attempt.parent()),
            (false, SplitStage::Open) => Place::Dropping(attempt),
            (false, SplitStage::Done) => Place::Whole(attempt.kept()),
            (true, SplitStage::Filling | SplitStage::Open) => Place::Child(attempt),
            (true, SplitStage::Discarded) => Place::Discarded(attempt),
            (true, SplitStage::Done) => Place::Whole(attempt.child()),
        }
    }

    /// The split of this parent in the running doubling.
    #[must_use]
    pub fn split_of(&self, parent: u32) -> Option<MapSplit> {
        let growth = self.growth()?;
        let (number, stage) = *growth.splits.get(parent as usize)?;
        let attempt = Attempt::new(Slice::new(parent, growth.modulus).ok()?, number).ok()?;
        let child_lost_until =
            self.row(attempt.child().shard())?.lineage.seed.map_or(WallTime::ZERO, |it| it.at);
        Some(MapSplit {
            order: Order { attempt, is_wanted: growth.target > growth.modulus, child_lost_until },
            stage,
        })
    }

    /// All splits of the running doubling.
    pub fn splits(&self) -> impl Iterator<Item = MapSplit> {
        (0..limits::SHARDS).map_while(|parent| self.split_of(parent))
    }

    /// The attempt that has made this shard, unless it is known to be open.
    #[must_use]
    pub fn unopened(&self, child: u32) -> Option<Attempt> {
        let split = self.split_of(child.checked_sub(self.modulus())?)?;
        (split.stage < SplitStage::Open).then_some(split.order.attempt)
    }

    /// The shard of an address, and the attempt that may have taken it from there.
    #[must_use]
    pub fn owner(&self, address: &Address) -> (u32, Option<Attempt>) {
        let parent = address.shard(self.modulus());
        match self.split_of(parent).filter(|it| it.order.attempt.child().contains(address)) {
            None | Some(MapSplit { stage: SplitStage::Discarded, .. }) => (parent, None),
            Some(MapSplit { stage: SplitStage::Filling, order }) => (parent, Some(order.attempt)),
            Some(MapSplit { order, .. }) => (order.attempt.child().shard(), None),
        }
    }

    /// Whether a replica was of a child whose row is gone.
    #[must_use]
    pub fn was_cancelled(&self, shard: u32, replica: ReplicaId) -> bool {
        let is_known = |it: &Growth| {
            replica.incarnation() < it.incarnation && !super::recovery::was_skipped(&it.skipped, replica)
        };
        (self.shards()..limits::SHARDS).contains(&shard) && self.growth().is_some_and(is_known)
    }

    /// The map after this change; none if it changes nothing.
    ///
    /// # Errors
    /// [`MapError::Rule`] says why it cannot be made.
    pub fn with_split(&self, change: SplitChange) -> Result<Option<Self>, MapError> {
        let unsplit = Growth::of_unsplit(self);
        let before = self.growth().unwrap_or(&unsplit);
        let mut growth = before.clone();
        let mut next =
            Self { version: self.version + 1, level: self.level.max(super::LEVEL_OF_SPLITS), ..self.clone() };

        match change {
            SplitChange::Set(update) => {
                update.target.map_or(Ok(()), |target| growth.set_target(target))?;
                growth.is_automatic = update.is_automatic.unwrap_or(growth.is_automatic);
            }
            SplitChange::Start { parent, node } => next.start_split(&mut growth, parent, node)?,
            SplitChange::Reached(attempt, stage) => growth.note(attempt, stage),
        }
        next.end_doubling(&mut growth);
        if growth == *before {
            return Ok(None);
        }

        next.set_growth(Some(growth));
        next.check()?;
        next.to_bytes()?;
        Ok(Some(next))
    }

    /// The shard that splits next, if one is left: one whose child was discarded, or else the first without a child.
    #[must_use]
    pub fn next_parent(&self) -> Option<u32> {
        let growth = self.growth().filter(|it| it.target > it.modulus)?;
        (0..growth.modulus)
            .find(|parent| self.split_of(*parent).is_none_or(|it| it.stage == SplitStage::Discarded))
    }

    fn start_split(&mut self, growth: &mut Growth, parent: u32, node: NodeId) -> Result<(), MapError> {
        let source = self.row(parent).filter(|_| self.next_parent() == Some(parent));
        let source = source.ok_or_else(|| rule(format!("shard {parent} is not the next to split")))?;
        let shard = parent + growth.modulus;
        let first = self.row(shard).map_or(growth.incarnation, |discarded| discarded.next);

        // P8.
        let at = source.lineage.seed.map_or(WallTime::ZERO, |seed| seed.at);
        let seed = Seed { replica: node.replica(first), from: None, epoch: source.epoch(), at };
        let row = Row {
            shard,
            members: vec![Member { replica: seed.replica, stays: true }],
            next: first
                .checked_add(1)
                .ok_or_else(|| rule(format!("shard {shard} has no replica ids left")))?,
            arrived: first,
            repaired_ms: None,
            changed: self.version,
            lineage: Lineage::of_child(
                seed,
                self.row(shard).map_or(&growth.skipped, |it| &it.lineage.skipped),
            ),
        };
        self.rows.retain(|discarded| discarded.shard != shard);
        self.rows.insert(shard as usize, row);

        let split = (self.version, SplitStage::Filling);
        match growth.splits.get_mut(parent as usize) {
            Some(discarded) => *discarded = split,
            None => growth.splits.push(split),
        }
        Ok(())
    }

    /// Ends a doubling whose splits are all done, or all cancelled.
    fn end_doubling(&mut self, growth: &mut Growth) {
        if growth.splits.len() == growth.modulus as usize && growth.are_all(SplitStage::Done) {
            growth.modulus *= 2;
            growth.splits.clear();
        }

        if growth.target == growth.modulus && growth.are_all(SplitStage::Discarded) {
            let children = growth.modulus..limits::SHARDS;
            let removed = self.rows.extract_if(.., |row| children.contains(&row.shard));
            growth.incarnation = removed.map(|row| row.next).fold(growth.incarnation, u16::max);
            growth.splits.clear();
        }
    }

    /// Leaves the replica ids that lost versions may have given to children unused.
    pub(super) fn skip_children(&mut self) {
        let mut growth = self.growth().cloned();
        growth.iter_mut().for_each(Growth::skip_incarnations);
        self.set_growth(growth);
    }

    /// What a cluster that is restored with this many equal shards keeps of this one's splits. One that was wanted begins again.
    pub(super) fn restored_growth(&self, shards: u32) -> Option<Growth> {
        let before = self.growth().cloned();
        let before = before.or_else(|| (shards != self.shards()).then(|| Growth::of_unsplit(self)))?;
        Some(Growth { modulus: shards, target: before.target.max(shards), splits: Vec::new(), ..before })
    }
}

#[cfg(test)]
mod tests {
    use super::SplitStage::{Discarded, Done, Open};
    use super::*;
    use crate::ClusterId;

    fn node() -> NodeId {
        NodeId::from_u64(1 << 16)
    }

    fn founded(shards: usize) -> Map {
        Map::founded(
            ClusterId([1; 16]),
            1,
            &[(node(), "one".to_owned())],
            &vec![vec![node().replica(0)]; shards],
        )
    }

    fn change(map: &mut Map, change: SplitChange) {
        *map = map.with_split(change).unwrap().unwrap();
        assert_eq!(Map::from_bytes(&map.to_bytes().unwrap()).as_ref(), Ok(&*map));
    }

    fn target(count: u32) -> SplitChange {
        SplitChange::Set(ShardsUpdate::to(count))
    }

    fn start(map: &mut Map) -> Attempt {
        let parent = map.next_parent().unwrap();
        change(map, SplitChange::Start { parent, node: node() });
        map.split_of(parent).unwrap().order.attempt
    }

    #[test]
    fn the_count_only_doubles_and_one_doubling_ends_before_the_next() {
        let mut map = founded(3);
        let refusal = map.with_split(target(9)).unwrap_err().to_string();
        assert!(refusal.ends_with("3, 6, 12, 24, 48, 96, 192, 384, 768"), "{refusal}");
        assert_eq!(map.with_split(target(3)), Ok(None));

        change(&mut map, target(12));
        for attempt in [(); 3].map(|()| start(&mut map)) {
            assert_eq!((map.modulus(), map.next_parent()), (3, None));
            change(&mut map, SplitChange::Reached(attempt, Done));
        }
        assert_eq!(start(&mut map).child(), Slice::new(6, 12).unwrap());
    }

    #[test]
    fn a_seal_overrules_a_cancellation() {
        let mut map = founded(2);
        change(&mut map, target(4));
        let [first, second] = [(); 2].map(|()| start(&mut map));
        change(&mut map, target(2));
        change(&mut map, SplitChange::Reached(first, Discarded));
        change(&mut map, SplitChange::Reached(second, Open));

        assert_eq!((map.target_shards(), map.next_parent()), (4, Some(0)));
        assert!(map.with_split(target(2)).is_err());
    }

    #[test]
    fn a_new_attempt_has_new_replicas_and_takes_no_report_of_the_last() {
        for is_cancelled in [false, true] {
            let mut map = founded(1);
            change(&mut map, target(2));
            let discarded = SplitChange::Reached(start(&mut map), Discarded);
            let old = map.rows[1].members[0].replica;
            change(&mut map, discarded);
            if is_cancelled {
                change(&mut map, target(1));
                assert!(map.shards() == 1 && map.was_cancelled(1, old));
                change(&mut map, target(2));
            }

            start(&mut map);
            assert!(!map.rows[1].keeps(old));
            assert_eq!(map.with_split(discarded), Ok(None));
        }
    }

    #[test]
    fn a_child_that_only_a_lost_map_had_is_kept_and_its_id_is_not_reused() {
        for was_ordered in [false, true] {
            let mut known = founded(1);
            let mut lost = known.with_split(target(2)).unwrap().unwrap();
            if was_ordered {
                known = lost.clone();
            }
            start(&mut lost);
            let unknown = lost.rows[1].members[0].replica;

            let mut map = known.recovered(node(), WallTime(5), 7).unwrap();
            map = map.with_split(target(2)).unwrap().unwrap_or(map);
            assert!(!map.was_cancelled(1, unknown));
            start(&mut map);
            assert!(map.rows[1].keeps(unknown) && map.rows[1].is_old(unknown));
        }
    }

    #[test]
    fn a_restore_has_equal_shards_and_keeps_the_target() {
        let mut map = founded(3);
        let restore = |map: &Map, shards| {
            map.restored_with(shards, ClusterId([2; 16]), map.nodes[0].clone(), 0, WallTime(5))
        };
        assert_eq!(restore(&map, 3).unwrap().growth(), None);
        assert_eq!(restore(&map, 6).unwrap().place(4), Place::Whole(Slice::new(4, 6).unwrap()));
        assert!(restore(&map, 4).is_err());

        change(&mut map, target(12));
        start(&mut map);
        for shards in [3, 6] {
            let restored = restore(&map, shards).unwrap();
            assert_eq!((restored.shards(), restored.founded_shards()), (shards, 3));
            assert_eq!((restored.target_shards(), restored.next_parent()), (12, Some(0)));
        }
    }
}
