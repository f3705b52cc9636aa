//! Splits a row that is not CSV: one without quoting, or with the backslash escapes of PostgreSQL or MySQL.

use super::dialect::{Dialect, Style};
use crate::import::fault::{Fault, ambiguous};

/// The fields of a row, as far as its text has come.
pub(super) struct Scan {
    dialect: Dialect,
    /// Whether a CR before the LF belongs to the line's end.
    may_have_crlf: bool,
    at: usize,
    place: Place,
    /// The fields without their quotes but with their escapes, where each ends, and whether it was quoted.
    pub(super) bytes: Vec<u8>,
    pub(super) ends: Vec<usize>,
    pub(super) quoted: Vec<bool>,
    pub(super) has_crlf: bool,
    pub(super) fault: Option<Fault>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    FieldStart,
    Bare,
    InQuotes,
    AfterQuotes,
}

impl Scan {
    pub(super) fn new(dialect: Dialect, may_have_crlf: bool) -> Self {
        Self {
            dialect,
            may_have_crlf,
            at: 0,
            place: Place::FieldStart,
            bytes: Vec::new(),
            ends: Vec::new(),
            quoted: Vec::new(),
            has_crlf: false,
            fault: None,
        }
    }

    /// Goes on in the row's text, which has whole lines. Returns whether the row has ended.
    pub(super) fn take(&mut self, text: &[u8]) -> bool {
        let Dialect { separator, style, .. } = self.dialect;
        // PostgreSQL escapes every line break as a letter.
        let is_postgres = style == Style::Postgres;
        while let Some(&byte) = text.get(self.at) {
            self.at += 1;
            let next = text.get(self.at).copied();
            let is_crlf = byte == b'\r' && next == Some(b'\n') && self.may_have_crlf;
            let is_escape = byte == b'\\' && style.has_escapes();
            match (byte, self.place) {
                _ if is_escape && !(is_postgres && matches!(next, Some(b'\n' | b'\r'))) => {
                    self.push(byte);
                    self.bytes.extend(next);
                    self.at += 1;
                }
                (b'"', Place::FieldStart) if matches!(style, Style::MysqlQuoted | Style::Redis) => {
                    self.place = Place::InQuotes
                }
                (b'"', Place::InQuotes) => self.place = Place::AfterQuotes,
                (_, Place::InQuotes) => self.bytes.push(byte),
                _ if byte == separator => self.end_field(),
                _ if byte == b'\n' || is_crlf || (byte == b'\r' && is_postgres) => {
                    self.end_field();
                    self.has_crlf = is_crlf;
                    return true;
                }
                _ => self.push(byte),
            }
        }
        false
    }

    fn push(&mut self, byte: u8) {
        match self.place {
            Place::FieldStart => self.place = Place::Bare,
            Place::AfterQuotes => {
                let column = self.ends.len() + 1;
                let why = format!("column {column} has text after its closing quote: check --format");
                self.fault.get_or_insert(ambiguous(why));
            }
            Place::Bare | Place::InQuotes => {}
        }
        self.bytes.push(byte);
    }

    fn end_field(&mut self) {
        self.ends.push(self.bytes.len());
        self.quoted.push(self.place == Place::AfterQuotes);
        self.place = Place::FieldStart;
    }
}
