//! Why a key was refused can be read after the nodes have restarted.

use crate::charges::{charge, complete};
use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::{ClaimReply, ClaimRequest, Client, ClientConfig, FieldDigest, Fields, fingerprint};
use hapax_server::telemetry::report::Explanation;
use hapax_tests::http::{metric, post};
use hapax_tests::{Spec, TestCluster, program, until};
use serde_json::json;
use std::time::Duration;

const KEY: &str = "order-991-of-ms-private";
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// A claim whose fields are an amount and a currency that never changes.
async fn claim(client: &Client, amount: u8) -> Result<ClaimReply> {
    let field = |name: &str, byte| FieldDigest { name: name.to_owned(), digest: [byte; 32] };
    let fields = Fields::new(vec![field("amount", amount), field("currency", 0)])?;
    let print = fingerprint::Print { fingerprint: fingerprint::bytes(&[amount]), fields };
    Ok(client.claim(ClaimRequest::new(charge(KEY)?).manual_mark().fingerprint(print)).await?.reply)
}

/// The explanation, once so many nodes have their part in it.
async fn explained(cluster: &TestCluster, nodes: usize) -> Result<Explanation> {
    let ask = async || -> Result<Explanation> {
        let arguments = ["--tenant", "acme", "explain", "payments.charge", KEY, "--json"];
        let json = cluster.command().run(&arguments).await?.json()?;
        ensure!(json["record"]["state"] == "completed", "{json}");
        let explanation: Explanation = serde_json::from_value(json)?;
        ensure!(explanation.reach.len() == nodes, "{explanation:?}");
        Ok(explanation)
    };
    until("an explanation", ANSWER_TIMEOUT, async || ask().await.map_err(|error| format!("{error:#}"))).await
}

/// The number of mismatches with this detail.
fn mismatches(explanation: &Explanation, detail: &str) -> u64 {
    let lines = explanation.lines.iter().filter(|line| line.reply == "mismatch" && line.detail == detail);
    lines.map(|line| line.count).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_by_the_port_is_explained_and_burns_no_budget() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).secure())?;
    cluster.certificates()?.client(cluster.program(), "slow")?;
    cluster.certificates()?.grant("[clients.slow]\ncaller = ['*']\nrate = 1\n")?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    let security = Some(cluster.certificates()?.of("slow"));
    let config = ClientConfig { security, ..ClientConfig::from_list(&cluster.seeds()) };
    let client = Client::connect(config).await?.within(Duration::from_secs(1));
    let answers = futures_util::future::join_all((0..20).map(|_| claim(&client, 1))).await;
    ensure!(answers.iter().any(Result::is_err), "{answers:?}");

    let arguments = ["--tenant", "acme", "explain", "payments.charge", KEY, "--json"];
    let explanation: Explanation = serde_json::from_value(cluster.command().run(&arguments).await?.json()?)?;
    ensure!(
        explanation.lines.iter().any(|line| line.reply == "error" && line.client == "slow"),
        "{explanation:?}"
    );
    let metrics = cluster.metrics(0).await?;
    ensure!(metric(&metrics, "hapax_claims_total", &["reply=\"error\""]) >= 1.0);
    ensure!(metric(&metrics, "hapax_slo_bad_calls_total", &["level=\"definite\""]) < 1.0);
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mismatch_is_explained_after_a_restart_of_all_nodes() -> Result<()> {
    let spec = Spec { spread_leaders: false, ..Spec::nodes(3).shards(1) };
    let cluster = TestCluster::start(program!(), spec).await?;
    let client = cluster.client().await?;
    let ClaimReply::Granted(granted) = claim(&client, 1).await? else { bail!("not granted") };
    client.complete(complete(&charge(KEY)?, granted.token, "a private result")).await?;
    for _ in 0..5 {
        ensure!(matches!(claim(&client, 2).await?, ClaimReply::Mismatch(_)));
    }
    // At least two of these are forwarded to the leader.
    let body =
        json!({"tenant": "acme", "operation": "payments.charge", "key": KEY, "request": {"private": 1}});
    for i in 0..3 {
        let answer = post(&cluster.api_addr(i), "/v1/claim", &body.to_string(), ANSWER_TIMEOUT).await?;
        ensure!(answer.status == 422, "{answer:?}");
    }
    drop(client);

    for i in 0..3 {
        cluster.signal(i, rustix::process::Signal::TERM)?;
    }
    for i in 0..3 {
        ensure!(cluster.stopped(i).await?.success());
    }
    cluster.launch_all()?;
    cluster.all_ready().await?;

    let whole = explained(&cluster, 3).await?;
    // A node that is slow to answer gets a call again, so there may be more.
    ensure!(mismatches(&whole, "amount differs") >= 5, "{whole:?}");
    ensure!(mismatches(&whole, "another fingerprint algorithm") >= 3, "{whole:?}");
    let first = whole.lines.iter().find(|line| line.reply == "mismatch").context("a line")?;
    ensure!(first.detail == "amount differs" && first.verb == "claim", "{whole:?}");
    ensure!(whole.lines.iter().all(|line| line.from.as_deref() == Some("127.0.0.1")), "{whole:?}");
    let covers = |since_ms: Option<u64>| since_ms.is_some_and(|since_ms| since_ms <= first.at_ms);
    ensure!(whole.reach.iter().all(|reach| reach.gaps.is_empty() && covers(reach.since_ms)), "{whole:?}");
    ensure!(whole.missing.is_empty(), "{whole:?}");

    let mut files = Vec::new();
    for i in 0..3 {
        for entry in std::fs::read_dir(cluster.data_dir(i).join("explain"))? {
            files.extend(std::fs::read(entry?.path())?);
        }
    }
    let files = String::from_utf8_lossy(&files);
    ensure!(files.contains("amount differs") && !files.contains("private") && !files.contains("acme"));

    let silent = (0..3).find(|i| hapax_tests::spec::name(*i) == first.node).context("the node")?;
    cluster.kill(silent)?;
    let partial = explained(&cluster, 2).await?;
    ensure!(matches!(&partial.missing[..], [missing] if missing.node == first.node), "{partial:?}");
    ensure!(partial.lines.iter().all(|line| line.node != first.node), "{partial:?}");
    cluster.finish()
}
