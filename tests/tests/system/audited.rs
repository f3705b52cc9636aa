//! What must stand in the audit log, and what a change of grants does while nodes start.

use anyhow::{Context as _, Result, ensure};
use bytes::BytesMut;
use hapax_client::{Client, ClientConfig, ErrorCode};
use hapax_core::command::ForgetMode;
use hapax_core::request::{Ask, ForgetAsk, GetAsk};
use hapax_core::{Reason, Reply, Request, Token};
use hapax_tests::raw::Raw;
use hapax_tests::{Spec, TestCluster, program, until};
use hapax_wire::Message as _;
use hapax_wire::client::{Call, Calls, ToClient};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(20);
/// How long a change of the security directory takes at most to be in force.
const IN_FORCE: Duration = Duration::from_secs(12);

/// One frame with these calls.
fn frame(calls: Vec<(u64, Ask)>) -> Result<Vec<u8>> {
    let call =
        |(id, ask)| Call { id, deadline_ms: 10_000, trace: None, request: Request { not_after: None, ask } };
    let mut out = BytesMut::new();
    Calls { calls: calls.into_iter().map(call).collect(), malformed: Vec::new() }.put(&mut out)?;
    Ok(out.to_vec())
}

/// Claims a key, and asks for it to be forgotten, so that it may run again.
async fn forget(cluster: &TestCluster, key: &str) -> Result<Ask> {
    let token = cluster.command().run(&["claim", "pay", key, "--json"]).await?.field("token")?;
    let token = Token::from(token.parse::<u64>()?);
    let address = hapax_client::address("default", "pay", key)?;
    let reason = Reason::new("a test")?;
    Ok(Ask::Forget(ForgetAsk { address, token, mode: ForgetMode::Reset, force: true, reason }))
}

/// Lines of the first node's audit log about a key.
pub(crate) async fn lines(cluster: &TestCluster, event: &str, key: &str) -> Result<String> {
    let dir = cluster.data_dir(0).join("audit");
    let dir = dir.to_str().context("a path is no text")?;
    let ran = cluster.command().run(&["audit", "show", dir, "--event", event, "--key", key]).await?;
    ensure!(ran.status == 0, "{ran:?}");
    Ok(ran.text())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_privileged_call_has_its_lines_whatever_its_frame_holds_and_whoever_hangs_up() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).secure()).await?;
    let (one, two) = (forget(&cluster, "o1").await?, forget(&cluster, "o2").await?);
    let address = hapax_client::address("default", "pay", "nothing")?;
    let get = Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false });

    // Three calls under one id: the last must not take the place of the others.
    let (mut raw, _) = Raw::greeted_over(cluster.tls(), &cluster.client_addr(0)).await?;
    raw.send(&frame(vec![(7, one), (7, two.clone()), (7, get)])?).await?;
    let (mut ran, mut refused) = (0, 0);
    for _ in 0..3 {
        match raw.next().await? {
            Some(ToClient::Answer(answer)) => match answer.answer.reply {
                Reply::Error(refusal) if refusal.code == ErrorCode::Invalid => refused += 1,
                _ => ran += 1,
            },
            other => anyhow::bail!("{other:?}"),
        }
    }
    ensure!((ran, refused) == (1, 2), "{ran} ran, {refused} were refused");
    let asked = (lines(&cluster, "asked", "o1").await?, lines(&cluster, "asked", "o2").await?);
    ensure!(asked.0.contains("reset") && asked.1.is_empty(), "{asked:?}");

    // Whoever asks and hangs up leaves what became of it.
    raw.send(&frame(vec![(8, two)])?).await?;
    drop(raw);
    until("the answer to be in the log", WITHIN, async || match lines(&cluster, "answered", "o2").await {
        Ok(text) if text.contains("forgotten") => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await?;
    cluster.finish()
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn who_is_locked_out_while_nodes_start_stays_out() -> Result<()> {
        let cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(3).secure())?;
        let leaver = cluster.certificates()?.client(cluster.program(), "leaver")?;
        cluster.certificates()?.grant("[clients.leaver]\ncaller = [\"*\"]")?;
        for i in [0, 1] {
            cluster.launch(i)?;
        }
        for i in [0, 1] {
            until("a node to wait for the third", WITHIN, async || {
                match hapax_tests::http::get_over(cluster.tls(), &cluster.http_addr(i), "/readyz").await {
                    Ok((503, text)) if text.contains("asked node-3") => Ok(()),
                    other => Err(format!("{other:?}")),
                }
            })
            .await?;
        }
        cluster.certificates()?.grant("")?;
        cluster.launch(2)?;
        cluster.all_ready().await?;
        for i in 0..cluster.len() {
            let config = ClientConfig {
                security: Some(leaver.clone()),
                ..ClientConfig::from_list(&cluster.client_addr(i))
            };
            until("a client to be locked out", IN_FORCE, async || {
                match Client::connect(config.clone()).await {
                    Err(error) if error.code() == ErrorCode::Unauthenticated => Ok(()),
                    other => Err(format!("{:?}", other.map(drop))),
                }
            })
            .await?;
        }
        cluster.finish()
    }
}
