//! The wrappers with which exports of DynamoDB and MongoDB give a value its type, such as `{"N":"12"}`.
//!
//! Contract: an application's own JSON can look the same, so a wrapper is decoded only on request, or where a time is
//! expected. Numbers keep their digits.

use super::columns::{ColumnId, is_json, looks_like_json};
use super::time::is_digits;
use crate::import::fault::{Fault, ambiguous};
use crate::import::read::json::members;
use crate::import::read::{Cell, Cells, Column, Kind};
use hapax_server::text::times::utc;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// The types of DynamoDB, each with the first characters that its value can have.
const DYNAMODB: [(&str, &str); 10] = [
    ("S", "\""),
    ("N", "\""),
    ("B", "\""),
    ("BOOL", "tf"),
    ("NULL", "t"),
    ("M", "{"),
    ("L", "["),
    ("SS", "["),
    ("NS", "["),
    ("BS", "["),
];
const MONGODB_NUMBERS: [&str; 4] = ["$numberInt", "$numberLong", "$numberDouble", "$numberDecimal"];
const MONGODB_OTHERS: [&str; 12] = [
    "$oid",
    "$uuid",
    "$date",
    "$binary",
    "$timestamp",
    "$regularExpression",
    "$symbol",
    "$code",
    "$dbPointer",
    "$minKey",
    "$maxKey",
    "$undefined",
];
/// How deep a value may be nested.
const DEPTH_MAX: usize = 128;

/// Whose wrappers a value has.
#[derive(Clone, Copy)]
enum Database {
    DynamoDb,
    MongoDb,
}

/// The cells without wrappers. Unless `unwraps`, one outside the column `time` is ambiguous.
pub(super) fn opened<'a>(
    columns: &[Column],
    cells: &'a Cells,
    unwraps: bool,
    time: Option<ColumnId>,
) -> Result<Cow<'a, Cells>, Fault> {
    let mut opened = Cow::Borrowed(cells);
    for (at, (column, cell)) in columns.iter().zip(cells).enumerate() {
        // A string is the application's own text.
        let Some(Cell { text, kind: Kind::Text | Kind::JsonValue }) = cell else { continue };
        let Some(database) = database_of(text.trim()) else { continue };
        let name = &column.name;
        let blame = |why: String| ambiguous(why).of(name, text);

        if unwraps || time.is_some_and(|it| it.0 == at) {
            let json = database.decoded(text.trim(), 0).map_err(blame)?;
            opened.to_mut()[at] = match serde_json::from_str(&json) {
                Ok(Some(text)) => Some(Cell { text, kind: Kind::TypedString }),
                Ok(None) => None,
                Err(_) => Some(Cell { text: json, kind: Kind::JsonValue }),
            };
        } else if !column.is_as_written() {
            return Err(blame(format!(
                "has the type wrappers of DynamoDB or MongoDB: --unwrap decodes them, and --as-written {name} keeps them"
            )));
        }
    }
    Ok(opened)
}

fn database_of(text: &str) -> Option<Database> {
    if !looks_like_json(text.as_bytes()) {
        return None;
    }
    // In DynamoDB, every value of an item, a map or a list has a wrapper.
    let is_wrapped = |text: &str| Database::DynamoDb.wrapper(text).is_some();
    let parts = parts(text);
    if is_wrapped(text) || !parts.is_empty() && parts.iter().all(|it| is_wrapped(it.get())) {
        return Some(Database::DynamoDb);
    }
    has_mongodb_wrapper(text, 0).then_some(Database::MongoDb)
}

fn has_mongodb_wrapper(text: &str, depth: usize) -> bool {
    depth < DEPTH_MAX
        && text.contains("\"$")
        && (Database::MongoDb.wrapper(text).is_some()
            || parts(text).iter().any(|it| has_mongodb_wrapper(it.get(), depth + 1)))
}

/// The values in an object or an array.
fn parts(text: &str) -> Vec<&RawValue> {
    match members(text) {
        Ok(members) => members.into_iter().map(|(_, value)| value).collect(),
        Err(_) => serde_json::from_str(text).unwrap_or_default(),
    }
}

impl Database {
    /// The type and the content, if the text is a wrapper.
    fn wrapper(self, text: &str) -> Option<(String, &str)> {
        let mut members = members(text).ok()?;
        // An older form of MongoDB has the subtype beside the bytes.
        members.retain(|(name, _)| matches!(self, Self::DynamoDb) || name != "$type");
        let (name, value) = members.pop().filter(|_| members.is_empty())?;
        let is_known = match self {
            Self::DynamoDb => DYNAMODB
                .iter()
                .any(|(it, starts)| *it == name && value.get().starts_with(|c| starts.contains(c))),
            Self::MongoDb => MONGODB_NUMBERS.contains(&&*name) || MONGODB_OTHERS.contains(&&*name),
        };
        is_known.then(|| (name, value.get()))
    }

    /// The plain JSON of a value.
    fn decoded(self, text: &str, depth: usize) -> Result<String, String> {
        if depth > DEPTH_MAX {
            return Err("is nested too deep".to_owned());
        }
        let Some((name, content)) = self.wrapper(text) else { return self.within(text, depth) };
        let number = content.trim_matches('"');
        let is_number =
            number.starts_with(|c: char| c == '-' || c.is_ascii_digit()) && is_json(number.as_bytes());
        match &*name {
            "S" | "BOOL" | "$oid" | "$uuid" | "$symbol" => Ok(content.to_owned()),
            "NULL" => Ok("null".to_owned()),
            "M" | "L" => self.within(content, depth),
            "$date" => {
                let time = self.decoded(content, depth + 1)?;
                let ms = time.parse().ok().filter(|_| is_digits(&time));
                Ok(ms.map_or(time, |ms| format!("\"{}\"", utc(ms))))
            }
            name if is_number && (name == "N" || MONGODB_NUMBERS.contains(&name)) => Ok(number.to_owned()),
            name => Err(format!(
                "has a value of the type {name}, which has no one form in JSON: convert it first, or name a part by a pointer"
            )),
        }
    }

    /// An object or an array with its values decoded; any other value as it is.
    fn within(self, text: &str, depth: usize) -> Result<String, String> {
        let decoded = |value: &RawValue| self.decoded(value.get(), depth + 1);
        if let Ok(members) = members(text) {
            let member = |(name, value): (String, _)| {
                Ok(format!("{}:{}", serde_json::Value::from(name), decoded(value)?))
            };
            let members: Vec<String> = members.into_iter().map(member).collect::<Result<_, String>>()?;
            return Ok(format!("{{{}}}", members.join(",")));
        }
        let Ok(items) = serde_json::from_str::<Vec<&RawValue>>(text) else { return Ok(text.to_owned()) };
        Ok(format!("[{}]", items.into_iter().map(decoded).collect::<Result<Vec<_>, _>>()?.join(",")))
    }
}
