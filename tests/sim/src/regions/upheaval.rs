//! An operator wipes, restores or sets back a region, removes the route, or weakens the standby; and repairs it as the guide says.
//!
//! Contract: it begins and ends with a route that is settled. Callers keep calling both regions, also one that has lost its disks.
//! Before a loss the regions agree on all but the doomed orders, so every promise holds for all other keys.

use super::backup::{Exports, Taken};
use super::callers::key_of;
use super::history::Kind;
use super::plan::{Blow, NAMES, Planned, Policies, Upheaval, WITNESS, Who};
use super::site::prefix;
use super::{LOOK_MS, Run};
use crate::machine::Storage;
use anyhow::{Context as _, Result, ensure};
use hapax_core::regions::Duty;
use hapax_core::regions::orders::RouteChange;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A fault that lasts until the next heal, ms.
const FOR_EVER_MS: u64 = 3_600_000;

impl Run {
    pub(super) fn upheave(&mut self, upheaval: Upheaval) -> Result<()> {
        let home = self.watch.home();
        tracing::warn!(target: "sim", now = self.site.now_ms(), ?upheaval, home = NAMES[home], "an upheaval begins");
        self.shop.regions.set(2);
        self.equalize(Policies::Long)?;
        self.site.counts.add(&format!("upheavals: {upheaval:?}"), 1);
        let survivor = match upheaval {
            Upheaval::Wipe(who) | Upheaval::Restore(who) | Upheaval::SetBack(who) => {
                self.lose_disks(upheaval, self.plan.region(who, home))?
            }
            Upheaval::Remove => self.remove_route(home).map(|()| home)?,
            Upheaval::ForceRemoval => self.force_removal(home).map(|()| home)?,
            Upheaval::Weaken => return self.weaken_standby(home),
        };

        self.pause(2_000)?;
        for (region, name) in NAMES.iter().enumerate().take(2) {
            ensure!(self.wait(|run| Ok(!run.accept_loss(region)))?, "a gap of {name} stays open");
        }
        self.add_route(survivor)?;
        self.keep_results_of_lost_claims(survivor)?;
        self.equalize(Policies::Long)?;
        let handover = RouteChange::Handover { to: NAMES[1 - survivor].to_owned() };
        self.insist(survivor, &handover, |run| run.watch.serves(1 - survivor, run.site.now_ms()))?;
        self.pause(3_000)
    }

    /// Returns the data region that has the records, without the route.
    fn lose_disks(&mut self, upheaval: Upheaval, victim: usize) -> Result<usize> {
        let home = self.watch.home();
        let is_brief = matches!(upheaval, Upheaval::SetBack(_)) && victim == home && self.plan.is_copy_young;
        if is_brief {
            self.set_back_briefly(home)?;
        } else {
            let (disks, backup) = self.copy(upheaval, victim)?;
            if self.plan.splits_after_copy && victim != WITNESS {
                self.splits.double(victim);
            }
            self.pause(self.plan.end_ms() + 1_000)?;
            self.rest()?;
            if victim == home && self.plan.has_lag {
                self.make_doomed_orders()?;
            }
            self.site.heal();
            self.site.replace_disks(victim, disks, backup, 4_000);
        }

        self.watch.forget(victim);
        self.shop.replaced.set([0, 1].map(|region| region == victim));
        self.shop.regions.set(2);
        self.require("the region does not start again", |run| {
            run.site.machines(victim).all(|it| it.node().is_some())
        })?;
        self.pause(4_000)?;
        if is_brief && self.silent().is_some() {
            self.pause(6_000)?;
            self.site.heal();
            self.site.counts.add("copies beside a silent member", 1);
            self.require("the copy is not found out", |run| {
                run.watch.routes_in(victim).any(|it| it.set_back_at.is_some())
            })?;
        }

        // Without a failover, the forced removal makes the survivor an heir.
        let survivor = if victim == home { 1 - home } else { home };
        let is_wiped = matches!(upheaval, Upheaval::Wipe(_));
        if !is_wiped || self.plan.seed.is_multiple_of(2) {
            let failover = RouteChange::Failover { force: self.plan.nodes[WITNESS] == 0 };
            self.insist(survivor, &failover, |run| run.watch.serves(survivor, run.site.now_ms()))?;
            self.pause(2_000)?;
        }
        if !is_wiped {
            self.require("the gap does not close", |run| {
                run.watch.routes_in(survivor).all(|it| it.gap.is_none())
            })?;
        }
        self.remove_route(survivor)?;
        Ok(survivor)
    }

    /// Holders have completed claims that were lost with the disks. The guide has an operator keep these results.
    fn keep_results_of_lost_claims(&mut self, home: usize) -> Result<()> {
        let is_done = Arc::new(AtomicBool::new(false));
        let are_kept = self.wait(|run| {
            let counts = run.site.counts.clone();
            let none_left = Arc::clone(&is_done);
            run.site.spawn(home, |node| async move {
                let Ok(mut all) = Box::pin(node.regions().conflicts(&prefix(), None, 200)).await else {
                    return;
                };
                all.retain(|it| {
                    matches!(key_of(&it.address), Some((Kind::Doomed, _))) && it.kept.ending.is_none()
                });
                all.retain(|it| matches!(&it.others.losers[..], [run] if run.ending.is_some()));
                none_left.fetch_or(all.is_empty(), Ordering::Relaxed);

                for conflict in all {
                    let token = conflict.others.losers[0].token;
                    let kept = Box::pin(node.regions().settle(conflict.address, token, true, |_| true)).await;
                    counts.add("orders: keep", u64::from(kept == Ok(true)));
                }
            });
            Ok(is_done.load(Ordering::Relaxed))
        })?;
        ensure!(are_kept, "the result of a lost claim cannot be kept");
        Ok(())
    }

    /// Sets the home back to a copy whose horizon has not passed. With a lag, only the witness knows better.
    fn set_back_briefly(&mut self, home: usize) -> Result<()> {
        self.rest()?;
        if self.silent() == Some(Who::Standby) {
            self.strike(Blow::Cut(Who::Home, Who::Witness));
        } else if self.silent().is_some() || (self.plan.has_lag && self.plan.nodes[WITNESS] > 0) {
            self.strike(Blow::Cut(Who::Home, Who::Standby));
        }
        let disks = self.site.machines(home).map(|it| it.copy_storage()).collect();
        self.shop.is_doomed.set(true);
        self.shop.regions.set(2);
        self.pause(2 * self.plan.settings.extension_interval_ms())?;

        self.site.heal();
        self.site.replace_disks(home, disks, None, 200);
        if let Some(silent) = self.silent() {
            self.strike(Blow::Cut(Who::Home, silent));
        }
        self.shop.is_doomed.set(false);
        self.site.counts.add("young copies", 1);
        Ok(())
    }

    fn silent(&self) -> Option<Who> {
        self.plan.silent.filter(|_| self.plan.nodes[WITNESS] > 0)
    }

    /// What a region gets in place of its disks.
    fn copy(&mut self, upheaval: Upheaval, region: usize) -> Result<(Vec<Storage>, Option<Taken>)> {
        self.pause(1_000)?;
        match upheaval {
            Upheaval::SetBack(_) => {
                Ok((self.site.machines(region).map(|it| it.copy_storage()).collect(), None))
            }
            Upheaval::Restore(_) => {
                let exports = Exports::default();
                let map =
                    self.site.machines(region).find_map(|it| it.node()).context("no node serves")?.map();
                self.require("no backup can be taken", |run| {
                    exports.gather(&run.site, region, map.shards())
                })?;
                Ok((Vec::new(), Some(exports.write(&map)?)))
            }
            _ => Ok((Vec::new(), None)),
        }
    }

    fn make_doomed_orders(&mut self) -> Result<()> {
        self.strike(Blow::Cut(Who::Home, Who::Standby));
        self.shop.is_doomed.set(true);
        self.shop.regions.set(2);
        self.pause(1_500)?;
        self.close_shop()?;
        self.shop.is_doomed.set(false);
        Ok(())
    }

    /// Removes the route, by force if that is refused: it has conflicts, a gap or no home.
    fn remove_route(&mut self, region: usize) -> Result<()> {
        self.site.order(region, RouteChange::Remove { force: false });
        self.pause(2_000)?;
        self.remove_by_force(region)?;
        self.remove_in_the_witness()
    }

    fn force_removal(&mut self, home: usize) -> Result<()> {
        // Beside a live home, it must be refused.
        self.site.order(1 - home, RouteChange::Remove { force: true });
        self.pause(2_000)?;
        if self.plan.nodes[WITNESS] > 0 {
            self.strike(Blow::KillRegion(Who::Witness));
        }
        self.remove_by_force(home)?;

        // A standby that still had the route would now take it.
        self.site.heal();
        self.pause(self.plan.end_ms() + 5_000)?;
        self.remove_in_the_witness()
    }

    fn remove_by_force(&mut self, region: usize) -> Result<()> {
        self.insist(region, &RouteChange::Remove { force: true }, |run| {
            run.watch.routes_in(region).next().is_none()
        })
    }

    fn remove_in_the_witness(&mut self) -> Result<()> {
        self.insist(WITNESS, &RouteChange::Remove { force: true }, |run| {
            let tables = run
                .site
                .machines(WITNESS)
                .map(|it| it.node().map(|node| node.context().routes.applied.table()));
            tables.into_iter().all(|it| {
                it.is_some_and(|table| {
                    table.is_none_or(|it| it.routes.iter().all(|it| it.duty == Duty::Retired))
                })
            })
        })
    }

    fn weaken_standby(&mut self, home: usize) -> Result<()> {
        self.set_policies(1 - home, Policies::Observing)?;
        self.strike(Blow::KillRegion(Who::Home));
        self.pause(self.plan.end_ms())?;
        self.strike(Blow::Failover);
        self.pause(self.plan.end_ms() + 3_000)?;
        let follows = self.watch.routes_in(1 - home).all(|it| matches!(it.duty, Duty::Standby(_)));
        ensure!(follows, "a standby that enforces nothing has stood for the route");

        self.set_policies(1 - home, Policies::Long)?;
        self.site.heal();
        self.pause(3_000)
    }

    fn strike(&mut self, blow: Blow) {
        self.site.strike(Planned { at_ms: 0, for_ms: FOR_EVER_MS, blow }, self.watch.home());
    }

    /// Gives both data regions these policies.
    pub(super) fn equalize(&mut self, policies: Policies) -> Result<()> {
        (0..2).try_for_each(|region| self.set_policies(region, policies))
    }

    fn set_policies(&mut self, region: usize, policies: Policies) -> Result<()> {
        let is_set = self.wait(|run| {
            let is_set = run.site.has_policies(region, policies);
            if !is_set {
                run.site.set_policies(region, policies);
            }
            Ok(is_set)
        })?;
        ensure!(is_set, "the policies of {} cannot be set", NAMES[region]);
        Ok(())
    }

    /// Repeats an order until it has had its effect.
    pub(super) fn insist(
        &mut self,
        region: usize,
        change: &RouteChange,
        is_done: impl Fn(&Self) -> bool,
    ) -> Result<()> {
        let is_done = self.wait(|run| {
            let is_done = is_done(run);
            if !is_done && run.site.now_ms().is_multiple_of(4 * LOOK_MS) {
                run.site.order(region, change.clone());
            }
            Ok(is_done)
        })?;
        ensure!(is_done, "{change:?} has no effect in {}", NAMES[region]);
        Ok(())
    }

    fn pause(&mut self, for_ms: u64) -> Result<()> {
        self.step_to(self.site.now_ms() + for_ms)
    }
}
