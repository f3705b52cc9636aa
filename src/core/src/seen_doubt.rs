//! A doubt as it was seen, which is the condition of a verdict.
//!
//! Its token is not enough: a gap, a merge or an acknowledged conflict makes a doubt stand for more runs under the same token.
//! Each of them dates it later, marks it, or gives it another reason.

use crate::command::Resolve;
use crate::record::{Record, State};
use crate::regions::Gap;
use crate::reply::{Granted, Reply};
use crate::request::{Ask, ResolveAsk};
use crate::text::Reason;
use crate::time::LogTime;
use crate::time_conversion::Ahead;
use crate::token::Token;
use crate::view::{StateKind, View};
use bincode::{Decode, Encode};

/// What a reply has shown of a doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SeenDoubt {
    /// When it began, as [dated by gaps](date_view).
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

/// The gaps over an address, whose ends are by the wall clocks, and how far the log time of its shard is ahead of those.
#[derive(Clone, Debug, Default)]
pub struct GapsOver {
    /// The gaps.
    pub gaps: Vec<Gap>,
    /// Apply cannot know it, so the leader judges a verdict first.
    pub ahead: Ahead,
}

impl GapsOver {
    /// Those of a shard that is not known to be ahead.
    #[must_use]
    pub fn of(gaps: impl IntoIterator<Item = Gap>) -> Self {
        Self { gaps: gaps.into_iter().collect(), ahead: Ahead::default() }
    }

    /// Until when attempts after this token may have run without a record.
    fn hidden_until(&self, token: Token) -> Option<LogTime> {
        let last_end = self.gaps.iter().filter(|gap| token < gap.floor).map(|gap| gap.end).max();
        last_end.map(|end| self.ahead.latest_log_time(end))
    }

    /// The date of a doubt. Each reading of `ahead` differs a little, which must neither change it nor outdate a verdict.
    fn date(&self, since: LogTime, token: Token) -> LogTime {
        let step_ms = Ahead::NOTICED_MIN_MS;
        let steady = |end: LogTime| LogTime(end.0 - end.0 % step_ms).after(2 * step_ms);
        let end = self.hidden_until(token).map(|end| if self.ahead.is_noticed() { steady(end) } else { end });
        since.max(end.unwrap_or_default())
    }
}

/// Dates the doubt in a reply no earlier than the end of each gap that its token is from: later attempts may have run until then.
/// Callers wait for a doubt to reach a certain age before they trust a lookup.
pub fn date_doubt(reply: &mut Reply, gaps: impl FnOnce() -> GapsOver) {
    match reply {
        Reply::InDoubt(doubt) => doubt.since = gaps().date(doubt.since, doubt.token),
        Reply::Granted(Granted { shadow_of: Some(real), .. }) => date_doubt(real, gaps),
        Reply::State(view) => date_view(view, gaps),
        _ => {}
    }
}

/// The same for a view.
pub fn date_view(view: &mut View, gaps: impl FnOnce() -> GapsOver) {
    if view.state == StateKind::InDoubt {
        view.since = view.since.map(|since| gaps().date(since, view.token));
    }
}

impl IfUnchanged<Resolve> {
    /// Whether its token is in a doubt that has changed since it was seen. Expiry must have been applied.
    pub(crate) fn is_outdated(&self, found: Option<&Record>, gaps: &GapsOver) -> bool {
        let Some(record) = found.filter(|record| record.token == self.resolve.token) else { return false };
        let State::InDoubt(doubt) = &record.state else { return false };

        let differs =
            |(marked, reason): &(bool, _)| doubt.marked != *marked || record.release_reason != *reason;
        doubt.since > self.seen.since
            || self.seen.evidence.as_ref().is_some_and(differs)
            || gaps.hidden_until(record.token).is_some_and(|end| end > self.seen.since)
    }
}
