//! New clusters with other regions in their configuration: one may be a member of a route that has lost its disks.

use super::{ROUND_TRIP, exports_agree, handover, hapax, is_unavailable, manual, specs, start};
use crate::charges::{claim_and_complete, keep, kept};
use anyhow::{Result, ensure};
use hapax_client::address;
use hapax_core::regions::orders::RouteChange;
use hapax_tests::program;
use hapax_tests::regions::{EU, US, WITHIN, World};

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_standby_refuses_the_route_until_it_is_added_again() -> Result<()> {
    let world = start(3).await?;
    let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
    world.add(manual()).await?;
    keep(&eu, "before").await?;

    world.kill(US)?;
    std::fs::remove_dir_all(world.cluster(US).data_dir(0))?;
    world.cut(EU, US);
    world.launch_all().await?;
    is_unavailable(&world, US, "the region").await?;
    world.heal();
    is_unavailable(&world, US, "has lost its part in the route acme").await?;
    claim_and_complete(&us, &address("beta", "payments.charge", "own")?, "own").await?;
    world.refuses(US, RouteChange::Free, "has the route acme, which names this one").await?;
    let backup = format!("backup {}", world.cluster(US).path("backup").display());
    for command in ["region status", "doctor", &backup] {
        let ran = hapax(&world, US, command).await?;
        ensure!((ran.text() + &ran.stderr).contains("the tenants under acme"), "{ran:?}");
    }

    // Also once the route is removed, after a restart, and after another wipe.
    world.insist(EU, RouteChange::Remove { force: false }).await?;
    for is_wiped in [false, true] {
        world.kill(US)?;
        if is_wiped {
            std::fs::remove_dir_all(world.cluster(US).data_dir(0))?;
        }
        world.launch_all().await?;
        is_unavailable(&world, US, "has lost its part in the route acme").await?;
    }

    world.add(manual()).await?;
    exports_agree(&world).await?;
    world.insist(EU, handover(US)).await?;
    let us = world.client(US, WITHIN)?;
    kept(&us, "before").await?;
    keep(&us, "after").await?;
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_waits_for_a_silent_region_unless_an_operator_frees_the_tenants() -> Result<()> {
    let world = World::prepare(program!(), specs(2), ROUND_TRIP).await?;
    let (cluster, eu) = (world.cluster(EU), world.client(EU, WITHIN)?);
    world.share(EU, "acme")?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    is_unavailable(&world, EU, "hapax region route remove 'acme' --serve-empty").await?;
    claim_and_complete(&eu, &address("beta", "payments.charge", "own")?, "own").await?;

    for _ in 0..2 {
        let freed = hapax(&world, EU, "region route remove acme --serve-empty").await?;
        ensure!(freed.status == 0, "{freed:?}");
    }
    world.refuses(EU, RouteChange::Remove { force: false }, "has no route acme").await?;
    world.kill(EU)?;
    cluster.launch_all()?;
    keep(&eu, "freed").await?;
    world.finish()
}
