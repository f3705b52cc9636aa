//! What a real node and a real gateway say of HTTP routes that may repeat or lose a request.

use super::adoption::{PAIR, call, counted, node};
use crate::gateway_backends::exchange;
use anyhow::{Result, ensure};
use axum::Router;
use axum::http::StatusCode;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hapax_tests::ports::Ports;
use hapax_tests::{Gateway, Spec, TestCluster, program};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

async fn claim(
    cluster: &TestCluster,
    route: &Value,
    target: &str,
    body: Value,
    reply: &str,
) -> Result<Value> {
    let http = json!({"method": "POST", "host": "shop", "target": target, "body": BASE64_STANDARD.encode(body.to_string())});
    call(cluster, "http/claim", json!({"http": http, "route": route}), reply).await
}

async fn end(cluster: &TestCluster, route: &Value, grant: &Value, http: Value, reply: &str) -> Result<Value> {
    let ask = json!({"key": grant["key"], "token": grant["token"], "context": grant["context"], "route": route, "http": http});
    call(cluster, "http/end", ask, reply).await
}

fn warns_of(answer: &Value, text: &str) -> bool {
    answer["warnings"].to_string().contains(text)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_counts_and_names_places_that_no_request_has() -> Result<()> {
    let cluster = node().await?;
    let route = json!({"key_from": "json:/id", "required": false, "only": ["/order", "/ammount"]});
    ensure!(warns_of(&claim(&cluster, &route, "/", json!({}), "without_key").await?, "json:/id"));

    let stated = json!({"status": 404, "headers": [["hapax-outcome", "release"]]});
    for _ in 0..3 {
        let grant =
            claim(&cluster, &route, "/", json!({"id": "a", "order": 1, "amount": 10}), "granted").await?;
        ensure!(warns_of(&grant, "/ammount") && !warns_of(&grant, "/order"), "{grant}");
        end(&cluster, &route, &grant, stated.clone(), "released").await?;
    }
    ensure!(claim(&cluster, &route, "/", json!({}), "without_key").await?["warnings"].is_null());

    let scrape = async || cluster.metrics(0).await;
    counted(
        scrape,
        ("hapax_middleware_unseen_places_total", &PAIR),
        "option",
        &[("only", 3), ("key_from", 1)],
    )
    .await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_warns_of_a_webhook_at_two_paths_or_under_a_short_retention() -> Result<()> {
    let spec = Spec::nodes(1).shards(1).extra("[policies.default]\nretention_max_ms = \"7d\"");
    let cluster = TestCluster::start(program!(), spec).await?;
    let route = json!({"webhook": "stripe", "on_failure": "retry"});
    let grant = claim(&cluster, &route, "/a", json!({"id": "evt_1"}), "granted").await?;
    let ended = end(&cluster, &route, &grant, json!({"status": 200}), "completed").await?;
    ensure!(warns_of(&ended, "retention_max_ms"), "{ended}");
    ensure!(warns_of(&claim(&cluster, &route, "/b", json!({"id": "evt_1"}), "mismatch").await?, "any_path"));

    let adyen = json!({"webhook": "adyen"});
    let item = json!({"pspReference": "88", "eventCode": "AUTHORISATION", "success": "true"});
    let event = json!({"notificationItems": [{"NotificationRequestItem": item}]});
    let grant = claim(&cluster, &adyen, "/c", event, "granted").await?;
    let ended = end(&cluster, &adyen, &grant, json!({"status": 200}), "completed").await?;
    ensure!(warns_of(&ended, "retention_max_ms"), "{ended}");

    // A record without a path, as 0.2.0 wrote it, matches every path.
    let moving = json!({"webhook": "stripe", "on_failure": "retry", "any_path": true});
    let grant = claim(&cluster, &moving, "/a", json!({"id": "evt_2"}), "granted").await?;
    end(&cluster, &moving, &grant, json!({"status": 200}), "completed").await?;
    ensure!(claim(&cluster, &route, "/b", json!({"id": "evt_2"}), "replayed").await?["warnings"].is_null());
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_refuses_in_the_format_of_its_backend() -> Result<()> {
    let cluster = node().await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let config = format!(
        r#"backend = "http://{}"
           cluster = "{}"
           caller = "one"
           refusal = '{{"code": "$reply"}}'"#,
        listener.local_addr()?,
        cluster.seeds()
    );
    let mut backend = JoinSet::new();
    backend.spawn(async move {
        axum::serve(listener, Router::new().fallback(async || StatusCode::TOO_MANY_REQUESTS)).await
    });

    let ports = Ports::take()?;
    let [listen, metrics] = [0, 1].map(|n| format!("127.0.0.1:{}", ports.base() + n));
    let gateway =
        Gateway::start(cluster.program(), &cluster.path("gateway"), listen, metrics, &config).await?;
    let request = "POST / HTTP/1.1\r\nhost: shop\r\nconnection: close\r\ncontent-length: 0\r\nidempotency-key: k\r\n\r\n";
    exchange(gateway.at(), request).await?;
    let retry = exchange(gateway.at(), request).await?;
    ensure!(retry.starts_with("HTTP/1.1 409") && retry.ends_with(r#"{"code":"in_doubt"}"#), "{retry}");
    cluster.finish()
}
