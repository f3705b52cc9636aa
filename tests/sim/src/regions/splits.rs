//! The operator who doubles the shards of the data regions.

use super::plan::{NAMES, Plan};
use super::site::Site;
use hapax_wire::map::ShardsUpdate;
use std::time::Duration;

/// How long one order may take.
const ORDER_TIMEOUT: Duration = Duration::from_secs(2);

/// The orders that no map has shown yet.
pub struct Splits {
    /// When each doubling is due, and its region.
    planned: Vec<(u64, usize)>,
    /// By data region, the number that was last ordered.
    counts: [u32; 2],
    is_pending: [bool; 2],
}

impl Splits {
    /// Those of a plan.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        Self {
            planned: plan.splits.clone(),
            counts: [plan.shards[0], plan.shards[1]],
            is_pending: [false; 2],
        }
    }

    /// Adds one that is due at once.
    pub fn double(&mut self, region: usize) {
        self.planned.push((0, region));
    }

    /// Sends the orders that are due, until a map has them.
    pub fn order(&mut self, site: &mut Site) {
        let now = site.now_ms();
        for (_, region) in self.planned.extract_if(.., |(at_ms, _)| *at_ms <= now) {
            self.counts[region] *= 2;
            self.is_pending[region] = true;
            site.counts.add("orders: split", 1);
        }

        for (region, count) in self.counts.into_iter().enumerate() {
            let mut nodes = site.machines(region).filter_map(|it| it.node());
            self.is_pending[region] &= !nodes.any(|node| node.map().target_shards() >= count);
            drop(nodes);
            if self.is_pending[region] {
                site.spawn(region, move |node| async move {
                    let _sent_again = Box::pin(node.set_shards(ShardsUpdate::to(count), ORDER_TIMEOUT)).await;
                });
            }
        }
    }

    /// What has not ended, if anything.
    #[must_use]
    pub fn unfinished(&self, site: &Site) -> Option<String> {
        (0..2).find_map(|region| {
            let nodes: Vec<_> = site.machines(region).filter_map(|it| it.node()).collect();
            let is_splitting = nodes.iter().any(|node| node.map().target_shards() > node.map().modulus());
            (is_splitting || self.is_pending[region] || !self.planned.is_empty()).then(|| {
                let driven: Vec<_> =
                    nodes.iter().map(|node| node.context().splits.lock().running.clone()).collect();
                format!("the splits of {} have not ended: {driven:?}", NAMES[region])
            })
        })
    }
}
