//! Inheritance of policy fields: a rule inherits omitted fields from the default policy.
//!
//! This happens when the layers are merged, so that a default from the environment or a flag also reaches the rules,
//! and everything after it (validation, the printed configuration, the node) sees complete rules. The first release
//! gave omitted fields their built-in values, so a rule that inherits less protection than those is warned about.

use hapax_core::Policy;
use toml::{Table, Value};

/// Fills in the omitted fields of each rule in `policies.rules` from `policies.default`, and returns a warning for each
/// field that weakens a rule. Malformed policies are left unchanged, and rejected by the parser.
pub(super) fn fill_rules(table: &mut Table) -> Vec<String> {
    let mut warnings = Vec::new();
    let Some(Value::Table(policies)) = table.get_mut("policies") else { return warnings };
    warnings.extend(tiny_memories(policies));
    let Some(Value::Table(default)) = policies.get("default").cloned() else { return warnings };
    let Some(Value::Array(rules)) = policies.get_mut("rules") else { return warnings };
    for (i, rule) in rules.iter_mut().enumerate() {
        let Value::Table(rule) = rule else { continue };
        for (field, value) in &default {
            if rule.contains_key(field) {
                continue;
            }
            rule.insert(field.clone(), value.clone());
            if let Some(risk) = risk(field, value) {
                warnings.push(format!(
                    "policies.rules[{i}] ({}) inherits {field} = {value} from policies.default: {risk}. Set {field} in the rule",
                    scope(rule)
                ));
            }
        }
    }
    warnings
}

/// Warns of each `memory_ms` that protects nothing, and so was probably meant in days or hours. 0 is a choice.
fn tiny_memories(policies: &Table) -> Vec<String> {
    let rules = policies.get("rules").and_then(Value::as_array).into_iter().flatten().enumerate();
    let rules = rules.map(|(i, rule)| (format!("rules[{i}]"), rule));
    let all = policies.get("default").map(|default| ("default".to_owned(), default)).into_iter().chain(rules);
    let warn = |(name, policy): (String, &Value)| {
        let ms = policy.get("memory_ms")?.as_integer().filter(|ms| (1..1000).contains(ms))?;
        Some(format!(
            "policies.{name}.memory_ms = {ms} means {ms} milliseconds, so a late retry runs again. For days, write \"{ms}d\""
        ))
    };
    all.filter_map(warn).collect()
}

/// What this value allows that the built-in one prevents.
fn risk(field: &str, value: &Value) -> Option<&'static str> {
    let is_below = |built_in: u64| value.as_integer().is_some_and(|ms| ms.unsigned_abs() < built_in);
    match (field, value.as_str()) {
        ("mode", Some("observe" | "off")) => Some("it enforces nothing, so a retry runs again"),
        ("on_lapse", Some("always_takeover")) => Some("work that may have had its effect runs again"),
        ("fingerprint", Some("optional")) => Some("different requests with one key may share a result"),
        ("memory_ms", _) if is_below(Policy::default().memory_ms) => {
            Some("its keys are forgotten sooner than with the built-in value, so a late retry runs again")
        }
        _ => None,
    }
}

/// The rule's name: `TENANT:OPERATION`, or `TENANT:*`.
fn scope(rule: &Table) -> String {
    let text = |field| rule.get(field).and_then(Value::as_str).unwrap_or("*");
    format!("{}:{}", text("tenant"), text("operation"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_memory_of_a_few_milliseconds_is_warned_about_where_it_is_written() {
        let warnings = |text: &str| fill_rules(&mut text.parse().unwrap());
        let found = warnings("[policies.default]\nmemory_ms = 30");
        assert!(
            matches!(&found[..], [it] if it.starts_with("policies.default.memory_ms = 30 ")),
            "{found:?}"
        );
        let found = warnings("policies.rules = [{ memory_ms = 0 }, { memory_ms = 7 }, { memory_ms = 5000 }]");
        assert!(
            matches!(&found[..], [it] if it.starts_with("policies.rules[1].memory_ms = 7 ")),
            "{found:?}"
        );
    }
}
