//! What a secure cluster does while its nodes disagree about a client, and with calls that a peer passes on.

use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::map::{Change, SettingsUpdate};
use hapax_client::{Client, ErrorCode};
use hapax_core::request::{Ask, ClaimAsk, GetAsk};
use hapax_core::{Access, Fields, Fingerprint, META_SHARD, Principal, Reply, Request};
use hapax_raft::base::security::{NoDenials, Security};
use hapax_raft::transport::connection::{Introduction, dial, next_frame, write_out};
use hapax_tests::certificates::{ALL, tls};
use hapax_tests::http::metric;
use hapax_tests::raw::Raw;
use hapax_tests::{Spec, TestCluster, program, until};
use hapax_wire::client::{Call, ToClient};
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{Channel, Forward, Forwarded, PeerBody, PeerFrame};
use hapax_wire::status::ShardRole;
use std::sync::Arc;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(30);

/// Waits until a node's metric has this value.
async fn metric_is(cluster: &TestCluster, node: usize, name: &str, expected: u8) -> Result<()> {
    until(&format!("{name} to be {expected}"), WITHIN, async || {
        let text = cluster.metrics(node).await.map_err(|error| error.to_string())?;
        let value = metric(&text, name, &[]);
        if value == f64::from(expected) { Ok(()) } else { Err(format!("it is {value}")) }
    })
    .await
}

/// The node that leads a shard.
async fn leader(client: &Client, shard: u32) -> Result<usize> {
    until("a leader", WITHIN, async || {
        let reports = client.status().await;
        let leads = |report: &&hapax_client::NodeReport| {
            let mut shards = report.status.iter().flat_map(|status| &status.shards);
            shards.any(|it| it.shard == shard && it.role == ShardRole::Leader)
        };
        let name = &reports.iter().find(leads).ok_or("there is none")?.name;
        (0..3).find(|i| *name == format!("node-{}", i + 1)).ok_or_else(|| name.clone())
    })
    .await
}

/// A peer's word for a client counts only if the client is listed, and the peer is in the map.
async fn forwarded_principals(cluster: &TestCluster) -> Result<()> {
    let table = cluster.client().await?.table();
    let member = table.nodes.iter().find(|node| node.name == "node-1").context("no node-1")?.id;
    for (node, principal, expected) in [
        (member, "", ErrorCode::Unauthenticated),
        (member, "nobody", ErrorCode::Unauthenticated),
        (99 << 20, ALL, ErrorCode::Unavailable),
    ] {
        let side = Arc::new(tls(&cluster.certificates()?.of("node-1"))?);
        let me = Introduction {
            cluster: hapax_wire::ClusterId(u128::from_str_radix(cluster.id(), 16)?.to_be_bytes()),
            node: NodeId::from_u64(node),
            name: "node-1".to_owned(),
            versions: hapax_wire::version::Versions::SPOKEN,
            security: Security::new(side, Access::open(), Arc::new(NoDenials)),
        };
        let (mut stream, mut decoder, _) = dial(&cluster.peer_addr(2), &me, Channel::Control, WITHIN).await?;
        let address = hapax_client::address("default", "pay", "k")?;
        let ask = Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: true });
        let call =
            Call { id: 1, deadline_ms: 10_000, trace: None, request: Request { not_after: None, ask } };
        let calls =
            vec![Forwarded { call, principal: Principal::new(principal)?, from: None, trace_state: None }];
        let mut out = bytes::BytesMut::new();
        PeerFrame { rpc: 1, body: Forward { hops: 0, calls, malformed: Vec::new() }.into() }.put(&mut out)?;
        write_out(&mut stream, &out).await?;
        let frame = tokio::time::timeout(WITHIN, next_frame(&mut stream, &mut decoder))
            .await??
            .context("no reply")?;
        let PeerBody::ForwardReplies(replies) = PeerFrame::take(&frame)?.body else { bail!("another reply") };
        let reply = &replies.answers[0].answer.reply;
        let is_refused = matches!(reply, Reply::Error(it) if it.code == expected && it.definite);
        ensure!(is_refused, "{principal:?} through {node}: {reply:?}");
    }
    Ok(())
}

/// A client is taken out of the table on two nodes, and the third is forgotten. Neither its waiting claim nor a change of
/// the map gets through that one.
async fn forgotten_node(cluster: &TestCluster) -> Result<()> {
    let (made, all) = (cluster.certificates()?, cluster.client().await?);
    let leaders = [leader(&all, 0).await?, leader(&all, META_SHARD).await?];
    let forgotten = (0..3).find(|i| !leaders.contains(i)).context("three leaders of two shards")?;
    let (mut holder, _) = Raw::greeted_over(cluster.tls(), &cluster.client_addr(leaders[0])).await?;
    let Reply::Granted(held) = holder.ask_all(&[claim(&all)?], 10_000).await?.remove(0).reply else {
        bail!("the key was not granted")
    };
    let (own, address) = (made.of("leaver"), cluster.client_addr(forgotten));
    let (mut raw, _) = Raw::greeted_over(Some(&tls(&own)?), &address).await?;
    raw.send(&hapax_tests::raw::call(1, 70_000, claim(&all)?)?).await?;
    tokio::select! {
        waits = metric_is(cluster, leaders[0], "hapax_waiters", 1) => waits?,
        answer = next_answer(&mut raw) => bail!("the claim does not wait: {answer:?}"),
    }

    for i in (0..3).filter(|i| *i != forgotten) {
        let file = made.of(&format!("node-{}", i + 1)).join("access.toml");
        std::fs::write(&file, std::fs::read_to_string(&file)?.replace("clients.leaver", "clients.other"))?;
    }
    until("the others to read their tables", WITHIN, async || {
        let has_read = |i: &usize| cluster.log(*i).contains("loaded new certificates or grants");
        if (0..3).filter(has_read).count() == 2 { Ok(()) } else { Err("not yet".to_owned()) }
    })
    .await?;
    cluster.command().succeeds(&["release", "pay", "k", "--token", &held.token.to_string()]).await?;
    let answer = next_answer(&mut raw).await?;
    ensure!(matches!(answer, Reply::Error(_)), "{answer:?}");

    let (mut raw, _) = Raw::greeted_over(Some(&tls(&own)?), &address).await?;
    let pause = Change::Set(SettingsUpdate { paused: Some(true), ..SettingsUpdate::default() });
    let mut out = bytes::BytesMut::new();
    hapax_wire::Message::put(&hapax_wire::client::MapAsk { id: 1, changes: vec![pause] }, &mut out)?;
    raw.send(&out).await?;
    let answer = next_answer(&mut raw).await?;
    ensure!(matches!(&answer, Reply::Error(it) if it.code == ErrorCode::Unauthenticated), "{answer:?}");
    ensure!(!all.map(Vec::new()).await?.settings.paused, "the map was changed");
    Ok(())
}

/// A claim with a new nonce, which waits for a holder.
fn claim(client: &Client) -> Result<Ask> {
    let claim = ClaimAsk {
        address: hapax_client::address("default", "pay", "k")?,
        fingerprint: Some(Fingerprint::EMPTY),
        fields: Fields::default(),
        nonce: client.env().nonce()?,
        lease_ms: Some(120_000),
        wait_ms: 60_000,
        first_sent: None,
        label: None,
        trace: None,
        value: None,
        revision: None,
        mark: false,
        resumable: true,
        dated: None,
        is_lasting: false,
        flow: None,
        holder: None,
    };
    Ok(Ask::Claim(claim))
}

async fn next_answer(raw: &mut Raw) -> Result<Reply> {
    loop {
        match raw.next().await?.context("the connection ended")? {
            ToClient::Answer(answer) => return Ok(answer.answer.reply),
            ToClient::Table(_) => {}
            other => bail!("{other:?}"),
        }
    }
}

/// A key without its certificate on one node, half of a table on another: both raise an alarm, and serve as before.
async fn broken_files(cluster: &TestCluster) -> Result<()> {
    let made = cluster.certificates()?;
    let (key, table) = (made.of("node-1").join("own.key"), made.of("node-2").join("access.toml"));
    let whole = [std::fs::read(&key)?, std::fs::read(&table)?];
    std::fs::copy(made.of("node-3").join("own.key"), &key)?;
    std::fs::write(&table, "[clients.all]\ncaller = [\"")?;
    for node in [0, 1] {
        metric_is(cluster, node, "hapax_security_reload_failed", 1).await?;
        Raw::greeted_over(cluster.tls(), &cluster.client_addr(node)).await?;
    }
    std::fs::write(&key, &whole[0])?;
    std::fs::write(&table, &whole[1])?;
    for node in [0, 1] {
        metric_is(cluster, node, "hapax_security_reload_failed", 0).await?;
    }
    Ok(())
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_stricter_node_decides() -> Result<()> {
        let cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(1).secure())?;
        let made = cluster.certificates()?;
        made.client(cluster.program(), "leaver")?;
        made.grant("[clients.leaver]\ncaller = [\"*\"]\nadmin = [\"*\"]")?;
        cluster.launch_all()?;
        cluster.all_ready().await?;
        forwarded_principals(&cluster).await?;
        forgotten_node(&cluster).await?;
        broken_files(&cluster).await?;
        ensure!(cluster.stop(0).await?.success(), "it did not stop well");
        ensure!(cluster.log(0).contains("the head of the audit log"), "the last lines have no witness");
        cluster.end();
        Ok(())
    }
}
