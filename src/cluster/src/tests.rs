//! Maps, their changes and plans, over random clusters.

use super::plan::{Seen, plan};
use hapax_core::META_SHARD;
use hapax_raft::base::layout::Layout;
use hapax_wire::ClusterId;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Change, Map, Site, Standing};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn id(number: u64) -> NodeId {
    NodeId::from_u64(number << 16)
}

/// A cluster that was founded by so many nodes.
pub(super) fn founded(nodes: u64, shards: u32, replication: u8) -> Map {
    let row =
        |shard: u64| (0..u64::from(replication)).map(|at| id((shard + at) % nodes + 1).replica(0)).collect();
    let layout = Layout {
        version: 1,
        replication,
        nodes: (1..=nodes).map(|number| (id(number), format!("node-{number}"))).collect(),
        table: (0..u64::from(shards)).map(row).collect(),
    };
    layout.to_map(ClusterId([1; 16]))
}

pub(super) fn join(number: u64, zone: &str) -> Change {
    let site = Site { zone: zone.to_owned(), peer_addr: "p:1".to_owned(), client_addr: "c:1".to_owned() };
    Change::Join { id: id(number), name: format!("node-{number}"), site }
}

/// Carries out plans, each group reaching its row at once, until there is nothing to do; returns how many edits that took.
fn converge(map: &mut Map, seen: &Seen) -> usize {
    for edits in 0..20_000 {
        let changes = plan(map, seen);
        let Some(next) = map.with(&changes).unwrap() else { return edits };
        *map = next;
        let moving = map.rows.iter().filter(|row| row.is_moving());
        let moved: Vec<Change> =
            moving.map(|row| Change::Moved { shard: row.shard, changed: row.changed }).collect();
        if let Some(next) = map.with(&moved).unwrap() {
            *map = next;
        }
    }
    panic!("it does not converge: {:?}", plan(map, seen));
}

fn loads(map: &Map) -> BTreeMap<NodeId, usize> {
    map.nodes.iter().map(|node| (node.id, map.replicas_on(node.id).count())).collect()
}

fn spread(loads: &BTreeMap<NodeId, usize>) -> usize {
    loads.values().max().unwrap() - loads.values().min().unwrap()
}

#[test]
fn a_map_is_read_back_and_a_broken_one_is_not() {
    let map = founded(3, 16, 3);
    let bytes = map.to_bytes().unwrap();
    assert_eq!(Map::from_bytes(&bytes).as_ref(), Ok(&map));
    assert_eq!(map.shards(), 16);
    // A founder may learn the layout from another one.
    assert_eq!(Layout::from_roster(&map.to_roster()).to_map(map.cluster), map);
    assert!(map.row(META_SHARD).is_some() && map.row(16).is_none());
    for cut in 0..bytes.len() {
        assert!(Map::from_bytes(&bytes[..cut]).is_err());
    }
    let mut twice = map.clone();
    twice.rows[0].members[1] = twice.rows[0].members[0];
    assert!(Map::from_bytes(&twice.to_bytes().unwrap()).is_err(), "two replicas on one node");
}

#[test]
fn a_change_made_again_changes_nothing() {
    let map = founded(3, 2, 3).with(&[join(4, "")]).unwrap().unwrap();
    let from = map.rows[0].members[0].replica;
    let changes = [
        Change::Move { shard: 0, from: Some(from), to: Some(id(4)) },
        Change::Stand { id: id(2), standing: Standing::Drains },
        Change::Prefer { shard: 1, leader: id(3) },
    ];
    let changed = map.with(&changes).unwrap().unwrap();
    assert_eq!((changed.version, changed.rows[0].changed, changed.rows[1].changed), (3, 3, 3));
    assert_eq!(changed.with(&changes), Ok(None));
    let moved = Change::Moved { shard: 0, changed: 3 };
    let done = changed.with(std::slice::from_ref(&moved)).unwrap().unwrap();
    assert!(!done.rows[0].is_moving());
    assert_eq!(done.with(&[moved]), Ok(None));
    // Back to the node that it left: under another id.
    let back = Change::Move { shard: 0, from: Some(id(4).replica(1)), to: Some(from.node()) };
    let back = done.with(&[back]).unwrap().unwrap();
    assert!(back.rows[0].staying().contains(&from.node().replica(2)));
}

#[test]
fn a_report_of_an_earlier_row_drops_nothing() {
    let map = founded(4, 1, 3);
    let [first, second] = [map.rows[0].members[0].replica, map.rows[0].members[1].replica];
    let moving = map.with(&[Change::Move { shard: 0, from: Some(first), to: Some(id(4)) }]).unwrap().unwrap();
    let early = Change::Moved { shard: 0, changed: 1 };
    assert_eq!(moving.with(&[early]), Ok(None));
    let add = Change::Move { shard: 0, from: None, to: Some(first.node()) };
    assert!(moving.with(&[add]).is_err(), "a replica is on its way");
    let again = Change::Move { shard: 0, from: Some(second), to: Some(first.node()) };
    assert!(moving.with(&[again]).is_err(), "the node has a replica that still counts");
}

#[test]
fn a_node_that_is_lost_while_it_gets_a_replica_is_replaced() {
    let map = founded(5, 4, 3);
    let from = map.rows[0].members[0].replica;
    let free: Vec<NodeId> = (1..=5)
        .map(id)
        .filter(|node| map.rows[0].members.iter().all(|it| it.replica.node() != *node))
        .collect();
    let moving =
        map.with(&[Change::Move { shard: 0, from: Some(from), to: Some(free[0]) }]).unwrap().unwrap();
    let seen = Seen { lost: BTreeSet::from([free[0]]), ..Seen::default() };
    let replaced = moving.with(&plan(&moving, &seen)).unwrap().unwrap();
    let row = &replaced.rows[0];
    assert!(row.staying().iter().all(|replica| replica.node() != free[0]), "{row:?}");
    assert!(row.members.iter().any(|member| member.replica == from), "its vote may still be needed");
    let early = Change::Moved { shard: 0, changed: moving.rows[0].changed };
    assert_eq!(replaced.with(&[early]), Ok(None));
}

#[test]
fn ids_that_were_lost_long_ago_do_not_keep_others_from_repair() {
    let mut map = founded(5, 16, 3);
    let site = Site { zone: String::new(), peer_addr: "p:1".to_owned(), client_addr: "c:1".to_owned() };
    let back = |new, old: u64| Change::Join { id: id(new), name: format!("node-{old}"), site: site.clone() };
    map = map.with(&[back(11, 1), back(12, 2)]).unwrap().unwrap();
    // Two have come back with new disks; a third one is gone.
    let seen = Seen { lost: BTreeSet::from([id(1), id(2), id(3)]), ..Seen::default() };
    converge(&mut map, &seen);
    assert!(map.rows.iter().all(|row| row.staying().len() == 3));
    let lost = map.rows.iter().flat_map(|row| row.staying()).filter(|it| seen.lost.contains(&it.node()));
    assert_eq!(lost.count(), 0);
    assert!(map.node(id(1)).is_none() && map.node(id(2)).is_none());
}

#[test]
fn nodes_that_join_get_their_share_and_few_replicas_move() {
    let mut map = founded(3, 64, 3);
    map = map.with(&[join(4, ""), join(5, "")]).unwrap().unwrap();
    let total: usize = loads(&map).values().sum();
    let edits = converge(&mut map, &Seen::default());
    assert!(spread(&loads(&map)) <= 1, "{:?}", loads(&map));
    assert_eq!(loads(&map).values().sum::<usize>(), total);
    let moved = map.rows.iter().flat_map(|row| row.staying()).filter(|it| it.incarnation() > 0).count();
    assert!(moved <= total * 2 / 5 + 2, "{moved} of {total} replicas moved in {edits} edits");
}

#[test]
fn one_node_becomes_three_and_each_shard_gets_three_replicas() {
    let mut map = founded(1, 8, 1);
    map.settings.replication = 3;
    map = map.with(&[join(2, "")]).unwrap().unwrap();
    converge(&mut map, &Seen::default());
    assert!(
        map.rows.iter().all(|row| row.staying().len() == 1),
        "two replicas survive no more failures than one"
    );
    map = map.with(&[join(3, "")]).unwrap().unwrap();
    converge(&mut map, &Seen::default());
    assert!(map.rows.iter().all(|row| row.staying().len() == 3));
}

#[test]
fn a_node_that_lost_its_disk_is_replaced_by_the_one_with_its_name() {
    let mut map = founded(3, 16, 3);
    let site = Site { zone: String::new(), peer_addr: "p:1".to_owned(), client_addr: "c:1".to_owned() };
    map = map.with(&[Change::Join { id: id(9), name: "node-2".to_owned(), site }]).unwrap().unwrap();
    let seen = Seen { lost: BTreeSet::from([id(2)]), ..Seen::default() };
    converge(&mut map, &seen);
    assert!(map.node(id(2)).is_none(), "the old one has left");
    assert!(map.rows.iter().all(|row| row.staying().len() == 3));
    assert_eq!(loads(&map).get(&id(9)), Some(&17));
}

#[test]
fn a_drained_node_is_emptied_and_a_removed_one_leaves() {
    let mut map = founded(5, 32, 3);
    let stand = |number, standing| Change::Stand { id: id(number), standing };
    map = map.with(&[stand(1, Standing::Drains), stand(2, Standing::Leaves)]).unwrap().unwrap();
    converge(&mut map, &Seen::default());
    assert_eq!(loads(&map).get(&id(1)), Some(&0));
    assert!(map.node(id(2)).is_none());
    assert!(map.rows.iter().all(|row| row.staying().len() == 3));
}

#[test]
fn a_silent_node_gets_nothing() {
    let mut map = founded(3, 16, 3);
    let site = Site { zone: String::new(), peer_addr: "p:1".to_owned(), client_addr: "c:1".to_owned() };
    map = map.with(&[Change::Join { id: id(9), name: "node-2".to_owned(), site }]).unwrap().unwrap();
    converge(
        &mut map,
        &Seen { silent: BTreeSet::from([id(2)]), lost: BTreeSet::from([id(2)]), ..Seen::default() },
    );
    // Another planner has yet to find out that the old node is lost.
    map = map.with(&[join(2, "")]).unwrap().unwrap();
    let seen = Seen { silent: BTreeSet::from([id(2)]), ..Seen::default() };
    assert_eq!(plan(&map, &seen), []);
}

#[test]
fn when_many_nodes_are_silent_nothing_is_repaired() {
    let map = founded(5, 8, 3);
    let seen = Seen { lost: BTreeSet::from([id(1), id(2)]), ..Seen::default() };
    assert!(plan(&map, &seen).iter().all(|change| !matches!(change, Change::Move { .. })));
}

#[test]
fn replicas_are_spread_over_zones() {
    for (nodes, shards) in [(6_u64, 64), (9, 128), (30, 256)] {
        let mut map = founded(nodes, shards, 3);
        let zones: Vec<Change> = (1..=nodes)
            .map(|number| join(number, ["a", "b", "c"][usize::try_from(number).unwrap() % 3]))
            .collect();
        map = map.with(&zones).unwrap().unwrap();
        converge(&mut map, &Seen::default());
        let zone = |replica: &ReplicaId| map.node(replica.node()).unwrap().site.clone().unwrap().zone;
        for row in &map.rows {
            assert_eq!(row.staying().iter().map(zone).collect::<BTreeSet<_>>().len(), 3, "{row:?}");
        }
        assert!(spread(&loads(&map)) <= 1, "{nodes} nodes, {shards} shards: {:?}", loads(&map));
    }
}
