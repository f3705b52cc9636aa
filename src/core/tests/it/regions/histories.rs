//! Random histories of two addresses in two regions, against the properties R2 to R7.
//!
//! Callers are honest: one runs its effect only after its mark was acknowledged, and releases only if it has not. The operator
//! resolves by the true runs. Batches are lost, late and repeated, and all clocks differ by at most `max_skew`. The histories are
//! the same in each run; `PROPTEST_CASES` makes more of them.

use super::pair::{EU, Pair, Region, Shipment, US, without_lease};
use crate::world::{self, address_of, claim_with, outcome};
use hapax_core::command::{Complete, ForgetMode, Verb, Verdict, VerdictComplete};
use hapax_core::policy::OnGap;
use hapax_core::regions::{RegionVerb, RouteSettings, Side};
use hapax_core::{
    Address, Command, LogTime, Nonce, Outcome, OutcomeClass, Record, Reply, Revision, State, Terms, Token,
};
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

const SKEW_MS: u64 = 2_000;
const LEASE_MS: u64 = 3_000;
/// Longer than any history.
const LONG_MS: u64 = 1_000_000_000;

/// What the histories of one test have.
#[derive(Clone, Copy, Debug, Default)]
struct Kind {
    has_failovers: bool,
    /// Otherwise only the claims of revision 2 have it.
    has_first_sent: bool,
    has_forgets: bool,
    /// Records and tombstones end within a history, which the properties do not cover.
    has_expiry: bool,
}

/// The numbers choose among what there is.
#[derive(Clone, Copy, Debug)]
enum Event {
    Claim(u8),
    /// A claim, its effect and its outcome.
    Serve(u8),
    Run(u8),
    End(u8),
    Resolve(u8),
    Forget(u8),
    Acknowledge(u8),
    Wait(u16),
    Pull(u8),
    Deliver(u8),
    Ship(u8),
    Seal,
    Clear,
    /// The home starts again with all its records, and no member confirms that.
    Restart,
    Handover,
    Failover,
}

fn event() -> impl Strategy<Value = Event> {
    let with = |event: fn(u8) -> Event| any::<u8>().prop_map(event);
    prop_oneof![
        5 => with(Event::Claim),
        3 => with(Event::Serve),
        3 => with(Event::Run),
        4 => with(Event::End),
        2 => with(Event::Resolve),
        3 => with(Event::Forget),
        1 => with(Event::Acknowledge),
        2 => (0..6_000_u16).prop_map(Event::Wait),
        2 => with(Event::Pull),
        2 => with(Event::Deliver),
        2 => with(Event::Ship),
        1 => Just(Event::Seal),
        1 => Just(Event::Clear),
        1 => Just(Event::Restart),
        1 => Just(Event::Handover),
        3 => Just(Event::Failover),
    ]
}

/// A key, or a revision of the entity.
type Request = (Address, Option<u64>);

#[derive(Clone, Debug)]
struct Holder {
    request: Request,
    token: Token,
    has_run: bool,
    has_released: bool,
}

struct History {
    kind: Kind,
    pair: Pair,
    /// The clock of the callers.
    now: LogTime,
    calls: u128,
    first_sent: BTreeMap<Request, LogTime>,
    holders: Vec<Holder>,
    shipments: Vec<Shipment>,
    /// The tokens whose outcome was acknowledged.
    completed: Vec<(Request, Token)>,
    /// The tokens that were ever listed in a conflict.
    listed: BTreeMap<Address, BTreeSet<Token>>,
    /// The digests of forgotten results, and where they were forgotten.
    forgotten: Vec<(Side, Address, [u8; 16])>,
    currents: [Option<u64>; 2],
    /// Every state that a record had in either region.
    versions: Vec<(Address, Record)>,
    story: Vec<(Side, &'static str, Reply)>,
}

fn addresses() -> [Address; 2] {
    [address_of("acme", "pay", "key"), address_of("acme/m1", "pay", "entity")]
}

fn result_of(token: Token) -> Outcome {
    outcome(OutcomeClass::Success, &token.to_string())
}

/// The digests of the results that a record holds.
fn results(record: &Record) -> Vec<[u8; 16]> {
    let losers = record.conflicts().map(|it| it.losers.clone()).unwrap_or_default();
    losers.into_iter().chain([record.run()]).filter_map(|run| Some(run.outcome?.digest())).collect()
}

impl History {
    fn new(kind: Kind, clocks: [u64; 3]) -> Self {
        let grace_ms = if kind.has_expiry { 4_000 } else { LONG_MS };
        let mut pair =
            Pair::new(RouteSettings { max_skew_ms: SKEW_MS, grace_ms, ..RouteSettings::default() });
        (pair[EU].now, pair[US].now) = (LogTime(clocks[0]), LogTime(clocks[1]));
        Self {
            kind,
            pair,
            now: LogTime(clocks[2]),
            calls: 0,
            first_sent: BTreeMap::new(),
            holders: Vec::new(),
            shipments: Vec::new(),
            completed: Vec::new(),
            listed: BTreeMap::new(),
            forgotten: Vec::new(),
            currents: [None; 2],
            versions: Vec::new(),
            story: Vec::new(),
        }
    }

    fn kept_ms(&self) -> u64 {
        if self.kind.has_expiry { 1_500 } else { LONG_MS }
    }

    fn is_dated(&self, request: &Request) -> bool {
        self.kind.has_first_sent || request.1 == Some(2)
    }

    /// One call in eight goes to the region that is not home.
    fn side(&self, choice: u8) -> Side {
        if choice >= 224 { self.pair.home.other() } else { self.pair.home }
    }

    fn send(&mut self, side: Side, address: &Address, command: Command) -> Reply {
        let verb = command.verb.name();
        let reply = self.pair[side].apply(Command { address: address.clone(), ..command });
        self.story.push((side, verb, reply.clone()));
        let is_served = !matches!(reply, Reply::Error(_));
        assert!(side == self.pair.home || !is_served || verb == "complete", "R5: only the home serves");
        reply
    }

    /// Returns the holder, if the claim is granted.
    fn claim(&mut self, choice: u8) -> Option<usize> {
        let revision = (choice % 2 == 1).then_some(u64::from(choice / 2 % 3) + 1);
        let request = (addresses()[usize::from(choice % 2)].clone(), revision);
        let first_sent = *self.first_sent.entry(request.clone()).or_insert(self.now);
        self.calls += 1;
        let kept_ms = self.kept_ms();
        let command = claim_with(1, |claim| {
            claim.nonce = Nonce::try_from(self.calls.to_le_bytes()).unwrap();
            claim.lease_ms = LEASE_MS;
            claim.first_sent = self.is_dated(&request).then_some(first_sent);
            claim.revision = Revision::optional(revision, None).unwrap();
            claim.on_gap = (choice / 8 % 8 == 7).then_some(OnGap::Refuse);
            let (abandoned_ms, retention_success_ms, memory_ms) = (kept_ms, kept_ms, kept_ms);
            claim.terms =
                Terms { max_hold_ms: LONG_MS, abandoned_ms, retention_success_ms, memory_ms, ..claim.terms };
        });
        let Reply::Granted(granted) = self.send(self.side(choice), &request.0, command) else { return None };
        assert!(self.holders.last().is_none_or(|last| last.token < granted.token), "R2: tokens rise");
        self.holders.push(Holder { request, token: granted.token, has_run: false, has_released: false });
        Some(self.holders.len() - 1)
    }

    /// One of the last four holders.
    fn holder(&self, choice: u8) -> Option<usize> {
        self.holders.len().checked_sub(1 + usize::from(choice) % self.holders.len().clamp(1, 4))
    }

    fn run(&mut self, holder: usize, side: Side) {
        let Holder { request, token, has_released, .. } = self.holders[holder].clone();
        if !has_released && matches!(self.send(side, &request.0, world::mark(token, 1)), Reply::Renewed(_)) {
            self.holders[holder].has_run = true;
        }
    }

    fn end(&mut self, holder: usize, side: Side) {
        let Holder { request, token, has_run, .. } = self.holders[holder].clone();
        if !has_run {
            self.holders[holder].has_released = true;
            self.send(side, &request.0, world::release(token));
            return;
        }
        let complete = Complete { token, outcome: result_of(token), retention_ms: self.kept_ms() };
        let reply = self.send(side, &request.0, world::command(Verb::Complete(complete)));
        let is_superseded = self.holders[holder + 1..].iter().any(|later| later.request.0 == request.0);
        let may_be_fenced =
            is_superseded || self.kind.has_forgets || !self.listed.values().all(BTreeSet::is_empty);
        let has_doubts = self.versions.iter().any(|(_, record)| record.resolution.is_some());
        assert!(
            reply != Reply::Fenced || may_be_fenced || has_doubts,
            "R6: the outcome of {token} is refused"
        );
        if matches!(reply, Reply::Completed(_)) {
            self.completed.push((request, token));
        }
    }

    fn runs<'a>(&'a self, request: &'a Request) -> impl Iterator<Item = Token> + 'a {
        self.holders.iter().filter(move |it| it.has_run && it.request == *request).map(|it| it.token)
    }

    /// An operator's command about the record that the home has.
    fn operate(&mut self, event: Event, choice: u8) {
        let (home, address) = (self.pair.home, addresses()[usize::from(choice % 2)].clone());
        let Some(record) = self.pair[home].record(&address) else { return };
        let command = match (event, record.conflicts()) {
            (Event::Resolve(_), _) if matches!(record.state, State::InDoubt(_)) => {
                let request = (address.clone(), record.revisions().map(|it| it.last));
                // An operator who enters a forgotten result again brings it back on purpose.
                let run = self
                    .runs(&request)
                    .last()
                    .map(|run| if self.kind.has_forgets { record.token } else { run });
                let done = |run| {
                    Verdict::Complete(VerdictComplete {
                        outcome: result_of(run),
                        retention_ms: self.kept_ms(),
                    })
                };
                world::resolve_to(record.token, run.map_or(Verdict::Release, done))
            }
            (Event::Forget(_), _) if self.kind.has_forgets => world::forget(
                record.token,
                if (choice / 2).is_multiple_of(2) { ForgetMode::Erase } else { ForgetMode::Reset },
                true,
            ),
            (Event::Acknowledge(_), Some(conflicts)) => {
                RegionVerb::Acknowledge(conflicts.losers[0].token).on(address.clone())
            }
            _ => return,
        };
        let reply = self.send(home, &address, command);
        if reply == Reply::Forgotten {
            self.forgotten.extend(results(&record).into_iter().map(|it| (home, address.clone(), it)));
        }
        let is_held_back = matches!(&reply, Reply::Error(refusal) if refusal.field.as_deref() == Some("gap"));
        let is_only_result = record.run().ending.is_none()
            && matches!(&reply, Reply::Error(refusal) if refusal.text.contains("only result"));
        assert!(
            is_held_back || is_only_result || matches!(reply, Reply::Resolved | Reply::Forgotten),
            "{reply:?}"
        );
    }

    fn happen(&mut self, event: Event) {
        let (home, before) = (self.pair.home, self.pair[EU].now);
        let source = |choice: u8| if choice.is_multiple_of(2) { home } else { home.other() };
        match event {
            Event::Claim(choice) => _ = self.claim(choice),
            Event::Serve(choice) => {
                if let Some(holder) = self.claim(choice) {
                    self.run(holder, home);
                    self.end(holder, home);
                }
            }
            Event::Run(choice) => {
                self.holder(choice).into_iter().for_each(|it| self.run(it, self.side(choice)))
            }
            Event::End(choice) => {
                self.holder(choice).into_iter().for_each(|it| self.end(it, self.side(choice)))
            }
            Event::Resolve(choice) | Event::Forget(choice) | Event::Acknowledge(choice) => {
                self.operate(event, choice)
            }
            Event::Wait(ms) => self.pair.wait(ms.into()),
            Event::Pull(choice) => self.shipments.push(self.pair.pull(source(choice))),
            Event::Deliver(choice) => {
                if let Some(shipment) = self.shipments.get(usize::from(choice) % self.shipments.len().max(1))
                {
                    self.pair.deliver(shipment);
                }
            }
            Event::Ship(choice) => _ = self.pair.ship(source(choice)),
            Event::Seal => self.pair.seal(),
            Event::Clear => {
                self.pair.close_gap();
                self.pair[home].clear();
            }
            Event::Failover if self.kind.has_failovers => {
                // The horizon is after the last grant.
                self.pair.wait(1);
                self.pair.fail_over();
            }
            Event::Restart if self.kind.has_failovers => {
                self.pair.wait(SKEW_MS);
                let disks = self.pair[home].clone();
                self.pair[home].start_on(disks);
            }
            Event::Restart => {}
            Event::Failover | Event::Handover => self.pair.hand_over(),
        }
        self.now = self.now.after(self.pair[EU].now.left_at(before));
        self.look();

        // With expiry, a standby here keeps its copy beyond the grace; a real one drops it.
        for (_, record) in [EU, US].into_iter().flat_map(|side| self.pair[side].records()) {
            let is_merged = record.ancestry().branches.iter().any(|it| it.merged != Token::NONE);
            assert!(!is_merged || self.kind.has_expiry, "a restart is taken for a copy");
        }
    }

    /// Checks what must hold after every event.
    fn look(&mut self) {
        for side in [EU, US] {
            for (address, record) in self.pair[side].records() {
                let losers = record.conflicts().into_iter().flat_map(|it| &it.losers);
                self.listed.entry(address.clone()).or_default().extend(losers.map(|run| run.token));
                if let Some(revisions) = record.revisions().filter(|_| !self.kind.has_forgets) {
                    let before = std::mem::replace(&mut self.currents[side.index()], revisions.current);
                    assert!(revisions.current >= before, "R6: `current` never falls");
                }
                if !self.versions.iter().any(|(_, known)| *known == record) {
                    self.versions.push((address, record));
                }
            }
        }
        self.forgotten.iter().for_each(|(side, address, result)| self.assert_gone(*side, address, result));
    }

    fn assert_gone(&self, side: Side, address: &Address, result: &[u8; 16]) {
        let is_back = self.pair[side].retained(address).is_some_and(|it| results(&it).contains(result));
        assert!(self.kind.has_expiry || !is_back, "R7: a forgotten result is back in {side:?}");
    }

    /// Heals the links, and checks what must hold then. Returns the number of requests that ran twice.
    fn finish(&mut self) -> usize {
        self.pair.heal();
        self.look();
        for (side, address, result) in &self.forgotten {
            self.assert_gone(side.other(), address, result);
        }
        let home = &self.pair[self.pair.home];
        for (_, record) in home.records() {
            assert!(
                record.gap_doubt().is_none() || !self.listed.values().all(BTreeSet::is_empty),
                "a doubt is left"
            );
        }
        if self.kind.has_forgets {
            return 0;
        }
        for ((address, revision), token) in &self.completed {
            let record = home.record(address).unwrap();
            let is_kept = results(&record).contains(&result_of(*token).digest());
            let is_superseded =
                record.revisions().is_some_and(|it| *revision <= it.current && *revision != Some(it.last));
            let is_listed = self.listed[address].contains(token)
                || (revision.is_some() && !self.listed[address].is_empty());
            assert!(is_kept || is_superseded || is_listed, "R6: the result of {token} is lost");
        }
        let twice: Vec<&Request> = self.first_sent.keys().filter(|it| self.runs(it).count() > 1).collect();
        for request in &twice {
            assert!(self.kind.has_failovers, "R3: {request:?} ran twice without a gap");
            assert!(!self.is_dated(request), "R4: {request:?} ran twice with a true first_sent");
            assert!(!self.listed[&request.0].is_empty(), "R6: the second run of {request:?} is not listed");
        }
        assert!(
            self.kind.has_failovers || self.listed.values().all(BTreeSet::is_empty),
            "R3: a conflict without a gap"
        );
        twice.len()
    }

    /// Every version that there ever was arrives again, in any order: at a new standby, and in both healed regions.
    fn repeat_all(&mut self, order: &[u16]) {
        let mut shuffled: Vec<_> =
            self.versions.iter().chain(&self.versions).zip(order.iter().cycle()).collect();
        shuffled.sort_by_key(|(_, place)| **place);
        let home = self.pair.home;
        let mut fresh = Region::new(home.other(), self.pair[home].route.route.settings, 0);
        fresh.now = self.pair[home].now;
        fresh.publish();
        for ((address, record), _) in shuffled {
            fresh.merge(address, record);
            for side in [EU, US] {
                assert_eq!(
                    self.pair[side].merge(address, record),
                    Reply::Ignored,
                    "an old version has an effect"
                );
            }
        }
        let comparable =
            |region: &Region| region.records().iter().map(|(_, it)| without_lease(it)).collect::<Vec<_>>();
        assert_eq!(comparable(&fresh), comparable(&self.pair[home]), "R6: the order of the batches matters");
    }
}

#[allow(clippy::print_stdout, reason = "a failed history tells its replies")]
impl Drop for History {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.story.iter().for_each(|(side, verb, reply)| {
                println!("{side:?} {verb}: {}", crate::tell::reply(reply, &[]))
            });
        }
    }
}

/// Runs the histories of a kind; returns the sum of what `finish` gives.
fn check(kind: Kind, finish: impl Fn(&mut History, &[u16]) -> usize) -> usize {
    let config = Config { failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::XorShift));
    let clock = || prop_oneof![Just(0), Just(SKEW_MS), 0..SKEW_MS];
    let histories =
        (proptest::collection::vec(event(), 0..60), [clock(), clock(), clock()], any::<[u16; 31]>());
    let sum = Cell::new(0);
    let run = |(events, clocks, order): (Vec<Event>, [u64; 3], [u16; 31])| {
        let mut history = History::new(kind, clocks);
        events.into_iter().for_each(|event| history.happen(event));
        sum.set(sum.get() + finish(&mut history, &order));
        Ok(())
    };
    runner.run(&histories, run).unwrap();
    sum.get()
}

#[test]
fn handovers_lose_and_repeat_nothing() {
    let completed = check(Kind::default(), |history, _| history.finish() + history.completed.len());
    assert!(completed > 120, "only {completed} outcomes");
}

#[test]
fn with_a_true_first_sent_nothing_runs_twice() {
    let kind = Kind { has_failovers: true, has_first_sent: true, ..Kind::default() };
    let has_placeholder =
        |(_, record): &(Address, Record)| record.gap_doubt().is_some_and(|it| it.is_placeholder);
    let doubts = check(kind, |history, _| {
        history.finish() + usize::from(history.versions.iter().any(has_placeholder))
    });
    assert!(doubts > 25, "only {doubts} histories have a placeholder");
}

#[test]
fn without_first_sent_each_second_run_is_listed() {
    let twice = check(Kind { has_failovers: true, ..Kind::default() }, |history, _| history.finish());
    assert!(twice > 7, "only {twice} second runs");
}

#[test]
fn a_forgotten_result_never_returns() {
    for has_first_sent in [false, true] {
        let kind = Kind { has_failovers: true, has_first_sent, has_forgets: true, ..Kind::default() };
        let forgotten = check(kind, |history, _| history.finish() + history.forgotten.len());
        assert!(forgotten > 25, "only {forgotten} results were forgotten");
    }
}

#[test]
fn shuffled_and_repeated_merges_converge() {
    let kind = Kind { has_failovers: true, has_forgets: true, ..Kind::default() };
    let versions = check(kind, |history, order| {
        history.pair.heal();
        history.look();
        history.repeat_all(order);
        history.versions.len()
    });
    assert!(versions > 1_200, "only {versions} versions");
}

#[test]
fn replicas_agree_whatever_they_have_reclaimed() {
    let kind = Kind { has_failovers: true, has_forgets: true, has_expiry: true, ..Kind::default() };
    let has_ended = |history: &History, address: &Address| history.pair[EU].retained(address).is_none();
    let ended =
        check(kind, |history, _| usize::from(history.versions.iter().any(|(it, _)| has_ended(history, it))));
    assert!(ended > 25, "only {ended} histories have reclaimed a record");
}
