//! `hapax health`: the health check of a container, which has no shell and no curl.

use crate::args::Globals;
use crate::exit::Exit;
use crate::probe::{No, Transport, ask};
use crate::render::Screen;
use anyhow::{Context as _, bail};
use clap::Args;
use hapax_host::env::Env;
use hapax_server::security::wall_clock;
use hapax_server::text::values;
use hapax_tls::{Directory, Tls};
use serde_json::json;
use tokio::time::timeout;

/// The default HTTP ports of a node and of a gateway.
const LOCAL_ADDRESSES: [&str; 2] = ["127.0.0.1:7421", "127.0.0.1:7441"];

/// Ask a node or gateway whether it is alive, or ready
///
/// Exit status 0 if it is, and 1 if not. The command needs no certificate, also if the node uses TLS; it then does not check
/// which node answers. With --security-dir it does, and the role monitor gets the reason why a node is not ready.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax health
  hapax health --ready 10.0.0.1:7421")]
pub(super) struct HealthArgs {
    /// Ask at this HTTP address; default: 127.0.0.1:7421, or a gateway's 127.0.0.1:7441 if nothing listens there
    #[arg(value_name = "HOST:PORT", value_parser = address)]
    address: Option<String>,
    /// Ask /readyz instead of /healthz
    #[arg(long)]
    ready: bool,
}

impl HealthArgs {
    /// Asks once.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let tls = match &globals.security_dir {
            Some(dir) => Some(Tls::new(&Directory::new(dir).read()?, wall_clock(&Env::real()))?),
            None => None,
        };
        let (path, state) = if self.ready { ("/readyz", "ready") } else { ("/healthz", "alive") };
        let mut unreachable = Vec::new();
        for address in self.address.as_deref().map_or(LOCAL_ADDRESSES.to_vec(), |address| vec![address]) {
            let answer = timeout(globals.timeout, ask_either_way(address, path, tls.as_ref())).await;
            match answer.ok().with_context(|| format!("{address} does not answer"))? {
                Ok(()) => {
                    screen.show(&json!({ "address": address, "state": state }), &format!("{state}\n"))?;
                    return Ok(Exit::Ok);
                }
                Err(No::Unreachable(why)) => unreachable.push(format!("{address}: {why}")),
                Err(No::Answered(None)) => bail!("{address} is not {state}; its log says why"),
                Err(why) => bail!("{address} is not {state}: {why}"),
            }
        }
        bail!("cannot connect to {}", unreachable.join(", or to "))
    }
}

/// Plain text first: a gateway has a certificate for the cluster, but does not use it on this port.
async fn ask_either_way(address: &str, path: &str, tls: Option<&Tls>) -> Result<(), No> {
    match ask(address, path, Transport::Plain).await {
        Err(No::Unanswered(_)) => {
            ask(address, path, tls.map_or(Transport::Unchecked, Transport::Certified)).await
        }
        answer => answer,
    }
}

fn address(text: &str) -> Result<String, String> {
    match values::cluster(text)?.as_slice() {
        [address] if !address.contains('/') => Ok(address.clone()),
        _ => Err("not one HOST:PORT".to_owned()),
    }
}
