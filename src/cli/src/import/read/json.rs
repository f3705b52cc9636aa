//! The cells of a line of JSON Lines. A number keeps its digits, and an object its text.

use super::{Cell, Cells, Column, FileOptions, Kind};
use crate::import::fault::{Fault, bad};
use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;

pub(crate) type Members<'a> = Vec<(String, &'a RawValue)>;

const HALF_A_CHARACTER: &str = "has half a character";
const NO_JSON: &str = "is within a text that only begins like JSON";

/// The ends of pointers into a wrapper of DynamoDB or MongoDB.
const TYPED_STRINGS: [&str; 6] =
    ["/S", "/N", "/$numberInt", "/$numberLong", "/$numberDouble", "/$numberDecimal"];

/// The cells of a line; a member that is missing has no value. Notes in `seen` which columns the line has.
pub(super) fn cells(
    line: &[u8],
    columns: &[Column],
    options: &FileOptions,
    seen: &mut [bool],
) -> Result<Cells, Fault> {
    if columns.is_empty() {
        return Ok(Vec::new());
    }
    let line = str::from_utf8(line).map_err(|_| bad("the line is not text in the file's encoding"))?;
    let members =
        members(line).map_err(|error| bad(format!("the line is no JSON object: {}", cause(&error))))?;
    let read = |(column, seen): (&Column, &mut bool)| {
        let named = |why| bad(format!("{} {why}", column.name));
        let Some(raw) = find(&members, &column.name).map_err(named)? else { return Ok(None) };
        *seen = true;
        cell(&raw, column, options).map_err(named)
    };
    columns.iter().zip(seen).map(read).collect()
}

/// The cell of a JSON value.
pub(super) fn cell(raw: &str, column: &Column, options: &FileOptions) -> Result<Option<Cell>, &'static str> {
    let cell = match raw {
        "null" => return Ok(None),
        raw if raw.starts_with('"') => {
            let text: String = serde_json::from_str(raw).map_err(|_| HALF_A_CHARACTER)?;
            let is_trimmed = options.trim && !column.is_as_written();
            let is_typed = TYPED_STRINGS.iter().any(|it| column.name.ends_with(it));
            Cell {
                text: if is_trimmed { text.trim_ascii().to_owned() } else { text },
                kind: if is_typed { Kind::TypedString } else { Kind::JsonString },
            }
        }
        raw => Cell { text: raw.to_owned(), kind: Kind::JsonValue },
    };
    Ok(Some(cell).filter(|cell| options.null.as_ref() != Some(&cell.text)))
}

/// What is wrong with a line, without the parser's line number, which is always 1.
pub(crate) fn cause(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let what = text.rsplit_once(" at line ").map_or(&*text, |(what, _)| what);
    format!("{} (at byte {})", what.chars().take(200).collect::<String>().replace('\n', " "), error.column())
}

/// The first step of a JSON pointer and the rest of it; `None` if the name is no pointer.
pub(super) fn first_step(pointer: &str) -> Option<(String, &str)> {
    let steps = pointer.strip_prefix('/')?;
    let (step, rest) = steps.split_at(steps.find('/').unwrap_or(steps.len()));
    Some((step.replace("~1", "/").replace("~0", "~"), rest))
}

/// The value of a member, or at a JSON pointer.
fn find<'a>(top: &Members<'a>, name: &str) -> Result<Option<Cow<'a, str>>, &'static str> {
    let (step, rest) = first_step(name).unwrap_or_else(|| (name.to_owned(), ""));
    only(top, &step)?.map_or(Ok(None), |value| within(value.get(), rest))
}

/// The value at a pointer in a JSON text. It reaches into a string that holds an object or an array.
pub(super) fn within<'a>(text: &'a str, pointer: &str) -> Result<Option<Cow<'a, str>>, &'static str> {
    let Some((step, rest)) = first_step(pointer) else { return Ok(Some(text.into())) };
    let found = match text.trim_start().as_bytes().first() {
        Some(b'"') => {
            let inner: String = serde_json::from_str(text).map_err(|_| HALF_A_CHARACTER)?;
            return Ok(within(&inner, pointer)?.map(|it| it.into_owned().into()));
        }
        Some(b'{') => only(&members(text).map_err(|_| NO_JSON)?, &step)?,
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(text).map_err(|_| NO_JSON)?;
            step.parse().ok().and_then(|at: usize| items.get(at).copied())
        }
        _ => None,
    };
    found.map_or(Ok(None), |value| within(value.get(), rest))
}

fn only<'a>(members: &Members<'a>, name: &str) -> Result<Option<&'a RawValue>, &'static str> {
    let mut values = members.iter().filter(|(it, _)| it == name).map(|(_, value)| *value);
    let first = values.next();
    if values.next().is_some() { Err("appears twice") } else { Ok(first) }
}

/// The members of an object, with those whose name is repeated.
pub(crate) fn members(text: &str) -> serde_json::Result<Members<'_>> {
    struct Object;

    impl<'a> Visitor<'a> for Object {
        type Value = Members<'a>;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
            std::iter::from_fn(|| map.next_entry().transpose()).collect()
        }
    }

    let mut parser = serde_json::Deserializer::from_str(text);
    let members = parser.deserialize_map(Object)?;
    parser.end().map(|()| members)
}
