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
