//! The validation of fields, and values derived from other fields.

use super::error::FieldError;
use super::schema::{Config, Engine};
use crate::text::values::hex;
use hapax_core::policy::{Policies, Policy, PolicyError, PolicyRule};
use hapax_core::{PolicyTable, Tenant, limits};
use hapax_raft::base::config::FJALL_REPLICAS_MAX;
use hapax_wire::version::{VERSION, VERSION_OLDEST};
use std::collections::HashSet;
use std::fmt::Display;
use std::net::SocketAddr;

/// How to get certificates for a node.
const ADVICE: &str = "Create certificates for all nodes, once:
    hapax cert init --config FILE --out pki
  copy pki/NODE to each node as the directory security next to its configuration file, and add to that file:
    [security]
    dir = \"security\"
  See docs/operating/security.md. Without it, anyone who can reach a port can read and change everything, also the other users
  of this machine. If that is intended, set security.open = true.";

impl Config {
    /// Fills in omitted values that are derived from other fields.
    pub(super) fn fill(&mut self) {
        let replication = if self.cluster.nodes.len() < 3 { 1 } else { 3 };
        self.cluster.replication.get_or_insert(replication);
        if let Some(zone) = &mut self.node.zone {
            zone.make_ascii_lowercase();
        }
    }

    /// The tenants whose calls are all audited.
    pub(crate) fn audit_tenants(&self) -> Vec<Tenant> {
        self.audit.tenants.iter().filter_map(|tenant| Tenant::new(tenant.as_str()).ok()).collect()
    }

    /// The number of replicas of each shard.
    #[must_use]
    pub fn replication(&self) -> u8 {
        self.cluster.replication.unwrap_or(1)
    }

    /// The cluster's id.
    ///
    /// A valid configuration has one; all-zero means that it was never validated.
    #[must_use]
    pub fn cluster_id(&self) -> [u8; 16] {
        hex::<16>(&self.cluster.id).unwrap_or_default()
    }

    /// All validation errors.
    pub(super) fn check(&self) -> Vec<FieldError> {
        let mut errors = Errors::default();
        self.check_node(&mut errors);
        self.check_security(&mut errors);
        self.check_cluster(&mut errors);
        self.check_peers(&mut errors);
        self.region.iter().for_each(|region| region.check(self.cluster_id(), &mut errors));
        self.check_timing(&mut errors);
        self.check_bounds(&mut errors);
        self.check_policies(&mut errors);
        errors.0
    }

    /// The addresses that the node listens on, each with its field.
    pub(crate) fn listeners(&self) -> Vec<(&'static str, &String)> {
        let own = [
            ("node.client_listen", &self.node.client_listen),
            ("node.peer_listen", &self.node.peer_listen),
            ("http.listen", &self.http.listen),
            ("api.listen", &self.api.listen),
        ];
        own.into_iter().chain(self.region.iter().map(|region| ("region.listen", &region.listen))).collect()
    }

    fn check_node(&self, errors: &mut Errors) {
        errors.that(is_name(&self.node.name), "node.name", NAME_RULE);
        errors.that(
            self.cluster.nodes.iter().any(|peer| peer.name == self.node.name),
            "node.name",
            "is not among cluster.nodes",
        );
        errors.that(!self.node.data_dir.as_os_str().is_empty(), "node.data_dir", "is empty");
        errors.between("node.threads", self.node.threads.unwrap_or(1), 1, 1024);
        errors.that(self.node.zone.as_deref().is_none_or(is_name), "node.zone", NAME_RULE);
        let mut seen: Vec<SocketAddr> = Vec::new();
        for (field, text) in self.listeners() {
            match text.parse::<SocketAddr>() {
                Err(_) => errors.add(field, "is not ip:port (0.0.0.0:7401, [::]:7401)"),
                Ok(address) if address.port() != 0 && seen.contains(&address) => {
                    errors.add(field, "is already used by another listener of this node");
                }
                Ok(address) => seen.push(address),
            }
        }
        self.log.check(errors);
    }

    fn check_security(&self, errors: &mut Errors) {
        for (i, tenant) in self.audit.tenants.iter().enumerate() {
            errors.that(
                Tenant::new(tenant.as_str()).is_ok(),
                format!("audit.tenants[{i}]"),
                "is not a tenant",
            );
        }
        if self.security.dir.is_some() {
            return errors.that(
                !self.security.open,
                "security.open",
                "must not be combined with security.dir: remove one of them",
            );
        }
        errors.that(self.security.open, "security.dir", format!("is missing. {ADVICE}"));
    }

    fn check_cluster(&self, errors: &mut Errors) {
        let id = hex::<16>(&self.cluster.id);
        errors.that(id.is_some_and(|id| id != [0; 16]), "cluster.id", "is not 32 hex digits, or all zero");
        errors.between("cluster.shards", self.cluster.shards, 1, limits::SHARDS);
        if let Some(pinned) = self.cluster.protocol_version {
            let field = "cluster.protocol_version";
            errors.that(
                (VERSION_OLDEST..=VERSION).contains(&pinned),
                field,
                format!("is not between {VERSION_OLDEST} and {VERSION}: remove an older hold, or set it to {VERSION_OLDEST}"),
            );
        }
        for (i, address) in self.cluster.join.iter().enumerate() {
            errors.that(is_host_port(address), format!("cluster.join[{i}]"), "is not host:port");
        }
        if !self.cluster.join.is_empty() {
            return;
        }
        let nodes = self.cluster.nodes.len();
        let replication = self.replication();
        errors.that(
            replication % 2 == 1 && usize::from(replication) <= nodes.max(1),
            "cluster.replication",
            "must be odd, and at most the number of nodes",
        );
        let replicas = u64::from(self.cluster.shards) * u64::from(replication) / nodes.max(1) as u64;
        errors.that(
            self.storage.engine != Engine::Fjall
                || replicas <= FJALL_REPLICAS_MAX
                || self.cluster.shards > limits::SHARDS,
            "cluster.shards",
            format!("puts {replicas} replicas on each node, which can hold {FJALL_REPLICAS_MAX} with fjall"),
        );
    }

    fn check_peers(&self, errors: &mut Errors) {
        let (mut names, mut addresses) = (HashSet::new(), HashSet::new());
        for (i, peer) in self.cluster.nodes.iter().enumerate() {
            let field = |name: &str| format!("cluster.nodes[{i}].{name}");
            errors.that(is_name(&peer.name), field("name"), NAME_RULE);
            errors.that(names.insert(&peer.name), field("name"), "is given twice");
            for (name, address) in [("peer", &peer.peer), ("client", &peer.client)] {
                errors.that(is_host_port(address), field(name), "is not host:port");
                errors.that(
                    !["0.0.0.0:", "[::]:"].iter().any(|any| address.starts_with(any)),
                    field(name),
                    "is an address to listen on; name the one that others connect to",
                );
                errors.that(addresses.insert(address), field(name), "is given twice");
            }
            errors.that(peer.zone.is_empty() || is_name(&peer.zone), field("zone"), NAME_RULE);
        }
    }

    fn check_timing(&self, errors: &mut Errors) {
        let timing = &self.timing;
        errors.between("timing.heartbeat_ms", timing.heartbeat_ms, 10, 60_000);
        errors.that(
            timing.election_min_ms >= timing.heartbeat_ms.saturating_mul(3),
            "timing.election_min_ms",
            "is less than three heartbeats",
        );
        errors.that(
            timing.election_max_ms > timing.election_min_ms && timing.election_max_ms <= 600_000,
            "timing.election_max_ms",
            "is not above election_min_ms, or above 600000",
        );
        errors.that(timing.shutdown_ms <= 600_000, "timing.shutdown_ms", "is above 600000");
    }

    fn check_bounds(&self, errors: &mut Errors) {
        let limits = &self.limits;
        let bounded: [(&str, u64, u64, u64); 16] = [
            ("storage.segment_bytes", self.storage.segment_bytes, 48 << 20, 1 << 30),
            ("storage.reserve_bytes", self.storage.reserve_bytes, 0, 1 << 50),
            ("storage.cache_bytes_per_shard", self.storage.cache_bytes_per_shard, 64 << 10, 1 << 30),
            ("storage.memory_bytes", self.storage.memory_bytes, 128 << 20, 1 << 50),
            ("storage.window_bytes", self.storage.window_bytes, 16 << 10, 1 << 30),
            ("limits.connections", limits.connections.into(), 1, 1_000_000),
            ("limits.calls_per_connection", limits.calls_per_connection.into(), 1, 65_536),
            ("limits.reply_bytes_per_connection", limits.reply_bytes_per_connection, 2 << 20, 1 << 30),
            ("limits.reply_bytes_per_node", limits.reply_bytes_per_node, 2 << 20, 1 << 50),
            ("limits.payload_bytes_per_node", limits.payload_bytes_per_node, 1 << 20, 1 << 50),
            ("limits.queue_calls_per_shard", limits.queue_calls_per_shard.into(), 1, 1 << 20),
            ("limits.log_entries_per_shard", limits.log_entries_per_shard, 16, 10_000_000),
            ("limits.waiters_per_address", limits.waiters_per_address.into(), 1, 65_536),
            ("limits.waiters_per_node", limits.waiters_per_node.into(), 1, 10_000_000),
            ("http.connections", self.http.connections.into(), 1, 65_536),
            ("http.connection_ms", self.http.connection_ms, 100, 600_000),
        ];
        for (field, value, min, max) in bounded {
            errors.between(field, value, min, max);
        }
        if limits.log_bytes != 0 {
            errors.between("limits.log_bytes", limits.log_bytes, 64 << 20, 1 << 50);
        }
        errors.that(
            self.storage.segment_bytes.is_multiple_of(65_536),
            "storage.segment_bytes",
            "is not a multiple of 65536",
        );
        self.metrics.check(errors);
        self.explain.check(errors);
        self.tracing.check(errors);
        self.anomaly.check(errors);
    }

    /// The protocol's own rules for policies, checked for each policy separately so that all errors are reported.
    fn check_policies(&self, errors: &mut Errors) {
        let of_default = self.policies.default.check().err();
        if let Some(invalid) = &of_default {
            errors.add(format!("policies.default.{}", invalid.field), invalid.why);
        }
        let alone = |rule: &PolicyRule| PolicyTable { rules: vec![rule.clone()], ..PolicyTable::default() };
        let mut any = false;
        for (i, rule) in self.policies.rules.iter().enumerate() {
            if let Err(error) = Policies::new(&alone(rule)) {
                any = true;
                // An error in the default policy also affects every rule that omits the field; report it only once.
                if of_default.as_ref() != Some(&error.invalid) {
                    let why =
                        format!("{} (omitted fields are inherited from policies.default)", error.invalid.why);
                    errors.add(format!("policies.rules[{i}].{}", error.invalid.field), why);
                }
            }
        }
        // Errors that involve several rules, such as a duplicate.
        let between = Policies::new(&PolicyTable { default: Policy::default(), ..self.policies.clone() });
        if let (false, Err(PolicyError { rule: Some(i), invalid })) = (any, between) {
            errors.add(format!("policies.rules[{i}].{}", invalid.field), invalid.why);
        }
    }
}

pub(super) const NAME_RULE: &str = "is not 1 to 64 of a-z 0-9 . _ -";

pub(super) fn is_name(text: &str) -> bool {
    (1..=64).contains(&text.len())
        && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-'))
}

/// Whether this is a `host:port` that can be connected to.
pub(super) fn is_host_port(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        let bracketed = host.starts_with('[') && host.ends_with(']');
        !host.is_empty()
            && host.len() <= 255
            && (bracketed || !host.contains(':'))
            && port.parse::<u16>().is_ok_and(|port| port != 0)
    })
}

/// Collects validation errors.
#[derive(Default)]
pub(crate) struct Errors(pub(crate) Vec<FieldError>);

impl Errors {
    pub(crate) fn that(&mut self, is_valid: bool, field: impl Into<String>, why: impl Into<String>) {
        if !is_valid {
            self.add(field, why);
        }
    }

    pub(crate) fn between<T: PartialOrd + Display>(&mut self, field: &str, value: T, min: T, max: T) {
        self.that(min <= value && value <= max, field, format!("is not between {min} and {max}"));
    }

    pub(crate) fn add(&mut self, field: impl Into<String>, why: impl Into<String>) {
        self.0.push(FieldError::new(field, why));
    }
}
