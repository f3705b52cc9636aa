//! Expiry: the state of a stored record at a log time.
//!
//! A record is stored as of its last change. Deadlines that have passed since then take effect here, in order, however
//! many there are. The result depends only on the stored record and τ, and [`Record::settle`] is idempotent, so it
//! does not matter whether a replica has already reclaimed or shrunk what a deadline ended.
//!
//! A record with a [conflict](super::ancestry::Conflicts) lapses, but does not expire.

use super::{Claimed, Completed, InDoubt, Open, OpenCause, Record, Spent, State};
use crate::bytes::Blob;
use crate::fingerprint::Fields;
use crate::policy::OnLapse;
use crate::time::LogTime;
use crate::view::StateKind;
use std::borrow::Cow;

/// A record at a log time: borrowed if no deadline has passed, `None` if it is absent by then.
pub type Settled<'a> = Option<Cow<'a, Record>>;

impl Record {
    /// The record at `now`.
    #[must_use]
    pub fn settle(&self, now: LogTime) -> Settled<'_> {
        match &self.state {
            State::Claimed(claimed) if claimed.deadline.has_passed_at(now) => {
                let lapsed = self.lapsed(claimed);
                let later = match lapsed.settle(now)? {
                    Cow::Borrowed(_) => None,
                    Cow::Owned(later) => Some(later),
                };
                Some(Cow::Owned(later.unwrap_or(lapsed)))
            }
            State::Open(open)
                if let Some(end) = self.window_ends_at(open)
                    && end.has_passed_at(now) =>
            {
                Some(Cow::Owned(self.wholly_in_doubt(end)))
            }
            _ if self.conflicts().is_some() => Some(Cow::Borrowed(self)),
            State::Open(open) if self.open_ends_at(open).has_passed_at(now) => None,
            State::Open(open) if self.checkpoint_ends_at(open).is_some_and(|end| end.has_passed_at(now)) => {
                let open = Open { checkpoint: Blob::default(), ..open.clone() };
                Some(Cow::Owned(self.with_state(State::Open(open))))
            }
            State::Completed(completed) if completed.expires_at.has_passed_at(now) => {
                let spent = self.expire(completed);
                (!spent.forgotten_at.has_passed_at(now)).then(|| Cow::Owned(self.with_spent(spent)))
            }
            State::Spent(spent) if spent.forgotten_at.has_passed_at(now) => None,
            _ => Some(Cow::Borrowed(self)),
        }
    }

    /// The state at `now`.
    #[must_use]
    pub fn kind_at(&self, now: LogTime) -> StateKind {
        self.settle(now).map_or(StateKind::Absent, |settled| settled.state.kind())
    }

    /// The next log time after `now` at which this record changes without a command, if any.
    #[must_use]
    pub fn next_deadline(&self, now: LogTime) -> Option<LogTime> {
        let settled = self.settle(now)?;
        match &settled.state {
            State::Claimed(claimed) => Some(claimed.deadline),
            State::Open(open) if settled.never_expires() => settled.window_ends_at(open),
            _ if settled.conflicts().is_some() || settled.is_erased_doubt() => None,
            State::Open(open) => {
                let end = settled.open_ends_at(open);
                Some(settled.checkpoint_ends_at(open).map_or(end, |checkpoint| checkpoint.min(end)))
            }
            State::InDoubt(_) => None,
            State::Completed(completed) => Some(completed.expires_at),
            State::Spent(spent) => Some(spent.forgotten_at),
        }
    }

    /// The log time from which this record is absent if no command changes it; `None` if it never is, because it is or
    /// will be in doubt, erased or not, has a conflict, or is an unfinished flow.
    #[must_use]
    pub fn absent_at(&self) -> Option<LogTime> {
        match &self.state {
            _ if self.conflicts().is_some() || self.is_erased_doubt() || self.never_expires() => None,
            State::Claimed(claimed) if self.flow.is_some() => self.lapsed(claimed).absent_at(),
            State::Claimed(claimed) => match self.lapse(claimed) {
                State::Open(open) => Some(self.open_ends_at(&open)),
                _ => None,
            },
            State::Open(open) => Some(self.open_ends_at(open)),
            State::InDoubt(_) => None,
            State::Completed(completed) => Some(self.expire(completed).forgotten_at),
            State::Spent(spent) => Some(spent.forgotten_at),
        }
    }

    /// This record in another state, to which the reason of a release does not apply, and which cannot be given up. Built
    /// field by field: a clone would copy the old state too.
    pub(crate) fn with_state(&self, state: State) -> Self {
        let has_ended = matches!(state, State::Completed(_) | State::Spent(_));
        Self {
            fingerprint: self.fingerprint,
            fields: self.fields.clone(),
            incarnation: self.incarnation,
            token: self.token,
            nonce: self.nonce,
            attempt: self.attempt,
            principal: self.principal.clone(),
            first_trace: self.first_trace.clone(),
            value: self.value,
            label: self.label.clone(),
            terms: self.terms,
            resolution: self.resolution.clone(),
            exact: self.exact,
            release_reason: None,
            is_protected: self.is_protected,
            history: self.history.clone(),
            imported: self.imported,
            may_give_up: false,
            routed: self.routed.clone(),
            too_old_at: self.too_old_at,
            flow: self.flow.as_ref().and_then(|flow| flow.kept_in(&state)),
            holder: if has_ended { None } else { self.holder.clone() },
            state,
        }
    }

    /// This record reduced to the memory that the key was used.
    pub(crate) fn with_spent(&self, mut spent: Spent) -> Self {
        spent.forgotten_at = spent.forgotten_at.max(self.spent_until());
        let fields = Fields::default();
        Self { fields, first_trace: None, label: None, ..self.with_state(State::Spent(spent)) }
    }

    /// What remains of a completed record after its retention.
    pub(crate) fn expire(&self, completed: &Completed) -> Spent {
        Spent {
            class: Some(completed.outcome.class),
            digest: completed.digest,
            completed_at: completed.completed_at,
            forgotten_at: completed.expires_at.after(self.terms.memory_ms).max(self.spent_until()),
        }
    }

    /// The earliest time at which it may be absent once it has ended.
    fn spent_until(&self) -> LogTime {
        self.kept_until().max(self.too_old_at.unwrap_or_default())
    }

    /// This record with an outcome, of which only the memory is stored.
    pub(crate) fn with_erased_outcome(&self, completed: Completed) -> Self {
        let spent = self.expire(&completed);
        self.with_outcome(completed).with_spent(spent)
    }

    /// Whether it is in doubt or an unfinished flow, or will be unless its holder ends it.
    pub(crate) fn is_doubtful(&self) -> bool {
        match &self.state {
            _ if self.unfinished().is_some() => true,
            State::Claimed(claimed) => self.lapses_into_doubt(claimed),
            State::InDoubt(_) => true,
            State::Open(_) | State::Completed(_) | State::Spent(_) => false,
        }
    }

    /// Until when an attempt that may have run is remembered, counted from `since`.
    pub(crate) fn remembered_until(&self, since: LogTime) -> LogTime {
        since.after(self.terms.retention_success_ms).after(self.terms.memory_ms)
    }

    /// Until when its last request is remembered once another has taken its place.
    pub(crate) fn memory_ends_at(&self) -> LogTime {
        self.absent_at().unwrap_or_else(|| self.remembered_until(self.state.since()))
    }

    /// F11.
    pub(crate) fn never_expires(&self) -> bool {
        self.unfinished().is_some_and(|flow| !flow.expires())
    }

    /// This record just after the deadline of its claim.
    pub(super) fn lapsed(&self, claimed: &Claimed) -> Self {
        if let Some(flow) = &self.flow {
            return self.lapsed_flow(flow, claimed, claimed.deadline);
        }
        let lapsed = self.with_state(self.lapse(claimed));
        Self { may_give_up: self.may_give_up && matches!(lapsed.state, State::InDoubt(_)), ..lapsed }
    }

    pub(super) fn lapses_into_doubt(&self, claimed: &Claimed) -> bool {
        match self.terms.on_lapse {
            OnLapse::TakeoverUnlessMarked => claimed.marked,
            OnLapse::AlwaysInDoubt => true,
            OnLapse::AlwaysTakeover => false,
        }
    }

    /// The state of a claim without a flow after its deadline.
    fn lapse(&self, claimed: &Claimed) -> State {
        let (since, checkpoint, marked) = (claimed.deadline, claimed.checkpoint.clone(), claimed.marked);
        if self.lapses_into_doubt(claimed) {
            State::InDoubt(InDoubt { claimed_at: claimed.claimed_at, since, checkpoint, marked })
        } else {
            State::Open(Open { cause: OpenCause::Lapsed, since, checkpoint, marked })
        }
    }

    /// When an open record becomes absent: a lapsed attempt may have run and is remembered for as long as a success
    /// would be; a released or resolved one did not happen. Revisions may keep it longer.
    pub(crate) fn open_ends_at(&self, open: &Open) -> LogTime {
        let end = match open.cause {
            _ if self.never_expires() => Spent::NEVER,
            _ if self.unfinished().is_some() => self.remembered_until(open.since),
            OpenCause::Lapsed => self.remembered_until(open.since),
            OpenCause::Released | OpenCause::Vouched | OpenCause::Resolved => {
                open.since.after(self.terms.abandoned_ms)
            }
        };
        end.max(self.kept_until())
    }

    /// When an open record loses its checkpoint, if it still has one.
    fn checkpoint_ends_at(&self, open: &Open) -> Option<LogTime> {
        (!open.checkpoint.is_empty() && !self.never_expires())
            .then(|| open.since.after(self.terms.abandoned_ms))
    }
}

impl State {
    /// When this state began; for a spent record, when it completed or was forgotten.
    #[must_use]
    pub fn since(&self) -> LogTime {
        match self {
            Self::Claimed(claimed) => claimed.claimed_at,
            Self::Open(Open { since, .. }) | Self::InDoubt(InDoubt { since, .. }) => *since,
            Self::Completed(Completed { completed_at, .. }) | Self::Spent(Spent { completed_at, .. }) => {
                *completed_at
            }
        }
    }

    /// The kind of this state.
    #[must_use]
    pub fn kind(&self) -> StateKind {
        match self {
            Self::Claimed(_) => StateKind::Claimed,
            Self::Open(_) => StateKind::Open,
            Self::InDoubt(_) => StateKind::InDoubt,
            Self::Completed(_) => StateKind::Completed,
            Self::Spent(_) => StateKind::Spent,
        }
    }
}
