//! The parts of a stored row that may be removed after its record has ended.
//!
//! Contract: as of `before` or any later log time, the reduced record equals the full one. A replica therefore gives
//! the same answers whether it reclaims early, late or never.

use super::engine::RESERVED_FROM;
use crate::codec::record::{RowForm, decode_record, peek_review_at};
use hapax_core::{LogTime, Record, State};

/// What to do with a row, or with a record in memory.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Decision<Smaller = Vec<u8>> {
    /// It is still needed, or cannot be decoded: reads detect damage, and reclaiming must not hide it.
    Keep,
    /// The record is absent, and needs no tombstone.
    Drop,
    /// The record is spent: only this, its memory, is left.
    Shrink(Smaller),
}

/// Decides about a row at the log time `before`.
pub(crate) fn decide(key: &[u8], value: &[u8], before: LogTime) -> Decision {
    if key.first().is_none_or(|first| *first >= RESERVED_FROM) {
        return Decision::Keep;
    }
    if peek_review_at(value).is_none_or(|time| time > before) {
        return Decision::Keep;
    }
    let Ok(record) = decode_record(key, value) else {
        return Decision::Keep;
    };
    match decide_record(&record, before) {
        Decision::Keep => Decision::Keep,
        Decision::Drop => Decision::Drop,
        Decision::Shrink(spent) => Decision::Shrink(RowForm::of(value).encode(key, &spent)),
    }
}

/// Decides about a record at the log time `before`.
pub(crate) fn decide_record(record: &Record, before: LogTime) -> Decision<Record> {
    let was_completed = matches!(record.state, State::Completed(_));
    match record.retained(before) {
        None => Decision::Drop,
        Some(spent) if was_completed && matches!(spent.state, State::Spent(_)) => {
            Decision::Shrink(spent.into_owned())
        }
        Some(_) => Decision::Keep,
    }
}
