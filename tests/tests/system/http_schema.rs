//! Checks answers against the OpenAPI document as a generated client does: a member that the schema lacks is an error.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;
use std::sync::LazyLock;

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../../docs/openapi.json")).expect("the document is JSON")
});

/// Checks the answer to a request for this path.
pub(crate) fn check(path: &str, status: u16, body: &Value) -> Result<()> {
    let first = |object: &'static Value| object.as_object().and_then(|members| members.values().next());
    let responses = &first(&DOCUMENT["paths"][path]).context("an unknown path")?["responses"];
    let response = responses.get(status.to_string()).unwrap_or(&responses["default"]);
    let schema = &first(&response["content"]).context("no content")?["schema"];
    fits(schema, body).with_context(|| format!("{path} answered {status} with {body}"))
}

fn target(reference: &str) -> Result<&'static Value> {
    DOCUMENT.pointer(&reference[1..]).with_context(|| format!("{reference} is missing"))
}

fn fits(schema: &Value, value: &Value) -> Result<()> {
    if let Some(reference) = schema["$ref"].as_str() {
        return fits(target(reference)?, value);
    }
    ensure!(schema.get("allOf").is_none(), "a strict decoder cannot read the parts of an allOf");
    if let Some(choices) = schema["oneOf"].as_array() {
        if let Some(member) = schema["discriminator"]["propertyName"].as_str() {
            let named = &schema["discriminator"]["mapping"][value[member].as_str().context("no name")?];
            fits(target(named.as_str().context("an unmapped name")?)?, value)?;
        }
        let count = choices.iter().filter(|choice| fits(choice, value).is_ok()).count();
        ensure!(count == 1, "{value} fits {count} choices");
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    match &schema["type"] {
        Value::String(only) if only != kind => bail!("{value} is no {only}"),
        Value::Array(kinds) => ensure!(kinds.contains(&kind.into()), "{value} is none of {kinds:?}"),
        _ => {}
    }
    ensure!(schema["enum"].as_array().is_none_or(|words| words.contains(value)), "{value} is not listed");
    for name in schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        ensure!(value.get(name).is_some(), "{name} is missing");
    }
    if let (Some(known), Some(members)) = (schema["properties"].as_object(), value.as_object()) {
        for (name, member) in members {
            fits(known.get(name).with_context(|| format!("{name} is not in the schema"))?, member)?;
        }
    }
    value.as_array().into_iter().flatten().try_for_each(|item| fits(&schema["items"], item))
}

#[test]
fn an_unknown_member_does_not_fit() {
    let witness = serde_json::json!({"shard": 0, "index": 1, "position": 0, "time_ms": 1, "basis": "read"});
    let mut body = serde_json::json!({"reply": "released", "witness": witness});
    assert!(check("/v1/release", 200, &body).is_ok());
    body["surprise"] = true.into();
    assert!(check("/v1/release", 200, &body).is_err());
}
