//! Texts with the values of columns in them, such as `{merchant}:{order_id}`. `{{` and `}}` stand for braces.

use super::columns::{ColumnId, Columns, Values};
use crate::import::fault::{Fault, bad};
use anyhow::bail;

/// A text with columns.
#[derive(Debug)]
pub(super) struct Template(Vec<Part>);

#[derive(Debug)]
enum Part {
    Text(String),
    Column(ColumnId),
}

impl Template {
    /// Parses the value of `option`.
    pub(super) fn parse(option: &str, mut text: &str, columns: &mut Columns) -> anyhow::Result<Self> {
        let mut parts = Vec::new();
        while let Some(at) = text.find(['{', '}']) {
            let (before, rest) = text.split_at(at);
            parts.extend((at > 0).then(|| Part::Text(before.to_owned())));
            text = match rest[1..].split_once('}') {
                _ if rest.starts_with("{{") || rest.starts_with("}}") => {
                    parts.push(Part::Text(rest[..1].to_owned()));
                    &rest[2..]
                }
                Some((name, after))
                    if rest.starts_with('{') && !name.trim().is_empty() && !name.contains('{') =>
                {
                    parts.push(Part::Column(columns.add(name)));
                    after
                }
                _ => bail!("{option}: write a column as {{NAME}}, and a brace itself twice"),
            };
        }
        parts.extend((!text.is_empty()).then(|| Part::Text(text.to_owned())));
        Ok(Self(parts))
    }

    /// The same, but a text without braces is the name of a column.
    pub(super) fn parse_or_column(option: &str, text: &str, columns: &mut Columns) -> anyhow::Result<Self> {
        if text.contains(['{', '}']) {
            return Self::parse(option, text, columns);
        }
        Ok(Self(vec![Part::Column(columns.add(text))]))
    }

    pub(super) fn has_column(&self) -> bool {
        self.0.iter().any(|part| matches!(part, Part::Column(_)))
    }

    /// The bytes for a row. No column may be empty.
    pub(super) fn bytes(&self, values: Values<'_>) -> Result<Vec<u8>, Fault> {
        let mut bytes = Vec::with_capacity(64);
        for part in &self.0 {
            match part {
                Part::Text(text) => bytes.extend_from_slice(text.as_bytes()),
                Part::Column(id) => {
                    let value = values.needed(*id)?.identifier()?;
                    if value.is_empty() {
                        return Err(bad(format!("{} is empty", values.name(*id))));
                    }
                    bytes.extend_from_slice(&value);
                }
            }
        }
        Ok(bytes)
    }

    pub(super) fn text(&self, values: Values<'_>) -> Result<String, Fault> {
        String::from_utf8(self.bytes(values)?).map_err(|_| bad("a column has bytes where text is needed"))
    }

    /// The text, or `None` if the template is empty or is one column that is.
    pub(super) fn optional_text(&self, values: Values<'_>) -> Result<Option<String>, Fault> {
        match self.0[..] {
            [] => Ok(None),
            [Part::Column(id)] if values.filled(id).is_none() => Ok(None),
            _ => self.text(values).map(Some),
        }
    }
}

/// Headers whose values are templates.
#[derive(Debug)]
pub(super) struct Headers(Vec<(String, Template)>);

impl Headers {
    pub(super) fn parse(option: &str, lines: &[String], columns: &mut Columns) -> anyhow::Result<Self> {
        let header = |line: &String| match line.split_once(':').filter(|(name, _)| !name.trim().is_empty()) {
            Some((name, value)) => {
                Ok((name.trim().to_owned(), Template::parse(option, value.trim(), columns)?))
            }
            None => bail!("{option}: write NAME: VALUE"),
        };
        lines.iter().map(header).collect::<Result<_, _>>().map(Self)
    }

    /// Whether the user has said what this header is, if only that it is absent.
    pub(super) fn states(&self, name: &str) -> bool {
        self.0.iter().any(|(it, _)| it.eq_ignore_ascii_case(name))
    }

    /// Those that have a value in a row.
    pub(super) fn of(&self, values: Values<'_>) -> Result<Vec<(String, String)>, Fault> {
        let mut headers = Vec::new();
        for (name, template) in &self.0 {
            headers.extend(template.optional_text(values)?.map(|value| (name.clone(), value)));
        }
        Ok(headers)
    }
}
