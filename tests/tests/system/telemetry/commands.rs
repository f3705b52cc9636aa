//! `hapax top`, `watch`, `explain`, `anomalies` and `status`, as a user runs them against one cluster.

use crate::charges::{charge, claim, claim_and_complete, granted};
use anyhow::{Context as _, Result, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use hapax_client::{Client, address};
use hapax_nodes::process::NodeProcess;
use hapax_tests::{Hapax, Ran, Spec, TestCluster, program, until};
use rustix::process::Signal;
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);
const TENANTS: u32 = 5000;
const RETRIES: u32 = 150;
const SMALLEST: &str = "shop/smallest";

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_name_the_tenant_the_key_and_the_node() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(3)).await?;
    let (client, hapax) = (cluster.client().await?, cluster.command());
    top_names_the_smallest_tenant(&client, &hapax).await?;
    watch_shows_what_matches(&cluster, &client).await?;
    a_closed_pipe_ends_a_watch(&hapax).await?;
    explain_shows_the_record_and_a_refusal(&hapax).await?;
    status_shows_a_claim_in_doubt(&client, &hapax).await?;
    a_lost_node_is_named(&cluster, &client).await?;
    without_a_quorum(&cluster).await?;
    cluster.finish()
}

/// Runs a command line whose text must fit a terminal.
async fn run(hapax: &Hapax, line: &str) -> Result<Ran> {
    let ran = hapax.run(&line.split(' ').collect::<Vec<_>>()).await?;
    let text = ran.text();
    let fits = line.contains("--json") || text.lines().all(|line| line.chars().count() <= 80);
    ensure!(fits && !text.contains('\x1b'), "{line}:\n{text}");
    Ok(ran)
}

/// Runs a command line until it ends with this status, and prints all these texts, however they are spaced and wrapped.
async fn shows(hapax: &Hapax, line: &str, status: i32, texts: &[&str]) -> Result<()> {
    until(&format!("{texts:?} from {line}"), PATIENCE, async || {
        let ran = run(hapax, line).await.map_err(|error| error.to_string())?;
        let words = ran.text().split_whitespace().collect::<Vec<_>>().join(" ");
        let is_shown = ran.status == status && texts.iter().all(|text| words.contains(text));
        is_shown.then_some(()).ok_or_else(|| format!("status {}:\n{}{}", ran.status, ran.text(), ran.stderr))
    })
    .await
}

async fn top_names_the_smallest_tenant(client: &Client, hapax: &Hapax) -> Result<()> {
    let buy =
        async |tenant| granted(client, &address(&format!("shop/{tenant}"), "payments.charge", "k")?).await;
    stream::iter(1..TENANTS).map(buy).buffer_unordered(500).try_collect::<Vec<_>>().await?;
    let retried = address(SMALLEST, "payments.charge", "order-1")?;
    claim_and_complete(client, &retried, "paid").await?;
    let retries = stream::iter(0..RETRIES).map(|_| client.claim(claim(&retried)));
    retries.buffer_unordered(50).try_collect::<Vec<_>>().await?;

    shows(hapax, "top --by stopped --limit 2", 0, &["shop/smallest payments.charge"]).await?;
    shows(hapax, "top --keys", 0, &["shop/smallest payments.charge", "0 order-1", "hapax explain"]).await?;
    let top = run(hapax, "top --json --limit 1").await?.json()?;
    let key = &top["keys"][0];
    ensure!(key["tenant"] == SMALLEST && key["key"]["text"] == "order-1", "{top}");
    ensure!(top["pairs"].as_array().is_some_and(|pairs| pairs.len() == 1), "{top}");
    ensure!(run(hapax, "top --keys --by p99").await?.status == 2);
    Ok(())
}

/// A running `hapax watch`, and the file with all its output.
struct Watch {
    process: NodeProcess,
    output: PathBuf,
}

impl Watch {
    /// Returns once it has subscribed.
    async fn start(cluster: &TestCluster, name: &str, line: &str) -> Result<Self> {
        let (line, output) = (format!("{line} --cluster {}", cluster.seeds()), cluster.path(name));
        let command = cluster.command().command(&line.split(' ').collect::<Vec<_>>());
        let mut watch = Self { process: NodeProcess::start(command, &output)?, output };
        watch.shows("watching").await?;
        Ok(watch)
    }

    /// Waits for a text in a complete line, and returns the output so far.
    async fn shows(&mut self, text: &str) -> Result<String> {
        let look = async || {
            let output = std::fs::read_to_string(&self.output)?;
            ensure!(output.contains(text) && output.ends_with('\n'), "not yet");
            Ok(output)
        };
        self.process.until(text, PATIENCE, look).await
    }
}

async fn watch_shows_what_matches(cluster: &TestCluster, client: &Client) -> Result<()> {
    let mut all = Watch::start(cluster, "all", "watch --all").await?;
    let line = "watch payments.charge order-991 --tenant acme --reply replayed --json";
    let mut one = Watch::start(cluster, "one", line).await?;
    let others = [
        address("other", "payments.charge", "order-991")?,
        address("acme", "payments.refund", "order-991")?,
        charge("\x1b[2J")?,
    ];
    for address in others.iter().chain([&charge("order-991")?]) {
        claim_and_complete(client, address, "paid").await?;
        client.claim(claim(address)).await?;
    }
    all.shows("replayed   other payments.charge  order-991").await?;
    all.shows("replayed   acme payments.refund  order-991").await?;
    ensure!(!all.shows("replayed   acme payments.charge  --key-hex 1b5b324a").await?.contains('\x1b'));

    let output = one.shows("\"verb\"").await?;
    for answer in output.lines().filter(|line| line.starts_with('{')) {
        let answer: Value = serde_json::from_str(answer)?;
        let shown = [
            &answer["pair"]["tenant"],
            &answer["pair"]["operation"],
            &answer["key"]["text"],
            &answer["reply"],
        ];
        ensure!(shown == ["acme", "payments.charge", "order-991", "replayed"], "{output}");
    }
    one.process.signal(Signal::TERM)?;
    ensure!(one.process.wait(PATIENCE).await?.signal() == Some(Signal::TERM.as_raw()));
    Ok(())
}

/// It ends also if no answer comes that it would write.
async fn a_closed_pipe_ends_a_watch(hapax: &Hapax) -> Result<()> {
    let mut watch = hapax.command(&["watch", "--tenant", "idle"]).spawn()?;
    drop(watch.stdout.take());
    let ended = until("the end of the watch", PATIENCE, async || {
        watch.try_wait().map_err(|error| error.to_string())?.ok_or_else(|| "it runs".to_owned())
    });
    let status = ended.await.inspect_err(|_| drop(watch.kill()))?;
    let said =
        BufReader::new(watch.stderr.take().context("no pipe")?).lines().collect::<Result<Vec<_>, _>>()?;
    ensure!(
        status.success() && said == ["watching tenant idle and those below it; Ctrl-C ends it"],
        "{said:?}"
    );
    Ok(())
}

async fn explain_shows_the_record_and_a_refusal(hapax: &Hapax) -> Result<()> {
    ensure!(run(hapax, "claim payments.charge order-991 --tenant acme").await?.status == 13);
    let line = "explain payments.charge order-991 --tenant acme";
    let texts =
        ["success, attempt 1", "complete success (record)", "claim mismatch 127.0.0.1", "reaches back to"];
    shows(hapax, line, 0, &texts).await?;
    let explained = run(hapax, &format!("{line} --json")).await?.json()?;
    let got = run(hapax, "get payments.charge order-991 --tenant acme --json").await?.json()?;
    ensure!(
        explained["record"]["state"] == "completed" && explained["record"]["token"] == got["token"],
        "{explained}"
    );
    ensure!(
        explained["lines"].as_array().is_some_and(|lines| lines.iter().any(|it| it["reply"] == "mismatch"))
    );
    shows(hapax, "explain payments.charge order-991", 0, &["absent", "tenant default", "found no replay"])
        .await
}

async fn status_shows_a_claim_in_doubt(client: &Client, hapax: &Hapax) -> Result<()> {
    shows(hapax, "status", 0, &["healthy: 3 nodes, 3 shards", "duplicates stopped", "SYNC p99"]).await?;
    let token = granted(client, &charge("order-500")?).await?;
    let release =
        run(hapax, &format!("release payments.charge order-500 --tenant acme --token {token} --unknown"))
            .await?;
    ensure!(release.stderr.is_empty(), "{release:?}");
    let texts =
        ["degraded: 1 claim in doubt, the oldest for", "OLDEST acme payments.charge 1", "hapax list --all"];
    shows(hapax, "status", 0, &texts).await
}

/// A watch cannot choose its node, so each node is killed in turn until the watch has lost its own.
async fn a_lost_node_is_named(cluster: &TestCluster, client: &Client) -> Result<()> {
    let mut watch = Watch::start(cluster, "lost", "watch --tenant acme").await?;
    for i in 0..3 {
        cluster.kill(i)?;
        let silent = format!("node-{} is silent", i + 1);
        if watch.shows(&silent).await?.contains("answers of that time were missed") {
            granted(client, &charge("afterwards")?).await?;
            watch.shows("afterwards").await?;
            let hapax = cluster.command();
            shows(&hapax, "status", 1, &[&format!("degraded: {silent}"), "1 claim in doubt", "silent - - -"])
                .await?;
            shows(&hapax, "top", 0, &[&format!("{silent}: its calls are missing")]).await?;
            return shows(&hapax, "anomalies --past 7d", 0, &[&silent, "still learning"]).await;
        }
        cluster.launch(i)?;
        cluster.all_ready().await?;
    }
    anyhow::bail!("the watch never lost its node:\n{}", watch.process.tail())
}

async fn without_a_quorum(cluster: &TestCluster) -> Result<()> {
    let hapax = cluster.command();
    let explained = run(&hapax, "explain payments.charge order-991 --tenant acme --json").await?.json()?;
    ensure!(explained["missing"].as_array().is_some_and(|missing| missing.len() == 1), "{explained}");
    cluster.kill((0..3).find(|i| cluster.runs(*i)).context("no node runs")?)?;
    shows(&hapax, "status", 1, &["down: no leader for", "hapax shard recover --help"]).await?;
    let line = "explain payments.charge order-991 --tenant acme --timeout 2s";
    shows(&hapax, line, 0, &["the record could not be read", "reaches back to", "its lines are missing"])
        .await
}
