//! The paths that a backend may take a request's path for.
//!
//! Contract: when in doubt, a spelling is included. One too many protects a request that the backend does not know; one
//! too few lets a request run unprotected.

use percent_encoding::percent_decode_str;

/// How often a path is decoded: each proxy before the backend may decode it once more.
const DECODINGS_MAX: usize = 3;

/// The spellings of one path, in lower case.
#[derive(Debug)]
pub(super) struct Spellings {
    /// As sent, and [`short`]. Only escapes that mean the same everywhere are decoded.
    pub(super) sent: [String; 2],
    /// With all escapes decoded, before or after the path is split into segments and shortened.
    pub(super) decoded: Vec<String>,
}

impl Spellings {
    pub(super) fn of(path: &str) -> Self {
        let sent = plain(path).to_ascii_lowercase();
        let shortened = short(&sent);
        let mut decoded = Vec::new();
        for mut spelling in [sent.clone(), shortened.clone()] {
            for _ in 0..DECODINGS_MAX {
                let by_segment = decode_segments(&spelling);
                // URL parsers that follow the WHATWG take a backslash for a slash.
                spelling = decode(&spelling).replace('\\', "/");
                decoded.extend([short(&by_segment), short(&spelling), by_segment, spelling.clone()]);
                if !spelling.contains('%') {
                    break;
                }
            }
        }
        decoded.sort_unstable();
        decoded.dedup();
        Self { sent: [sent, shortened], decoded }
    }
}

/// Decodes every escape, and folds the letter case.
pub(super) fn decode(text: &str) -> String {
    // Letter by letter: the lower case of a whole word depends on what follows it.
    percent_decode_str(text).decode_utf8_lossy().chars().flat_map(char::to_lowercase).collect()
}

/// Decodes every escape except those of a slash.
fn decode_segments(path: &str) -> String {
    path.split('/').map(|segment| decode(segment).replace('/', "%2f")).collect::<Vec<_>>().join("/")
}

/// Removes empty and dot segments and parameters from a path.
pub(super) fn short(path: &str) -> String {
    let mut kept = Vec::new();
    for segment in path.split('/') {
        match segment.split(';').next().unwrap_or_default() {
            "" | "." => {}
            ".." => {
                kept.pop();
            }
            name => kept.push(name),
        }
    }
    format!("/{}", kept.join("/"))
}

/// Decodes unnecessary escapes: `%63harges` means `charges` to every backend (RFC 3986, section 6.2.2.2).
fn plain(path: &str) -> String {
    let (mut plain, mut rest) = (String::with_capacity(path.len()), path);
    while let Some(at) = rest.find('%') {
        plain.push_str(&rest[..at]);
        let (character, length) = unreserved(&rest[at..]).map_or(('%', 1), |character| (character, 3));
        plain.push(character);
        rest = &rest[at + length..];
    }
    plain + rest
}

/// The character of an escape sequence, if it needs no escaping.
fn unreserved(escape: &str) -> Option<char> {
    let digits = escape.get(1..3)?;
    let character = char::from(u8::from_str_radix(digits, 16).ok()?);
    (character.is_ascii_alphanumeric() || "-._~".contains(character)).then_some(character)
}
