//! What a test cluster is made of, and each node's configuration as a person would write it.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// A cluster to be.
#[derive(Clone, Debug)]
pub struct Spec {
    /// Nodes: 1, 3, 5 or 7.
    pub nodes: usize,
    /// Nodes beside those, which join the cluster once they are launched.
    pub joining: usize,
    /// Data shards.
    pub shards: u32,
    /// Failure domains, one a node; none where empty.
    pub zones: Vec<&'static str>,
    /// Whether every node leads its share of the shards, so that a test which strikes any node strikes a leader.
    pub spread_leaders: bool,
    /// `fjall` or `sled`.
    pub engine: &'static str,
    /// More configuration for every node, TOML.
    pub extra: String,
    /// Where each node listens; this machine's loopback where empty.
    pub hosts: Vec<String>,
    /// Environment of every node, beside what it inherits.
    pub environment: Vec<(&'static str, String)>,
    /// Whether disks and clocks of the nodes can be made to fail: see [`crate::TestCluster::order`].
    pub faulty: bool,
    /// Whether the first program is of a version without an HTTP API, which refuses its section. Newer ones are given its
    /// port by the environment.
    pub is_older: bool,
    /// Whether everybody proves who they are: TLS, roles and an audit log.
    pub secure: bool,
    /// A program and its arguments by which each node is started; none where empty.
    pub through: Vec<Vec<String>>,
    /// Where the cluster's directory is made; [`crate::files::temporary_on_disk`] where absent.
    pub dir: Option<PathBuf>,
    /// Whether the ends of the nodes' logs are kept back where the cluster ends without [`crate::TestCluster::finish`].
    pub quiet: bool,
}

impl Spec {
    /// So many nodes with 16 shards, spread leaders, the default engine, and nothing special.
    #[must_use]
    pub fn nodes(nodes: usize) -> Self {
        Self {
            nodes,
            joining: 0,
            shards: 16,
            zones: Vec::new(),
            spread_leaders: true,
            engine: "fjall",
            extra: String::new(),
            hosts: Vec::new(),
            environment: Vec::new(),
            faulty: false,
            is_older: false,
            secure: false,
            through: Vec::new(),
            dir: None,
            quiet: false,
        }
    }

    /// With so many shards.
    #[must_use]
    pub fn shards(self, shards: u32) -> Self {
        Self { shards, ..self }
    }

    /// With nodes that join later.
    #[must_use]
    pub fn joining(self, joining: usize) -> Self {
        Self { joining, ..self }
    }

    /// With a failure domain for each node.
    #[must_use]
    pub fn zones(self, zones: &[&'static str]) -> Self {
        Self { zones: zones.to_vec(), ..self }
    }

    /// With an address for each node.
    #[must_use]
    pub fn hosts(self, hosts: Vec<String>) -> Self {
        Self { hosts, ..self }
    }

    /// Where node `i` listens.
    #[must_use]
    pub fn host(&self, i: usize) -> &str {
        self.hosts.get(i).map_or("127.0.0.1", String::as_str)
    }

    /// With an environment variable for every node.
    #[must_use]
    pub fn environment(mut self, name: &'static str, value: &str) -> Self {
        self.environment.push((name, value.to_owned()));
        self
    }

    /// With disks and clocks that can be made to fail.
    #[must_use]
    pub fn faulty(self) -> Self {
        Self { faulty: true, ..self }
    }

    /// With TLS, roles and an audit log.
    #[must_use]
    pub fn secure(self) -> Self {
        Self { secure: true, ..self }
    }

    /// With more configuration for every node.
    #[must_use]
    pub fn extra(self, toml: &str) -> Self {
        Self { extra: format!("{}{toml}\n", self.extra), ..self }
    }

    /// Node `i` (from 0) with its data under `data_dir` and ports counted from `base`.
    #[must_use]
    pub fn config(&self, i: usize, cluster: &str, base: u16, data_dir: &Path) -> String {
        let addr = |kind: usize, i: usize| format!("{}:{}", self.host(i), usize::from(base) + kind + i + 1);
        let mut text = format!(
            "[node]\nname = \"{}\"\ndata_dir = \"{}\"\nclient_listen = \"{}\"\n\
             peer_listen = \"{}\"\n\n[http]\nlisten = \"{}\"\n\n\
             {}[cluster]\nid = \"{cluster}\"\nshards = {}\n",
            name(i),
            data_dir.display(),
            addr(0, i),
            addr(10, i),
            addr(20, i),
            if self.is_older { String::new() } else { format!("[api]\nlisten = \"{}\"\n\n", addr(30, i)) },
            self.shards,
        );
        if self.spread_leaders && !self.is_older {
            text.push_str("spread_leaders = true\n");
        }
        let founders = 0..self.nodes;
        let joins = !founders.contains(&i);
        if joins {
            let others = (0..self.nodes + self.joining).filter(|other| *other != i);
            let _infallible =
                writeln!(text, "join = {:?}", others.map(|other| addr(10, other)).collect::<Vec<_>>());
        }
        for peer in if joins { i..i + 1 } else { founders } {
            let zone = self.zones.get(peer).copied().unwrap_or_default();
            let (peer_addr, client_addr) = (addr(10, peer), addr(0, peer));
            let name = name(peer);
            // Writing to a string cannot fail.
            let _infallible = write!(
                text,
                "\n[[cluster.nodes]]\nname = \"{name}\"\npeer = \"{peer_addr}\"\n\
                 client = \"{client_addr}\"\nzone = \"{zone}\"\n"
            );
        }
        if self.secure {
            // Relative to the configuration, as a person writes it.
            let _infallible = write!(text, "\n[security]\ndir = \"../pki/{}\"\n", name(i));
        } else if !self.is_older {
            text.push_str("\n[security]\nopen = true\n");
        }
        let _infallible = write!(text, "\n[storage]\nengine = \"{}\"\n", self.engine);
        text.push_str(&self.extra);
        text
    }
}

/// Node `i`'s name, from 0.
#[must_use]
pub fn name(i: usize) -> String {
    format!("node-{}", i + 1)
}
