//! A listing of all tenants finds every claim in doubt, for those who may see all tenants.

use crate::charges::{claim, claim_and_complete, granted};
use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::{Address, ClaimReply, Client, address};
use hapax_core::request::{Ask, ListAsk, ReleaseAsk, RenewAsk};
use hapax_core::{Reply, Request, StateKind};
use hapax_tests::command::Hapax;
use hapax_tests::{Spec, TestCluster, program, until};
use std::time::Duration;

const SHARDS: u32 = 3;
const SEEN_TIMEOUT: Duration = Duration::from_secs(60);

async fn call(client: &Client, ask: Ask) -> Result<Reply> {
    Ok(client.call(Request { not_after: None, ask }).await?.reply)
}

/// Claims with this lease, and sets the mark; again if the lease lapsed in between.
async fn mark(client: &Client, address: Address, lease_ms: u64) -> Result<()> {
    for _ in 0..20 {
        let reply = client.claim(claim(&address).lease(Duration::from_millis(lease_ms))).await?.reply;
        let ClaimReply::Granted(granted) = reply else { continue };
        let (address, token, lease_ms) = (address.clone(), granted.token, Some(lease_ms));
        let renewal = RenewAsk { address, token, seq: 1, lease_ms, checkpoint: None, mark: true };
        if matches!(call(client, Ask::Renew(renewal)).await?, Reply::Renewed(_)) {
            return Ok(());
        }
    }
    bail!("{address:?} was never marked")
}

async fn release_unknown(client: &Client, address: Address) -> Result<()> {
    let token = granted(client, &address).await?;
    let reply = call(client, Ask::ReleaseUnknown(ReleaseAsk { address, token, reason: None })).await?;
    ensure!(reply == Reply::Released, "{reply:?}");
    Ok(())
}

/// What `hapax list` prints with these options, as sorted `tenant:key`.
async fn listed(hapax: &Hapax, options: &str) -> Result<Vec<String>> {
    let arguments: Vec<_> = ["list", "--json"].into_iter().chain(options.split(' ')).collect();
    let json = hapax.succeeds(&arguments).await?.json()?;
    let name =
        |row: &serde_json::Value| Some(format!("{}:{}", row["tenant"].as_str()?, row["key"].as_str()?));
    let rows: Option<Vec<_>> = json["rows"].as_array().context("rows")?.iter().map(name).collect();
    let mut rows = rows.with_context(|| json.to_string())?;
    rows.sort();
    Ok(rows)
}

/// The same through pages of one row.
async fn paged(client: &Client, state: Option<StateKind>) -> Result<Vec<String>> {
    let mut rows = Vec::new();
    for shard in 0..SHARDS {
        let mut ask = ListAsk { state, limit: 1, ..ListAsk::of_all_tenants(shard) };
        loop {
            let Reply::Page(page) = call(client, Ask::List(ask.clone())).await? else { bail!("no page") };
            ensure!(page.rows.len() <= 1, "{page:?}");
            let name = |at: &Address| format!("{}:{}", at.tenant(), at.key().escape_ascii());
            rows.extend(page.rows.iter().map(|row| name(&row.address)));
            ask.after = page.next;
            if ask.after.is_none() {
                break;
            }
        }
    }
    rows.sort();
    Ok(rows)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doubts_of_all_tenants_are_listed_for_those_with_a_role_for_all() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(SHARDS).secure())?;
    let certificates = cluster.certificates()?;
    certificates.grant("[clients.on-call]\noperator = ['*']\n[clients.of-acme]\noperator = ['acme']")?;
    let as_client =
        |name| anyhow::Ok(cluster.command().with_certificate(&certificates.client(cluster.program(), name)?));
    let (on_call, of_acme) = (as_client("on-call")?, as_client("of-acme")?);
    cluster.launch_all()?;
    cluster.all_ready().await?;
    let client = cluster.client().await?;

    let mut doubts = vec!["acme/eu:lapsed".to_owned(), "zeta:refund".to_owned()];
    mark(&client, address("acme/eu", "pay", "lapsed")?, 1000).await?;
    mark(&client, address("acme", "pay", "running")?, 600_000).await?;
    release_unknown(&client, address("zeta", "refund", "refund")?).await?;
    for tenant in ["acme", "b", "shop/1/2", "zeta"] {
        claim_and_complete(&client, &address(tenant, "pay", "done")?, "paid").await?;
        release_unknown(&client, address(tenant, "pay", "unknown")?).await?;
        doubts.push(format!("{tenant}:unknown"));
    }
    doubts.sort();

    until("all doubts to be a second old", SEEN_TIMEOUT, async || {
        match listed(&on_call, "--all --state in_doubt --older 1s").await {
            Ok(rows) if rows == doubts => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await?;
    ensure!(paged(&client, Some(StateKind::InDoubt)).await? == doubts);
    let all = listed(&on_call, "--all").await?;
    ensure!(all.len() == doubts.len() + 5 && paged(&client, None).await? == all, "{all:?}");
    ensure!(listed(&on_call, "refund --all --state in_doubt").await? == ["zeta:refund"]);
    ensure!(listed(&of_acme, "--tenant acme --state in_doubt").await? == ["acme/eu:lapsed", "acme:unknown"]);
    ensure!(listed(&of_acme, "--tenant acme --older 1h").await?.is_empty());

    let first = on_call.succeeds(&["list", "--all", "--limit", "2"]).await?.text();
    ensure!(first.contains("TENANT") && first.contains("there are more"), "{first}");
    let empty = on_call.succeeds(&["list", "--state", "in_doubt"]).await?.stderr;
    ensure!(empty.contains("tenant default") && empty.contains("--all"), "{empty}");
    let young = on_call.succeeds(&["list", "--all", "--older", "1h"]).await?.stderr;
    ensure!(young.contains("nothing found in any tenant that is older than 60 min"), "{young}");
    of_acme.fails(&["list", "--all"], "needs the role reader or operator for `*`").await?;

    let audit = cluster.data_dir(0).join("audit");
    until("the audit log to name the listing", SEEN_TIMEOUT, async || {
        let files = std::fs::read_dir(&audit).into_iter().flatten().flatten();
        let text: String = files.filter_map(|file| std::fs::read_to_string(file.path()).ok()).collect();
        let is_named = text.lines().any(|line| line.contains("on-call") && line.contains(r#""tenant":"*""#));
        is_named.then_some(()).ok_or(text)
    })
    .await?;
    cluster.finish()
}
