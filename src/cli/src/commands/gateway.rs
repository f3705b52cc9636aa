//! `hapax gateway`: an idempotency proxy for an HTTP service.

use super::server::{refuse, report};
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use anyhow::Context as _;
use clap::Args;
use hapax_server::gateway::{self, GatewayConfig};
use hapax_server::node::Findings;
use std::path::PathBuf;

/// Add idempotency to an HTTP service with a reverse proxy
///
/// A request with the header Idempotency-Key reaches the service once; every retry gets the first answer. The service
/// needs no changes.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Try it, with `hapax dev` running and your service on port 3000:
  $ cat gateway.toml
  backend = \"http://127.0.0.1:3000\"
  caller = \"one\"
  $ hapax gateway --config gateway.toml
  $ curl -i localhost:8080/charges -H 'Idempotency-Key: 019b8d6e-5c40-7a31-9f0c-2a6d41e8b753' -d 'order 991'
      send it twice: the second answer has `idempotent-replayed: true`

In production, configure how callers are identified, and which routes are protected:
  listen = \"0.0.0.0:8080\"
  cluster = \"10.0.0.1:7401,10.0.0.2:7401\"
  security = \"security\"                made by hapax cert client, beside this file
  tenant = \"acme\"
  caller = \"header:x-merchant\"         set by your authenticating proxy: separate keys for each merchant
  [[route]]
  match = \"POST /charges/{id}/refund\"  the first matching route applies; other requests need no key
  operation = \"payments.refund\"
  key = \"required\"

`hapax gateway --config FILE --dump-config` prints every field with its value. SIGTERM and SIGINT stop the gateway
gracefully.")]
pub(super) struct GatewayArgs {
    /// Read the configuration from this TOML file
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Print the effective configuration, and exit
    #[arg(long)]
    dump_config: bool,
    /// Check the configuration, and the directory and addresses that it names on this machine, and exit
    #[arg(long, conflicts_with = "dump_config")]
    check_config: bool,
    /// Stop when standard input ends, because the parent process has gone
    #[arg(long, hide = true)]
    end_with_stdin: bool,
}

impl GatewayArgs {
    /// Runs the gateway until it is stopped; blocks.
    pub(super) fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let (cluster, tenant) = (globals.cluster.0.join(","), globals.tenant.as_str());
        let config = match gateway::load(&self.config, (&cluster, globals.security_dir.as_deref()), tenant) {
            Ok(config) => config,
            Err(error) => return refuse(screen, &error),
        };
        if self.check_config {
            return report(screen, &check(&config));
        }
        if self.dump_config {
            screen.out(config.to_toml().as_bytes())?;
            return Ok(Exit::Ok);
        }
        hapax_client::promise_no_forks();
        gateway::run(&config, self.end_with_stdin)?;
        Ok(Exit::Ok)
    }
}

/// Checks what a gateway with this configuration would find on this machine, as this user.
fn check(config: &GatewayConfig) -> Findings {
    let mut findings = Findings { warnings: config.log.warnings(), ..Findings::default() };
    if let Some(dir) = &config.security {
        let checked = hapax_server::security::check_client_dir(dir)
            .with_context(|| format!("security: {}", dir.display()));
        let warnings = findings.note(checked).unwrap_or_default();
        findings.warnings.extend(warnings);
    }
    findings.note(config.check_secrets());
    findings.listen("listen", &config.listen);
    findings.listen("metrics", &config.metrics);
    findings
}
