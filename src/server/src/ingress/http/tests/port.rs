//! What the port lets in, and what becomes of callers that hang up.

use super::*;
use crate::service::MapChange;
use crate::telemetry::metrics::Families;
use hapax_cluster::backup::export::Export;
use hapax_core::{Answer, Reply};
use hapax_raft::base::call::{Call, Caller};
use hapax_raft::shard::serve::scheduler::refusals;
use hapax_wire::client::ShardTable;
use hapax_wire::client::admin::{AdminReply, AdminRequest};
use hapax_wire::map::Change;
use hapax_wire::status::{EngineStatus, NodeStatus};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

const TEST_TIMEOUT: Duration = Duration::from_secs(10);
const CLAIM: &str = r#"{"operation":"payments.charge","key":"order-991","request":1,"wait_ms":60000}"#;

/// A node that releases at once, unless it is between leaders, and holds every other call.
#[derive(Default)]
struct Fake {
    held: Mutex<Vec<(u64, Arc<Caller>)>>,
    holds: Notify,
    /// For each of the next releases, whether it meets no leader.
    leaderless: Mutex<VecDeque<bool>>,
}

impl Service for Fake {
    fn submit(&self, calls: Vec<Call>, caller: &Arc<Caller>) {
        for call in calls {
            if call.request.ask.name() == "release" {
                let reply = match self.leaderless.lock().pop_front() {
                    Some(true) => Reply::Error(refusals::unconfirmed()),
                    _ => Reply::Released,
                };
                caller.deliver(vec![(call.id, Answer { reply, witness: None })]);
            } else {
                self.held.lock().push((call.id, Arc::clone(caller)));
                self.holds.notify_one();
            }
        }
    }

    fn cancel(&self, _: &Arc<Caller>, _: u64) {}

    fn table(&self) -> ShardTable {
        ShardTable { version: 1, shards: vec![], nodes: vec![] }
    }

    fn table_changes(&self) -> watch::Receiver<u64> {
        watch::channel(1).1
    }

    fn status(&self) -> NodeStatus {
        NodeStatus {
            node: 1 << 16,
            name: "node-1".to_owned(),
            software: "test".to_owned(),
            uptime_ms: 1,
            shards: vec![],
            engine: EngineStatus { name: "memory".to_owned(), figures: vec![] },
            log: vec![],
        }
    }

    async fn admin(
        &self,
        _: AdminRequest,
        _: &mut Option<Export>,
        _: &Caller,
    ) -> Result<AdminReply, hapax_core::Refusal> {
        unreachable!("the HTTP API has no such request")
    }

    fn map(&self, _: Vec<Change>, _: &Arc<Caller>) -> MapChange {
        Box::pin(async { Err(Refusal::definite(ErrorCode::Invalid, "there is no cluster")) })
    }
}

struct Node(Option<Arc<Fake>>);

impl Health for Node {
    fn not_ready(&self) -> Vec<String> {
        if self.0.is_some() { vec![] } else { vec!["opening the data directory".to_owned()] }
    }

    fn notes(&self) -> Vec<String> {
        vec![]
    }

    fn levels(&self) -> Families {
        Families::new()
    }
}

impl Backend for Node {
    fn service(&self) -> Option<Arc<dyn Service>> {
        Some(Arc::<Fake>::clone(self.0.as_ref()?))
    }
}

async fn start(fake: Option<Arc<Fake>>) -> (Port, SocketAddr) {
    start_with(fake, 16).await
}

/// With room for so many connections.
async fn start_with(fake: Option<Arc<Fake>>, slots: usize) -> (Port, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let metrics = Arc::new(Metrics::new("test").unwrap());
    let api = Api {
        places: hapax_client::http_rules::SeenPlaces::default(),
        backend: Arc::new(Node(fake)),
        metrics,
        env: Env::real(),
        room: Room::new(),
        intake: super::super::Intake::new(),
        waiters: super::super::Waiters::new(slots),
        security: Security::open(),
        is_local: true,
    };
    (Port::serving(listener, Arc::new(api), hapax_host::listener::arrivals::PortLimits::of(slots)), address)
}

/// Sends bytes and reads until the other side closes.
async fn exchange(address: SocketAddr, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let _closed_early = stream.write_all(bytes).await;
    let mut answer = Vec::new();
    let _reset = timeout(TEST_TIMEOUT, stream.read_to_end(&mut answer)).await.expect("it closes in time");
    String::from_utf8_lossy(&answer).into_owned()
}

fn request(line: &str, headers: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "{line} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    )
    .into_bytes()
}

const JSON: &str = "Content-Type: application/json\r\n";

#[tokio::test]
async fn what_is_let_in() {
    let (_port, address) = start(Some(Arc::default())).await;
    let release = r#"{"operation":"a","key":"k","token":"7"}"#;
    let large = format!("{{\"operation\":\"{}\"}}", "a".repeat(1 << 20));
    let long = format!("{JSON}X-Long: {}\r\n", "a".repeat(20_000));
    let origin = format!("{JSON}Origin: http://localhost\r\n");
    let page = format!("{JSON}Sec-Fetch-Site: same-origin\r\n");
    let chunked = "Transfer-Encoding: chunked\r\nContent-Type: application/json\r\n";
    for (line, headers, body, status, said) in [
        ("POST /v1/release", JSON, release, 200, "\"reply\":\"released\""),
        ("POST /v1/release", "Content-Type: application/json; charset=utf-8\r\n", release, 200, "released"),
        ("POST /v1/release", "", release, 400, "content-type"),
        ("POST /v1/release", "Content-Type: text/plain\r\n", release, 400, "content-type"),
        ("POST /v1/release", &origin, release, 403, "\"reply\":\"forbidden\""),
        ("POST /v1/release", &page, release, 403, "forbidden"),
        ("GET /v1/status", "Sec-Fetch-Site: none\r\n", "", 403, "forbidden"),
        // As `fetch` of Node sends it.
        ("GET /v1/status", "Sec-Fetch-Mode: cors\r\n", "", 200, "node-1"),
        ("POST /v1/release", JSON, &large, 413, "\"reply\":\"too_large\""),
        ("POST /v1/release", &long, release, 431, ""),
        ("POST /v1/release", JSON, "{}", 400, "\"field\":\"operation\""),
        ("GET /v1/release", "", "", 405, "allow: POST"),
        ("DELETE /v1/status", "", "", 405, "method_not_allowed"),
        ("POST /v1/nothing", JSON, release, 404, "not_found"),
        ("GET /v1/status", "", "", 200, "\"node\":\"node-1\""),
        ("GET /v1/records?limit=0", "", "", 400, "\"field\":\"limit\""),
        ("GET /v1/records?limit=1&limit=1", "", "", 400, "\"field\":\"limit\""),
        ("GET /v1/records?colour=red", "", "", 400, "\"field\":\"colour\""),
        ("GET /v1/records?page=AAAA", "", "", 400, "\"field\":\"page\""),
        ("GET /v1/records?page=", "", "", 200, "\"rows\":[]"),
        ("POST /v1/batch", JSON, "{\"calls\":[7]}", 400, "\"field\":\"calls\""),
        (
            "POST /v1/batch",
            JSON,
            "{\"calls\":[{}]}",
            200,
            "{\"answers\":[{\"type\":\"/hapax/problems/invalid\"",
        ),
        ("GET /hapax/problems/in_doubt", "", "", 200, "resolve"),
        ("GET /hapax/problems/nothing", "", "", 404, "not_found"),
        ("GET /openapi.json", "Sec-Fetch-Site: none\r\n", "", 200, "\"openapi\": \"3.1.0\""),
        ("GET /healthz", "", "", 200, "ok"),
        ("GET /readyz", "", "", 200, "ready"),
    ] {
        let answer = exchange(address, &request(line, headers, body)).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{line}: {status}: {answer}");
        assert!(answer.contains(said), "{line}: {said}: {answer}");
    }
    // Without a length, the limit counts what arrives. The caller writes all of it before it reads.
    let head =
        format!("POST /v1/release HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{chunked}\r\n200000\r\n");
    let body = [head.as_bytes(), &vec![b' '; 0x20_0000], b"\r\n0\r\n\r\n"].concat();
    let answer = exchange(address, &body).await;
    assert!(answer.starts_with("HTTP/1.1 413 "), "{answer}");
    assert!(exchange(address, b"\x16\x03\x01\x02\x00 hapax\r\n\r\n").await.starts_with("HTTP/1.1 400"));
}

#[tokio::test]
async fn an_answer_names_the_call_that_asks_for_it() {
    let (_port, address) = start(Some(Arc::default())).await;
    let release = r#"{"operation":"a","key":"k","token":"7"}"#;
    let named = format!("{JSON}Hapax-Call: 5f3a\r\n");
    for (line, body) in [("POST /v1/release", release), ("POST /v1/claim", "{}"), ("GET /readyz", "")] {
        let answer = exchange(address, &request(line, &named, body)).await;
        assert!(answer.contains("\r\nhapax-call: 5f3a\r\n"), "{answer}");
        let answer = exchange(address, &request(line, JSON, body)).await;
        assert!(!answer.contains("hapax-call"), "{answer}");
    }
}

#[tokio::test]
async fn before_the_node_serves_a_call_is_definitely_refused() {
    let (_port, address) = start(None).await;
    let answer = exchange(address, &request("POST /v1/claim", JSON, CLAIM)).await;
    assert!(answer.starts_with("HTTP/1.1 503 ") && answer.contains("retry-after: 1\r\n"), "{answer}");
    assert!(answer.contains("\"definite\":true") && answer.contains("application/problem+json"), "{answer}");
    assert!(exchange(address, &request("GET /readyz", "", "")).await.contains("opening the data directory"));
}

#[tokio::test(start_paused = true)]
async fn a_call_outlasts_a_hand_over_unless_it_was_overtaken_but_not_an_election() {
    let release = |key: &str| {
        let address = hapax_client::address("acme", "pay", key).unwrap();
        let ask = hapax_core::request::ReleaseAsk { address, token: 7.into(), reason: None };
        hapax_core::Request { not_after: None, ask: hapax_core::Ask::Release(ask) }
    };
    for (keys, leaderless, released) in [
        (&["a"][..], vec![true, true], vec![true]),
        (&["a"], vec![true; 100], vec![false]),
        (&["a", "b", "a", "b"], vec![true, true, false, true], vec![false, true, true, true]),
    ] {
        let (fake, security) =
            (Fake { leaderless: Mutex::new(leaderless.into()), ..Fake::default() }, Security::open());
        let line = calls::Line {
            waiters: None,
            service: &fake,
            caller: Identified::default(),
            security: &security,
            trace: Default::default(),
        };
        let answers = calls::answers(&line, keys.iter().copied().map(release).collect(), 0).await;
        assert_eq!(Vec::from_iter(answers.iter().map(|it| it.reply == Reply::Released)), released);
    }
}

/// The one call that is held, once its caller is gone.
async fn given_up(fake: &Fake) {
    let (id, caller) = fake.held.lock().pop().expect("a call is held");
    let changes = Arc::default();
    caller.watch(&changes);
    while caller.wants(id) {
        timeout(TEST_TIMEOUT, changes.notified()).await.expect("the caller is known to be gone");
    }
}

/// By closing the connection, or only its own side of it: the two look the same.
#[tokio::test]
async fn a_caller_that_hangs_up_has_given_up() {
    let fake = Arc::new(Fake::default());
    let (_port, address) = start(Some(Arc::clone(&fake))).await;
    for closes_both_sides in [true, false] {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(&request("POST /v1/claim", JSON, CLAIM)).await.unwrap();
        timeout(TEST_TIMEOUT, fake.holds.notified()).await.unwrap();
        let (id, caller) = fake.held.lock()[0].clone();
        assert!(caller.wants(id));
        if closes_both_sides {
            drop(stream);
        } else {
            stream.shutdown().await.unwrap();
        }
        given_up(&fake).await;
    }
}

/// Idle connections take every place: the next caller is told so, and served once one has gone.
#[tokio::test]
async fn a_connection_without_a_place_is_refused() {
    let (_port, address) = start_with(Some(Arc::default()), 1).await;
    let mut idle = TcpStream::connect(address).await.unwrap();
    idle.write_all(b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    assert!(idle.read_u8().await.is_ok());
    let call = request("POST /v1/claim", JSON, "{}");
    let refused = exchange(address, &call).await;
    assert!(
        refused.starts_with("HTTP/1.1 503 ") && refused.contains("\"reply\":\"overloaded\""),
        "{refused}"
    );
    drop(idle);
    let served = async { while exchange(address, &call).await.starts_with("HTTP/1.1 503 ") {} };
    timeout(TEST_TIMEOUT, served).await.expect("the slot is free again");
}

/// A frame of HTTP/2.
fn frame(kind: u8, flags: u8, stream: u8, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags, 0, 0, 0, stream], payload].concat()
}

/// With prior knowledge: a request is answered, and a reset of its stream gives it up.
#[tokio::test]
async fn http_2_with_prior_knowledge() {
    let fake = Arc::new(Fake::default());
    let (_port, address) = start(Some(Arc::clone(&fake))).await;
    let mut stream = TcpStream::connect(address).await.unwrap();
    // `GET /healthz` by the static table, then a claim whose path and content type are spelt out.
    let health = [&[0x82, 0x86, 0x04, 8][..], b"/healthz", &[0x01, 1], b"x"].concat();
    let claim =
        [&[0x83, 0x86, 0x04, 9][..], b"/v1/claim", &[0x01, 1], b"x", &[0x0f, 16, 16], b"application/json"]
            .concat();
    let sent = [
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
        frame(4, 0, 0, &[]),
        frame(1, 0b101, 1, &health),
        frame(1, 0b100, 3, &claim),
        frame(0, 1, 3, CLAIM.as_bytes()),
    ];
    stream.write_all(&sent.concat()).await.unwrap();
    timeout(TEST_TIMEOUT, fake.holds.notified()).await.unwrap();
    let mut answer = Vec::new();
    while !answer.ends_with(b"ok\n") {
        assert!(
            timeout(TEST_TIMEOUT, stream.read_buf(&mut answer)).await.unwrap().unwrap() > 0,
            "{answer:?}"
        );
    }
    // Reset, with the code for "cancelled".
    stream.write_all(&frame(3, 0, 3, &[0, 0, 0, 8])).await.unwrap();
    given_up(&fake).await;
}

#[tokio::test]
async fn a_stop_answers_what_runs_and_takes_no_more() {
    let fake = Arc::new(Fake::default());
    let (port, address) = start(Some(Arc::clone(&fake))).await;
    let asked = tokio::spawn(async move { exchange(address, &request("POST /v1/claim", JSON, CLAIM)).await });
    timeout(TEST_TIMEOUT, fake.holds.notified()).await.unwrap();
    port.drain();
    let (id, caller) = fake.held.lock().pop().unwrap();
    caller.deliver(vec![(id, Answer { reply: Reply::Fenced, witness: None })]);
    assert!(asked.await.unwrap().starts_with("HTTP/1.1 409 "));
    timeout(TEST_TIMEOUT, port.close(TEST_TIMEOUT)).await.expect("it ends");
    assert!(TcpStream::connect(address).await.is_err());
}
