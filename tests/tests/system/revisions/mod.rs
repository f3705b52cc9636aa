//! Revisions on real nodes: through the command line and HTTP, and under kills.

mod events;

use anyhow::{Context as _, Result, ensure};
use hapax_core::portable::{PortableRequest, PortableSpent, PortableState};
use hapax_core::request::ImportAsk;
use hapax_core::{Ask, LogTime, OutcomeClass, Portable};
use hapax_tests::raw::Raw;
use hapax_tests::{Spec, TestCluster, http, program, until};
use serde_json::{Value, json};
use std::fs;
use std::time::Duration;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn commands_run_only_forwards_also_after_a_restart() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let (hapax, effects) = (cluster.command(), cluster.path("effects"));
    let run = async |options: &str, script: &str| {
        let script = format!("{script} >> {}", effects.display());
        let mut arguments = vec!["run", "migrate", "shop"];
        arguments.extend(options.split_whitespace().chain(["--", "sh", "-c", &script]));
        anyhow::Ok(hapax.run(&arguments).await?.status)
    };
    ensure!(run("--revision 7", "echo 7").await? == 0);
    cluster.kill(0)?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    for (options, script, status) in [
        ("--revision 7", "echo 7", 0),
        ("--revision 6", "echo 6", 19),
        ("--revision 9 --expect 8", "echo 9", 20),
        ("", "echo plain", 13),
        ("--expect 7", "echo alone", 2),
        ("--revision 8 --expect 8", "echo same", 2),
        ("--revision 9223372036854775808", "echo huge", 2),
        ("--revision 8 --expect 7", "(echo 8; exit 3)", 3),
        ("--revision 9", "echo 9", 12),
    ] {
        let ended = run(options, script).await?;
        ensure!(ended == status, "{options}: exit status {ended}");
    }
    ensure!(fs::read_to_string(&effects)? == "7\n8\n");
    let state = hapax.succeeds(&["get", "migrate", "shop", "--json"]).await?.json()?;
    ensure!(state["state"] == "in_doubt", "{state}");
    ensure!(state["revisions"] == json!({"last": "8", "current": "7", "floor": "7"}), "{state}");
    let late = hapax.run(&["claim", "migrate", "shop", "--revision", "5"]).await?;
    ensure!(late.status == 19 && late.text().starts_with("superseded"), "{late:?}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn http_carries_revisions_exactly_and_says_not_to_retry() -> Result<()> {
    const HIGH: &str = "9223372036854775805";
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let post = async |verb: &str, mut members: Value| {
        (members["operation"], members["key"]) = ("sync".into(), "sub-1".into());
        if verb == "claim" {
            members["request"] = 1.into();
        }
        let answer =
            http::post(&cluster.api_addr(0), &format!("/v1/{verb}"), &members.to_string(), ANSWER_TIMEOUT)
                .await?;
        anyhow::Ok((answer.status, answer.head.contains("retry-after"), answer.body))
    };
    let (status, _, granted) = post("claim", json!({"revision": HIGH})).await?;
    ensure!(status == 201 && granted.get("previous").is_none(), "{granted}");
    let (status, retries, running) = post("claim", json!({"revision": 3})).await?;
    ensure!((status, retries) == (409, true) && running["revision"] == HIGH, "{running}");
    post("complete", json!({"token": granted["token"]})).await?;
    for (members, status, name, value) in [
        (json!({"revision": 0}), 409, "current", json!(HIGH)),
        (json!({"revision": "9223372036854775807", "expect": 0}), 412, "current", json!(HIGH)),
        (json!({}), 422, "revision", json!(true)),
        (json!({"revision": 9_007_199_254_740_993_u64}), 400, "field", json!("revision")),
        (json!({"expect": 1}), 400, "field", json!("expect")),
        (json!({"revision": "9223372036854775807", "expect": HIGH}), 201, "previous", json!(HIGH)),
    ] {
        let answer = post("claim", members).await?;
        ensure!((answer.0, answer.1, &answer.2[name]) == (status, false, &value), "{answer:?}");
    }
    let (.., plain) = post("claim", json!({})).await?;
    ensure!(plain["advice"].as_str().is_some_and(|it| it.contains("has a revision")), "{plain}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frame_of_imports_has_one_pair_of_audit_lines_with_counts() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).secure()).await?;
    let now = cluster.client().await?.env().wall_ms();
    let import = |(key, class, at)| {
        let state =
            PortableState::Spent(PortableSpent { class: Some(class), at: LogTime(at), forgotten_at: None });
        let record =
            Portable { state, request: PortableRequest::Unknown, revisions: None, label: None, value: None };
        let address = hapax_client::address("acme", "pay", key)?;
        Ok(Ask::Import(ImportAsk { address, record, remember_ms: None, dry_run: false }))
    };
    let (paid, declined) = (OutcomeClass::Success, OutcomeClass::Rejected);
    let rows = [("a", paid, now), ("b", paid, now), ("a", paid, now), ("b", declined, now), ("c", paid, 1)];
    let (mut raw, _) = Raw::greeted_over(cluster.tls(), &cluster.client_addr(0)).await?;
    raw.ask_all(&rows.into_iter().map(import).collect::<Result<Vec<_>>>()?, 10_000).await?;
    let dir = cluster.data_dir(0).join("audit");
    let show = ["audit", "show", dir.to_str().context("a path is no text")?, "--json"];
    let lines = until("the answer's line", ANSWER_TIMEOUT, async || {
        let text = cluster.command().succeeds(&show).await.map_err(|error| error.to_string())?.text();
        let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let lines: Vec<Value> = lines.filter(|line| line["verb"] == "import").collect();
        if lines.len() < 2 { Err(text) } else { Ok(lines) }
    })
    .await?;
    ensure!(
        lines.len() == 2 && lines.iter().all(|line| line["count"] == 5 && line["tenant"] == "acme"),
        "{lines:?}"
    );
    ensure!(
        lines[1]["replies"] == json!({"imported": 2, "exists": 1, "differs": 1, "too_old": 1}),
        "{lines:?}"
    );
    cluster.finish()
}
