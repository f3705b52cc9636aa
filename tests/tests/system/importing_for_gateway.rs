//! What `hapax import --gateway` makes, a real gateway replays.

use crate::gateway_backends::exchange;
use anyhow::{Result, ensure};
use axum::Router;
use hapax_tests::ports::Ports;
use hapax_tests::{Gateway, Spec, TestCluster, program};
use tokio::net::TcpListener;

const SETTINGS: &str = r#"
tenant = "acme"
caller = ["header:x-merchant", "header:x-account"]

[[route]]
match = "POST /charges/{id}/refund"
operation = "refund"
"ignore" = ["/sent"]

[[route]]
match = "POST /orders/{id}"
operation = "order"
key_from = "path:id"
"#;

const ROWS: &str = r#"merchant;account;path;key;body;code;response;refund
m-1;;charges/7/refund;k1;{"cents": 5, "sent": 1};201;{"id": "re_1"};re_1
Müller;a1;charges/8/refund;k, 2;{};402;declined;re_2
m-1;;charges/9/refund;k3;{};307;moved;re_3
m-1;;charges/9/refund;k4;{};504;timeout;re_4
m-1;;charges/9/refund;k5;\N;201;{};re_5
m-1;;orders/12;12;"";204;;re_6
"#;

#[tokio::test(flavor = "multi_thread")]
async fn the_gateway_replays_what_was_imported_for_it() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(2)).await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let config = format!(
        "backend = \"http://{}\"\ncluster = \"{}\"\n{SETTINGS}",
        listener.local_addr()?,
        cluster.seeds()
    );
    let backend =
        tokio::spawn(async move { axum::serve(listener, Router::new().fallback(async || "ran")).await });
    let (ports, dir) = (Ports::take()?, cluster.path("gateway"));
    let [listen, metrics] = [0, 1].map(|offset| format!("127.0.0.1:{}", ports.base() + offset));
    let gateway = Gateway::start(cluster.program(), &dir, listen, metrics, &config).await?;

    let line = format!(
        "import|-|--gateway|{}|--http|POST https://shop.example/{{path}}|--key|key|--request|body|--status|code|\
         --result|response|--header|Location: /refunds/{{refund}}|--http-header|X-Merchant: {{merchant}}",
        dir.join("gateway.toml").display()
    );
    let (hapax, mut arguments) = (cluster.command(), line.split('|').collect::<Vec<_>>());
    let ran = hapax.run_with(ROWS.as_bytes(), &arguments).await?;
    ensure!(ran.status == 1 && ran.stderr.contains("the gateway reads the header x-account"), "{ran:?}");
    arguments.extend(["--http-header", "X-Account: {account}"]);
    let ran = hapax.run_with(ROWS.as_bytes(), &arguments).await?;
    ensure!(ran.status == 0 && ran.text().contains("imported 5 (1 in doubt, 1 spent)"), "{ran:?}");

    let (first, same) = ("charges/7/refund", r#"{"sent":2,"cents":5.0}"#);
    for (path, caller, key, body, status, parts) in [
        (
            first,
            "m-1",
            "k1",
            same,
            201,
            &["location: /refunds/re_1", "application/json", "\r\n{\"id\": \"re_1\"}"][..],
        ),
        (first, "m-1", "k1", r#"{"cents":6}"#, 422, &["mismatch"]),
        (first, "m-2", "k1", same, 200, &["\r\nran"]),
        ("charges/8/refund", "Müller\r\nx-account: a1", "\"k, 2\"", "{}", 402, &["\r\ndeclined"]),
        ("charges/9/refund", "m-1", "k3", "{}", 200, &["\r\nran"]),
        ("charges/9/refund", "m-1", "k4", "{}", 409, &["in_doubt"]),
        ("charges/9/refund", "m-1", "k5", "{}", 410, &["spent"]),
        ("orders/12", "m-1", "other", "", 204, &["idempotent-replayed: true"]),
    ] {
        let request = format!(
            "POST /{path} HTTP/1.1\r\nhost: shop.example\r\nconnection: close\r\nx-merchant: {caller}\r\n\
             idempotency-key: {key}\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        let answer = exchange(gateway.at(), &request).await?;
        let has_status = answer.starts_with(&format!("HTTP/1.1 {status} "));
        ensure!(has_status && parts.iter().all(|part| answer.contains(part)), "{request}\n{answer}");
    }
    backend.abort();
    cluster.finish()
}
