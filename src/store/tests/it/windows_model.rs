//! Windows against a plain map: random histories, with sizes so small that every run seals, joins and rewrites.

use crate::records_restart::{Reference, command_of};
use crate::records_support::{Home, ID, Replica, address, apply_entry, batch, claim, complete};
use crate::windows_support::{held, reclaim, tiny};
use hapax_core::{Batch, Command, ShardState, apply_batch, content_digest};
use hapax_store::records::SnapshotSource;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};

const KEYS: u64 = 120;

#[derive(Clone, Debug)]
enum Step {
    Apply {
        later_ms: u64,
        verbs: Vec<(u64, u8)>,
    },
    /// Claims and completes some keys.
    Run {
        keys: Vec<u64>,
        retention_ms: u64,
    },
    Write,
    Sync,
    Reclaim,
    Restart,
    Reinstall,
    /// Checks the view that was kept, and keeps a new one.
    View,
}

fn step() -> impl Strategy<Value = Step> {
    let retention_ms = prop_oneof![3 => 100u64..3_000, 1 => 3_000u64..90_000];
    prop_oneof![
        12 => (0u64..300, vec((0..KEYS, 0u8..9), 0..12)).prop_map(|(later_ms, verbs)| Step::Apply { later_ms, verbs }),
        8 => (vec(0..KEYS, 1..10), retention_ms).prop_map(|(keys, retention_ms)| Step::Run { keys, retention_ms }),
        6 => Just(Step::Write),
        6 => Just(Step::Sync),
        3 => Just(Step::Reclaim),
        2 => prop_oneof![4 => Just(Step::Restart), 1 => Just(Step::Reinstall), 4 => Just(Step::View)],
    ]
}

struct World {
    /// Dropped before the store, whose files it keeps.
    view: Option<(SnapshotSource, u128)>,
    replica: Option<Replica>,
    home: Home,
    reference: Reference,
    state: ShardState,
    log: Vec<Batch>,
    windows_max: usize,
}

impl World {
    fn new(home: Home) -> Self {
        let replica = Some(home.replica());
        let state = ShardState::new(ID.shard, 0);
        Self {
            view: None,
            replica,
            home,
            reference: Reference::default(),
            state,
            log: Vec::new(),
            windows_max: 0,
        }
    }

    fn replica(&mut self) -> &mut Replica {
        self.replica.as_mut().expect("it is open")
    }

    fn take(&mut self, step: &Step) {
        let nonce = (self.state.index + 1) * 100;
        match step {
            Step::Apply { later_ms, verbs } => {
                let command =
                    |((key, verb), i): (&(u64, u8), u64)| command_of(&self.reference, *key, *verb, nonce + i);
                self.apply(*later_ms, verbs.iter().zip(1..).map(command).collect());
            }
            Step::Run { keys, retention_ms } => {
                self.apply(1, keys.iter().zip(1..).map(|(key, i)| claim(*key, nonce + i, 1_000)).collect());
                let done = |key: &u64| complete(*key, self.reference.token(*key), &[7; 40], *retention_ms);
                self.apply(1, keys.iter().map(done).collect());
            }
            Step::Write => self.replica().write(),
            Step::Sync => self.replica().sync(),
            Step::Reclaim => reclaim(self.replica()),
            Step::Restart => self.restart(),
            Step::Reinstall => self.reinstall(),
            Step::View => self.view(),
        }
        self.windows_max =
            self.windows_max.max(self.replica.as_ref().map_or(0, |it| it.shard.stats().windows));
    }

    fn apply(&mut self, later_ms: u64, commands: Vec<Command>) {
        let index = self.state.index + 1;
        let batch = batch(self.state.time.0 + later_ms, commands);
        let expected = apply_batch(&mut self.state, &batch, index, &mut self.reference).expect("it applies");
        assert_eq!(self.replica().apply(&batch), expected, "the replies to entry {index}");
        self.log.push(batch);
    }

    /// Loses what is pending, interrupts the running job, and replays the log.
    fn restart(&mut self) {
        self.view = None;
        self.replica = None;
        let mut replica = self.home.replica();
        for index in replica.state.index + 1..=self.state.index {
            let batch = &self.log[usize::try_from(index - 1).expect("small")];
            apply_entry(&replica.shard, &mut replica.state, batch, index);
        }
        self.replica = Some(replica);
    }

    fn reinstall(&mut self) {
        let replica = self.replica();
        replica.sync();
        let mut sink = replica.shard.install().expect("a sink");
        for chunk in replica.shard.view().expect("a view").chunks() {
            sink.write(&chunk.expect("a chunk")).expect("taken");
        }
        sink.finish().expect("installed");
    }

    fn view(&mut self) {
        if let Some((view, digest)) = self.view.take() {
            assert_eq!(view.content_digest().expect("its windows are there"), digest, "an old view");
        }
        self.replica().sync();
        let digests =
            self.reference.records.iter().map(|(at, record)| content_digest(at, record, self.state.time));
        let digest = digests.fold(0, u128::wrapping_add);
        self.view = Some((self.replica().shard.view().expect("a view"), digest));
    }

    fn check(&self, context: &str) {
        let replica = self.replica.as_ref().expect("it is open");
        assert_eq!(replica.state, self.state, "{context}: position, time and rolling digest");
        let now = self.state.time;
        let expected = self.reference.settled(now);
        assert_eq!(replica.settled(now), expected, "{context}: the listing");
        for key in 0..KEYS {
            let found = replica.shard.get(&address(key)).expect("a read");
            let settled = found.as_deref().and_then(|record| record.settle(now));
            assert_eq!(settled.as_deref(), expected.get(&address(key)), "{context}: key {key}");
        }
    }
}

/// Runs one history, of which the first steps are without windows. Returns the most windows that it had.
fn run(seed: u64, held_steps: usize) -> usize {
    let random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed.to_le_bytes(); 4].concat());
    let mut runner = TestRunner::new_with_rng(ProptestConfig::default(), random);
    let steps = vec(step(), 260).new_tree(&mut runner).expect("steps").current();

    let mut world = World::new(if held_steps == 0 { tiny() } else { held() });
    for (number, step) in steps.iter().enumerate() {
        if number == held_steps {
            world.replica().sync();
            world.home.config = tiny().config;
            world.restart();
        }
        world.take(step);
        world.check(&format!("seed {seed}, step {number}"));
    }
    world.view();
    world.windows_max
}

/// `HAPAX_TEST_SEEDS` runs more.
fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("HAPAX_TEST_SEEDS").map_or(3, |seeds| seeds.parse().expect("a number"))
}

#[test]
fn a_store_with_windows_reads_as_a_map() {
    let windows = seeds().map(|seed| run(seed, 0)).max();
    assert!(windows >= Some(10), "at most {windows:?} windows");
}

#[test]
fn a_store_that_is_converted_meanwhile_reads_as_a_map() {
    let windows = seeds().map(|seed| run(seed + 1_000, 100)).max();
    assert!(windows >= Some(5), "at most {windows:?} windows");
}
