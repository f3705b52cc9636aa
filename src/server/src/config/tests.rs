use super::*;
use std::io::Write as _;

const FILE: &str = r#"
[node]
name = "node-1"
data_dir = "/var/lib/hapax"

[security]
open = true

[cluster]
id = "00112233445566778899aabbccddeeff"

[[cluster.nodes]]
name = "node-1"
peer = "10.0.0.1:7411"
client = "10.0.0.1:7401"

[[cluster.nodes]]
name = "node-2"
peer = "10.0.0.2:7411"
client = "10.0.0.2:7401"
zone = "b"

[[cluster.nodes]]
name = "node-3"
peer = "node-3.example:7411"
client = "[fd00::3]:7401"

[[policies.rules]]
tenant = "acme"
operation = "payments.charge"
on_lapse = "always_in_doubt"
"#;

fn flag(path: &str, value: &str) -> Flag {
    Flag { name: format!("--set {path}"), path: path.to_owned(), value: value.to_owned() }
}

fn load_text(text: &str, environment: &[(&str, &str)], flags: Vec<Flag>) -> Result<Config, ConfigError> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    load(&Layers {
        file: Some(file.path().to_owned()),
        environment: environment.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect(),
        flags,
    })
}

/// The fields at fault when `path` is set to `value`.
fn faults(path: &str, value: &str) -> Vec<String> {
    fields(load_text(FILE, &[], vec![flag(path, value)]))
}

fn fields(loaded: Result<Config, ConfigError>) -> Vec<String> {
    match loaded.expect_err("the configuration is refused") {
        ConfigError::Fields(errors) => errors.into_iter().map(|error| error.field).collect(),
        error => panic!("not a field: {error}"),
    }
}

#[test]
fn a_small_file_is_filled_with_defaults() {
    let config = load_text(FILE, &[], vec![]).unwrap();
    assert_eq!(config.replication(), 3);
    assert_eq!(config.cluster.shards, 3, "as many as nodes");
    assert_eq!(config.storage.engine, Engine::Fjall);
    assert_eq!(config.node.client_listen, "127.0.0.1:7401");
    assert_eq!(config.api.listen, "127.0.0.1:7431");
    assert_eq!(config.cluster_id()[..2], [0x00, 0x11]);
    assert_eq!(config.cluster.nodes[1].zone, "b");
    assert_eq!(config.policies.rules[0].policy.on_lapse, hapax_core::OnLapse::AlwaysInDoubt);
    assert_eq!(config.policies.rules[0].policy.lease_ms, 30_000);
}

#[test]
fn a_node_on_the_loopback_needs_certificates_or_the_word_that_it_is_open() {
    assert_eq!(fields(load_text(&FILE.replace("open = true", ""), &[], vec![])), ["security.dir"]);
}

#[test]
fn a_file_may_say_that_init_founds_but_not_how_long_a_node_waits_instead() {
    load_text(&FILE.replace("[cluster]", "[cluster]\nfounding = 'init'"), &[], vec![]).unwrap();
    let error = load_text(&format!("{FILE}[timing]\nfounding_ms = 3000"), &[], vec![]).unwrap_err();
    assert!(error.to_string().contains("timing.founding_ms: remove it"), "{error}");
}

#[test]
fn a_later_layer_wins() {
    let text = FILE.replace("[cluster]", "[cluster]\nshards = 4");
    assert_eq!(load_text(&text, &[], vec![]).unwrap().cluster.shards, 4);
    let environment =
        [("HAPAX_CLUSTER_SHARDS", "8"), ("HAPAX_LOG_FORMAT", "json"), ("HAPAX_PORT", "tcp://x")];
    let config = load_text(&text, &environment, vec![]).unwrap();
    assert_eq!((config.cluster.shards, config.log.format), (8, LogFormat::Json));
    let config = load_text(&text, &environment, vec![flag("cluster.shards", "32")]).unwrap();
    assert_eq!((config.cluster.shards, config.log.format), (32, LogFormat::Json));
}

#[test]
fn an_override_may_be_the_only_source() {
    let text = FILE.replace("data_dir = \"/var/lib/hapax\"", "");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["node.data_dir"]);
    let config = load_text(&text, &[("HAPAX_NODE_DATA_DIR", "/tmp/x")], vec![]).unwrap();
    assert_eq!(config.node.data_dir.to_str(), Some("/tmp/x"));
}

#[test]
fn what_is_dumped_can_be_fed_back() {
    let flags = vec![flag("storage.engine", "sled"), flag("anomaly.threshold", "5.5")];
    let config = load_text(FILE, &[("HAPAX_POLICIES_DEFAULT_LEASE_MS", "45000")], flags).unwrap();
    assert_eq!(config.policies.default.lease_ms, 45_000);
    let again = load_text(&config.to_toml(), &[], vec![]).unwrap();
    assert_eq!(again, config);
}

#[test]
fn a_chosen_count_of_log_entries_wins_over_the_default_bytes() {
    let log_bytes = |flags| load_text(FILE, &[], flags).map(|config| config.limits.log_bytes).ok();
    let count = || flag("limits.log_entries_per_shard", "20000");
    assert_eq!(log_bytes(vec![]), Some(1 << 30));
    assert_eq!(log_bytes(vec![count()]), Some(0));
    assert_eq!(log_bytes(vec![count(), flag("limits.log_bytes", "2GiB")]), Some(2 << 30));
    assert_eq!(log_bytes(vec![flag("limits.log_bytes", "1MiB")]), None);
}

#[test]
fn each_variable_is_named_after_its_field() {
    let variables = Config::variables();
    for name in ["HAPAX_NODE_NAME", "HAPAX_CLUSTER_REPLICATION", "HAPAX_HTTP_LISTEN", "HAPAX_LOG_LEVEL"] {
        assert!(variables.iter().any(|variable| variable == name), "{name} is missing in {variables:?}");
    }
    let distinct: std::collections::HashSet<_> = variables.iter().collect();
    assert_eq!(distinct.len(), variables.len(), "two fields share a variable");
}

/// A year of memory was set for everybody, and a rule for one operation cut it to a week without a word.
#[test]
fn a_rule_inherits_what_it_leaves_out_from_the_default_policy() {
    const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;
    let text = format!(
        "{FILE}\n[policies.default]\nmemory_ms = {YEAR_MS}\nmax_inflight = 100\nname_fields = false\n"
    );
    let config = load_text(&text, &[("HAPAX_POLICIES_DEFAULT_LEASE_MS", "45000")], vec![]).unwrap();
    let rule = &config.policies.rules[0].policy;
    assert_eq!(rule.on_lapse, hapax_core::OnLapse::AlwaysInDoubt, "its own");
    assert_eq!((rule.memory_ms, rule.max_inflight), (YEAR_MS, Some(100)));
    assert_eq!((rule.name_fields, rule.lease_ms), (false, 45_000));
    assert_eq!(
        rule.retention_success_ms,
        24 * 3600 * 1000,
        "built in, where the default says nothing either"
    );
    // What is printed shows the rule as it counts.
    let printed: toml::Table = config.to_toml().parse().unwrap();
    let printed = &printed["policies"]["rules"][0];
    assert_eq!(printed["memory_ms"].as_integer(), Some(i64::try_from(YEAR_MS).unwrap()));
    assert_eq!(printed["lease_ms"].as_integer(), Some(45_000));
    // A rule that says everything keeps its meaning.
    let text = text.replace(
        "on_lapse =",
        "memory_ms = 7\nmax_inflight = 5\nlease_ms = 30000\nmode = \"enforce\"\non_lapse =",
    );
    let whole = load_text(&text, &[], vec![]).unwrap();
    let rule = &whole.policies.rules[0].policy;
    assert_eq!((rule.memory_ms, rule.max_inflight, rule.lease_ms), (7, Some(5), 30_000));
    assert_eq!(rule.mode, hapax_core::policy::Mode::Enforce);
}

#[test]
fn a_rule_that_does_not_fit_what_it_inherits_is_named_alone() {
    let text = FILE.replace("on_lapse", "lease_max_ms = 20000\non_lapse");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["policies.rules[0].lease_ms"]);
    let text = format!("{FILE}\n[policies.default]\nlease_ms = 10\n");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["policies.default.lease_ms"]);
}

#[test]
fn unknown_fields_are_named() {
    assert_eq!(fields(load_text(&format!("colour = 1\n{FILE}"), &[], vec![])), ["colour"]);
    let text = FILE.replace("name = \"node-2\"", "name = \"node-2\"\nrack = \"r\"");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["cluster.nodes.rack"]);
    let text = FILE.replace("on_lapse =", "on_laps =");
    let found = fields(load_text(&text, &[], vec![]));
    assert!(found[0].starts_with("policies.rules") && found[0].ends_with("on_laps"), "{found:?}");
    assert_eq!(faults("node.colour", "1"), ["node.colour"]);
    assert_eq!(faults("node", "1"), ["node"]);
    assert_eq!(fields(load_text(&format!("\"\" = 1\n{FILE}"), &[], vec![])), ["\"\""]);
    assert_eq!(faults("", "1"), ["\"\""]);
}

#[test]
fn wrong_types_are_named() {
    assert_eq!(faults("cluster.shards", "many"), ["cluster.shards"]);
    assert_eq!(faults("storage.engine", "lmdb"), ["storage.engine"]);
    assert_eq!(faults("timing.heartbeat_ms", "-1"), ["timing.heartbeat_ms"]);
    assert_eq!(
        fields(load_text(FILE, &[("HAPAX_LIMITS_CONNECTIONS", "1.5")], vec![])),
        ["limits.connections"]
    );
    let text = FILE.replace("name = \"node-1\"\ndata", "name = 1\ndata");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["node.name"]);
}

#[test]
fn each_rule_names_its_field() {
    for (path, value) in [
        ("node.name", "node-9"),
        ("node.data_dir", ""),
        ("node.client_listen", "localhost"),
        ("node.peer_listen", "127.0.0.1:7401"),
        ("http.listen", "7421"),
        ("api.listen", "7431"),
        ("api.listen", "127.0.0.1:7401"),
        ("log.level", "a=b=c"),
        ("cluster.id", "0011"),
        ("cluster.id", "00000000000000000000000000000000"),
        ("cluster.shards", "0"),
        ("cluster.shards", "1025"),
        ("cluster.shards", "481"),
        ("cluster.replication", "2"),
        ("cluster.replication", "5"),
        ("cluster.protocol_version", "4"),
        ("cluster.protocol_version", "7"),
        ("timing.heartbeat_ms", "1"),
        ("timing.election_min_ms", "100"),
        ("timing.election_max_ms", "500"),
        ("timing.shutdown_ms", "600001"),
        ("storage.segment_bytes", "1048576"),
        ("storage.segment_bytes", "67108865"),
        ("node.threads", "0"),
        ("node.threads", "1025"),
        ("limits.connections", "0"),
        ("limits.calls_per_connection", "0"),
        ("limits.reply_bytes_per_connection", "1024"),
        ("limits.reply_bytes_per_node", "1024"),
        ("limits.payload_bytes_per_node", "1024"),
        ("limits.queue_calls_per_shard", "0"),
        ("http.connections", "0"),
        ("http.connection_ms", "0"),
        ("anomaly.bucket_ms", "1"),
        ("anomaly.history_buckets", "1"),
        ("anomaly.threshold", "nan"),
        ("policies.default.lease_ms", "10"),
        ("policies.default.max_hold_ms", "10"),
        ("policies.default.retention_error_ms", "1"),
        ("policies.default.max_result_bytes", "262145"),
    ] {
        assert_eq!(faults(path, value), [path], "{path} = {value}");
    }
}

#[test]
fn rules_of_lists_name_the_element() {
    let text = FILE.replace("10.0.0.2:7411", "10.0.0.1:7411");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["cluster.nodes[1].peer"]);
    let text = FILE.replace("\"node-2\"", "\"node-3\"");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["cluster.nodes[2].name"]);
    let text = FILE.replace("node-3.example:7411", "node-3.example");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["cluster.nodes[2].peer"]);
    let text = FILE.replace("tenant = \"acme\"", "tenant = \"ACME\"");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["policies.rules[0].tenant"]);
    let twice = "\n[[policies.rules]]\ntenant = \"acme\"\noperation = \"payments.charge\"\n";
    assert_eq!(fields(load_text(&format!("{FILE}{twice}"), &[], vec![])), ["policies.rules[1].tenant"]);
    let text = FILE.replace("on_lapse", "lease_ms = 1\non_lapse");
    assert_eq!(fields(load_text(&text, &[], vec![])), ["policies.rules[0].lease_ms"]);
}

#[test]
fn all_broken_rules_are_told_at_once() {
    let flags = vec![flag("cluster.shards", "0"), flag("timing.heartbeat_ms", "1")];
    assert_eq!(fields(load_text(FILE, &[], flags)), ["cluster.shards", "timing.heartbeat_ms"]);
}

#[test]
fn bad_files_are_told_apart() {
    let error = load_text("[node\n", &[], vec![]).unwrap_err();
    assert!(matches!(&error, ConfigError::Syntax { .. }), "{error}");
    assert!(error.to_string().contains("line 1"), "{error}");
    let missing = Layers { file: Some("/nonexistent/hapax.toml".into()), ..Layers::default() };
    assert!(matches!(load(&missing).unwrap_err(), ConfigError::Read { .. }));
    assert_eq!(fields(load(&Layers::default())), ["node"]);
}

/// The configuration and the warnings, with these variables.
fn with_warnings(text: &str, environment: &[(&str, &str)]) -> (Config, Vec<String>) {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    let environment = environment.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
    load_with_warnings(&Layers { file: Some(file.path().to_owned()), environment, flags: vec![] }).unwrap()
}

#[test]
fn an_empty_override_removes_nothing() {
    let text = FILE
        .replace("[cluster]", "[cluster]\njoin = ['10.0.0.9:7411']")
        .replace("open = true", "dir = '/pki'")
        + "[audit]\ndir = '/audit'\n[log]\nlevel = 'debug'\n";
    let (of_file, warnings) = with_warnings(&text, &[]);
    assert_eq!(warnings, [""; 0]);
    let variables = Config::variables();
    let empty = variables.iter().flat_map(|name| [(name.as_str(), ""), (name.as_str(), " ")]);
    for variable in empty.chain([("HAPAX_CLUSTER_JOIN", " , ")]) {
        // Every other field refuses it.
        if variable != ("HAPAX_NODE_DATA_DIR", " ") && load_text(&text, &[variable], vec![]).is_ok() {
            let (config, warnings) = with_warnings(&text, &[variable]);
            assert_eq!(config, of_file, "{variable:?}");
            assert!(warnings.len() == 1 && warnings[0].contains(variable.0), "{warnings:?}");
        }
    }
    let joined = load_text(&text, &[("HAPAX_CLUSTER_JOIN", "a:1")], vec![flag("cluster.join", "")]).unwrap();
    assert_eq!(joined.cluster.join, ["a:1"]);
}

#[test]
fn each_rule_that_inherits_less_protection_is_named() {
    let rules = "[[policies.rules]]\ntenant = 'own'\nmode = 'off'\n[[policies.rules]]\ntenant = 'shop'\n";
    let heads = |default: &str, environment: &[(&str, &str)]| -> Vec<String> {
        let (_, warnings) =
            with_warnings(&format!("{FILE}{rules}[policies.default]\n{default}"), environment);
        warnings.iter().map(|warning| warning.split(" from ").next().unwrap().to_owned()).collect()
    };
    for mode in ["observe", "off"] {
        let loaded = load_text(&format!("{FILE}{rules}"), &[("HAPAX_POLICIES_DEFAULT_MODE", mode)], vec![]);
        assert_eq!(fields(loaded), ["policies.rules[0].mode", "policies.rules[2].mode"]);
    }
    assert_eq!(heads("on_lapse = 'always_takeover'", &[]).len(), 2);
    assert_eq!(heads("fingerprint = 'optional'\nmemory_ms = '1h'", &[]).len(), 6);
    assert_eq!(heads("mode = 'enforce'\nmemory_ms = '365d'\nlease_ms = 5000", &[]), [""; 0]);
}

#[test]
fn every_duration_and_size_takes_a_unit_in_every_layer() {
    let plain = load_text(FILE, &[], vec![]).unwrap();
    let mut with_units = String::new();
    for line in plain.to_toml().lines() {
        with_units += &match line.split_once(" = ") {
            Some((name, ms)) if name.ends_with("_ms") => format!("{name} = '{ms}ms'\n"),
            Some((name, bytes)) if name.contains("bytes") => format!("{name} = '{bytes} B'\n"),
            _ => format!("{line}\n"),
        };
    }
    assert!(with_units.matches("ms'").count() > 25 && with_units.matches(" B'").count() > 6);
    assert_eq!(load_text(&with_units, &[], vec![]).unwrap(), plain);
    let flags = vec![flag("storage.reserve_bytes", "1GiB")];
    let config = load_text(FILE, &[("HAPAX_POLICIES_DEFAULT_LEASE_MS", "45s")], flags).unwrap();
    assert_eq!((config.storage.reserve_bytes, config.policies.rules[0].policy.lease_ms), (1 << 30, 45_000));
    assert_eq!(faults("timing.shutdown_ms", "1GiB"), ["timing.shutdown_ms"]);
    assert_eq!(faults("limits.connections", "1kB"), ["limits.connections"]);
    let wrong = format!("{FILE}lease_ms = 'soon'\n[storage]\nreserve_bytes = '1G'");
    assert_eq!(
        fields(load_text(&wrong, &[], vec![])),
        ["policies.rules[0].lease_ms", "storage.reserve_bytes"]
    );
}
