//! The nodes of a chaos run: real processes behind the proxy, each of which can be made to fail.

use super::boot_records::{self, Told};
use super::kind::Mix;
use super::network::{Location, Network};
use super::small_disk::SmallDisk;
use super::watch::Node as Seen;
use super::wires::Wires;
use crate::certificates::{ALL, use_everywhere};
use crate::process::NodeProcess;
use crate::spec::name;
use crate::{Spec, TestCluster};
use anyhow::{Context as _, Result, ensure};
use std::ops::Deref;
use std::path::{Path, PathBuf};

/// A cluster under chaos.
#[derive(Debug)]
pub struct Fleet {
    cluster: TestCluster,
    /// The faulty network.
    pub network: Network,
    /// Held while a fault does something to a node's process.
    pub seats: Vec<tokio::sync::Mutex<()>>,
    /// Held while a fault has a node's disk; the same for its clock.
    pub disks: Vec<tokio::sync::Mutex<()>>,
    /// Held while a node is away until the others have done something: two such nodes would wait for each other.
    pub away: tokio::sync::Mutex<()>,
    /// Held by what may not meet a fault of the network.
    pub links: tokio::sync::RwLock<()>,
    /// Held by what may not meet a wrong clock.
    pub clocks: tokio::sync::RwLock<()>,
    /// The node whose data is on a file system of its own.
    pub small_disk: Option<SmallDisk>,
    /// Whether every node leads some shards; otherwise they gather on one while the load allows.
    pub spreads_leaders: bool,
}

impl Deref for Fleet {
    type Target = TestCluster;

    fn deref(&self) -> &TestCluster {
        &self.cluster
    }
}

impl Fleet {
    /// Starts a cluster with what these groups of faults need, and waits until all nodes are ready.
    ///
    /// # Errors
    /// When one is not.
    pub async fn start(program: &Path, spec: Spec, mixes: &[Mix]) -> Result<Self> {
        let (nodes, mut spec, mut host) = (spec.nodes, spec.faulty(), "127.0.0.1");
        if mixes.contains(&Mix::Packets) {
            let wires = Wires::lay(nodes)?;
            spec = Spec { through: (0..nodes).map(Wires::through).collect(), ..spec.hosts(wires.hosts()) };
            host = Wires::host();
        }
        let spreads_leaders = spec.spread_leaders;
        let cluster = TestCluster::prepare(program, spec)?;
        if let Ok(certificates) = cluster.certificates() {
            use_everywhere(&certificates.of(ALL))?;
        }
        let small_disk =
            mixes.contains(&Mix::Volumes).then(|| SmallDisk::give(&cluster, nodes - 1)).transpose()?;
        let addrs = |of: &dyn Fn(usize) -> String| (0..nodes).map(of).collect::<Vec<_>>();
        let (peers, clients) = (addrs(&|i| cluster.peer_addr(i)), addrs(&|i| cluster.client_addr(i)));
        let network = Network::open(host, &peers, &clients).await?;
        for i in 0..nodes {
            let addr = |from: Location, to: usize| network.addr(from, to).to_owned();
            cluster.reroute(i, |j| addr(Location::Node(i), j), |j| addr(Location::Clients, j))?;
        }
        cluster.launch_all()?;
        cluster.init().await?;
        cluster.all_ready().await?;
        let seats = || (0..nodes).map(|_| tokio::sync::Mutex::new(())).collect();
        Ok(Self {
            cluster,
            network,
            seats: seats(),
            disks: seats(),
            away: tokio::sync::Mutex::default(),
            links: tokio::sync::RwLock::new(()),
            clocks: tokio::sync::RwLock::new(()),
            small_disk,
            spreads_leaders,
        })
    }

    /// Where clients reach the nodes: all through the proxy.
    #[must_use]
    pub fn proxied(&self) -> Vec<String> {
        (0..self.len()).map(|i| self.network.addr(Location::Clients, i).to_owned()).collect()
    }

    /// Where clients reach the nodes without the proxy.
    #[must_use]
    pub fn direct(&self) -> Vec<String> {
        (0..self.len()).map(|i| self.client_addr(i)).collect()
    }

    /// Starts another process of node `i`, with ports of its own, over the copy of its data directory in `dir/data`.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn launch_twin(&self, i: usize, dir: &Path) -> Result<Twin> {
        let mut config = std::fs::read_to_string(self.config_file(i))?;
        let mut own = [self.client_addr(i), self.peer_addr(i), self.http_addr(i), self.api_addr(i)];
        config = config.replace(&*self.data_dir(i).to_string_lossy(), &dir.join("data").to_string_lossy());
        for addr in &mut own {
            let beside = port_after(addr, self.len())?;
            config = config.replace(&format!("\"{addr}\""), &format!("\"{beside}\""));
            *addr = beside;
        }
        let ([client, _, http, _], file, log) = (own, dir.join("node.toml"), dir.join("log"));
        std::fs::write(&file, config)?;
        let process = NodeProcess::start(self.node_command(i, &file), &log)?;
        Ok(Twin { process, client, http, log })
    }

    /// What node `i` tells of the lives of all.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn boot_records(&self, i: usize) -> Result<Told> {
        boot_records::ask(&self.peer_addr(i), self.id()).await
    }

    /// What node `i` shows of itself.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn seen(&self, i: usize) -> Result<Seen> {
        self.metrics(i).await.map(Seen)
    }

    /// The end of a run: no node has panicked.
    ///
    /// # Errors
    /// When one has.
    pub fn check_logs(&self) -> Result<()> {
        for i in 0..self.len() {
            let log = self.log(i);
            let line = log.lines().find(|line| line.contains("panicked at"));
            ensure!(line.is_none(), "{} has panicked: {}", name(i), line.unwrap_or_default());
        }
        Ok(())
    }

    /// Copies what the nodes have logged.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn keep_logs(&self, dir: &Path) -> Result<()> {
        for i in 0..self.len() {
            std::fs::copy(self.log_file(i), dir.join(format!("{}.log", name(i))))?;
        }
        Ok(())
    }

    /// Ends all processes and removes their directories.
    pub fn remove(self) {
        for i in 0..self.len() {
            // It may have ended already.
            let _gone = self.kill(i);
        }
        // Before the directory that it is mounted on is removed.
        drop(self.small_disk);
        // Whether the run went well is told by its report, with the logs kept.
        self.cluster.end();
    }
}

/// A second process of a node, over a copy of its data; killed when this is dropped.
#[derive(Debug)]
pub struct Twin {
    /// The process.
    pub process: NodeProcess,
    /// Where clients would reach it.
    pub client: String,
    /// Where its metrics and health are.
    pub http: String,
    /// What it logs.
    pub log: PathBuf,
}

/// The address whose port is higher by so many: each kind of port has room for seven nodes.
fn port_after(addr: &str, by: usize) -> Result<String> {
    let (host, port) = addr.rsplit_once(':').context("an address without a port")?;
    Ok(format!("{host}:{}", port.parse::<usize>()? + by))
}
