//! The byte format that values share on disk and on the wire.
//!
//! Structures are encoded field by field in definition order. Every encoded enum has an explicit one-byte tag, written
//! with [`tagged!`](crate::tagged): a released tag is frozen and never reused. The configuration (endianness, limits,
//! version byte) belongs to the codec module of the crate that encodes.

use bincode::de::{BorrowDecode, BorrowDecoder, Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};
use bytes::Bytes;

/// An immutable byte string that is cheap to clone.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Blob(Bytes);

impl Blob {
    /// The bytes.
    #[must_use]
    pub fn as_slice(&self) -> &[u8] {
        &self.0
    }

    /// The underlying shared buffer.
    #[must_use]
    pub fn into_bytes(self) -> Bytes {
        self.0
    }

    /// Length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether it is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl std::fmt::Debug for Blob {
    /// Prints only the length: payloads must not reach logs through debug output.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl From<Bytes> for Blob {
    fn from(bytes: Bytes) -> Self {
        Self(bytes)
    }
}

impl From<Vec<u8>> for Blob {
    fn from(bytes: Vec<u8>) -> Self {
        Self(Bytes::from(bytes))
    }
}

impl From<&[u8]> for Blob {
    fn from(bytes: &[u8]) -> Self {
        Self(Bytes::copy_from_slice(bytes))
    }
}

impl From<&str> for Blob {
    fn from(text: &str) -> Self {
        Self(Bytes::copy_from_slice(text.as_bytes()))
    }
}

impl Encode for Blob {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.as_ref().encode(encoder)
    }
}

impl<C> Decode<C> for Blob {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Ok(Self(Bytes::from(Vec::<u8>::decode(decoder)?)))
    }
}

impl<'de, C> BorrowDecode<'de, C> for Blob {
    fn borrow_decode<D: BorrowDecoder<'de, Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Self::decode(decoder)
    }
}

/// Implements the byte format of an enum with explicit, frozen tags.
///
/// Each variant is either a unit (`1 => Name`) or holds one value (`2 => Name(Type)`).
///
/// A released structure gains a field through a second tag, after `extended`: `3 => Name(Type).field`. While the field has
/// its default, the value keeps its first tag and its bytes. Otherwise the second tag is followed by the field, and then by
/// those bytes. [`fields_except!`](crate::fields_except) leaves the field out of them.
///
/// A further field takes a third tag, which carries the earlier one too and is listed first: `4 => Name(Type).newer + field`.
///
/// A variant after `written_as` has the tag of another one. It is read as that one, and its container tells the two apart.
#[macro_export]
macro_rules! tagged {
    ($enum:ident { $($tag:literal => $variant:ident $(($inner:ty))?),+ $(,)? }
     $(written_as { $shared:literal => $alias:ident })?
     $(extended { $($second:literal => $extended:ident($holder:ty).$field:ident $(+ $earlier:ident)*),+ $(,)? })?) => {
        impl ::bincode::enc::Encode for $enum {
            fn encode<E: ::bincode::enc::Encoder>(
                &self,
                encoder: &mut E,
            ) -> ::core::result::Result<(), ::bincode::error::EncodeError> {
                match self {
                    $($(Self::$extended(inner) if !$crate::bytes::is_default(&inner.$field) => {
                        let tag: u8 = $second;
                        ::bincode::enc::Encode::encode(&(tag, &inner.$field, $(&inner.$earlier,)* inner), encoder)?;
                    })+)?
                    $($crate::tagged!(@pattern $variant inner $(($inner))?) => {
                        let tag: u8 = $tag;
                        ::bincode::enc::Encode::encode(&tag, encoder)?;
                        $($crate::tagged!(@encode inner encoder $inner);)?
                    })+
                    $(Self::$alias(inner) => {
                        let tag: u8 = $shared;
                        ::bincode::enc::Encode::encode(&(tag, inner), encoder)?;
                    })?
                }
                Ok(())
            }
        }

        impl<Context> ::bincode::de::Decode<Context> for $enum {
            fn decode<D: ::bincode::de::Decoder<Context = Context>>(
                decoder: &mut D,
            ) -> ::core::result::Result<Self, ::bincode::error::DecodeError> {
                let tag: u8 = ::bincode::de::Decode::decode(decoder)?;
                match tag {
                    $($tag => Ok($crate::tagged!(@decode decoder $variant $(($inner))?)),)+
                    $($($second => {
                        let $field = ::bincode::de::Decode::decode(decoder)?;
                        if $crate::bytes::is_default(&$field) {
                            return Err(::bincode::error::DecodeError::Other(stringify!($field)));
                        }
                        $(let $earlier = ::bincode::de::Decode::decode(decoder)?;)*
                        let mut inner = <$holder as ::bincode::de::Decode<Context>>::decode(decoder)?;
                        inner.$field = $field;
                        $(inner.$earlier = $earlier;)*
                        Ok(Self::$extended(inner))
                    })+)?
                    _ => Err(::bincode::error::DecodeError::Other(concat!("unknown tag of ", stringify!($enum)))),
                }
            }
        }

        impl<'de, Context> ::bincode::de::BorrowDecode<'de, Context> for $enum {
            fn borrow_decode<D: ::bincode::de::BorrowDecoder<'de, Context = Context>>(
                decoder: &mut D,
            ) -> ::core::result::Result<Self, ::bincode::error::DecodeError> {
                <Self as ::bincode::de::Decode<Context>>::decode(decoder)
            }
        }
    };
    (@pattern $variant:ident $inner:ident) => { Self::$variant };
    (@pattern $variant:ident $inner:ident ($ty:ty)) => { Self::$variant($inner) };
    (@encode $inner:ident $encoder:ident $ty:ty) => { ::bincode::enc::Encode::encode($inner, $encoder)? };
    (@decode $decoder:ident $variant:ident) => { Self::$variant };
    (@decode $decoder:ident $variant:ident ($ty:ty)) => {
        Self::$variant(<$ty as ::bincode::de::Decode<Context>>::decode($decoder)?)
    };
}

/// Whether a field has its default, and so takes no bytes.
#[doc(hidden)]
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Implements the byte format of a structure without the fields that its [further tags](crate::tagged) carry.
#[macro_export]
macro_rules! fields_except {
    ($type:ident { $($field:ident $(by $decode:path)?),+ $(,)? } $($except:ident),+) => {
        impl ::bincode::enc::Encode for $type {
            fn encode<E: ::bincode::enc::Encoder>(
                &self,
                encoder: &mut E,
            ) -> ::core::result::Result<(), ::bincode::error::EncodeError> {
                let Self { $($field,)+ $($except: _),+ } = self;
                $(::bincode::enc::Encode::encode($field, encoder)?;)+
                Ok(())
            }
        }

        impl<Context> ::bincode::de::Decode<Context> for $type {
            fn decode<D: ::bincode::de::Decoder<Context = Context>>(
                decoder: &mut D,
            ) -> ::core::result::Result<Self, ::bincode::error::DecodeError> {
                Ok(Self {
                    $($field: $crate::fields_except!(@decode decoder $($decode)?),)+
                    $($except: ::core::default::Default::default(),)+
                })
            }
        }

        ::bincode::impl_borrow_decode!($type);
    };
    (@decode $decoder:ident) => { ::bincode::de::Decode::decode($decoder)? };
    (@decode $decoder:ident $decode:path) => { $decode($decoder)? };
}

/// Implements the byte format of a validated type through its plain form: decoding runs the constructor, so an invalid
/// value cannot enter from a peer or a disk. As with the constructor, the error names the field at fault.
#[macro_export]
macro_rules! decode_checked {
    ($type:ty, $plain:ty) => {
        impl<Context> ::bincode::de::Decode<Context> for $type {
            fn decode<D: ::bincode::de::Decoder<Context = Context>>(
                decoder: &mut D,
            ) -> ::core::result::Result<Self, ::bincode::error::DecodeError> {
                let plain = <$plain as ::bincode::de::Decode<Context>>::decode(decoder)?;
                <$type>::try_from(plain)
                    .map_err(|invalid| ::bincode::error::DecodeError::Other(invalid.field))
            }
        }

        impl<'de, Context> ::bincode::de::BorrowDecode<'de, Context> for $type {
            fn borrow_decode<D: ::bincode::de::BorrowDecoder<'de, Context = Context>>(
                decoder: &mut D,
            ) -> ::core::result::Result<Self, ::bincode::error::DecodeError> {
                <Self as ::bincode::de::Decode<Context>>::decode(decoder)
            }
        }
    };
}
