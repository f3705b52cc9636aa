//! Inheritance of policy fields: a rule inherits omitted fields from the default policy.
//!
//! This happens when the layers are merged, so that a default from the environment or a flag also reaches the rules,
//! and everything after it (validation, the printed configuration, the node) sees complete rules. Nothing is weakened by
//! omission: a rule must state each field in which it protects less than what it overrides, and a mode other than `enforce`.

use super::error::{ConfigError, FieldError};
use hapax_core::policy::{Mode, PolicyRule};
use hapax_core::{Policies, Policy, PolicyTable};
use std::collections::BTreeMap;
use toml::{Table, Value};

/// Fills in the omitted fields of each rule in `policies.rules` from `policies.default`, and returns warnings. Malformed
/// policies are rejected later, by the parser.
///
/// # Errors
/// Each field that a rule must state.
pub(super) fn fill_rules(table: &mut Table) -> Result<Vec<String>, ConfigError> {
    let Some(Value::Table(policies)) = table.get_mut("policies") else { return Ok(Vec::new()) };
    let mut warnings = tiny_memories(policies);
    let default = policies.get("default").and_then(Value::as_table).cloned().unwrap_or_default();
    let Some(Value::Array(rules)) = policies.get_mut("rules") else { return Ok(warnings) };
    check_rules(rules)?;
    let stated = rules.clone();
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

    let Ok(filled) = policies.clone().try_into::<PolicyTable>() else { return Ok(warnings) };
    let Ok(index) = Policies::new(&filled) else { return Ok(warnings) };
    let mut errors = Vec::new();
    for (i, (rule, stated)) in filled.rules.iter().zip(&stated).enumerate() {
        let omitted =
            fields_to_state(&index, rule).into_iter().filter(|(field, _)| stated.get(field).is_none());
        errors
            .extend(omitted.map(|(field, why)| FieldError::new(format!("policies.rules[{i}].{field}"), why)));
    }
    if errors.is_empty() { Ok(warnings) } else { Err(ConfigError::Fields(errors)) }
}

/// Names the rule and the field of a wrong value. The error of a whole file would name neither.
fn check_rules(rules: &[Value]) -> Result<(), ConfigError> {
    for (i, rule) in rules.iter().enumerate() {
        let Value::Table(rule) = rule else { continue };
        let mut policy = rule.clone();
        policy.retain(|field, _| !["tenant", "operation"].contains(&field));
        if let Err(error) = policy.try_into::<Policy>() {
            let FieldError { field, why } = FieldError::of(&error);
            return Err(ConfigError::field(
                format!("policies.rules[{i}].{field}"),
                format!("{why} ({})", scope(rule)),
            ));
        }
    }
    Ok(())
}

/// The fields that a rule must not omit, each with the error if it does.
pub(super) fn fields_to_state(index: &Policies, rule: &PolicyRule) -> BTreeMap<&'static str, String> {
    let error = |field: &str, what: String| {
        let name = format!("{}:{}", rule.tenant, rule.operation.as_deref().unwrap_or("*"));
        let own = &serde_json::json!(rule.policy)[field];
        let own = if own.is_null() { "no value".to_owned() } else { own.to_string() };
        format!("is omitted, so {name} gets {own} from the default, {what}. State {field} in the rule")
    };
    let mut fields = BTreeMap::new();
    for found in index.weakened_by(rule) {
        let stronger = &serde_json::json!(found.stronger)[found.field];
        let operation =
            if found.operation.is_empty() { String::new() } else { format!(" for {}", found.operation) };
        let what = format!("which protects less than the {stronger} that it overrides{operation}");
        fields.insert(found.field, error(found.field, what));
    }
    if rule.policy.mode != Mode::Enforce {
        fields.insert("mode", error("mode", "and a retry runs again".to_owned()));
    }
    fields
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

    /// The fields that a file must state but omits.
    fn omitted(text: &str) -> Vec<String> {
        match fill_rules(&mut text.parse().unwrap()) {
            Ok(_) => Vec::new(),
            Err(ConfigError::Fields(errors)) => {
                errors.into_iter().map(|error| error.field.replace("policies.rules", "")).collect()
            }
            Err(error) => panic!("{error}"),
        }
    }

    #[test]
    fn a_rule_states_each_field_in_which_it_protects_less_than_what_it_overrides() {
        let pay = "tenant = 'acme', operation = 'pay'";
        let below = "tenant = 'acme/m-42', max_inflight = 5";
        let year = "memory_ms = 31536000000";
        for (rules, expected) in [
            (format!("{{ {pay}, {year} }}, {{ {below} }}"), &["[1].memory_ms"][..]),
            (format!("{{ {pay}, {year} }}, {{ {below}, operation = 'pay' }}"), &["[1].memory_ms"]),
            (format!("{{ {pay} }}, {{ tenant = 'acme', {year} }}"), &["[0].memory_ms"]),
            (format!("{{ {pay}, {year} }}, {{ {below}, memory_ms = 5000 }}"), &[]),
            (format!("{{ {pay}, {year} }}, {{ {below}, operation = 'mail' }}"), &[]),
            (format!("{{ {pay}, {year} }}, {{ {below} }}, {{ {below}, operation = 'pay', {year} }}"), &[]),
            (format!("{{ {pay}, {year} }}, {{ tenant = 'acme-2' }}"), &[]),
            (
                format!("{{ {pay}, retention_success_ms = 259200000 }}, {{ {below} }}"),
                &["[1].retention_success_ms"],
            ),
            (
                format!(
                    "{{ {pay}, on_lapse = 'always_in_doubt', first_sent = 'required', name_fields = false }}, {{ {below} }}"
                ),
                &["[1].first_sent", "[1].name_fields", "[1].on_lapse"],
            ),
            (format!("{{ {pay}, on_lapse = 'always_takeover' }}"), &[]),
        ] {
            assert_eq!(omitted(&format!("policies.rules = [{rules}]")), expected, "{rules}");
        }
    }

    #[test]
    fn a_rule_states_a_mode_that_enforces_nothing() {
        for mode in ["observe", "off"] {
            let rules = format!("[{{ tenant = 'a' }}, {{ tenant = 'b', mode = '{mode}' }}]");
            assert_eq!(
                omitted(&format!("[policies]\ndefault.mode = '{mode}'\nrules = {rules}")),
                ["[0].mode"]
            );
        }
    }

    #[test]
    fn a_memory_of_a_few_milliseconds_is_warned_about_where_it_is_written() {
        let warnings = |text: &str| fill_rules(&mut text.parse().unwrap()).unwrap();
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
