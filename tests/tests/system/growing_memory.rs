//! A key that a short policy has forgotten stays too old under a longer one.

use crate::charges::{charge, claim, complete};
use anyhow::{Result, bail, ensure};
use hapax_client::{ClaimReply, Client, LogTime};
use hapax_tests::regions::WITHIN;
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;

/// Keys are remembered for 2 s.
pub(crate) const SHORT: &str = "[policies.default]\nretention_success_ms = 1000\nmemory_ms = 1000\n";
const LONG: &str = "[policies.default]\nretention_success_ms = 1000\nmemory_ms = 3600000\n";

/// Completes a dated key; returns when it was first sent.
pub(crate) async fn run_dated(client: &Client, key: &str) -> Result<LogTime> {
    let address = charge(key)?;
    // A node that has just started may take longer than the memory.
    let (sent, token) = loop {
        let sent = LogTime(client.env().wall_ms());
        match client.claim(claim(&address).first_sent(sent)).await?.reply {
            ClaimReply::Granted(granted) => break (sent, granted.token),
            ClaimReply::TooOld | ClaimReply::InFlight(_) => {}
            other => bail!("{other:?}"),
        }
    };
    client.complete(complete(&address, token, key)).await?;
    Ok(sent)
}

pub(crate) async fn is_forgotten(cluster: &TestCluster, key: &str) -> Result<()> {
    let get = ["get", "payments.charge", key, "--tenant", "acme", "--json"];
    until("the end of the record", WITHIN, async || {
        let text = cluster.command().run(&get).await.map_err(|error| error.to_string())?.text();
        if text.contains("\"absent\"") { Ok(()) } else { Err(text) }
    })
    .await
}

pub(crate) async fn is_too_old(client: &Client, key: &str, sent: LogTime) -> Result<()> {
    let reply = client.claim(claim(&charge(key)?).first_sent(sent)).await?.reply;
    ensure!(matches!(reply, ClaimReply::TooOld), "{key}: {reply:?}");
    Ok(())
}

/// Waits until a new request is granted that is older than the short memory.
pub(crate) async fn grants_older_requests(client: &Client) -> Result<()> {
    until("a grant by the longer memory", WITHIN, async || {
        let sent = LogTime(client.env().wall_ms() - 3_000);
        let address = charge(&format!("new-{}", sent.0)).map_err(|error| error.to_string())?;
        match client.claim(claim(&address).first_sent(sent)).await.map(|replied| replied.reply) {
            Ok(ClaimReply::Granted(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_with_another_configuration() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).extra(SHORT)).await?;
    let client = cluster.client().await?;
    let sent = run_dated(&client, "old").await?;
    is_forgotten(&cluster, "old").await?;

    cluster.kill(0)?;
    fs::write(cluster.config_file(0), fs::read_to_string(cluster.config_file(0))?.replace(SHORT, LONG))?;
    for _ in 0..2 {
        cluster.launch(0)?;
        cluster.all_ready().await?;
        is_too_old(&client, "old", sent).await?;
        grants_older_requests(&client).await?;
        cluster.kill(0)?;
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn after_policy_set_also_on_a_node_that_joins_later() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).joining(1).shards(1).extra(SHORT)).await?;
    let client = cluster.client().await?;
    let sent = run_dated(&client, "old").await?;
    is_forgotten(&cluster, "old").await?;

    let file = cluster.path("policies.toml");
    fs::write(&file, LONG)?;
    cluster.command().succeeds(&["policy", "set", &file.display().to_string(), "--replaces", "0"]).await?;
    is_too_old(&client, "old", sent).await?;
    grants_older_requests(&client).await?;

    cluster.launch(1)?;
    cluster.all_ready().await?;
    cluster.command().succeeds(&["cluster", "set", "--replication", "1"]).await?;
    cluster.command().succeeds(&["node", "drain", "node-1", "--timeout", "60s"]).await?;
    is_too_old(&client, "old", sent).await?;
    cluster.finish()
}
