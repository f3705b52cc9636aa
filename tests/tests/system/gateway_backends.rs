//! The gateway between clients and backends that do what HTTP allows, and what it does not.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::ports::Ports;
use hapax_tests::{Gateway, Spec, TestCluster, http, program, until};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

const PATIENCE: Duration = Duration::from_secs(60);

/// A backend that writes what its path names, byte for byte.
#[derive(Default)]
struct Backend {
    requests: AtomicU32,
    hung_up: AtomicU32,
}

impl Backend {
    async fn open() -> Result<(Arc<Self>, String)> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (backend, at) = (Arc::<Self>::default(), listener.local_addr()?.to_string());
        let serving = Arc::clone(&backend);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let backend = Arc::clone(&serving);
                tokio::spawn(async move {
                    let _gone = backend.serve(stream).await;
                });
            }
        });
        Ok((backend, at))
    }

    /// One request a connection.
    async fn serve(&self, mut stream: TcpStream) -> Result<()> {
        let request = read_until(&mut stream, "\r\n\r\n").await?;
        self.requests.fetch_add(1, Ordering::SeqCst);
        let many = format!("HTTP/1.1 200 OK\r\n{}content-length: 2\r\n\r\nok", "x-a: 1\r\n".repeat(300));
        let answer = match request.split(' ').nth(1).context("no path")? {
            "/early" => {
                "HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\nHTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"
            }
            "/head" => "HTTP/1.1 200 OK\r\ncontent-length: 1000\r\nx-seen: yes\r\n\r\n",
            "/many" => &many,
            "/old" => "HTTP/1.0 200 OK\r\n\r\nuntil the end",
            "/trailers" => {
                "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\ntrailer: x-sum\r\n\r\n\
                 4\r\npart\r\n0\r\nx-sum: 9\r\n\r\n"
            }
            "/two-lengths" => {
                "HTTP/1.1 200 OK\r\ncontent-length: 100\r\ntransfer-encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"
            }
            "/half" => "HTTP/1.1 201 Created\r\ncontent-length: 100\r\n\r\nhalf",
            "/upload" => {
                let request = read_on(&mut stream, request.clone(), "0\r\n\r\n").await?;
                ensure!(
                    request.contains("transfer-encoding: chunked") && request.contains("part"),
                    "{request}"
                );
                "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"
            }
            "/upgrade" => {
                ensure!(request.contains("upgrade: echo"), "{request}");
                stream
                    .write_all(
                        b"HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n",
                    )
                    .await?;
                let (mut read, mut write) = stream.split();
                tokio::io::copy(&mut read, &mut write).await?;
                return Ok(());
            }
            "/stream" => return self.stream(stream).await,
            _ => "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n",
        };
        stream.write_all(answer.as_bytes()).await?;
        Ok(())
    }

    /// Events without an end.
    async fn stream(&self, mut stream: TcpStream) -> Result<()> {
        let head = "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\ntransfer-encoding: chunked\r\n\r\n";
        stream.write_all(head.as_bytes()).await?;
        while stream.write_all(b"6\r\ntick\n\n\r\n").await.is_ok() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        self.hung_up.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }
}

async fn read_until(stream: &mut TcpStream, end: &str) -> Result<String> {
    read_on(stream, String::new(), end).await
}

/// Goes on where `read` ends.
async fn read_on(stream: &mut TcpStream, mut read: String, end: &str) -> Result<String> {
    while !read.contains(end) {
        let mut bytes = [0; 1024];
        let length = timeout(PATIENCE, stream.read(&mut bytes)).await.context("nothing comes")??;
        ensure!(length > 0, "closed after {read:?}");
        read.push_str(std::str::from_utf8(&bytes[..length])?);
    }
    Ok(read.to_lowercase())
}

/// Sends a request as it stands, and reads until the gateway closes.
pub(crate) async fn exchange(at: &str, request: &str) -> Result<String> {
    let mut stream = TcpStream::connect(at).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut answer = Vec::new();
    timeout(PATIENCE, stream.read_to_end(&mut answer)).await.context("no answer in time")??;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

async fn ask(at: &str, line: &str, headers: &str) -> Result<String> {
    exchange(at, &format!("{line} HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n{headers}\r\n")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn what_needs_no_protection_passes_as_it_is_and_the_rest_is_in_doubt_when_it_breaks() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let (backend, at) = Backend::open().await?;
    let ports = Ports::take()?;
    let config = format!("backend = \"http://{at}\"\ncluster = \"{}\"\ncaller = \"one\"\n", cluster.seeds());
    let (listen, metrics) = (ports.base(), ports.base() + 1);
    let (listen, metrics) = (format!("127.0.0.1:{listen}"), format!("127.0.0.1:{metrics}"));
    let dir = cluster.path("gateway");
    let mut gateway = Gateway::start(cluster.program(), &dir, listen, metrics, &config).await?;
    passed(gateway.at()).await.with_context(|| gateway.tail())?;
    refused(gateway.at(), &backend).await?;
    upgraded(gateway.at()).await?;
    protected(gateway.at(), &backend).await.with_context(|| gateway.tail())?;
    let counted = gateway.metrics().await?;
    let alerts = include_str!("../../../deploy/prometheus/alerts.yml");
    for name in alerts.split(|c: char| !c.is_ascii_alphanumeric() && c != '_') {
        let is_there = !name.starts_with("hapax_gateway_") || counted.contains(&format!("\n{name}"));
        ensure!(is_there, "an alert reads {name}, which the gateway does not have");
    }
    for (outcome, count) in [("unknown", 2.0), ("in_doubt", 2.0), ("success", 0.0), ("malformed", 4.0)] {
        let label = format!("outcome=\"{outcome}\"");
        let found = http::metric(&counted, "hapax_gateway_requests_total", &[&label]);
        ensure!((found - count).abs() < 0.5, "{outcome}: {found} instead of {count}");
    }
    ensure!(gateway.stop().await?.success(), "{}", gateway.tail());
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn hundreds_of_headers_pass_and_the_idle_limit_is_a_setting() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let ((_backend, at), ports) = (Backend::open().await?, Ports::take()?);
    let config = format!("backend = \"http://{at}\"\ncluster = \"{}\"\ncaller = \"one\"\n", cluster.seeds());
    let [listen, metrics] = [0, 1].map(|it| format!("127.0.0.1:{}", ports.base() + it));
    let start = async |more: &str| {
        Gateway::start(
            cluster.program(),
            &cluster.path("gateway"),
            listen.clone(),
            metrics.clone(),
            &(config.clone() + more),
        )
        .await
    };

    let mut gateway = start("").await?;
    let headers = format!("idempotency-key: many\r\ncontent-length: 0\r\n{}", "x-b: 1\r\n".repeat(300));
    for (line, headers) in [("GET /many", ""), ("POST /many", &headers)] {
        let answer = ask(gateway.at(), line, headers).await?;
        ensure!(
            answer.starts_with("HTTP/1.1 200") && answer.matches("x-a: 1").count() == 300,
            "{answer:.300}"
        );
    }
    gateway.stop().await?;

    // By default the connection would outlast the patience of this test.
    let gateway = start("[limits]\nidle_ms = 1000").await?;
    ensure!(exchange(gateway.at(), "GET /many HTTP/1.1\r\nhost: shop\r\n\r\n").await?.ends_with("ok"));
    cluster.finish()
}

/// A full gateway has room for a new client and for many at once, and while load balancers have yet to notice that the gateway stops,
/// it serves.
#[tokio::test(flavor = "multi_thread")]
async fn clients_are_served_when_the_gateway_is_full_and_when_it_leaves() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let (_backend, at) = Backend::open().await?;
    let ports = Ports::take()?;
    let config = format!(
        "backend = \"http://{at}\"\ncluster = \"{}\"\ncaller = \"one\"\nleave_ms = 600000\n\n[limits]\nconnections = 2\n",
        cluster.seeds()
    );
    let (listen, metrics) =
        (format!("127.0.0.1:{}", ports.base()), format!("127.0.0.1:{}", ports.base() + 1));
    let dir = cluster.path("gateway");
    let mut gateway =
        Gateway::start(cluster.program(), &dir, listen.clone(), metrics.clone(), &config).await?;
    let mut idle = Vec::new();
    for _ in 0..2 {
        let mut stream = TcpStream::connect(&listen).await?;
        stream.write_all(b"HEAD /old HTTP/1.1\r\nhost: shop\r\n\r\n").await?;
        read_until(&mut stream, "\r\n\r\n").await?;
        idle.push(stream);
    }
    ensure!(ask(&listen, "GET /old", "").await?.contains(" 200 "), "a full gateway serves nobody");
    let mut rest = Vec::new();
    timeout(PATIENCE, idle[0].read_to_end(&mut rest)).await.context("the oldest connection stays")??;
    // Whose backend says that it closes its connection: one that is used again meanwhile breaks.
    let clients = (0..16).map(|_| ask(&listen, "GET /old", ""));
    for answer in futures_util::future::try_join_all(clients).await? {
        ensure!(answer.contains(" 200 "), "one of many clients got {answer:?}");
    }
    let leaving = async {
        until("the gateway not to be ready", PATIENCE, async || match http::get(&metrics, "/readyz").await {
            Ok((503, _)) => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await?;
        ensure!(ask(&listen, "GET /old", "").await?.contains(" 200 "), "it does not serve any more");
        Ok(())
    };
    tokio::select! {
        stopped = gateway.stop() => anyhow::bail!("it stopped at once: {stopped:?}"),
        served = leaving => served?,
    }
    cluster.finish()
}

async fn passed(at: &str) -> Result<()> {
    let early = ask(at, "GET /early", "").await?;
    ensure!(early.starts_with("HTTP/1.1 200") && early.ends_with("\r\n\r\nok"), "{early}");
    let head = ask(at, "HEAD /head", "").await?;
    ensure!(head.contains("content-length: 1000") && head.ends_with("\r\n\r\n"), "{head}");
    let old = ask(at, "GET /old", "").await?;
    ensure!(old.starts_with("HTTP/1.1 200") && old.contains("until the end"), "{old}");
    let trailers = ask(at, "GET /trailers", "te: trailers\r\n").await?;
    ensure!(trailers.contains("part") && trailers.contains("x-sum: 9"), "{trailers}");
    let lengths = ask(at, "GET /two-lengths", "").await?;
    ensure!(!lengths.contains("content-length") && lengths.contains("ok"), "{lengths}");
    for method in ["PUT", "GET"] {
        let chunks = "transfer-encoding: chunked\r\n\r\n4\r\npart\r\n0\r\n";
        let upload = ask(at, &format!("{method} /upload"), chunks).await?;
        ensure!(upload.starts_with("HTTP/1.1 200"), "{method}: {upload}");
    }
    Ok(())
}

/// What two readers could understand in two ways reaches no backend.
async fn refused(at: &str, backend: &Backend) -> Result<()> {
    let before = backend.requests.load(Ordering::SeqCst);
    for (request, status) in [
        ("GET / HTTP/1.1\r\nconnection: close\r\n\r\n", 400),
        ("GET / HTTP/1.1\r\nhost: a\r\nhost: b\r\nconnection: close\r\n\r\n", 400),
        ("POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nab", 400),
        ("POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked, gzip\r\n\r\n0\r\n\r\n", 400),
        (
            "POST / HTTP/1.1\r\nhost: a\r\nconnection: close\r\ntransfer-encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
            501,
        ),
        ("CONNECT b:80 HTTP/1.1\r\nhost: b\r\nconnection: close\r\n\r\n", 501),
        ("GET / HTTP/1.1\r\nhost : a\r\n\r\n", 400),
    ] {
        let answer = exchange(at, request).await?;
        ensure!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{request}: {answer}");
    }
    let long = ask(at, "GET /", &format!("x-long: {}\r\n", "x".repeat(40_000))).await?;
    ensure!(long.starts_with("HTTP/1.1 431"), "{long}");
    ensure!(backend.requests.load(Ordering::SeqCst) == before, "the backend was asked");
    Ok(())
}

async fn upgraded(at: &str) -> Result<()> {
    let mut stream = TcpStream::connect(at).await?;
    let request = "GET /upgrade HTTP/1.1\r\nhost: shop\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n";
    stream.write_all(request.as_bytes()).await?;
    let answer = read_until(&mut stream, "\r\n\r\n").await?;
    ensure!(answer.starts_with("http/1.1 101") && answer.contains("upgrade: echo"), "{answer}");
    stream.write_all(b"hello, tunnel\n").await?;
    ensure!(read_until(&mut stream, "\n").await? == "hello, tunnel\n", "the tunnel changed something");
    Ok(())
}

async fn protected(at: &str, backend: &Backend) -> Result<()> {
    let before = backend.requests.load(Ordering::SeqCst);
    let keyed = |key: &str| format!("idempotency-key: {key}\r\ncontent-length: 0\r\n");
    let broken = ask(at, "POST /half", &keyed("half")).await?;
    ensure!(broken.starts_with("HTTP/1.1 502") && broken.contains("\"definite\":false"), "{broken}");
    let retry = ask(at, "POST /half", &keyed("half")).await?;
    ensure!(retry.starts_with("HTTP/1.1 409") && retry.contains("in_doubt"), "{retry}");
    let mut stream = TcpStream::connect(at).await?;
    let request = format!("POST /stream HTTP/1.1\r\nhost: shop\r\n{}\r\n", keyed("stream"));
    stream.write_all(request.as_bytes()).await?;
    read_until(&mut stream, "tick").await?;
    drop(stream);
    until("the backend to notice", PATIENCE, async || match backend.hung_up.load(Ordering::SeqCst) {
        1 => Ok(()),
        count => Err(count.to_string()),
    })
    .await?;
    let retry = ask(at, "POST /stream", &keyed("stream")).await?;
    ensure!(retry.starts_with("HTTP/1.1 409") && retry.contains("in_doubt"), "{retry}");
    ensure!(backend.requests.load(Ordering::SeqCst) == before + 2, "each was to run once");
    Ok(())
}
