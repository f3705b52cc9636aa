//! Clusters as regions. A route fails over by itself, or has a short horizon, only where a test is about that: a slow machine
//! must not move its home.

mod console;
mod copies;
mod drills;
mod failures;
mod feed;
mod gaps;
mod handover;
mod lookups;
mod policies;
mod removal;
mod security;
mod set_back;
mod splits;
mod standby;
mod wiped;

use crate::charges::{charge, claim, keep};
use anyhow::{Context as _, Result, ensure};
use hapax_client::{Basis, ClaimReply, Client, ErrorCode, Payload};
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::RouteChange;
use hapax_tests::regions::{EU, NAMES, ROUTE, US, WITHIN, World};
use hapax_tests::{Ran, Spec, program, until};
use std::time::Duration;

const ROUND_TRIP: Duration = Duration::from_millis(10);
/// How long a call that must fail is retried.
const BRIEFLY: Duration = Duration::from_millis(300);

/// One node each: eu with 3 shards, us with 2, and a witness if there are three.
fn specs(regions: usize) -> Vec<Spec> {
    [3, 2, 1].into_iter().take(regions).map(|shards| Spec::nodes(1).shards(shards)).collect()
}

async fn start(regions: usize) -> Result<World> {
    World::start(program!(), specs(regions), ROUND_TRIP).await
}

/// The default times, without automatic failover.
fn manual() -> RouteSettings {
    RouteSettings { max_auto_lag_ms: 0, ..RouteSettings::default() }
}

/// The same with a horizon that a test can wait for.
fn short() -> RouteSettings {
    RouteSettings { horizon_ms: 2_000, max_skew_ms: 200, ..manual() }
}

const FAILOVER: RouteChange = RouteChange::Failover { force: false };

/// Cuts the standby off, so that all from here on is in the gap of a failover.
async fn open_gap(world: &World) -> Result<()> {
    exports_agree(world).await?;
    world.cut(EU, US);
    Ok(())
}

/// Kills eu, and lets us take over.
async fn lose_the_home(world: &World) -> Result<()> {
    world.kill(EU)?;
    take_over(world).await
}

/// Makes us home, and accepts its gap.
async fn take_over(world: &World) -> Result<()> {
    world.insist(US, FAILOVER).await?;
    world.accept_loss(US).await
}

/// Heals the links and starts what is not running; returns the home.
async fn bring_all_back(world: &World) -> Result<usize> {
    world.heal();
    world.launch_all().await?;
    world.steady().await
}

/// Runs the command line in a region. The words have no spaces.
async fn hapax(world: &World, region: usize, words: &str) -> Result<Ran> {
    world.cluster(region).command().run(&words.split(' ').collect::<Vec<_>>()).await
}

fn handover(to: usize) -> RouteChange {
    RouteChange::Handover { to: NAMES[to].to_owned() }
}

/// Stores the results of `name-0`, `name-1` and so on.
async fn keep_many(client: &Client, name: &str, count: usize) -> Result<()> {
    for number in 0..count {
        keep(client, &format!("{name}-{number}")).await?;
    }
    Ok(())
}

/// Stores results until the home has granted for longer than it could without a further vote.
async fn outlives_its_horizon(client: &Client, name: &str) -> Result<()> {
    let end_ms = client.env().wall_ms() + short().horizon_ms + short().max_skew_ms;
    for number in 0.. {
        let is_last = client.env().wall_ms() > end_ms;
        keep(client, &format!("{name}-{number}")).await?;
        if is_last {
            break;
        }
    }
    Ok(())
}

/// Waits until a standby replays the stored result of a key by itself.
async fn replays_itself(standby: &Client, key: &str) -> Result<()> {
    let address = charge(key)?;
    let result = until("a replay by the standby", WITHIN, async || {
        let replied = standby.claim(claim(&address)).await.map_err(|error| error.to_string())?;
        match (replied.reply, replied.witness.map(|witness| witness.basis)) {
            (ClaimReply::Replayed(replayed), Some(Basis::Stale)) => Ok(replayed.result),
            other => Err(format!("{other:?}")),
        }
    });
    ensure!(result.await? == Payload::from(key));
    Ok(())
}

/// Claims a new key in a region until that is refused with these words; it must get no reply.
async fn is_unavailable(world: &World, region: usize, why: &str) -> Result<()> {
    let (client, address) =
        (world.client(region, BRIEFLY)?, charge(&format!("refused in {}", NAMES[region]))?);
    until(why, WITHIN, async || match client.claim(claim(&address)).await {
        Ok(replied) => Ok(Err(anyhow::anyhow!("{replied:?}"))),
        Err(error) if matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline) => {
            error.text().contains(why).then_some(Ok(())).ok_or_else(|| error.to_string())
        }
        Err(error) => Ok(Err(error.into())),
    })
    .await?
}

/// The records of a tenant in a region's own copy, sorted.
async fn export(world: &World, region: usize, tenant: &str) -> Result<Vec<String>> {
    let text = world.cluster(region).command().succeeds(&["export", "--tenant", tenant]).await?.text();
    let mut records: Vec<String> =
        text.lines().filter(|line| line.contains("\"key\"")).map(Into::into).collect();
    records.sort();
    Ok(records)
}

/// Waits until both data regions export the same records; returns their number.
async fn exports_agree(world: &World) -> Result<usize> {
    let compare = async || {
        let (eu, us) = (export(world, EU, ROUTE).await?, export(world, US, ROUTE).await?);
        let differing = eu.iter().zip(&us).find(|(eu, us)| eu != us);
        (eu == us)
            .then_some(eu.len())
            .with_context(|| format!("{} and {}: {differing:?}", eu.len(), us.len()))
    };
    until("equal exports", WITHIN, async || compare().await.map_err(|error| format!("{error:#}"))).await
}
