//! The HTTP API of real nodes: what its page shows, over different nodes, and what it refuses.

use crate::http_schema;
use anyhow::{Context as _, Result, ensure};
use hapax_client::request::GetAsk;
use hapax_client::{ClaimReply, ClaimRequest, GetReply, address, fingerprint};
use hapax_tests::http::{Answered, begin_post, get, metric, post};
use hapax_tests::{Spec, TestCluster, note, program, until};
use serde_json::{Value, json};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::time::Instant;

const WITHIN: Duration = Duration::from_secs(20);

/// The nodes, asked in turn.
struct Api(TestCluster);

impl Api {
    /// Calls a verb on node `i`, for a key of `payments.charge`.
    async fn call(&self, i: usize, verb: &str, key: &str, members: Value) -> Result<Answered> {
        self.send(i, verb, &body(key, members)).await
    }

    /// Sends a body as it is. Every answer must fit the OpenAPI document.
    async fn send(&self, i: usize, verb: &str, body: &str) -> Result<Answered> {
        let path = format!("/v1/{verb}");
        let answer = post(&self.0.api_addr(i), &path, body, WITHIN).await?;
        http_schema::check(&path, answer.status, &answer.body)?;
        Ok(answer)
    }

    /// The same; the status and the reply must be these.
    async fn said(
        &self,
        i: usize,
        verb: &str,
        key: &str,
        members: Value,
        said: (u16, &str),
    ) -> Result<Value> {
        let answer = self.call(i, verb, key, members).await?;
        ensure!((answer.status, answer.body["reply"].as_str()) == (said.0, Some(said.1)), "{answer:?}");
        Ok(answer.body)
    }

    /// Waits until a metric has this sum over all nodes.
    async fn until(&self, name: &str, label: &str, expected: f64) -> Result<()> {
        until(name, WITHIN, async || {
            let mut sum = 0.0;
            for i in 0..self.0.len() {
                let text = self.0.metrics(i).await.map_err(|error| error.to_string())?;
                sum += metric(&text, name, &[label]);
            }
            if sum == expected { Ok(()) } else { Err(format!("{sum} instead of {expected}")) }
        })
        .await
    }
}

fn body(key: &str, mut members: Value) -> String {
    members["operation"] = json!("payments.charge");
    members["key"] = json!(key);
    members.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn any_language_claims_once_over_http() -> Result<()> {
    let begun = Instant::now();
    let api = Api(TestCluster::start(program!(), Spec::nodes(3).shards(4)).await?);
    one_payment(&api).await?;
    waiting_and_hanging_up(&api).await?;
    doubt_and_batches(&api).await?;
    listing(&api).await?;
    exact_amounts(&api).await?;
    release_reasons(&api).await?;
    marking_claims(&api).await?;
    hostile_input(&api).await?;
    the_page_runs(&api).await?;
    note!("the HTTP API of three nodes: {:.1} s", begun.elapsed().as_secs_f64());
    api.0.finish()
}

/// Granted on one node, refused on the second, completed on the third; every other caller gets the same result.
async fn one_payment(api: &Api) -> Result<()> {
    let nonce = "6f1c4a52-9d7e-4c0b-8f3a-2b1d0e9c8a77";
    let request = json!({"request": {"amount": 1234}, "nonce": nonce, "value": "12.34EUR"});
    let granted = api.said(0, "claim", "order-1", request.clone(), (201, "granted")).await?;
    let again = api.said(1, "claim", "order-1", request.clone(), (201, "granted")).await?;
    ensure!(
        again["token"] == granted["token"] && again["recovered"] == true,
        "a lost answer is found: {again}"
    );
    let in_flight = api.call(2, "claim", "order-1", json!({"request": {"amount": 1234}})).await?;
    ensure!(in_flight.status == 409 && in_flight.head.contains("retry-after: "), "{in_flight:?}");
    ensure!(in_flight.head.contains("application/problem+json"), "{in_flight:?}");
    ensure!(in_flight.body["definite"] == true && in_flight.body["attempt"] == 1, "{in_flight:?}");
    let other = json!({"request": {"amount": 9999}});
    api.said(0, "claim", "order-1", other, (422, "mismatch")).await?;

    let token = granted["token"].as_str().context("a token is a string")?;
    let mark = json!({"token": token, "seq": 1, "mark": true, "checkpoint": {"step": 1}});
    let renewed = api.said(1, "renew", "order-1", mark, (200, "renewed")).await?;
    ensure!(renewed["marked"] == true, "{renewed}");
    // By hand: the spelling of a result is its own.
    let result = "{ \"receipt\" : 7.10,\n\"by\":\"\\u0062ank\" }";
    let at = r#""operation":"payments.charge","key":"order-1""#;
    let complete = format!("{{{at},\"token\":\"{token}\",\"result\": {result} }}");
    for said in ["completed", "already_completed"] {
        let completed = post(&api.0.api_addr(2), "/v1/complete", &complete, WITHIN).await?;
        ensure!(completed.status == 200 && completed.body["reply"] == said, "{completed:?}");
    }
    let conflict = json!({"token": token, "result": 8});
    api.said(0, "complete", "order-1", conflict, (409, "conflict")).await?;
    api.said(0, "renew", "order-1", json!({"token": token, "seq": 2}), (409, "fenced")).await?;
    for i in 0..3 {
        let replayed = api.call(i, "claim", "order-1", json!({"request": {"amount": 1234.0}})).await?;
        ensure!(
            replayed.status == 200 && replayed.text.contains(&format!("\"result\":{result},")),
            "{replayed:?}"
        );
    }
    // The Rust client makes the same fingerprint, and is given the same bytes.
    let claim = ClaimRequest::new(address("default", "payments.charge", "order-1")?).manual_mark();
    let claim = claim.fingerprint(fingerprint::json(br#"{"amount":1234}"#)?);
    match api.0.client().await?.claim(claim).await?.reply {
        ClaimReply::Replayed(it) => ensure!(it.result == result.into(), "{it:?}"),
        other => anyhow::bail!("{other:?}"),
    }
    Ok(())
}

/// A held claim is answered with the result; one whose caller hung up is not granted.
async fn waiting_and_hanging_up(api: &Api) -> Result<()> {
    let claim = |wait_ms: u64| json!({"request": 1, "wait_ms": wait_ms});
    let granted = api.said(0, "claim", "order-2", claim(0), (201, "granted")).await?;
    let waits = api.call(1, "claim", "order-2", claim(60_000));
    let complete = async {
        api.until("hapax_waiters", "", 1.0).await?;
        let complete = json!({"token": granted["token"], "result": "receipt"});
        api.said(2, "complete", "order-2", complete, (200, "completed")).await
    };
    let (replayed, completed) = tokio::join!(waits, complete);
    completed?;
    let replayed = replayed?;
    ensure!(replayed.status == 200 && replayed.body["result"] == "receipt", "{replayed:?}");

    let granted = api.said(0, "claim", "order-3", claim(0), (201, "granted")).await?;
    let mut gone = Vec::new();
    for i in 0..3 {
        gone.push(begin_post(&api.0.api_addr(i), "/v1/claim", &body("order-3", claim(60_000))).await?);
    }
    api.until("hapax_waiters", "", 3.0).await?;
    drop(gone);
    api.until("hapax_connections", "api", 0.0).await?;
    // The leader hears of callers that are gone on the way that later calls take, too.
    for i in 0..3 {
        api.said(i, "get", "order-3", json!({}), (200, "state")).await?;
    }
    api.said(1, "release", "order-3", json!({"token": granted["token"]}), (200, "released")).await?;
    let state = api.said(2, "get", "order-3", json!({}), (200, "state")).await?;
    ensure!(state["state"] == "open" && state["attempt"] == 1, "a caller that hung up was granted: {state}");
    Ok(())
}

async fn doubt_and_batches(api: &Api) -> Result<()> {
    let granted = api.said(0, "claim", "order-4", json!({"request": 1}), (201, "granted")).await?;
    let token = &granted["token"];
    api.said(1, "release", "order-4", json!({"token": token, "unknown": true}), (200, "released")).await?;
    let in_doubt = api.call(2, "claim", "order-4", json!({"request": 1})).await?;
    ensure!(in_doubt.status == 409 && in_doubt.body["token"] == *token, "{in_doubt:?}");
    ensure!(!in_doubt.head.contains("retry-after"), "it does not end by itself: {in_doubt:?}");
    let resolve = json!({"token": token, "verdict": "complete", "result": 7, "reason": "the bank has it"});
    api.said(0, "resolve", "order-4", resolve, (200, "resolved")).await?;
    let forget = json!({"token": token, "reason": "the customer asked"});
    api.said(1, "forget", "order-4", forget, (200, "forgotten")).await?;
    api.said(2, "claim", "order-4", json!({"request": 1}), (410, "spent")).await?;

    let call = |verb: &str, key: &str| json!({"verb": verb, "operation": "payments.charge", "key": key});
    let mut claim = call("claim", "order-5");
    claim["request"] = json!(1);
    let calls = [claim.clone(), claim, call("get", "order-5"), call("renew", "order-5"), json!({})];
    let answered =
        post(&api.0.api_addr(0), "/v1/batch", &json!({"calls": calls}).to_string(), WITHIN).await?;
    let replies = answered.body["answers"].as_array().context("no answers")?;
    let replies: Vec<_> = replies.iter().map(|it| (it["status"].as_u64(), it["reply"].as_str())).collect();
    let expected = [(201, "granted"), (409, "in_flight"), (200, "state"), (400, "invalid"), (400, "invalid")];
    ensure!(replies == expected.map(|(status, reply)| (Some(status), Some(reply))), "{answered:?}");
    Ok(())
}

/// Every record once, page by page, over all shards.
async fn listing(api: &Api) -> Result<()> {
    let (mut keys, mut page) = (Vec::new(), String::new());
    loop {
        let path = format!("/v1/records?operation=payments.charge&limit=2{page}");
        let (status, text) = get(&api.0.api_addr(1), &path).await?;
        ensure!(status == 200, "{text}");
        let body: Value = serde_json::from_str(&text)?;
        http_schema::check("/v1/records", status, &body)?;
        let rows = body["rows"].as_array().context("no rows")?;
        keys.extend(rows.iter().filter_map(|row| row["key"].as_str().map(str::to_owned)));
        match body["next_page"].as_str() {
            Some(next) => page = format!("&page={next}"),
            None => break,
        }
    }
    keys.sort();
    ensure!(keys == ["order-1", "order-2", "order-3", "order-4", "order-5"], "{keys:?}");
    let (status, text) = get(&api.0.api_addr(2), "/v1/status").await?;
    let body: Value = serde_json::from_str(&text)?;
    ensure!(status == 200 && body["nodes"].as_array().is_some_and(|nodes| nodes.len() == 3), "{text}");
    ensure!(body["shards"][3]["leader"].is_string(), "{text}");
    http_schema::check("/v1/status", status, &body)
}

/// Amounts that a double does not distinguish, in bodies that begin with a byte order mark.
async fn exact_amounts(api: &Api) -> Result<()> {
    for (key, amount, status) in [
        ("a", "1.000000000000000001", 201),
        ("a", "1.000000000000000002", 422),
        ("a", "1", 422),
        ("a", "1000000000000000001e-18", 409),
        ("b", "1e16", 201),
        ("b", "10000000000000000.5", 422),
        ("b", "10000000000000000", 409),
    ] {
        let body =
            format!(r#"{}{{"operation":"exact","key":"{key}","request":{{"amount":{amount}}}}}"#, '\u{feff}');
        let answer = api.send(0, "claim", &body).await?;
        ensure!(answer.status == status, "{amount}: {answer:?}");
    }
    let client = api.0.client().await?;
    for (amount, expected) in [("1.000000000000000001", "in_flight"), ("1.0", "mismatch")] {
        let request = fingerprint::json(format!(r#"{{"amount":{amount}}}"#).as_bytes())?;
        let claim = ClaimRequest::new(address("default", "exact", "a")?).manual_mark().fingerprint(request);
        let reply = client.claim(claim).await?.into_answer().reply;
        ensure!(reply.name() == expected, "{amount}: {reply:?}");
    }
    Ok(())
}

/// Operators see why a claim was released; a program that did not ask sees no outcome in its place.
async fn release_reasons(api: &Api) -> Result<()> {
    const REASON: &str = "the bank timed out";
    let granted = api.said(0, "claim", "order-6", json!({"request": 1}), (201, "granted")).await?;
    let release = json!({"token": granted["token"], "unknown": true, "reason": REASON});
    api.said(1, "release", "order-6", release, (200, "released")).await?;
    let state = api.said(2, "get", "order-6", json!({}), (200, "state")).await?;
    ensure!(state["release_reason"] == REASON && state.get("result").is_none(), "{state}");
    let (_, listed) = get(&api.0.api_addr(0), "/v1/records?state=in_doubt").await?;
    ensure!(listed.contains(REASON), "{listed}");
    for arguments in [&["get", "payments.charge", "order-6"][..], &["list", "payments.charge"]] {
        let printed = api.0.command().succeeds(arguments).await?;
        ensure!(printed.text().contains(REASON), "{printed:?}");
    }
    let address = address("default", "payments.charge", "order-6")?;
    let ask = GetAsk { address, fingerprint: None, wait_ms: 0, stale: false };
    let GetReply::State(view) = api.0.client().await?.get(ask).await?.reply;
    ensure!(view.release_reason() == Some(REASON) && view.outcome().is_none(), "{view:?}");
    until("the reason in a log", WITHIN, async || {
        (0..3).any(|i| api.0.log(i).contains(REASON)).then_some(()).ok_or("no node logged it".to_owned())
    })
    .await
}

async fn hostile_input(api: &Api) -> Result<()> {
    let secret = "4111111111111111";
    for (path, text, field) in [
        (
            "/v1/claim",
            format!(r#"{{"operation":"a","key":"k","request":{secret},"card":"{secret}"}}"#),
            "card",
        ),
        ("/v1/claim", format!(r#"{{"operation":"a","key":"k","key":"{secret}"}}"#), "key"),
        ("/v1/claim", format!(r#"{{"operation":"a","key":"k","nonce":"{secret}"}}"#), "nonce"),
        ("/v1/renew", format!(r#"{{"operation":"a","key":"k","token":{secret},"seq":1}}"#), "token"),
        ("/v1/claim", format!("{secret}{{"), "the body"),
        ("/v1/claim", "[".repeat(1_000_000), "the body"),
        (
            "/v1/claim",
            format!(r#"{{"operation":"a","key":"k","request":{}1"#, "[".repeat(900_000)),
            "the body",
        ),
        (
            "/v1/claim",
            format!(r#"{{"operation":"a","key":"k","request":{}{}}}"#, "[".repeat(9000), "]".repeat(9000)),
            "request",
        ),
        ("/v1/claim", r#"{"operation":"a","key":"k"}"#.to_owned(), "fingerprint"),
        ("/v1/batch", r#"{"calls":{}}"#.to_owned(), "calls"),
    ] {
        let refused = post(&api.0.api_addr(0), path, &text, WITHIN).await?;
        ensure!(refused.status == 400 && refused.body["definite"] == true, "{refused:?}");
        ensure!(refused.body["field"] == field, "{field}: {refused:?}");
        ensure!(!refused.text.contains(secret), "a payload was repeated: {refused:?}");
    }
    let large = json!({"token": "7", "result": "x".repeat(300_000)});
    let refused = api.call(0, "complete", "order-6", large).await?;
    ensure!(refused.status == 413 && refused.body["field"] == "result", "{}", refused.text);
    Ok(())
}

/// The example of docs/guides/http.md, as it stands there, run twice.
async fn the_page_runs(api: &Api) -> Result<()> {
    let page = include_str!("../../../docs/guides/http.md");
    let example = page.split("```python\n").nth(1).and_then(|rest| rest.split("```").next());
    let example = example.context("no example")?.replace("127.0.0.1:7431", &api.0.api_addr(0));
    for _ in 0..2 {
        let mut command = tokio::process::Command::new("python3");
        command
            .arg("-")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        let Ok(mut python) = command.spawn() else {
            hapax_tests::not_checked("the example of docs/guides/http.md, which needs python3");
            return Ok(());
        };
        python.stdin.take().context("no input")?.write_all(example.as_bytes()).await?;
        let ran = tokio::time::timeout(WITHIN, python.wait_with_output()).await??;
        let said = String::from_utf8_lossy(&ran.stdout);
        ensure!(ran.status.success() && said == "{'receipt': 7}\n", "{ran:?}");
    }
    Ok(())
}

/// A claim with the mark, given up through another node.
async fn marking_claims(api: &Api) -> Result<()> {
    let nonce = "3f2b8c1e-5d4a-4b6f-9c7d-0a1b2c3d4e5f";
    let claim = json!({"request": 1, "mark": true, "nonce": nonce, "not_after_ms": 1u64 << 52});
    for member in ["nonce", "not_after_ms"] {
        let mut lacking = claim.clone();
        lacking[member] = Value::Null;
        let refused = api.call(0, "claim", "marking", lacking).await?;
        ensure!(refused.status == 400 && refused.body["field"] == member, "{refused:?}");
    }
    let granted = api.said(0, "claim", "marking", claim.clone(), (201, "granted")).await?;
    ensure!(granted["marked"] == true, "{granted}");
    let both = api.call(1, "release", "marking", json!({"nonce": nonce, "token": granted["token"]})).await?;
    ensure!(both.status == 400 && both.body["field"] == "token", "{both:?}");
    api.said(1, "release", "marking", json!({"nonce": nonce}), (200, "released")).await?;
    let again = api.said(2, "release", "marking", json!({"nonce": nonce}), (409, "fenced")).await?;
    ensure!(again["witness"]["basis"] == "applied", "{again}");
    api.said(2, "claim", "marking", claim, (409, "ended")).await?;
    let next = api.said(2, "claim", "marking", json!({"request": 2}), (201, "granted")).await?;
    ensure!(next["attempt"] == 1 && next.get("marked").is_none(), "{next}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_do_not_lead_name_the_http_address_of_the_one_that_does() -> Result<()> {
    let api = Api(TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?);
    until("two nodes name the third", WITHIN, async || {
        let mut named = Vec::new();
        for i in 0..3 {
            let answer = api.call(i, "get", "k", json!({})).await.map_err(|error| error.to_string())?;
            named.push(
                answer.head.lines().find_map(|line| line.strip_prefix("hapax-leader: ")).map(str::to_owned),
            );
        }
        let is_leader =
            |leader: usize| (0..3).all(|i| named[i] == (i != leader).then(|| api.0.api_addr(leader)));
        if (0..3).any(is_leader) { Ok(()) } else { Err(format!("{named:?}")) }
    })
    .await?;
    api.0.finish()
}
