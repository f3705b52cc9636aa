//! `hapax dev`: a whole cluster on this machine.

use crate::args::Globals;
use crate::dev::{self, Plan, regions};
use crate::exit::Exit;
use crate::render::Screen;
use clap::Args;
use clap::builder::PossibleValuesParser;
use hapax_server::config::Engine;
use hapax_server::text::values;
use std::path::PathBuf;
use std::time::Duration;

/// Start a whole cluster on this machine, for development
///
/// Each node is a separate process with its own data directory. A node that exits is restarted, unless its
/// directory was deleted. All nodes stop with this command.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Node i serves clients on port base+i, peers on base+10+i, HTTP (status page, metrics, health) on
base+20+i, the HTTP API on base+30+i. With --regions, i is 1 for eu, 4 for us and 5 for ap, and their
region ports are base+17 to base+19.

Examples:
  hapax dev
  hapax dev --demo
      with the traffic of a made-up shop, to see the status page and its alarms
  hapax dev --nodes 5 --base-port 9400 --dir /tmp/five
  hapax dev --nodes 5
      while another `hapax dev` runs in the same --dir: adds, removes and replaces nodes, then returns
  hapax dev --secure
      with TLS, roles and an audit log; prints how to connect
  hapax dev --regions 2
      the regions eu and us, and the witness ap; prints a walkthrough
  hapax dev --cut eu
      while those run in the same --dir: drops the links of eu, then returns
  hapax dev --reset
      deletes the data of earlier runs")]
pub(super) struct DevArgs {
    /// Run this many nodes: 1, 3, 5 or 7; an existing cluster grows or shrinks to it; default: as before, or 3
    #[arg(long, value_name = "NUMBER", value_parser = nodes)]
    nodes: Option<u16>,
    /// Keep data, configuration and logs in this directory
    #[arg(long, value_name = "DIR", default_value = "hapax-dev")]
    dir: PathBuf,
    /// Derive all ports from this one: 1 to 65500
    #[arg(long, value_name = "PORT", default_value_t = 7400, value_parser = clap::value_parser!(u16).range(1..=65_500))]
    base_port: u16,
    /// Create this many shards: 1 to 1024; default: the number of nodes
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1024))]
    shards: Option<u32>,
    /// Store records with this engine: fjall or sled
    #[arg(long, value_name = "ENGINE", default_value = "fjall", value_parser = engine)]
    engine: Engine,
    /// Use certificates and authentication, as in production
    #[arg(long)]
    secure: bool,
    /// Add the traffic of a made-up shop, with retries and an occasional trouble, as tenants below demo-shop
    #[arg(long)]
    demo: bool,
    /// Serve clients, HTTP and the API on all addresses, as a container must. Without --secure, anyone who reaches them can do
    /// everything
    #[arg(long)]
    listen_all: bool,
    /// Start empty: delete the data of earlier runs
    #[arg(long)]
    reset: bool,
    /// Run this many regions and a witness, of one node each, with a route for all tenants: only 2
    #[arg(long, value_name = "NUMBER", value_parser = regions, conflicts_with_all = ["nodes", "secure", "demo", "listen_all"])]
    regions: Option<u8>,
    /// Give a new route of --regions this horizon, for which a failover waits: 1s to 1h; default: 10s
    #[arg(long, value_name = "SPAN", value_parser = values::duration, requires = "regions")]
    horizon: Option<Duration>,
    /// Drop the links between this running region and the others, and restore those of an earlier cut
    #[arg(long, value_name = "REGION", value_parser = PossibleValuesParser::new(regions::NAMES), conflicts_with_all = STARTING)]
    cut: Option<String>,
    /// Restore all links between the running regions
    #[arg(long, conflicts_with = "cut", conflicts_with_all = STARTING)]
    heal: bool,
}

/// The options that start or change a cluster.
const STARTING: [&str; 8] = ["nodes", "shards", "engine", "secure", "demo", "listen_all", "reset", "regions"];

impl DevArgs {
    /// Runs the cluster until the user stops it, or changes the one that is running.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZeroUsize::get);
        let dir = std::path::absolute(&self.dir)?;
        if self.cut.is_some() || self.heal {
            let links = regions::cut(&dir, self.cut.as_deref(), globals.timeout).await?;
            screen.show(&serde_json::json!({ "cut": self.cut }), &format!("{links}\n"))?;
            return Ok(Exit::Ok);
        }
        let known = if self.regions.is_some() { regions::plan_in(&dir) } else { dev::plan_in(&dir) };
        let known = known.filter(|_| !self.reset);
        let usual = if self.regions.is_some() { 1 } else { 3 };
        let nodes = self.nodes.or(known.as_ref().map(|it| it.nodes)).unwrap_or(usual);
        let shards = self.shards.or(known.as_ref().map(|it| it.shards)).unwrap_or(u32::from(nodes));
        let plan = Plan {
            threads: Plan::share_of(cores, nodes),
            nodes,
            dir,
            base_port: self.base_port,
            shards,
            engine: self.engine,
            secure: self.secure,
            demo: self.demo,
            listen_all: self.listen_all,
        };
        let say = move |text: &str| {
            // The cluster must keep running if the terminal is closed.
            let _gone = screen.err(&format!("{text}\n"));
        };
        match known.filter(|known| self.nodes.is_some() && dev::is_running(&known.dir)) {
            Some(running) => {
                let is_same = shards == running.shards
                    && (running.secure || !self.secure)
                    && (running.listen_all || !self.listen_all)
                    && !self.demo;
                anyhow::ensure!(is_same, "only --nodes can change while the cluster runs");
                dev::change(&Plan { nodes, threads: plan.threads, ..running }, globals.timeout, &say).await?;
            }
            None if self.regions.is_some() => {
                let model = Plan { threads: Plan::share_of(cores, 3), ..plan };
                Box::pin(regions::run(&model, (self.reset, self.horizon), globals.timeout, &say)).await?;
            }
            None => dev::run(&plan, self.reset, globals.timeout, &say).await?,
        }
        Ok(Exit::Ok)
    }
}

fn nodes(text: &str) -> Result<u16, String> {
    match text.parse() {
        Ok(nodes @ (1 | 3 | 5 | 7)) => Ok(nodes),
        _ => Err("1, 3, 5 or 7".to_owned()),
    }
}

fn regions(text: &str) -> Result<u8, String> {
    if text == "2" { Ok(2) } else { Err("only 2".to_owned()) }
}

fn engine(text: &str) -> Result<Engine, String> {
    match text {
        "fjall" => Ok(Engine::Fjall),
        "sled" => Ok(Engine::Sled),
        _ => Err("fjall or sled".to_owned()),
    }
}
