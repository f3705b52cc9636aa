//! Properties of plans over random clusters, whose moves take random times; and single cases.

use super::draft::stays;
use super::{REPAIR_INTERVAL_MS, Seen, plan, repairs};
use crate::tests::{founded, id, join};
use hapax_core::META_SHARD;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Change, Map, Row, SettingsUpdate, Standing};
use std::collections::{BTreeMap, BTreeSet};

/// A map, with groups that follow it.
struct Model {
    map: Map,
    seen: Seen,
    random: u64,
}

/// The work that converging took.
#[derive(Debug, Default)]
struct Work {
    rounds: usize,
    moves: usize,
}

impl Model {
    fn of(map: Map) -> Self {
        Self { map, seen: Seen::default(), random: 1 }
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 33) % bound
    }

    fn make(&mut self, changes: &[Change]) {
        if let Some(next) = self.map.with(changes).unwrap() {
            self.map = next;
        }
    }

    fn lose(&mut self, node: NodeId) {
        self.seen.silent.insert(node);
        self.seen.lost.insert(node);
    }

    /// One plan, after which each move that can finish does so with a chance of one in `slowness`.
    fn round(&mut self, slowness: u64) -> Vec<Change> {
        let changes = plan(&self.map, &self.seen);
        self.make(&changes);
        let can_finish =
            |row: &&Row| row.is_moving() && !row.arriving().any(|it| self.seen.is_away(it.node()));
        let rows: Vec<Row> = self.map.rows.iter().filter(can_finish).cloned().collect();
        if self.seen.lost.is_empty() {
            let receives = count(rows.iter().flat_map(Row::arriving));
            let gives =
                count(rows.iter().flat_map(|row| &row.members).filter(|it| !it.stays).map(|it| it.replica));
            let limit = usize::from(self.map.settings.moves);
            assert!(receives.values().chain(gives.values()).all(|it| *it <= limit), "{receives:?} {gives:?}");
            assert!(rows.iter().all(|row| row.members.len() <= stays(row).count() + 1), "one at a time");
        }
        let done = rows.iter().filter(|_| self.below(slowness) == 0);
        let done: Vec<Change> =
            done.map(|row| Change::Moved { shard: row.shard, changed: row.changed }).collect();
        self.make(&done);
        changes
    }

    fn converge(&mut self, slowness: u64) -> Work {
        let mut work = Work::default();
        loop {
            let was_moving = self.map.rows.iter().any(Row::is_moving);
            let changes = self.round(slowness);
            if changes.is_empty() && !was_moving {
                return work;
            }
            work.rounds += 1;
            work.moves += changes.iter().filter(|it| matches!(it, Change::Move { .. })).count();
            assert!(work.rounds < 5_000, "it does not converge: {changes:?}");
        }
    }

    /// Checks replication, zones and loads.
    fn check(&self, case: &str) {
        let serving =
            self.map.nodes.iter().filter(|it| it.standing == Standing::Serves && !self.seen.is_away(it.id));
        let zones: BTreeMap<NodeId, &str> =
            serving.map(|it| (it.id, it.site.as_ref().map_or("", |site| site.zone.as_str()))).collect();
        let names: BTreeSet<&str> = zones.values().copied().collect();
        let replicas = self.map.settings.replicas_with(zones.len());
        for row in &self.map.rows {
            assert!(stays(row).all(|it| zones.contains_key(&it.node())), "{case}: {row:?}");
            let used: BTreeSet<&str> = stays(row).map(|it| zones[&it.node()]).collect();
            assert_eq!(
                (row.members.len(), used.len()),
                (replicas, replicas.min(names.len())),
                "{case}: {row:?}"
            );
        }
        let is_even = |counts: &BTreeMap<NodeId, usize>, zone: &str| {
            let nodes = zones.iter().filter(|(_, it)| **it == zone);
            let counts: Vec<usize> = nodes.map(|(node, _)| counts.get(node).copied().unwrap_or(0)).collect();
            counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1
        };
        let loads = count(self.map.rows.iter().flat_map(stays));
        let data = self.map.rows.iter().filter(|row| row.shard != META_SHARD);
        let leaders = count(data.filter_map(|row| stays(row).next()));
        for zone in names {
            assert!(is_even(&loads, zone), "{case}: replicas {loads:?}");
            assert!(replicas == 1 || is_even(&leaders, zone), "{case}: leaders {leaders:?}");
        }
    }
}

fn count(replicas: impl Iterator<Item = ReplicaId>) -> BTreeMap<NodeId, usize> {
    let mut counts = BTreeMap::new();
    replicas.for_each(|it| *counts.entry(it.node()).or_default() += 1);
    counts
}

fn set(update: impl FnOnce(&mut SettingsUpdate)) -> Change {
    let mut values = SettingsUpdate::default();
    update(&mut values);
    Change::Set(values)
}

/// 3 to 30 nodes, 64 to 1024 shards, 0 to 5 zones. `PLAN_SEEDS` asks for more cases.
#[test]
fn random_clusters_settle_evenly_within_the_limits() {
    for seed in 0..std::env::var("PLAN_SEEDS").map_or(30, |seeds| seeds.parse().unwrap()) {
        let (nodes, shards, zones) = (3 + seed * 11 % 28, 64_u32 << (seed % 5), seed % 6);
        let case = format!("seed {seed}: {nodes} nodes, {shards} shards, {zones} zones");
        let mut model = Model { random: seed, ..Model::of(founded(nodes, shards, 3)) };
        let moves = u8::try_from((1 + model.below(3)) * u64::from(shards / 64)).unwrap();
        model.make(&[set(|it| it.moves = Some(moves))]);
        for number in 1..=nodes + 2 {
            let zone = if zones == 0 { String::new() } else { format!("zone-{}", model.below(zones)) };
            model.make(&[join(number, &zone)]);
        }
        // Each event comes while the moves of the last one are under way.
        let first = model.below(nodes + 2);
        model.round(3);
        model.make(&[Change::Stand { id: id(first + 1), standing: Standing::Leaves }]);
        model.round(3);
        match model.below(4) {
            0 => model.make(&[set(|it| it.replication = Some(5))]),
            1 => model.make(&[set(|it| it.replication = Some(1))]),
            _ => model.lose(id((first + 1) % (nodes + 2) + 1)),
        }
        model.converge(2);
        model.check(&case);
        assert!(model.map.node(id(first + 1)).is_none(), "{case}");
    }
}

#[test]
fn a_node_that_joins_a_large_cluster_always_receives_as_much_as_it_may() {
    let mut model = Model::of(founded(29, 1024, 3));
    model.make(&[join(1, "")]);
    model.converge(1);
    model.make(&[join(30, "")]);
    let work = model.converge(1);
    model.check("30 nodes");
    let share = 1025 * 3 / 30;
    assert!(work.moves == share && work.rounds <= share / 2 + 3, "{work:?}");
}

#[test]
fn a_slow_move_does_not_delay_the_others() {
    let mut model = Model::of(founded(3, 16, 3));
    model.make(&[join(4, ""), Change::Move { shard: 0, from: Some(id(1).replica(0)), to: Some(id(4)) }]);
    assert!(matches!(plan(&model.map, &model.seen)[..], [Change::Move { .. }]));
}

#[test]
fn single_replicas_stay_together_and_gain_copies_within_the_limit() {
    let mut model = Model::of(founded(1, 16, 1));
    model.make(&[join(2, "")]);
    assert_eq!(model.converge(1).moves, 0);
    model.make(&[join(3, "")]);
    model.make(&plan(&model.map, &model.seen));
    assert_eq!(plan(&model.map, &model.seen), [], "two replicas are on their way to each node");
    model.converge(2);
    model.check("three nodes");
}

#[test]
fn the_first_map_is_repaired_but_not_evened_out() {
    let mut model = Model::of(founded(5, 1, 3));
    assert_eq!(model.converge(1).rounds, 0);
    model.lose(id(1));
    model.converge(1);
    model.check("one is lost");
}

#[test]
fn the_configured_zones_of_founders_count() {
    let mut model = Model::of(founded(4, 8, 3));
    model.seen.zones = (1..).map(id).zip(["a", "b", "c", "c"].map(str::to_owned)).collect();
    model.make(&[set(|it| it.moves = Some(3))]);
    model.converge(1);
    assert!(model.map.rows.iter().all(|row| row.members_on(id(3)) + row.members_on(id(4)) == 1));
}

#[test]
fn a_move_to_a_lost_node_is_taken_back_if_there_is_no_other() {
    let mut model = Model::of(founded(3, 8, 3));
    model.make(&[join(4, "")]);
    model.make(&plan(&model.map, &model.seen));
    model.lose(id(4));
    model.converge(1);
    model.check("the new node is lost");
}

#[test]
fn a_removed_node_is_replaced_however_many_are_lost() {
    let mut model = Model::of(founded(7, 14, 3));
    [1, 3, 5].into_iter().for_each(|number| model.lose(id(number)));
    model.make(&[Change::Stand { id: id(1), standing: Standing::Leaves }]);
    assert_eq!(model.map.replicas_on(id(1)).count(), model.converge(1).moves);
    assert!(model.map.node(id(1)).is_none());
}

#[test]
fn a_shard_is_repaired_once_an_hour() {
    let mut model = Model::of(founded(3, 4, 3));
    let damaged = |shard, incarnation| BTreeMap::from([(shard, id(2).replica(incarnation))]);
    model.make(&repairs(&model.map, &model.seen, &damaged(1, 0), 5));
    model.converge(1);
    let count = |damaged, now_ms| repairs(&model.map, &model.seen, &damaged, now_ms).len();
    assert_eq!(count(damaged(1, 1), REPAIR_INTERVAL_MS + 4), 0);
    assert_eq!(count(damaged(1, 1), REPAIR_INTERVAL_MS + 5), 1);
    assert_eq!(count((0..4).map(|shard| (shard, id(3).replica(0))).collect(), 6), 2, "others, two at a time");
}

#[test]
fn a_paused_cluster_starts_nothing() {
    let mut model = Model::of(founded(5, 8, 3));
    model.lose(id(1));
    let damaged = BTreeMap::from([(1, id(2).replica(0))]);
    for paused in [true, false] {
        model.make(&[set(|it| it.paused = Some(paused))]);
        assert_eq!(plan(&model.map, &model.seen).is_empty(), paused);
        assert_eq!(repairs(&model.map, &model.seen, &damaged, 0).is_empty(), paused);
    }
}

#[test]
fn the_meta_shard_is_repaired_first_and_led_by_a_survivor() {
    let mut model = Model::of(founded(3, 8, 3));
    model.make(&[join(4, "")]);
    model.lose(id(1));
    model.round(1);
    let nodes: Vec<NodeId> = stays(model.map.row(META_SHARD).unwrap()).map(ReplicaId::node).collect();
    assert_eq!(nodes, [2, 4, 3].map(id));
}
