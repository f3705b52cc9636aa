//! What the user should know of a file although no row is wrong: signs that only all rows together give.

use crate::import::fault::quoted;
use crate::render::figures::count;
use hapax_client::http_rules::DEFAULT_OPERATION;
use hapax_core::portable::{PortableRequest, PortableState};
use hapax_core::{Address, Portable};

/// The digits of a number that a spreadsheet keeps.
const SPREADSHEET_DIGITS: usize = 15;

/// Collects the signs in the records of a table.
#[derive(Default)]
pub(super) struct Notes {
    is_encoding_guessed: bool,
    /// Whether keys and requests are taken as they are, and not by the rules of HTTP.
    is_direct: bool,
    records: u64,
    /// The first key in quotes, with its line.
    in_quotes: Option<(u64, String)>,
    /// The first line that looks like a record for a middleware.
    of_http: Option<u64>,
    /// The first key that ends like one of AWS Powertools, with its line.
    hashed: Option<(u64, String)>,
    /// The first key whose spelling depends on a guess, with its line.
    guessed: Option<(u64, String)>,
    /// The first line whose result no retry would get.
    unreachable: Option<u64>,
    /// The first key with a long number, with its line.
    long: Option<(u64, String)>,
    /// Whether a long number has a digit that a spreadsheet would have dropped.
    has_all_digits: bool,
}

impl Notes {
    pub(super) fn new(is_encoding_guessed: bool, is_direct: bool) -> Self {
        Self { is_encoding_guessed, is_direct, ..Self::default() }
    }

    pub(super) fn add(&mut self, line: u64, address: &Address, record: &Portable) {
        let key = || (line, quoted(&String::from_utf8_lossy(address.key())));
        self.records += 1;
        if record.request == PortableRequest::Unknown && matches!(record.state, PortableState::Completed(_)) {
            self.unreachable.get_or_insert(line);
        }
        if self.is_encoding_guessed && !address.key().is_ascii() {
            self.guessed.get_or_insert_with(key);
        }
        if self.is_direct && matches!(address.key(), [b'"', .., b'"']) {
            self.in_quotes.get_or_insert_with(key);
        }
        let has_status =
            matches!(&record.state, PortableState::Completed(it) if it.outcome.metadata.status.is_some());
        if self.is_direct && (address.operation() == DEFAULT_OPERATION || has_status) {
            self.of_http.get_or_insert(line);
        }
        if matches!(address.key().last_chunk::<33>(), Some([b'#', hash @ ..]) if hash.iter().all(u8::is_ascii_hexdigit))
        {
            self.hashed.get_or_insert_with(key);
        }
        for number in address.key().split(|byte| !byte.is_ascii_digit()) {
            if let Some(rest @ [_, ..]) = number.get(SPREADSHEET_DIGITS..) {
                self.long.get_or_insert_with(key);
                self.has_all_digits |= rest.iter().any(|digit| *digit != b'0');
            }
        }
    }

    /// The notes, if so many records repeat the key of an earlier one.
    pub(super) fn texts(self, repeats: u64) -> Vec<String> {
        let guessed = self.guessed.map(|(line, key)| {
            format!("line {line} has the key {key}; if that is misspelled, give --encoding")
        });
        let unreachable = self.unreachable.map(|line| {
            format!(
                "rows without a request, such as line {line}, become spent and lose their result; --request or \
                 --replay-unchecked keeps it"
            )
        });
        let rounded = self.long.filter(|_| !self.has_all_digits).map(|(line, key)| {
            format!(
                "every long number in a key has only zeros after its 15th digit, such as {key} in line {line}; if a \
                 spreadsheet has rounded them, their retries run again"
            )
        });
        let repeated = (repeats > self.records / 2).then(|| {
            format!(
                "{} of {} rows repeat the key of an earlier one: check --key",
                count(repeats),
                count(self.records)
            )
        });
        let in_quotes = self.in_quotes.map(|(line, key)| {
            format!(
                "line {line} has quotes around its key, {key}; a middleware or gateway removes them, so its retry would \
                 run again: import for those with --http"
            )
        });
        let of_http = self.of_http.map(|line| {
            format!(
                "line {line} looks like an HTTP request; a middleware or gateway finds its key and compares it only if it \
                 is imported with --http"
            )
        });
        let hashed = self.hashed.map(|(line, key)| {
            format!(
                "the key {key} in line {line} ends in a hash, as those of AWS Powertools do; a retry runs again unless \
                 its caller computes the same key"
            )
        });
        [guessed, unreachable, rounded, repeated, in_quotes, of_http, hashed].into_iter().flatten().collect()
    }
}
