//! The gateway's configuration: one TOML file.
//!
//! Contract: as for a node, unknown fields are errors, every error names its field by path, all errors are reported at
//! once, and the effective configuration can be printed as an equivalent file.

use super::caller::{Caller, CallerConfig};
use super::refusal_format::RefusalFormat;
use super::route_config::{KeyRule, RouteConfig};
use super::route_match::Target;
use crate::config::{ConfigError, Errors, LogSection, field_error, read};
use axum::http::uri::{Authority, Uri};
use hapax_client::http_rules::guessing_options;
use hapax_client::layer::Origins;
use hapax_client::limits::{RESULT_BYTES, WAIT_MS};
use hapax_client::{ClientConfig, Tenant};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use toml::Table;

/// The configuration of a gateway.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GatewayConfig {
    /// The gateway listens for requests on this address, `ip:port`.
    #[serde(default = "default_listen")]
    pub listen: String,
    /// The gateway serves `/metrics`, `/healthz` and `/readyz` on this address, `ip:port`. It must differ from
    /// `listen`.
    #[serde(default = "default_metrics")]
    pub metrics: String,
    /// The gateway forwards requests to this HTTP service, `http://host:port`, without a path.
    pub backend: String,
    /// The gateway first contacts these nodes, `host:port,host:port`; by default, those of `--cluster`.
    #[serde(default)]
    pub cluster: String,
    /// This directory holds the gateway's certificate for the cluster; by default, that of `--security-dir`. A relative
    /// path starts at the directory of the configuration file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security: Option<PathBuf>,
    /// If `true`, the gateway may connect to nodes on other machines without encryption. It cannot be combined with
    /// `security`.
    #[serde(default)]
    pub open: bool,
    /// The keys belong to this tenant; by default, to that of `--tenant`. It has 1 to 4 segments of `a-z 0-9 . _ -`,
    /// joined by `/`, or at most 3 if `caller` adds one.
    #[serde(default)]
    pub tenant: String,
    /// This required field decides whose key a request carries: `header:NAME` separates callers by that header,
    /// `authorization` by a hash of their credentials, and with `one` all callers share their keys. In a list,
    /// `authorization` or else the first entry is required, and the others are headers that may be absent.
    #[serde(default)]
    pub caller: CallerConfig,
    /// This can only be `true`, which changes nothing: a key is always released only on proof that nothing happened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strict: Option<bool>,
    /// A request waits this long while another one with its key runs, in milliseconds: 0 to 60000. It then gets status 409.
    #[serde(default = "default_wait")]
    pub wait_ms: u64,
    /// This JSON replaces the problem document of every refusal. A string that is `$reply`, `$message`, `$status`, `$definite`
    /// or `$fields` stands for that value of the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// With `refuse`, a request with a key that matches no route gets status 400. By default it is protected under the
    /// operation `http`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unmatched: Option<String>,
    /// Web pages from these origins may read refusals and replays. Each is `SCHEME://HOST`, with a port unless it is
    /// the default one, or `*` for all.
    #[serde(default)]
    pub origins: Vec<String>,
    /// This is refused, with its remedy.
    #[serde(default, skip_serializing)]
    pub(super) shed_within_ms: Option<u64>,
    /// If `true`, answers under the policy mode `observe` get the header `Hapax-Would`, which names the reply that
    /// `enforce` would have given.
    #[serde(default)]
    pub warn: bool,
    /// A client waits this long for the backend's answer, in milliseconds: 100 to 3600000. It then gets status 504, and
    /// the request keeps running.
    #[serde(default = "default_answer_within")]
    pub answer_within_ms: u64,
    /// The backend may take this long for a protected request, in milliseconds: `answer_within_ms` to 86400000. After
    /// that, the key is in doubt.
    #[serde(default = "default_give_up")]
    pub give_up_ms: u64,
    /// After SIGTERM, the gateway accepts requests for this long, in milliseconds: 0 to 600000. It reports that it is
    /// not ready during that time, so that load balancers and Kubernetes can redirect requests.
    #[serde(default)]
    pub leave_ms: u64,
    /// When the gateway stops, running requests may take this long to finish, in milliseconds: 0 to 3600000. The keys
    /// of those that do not are in doubt.
    #[serde(default = "default_drain")]
    pub drain_ms: u64,
    /// This section limits the connections and memory of the gateway.
    #[serde(default)]
    pub limits: GatewayLimits,
    /// This section configures the process log, which goes to standard error.
    #[serde(default)]
    pub log: LogSection,
    /// These routes are protected, and the first match applies. Without any, every POST and PATCH needs a key. Any
    /// other unsafe request is protected if it brings one.
    #[serde(default, rename = "route", skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<RouteConfig>,
}

/// Resource limits of a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GatewayLimits {
    /// The gateway keeps at most this many connections: 1 to 1000000. At the limit, it closes the oldest connection for
    /// a new one, once its request has been answered.
    pub connections: u32,
    /// The bodies of all running protected requests may have this total size, in bytes: 2 MiB to 1024 TiB. Each request
    /// counts with its own body plus 256 KiB for the answer, and one of `request_bytes` must fit.
    pub body_bytes: u64,
    /// The body of one protected request may have this size, in bytes: 1 to 1 GiB.
    pub request_bytes: u64,
    /// The gateway closes a connection that brings no request for this long, in milliseconds: 1000 to 3600000. It must be longer
    /// than a load balancer before the gateway keeps idle connections.
    pub idle_ms: u64,
}

impl GatewayLimits {
    /// The largest body of a request that leaves room for its answer.
    pub(super) fn request_bytes_max(&self) -> u64 {
        (self.body_bytes.max(2 << 20) - RESULT_BYTES as u64).min(1 << 30)
    }
}

impl Default for GatewayLimits {
    fn default() -> Self {
        Self { connections: 10_000, body_bytes: 1 << 30, request_bytes: 1 << 20, idle_ms: 75_000 }
    }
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

fn default_wait() -> u64 {
    10_000
}

fn default_give_up() -> u64 {
    600_000
}

fn default_drain() -> u64 {
    60_000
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

    /// Reads the secrets of the routes, as the start does.
    ///
    /// # Errors
    /// Names the first that is missing or malformed.
    pub fn check_secrets(&self) -> anyhow::Result<()> {
        self.routes.iter().try_for_each(|route| route.read_secret().map(drop))
    }

    /// Whether every POST and PATCH needs a key, because no route says which do.
    pub(super) fn has_only_exemptions(&self) -> bool {
        self.routes.iter().all(|route| route.key == KeyRule::Ignored)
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

    pub(super) fn check_caller(&self, caller: &CallerConfig, field: &str, errors: &mut Errors) {
        match Caller::parse(caller) {
            Err(why) => errors.add(field, why),
            Ok(caller) => errors.that(
                !caller.adds_segment() || Tenant::new(format!("{}/x", self.tenant)).is_ok(),
                "tenant",
                "has no room for the caller: 3 segments at most",
            ),
        }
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
        self.check_caller(&self.caller, "caller", &mut errors);
        if let Err(invalid) = Origins::new(&self.origins) {
            errors.add("origins", invalid.why);
        }
        if let Some(Err(why)) = self.refusal.as_deref().map(RefusalFormat::parse) {
            errors.add("refusal", why);
        }
        for (name, why) in guessing_options(self.strict, self.shed_within_ms) {
            errors.add(name, why);
        }
        errors.that(
            self.unmatched.as_deref().is_none_or(|it| it == "refuse"),
            "unmatched",
            "can only be \"refuse\", since a request with a key must not run twice: remove it, and give what should pass \
             a route with key = \"ignored\"",
        );
        let bounded: [(&str, u64, u64, u64); 9] = [
            ("wait_ms", self.wait_ms, 0, WAIT_MS),
            ("answer_within_ms", self.answer_within_ms, 100, 3_600_000),
            ("give_up_ms", self.give_up_ms, self.answer_within_ms.min(86_400_000), 86_400_000),
            ("leave_ms", self.leave_ms, 0, 600_000),
            ("limits.idle_ms", self.limits.idle_ms, 1_000, 3_600_000),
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
            route.check(self, &mut errors, &|name: &str| format!("route[{i}].{name}"));
            if let Some(why) = self.hiding(i) {
                errors.add(format!("route[{i}].match"), why);
            }
        }
        errors
    }

    /// Says so if an earlier route takes every request of the one with this index.
    fn hiding(&self, index: usize) -> Option<String> {
        let hidden = Target::parse(&self.routes[index].target).ok()?;
        let covers = |route: &&RouteConfig| Target::parse(&route.target).is_ok_and(|it| it.covers(&hidden));
        let first = self.routes[..index].iter().find(covers)?;
        Some(format!("never applies, since `{}` comes before it", first.target))
    }
}
