//! Finds NaN and infinities in a value. serde_json writes each of them as `null`, which would make different requests
//! the same.

use serde::Serialize;
use serde::ser::{self, Serializer};
use std::fmt::Error;

/// Whether the value can be serialised, and all its floating-point numbers are finite.
pub(crate) fn is_finite<T: Serialize + ?Sized>(value: &T) -> bool {
    value.serialize(Finite).is_ok()
}

/// Visits every part of a value and writes nothing.
#[derive(Clone, Copy)]
struct Finite;

/// Methods that have nothing to check; `$ok` is their result.
macro_rules! accept {
    ($output:ty = $ok:expr; $($method:ident($($type:ty),*))+) => {
        $(fn $method(self, $(_: $type),*) -> Result<$output, Error> {
            Ok($ok)
        })+
    };
}

/// Methods whose last argument is a part of the value.
macro_rules! descend {
    ($receiver:ty; $($method:ident($($type:ty),*))+) => {
        $(fn $method<T: Serialize + ?Sized>(self: $receiver, $(_: $type,)* part: &T) -> Result<(), Error> {
            part.serialize(Finite)
        })+
    };
}

impl Serializer for Finite {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn serialize_f32(self, number: f32) -> Result<(), Error> {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Result<(), Error> {
        number.is_finite().then_some(()).ok_or(Error)
    }

    accept!(() = ();
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128)
        serialize_bool(bool) serialize_char(char) serialize_str(&str) serialize_bytes(&[u8])
        serialize_none() serialize_unit() serialize_unit_struct(&'static str)
        serialize_unit_variant(&'static str, u32, &'static str));
    accept!(Self = Finite;
        serialize_seq(Option<usize>) serialize_map(Option<usize>) serialize_tuple(usize)
        serialize_tuple_struct(&'static str, usize) serialize_struct(&'static str, usize)
        serialize_tuple_variant(&'static str, u32, &'static str, usize)
        serialize_struct_variant(&'static str, u32, &'static str, usize));
    descend!(Self;
        serialize_some() serialize_newtype_struct(&'static str)
        serialize_newtype_variant(&'static str, u32, &'static str));
}

macro_rules! compound {
    ($($name:ident { $($methods:tt)+ })+) => {
        $(impl ser::$name for Finite {
            type Ok = ();
            type Error = Error;

            descend!(&mut Self; $($methods)+);
            accept!(() = (); end());
        })+
    };
}

compound! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key() serialize_value() }
    SerializeStruct { serialize_field(&'static str) }
    SerializeStructVariant { serialize_field(&'static str) }
}
