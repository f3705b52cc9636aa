//! Cuts a report until its JSON fits a frame. Pure.

use crate::telemetry::balance;
use crate::telemetry::report::Balances;
use hapax_core::{Blob, ErrorCode, Refusal};
use hapax_wire::limits::REPORT_BYTES;
use serde::Serialize;

/// The JSON of a report. While it is too long, `cut` removes a part, notes that in the report, and returns whether it could.
///
/// # Errors
/// `too_large` if nothing more can be cut.
pub(crate) fn json<T: Serialize>(
    mut report: T,
    mut cut: impl FnMut(&mut T) -> bool,
) -> Result<Blob, Refusal> {
    loop {
        match serde_json::to_vec(&report) {
            Ok(json) if json.len() <= REPORT_BYTES => return Ok(json.into()),
            Ok(_) if cut(&mut report) => {}
            _ => return Err(Refusal::definite(ErrorCode::TooLarge, "the report does not fit a frame")),
        }
    }
}

/// The JSON of a report whose own bounds keep it short.
pub(crate) fn whole<T: Serialize>(report: T) -> Result<Blob, Refusal> {
    json(report, |_| false)
}

/// Removes the last quarter of a list, and returns the number of rows removed.
pub(crate) fn cut_end<T>(rows: &mut Vec<T>) -> usize {
    let cut = rows.len().div_ceil(4);
    rows.truncate(rows.len() - cut);
    cut
}

/// The same for the first quarter.
pub(crate) fn cut_start<T>(rows: &mut Vec<T>) -> usize {
    rows.drain(..rows.len().div_ceil(4)).count()
}

/// Cuts the end of whichever list has the longer JSON; returns whether there was a row.
pub(crate) fn cut_longer<A: Serialize, B: Serialize>(one: &mut Vec<A>, other: &mut Vec<B>) -> bool {
    let bytes = |json: serde_json::Result<Vec<u8>>| json.map_or(0, |json| json.len());
    let is_longer = bytes(serde_json::to_vec(one)) > bytes(serde_json::to_vec(other));
    0 < if is_longer { cut_end(one) } else { cut_end(other) }
}

/// Leaves only the most urgent balances a row of their own; returns whether there were more.
pub(crate) fn cut_balances(balances: &mut Option<Balances>) -> bool {
    balances.as_mut().is_some_and(|it| balance::keep_first(it, 20))
}

/// Adds the sign of a cut to a list, unless it is there.
pub(crate) fn note<T: PartialEq>(signs: &mut Vec<T>, sign: T) {
    if !signs.contains(&sign) {
        signs.push(sign);
    }
}
