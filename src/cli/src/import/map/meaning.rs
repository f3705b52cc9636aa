//! The options that say what the columns of a file mean.

use super::middleware::Middleware;
use super::time::{self, ClockChange, TimeFormat};
use clap::{ArgGroup, Args};
use hapax_server::text::values;
use jiff::tz::TimeZone;
use std::path::PathBuf;

const VALUES: &str = "Reading values";
const HTTP: &str = "For a gateway or a middleware";

/// What the columns of a file mean. None of it is needed for a file of `hapax export`.
#[derive(Args, Clone, Debug, Default, PartialEq)]
#[command(next_help_heading = "What a row means", group = ArgGroup::new("print").args(["request", "body", "fingerprint"]))]
pub(crate) struct Meaning {
    /// Import into this operation: a name such as payments.charge, or a template; with --http a name, by default http
    #[arg(long, value_name = "TEMPLATE", conflicts_with = "gateway")]
    pub(super) operation: Option<String>,
    /// Make the key like this: a column, or a template such as '{merchant}:{order_id}'
    #[arg(long, value_name = "TEMPLATE")]
    pub(super) key: Option<String>,
    /// Count the retention from the time in this column; default: now
    #[arg(long, value_name = "COLUMN")]
    pub(super) completed_at: Option<String>,
    /// Say how each row ended: success, rejected, error, in_doubt or skip; a column with these words; or a column and
    /// what its values mean, such as 'status:paid=success,pending=in_doubt,*=skip'. It is required, unless --http
    /// and --status decide
    #[arg(long, value_name = "STATE")]
    pub(super) state: Option<String>,
    /// Take the fingerprint from the JSON request in this column, as the SDKs and the HTTP API do; with --http, the
    /// column has the request's body
    #[arg(long, value_name = "COLUMN")]
    pub(super) request: Option<String>,
    /// Compare only these fields of the request, each given by a JSON pointer: amount=/amount,source=/source/id
    #[arg(
        long,
        value_name = "NAME=/POINTER,…",
        requires = "request",
        conflicts_with_all = ["http", "body", "fingerprint"],
        value_delimiter = ',',
        value_parser = values::field
    )]
    pub(super) fields: Vec<(String, String)>,
    /// Use the SHA-256 of the bytes in this column as the fingerprint
    #[arg(long, value_name = "COLUMN")]
    pub(super) body: Option<String>,
    /// Use the fingerprint in this column: 64 hex digits, alone or after json: or opaque:
    #[arg(long, value_name = "COLUMN", conflicts_with = "http")]
    pub(super) fingerprint: Option<String>,
    /// Replay the result of a row without a request to any request with its key; by default they all get `spent`
    #[arg(long)]
    pub(super) replay_unchecked: bool,
    /// Replay the result in this column; a row without one becomes spent
    #[arg(long, value_name = "COLUMN")]
    pub(super) result: Option<String>,
    /// Store this status code with the result: a number, or a column
    #[arg(long, value_name = "NUMBER|COLUMN")]
    pub(super) status: Option<String>,
    /// Store this media type with the result, or the one in a column; default: application/json if the result is JSON
    #[arg(long, value_name = "TYPE|COLUMN")]
    pub(super) content_type: Option<String>,
    /// Store this header with the result, such as 'Location: /charges/{id}'; may be repeated
    #[arg(long, value_name = "NAME: TEMPLATE")]
    pub(super) header: Vec<String>,
    /// Take the revision from this column; the rows of one key may be in any order
    #[arg(long, value_name = "COLUMN", conflicts_with = "http")]
    pub(super) revision: Option<String>,
    /// Make the records that the gateway with this configuration would have made: its tenant, operation and fingerprint
    #[arg(long, value_name = "FILE", requires = "http", help_heading = HTTP)]
    pub(crate) gateway: Option<PathBuf>,
    /// Name the request as the client sent it, such as 'POST https://shop.example/charges/{id}/refund'; without
    /// --gateway, make the records of a middleware
    #[arg(long, value_name = "TEMPLATE", help_heading = HTTP)]
    pub(super) http: Option<String>,
    /// Add this header to the request, such as 'X-Merchant: {merchant}'; may be repeated
    #[arg(long, value_name = "NAME: TEMPLATE", requires = "http", help_heading = HTTP)]
    pub(super) http_header: Vec<String>,
    /// Read times without a zone in this one, such as UTC or Europe/Berlin
    #[arg(long, value_name = "ZONE", value_parser = time::zone, help_heading = VALUES)]
    pub(super) timezone: Option<TimeZone>,
    /// Read times as day-first, month-first, unix, unix-ms, spreadsheet, or by a pattern such as '%d.%m.%y %H:%M'
    #[arg(long, value_name = "FORMAT", value_parser = TimeFormat::parse, help_heading = VALUES)]
    pub(super) time_format: Option<TimeFormat>,
    /// Take this reading of a local time that is repeated or skipped when the clocks change
    #[arg(long, value_name = "WHICH", help_heading = VALUES)]
    pub(super) clock_change: Option<ClockChange>,
    /// Take the text of this column as it is, even if it looks damaged, such as 1.5E+15 or NULL; may be repeated
    #[arg(long, value_name = "COLUMN", help_heading = VALUES)]
    pub(super) as_written: Vec<String>,
    /// Decode this column from hex digits; may be repeated
    #[arg(long, value_name = "COLUMN", help_heading = VALUES)]
    pub(super) hex: Vec<String>,
    /// Decode this column from base64; may be repeated
    #[arg(long, value_name = "COLUMN", help_heading = VALUES)]
    pub(super) base64: Vec<String>,
    /// Take the strings in this column for JSON text, so that "42" is a number; may be repeated
    #[arg(long, value_name = "COLUMN", help_heading = VALUES)]
    pub(super) json_text: Vec<String>,
    /// Decode the type wrappers of DynamoDB and MongoDB, such as {"N":"12"} and {"$numberDecimal":"12.30"}
    #[arg(long, help_heading = VALUES)]
    pub(super) unwrap: bool,
    #[command(flatten)]
    pub(super) middleware: Middleware,
}

impl Meaning {
    /// Whether it says how each row ended. Only the rules of HTTP give a status a meaning.
    pub(crate) fn decides_states(&self) -> bool {
        self.state.is_some() || (self.http.is_some() && self.status.is_some())
    }
}
