//! A gateway with every setting of its routes, before a backend that counts what reaches it.

use crate::gateway_backends::exchange;
use anyhow::{Context as _, Result, ensure};
use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use hapax_tests::ports::Ports;
use hapax_tests::{Gateway, Spec, TestCluster, http, program};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

const SETTINGS: &str = r#"
caller = ["authorization", "header:stripe-account"]
origins = ["https://shop.example"]
unmatched = "refuse"
limits.request_bytes = 100
"#;

const ROUTES: &str = r#"
[[route]]
match     = "POST /v1/charges:capture"
operation = "capture"
ignore    = ["/sent"]
fingerprint_headers = ["api-version"]
drop_headers = ["etag"]

[[route]]
match = "DELETE /charges/{id}"

[[route]]
match = "DELETE /drafts"
key = "optional"

[[route]]
match = "POST /drafts"

[[route]]
match = "POST /busy/released"
outcomes = { 503 = "release" }

[[route]]
match = "POST /busy"

[[route]]
match = "POST /moved"

[[route]]
match = "POST /by/header"
key = "optional"
key_from = "header:x-request-id"

[[route]]
match = "POST /by/json:id"
operation = "json"
key = "optional"
key_from = "json:/id"

[[route]]
match = "POST /by/{*path}"
"#;

const REST: &str = "[[route]]\nmatch = \"POST /v1/{*path}\"\nkey = \"optional\"\n";

/// A gateway, and the number of requests that reached its backend.
struct Shop {
    gateway: Gateway,
    runs: Arc<AtomicU32>,
}

impl Shop {
    /// Sends a request, and checks its status and whether it reached the backend.
    async fn expect(
        &self,
        (line, headers, body): (&str, &str, &str),
        status: u16,
        runs: bool,
    ) -> Result<String> {
        let before = self.runs.load(Ordering::SeqCst);
        let head =
            format!("{line} HTTP/1.1\r\nhost: shop\r\nconnection: close\r\nauthorization: Bearer 1\r\n");
        let request = format!("{head}{headers}content-length: {}\r\n\r\n{body}", body.len());
        let answer = exchange(self.gateway.at(), &request).await?;
        let ran = self.runs.load(Ordering::SeqCst) > before;
        ensure!(
            answer.starts_with(&format!("HTTP/1.1 {status} ")) && ran == runs,
            "{request}: ran: {ran}: {answer}"
        );
        Ok(answer)
    }
}

fn key(key: &str) -> String {
    format!("idempotency-key: {key}\r\n")
}

fn backend(request: &Request) -> Response {
    match request.uri().path() {
        "/busy" | "/busy/released" => StatusCode::SERVICE_UNAVAILABLE.into_response(),
        "/conflict" => StatusCode::CONFLICT.into_response(),
        "/forbidden" => StatusCode::FORBIDDEN.into_response(),
        "/moved" => (StatusCode::PERMANENT_REDIRECT, [("location", "/moved/")]).into_response(),
        _ => (StatusCode::CREATED, [("etag", "1")], "receipt").into_response(),
    }
}

/// A cluster and a backend, for one gateway after the other.
struct Stage {
    cluster: TestCluster,
    backend: SocketAddr,
    runs: Arc<AtomicU32>,
    ports: Ports,
    _serving: JoinSet<std::io::Result<()>>,
}

impl Stage {
    async fn start() -> Result<Self> {
        let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let runs = Arc::<AtomicU32>::default();

        let counted = Arc::clone(&runs);
        let routes = Router::new().fallback(move |request: Request| {
            counted.fetch_add(1, Ordering::SeqCst);
            std::future::ready(backend(&request))
        });
        let mut serving = JoinSet::new();
        serving.spawn(async move { axum::serve(listener, routes).await });
        Ok(Self { cluster, backend: address, runs, ports: Ports::take()?, _serving: serving })
    }

    async fn shop(&self, name: &str, settings: &str) -> Result<Shop> {
        let config = format!(
            "backend = \"http://{}\"\ncluster = \"{}\"\n{settings}",
            self.backend,
            self.cluster.seeds()
        );
        let [listen, metrics] = [0, 1].map(|n| format!("127.0.0.1:{}", self.ports.base() + n));
        let gateway =
            Gateway::start(self.cluster.program(), &self.cluster.path(name), listen, metrics, &config)
                .await?;
        Ok(Shop { gateway, runs: Arc::clone(&self.runs) })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_routes_a_post_needs_a_key_and_no_request_with_one_runs_twice() -> Result<()> {
    let stage = Stage::start().await?;
    let shop = stage.shop("gateway", "caller = \"one\"").await?;
    shop.expect(("POST /charges", "x-idempotency-key: k\r\n", ""), 400, false).await?;
    shop.expect(("PUT /charges", "", ""), 201, true).await?;

    for (line, first, retry) in [
        ("PUT /charges", 201, 201),
        ("DELETE /charges", 201, 201),
        ("POST /conflict", 409, 409),
        ("POST /forbidden", 403, 403),
        ("POST /busy", 503, 409),
    ] {
        shop.expect((line, &key(line), ""), first, true).await?;
        shop.expect((line, &key(line), ""), retry, false).await?;
    }
    stage.cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_beside_the_routes_is_honoured_unless_its_path_is_exempt() -> Result<()> {
    const EXEMPT: &str =
        "caller = \"one\"\n[[route]]\nmatch = \"POST /uploads/{*path}\"\nkey = \"ignored\"\n";
    let stage = Stage::start().await?;
    let shop = stage.shop("routes", &format!("{EXEMPT}[[route]]\nmatch = \"POST /charges\"")).await?;
    shop.expect(("POST /search", "", ""), 201, true).await?;
    for (line, is_exempt) in [
        ("POST /charges.json", false),
        ("PUT /charges", false),
        ("COPY /charges", false),
        ("POST /uploads/a", true),
        ("POST /uploads/../charges", false),
        ("POST /uploads/..%2Frefunds", false),
        ("POST /uploads/a?_method=DELETE", false),
    ] {
        shop.expect((line, &key(line), ""), 201, true).await?;
        shop.expect((line, &key(line), ""), 201, is_exempt).await?;
    }
    drop(shop);

    // An exemption does not lift the need for a key elsewhere.
    let shop = stage.shop("exemption", EXEMPT).await?;
    shop.expect(("POST /uploads/a", "", ""), 201, true).await?;
    shop.expect(("POST /charges", "", ""), 400, false).await?;
    stage.cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_method_gets_an_unsigned_delivery_past_the_secret() -> Result<()> {
    const WEBHOOK: &str = r#"caller = "one"
        route = [{ match = "POST /hook", operation = "hook", webhook = "github", secret = "It's a Secret to Everybody" }]"#;
    const SIGNED: &str = "x-github-delivery: 1\r\n\
        x-hub-signature-256: sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17\r\n";
    let stage = Stage::start().await?;
    let shop = stage.shop("gateway", WEBHOOK).await?;
    for line in ["POST /hook", "PUT /hook", "GET /hook/"] {
        shop.expect((line, SIGNED, "Hello, Moon!"), 400, false).await?;
    }
    for runs in [true, false] {
        shop.expect(("POST /hook", SIGNED, "Hello, World!"), 201, runs).await?;
    }
    shop.expect(("GET /health", "", ""), 201, true).await?;
    ensure!(!shop.gateway.tail().contains("Everybody"), "the log has the secret");
    stage.cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_protect_every_spelling_and_follow_their_settings() -> Result<()> {
    let stage = Stage::start().await?;

    // Where an escaped path misses its route, the last route takes it.
    let earlier = stage.shop("earlier", &format!("{SETTINGS}{REST}")).await?;
    earlier.expect(("POST /v1/charges%3Acapture", &key("early"), "{}"), 201, true).await?;
    drop(earlier);
    let shop = stage.shop("gateway", &format!("{SETTINGS}{ROUTES}{REST}")).await?;
    shop.expect(("POST /v1/charges%3Acapture", &key("early"), "{}"), 201, false).await?;

    spellings(&shop).await.with_context(|| shop.gateway.tail())?;
    requests(&shop).await.with_context(|| shop.gateway.tail())?;
    outcomes(&shop).await.with_context(|| shop.gateway.tail())?;
    refusals(&shop).await.with_context(|| shop.gateway.tail())?;
    other_keys(&shop).await.with_context(|| shop.gateway.tail())?;
    stage.cluster.finish()
}

async fn spellings(shop: &Shop) -> Result<()> {
    shop.expect(("POST /v1/charges%3Acapture", "", ""), 400, false).await?;
    shop.expect(("POST /v1/charges%3Acapture", &key("escaped"), ""), 201, true).await?;
    shop.expect(("POST /v1/charges:capture", &key("escaped"), ""), 201, false).await?;
    let delete = "x-http-method-override: delete\r\n";
    shop.expect(("POST /charges/7", &(key("delete") + delete), ""), 201, true).await?;
    shop.expect(("POST /charges/7?_method=DELETE", &key("delete"), ""), 201, false).await?;
    shop.expect(("POST /drafts", delete, ""), 400, false).await?;
    shop.expect(("OPTIONS /charges/7?_method=DELETE", "", ""), 201, true).await?;
    shop.expect(("POST /charges.json", &key("unmatched"), ""), 400, false).await?;
    shop.expect(("POST /charges.json", "", ""), 201, true).await?;
    shop.expect(("POST /drafts", "content-type: application/grpc-web+proto\r\n", ""), 400, false).await?;
    Ok(())
}

async fn requests(shop: &Shop) -> Result<()> {
    const CAPTURE: &str = "POST /v1/charges:capture";
    for (account, runs) in [("acct_1", true), ("acct_2", true), ("acct_1", false)] {
        let headers = format!("{}stripe-account: {account}\r\n", key("account"));
        let answer = shop.expect((CAPTURE, &headers, ""), 201, runs).await?;
        ensure!(answer.contains("etag") == runs, "{answer}");
    }
    shop.expect((CAPTURE, &key("sent"), r#"{"amount":1e16,"sent":1}"#), 201, true).await?;
    shop.expect((CAPTURE, &key("sent"), r#"{"amount":1e16,"sent":2}"#), 201, false).await?;
    let other = shop
        .expect((CAPTURE, &(key("sent") + "api-version: 2\r\n"), r#"{"amount":1e16}"#), 422, false)
        .await?;
    ensure!(other.contains(r#""fields":["header:api-version"]"#), "{other}");
    shop.expect((CAPTURE, &key("text"), "sent=1"), 201, true).await?;
    let fallbacks =
        http::metric(&shop.gateway.metrics().await?, "hapax_gateway_fingerprint_fallbacks_total", &[]);
    ensure!((fallbacks - 1.0).abs() < 0.5, "{fallbacks} fallbacks");
    Ok(())
}

async fn outcomes(shop: &Shop) -> Result<()> {
    for (line, retry) in [("POST /busy", 409), ("POST /busy/released", 503)] {
        shop.expect((line, &key(line), ""), 503, true).await?;
        shop.expect((line, &key(line), ""), retry, retry == 503).await?;
    }
    for runs in [true, false] {
        let redirect = shop.expect(("POST /moved", &key("moved"), "1"), 308, runs).await?;
        ensure!(redirect.contains("location: /moved/\r\n"), "{redirect}");
        shop.expect(("POST /moved/", &key("moved"), "1"), 201, runs).await?;
    }
    shop.expect(("POST /moved", &key("moved"), "2"), 422, false).await?;
    Ok(())
}

async fn refusals(shop: &Shop) -> Result<()> {
    let headers = key("refused") + "origin: https://shop.example\r\n";
    let large = "x".repeat(101);
    for (line, body, status) in
        [("POST /drafts", &*large, 413), ("POST /other", "", 400), ("CONNECT a:1", "", 501)]
    {
        let answer = shop.expect((line, &headers, body), status, false).await?;
        ensure!(answer.contains("access-control-allow-origin: https://shop.example\r\n"), "{answer}");
        let problem: serde_json::Value =
            serde_json::from_str(answer.split_once("\r\n\r\n").context("no body")?.1)?;
        ensure!(
            problem["error"]["code"] == problem["reply"] && problem["error"]["message"].is_string(),
            "{answer}"
        );
        let page = format!("GET {}", problem["type"].as_str().context("no type")?);
        ensure!(shop.expect((&page, "", ""), 200, false).await?.contains("was not run"), "{page}");
    }
    shop.expect(("GET /hapax/problems/other", "", ""), 404, false).await?;
    Ok(())
}

/// Neither the header `Connection` nor another spelling of the path takes a request away from its key.
async fn other_keys(shop: &Shop) -> Result<()> {
    for (path, runs) in [("json:id", true), ("json%3Aid", false)] {
        shop.expect(("POST /by/header", "x-request-id: r1\r\nconnection: x-request-id\r\n", ""), 201, runs)
            .await?;
        shop.expect((&format!("POST /by/{path}"), &key("j1"), r#"{"id":1}"#), 201, runs).await?;
    }

    // Nor does another method, or a route that looks elsewhere first.
    for runs in [true, false] {
        shop.expect(("PUT /by/header", "x-request-id: r2\r\n", ""), 201, runs).await?;
        shop.expect(("POST /by-header.json", "x-request-id: r3\r\n", ""), 201, runs).await?;
        shop.expect(("POST /by/header", &key("h1"), ""), 201, runs).await?;
        shop.expect(("POST /by/json:id", &key("j2"), "{}"), 201, runs).await?;
    }
    shop.expect(("POST /by/json%3Aid", "", "{}"), 400, false).await.map(drop)
}
