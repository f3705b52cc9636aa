//! The ports, directories and configurations of the nodes.

use anyhow::bail;
use hapax_core::PolicyTable;
use hapax_server::config::{
    AnomalySection, ApiSection, AuditSection, ClusterSection, Config, Engine, ExplainSection, HttpSection,
    LimitsSection, LogSection, MetricsSection, NodeSection, PeerSection, SecuritySection, StorageSection,
    TimingSection, TracingSection,
};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

/// The client with all roles in a secure cluster.
pub(super) const USER: &str = "dev";

/// The highest number of a node.
const NODES_MAX: u16 = 7;

/// The parameters of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    /// The number of nodes: 1, 3, 5 or 7.
    pub(crate) nodes: u16,
    /// The directory for everything; an absolute path.
    pub(crate) dir: PathBuf,
    /// The port from which all others are derived; at most 65 500.
    pub(crate) base_port: u16,
    /// The number of data shards.
    pub(crate) shards: u32,
    /// The record store's engine.
    pub(crate) engine: Engine,
    /// The number of threads of each node: see [`Plan::share_of`].
    pub(crate) threads: u16,
    /// Whether TLS and authentication are on.
    pub(crate) secure: bool,
    /// Whether a made-up shop sends traffic.
    pub(crate) demo: bool,
    /// Whether all ports but those for peers listen on all addresses.
    pub(crate) listen_all: bool,
}

/// The ports of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ports {
    pub(super) client: SocketAddr,
    pub(super) peer: SocketAddr,
    pub(super) http: SocketAddr,
    pub(super) api: SocketAddr,
}

impl Plan {
    /// Each node's share of the machine's cores, at least one: more threads would only compete with each other.
    #[must_use]
    pub(crate) fn share_of(cores: usize, nodes: u16) -> u16 {
        u16::try_from(cores / usize::from(nodes.max(1))).unwrap_or(u16::MAX).clamp(1, 1024)
    }

    /// The nodes' numbers, from 1.
    pub(super) fn numbers(&self) -> std::ops::RangeInclusive<u16> {
        1..=self.nodes
    }

    pub(super) fn name(number: u16) -> String {
        format!("node-{number}")
    }

    /// The node's own directory.
    pub(super) fn node_dir(&self, number: u16) -> PathBuf {
        self.dir.join(Self::name(number))
    }

    /// The node's configuration. The node runs as long as this file exists.
    pub(super) fn config_file(&self, number: u16) -> PathBuf {
        self.node_dir(number).join("config.toml")
    }

    /// The numbers of the nodes that the directory has now.
    pub(super) fn present(&self) -> Vec<u16> {
        (1..=NODES_MAX).filter(|number| self.config_file(*number).exists()).collect()
    }

    /// The directory with the certificates.
    pub(super) fn pki(&self) -> PathBuf {
        self.dir.join("pki")
    }

    /// The directory with the user's certificate in a secure cluster.
    pub(super) fn user(&self) -> PathBuf {
        self.pki().join(USER)
    }

    pub(super) fn ports(&self, number: u16) -> Ports {
        let at = |offset: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, self.base_port + offset + number));
        Ports { client: at(0), peer: at(10), http: at(20), api: at(30) }
    }

    /// The node's configuration in this cluster. The first `founders` nodes found it; the others join it.
    pub(super) fn config(&self, number: u16, cluster: &str, founders: u16) -> Config {
        let (own, joins) = (self.ports(number), number > founders);
        let peer = |number: u16| PeerSection {
            name: Self::name(number),
            peer: self.ports(number).peer.to_string(),
            client: self.ports(number).client.to_string(),
            zone: String::new(),
        };
        let listen = |local: SocketAddr| {
            let ip = if self.listen_all { Ipv4Addr::UNSPECIFIED.into() } else { local.ip() };
            SocketAddr::new(ip, local.port()).to_string()
        };
        Config {
            node: NodeSection {
                name: Self::name(number),
                data_dir: self.node_dir(number).join("data"),
                client_listen: listen(own.client),
                peer_listen: own.peer.to_string(),
                threads: Some(self.threads),
                zone: None,
            },
            cluster: ClusterSection {
                id: cluster.to_owned(),
                shards: self.shards,
                replication: None,
                founding: None,
                spread_leaders: false,
                protocol_version: None,
                nodes: if joins { vec![peer(number)] } else { (1..=founders).map(peer).collect() },
                join: (1..=self.nodes.max(3))
                    .filter(|it| joins && *it != number)
                    .map(|it| peer(it).peer)
                    .collect(),
            },
            storage: StorageSection { engine: self.engine, ..StorageSection::default() },
            // All nodes stop at the same time, so the last ones have no peer to transfer leadership to.
            timing: TimingSection { shutdown_ms: 2_000, ..TimingSection::default() },
            limits: LimitsSection::default(),
            http: HttpSection { listen: listen(own.http), ..HttpSection::default() },
            api: ApiSection { listen: listen(own.api) },
            security: SecuritySection {
                dir: self.secure.then(|| self.pki().join(Self::name(number))),
                open: !self.secure,
            },
            audit: AuditSection::default(),
            log: LogSection::default(),
            metrics: MetricsSection::default(),
            explain: ExplainSection::default(),
            tracing: TracingSection::default(),
            anomaly: AnomalySection::default(),
            policies: PolicyTable::default(),
            region: None,
        }
    }

    /// Checks that every port of these nodes is free, by binding it.
    ///
    /// # Errors
    /// Names the ports in use.
    pub(super) fn check_ports(&self, numbers: &[u16]) -> anyhow::Result<()> {
        let mut busy = Vec::new();
        for &number in numbers {
            let Ports { client, peer, http, api } = self.ports(number);
            let ports = [("clients", client), ("peers", peer), ("metrics", http), ("HTTP API", api)];
            for (what, address) in ports {
                if let Err(error) = TcpListener::bind(address) {
                    busy.push(format!("port {} ({what} of {}): {error}", address.port(), Self::name(number)));
                }
            }
        }
        if !busy.is_empty() {
            bail!("{}; choose others with --base-port", busy.join("; "));
        }
        Ok(())
    }

    /// The nodes in the format of `--cluster`.
    pub(super) fn cluster_flag(&self) -> String {
        let clients: Vec<String> =
            self.numbers().map(|number| self.ports(number).client.port().to_string()).collect();
        format!("127.0.0.1:{}", clients.join(","))
    }

    /// The address of the first node's status page.
    pub(super) fn page(&self) -> String {
        format!("{}://{}/", self.scheme(), self.ports(1).http)
    }

    fn scheme(&self) -> &'static str {
        if self.secure { "https" } else { "http" }
    }

    /// The message shown when the cluster is ready. `program` is the file of this program.
    pub(super) fn welcome(&self, program: &Path) -> String {
        let program = program.display();
        let cluster = match self.base_port {
            7400 if self.nodes == 3 => String::new(),
            _ => format!("  export HAPAX_CLUSTER={}\n", self.cluster_flag()),
        };
        let Ports { http, api, .. } = self.ports(1);
        let scheme = self.scheme();
        let nodes = match self.base_port {
            7400 if !self.secure => String::new(),
            _ => format!("  export HAPAX_NODES={scheme}://{api}\n"),
        };
        let user = self.user().display().to_string();
        let (security, curl) = if self.secure {
            let files = format!("--cacert {user}/ca.crt --cert {user}/own.crt --key {user}/own.key");
            (format!("  export HAPAX_SECURITY_DIR={user}\n"), format!("curl -s {files}"))
        } else {
            (String::new(), "curl -s".to_owned())
        };
        let page = self.page();
        let browser = if self.secure {
            format!(" (a browser must trust {user}/ca.crt, and needs a token: see `hapax token`)")
        } else {
            String::new()
        };
        format!(
            "ready: {} nodes, {} shards\n\nthe status page: {page}{browser}\n\ntry in another terminal:\n{cluster}{security}  \
             hapax claim payments.charge order-991\n  \
             echo paid | hapax complete payments.charge order-991 --token TOKEN --result -\n  \
             hapax claim payments.charge order-991\n  \
             hapax run jobs.hello today -- echo hello\n  \
             hapax status\n  \
             hapax console    # prints the link to a page that settles claims in doubt\n  \
             {curl} {scheme}://{http}/metrics\n\n\
             or from any language (docs/guides/http.md):\n{nodes}  \
             {curl} {scheme}://{api}/v1/claim --json \
             '{{\"operation\":\"payments.charge\",\"key\":\"order-992\",\"request\":{{\"amount\":1234}}}}'\n\n\
             (hapax is {program})\nCtrl-C ends it; the data stays in {}",
            self.nodes,
            self.shards,
            self.dir.display()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(base_port: u16) -> Plan {
        let dir = PathBuf::from("/tmp/x");
        Plan {
            nodes: 3,
            dir,
            base_port,
            shards: 16,
            engine: Engine::Sled,
            threads: 2,
            secure: false,
            demo: false,
            listen_all: false,
        }
    }

    #[test]
    fn a_node_gets_a_configuration_that_its_server_takes() {
        let config = plan(7400).config(2, "00112233445566778899aabbccddeeff", 3);
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), config.to_toml()).unwrap();
        let layers =
            hapax_server::config::Layers { file: Some(file.path().to_owned()), ..Default::default() };
        let loaded = hapax_server::config::load(&layers).unwrap();
        assert_eq!(loaded.node.client_listen, "127.0.0.1:7402");
        assert_eq!(loaded.node.peer_listen, "127.0.0.1:7412");
        assert_eq!(loaded.http.listen, "127.0.0.1:7422");
        assert_eq!(loaded.api.listen, "127.0.0.1:7432");
        assert_eq!(loaded.cluster.nodes[2].peer, "127.0.0.1:7413");
        assert_eq!((loaded.replication(), loaded.storage.engine), (3, Engine::Sled));
        assert_eq!(loaded.node.threads, Some(2));
    }

    #[test]
    fn nodes_share_the_cores_and_each_has_one() {
        let shares = [(2, 3), (8, 3), (8, 1), (1, 7), (100_000, 1)];
        let expected = [1, 2, 8, 1, 1024];
        assert_eq!(shares.map(|(cores, nodes)| Plan::share_of(cores, nodes)), expected);
    }

    #[test]
    fn a_busy_port_is_named() {
        // Any free port, as the client port of the first node.
        let held = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = held.local_addr().unwrap().port();
        let error = plan((port - 1).min(65_500)).check_ports(&[1, 2, 3]);
        if port <= 65_500 {
            let text = error.unwrap_err().to_string();
            assert!(text.contains(&format!("port {port} (clients of node-1)")), "{text}");
        }
    }

    #[test]
    fn what_to_try_names_the_cluster_only_where_it_is_not_the_default() {
        assert!(!plan(7400).welcome(Path::new("hapax")).contains("HAPAX_CLUSTER"));
        assert!(plan(9400).welcome(Path::new("hapax")).contains("HAPAX_CLUSTER=127.0.0.1:9401,9402,9403"));
        assert!(plan(9400).welcome(Path::new("hapax")).contains("HAPAX_NODES=http://127.0.0.1:9431"));
        let secure = Plan { secure: true, ..plan(7400) };
        assert!(secure.welcome(Path::new("hapax")).contains("HAPAX_NODES=https://127.0.0.1:7431"));
    }

    #[test]
    fn the_welcome_names_the_page() {
        assert!(plan(9400).welcome(Path::new("hapax")).contains("page: http://127.0.0.1:9421/\n"));
        let secure = Plan { secure: true, ..plan(7400) };
        assert!(secure.welcome(Path::new("hapax")).contains("page: https://127.0.0.1:7421/ ("));
    }
}
