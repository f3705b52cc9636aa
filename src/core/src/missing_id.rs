//! Recognises a key that a program has made from a missing id, such as `m1:None`.
//!
//! All requests that lack their id would share such a key, and all but the first would get its result without running.
//! Contract: a random key, in hex, base64 or raw bytes, is not taken for one.

use crate::error::Invalid;

/// What languages print for a missing value.
const WORDS: [&str; 4] = ["undefined", "null", "None", "NaN"];
/// These are too long or too odd to be part of anything else.
const TEXTS: [&str; 4] = ["[object Object]", "<nil>", "<no value>", "00000000-0000-0000-0000-000000000000"];
/// No alphabet of base64 has these between its digits.
const SEPARATORS: [char; 17] =
    [':', '|', '#', ',', ';', '.', '=', '@', ' ', '(', ')', '[', ']', '{', '}', '"', '\''];
/// These join words, and are also digits of base64.
const JOINERS: [char; 4] = ['-', '_', '/', '+'];

/// The refusal of such a key.
pub(crate) const REFUSAL: Invalid = Invalid::new(
    "key",
    "has a part that stands for a missing id (undefined, null, None, NaN, [object Object], <nil> or the nil UUID): \
     pass the id, or spell a part that may be absent otherwise",
);

/// Whether the key, or a whole part of it, stands for a missing value.
#[must_use]
pub fn lacks_id(key: &[u8]) -> bool {
    let Some(text) = str::from_utf8(key).ok().filter(|text| !text.contains(char::is_control)) else {
        return false;
    };
    TEXTS.iter().any(|it| text.contains(it))
        || (WORDS.iter().any(|it| text.contains(it)) && text.split(SEPARATORS).any(has_word))
}

/// `order-None` has one. `Zk3-null-x9Qa` may be random: the shorter the word, the plainer the other parts must be.
fn has_word(segment: &str) -> bool {
    let others_are =
        |is_written: fn(&str) -> bool| segment.split(JOINERS).all(|it| WORDS.contains(&it) || is_written(it));
    segment.split(JOINERS).any(|part| match part {
        "undefined" => true,
        "null" | "None" => others_are(|it| is_plain(it) || is_name(it)),
        "NaN" => others_are(is_plain),
        _ => false,
    })
}

/// Whether it is hex, or letters in one case with an optional number after them.
fn is_plain(part: &str) -> bool {
    let letters = part.trim_end_matches(|it: char| it.is_ascii_digit());
    part.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'))
        || letters.chars().all(char::is_lowercase)
        || letters.chars().all(char::is_uppercase)
}

/// Whether it is small letters and digits, or words as in `createOrder` and `userId`.
fn is_name(part: &str) -> bool {
    let letters = part.trim_end_matches(|it: char| it.is_ascii_digit());
    let mut after_capitals = letters.strip_suffix("Id").unwrap_or(letters).split(char::is_uppercase).skip(1);
    !part.contains(char::is_uppercase)
        || (letters.chars().all(char::is_alphabetic) && after_capitals.all(|word| word.len() >= 2))
}
