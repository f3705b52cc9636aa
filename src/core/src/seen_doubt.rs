//! A doubt as it was seen, which is the condition of a verdict.
//!
//! Its token is not enough: a gap, a merge or an acknowledged conflict makes a doubt stand for more runs under the same token.
//! Each of them dates it later, marks it, or gives it another reason.

use crate::command::Resolve;
use crate::record::{Record, State};
use crate::regions::Gap;
use crate::request::{Ask, ResolveAsk};
use crate::text::Reason;
use crate::time::LogTime;
use crate::view::{StateKind, View};
use bincode::{Decode, Encode};

/// What a reply has shown of a doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SeenDoubt {
    /// When it began, as [dated by gaps](crate::regions::date_view).
    pub since: LogTime,
    /// Whether its attempt was marked, and the [reason](View::release_reason) for it. `None` if the verdict rests on a lookup by
    /// key, which covers all runs up to `since`.
    pub evidence: Option<(bool, Option<Reason>)>,
}

/// A resolve that is answered with `changed` if the doubt is no longer as it was seen.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct IfUnchanged<R> {
    /// The verdict.
    pub resolve: R,
    /// Its condition.
    pub seen: SeenDoubt,
}

impl SeenDoubt {
    /// `None` unless the record is in doubt.
    #[must_use]
    pub fn of(view: &View) -> Option<Self> {
        let since = view.since.filter(|_| view.state == StateKind::InDoubt)?;
        let reason = view.release_reason().and_then(|text| Reason::new(text).ok());
        Some(Self { since, evidence: Some((view.marked, reason)) })
    }
}

/// A verdict, on the condition that its doubt is dated no later than `since`, if that is given.
#[must_use]
pub fn unless_later(resolve: ResolveAsk, since: Option<LogTime>) -> Ask {
    match since.map(|since| SeenDoubt { since, evidence: None }) {
        Some(seen) => Ask::ResolveSeen(Box::new(IfUnchanged { resolve, seen })),
        None => Ask::Resolve(resolve),
    }
}

impl IfUnchanged<Resolve> {
    /// Whether its token is in a doubt that has changed since it was seen. Expiry must have been applied.
    pub(crate) fn is_outdated(&self, found: Option<&Record>, gaps: impl IntoIterator<Item = Gap>) -> bool {
        let Some(record) = found.filter(|record| record.token == self.resolve.token) else { return false };
        let State::InDoubt(doubt) = &record.state else { return false };

        let is_new = |gap: Gap| record.token < gap.floor && gap.end.as_log_time() > self.seen.since;
        let differs =
            |(marked, reason): &(bool, _)| doubt.marked != *marked || record.release_reason != *reason;
        doubt.since > self.seen.since
            || self.seen.evidence.as_ref().is_some_and(differs)
            || gaps.into_iter().any(is_new)
    }
}
