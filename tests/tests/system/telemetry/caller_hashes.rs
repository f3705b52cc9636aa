//! The hash of a caller's credential, which would let its readers guess the password.

use crate::charges::claim_and_complete;
use anyhow::{Result, ensure};
use hapax_client::{Address, Client, Key, Operation, Tenant};
use hapax_tests::{Spec, TestCluster, program, until};
use std::collections::BTreeSet;
use std::time::Duration;

const SHOWN_TIMEOUT: Duration = Duration::from_secs(60);

/// The one stand-in that the metrics of all nodes and the page show. None of them may have the hash at any time.
async fn stand_in(cluster: &TestCluster, client: &Client, tenant: &Tenant) -> Result<String> {
    let address = Address::new(tenant, &Operation::new("pay")?, &Key::new("order-1")?);
    let hash = tenant.as_str().trim_start_matches("acme/");
    let shown = until("one stand-in everywhere", SHOWN_TIMEOUT, async || {
        let _replayed = claim_and_complete(client, &address, "paid").await;
        let mut texts =
            vec![hapax_tests::http::get(&cluster.http_addr(0), "/state.json").await.unwrap_or_default().1];
        for i in 0..cluster.len() {
            texts.push(cluster.metrics(i).await.unwrap_or_default());
        }
        if texts.iter().any(|text| text.contains(hash)) {
            return Ok(None);
        }

        let of = |text: &String| text.split_once("acme/~").map(|(_, rest)| rest[..16].to_owned());
        let mut found: BTreeSet<Option<String>> = texts.iter().map(of).collect();
        match found.len() {
            1 if !found.contains(&None) => Ok(found.pop_first().flatten()),
            _ => Err(format!("{found:?}")),
        }
    });
    shown.await?.ok_or_else(|| anyhow::anyhow!("the hash is published"))
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_and_page_show_one_stand_in_on_all_nodes_and_after_a_restart() -> Result<()> {
    let cluster =
        TestCluster::start(program!(), Spec::nodes(3).shards(1).extra("[metrics]\nround_ms = 100\n")).await?;
    let client = cluster.client().await?;
    let tenant = Tenant::new(format!("acme/{}", "5e".repeat(32)))?;
    let before = stand_in(&cluster, &client, &tenant).await?;

    let top = cluster.command().run(&["top", "--json"]).await?.text();
    ensure!(top.contains(tenant.as_str()), "an operator needs the tenant: {top}");

    for i in 0..cluster.len() {
        ensure!(cluster.stop(i).await?.success());
    }
    cluster.launch_all()?;
    cluster.all_ready().await?;
    ensure!(stand_in(&cluster, &client, &tenant).await? == before);
    cluster.finish()
}
