//! An unfinished flow through restarts, a split, an export and a restore, and what an operator sees of it.

use crate::backup::restored;
use crate::console::Console;
use crate::gaps::IMPORTED;
use anyhow::{Context as _, Result, ensure};
use hapax_tests::regions::WITHIN;
use hapax_tests::{Spec, TestCluster, http, program, until};
use serde_json::{Value, json};

/// Sends a verb about the flow `k`, which must get this reply.
async fn call(cluster: &TestCluster, verb: &str, mut body: Value, reply: &str) -> Result<Value> {
    (body["operation"], body["key"]) = (json!("pay"), json!("k"));
    let answer = http::post(&cluster.api_addr(0), &format!("/v1/{verb}"), &body.to_string(), WITHIN).await?;
    ensure!(answer.body["reply"] == reply, "{verb} {body}: {}", answer.text);
    Ok(answer.body)
}

/// Charges, and stops at the step `mail` with this end. Returns the token.
async fn stop_at_mail(cluster: &TestCluster, end: Value, reply: &str) -> Result<Value> {
    let claim = json!({"request": 1, "flow": true, "holder": "web-1, pid 7"});
    let token = call(cluster, "claim", claim, "granted").await?["token"].take();
    let begin = json!({"name": "charge", "arguments": {"order": 5}});
    call(cluster, "step", json!({"token": token, "position": 0, "begin": begin}), "step").await?;
    let next = json!({"token": token, "position": 1, "ended": {"result": "paid"}, "begin": {"name": "mail"}});
    call(cluster, "step", next, "step").await?;
    let stop = json!({"token": token, "position": 2, "ended": end, "release": {"reason": "no mail server"}});
    call(cluster, "step", stop, reply).await?;
    Ok(token)
}

/// Takes the flow as a worker does, and returns the answer at its step `mail`, which must be this reply.
async fn resume(cluster: &TestCluster, reply: &str) -> Result<Value> {
    let seen = until("the flow to be due", WITHIN, async || {
        let page =
            http::get(&cluster.api_addr(0), "/v1/flows?due=true").await.map_err(|it| it.to_string())?.1;
        let token = serde_json::from_str::<Value>(&page).unwrap_or_default()["rows"][0]["token"].clone();
        if token.is_string() { Ok(token) } else { Err(page) }
    });
    let token = call(cluster, "claim", json!({"resumes": seen.await?}), "granted").await?["token"].take();
    let stored = call(cluster, "step", json!({"token": token, "position": 0}), "step").await?;
    ensure!(stored["arguments"] == json!({"order": 5}), "{stored}");

    let at = |position: u32, name| json!({"token": token, "position": position, "begin": {"name": name}});
    let charge = call(cluster, "step", at(0, "charge"), "step").await?;
    ensure!(charge["action"] == "replay" && charge["result"] == "paid", "{charge}");
    call(cluster, "step", at(1, "mail"), reply).await
}

async fn shows(cluster: &TestCluster, command: &[&str], parts: &[&str]) -> Result<()> {
    let text = cluster.command().run(command).await?.text();
    ensure!(parts.iter().all(|part| text.contains(part)), "{command:?}: {text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unfinished_flow_is_shown_and_stays_due_through_a_restart_and_a_split() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    stop_at_mail(&cluster, json!({"nothing_happened": "refused"}), "in_flight").await?;
    cluster.stop(0).await?;
    cluster.launch(0)?;
    cluster.ready(0).await?;

    shows(&cluster, &["list", "--all", "--unfinished"], &["mail (nothing_happened)", "no mail server"])
        .await?;
    shows(&cluster, &["get", "pay", "k"], &["unfinished flow", "web-1, pid 7", "charge: success"]).await?;
    shows(&cluster, &["explain", "pay", "k"], &["web-1, pid 7", "charge (success), mail"]).await?;
    let metrics = cluster.metrics(0).await?;
    ensure!(http::metric(&metrics, "hapax_flows", &[r#"state="unfinished""#]) > 0.0, "{metrics}");

    cluster.command().succeeds(&["cluster", "set", "--shards", "2", "--wait"]).await?;
    ensure!(resume(&cluster, "step").await?["action"] == "run");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_decides_one_step_and_the_flow_goes_on() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    stop_at_mail(&cluster, Value::Null, "in_doubt").await?;
    let console = Console::start(&cluster).await?;
    let mut item = console.inbox(1, "").await?[0].take();
    ensure!(item["step"] == "mail", "{item}");

    item["result"] = json!("sent");
    console.decide("happened", &item, "settled").await?;
    ensure!(resume(&cluster, "step").await?["result"] == "sent");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_or_imported_flow_keeps_its_steps_and_may_have_gone_further() -> Result<()> {
    let spec = || Spec::nodes(1).shards(1);
    let old = TestCluster::start(program!(), spec()).await?;
    stop_at_mail(&old, json!({"nothing_happened": "refused"}), "in_flight").await?;
    let backup = old.path("backup").display().to_string();
    old.command().succeeds(&["backup", &backup]).await?;
    let file = old.command().succeeds(&["export"]).await?.stdout;
    old.kill(0)?;

    let (from_backup, from_file) =
        (restored(&backup, spec()).await?, TestCluster::start(program!(), spec()).await?);
    from_backup.command().succeeds(&IMPORTED).await?;
    let imported = from_file.command().run_with(&file, &["import", "-"]).await?;
    ensure!(imported.status == 0, "{}", imported.stderr);

    for new in [from_backup, from_file] {
        let doubt = call(&new, "claim", json!({"request": 1, "flow": true}), "in_doubt").await?;
        let token = doubt["token"].as_str().context("no token")?;
        let verdict = ["resolve", "pay", "k", "--token", token, "--flow", "--release", "--reason", "stopped"];
        new.command().succeeds(&verdict).await?;
        // The lost run may have sent the mail.
        ensure!(resume(&new, "in_doubt").await?["unfinished"]["step"] == "mail");
        new.finish()?;
    }
    old.finish()
}
