//! `hapax gateway` in front of an [`Upstream`].

use super::free_ports;
use super::upstream::Upstream;
use crate::load::gateway::TENANT_HEADER;
use crate::load::tenants::Tenants;
use crate::load::work::Work;
use anyhow::{Context as _, Result};
use hapax_client::ClientConfig;
use hapax_nodes::http;
use hapax_nodes::process::NodeProcess;
use serde_json::json;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

/// Until a gateway must be ready.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// A gateway and its service; both end when this is dropped.
pub struct Protected {
    /// Where callers connect.
    pub address: SocketAddr,
    /// The gateway.
    pub process: NodeProcess,
    /// The service.
    pub upstream: Upstream,
    _dir: TempDir,
}

impl Protected {
    /// Starts both for the keys of `work`. A gateway has one tenant, so several become tenants below the first.
    ///
    /// # Errors
    /// When the gateway is not ready in time.
    pub async fn start(
        program: &Path,
        cluster: &ClientConfig,
        tenants: &Tenants,
        work: Arc<Work>,
    ) -> Result<Self> {
        let upstream = Upstream::start(work)?;
        let ports = free_ports(2)?;
        let [address, metrics] = [0, 1].map(|at: usize| SocketAddr::from((Ipv4Addr::LOCALHOST, ports[at])));
        let caller = if tenants.count() > 1 { format!("header:{TENANT_HEADER}") } else { "one".to_owned() };
        let mut fields = vec![
            ("listen", json!(address)),
            ("metrics", json!(metrics)),
            ("backend", json!(format!("http://{}", upstream.address()))),
            ("cluster", json!(cluster.seeds.join(","))),
            ("tenant", json!(tenants.first())),
            ("caller", json!(caller)),
        ];
        match &cluster.security {
            Some(dir) => fields.push(("security", json!(std::path::absolute(dir)?.to_string_lossy()))),
            None => fields.push(("open", json!(cluster.open))),
        }
        // Strings and booleans of JSON are those of TOML.
        let config: String = fields.iter().map(|(name, value)| format!("{name} = {value}\n")).collect();
        let dir = TempDir::with_prefix("hapax-gateway-").context("cannot make a directory")?;
        let file = dir.path().join("gateway.toml");
        std::fs::write(&file, config)?;
        let mut command = Command::new(program);
        command.arg("gateway").arg("--config").arg(file).arg("--end-with-stdin");
        let mut process = NodeProcess::start(command, &dir.path().join("log"))?;
        let metrics = metrics.to_string();
        process.until("the gateway to be ready", READY_TIMEOUT, async || http::ready(&metrics).await).await?;
        Ok(Self { address, process, upstream, _dir: dir })
    }
}
