//! `hapax console`, by the calls that its page makes. `tests/page` has the page itself.

use crate::charges::{charge, claim, granted};
use crate::gateway_backends::exchange;
use anyhow::{Context as _, Result, ensure};
use hapax_client::ClaimReply;
use hapax_client::request::ReleaseAsk;
use hapax_tests::regions::WITHIN;
use hapax_tests::{Spec, TestCluster, program, until};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

pub(crate) struct Console {
    host: String,
    token: String,
    _process: Child,
}

impl Console {
    pub(crate) async fn start(cluster: &TestCluster) -> Result<Self> {
        let mut process =
            Command::from(cluster.command().command(&["console"])).kill_on_drop(true).spawn()?;
        let mut link = String::new();
        BufReader::new(process.stdout.as_mut().context("no output")?).read_line(&mut link).await?;
        let (host, token) =
            link.trim().trim_start_matches("http://").split_once("/#token=").context("no link")?;
        Ok(Self { host: host.to_owned(), token: token.to_owned(), _process: process })
    }

    async fn call(&self, ask: Value) -> Result<Value> {
        let Self { host, token, .. } = self;
        let request = format!(
            "POST /api HTTP/1.1\r\nhost: {host}\r\norigin: http://{host}\r\nauthorization: Bearer {token}\r\n\
             connection: close\r\ncontent-length: {}\r\n\r\n{ask}",
            ask.to_string().len()
        );
        let answer = exchange(host, &request).await?;
        let body: Value = serde_json::from_str(answer.split_once("\r\n\r\n").context("no body")?.1)?;
        body.get("answer").cloned().with_context(|| body.to_string())
    }

    /// Reads the inbox until it has so many rows, and its omissions have this text. Returns the rows, by key.
    pub(crate) async fn inbox(&self, rows: usize, omission: &str) -> Result<Value> {
        let mut reload = true;
        until("the inbox", WITHIN, async || {
            let ask = json!({"ask": "inbox", "query": {"order": "name"}, "offset": 0, "reload": reload});
            let inbox = self.call(ask).await.map_err(|error| error.to_string())?;
            reload = inbox["is_reading"] == false;
            let is_expected =
                reload && inbox["found"] == rows && inbox["omissions"].to_string().contains(omission);
            if is_expected { Ok(inbox["rows"].clone()) } else { Err(inbox.to_string()) }
        })
        .await
    }

    /// Gives a verdict, which must end as expected. Returns the text that the page shows for it.
    pub(crate) async fn decide(&self, verdict: &str, item: &Value, expected: &str) -> Result<Value> {
        let order = json!({"ask": "verdict", "verdict": verdict, "reason": "test", "is_json": false, "items": [item]});
        let ends = self.call(order).await?;
        ensure!(ends[0]["end"] == expected, "{verdict}: {ends}");
        Ok(ends[0]["text"].clone())
    }
}

/// With the token as its only condition, a verdict could free a doubt that has gained a run since the console read it.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_settled_until_the_cluster_can_check_that_the_doubt_is_unchanged() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1))?;
    let config = std::fs::read_to_string(cluster.config_file(0))?;
    let held = config.replace("[cluster]\n", "[cluster]\nprotocol_version = 4\n");
    std::fs::write(cluster.config_file(0), held)?;
    cluster.launch(0)?;
    cluster.ready(0).await?;

    let client = cluster.client().await?;
    let address = charge("doubt")?;
    let token = granted(&client, &address).await?;
    client.release_unknown(ReleaseAsk { address: address.clone(), token, reason: None }).await?;
    let console = Console::start(&cluster).await?;
    let rows = console.inbox(1, "[]").await?;
    for verdict in ["nothing_happened", "happened", "refused"] {
        let text = console.decide(verdict, &rows[0], "refused").await?;
        ensure!(text.to_string().contains("finish the upgrade"), "{text}");
    }
    ensure!(matches!(client.claim(claim(&address)).await?.reply, ClaimReply::InDoubt(_)));

    ensure!(cluster.stop(0).await?.success());
    std::fs::write(cluster.config_file(0), config)?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    console.decide("nothing_happened", &console.inbox(1, "[]").await?[0], "settled").await?;
    granted(&client, &address).await?;
    cluster.finish()
}
