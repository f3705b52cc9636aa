//! Output to be pasted back: keys and whole commands, quoted for a shell and this program.

use super::Globals;

/// A key as it can be typed, quoted if needed. A key that cannot be typed, or that would be mistaken for an option, is
/// written in hex with its option.
pub(crate) fn key(key: &[u8]) -> String {
    match std::str::from_utf8(key) {
        Ok(text) if is_printable(text) && !text.starts_with('-') => word(text),
        _ => format!("--key-hex {}", hex::encode(key)),
    }
}

/// A command for a record, with the options for the same cluster and tenant.
pub(crate) fn command(globals: &Globals, verb: &str, (operation, key): (&str, &[u8]), rest: &str) -> String {
    let (everywhere, key) = (globals.to_repeat(), self::key(key));
    let words = ["hapax", verb, operation, &key, rest, &everywhere];
    words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Printable text as one shell word.
pub(crate) fn word(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_./:@%+,=-".contains(c);
    // Some shells expand words with a leading `=`.
    if !text.is_empty() && text.chars().all(is_plain) && !text.starts_with('=') {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// Whether the text displays as it is: no control or invisible characters, and none that change the text direction.
fn is_printable(text: &str) -> bool {
    let plain = text.replace(['\'', '"', '\\'], "");
    plain.escape_debug().eq(plain.chars())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt as _;
    use std::process::Command;

    #[test]
    fn keys_look_as_they_are_typed() {
        for (bytes, shown) in [
            ("order-991:v3", "order-991:v3"),
            ("Müller", "'Müller'"),
            ("two words", "'two words'"),
            ("it's $HOME", r"'it'\''s $HOME'"),
            (r"a\:b", r"'a\:b'"),
            ("=ls", "'=ls'"),
            ("-k", "--key-hex 2d6b"),
            ("a\tb", "--key-hex 610962"),
            ("a\u{202e}b", "--key-hex 61e280ae62"),
        ] {
            assert_eq!(key(bytes.as_bytes()), shown);
        }
        assert_eq!(key(&[0xff, 0]), "--key-hex ff00");
    }

    #[test]
    fn a_shell_gives_back_what_was_quoted() {
        let texts =
            ["Müller", "two  words", "it's", "'", "$(id) `id` \"x\" \\ !! *", "~", "#a", "日本", "a=b;c"];
        let line = texts.map(word).join(" ");
        let output = Command::new("sh").args(["-c", &format!("printf '%s\\n' {line}")]).output().unwrap();
        let back = std::ffi::OsString::from_vec(output.stdout).into_string().unwrap();
        assert_eq!(back.lines().collect::<Vec<_>>(), texts);
    }
}
