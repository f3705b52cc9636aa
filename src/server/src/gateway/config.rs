//! The gateway's configuration: one TOML file.
//!
//! Contract: as for a node, unknown fields are errors, every error names its field by path, all errors are reported at
//! once, and the effective configuration can be printed as an equivalent file.

use super::caller::{Caller, CallerConfig};
use super::hops::is_of_connection;
use super::target::Target;
use crate::config::{ConfigError, Errors, LogSection, field_error, read};
use axum::http::uri::{Authority, Uri};
use axum::http::{HeaderName, StatusCode};
use hapax_client::layer::{Origins, Outcome, can_be_dropped, can_be_kept};
use hapax_client::limits::RESULT_BYTES;
use hapax_client::{ClientConfig, Operation, Tenant};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use toml::Table;

/// The maximum of `shed_within_ms`.
const SHED_WITHIN_MAX_MS: u64 = 60_000;

/// The configuration of a gateway.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GatewayConfig {
    /// The listen address for requests, `ip:port`.
    #[serde(default = "default_listen")]
    pub listen: String,
    /// The listen address for `/metrics`, `/healthz` and `/readyz`, `ip:port`.
    #[serde(default = "default_metrics")]
    pub metrics: String,
    /// The HTTP service, `http://host:port`.
    pub backend: String,
    /// Initial nodes of the cluster, `host:port,host:port`; default: from the command line.
    #[serde(default)]
    pub cluster: String,
    /// The directory with the gateway's certificate for the cluster; a relative path is resolved against this file's
    /// directory. Default: from the command line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security: Option<PathBuf>,
    /// Without `security`: allows unencrypted connections to nodes on other machines.
    #[serde(default)]
    pub open: bool,
    /// The tenant of the keys; default: from the command line.
    #[serde(default)]
    pub tenant: String,
    /// The owner of a key within that tenant: `header:NAME`, `authorization`, `one`, or a list of them. Required.
    #[serde(default)]
    pub caller: CallerConfig,
    /// What happens to a request with a key that matches no route.
    #[serde(default)]
    pub unmatched: Unmatched,
    /// The web origins whose pages may read refusals and replays.
    #[serde(default)]
    pub origins: Vec<String>,
    /// How soon a 503 or 408 must come to release its key, ms; 0 if the backend has a shorter timeout.
    #[serde(default = "default_shed_within")]
    pub shed_within_ms: u64,
    /// Adds `Hapax-Would` to answers under the policy's mode `observe`.
    #[serde(default)]
    pub warn: bool,
    /// How long a client waits for the backend's answer, ms.
    #[serde(default = "default_answer_within")]
    pub answer_within_ms: u64,
    /// How long the backend may take, ms.
    #[serde(default = "default_give_up")]
    pub give_up_ms: u64,
    /// How long the gateway continues to accept requests after SIGTERM, ms. It reports that it is not ready during that
    /// time, so that load balancers and Kubernetes can redirect requests.
    #[serde(default)]
    pub leave_ms: u64,
    /// How long running requests may take when the gateway stops, ms.
    #[serde(default = "default_drain")]
    pub drain_ms: u64,
    /// Resource limits.
    #[serde(default)]
    pub limits: GatewayLimits,
    /// The process log.
    #[serde(default)]
    pub log: LogSection,
    /// The protected routes; the first match applies. Default: every POST and PATCH with a key.
    #[serde(default, rename = "route", skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<RouteConfig>,
}

/// Resource limits of a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GatewayLimits {
    /// The maximum number of connections. If it is reached, the oldest connection is closed for a new one once its
    /// request has been answered.
    pub connections: u32,
    /// The maximum total size of the bodies of running protected requests, bytes. Each request counts with its own body
    /// plus 256 KiB for the answer.
    pub body_bytes: u64,
    /// The maximum size of the body of one protected request, bytes.
    pub request_bytes: u64,
}

impl Default for GatewayLimits {
    fn default() -> Self {
        Self { connections: 10_000, body_bytes: 1 << 30, request_bytes: 1 << 20 }
    }
}

/// Requests with the same protection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouteConfig {
    /// Method and path: `POST /charges/{id}/refund`, `POST /shops/{*path}`.
    #[serde(rename = "match")]
    pub target: String,
    /// The operation to which the keys belong; routes with the same operation share their keys.
    #[serde(default = "default_operation")]
    pub operation: String,
    /// Whether a request needs a key.
    #[serde(default)]
    pub key: KeyRule,
    /// JSON pointers to the only members of a JSON body that distinguish requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// JSON pointers to members of a JSON body that are ignored in the comparison.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<String>,
    /// Headers of a request that distinguish it, too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fingerprint_headers: Vec<String>,
    /// Additional headers of the first answer to include in replays.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keep_headers: Vec<String>,
    /// Headers that replays have by default, and that are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drop_headers: Vec<String>,
    /// What happens to requests while the cluster does not answer.
    #[serde(default)]
    pub unavailable: Unavailable,
    /// Replaces the gateway's `shed_within_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shed_within_ms: Option<u64>,
    /// The outcome of the backend's answers by their status, where it differs from the default.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, String>,
}

/// What happens to a request with a key that matches no route.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unmatched {
    /// It is forwarded unprotected.
    #[default]
    Pass,
    /// It gets status 400.
    Refuse,
}

/// Whether a request needs a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyRule {
    /// Requests without a key are refused.
    #[default]
    Required,
    /// Requests without a key are forwarded unprotected.
    Optional,
}

/// What happens to requests while the cluster does not answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unavailable {
    /// They get status 503.
    #[default]
    Refuse,
    /// They are forwarded unprotected.
    Pass,
}

fn default_listen() -> String {
    "127.0.0.1:8080".to_owned()
}

fn default_metrics() -> String {
    "127.0.0.1:7441".to_owned()
}

fn default_answer_within() -> u64 {
    60_000
}

fn default_shed_within() -> u64 {
    500
}

fn default_give_up() -> u64 {
    600_000
}

fn default_drain() -> u64 {
    60_000
}

fn default_operation() -> String {
    "http".to_owned()
}

/// Reads a configuration file and validates every field. `cluster` and `tenant` are the defaults for omitted fields.
///
/// # Errors
/// [`ConfigError`] names every invalid field.
pub fn load(
    file: &Path,
    (cluster, security): (&str, Option<&Path>),
    tenant: &str,
) -> Result<GatewayConfig, ConfigError> {
    let mut config = load_table(read(file)?, cluster, tenant)?;
    config.security = match config.security {
        Some(dir) => Some(crate::config::beside(Some(file), &dir)),
        None => security.map(Path::to_owned).filter(|_| !config.open),
    };
    Ok(config)
}

pub(super) fn load_table(table: Table, cluster: &str, tenant: &str) -> Result<GatewayConfig, ConfigError> {
    let mut config: GatewayConfig = table.try_into().map_err(|error: toml::de::Error| field_error(&error))?;
    for (field, given) in [(&mut config.cluster, cluster), (&mut config.tenant, tenant)] {
        if field.is_empty() {
            given.clone_into(field);
        }
    }
    let errors = config.check();
    if errors.0.is_empty() { Ok(config) } else { Err(ConfigError::Fields(errors.0)) }
}

impl GatewayConfig {
    /// The configuration as an equivalent TOML file.
    #[must_use]
    pub fn to_toml(&self) -> String {
        toml::to_string(self).expect("every field of a configuration has a TOML form")
    }

    /// The address of the backend. A valid configuration has one.
    pub(super) fn authority(&self) -> Option<Authority> {
        let uri: Uri = self.backend.parse().ok()?;
        let is_plain = uri.scheme_str() == Some("http") && uri.path() == "/" && uri.query().is_none();
        uri.authority().filter(|it| is_plain && !it.as_str().contains('@')).cloned()
    }

    pub(super) fn answer_within(&self) -> Duration {
        Duration::from_millis(self.answer_within_ms)
    }

    pub(super) fn give_up(&self) -> Duration {
        Duration::from_millis(self.give_up_ms)
    }

    pub(super) fn leave(&self) -> Duration {
        Duration::from_millis(self.leave_ms)
    }

    pub(super) fn drain(&self) -> Duration {
        Duration::from_millis(self.drain_ms)
    }

    /// All validation errors.
    fn check(&self) -> Errors {
        let mut errors = Errors::default();
        let listens = [("listen", &self.listen), ("metrics", &self.metrics)];
        for (field, text) in listens {
            errors.that(
                text.parse::<SocketAddr>().is_ok(),
                field,
                "is not ip:port (0.0.0.0:8080, [::]:8080)",
            );
        }
        errors.that(self.listen != self.metrics, "metrics", "must differ from listen");
        errors.that(self.authority().is_some(), "backend", "is not http://HOST:PORT");
        errors.that(
            ClientConfig::from_list(&self.cluster).check().is_ok(),
            "cluster",
            "is not HOST:PORT,HOST:PORT",
        );
        errors.that(
            !self.open || self.security.is_none(),
            "open",
            "must not be combined with security: remove one of them",
        );
        errors.that(
            Tenant::new(&*self.tenant).is_ok(),
            "tenant",
            "is not 1 to 4 segments of a-z 0-9 . _ -, joined by /",
        );
        match Caller::parse(&self.caller) {
            Err(why) => errors.add("caller", why),
            Ok(caller) => errors.that(
                !caller.adds_segment() || Tenant::new(format!("{}/x", self.tenant)).is_ok(),
                "tenant",
                "has no room for the caller: 3 segments at most",
            ),
        }
        if let Err(invalid) = Origins::new(&self.origins) {
            errors.add("origins", invalid.why);
        }
        let bounded: [(&str, u64, u64, u64); 8] = [
            ("shed_within_ms", self.shed_within_ms, 0, SHED_WITHIN_MAX_MS),
            ("answer_within_ms", self.answer_within_ms, 100, 3_600_000),
            ("give_up_ms", self.give_up_ms, self.answer_within_ms.min(86_400_000), 86_400_000),
            ("leave_ms", self.leave_ms, 0, 600_000),
            ("drain_ms", self.drain_ms, 0, 3_600_000),
            ("limits.connections", self.limits.connections.into(), 1, 1_000_000),
            ("limits.body_bytes", self.limits.body_bytes, 2 << 20, 1 << 50),
            ("limits.request_bytes", self.limits.request_bytes, 1, 1 << 30),
        ];
        for (field, value, min, max) in bounded {
            errors.between(field, value, min, max);
        }
        errors.that(
            self.limits.request_bytes.saturating_add(RESULT_BYTES as u64)
                <= self.limits.body_bytes.max(2 << 20),
            "limits.body_bytes",
            "has no room for one request of limits.request_bytes and 256 KiB for its answer",
        );
        self.log.check(&mut errors);
        for (i, route) in self.routes.iter().enumerate() {
            route.check(&mut errors, &|name: &str| format!("route[{i}].{name}"));
        }
        errors
    }
}

impl RouteConfig {
    fn check(&self, errors: &mut Errors, field: &impl Fn(&str) -> String) {
        if let Err(why) = Target::parse(&self.target) {
            errors.add(field("match"), why);
        }
        errors.that(
            Operation::new(&*self.operation).is_ok(),
            field("operation"),
            "is not 1 to 128 of a-z 0-9 . _ -",
        );
        for (name, pointers) in [("only", &self.only), ("ignore", &self.ignore)] {
            let are_pointers = pointers.iter().all(|pointer| pointer.starts_with('/'));
            errors.that(are_pointers, field(name), "is not a list of JSON pointers (/amount, /source/id)");
        }
        errors.that(
            self.only.is_empty() || self.ignore.is_empty(),
            field("ignore"),
            "must not be combined with only",
        );
        let mut headers = |list: &str, names: &[String], is_allowed: fn(&HeaderName) -> bool, why: &str| {
            for name in names {
                match name.parse::<HeaderName>() {
                    Err(_) => errors.add(field(list), format!("{name:?} is not a header name")),
                    Ok(name) => errors.that(is_allowed(&name), field(list), format!("{name} {why}")),
                }
            }
        };
        let why = "applies to a single client or connection, and cannot be stored";
        headers("keep_headers", &self.keep_headers, can_be_kept, why);
        headers("drop_headers", &self.drop_headers, can_be_dropped, "is needed to read a replay");
        let why = "applies to a single connection, and cannot be compared";
        headers("fingerprint_headers", &self.fingerprint_headers, |name| !is_of_connection(name), why);
        for name in &self.drop_headers {
            let is_kept = self.keep_headers.iter().any(|kept| kept.eq_ignore_ascii_case(name));
            errors.that(!is_kept, field("drop_headers"), format!("{name:?} is also in keep_headers"));
        }
        if let Some(ms) = self.shed_within_ms {
            errors.between(&field("shed_within_ms"), ms, 0, SHED_WITHIN_MAX_MS);
        }
        for (status, outcome) in &self.outcomes {
            let is_final = status.parse::<StatusCode>().is_ok_and(|status| !status.is_informational());
            errors.that(is_final, field("outcomes"), format!("{status:?} is not a status from 200 to 999"));
            errors.that(
                Outcome::by_name(outcome).is_some(),
                field("outcomes"),
                format!("{outcome:?} is not success, rejected, error, release or in_doubt"),
            );
        }
    }
}
