//! The operator: carries out the plan's events, and keeps three nodes in service.
//!
//! Contract: an event waits until there is a node that it fits. Orders go to any running node, again and again until the map
//! shows or refuses them. A disk is lost or damaged only if it shares no row with another such disk, so no quorum is destroyed
//! except in a [`super::disaster`].

use super::Site;
use super::copies::DiskCopy;
use super::disaster::is_regrowing;
use crate::event::{Event, PlannedEvent};
use crate::host::Role;
use crate::invariants::differs_from;
use crate::machine::Storage;
use crate::trace;
use hapax_cluster::node::Node;
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Change, Map, Row, SettingsUpdate, Standing};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How often the nodes are checked and events begin, ms: each tick divides it.
const LOOK_MS: u64 = 20;
/// How often orders are sent, ms.
const ORDER_MS: u64 = 500;
/// The replicas of a shard.
const REPLICAS: usize = 3;

/// What a machine is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Use {
    /// It has no node, and its disk is empty.
    Spare,
    /// Its node has not served yet.
    Joining,
    /// It has this node.
    Member(NodeId),
    /// It runs on an earlier copy of a disk.
    Impostor,
}

/// What the operator knows and has yet to do.
#[derive(Default)]
pub(super) struct Operator {
    pub(super) uses: Vec<Use>,
    pub(super) events: Vec<PlannedEvent>,
    pub(super) copy: Option<DiskCopy>,
    /// Nodes whose disk was lost or damaged.
    pub(super) affected: BTreeSet<NodeId>,
    /// Those of them whose log was damaged.
    pub(super) damaged_logs: BTreeSet<NodeId>,
    /// Nodes that are gone for good, and when the operator notices, ms.
    pub(super) dead: BTreeMap<NodeId, u64>,
    pub(super) orders: Vec<(&'static str, Change)>,
    pub(super) split_steps: super::splits::Seen,
}

impl Site<'_> {
    /// Checks the invariants, and does what is due.
    pub(super) fn operate(&mut self, now: u64) {
        if !now.is_multiple_of(LOOK_MS) {
            return;
        }
        for i in self.machines_in(Use::Joining) {
            let Some(node) = self.machines[i].node() else { continue };
            self.operator.uses[i] = Use::Member(node.context().config.node);
            if node.map().version > 1 {
                self.happened("joined", i);
            }
        }
        let nodes: Vec<Arc<Node>> =
            self.members().iter().filter_map(|(i, _)| self.machines[*i].node()).collect();
        self.invariants.look(&nodes);
        let Some(map) = self.invariants.map() else { return };
        if now < self.plan.heal_at_ms {
            let mut events = std::mem::take(&mut self.operator.events);
            events.retain(|planned| now < planned.at_ms || self.begin(*planned, &map).is_none());
            self.operator.events = events;
        }
        self.watch_splits(&nodes, &map);
        self.tend_copy(&map);
        if now.is_multiple_of(ORDER_MS) {
            self.tend_versions(&map);
            self.tend_nodes(&map);
            self.tend_recovery(&map);
            self.keep_enough_nodes(&map);
            self.send_orders(&map);
            self.order_split(&map);
        }
    }

    /// Begins an event; none if the node drawn does not fit it.
    fn begin(&mut self, PlannedEvent { for_ms, event, .. }: PlannedEvent, map: &Map) -> Option<()> {
        let (i, id) = self.pick(&self.members())?;
        let (stand, now) = (|standing| Change::Stand { id, standing }, self.now_ms());
        match event {
            // Empty nodes may always be lost: they would draw nearly all losses.
            Event::Death | Event::Wipe
                if map.replicas_on(id).next().is_none() && !self.random.permille(3) =>
            {
                None
            }
            Event::Join => self.join_spare(),
            Event::Drain if map.node(id)?.standing == Standing::Drains => {
                self.order("drain undone", stand(Standing::Serves), map)
            }
            Event::Drain => self.order("drain", stand(Standing::Drains), map),
            Event::Remove => self.order("remove", stand(Standing::Leaves), map),
            Event::Move => {
                let row = self.pick(&map.rows)?;
                let from = self.pick(&row.by_preference()).filter(|from| from.node() != id)?;
                self.order("move", Change::Move { shard: row.shard, from: Some(from), to: Some(id) }, map)
            }
            Event::Tune => {
                let (lost_after_ms, moves) = (Some(1_000 + for_ms), self.pick(&[1, 2, 8]));
                let update = SettingsUpdate { lost_after_ms, moves, ..SettingsUpdate::default() };
                self.order("tune", Change::Set(update), map)
            }
            Event::Death => self.try_lose(i, now + 2 * for_ms).then(|| {
                self.happened("death", i);
                self.switch_off(i);
            }),
            Event::Wipe => self.try_lose(i, now).then(|| {
                self.happened("wipe", i);
                self.start_empty(i, now + for_ms);
            }),
            Event::Upgrade | Event::Downgrade => {
                self.change_version(i, event == Event::Downgrade, for_ms, map)
            }
            Event::Disaster => self.lose_majority(map),
            // A copy of a shard's only voter serves until a peer answers it: Hapax promises nothing then.
            Event::SetBack | Event::Clone
                if !self.load.lost.borrow().is_empty() || map.rows.iter().any(is_regrowing) =>
            {
                None
            }
            Event::SetBack | Event::Clone => self.take_copy(i, event, for_ms),
        }
    }

    /// Switches off nodes that have left, removes dead ones, and wipes those that the cluster does not repair.
    fn tend_nodes(&mut self, map: &Map) {
        let now = self.now_ms();
        for (i, id) in self.members() {
            if map.node(id).is_none() {
                self.happened("left the map", i);
                // If the nodes that know this are lost, the operator must list this one as lost, too.
                self.operator.dead.entry(id).or_insert(now);
                self.switch_off(i);
            } else if now >= self.plan.heal_at_ms
                && self.machines[i].node().is_some_and(|node| self.needs_wipe(id, &node))
                && self.try_lose(i, now)
            {
                self.happened("wipe after damage", i);
                self.start_empty(i, now);
            }
        }
        for node in &map.nodes {
            // Where another node has come under its name, the cluster needs no order.
            let is_off = self.machines_in(Use::Spare).iter().any(|i| self.machines[*i].name == node.name);
            if is_off && self.operator.dead.get(&node.id).is_some_and(|noticed| *noticed <= now) {
                self.order(
                    "remove a dead node",
                    Change::Stand { id: node.id, standing: Standing::Leaves },
                    map,
                );
            }
        }
    }

    fn needs_wipe(&self, id: NodeId, node: &Node) -> bool {
        // Damage to the last write looks like a torn write. If peers knew of that write, they refuse the node.
        let lost_last_write =
            self.operator.damaged_logs.contains(&id) && node.context().boot_records.is_refused();
        lost_last_write || is_damaged_again(node)
    }

    fn keep_enough_nodes(&mut self, map: &Map) {
        let (serving, leaving): (Vec<_>, Vec<_>) =
            self.members().into_iter().partition(|(_, id)| serves(map, *id));
        let coming = self.machines_in(Use::Joining).len() + self.machines_in(Use::Impostor).len();
        if serving.len() + coming < REPLICAS
            && self.join_spare().is_none()
            && let Some((_, id)) = leaving.first()
        {
            self.order("drain undone", Change::Stand { id: *id, standing: Standing::Serves }, map);
        }
    }

    /// Queues an order; none if the map refuses it or has it already.
    pub(super) fn order(&mut self, kind: &'static str, change: Change, map: &Map) -> Option<()> {
        map.with(std::slice::from_ref(&change)).ok()??;
        let order = (kind, change);
        (!self.operator.orders.contains(&order)).then(|| self.operator.orders.push(order))
    }

    fn send_orders(&mut self, map: &Map) {
        for (kind, change) in std::mem::take(&mut self.operator.orders) {
            match map.with(std::slice::from_ref(&change)) {
                Ok(None) => self.happened(kind, change),
                Err(_) => self.happened("order overtaken", change),
                Ok(Some(_)) => {
                    if let Some((i, _)) = self.pick(&self.members()) {
                        self.machines[i].order(change.clone());
                    }
                    self.operator.orders.push((kind, change));
                }
            }
        }
    }

    /// Notes that a machine's disk is about to be damaged, unless that could cost a quorum.
    pub(super) fn try_affect(&mut self, i: usize) -> bool {
        let (Use::Member(id), Some(map)) = (self.operator.uses[i], self.invariants.map()) else {
            return false;
        };
        let is_other = |node: NodeId| node != id && self.operator.affected.contains(&node);

        // A recovered parent waits for its child, which may have one voter so far.
        let is_awaited = |row: &Row| self.disaster_ms.is_some() && map.unopened(row.shard).is_some();
        let is_weak = |row: &Row| {
            is_regrowing(row)
                || is_awaited(row)
                || row.members.iter().any(|member| is_other(member.replica.node()))
        };
        let is_safe = !map.replicas_on(id).any(|(row, _)| is_weak(row));
        self.operator.affected.extend(is_safe.then_some(id));
        is_safe
    }

    /// The same for a disk that is about to be lost, which the operator notices at `noticed_ms`.
    pub(super) fn try_lose(&mut self, i: usize, noticed_ms: u64) -> bool {
        let Use::Member(id) = self.operator.uses[i] else { return false };
        let is_safe = self.try_affect(i);
        self.operator.dead.extend(is_safe.then_some((id, noticed_ms)));
        is_safe
    }

    fn join_spare(&mut self) -> Option<()> {
        let i = self.pick(&self.machines_in(Use::Spare))?;
        self.refit(i, Use::Joining, (Role::Joiner, Storage::default()), self.now_ms());
        Some(())
    }

    /// Restarts a machine with an empty disk. While all other founders are there, a founder keeps its configuration.
    pub(super) fn start_empty(&mut self, i: usize, at_ms: u64) {
        let has_founders = self.machines[..self.plan.founders].iter().all(|it| it.role() == Role::Founder);
        let role = if has_founders { self.machines[i].role() } else { Role::Joiner };
        self.refit(i, Use::Joining, (role, Storage::default()), at_ms);
    }

    /// Makes a machine a spare. It is silent until the heal, or until it is used again.
    pub(super) fn switch_off(&mut self, i: usize) {
        self.refit(i, Use::Spare, (Role::Idle, Storage::default()), self.now_ms().max(self.plan.heal_at_ms));
    }

    /// Cuts a machine's power, and gives it another disk and configuration. It starts at `at_ms`.
    pub(super) fn refit(&mut self, i: usize, used: Use, (role, storage): (Role, Storage), at_ms: u64) {
        self.cut_power(i, at_ms);
        self.machines[i].refit(role, storage);
        self.operator.uses[i] = used;
    }

    /// Why the cluster has not come to rest, if it has not: every group is as its row, on serving nodes, and loads are even.
    #[must_use]
    pub fn unsettled(&self) -> Option<String> {
        let (map, members) = (self.invariants.map()?, self.members());
        let Operator { uses, orders, .. } = &self.operator;
        if uses.contains(&Use::Joining) || uses.contains(&Use::Impostor) || !orders.is_empty() {
            return Some(format!("the operator waits: {uses:?} {orders:?}"));
        }
        let is_ordered =
            self.plan.splits.iter().all(|it| it.at_ms <= self.now_ms()) && self.due_split(&map).is_none();
        if !is_ordered || map.target_shards().max(map.shards()) > map.modulus() {
            let nodes = members.iter().filter_map(|(i, _)| self.machines[*i].node());
            let driven: Vec<_> = nodes.map(|node| node.context().splits.lock().running.clone()).collect();
            return Some(format!("the splits have not ended: {:?} {driven:?}", Vec::from_iter(map.splits())));
        }
        for (i, _) in &members {
            let machine = &self.machines[*i];
            let Some(node) = machine.node() else { return Some(format!("{} is down", machine.name)) };
            let trouble = || node.troubles().pop().map(|it| format!("{it:?}"));
            if let Some(why) = differs_from(&map, &node).or_else(trouble) {
                return Some(format!("{}: {why}", machine.name));
            }
        }
        let load = |id: NodeId| map.replicas_on(id).count();
        for node in &map.nodes {
            let is_gone = node.standing == Standing::Leaves || members.iter().all(|(_, id)| *id != node.id);
            if is_gone || (node.standing == Standing::Drains && load(node.id) > 0) {
                return Some(format!("{} replicas are on {node:?}", load(node.id)));
            }
        }
        let loads: Vec<usize> =
            members.iter().filter(|(_, id)| serves(&map, *id)).map(|(_, id)| load(*id)).collect();
        let spread = loads.iter().max()? - loads.iter().min()?;
        (map.version > 1 && spread > 1).then(|| format!("the loads are {loads:?}"))
    }

    /// The machines that have a node of the cluster, running or not.
    #[must_use]
    pub fn members(&self) -> Vec<(usize, NodeId)> {
        let member =
            |(i, used): (usize, &Use)| if let Use::Member(id) = used { Some((i, *id)) } else { None };
        self.operator.uses.iter().enumerate().filter_map(member).collect()
    }

    pub(super) fn machines_in(&self, used: Use) -> Vec<usize> {
        (0..self.machines.len()).filter(|i| self.operator.uses[*i] == used).collect()
    }

    pub(super) fn pick<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        all.get(self.random.index(all.len().max(1))).cloned()
    }

    /// Counts an event that has taken effect.
    pub(super) fn happened(&mut self, kind: &'static str, to: impl std::fmt::Display) {
        trace::note(&format!("{kind} {to};"));
        tracing::warn!(target: "sim", at_ms = self.now_ms(), kind, %to, "happened");
        *self.events.entry(kind).or_default() += 1;
    }
}

/// Whether a node has a damaged log of a shard that was repaired before. That is left to the operator.
fn is_damaged_again(node: &Node) -> bool {
    let map = node.map();
    node.troubles().iter().any(|(placement, _)| {
        let was_repaired =
            |row: &Row| row.repaired_ms.is_some() && row.staying().contains(&placement.replica);
        map.row(placement.shard).is_some_and(was_repaired)
            && node.context().log.group(placement.log_group()).state().is_err()
    })
}

fn serves(map: &Map, id: NodeId) -> bool {
    map.node(id).is_some_and(|node| node.standing == Standing::Serves)
}
