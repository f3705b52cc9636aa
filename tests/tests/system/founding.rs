//! One cluster id, one serving cluster: `hapax init`, wiped founders, and restores on several nodes.

use crate::charges::{charge, claim, keep, kept, refusal};
use anyhow::{Context as _, Result, ensure};
use hapax_client::{Client, ClientConfig, ErrorCode};
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;
use std::process::Command;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(60);
const WAITING: &str = "waiting for a cluster, or for `hapax init`";
const STOPPED: &str = "has stopped for";

/// Waits until node `i` says that it is not ready for this reason.
async fn says(cluster: &TestCluster, i: usize, why: &str) -> Result<()> {
    until(why, WITHIN, async || match cluster.readiness(i).await {
        Ok((503, text)) if text.contains(why) => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await
}

/// A client that is given only node `i`.
async fn client_of(cluster: &TestCluster, i: usize) -> Result<Client> {
    Ok(Client::connect(ClientConfig { seeds: vec![cluster.client_addr(i)], ..cluster.client_config() })
        .await?)
}

/// The id of the founding of node `i`.
async fn founding(cluster: &TestCluster, i: usize) -> Result<String> {
    let status =
        cluster.command().run(&["status", "--json", "--cluster", &cluster.client_addr(i)]).await?.json()?;
    let nodes = status["nodes"].as_array().context("no nodes")?;
    let own = nodes
        .iter()
        .find(|node| node["client_addr"] == cluster.client_addr(i) && node["up"] == true)
        .context("not listed")?;
    Ok(own["founding"].as_str().context("no founding")?.to_owned())
}

/// Grows one founder to three nodes that keep a record; then kills all, and wipes the founder.
async fn grow_and_wipe(spec: Spec) -> Result<(TestCluster, Client)> {
    let cluster = TestCluster::start(program!(), spec.joining(2).shards(1)).await?;
    let client = cluster.client().await?;
    keep(&client, "order-991").await?;
    (1..3).try_for_each(|i| cluster.launch(i))?;
    cluster.settled(&[0, 1, 2]).await?;
    (0..3).try_for_each(|i| cluster.kill(i).map(drop))?;
    fs::remove_dir_all(cluster.data_dir(0))?;
    Ok((cluster, client))
}

#[tokio::test(flavor = "multi_thread")]
async fn init_founds_once_when_every_node_has_answered_and_is_audited() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(1).secure())?;
    let (hapax, certificates) = (cluster.command(), cluster.certificates()?);
    certificates.grant("[clients.watcher]\nmonitor = true\n")?;
    let watcher = hapax.with_certificate(&certificates.client(cluster.program(), "watcher")?);
    for i in 0..2 {
        cluster.launch(i)?;
        says(&cluster, i, WAITING).await?;
    }
    let first = cluster.client_addr(0);
    hapax.fails(&["init", "--cluster", &first, "--timeout", "1s"], "node-3").await?;
    hapax.fails(&["claim", "pay", "k", "--cluster", &first, "--timeout", "2s"], "unavailable").await?;
    watcher.fails(&["init"], "forbidden").await?;
    cluster.logs(0, WAITING).await?;

    cluster.launch(2)?;
    // The nodes that are only listed get the permit, too.
    let (all, one) = (["init", "--timeout", "60s"], ["init", "--timeout", "60s", "--cluster", &first]);
    tokio::try_join!(hapax.succeeds(&all), hapax.succeeds(&one))?;
    cluster.all_ready().await?;
    keep(&cluster.client().await?, "order-991").await?;
    let text = hapax.succeeds(&all).await?.text();
    ensure!(text == format!("already founded: founding {}\n", founding(&cluster, 2).await?), "{text}");
    let files = fs::read_dir(cluster.data_dir(0).join("audit"))?.flatten();
    let audit: String = files.filter_map(|file| fs::read_to_string(file.path()).ok()).collect();
    ensure!(audit.contains("init: found the cluster with"), "{audit}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_starts_before_its_volume_is_mounted_pays_nothing_again() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let (hapax, ledger) = (cluster.command(), cluster.path("ledger"));
    let script = format!("echo paid >> {}", ledger.display());
    let pay = ["run", "--timeout", "5s", "pay", "order-991", "--", "sh", "-c", &script];
    hapax.succeeds(&pay).await?;

    cluster.kill(0)?;
    fs::rename(cluster.data_dir(0), cluster.path("volume"))?;
    cluster.launch(0)?;
    let on_the_empty_disk = hapax.run(&pay).await?;
    ensure!(fs::read_to_string(&ledger)? == "paid\n", "{on_the_empty_disk:?}");
    says(&cluster, 0, WAITING).await?;

    cluster.kill(0)?;
    fs::remove_dir_all(cluster.data_dir(0))?;
    fs::rename(cluster.path("volume"), cluster.data_dir(0))?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    hapax.succeeds(&pay).await?;
    ensure!(fs::read_to_string(&ledger)? == "paid\n");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_founds_only_within_a_day_of_its_time_but_lets_a_restored_node_serve() -> Result<()> {
    let init = |time| ["init", "--timeout", "60s", "--within-a-day-of", time];
    let long_ago = init("2020-01-01T00:00:00Z");
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1))?;
    let hapax = cluster.command();
    cluster.launch(0)?;
    hapax.fails(&long_ago, "restore a backup").await?;
    hapax.fails(&init("2999-01-01T00:00:00Z"), "not within a day").await?;
    says(&cluster, 0, WAITING).await?;

    let now = Command::new("date").args(["-u", "+%FT%TZ"]).output()?.stdout;
    ensure!(hapax.succeeds(&init(str::from_utf8(&now)?.trim())).await?.text().starts_with("founded"));
    ensure!(hapax.succeeds(&long_ago).await?.text().starts_with("already founded"));

    let restored = restored_on(&[0], Spec::nodes(1)).await?;
    restored.launch(0)?;
    restored.command().succeeds(&long_ago).await?;
    kept(&restored.client().await?, "order-991").await?;
    cluster.finish().and(restored.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_founder_waits_and_joins_the_nodes_that_dial_it() -> Result<()> {
    let (cluster, client) = grow_and_wipe(Spec::nodes(1)).await?;
    cluster.logs(0, "have fallen behind the cluster").await?;
    cluster.launch(0)?;
    says(&cluster, 0, WAITING).await?;
    cluster.command().fails(&["init", "--timeout", "1s"], &cluster.client_addr(1)).await?;
    (1..3).try_for_each(|i| cluster.launch(i))?;
    kept(&client_of(&cluster, 0).await?, "order-991").await?;
    kept(&client, "order-991").await?;
    ensure!(founding(&cluster, 0).await? == founding(&cluster, 1).await?);
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_founder_that_an_operator_founded_again_stops_and_lists_its_keys() -> Result<()> {
    let (cluster, client) = grow_and_wipe(Spec::nodes(1)).await?;
    cluster.launch(0)?;
    cluster.init().await?;
    cluster.ready(0).await?;
    let misled = client_of(&cluster, 0).await?;
    keep(&misled, "order-991").await?;
    let error = refusal(&client, "order-992").await?;
    ensure!(error.code() == ErrorCode::Unavailable, "{error}");

    (1..3).try_for_each(|i| cluster.launch(i))?;
    says(&cluster, 0, STOPPED).await?;
    ensure!(misled.within(Duration::from_secs(1)).claim(claim(&charge("order-993")?)).await.is_err());
    ensure!(cluster.metrics(0).await?.contains("hapax_founding_stopped 1"));
    kept(&client, "order-991").await?;
    kept(&cluster.client().await?, "order-991").await?;
    cluster.command().fails(&["status"], "the nodes disagree").await?;

    // The newer map of the older cluster must not take the place of its own.
    cluster.stop(0).await?;
    cluster.launch(0)?;
    says(&cluster, 0, STOPPED).await?;
    let list = ["list", "--tenant", "acme", "--cluster", &cluster.client_addr(0)];
    let text = cluster.command().succeeds(&list).await?.text();
    ensure!(
        text.contains("order-991") && !text.contains("order-992") && !text.contains("order-993"),
        "{text}"
    );

    // With a seed that is gone, it joins through the nodes that dial it.
    cluster.kill(0)?;
    fs::remove_dir_all(cluster.data_dir(0))?;
    let config = fs::read_to_string(cluster.config_file(0))?;
    let gone = format!("[cluster]\njoin = [\"{}\"]\n", cluster.peer_addr(3));
    fs::write(cluster.config_file(0), config.replace("[cluster]\n", &gone))?;
    cluster.launch(0)?;
    kept(&client_of(&cluster, 0).await?, "order-991").await?;
    cluster.finish()
}

/// A cluster that is not started yet, with one backup restored on each of these nodes in turn.
async fn restored_on(nodes: &[usize], spec: Spec) -> Result<TestCluster> {
    let old = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    keep(&old.client().await?, "order-991").await?;
    let backup = old.path("backup").display().to_string();
    old.command().succeeds(&["backup", &backup]).await?;
    old.kill(0)?;
    let new = TestCluster::prepare(program!(), spec.shards(1))?;
    for i in nodes {
        let config = new.config_file(*i).display().to_string();
        let ran = new.command().succeeds(&["restore", &backup, "--config", &config]).await?;
        ensure!(ran.stderr.contains("on one node only"), "{}", ran.stderr);
    }
    old.finish()?;
    Ok(new)
}

#[tokio::test(flavor = "multi_thread")]
async fn of_three_restores_the_oldest_goes_on_until_an_operator_keeps_another() -> Result<()> {
    let cluster = restored_on(&[1, 2, 0], Spec::nodes(1).joining(2)).await?;
    // Each begins to serve while it knows no other node.
    let configs: Vec<String> =
        (0..3).map(|i| fs::read_to_string(cluster.config_file(i))).collect::<Result<_, _>>()?;
    for (i, config) in configs.iter().enumerate() {
        fs::write(cluster.config_file(i), config.replace("\njoin = ", "\n# join = "))?;
        cluster.launch(i)?;
        cluster.ready(i).await?;
        cluster.kill(i)?;
    }
    // The two that join know only their seed, which starts last and knows nobody.
    for (i, other) in [(1, 2), (2, 1)] {
        let config = configs[i].replace(&format!(", \"{}\"", cluster.peer_addr(other)), "");
        fs::write(cluster.config_file(i), config)?;
        cluster.launch(i)?;
        cluster.ready(i).await?;
    }
    let younger = founding(&cluster, 2).await?;
    cluster.launch(0)?;
    says(&cluster, 0, STOPPED).await?;
    says(&cluster, 2, STOPPED).await?;
    kept(&cluster.client().await?, "order-991").await?;
    cluster.command().fails(&["status"], "3 clusters").await?;

    cluster.command().succeeds(&["init", "--keep", &younger, "--timeout", "60s"]).await?;
    (1..3).try_for_each(|i| cluster.kill(i).and_then(|_| cluster.launch(i)))?;
    cluster.ready(2).await?;
    says(&cluster, 1, STOPPED).await?;
    kept(&client_of(&cluster, 2).await?, "order-991").await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_node_serves_only_as_the_only_one() -> Result<()> {
    let cluster = restored_on(&[0, 1], Spec::nodes(3)).await?;
    cluster.launch_all()?;
    for i in 0..3 {
        says(&cluster, i, WAITING).await?;
    }
    cluster.command().fails(&["init"], "restored on more than one node").await?;
    cluster.kill(0)?;
    fs::remove_dir_all(cluster.data_dir(0))?;
    cluster.command().fails(&["init", "--timeout", "1s"], "node-1").await?;
    says(&cluster, 1, WAITING).await?;
    cluster.launch(0)?;
    cluster.init().await?;
    kept(&client_of(&cluster, 0).await?, "order-991").await?;
    // Once is enough.
    cluster.stop(1).await?;
    cluster.launch(1)?;
    kept(&client_of(&cluster, 1).await?, "order-991").await?;
    cluster.finish()
}
