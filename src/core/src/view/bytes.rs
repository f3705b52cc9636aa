//! The bytes of a view.
//!
//! The fields are encoded in definition order. The byte of `marked` also says whether the record was imported, and whether
//! revisions follow at the end. So a view without either has the same bytes in every version.

use super::View;
use bincode::de::{Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};

const IS_MARKED: u8 = 1;
const HAS_REVISIONS: u8 = 2;
const IS_IMPORTED: u8 = 4;

impl Encode for View {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let Self { state, token, attempt, since, until, marked, class, detail, revisions, imported } = self;
        let flags = (u8::from(*marked) * IS_MARKED)
            | (u8::from(revisions.is_some()) * HAS_REVISIONS)
            | (u8::from(*imported) * IS_IMPORTED);
        (state, token, attempt, since, until, flags, class, detail).encode(encoder)?;
        revisions.map_or(Ok(()), |revisions| revisions.encode(encoder))
    }
}

impl<C> Decode<C> for View {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (state, token, attempt, since, until) = Decode::decode(decoder)?;
        let flags = u8::decode(decoder)?;
        if flags & !(IS_MARKED | HAS_REVISIONS | IS_IMPORTED) != 0 {
            return Err(DecodeError::Other("unknown field of View"));
        }
        let (class, detail) = Decode::decode(decoder)?;
        let revisions = (flags & HAS_REVISIONS != 0).then(|| Decode::decode(decoder)).transpose()?;
        let (marked, imported) = (flags & IS_MARKED != 0, flags & IS_IMPORTED != 0);
        Ok(Self { state, token, attempt, since, until, marked, class, detail, revisions, imported })
    }
}

bincode::impl_borrow_decode!(View);
