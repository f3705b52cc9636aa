//! A cluster whose network or disks are slower than this machine's.
//!
//! Contract: the program is not changed, so any build can be measured. Peers connect through a [`DelayProxy`], and `strace`
//! delays the return of each sync. Clients connect directly.

use super::delay_proxy::DelayProxy;
use super::find;
use anyhow::{Context as _, Result};
use hapax_nodes::{Spec, TestCluster};
use std::path::Path;
use std::time::Duration;

/// What is added to this machine's own times.
#[derive(Clone, Copy, Debug, Default)]
pub struct Delays {
    /// To the way from one node to another.
    pub peer: Option<Duration>,
    /// To each sync.
    pub sync: Option<Duration>,
}

/// A running cluster with its delays.
#[derive(Debug)]
pub struct Slowed {
    /// Its nodes.
    pub nodes: TestCluster,
    _proxy: Option<DelayProxy>,
}

impl Slowed {
    /// Starts one, and waits until every node is ready.
    ///
    /// # Errors
    /// When a node does not become ready in time, or `strace` is needed and not installed.
    pub async fn start(program: &Path, mut spec: Spec, delays: Delays) -> Result<Self> {
        if let Some(delay) = delays.sync {
            spec.through = vec![strace(delay)?; spec.nodes];
        }
        let nodes = TestCluster::prepare(program, spec)?;
        let peers: Vec<_> = (0..nodes.len()).map(|i| nodes.peer_addr(i)).collect();
        let proxy = delays.peer.map(|delay| DelayProxy::start(&peers, delay)).transpose()?;
        if let Some(proxy) = &proxy {
            for i in 0..nodes.len() {
                nodes.reroute(i, |j| proxy.addresses()[j].to_string(), |j| nodes.client_addr(j))?;
            }
        }
        nodes.launch_all()?;
        nodes.all_ready().await?;
        Ok(Self { nodes, _proxy: proxy })
    }
}

/// The command that runs a program with delayed syncs. With its seccomp filter, other system calls do not stop.
fn strace(delay: Duration) -> Result<Vec<String>> {
    let program = find("strace").context("slow syncs need strace; apt-get install strace")?;
    let inject = format!("--inject=fsync,fdatasync:delay_exit={}", delay.as_micros());
    let options =
        ["--follow-forks", "--seccomp-bpf", "--output=/dev/null", "--trace=fsync,fdatasync", &inject];
    Ok([program.display().to_string()].into_iter().chain(options.map(str::to_owned)).collect())
}
