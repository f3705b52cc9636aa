//! What `hapax gateway` adds to a request.
//!
//! Contract: each caller asks the same service directly, claims and completes a key of its own, and asks the service through the
//! gateway, in turn and again and again, so that all three meet the same machine. What the gateway adds is the median of its
//! requests without those of the other two. Every answer is checked.

use crate::load::connection::Connection;
use crate::load::hapax::Hapax;
use crate::load::store::{Claimed, Store as _};
use crate::peers::TIMEOUT;
use crate::servers::free_ports;
use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use hapax_nodes::{Gateway, Spec, TestCluster};
use hdrhistogram::Histogram;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// What the service answers, 256 bytes like the results of the other loads.
const RECEIPT: &str = concat!(
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
);
const ORDER: &str = r#"{"amount":1234,"currency":"EUR"}"#;

/// What to run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The program that is both node and gateway.
    pub program: PathBuf,
    /// The cluster.
    pub cluster: Spec,
    /// Callers at once.
    pub callers: usize,
    /// Time before what is measured.
    pub warm_up: Duration,
    /// Time that is measured.
    pub measured: Duration,
}

/// How long requests took, µs.
#[derive(Debug)]
pub struct Times {
    /// To the service directly.
    pub direct: Histogram<u64>,
    /// A claim and its completion, by the native client.
    pub writes: Histogram<u64>,
    /// To the service through the gateway.
    pub through: Histogram<u64>,
}

impl Times {
    fn new() -> Result<Self> {
        let empty = || Histogram::new(3).context("no histogram");
        Ok(Self { direct: empty()?, writes: empty()?, through: empty()? })
    }

    fn add(&mut self, other: &Self) -> Result<()> {
        self.direct.add(&other.direct)?;
        self.writes.add(&other.writes)?;
        Ok(self.through.add(&other.through)?)
    }
}

/// Starts a cluster, a service and a gateway, and asks them.
///
/// # Errors
/// When one of them cannot be run, or an answer is wrong.
pub async fn run(plan: &Plan) -> Result<Times> {
    let cluster = TestCluster::start(&plan.program, plan.cluster.clone()).await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let service = listener.local_addr()?;
    let mut serving = JoinSet::new();
    serving.spawn(serve(listener));
    let config = format!(
        "backend = \"http://{service}\"\ncluster = \"{}\"\ntenant = \"bench/load\"\ncaller = \"one\"\n",
        cluster.seeds()
    );
    let ports = free_ports(2)?;
    let [listen, metrics] = [0, 1].map(|at: usize| format!("127.0.0.1:{}", ports[at]));
    let gateway = Gateway::start(&plan.program, &cluster.path("gateway"), listen, metrics, &config).await?;
    let at = gateway.at().parse()?;
    let store = Hapax::connect(&cluster.seeds(), TIMEOUT).await?;
    let from = Instant::now() + plan.warm_up;
    let mut callers = JoinSet::new();
    for caller in 0..plan.callers {
        callers.spawn(call(caller, store.clone(), service, at, (from, from + plan.measured)));
    }
    let mut times = Times::new()?;
    while let Some(done) = callers.join_next().await {
        times.add(&done??)?;
    }
    Ok(times)
}

/// One caller; what begins between the two moments counts.
async fn call(
    caller: usize,
    store: Hapax,
    service: SocketAddr,
    gateway: SocketAddr,
    (from, to): (Instant, Instant),
) -> Result<Times> {
    let mut times = Times::new()?;
    let (mut direct, mut through) = (Connection::open(service).await?, Connection::open(gateway).await?);
    for call in 0_u64.. {
        let begun = Instant::now();
        if begun >= to {
            break;
        }
        let key = format!("order-{caller}-{call}");
        let head = "POST /charges HTTP/1.1\r\nContent-Type: application/json";
        charge(&mut direct, head).await?;
        let direct_took = begun.elapsed();
        let begun_writes = Instant::now();
        let claimed = store.claim(&key, rand::random()).await;
        let Ok(Claimed::Granted(token)) = claimed else {
            anyhow::bail!("a new key was not granted: {claimed:?}")
        };
        let kept = store.complete(&key, token, Bytes::from_static(RECEIPT.as_bytes())).await;
        ensure!(matches!(kept, Ok(true)), "a result was not kept: {kept:?}");
        let writes_took = begun_writes.elapsed();
        let begun_through = Instant::now();
        charge(&mut through, &format!("{head}\r\nIdempotency-Key: {key}")).await?;
        let through_took = begun_through.elapsed();
        if begun >= from {
            for (times, took) in [
                (&mut times.direct, direct_took),
                (&mut times.writes, writes_took),
                (&mut times.through, through_took),
            ] {
                times.record(u64::try_from(took.as_micros()).unwrap_or(u64::MAX))?;
            }
        }
    }
    Ok(times)
}

async fn charge(connection: &mut Connection, head: &str) -> Result<()> {
    let body_at = tokio::time::timeout(TIMEOUT, connection.exchange(head, ORDER)).await??;
    let answer = String::from_utf8_lossy(&connection.read);
    ensure!(
        answer.starts_with("HTTP/1.1 201 ") && connection.read.get(body_at..) == Some(RECEIPT.as_bytes()),
        "a wrong answer: {answer}"
    );
    Ok(())
}

/// The service: every order gets the same receipt at once.
async fn serve(listener: TcpListener) {
    let mut open = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        open.spawn(answer(stream));
    }
}

async fn answer(mut stream: TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    let answer = format!("HTTP/1.1 201 Created\r\nContent-Length: {}\r\n\r\n{RECEIPT}", RECEIPT.len());
    let mut read = Vec::new();
    while stream.read_buf(&mut read).await? > 0 {
        // Every request ends with the same body.
        if read.ends_with(ORDER.as_bytes()) {
            read.clear();
            stream.write_all(answer.as_bytes()).await?;
        }
    }
    Ok(())
}
