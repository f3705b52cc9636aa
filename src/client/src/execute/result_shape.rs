//! Checks that a result in JSON survives its replay.

use parking_lot::RwLock;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;

/// Whether a member was renamed between the type that `stored` was written of and the one that `read` was written of again:
/// one was lost, and a new one has only its default. A member that was only added, only removed, or found by an alias is fine.
pub(super) fn has_renamed_member(stored: &Value, read: &Value) -> bool {
    match (stored, read) {
        (Value::Object(stored), Value::Object(read)) => {
            let mut lost: Vec<&Value> =
                stored.iter().filter(|it| !read.contains_key(it.0)).map(|it| it.1).collect();
            let mut has_default = false;
            for (_, added) in read.iter().filter(|it| !stored.contains_key(it.0)) {
                match lost.iter().position(|it| *it == added) {
                    Some(aliased) => drop(lost.swap_remove(aliased)),
                    None => has_default |= is_default(added),
                }
            }
            let in_member =
                |(name, value)| read.get::<String>(name).is_some_and(|it| has_renamed_member(value, it));
            (has_default && !lost.is_empty()) || stored.iter().any(in_member)
        }
        (Value::Array(stored), Value::Array(read)) => {
            // A set is written again in another order.
            stored.iter().zip(read).any(|(a, b)| has_renamed_member(a, b) && !read.contains(a))
        }
        _ => false,
    }
}

fn is_default(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(it) => !it,
        Value::Number(it) => it.as_f64() == Some(0.0),
        Value::String(it) => it.is_empty(),
        Value::Array(it) => it.is_empty(),
        Value::Object(it) => it.values().all(is_default),
    }
}

/// Reads the first result of each type back, and logs a failure: otherwise only the first retry would show it.
pub(super) fn read_back<T: DeserializeOwned>(bytes: &[u8]) {
    static CHECKED: RwLock<BTreeSet<&str>> = RwLock::new(BTreeSet::new());
    let result_type = std::any::type_name::<T>();

    // It never waits: a forked process may have inherited the lock.
    let is_new = CHECKED.try_read().is_some_and(|all| !all.contains(result_type));
    let is_first = is_new && CHECKED.try_write().is_some_and(|mut all| all.insert(result_type));
    if is_first && serde_json::from_slice::<T>(bytes).is_err() {
        tracing::error!(
            result_type,
            "a result is stored, but its type cannot read it: its retries will fail"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn another_order_of_a_set_is_no_rename() {
        assert!(!has_renamed_member(&json!([{"Paid": 5}, {"Fee": 0}]), &json!([{"Fee": 0}, {"Paid": 5}])));
    }

    #[test]
    fn only_a_member_that_is_lost_beside_a_new_default_is_a_rename() {
        let stored = json!({"id": "ch_1", "lines": [{"amount": 1234, "note": null}]});
        for (read, expected) in [
            (json!({"charge": null, "lines": []}), true),
            (json!({"id": "ch_1", "lines": [{"cents": 0, "note": null}]}), true),
            (json!({"charge": "ch_1", "lines": [{"amount": 1234, "remark": null}]}), false),
            (json!({"charge": "ch_1", "fee": 0, "lines": []}), false),
            (json!({"id": "ch_1", "fee": 0, "lines": []}), false),
            (json!({"id": "ch_1"}), false),
        ] {
            assert_eq!(has_renamed_member(&stored, &read), expected, "{read}");
        }
    }
}
