//! The ways in which programs write the fields of a table, and their backslash escapes.

use super::Format;

/// How the fields of a row are written.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dialect {
    pub(super) separator: u8,
    pub(super) style: Style,
    /// Whether spaces around fields mean nothing.
    pub(super) is_trimmed: bool,
}

/// How a field keeps a separator, a quote or a line break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    /// In quotes, with each quote doubled.
    Csv,
    /// Not at all: every character stands for itself.
    Plain,
    /// By PostgreSQL's backslash escapes.
    Postgres,
    /// By MySQL's.
    Mysql,
    /// By MySQL's, and a field may be in quotes.
    MysqlQuoted,
    /// In quotes, with the escapes of C.
    Redis,
}

impl Style {
    pub(super) fn of(format: Option<Format>) -> Self {
        match format {
            Some(Format::Plain) => Self::Plain,
            Some(Format::Postgres) => Self::Postgres,
            Some(Format::Mysql) => Self::Mysql,
            Some(Format::MysqlQuoted) => Self::MysqlQuoted,
            Some(Format::Redis) => Self::Redis,
            _ => Self::Csv,
        }
    }

    pub(super) fn has_escapes(self) -> bool {
        matches!(self, Self::Postgres | Self::Mysql | Self::MysqlQuoted | Self::Redis)
    }

    /// The value of a field.
    pub(super) fn unescaped(self, mut field: &[u8]) -> Result<Vec<u8>, &'static str> {
        let mut bytes = Vec::with_capacity(field.len());
        while let Some(at) = field.iter().position(|byte| *byte == b'\\').filter(|_| self.has_escapes()) {
            bytes.extend_from_slice(&field[..at]);
            let escape = &field[at + 1..];
            let letter = *escape.first().ok_or("ends with a backslash")?;
            let (value, length) = match self {
                Self::Redis if letter == b'a' => (7, 1),
                Self::Postgres | Self::Redis => of_postgres(letter, escape),
                _ => (of_mysql(letter), 1),
            };
            bytes.push(value);
            field = &escape[length..];
        }
        bytes.extend_from_slice(field);
        Ok(bytes)
    }
}

/// Whether a field has `\x` as an escape.
pub(super) fn has_hex_escape(field: &[u8]) -> bool {
    let mut bytes = field.iter();
    while bytes.any(|byte| *byte == b'\\') {
        if bytes.next() == Some(&b'x') {
            return true;
        }
    }
    false
}

/// The byte that an escape stands for, and its length after the backslash.
fn of_postgres(letter: u8, escape: &[u8]) -> (u8, usize) {
    let number = |digits: &[u8], radix: u32, most: usize| {
        let digits = digits.iter().take(most).map_while(|digit| char::from(*digit).to_digit(radix));
        let (value, length) = digits.fold((0u32, 0), |(value, length), it| (value * radix + it, length + 1));
        (value.to_le_bytes()[0], length)
    };
    match escape {
        [b'0'..=b'7', ..] => number(escape, 8, 3),
        [b'x', digit, ..] if digit.is_ascii_hexdigit() => {
            let (value, length) = number(&escape[1..], 16, 2);
            (value, length + 1)
        }
        _ => (b"btnvfr".iter().zip(8..).find(|(it, _)| **it == letter).map_or(letter, |(_, it)| it), 1),
    }
}

fn of_mysql(letter: u8) -> u8 {
    match letter {
        b'0' => 0,
        b'b' => 8,
        b't' => b'\t',
        b'n' => b'\n',
        b'r' => b'\r',
        b'Z' => 26,
        other => other,
    }
}
