//! `hapax node wait`: waits until one node may be stopped.
//!
//! Contract: it succeeds only after every node of the cluster has itself said, in one round, that it is ready.

use crate::init::{Answer, ask_each};
use crate::render::Screen;
use anyhow::{bail, ensure};
use hapax_client::{Client, ErrorCode};
use hapax_wire::client::NodeEntry;
use hapax_wire::client::init::{InitReply, InitRequest};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The pause between two rounds.
const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// How long a node may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns when all nodes are ready, or fails after `within`.
pub(super) async fn until_all_are_ready(
    client: &Client,
    screen: Screen,
    within: Duration,
) -> anyhow::Result<()> {
    let (client, began, mut said) = (client.within(ANSWER_TIMEOUT), Instant::now(), String::new());
    loop {
        let reasons = unready(&client).await?.join("\n  ");
        if reasons.is_empty() {
            return Ok(());
        }
        ensure!(began.elapsed() < within, "not all nodes are ready, so stop none:\n  {reasons}");
        if reasons != said {
            screen.err(&format!("waiting:\n  {reasons}\n"))?;
            said = reasons;
        }
        sleep(ROUND_INTERVAL).await;
    }
}

/// Why each node that is not ready is not.
async fn unready(client: &Client) -> anyhow::Result<Vec<String>> {
    let table = match client.refresh_table().await {
        Ok(table) => table,
        Err(error) => return Ok(vec![error.text().to_owned()]),
    };
    let addrs: Vec<String> = table.nodes.iter().map(|node| node.client_addr.clone()).collect();
    let answers = ask_each(client, &addrs, &InitRequest::Report).await;
    let mut reasons = Vec::new();
    for node in &table.nodes {
        for (_, answer) in answers.iter().filter(|(addr, _)| *addr == node.client_addr) {
            reasons.extend(reason(node, answer)?.map(|why| format!("{}: {why}", node.name)));
        }
    }
    Ok(reasons)
}

fn reason(node: &NodeEntry, answer: &Answer) -> anyhow::Result<Option<String>> {
    Ok(match answer {
        Ok((welcome, _)) if welcome.node != node.id => Some("another node answers at its address".to_owned()),
        Ok((_, InitReply::Report(report))) => report.not_ready.first().cloned(),
        Ok(_) => bail!("{} answered with another kind of message: ask its /readyz", node.name),
        Err(error) if error.code() == ErrorCode::Forbidden => return Err(error.clone().into()),
        Err(error) => Some(error.text().to_owned()),
    })
}
