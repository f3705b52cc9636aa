//! Strict parsing of JSON objects in request bodies.
//!
//! Contract: an unknown, repeated or missing member, or one of the wrong type, is refused by name. `null` counts as
//! absent, except where any JSON value is allowed. Raw values are kept exactly as sent. Refusals never contain values.
//!
//! serde's derive does not fit: it refuses `30000.0`, takes an array for an object, and quotes the value in its errors.

use hapax_core::{ErrorCode, Refusal};
use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

/// The maximum number of members in an object; no valid body has as many.
const MEMBERS_MAX: usize = 64;
/// The maximum length of an unknown member name repeated in a refusal, bytes.
const NAME_BYTES_MAX: usize = 64;

/// The members of an object that have not been read yet.
pub(super) struct Members<'a> {
    left: Vec<(Cow<'a, str>, &'a RawValue)>,
}

impl<'a> Members<'a> {
    /// Parses an object.
    ///
    /// # Errors
    /// `invalid` if it is not a JSON object, or has a member twice. `whole` is the object's name in the refusal.
    pub(super) fn read(text: &'a str, whole: &str) -> Result<Self, Refusal> {
        match serde_json::from_str::<Object<'a>>(text) {
            Ok(Object(Ok(left))) => Ok(Self { left }),
            Ok(Object(Err(Broken::Repeated(name)))) => Err(invalid(&shown(&name), "is given twice")),
            Ok(Object(Err(Broken::TooMany))) => Err(invalid(whole, "has too many members")),
            // The text of a syntax error names the fault with its line and column; other errors may quote a value.
            Err(error) if !error.is_data() => Err(invalid(whole, &format!("is not a JSON object: {error}"))),
            Err(_) => Err(invalid(whole, "is not a JSON object")),
        }
    }

    /// Removes and parses a member.
    ///
    /// # Errors
    /// `invalid`, naming the member, if it is missing or has another type.
    pub(super) fn take<T: Member>(&mut self, name: &'static str) -> Result<T, Refusal> {
        let found = self.left.iter().position(|(found, _)| found == name);
        let raw = found.map(|at| self.left.swap_remove(at).1);
        match raw.filter(|raw| T::TAKES_NULL || raw.get() != "null") {
            Some(raw) => T::read_as(name, raw),
            None => T::absent().ok_or_else(|| invalid(name, "is missing")),
        }
    }

    /// Returns the remaining members in the order sent; for objects whose names are chosen by the caller.
    pub(super) fn rest(self) -> Vec<(Cow<'a, str>, &'a RawValue)> {
        self.left
    }

    /// Checks that all members have been read.
    ///
    /// # Errors
    /// `invalid`, naming an unknown member.
    pub(super) fn end(self) -> Result<(), Refusal> {
        match self.left.first() {
            Some((name, _)) => Err(invalid(&shown(name), "is not a member of this call")),
            None => Ok(()),
        }
    }
}

/// A definite refusal that names a member.
pub(super) fn invalid(field: &str, why: &str) -> Refusal {
    let refusal = Refusal::definite(ErrorCode::Invalid, format!("{field} {why}"));
    Refusal { field: Some(field.to_owned()), ..refusal }
}

/// Sanitises a name chosen by the caller for use in a refusal.
pub(super) fn shown(name: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
    let is_name = (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_plain);
    if is_name { name.to_owned() } else { "a member with an unusual name".to_owned() }
}

/// The text of a string; empty if the value is not a string.
pub(super) fn word(raw: &RawValue) -> Cow<'_, str> {
    let plain = raw.get().strip_prefix('"').and_then(|text| text.strip_suffix('"'));
    match plain {
        Some(text) if !text.contains('\\') => Cow::Borrowed(text),
        _ => Cow::Owned(serde_json::from_str(raw.get()).unwrap_or_default()),
    }
}

/// A type that a member can have.
pub(super) trait Member: Sized {
    /// Whether `null` is a valid value.
    const TAKES_NULL: bool = false;

    /// Parses the member; the error is a phrase that follows its name.
    fn read(raw: &RawValue) -> Result<Self, &'static str>;

    /// Parses the member `name`. An object may name one of its own members in the refusal.
    fn read_as(name: &str, raw: &RawValue) -> Result<Self, Refusal> {
        Self::read(raw).map_err(|why| invalid(name, why))
    }

    /// The value of an absent member; `None` if it is required.
    fn absent() -> Option<Self> {
        None
    }
}

impl<T: Member> Member for Option<T> {
    const TAKES_NULL: bool = T::TAKES_NULL;

    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        T::read(raw).map(Some)
    }

    fn read_as(name: &str, raw: &RawValue) -> Result<Self, Refusal> {
        T::read_as(name, raw).map(Some)
    }

    fn absent() -> Option<Self> {
        Some(None)
    }
}

macro_rules! plain_member {
    ($($type:ty: $why:literal),+) => {
        $(impl Member for $type {
            fn read(raw: &RawValue) -> Result<Self, &'static str> {
                serde_json::from_str(raw.get()).map_err(|_| $why)
            }
        })+
    };
}
plain_member!(
    String: "is not a string in double quotes",
    Vec<String>: "is not a list of strings",
    BTreeMap<String, String>: "is not an object of strings",
    bool: "is not true or false",
    u16: "is not a whole number from 0 to 65535"
);

/// A whole number, at most 2^63 so that every JSON parser can represent it. `30000.0` is accepted, because some
/// languages write it that way.
impl Member for u64 {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        const MAX: u64 = i64::MAX.unsigned_abs();
        let digits = raw.get().strip_suffix(".0").unwrap_or(raw.get());
        let number = serde_json::from_str::<Self>(digits).ok().filter(|number| *number <= MAX);
        number.ok_or("is not a whole number from 0")
    }
}

/// Any JSON value, including `null`, exactly as sent.
impl Member for Box<RawValue> {
    const TAKES_NULL: bool = true;

    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        Ok(raw.to_owned())
    }
}

/// A JSON value other than `null`, exactly as sent.
pub(super) struct Given(pub(super) Box<RawValue>);

impl Member for Given {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        Ok(Self(raw.to_owned()))
    }
}

/// Defines objects that may be members of each other.
macro_rules! objects {
    ($($(#[$doc:meta])* $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* })+) => {$(
        $(#[$doc])*
        #[cfg_attr(test, derive(ToSchema))]
        #[cfg_attr(test, serde(deny_unknown_fields))]
        pub(in crate::ingress::http) struct $name {
            $($(#[$field_doc])* pub(super) $field: $type,)*
        }

        impl $name {
            pub(super) fn read(mut members: Members<'_>) -> Result<Self, Refusal> {
                $(let $field = members.take(stringify!($field));)*
                // Check this first: a misspelt member is the most likely cause of other errors.
                members.end()?;
                Ok(Self { $($field: $field?,)* })
            }
        }

        impl Member for $name {
            fn read(raw: &RawValue) -> Result<Self, &'static str> {
                Self::read_as("", raw).map_err(|_| "is not the expected object")
            }

            fn read_as(name: &str, raw: &RawValue) -> Result<Self, Refusal> {
                Self::read(Members::read(raw.get(), name)?).map_err(|refusal| Refusal {
                    field: refusal.field.as_ref().map(|field| format!("{name}.{field}")),
                    text: format!("{name}.{}", refusal.text),
                    ..refusal
                })
            }
        }
    )+};
}
pub(super) use objects;

/// A violation of the rules for all objects.
enum Broken {
    Repeated(String),
    TooMany,
}

/// The members of an object, or the reason to refuse it.
struct Object<'a>(Result<Vec<(Cow<'a, str>, &'a RawValue)>, Broken>);

/// The name of a member; borrowed if it has no escapes.
#[derive(serde::Deserialize)]
#[serde(transparent)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'de> Deserialize<'de> for Object<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = Object<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut members: Vec<(Cow<'de, str>, &RawValue)> = Vec::with_capacity(8);
                let mut broken = None;
                while let Some((Name(name), value)) = map.next_entry::<Name<'de>, &RawValue>()? {
                    if members.iter().any(|(known, _)| *known == name) {
                        broken = Some(Broken::Repeated(name.into_owned()));
                    } else if members.len() == MEMBERS_MAX {
                        broken = Some(Broken::TooMany);
                    } else {
                        members.push((name, value));
                        continue;
                    }
                    // The parser requires the object to be read to its end.
                    while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
                }
                Ok(Object(broken.map_or(Ok(members), Err)))
            }
        }

        deserializer.deserialize_map(Reader)
    }
}
