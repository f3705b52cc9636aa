//! A Hapax node and the gateway, as a library.
//!
//! A folder imports only those above it:
//!
//! | folder | holds |
//! |---|---|
//! | [`text`] | values, times and digests as text |
//! | [`config`] | file, environment and flags as one validated configuration |
//! | [`process`] | logging, panics, signals, the budget of open files |
//! | [`telemetry`] | metrics and anomalies |
//! | [`audit`] | the audit log, and which calls it records |
//! | [`security`] | a node's certificates, its access table, and the identification of callers |
//! | [`service`] | the one interface that the ports call |
//! | `regions` | operators' questions and orders about regions |
//! | [`ingress`] | the ports: monitoring, the native protocol, the HTTP API |
//! | [`backup`] | the files of a backup |
//! | [`node`] | one node: start, storage, stop |
//! | [`gateway`] | the idempotency proxy for HTTP services |

pub mod audit;
pub mod backup;
pub mod config;
pub mod gateway;
pub mod ingress;
pub mod node;
pub mod process;
mod regions;
pub mod security;
pub mod service;
pub mod telemetry;
pub mod text;

/// The version of this software.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
