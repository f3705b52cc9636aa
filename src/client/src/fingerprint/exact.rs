//! JSON without loss, and its exact form.
//!
//! Contract: two texts have the same form only if they mean the same. Numbers are decimals of any size, and strings keep
//! lone surrogates. Where [`super::canonical`] neither rounds nor refuses, both write the same bytes.

use super::decimal;
use hapax_core::Invalid;
use serde::de::{Deserializer as _, IgnoredAny, Visitor};
use std::collections::BTreeMap;

/// The maximum nesting depth of a value.
const DEPTH_MAX: usize = 128;
const NOT_JSON: Invalid = Invalid { field: "body", why: "not JSON" };

/// A JSON value. Strings and names are WTF-8: UTF-8 that may contain lone surrogates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    /// In the one spelling of [`decimal::normalise`].
    Number(String),
    String(Vec<u8>),
    Array(Vec<Json>),
    Object(BTreeMap<Vec<u8>, Json>),
}

impl Json {
    /// Parses a text, after its byte order mark if it has one. Duplicate names are refused: parsers disagree on which
    /// of them counts.
    pub(crate) fn parse(text: &[u8]) -> Result<Self, Invalid> {
        let text = std::str::from_utf8(text).map_err(|_| NOT_JSON)?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        // serde_json checks the grammar. It has no way to return a number unrounded, so `Reader` builds the value.
        serde_json::from_str::<IgnoredAny>(text).map_err(|_| NOT_JSON)?;
        Reader { rest: text }.value(DEPTH_MAX)
    }

    /// The exact form: no whitespace, names sorted by their UTF-16 code units, the shortest escapes.
    pub(crate) fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.write(&mut out);
        out
    }

    /// The value at a JSON pointer (RFC 6901).
    pub(crate) fn pointer(&self, pointer: &str) -> Option<&Self> {
        steps(pointer)?.iter().try_fold(self, |value, step| match value {
            Self::Object(members) => members.get(step.as_bytes()),
            Self::Array(items) => items.get(index(step)?),
            _ => None,
        })
    }

    /// Removes the member at a JSON pointer. An item of an array becomes null, so that the others keep their positions.
    #[cfg(feature = "tower")]
    pub(crate) fn remove(&mut self, pointer: &str) {
        let Some(steps) = steps(pointer) else { return };
        let Some((last, path)) = steps.split_last() else { return };
        let parent = path.iter().try_fold(self, |value, step| match value {
            Self::Object(members) => members.get_mut(step.as_bytes()),
            Self::Array(items) => items.get_mut(index(step)?),
            _ => None,
        });
        match parent {
            Some(Self::Object(members)) => drop(members.remove(last.as_bytes())),
            Some(Self::Array(items)) => {
                if let Some(item) = index(last).and_then(|index| items.get_mut(index)) {
                    *item = Self::Null;
                }
            }
            _ => {}
        }
    }

    /// Whether it has a number that a double may not hold.
    pub(super) fn may_round(&self) -> bool {
        match self {
            Self::Number(number) => decimal::may_round(number),
            Self::Array(items) => items.iter().any(Self::may_round),
            Self::Object(members) => members.values().any(Self::may_round),
            Self::Null | Self::Bool(_) | Self::String(_) => false,
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.extend_from_slice(b"null"),
            Self::Bool(true) => out.extend_from_slice(b"true"),
            Self::Bool(false) => out.extend_from_slice(b"false"),
            Self::Number(number) => out.extend_from_slice(number.as_bytes()),
            Self::String(text) => write_text(text, out),
            Self::Array(items) => {
                out.push(b'[');
                for (i, item) in items.iter().enumerate() {
                    if i > 0 {
                        out.push(b',');
                    }
                    item.write(out);
                }
                out.push(b']');
            }
            Self::Object(members) => {
                let mut sorted: Vec<_> = members.iter().collect();
                sorted.sort_by(|(a, _), (b, _)| utf16_order(a).cmp(utf16_order(b)));
                out.push(b'{');
                for (i, (name, value)) in sorted.into_iter().enumerate() {
                    if i > 0 {
                        out.push(b',');
                    }
                    write_text(name, out);
                    out.push(b':');
                    value.write(out);
                }
                out.push(b'}');
            }
        }
    }
}

/// UTF-16 puts U+E000 to U+FFFF after the surrogate pairs. Only those characters begin with 0xEE or 0xEF.
fn utf16_order(name: &[u8]) -> impl Iterator<Item = u8> {
    name.iter().map(|byte| if matches!(byte, 0xEE | 0xEF) { byte + 0x10 } else { *byte })
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    for &byte in text {
        match byte {
            b'"' | b'\\' => out.extend_from_slice(&[b'\\', byte]),
            0x08 => out.extend_from_slice(b"\\b"),
            b'\t' => out.extend_from_slice(b"\\t"),
            b'\n' => out.extend_from_slice(b"\\n"),
            0x0C => out.extend_from_slice(b"\\f"),
            b'\r' => out.extend_from_slice(b"\\r"),
            ..0x20 => out.extend_from_slice(format!("\\u{byte:04x}").as_bytes()),
            _ => out.push(byte),
        }
    }
    out.push(b'"');
}

/// The names and indexes of a pointer; `None` if it is no pointer.
fn steps(pointer: &str) -> Option<Vec<String>> {
    let mut parts = pointer.split('/');
    parts.next()?.is_empty().then(|| parts.map(|part| part.replace("~1", "/").replace("~0", "~")).collect())
}

fn index(step: &str) -> Option<usize> {
    step.parse().ok().filter(|index: &usize| index.to_string() == step)
}

/// Reads a text that is known to be JSON.
struct Reader<'a> {
    rest: &'a str,
}

impl<'a> Reader<'a> {
    fn value(&mut self, depth: usize) -> Result<Json, Invalid> {
        let deeper = depth.checked_sub(1).ok_or(Invalid::new("body", "nested more than 128 deep"));
        match self.token()? {
            "null" => Ok(Json::Null),
            "true" => Ok(Json::Bool(true)),
            "false" => Ok(Json::Bool(false)),
            "[" => {
                let (deeper, mut items) = (deeper?, Vec::new());
                while !self.closes(']') {
                    items.push(self.value(deeper)?);
                }
                Ok(Json::Array(items))
            }
            "{" => {
                let (deeper, mut members) = (deeper?, BTreeMap::new());
                while !self.closes('}') {
                    let name = unquote(self.token()?)?;
                    if members.insert(name, self.value(deeper)?).is_some() {
                        return Err(Invalid::new("body", "an object has a duplicate key"));
                    }
                }
                Ok(Json::Object(members))
            }
            quoted if quoted.starts_with('"') => unquote(quoted).map(Json::String),
            number => decimal::normalise(number).map(Json::Number),
        }
    }

    /// Consumes `bracket` if it is next.
    fn closes(&mut self, bracket: char) -> bool {
        self.rest = self.rest.trim_start_matches(is_separator);
        self.rest.strip_prefix(bracket).inspect(|rest| self.rest = rest).is_some()
    }

    /// Consumes an opening bracket, a string with its quotes, a number or a literal.
    fn token(&mut self) -> Result<&'a str, Invalid> {
        let rest = self.rest.trim_start_matches(is_separator);
        let length = match rest.as_bytes().first().ok_or(NOT_JSON)? {
            b'[' | b'{' => 1,
            b'"' => {
                let mut is_escaped = false;
                let is_end = |byte: u8| {
                    let is_end = byte == b'"' && !is_escaped;
                    is_escaped = byte == b'\\' && !is_escaped;
                    is_end
                };
                rest.bytes().skip(1).position(is_end).ok_or(NOT_JSON)? + 2
            }
            _ => rest.find(|next| is_separator(next) || matches!(next, ']' | '}')).unwrap_or(rest.len()),
        };
        let (token, rest) = rest.split_at(length);
        self.rest = rest;
        Ok(token)
    }
}

fn is_separator(next: char) -> bool {
    matches!(next, ' ' | '\t' | '\n' | '\r' | ',' | ':')
}

/// Decodes a string. Asked for bytes, serde_json keeps lone surrogates.
fn unquote(quoted: &str) -> Result<Vec<u8>, Invalid> {
    struct Wtf8;

    impl Visitor<'_> for Wtf8 {
        type Value = Vec<u8>;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a string")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
            Ok(bytes.to_vec())
        }
    }

    serde_json::Deserializer::from_str(quoted).deserialize_bytes(Wtf8).map_err(|_| NOT_JSON)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(text: &str) -> Vec<u8> {
        Json::parse(text.as_bytes()).expect("json").canonical()
    }

    #[test]
    fn a_byte_order_mark_is_skipped_and_lone_surrogates_count() {
        assert_eq!(form("\u{feff} {\"a\" : [ 1.0 , \"\\\\\" ] }"), br#"{"a":[1,"\\"]}"#);
        assert_eq!(form(r#""\ud83d\ude00""#), form("\"\u{1f600}\""));
        assert_eq!(form(r#"{"\ud83d":"\uD83D"}"#), form(r#"{"\uD83D":"\ud83d"}"#));
        let texts = [r#""\ud83d""#, r#""\ud83e""#, r#""\ufffd""#, r#""\ude00\ud83d""#, r#""\\ud83d""#];
        let forms: std::collections::BTreeSet<_> = texts.map(form).into();
        assert_eq!(forms.len(), texts.len());
    }

    #[test]
    fn a_pointer_finds_what_serde_json_finds() {
        let text = r#"{"a": [10, {"b/c": 1, "~": 2, "": 3}], "0": 4}"#;
        let (ours, theirs) = (Json::parse(text.as_bytes()).expect("json"), text.parse::<serde_json::Value>());
        let theirs = theirs.expect("json");
        for pointer in ["", "/", "a", "/0", "/a/0", "/a/00", "/a/+0", "/a/2", "/a/1/b~1c", "/a/1/~0", "/a/1/"]
        {
            let expected = theirs.pointer(pointer).map(|value| form(&value.to_string()));
            assert_eq!(ours.pointer(pointer).map(Json::canonical), expected, "{pointer}");
        }
    }

    #[cfg(feature = "tower")]
    #[test]
    fn a_removed_item_leaves_the_others_in_place() {
        let mut value = Json::parse(br#"{"a": [1, 2], "b": {"c": 3, "d": 4}}"#).expect("json");
        for pointer in ["/a/0", "/b/c", "/a/7", "/x/y", ""] {
            value.remove(pointer);
        }
        assert_eq!(value.canonical(), br#"{"a":[null,2],"b":{"d":4}}"#);
    }
}
