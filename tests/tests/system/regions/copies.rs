//! Backups and exports of a standby.

use super::{exports_agree, hapax, keep_many, manual, start};
use anyhow::{Context as _, Result, ensure};
use hapax_tests::regions::{EU, US, WITHIN};

#[tokio::test(flavor = "multi_thread")]
async fn they_say_how_far_the_copy_has_come() -> Result<()> {
    let world = start(3).await?;
    world.add(manual()).await?;
    keep_many(&world.client(EU, WITHIN)?, "before", 3).await?;
    exports_agree(&world).await?;
    world.cut(EU, US);
    world.sees(US, "its lag grow", |route| route.lag_ms > Some(1_500)).await?;

    let dir = world.cluster(US).path("backup").display().to_string();
    let saved = world.cluster(US).command().succeeds(&["backup", &dir, "--json"]).await?;
    ensure!(saved.stderr.contains("route acme: the copy has reached only"), "{saved:?}");
    let manifest = saved.json()?;
    let reached_ms = manifest["routes"][0]["reached_ms"].as_u64().context("no time")?;
    ensure!(Some(reached_ms + 1_500) <= manifest["began_ms"].as_u64(), "{manifest}");
    let exported = hapax(&world, US, "export --tenant acme").await?;
    ensure!(exported.status == 0 && exported.stderr.contains("has reached only"), "{exported:?}");

    let whole = hapax(&world, EU, "export --tenant acme").await?;
    ensure!(whole.status == 0 && !whole.stderr.contains("route"), "{whole:?}");
    world.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_whole_copy_they_fail_and_delete_nothing() -> Result<()> {
    let world = start(3).await?;
    let dir = world.cluster(US).path("backups");
    let backup = ["backup", &dir.display().to_string(), "--keep", "1"];
    world.cluster(US).command().succeeds(&backup).await?;

    // A copy that is older than the grace no longer counts.
    let settings = hapax_core::regions::RouteSettings { grace_ms: 4_000, max_stale_ms: 0, ..super::short() };
    world.add(settings).await?;
    world.cut(EU, US);
    world.sees(US, "its copy end", |route| route.lag_ms.is_none()).await?;

    world.cluster(US).command().fails(&backup, "no whole copy of the route acme").await?;
    ensure!(std::fs::read_dir(&dir)?.count() == 2);
    let exported = hapax(&world, US, "export").await?;
    ensure!(exported.status == 1 && exported.stderr.contains("the export is not whole"), "{exported:?}");
    world.finish()
}
