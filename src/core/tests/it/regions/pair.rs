//! Two regions of one shard each, and by hand what their coordinators and feeds do.
//!
//! Each shard has two replicas. One never reclaims, and the other one does after every entry. Their replies and digests must be
//! equal, and so must a reply with and without the log. Every test here checks both.

use crate::world::{Map, address};
use hapax_core::command::FORMAT;
use hapax_core::flow::EntryState;
use hapax_core::regions::verb::Merge;
use hapax_core::regions::{
    Admission, Duty, Extension, Gap, Prefix, RegionVerb, Route, RouteSettings, RouteTable, ShardRoute,
    ShardRoutes, Side,
};
use hapax_core::{
    Address, Batch, Command, LogTime, ReadAt, Record, Reply, ShardState, State, Token, Verb, WallTime,
    apply_entry, read_verb,
};
use std::borrow::Cow;
use std::sync::Arc;

pub(crate) const EU: Side = Side::First;
pub(crate) const US: Side = Side::Second;
pub(crate) const ROUTE_ID: u64 = 7;
/// The horizon of a home that is extended in time.
const FAR: LogTime = LogTime(u64::MAX / 4);

#[derive(Clone, Debug)]
struct Replica {
    state: ShardState,
    routes: ShardRoutes,
    records: Map,
}

impl Replica {
    fn apply(&mut self, batch: &Batch) -> Vec<Reply> {
        let index = self.state.index + 1;
        apply_entry(
            &mut self.state,
            &mut self.routes,
            &mut Default::default(),
            batch,
            index,
            &mut self.records,
            |_, _| (),
        )
        .unwrap()
    }

    fn reclaim(&mut self) {
        let retained = |(address, record): (Address, Arc<Record>)| {
            Some((address, Arc::new(record.retained(self.state.time)?.into_owned())))
        };
        self.records.0 = std::mem::take(&mut self.records.0).into_iter().filter_map(retained).collect();
    }
}

/// A batch of a feed.
#[derive(Clone, Debug)]
pub(crate) struct Shipment {
    from: Side,
    generation: u64,
    sealed: u64,
    next: Token,
    pub(crate) records: Vec<(Address, Record)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Region {
    replicas: [Replica; 2],
    /// Its clock.
    pub(crate) now: LogTime,
    /// What its next table says.
    pub(crate) route: ShardRoute,
    floor: Token,
    version: u64,
    /// Its last extension as home.
    pub(crate) extension: Extension,
    /// It has all changes of the other region below this position.
    pub(crate) cursor: Token,
    drained: u64,
}

impl Region {
    /// A standby without a table, whose log has this many entries.
    pub(crate) fn new(side: Side, settings: RouteSettings, index: u64) -> Self {
        let state = ShardState { index, ..ShardState::new(0, 0) };
        let replica = Replica { state, routes: ShardRoutes::default(), records: Map::default() };
        let (prefix, regions) = (Prefix::new("acme").unwrap(), ["eu".to_owned(), "us".to_owned()]);
        let route = Route { id: ROUTE_ID, prefix, regions, witness: None, settings };
        let duty = Duty::Standby(WallTime::ZERO);
        Self {
            replicas: [replica.clone(), replica],
            now: LogTime::ZERO,
            route: ShardRoute {
                route,
                side,
                generation: 1,
                duty,
                gap: None,
                ceiling: Token::NONE,
                format: FORMAT,
                set_back_at: None,
                is_unconfirmed: false,
            },
            floor: Token::NONE,
            version: 0,
            extension: Extension::default(),
            cursor: Token::NONE,
            drained: 0,
        }
    }

    /// Serves one command as a leader does: past its horizon, only to save an outcome.
    pub(crate) fn apply(&mut self, command: Command) -> Reply {
        let table = self.replicas[0].routes.table.as_ref();
        match (table.map(|it| it.admission(&command.address, self.now.as_wall_time())), &command.verb) {
            (_, Verb::Region(_)) => self.commit(command),
            (Some(Admission::OnlyComplete(refusal)), Verb::Complete(_)) => match self.commit(command) {
                saved @ (Reply::Completed(_) | Reply::AlreadyCompleted) => saved,
                _ => Reply::Error(refusal),
            },
            (Some(Admission::OnlyComplete(refusal)), _) if !hapax_core::protect::is_note(&command) => {
                Reply::Error(refusal)
            }
            _ => self.commit(command),
        }
    }

    /// Applies one command as an entry of its own.
    fn commit(&mut self, command: Command) -> Reply {
        let command = Command { format: FORMAT, ..command };
        let (read, before) = (self.read(&command), self.retained(&command.address));
        let batch = Batch { time: self.now, commands: vec![command] };
        let [keeps, reclaims] = &mut self.replicas;
        let mut replies = keeps.apply(&batch);
        assert_eq!(reclaims.apply(&batch), replies, "reclaiming has changed a reply");
        assert_eq!(reclaims.state, keeps.state, "reclaiming has changed the digest");
        reclaims.reclaim();
        if let Some(read) = read {
            let after = self.retained(&batch.commands[0].address);
            assert_eq!((&read, before), (&replies[0], after), "a read differs from the entry");
        }
        replies.remove(0)
    }

    /// What a leader would answer without the log.
    fn read(&self, command: &Command) -> Option<Reply> {
        let Replica { routes, records, .. } = &self.replicas[0];
        let is_served =
            routes.table.as_ref()?.admission(&command.address, self.now.as_wall_time()) == Admission::All;
        let (found, at) = (records.0.get(&command.address), ReadAt { applied: self.now, stamp: self.now });
        let is_read = is_served && !routes.table.as_ref()?.must_apply(command) && self.route.format == FORMAT;
        read_verb(found.map(Arc::as_ref), command, at).filter(|_| is_read)
    }

    /// Its next table.
    pub(crate) fn table(&mut self) -> RouteTable {
        self.version += 1;
        let (version, floor, routes) = (self.version, self.floor, vec![self.route.clone()]);
        RouteTable { origin: 1, version, floor, routes, ..RouteTable::default() }
    }

    pub(crate) fn set_routes(&mut self, table: RouteTable) -> Reply {
        self.apply(RegionVerb::SetRoutes(Arc::new(table)).on(address()))
    }

    pub(crate) fn publish(&mut self) {
        let table = self.table();
        assert!(matches!(self.set_routes(table), Reply::Imported(_)));
    }

    /// Serves within its extension.
    pub(crate) fn serve(&mut self) {
        self.route.duty = Duty::Home(self.extension);
        self.publish();
    }

    /// Starts on a copy of its disks, and serves under the gap of that start.
    pub(crate) fn start_on(&mut self, copy: Self) {
        *self = Self { now: self.now, floor: copy.extension.ceiling, ..copy };
        self.route.gap = Some(Extension { horizon: self.now.as_wall_time(), ..self.extension }.gap(0));
        self.route.is_unconfirmed = true;
        self.extension.ceiling = Extension::ceiling_above(self.floor);
        self.serve();
    }

    /// Seals its generation if this one is higher.
    pub(crate) fn observe(&mut self, generation: u64) {
        if generation > self.route.generation {
            (self.route.generation, self.route.duty) = (generation, Duty::Standby(WallTime::ZERO));
            self.publish();
        }
    }

    pub(crate) fn next_token(&self) -> Token {
        self.replicas[0].routes.token_after(0, self.replicas[0].state.index)
    }

    /// The record or its tombstone, with expiry applied.
    pub(crate) fn retained(&self, address: &Address) -> Option<Record> {
        self.replicas[0].records.0.get(address)?.retained(self.now).map(Cow::into_owned)
    }

    /// The record as callers find it.
    pub(crate) fn record(&self, address: &Address) -> Option<Record> {
        self.replicas[0].records.0.get(address)?.settle(self.now).map(Cow::into_owned)
    }

    pub(crate) fn records(&self) -> Vec<(Address, Record)> {
        let retained = |address: &Address| Some((address.clone(), self.retained(address)?));
        self.replicas[0].records.0.keys().filter_map(retained).collect()
    }

    pub(crate) fn merge(&mut self, address: &Address, record: &Record) -> Reply {
        let config = bincode::config::standard();
        let (sent, _) =
            bincode::decode_from_slice(&bincode::encode_to_vec(record, config).unwrap(), config).unwrap();
        assert_eq!(*record, sent, "its bytes lose something");
        let merge = Merge { route: ROUTE_ID, record: Box::new(sent) };
        self.apply(RegionVerb::Merge(merge).on(address.clone()))
    }

    /// Ends the doubts of a gap.
    pub(crate) fn clear(&mut self) -> Vec<(Address, Reply)> {
        let doubts = self.records().into_iter().filter(|(_, record)| record.gap_doubt().is_some());
        doubts
            .map(|(address, it)| (address.clone(), self.apply(RegionVerb::Clear(it.token).on(address))))
            .collect()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Pair {
    regions: [Region; 2],
    /// The region of the highest generation.
    pub(crate) home: Side,
}

impl Pair {
    /// Two regions without tables. The log of eu is longer, so the tokens of us are too low unless they are raised.
    pub(crate) fn unrouted(settings: RouteSettings) -> Self {
        Self { regions: [Region::new(EU, settings, 10_000), Region::new(US, settings, 0)], home: EU }
    }

    /// Two regions, with eu as home.
    pub(crate) fn new(settings: RouteSettings) -> Self {
        let mut pair = Self::unrouted(settings);
        pair.add_route();
        pair
    }

    pub(crate) fn add_route(&mut self) {
        self[US].publish();
        self.begin(EU, 1);
    }

    /// Moves both clocks.
    pub(crate) fn wait(&mut self, ms: u64) {
        self.regions.iter_mut().for_each(|region| region.now = region.now.after(ms));
    }

    /// What a region has changed since the other one's cursor.
    pub(crate) fn pull(&self, from: Side) -> Shipment {
        let (source, cursor) = (&self[from], self[from.other()].cursor);
        let mut records = source.records();
        records.retain(|(address, record)| {
            source.route.route.prefix.covers(address) && record.ancestry().vector.of(from) >= cursor
        });
        let outgoing = |(address, record)| Some((address, source.route.outgoing(record)?));
        let records = records.into_iter().filter_map(outgoing).collect();
        let (generation, sealed) = (source.route.generation, source.route.sealed());
        Shipment { from, generation, sealed, next: source.next_token(), records }
    }

    /// Merges a batch. The cursor moves only if all of it was taken.
    pub(crate) fn deliver(&mut self, shipment: &Shipment) -> Vec<(Address, Reply)> {
        let region = &mut self[shipment.from.other()];
        region.observe(shipment.generation);
        let merge = |(address, record): &(Address, Record)| (address.clone(), region.merge(address, record));
        let replies: Vec<_> = shipment.records.iter().map(merge).collect();
        if replies.iter().all(|(_, reply)| matches!(reply, Reply::Imported(_) | Reply::Ignored)) {
            region.cursor = region.cursor.max(shipment.next);
            region.drained = region.drained.max(shipment.sealed);
        }
        replies
    }

    pub(crate) fn ship(&mut self, from: Side) -> Vec<(Address, Reply)> {
        self.deliver(&self.pull(from))
    }

    /// The standby learns the generation of the home.
    pub(crate) fn seal(&mut self) {
        let (home, generation) = (self.home, self[self.home].route.generation);
        self[home.other()].observe(generation);
    }

    /// Closes the gap if the home has drained the other region.
    pub(crate) fn close_gap(&mut self) {
        let home = self.home;
        if self.is_drained(home) && self[home].route.gap.take().is_some() {
            self[home].publish();
        }
    }

    /// The standby becomes home, after it has drained the other region.
    pub(crate) fn hand_over(&mut self) {
        let (old, new) = (self.home, self.home.other());
        let generation = self[old].route.generation + 1;
        (self[new].route.generation, self[new].route.duty) = (generation, Duty::Candidate);
        self[new].publish();
        self[old].observe(generation);
        self.ship(old);
        assert!(self.is_drained(new));
        self.begin(new, generation);
    }

    /// The horizon of the home passes now, and the standby serves from the end. The old home does not learn of it.
    pub(crate) fn fail_over(&mut self) {
        let (old, new) = (self.home, self.home.other());
        self[old].extension.horizon = self[old].now.as_wall_time();
        self[old].serve();
        self.wait(self.gap_of(old).end.left_at(self[new].now.as_wall_time()));
        self.begin(new, self[old].route.generation + 1);
    }

    /// The links return: the gap closes, and both regions have everything. Returns the replies of the home.
    pub(crate) fn heal(&mut self) -> Vec<(Address, Reply)> {
        let home = self.home;
        self.seal();
        let mut replies = self.ship(home.other());
        self.close_gap();
        replies.extend(self[home].clear());
        self.ship(home);
        assert_eq!(self[home].route.gap, None);
        self.assert_agreed();
        replies
    }

    /// Both regions have the same routed records. A lease may be longer in the copy, so leases are compared after their end.
    pub(crate) fn assert_agreed(&self) {
        let comparable = |region: &Region| {
            let mut records = region.records();
            records.retain(|(address, _)| region.route.route.prefix.covers(address));
            records.into_iter().map(|(address, record)| (address, without_lease(&record))).collect::<Vec<_>>()
        };
        assert_eq!(comparable(&self[EU]), comparable(&self[US]), "the regions do not agree");
    }

    fn gap_of(&self, side: Side) -> Gap {
        self[side].extension.gap(self[side].route.route.settings.max_skew_ms)
    }

    fn is_drained(&self, side: Side) -> bool {
        self[side].drained >= self[side.other()].extension.generation
    }

    fn begin(&mut self, side: Side, generation: u64) {
        let (gap, is_drained) = (self.gap_of(side.other()), self.is_drained(side));
        self.home = side;
        let region = &mut self[side];
        region.floor = region.floor.max(gap.floor);
        let ceiling = Extension::ceiling_above(region.next_token().max(region.floor));
        region.extension = Extension { generation, horizon: FAR.as_wall_time(), ceiling };
        (region.route.generation, region.route.gap) = (generation, (!is_drained).then_some(gap));
        region.serve();
    }
}

/// The record after any lease has lapsed, without the time of the lapse.
pub(crate) fn without_lease(record: &Record) -> Record {
    let mut record = match &record.state {
        State::Claimed(claimed) => record.settle(claimed.deadline).unwrap().into_owned(),
        _ => record.clone(),
    };
    match &mut record.state {
        State::Open(open) => open.since = LogTime::ZERO,
        State::InDoubt(doubt) => doubt.since = LogTime::ZERO,
        _ => {}
    }
    for entry in record.flow.iter_mut().flat_map(|flow| &mut flow.steps) {
        if let EntryState::Open(open) = &mut entry.state {
            open.left_at = LogTime::ZERO;
        }
    }
    record
}

impl std::ops::Index<Side> for Pair {
    type Output = Region;

    fn index(&self, side: Side) -> &Region {
        &self.regions[side.index()]
    }
}

impl std::ops::IndexMut<Side> for Pair {
    fn index_mut(&mut self, side: Side) -> &mut Region {
        &mut self.regions[side.index()]
    }
}
