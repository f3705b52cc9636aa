//! Byte strings in JSON: keys, results and checkpoints.
//!
//! Contract: decoding and encoding preserve the bytes. A JSON value is stored exactly as sent. The encoding of a byte
//! string is in the adjacent member `…_encoding`.

use super::strict_json::{Member, invalid, word};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hapax_core::Refusal;
use serde::Serialize;
use serde_json::value::RawValue;
#[cfg(test)]
use utoipa::ToSchema;

/// Results nested deeper than this are returned as text: JSON parsers have a depth limit, and could not parse the
/// answer at all.
const JSON_DEPTH_MAX: usize = 100;

/// The representation of a byte string in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) enum Encoding {
    /// Any JSON value; the bytes are its text.
    #[serde(rename = "json")]
    Json,
    /// A string; the bytes are its UTF-8 form.
    #[serde(rename = "utf-8")]
    Utf8,
    /// A string in base64, with padding.
    #[serde(rename = "base64")]
    Base64,
}

impl Member for Encoding {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        match &*word(raw) {
            "json" => Ok(Self::Json),
            "utf-8" => Ok(Self::Utf8),
            "base64" => Ok(Self::Base64),
            _ => Err("is not JSON, UTF-8 or base64"),
        }
    }
}

impl Encoding {
    /// Decodes the value of the member `name`.
    ///
    /// # Errors
    /// `invalid`, naming the member.
    pub(super) fn decode(self, name: &str, raw: &RawValue) -> Result<Vec<u8>, Refusal> {
        if self == Self::Json {
            return Ok(raw.get().as_bytes().to_vec());
        }
        let text = String::read(raw).map_err(|why| invalid(name, why))?;
        match self {
            Self::Base64 => BASE64_STANDARD.decode(text).map_err(|_| invalid(name, "is not base64")),
            Self::Json | Self::Utf8 => Ok(text.into_bytes()),
        }
    }
}

/// A byte string as represented in an answer.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Shown {
    /// A JSON value, exactly as stored.
    Json(Box<RawValue>),
    /// UTF-8 text, or base64.
    Text(String),
}

/// Represents bytes as text if they are UTF-8, otherwise in base64.
pub(crate) fn text(bytes: &[u8]) -> (Shown, Encoding) {
    match std::str::from_utf8(bytes) {
        Ok(text) => (Shown::Text(text.to_owned()), Encoding::Utf8),
        Err(_) => (Shown::Text(BASE64_STANDARD.encode(bytes)), Encoding::Base64),
    }
}

/// Represents a result: inline if it is JSON and has a JSON content type, otherwise as [`text`].
pub(crate) fn typed(bytes: &[u8], content_type: Option<&str>) -> (Shown, Encoding) {
    if content_type.is_some_and(is_json)
        && let Ok(text) = std::str::from_utf8(bytes)
        && let Ok(value) = serde_json::from_str::<&RawValue>(text)
        // Accept only a value without surrounding whitespace, because every byte must be preserved.
        && value.get().len() == text.len()
        && depth(text) <= JSON_DEPTH_MAX
    {
        return (Shown::Json(value.to_owned()), Encoding::Json);
    }
    self::text(bytes)
}

/// Whether a media type, with or without parameters, is JSON.
pub(super) fn is_json(content_type: &str) -> bool {
    if content_type == "application/json" {
        return true;
    }
    let essence = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    essence == "application/json" || essence.starts_with("application/") && essence.ends_with("+json")
}

/// The nesting depth of a JSON text.
fn depth(text: &str) -> usize {
    let (mut depth, mut deepest, mut in_string, mut escaped) = (0_usize, 0, false, false);
    for byte in text.bytes() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b']' | b'}' if !in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    deepest
}
