//! The columns that the options name, and their values in a row.
//!
//! Contract: a name is never trimmed, re-cased or repaired. One that looks as if a program had changed it is ambiguous.

use super::time::{has_exponent, is_digits};
use crate::import::fault::{Fault, ambiguous, bad};
use crate::import::read::{Cell, Cells, Column, Kind, Spelling};
use base64::prelude::{BASE64_STANDARD_NO_PAD, BASE64_URL_SAFE_NO_PAD, Engine as _};
use hapax_server::text::printable::is_special;
use std::borrow::Cow;

/// What programs write in place of a value that is missing.
const NO_VALUES: [&str; 15] = [
    "null",
    "NULL",
    "\\N",
    "None",
    "nil",
    "NaN",
    "nan",
    "undefined",
    "#N/A",
    "#REF!",
    "#VALUE!",
    "#NAME?",
    "#NUM!",
    "#NULL!",
    "#DIV/0!",
];

/// The ends of pointers to the bytes of DynamoDB and MongoDB.
const BINARY: [&str; 2] = ["/B", "/$binary/base64"];

/// One of the needed columns.
#[derive(Clone, Copy, Debug)]
pub(super) struct ColumnId(pub(super) usize);

/// The needed columns, each once.
#[derive(Debug, Default)]
pub(super) struct Columns(pub(super) Vec<Column>);

impl Columns {
    /// Adds a column, named with or without braces.
    pub(super) fn add(&mut self, name: &str) -> ColumnId {
        let name = name.strip_prefix('{').and_then(|it| it.strip_suffix('}')).unwrap_or(name).trim();
        ColumnId(self.0.iter().position(|it| it.name == name).unwrap_or_else(|| {
            self.0.push(Column { name: name.to_owned(), spelling: Spelling::Unstated });
            self.0.len() - 1
        }))
    }
}

/// The values of one row.
#[derive(Clone, Copy)]
pub(super) struct Values<'a> {
    pub(super) columns: &'a [Column],
    pub(super) cells: &'a Cells,
}

/// A value that is not NULL.
#[derive(Clone, Copy)]
pub(super) struct Value<'a> {
    pub(super) column: &'a Column,
    pub(super) cell: &'a Cell,
}

impl<'a> Values<'a> {
    pub(super) fn get(self, ColumnId(at): ColumnId) -> Option<Value<'a>> {
        self.cells[at].as_ref().map(|cell| Value { column: &self.columns[at], cell })
    }

    /// The value, unless it is NULL or only spaces.
    pub(super) fn filled(self, id: ColumnId) -> Option<Value<'a>> {
        self.get(id).filter(|value| !value.text().trim().is_empty())
    }

    pub(super) fn needed(self, id: ColumnId) -> Result<Value<'a>, Fault> {
        self.filled(id).ok_or_else(|| bad(format!("{} is empty", self.name(id))))
    }

    pub(super) fn name(self, ColumnId(at): ColumnId) -> &'a str {
        &self.columns[at].name
    }
}

impl<'a> Value<'a> {
    pub(super) fn text(self) -> &'a str {
        &self.cell.text
    }

    /// Names this value in a fault.
    pub(super) fn blame(self, fault: Fault) -> Fault {
        fault.of(&self.column.name, self.text())
    }

    /// The bytes, if the text is an encoding of them. PostgreSQL writes `bytea` as `\x` and hex digits.
    pub(super) fn decoded(self) -> Result<Option<Vec<u8>>, Fault> {
        let text = self.text().trim_ascii();
        match self.column.spelling {
            Spelling::AsWritten | Spelling::JsonText => Ok(None),
            Spelling::Unstated if BINARY.iter().any(|it| self.column.name.ends_with(it)) => {
                let name = &self.column.name;
                Err(self.blame(ambiguous(format!(
                    "may be bytes in base64: give --base64 {name}, or --as-written {name}"
                ))))
            }
            Spelling::Unstated if is_printed_bytes(text) => Err(self.blame(ambiguous(format!(
                "is bytes as a program prints them: decode them before you write the file; --as-written {} takes it as it is",
                self.column.name
            )))),
            Spelling::Unstated if is_utf_8_read_as_dos(text) => Err(self.blame(ambiguous(format!(
                "looks like UTF-8 that PowerShell's `>` has read in a code page: dump it again from cmd.exe; --as-written {} \
                 takes it as it is",
                self.column.name
            )))),
            Spelling::Unstated => Ok(text.strip_prefix("\\x").and_then(|digits| hex::decode(digits).ok())),
            Spelling::Hex => {
                let digits = text.strip_prefix("\\x").or_else(|| text.strip_prefix("0x")).unwrap_or(text);
                hex::decode(digits).ok().map(Some).ok_or_else(|| self.blame(bad("is not pairs of hex digits")))
            }
            Spelling::Base64 => {
                let digits = text.trim_end_matches('=').replace(['\r', '\n'], "");
                let bytes = BASE64_STANDARD_NO_PAD
                    .decode(&digits)
                    .or_else(|_| BASE64_URL_SAFE_NO_PAD.decode(&digits));
                bytes.map(Some).map_err(|_| self.blame(bad("is not base64")))
            }
        }
    }

    /// The bytes of a request or a result.
    pub(super) fn bytes(self) -> Result<Cow<'a, [u8]>, Fault> {
        Ok(self.decoded()?.map_or(self.text().as_bytes().into(), Cow::Owned))
    }

    /// The same where JSON is expected. A JSON string stands for the object or array in it, and otherwise for itself.
    pub(super) fn json(self) -> Result<Cow<'a, [u8]>, Fault> {
        let is_embedded = !self.column.is_as_written() && looks_like_json(self.text().as_bytes());
        let is_string = matches!(self.cell.kind, Kind::JsonString | Kind::TypedString) && !is_embedded;
        let is_open = self.cell.kind == Kind::TypedString && self.column.spelling == Spelling::Unstated;
        let name = &self.column.name;
        Ok(match self.decoded()? {
            Some(bytes) => bytes.into(),
            None if self.column.spelling == Spelling::JsonText => match is_json(self.text().as_bytes()) {
                true => self.text().as_bytes().into(),
                false => return Err(self.blame(bad("is no JSON, although --json-text says so"))),
            },
            None if is_string && is_open && is_json(self.text().as_bytes()) => {
                let why = format!("may be JSON or a string: give --json-text {name}, or --as-written {name}");
                return Err(self.blame(ambiguous(why)));
            }
            None if is_string => serde_json::Value::from(self.text()).to_string().into_bytes().into(),
            None => self.text().as_bytes().into(),
        })
    }

    /// The bytes of a part of a key, or of another name.
    pub(super) fn identifier(self) -> Result<Cow<'a, [u8]>, Fault> {
        let name = &self.column.name;
        if self.column.spelling == Spelling::JsonText {
            let text = serde_json::from_str::<String>(self.text()).ok();
            return text
                .map(|it| it.into_bytes().into())
                .ok_or_else(|| self.blame(bad("is no string in JSON")));
        }
        if self.column.spelling == Spelling::Unstated {
            if self.cell.kind == Kind::JsonValue && looks_like_json(self.text().as_bytes()) {
                return Err(self.blame(bad("is an object or an array")));
            }
            if let Some(why) = damage(self.text()) {
                let fix = why.replace("COLUMN", name);
                return Err(self.blame(ambiguous(format!("{fix}; --as-written {name} takes it as it is"))));
            }
        }
        self.bytes()
    }
}

/// Whether a text begins like an object or an array.
pub(super) fn looks_like_json(bytes: &[u8]) -> bool {
    matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'['))
}

pub(super) fn is_json(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|text| serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok())
}

/// Why a text may not be the name that its owner uses.
fn damage(text: &str) -> Option<&'static str> {
    let number = text.strip_prefix('-').unwrap_or(text);
    let is_zero = |it: &str| !it.is_empty() && it.bytes().all(|byte| byte == b'0');
    let has_zero_fraction =
        number.split_once(['.', ',']).is_some_and(|(whole, it)| is_digits(whole) && is_zero(it));
    Some(if text.trim().len() != text.len() {
        "has spaces around it: --trim removes them"
    } else if has_exponent(number) {
        "is a rounded number, as a spreadsheet makes of a long id: export the file again without one"
    } else if has_zero_fraction || is_grouped(number) {
        "is formatted as a number, which may have changed it: export the column as text"
    } else if text.starts_with("=\"") || text.strip_prefix('\'').is_some_and(is_digits) {
        "has a spreadsheet's sign for text: remove it, or export the file again without one"
    } else if text.starts_with("ObjectId(") && text.ends_with(')') {
        "is an id as mongoexport writes it in CSV: export JSON, and give --unwrap"
    } else if NO_VALUES.contains(&text) {
        "may mean no value: --null says so"
    } else if text.strip_prefix("\\x").and_then(|digits| hex::decode(digits).ok()).is_some() {
        "may be bytes in hex digits: --hex COLUMN decodes them"
    } else if text.chars().any(|c| is_special(c) || c == char::REPLACEMENT_CHARACTER) {
        "has a character that cannot be seen, or that was lost in a conversion"
    } else if is_utf_8_read_as_latin_1(text) {
        "looks like UTF-8 that was read as Latin-1, as many servers read headers: convert it back to what clients send"
    } else {
        return None;
    })
}

/// Whether a text is what Python, Java or .NET print for bytes.
fn is_printed_bytes(text: &str) -> bool {
    let literal = text.strip_prefix("bytearray(").and_then(|it| it.strip_suffix(')')).unwrap_or(text);
    matches!(literal.as_bytes(), [b'b', b'\'', .., b'\''] | [b'b', b'"', .., b'"'])
        || ["<memory at 0x", "[B@", "System.Byte[]"].iter().any(|start| text.starts_with(start))
}

/// Whether a text is like `schl├╝ssel`, or has such a euro sign. A line that is drawn goes on with `─`.
fn is_utf_8_read_as_dos(text: &str) -> bool {
    let is_garbled = |rest: &str| rest.starts_with(|next: char| !next.is_ascii() && next != '─');
    !text.is_ascii() && (text.split(['├', '┬', '┼', '╨', '╤']).skip(1).any(is_garbled) || text.contains("é¼"))
}

/// Whether a text is like `schlÃ¼ssel`.
fn is_utf_8_read_as_latin_1(text: &str) -> bool {
    let bytes = || text.chars().map(|c| u8::try_from(c).ok()).collect::<Option<Vec<u8>>>();
    !text.is_ascii() && bytes().is_some_and(|bytes| str::from_utf8(&bytes).is_ok())
}

/// Whether a text is a number with signs between its thousands.
fn is_grouped(text: &str) -> bool {
    let mut groups = text.split([',', '\'', '\u{a0}', '\u{202f}']);
    let first = groups.next().unwrap_or_default();
    is_digits(first) && first.len() < text.len().min(4) && groups.all(|it| it.len() == 3 && is_digits(it))
}
