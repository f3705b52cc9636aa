//! A parent and its child, with the part of the cluster that orders attempts.

use crate::world::{Map, address_of};
use hapax_core::regions::ShardRoutes;
use hapax_core::split::{
    self, Attempt, Child, Next, Order, Page, Parent, Place, ShardSplit, Slice, Source, SplitVerb,
};
use hapax_core::{Address, Batch, LogTime, Record, Reply, ShardState, StateKind, WallTime, apply_entry};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// An address of a slice. Addresses are in the order of their names.
pub(super) fn address_in(slice: Slice, name: &str) -> Address {
    (0..).map(|n| address_of("acme", "pay", &format!("{name}-{n}"))).find(|it| slice.contains(it)).unwrap()
}

/// A group at one applied position.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub(super) state: ShardState,
    pub(super) routes: ShardRoutes,
    pub(super) split: ShardSplit,
    pub(super) records: Map,
    pub(super) log: BTreeMap<u64, Vec<Address>>,
    /// The records in a page of a scan, and the entries in a read of the log.
    pub(super) page: usize,
}

impl Group {
    pub(super) fn new(shard: u32, split: ShardSplit) -> Self {
        let state = ShardState::new(shard, 0);
        Self {
            state,
            routes: ShardRoutes::default(),
            split,
            records: Map::default(),
            log: BTreeMap::new(),
            page: 2,
        }
    }

    /// Applies an entry. A replica that has reclaimed all that it may, and decodes the entry, must come to the same.
    pub(super) fn apply(&mut self, batch: &Batch) -> Vec<Reply> {
        let config = bincode::config::standard();
        let bytes = bincode::encode_to_vec(batch, config).unwrap();
        let mut other = self.clone();
        other.reclaim();
        let expected = other.apply_here(&bincode::decode_from_slice(&bytes, config).unwrap().0);

        let replies = self.apply_here(batch);
        assert_eq!((&replies, self.state, &self.split), (&expected, other.state, &other.split));
        replies
    }

    fn apply_here(&mut self, batch: &Batch) -> Vec<Reply> {
        let Self { state, routes, split, records, log, .. } = self;
        let index = state.index + 1;
        log.insert(index, batch.commands.iter().map(|command| command.address.clone()).collect());
        apply_entry(state, routes, split, batch, index, records, |_, _| ()).unwrap()
    }

    pub(super) fn reclaim(&mut self) {
        let retained = |(address, record): (Address, Arc<Record>)| {
            Some((address, Arc::new(record.retained(self.state.time)?.into_owned())))
        };
        self.records.0 = std::mem::take(&mut self.records.0).into_iter().filter_map(retained).collect();
    }

    pub(super) fn as_parent(&self, stamp: LogTime) -> Parent {
        Parent { state: self.state, routes: self.routes.clone(), split: self.split.clone(), stamp }
    }

    fn scan(&self, after: Option<&Address>, is_wanted: impl Fn(&Record) -> bool) -> Page {
        let mut rest = self.records.0.iter().filter(|(address, it)| Some(*address) > after && is_wanted(it));
        let rows: Vec<_> =
            rest.by_ref().take(self.page).map(|(address, it)| (address.clone(), it.clone())).collect();
        Page { next: rest.next().and(rows.last()).map(|(address, _)| address.clone()), rows }
    }
}

impl Source for Group {
    type Error = Infallible;

    fn logged(&self, entries: RangeInclusive<u64>) -> Result<Option<Vec<Vec<Address>>>, Infallible> {
        Ok(entries.take(self.page).map(|index| self.log.get(&index).cloned()).collect())
    }

    fn record(&self, address: &Address) -> Result<Option<Arc<Record>>, Infallible> {
        Ok(self.records.0.get(address).cloned())
    }

    fn records(&self, after: Option<&Address>) -> Result<Page, Infallible> {
        Ok(self.scan(after, |_| true))
    }

    fn doubts(&self, after: Option<&Address>) -> Result<Page, Infallible> {
        Ok(self.scan(after, |record| record.kind_at(self.state.time) == StateKind::InDoubt))
    }
}

pub(super) struct Family {
    pub(super) slice: Slice,
    pub(super) parent: Group,
    pub(super) child: Group,
    pub(super) order: Order,
    pub(super) attempts: u64,
    pub(super) now: LogTime,
}

impl Family {
    /// Shard 1 of 3, whose log is longer than its child's will be.
    pub(super) fn new() -> Self {
        let mut parent = Group::new(1, ShardSplit::default());
        parent.state.index = 1000;
        Self::of(parent, Slice::new(1, 3).unwrap(), 1)
    }

    pub(super) fn of(parent: Group, slice: Slice, attempts: u64) -> Self {
        let attempt = Attempt::new(slice, attempts).unwrap();
        let child = Group::new(attempt.child().shard(), ShardSplit::of_new_child(attempt));
        Self {
            slice,
            now: parent.state.time,
            parent,
            child,
            order: Order { attempt, is_wanted: true, child_lost_until: WallTime::ZERO },
            attempts,
        }
    }

    pub(super) fn answer(&self) -> Child {
        Child::Known { split: self.child.split.clone(), has_voters: true }
    }

    pub(super) fn next(&self, child: &Child) -> Next {
        split::next(self.order, &self.parent.as_parent(self.now), child, &self.parent).unwrap()
    }

    /// Returns whether the step took effect.
    pub(super) fn propose(&mut self, verb: &SplitVerb) -> bool {
        let group = if verb.shard() == self.child.state.shard { &mut self.child } else { &mut self.parent };
        group.apply(&verb.clone().into_entry(self.now)) != [Reply::Ignored]
    }

    /// Replaces the child with that of a new attempt.
    pub(super) fn start_again(&mut self) {
        *self = Self { now: self.now, ..Self::of(self.parent.clone(), self.slice, self.attempts + 1) };
    }

    /// Begins the parent again from a survivor, in the next epoch.
    pub(super) fn recover(&mut self, survivor: &Group) {
        let state = ShardState { epoch: self.parent.state.epoch + 1, ..survivor.state };
        let split = Place::Giving(self.order.attempt).recover(&survivor.split);
        self.parent = Group { state, split, log: BTreeMap::new(), ..survivor.clone() };
    }

    /// The same for the child.
    pub(super) fn recover_child(&mut self, survivor: &Group) {
        let state = ShardState { epoch: self.child.state.epoch + 1, ..survivor.state };
        self.order.child_lost_until = self.now.as_wall_time();
        let split = Place::Child(self.order.attempt).recover(&survivor.split);
        self.child = Group { state, split, log: BTreeMap::new(), ..survivor.clone() };
    }
}
