//! The names of a value's types, which its JSON leaves out.
//!
//! Contract: the digest covers each name with its place in the value. It does not depend on the order of a map, or on a field
//! that is `None`. It is stored, so it never changes.

use crate::digest::sha256;
use serde::Serialize;
use serde::ser::{self, Serializer};
use std::collections::BTreeSet;
use std::fmt::Error;

/// What the JSON of a value does not show.
pub(super) struct Types {
    /// The digest of the names.
    pub(super) names: [u8; 32],
    /// That of the places where null may differ from an absent member, as in a map, or in a field that can be skipped.
    pub(super) meant_nulls: Option<[u8; 32]>,
}

#[derive(Default)]
struct Lines {
    names: BTreeSet<String>,
    meant_nulls: BTreeSet<String>,
}

/// `None` if a value is plain data, without any name.
pub(super) fn describe<T: Serialize + ?Sized>(value: &T) -> Option<Types> {
    let mut lines = Lines::default();
    let (place, key) = (String::new(), String::new());
    value.serialize(Visitor { lines: &mut lines, place, is_field: false, parts: 0, key }).ok()?;
    let digest =
        |lines: BTreeSet<String>| (!lines.is_empty()).then(|| sha256(String::from_iter(lines).as_bytes()));
    Some(Types { names: digest(lines.names)?, meant_nulls: digest(lines.meant_nulls) })
}

/// Visits one part of a value, and notes a line for each name.
struct Visitor<'a> {
    lines: &'a mut Lines,
    /// The steps from the whole value to this part.
    place: String,
    /// Whether it is the whole value of a structure's field.
    is_field: bool,
    /// How many of its elements have been visited.
    parts: usize,
    /// In a map, the JSON of the key whose value comes next.
    key: String,
}

impl Visitor<'_> {
    fn named(self, name: &str) -> Self {
        // serde_json passes its own numbers and raw texts as structures whose names begin so.
        if !name.starts_with('$') {
            self.lines.names.insert(format!("{} {name}\n", self.place));
        }
        self
    }

    fn note_meant_null(&mut self, what: &str) -> Result<(), Error> {
        self.lines.meant_nulls.insert(format!(
            "{} {what}
",
            self.place
        ));
        Ok(())
    }

    fn part(&mut self, step: &str, is_field: bool) -> Visitor<'_> {
        let place = format!("{}/{step}", self.place);
        Visitor { lines: self.lines, place, is_field, parts: 0, key: String::new() }
    }

    fn visit<T: Serialize + ?Sized>(&mut self, step: &str, part: &T) -> Result<(), Error> {
        part.serialize(self.part(step, false))
    }
}

/// Methods for values without a name or parts.
macro_rules! plain {
    ($($method:ident($($type:ty)?))+) => {
        $(fn $method(self $(, _: $type)?) -> Result<(), Error> {
            Ok(())
        })+
    };
}

/// Methods whose first argument is the name of a type with parts. The JSON has the name of a variant.
macro_rules! named {
    ($($method:ident($($type:ty),+))+) => {
        $(fn $method(self, name: &'static str, $(_: $type),+) -> Result<Self, Error> {
            Ok(self.named(name))
        })+
    };
}

impl Serializer for Visitor<'_> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    plain! {
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128)
        serialize_f32(f32) serialize_f64(f64) serialize_bool(bool) serialize_char(char)
        serialize_bytes(&[u8])
    }
    named! {
        serialize_tuple_struct(usize) serialize_struct(usize)
        serialize_tuple_variant(u32, &'static str, usize) serialize_struct_variant(u32, &'static str, usize)
    }

    fn serialize_str(mut self, text: &str) -> Result<(), Error> {
        let is_raw_json = self.place.ends_with("RawValue") && text.contains("null");
        if is_raw_json { self.note_meant_null(text) } else { Ok(()) }
    }

    fn serialize_none(mut self) -> Result<(), Error> {
        if self.is_field { Ok(()) } else { self.note_meant_null("null") }
    }

    fn serialize_unit(mut self) -> Result<(), Error> {
        self.note_meant_null("null")
    }

    fn serialize_some<T: Serialize + ?Sized>(self, part: &T) -> Result<(), Error> {
        part.serialize(Visitor { is_field: false, ..self })
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result<(), Error> {
        self.named(name).serialize_unit()
    }

    fn serialize_unit_variant(self, name: &'static str, _: u32, _: &'static str) -> Result<(), Error> {
        self.named(name);
        Ok(())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        part: &T,
    ) -> Result<(), Error> {
        self.named(name).visit("0", part)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        part: &T,
    ) -> Result<(), Error> {
        let (mut named, nulls) = (self.named(name), |it: &Self| it.lines.meant_nulls.len());
        let before = nulls(&named);
        named.visit("0", part)?;
        // Without its null, the JSON would lack the variant too.
        if nulls(&named) > before { named.note_meant_null(variant) } else { Ok(()) }
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }
}

/// Implements the visit of a type with parts.
macro_rules! compound {
    ($($name:ident)+; $methods:tt) => { $(compound!(@one $name $methods);)+ };
    (@one $name:ident { $($methods:tt)+ }) => {
        impl ser::$name for Visitor<'_> {
            type Ok = ();
            type Error = Error;

            $($methods)+

            fn end(self) -> Result<(), Error> {
                Ok(())
            }
        }
    };
}

compound!(SerializeSeq SerializeTuple; {
    fn serialize_element<T: Serialize + ?Sized>(&mut self, part: &T) -> Result<(), Error> {
        self.parts += 1;
        self.visit(&(self.parts - 1).to_string(), part)
    }
});
compound!(SerializeTupleStruct SerializeTupleVariant; {
    fn serialize_field<T: Serialize + ?Sized>(&mut self, part: &T) -> Result<(), Error> {
        ser::SerializeTuple::serialize_element(self, part)
    }
});
compound!(SerializeStruct SerializeStructVariant; {
    fn serialize_field<T: Serialize + ?Sized>(&mut self, field: &'static str, part: &T) -> Result<(), Error> {
        part.serialize(self.part(field, true))
    }

    fn skip_field(&mut self, field: &'static str) -> Result<(), Error> {
        self.part(field, true).note_meant_null("skipped")
    }
});
compound!(SerializeMap; {
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.key = serde_json::to_string(key).map_err(|_| Error)?;
        self.visit(&format!("{}:", self.key), key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, part: &T) -> Result<(), Error> {
        let key = std::mem::take(&mut self.key);
        self.visit(&key, part)
    }
});
