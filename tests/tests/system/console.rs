//! `hapax console`, by the calls that its page makes. `tests/page` has the page itself.

use crate::gateway_backends::exchange;
use anyhow::{Context as _, Result, ensure};
use hapax_tests::proxy::{Direction, Link};
use hapax_tests::regions::WITHIN;
use hapax_tests::{Hapax, Spec, TestCluster, http, program, until};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

pub(crate) struct Console {
    host: String,
    token: String,
    _process: Child,
}

impl Console {
    pub(crate) async fn start(cluster: &TestCluster) -> Result<Self> {
        Self::of(&cluster.command()).await
    }

    async fn of(hapax: &Hapax) -> Result<Self> {
        let mut process = Command::from(hapax.command(&["console"])).kill_on_drop(true).spawn()?;
        let mut link = String::new();
        BufReader::new(process.stdout.as_mut().context("no output")?).read_line(&mut link).await?;
        let (host, token) =
            link.trim().trim_start_matches("http://").split_once("/#token=").context("no link")?;
        Ok(Self { host: host.to_owned(), token: token.to_owned(), _process: process })
    }

    pub(crate) async fn call(&self, ask: Value) -> Result<Value> {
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
            let ask =
                json!({"ask": "inbox", "tab": "", "query": {"order": "name"}, "offset": 0, "reload": reload});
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
        let ends = self.call(order(verdict, item)).await?;
        ensure!(ends[0]["end"] == expected, "{verdict}: {ends}");
        Ok(ends[0]["text"].clone())
    }
}

fn order(verdict: &str, item: &Value) -> Value {
    json!({"ask": "verdict", "verdict": verdict, "reason": "test", "is_json": false, "items": [item]})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_verdict_whose_reply_is_lost_is_not_called_undone_and_spares_the_next_attempt() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1))?;
    let answers: Arc<Direction> = Arc::default();
    let link = Link::open("127.0.0.1", cluster.client_addr(0), Arc::default(), Arc::clone(&answers)).await?;
    cluster.reroute(0, |node| cluster.peer_addr(node), |_| link.addr().to_owned())?;
    cluster.launch_all()?;
    cluster.all_ready().await?;
    let post = async |verb: &str, mut body: Value| -> Result<Value> {
        (body["operation"], body["key"]) = (json!("pay"), json!("order-1"));
        let answer =
            http::post(&cluster.api_addr(0), &format!("/v1/{verb}"), &body.to_string(), WITHIN).await?;
        Ok(answer.body)
    };
    let claim = json!({"request": {}, "lease_ms": 600_000});
    let first = post("claim", claim.clone()).await?;
    post("release", json!({"token": first["token"], "unknown": true})).await?;
    let hapax = Hapax::new(cluster.program(), link.addr());
    let console = Console::of(&hapax).await?;
    let rows = console.inbox(1, "[]").await?;

    // The reply is under way while the next attempt begins. On a machine that stalls it arrives, and is no less true.
    answers.change(|rule| rule.delay = Duration::from_millis(400));
    let lose = async {
        let next = until("the next attempt", WITHIN, async || match post("claim", claim.clone()).await {
            Ok(reply) if reply["reply"] == "granted" => Ok(reply),
            other => Err(format!("{other:?}")),
        })
        .await?;
        ensure!(link.reset() > 0);
        answers.change(|rule| rule.delay = Duration::ZERO);
        Ok(next)
    };
    let (ends, next) = tokio::try_join!(console.call(order("nothing_happened", &rows[0])), lose)?;
    ensure!(ends[0]["end"] == "unknown" || ends[0]["end"] == "settled", "{ends}");
    let renewed = post("renew", json!({"token": next["token"], "seq": 1})).await?;
    ensure!(renewed["reply"] == "renewed", "{renewed}");
    cluster.finish()
}
