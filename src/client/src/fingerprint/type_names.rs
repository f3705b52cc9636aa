//! The names of a value's types, which its JSON leaves out.
//!
//! Contract: the digest covers each name with its place in the value. It does not depend on the order of a map, or on a field
//! that is `None`. It is stored, so it never changes.

use crate::digest::sha256;
use serde::Serialize;
use serde::ser::{self, Serializer};
use std::collections::BTreeSet;
use std::fmt::Error;

/// The digest of the names in a value; `None` if it is plain data, without any.
pub(super) fn digest<T: Serialize + ?Sized>(value: &T) -> Option<[u8; 32]> {
    let mut names = BTreeSet::new();
    value
        .serialize(Visitor { names: &mut names, place: String::new(), parts: 0, key: String::new() })
        .ok()?;
    let lines: String = names.into_iter().collect();
    (!lines.is_empty()).then(|| sha256(lines.as_bytes()))
}

/// Visits one part of a value, and notes a line for each name.
struct Visitor<'a> {
    names: &'a mut BTreeSet<String>,
    /// The steps from the whole value to this part.
    place: String,
    /// How many of its elements have been visited.
    parts: usize,
    /// In a map, the JSON of the key whose value comes next.
    key: String,
}

impl Visitor<'_> {
    fn named(self, name: &str) -> Self {
        // serde_json passes its own numbers and raw texts as structures whose names begin so.
        if !name.starts_with('$') {
            self.names.insert(format!("{} {name}\n", self.place));
        }
        self
    }

    fn visit<T: Serialize + ?Sized>(&mut self, step: &str, part: &T) -> Result<(), Error> {
        let place = format!("{}/{step}", self.place);
        part.serialize(Visitor { names: self.names, place, parts: 0, key: String::new() })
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
        serialize_str(&str) serialize_bytes(&[u8]) serialize_none() serialize_unit()
    }
    named! {
        serialize_tuple_struct(usize) serialize_struct(usize)
        serialize_tuple_variant(u32, &'static str, usize) serialize_struct_variant(u32, &'static str, usize)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, part: &T) -> Result<(), Error> {
        part.serialize(self)
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result<(), Error> {
        self.named(name);
        Ok(())
    }

    fn serialize_unit_variant(self, name: &'static str, _: u32, _: &'static str) -> Result<(), Error> {
        self.serialize_unit_struct(name)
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
        _: &'static str,
        part: &T,
    ) -> Result<(), Error> {
        self.serialize_newtype_struct(name, part)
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
        self.visit(field, part)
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
