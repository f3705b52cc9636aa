//! The stable JSON form of answers and errors; answers have the same objects as in the HTTP API.

use super::Shown;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hapax_core::Answer;
use hapax_core::view::Row;
use hapax_server::ingress::http::{Page, ReplyBody, Witnessed};
use serde::Serialize;
use serde_json::{Map, Value, json};

/// An answer.
pub(crate) fn answer(answer: &Answer) -> Value {
    value(&Witnessed::from(answer))
}

/// An error that is not a protocol reply.
pub(crate) fn error(error: &Shown<'_>) -> Value {
    json!({
        "reply": "error",
        "error": {
            "code": error.code.name(),
            "number": error.code.number(),
            "definite": error.definite,
            "text": error.text,
            "field": error.field,
        },
    })
}

/// Adds bytes as text if they are valid UTF-8, otherwise as base64; `<name>_encoding` shows which.
pub(crate) fn text(object: &mut Map<String, Value>, name: &str, bytes: &[u8]) {
    let (value, encoding) = match std::str::from_utf8(bytes) {
        Ok(text) => (text.to_owned(), "utf-8"),
        Err(_) => (BASE64_STANDARD.encode(bytes), "base64"),
    };
    object.insert(name.to_owned(), value.into());
    object.insert(format!("{name}_encoding"), encoding.into());
}

/// A listing, or one page of it; `failed` are the shards whose records are missing.
pub(crate) fn page(rows: &[Row], more: bool, failed: &[u32]) -> Value {
    let rows = rows.iter().map(Into::into).collect();
    value(&ReplyBody::Page(Page { rows, more, failed_shards: Some(failed.to_vec()), next_page: None }))
}

fn value(it: &impl Serialize) -> Value {
    serde_json::to_value(it).expect("every answer has a JSON form")
}
