//! A doubt as a person saw it, which is the condition of their verdict.
//!
//! Its token is not enough: a gap, a merge or an acknowledged conflict makes a doubt stand for more runs under the same token.
//! Each of them dates it later, marks it, or gives it another reason.

use crate::command::Resolve;
use crate::record::{Record, State};
use crate::regions::Gap;
use crate::text::Reason;
use crate::time::LogTime;
use crate::view::{StateKind, View};
use bincode::{Decode, Encode};

/// What a get or a list has shown of a doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SeenDoubt {
    /// When it began, as [dated by gaps](crate::regions::date_view).
    pub since: LogTime,
    /// Whether its attempt was marked.
    pub marked: bool,
    /// The [reason](View::release_reason) for it.
    pub reason: Option<Reason>,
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
        Some(Self { since, marked: view.marked, reason })
    }
}

impl IfUnchanged<Resolve> {
    /// Whether its token is in a doubt that has changed since it was seen. Expiry must have been applied.
    pub(crate) fn is_outdated(&self, found: Option<&Record>, gaps: impl IntoIterator<Item = Gap>) -> bool {
        let Some(record) = found.filter(|record| record.token == self.resolve.token) else { return false };
        let State::InDoubt(doubt) = &record.state else { return false };

        let is_new = |gap: Gap| record.token < gap.floor && gap.end > self.seen.since;
        doubt.since > self.seen.since
            || doubt.marked != self.seen.marked
            || record.release_reason != self.seen.reason
            || gaps.into_iter().any(is_new)
    }
}
