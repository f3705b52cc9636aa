//! The result of a row, and its metadata.

use super::Meaning;
use super::columns::{ColumnId, Columns, Values, is_json, looks_like_json};
use super::template::{Headers, Template};
use super::time::is_digits;
use crate::import::fault::{Fault, ambiguous, bad};
use hapax_core::{Metadata, limits};

/// The content type with which the SDKs decode a result.
const JSON: &str = "application/json";

/// Where a row has its answer.
#[derive(Debug)]
pub(super) struct Answers {
    result: Option<ColumnId>,
    status: Option<Template>,
    content_type: Option<Template>,
    headers: Headers,
}

impl Answers {
    pub(super) fn new(meaning: &Meaning, columns: &mut Columns) -> anyhow::Result<Self> {
        let status = meaning.status.as_deref().map(|text| match is_digits(text) {
            true => Template::parse("--status", text, columns),
            false => Template::parse_or_column("--status", text, columns),
        });
        // Every media type has a slash, and so has a pointer, but at its start.
        let content_type = meaning.content_type.as_deref().map(|text| match text.find('/') {
            Some(1..) => Template::parse("--content-type", text, columns),
            _ => Template::parse_or_column("--content-type", text, columns),
        });
        Ok(Self {
            status: status.transpose()?,
            content_type: content_type.transpose()?,
            result: meaning.result.as_deref().map(|name| columns.add(name)),
            headers: Headers::parse("--header", &meaning.header, columns)?,
        })
    }

    pub(super) fn has_status(&self) -> bool {
        self.status.is_some()
    }

    /// The result, if the row has one, and the metadata. The body of an HTTP answer keeps its bytes; any other result is
    /// a value for the SDKs.
    pub(super) fn of(&self, values: Values<'_>, is_http: bool) -> Result<(Option<Vec<u8>>, Metadata), Fault> {
        let text = |it: &Option<Template>| it.as_ref().map_or(Ok(None), |it| it.optional_text(values));
        let number =
            |it: String| it.parse().map_err(|_| bad("is no number up to 65535").of("the status", &it));
        let mut metadata = Metadata {
            content_type: text(&self.content_type)?,
            status: text(&self.status)?.map(number).transpose()?,
            headers: self.headers.of(values)?,
        };
        let mut result = None;
        if let Some(value) = self.result.and_then(|id| values.get(id)) {
            let is_value = !is_http && metadata.content_type.as_deref().is_none_or(|it| it == JSON);
            let bytes = if is_value { value.json()? } else { value.bytes()? };
            let is_json = is_json(&bytes);
            if metadata.content_type.is_none() && !bytes.is_empty() {
                if !is_json && looks_like_json(&bytes) && value.decoded()?.is_none() {
                    let why = "begins like JSON, but is none: with --content-type it is stored as it is";
                    return Err(value.blame(ambiguous(why)));
                }
                let other = str::from_utf8(&bytes)
                    .map_or("application/octet-stream", |_| "text/plain; charset=utf-8");
                metadata.content_type = Some(if is_json { JSON } else { other }.to_owned());
            }
            // With spaces around it, the HTTP API would return JSON as a text.
            result = Some(if is_value && is_json { bytes.trim_ascii().to_vec() } else { bytes.into_owned() });
        }
        if metadata.size_bytes() > limits::METADATA_BYTES {
            return Err(bad("content type and headers have more than 8 KiB"));
        }
        Ok((result, metadata))
    }
}
