//! Regions with certificates: whom they trust, what callers may do, and what is recorded.

use super::{ROUND_TRIP, handover, manual, replays_itself, specs};
use crate::charges::{charge, claim, keep};
use anyhow::{Result, ensure};
use hapax_client::{Client, ClientConfig, ErrorCode};
use hapax_core::regions::Prefix;
use hapax_core::regions::orders::RegionStatus;
use hapax_server::telemetry::report::{Question, RegionQuestion};
use hapax_tests::regions::{AP, EU, ROUTE, US, WITHIN, World};
use hapax_tests::{Spec, http, program, until};

async fn prepare(regions: usize) -> Result<World> {
    World::prepare(program!(), specs(regions).into_iter().map(Spec::secure).collect(), ROUND_TRIP).await
}

/// Waits for a line with all these words in a region's audit log.
async fn is_audited(world: &World, region: usize, words: &[&str]) -> Result<()> {
    let dir = world.cluster(region).data_dir(0).join("audit");
    until(&format!("{words:?} in the audit log"), WITHIN, async || {
        let files = std::fs::read_dir(&dir).map_err(|error| error.to_string())?.flatten();
        let text: String = files.filter_map(|file| std::fs::read_to_string(file.path()).ok()).collect();
        let is_there = text.lines().any(|line| words.iter().all(|word| line.contains(word)));
        is_there.then_some(()).ok_or(text)
    })
    .await
}

/// Waits until a metric of the route is at least 1.
async fn is_counted(world: &World, region: usize, name: &str, label: &str) -> Result<()> {
    until(name, WITHIN, async || {
        let text = world.cluster(region).metrics(0).await.map_err(|error| error.to_string())?;
        let value = http::metric(&text, name, &["route=\"acme\"", label]);
        (value >= 1.0).then_some(()).ok_or_else(|| value.to_string())
    })
    .await
}

async fn has_no_route(world: &World, region: usize) -> Result<()> {
    let status: RegionStatus = world.ask(region, RegionQuestion::Status).await?;
    ensure!(status.routes.is_empty(), "{status:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_call_passes_both_access_tables_and_changes_are_counted_and_audited() -> Result<()> {
    let world = prepare(2).await?;
    let table = |own: &str, other: &str| {
        format!("[clients]\nboth.caller = ['acme']\n{own}.caller = ['acme']\n{other}.caller = ['zeta']")
    };
    world.cluster(EU).certificates()?.grant(&table("eu", "us"))?;
    let certificates = world.cluster(US).certificates()?;
    certificates.grant(&format!("{}\nunlisted.caller = ['acme']", table("us", "eu")))?;
    world.launch_all().await?;
    world.add(manual()).await?;
    let connect = |name: &str| {
        let security = Some(certificates.client(world.cluster(US).program(), name)?);
        let config = ClientConfig { security, timeout: WITHIN, ..world.cluster(US).client_config() };
        anyhow::Ok(Client::connect_later(config)?)
    };
    let both = connect("both")?;
    let (forbidden, unknown) = (ErrorCode::Forbidden, ErrorCode::Unauthenticated);
    for (name, code) in [("eu", forbidden), ("us", forbidden), ("unlisted", unknown)] {
        let refused = connect(name)?.claim(claim(&charge("order")?)).await;
        ensure!(refused.as_ref().is_err_and(|error| error.code() == code), "{name}: {refused:?}");
    }
    keep(&both, "order").await?;
    replays_itself(&both, "order").await?;
    let order = RegionQuestion::Change { route: Prefix::new(ROUTE)?, change: handover(US) };
    let refused = both.inspect().await?.ask(&serde_json::to_vec(&Question::Region(order))?).await;
    ensure!(refused.as_ref().is_err_and(|error| error.code() == ErrorCode::Forbidden), "{refused:?}");

    is_counted(&world, EU, "hapax_region_home", "").await?;
    is_counted(&world, EU, "hapax_region_voter_up", "voter=\"us\"").await?;
    is_counted(&world, US, "hapax_region_standby_calls_total", "how=\"forwarded\"").await?;
    is_counted(&world, US, "hapax_region_standby_calls_total", "how=\"replayed\"").await?;
    is_counted(&world, US, "hapax_region_feed_bytes_total", "").await?;
    let standby = world.cluster(US).metrics(0).await?;
    ensure!(standby.contains("hapax_region_home{route=\"acme\"} 0"), "{standby}");
    ensure!(standby.contains("hapax_region_lag_seconds{route=\"acme\"}"), "{standby}");
    world.insist(EU, handover(US)).await?;
    is_counted(&world, US, "hapax_region_home", "").await?;
    for verb in ["region_route_add", "region_handover"] {
        for event in ["\"asked\"", "\"answered\""] {
            is_audited(&world, EU, &[event, verb, "\"all\"", ROUTE]).await?;
        }
    }
    is_audited(&world, EU, &["route_changed", "\"standby\""]).await?;
    is_audited(&world, US, &["route_changed", "\"home\""]).await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_route_outside_the_tenants_of_a_peer_is_refused_by_either_side() -> Result<()> {
    for narrow in [EU, US] {
        let world = prepare(2).await?;
        world.share(narrow, "acme/shop")?;
        world.launch_all().await?;
        world.refuses(EU, world.addition(manual()), "does not cover acme").await?;
        has_no_route(&world, US).await?;
        keep(&world.client(EU, WITHIN)?, "still served").await?;
        world.finish()?;
    }
    Ok(())
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_region_with_a_certificate_of_another_authority_is_refused() -> Result<()> {
        let world = prepare(3).await?;
        // The standby knows the witness's authority, but not for the nodes of the home.
        world.trust(US, EU, AP)?;
        world.launch_all().await?;
        world.refuses(EU, world.addition(manual()), "region us").await?;
        is_audited(&world, US, &["\"denied\"", "unauthenticated"]).await?;
        has_no_route(&world, US).await?;

        world.trust(US, EU, EU)?;
        ensure!(world.add(manual()).await? == EU, "the right authority is taken without a restart");
        world.finish()
    }
}
