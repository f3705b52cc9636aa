//! What the shards of the data regions have applied: who would grant at each tick, and the records at the end.

use super::callers::{key_of, text};
use super::history::{Ending, Span, Stored, Turn};
use super::plan::{NAMES, Plan};
use super::site::{Site, prefix};
use crate::clock::EPOCH_MS;
use hapax_core::regions::{Duty, Gap, RouteTable, ShardRoute};
use hapax_core::{LogTime, META_SHARD, Record, State};
use hapax_store::records::{PageSize, ShardRecords};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// More than a shard ever has.
const ALL: PageSize = PageSize { rows: 1 << 20, bytes: 1 << 30 };

/// More than a route ever has.
const GENERATIONS: u64 = 1_000;

/// The route as the shards have had it.
#[derive(Debug, Default)]
pub struct Watch {
    /// By route and generation.
    pub turns: BTreeMap<u64, Turn>,
    /// When a shard would have granted with the open gap of a failover.
    pub gaps: Vec<Span>,
    /// The generations that have served with one.
    pub with_gap: BTreeSet<u64>,
    /// How often a shard has begun to drop its copy.
    pub emptied: u64,
    /// By region and shard, the newest table that any replica has applied.
    tables: BTreeMap<(usize, u32), Arc<RouteTable>>,
    /// By region, shard and generation, the positions of its log that it has applied as a standby.
    followed: BTreeMap<((usize, u32), u64), Range<u64>>,
    /// By region, shard and generation, the gap with which it began to serve, until that has closed.
    first_gaps: BTreeMap<((usize, u32), u64), Option<Gap>>,
    /// The ids of the routes, in their order.
    routes: Vec<u64>,
    /// By data region, how far its slowest wall clock is off, ms.
    slowest_ms: [i64; 2],
    tick_ms: u64,
}

/// The records of each running replica of an open data shard in the data regions, with region and shard.
fn replicas(site: &Site) -> Vec<((usize, u32), Arc<ShardRecords>)> {
    let mut all = Vec::new();
    for member in site.members.iter().filter(|member| member.region < 2) {
        let Some(node) = member.machine.node() else { continue };
        for replica in node.replicas().running() {
            let state = replica.state();
            if state.shard != META_SHARD && state.applied.lock().split.is_open() {
                all.push(((member.region, state.shard), Arc::clone(&state.records)));
            }
        }
    }
    all
}

/// Adds the tick that ends now. A shard may apply a table and answer a claim under it within one tick, before it is looked at.
fn extend(spans: &mut Vec<Span>, now_ms: u64, tick_ms: u64) {
    match spans.last_mut().filter(|last| last.to_ms + tick_ms >= now_ms) {
        Some(last) => last.to_ms = now_ms,
        None => spans.push(Span { from_ms: now_ms.saturating_sub(tick_ms), to_ms: now_ms }),
    }
}

impl Watch {
    /// Nothing was seen so far.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let slowest =
            |region| super::site::hosts(plan, region).map(|host| plan.skew_ms(&host)).min().unwrap_or(0);
        Self { slowest_ms: [0, 1].map(slowest), tick_ms: plan.tick_ms, ..Self::default() }
    }

    /// The region of the highest generation that has served.
    #[must_use]
    pub fn home(&self) -> usize {
        self.turns.last_key_value().map_or(0, |(_, turn)| turn.region)
    }

    /// Whether a region grants at this time, as the last home.
    #[must_use]
    pub fn serves(&self, region: usize, now_ms: u64) -> bool {
        self.turns
            .last_key_value()
            .is_some_and(|(_, turn)| turn.region == region && turn.open.to_ms == now_ms)
    }

    /// The route in each shard of a region that has one.
    pub fn routes_in(&self, region: usize) -> impl Iterator<Item = &ShardRoute> {
        self.tables.range((region, 0)..=(region, u32::MAX)).flat_map(|(_, table)| &table.routes)
    }

    /// A region has other disks from now on.
    pub fn forget(&mut self, region: usize) {
        self.tables.retain(|(own, _), _| *own != region);
    }

    /// Looks at all shards, after each tick.
    pub fn look(&mut self, site: &Site, plan: &Plan) {
        let is_emptying = |table: &RouteTable| table.routes.iter().any(|it| it.duty == Duty::Emptying);
        for (shard, records) in replicas(site) {
            let meta = records.applied();
            let Some(table) = meta.routes.table.clone() else { continue };
            for route in &table.routes {
                if !self.routes.contains(&route.route.id) {
                    self.routes.push(route.route.id);
                }
            }
            if let Some(ShardRoute { duty: Duty::Standby(_), generation, .. }) = table.routes.first() {
                let index = meta.position.map_or(0, |position| position.index);
                let next = meta.routes.token_after(meta.epoch, index).as_u64();
                let followed = self.followed.entry((shard, *generation)).or_insert(next..next);
                followed.end = followed.end.max(next);
            }
            let known = self.tables.entry(shard).or_default();
            if table.version > known.version {
                self.emptied += u64::from(is_emptying(&table) && !is_emptying(known));
                *known = table;
            }
        }
        let now = site.now_ms();
        let moment = Span { from_ms: now, to_ms: now };
        let number = |it: &ShardRoute| {
            GENERATIONS * self.routes.iter().take_while(|id| **id != it.route.id).count() as u64
                + it.generation
        };
        for (shard @ (region, _), table) in &self.tables {
            let Some(route @ ShardRoute { duty: Duty::Home(held), gap, .. }) = table.routes.first() else {
                continue;
            };
            if (EPOCH_MS + now).saturating_add_signed(self.slowest_ms[*region]) >= held.horizon.0 {
                continue;
            }
            let turn = Turn { region: *region, floor: table.floor.as_u64(), open: moment, gap: None };
            let turn = self.turns.entry(number(route)).or_insert(turn);
            turn.open.to_ms = now;
            // The gap of a restart opens later in a turn, and excuses no second run.
            let founding = ((*region, shard.1 % plan.shards[*region]), number(route));
            let inherited = self.first_gaps.get(&founding).copied().unwrap_or(*gap);
            let first = *self.first_gaps.entry((*shard, number(route))).or_insert(inherited);
            if gap.is_none() {
                self.first_gaps.insert((*shard, number(route)), None);
            }
            if let Some(gap) = gap.and(first) {
                turn.gap.get_or_insert((moment, gap.end.0));
                self.with_gap.insert(number(route));
                extend(&mut self.gaps, now, self.tick_ms);
            }
        }

        // A gap counts for a turn while all its shards have it.
        for (generation, turn) in &mut self.turns {
            let mut own = self.tables.iter().filter(|((region, _), _)| *region == turn.region);
            let has_gap = |route: &ShardRoute| number(route) == *generation && route.gap.is_some();
            let has_shards = own.clone().next().is_some();
            let has_closed = self.first_gaps.iter().any(|((_, of), gap)| of == generation && gap.is_none());
            if let Some((open, _)) = turn
                .gap
                .as_mut()
                .filter(|_| has_shards && !has_closed && own.all(|(_, it)| it.routes.iter().any(has_gap)))
            {
                open.to_ms = now;
            }
        }
    }

    /// The first shard that is neither home without a gap nor the standby of that home, if there is one.
    #[must_use]
    pub fn unsettled(&self, plan: &Plan) -> Option<String> {
        let founded = (0..2).flat_map(|region| (0..plan.shards[region]).map(move |shard| (region, shard)));
        founded.chain(self.tables.keys().copied()).find_map(|(region, shard)| {
            let route = self.tables.get(&(region, shard)).and_then(|table| table.routes.first());
            let is_settled = route.is_some_and(|route| match route.duty {
                Duty::Home(_) => region == self.home() && route.gap.is_none(),
                Duty::Standby(_) => region != self.home(),
                _ => false,
            });
            let shown = route.map(|it| (it.generation, it.duty, it.gap));
            (!is_settled)
                .then(|| format!("R6: shard {shard} of {} has not settled: {shown:?}", NAMES[region]))
        })
    }
}

/// The records of both data regions, each shard's from the replica that has applied most.
///
/// # Errors
/// When a store cannot be read.
pub fn endings(site: &Site, watch: &Watch) -> anyhow::Result<[Ending; 2]> {
    let mut all = replicas(site);
    all.sort_by_key(|(_, records)| records.applied().position.map(|position| position.index));
    let (mut endings, now) = (<[Ending; 2]>::default(), LogTime(EPOCH_MS + site.now_ms()));
    let route = watch.routes.last().copied().unwrap_or_default();
    for (shard @ (region, _), records) in all.into_iter().collect::<BTreeMap<_, _>>() {
        let (page, _) = records.scan_page(&prefix().ranges(), None, ALL)?;
        anyhow::ensure!(page.next.is_none(), "a shard has more records than one page");
        let rows = page.rows.iter();
        let rows = rows
            .filter_map(|(address, record)| Some((key_of(address)?, stored(&*record.settle(now)?, route))));
        for (key, stored) in rows {
            let mut followed = watch.followed.range((shard, 0)..=(shard, u64::MAX));
            // Under a later route, the vectors also have positions of other sides and logs.
            if watch.routes.len() == 1
                && followed.any(|(_, positions)| positions.contains(&stored.vector[region]))
            {
                endings[region].changed_as_standby.insert(key);
            }
            endings[region].records.insert(key, stored);
        }
    }
    Ok(endings)
}

fn stored(record: &Record, route: u64) -> Stored {
    let losers = record.conflicts().into_iter().flat_map(|conflicts| &conflicts.losers);
    Stored {
        token: record.token.as_u64(),
        vector: record.ancestry().vector.0.map(hapax_core::Token::as_u64),
        state: record.state.kind().name(),
        result: if let State::Completed(it) = &record.state { Some(text(&it.outcome.result)) } else { None },
        current: record.revisions().and_then(|revisions| revisions.current),
        // A doubt that has had a conflict waits for a resolve, also once that is acknowledged. So does one whose gap outlasts its route.
        is_placeholder: record.gap_doubt().is_some_and(|suspect| suspect.route == route),
        losers: losers.map(|run| run.outcome.as_ref().map(|outcome| text(&outcome.result))).collect(),
    }
}
