//! Keeps the hashes of callers out of what is published.
//!
//! A caller that is no plain name gets its SHA-256 as a segment of its tenant. If it is a credential, a reader of that hash can
//! guess the password offline. So logs, metrics and pages show `~` and a stand-in, which no tenant can be taken for.

use std::borrow::Cow;

/// The hex digits of a hash.
const DIGITS: usize = 64;

/// The text with `~` and a stand-in for each segment that is a hash. `stand_in` gets the tenant up to and including that segment,
/// and returns `None` to leave it.
pub fn replace(text: &str, mut stand_in: impl FnMut(&str) -> Option<String>) -> Cow<'_, str> {
    let is_hex = |byte: &&u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let is_of_tenant = |it: char| matches!(it, 'a'..='z' | '0'..='9' | '.' | '_' | '-' | '/');

    let mut replaced = String::new();
    let mut copied = 0;
    for (slash, _) in text.match_indices('/') {
        let start = slash + 1;
        if text.as_bytes()[start..].iter().take_while(is_hex).count() != DIGITS {
            continue;
        }
        let tenant = &text[text[..slash].trim_end_matches(is_of_tenant).len()..start + DIGITS];
        if let Some(stand_in) = stand_in(tenant) {
            replaced.extend([&text[copied..start], "~", &stand_in]);
            copied = start + DIGITS;
        }
    }
    if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(replaced + &text[copied..]) }
}

/// The text with `~hash` for each segment that is a hash: for a log, which has no key to make a stand-in with.
#[must_use]
pub fn hide(text: &str) -> Cow<'_, str> {
    replace(text, |_| Some("hash".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_segment_that_is_a_whole_hash_is_replaced() {
        let hash = "9f".repeat(32);
        let text = format!("é \"acme/eu/{hash}\" key={hash} acme/{hash}0 acme/{hash}/m-1. acme/m-1/");
        let mut tenants = Vec::new();
        let replaced = replace(&text, |tenant| {
            tenants.push(tenant.to_owned());
            Some("1".to_owned())
        });

        assert_eq!(replaced, format!("é \"acme/eu/~1\" key={hash} acme/{hash}0 acme/~1/m-1. acme/m-1/"));
        assert_eq!(tenants, [format!("acme/eu/{hash}"), format!("acme/{hash}")]);
    }
}
