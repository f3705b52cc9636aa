//! The calls of a middleware, on real nodes. What they decide is the subject of `src/sdk/http-cases.json`.

use crate::http_schema;
use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hapax_tests::http::post;
use hapax_tests::{Spec, TestCluster, program};
use serde_json::{Value, json};
use std::cell::Cell;
use std::time::Duration;

/// The nodes, asked in turn.
struct Nodes(TestCluster, Cell<usize>);

impl Nodes {
    /// Every answer must fit the OpenAPI document.
    async fn call(&self, call: &str, body: &Value, reply: &str) -> Result<Value> {
        let (path, node) = (format!("/v1/http/{call}"), self.1.replace(self.1.get() + 1) % self.0.len());
        let answer = post(&self.0.api_addr(node), &path, &body.to_string(), Duration::from_secs(20)).await?;
        http_schema::check(&path, answer.status, &answer.body)?;
        ensure!(answer.body["reply"] == reply, "{answer:?}");
        Ok(answer.body)
    }

    /// Claims a key; returns the call that ends the claim with `response`.
    async fn ending(&self, key: &str, response: Value) -> Result<Value> {
        let grant = self.call("claim", &claim(key), "granted").await?;
        let Value::Object(mut call) = grant else { unreachable!() };
        call.retain(|name, _| ["key", "key_encoding", "token", "context"].contains(&name.as_str()));
        call.extend([("operation".into(), "http".into()), ("http".into(), response)]);
        Ok(call.into())
    }
}

fn claim(key: &str) -> Value {
    let headers = [["Idempotency-Key", key]];
    json!({"operation": "http", "http": {"method": "POST", "host": "shop", "target": "/", "headers": headers, "body": ""}})
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_takes_any_step_of_a_middleware_again() -> Result<()> {
    let nodes = Nodes(TestCluster::start(program!(), Spec::nodes(3).shards(2)).await?, Cell::new(0));
    let headers = [["location", "/\u{e4}"], ["link", "a\r\nb"]];
    let end = nodes.ending("\u{ff}", json!({"status": 201, "headers": headers, "body": "Nw=="})).await?;
    ensure!(nodes.call("claim", &claim("\u{ff}"), "in_flight").await?["http"]["status"] == 409);
    for reply in ["completed", "already_completed"] {
        ensure!(nodes.call("end", &end, reply).await?["outcome"] == "success");
    }
    let replay = nodes.call("claim", &claim("\u{ff}"), "replayed").await?;
    let headers = [headers[0], ["idempotent-replayed", "true"]];
    ensure!(replay["http"] == json!({"status": 201, "headers": headers, "body": "Nw=="}), "{replay}");
    ensure!(replay.get("result").is_none(), "the body is sent once: {replay}");
    values(&nodes).await?;
    doubts(&nodes).await?;
    marks(&nodes).await?;
    lax_options(&nodes).await?;
    retried_webhooks(&nodes).await?;
    refusals(&nodes).await?;
    nodes.0.finish()
}

/// A value that cannot be counted stops no payment.
async fn values(nodes: &Nodes) -> Result<()> {
    for (value, stored) in [("12.30eur", Some("12.30EUR")), ("-5EUR", None)] {
        let mut call = claim(value);
        call["value"] = value.into();
        nodes.call("claim", &call, "granted").await?;
        let get = json!({"operation": "http", "key": value}).to_string();
        let record = post(&nodes.0.api_addr(0), "/v1/get", &get, Duration::from_secs(20)).await?.body;
        ensure!(record["state"] == "claimed" && record["value"].as_str() == stored, "{record}");
    }
    Ok(())
}

async fn doubts(nodes: &Nodes) -> Result<()> {
    for (key, response) in [
        ("quick", json!({"status": 503, "body": ""})),
        ("raised", json!({"status": 503, "body": "", "elapsed_ms": 1, "raised": true})),
    ] {
        let end = nodes.ending(key, response).await?;
        ensure!(nodes.call("end", &end, "released").await?["outcome"] == "in_doubt", "{key}");
        let token = nodes.call("claim", &claim(key), "in_doubt").await?["token"].take();
        for (status, reply) in [(404, "invalid"), (402, "resolved"), (402, "resolved"), (201, "not_in_doubt")]
        {
            let http = json!({"status": status, "body": ""});
            let call =
                json!({"operation": "http", "key": key, "token": token, "reason": "recover", "http": http});
            nodes.call("resolve", &call, reply).await?;
        }
        ensure!(nodes.call("claim", &claim(key), "replayed").await?["http"]["status"] == 402);
    }
    Ok(())
}

/// A middleware of 0.3.0 may ask for releases by status, and gets none.
async fn lax_options(nodes: &Nodes) -> Result<()> {
    for (status, retry) in [(403, "replayed"), (409, "replayed"), (429, "in_doubt"), (503, "in_doubt")] {
        let key = format!("lax {status}");
        let mut end = nodes.ending(&key, json!({"status": status, "body": "", "elapsed_ms": 1})).await?;
        end["route"] = json!({"strict": false, "shed_within_ms": 60_000});
        nodes.call("end", &end, if retry == "replayed" { "completed" } else { "released" }).await?;
        nodes.call("claim", &claim(&key), retry).await?;
    }
    Ok(())
}

/// The lease of a delivery lapses into doubt, unless its route has `retry`. Its claim need not say so.
async fn retried_webhooks(nodes: &Nodes) -> Result<()> {
    for (on_failure, reply) in [("retry", "granted"), ("in_doubt", "in_doubt")] {
        let mut call = claim(on_failure);
        call["operation"] = "hook".into();
        call["route"] =
            json!({"webhook": "github", "on_failure": on_failure, "key_from": "header:Idempotency-Key"});
        call["lease_ms"] = 1000.into();
        nodes.call("claim", &call, "granted").await?;
        call["wait_ms"] = 15_000.into();
        nodes.call("claim", &call, reply).await?;
    }
    Ok(())
}

/// A claim may carry the mark, and its body gives it up.
async fn marks(nodes: &Nodes) -> Result<()> {
    let marking = |nonce: u8, not_after_ms: u64| {
        let mut call = claim("marked");
        call["nonce"] = format!("00000000-0000-4000-8000-0000000000{nonce:02x}").into();
        call["mark"] = true.into();
        call["not_after_ms"] = not_after_ms.into();
        call
    };
    let in_time = 1 << 50;
    nodes.call("claim", &marking(1, 1), "too_late").await?;
    for _copy in 0..2 {
        ensure!(nodes.call("claim", &marking(2, in_time), "granted").await?["marked"] == true);
    }

    nodes.call("release", &marking(3, in_time), "fenced").await?;
    // That time is the claim's, and does not stop its release.
    ensure!(nodes.call("release", &marking(2, 1), "released").await?["witness"]["time_ms"].is_u64());
    nodes.call("claim", &marking(2, in_time), "ended").await?;
    let takeover = nodes.call("claim", &marking(4, in_time), "granted").await?;
    ensure!(takeover["marked"] != true && takeover["takes_mark"] == true, "{takeover}");

    let mut without_key = marking(5, in_time);
    without_key["http"]["headers"] = json!([]);
    nodes.call("release", &without_key, "ignored").await?;
    for (absent, field) in [("nonce", "nonce"), ("not_after_ms", "not_after_ms"), ("mark", "not_after_ms")] {
        let mut call = marking(6, in_time);
        call[absent].take();
        ensure!(nodes.call("claim", &call, "invalid").await?["field"] == field, "{absent}");
    }
    Ok(())
}

/// Only a fault of the end client's request comes with a response for that client.
async fn refusals(nodes: &Nodes) -> Result<()> {
    let large = BASE64_STANDARD.encode(vec![0; (1 << 20) + 1]);
    for (object, member, value, reply, field, status) in [
        ("http", "body", json!(large), "too_large", "http.body", Some(413)),
        ("http", "target", json!("/a b"), "invalid", "http", Some(400)),
        ("http", "headers", json!([]), "invalid", "http", Some(400)),
        ("http", "body", json!(null), "invalid", "http.body", None),
        ("http", "body", json!("{}"), "invalid", "http.body", None),
        ("route", "onlly", json!([]), "invalid", "route.onlly", None),
        ("route", "webhook", json!("stripe"), "invalid", "operation", None),
        ("route", "secret", json!("private"), "invalid", "route.secret", None),
    ] {
        let mut call = claim("k");
        call[object][member] = value;
        let refusal = nodes.call("claim", &call, reply).await?;
        ensure!(refusal["field"] == field && refusal["http"]["status"].as_u64() == status, "{refusal}");
    }
    let mut optional = claim("k");
    optional["route"] = json!({"key_from": "json:/id", "required": false});
    optional["http"]["headers"] = json!([]);
    nodes.call("claim", &optional, "without_key").await?;
    let mut end = nodes.ending("k", json!({"status": 200})).await?;
    end["context"] = "AAAA".into();
    ensure!(nodes.call("end", &end, "invalid").await?["field"] == "context");
    Ok(())
}
