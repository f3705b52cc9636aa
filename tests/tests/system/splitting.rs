//! Shards that split, as an operator orders and sees it.

use crate::backup::restored;
use crate::charges::{keep, kept};
use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use hapax_client::Client;
use hapax_tests::http::{get, metric};
use hapax_tests::{Spec, TestCluster, program, until};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(60);

async fn keep_all(client: &Client, count: usize) -> Result<Vec<String>> {
    let keys: Vec<String> = (0..count).map(|n| format!("key-{n}")).collect();
    for some in keys.chunks(100) {
        try_join_all(some.iter().map(|key| keep(client, key))).await?;
    }
    Ok(keys)
}

async fn all_kept(cluster: &TestCluster, keys: &[String]) -> Result<()> {
    let client = cluster.client().await?;
    for some in keys.chunks(100) {
        try_join_all(some.iter().map(|key| kept(&client, key))).await?;
    }
    Ok(())
}

/// The keys of one page over HTTP, and the cursor of the next.
async fn page(cluster: &TestCluster, cursor: Option<String>) -> Result<(Vec<String>, Option<String>)> {
    let cursor = cursor.map(|it| format!("&page={it}")).unwrap_or_default();
    let path = format!("/v1/records?tenant=acme&limit=30{cursor}");
    let body: Value = serde_json::from_str(&get(&cluster.api_addr(0), &path).await?.1)?;
    let rows = body["rows"].as_array().with_context(|| body.to_string())?;
    let keys = rows.iter().filter_map(|row| row["key"].as_str()).map(Into::into).collect();
    Ok((keys, body["next_page"].as_str().map(Into::into)))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_doubles_the_shards_and_every_view_follows() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(3)).await?;
    let (hapax, client) = (cluster.command(), cluster.client().await?);
    let mut keys = keep_all(&client, 200).await?;
    let (mut listed, mut cursor) = page(&cluster, None).await?;

    hapax.fails(&["cluster", "set", "--shards", "4", "--moves", "7"], "choose one of 3, 6, 12").await?;
    let ordered = hapax.succeeds(&["cluster", "set", "--shards", "6", "--paused", "true", "--json"]).await?;
    ensure!(
        ordered.stderr.contains("about 100 records") && ordered.stderr.contains("cannot be undone"),
        "{ordered:?}"
    );
    ensure!(ordered.json()?["moves"] == 2 && ordered.json()?["target_shards"] == 6, "{ordered:?}");
    until("the status to name what the split waits for", WITHIN, async || {
        let text = hapax.run(&["status"]).await.map_err(|error| error.to_string())?.text();
        text.contains("shard 0 → 3: waits for `hapax cluster set --paused false`").then_some(()).ok_or(text)
    })
    .await?;
    ensure!(
        hapax.succeeds(&["cluster", "set", "--shards", "3", "--wait", "--json"]).await?.json()?["target_shards"]
            == 3
    );

    let split =
        hapax.succeeds(&["cluster", "set", "--shards", "6", "--paused", "false", "--wait", "--json"]).await?;
    ensure!(split.json()?["shards"] == 6 && split.json()?["founded_shards"] == 3, "{split:?}");
    hapax.fails(&["cluster", "set", "--shards", "3"], "never merge: choose one of 6, 12").await?;
    all_kept(&cluster, &keys).await?;

    // A cursor from before gives each record once.
    while cursor.is_some() {
        let more;
        (more, cursor) = page(&cluster, cursor).await?;
        listed.extend(more);
    }
    listed.sort();
    keys.sort();
    ensure!(listed == keys, "{listed:?}");

    let status = hapax.succeeds(&["status", "--json"]).await?.json()?;
    let records = status["shards"]
        .as_array()
        .context("no shards")?
        .iter()
        .map(|it| it["replicas"][0]["records"].as_u64());
    ensure!(records.len() == 6 && records.sum::<Option<u64>>() == Some(200), "{status}");
    let metrics = cluster.metrics(0).await?;
    let moved = ["copied", "dropped"]
        .map(|step| metric(&metrics, "hapax_split_records_total", &[&format!("step=\"{step}\"")]));
    ensure!(
        metric(&metrics, "hapax_shards", &[]) == 6.0 && moved[0] == moved[1] && moved[0] > 50.0,
        "{moved:?}"
    );
    ensure!(client.founded_shards() == 3 && client.table().shards.len() == 6);

    // No configuration changes.
    cluster.stop(0).await?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    all_kept(&cluster, &keys).await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_from_all_through_a_split_restore_every_result() -> Result<()> {
    let old = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let (hapax, client) = (old.command(), old.client().await?);
    let keys = keep_all(&client, 600).await?;
    hapax.succeeds(&["cluster", "set", "--shards", "4"]).await?;

    // The last one for each number of files.
    let mut backups = BTreeMap::new();
    for number in 0.. {
        let is_last = client.map(Vec::new()).await?.modulus() == 4;
        let dir = old.path(&format!("backup-{number}")).display().to_string();
        let manifest = hapax.succeeds(&["backup", &dir, "--json"]).await?.json()?;
        let files = manifest["shards"].as_array().context("no files")?;
        ensure!(
            files.iter().map(|it| it["records"].as_u64()).sum::<Option<u64>>() == Some(600),
            "{manifest}"
        );
        backups.insert(files.len(), dir);
        if is_last {
            break;
        }
    }

    old.kill(0)?;
    for backup in backups.values() {
        let new = restored(backup, Spec::nodes(1).shards(1)).await?;
        new.command().succeeds(&["cluster", "set", "--shards", "4", "--wait"]).await?;
        all_kept(&new, &keys).await?;
        let listed = new.command().succeeds(&["export", "--tenant", "acme"]).await?.text();
        ensure!(listed.lines().filter(|line| line.contains("\"key\"")).count() == keys.len());
        new.finish()?;
    }
    old.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_follows_a_shard_that_splits_after_the_map_was_read() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    keep_all(&cluster.client().await?, 100).await?;
    let series = cluster.path("backups");
    let abandoned = series.join("2020-01-01T000000.000Z");
    std::fs::create_dir_all(&abandoned)?;

    // Between the map and the first export, it says that it has deleted that directory. A full standard error holds it there.
    let (mut said, mut full) = UnixStream::pair()?;
    full.set_nonblocking(true)?;
    while full.write(b".").is_ok() {}
    full.set_nonblocking(false)?;
    let command = cluster.command().command(&["backup", &series.to_string_lossy(), "--keep", "1", "--json"]);
    let backup =
        tokio::process::Command::from(command).stderr(OwnedFd::from(full)).kill_on_drop(true).spawn()?;
    until("the map is read", WITHIN, async || (!abandoned.exists()).then_some(()).ok_or("no".to_owned()))
        .await?;

    cluster.command().succeeds(&["cluster", "set", "--shards", "2", "--wait"]).await?;
    std::thread::spawn(move || std::io::copy(&mut said, &mut std::io::sink()));
    let output = tokio::time::timeout(WITHIN, backup.wait_with_output()).await??;
    let manifest: Value = serde_json::from_slice(&output.stdout)?;
    let files = manifest["shards"].as_array().with_context(|| format!("{manifest}"))?;
    let records: Option<u64> = files.iter().map(|it| it["records"].as_u64()).sum();
    ensure!((files.len(), records) == (2, Some(100)), "{manifest}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_admin_orders_a_split_and_that_is_audited() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).secure())?;
    let certificates = cluster.certificates()?;
    certificates.grant("[clients.watcher]\nmonitor = true\n")?;
    let watcher = cluster.command().with_certificate(&certificates.client(cluster.program(), "watcher")?);
    cluster.launch_all()?;
    cluster.all_ready().await?;

    watcher.fails(&["cluster", "set", "--auto-split", "true"], "forbidden").await?;
    let set = cluster.command().succeeds(&["cluster", "set", "--auto-split", "true", "--json"]).await?;
    ensure!(set.json()?["auto_split"] == true && set.json()?["target_shards"] == 1);
    let files = std::fs::read_dir(cluster.data_dir(0).join("audit"))?.flatten();
    let audit: String = files.filter_map(|file| std::fs::read_to_string(file.path()).ok()).collect();
    ensure!(audit.contains("auto_split = true"), "{audit}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_advises_a_split_once_the_nodes_are_twice_as_many() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
    let hapax = cluster.command();
    let advice = "run `hapax cluster set --shards 2 --wait`";
    ensure!(hapax.run(&["doctor", "--json"]).await?.text().contains(advice));
    hapax.succeeds(&["cluster", "set", "--shards", "2", "--wait"]).await?;
    ensure!(hapax.run(&["doctor", "--json"]).await?.text().contains("has not outgrown its 2 shards"));
    cluster.finish()
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_node_that_has_just_founded_a_child_replaces_its_damaged_records() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
        let hapax = cluster.command();
        let keys = keep_all(&cluster.client().await?, 50).await?;
        hapax.succeeds(&["cluster", "set", "--shards", "2"]).await?;
        let founder = until("the first replica of the child", WITHIN, async || {
            (0..3).find(|node| cluster.log(*node).contains("became leader shard=1 ")).ok_or("none".to_owned())
        })
        .await?;

        cluster.kill(founder)?;
        crate::changing_certificates::overwrite_files(cluster.data_dir(founder).join("records"))?;
        cluster.launch(founder)?;
        cluster.all_ready().await?;
        cluster.logs(founder, "is damaged; set it aside").await?;

        hapax.succeeds(&["cluster", "set", "--shards", "2", "--wait"]).await?;
        all_kept(&cluster, &keys).await?;
        cluster.finish()
    }
}
