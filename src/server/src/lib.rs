//! The node and the `hapax` binary: configuration, command line, client port, metrics, placement, and the development
//! cluster.
//!
//! | module | contains |
//! |---|---|
//! | [`cli`] | the command line: one file for each command, stable output and exit statuses |
//! | [`config`] | file, environment and flags as one validated configuration |
//! | [`server`] | one node, from start to graceful shutdown |
//! | [`listen`] | the client port |
//! | [`http`] | metrics and health over HTTP |
//! | [`api`] | the protocol over HTTP, for any language |
//! | `security` | a node's certificates, its access table, and the identification of callers |
//! | `pki` | creates certificates |
//! | `printable` | makes text safe for a terminal |
//! | `audit` | the log of privileged calls and refusals |
//! | `backup` | the files of a backup |
//! | [`metrics`] | counters and gauges |
//! | [`anomaly`] | detection of unusual rates of operations |
//! | [`placement`] | the assignment of shards to nodes |
//! | `init` | founds a cluster, once |
//! | [`dev`] | a whole cluster on one machine |
//! | [`gateway`] | the idempotency proxy for HTTP services |

pub mod anomaly;
pub mod api;
pub(crate) mod audit;
pub(crate) mod backup;
pub mod cli;
pub mod config;
pub mod dev;
pub mod gateway;
pub mod http;
pub(crate) mod init;
pub mod listen;
pub mod metrics;
pub(crate) mod pki;
pub mod placement;
pub(crate) mod printable;
pub(crate) mod security;
pub mod server;
pub(crate) mod times;
pub(crate) mod values;

use std::process::ExitCode;

/// The `hapax` program: runs the command line of this process.
#[must_use]
pub fn main() -> ExitCode {
    cli::run(std::env::args_os()).into()
}
