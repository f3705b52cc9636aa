//! What a record with revisions remembers beyond its last request, and how that moves.
//!
//! Contract:
//! - `current` and `floor` never go down, but for the correction of a wrong resolution.
//! - They last as long as the record, and the record lasts at least until `kept_until`. So whatever a later revision
//!   does, it cannot shorten their time.

use super::{Completed, OpenCause, Record, Spent, State};
use crate::outcome::OutcomeClass;
use crate::revision::Revisions;
use crate::time::LogTime;
use crate::token::Token;
use bincode::{Decode, Encode};

/// The revisions of an entity.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct History {
    /// The numbers.
    pub revisions: Revisions,
    /// The record is not absent before this time, whatever its state.
    pub kept_until: LogTime,
    /// An earlier attempt of `last` lapsed after its mark, and was taken over.
    pub is_uncertain: bool,
    /// The completion that set `current`; `None` if there is none, or if it was imported.
    pub success: Option<Success>,
}

/// The completion that set `current`.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Success {
    /// Its token.
    pub token: Token,
    /// The digest of its outcome, which identifies a repeated complete.
    pub digest: [u8; 16],
    /// What `current` was before, in case the completion is corrected.
    pub before: Option<u64>,
}

impl History {
    /// The history of an entity with these numbers, which need not outlast its state.
    #[must_use]
    pub fn new(revisions: Revisions) -> Self {
        Self { revisions, kept_until: LogTime::ZERO, is_uncertain: false, success: None }
    }

    /// Keeps the record at least until `time`.
    pub(crate) fn keep_until(&mut self, time: LogTime) {
        self.kept_until = self.kept_until.max(time);
    }

    /// Raises the floor, and keeps it at least until `time`.
    pub(crate) fn raise_floor(&mut self, revision: u64, time: LogTime) {
        self.revisions.floor = self.revisions.floor.max(Some(revision));
        self.keep_until(time);
    }

    fn note_outcome(&mut self, token: Token, completed: &Completed, forgotten_at: LogTime) {
        let Revisions { last, current, .. } = &mut self.revisions;
        if let Some(wrong) = self.success.take_if(|success| success.token == token) {
            *current = wrong.before;
        }
        if completed.outcome.class != OutcomeClass::Success {
            return;
        }
        if Some(*last) >= *current {
            let before = current.replace(*last);
            self.success = Some(Success { token, digest: completed.digest, before });
        }
        self.keep_until(forgotten_at);
    }
}

impl Record {
    /// Its numbers, if it has revisions.
    #[must_use]
    pub fn revisions(&self) -> Option<Revisions> {
        self.history.as_ref().map(|history| history.revisions)
    }

    /// The earliest time at which a record with revisions may be absent.
    pub(crate) fn kept_until(&self) -> LogTime {
        self.history.as_ref().map_or(LogTime::ZERO, |history| history.kept_until)
    }

    /// Whether its last request certainly changed nothing: it was rejected, or each attempt was released, resolved as
    /// released, or lapsed without the mark. Expiry must have been applied.
    pub(crate) fn is_void(&self) -> bool {
        match &self.state {
            State::Open(_) => {
                self.marked_lapse().is_none() && !self.is_uncertain() && self.unfinished().is_none()
            }
            State::Completed(completed) => completed.outcome.class == OutcomeClass::Rejected,
            State::Spent(spent) => spent.class == Some(OutcomeClass::Rejected),
            State::Claimed(_) | State::InDoubt(_) => false,
        }
    }

    /// Whether an earlier attempt of its last revision may have happened.
    pub(crate) fn is_uncertain(&self) -> bool {
        self.history.as_ref().is_some_and(|history| history.is_uncertain)
    }

    /// The floor that its revision `last` leaves when it gives way without being void. A doubt, and what was erased before it
    /// ended, can no longer be resolved then, so that revision itself must not run again either.
    pub(crate) fn floor_above(&self, last: u64) -> u64 {
        last + u64::from(matches!(self.state, State::InDoubt(_) | State::Spent(Spent { class: None, .. })))
    }

    /// When the lease lapsed, if the record is open although its holder had set the mark.
    fn marked_lapse(&self) -> Option<LogTime> {
        match &self.state {
            State::Open(open) if open.cause == OpenCause::Lapsed && open.marked => Some(open.since),
            _ => None,
        }
    }

    /// Its history once the next attempt of the same request is granted.
    pub(crate) fn history_of_next_attempt(&self) -> Option<Box<History>> {
        let mut history = self.history.clone()?;
        if let Some(lapse) = self.marked_lapse() {
            history.is_uncertain = true;
            history.keep_until(self.remembered_until(lapse));
        }
        Some(history)
    }

    /// Its history once another request, with this revision, is granted at `now`.
    pub(crate) fn history_of_next_request(&self, revision: u64, now: LogTime) -> Option<Box<History>> {
        let mut history = self.history.clone()?;
        if !self.is_void() {
            history.raise_floor(self.floor_above(history.revisions.last), self.remembered_until(now));
        }
        (history.revisions.last, history.is_uncertain) = (revision, false);
        Some(history)
    }

    /// This record with an outcome; a success makes its revision the current one.
    pub(crate) fn with_outcome(&self, completed: Completed) -> Self {
        let forgotten_at = completed.expires_at.after(self.terms.memory_ms);
        let mut record = self.with_state(State::Completed(completed));
        record.too_old_at.take_if(|too_old_at| *too_old_at <= forgotten_at);
        if let (Some(history), State::Completed(completed)) = (&mut record.history, &record.state) {
            history.note_outcome(
                record.token,
                completed,
                forgotten_at.max(record.too_old_at.unwrap_or_default()),
            );
        }
        record
    }

    /// The digest of the outcome with which `token` set `current`.
    pub(crate) fn success_of(&self, token: Token) -> Option<[u8; 16]> {
        let success = self.history.as_ref()?.success.as_ref()?;
        (success.token == token).then_some(success.digest)
    }
}
