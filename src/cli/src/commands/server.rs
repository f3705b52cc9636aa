//! `hapax server`: one node.

use crate::exit::Exit;
use crate::render::Screen;
use clap::Args;
use hapax_server::config::{self, Config, ConfigError, Flag, Layers};
use hapax_server::node::{Findings, World, check_on_disk};
use std::path::PathBuf;

/// Run one node of a cluster
///
/// A configuration field can be set in the file, by an environment variable (HAPAX_NODE_DATA_DIR for node.data_dir)
/// or by a flag; later ones override earlier ones.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax server --config /etc/hapax/node-1.toml
  hapax server --config node.toml --set timing.heartbeat_ms=50 --dump-config
      prints the effective configuration, as a valid configuration file
  hapax server --config node.toml --check-config

SIGTERM and SIGINT stop the node gracefully: leadership is transferred first.")]
pub(super) struct ServerArgs {
    /// Read the configuration from this TOML file
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Set a field, such as cluster.shards=32; may be repeated
    #[arg(long, value_name = "FIELD=VALUE", value_parser = setting)]
    set: Vec<Flag>,
    /// Set this node's name [node.name]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Keep the data in this directory [node.data_dir]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// Join the cluster of the nodes with these peer addresses [cluster.join]
    #[arg(long, value_name = "HOST:PORT,…")]
    join: Option<String>,
    /// Listen for clients on this IP:PORT [node.client_listen]
    #[arg(long, value_name = "IP:PORT")]
    client_listen: Option<String>,
    /// Listen for the other nodes on this IP:PORT [node.peer_listen]
    #[arg(long, value_name = "IP:PORT")]
    peer_listen: Option<String>,
    /// Serve metrics and health on this IP:PORT [http.listen]
    #[arg(long, value_name = "IP:PORT")]
    http_listen: Option<String>,
    /// Serve the HTTP API on this IP:PORT [api.listen]
    #[arg(long, value_name = "IP:PORT")]
    api_listen: Option<String>,
    /// Log in this format: human or json [log.format]
    #[arg(long, value_name = "FORMAT")]
    log_format: Option<String>,
    /// Log from this level up: error, warn, info, debug, trace, or directives such as info,hapax_raft=debug [log.level]
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<String>,
    /// Print the effective configuration, and exit
    #[arg(long)]
    dump_config: bool,
    /// Check the configuration, and the directories and addresses that it names on this machine, and exit
    #[arg(long, conflicts_with = "dump_config")]
    check_config: bool,
    /// Stop when standard input ends, because the parent process has gone
    #[arg(long, hide = true)]
    end_with_stdin: bool,
    /// Run as a node of `hapax dev`, whose data may be in memory
    #[arg(long, hide = true, requires = "end_with_stdin")]
    of_dev: bool,
}

impl ServerArgs {
    /// Runs the node until it is stopped; blocks.
    pub(super) fn run(&self, screen: Screen, world: impl FnOnce() -> World) -> anyhow::Result<Exit> {
        let (config, mut warnings) = match config::load_with_warnings(&self.layers()) {
            Ok(loaded) => loaded,
            Err(error) => return refuse(screen, &error),
        };
        let unknown = Config::unknown_variables().into_iter();
        warnings.extend(unknown.map(|name| format!("{name}: this environment variable sets nothing")));
        if self.check_config || self.dump_config {
            screen.warn(&[warnings.clone(), config.log.warnings()].concat())?;
        }
        if self.check_config {
            return report(screen, &Findings::of_node(&config));
        }
        if self.dump_config {
            screen.out(config.to_toml().as_bytes())?;
            return Ok(Exit::Ok);
        }
        if !self.of_dev {
            check_on_disk(&config)?;
        }
        hapax_server::node::run(config, &warnings, world(), self.end_with_stdin)?;
        Ok(Exit::Ok)
    }

    fn layers(&self) -> Layers {
        let named = [
            ("--name", "node.name", &self.name),
            ("--data-dir", "node.data_dir", &self.data_dir),
            ("--join", "cluster.join", &self.join),
            ("--client-listen", "node.client_listen", &self.client_listen),
            ("--peer-listen", "node.peer_listen", &self.peer_listen),
            ("--http-listen", "http.listen", &self.http_listen),
            ("--api-listen", "api.listen", &self.api_listen),
            ("--log-format", "log.format", &self.log_format),
            ("--log-level", "log.level", &self.log_level),
        ];
        let named = named.into_iter().filter_map(|(name, path, value)| {
            Some(Flag { name: name.to_owned(), path: path.to_owned(), value: value.clone()? })
        });
        layers(self.config.clone(), self.set.iter().cloned().chain(named).collect())
    }
}

/// A configuration file and flags, with the environment of this process between them.
pub(super) fn layers(file: Option<PathBuf>, flags: Vec<Flag>) -> Layers {
    // A variable that is not UTF-8 cannot set a field, and must not prevent the node from starting.
    let environment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(name, _)| name.starts_with("HAPAX_"))
        .collect();
    Layers { file, environment, flags }
}

pub(super) fn refuse(screen: Screen, error: &ConfigError) -> anyhow::Result<Exit> {
    screen.err(&format!("configuration error\n{error}\n"))?;
    Ok(Exit::Usage)
}

/// Prints the result of `--check-config`.
pub(super) fn report(screen: Screen, findings: &Findings) -> anyhow::Result<Exit> {
    screen.warn(&findings.warnings)?;
    if !findings.errors.is_empty() {
        screen.err(&format!("configuration error\n{}\n", findings.errors.join("\n")))?;
        return Ok(Exit::Usage);
    }
    screen.out(b"the configuration is valid\n")?;
    Ok(Exit::Ok)
}

pub(super) fn setting(text: &str) -> Result<Flag, String> {
    let (path, value) = text.split_once('=').ok_or("not FIELD=VALUE")?;
    Ok(Flag { name: format!("--set {path}"), path: path.to_owned(), value: value.to_owned() })
}
