//! Random histories: whatever happens to a split, callers get the replies of one store without shards, and the split ends.
//!
//! Calls go to both groups. Steps are decided from any earlier states, and arrive late and more than once. Each history has two
//! splits; the second is of the first one's parent or child.

use super::family::{Family, Group, address_in};
use crate::world::{self, Map};
use hapax_core::command::ForgetMode;
use hapax_core::split::{self, Child, Next, Order, Phase, Slice, SplitStep, SplitVerb};
use hapax_core::{Address, At, Batch, Change, Command, LogTime, Outcome, Records, Reply, Token, transition};
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::cell::Cell;
use std::collections::BTreeMap;

const KEYS: usize = 8;

#[derive(Clone, Debug)]
enum Event {
    /// One entry: the key and the verb of each command.
    Calls(Vec<(usize, u8)>),
    Pass(u64),
    Step,
    /// Decides a step, from a parent's state, its records and a child's answer of these ages.
    Hold([usize; 3]),
    /// Delivers the step of this age.
    Deliver(usize),
    /// The clock of a closed child is far ahead.
    TickChild,
    Reclaim,
    Purge,
    Cancel,
    Recover(usize),
    /// The child begins again from its state of this age.
    RecoverChild(usize),
}

fn event() -> impl Strategy<Value = Event> {
    let age = || prop_oneof![3 => 0..2usize, 2 => 0..8usize, 1 => 0..60usize];
    prop_oneof![
        30 => proptest::collection::vec((0..KEYS, 0..12u8), 1..5).prop_map(Event::Calls),
        6 => prop_oneof![4 => 0..150u64, 1 => 0..40_000u64].prop_map(Event::Pass),
        22 => Just(Event::Step),
        12 => [age(), age(), age()].prop_map(Event::Hold),
        14 => age().prop_map(Event::Deliver),
        1 => Just(Event::TickChild),
        2 => Just(Event::Reclaim),
        1 => Just(Event::Purge),
        1 => Just(Event::Cancel),
        1 => age().prop_map(Event::Recover),
        1 => age().prop_map(Event::RecoverChild),
    ]
}

fn aged<T>(all: &[T], age: usize) -> &T {
    &all[all.len().saturating_sub(age + 1)]
}

/// One store without shards.
#[derive(Default)]
struct Truth {
    records: Map,
    tokens: BTreeMap<Address, Token>,
    times: BTreeMap<Address, LogTime>,
}

impl Truth {
    fn check(&mut self, command: &Command, at: At, reply: &Reply) {
        let address = &command.address;
        let expected = transition(self.records.get(address).unwrap().as_deref(), command, at).unwrap();
        assert_eq!(*reply, expected.reply, "{address:?}");
        match expected.change {
            Change::Keep => {}
            Change::Put(record) => self.records.put(address, Some(record)).unwrap(),
            Change::Remove => self.records.put(address, None).unwrap(),
        }

        if let Reply::Granted(granted) = reply
            && !granted.recovered
        {
            assert!(self.tokens.insert(address.clone(), granted.token) < Some(granted.token), "tokens rise");
        }
        self.times.insert(address.clone(), at.time);
    }

    /// A recovery loses what its survivor lacks, of the addresses that the recovered group serves.
    fn accept_loss(&mut self, group: &Group, keys: &[Address]) {
        for address in keys.iter().filter(|address| group.split.owns(address)) {
            self.records.put(address, group.records.0.get(address).cloned()).unwrap();
            self.times.remove(address);
        }
    }
}

struct History {
    family: Family,
    keys: Vec<Address>,
    truth: Truth,
    parents: Vec<Group>,
    /// The earlier states of the present child.
    children: Vec<Group>,
    answers: Vec<(Order, Child)>,
    steps: Vec<SplitVerb>,
    calls: u8,
    /// Commands that a child has served on a record.
    served_by_child: usize,
}

impl History {
    fn new() -> Self {
        let quarters = [1, 4, 7, 10].into_iter().cycle().map(|shard| Slice::new(shard, 12).unwrap());
        Self {
            family: Family::new(),
            keys: (0..KEYS).zip(quarters).map(|(n, slice)| address_in(slice, &n.to_string())).collect(),
            truth: Truth::default(),
            parents: Vec::new(),
            children: Vec::new(),
            answers: Vec::new(),
            steps: Vec::new(),
            calls: 0,
            served_by_child: 0,
        }
    }

    fn happen(&mut self, event: Event) {
        self.parents.push(self.family.parent.clone());
        let attempt = |group: &Group| group.split.get().map(|it| it.attempt);
        self.children.retain(|earlier| attempt(earlier) == attempt(&self.family.child));
        self.children.push(self.family.child.clone());
        self.answers.push((self.family.order, self.family.answer()));
        match event {
            Event::Calls(calls) => self.call(&calls),
            Event::Pass(ms) => self.family.now = self.family.now.after(ms),
            Event::Step => match self.family.next(&self.family.answer()) {
                Next::Propose(verb) => {
                    assert!(self.deliver(&verb), "a step from the present states is refused: {verb:?}");
                    self.steps.push(verb);
                }
                Next::Discard => self.family.start_again(),
                Next::Wait(reason) => panic!("the split waits for {reason:?}"),
                Next::Done => {}
            },
            Event::Hold(ages) => self.hold(ages),
            Event::Deliver(age) if !self.steps.is_empty() => {
                self.deliver(&aged(&self.steps, age).clone());
            }
            Event::TickChild if !self.family.child.split.is_open() => {
                self.family.child.apply(&Batch { time: LogTime(1 << 40), commands: Vec::new() });
            }
            Event::Reclaim => {
                [&mut self.family.parent, &mut self.family.child].into_iter().for_each(Group::reclaim)
            }
            Event::Purge => self.family.parent.log.clear(),
            Event::Cancel => self.family.order.is_wanted = false,
            Event::Recover(age) => {
                self.family.recover(aged(&self.parents, age));
                self.truth.accept_loss(&self.family.parent, &self.keys);
                // A leader proposes in its own group, so no `Drop` of the lost one reaches this one.
                self.steps.retain(|verb| !matches!(verb.step, SplitStep::Drop(_)));
            }
            Event::RecoverChild(age) => {
                self.family.recover_child(aged(&self.children, age));
                self.truth.accept_loss(&self.family.child, &self.keys);

                // Recoveries are not seconds apart: nothing of an earlier refill is still on its way.
                self.children.clear();
                self.steps.retain(|verb| !matches!(&verb.step, SplitStep::Fill(it) if it.from.is_refill()));
            }
            Event::Deliver(_) | Event::TickChild => {}
        }
        self.check();
    }

    fn hold(&mut self, [of_state, of_records, of_answer]: [usize; 3]) {
        let parent = aged(&self.parents, of_state);
        let later = aged(&self.parents, of_records.min(of_state));
        let source = if later.state.epoch == parent.state.epoch { later } else { parent };
        let (order, answer) = aged(&self.answers, of_answer);
        let is_lost = parent.state.epoch != self.family.parent.state.epoch;
        match split::next(*order, &parent.as_parent(parent.state.time), answer, source).unwrap() {
            Next::Propose(SplitVerb { step: SplitStep::Drop(_), .. }) if is_lost => {}
            Next::Propose(verb) => self.steps.push(verb),
            Next::Discard if order.attempt == self.family.order.attempt => self.family.start_again(),
            Next::Discard | Next::Wait(_) | Next::Done => {}
        }
    }

    fn deliver(&mut self, verb: &SplitVerb) -> bool {
        let phase = self.family.child.split.get().map(|it| &it.phase);
        let is_refilled = matches!(phase, Some(Phase::Filling(cursor)) if cursor.is_refill());
        let is_taken = self.family.propose(verb);
        if is_taken && is_refilled && matches!(verb.step, SplitStep::Open(_)) {
            let Family { parent, child, .. } = &self.family;
            let leftovers = parent.records.0.iter().filter(|(address, _)| child.split.owns(address));
            for (address, record) in leftovers.filter(|(_, it)| it.settle(self.family.now).is_some()) {
                assert_eq!(child.records.0.get(address).map(|it| it.token), Some(record.token));
            }
            self.truth.accept_loss(child, &self.keys);
        }
        if is_taken && matches!(verb.step, SplitStep::Resume(_)) {
            self.truth.accept_loss(&self.family.parent, &self.keys);
        }
        is_taken
    }

    fn command(&mut self, key: usize, verb: u8) -> Command {
        let address = self.keys[key % self.keys.len()].clone();
        let token = self.truth.tokens.get(&address).copied().unwrap_or_default();
        self.calls = self.calls % 250 + 1;
        let command = match verb {
            0..4 => world::claim(self.calls),
            4 => world::mark(token, self.calls.into()),
            5 => world::complete(token),
            // Two of these do not fit into one entry.
            6 => world::complete_with(
                token,
                Outcome { result: "x".repeat(140_000).as_str().into(), ..world::success() },
            ),
            // One store loses no records, so it would not ask for a second look after a release by token alone.
            7 if self.family.parent.state.epoch + self.family.child.state.epoch == 0 => world::release(token),
            7 | 8 => world::release_unknown(token),
            9 => world::resolve_release_since(token, u64::MAX),
            10 => world::forget(token, ForgetMode::Erase, true),
            _ => world::forget(token, ForgetMode::Reset, true),
        };
        Command { address, ..command }
    }

    fn call(&mut self, calls: &[(usize, u8)]) {
        let commands = calls.iter().map(|(key, verb)| self.command(*key, *verb)).collect();
        let batch = Batch { time: self.family.now, commands };
        for (group, is_child) in [(&mut self.family.parent, false), (&mut self.family.child, true)] {
            let replies = group.apply(&batch);
            for ((position, command), reply) in (0..).zip(&batch.commands).zip(replies) {
                if !group.split.owns(&command.address) {
                    assert_eq!(reply, Reply::Error(split::moved()));
                    continue;
                }
                self.served_by_child +=
                    usize::from(is_child && self.truth.records.0.contains_key(&command.address));
                let state = group.state;
                let at = At {
                    shard: state.shard,
                    epoch: state.epoch,
                    index: state.index,
                    position,
                    time: batch.time,
                };
                self.truth.check(command, group.routes.lifted(at), &reply);
            }
        }
    }

    /// Everything that a caller could read now.
    fn check(&self) {
        for address in &self.keys {
            let groups = [&self.family.parent, &self.family.child];
            let mut owners = groups.into_iter().filter(|group| group.split.owns(address));
            let Some(owner) = owners.next() else { continue };
            assert!(owners.next().is_none(), "{address:?} has two owners");

            let time = owner.state.time;
            assert!(self.truth.times.get(address) <= Some(&time), "log time goes back");
            assert!(time <= self.family.now, "log time jumps");
            let read = |records: &Map| Some(records.0.get(address)?.settle(time)?.into_owned());
            assert_eq!(read(&owner.records), read(&self.truth.records), "{address:?}");
        }
    }

    fn run(&mut self, events: Vec<Event>) {
        events.into_iter().for_each(|event| self.happen(event));

        let mut steps = 0;
        while self.family.next(&self.family.answer()) != Next::Done {
            steps += 1;
            assert!(steps < 200, "the split does not end");
            self.happen(Event::Step);
        }

        let Family { parent, child, .. } = &self.family;
        assert!(self.keys.iter().all(|address| parent.split.owns(address) != child.split.owns(address)));
        for group in [parent, child] {
            assert!(group.records.0.keys().all(|address| group.split.owns(address)), "a leftover stays");
        }
    }

    fn split_again(&mut self, of_child: bool) {
        let group = if of_child { &self.family.child } else { &self.family.parent };
        let slice = group.split.get().unwrap().slice;
        self.family =
            Family { now: self.family.now, ..Family::of(group.clone(), slice, self.family.attempts + 1) };
        self.keys.retain(|address| slice.contains(address));
        self.parents.clear();
    }
}

#[test]
fn callers_see_one_store_and_every_split_ends() {
    let config = Config { cases: 400, failure_persistence: None, max_shrink_iters: 500, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let events = || proptest::collection::vec(event(), 0..90);
    let before = proptest::collection::vec((0..KEYS, 0..12u8), 0..30);
    let served_by_child = Cell::new(0);

    let result =
        runner.run(&(before, events(), any::<bool>(), events()), |(before, first, of_child, second)| {
            let mut history = History::new();
            before.chunks(2).for_each(|calls| history.call(calls));
            history.run(first);
            history.split_again(of_child);
            history.run(second);
            served_by_child.set(served_by_child.get() + history.served_by_child);
            Ok(())
        });

    result.unwrap();
    assert!(
        served_by_child.get() > 1_200,
        "only {} commands reached a child's records",
        served_by_child.get()
    );
}
