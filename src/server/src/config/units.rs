//! The fields of a file that take units: `"30s"`, `"1GiB"`.
//!
//! Contract: a field's name says what it holds. One that ends in `_ms` is a duration, one with the word `bytes` a size.
//! Text in such a field becomes its exact number before the file is checked, so every file that is read with
//! [`super::read`] takes units in all such fields.

use super::error::{ConfigError, FieldError};
use crate::text::quantity::Quantity;
use toml::{Table, Value};

/// Replaces every duration and size that is given as text by its number.
///
/// # Errors
/// [`ConfigError::Fields`] names every field with other text.
pub(super) fn expand(table: &mut Table) -> Result<(), ConfigError> {
    let mut errors = Vec::new();
    for (name, value) in table {
        expand_value(name, value, &mut errors);
    }
    if errors.is_empty() { Ok(()) } else { Err(ConfigError::Fields(errors)) }
}

fn expand_value(path: &str, value: &mut Value, errors: &mut Vec<FieldError>) {
    match value {
        Value::Table(table) => {
            for (name, value) in table {
                expand_value(&format!("{path}.{name}"), value, errors);
            }
        }
        Value::Array(items) => {
            for (i, item) in items.iter_mut().enumerate().filter(|(_, item)| item.is_table()) {
                expand_value(&format!("{path}[{i}]"), item, errors);
            }
        }
        Value::String(text) => {
            let Some(quantity) = Quantity::of(path) else { return };
            match quantity.parse(text) {
                Some(number) => *value = Value::Integer(number),
                None => errors.push(FieldError::new(path, format!("expected {}", quantity.expected()))),
            }
        }
        _ => {}
    }
}
