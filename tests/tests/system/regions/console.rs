//! Gaps and conflicts in `hapax console`, by the calls that its page makes. `tests/page` has the page itself.

use super::{bring_all_back, lose_the_home, open_gap, short, start};
use crate::charges::{charge, complete, granted, keep, kept};
use crate::gateway_backends::exchange;
use anyhow::{Context as _, Result, ensure};
use hapax_client::OutcomeClass;
use hapax_client::request::ReleaseAsk;
use hapax_tests::regions::{EU, US, WITHIN};
use hapax_tests::{TestCluster, until};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

struct Console {
    host: String,
    token: String,
    _process: Child,
}

impl Console {
    async fn start(cluster: &TestCluster) -> Result<Self> {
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
    async fn inbox(&self, rows: usize, omission: &str) -> Result<Value> {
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

    async fn decide(&self, verdict: &str, item: &Value, expected: &str) -> Result<()> {
        let order = json!({"ask": "verdict", "verdict": verdict, "reason": "test", "is_json": false, "items": [item]});
        let ends = self.call(order).await?;
        ensure!(ends[0]["end"] == expected, "{verdict}: {ends}");
        Ok(())
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run"]
    async fn a_gap_changes_a_doubt_and_conflicts_are_settled_in_the_home() -> Result<()> {
        let world = start(3).await?;
        let (eu, us) = (world.client(EU, WITHIN)?, world.client(US, WITHIN)?);
        world.add(short()).await?;
        let address = charge("doubt")?;
        eu.release_unknown(ReleaseAsk { token: granted(&eu, &address).await?, address, reason: None })
            .await?;
        let before = Console::start(world.cluster(EU)).await?.inbox(1, "[]").await?;
        Console::start(world.cluster(2)).await?.inbox(0, "open the console in eu").await?;
        let console = Console::start(world.cluster(US)).await?;
        console.inbox(0, "open the console in eu").await?;

        open_gap(&world).await?;
        keep(&eu, "paid").await?;
        lose_the_home(&world).await?;
        console.inbox(1, "The gap of acme is open").await?;
        console.decide("nothing_happened", &before[0], "changed").await?;

        let paid = charge("paid")?;
        let mut declined = complete(&paid, granted(&us, &paid).await?, "declined");
        declined.outcome.class = OutcomeClass::Rejected;
        us.complete(declined).await?;
        ensure!(bring_all_back(&world).await? == US);

        let rows = console.inbox(2, "[]").await?;
        console.decide("happened", &rows[0], "settled").await?;
        console.decide("keep_other", &rows[1], "settled").await?;
        console.decide("acknowledge", &rows[1], "changed").await?;
        kept(&us, "paid").await?;
        console.inbox(0, "[]").await?;
        world.finish()
    }
}
