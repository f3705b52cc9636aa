//! get: read one record.

use crate::access::ReadRights;
use crate::fingerprint::{Fields, Fingerprint};
use crate::forms::Forms;
use crate::record::{Matching, Record};
use crate::reply::Reply;
use crate::time::LogTime;
use crate::view::View;

/// The reply to a get at `now`, limited by the caller's read rights.
pub(crate) fn answer(
    found: Option<&Record>,
    fingerprint: Option<&Fingerprint>,
    reads: ReadRights,
    now: LogTime,
) -> Reply {
    let view = found.map_or_else(View::absent, |record| {
        let is_same = fingerprint.is_some_and(|asked| match record.imported {
            None | Some(Matching::Fingerprint) => {
                record.forms().is_same(&Forms::of(*asked, &Fields::default()))
            }
            Some(Matching::Unknown) => false,
            Some(Matching::Any) => true,
        });
        record.view(now, if is_same { reads.with_fingerprint } else { reads.always })
    });
    Reply::State(Box::new(view))
}
