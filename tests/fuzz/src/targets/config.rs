//! What an operator writes: the file, the environment, the flags.
//!
//! Input: the file, then variables (`NAME=value`) and flags (`path=value`), a zero byte between them. Every error
//! names a field, or a line of the file. A configuration that is taken can be printed, and what was printed says
//! the same.

use hapax_server::config::{Config, ConfigError, Flag, Layers, load_text};

/// The documented example, a small file, and one with variables and flags.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let example = include_str!("../../../../deploy/three-node/node-1.toml");
    let small = "[node]\nname = \"a\"\ndata_dir = \"/d\"\n[security]\nopen = true\n[cluster]\nid = \"00112233445566778899aabbccddeeff\"\n\
        [[cluster.nodes]]\nname = \"a\"\npeer = \"h:1\"\nclient = \"h:2\"\n\
        [[policies.rules]]\ntenant = \"acme\"\noperation = \"pay\"\nlease_ms = 2000\n";
    let layered = format!("{small}\0HAPAX_CLUSTER_SHARDS=8\0anomaly.threshold=3.5\0log.level=info");
    vec![example.into(), small.into(), layered.into()]
}

/// Runs the target.
pub(super) fn config(input: &[u8]) -> usize {
    let mut parts = input.split(|byte| *byte == 0).map(String::from_utf8_lossy);
    let text = parts.next().unwrap_or_default();
    let mut layers = Layers::default();
    for (name, value) in
        parts.filter_map(|part| part.split_once('=').map(|(a, b)| (a.to_owned(), b.to_owned())))
    {
        if name.starts_with("HAPAX_") {
            layers.environment.push((name, value));
        } else if !name.is_empty() {
            layers.flags.push(Flag { name: format!("--set {name}"), path: name, value });
        }
    }
    match load_text(&text, &layers) {
        Ok(config) => {
            taken(&config);
            1
        }
        Err(error) => {
            refused(&error);
            0
        }
    }
}

fn taken(config: &Config) {
    assert_ne!(config.cluster_id(), [0; 16]);
    let printed = config.to_toml();
    let again = load_text(&printed, &Layers::default());
    assert_eq!(again.expect("what is printed can be read").to_toml(), printed);
}

fn refused(error: &ConfigError) {
    match error {
        ConfigError::Fields(errors) => {
            assert!(!errors.is_empty(), "refused without a reason");
            for error in errors {
                assert!(
                    !error.field.is_empty() && !error.why.is_empty(),
                    "an error names no field: {error:?}"
                );
            }
        }
        ConfigError::Syntax { text, .. } => {
            assert!(text.contains("line"), "a syntax error names no line: {text}");
        }
        ConfigError::Read { .. } => panic!("no file was read"),
    }
}
