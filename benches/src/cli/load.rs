//! `hapax-bench load`.

use super::{ExecuteArgs, beside, not_negative, positive, sizes, write};
use anyhow::{Result, ensure};
use clap::Args;
use hapax_bench::load::draw::Mix;
use hapax_bench::load::hapax::TENANT;
use hapax_bench::load::key_order::KeyOrder;
use hapax_bench::load::tenants::Tenants;
use hapax_bench::load::{Marking, Options};
use hapax_bench::scenario::nodes::{self, Role};
use hapax_bench::scenario::{self, Cluster, Plan, Via};
use hapax_bench::servers;
use hapax_bench::servers::slow::Delays;
use hapax_client::ClientConfig;
use hapax_nodes::Spec;
use std::io::Write as _;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Args, Debug)]
pub(crate) struct LoadArgs {
    /// Nodes of a cluster that runs, host:port,…; a port alone uses the previous host. Any subset will do. With `--via
    /// http`, the addresses of their HTTP API. One of its own is started where absent
    #[arg(long, value_name = "NODES", conflicts_with_all = ["nodes", "shards", "dir", "secure", "peer_delay_ms", "sync_delay_ms"])]
    cluster: Option<String>,
    /// The certificate to connect to it with
    #[arg(long, value_name = "DIR", requires = "cluster")]
    security_dir: Option<PathBuf>,
    /// Connect to it without certificates, even over a network
    #[arg(long, requires = "cluster", conflicts_with = "security_dir")]
    open: bool,
    /// Processes of that cluster, to measure what they use
    #[arg(long, value_name = "PID", value_delimiter = ',', requires = "cluster")]
    pids: Vec<u32>,
    /// The program to start as node and as gateway
    #[arg(long, value_name = "FILE", default_value_os_t = beside("hapax"))]
    program: PathBuf,
    /// How many nodes to start: 1, 3, 5 or 7
    #[arg(long, value_name = "NUMBER", default_value_t = 3)]
    nodes: u16,
    /// Shards of the cluster to start; the server's default where absent
    #[arg(long, value_name = "NUMBER")]
    shards: Option<u32>,
    /// Where the started cluster's data goes, and is removed from at the end; the system's temporary directory where
    /// absent
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Start it with certificates and TLS
    #[arg(long)]
    secure: bool,
    /// Delay all bytes between its nodes by this time, each way; a round trip takes twice that
    #[arg(long, value_name = "MS", value_parser = positive)]
    peer_delay_ms: Option<f64>,
    /// Add this time to each sync of its nodes; needs strace
    #[arg(long, value_name = "MS", value_parser = positive)]
    sync_delay_ms: Option<f64>,
    /// How the callers reach the cluster
    #[arg(long, value_name = "WAY", value_enum, default_value_t = Via::Native)]
    via: Via,
    /// The one node that callers over HTTP connect to; they are spread over all where absent
    #[arg(long, value_name = "ROLE", value_enum)]
    node: Option<Role>,
    #[command(flatten)]
    execute: ExecuteArgs,
    /// Whose keys are used
    #[arg(long, value_name = "PATH", default_value = TENANT)]
    tenant: String,
    /// Spread the keys over so many tenants; the nth gets 1/n as many as the first
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    tenants: u32,
    /// Run the load twice: alone, and beside another tenant that makes so many calls a second
    #[arg(long, value_name = "CALLS", value_parser = positive)]
    quiet_tenant: Option<f64>,
    /// Callers at once
    #[arg(long, value_name = "NUMBER", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=65_535))]
    workers: u32,
    /// Client handles that the callers share, each with connections of its own
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1024))]
    clients: u32,
    /// Begin so many calls a second, whatever the answers; as many as the callers can where absent
    #[arg(long, value_name = "CALLS", value_parser = positive)]
    rate: Option<f64>,
    /// Seconds that are measured
    #[arg(long, value_name = "SECONDS", default_value_t = 10.0, value_parser = positive)]
    seconds: f64,
    /// Seconds before that
    #[arg(long, value_name = "SECONDS", default_value_t = 2.0, value_parser = not_negative)]
    warm_up: f64,
    /// Percent of calls that ask for a completed key
    #[arg(long, value_name = "PERCENT", default_value_t = 20.0, value_parser = not_negative)]
    replays: f64,
    /// Percent of calls that claim a new key twice at once
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0, value_parser = not_negative)]
    duplicates: f64,
    /// How uneven replays are: 0 takes all keys alike, 1 the nth 1/n as often as the first
    #[arg(long, value_name = "EXPONENT", default_value_t = 0.0, value_parser = not_negative)]
    skew: f64,
    /// Where new keys fall among the earlier ones
    #[arg(long, value_name = "ORDER", value_enum, default_value_t)]
    keys: KeyOrder,
    /// Size of each result, or FROM-TO
    #[arg(long, value_name = "BYTES", default_value = "256", value_parser = sizes)]
    value_bytes: RangeInclusive<usize>,
    /// Completed keys that are read back at the end
    #[arg(long, value_name = "NUMBER", default_value_t = 1000)]
    read_back: usize,
    /// Draws the calls
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    seed: u64,
    /// How long a caller tries
    #[arg(long, value_name = "SECONDS", default_value_t = 10.0, value_parser = positive)]
    timeout: f64,
    /// Also write the figures here
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Say nothing while it runs
    #[arg(long)]
    quiet: bool,
}

impl LoadArgs {
    pub(crate) async fn run(&self) -> Result<bool> {
        self.check()?;
        // Found out before the run, not after it.
        write(self.json.as_deref(), "")?;
        let outcome = Box::pin(scenario::run(&self.plan()?)).await?;
        write(self.json.as_deref(), &(serde_json::to_string_pretty(&outcome)? + "\n"))?;
        std::io::stdout().write_all(outcome.text().as_bytes())?;
        Ok(outcome.is_right())
    }

    /// Refuses options that the chosen way would ignore.
    fn check(&self) -> Result<()> {
        ensure!(
            self.replays + self.duplicates <= 100.0,
            "--replays and --duplicates are more than 100 % together"
        );
        ensure!(self.node.is_none() || self.via == Via::Http, "--node needs --via http");
        ensure!(self.clients == 1 || self.via == Via::Native, "--clients needs --via native");
        let has_tls = self.secure || self.security_dir.is_some();
        ensure!(!(has_tls && self.via == Via::Http), "--via http does not support TLS");
        if self.via == Via::Gateway {
            ensure!(!self.execute.mark_apart, "--mark-apart cannot change how the gateway marks");
            ensure!(self.duplicates == 0.0, "--via gateway does not support --duplicates");
        }
        Ok(())
    }

    fn plan(&self) -> Result<Plan> {
        let cluster = match &self.cluster {
            Some(list) => {
                let (security, open) = (self.security_dir.clone(), self.open);
                let config = ClientConfig { security, open, ..ClientConfig::new(nodes::parse(list)?) };
                Cluster::Running { config, pids: self.pids.clone() }
            }
            None => {
                let spec = servers::hapax(self.nodes, self.shards, self.dir.clone());
                let time = |ms: f64| Duration::from_secs_f64(ms / 1000.0);
                let delays =
                    Delays { peer: self.peer_delay_ms.map(time), sync: self.sync_delay_ms.map(time) };
                Cluster::Own { spec: Spec { secure: self.secure, ..spec }, delays }
            }
        };
        Ok(Plan {
            program: self.program.clone(),
            cluster,
            via: self.via,
            node: self.node,
            clients: self.clients,
            tenants: Tenants::new(&self.tenant, self.tenants)?.into(),
            quiet_rate: self.quiet_tenant,
            timeout: Duration::from_secs_f64(self.timeout),
            load: self.options(),
        })
    }

    fn options(&self) -> Options {
        Options {
            workers: usize::try_from(self.workers).unwrap_or(usize::MAX),
            rate: self.rate,
            warm_up: Duration::from_secs_f64(self.warm_up),
            measured: Duration::from_secs_f64(self.seconds),
            mix: Mix { replays: self.replays, duplicates: self.duplicates, skew: self.skew },
            // The gateway marks every claim, so its requests are always executions.
            marking: if self.via == Via::Gateway { Marking::WithinClaim } else { self.execute.marking() },
            key_order: self.keys,
            value_bytes: self.value_bytes.clone(),
            seed: self.seed,
            read_back: self.read_back,
            tell: !self.quiet,
        }
    }
}
