//! The ledgers of two data regions and a witness, with the ballots, feeds and tables between them done by hand.
//!
//! At each tick every region that may serve grants, and the grant is checked: no earlier generation grants after a later one,
//! tokens rise, and whatever the region lacks is within its gap.

use super::super::ledger::{Cause, Entry, Ledger, Phase};
use super::{FeedProgress, Known, KnownRoute, LastReport, step};
use hapax_core::regions::{
    Admission, Duty, Extension, Prefix, Route, RouteSettings, RouteTable, ShardRoute, Side,
};
use hapax_core::{LogTime, Token};
use hapax_wire::region::Report;
use std::collections::BTreeMap;

const NAMES: [&str; 3] = ["eu", "us", "ap"];
const EU: usize = 0;
const US: usize = 1;
const AP: usize = 2;
/// The route whose first home is eu, and one whose first home is us.
const ACME: u64 = 1;
const BETA: u64 = 2;
const SEEDS: u64 = 120;
const TICK_MS: u64 = 250;
const SKEW_MS: u64 = 2_000;
const HORIZON_MS: u64 = 10_000;

#[derive(Default)]
struct Member {
    ledger: Ledger,
    /// How far its clock is ahead, ms.
    ahead_ms: u64,
    heard: BTreeMap<u64, KnownRoute>,
    /// What its shard has.
    table: RouteTable,
    next_token: u64,
    /// By route: its shard has the other region's grants up to this token.
    copied: BTreeMap<u64, u64>,
}

#[derive(Clone, Copy, Debug)]
struct Grant {
    region: usize,
    generation: u64,
    token: u64,
    /// By the clock of its region.
    at: LogTime,
}

enum Message {
    Ballot { generation: u64, extension: Option<Extension>, is_enrolled: bool },
    Voted(Report),
}

struct Letter {
    due_ms: u64,
    from: usize,
    to: usize,
    route: u64,
    message: Message,
}

struct World {
    now_ms: u64,
    members: [Member; 3],
    /// By sender and receiver.
    is_cut: [[bool; 3]; 3],
    are_feeds_stuck: bool,
    /// Of a hundred messages, batches and tables, how many are lost or late.
    faults: u64,
    random: u64,
    letters: Vec<Letter>,
    grants: BTreeMap<u64, Vec<Grant>>,
}

impl World {
    /// Regions that have served a route for a while.
    fn new(has_witness: bool, ahead_ms: [u64; 3]) -> Self {
        let mut world = Self {
            now_ms: 1_000_000,
            members: ahead_ms.map(|ahead_ms| Member { ahead_ms, next_token: 1, ..Member::default() }),
            is_cut: [[false; 3]; 3],
            are_feeds_stuck: false,
            faults: 0,
            random: 0,
            letters: Vec::new(),
            grants: BTreeMap::new(),
        };
        world.members[EU].next_token = 1 << 40;
        world.add_route(ACME, EU, has_witness);
        world
    }

    fn add_route(&mut self, id: u64, home: usize, has_witness: bool) {
        let route = Route {
            id,
            prefix: Prefix::new(if id == ACME { "acme" } else { "beta" }).unwrap(),
            regions: [NAMES[home].to_owned(), NAMES[1 - home].to_owned()],
            witness: has_witness.then(|| NAMES[AP].to_owned()),
            settings: RouteSettings::default(),
        };
        let ceiling = Extension::ceiling_above(Token::from(self.members[home].next_token));
        let first = Extension { generation: 1, horizon: self.clock(home).after(HORIZON_MS), ceiling };
        for (member, name) in NAMES.iter().enumerate().take(2 + usize::from(has_witness)) {
            let mut entry = Entry::new(route.clone(), route.side_of(name), first, self.clock(member));
            if member == home {
                entry.phase = Phase::Home(first);
            }
            self.members[member].ledger.insert(entry);
        }
        self.run(3_000);
    }

    fn clock(&self, member: usize) -> LogTime {
        LogTime(self.now_ms + self.members[member].ahead_ms)
    }

    /// A number below `bound`.
    fn draw(&mut self, bound: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % bound
    }

    fn is_faulty(&mut self) -> bool {
        self.draw(100) < self.faults
    }

    fn entry(&mut self, member: usize, id: u64) -> &mut Entry {
        self.members[member].ledger.entry_mut(id).unwrap()
    }

    fn cut(&mut self, a: usize, b: usize) {
        (self.is_cut[a][b], self.is_cut[b][a]) = (true, true);
    }

    fn isolate(&mut self, member: usize) {
        (0..3).for_each(|other| self.cut(member, other));
    }

    fn heal(&mut self) {
        (self.is_cut, self.are_feeds_stuck, self.faults) = ([[false; 3]; 3], false, 0);
    }

    /// What an operator's order stores.
    fn stand(&mut self, member: usize, id: u64, cause: Cause, is_forced: bool) {
        let now = self.clock(member);
        let entry = self.entry(member, id);
        entry.stand(entry.side.unwrap(), cause, now);
        (entry.is_forced, entry.vote.is_enrolled) = (is_forced, true);
    }

    fn send(&mut self, (from, to): (usize, usize), route: u64, message: Message) {
        if !self.is_cut[from][to] && !self.is_faulty() {
            let due_ms = self.now_ms + if self.is_faulty() { self.draw(15_000) } else { 0 };
            self.letters.push(Letter { due_ms, from, to, route, message });
        }
    }

    fn receive(&mut self, Letter { from, to, route, message, .. }: Letter) {
        let time = self.clock(to);
        let Some(entry) = self.members[to].ledger.entry_mut(route) else { return };
        match message {
            Message::Ballot { generation, extension, is_enrolled } => {
                entry.observe(generation, time);
                if entry.has_lost_votes {
                    return;
                }
                if let Some(extension) = extension.filter(|it| it.generation >= entry.vote.promised) {
                    entry.vote.accept(extension);
                    entry.vote.is_enrolled |= is_enrolled;
                }
                let (vote, is_home, drained) =
                    (entry.vote, matches!(entry.phase, Phase::Home(_)), entry.copy.drained);
                let report = Report {
                    vote,
                    time,
                    is_home,
                    shards: 1,
                    drained,
                    lag_ms: None,
                    policies: 0,
                    is_failing_over: entry.is_failing_over(),
                };
                self.send((to, from), route, Message::Voted(report));
            }
            Message::Voted(report) => {
                entry.observe(report.vote.promised, time);
                let known = self.members[to].heard.entry(route).or_default();
                *(if from == AP { &mut known.witness } else { &mut known.peer }) =
                    Some(LastReport { report, at: time });
            }
        }
    }

    /// A whole batch of a feed, with the seal that the source's shard has.
    fn pull(&mut self, to: usize, entry: &Entry) {
        let (from, id) = (1 - to, entry.route.id);
        if !entry.pulls()
            || self.are_feeds_stuck
            || self.is_cut[from][to]
            || self.is_cut[to][from]
            || self.is_faulty()
        {
            return;
        }
        let Some(source) = self.members[from].table.by_id(id).cloned() else { return };
        let (there, here) = (self.clock(from), self.clock(to));
        self.entry(from, id).observe(entry.vote.promised, there);
        self.entry(to, id).observe(source.generation, here);
        let fed = FeedProgress { copy: entry.copy.number, sealed: source.sealed(), reached: here };
        self.members[to].heard.entry(id).or_default().fed = Some(fed);
        let copied = self.members[from].next_token;
        self.members[to].copied.insert(id, copied);
    }

    fn tick(&mut self) {
        self.now_ms += TICK_MS;
        for member in [EU, US] {
            let (now, is_late) = (self.clock(member), self.is_faulty());
            let own = &mut self.members[member];
            let known = Known {
                now,
                has_listened: true,
                next_token: Token::from(own.next_token),
                data_seeded: LogTime::ZERO,
                memory_ms: 3_600_000,
                enrolled: own.table.routes.iter().map(|it| it.route.id).collect(),
                routes: own.heard.clone(),
            };
            step(&mut own.ledger, &known);
            if !is_late {
                own.table = own.ledger.table();
                own.next_token = own.next_token.max(own.table.floor.as_u64());
            }
            for entry in own.ledger.entries.clone() {
                let (generation, is_enrolled) = (entry.vote.promised, entry.vote.is_enrolled);
                for voter in [1 - member, AP] {
                    let ballot = Message::Ballot { generation, extension: entry.proposal(), is_enrolled };
                    self.send((member, voter), entry.route.id, ballot);
                }
                self.pull(member, &entry);
            }
        }
        while let Some(due) = self.letters.iter().position(|letter| letter.due_ms <= self.now_ms) {
            let letter = self.letters.remove(due);
            self.receive(letter);
        }
        for id in [ACME, BETA] {
            assert!(!self.serves(EU, id) || !self.serves(US, id), "R1: two homes");
            [EU, US].into_iter().for_each(|member| self.grant(member, id));
        }
    }

    fn in_shard(&self, member: usize, id: u64) -> Option<&ShardRoute> {
        self.members[member].table.by_id(id)
    }

    fn serves(&self, member: usize, id: u64) -> bool {
        let Some(route) = self.in_shard(member, id) else { return false };
        route.admission(self.clock(member)) == Admission::All
            && matches!(route.duty, Duty::Home(held) if self.members[member].next_token < held.ceiling.as_u64())
    }

    fn grant(&mut self, region: usize, id: u64) {
        let Some(route) = self.in_shard(region, id).filter(|_| self.serves(region, id)).cloned() else {
            return;
        };
        let (token, at) = (self.members[region].next_token, self.clock(region));
        let copied = self.members[region].copied.get(&id).copied().unwrap_or_default();
        let grants = self.grants.entry(id).or_default();
        if let Some(last) = grants.last() {
            assert!(
                route.generation >= last.generation,
                "R1: generation {} after {last:?}",
                route.generation
            );
            assert!(token > last.token, "R2: {token} after {last:?}");
        }
        if let Some(missing) = grants.iter().rfind(|it| it.region != region).filter(|it| it.token >= copied) {
            let is_within = route
                .gap
                .is_some_and(|gap| missing.at.after(SKEW_MS) < gap.end && missing.token < gap.floor.as_u64());
            assert!(is_within, "R4: {missing:?} is outside of the gap {:?}", route.gap);
        }
        grants.push(Grant { region, generation: route.generation, token, at });
        self.members[region].next_token += 1 << 28;
    }

    fn run(&mut self, ms: u64) {
        (0..ms / TICK_MS).for_each(|_| self.tick());
    }

    /// The simulated time until something holds, ms.
    fn until(&mut self, holds: impl Fn(&Self) -> bool) -> u64 {
        let began_ms = self.now_ms;
        while !holds(self) {
            assert!(self.now_ms < began_ms + 120_000, "it never happens");
            self.tick();
        }
        self.now_ms - began_ms
    }

    /// Checks at each tick for a minute that this region serves, or that none does.
    fn assert_home_stays(&mut self, home: Option<usize>) {
        for _ in 0..60_000 / TICK_MS {
            self.tick();
            assert_eq!([EU, US].into_iter().find(|member| self.serves(*member, ACME)), home);
        }
    }

    fn has_gap(&self, member: usize) -> bool {
        self.in_shard(member, ACME).unwrap().gap.is_some()
    }
}

fn with_witness() -> World {
    World::new(true, [0; 3])
}

#[test]
fn no_single_cut_link_and_no_cut_off_standby_or_witness_moves_the_home() {
    for links in [&[(EU, US)][..], &[(EU, AP)], &[(US, AP)], &[(US, EU), (US, AP)], &[(AP, EU), (AP, US)]] {
        let mut world = World::new(true, [0, SKEW_MS, SKEW_MS]);
        links.iter().for_each(|(a, b)| world.cut(*a, *b));
        world.assert_home_stays(Some(EU));
        world.heal();
        world.assert_home_stays(Some(EU));
        assert_eq!(world.entry(US, ACME).vote.promised, 1, "{links:?}");
    }
}

#[test]
fn an_isolated_home_stops_before_its_successor_starts() {
    for ahead_ms in [[0, 0, 0], [0, SKEW_MS, SKEW_MS], [SKEW_MS, 0, 0], [0, SKEW_MS, 0]] {
        let mut world = World::new(true, ahead_ms);
        world.isolate(EU);
        let stopped_ms = world.until(|world| !world.serves(EU, ACME));
        let started_ms = stopped_ms + world.until(|world| world.serves(US, ACME));
        assert!(stopped_ms <= HORIZON_MS && started_ms <= 15_000, "{stopped_ms} and {started_ms} ms");
        let Duty::Home(last) = world.in_shard(EU, ACME).unwrap().duty else { panic!("eu has heard of it") };
        let gap = world.in_shard(US, ACME).unwrap().gap.unwrap();
        assert!(gap.end >= last.horizon.after(SKEW_MS) && world.clock(US) >= gap.end);
        assert!(gap.floor >= last.ceiling && world.members[US].table.floor >= gap.floor);

        world.heal();
        world.until(|world| !world.has_gap(US));
        world.assert_home_stays(Some(US));
    }
}

#[test]
fn an_ordered_failover_waits_for_the_end_that_only_the_witness_knows() {
    let mut world = World::new(true, [0, SKEW_MS, 0]);
    world.cut(EU, US);
    world.run(30_000);
    // From now on the old home cannot learn that it was deposed.
    world.isolate(EU);
    let end = world.entry(AP, ACME).vote.of(Side::First).horizon.after(SKEW_MS);
    world.stand(US, ACME, Cause::Failover, false);
    world.until(|world| world.serves(US, ACME));
    assert!(world.clock(US) >= end);
    assert_eq!(world.in_shard(US, ACME).unwrap().gap.unwrap().end, end);
}

#[test]
fn a_standby_that_lags_too_much_waits_for_an_operator() {
    let mut world = with_witness();
    world.are_feeds_stuck = true;
    world.run(RouteSettings::default().max_auto_lag_ms);
    world.isolate(EU);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
    world.stand(US, ACME, Cause::Failover, false);
    assert!(world.until(|world| world.serves(US, ACME)) <= 3_000 && world.has_gap(US));
}

#[test]
fn a_max_auto_lag_of_zero_means_no_automatic_failover() {
    let mut world = with_witness();
    world.entry(US, ACME).route.settings.max_auto_lag_ms = 0;
    world.isolate(EU);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
}

#[test]
fn a_handover_has_no_gap_and_does_not_wait_for_the_horizon() {
    for has_witness in [true, false] {
        let mut world = World::new(has_witness, [SKEW_MS, 0, 0]);
        for new in [US, EU, US, EU] {
            world.stand(new, ACME, Cause::Handover, false);
            assert!(world.until(|world| world.serves(new, ACME)) < 3_000 && !world.has_gap(new));
            world.run(1_000);
        }
        assert_eq!(world.entry(EU, ACME).vote.promised, 5);
    }
}

#[test]
fn the_old_home_takes_the_route_back_from_a_handover_that_cannot_drain() {
    for has_witness in [true, false] {
        let mut world = World::new(has_witness, [0; 3]);
        world.are_feeds_stuck = true;
        world.stand(US, ACME, Cause::Handover, false);
        world.until(|world| !world.serves(EU, ACME));
        let paused_ms = world.until(|world| world.serves(EU, ACME));
        assert!((HORIZON_MS - 1_000..HORIZON_MS + 3_000).contains(&paused_ms), "{paused_ms} ms");
        assert!(!world.has_gap(EU) && world.grants[&ACME].iter().all(|grant| grant.region == EU));
        world.assert_home_stays(Some(EU));
    }
}

#[test]
fn the_old_home_takes_the_route_back_from_a_candidate_that_has_died() {
    let mut world = with_witness();
    world.stand(US, ACME, Cause::Handover, false);
    world.tick();
    world.isolate(US);
    world.until(|world| !world.serves(EU, ACME));
    world.until(|world| world.serves(EU, ACME));
    assert_eq!(world.entry(EU, ACME).vote.promised, 3);
}

#[test]
fn without_a_witness_only_a_forced_failover_serves_alone() {
    let mut world = World::new(false, [0, SKEW_MS, 0]);
    world.cut(EU, US);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
    world.heal();
    world.until(|world| world.serves(EU, ACME));

    world.cut(EU, US);
    world.stand(US, ACME, Cause::Failover, true);
    world.until(|world| world.serves(US, ACME));
    world.assert_home_stays(Some(US));
    assert!(world.entry(US, ACME).is_forced && world.has_gap(US));
    world.heal();
    world.assert_home_stays(Some(US));
    assert!(!world.entry(US, ACME).is_forced && !world.has_gap(US));
}

#[test]
fn a_forced_failover_covers_a_forced_turn_that_the_other_region_has_reported() {
    let mut world = World::new(false, [0; 3]);
    world.cut(EU, US);
    world.stand(EU, ACME, Cause::Failover, true);
    // A higher promise that eu has not heard of.
    world.entry(US, ACME).vote.promise(4);
    world.run(30_000);
    (world.is_cut, world.are_feeds_stuck) = ([[false; 3]; 3], true);
    world.tick();
    world.cut(EU, US);
    world.tick();
    assert_eq!(world.entry(EU, ACME).phase, Phase::Standby);
    world.stand(US, ACME, Cause::Failover, true);
    world.until(|world| world.serves(US, ACME));
    assert!(world.has_gap(US));
}

#[test]
fn a_raise_does_not_stop_the_other_routes_of_a_region() {
    let mut world = with_witness();
    world.add_route(BETA, US, true);
    world.stand(US, ACME, Cause::Handover, false);
    world.until(|world| {
        assert!(world.serves(US, BETA));
        world.serves(US, ACME)
    });
    assert!(world.members[US].next_token > 1 << 40);
}

#[test]
fn a_home_that_has_lost_its_votes_seals_ships_and_never_stands() {
    let mut world = with_witness();
    let (table, now) = (world.members[EU].table.clone(), world.clock(EU));
    world.members[EU].ledger = Ledger { origin: 9, ..Ledger::default() };
    world.members[EU].heard.clear();
    world.members[EU].ledger.adopt(&RouteTable { version: 40, ..table }, now);
    assert!(world.members[EU].ledger.version >= 40);
    world.tick();
    assert!(world.in_shard(EU, ACME).is_some() && !world.serves(EU, ACME), "the tenant is still routed");
    world.until(|world| world.serves(US, ACME) && !world.has_gap(US));
    world.isolate(US);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
}

#[test]
fn a_witness_that_has_lost_its_votes_elects_no_region() {
    let mut world = with_witness();
    let now = world.clock(AP);
    world.members[AP].ledger.lose_votes(9, now);
    world.assert_home_stays(Some(EU));
    world.cut(EU, US);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
}

#[test]
fn a_gap_outlasts_its_route_until_nothing_of_it_is_remembered() {
    let mut world = with_witness();
    world.isolate(EU);
    world.until(|world| world.serves(US, ACME));
    let gap = world.entry(US, ACME).gap.unwrap();
    let ledger = &mut world.members[US].ledger;
    ledger.remove(ACME);
    for (after_ms, gaps) in [(999, vec![(Prefix::new("acme").unwrap(), gap)]), (1_000, Vec::new())] {
        step(ledger, &Known { now: gap.end.after(after_ms), memory_ms: 1_000, ..Known::default() });
        assert_eq!(ledger.table().lasting_gaps, gaps);
    }
}

#[test]
fn a_standby_replays_only_with_a_fresh_copy_and_nothing_to_ship() {
    let replays = |world: &World, member| matches!(world.in_shard(member, ACME).unwrap().duty, Duty::Standby(until) if world.clock(member) < until);
    let mut world = with_witness();
    assert!(replays(&world, US));
    world.are_feeds_stuck = true;
    assert!(world.until(|world| !replays(world, US)) <= RouteSettings::default().max_stale_ms);

    world.heal();
    world.stand(US, ACME, Cause::Handover, false);
    world.until(|world| world.serves(US, ACME) && replays(world, EU));
    let entry = world.entry(EU, ACME);
    entry.shipped = entry.stood - 1;
    assert_eq!(world.members[EU].ledger.table().routes[0].duty, Duty::Standby(LogTime::ZERO));
}

#[test]
fn a_standby_that_lags_beyond_grace_drops_its_copy_only_beside_a_home() {
    let mut world = with_witness();
    world.entry(US, ACME).route.settings.grace_ms = 20_000;
    world.cut(EU, US);
    world.run(30_000);
    let entry = world.entry(US, ACME);
    assert!(entry.copy.must_empty && !entry.pulls() && entry.phase == Phase::Standby);
    assert_eq!((entry.copy.number, entry.copy.drained, entry.copy.reached), (1, 0, LogTime::ZERO));
    world.heal();
    world.until(|world| world.in_shard(US, ACME).unwrap().duty == Duty::Emptying);
}

/// us is made a candidate while eu is away, and must wait for it.
fn assert_serves_only_with_a_whole_copy(mut world: World) {
    world.isolate(EU);
    world.run(HORIZON_MS);
    world.stand(US, ACME, Cause::Failover, false);
    world.assert_home_stays(None);
    world.heal();
    world.until(|world| world.serves(US, ACME));
    assert!(!world.entry(US, ACME).copy.is_partial);
}

#[test]
fn a_standby_serves_only_once_its_first_copy_is_whole() {
    let mut world = with_witness();
    world.members = Default::default();
    (world.are_feeds_stuck, world.grants) = (true, BTreeMap::new());
    world.add_route(ACME, EU, true);
    assert_serves_only_with_a_whole_copy(world);
}

#[test]
fn a_standby_that_has_dropped_its_copy_serves_only_once_the_new_one_is_whole() {
    let mut world = with_witness();
    world.entry(US, ACME).route.settings.grace_ms = 100_000;
    world.are_feeds_stuck = true;
    world.until(|world| world.in_shard(US, ACME).unwrap().duty == Duty::Emptying);
    assert_serves_only_with_a_whole_copy(world);
}

#[test]
fn a_standby_with_a_recovered_shard_serves_only_once_it_has_all_records_again() {
    let mut world = with_witness();
    let known = Known { now: world.clock(US), data_seeded: world.clock(US), ..Known::default() };
    step(&mut world.members[US].ledger, &known);
    assert_serves_only_with_a_whole_copy(world);
}

#[test]
fn a_standby_that_still_has_its_old_copy_can_take_over() {
    let mut world = with_witness();
    let standby = world.entry(US, ACME);
    (standby.route.settings.grace_ms, standby.route.settings.max_auto_lag_ms) = (20_000, 0);
    world.isolate(EU);
    world.run(30_000);
    assert!(world.entry(US, ACME).copy.must_empty);
    world.stand(US, ACME, Cause::Failover, false);
    assert!(world.until(|world| world.serves(US, ACME)) <= 3_000 && world.has_gap(US));
}

#[test]
fn the_last_home_takes_the_route_back_also_after_more_than_the_grace() {
    let mut world = with_witness();
    world.stand(US, ACME, Cause::Handover, false);
    world.until(|world| world.serves(US, ACME));
    for member in [EU, US] {
        let settings = &mut world.entry(member, ACME).route.settings;
        (settings.grace_ms, settings.max_auto_lag_ms) = (20_000, 0);
    }
    world.are_feeds_stuck = true;
    world.stand(EU, ACME, Cause::Handover, false);
    world.until(|world| !world.serves(US, ACME));
    world.isolate(US);
    world.run(30_000);
    assert!(world.entry(EU, ACME).copy.must_empty && world.entry(US, ACME).copy.must_empty);
    world.heal();
    world.until(|world| world.serves(US, ACME));
    assert!(!world.has_gap(US));
}

#[test]
fn the_ledger_has_its_golden_bytes() {
    let mut world = with_witness();
    let (held, gap) = (
        Extension { generation: 2, horizon: LogTime(3), ceiling: Token::from(4) },
        Extension::default().gap(5),
    );
    let mut entry = Entry::new(world.entry(US, ACME).route.clone(), Some(Side::Second), held, LogTime(6));
    (entry.phase, entry.gap, entry.stood, entry.must_clear) = (Phase::Home(held), Some(gap), 2, true);
    let ledger =
        Ledger { origin: 7, version: 8, floor: Token::from(9), entries: vec![entry], ..Ledger::default() };
    let bytes = bincode::encode_to_vec(&ledger, bincode::config::standard()).unwrap();
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let golden = [
        "07080000090001010461636d6502657502757301026170fb1027fbd007fb60eafb3075fc005c2605",
        "0102020000000203040001020304060200000006000000010105000100000000",
    ];
    assert_eq!(hex, golden.concat());
}

/// Cuts, loses, delays and gives orders at random; afterwards both routes must find a home without a gap.
fn random_history(seed: u64) -> usize {
    let has_witness = !seed.is_multiple_of(3);
    let ahead = |bit: u64| ((seed >> bit) & 1) * SKEW_MS;
    let mut world = World::new(has_witness, [ahead(0), ahead(1), ahead(2)]);
    world.add_route(BETA, US, has_witness);
    world.random = seed;
    for _ in 0..30 {
        let (member, other) = (usize::from(world.draw(2) == 1), usize::try_from(world.draw(3)).unwrap());
        let id = ACME + world.draw(2);
        let is_standby = world.entry(member, id).phase == Phase::Standby;
        match world.draw(10) {
            0 => world.cut(member, other),
            1 => world.is_cut[other][member] = true,
            2 => world.isolate(other),
            3 | 4 => world.heal(),
            5 => world.faults = world.draw(80),
            6 => world.are_feeds_stuck = true,
            7 if is_standby => world.stand(member, id, Cause::Handover, false),
            8 if is_standby => world.stand(member, id, Cause::Failover, false),
            9 if !has_witness && !world.entry(1 - member, id).is_forced => {
                world.stand(member, id, Cause::Failover, true)
            }
            _ => {}
        }
        let ms = [500, 2_000, 15_000][usize::try_from(world.draw(3)).unwrap()];
        let ms = world.draw(ms);
        world.run(ms);
    }
    world.heal();
    world.run(40_000);
    for id in [ACME, BETA] {
        let is_settled =
            |member| world.serves(member, id) && world.in_shard(member, id).unwrap().gap.is_none();
        assert!(is_settled(EU) || is_settled(US), "route {id} has no home, or a gap");
    }
    world
        .grants
        .values()
        .map(|grants| grants.windows(2).filter(|it| it[0].region != it[1].region).count())
        .sum()
}

#[test]
fn there_are_never_two_homes_whatever_is_lost_or_late() {
    let history =
        |seed| std::panic::catch_unwind(|| random_history(seed)).unwrap_or_else(|_| panic!("seed {seed}"));
    let moves: usize = (0..SEEDS).map(history).sum();
    assert!(moves > 200, "only {moves} moves");
}
