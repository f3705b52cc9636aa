//! The cells of a line of JSON Lines. A number keeps its digits, and an object its text.

use super::{Cell, Cells, Column, FileOptions, Kind};
use crate::import::fault::{Fault, bad};
use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

pub(crate) type Members<'a> = Vec<(String, &'a RawValue)>;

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
    let cell = |(column, seen): (&Column, &mut bool)| {
        let named = |why| bad(format!("{} {why}", column.name));
        let Some(raw) = find(&members, &column.name).map_err(named)? else { return Ok(None) };
        *seen = true;
        let cell = match raw.get() {
            "null" => return Ok(None),
            raw if raw.starts_with('"') => {
                let text: String = serde_json::from_str(raw).map_err(|_| named("has half a character"))?;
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
    };
    columns.iter().zip(seen).map(cell).collect()
}

/// What is wrong with a line, without the parser's line number, which is always 1.
pub(crate) fn cause(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let what = text.rsplit_once(" at line ").map_or(&*text, |(what, _)| what);
    format!("{} (at byte {})", what.chars().take(200).collect::<String>().replace('\n', " "), error.column())
}

/// The value of a member, or at a JSON pointer.
fn find<'a>(top: &Members<'a>, name: &str) -> Result<Option<&'a RawValue>, &'static str> {
    let Some(pointer) = name.strip_prefix('/') else { return only(top, name) };
    let mut steps = pointer.split('/').map(|step| step.replace("~1", "/").replace("~0", "~"));
    let mut found = only(top, &steps.next().unwrap_or_default())?;
    for step in steps {
        let Some(text) = found.map(RawValue::get) else { break };
        found = match (members(text), step.parse::<usize>()) {
            (Ok(members), _) => only(&members, &step)?,
            (Err(_), Ok(at)) => serde_json::from_str::<Vec<_>>(text).ok().and_then(|it| it.get(at).copied()),
            (Err(_), Err(_)) => None,
        };
    }
    Ok(found)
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
