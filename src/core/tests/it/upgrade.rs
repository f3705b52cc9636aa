//! Logs of earlier versions, replayed: same records, same replies, same digests.
//!
//! `tests/golden/format_N.txt` was written by the last version whose newest format was N. Each line is an
//! entry of its log, the rolling digest after it, and the hash of the replies that it gave; an empty line
//! begins a new log, and `region N` the log of a region that has N entries. `shard HEX` has the
//! state and the split with which a log begins. Replicas of both versions apply such entries side by side while a
//! cluster is upgraded; where one made another record of one of them, the digests would differ and one of the two
//! be halted.

use crate::world::World;
use hapax_core::command::Batch;
use hapax_core::regions::ShardRoutes;
use hapax_core::split::ShardSplit;
use hapax_core::{ShardState, apply_entry};

fn bytes(hex: &str) -> Vec<u8> {
    let digits = hex.as_bytes().chunks(2);
    digits.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap()).collect()
}

#[test]
fn entries_of_format_1_do_what_they_always_did() {
    replay(include_str!("../golden/format_1.txt"));
}

#[test]
fn entries_of_format_2_do_what_they_always_did() {
    replay(include_str!("../golden/format_2.txt"));
}

/// Also those of both regions of a route.
#[test]
fn entries_of_format_3_do_what_they_always_did() {
    replay(include_str!("../golden/format_3.txt"));
}

/// Also those of both sides of a split.
#[test]
fn entries_of_format_4_do_what_they_always_did() {
    replay(include_str!("../golden/format_4.txt"));
}

fn replay(logs: &str) {
    let mut world = World::new();
    let mut routes = ShardRoutes::default();
    let mut split = ShardSplit::default();
    let mut commands = 0;
    let config = bincode::config::standard();
    for (number, line) in (1..).zip(logs.lines()) {
        if line.is_empty() {
            world = World::new();
            routes = ShardRoutes::default();
            continue;
        }
        if let Some(index) = line.strip_prefix("region ") {
            world.state = ShardState { index: index.parse().unwrap(), ..ShardState::new(0, 0) };
            continue;
        }
        if let Some(start) = line.strip_prefix("shard ") {
            (world.state, split) = bincode::decode_from_slice(&bytes(start), config).unwrap().0;
            continue;
        }
        let [entry, digest, replies] = line.split(' ').collect::<Vec<_>>().try_into().unwrap();
        let (batch, _): (Batch, usize) = bincode::decode_from_slice(&bytes(entry), config).unwrap();
        assert_eq!(bincode::encode_to_vec(&batch, config).unwrap(), bytes(entry), "line {number}");
        commands += batch.commands.len();
        let index = world.state.index + 1;
        let answered = apply_entry(
            &mut world.state,
            &mut routes,
            &mut split,
            &batch,
            index,
            &mut world.records,
            |_, _| (),
        )
        .unwrap();
        assert_eq!(format!("{:032x}", world.state.digest), digest, "line {number}: {:?}", batch.commands);
        let answered = bincode::encode_to_vec(&answered, config).unwrap();
        assert_eq!(format!("{:016x}", xxhash_rust::xxh3::xxh3_64(&answered)), replies, "line {number}");
    }
    assert!(commands > 200, "{commands}");
}
