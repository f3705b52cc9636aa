//! A multipart body in the exact form: its parts without their boundary, which clients generate for each attempt.
//!
//! Only a delimiter line counts as the boundary; the same text within a part is data. The parts of a form are ordered
//! like its parameters.

use super::digest_of;
use crate::http_rules::parameters;

/// The digest of a multipart body.
pub(super) fn digest(body: &[u8], boundary: &str, is_form: bool) -> [u8; 32] {
    let mut pieces = split(body, boundary.as_bytes());
    // The first and the last piece lie outside the parts.
    if is_form && let [_, parts @ .., _] = &mut pieces[..] {
        parts.sort_by_cached_key(|part| name_of(part).map(parameters::group_of));
    }
    digest_of(std::iter::once(&b"multipart"[..]).chain(pieces))
}

/// What lies before, between and after the boundaries. A piece begins with the rest of its delimiter line.
fn split<'a>(body: &'a [u8], boundary: &[u8]) -> Vec<&'a [u8]> {
    let (mut pieces, mut start, mut at) = (Vec::new(), 0, 0);
    for line in body.split_inclusive(|byte| *byte == b'\n') {
        let rest = line.strip_prefix(b"--").and_then(|line| line.strip_prefix(boundary));
        if let Some(rest) = rest.filter(|rest| matches!(rest.trim_ascii(), b"" | b"--")) {
            pieces.push(&body[start..at]);
            start = at + line.len() - rest.len();
        }
        at += line.len();
    }
    pieces.push(&body[start..]);
    pieces
}

/// The name in the `Content-Disposition` of a part.
fn name_of(part: &[u8]) -> Option<&[u8]> {
    let lines = part.split(|byte| *byte == b'\n').skip(1).map(<[u8]>::trim_ascii);
    let mut head = lines.take_while(|line| !line.is_empty());
    let disposition = head.find_map(|line| after(line, b"content-disposition:"))?;
    let name = disposition.split(|byte| *byte == b';').find_map(|it| after(it.trim_ascii(), b"name="))?;
    Some(name.strip_prefix(b"\"").and_then(|name| name.strip_suffix(b"\"")).unwrap_or(name))
}

/// What follows `prefix`, in any letter case.
fn after<'a>(text: &'a [u8], prefix: &[u8]) -> Option<&'a [u8]> {
    text.split_at_checked(prefix.len()).filter(|(start, _)| start.eq_ignore_ascii_case(prefix)).map(|it| it.1)
}
