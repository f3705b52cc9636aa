//! A record, and the other runs of its conflict.
//!
//! Contract: when another run leaves the list, the record still stops its request from running again, unless that run was
//! rejected.

use super::ancestry::{Run, RunDetail};
use super::{Completed, InDoubt, Matching, Record, State};
use crate::formats::FormatRules;
use crate::outcome::{Metadata, Outcome, OutcomeClass, Payload};
use crate::text::Reason;
use crate::time::LogTime;
use crate::view::StateKind;

const DOUBT_REASON: &str = "another run may have had its effect";

impl Record {
    /// Its last request as a run that is not kept, by the rules of a command format. Expiry must have been applied.
    pub(crate) fn lost_run(&self, format: u8) -> Run {
        if !FormatRules::of(format).describes_lost_runs() {
            return self.run();
        }

        let detail = RunDetail {
            request: matches!(self.imported, None | Some(Matching::Fingerprint)).then(|| self.forms()),
            expires_at: if let State::Completed(it) = &self.state { Some(it.expires_at) } else { None },
            is_unmarked: matches!(self.state, State::Claimed(_)) && !self.is_doubtful(),
            is_early: false,
        };
        Run { detail, ..self.run() }
    }

    /// Takes the other runs that `is_chosen` off the list, and returns them.
    pub(crate) fn take_runs(&mut self, is_chosen: impl Fn(&Run) -> bool) -> Vec<Run> {
        let Some(ancestry) = &mut self.routed else { return Vec::new() };
        let Some(conflicts) = &mut ancestry.conflicts else { return Vec::new() };
        let taken = conflicts.losers.extract_if(.., |run| is_chosen(run)).collect();
        ancestry.conflicts.take_if(|conflicts| conflicts.losers.is_empty());
        taken
    }

    /// This record, once it also stands for a run that is no longer listed. Expiry must have been applied.
    pub(crate) fn standing_for(mut self, run: &Run, now: LogTime) -> Self {
        if run.ending.is_some_and(|(class, _)| class == OutcomeClass::Rejected) {
            return self;
        }

        let is_unfinished = self.state.checkpoint().is_some();
        if run.detail.is_early && self.history.is_some() && !is_unfinished {
            self.routed.iter_mut().for_each(|ancestry| ancestry.needs_verdict = true);
            return self.remembered_from(now);
        }

        let other = run
            .revisions
            .zip(self.revisions())
            .filter(|((last, _), own)| *last != own.last || !is_unfinished);
        let Some(((revision, _), _)) = other else {
            // What was looked up about the doubt so far has not covered this run.
            let mut record = self.needing_verdict(now);
            if let State::InDoubt(doubt) = &mut record.state {
                doubt.since = doubt.since.max(now);
            }
            return record;
        };

        // A revision that is open, or was not marked, is void.
        if run.state == StateKind::Open || run.detail.is_unmarked {
            return self;
        }
        self.history.iter_mut().for_each(|history| history.raise_floor(revision + 1, now));
        self.remembered_from(now)
    }

    /// This entity, kept at least as long as a success at `now` would be.
    fn remembered_from(mut self, now: LogTime) -> Self {
        let until = self.remembered_until(now);
        self.history.iter_mut().for_each(|history| history.keep_until(until));
        if let State::Spent(spent) = &mut self.state {
            spent.forgotten_at = spent.forgotten_at.max(until);
        }
        self
    }

    /// Whether it is an entity that stands for an acknowledged run of an unknown revision. Its next one may be that run.
    pub(crate) fn doubts_next_revision(&self) -> bool {
        self.state.checkpoint().is_none() && self.routed.as_ref().is_some_and(|it| it.needs_verdict)
    }

    /// This record in a doubt that only an outcome or a verdict ends, unless it has ended.
    pub(crate) fn needing_verdict(self, now: LogTime) -> Self {
        let Some(checkpoint) = self.state.checkpoint().cloned() else { return self };
        let since = if let State::InDoubt(doubt) = &self.state { doubt.since } else { now };
        let doubt = InDoubt { claimed_at: self.state.since(), since, checkpoint, marked: true };

        let mut record = self.with_state(State::InDoubt(doubt));
        record.release_reason = Reason::new(DOUBT_REASON).ok();
        if let Some(ancestry) = &mut record.routed {
            ancestry.needs_verdict = true;
            ancestry.suspect.take_if(|suspect| !suspect.is_placeholder);
            ancestry.suspect.iter_mut().for_each(|suspect| suspect.route = 0);
        }
        record
    }

    /// This record with the outcome of a run, which is replayed at least until `expires_at`. Returns `None` if the run has not
    /// ended, or with the error of a revision.
    pub(crate) fn with_outcome_of(&self, run: &Run, expires_at: LogTime) -> Option<Self> {
        let is_final =
            |(class, _): &(OutcomeClass, _)| self.history.is_none() || *class != OutcomeClass::Error;
        let (class, digest) = run.ending.filter(is_final)?;
        let completed = |outcome| Completed {
            outcome,
            digest,
            completed_at: run.since,
            expires_at: expires_at.max(run.detail.expires_at.unwrap_or_default()),
        };

        let record = Self { resolution: None, ..self.clone() };
        Some(match &run.outcome {
            Some(outcome) => record.with_outcome(completed(outcome.clone())),
            None => {
                let erased = Outcome { class, result: Payload::from(""), metadata: Metadata::default() };
                record.with_erased_outcome(completed(erased))
            }
        })
    }
}
