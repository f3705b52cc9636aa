//! Digests of the settings that must be the same on all nodes, for comparison between nodes.
//!
//! Contract: equivalent configurations have the same digests. Fields with their built-in default are omitted, so that
//! versions with different fields can agree. Addresses are not included, because nodes may reach each other on
//! different ones.

use super::schema::Config;
use hapax_client::fingerprint;
use hapax_core::policy::{Policy, PolicyRule};
use hapax_wire::peer::Setting;
use std::fmt::Write as _;
use toml::Table;

impl Config {
    /// The sections that must be the same on all nodes, each with its digest.
    #[must_use]
    pub fn shared_settings(&self) -> Vec<Setting> {
        let sections = [
            (hapax_raft::base::policies::SETTING, self.policies()),
            (hapax_raft::shard::health::TIMING_SETTING, self.timing()),
        ];
        let setting = |(name, text): (&str, String)| {
            let fingerprint = fingerprint::bytes(text.as_bytes()).digest;
            let digest = std::array::from_fn(|at| fingerprint[at]);
            Setting { name: name.to_owned(), digest }
        };
        sections.map(setting).into()
    }

    fn policies(&self) -> String {
        let mut text = said(&self.policies.default);
        let mut rules: Vec<&PolicyRule> = self.policies.rules.iter().collect();
        rules.sort_by_key(|rule| (&rule.tenant, &rule.operation));
        for rule in rules {
            // Writing to a string cannot fail.
            let _infallible =
                writeln!(text, "[{} {}]", rule.tenant, rule.operation.as_deref().unwrap_or_default());
            text.push_str(&said(&rule.policy));
        }
        text
    }

    fn timing(&self) -> String {
        let timing = &self.timing;
        format!("{} {} {}", timing.heartbeat_ms, timing.election_min_ms, timing.election_max_ms)
    }
}

/// The fields of a policy that differ from the built-in defaults, by name.
fn said(policy: &Policy) -> String {
    let table = |policy: &Policy| Table::try_from(policy).expect("every policy has a TOML form");
    let built_in = table(&Policy::default());
    let said = table(policy).into_iter().filter(|(field, value)| built_in.get(field) != Some(value));
    let said: Table = said.collect();
    said.to_string()
}

#[cfg(test)]
mod tests {
    use super::super::{Layers, load_text};

    const FILE: &str = "
        [node]
        name = \"node-1\"
        data_dir = \"/x\"
        [security]
        open = true
        [cluster]
        id = \"00112233445566778899aabbccddeeff\"
        [[cluster.nodes]]
        name = \"node-1\"
        peer = \"10.0.0.1:7411\"
        client = \"10.0.0.1:7401\"
        [policies.default]
        lease_ms = 20000
        [[policies.rules]]
        tenant = \"acme\"
        memory_ms = 5
        [[policies.rules]]
        tenant = \"acme\"
        operation = \"pay\"
    ";

    /// The names of the sections whose digests differ between the two texts.
    fn changed(from: &str, to: &str) -> Vec<String> {
        let settings = |text: &str| load_text(text, &Layers::default()).expect("valid").shared_settings();
        assert!(FILE.contains(from), "{from}");
        let (before, after) = (settings(FILE), settings(&FILE.replace(from, to)));
        let differ = before.iter().zip(&after).filter(|(before, after)| before != after);
        differ.map(|(before, _)| before.name.clone()).collect()
    }

    #[test]
    fn what_means_the_same_has_the_same_digest() {
        assert!(changed("lease_ms = 20000", "lease_ms = 20000\nabandoned_ms = 86400000").is_empty());
        assert!(changed("memory_ms = 5", "lease_ms = 20000\nmemory_ms = 5").is_empty(), "inherited anyway");
        assert!(changed("10.0.0.1:7411", "node-1.internal:7411").is_empty());
        assert!(changed("/x", "/y").is_empty());
        assert!(changed("[cluster]", "[timing]\nheartbeat_ms = 100\nshutdown_ms = 5\n[cluster]").is_empty());
    }

    #[test]
    fn what_differs_is_named_by_its_section() {
        assert_eq!(changed("lease_ms = 20000", "lease_ms = 20001"), ["policies"]);
        assert_eq!(changed("memory_ms = 5", "memory_ms = 6"), ["policies"]);
        assert_eq!(changed("operation = \"pay\"", "operation = \"refund\""), ["policies"]);
        assert_eq!(changed("[cluster]", "[timing]\nelection_max_ms = 2000\n[cluster]"), ["timing"]);
    }
}
