//! The bytes of a record.
//!
//! The fields are encoded in definition order. Before `resolution` stands one byte that says which of the optional
//! fields follow. Its lowest bit is the tag of an `Option`, so a record without the fields of command format 3 has the
//! same bytes, and the same digest, in every version.

use super::Record;
use bincode::de::{Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};

const HAS_RESOLUTION: u8 = 1;
const HAS_EXACT: u8 = 2;
const HAS_RELEASE_REASON: u8 = 4;
/// This field is the bit alone.
const IS_PROTECTED: u8 = 8;
const HAS_HISTORY: u8 = 16;
const HAS_IMPORTED: u8 = 32;
/// This field is the bit alone.
const MAY_GIVE_UP: u8 = 64;
/// A second byte follows the optional fields. Its bits say which further ones follow it.
const HAS_MORE: u8 = 128;
const MORE_IS_ROUTED: u8 = 1;

impl Encode for Record {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let Self {
            fingerprint,
            fields,
            incarnation,
            token,
            nonce,
            attempt,
            principal,
            first_trace,
            value,
            label,
            terms,
            resolution,
            exact,
            release_reason,
            is_protected,
            history,
            imported,
            may_give_up,
            routed,
            state,
        } = self;
        (fingerprint, fields, incarnation, token, nonce, attempt).encode(encoder)?;
        (principal, first_trace, value, label, terms).encode(encoder)?;
        let present = (u8::from(resolution.is_some()) * HAS_RESOLUTION)
            | (u8::from(exact.is_some()) * HAS_EXACT)
            | (u8::from(release_reason.is_some()) * HAS_RELEASE_REASON)
            | (u8::from(*is_protected) * IS_PROTECTED)
            | (u8::from(history.is_some()) * HAS_HISTORY)
            | (u8::from(imported.is_some()) * HAS_IMPORTED)
            | (u8::from(*may_give_up) * MAY_GIVE_UP)
            | (u8::from(routed.is_some()) * HAS_MORE);
        present.encode(encoder)?;
        encode_present(resolution.as_ref(), encoder)?;
        encode_present(exact.as_ref(), encoder)?;
        encode_present(release_reason.as_ref(), encoder)?;
        encode_present(history.as_ref(), encoder)?;
        encode_present(imported.as_ref(), encoder)?;
        encode_present(routed.as_ref().map(|routed| (MORE_IS_ROUTED, routed)).as_ref(), encoder)?;
        state.encode(encoder)
    }
}

impl<C> Decode<C> for Record {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (fingerprint, fields, incarnation, token, nonce, attempt) = Decode::decode(decoder)?;
        let (principal, first_trace, value, label, terms) = Decode::decode(decoder)?;
        let present = u8::decode(decoder)?;
        Ok(Self {
            fingerprint,
            fields,
            incarnation,
            token,
            nonce,
            attempt,
            principal,
            first_trace,
            value,
            label,
            terms,
            resolution: decode_present(present & HAS_RESOLUTION, decoder)?,
            exact: decode_present(present & HAS_EXACT, decoder)?,
            release_reason: decode_present(present & HAS_RELEASE_REASON, decoder)?,
            is_protected: present & IS_PROTECTED != 0,
            history: decode_present(present & HAS_HISTORY, decoder)?,
            imported: decode_present(present & HAS_IMPORTED, decoder)?,
            may_give_up: present & MAY_GIVE_UP != 0,
            routed: match decode_present(present & HAS_MORE, decoder)? {
                None => None,
                Some(MORE_IS_ROUTED) => Some(Decode::decode(decoder)?),
                Some(_) => return Err(DecodeError::Other("unknown field of Record")),
            },
            state: Decode::decode(decoder)?,
        })
    }
}

bincode::impl_borrow_decode!(Record);

fn encode_present<E: Encoder>(value: Option<&impl Encode>, encoder: &mut E) -> Result<(), EncodeError> {
    value.map_or(Ok(()), |value| value.encode(encoder))
}

fn decode_present<T: Decode<D::Context>, D: Decoder>(
    bit: u8,
    decoder: &mut D,
) -> Result<Option<T>, DecodeError> {
    (bit != 0).then(|| T::decode(decoder)).transpose()
}
