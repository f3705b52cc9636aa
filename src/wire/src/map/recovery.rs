//! How the map records shards that have lost their quorum, and clusters restored from a backup.
//!
//! Contract: such a shard restarts as a group of one new replica, the *seed*, in the next token epoch. The replicas
//! that it had are *old*: stopped, and kept until an operator drops them. No replica id is used twice, including the ids that
//! only lost versions of the map have named.

use super::growth::Growth;
use super::{Map, MapError, MapNode, Member, Row, Standing, rule};
use crate::ClusterId;
use crate::ids::{NodeId, ReplicaId};
use bincode::{Decode, Encode};
use hapax_core::regions::Losses;
use hapax_core::split::Attempt;
use hapax_core::{META_SHARD, Token, WallTime, shard_name};

/// Incarnations that a recovery of the meta shard skips in each row: lost versions of the map may have used them.
pub(super) const INCARNATIONS_SKIPPED: u16 = 100;
/// Versions that it skips at least, for the same reason.
const VERSIONS_SKIPPED: u64 = 1 << 32;

/// What recoveries and restores have left of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    /// The replica that the present group began with; `None` for the group that the cluster was founded with.
    pub seed: Option<Seed>,
    /// Replicas of earlier groups.
    pub old: Vec<ReplicaId>,
    /// The first incarnation of each range that was skipped.
    pub(super) skipped: Vec<u16>,
    /// In the row of the meta shard: the splits of the cluster.
    pub(super) growth: Option<Box<Growth>>,
    /// In the row of the meta shard: the losses of the cluster.
    pub(super) losses: Option<Box<Losses>>,
}
hapax_core::fields_except!(Lineage { seed, old, skipped } growth, losses);

impl Lineage {
    pub(super) fn of_child(seed: Seed, skipped: &[u16]) -> Self {
        Self { seed: Some(seed), skipped: skipped.to_vec(), ..Self::default() }
    }
}

/// Whether a replica is in one of the ranges that begin at these incarnations.
pub(super) fn was_skipped(firsts: &[u16], replica: ReplicaId) -> bool {
    firsts
        .iter()
        .any(|first| (*first..first.saturating_add(INCARNATIONS_SKIPPED)).contains(&replica.incarnation()))
}

/// The first replica of a group that was recovered or restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Seed {
    /// Its id.
    pub replica: ReplicaId,
    /// The replica on the same node whose records it gets; `None` if they come from a backup, or there are none.
    pub from: Option<ReplicaId>,
    /// The epoch of its tokens.
    pub epoch: u8,
    /// When it was ordered. Records from before may be missing.
    pub at: WallTime,
}

/// What a seed is written for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It is the empty child of this split.
    Split(Attempt),
    /// It replaces a group that was lost.
    Recovery,
}

impl Row {
    /// The epoch of the shard's tokens.
    #[must_use]
    pub fn epoch(&self) -> u8 {
        self.lineage.seed.map_or(0, |seed| seed.epoch)
    }

    /// The seed that would recover this shard on `node`.
    #[must_use]
    pub fn next_seed(&self, node: NodeId, from: Option<ReplicaId>, at: WallTime) -> Seed {
        Seed { replica: node.replica(self.next), from, epoch: self.epoch().saturating_add(1), at }
    }

    /// Whether a replica belongs to a group that a recovery has replaced.
    #[must_use]
    pub fn is_old(&self, replica: ReplicaId) -> bool {
        self.lineage.seed.is_some_and(|seed| replica.incarnation() < seed.replica.incarnation())
    }

    /// Whether a node must keep the data of a replica: the row names it, or knows nothing about it.
    #[must_use]
    pub fn keeps(&self, replica: ReplicaId) -> bool {
        self.members.iter().any(|member| member.replica == replica)
            || self.lineage.old.contains(&replica)
            || was_skipped(&self.lineage.skipped, replica)
    }

    pub(super) fn recover(&mut self, seed: Seed) -> Result<(), MapError> {
        let shard = shard_name(self.shard);
        if self.lineage.seed.is_some_and(|made| made == Seed { replica: made.replica, ..seed }) {
            return Ok(());
        }
        if self.shard == META_SHARD {
            return Err(rule("the meta shard has a quorum: it needs no recovery"));
        }
        if seed.epoch <= self.epoch() {
            return Err(rule(format!("shard {shard} was recovered in the meantime")));
        }
        if seed.from.is_some_and(|from| from.node() != seed.replica.node() || !self.keeps(from)) {
            return Err(rule(format!("the node has no such replica of shard {shard}")));
        }
        // The planner may have used incarnations since the order was made.
        self.begin_with(Seed { replica: seed.replica.node().replica(self.next), ..seed })
    }

    fn begin_with(&mut self, seed: Seed) -> Result<(), MapError> {
        if seed.epoch > Token::EPOCH_MAX {
            return Err(rule(format!(
                "shard {} has used all {} token epochs",
                shard_name(self.shard),
                Token::EPOCH_MAX
            )));
        }
        // The group does not grow before its leader has reported that the seed is written.
        self.arrived = seed.replica.incarnation();
        self.use_incarnations(1)?;
        let old = std::mem::replace(&mut self.members, vec![Member { replica: seed.replica, stays: true }]);
        self.lineage.old.extend(old.iter().map(|member| member.replica));
        self.lineage.seed = Some(seed);
        Ok(())
    }

    fn use_incarnations(&mut self, count: u16) -> Result<(), MapError> {
        let exhausted = || rule(format!("shard {} has no replica ids left", shard_name(self.shard)));
        self.next = self.next.checked_add(count).ok_or_else(exhausted)?;
        Ok(())
    }

    pub(super) fn drop_old(&mut self, seed: ReplicaId) -> Result<(), MapError> {
        // A later seed may still be reading one of them.
        if self.lineage.seed.is_none_or(|it| it.replica != seed) {
            return Err(rule(format!(
                "shard {} was recovered again in the meantime",
                shard_name(self.shard)
            )));
        }
        self.lineage.old.clear();
        Ok(())
    }
}

impl Map {
    /// The seed of a shard, while its node may still have to write it. A directory that lacks it later is an old copy: a second
    /// seed would lead alone, and grant the shard's keys again. A restore writes its seeds before its node starts.
    #[must_use]
    pub fn due_seed(&self, shard: u32) -> Option<(Seed, Origin)> {
        let row = self.row(shard)?;
        let seed = row.lineage.seed?;
        if row.lineage.old.is_empty() {
            return Some((seed, Origin::Split(self.unopened(shard)?)));
        }
        (seed.replica.incarnation() >= row.arrived).then_some((seed, Origin::Recovery))
    }

    pub(super) fn lose(&mut self, id: NodeId) {
        if let Some(node) = self.nodes.iter_mut().find(|node| node.id == id) {
            node.standing = Standing::Leaves;
        }
    }

    /// The map with which the meta shard begins again on `node`, empty. Its version is above any that the lost nodes can
    /// have had; `random` keeps two recoveries from choosing the same.
    ///
    /// # Errors
    /// [`MapError::Rule`] if the map does not have the node, or ids or epochs are exhausted.
    pub fn recovered(&self, node: NodeId, at: WallTime, random: u64) -> Result<Self, MapError> {
        let mut next = self.beginning(random);
        next.skip_children();
        for row in &mut next.rows {
            row.lineage.skipped.push(row.next);
            row.use_incarnations(INCARNATIONS_SKIPPED)?;
            if row.shard == META_SHARD {
                row.begin_with(row.next_seed(node, None, at))?;
            }
        }
        next.check()?;
        Ok(next)
    }

    /// The first map of a cluster that is restored from a backup of this one: a single node with a seed of each shard. Every
    /// epoch is above `epoch` and above all that this map has.
    ///
    /// # Errors
    /// [`MapError::Rule`] if the epochs are exhausted.
    pub fn restored(
        &self,
        cluster: ClusterId,
        node: MapNode,
        epoch: u8,
        at: WallTime,
    ) -> Result<Self, MapError> {
        self.restored_with(self.modulus(), cluster, node, epoch, at)
    }

    /// The same with this many data shards.
    ///
    /// # Errors
    /// [`MapError::Rule`], also if the cluster cannot have grown to that number.
    pub fn restored_with(
        &self,
        shards: u32,
        cluster: ClusterId,
        node: MapNode,
        epoch: u8,
        at: WallTime,
    ) -> Result<Self, MapError> {
        let declared = self.losses().and_then(Losses::declared).map(|gap| gap.floor.epoch());
        let epoch = self.rows.iter().map(Row::epoch).chain(declared).fold(epoch, u8::max).saturating_add(1);
        let seed = Seed { replica: node.id.replica(1), from: None, epoch, at };
        // Node ids are random.
        let mut next = self.beginning(node.id.as_u64() >> 16);
        (next.cluster, next.nodes) = (cluster, vec![node]);
        // Paused, it would stay at one replica.
        next.settings.paused = false;

        let empty = |shard| Row {
            shard,
            members: Vec::new(),
            next: seed.replica.incarnation(),
            arrived: 0,
            repaired_ms: self.row(shard).and_then(|row| row.repaired_ms),
            changed: next.version,
            lineage: Lineage::default(),
        };
        next.rows = (0..shards).chain([META_SHARD]).map(empty).collect();
        next.rows.iter_mut().try_for_each(|row| row.begin_with(seed))?;

        if let Some(growth) = self.restored_growth(shards) {
            next.level = next.level.max(super::LEVEL_OF_SPLITS);
            next.set_growth(Some(growth));
        }
        next.check()?;
        Ok(next)
    }

    /// Whether two maps come from different recoveries or restores of the same cluster. Neither may replace the other: each
    /// has replicas that the other would destroy.
    #[must_use]
    pub fn has_diverged_from(&self, other: &Self) -> bool {
        self.recoveries.iter().zip(&other.recoveries).any(|(own, other)| own != other)
    }

    fn beginning(&self, random: u64) -> Self {
        let version = self.version.saturating_add(VERSIONS_SKIPPED + random % (VERSIONS_SKIPPED / 2));
        let level = self.level.max(super::LEVEL_CHANGED);
        let mut next = Self { version, level, ..self.clone() };
        next.recoveries.push(version);
        // No report about an earlier row applies to these.
        next.rows.iter_mut().for_each(|row| row.changed = version);
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map::{Change, ShardsUpdate, SplitChange, SplitStage};

    const NOW: WallTime = WallTime(1_000);

    fn node(number: u64) -> NodeId {
        NodeId::from_u64(number << 16)
    }

    fn founded() -> Map {
        let nodes: Vec<_> = (1..=4).map(|number| (node(number), format!("node-{number}"))).collect();
        Map::founded(ClusterId([1; 16]), 3, &nodes, &[(1..=3).map(|it| node(it).replica(0)).collect()])
    }

    fn recover(map: &Map, on: u64) -> Change {
        Change::Recover { shard: 0, seed: map.rows[0].next_seed(node(on), Some(node(on).replica(0)), NOW) }
    }

    #[test]
    fn of_two_recoveries_of_a_shard_one_is_made_once() {
        let map = founded();
        let recovered = map.with(&[recover(&map, 1)]).unwrap().unwrap();
        assert_eq!(
            (recovered.rows[0].by_preference(), recovered.rows[0].epoch()),
            (vec![node(1).replica(1)], 1)
        );
        assert_eq!(recovered.with(&[recover(&map, 1)]), Ok(None));
        assert!(recovered.with(&[recover(&map, 2)]).is_err());
        assert!(map.with(&[recover(&map, 4)]).is_err(), "it has no replica");
    }

    #[test]
    fn a_seed_is_due_until_it_has_reported_or_its_child_is_open() {
        let origin = |map: &Map, shard| map.due_seed(shard).map(|(_, origin)| origin);
        let split = |map: &Map, change| map.with_split(change).unwrap().unwrap();
        assert_eq!(origin(&founded(), 0), None);

        let recovered = founded().with(&[recover(&founded(), 1)]).unwrap().unwrap();
        assert_eq!(origin(&recovered, 0), Some(Origin::Recovery));
        let leave = Change::Move { shard: 0, from: Some(node(1).replica(1)), to: Some(node(2)) };
        assert_eq!(origin(&recovered.with(&[leave]).unwrap().unwrap(), 0), Some(Origin::Recovery));

        let report = Change::Moved { shard: 0, changed: recovered.rows[0].changed };
        let reported = recovered.with(&[report]).unwrap().unwrap();
        assert_eq!(origin(&reported, 0), None);

        let ordered = split(&reported, SplitChange::Set(ShardsUpdate::to(2)));
        let started = split(&ordered, SplitChange::Start { parent: 0, node: node(2) });
        let attempt = started.unopened(1).unwrap();
        assert_eq!(origin(&started, 1), Some(Origin::Split(attempt)));
        assert_eq!(origin(&split(&started, SplitChange::Reached(attempt, SplitStage::Open)), 1), None);
    }

    #[test]
    fn old_replicas_are_kept_until_they_are_dropped_for_the_newest_seed() {
        let once = founded().with(&[recover(&founded(), 1)]).unwrap().unwrap();
        let twice = once.with(&[recover(&once, 2)]).unwrap().unwrap();
        let drop = [Change::DropOld { shard: 0, seed: node(1).replica(1) }];
        assert!(twice.rows[0].keeps(node(2).replica(0)) && twice.with(&drop).is_err());
        assert!(!once.with(&drop).unwrap().unwrap().rows[0].keeps(node(2).replica(0)));
    }

    #[test]
    fn a_replica_that_only_a_lost_map_named_is_kept_and_its_id_is_not_reused() {
        let moved = [Change::Move { shard: 0, from: Some(node(1).replica(0)), to: Some(node(4)) }];
        let lost = founded().with(&moved).unwrap().unwrap();
        let unknown = lost.rows[0].members[0].replica;
        let recovered = founded().recovered(node(1), NOW, 7).unwrap();
        assert!(recovered.version > lost.version && recovered.rows[0].keeps(unknown));
        assert!(!recovered.with(&moved).unwrap().unwrap().rows[0].staying().contains(&unknown));
    }

    #[test]
    fn a_restore_is_refused_when_no_epoch_is_left() {
        let restore = |epoch| founded().restored(ClusterId([2; 16]), founded().nodes.remove(0), epoch, NOW);
        assert_eq!(restore(Token::EPOCH_MAX - 1).unwrap().rows[0].epoch(), Token::EPOCH_MAX);
        assert!(restore(Token::EPOCH_MAX).is_err() && restore(u8::MAX).is_err());
    }
}
