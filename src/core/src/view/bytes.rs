//! The bytes of a view.
//!
//! The fields are encoded in definition order. The byte of `marked` also says whether the record was imported, and whether
//! revisions follow at the end. So a view without either has the same bytes in every version. The reason of a release is written
//! as an error outcome, in the states that have no outcome.

use super::{StateKind, View, ViewDetail};
use crate::outcome::{Metadata, Outcome, OutcomeClass};
use crate::text::Reason;
use bincode::de::{Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};

const IS_MARKED: u8 = 1;
const HAS_REVISIONS: u8 = 2;
const IS_IMPORTED: u8 = 4;
/// Flow and holder follow last.
const HAS_MORE: u8 = 8;

impl Encode for View {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let Self { state, token, attempt, since, until, marked, class, detail, revisions, imported } = self;
        let more = detail.as_ref().map(|it| (&it.flow, &it.holder)).filter(|more| *more != (&None, &None));
        let flags = (u8::from(more.is_some()) * HAS_MORE)
            | (u8::from(*marked) * IS_MARKED)
            | (u8::from(revisions.is_some()) * HAS_REVISIONS)
            | (u8::from(*imported) * IS_IMPORTED);
        (state, token, attempt, since, until, flags, class).encode(encoder)?;
        u8::from(detail.is_some()).encode(encoder)?;
        detail.as_ref().map_or(Ok(()), |detail| encode_detail(detail, encoder))?;
        revisions.map_or(Ok(()), |revisions| revisions.encode(encoder))?;
        more.map_or(Ok(()), |more| more.encode(encoder))
    }
}

impl<C> Decode<C> for View {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (state, token, attempt, since, until) = Decode::decode(decoder)?;
        let flags = u8::decode(decoder)?;
        if flags & !(IS_MARKED | HAS_REVISIONS | IS_IMPORTED | HAS_MORE) != 0 {
            return Err(DecodeError::Other("unknown field of View"));
        }
        let (class, has_detail): (_, bool) = Decode::decode(decoder)?;
        let mut detail = has_detail.then(|| decode_detail(state, decoder)).transpose()?;
        let revisions = (flags & HAS_REVISIONS != 0).then(|| Decode::decode(decoder)).transpose()?;
        if flags & HAS_MORE != 0 {
            let more: (Option<_>, Option<_>) = Decode::decode(decoder)?;
            let detail =
                detail.as_mut().filter(|_| more != (None, None)).ok_or(DecodeError::Other("flow"))?;
            (detail.flow, detail.holder) = more;
        }
        let (marked, imported) = (flags & IS_MARKED != 0, flags & IS_IMPORTED != 0);
        Ok(Self { state, token, attempt, since, until, marked, class, detail, revisions, imported })
    }
}

bincode::impl_borrow_decode!(View);

fn encode_detail<E: Encoder>(detail: &ViewDetail, encoder: &mut E) -> Result<(), EncodeError> {
    let ViewDetail { outcome, release_reason, checkpoint, label, first_trace, value, resolution, .. } =
        detail;
    debug_assert!(outcome.is_none() || release_reason.is_none(), "the two share their bytes");
    let carrier = release_reason.as_ref().map(|reason| Outcome {
        class: OutcomeClass::Error,
        result: reason.as_str().into(),
        metadata: Metadata::default(),
    });
    (outcome.as_ref().or(carrier.as_ref()), checkpoint, label, first_trace, value, resolution).encode(encoder)
}

fn decode_detail<D: Decoder>(state: StateKind, decoder: &mut D) -> Result<ViewDetail, DecodeError> {
    let mut outcome = Option::<Outcome>::decode(decoder)?;
    let release_reason = outcome.as_ref().filter(|_| state.has_release_reason()).and_then(carried_reason);
    outcome.take_if(|_| release_reason.is_some());

    let (checkpoint, label, first_trace, value, resolution) = Decode::decode(decoder)?;
    Ok(ViewDetail {
        outcome,
        release_reason,
        checkpoint,
        label,
        first_trace,
        value,
        resolution,
        flow: None,
        holder: None,
    })
}

fn carried_reason(carrier: &Outcome) -> Option<Reason> {
    let is_carrier = carrier.class == OutcomeClass::Error && carrier.metadata == Metadata::default();
    let text = std::str::from_utf8(carrier.result.kept().filter(|_| is_carrier)?.as_slice()).ok()?;
    Reason::new(text).ok()
}
