//! The parameters of a query or a form (`application/x-www-form-urlencoded`).
//!
//! They are decoded to bytes, never to text: two values in another encoding than UTF-8 must stay different.

use percent_encoding::{percent_decode, percent_encode_byte};

/// A decoded parameter.
#[derive(Debug)]
pub(crate) struct Parameter {
    pub(crate) name: Vec<u8>,
    /// `None` without `=`, which some frameworks distinguish from an empty value.
    pub(crate) value: Option<Vec<u8>>,
}

/// The parameters in the order in which they were sent.
pub(crate) fn decode(text: &[u8]) -> Vec<Parameter> {
    let plain = |encoded: &[u8]| {
        let spaced: Vec<u8> = encoded.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
        percent_decode(&spaced).collect::<Vec<u8>>()
    };
    let parameter = |pair: &[u8]| {
        let mut halves = pair.splitn(2, |byte| *byte == b'=').map(plain);
        Parameter { name: halves.next().unwrap_or_default(), value: halves.next() }
    };
    text.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()).map(parameter).collect()
}

/// The parameters in one spelling, sorted by name. The values of one name keep their order.
pub(crate) fn canonical(mut parameters: Vec<Parameter>) -> Vec<u8> {
    parameters.sort_by_cached_key(|parameter| group_of(&parameter.name));
    let mut text = Vec::new();
    for Parameter { name, value } in parameters {
        if !text.is_empty() {
            text.push(b'&');
        }
        escape(name, &mut text);
        if let Some(value) = value {
            text.push(b'=');
            escape(value, &mut text);
        }
    }
    text
}

/// The part of a name by which it is sorted: all before `[]`. In Rails and PHP, the order of `items[][id]` and
/// `items[][count]` decides which count belongs to which item. In lower case, since some frameworks take `a` and `A` for one
/// name.
pub(crate) fn group_of(name: &[u8]) -> Vec<u8> {
    name[..name.windows(2).position(|pair| pair == b"[]").unwrap_or(name.len())].to_ascii_lowercase()
}

/// Appends `bytes`, with an escape for each that could be read as a delimiter or another escape.
pub(crate) fn escape(bytes: impl IntoIterator<Item = u8>, out: &mut Vec<u8>) {
    for byte in bytes {
        match byte {
            b'%' | b'&' | b'=' | b'+' | b'/' | b';' => out.extend(percent_encode_byte(byte).bytes()),
            _ => out.push(byte),
        }
    }
}
