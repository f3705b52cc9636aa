//! A backup under load is restored into a cluster of another size; a damaged one is refused.

use crate::charges::{charge, claim, granted, keep, kept};
use crate::gaps::IMPORTED;
use anyhow::{Context as _, Result, ensure};
use hapax_client::request::GetAsk;
use hapax_client::{ClaimReply, GetReply, LogTime};
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, program};
use std::fs;
use std::path::Path;
use std::time::Duration;

const LOAD: Load = Load { keys: 1_000_000, copies: 2, workers: 8, within: Duration::from_secs(120) };

fn text(path: &Path) -> String {
    path.display().to_string()
}

pub(crate) async fn restored(backup: &str, spec: Spec) -> Result<TestCluster> {
    let cluster = TestCluster::prepare(program!(), spec)?;
    cluster.command().succeeds(&["restore", backup, "--config", &text(&cluster.config_file(0))]).await?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_under_load_is_restored_into_another_cluster_and_no_token_repeats() -> Result<()> {
    let old = TestCluster::start(program!(), Spec::nodes(3).shards(2)).await?;
    let (client, backup) = (old.client().await?, text(&old.path("backup")));
    let load = LOAD.begin(Caller::of(&old).await?);
    load.goes_on(1_000).await?;
    client.claim(claim(&charge("running")?).lease(Duration::from_secs(600))).await?;
    let acknowledged = load.ledger.acknowledged_keys();
    // The backup finds the shards between two leaders.
    old.kill(0)?;
    old.command().succeeds(&["backup", &backup]).await?;
    let ledger = load.end().await?;
    let (later, sent) = (charge("after the backup")?, LogTime(client.env().wall_ms()));
    let mut token = granted(&client, &later).await?;
    (1..3).try_for_each(|i| old.kill(i).map(drop))?;

    // The same backup twice: into one node with the other engine, then into five.
    for spec in [Spec { engine: "sled", ..Spec::nodes(1) }, Spec::nodes(5)] {
        let new = restored(&backup, spec.shards(2)).await?;
        new.settled(&(0..new.len()).collect::<Vec<_>>()).await?;
        if new.len() > 1 {
            new.kill(0)?;
        }
        ensure!(ledger.check_keys_on_every_node(&new, &acknowledged).await? >= 400);
        let client = new.client().await?;
        let reply = client.claim(claim(&later).first_sent(sent)).await?.reply;
        ensure!(matches!(reply, ClaimReply::InDoubt(_)), "its record is lost: {reply:?}");
        let reply =
            client.claim(claim(&charge("new")?).first_sent(LogTime(client.env().wall_ms()))).await?.reply;
        ensure!(matches!(reply, ClaimReply::Granted(_)), "{reply:?}");
        new.command().succeeds(&IMPORTED).await?;
        let before = std::mem::replace(&mut token, granted(&client, &later).await?);
        ensure!(token > before && token.epoch() == 1, "{token} after {before}");
        let get = GetAsk { address: charge("running")?, fingerprint: None, wait_ms: 0, stale: false };
        let GetReply::State(view) = client.get(get).await?.reply;
        ensure!(view.marked, "it may have been completed after the backup: {view:?}");
        new.finish()?;
    }
    old.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn more_shards_than_are_worked_on_at_once_are_saved_and_restored_whole_or_not_at_all() -> Result<()> {
    let old = TestCluster::start(program!(), Spec::nodes(1).shards(9)).await?;
    let (hapax, client, backup) = (old.command(), old.client().await?, text(&old.path("backup")));
    let keys: Vec<String> = (0..100).map(|n| format!("key-{n}")).collect();
    for key in &keys {
        keep(&client, key).await?;
    }
    hapax.succeeds(&["backup", &backup]).await?;
    old.kill(0)?;

    let (file, new) =
        (old.path("backup/shard-6"), TestCluster::prepare(program!(), Spec::nodes(1).shards(9))?);
    let intact = damage(&file, "key-")?;
    hapax.fails(&["restore", &backup, "--config", &text(&new.config_file(0))], "shard-6").await?;
    ensure!(!new.data_dir(0).join("identity").exists(), "nothing is written");
    fs::write(&file, intact)?;
    new.finish()?;

    let new = restored(&backup, Spec::nodes(1).shards(9)).await?;
    let client = new.client().await?;
    for key in &keys {
        kept(&client, key).await?;
    }
    new.finish()?;
    old.finish()
}

/// Flips a bit in the first occurrence of `needle` in a file; returns the former contents.
fn damage(file: &Path, needle: &str) -> Result<Vec<u8>> {
    let intact = fs::read(file)?;
    let at =
        intact.windows(needle.len()).position(|it| it == needle.as_bytes()).context("not in this file")?;
    let mut damaged = intact.clone();
    damaged[at] ^= 1;
    fs::write(file, damaged)?;
    Ok(intact)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_or_mixed_backup_and_an_unfinished_restore_are_refused() -> Result<()> {
    let old = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let (hapax, client) = (old.command(), old.client().await?);
    let [first, second] = ["first", "second"].map(|name| text(&old.path(name)));
    for backup in [&first, &second] {
        keep(&client, backup).await?;
        hapax.succeeds(&["backup", backup]).await?;
    }
    hapax.fails(&["backup", &first], "is not empty").await?;
    old.kill(0)?;

    let new = TestCluster::prepare(program!(), Spec::nodes(3).shards(1))?;
    let restore = ["restore", &second, "--config", &text(&new.config_file(0))];
    let file = old.path("second/shard-0");
    let intact = damage(&file, "second")?;
    let wrong = [
        (fs::read(&file)?, "checksum"),
        (intact[..intact.len() - 1].to_vec(), "truncated"),
        (fs::read(old.path("first/shard-0"))?, "another backup"),
    ];
    for (bytes, why) in wrong {
        fs::write(&file, bytes)?;
        hapax.fails(&["verify-data", &second], why).await?;
        hapax.fails(&restore, why).await?;
    }
    fs::write(&file, intact)?;
    hapax.succeeds(&restore).await?;
    hapax.succeeds(&["verify-data", &text(&new.data_dir(0))]).await?;
    hapax.fails(&restore, "is not empty").await?;

    // Restored on two nodes, it would be two clusters with one id.
    new.launch_all()?;
    new.all_ready().await?;
    new.kill(1)?;
    fs::remove_dir_all(new.data_dir(1))?;
    hapax.succeeds(&["restore", &second, "--config", &text(&new.config_file(1))]).await?;
    new.launch(1)?;
    new.ready_but_for(1, Some("it has another cluster")).await?;
    ensure!(new.readiness(1).await?.0 == 503, "the second restore serves");
    new.kill(0)?;

    // As a restore leaves it that is killed before its last step.
    ["map", "layout"].iter().try_for_each(|name| fs::remove_file(new.data_dir(0).join(name)))?;
    new.launch(0)?;
    ensure!(!new.stopped(0).await?.success() && new.log(0).contains("did not finish"));
    new.finish()?;
    old.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_in_a_data_directory_is_found_without_changing_it() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let (hapax, verify) = (cluster.command(), ["verify-data", &text(&cluster.data_dir(0))]);
    keep(&cluster.client().await?, "order-991").await?;
    hapax.fails(&verify, "stop it first").await?;
    cluster.stop(0).await?;
    let mut segments = fs::read_dir(cluster.data_dir(0).join("log"))?.flatten().map(|entry| entry.path());
    let (intact, file) =
        segments.find_map(|file| Some((damage(&file, "order-991").ok()?, file))).context("no segment")?;
    hapax.fails(&verify, "shard 0: DAMAGED").await?;
    // A node would have quarantined the replica for good.
    fs::write(file, intact)?;
    ensure!(hapax.succeeds(&verify).await?.text().contains("shard 0: 1 records"));
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_reader_of_everything_makes_a_backup_and_it_is_audited() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).secure())?;
    let certificates = cluster.certificates()?;
    certificates.grant("[clients.some]\nreader = [\"acme\", \"*:payments.*\"]\nmonitor = true\n")?;
    let some = cluster.command().with_certificate(&certificates.client(cluster.program(), "some")?);
    cluster.launch_all()?;
    cluster.all_ready().await?;
    some.fails(&["backup", &text(&cluster.path("refused"))], "role reader").await?;
    some.fails(&["shard", "recover", "all", "--yes"], "forbidden").await?;
    cluster.command().succeeds(&["backup", &text(&cluster.path("backup"))]).await?;
    let files = fs::read_dir(cluster.data_dir(0).join("audit"))?.flatten();
    let audit: String = files.filter_map(|file| fs::read_to_string(file.path()).ok()).collect();
    ensure!(audit.contains("export shard 0"), "{audit}");
    cluster.finish()
}
