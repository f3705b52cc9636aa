//! A whole node in this process: its start, its service, what it refuses to start with, its end.

use super::*;
use crate::config::{
    AnomalySection, ApiSection, AuditSection, ClusterSection, Engine, HttpSection, LimitsSection, LogSection,
    NodeSection, PeerSection, SecuritySection, StorageSection, TimingSection,
};
use hapax_client::{ClaimReply, ClaimRequest, Client, ClientConfig, CompleteReply};
use hapax_core::request::CompleteAsk;
use hapax_core::{Outcome, OutcomeClass, Payload, PolicyTable};
use hapax_host::stop::StopFlag;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{BootRecord, BootReport, KnownBootRecord};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// A configuration of one node in `dir`, and its ports.
async fn node(dir: &Path) -> (Config, Ports) {
    let mut config = Config {
        node: NodeSection {
            name: "node-1".to_owned(),
            data_dir: dir.join("data"),
            client_listen: "127.0.0.1:0".to_owned(),
            peer_listen: "127.0.0.1:0".to_owned(),
            threads: None,
            zone: None,
        },
        cluster: ClusterSection {
            id: "00112233445566778899aabbccddeeff".to_owned(),
            shards: 4,
            replication: Some(1),
            nodes: Vec::new(),
            join: Vec::new(),
            founding: None,
            spread_leaders: false,
            protocol_version: None,
        },
        storage: StorageSection { engine: Engine::Fjall, reserve_bytes: 0, ..StorageSection::default() },
        timing: TimingSection {
            heartbeat_ms: 50,
            election_min_ms: 450,
            election_max_ms: 600,
            shutdown_ms: 2_000,
        },
        limits: LimitsSection::default(),
        metrics: Default::default(),
        explain: Default::default(),
        tracing: Default::default(),
        http: HttpSection { listen: "127.0.0.1:0".to_owned(), ..HttpSection::default() },
        api: ApiSection { listen: "127.0.0.1:0".to_owned() },
        security: SecuritySection::default(),
        audit: AuditSection::default(),
        log: LogSection::default(),
        anomaly: AnomalySection::default(),
        policies: PolicyTable::default(),
        region: None,
    };
    let ports = Ports::bind(&config).await.unwrap();
    config.cluster.nodes.push(PeerSection {
        name: "node-1".to_owned(),
        peer: ports.peer.local_addr().unwrap().to_string(),
        client: ports.client.local_addr().unwrap().to_string(),
        zone: String::new(),
    });
    (config, ports)
}

async fn start(config: Config, ports: Ports) -> anyhow::Result<Running> {
    let mut world = World::real();
    // So that records are in tables soon.
    world.tuning.records.engine.table_bytes_min = 1;
    let started = Running::start_and_init(config, world, ports, StopFlag::new()).await?;
    Ok(started.expect("nobody told it to stop"))
}

async fn get(addr: std::net::SocketAddr, path: &str) -> String {
    let mut stream = tokio::net::TcpStream::connect(addr).await.unwrap();
    stream
        .write_all(format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").as_bytes())
        .await
        .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    answer
}

async fn ready(addr: std::net::SocketAddr) {
    let ready = async {
        while !get(addr, "/readyz").await.starts_with("HTTP/1.1 200") {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), ready).await.expect("the node becomes ready");
}

async fn claim(addr: &str) -> ClaimReply {
    let client = Client::connect(ClientConfig::from_list(addr)).await.unwrap();
    let address = hapax_client::address("acme", "pay", "k").unwrap();
    let claim =
        ClaimRequest::new(address.clone()).manual_mark().fingerprint(hapax_client::fingerprint::bytes(b""));
    let reply = client.claim(claim).await.unwrap().reply;
    if let ClaimReply::Granted(granted) = &reply {
        let outcome = Outcome {
            class: OutcomeClass::Success,
            result: "paid".into(),
            metadata: hapax_core::Metadata::default(),
        };
        let complete = CompleteAsk { address, token: granted.token, outcome, retention_ms: None };
        let completed = client.complete(complete).await.unwrap().reply;
        assert!(matches!(completed, CompleteReply::Completed(_)), "{completed:?}");
    }
    reply
}

/// Those that only a node with certificates has; its system test looks for them.
const OF_SECURE_NODES: [&str; 3] =
    ["hapax_audit_failed", "hapax_certificate_expires_seconds", "hapax_security_reload_failed"];

/// It has a sample only while a claim is in doubt.
const OF_DOUBTS: &str = "hapax_in_doubt_oldest_timestamp_seconds";

/// Every other metric of a node that a rule or an alert reads.
fn metrics_of_rules() -> std::collections::BTreeSet<String> {
    let rules = concat!(
        include_str!("../../../../deploy/prometheus/rules.yml"),
        include_str!("../../../../deploy/prometheus/alerts.yml")
    );
    let words = rules.split(|c: char| !c.is_ascii_alphanumeric() && c != '_' && c != ':');
    let of_nodes = words.filter(|word| {
        word.starts_with("hapax_")
            && !word.starts_with("hapax_gateway_")
            && !word.starts_with("hapax_region_")
            && !word.starts_with("hapax_archive_")
    });
    let of_nodes = of_nodes.filter(|word| !OF_SECURE_NODES.contains(word) && *word != OF_DOUBTS);
    of_nodes.map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_serves_stops_and_remembers() {
    let dir = tempfile::tempdir().unwrap();
    let (config, ports) = node(dir.path()).await;
    let (client, http) = (config.cluster.nodes[0].client.clone(), ports.http.local_addr().unwrap());
    let running = start(config.clone(), ports).await.unwrap();
    ready(http).await;
    assert!(matches!(claim(&client).await, ClaimReply::Granted(_)));

    let metrics = get(http, "/metrics").await;
    for name in metrics_of_rules() {
        let found = metrics.lines().any(|line| {
            line.strip_prefix(name.as_str())
                .is_some_and(|rest| rest.starts_with('{') || rest.starts_with(' '))
        });
        assert!(found, "a rule reads {name}, which the node does not have");
    }
    assert!(metrics.contains("hapax_operations_total{reply=\"granted\",verb=\"claim\"} 1\n"), "{metrics}");
    running.stop().await.unwrap();

    let (again, ports) = again(&config).await;
    let http = ports.http.local_addr().unwrap();
    let running = start(again, ports).await.unwrap();
    ready(http).await;
    match claim(&client).await {
        ClaimReply::Replayed(replayed) => assert_eq!(replayed.result, Payload::from("paid")),
        other => panic!("not remembered: {other:?}"),
    }
    running.stop().await.unwrap();
}

/// Why a node refuses to start.
async fn refusal(config: Config, ports: Ports) -> String {
    match start(config, ports).await {
        Ok(_) => panic!("it started"),
        Err(error) => format!("{error:#}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_does_not_fit_the_data_directory_is_refused_and_nothing_is_lost() {
    let dir = tempfile::tempdir().unwrap();
    let (config, ports) = node(dir.path()).await;
    let running = start(config.clone(), ports).await.unwrap();

    let (twin, ports) = node(dir.path()).await;
    let text = refusal(twin, ports).await;
    assert!(text.contains("node.data_dir") && text.contains("in use"), "{text}");
    running.stop().await.unwrap();

    let (mut other, ports) = node(dir.path()).await;
    other.cluster.id = "ff".repeat(16);
    let text = refusal(other, ports).await;
    assert!(text.contains("node.data_dir") && text.contains("belongs to cluster"), "{text}");

    let (mut other, ports) = node(dir.path()).await;
    other.cluster.shards = 8;
    assert!(refusal(other, ports).await.starts_with("cluster.shards: the cluster was formed with 4"));

    let (mut other, ports) = node(dir.path()).await;
    other.node.name = "node-2".to_owned();
    other.cluster.nodes[0].name = "node-2".to_owned();
    let text = refusal(other, ports).await;
    assert!(text.contains("the directory of another node, node-1"), "{text}");

    std::fs::write(dir.path().join("data/identity"), b"garbage").unwrap();
    let (other, ports) = node(dir.path()).await;
    let text = refusal(other, ports).await;
    assert!(text.contains("identity file") && text.contains("damaged"), "{text}");
}

/// Binds a port of a node that has stopped. The task that listened there may still be ending.
async fn bind_again(addr: &str) -> tokio::net::TcpListener {
    let bound = async {
        loop {
            match tokio::net::TcpListener::bind(addr).await {
                Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => tokio::task::yield_now().await,
                bound => return bound.unwrap(),
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(30), bound).await.expect("the port is released")
}

/// A node's configuration and ports again, as after a restart of its process.
async fn again(config: &Config) -> (Config, Ports) {
    let peer = &config.cluster.nodes[0];
    let ports = Ports {
        client: bind_again(&peer.client).await,
        peer: bind_again(&peer.peer).await,
        http: tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap(),
        api: tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap(),
        region: None,
    };
    (config.clone(), ports)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_data_directory_is_refused_ends_by_itself_at_each_start() {
    let dir = tempfile::tempdir().unwrap();
    let (config, ports) = node(dir.path()).await;
    drop(ports);
    for is_first in [true, false] {
        let ((config, ports), mut world, stop) = (again(&config).await, World::real(), StopFlag::new());
        world.tuning.timing.refused_ms = 0;
        let running = Running::start_and_init(config, world, ports, stop.clone()).await.unwrap().unwrap();
        if is_first {
            // A peer reports a later start of this node.
            let context = running.node().context();
            let boot_record = BootRecord { start: 9, ..BootRecord::default() };
            let known = vec![KnownBootRecord { node: context.config.node.as_u64(), boot_record }];
            context
                .boot_records
                .receive(NodeId::from_u64(7 << 20), &BootReport { known, ..BootReport::default() })
                .await;
        }
        tokio::time::timeout(Duration::from_secs(30), stop.raised()).await.expect("it stops itself");
        let text = format!("{:#}", running.stop().await.unwrap_err());
        assert!(text.contains("this data directory is older"), "{text}");
    }
}

fn largest_table(keyspaces: &Path) -> std::path::PathBuf {
    // The first one has the names of the others.
    let keyspaces = std::fs::read_dir(keyspaces).unwrap().flatten().filter(|it| it.file_name() != "0");
    let tables = keyspaces.map(|keyspace| keyspace.path().join("tables"));
    let tables = tables.filter_map(|tables| std::fs::read_dir(tables).ok()).flatten().flatten();
    tables.map(|table| table.path()).max_by_key(|table| table.metadata().map_or(0, |it| it.len())).unwrap()
}

/// The log was purged, so that only the records have the results: they must not go because they cannot be read now.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_node_with_damaged_records_refuses_to_start_and_leaves_them() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, ports) = node(dir.path()).await;
    config.cluster.shards = 1;
    config.limits.log_entries_per_shard = 16;
    let (addr, http) = (config.cluster.nodes[0].client.clone(), ports.http.local_addr().unwrap());
    let running = start(config.clone(), ports).await.unwrap();
    ready(http).await;
    assert!(matches!(claim(&addr).await, ClaimReply::Granted(_)));
    let client = Client::connect(ClientConfig::from_list(&addr)).await.unwrap();
    let purged = async {
        for n in 0.. {
            let address = hapax_client::address("acme", "pay", format!("other-{n}")).unwrap();
            client
                .claim(
                    ClaimRequest::new(address)
                        .manual_mark()
                        .fingerprint(hapax_client::fingerprint::bytes(b"")),
                )
                .await
                .unwrap();
            let metrics = get(http, "/metrics").await;
            let purged =
                metrics.lines().find_map(|line| line.strip_prefix("hapax_shard_purged_index{shard=\"0\"} "));
            if purged.is_some_and(|index| index != "0") {
                return;
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(60), purged).await.expect("the log is purged");
    running.stop().await.unwrap();

    let manifest = dir.path().join("data/records/fjall/keyspaces/0/current");
    let whole = std::fs::read(&manifest).unwrap();
    std::fs::write(&manifest, b"garbage").unwrap();
    for _ in 0..2 {
        let (config, ports) = again(&config).await;
        let text = refusal(config, ports).await;
        assert!(text.contains("damaged") && text.contains("is left unchanged"), "{text}");
    }
    std::fs::write(&manifest, whole).unwrap();

    // A table that a merge could not read, which has ended the process.
    let table = largest_table(&dir.path().join("data/records/fjall/keyspaces"));
    let whole = std::fs::read(&table).unwrap();
    let mut damaged = whole.clone();
    damaged[60] ^= 1;
    std::fs::write(&table, damaged).unwrap();
    std::fs::write(dir.path().join("data/records/engine-failed"), b"").unwrap();
    for _ in 0..2 {
        let (config, ports) = again(&config).await;
        let text = refusal(config, ports).await;
        assert!(text.contains("the records of shard 0 are unreadable"), "{text}");
        assert!(text.contains("is left unchanged"), "{text}");
    }
    std::fs::write(&table, whole).unwrap();
    let (config, ports) = again(&config).await;
    let http = ports.http.local_addr().unwrap();
    let running = start(config, ports).await.unwrap();
    ready(http).await;
    assert!(matches!(claim(&addr).await, ClaimReply::Replayed(_)), "nothing was lost");
    running.stop().await.unwrap();
}

#[tokio::test]
async fn a_taken_port_names_its_field() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, ports) = node(dir.path()).await;
    config.node.peer_listen = ports.peer.local_addr().unwrap().to_string();
    let text = format!("{:#}", Ports::bind(&config).await.unwrap_err());
    assert!(text.starts_with("node.peer_listen: cannot listen on 127.0.0.1:"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_waits_for_others_says_so_and_can_be_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, ports) = node(dir.path()).await;
    // Ports of listeners that are gone: nobody answers there.
    let gone = node(dir.path()).await.0.cluster.nodes[0].clone();
    for (number, port) in [(2, gone.peer), (3, gone.client)] {
        let name = format!("node-{number}");
        let client = format!("127.0.0.1:{number}");
        config.cluster.nodes.push(PeerSection { name, peer: port, client, zone: String::new() });
    }
    config.cluster.replication = Some(3);
    let http = ports.http.local_addr().unwrap();
    let stop = StopFlag::new();
    let starting = tokio::spawn(Running::start(config, World::real(), ports, stop.clone()));
    let reported = async {
        loop {
            let answer = get(http, "/readyz").await;
            assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
            if answer.contains("or for `hapax init`; asked node-2") {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), reported).await.expect("it tells whom it waits for");
    stop.raise();
    let ended = tokio::time::timeout(Duration::from_secs(30), starting).await.expect("it stops").unwrap();
    assert!(ended.unwrap().is_none());
}

/// A quarantine is for good, so a disk that fails for some seconds must cause none.
#[tokio::test(start_paused = true)]
async fn a_log_that_cannot_be_read_for_some_seconds_is_opened_again_and_is_whole() {
    use hapax_store::disk::{Disk as _, SimDisk};
    use std::sync::Arc;

    let dir = tempfile::tempdir().unwrap();
    let (config, _ports) = node(dir.path()).await;
    let disk = SimDisk::new();
    let world = World { disk: Arc::new(disk.clone()), ..World::real() };
    let id = hapax_store::log::GroupId { shard: 0, replica: 1 };
    let (log, writer) = storage::open_log(&config, &world).await.unwrap();
    let writer = tokio::spawn(writer.run_inline(|_| std::future::pending()));
    log.create_group(id).save_vote(bytes::Bytes::from_static(b"vote")).await.unwrap();
    log.flush_and_stop().await.unwrap();
    writer.await.unwrap();
    drop(log);

    let dir = config.node.data_dir.join("log");
    let names = disk.list(&dir).unwrap();
    let segment = dir.join(names.iter().find(|name| name.ends_with(".log")).unwrap());
    // More often than one opening tries. The first write stands behind the header and its copy.
    assert!(disk.fail_reads(&segment, 8192..8193, 10));
    let began = tokio::time::Instant::now();
    let (log, _writer) = storage::open_log(&config, &world).await.unwrap();
    assert!(began.elapsed() >= Duration::from_secs(5), "the disk was given time");
    assert_eq!(log.group(id).state().unwrap().vote.as_deref(), Some(b"vote".as_slice()));
}

/// What each shard may keep in memory must not add up over many shards.
#[tokio::test]
async fn shards_share_what_a_node_keeps_of_its_log_in_memory() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, _ports) = node(dir.path()).await;
    for (shards, mib) in [(1, 4), (64, 256), (1024, 256)] {
        config.cluster.shards = shards;
        let each = storage::log_config(&config, &World::real()).cache_bytes_per_group;
        assert_eq!(each * usize::try_from(shards).unwrap(), mib << 20, "{shards} shards");
    }
}
