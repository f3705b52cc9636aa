//! The protocol's types as this crate has released them.
//!
//! Callers build and match these exhaustively, so they can never gain a field or a variant. The protocol does. So each
//! type that it has outgrown has a copy here, which converts to the core's type at the edge of the client; the others are
//! the core's own. What the protocol has gained since comes through new methods, with types that may grow.
//!
//! The copies keep their released bincode form. Bytes of a value that a copy cannot express do not decode.

pub mod command;
pub mod replies;
pub mod request;
pub mod view;

/// Converts a structure to the core's and back. `fields` are converted with `into`; `added` ones start at their default.
macro_rules! converts {
    ($name:ident <=> $core:path { $($field:ident),+ } $(added { $($added:ident),+ })?) => {
        impl From<$name> for $core {
            fn from($name { $($field),+ }: $name) -> Self {
                Self { $($field: $field.into(),)+ $($($added: Default::default(),)+)? }
            }
        }

        impl From<$core> for $name {
            fn from(core: $core) -> Self {
                Self { $($field: core.$field.into(),)+ }
            }
        }
    };
}
use converts;
