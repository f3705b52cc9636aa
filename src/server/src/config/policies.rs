//! Policies on their own: read from a file, written as one, and compared.

use super::layers::{field_error, template};
use anyhow::{Context as _, bail};
use hapax_core::policy::Weakening;
use hapax_core::{Policies, Policy, PolicyTable};
use std::collections::BTreeSet;
use toml::{Table, Value};

/// The section `policies` of a file, which may be a node's whole configuration, and warnings about its rules.
pub fn from_toml(mut file: Table) -> anyhow::Result<(PolicyTable, Vec<String>)> {
    // A misspelled section would silently drop its rules.
    let known = template();
    if let Some(section) = file.keys().find(|section| !known.contains_key(*section)) {
        bail!("unknown section `{section}`: policies go under [policies.default] and [[policies.rules]]");
    }
    let warnings = super::inherit::fill_rules(&mut file)?;
    let policies = file.remove("policies").context("there is no [policies.default] or [[policies.rules]]")?;
    Ok((policies.try_into().map_err(|error| field_error(&error))?, warnings))
}

/// A file with these policies: the default in full, and of each rule what it does not inherit or must state.
pub fn to_toml(table: &PolicyTable) -> String {
    let default = fields(&table.default);
    let index = Policies::new(table).unwrap_or_default();
    let mut text = format!("[policies.default]\n{default}");
    for rule in &table.rules {
        text += &format!("\n[[policies.rules]]\ntenant = {}\n", Value::from(rule.tenant.as_str()));
        if let Some(operation) = &rule.operation {
            text += &format!("operation = {}\n", Value::from(operation.as_str()));
        }
        let mut own = fields(&rule.policy);
        let stated = super::inherit::fields_to_state(&index, rule);
        own.retain(|field, value| default.get(field) != Some(value) || stated.contains_key(field));
        if stated.contains_key("on_gap") {
            // Unset, it protects less only where it means this.
            own.entry("on_gap").or_insert("grant".into());
        }
        text += &own.to_string();
    }
    text
}

/// One line for each rule that is added or removed, and for each value that changes for the default or under a rule.
/// Values are compared as they apply, so a removed rule shows what replaces it.
pub fn differences(old: &PolicyTable, new: &PolicyTable) -> Vec<String> {
    let (Ok(before), Ok(after)) = (Policies::new(old), Policies::new(new)) else {
        return vec!["the policies are invalid".to_owned()];
    };
    let (had, has) = (scopes(old), scopes(new));
    let mut lines = changed_fields("default", &old.default, &new.default);
    for scope @ (tenant, operation) in had.union(&has) {
        let name = format!("{tenant}:{}", operation.unwrap_or("*"));
        match (had.contains(scope), has.contains(scope)) {
            (false, _) => lines.push(format!("{name}: rule added")),
            (_, false) => lines.push(format!("{name}: rule removed")),
            _ => {}
        }
        let operation = operation.unwrap_or_default();
        lines.extend(changed_fields(&name, before.find(tenant, operation), after.find(tenant, operation)));
    }
    lines
}

/// One line for each value with which the new policies protect less.
pub fn weakenings(old: &PolicyTable, new: &PolicyTable) -> anyhow::Result<Vec<String>> {
    let (before, after) = (Policies::new(old)?, Policies::new(new)?);
    let line = |it: Weakening<'_>| {
        let scope = match (it.tenant, it.operation) {
            ("", _) => "default".to_owned(),
            (tenant, "") => format!("{tenant}:*"),
            (tenant, operation) => format!("{tenant}:{operation}"),
        };
        let value = |policy| shown(&serde_json::json!(policy)[it.field]);
        format!("{scope}: {} {} -> {}", it.field, value(it.stronger), value(it.weaker))
    };
    Ok(after.weakened_since(&before).into_iter().map(line).collect())
}

fn shown(value: &serde_json::Value) -> String {
    if value.is_null() { "none".to_owned() } else { value.to_string() }
}

fn scopes(table: &PolicyTable) -> BTreeSet<(&str, Option<&str>)> {
    table.rules.iter().map(|rule| (rule.tenant.as_str(), rule.operation.as_deref())).collect()
}

/// Compares them as JSON, which unlike TOML has every number and the quotas that are not set.
fn changed_fields(scope: &str, old: &Policy, new: &Policy) -> Vec<String> {
    let (old, new) = (serde_json::json!(old), serde_json::json!(new));
    let changed = old.as_object().into_iter().flatten().filter(|(field, value)| new[field] != **value);
    changed
        .map(|(field, value)| format!("{scope}: {field} {} -> {}", shown(value), shown(&new[field])))
        .collect()
}

fn fields(policy: &Policy) -> Table {
    // TOML's integers are signed. Only quotas can be larger, and no quota of this size is ever reached.
    let fit = |quota: Option<u64>| quota.map(|max| max.min(i64::MAX.unsigned_abs()));
    let policy = Policy {
        max_inflight: fit(policy.max_inflight),
        max_records: fit(policy.max_records),
        ..policy.clone()
    };
    Table::try_from(policy).expect("every valid policy has a TOML form")
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "
        [policies.default]
        memory_ms = 5
        [[policies.rules]]
        tenant = 'acme'
        mode = 'observe'
        [[policies.rules]]
        tenant = 'acme/shop'
        operation = 'pay'
        max_inflight = 9
    ";

    fn parse(text: &str) -> anyhow::Result<PolicyTable> {
        Ok(from_toml(text.parse()?)?.0)
    }

    #[test]
    fn what_is_shown_can_be_set_again() {
        let table = parse(&format!("[node]\nname = 'ignored'\n{FILE}")).unwrap();
        assert_eq!(table.rules[1].policy.memory_ms, 5);
        assert_eq!(parse(&to_toml(&table)).unwrap(), table);
        assert_eq!(to_toml(&table).matches("memory_ms").count(), 1, "rules go on inheriting");
    }

    #[test]
    fn stored_rules_are_shown_with_the_fields_that_they_must_state() {
        let mut table = parse(FILE).unwrap();
        table.rules[0].policy.memory_ms = 1 << 35;
        table.default.mode = table.rules[0].policy.mode;
        assert_eq!(parse(&to_toml(&table)).unwrap(), table);
    }

    #[test]
    fn a_wrong_value_is_named_with_its_rule_and_field() {
        let error = parse(&FILE.replace("= 9", "= '9'")).unwrap_err().to_string();
        assert!(
            error.starts_with("policies.rules[1].max_inflight: ") && error.contains("acme/shop:pay"),
            "{error}"
        );
    }

    #[test]
    fn an_empty_or_misspelled_file_is_refused() {
        for text in [String::new(), FILE.replace("[[policies", "[[policy"), FILE.replace("mode", "mood")] {
            assert!(parse(&text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_removed_rule_shows_what_applies_instead() {
        let (old, mut new) = (parse(FILE).unwrap(), parse(FILE).unwrap());
        assert!(differences(&old, &new).is_empty());
        new.rules.pop();
        let lines = ["rule removed", "max_inflight 9 -> none", "mode \"enforce\" -> \"observe\""];
        let found: BTreeSet<String> = differences(&old, &new).into_iter().collect();
        assert_eq!(found, lines.map(|line| format!("acme/shop:pay: {line}")).into());
    }
}
