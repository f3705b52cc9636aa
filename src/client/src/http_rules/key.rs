//! A key in a header such as `Idempotency-Key`: bare (`7f0c2a`) or as a quoted string (`"7f0c2a"`, RFC 8941).
//! Both spellings are one key. A bare key must not contain a comma: libraries that add the header again on a retry join
//! both values with one, and the retry would have a key of its own.

use hapax_core::Key;
use http::{HeaderMap, HeaderName, HeaderValue};

/// The header's default name.
pub(crate) const HEADER: &str = "idempotency-key";

/// Whether a request came with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyPresence {
    /// It had a key.
    Present,
    /// It had none. It ran unprotected if the key is optional, and was refused otherwise.
    Missing,
    /// It was refused because its key could not be read, or is no valid key.
    Invalid,
}

impl KeyPresence {
    /// All variants, in the order of their discriminants.
    pub const ALL: &[Self] = &[Self::Present, Self::Missing, Self::Invalid];

    /// The stable name in snake_case.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Present => "present",
            Self::Missing => "missing",
            Self::Invalid => "invalid",
        }
    }
}

/// The key of a request, or `None` without the header.
///
/// # Errors
/// A phrase that follows the header's name, if it is repeated or its value is no key.
pub(crate) fn key_of(headers: &HeaderMap, name: &HeaderName) -> Result<Option<Key>, &'static str> {
    let mut lines = headers.get_all(name).iter();
    let Some(line) = lines.next() else { return Ok(None) };
    if lines.next().is_some() {
        return Err("appears more than once");
    }
    checked(unquoted(line)?).map(Some)
}

/// The key with these bytes. Those that begin with a zero byte belong to [redirects](super::redirect).
pub(crate) fn checked(bytes: Vec<u8>) -> Result<Key, &'static str> {
    if bytes.first() == Some(&0) {
        return Err("begins with a zero byte");
    }
    Key::new(bytes).map_err(|_| "is not 1 to 255 bytes long")
}

fn unquoted(line: &HeaderValue) -> Result<Vec<u8>, &'static str> {
    let line = line.as_bytes().trim_ascii();
    let Some(mut rest) = line.strip_prefix(b"\"") else {
        let is_list = line.contains(&b',');
        return if is_list { Err("contains a comma; quote the key") } else { Ok(line.to_vec()) };
    };
    let mut bytes = Vec::with_capacity(rest.len());
    loop {
        rest = match rest {
            b"\"" => return Ok(bytes),
            [b'\\', escaped @ (b'"' | b'\\'), after @ ..] => {
                bytes.push(*escaped);
                after
            }
            [b'"' | b'\\', ..] | [] => return Err("starts with a quote but is not a quoted string"),
            [byte, after @ ..] => {
                bytes.push(*byte);
                after
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(lines: &[&[u8]]) -> Result<Option<Vec<u8>>, &'static str> {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(HEADER, HeaderValue::from_bytes(line).expect("a header value"));
        }
        let key = key_of(&headers, &HeaderName::from_static(HEADER))?;
        Ok(key.map(|key| key.as_bytes().to_vec()))
    }

    #[test]
    fn bare_and_quoted_keys_are_one_key() {
        let long = [b'k'; 255];
        for (line, expected) in [
            (&b"7f0c2a"[..], &b"7f0c2a"[..]),
            (b"\"7f0c2a\"", b"7f0c2a"),
            (b"  \"7f0c2a\" ", b"7f0c2a"),
            (b"order 991 again", b"order 991 again"),
            (b"\"order 991, again\"", b"order 991, again"),
            (br#""a \"b\" \\c""#, br#"a "b" \c"#),
            (br#"a "b" \c"#, br#"a "b" \c"#),
            (b"\xc3\xa9", b"\xc3\xa9"),
            (&long, &long),
        ] {
            assert_eq!(key(&[line]), Ok(Some(expected.to_vec())), "{}", String::from_utf8_lossy(line));
        }
        assert_eq!(key(&[]), Ok(None));
    }

    #[test]
    fn what_is_no_key_is_refused() {
        let long = [b'k'; 256];
        let refused: [&[&[u8]]; 11] = [
            &[b""],
            &[b"  "],
            &[b"\"\""],
            &[b"\""],
            &[b"\"open"],
            &[b"\"k\";v=1"],
            &[b"\"k\", \"l\""],
            &[b"k, k"],
            &[br#""\k""#],
            &[&long],
            &[b"k", b"k"],
        ];
        for lines in refused {
            assert!(key(lines).is_err(), "{lines:?}");
        }
    }
}
