//! A revision in JSON: a string of digits, or a number that every parser keeps exactly.

use super::strict_json::{Member, word};
use crate::text::values;
use serde_json::value::RawValue;

/// The highest revision that may be a JSON number. A higher one may have been rounded on its way here.
const NUMBER_MAX: u64 = 1 << 53;

/// A member that holds a revision.
#[derive(Clone, Copy, Debug)]
pub(super) struct RevisionNumber(pub(super) u64);

impl Member for RevisionNumber {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        let number = if raw.get().starts_with('"') {
            values::revision(&word(raw)).ok()
        } else {
            u64::read(raw).ok().filter(|number| *number <= NUMBER_MAX)
        };
        number.map(Self).ok_or("is neither a string of digits up to 2^63-1 nor a whole number from 0 to 2^53")
    }
}

#[cfg(test)]
mod schema {
    use utoipa::openapi::RefOr;
    use utoipa::openapi::schema::{ObjectBuilder, OneOfBuilder, Schema, Type};

    impl utoipa::PartialSchema for super::RevisionNumber {
        fn schema() -> RefOr<Schema> {
            let text = ObjectBuilder::new().schema_type(Type::String).pattern(Some("^[0-9]{1,19}$"));
            let number = ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(0));
            OneOfBuilder::new().item(text).item(number.maximum(Some(super::NUMBER_MAX))).into()
        }
    }

    impl utoipa::ToSchema for super::RevisionNumber {}
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> Option<u64> {
        RevisionNumber::read(&RawValue::from_string(json.to_owned()).unwrap()).ok().map(|number| number.0)
    }

    #[test]
    fn only_what_arrives_exactly_is_a_revision() {
        for (json, number) in [("0", 0), ("7.0", 7), ("9007199254740992", 1 << 53), (r#""007""#, 7)] {
            assert_eq!(read(json), Some(number), "{json}");
        }
        assert_eq!(read(r#""9223372036854775807""#), Some(hapax_core::Revision::MAX));
        let numbers = ["9007199254740993", "-1", "7.5", "1e3", "true", "[7]"];
        let texts = [r#""9223372036854775808""#, r#""""#, r#""+7""#, r#"" 7""#, r#""7.0""#, r#""v7""#];
        for json in numbers.into_iter().chain(texts) {
            assert_eq!(read(json), None, "{json}");
        }
    }
}
