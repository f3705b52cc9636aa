//! What a real node and a real gateway show of keys, revisions and imports.

use crate::gateway_backends::exchange;
use anyhow::{Result, ensure};
use axum::Router;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hapax_tests::http::{metric, post};
use hapax_tests::ports::Ports;
use hapax_tests::{Gateway, Spec, TestCluster, program, until};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
pub(super) const PAIR: [&str; 2] = ["tenant=\"acme\"", "operation=\"sync\""];

/// A node that has been scraped, so that `acme:sync` counts under its label.
pub(super) async fn node() -> Result<TestCluster> {
    let spec = Spec::nodes(1).shards(1).extra("[metrics]\nnamed = [\"acme:sync\"]");
    let cluster = TestCluster::start(program!(), spec).await?;
    cluster.metrics(0).await?;
    Ok(cluster)
}

/// Makes a call of `acme:sync`, which must get this reply.
pub(super) async fn call(cluster: &TestCluster, verb: &str, mut body: Value, reply: &str) -> Result<Value> {
    (body["tenant"], body["operation"]) = (json!("acme"), json!("sync"));
    let answer =
        post(&cluster.api_addr(0), &format!("/v1/{verb}"), &body.to_string(), ANSWER_TIMEOUT).await?;
    ensure!(answer.body["reply"] == reply, "{verb} {body}: {}", answer.text);
    Ok(answer.body)
}

/// Waits until the series of a family that have the labels `among` show these counts, by a further label.
pub(super) async fn counted(
    scrape: impl AsyncFn() -> Result<String>,
    (family, among): (&str, &[&str]),
    label: &str,
    expected: &[(&str, u32)],
) -> Result<String> {
    until(family, ANSWER_TIMEOUT, async || {
        let text = scrape().await.map_err(|error| error.to_string())?;
        for (value, count) in expected {
            let found = metric(&text, family, &[among, &[&*format!("{label}=\"{value}\"")]].concat());
            if (found - f64::from(*count)).abs() > 0.5 {
                return Err(format!("{value} is {found}, not {count}"));
            }
        }
        Ok(text)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn revisions_and_imports_are_counted_and_explained_but_protect_nothing() -> Result<()> {
    let cluster = node().await?;
    let hapax = async |input: &str, arguments: &str| {
        let arguments: Vec<&str> = arguments.split(' ').collect();
        cluster.command().run_with(input.as_bytes(), &arguments).await
    };
    let import = "import - --tenant acme --operation sync --key id --revision n --request body --result answer --state success";
    let rows = "id,n,body,answer\nk,5,1,done\nother,1,1,done\n";
    for (rows, more, status) in
        [(rows, " --dry-run", 0), (rows, "", 0), (&rows.replace("other,1,1", "other,1,2"), "", 1)]
    {
        let ran = hapax(rows, &format!("{import}{more}")).await?;
        ensure!(ran.status == status, "{}{}", ran.text(), ran.stderr);
    }
    let explained = hapax("", "--tenant acme explain sync k").await?.text();
    ensure!(
        explained.contains("success, imported") && explained.contains("last 5, current 5"),
        "{explained}"
    );

    let claim =
        |revision: u64| json!({"key": "k", "request": revision, "revision": revision, "value": "5EUR"});
    let token = call(&cluster, "claim", claim(7), "granted").await?["token"].take();
    call(&cluster, "claim", claim(8), "in_flight").await?;
    call(&cluster, "complete", json!({"key": "k", "token": token, "result": "done"}), "completed").await?;
    call(&cluster, "claim", claim(6), "superseded").await?;
    let expecting = json!({"key": "k", "request": 9, "revision": 9, "expect": 8});
    call(&cluster, "claim", expecting, "revision_conflict").await?;

    let scrape = async || cluster.metrics(0).await;
    let imports = [("imported", 2), ("exists", 1), ("differs", 1)];
    counted(scrape, ("hapax_imports_total", &PAIR), "result", &imports).await?;
    let claims = [
        ("granted", 1),
        ("in_flight", 0),
        ("other_revision", 1),
        ("superseded", 1),
        ("revision_conflict", 1),
    ];
    counted(scrape, ("hapax_claims_total", &PAIR), "reply", &claims).await?;
    // Five calls above, and the get of `explain`.
    let text = counted(scrape, ("hapax_slo_calls_total", &[]), "operation", &[("sync", 6)]).await?;
    for family in [
        "hapax_duplicates_stopped_total",
        "hapax_protected_value_minor_units_total",
        "hapax_prevented_runs_total",
    ] {
        ensure!(metric(&text, family, &[]) < 0.5, "{family}");
    }

    let top = hapax("", "top --json").await?.json()?;
    let shares = ["stopped", "superseded", "revision_conflict"].map(|name| &top["pairs"][0][name]);
    ensure!(shares == [&json!(0.0), &json!(0.25), &json!(0.25)], "{top}");
    let explanation = hapax("", "--tenant acme explain sync k --json").await?.json()?;
    let details: Vec<&Value> =
        explanation["lines"].as_array().into_iter().flatten().map(|it| &it["detail"]).collect();
    let expected = json!([
        "the record is now completed",
        "revision 7: attempt 1 (follows 5)",
        "revision 8: revision 7 is running",
        "revision 6: the current one is 7",
        "revision 9, expecting 8: the current one is 7",
    ]);
    ensure!(json!(details) == expected, "{explanation}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_counts_each_request_of_a_middleware_once_by_its_key() -> Result<()> {
    let cluster = node().await?;
    for (body, required, wait_ms, reply) in [
        (r#"{"id": "a"}"#, true, 0, "granted"),
        (r#"{"id": "a"}"#, true, 0, "in_flight"),
        (r#"{"id": "a"}"#, true, 1, "in_flight"),
        ("{}", true, 0, "invalid"),
        ("{}", false, 0, "without_key"),
        ("{}", false, 0, "without_key"),
        (r#"{"id": []}"#, false, 0, "invalid"),
    ] {
        let http =
            json!({"method": "POST", "host": "shop", "target": "/", "body": BASE64_STANDARD.encode(body)});
        let route = json!({"key_from": "json:/id", "required": required});
        call(&cluster, "http/claim", json!({"http": http, "route": route, "wait_ms": wait_ms}), reply)
            .await?;
    }
    let expected = [("present", 2), ("missing", 3), ("invalid", 1)];
    counted(async || cluster.metrics(0).await, ("hapax_middleware_keys_total", &PAIR), "key", &expected)
        .await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_counts_the_keys_of_each_operation() -> Result<()> {
    let (cluster, listener, ports) = (node().await?, TcpListener::bind("127.0.0.1:0").await?, Ports::take()?);
    let config = format!(
        r#"backend = "http://{}"
           cluster = "{}"
           caller = "header:x-merchant"
           route = [
               {{ match = "POST /strict", operation = "strict" }},
               {{ match = "POST /lax", operation = "lax", key = "optional" }},
           ]"#,
        listener.local_addr()?,
        cluster.seeds()
    );
    let mut backend = JoinSet::new();
    backend.spawn(async move { axum::serve(listener, Router::new().fallback(async || "receipt")).await });
    let [listen, metrics] = [0, 1].map(|n| format!("127.0.0.1:{}", ports.base() + n));
    let gateway =
        Gateway::start(cluster.program(), &cluster.path("gateway"), listen, metrics, &config).await?;
    for (path, headers, status) in [
        ("strict", "x-merchant: m\r\nidempotency-key: k\r\n", 200),
        ("strict", "x-merchant: m\r\nidempotency-key: k\r\n", 200),
        ("strict", "x-merchant: m\r\n", 400),
        ("strict", "idempotency-key: without-caller\r\n", 400),
        ("lax", "x-merchant: m\r\n", 200),
        ("lax", "x-merchant: m\r\nidempotency-key: a,b\r\n", 400),
        ("unrouted", "", 200),
    ] {
        let head =
            format!("POST /{path} HTTP/1.1\r\nhost: shop\r\nconnection: close\r\ncontent-length: 0\r\n");
        let answer = exchange(gateway.at(), &format!("{head}{headers}\r\n")).await?;
        ensure!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{path} {headers}: {answer}");
    }
    for (operation, [present, missing, invalid]) in [("strict", [2, 1, 0]), ("lax", [0, 1, 1])] {
        let among = format!("operation=\"{operation}\"");
        let expected = [("present", present), ("missing", missing), ("invalid", invalid)];
        counted(async || gateway.metrics().await, ("hapax_gateway_keys_total", &[&among]), "key", &expected)
            .await?;
    }
    drop(gateway);
    cluster.finish()
}
