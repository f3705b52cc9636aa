//! Rewrites a JSON text in one spelling: no whitespace, names sorted by their UTF-16 code units, the shortest escapes.
//!
//! Contract: no tree is built, so it takes a small multiple of the text. Strings and names are WTF-8: UTF-8 that may contain lone
//! surrogates.

use hapax_core::Invalid;
use serde::de::{Deserializer as _, Visitor};
use std::borrow::Cow;
use std::ops::Range;

/// The maximum nesting depth of a value.
const DEPTH_MAX: usize = 128;
pub(super) const NOT_JSON: Invalid = Invalid { field: "body", why: "not JSON" };

/// Rewrites a text that is known to be JSON. `number` writes each number. Duplicate names are refused: parsers disagree on which
/// of them counts.
pub(super) fn rewrite(
    text: &[u8],
    number: impl FnMut(&str, &mut Vec<u8>) -> Result<(), Invalid>,
) -> Result<Vec<u8>, Invalid> {
    let out = Vec::with_capacity(text.len());
    let mut writer = Writer { tokens: Tokens(text), out, members: Vec::new(), unsorted: Vec::new(), number };
    writer.value(DEPTH_MAX)?;
    Ok(writer.out)
}

struct Writer<'a, N> {
    tokens: Tokens<'a>,
    out: Vec<u8>,
    /// Those of all objects that are open: each name, and where the member is from its object's start on.
    members: Vec<(Cow<'a, [u8]>, Range<usize>)>,
    /// The members of the object that is being sorted.
    unsorted: Vec<u8>,
    number: N,
}

impl<'a, N: FnMut(&str, &mut Vec<u8>) -> Result<(), Invalid>> Writer<'a, N> {
    fn value(&mut self, depth: usize) -> Result<(), Invalid> {
        let deeper = depth.checked_sub(1).ok_or(Invalid::new("body", "nested more than 128 deep"));
        match self.tokens.next().ok_or(NOT_JSON)? {
            b"[" => return self.array(deeper?),
            b"{" => return self.object(deeper?),
            literal @ (b"null" | b"true" | b"false") => self.out.extend_from_slice(literal),
            quoted @ [b'"', ..] => drop(self.text(quoted)?),
            number => (self.number)(str::from_utf8(number).map_err(|_| NOT_JSON)?, &mut self.out)?,
        }
        Ok(())
    }

    /// Writes a string, and returns its content.
    fn text(&mut self, quoted: &'a [u8]) -> Result<Cow<'a, [u8]>, Invalid> {
        if let [b'"', content @ .., b'"'] = quoted
            && !content.contains(&b'\\')
        {
            self.out.extend_from_slice(quoted);
            return Ok(Cow::Borrowed(content));
        }
        let content = unquote(quoted)?;
        write_text(&content, &mut self.out);
        Ok(Cow::Owned(content))
    }

    fn array(&mut self, depth: usize) -> Result<(), Invalid> {
        self.out.push(b'[');
        let start = self.out.len();
        while !self.tokens.closes() {
            self.out.extend((self.out.len() > start).then_some(b','));
            self.value(depth)?;
        }
        self.out.push(b']');
        Ok(())
    }

    fn object(&mut self, depth: usize) -> Result<(), Invalid> {
        let (start, first) = (self.out.len(), self.members.len());
        while !self.tokens.closes() {
            let (from, quoted) = (self.out.len() - start, self.tokens.next().ok_or(NOT_JSON)?);
            let name = self.text(quoted)?;
            self.out.push(b':');
            self.value(depth)?;
            self.members.push((name, from..self.out.len() - start));
        }

        let members = &mut self.members[first..];
        members.sort_unstable_by(|(a, _), (b, _)| name_order(a, b));
        if members.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return Err(Invalid::new("body", "an object has a duplicate key"));
        }

        self.unsorted.clear();
        self.unsorted.extend_from_slice(&self.out[start..]);
        self.out.truncate(start);
        self.out.push(b'{');
        for (i, (_, member)) in self.members.drain(first..).enumerate() {
            self.out.extend((i > 0).then_some(b','));
            self.out.extend_from_slice(&self.unsorted[member]);
        }
        self.out.push(b'}');
        Ok(())
    }
}

/// UTF-16 puts U+E000 to U+FFFF after the surrogate pairs. Only those characters begin with 0xEE or 0xEF.
pub(super) fn name_order(a: &[u8], b: &[u8]) -> std::cmp::Ordering {
    let rank = |byte: &u8| if matches!(byte, 0xEE | 0xEF) { byte + 0x10 } else { *byte };
    a.iter().map(rank).cmp(b.iter().map(rank))
}

pub(super) fn write_text(text: &[u8], out: &mut Vec<u8>) {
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

/// The rest of a text that is known to be JSON.
pub(super) struct Tokens<'a>(pub(super) &'a [u8]);

impl<'a> Iterator for Tokens<'a> {
    /// A bracket, a string with its quotes, a number or a literal.
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        self.skip_separators();
        let length = match self.0.first()? {
            b'[' | b'{' | b']' | b'}' => 1,
            b'"' => {
                let mut is_escaped = false;
                let is_end = |byte: &u8| {
                    let is_end = *byte == b'"' && !is_escaped;
                    is_escaped = *byte == b'\\' && !is_escaped;
                    is_end
                };
                self.0[1..].iter().position(is_end)? + 2
            }
            _ => self.0.iter().take_while(|byte| !is_separator(byte) && !matches!(byte, b']' | b'}')).count(),
        };
        self.0.split_off(..length)
    }
}

impl<'a> Tokens<'a> {
    /// Consumes a closing bracket if it is next.
    pub(super) fn closes(&mut self) -> bool {
        self.skip_separators();
        matches!(self.0.first(), Some(b']' | b'}')) && self.next().is_some()
    }

    /// Consumes a whole value.
    pub(super) fn value(&mut self) -> Option<&'a [u8]> {
        self.skip_separators();
        let (from, mut depth) = (self.0, 0_usize);
        loop {
            match self.next()? {
                b"[" | b"{" => depth += 1,
                b"]" | b"}" => depth = depth.checked_sub(1)?,
                _ => {}
            }
            if depth == 0 {
                return Some(&from[..from.len() - self.0.len()]);
            }
        }
    }

    fn skip_separators(&mut self) {
        self.0 = &self.0[self.0.iter().take_while(|byte| is_separator(byte)).count()..];
    }
}

fn is_separator(byte: &u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\r' | b',' | b':')
}

/// Decodes a string. Asked for bytes, serde_json keeps lone surrogates.
pub(super) fn unquote(quoted: &[u8]) -> Result<Vec<u8>, Invalid> {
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

    serde_json::Deserializer::from_slice(quoted).deserialize_bytes(Wtf8).map_err(|_| NOT_JSON)
}
