//! Reads the text files that operators write, in bounded memory.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use toml_parser::lexer::TokenKind;

/// The size limit of a file. It has room for the most policy rules, with all their fields.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// The most values of a TOML file, and its most lines. Parsed, each takes 200 bytes.
const TOML_VALUES_MAX: usize = 1_000_000;
/// Its most tables, of which each takes over 1 KB. A rule or a client counts as two: each dot in a name begins one.
const TOML_TABLES_MAX: usize = 250_000;
/// How many characters of a line an error shows.
const SHOWN_CHARS_MAX: usize = 500;

/// The text of a configuration, a policy file, an access table or a certificate.
///
/// # Errors
/// If it is unreadable, is not UTF-8, or has more than 64 MiB.
pub fn read_text(path: &Path) -> io::Result<String> {
    let too_large = || io::Error::new(io::ErrorKind::FileTooLarge, "it is larger than the limit of 64 MiB");
    let file = File::open(path)?;
    if file.metadata()?.len() > FILE_BYTES_MAX {
        return Err(too_large());
    }

    // A pipe or a device has no length.
    let mut bytes = Vec::new();
    (&file).take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    if bytes.len() as u64 == FILE_BYTES_MAX && (&file).read(&mut [0])? > 0 {
        return Err(too_large());
    }
    let is_utf_16 = bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff");
    let why = if is_utf_16 { "it is UTF-16: save it as UTF-8" } else { "it is not valid UTF-8" };
    let mut text = String::from_utf8(bytes).map_err(|_| io::Error::new(io::ErrorKind::InvalidData, why))?;
    if text.starts_with('\u{feff}') {
        text.remove(0);
    }
    Ok(text)
}

/// The text of a TOML file that is small enough to parse.
///
/// # Errors
/// As for [`read_text`], and if it has more than a million values or lines, or 250,000 tables.
pub fn read_toml(path: &Path) -> io::Result<String> {
    let text = read_text(path)?;
    let (mut values, mut tables, mut lines, mut starts_line) = (0, 0, 0, true);
    for (tokens, token) in toml_parser::Source::new(&text).lex().enumerate() {
        match token.kind() {
            TokenKind::Whitespace => continue,
            TokenKind::Newline => lines += 1,
            TokenKind::Equals | TokenKind::Comma => values += 1,
            TokenKind::LeftSquareBracket if !starts_line => values += 1,
            TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket | TokenKind::Dot => tables += 1,
            _ => {}
        }
        starts_line = token.kind() == TokenKind::Newline;

        // A value with its name and its spaces has up to eight tokens.
        if values.max(lines).max(tokens / 8) > TOML_VALUES_MAX || tables > TOML_TABLES_MAX {
            let why = "it is larger than the limit of 1,000,000 values or lines, or of 250,000 tables";
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
        }
    }
    Ok(text)
}

/// A parser's error, which quotes a line of any length.
pub(super) fn shortened(error: &str) -> String {
    let start = |line: &str| line.chars().take(SHOWN_CHARS_MAX).collect::<String>();
    error.trim_end().lines().map(start).collect::<Vec<_>>().join("\n")
}
