//! Orders the plan's splits, and strikes their leaders just after a step.

use super::Site;
use hapax_cluster::node::Node;
use hapax_core::split::Phase;
use hapax_store::records::PageSize;
use hapax_wire::map::{Map, ShardsUpdate, SplitChange};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// More than a shard ever has.
const ALL: PageSize = PageSize { rows: 1 << 20, bytes: 1 << 30 };
/// How long one order may take.
const ORDER_TIMEOUT: Duration = Duration::from_secs(2);

/// The steps that were seen: shard, attempt and the phase after it.
pub(super) type Seen = BTreeSet<(u32, u64, &'static str)>;

impl Site<'_> {
    /// The order that is due, if the map allows it and does not have it.
    pub(super) fn due_split(&self, map: &Map) -> Option<ShardsUpdate> {
        let due = self.plan.splits.iter().rfind(|it| it.at_ms <= self.now_ms())?;
        let update = ShardsUpdate::to(due.shards);
        map.with_split(SplitChange::Set(update)).ok()??;
        Some(update)
    }

    /// Sends that order to any node.
    pub(super) fn order_split(&mut self, map: &Map) {
        if let Some(update) = self.due_split(map)
            && let Some((i, _)) = self.pick(&self.members())
        {
            self.machines[i].spawn(move |node| async move {
                let _sent_again = Box::pin(node.set_shards(update, ORDER_TIMEOUT)).await;
            });
        }
    }

    /// Counts each step that a replica has applied, and after some takes the power from the parent's or the child's leader.
    pub(super) fn watch_splits(&mut self, nodes: &[Arc<Node>], map: &Map) {
        for replica in nodes.iter().filter(|_| map.grows()).flat_map(|node| node.replicas().running()) {
            let Some(split) = replica.state().applied.lock().split.get().cloned() else { continue };
            let step = match &split.phase {
                Phase::Whole => "split: whole",
                Phase::Giving(_) => "split: giving",
                Phase::Sealed => "split: sealed",
                Phase::Dropping(_) => "split: dropping",
                Phase::Unsure => "split: unsure",
                Phase::Filling(cursor) if cursor.is_refill() => "split: filled again",
                Phase::Filling(_) => "split: filling",
                Phase::Abandoned => "split: abandoned",
            };
            let shard = split.slice.shard();
            if !self.operator.split_steps.insert((shard, split.attempt, step)) {
                continue;
            }
            self.happened(step, shard);

            let now = self.now_ms();
            let parent = shard % map.modulus();
            let struck = self.pick(&[parent, parent + map.modulus()]).and_then(|shard| self.leader_of(shard));
            let is_resting = (self.plan.rest_ms.0..self.plan.rest_ms.1).contains(&now);
            if let Some(i) =
                struck.filter(|i| self.is_up(*i) && !is_resting && now + 3_000 < self.plan.heal_at_ms)
                && self.random.permille(self.plan.split_blows)
            {
                self.happened("split: leader struck", i);
                let until_ms = now + self.random.between(100, 3_000);
                self.cut_power(i, until_ms);
                return;
            }
        }
    }

    /// A record that a replica has and does not own, if there is one that has not ended.
    ///
    /// # Errors
    /// When a store cannot be read.
    pub fn leftover(&self) -> anyhow::Result<Option<String>> {
        let nodes = self.members().into_iter().filter_map(|(i, _)| self.machines[i].node());
        for replica in nodes.filter(|node| node.map().grows()).flat_map(|node| node.replicas().running()) {
            let (page, at) = replica.state().records.scan_page(&[Vec::new()], None, ALL)?;
            let mut rows = page.rows.iter().filter(|(_, record)| record.retained(at.time).is_some());
            if let Some((address, _)) = rows.find(|(address, _)| !at.split.owns(address)) {
                return Ok(Some(format!("shard {} has the leftover {address:?}", replica.placement().shard)));
            }
        }
        Ok(None)
    }
}
