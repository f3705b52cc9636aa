//! The bytes of a record.
//!
//! The fields are encoded in definition order. Before `resolution` stands one byte that says which of the optional
//! fields follow. Its lowest bit is the tag of an `Option`, so a record without the fields of command format 3 has the
//! same bytes, and the same digest, in every version.

use super::Record;
use super::ancestry::{Ancestry, BRANCHES_MAX, Branch, Conflicts, Missed, RunDetail};
use crate::view::StateKind;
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
const MORE_IS_DATED: u8 = 2;
const MORE_HAS_FLOW: u8 = 4;
const MORE_HAS_HOLDER: u8 = 8;

// The last byte of an ancestry's fixed fields. Its lowest bit is the tag of an `Option`; format 4 has added the others.
const HAS_CONFLICTS: u8 = 1;
const HAS_DETAILS: u8 = 2;
const HAS_UNCHANGED: u8 = 4;
/// This field is the bit alone.
const NEEDS_VERDICT: u8 = 8;
const HAS_ORDER: u8 = 16;
const HAS_BRANCHES: u8 = 32;
/// This field is one of two bits alone.
const MISSES_GAP: u8 = 64;
const MISSES_RUN: u8 = 128;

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
            too_old_at,
            flow,
            holder,
            state,
        } = self;
        (fingerprint, fields, incarnation, token, nonce, attempt).encode(encoder)?;
        (principal, first_trace, value, label, terms).encode(encoder)?;
        let more = (u8::from(routed.is_some()) * MORE_IS_ROUTED)
            | (u8::from(too_old_at.is_some()) * MORE_IS_DATED)
            | (u8::from(flow.is_some()) * MORE_HAS_FLOW)
            | (u8::from(holder.is_some()) * MORE_HAS_HOLDER);
        let present = (u8::from(resolution.is_some()) * HAS_RESOLUTION)
            | (u8::from(exact.is_some()) * HAS_EXACT)
            | (u8::from(release_reason.is_some()) * HAS_RELEASE_REASON)
            | (u8::from(*is_protected) * IS_PROTECTED)
            | (u8::from(history.is_some()) * HAS_HISTORY)
            | (u8::from(imported.is_some()) * HAS_IMPORTED)
            | (u8::from(*may_give_up) * MAY_GIVE_UP)
            | (u8::from(more != 0) * HAS_MORE);
        present.encode(encoder)?;
        encode_present(resolution.as_ref(), encoder)?;
        encode_present(exact.as_ref(), encoder)?;
        encode_present(release_reason.as_ref(), encoder)?;
        encode_present(history.as_ref(), encoder)?;
        encode_present(imported.as_ref(), encoder)?;
        encode_present(Some(&more).filter(|more| **more != 0), encoder)?;
        encode_present(routed.as_ref(), encoder)?;
        encode_present(too_old_at.as_ref(), encoder)?;
        encode_present(flow.as_ref(), encoder)?;
        encode_present(holder.as_ref(), encoder)?;
        state.encode(encoder)
    }
}

impl<C> Decode<C> for Record {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (fingerprint, fields, incarnation, token, nonce, attempt) = Decode::decode(decoder)?;
        let (principal, first_trace, value, label, terms) = Decode::decode(decoder)?;
        let present = u8::decode(decoder)?;
        let resolution = decode_present(present & HAS_RESOLUTION, decoder)?;
        let exact = decode_present(present & HAS_EXACT, decoder)?;
        let release_reason = decode_present(present & HAS_RELEASE_REASON, decoder)?;
        let history = decode_present(present & HAS_HISTORY, decoder)?;
        let imported = decode_present(present & HAS_IMPORTED, decoder)?;

        let more: Option<u8> = decode_present(present & HAS_MORE, decoder)?;
        if more.is_some_and(|more| more == 0 || more >= 2 * MORE_HAS_HOLDER) {
            return Err(DecodeError::Other("unknown field of Record"));
        }
        let more = more.unwrap_or(0);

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
            resolution,
            exact,
            release_reason,
            is_protected: present & IS_PROTECTED != 0,
            history,
            imported,
            may_give_up: present & MAY_GIVE_UP != 0,
            routed: decode_present(more & MORE_IS_ROUTED, decoder)?,
            too_old_at: decode_present(more & MORE_IS_DATED, decoder)?,
            flow: decode_present(more & MORE_HAS_FLOW, decoder)?,
            holder: decode_present(more & MORE_HAS_HOLDER, decoder)?,
            state: Decode::decode(decoder)?,
        })
    }
}

bincode::impl_borrow_decode!(Record);

impl Encode for Ancestry {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let Self {
            vector,
            kept_until,
            granted,
            current,
            progress,
            forgotten,
            suspect,
            conflicts,
            unchanged,
            needs_verdict,
            release_misses,
            order,
            branches,
        } = self;
        (vector, kept_until, granted, current, progress, forgotten, suspect).encode(encoder)?;

        let detailed = conflicts.as_ref().filter(|conflicts| conflicts.has_details());
        let present = (u8::from(conflicts.is_some()) * HAS_CONFLICTS)
            | (u8::from(detailed.is_some()) * HAS_DETAILS)
            | (u8::from(unchanged.is_some()) * HAS_UNCHANGED)
            | (u8::from(*needs_verdict) * NEEDS_VERDICT)
            | (u8::from(order.is_some()) * HAS_ORDER)
            | (u8::from(!branches.is_empty()) * HAS_BRANCHES)
            | (u8::from(*release_misses == Some(Missed::Gap)) * MISSES_GAP)
            | (u8::from(*release_misses == Some(Missed::Run)) * MISSES_RUN);
        present.encode(encoder)?;
        encode_present(conflicts.as_ref(), encoder)?;
        detailed.iter().flat_map(|it| &it.losers).try_for_each(|run| run.detail.encode(encoder))?;
        encode_present(unchanged.as_ref(), encoder)?;
        encode_present(order.as_ref(), encoder)?;
        encode_present(Some(branches).filter(|it| !it.is_empty()), encoder)
    }
}

impl<C> Decode<C> for Ancestry {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (vector, kept_until, granted, current, progress, forgotten, suspect) = Decode::decode(decoder)?;
        let present = u8::decode(decoder)?;
        let mut conflicts: Option<Box<Conflicts>> = decode_present(present & HAS_CONFLICTS, decoder)?;
        for run in conflicts.iter_mut().flat_map(|it| &mut it.losers) {
            run.detail = decode_present::<RunDetail, D>(present & HAS_DETAILS, decoder)?.unwrap_or_default();
        }

        let has_details = conflicts.as_ref().is_some_and(|conflicts| conflicts.has_details());
        if present >= MISSES_GAP | MISSES_RUN || has_details != (present & HAS_DETAILS != 0) {
            return Err(DecodeError::Other("unknown field of Ancestry"));
        }
        Ok(Self {
            vector,
            kept_until,
            granted,
            current,
            progress,
            forgotten,
            suspect,
            conflicts,
            unchanged: decode_present(present & HAS_UNCHANGED, decoder)?,
            needs_verdict: present & NEEDS_VERDICT != 0,
            release_misses: match present & (MISSES_GAP | MISSES_RUN) {
                0 => None,
                MISSES_GAP => Some(Missed::Gap),
                _ => Some(Missed::Run),
            },
            order: decode_present(present & HAS_ORDER, decoder)?,
            branches: if present & HAS_BRANCHES == 0 { Box::default() } else { decode_branches(decoder)? },
        })
    }
}

bincode::impl_borrow_decode!(Ancestry);

fn decode_branches<D: Decoder>(decoder: &mut D) -> Result<Box<[Branch]>, DecodeError> {
    let count = usize::decode(decoder)?;
    if !(1..=BRANCHES_MAX).contains(&count) {
        return Err(DecodeError::Other("branches"));
    }
    (0..count).map(|_| Branch::decode(decoder)).collect()
}

impl Record {
    /// Whether it has a field that nodes before command format 5 cannot read.
    #[must_use]
    pub fn needs_format_5(&self) -> bool {
        self.flow.is_some() || self.holder.is_some()
    }

    /// This record without those fields, for a region that runs the last release. An unfinished flow is a doubt there.
    #[must_use]
    pub fn in_format_4(self) -> Self {
        let is_unfinished =
            self.unfinished().is_some() || (self.has_steps() && self.state.kind() == StateKind::Claimed);
        let record = if is_unfinished { self.wholly_in_doubt(self.state.since()) } else { self };
        Self { flow: None, holder: None, ..record }
    }

    /// Whether it has a field that nodes before command format 4 cannot read.
    #[must_use]
    pub fn needs_format_4(&self) -> bool {
        let is_new = |it: &Ancestry| {
            it.unchanged.is_some()
                || it.needs_verdict
                || it.release_misses.is_some()
                || it.order.is_some()
                || !it.branches.is_empty()
                || it.conflicts.as_ref().is_some_and(|conflicts| conflicts.has_details())
        };
        self.too_old_at.is_some() || self.routed.as_deref().is_some_and(is_new)
    }

    /// This record without those fields, for a region that runs an earlier version. It protects as that version does.
    #[must_use]
    pub fn in_format_3(mut self) -> Self {
        self.too_old_at = None;
        if let Some(ancestry) = &mut self.routed {
            ancestry.unchanged = None;
            ancestry.needs_verdict = false;
            ancestry.release_misses = None;
            ancestry.order = None;
            ancestry.branches = Box::default();
            for run in ancestry.conflicts.iter_mut().flat_map(|it| &mut it.losers) {
                run.detail = RunDetail::default();
            }
        }
        self
    }
}

fn encode_present<E: Encoder>(value: Option<&impl Encode>, encoder: &mut E) -> Result<(), EncodeError> {
    value.map_or(Ok(()), |value| value.encode(encoder))
}

fn decode_present<T: Decode<D::Context>, D: Decoder>(
    bit: u8,
    decoder: &mut D,
) -> Result<Option<T>, DecodeError> {
    (bit != 0).then(|| T::decode(decoder)).transpose()
}
