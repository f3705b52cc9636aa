//! Compares the stored records of replicas, on a slow cycle.
//!
//! The rolling digests ([`super::compare_digests`]) cover what was applied, but not a record that a store has lost or changed since.
//! So each leader walks through its records, and compares each page with the other voters (`page`). A replica that differs
//! from it is asked to walk through that page, too: as with the rolling digests, each replica judges only itself (`walk`).
//!
//! Contract: a node compares one page in each `maintain_ms`, for the shards that it leads in turn, and one more for each
//! shard with a difference. A shard that would need over a day for a cycle gets more pages. A shard rests for `scrub_rest_ms` after its start and after its last page.

mod pace;
mod page;
mod walk;

pub use page::answer;

use crate::base::observe::Anomaly;
use crate::shard::consensus::digests::Judgement;
use crate::shard::consensus::halts::Halted;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use crate::shard::tasks::compare_digests::halt;
use hapax_host::env::aside;
use hapax_host::stop::Stopping;
use hapax_store::records::AddressRange;
use hapax_wire::ids::ReplicaId;
use pace::Pace;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use walk::{Compared, Finding, Judged, PAGE_ROWS_MAX, Walk};

/// The number of addresses from which the start of a cycle is drawn.
const STARTS_MAX: usize = 256;

/// The comparisons of one replica.
struct Scrub {
    /// The walk through all records, which continues while the replica leads.
    cycle: Option<Walk>,
    /// How many more rows the cycle may read. Keys that are written in ascending order could keep it from ever ending.
    rows_left: u64,
    /// When the next cycle may begin.
    rests_until: Instant,
    /// Whether the last cycle reached the last record, so that the next one begins at the first.
    has_reached_end: bool,
    /// The walk through a page in which another replica has found a difference.
    suspected: Option<Walk>,
    pace: Pace,
}

/// Compares records until `stop`.
pub async fn run(replicas: Arc<Replicas>, mut stop: Stopping) {
    let context = replicas.context();
    let compare_on = async {
        let (mut scrubs, mut last_shard) = (BTreeMap::new(), None);
        loop {
            sleep(Duration::from_millis(context.config.timing.maintain_ms)).await;
            round(context, replicas.running(), &mut scrubs, &mut last_shard).await;
        }
    };
    tokio::select! {
        () = compare_on => {}
        () = stop.wait() => {}
    }
}

async fn round(
    context: &Arc<Context>,
    mut running: Vec<Arc<Replica>>,
    scrubs: &mut BTreeMap<(u32, ReplicaId), Scrub>,
    last_shard: &mut Option<u32>,
) {
    let id = |replica: &Replica| (replica.placement().shard, replica.placement().replica);
    running.retain(|replica| !replica.state().differs.is_up() && !replica.has_no_vote());
    // By shard, as `running` is.
    scrubs.retain(|known, _| running.binary_search_by_key(known, |replica| id(replica)).is_ok());
    let first = running.partition_point(|replica| Some(replica.placement().shard) <= *last_shard);
    running.rotate_left(first);
    let mut has_turn = true;
    for replica in running.iter().filter(|replica| has_peer(context, replica)) {
        let scrub = scrubs.entry(id(replica)).or_insert_with(|| Scrub::new(context));
        if scrub.follow_difference(context, replica).await {
            continue;
        }
        scrub.pace.advance(Instant::now(), replica.state().records.stats().counts.total());
        if has_turn && scrub.is_due(replica) {
            (has_turn, *last_shard) = (false, Some(replica.placement().shard));
            scrub.continue_cycle(context, replica).await;
        }
        while scrub.pace.is_behind() && scrub.is_due(replica) && !scrub.has_difference() {
            scrub.continue_cycle(context, replica).await;
        }
    }
}

/// Whether another voter can be asked.
fn has_peer(context: &Context, replica: &Replica) -> bool {
    let voters = replica.voters();
    let mut links = voters.iter().filter_map(|voter| context.links.get(voter.node()));
    links.any(|link| link.is_up())
}

fn end_of_rest(context: &Context) -> Instant {
    Instant::now() + Duration::from_millis(context.config.timing.scrub_rest_ms)
}

impl Scrub {
    fn new(context: &Context) -> Self {
        Self {
            cycle: None,
            rows_left: 0,
            rests_until: end_of_rest(context),
            has_reached_end: false,
            suspected: None,
            pace: Pace::new(Instant::now()),
        }
    }

    /// Compares a page in which this replica or another one has found a difference; returns whether there is one.
    async fn follow_difference(&mut self, context: &Arc<Context>, replica: &Replica) -> bool {
        if let Some(cycle) = self.cycle.as_mut().filter(|cycle| !cycle.differing().is_empty()) {
            step(context, replica, cycle).await;
            return true;
        }
        let unfinished = self.suspected.take().filter(|walk| walk.next().is_some());
        self.suspected = unfinished.or_else(|| replica.state().dispute.take_suspected().map(Walk::new));
        let Some(walk) = &mut self.suspected else { return false };
        step(context, replica, walk).await;
        true
    }

    fn has_difference(&self) -> bool {
        self.cycle.as_ref().is_some_and(|cycle| !cycle.differing().is_empty())
    }

    fn is_due(&self, replica: &Replica) -> bool {
        replica.state().lead().is_some() && Instant::now() >= self.rests_until
    }

    async fn continue_cycle(&mut self, context: &Arc<Context>, replica: &Replica) {
        self.pace.note_page();
        if self.cycle.is_none() || self.rows_left == 0 {
            // A node that is often restarted must not compare the same records each time.
            let after = if std::mem::take(&mut self.has_reached_end) {
                None
            } else {
                draw_start(context, replica).await
            };
            self.cycle = Some(Walk::new(AddressRange { after, through: None }));
            let records = replica.state().records.stats().counts.total();
            self.rows_left = records.saturating_add(PAGE_ROWS_MAX as u64).saturating_mul(8);
        }
        let Some(cycle) = &mut self.cycle else { return };
        self.rows_left = self.rows_left.saturating_sub(step(context, replica, cycle).await as u64);
        if cycle.next().is_none() {
            (self.cycle, self.rests_until, self.has_reached_end) = (None, end_of_rest(context), true);
        }
    }
}

/// A random address of a replica's records, or their start.
async fn draw_start(context: &Context, replica: &Replica) -> Option<Vec<u8>> {
    let records = Arc::clone(&replica.state().records);
    let starts = aside(move || records.parts(STARTS_MAX)).await?;
    let drawn = context.env.random_u64() % (starts.len() as u64 + 1);
    starts.into_iter().nth(usize::try_from(drawn).ok()?)
}

/// Compares the next page of a walk, and acts on the result. Returns the number of rows that were read.
async fn step(context: &Arc<Context>, replica: &Replica, walk: &mut Walk) -> usize {
    let Some(page) = walk.next() else { return 0 };
    let (compared, rows) = page::compare(context, replica, page, walk.differing()).await;
    let finding = walk.note(&compared, Instant::now());
    let Compared::Judged(Judged { index, judgement, differing, majority, .. }) = compared else {
        return rows;
    };
    let shard = replica.state();
    if !matches!(judgement, Judgement::Same | Judgement::OthersDiffer) {
        shard.dispute.note(Instant::now());
    }
    if finding != Finding::None {
        let others: Vec<String> =
            differing.into_iter().map(|it| ReplicaId::from_u64(it).to_string()).collect();
        tracing::error!(
            shard = shard.shard,
            index,
            ?judgement,
            ?others,
            "replicas have stored different records"
        );
        shard.observer.anomaly(shard.shard, Anomaly::DigestDiffers);
    }
    if finding == Finding::MustStop {
        halt(context, shard, Halted { shard: shard.shard, index, majority }).await;
    }
    rows
}
