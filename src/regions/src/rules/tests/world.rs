//! The ledgers of two data regions and a witness, with the ballots, feeds and tables between them done by hand.
//!
//! At each tick every region that may serve grants, and the grant is checked: no earlier generation grants after a later one,
//! tokens rise, and whatever the region lacks is within its gap.

use crate::rules::entry::{Cause, Entry};
use crate::rules::ledger::Ledger;
use crate::rules::{
    Event, FeedCursors, Known, KnownRoute, LastReport, SavedCursors, Sender, WantedFeeds, apply,
};
use hapax_core::regions::{Admission, Duty, Prefix, Route, RouteSettings, RouteTable, ShardRoute, Side};
use hapax_core::{Refusal, Token, WallTime};
use hapax_wire::region::{Ballot, Cursor, FeedEnd, Join, Report};
use std::collections::BTreeMap;

pub(super) const NAMES: [&str; 3] = ["eu", "us", "ap"];
pub(super) const EU: usize = 0;
pub(super) const US: usize = 1;
pub(super) const AP: usize = 2;
/// The route whose first home is eu, and one whose first home is us.
pub(super) const ACME: u64 = 1;
pub(super) const BETA: u64 = 2;
pub(super) const TICK_MS: u64 = 250;
pub(super) const SKEW_MS: u64 = 2_000;
pub(super) const HORIZON_MS: u64 = 10_000;
const LISTEN_MS: u64 = 3_000;

#[derive(Default)]
pub(super) struct Member {
    pub(super) ledger: Ledger,
    /// How far its clock is ahead, ms.
    ahead_ms: u64,
    pub(super) heard: BTreeMap<u64, KnownRoute>,
    /// By route.
    feeds: BTreeMap<u64, (WantedFeeds, FeedCursors)>,
    saved: BTreeMap<u64, SavedCursors>,
    /// What its shard has.
    pub(super) table: RouteTable,
    pub(super) next_token: u64,
    /// By route: its shard has the other region's grants up to this token.
    copied: BTreeMap<u64, u64>,
    /// The last loss that its feed has shown.
    seeded: Option<WallTime>,
    /// The last grant of acme that was lost when it was set back.
    lost: Option<Grant>,
    /// The other region had the grants below this token by then.
    copied_at_loss: u64,
    /// Whether that region's cursor is on the lost history.
    pub(super) is_cursor_lost: bool,
}

pub(super) struct Snapshot {
    pub(super) member: usize,
    pub(super) ledger: Ledger,
    copied: BTreeMap<u64, u64>,
    next_token: u64,
    pub(super) grants: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Grant {
    pub(super) region: usize,
    generation: u64,
    token: u64,
    /// By the clock of its region.
    at: WallTime,
}

enum Message {
    Ballot { generation: u64, ballot: Ballot },
    Voted(Report, Option<WallTime>),
}

struct Letter {
    due_ms: u64,
    from: usize,
    to: usize,
    route: u64,
    message: Message,
}

pub(super) struct World {
    pub(super) now_ms: u64,
    pub(super) members: [Member; 3],
    /// By sender and receiver.
    pub(super) is_cut: [[bool; 3]; 3],
    pub(super) are_feeds_stuck: bool,
    pub(super) are_saves_stuck: bool,
    /// Of a hundred messages, batches and tables, how many are lost or late.
    pub(super) faults: u64,
    pub(super) random: u64,
    letters: Vec<Letter>,
    pub(super) grants: BTreeMap<u64, Vec<Grant>>,
    /// Whether a voter may have forgotten a whole generation. The other two then cannot know its number or its tokens.
    are_votes_lost: bool,
}

impl World {
    /// Regions that have served a route for a while.
    pub(super) fn new(has_witness: bool, ahead_ms: [u64; 3]) -> Self {
        let mut world = Self::without_routes(ahead_ms);
        world.add_route(ACME, EU, has_witness);
        world
    }

    pub(super) fn without_routes(ahead_ms: [u64; 3]) -> Self {
        let mut world = Self {
            now_ms: 1_000_000,
            members: ahead_ms.map(|ahead_ms| Member { ahead_ms, next_token: 1, ..Member::default() }),
            is_cut: [[false; 3]; 3],
            are_feeds_stuck: false,
            are_saves_stuck: false,
            faults: 0,
            random: 0,
            letters: Vec::new(),
            grants: BTreeMap::new(),
            are_votes_lost: false,
        };
        world.members[EU].next_token = 1 << 40;
        world
    }

    pub(super) fn add_route(&mut self, id: u64, home: usize, has_witness: bool) {
        self.store_route(id, home, has_witness);
        self.run(3_000);
    }

    pub(super) fn store_route(&mut self, id: u64, home: usize, has_witness: bool) {
        let route = Route {
            id,
            prefix: Prefix::new(if id == ACME { "acme" } else { "beta" }).unwrap(),
            regions: [NAMES[home].to_owned(), NAMES[1 - home].to_owned()],
            witness: has_witness.then(|| NAMES[AP].to_owned()),
            settings: RouteSettings::default(),
        };
        self.apply(home, Event::Add(Box::new(route.clone()))).unwrap();
        let first = self.entry(home, id).vote.of(Side::First);
        for member in [1 - home].into_iter().chain(has_witness.then_some(AP)) {
            let join = Box::new(Join { route: route.clone(), extension: first, lasting_gaps: Vec::new() });
            self.apply(member, Event::AskedToJoin { join, side: route.side_of(NAMES[member]) }).unwrap();
        }
        self.apply(home, Event::AllJoined { id, first }).unwrap();
    }

    pub(super) fn known(&self, member: usize) -> Known {
        let own = &self.members[member];
        let mut starts = own.heard.values().filter_map(|it| it.unchecked_since);
        Known {
            now: self.clock(member),
            has_listened: starts.all(|began| began.after(LISTEN_MS) <= self.clock(member)),
            format: hapax_core::command::FORMAT,
            next_token: Token::from(own.next_token),
            data_seeded: WallTime::ZERO,
            memory_ms: 3_600_000,
            enrolled: own.table.routes.iter().map(|it| it.route.id).collect(),
            routes: own.heard.clone(),
        }
    }

    pub(super) fn apply(&mut self, member: usize, event: Event) -> Result<(), Refusal> {
        if let Some(after) = apply(&self.members[member].ledger, event, &self.known(member))? {
            self.members[member].ledger = after;
        }
        Ok(())
    }

    pub(super) fn report(&self, member: usize, id: u64) -> Report {
        let own = &self.members[member];
        let known = own.heard.get(&id).cloned().unwrap_or_default();
        known.report(own.ledger.entry(id).unwrap(), self.clock(member), 1, 0)
    }

    /// Replaces a coordinator: the next one has only what was stored.
    pub(super) fn kill(&mut self, member: usize) {
        let now = self.clock(member);
        let own = &mut self.members[member];
        let is_unchecked = own.heard.get(&ACME).is_some_and(|it| it.unchecked_since.is_some());
        own.heard.clear();
        own.feeds.clear();
        own.heard.entry(ACME).or_default().unchecked_since = is_unchecked.then_some(now);
    }

    /// Starts a region on its disks, or on a copy of its ledger. Its shard serves nothing until the route is checked.
    pub(super) fn restart(&mut self, member: usize, copy: Option<Ledger>) {
        self.kill(member);
        let now = self.clock(member);
        let other = &self.members[usize::from(member == EU)];
        let copied = other.copied.get(&ACME).copied().unwrap_or_default();
        let own = &mut self.members[member];
        if let Some(copy) = copy {
            own.copied_at_loss = copied;
            own.table = copy.table();
            own.ledger = copy;
            own.saved.clear();
            own.lost = self.grants[&ACME].iter().rfind(|it| it.region == member).copied();
        }
        own.heard.entry(ACME).or_default().unchecked_since = Some(now);
        self.letters.retain(|it| it.to != member || matches!(it.message, Message::Ballot { .. }));
        self.apply(member, Event::Started { origin: 0, meta_seeded: WallTime::ZERO }).unwrap();
    }

    /// A copy of a member's disks.
    pub(super) fn snapshot(&self, member: usize) -> Snapshot {
        let own = &self.members[member];
        Snapshot {
            member,
            ledger: own.ledger.clone(),
            copied: own.copied.clone(),
            next_token: own.next_token,
            grants: self.grants_of(member, ACME),
        }
    }

    /// Starts a member on a copy that may lack votes, and records of the other region.
    pub(super) fn set_back(&mut self, snapshot: Snapshot) {
        let Snapshot { member, ledger, copied, next_token, grants } = snapshot;
        self.restart(member, Some(ledger));
        self.are_votes_lost = true;

        // It also forgets what it had of the other region's lost history.
        if member != AP {
            let other = &mut self.members[1 - member];
            other.copied_at_loss = other.copied_at_loss.min(copied.get(&ACME).copied().unwrap_or_default());
            other.is_cursor_lost = false;
        }

        let has_granted = self.grants_of(member, ACME) > grants;
        let own = &mut self.members[member];
        own.copied = copied;
        own.seeded = None;
        own.is_cursor_lost = own.copied_at_loss > next_token;
        own.lost.take_if(|_| !has_granted);
    }

    /// The cursor from which a member's feed would continue after a kill; it counts the other region's grants.
    pub(super) fn saved_cursor(&self, member: usize, id: u64) -> Option<u64> {
        let own = &self.members[member];
        let cursors = FeedCursors::resume(own.ledger.entry(id)?.feeds()?, own.saved.get(&id).cloned());
        Some(cursors.of(0).cursor.index)
    }

    pub(super) fn grants_of(&self, member: usize, id: u64) -> u64 {
        self.grants.get(&id).into_iter().flatten().filter(|it| it.region == member).count() as u64
    }

    pub(super) fn clock(&self, member: usize) -> WallTime {
        WallTime(self.now_ms + self.members[member].ahead_ms)
    }

    /// A number below `bound`.
    pub(super) fn draw(&mut self, bound: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % bound
    }

    fn is_faulty(&mut self) -> bool {
        self.draw(100) < self.faults
    }

    pub(super) fn entry(&mut self, member: usize, id: u64) -> &mut Entry {
        self.members[member].ledger.entry_mut(id).unwrap()
    }

    pub(super) fn cut(&mut self, a: usize, b: usize) {
        (self.is_cut[a][b], self.is_cut[b][a]) = (true, true);
    }

    pub(super) fn isolate(&mut self, member: usize) {
        (0..3).for_each(|other| self.cut(member, other));
    }

    pub(super) fn heal(&mut self) {
        (self.is_cut, self.are_feeds_stuck, self.faults) = ([[false; 3]; 3], false, 0);
        self.are_saves_stuck = false;
    }

    /// What an operator's order stores.
    pub(super) fn stand(&mut self, member: usize, id: u64, cause: Cause, is_forced: bool) {
        let event = match cause {
            Cause::Handover => Event::TakeOver { id, home_generation: self.entry(member, id).vote.promised },
            _ => Event::FailOver { id, has_second_vote: !is_forced },
        };
        self.apply(member, event).unwrap();
    }

    fn send(&mut self, (from, to): (usize, usize), route: u64, message: Message) {
        if !self.is_cut[from][to] && !self.is_faulty() {
            let due_ms = self.now_ms + if self.is_faulty() { self.draw(15_000) } else { 0 };
            self.letters.push(Letter { due_ms, from, to, route, message });
        }
    }

    fn receive(&mut self, Letter { from, to, route, message, .. }: Letter) {
        let Some(entry) = self.members[to].ledger.entry(route) else { return };
        let side = entry.route.side_of(NAMES[from]);
        match message {
            Message::Ballot { generation, ballot } => {
                self.apply(to, Event::SawGeneration { id: route, generation }).unwrap();
                let sender = Sender { side: side.unwrap(), generation };
                if self.apply(to, Event::AskedToVote { id: route, sender, ballot: Box::new(ballot) }).is_ok()
                {
                    let started_at = self.entry(to, route).reported_start();
                    self.send((to, from), route, Message::Voted(self.report(to, route), started_at));
                }
            }
            Message::Voted(report, started_at) => {
                self.apply(to, Event::SawGeneration { id: route, generation: report.vote.promised }).unwrap();
                let time = self.clock(to);
                let known = self.members[to].heard.entry(route).or_default();
                *(if from == AP { &mut known.witness } else { &mut known.peer }) =
                    Some(LastReport { report, started_at, at: time });
            }
        }
    }

    /// A whole batch of a feed, with the seal that the source's shard has.
    fn pull(&mut self, to: usize, entry: &Entry) {
        let (from, id) = (1 - to, entry.route.id);
        let Some(wanted) = entry.feeds() else { return };
        if self.are_feeds_stuck || self.is_cut[from][to] || self.is_cut[to][from] || self.is_faulty() {
            return;
        }
        let Some(source) = self.members[from].table.by_id(id).cloned() else { return };
        self.apply(from, Event::SawGeneration { id, generation: entry.vote.promised }).unwrap();
        self.apply(to, Event::SawGeneration { id, generation: source.generation }).unwrap();
        if let Some(at) = source.set_back_at {
            if self.members[to].seeded.replace(at) != Some(at) {
                self.apply(to, Event::SourceSeeded { id, at, position: Token::NONE }).unwrap();
            }
        } else if self.members[from].lost.is_some() && self.members[from].is_cursor_lost {
            return self.apply(from, Event::SetBack { id }).unwrap();
        }

        let now = self.clock(to);
        let next = Cursor { index: self.grants_of(from, id), ..Cursor::default() };
        let copied = self.members[from].next_token;
        let own = &mut self.members[to];
        own.copied.insert(id, copied);
        own.feeds.retain(|route, (running, _)| *route != id || *running == wanted);
        let resume = || (wanted, FeedCursors::resume(wanted, own.saved.get(&id).cloned()));
        let (_, cursors) = own.feeds.entry(id).or_insert_with(resume);
        cursors.commit(0, next, Some(FeedEnd { held_ms: 0, sealed: source.reported_seal() }), now);

        if !self.are_saves_stuck {
            let save = cursors.begin_save();
            own.saved.extend(save.cursors.clone().map(|cursors| (id, cursors)));
            cursors.end_save(save);
        }
        own.heard.entry(id).or_default().fed = Some(cursors.progress());
    }

    pub(super) fn tick(&mut self) {
        self.now_ms += TICK_MS;
        for member in [EU, US] {
            let is_late = self.is_faulty();
            self.apply(member, Event::Tick).unwrap();
            let known = self.known(member);
            let own = &mut self.members[member];
            if !is_late {
                own.table = own.ledger.table();
                own.next_token = own.next_token.max(own.table.floor.as_u64());
            }
            if own.ledger.entry(ACME).is_some_and(|entry| !known.must_hold_back(entry, Some(&[&own.table]))) {
                own.heard.entry(ACME).or_default().unchecked_since = None;
            }
            for entry in own.ledger.entries.clone() {
                let (generation, report) = (entry.vote.promised, self.report(member, entry.route.id));
                for voter in [1 - member, AP] {
                    let ballot = Message::Ballot {
                        generation,
                        ballot: Ballot { extension: entry.proposal_to(NAMES[voter]), report },
                    };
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

    pub(super) fn in_shard(&self, member: usize, id: u64) -> Option<&ShardRoute> {
        self.members[member].table.by_id(id)
    }

    pub(super) fn serves(&self, member: usize, id: u64) -> bool {
        let Some(route) = self.in_shard(member, id) else { return false };
        route.admission(self.clock(member)) == Admission::All
            && self.members[member].heard.get(&id).is_none_or(|it| it.unchecked_since.is_none())
            && matches!(route.duty, Duty::Home(held) if self.members[member].next_token < held.ceiling.as_u64())
    }

    fn grant(&mut self, region: usize, id: u64) {
        let Some(route) = self.in_shard(region, id).filter(|_| self.serves(region, id)).cloned() else {
            return;
        };
        let (token, at) = (self.members[region].next_token, self.clock(region));
        let copied = self.members[region].copied.get(&id).copied().unwrap_or_default();
        let grants = self.grants.entry(id).or_default();
        if let Some(last) = grants.last().filter(|_| !self.are_votes_lost) {
            assert!(
                route.generation >= last.generation,
                "R1: generation {} after {last:?}",
                route.generation
            );
            assert!(token > last.token, "R2: {token} after {last:?}");
        }
        if let Some(missing) = grants.iter().rfind(|it| it.region != region).filter(|it| it.token >= copied) {
            let is_within = route.gap.is_some_and(|gap| {
                missing.at.after(SKEW_MS) < gap.end
                    && (missing.token < gap.floor.as_u64() || self.are_votes_lost)
            });
            assert!(is_within, "R4: {missing:?} is outside of the gap {:?}", route.gap);
        }
        let lacks =
            |of: &Member| of.lost.filter(|lost| lost.region == region || lost.token >= of.copied_at_loss);
        for lost in self.members.iter().filter_map(lacks) {
            let lasting = self.members[region].table.lasting_gaps.iter().map(|(_, gap)| *gap);
            let end = lasting.chain(route.gap).map(|gap| gap.end).max();
            assert!(end >= Some(lost.at.after(SKEW_MS)), "R4: {lost:?} is lost, and the gaps end at {end:?}");
        }
        grants.push(Grant { region, generation: route.generation, token, at });
        self.members[region].next_token += 1 << 28;
    }

    pub(super) fn run(&mut self, ms: u64) {
        (0..ms / TICK_MS).for_each(|_| self.tick());
    }

    /// The simulated time until something holds, ms.
    pub(super) fn until(&mut self, holds: impl Fn(&Self) -> bool) -> u64 {
        let began_ms = self.now_ms;
        while !holds(self) {
            assert!(self.now_ms < began_ms + 120_000, "it never happens");
            self.tick();
        }
        self.now_ms - began_ms
    }

    /// Checks at each tick for a minute that this region serves, or that none does.
    pub(super) fn assert_home_stays(&mut self, home: Option<usize>) {
        for _ in 0..60_000 / TICK_MS {
            self.tick();
            assert_eq!([EU, US].into_iter().find(|member| self.serves(*member, ACME)), home);
        }
    }

    pub(super) fn has_gap(&self, member: usize) -> bool {
        self.in_shard(member, ACME).unwrap().gap.is_some()
    }
}

pub(super) fn with_witness() -> World {
    World::new(true, [0; 3])
}
