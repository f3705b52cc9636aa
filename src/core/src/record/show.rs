//! The parts of a record that get and list return.

use super::{Record, State};
use crate::bytes::Blob;
use crate::time::LogTime;
use crate::token::Token;
use crate::view::{StateKind, View, ViewDetail};

/// How much of a record its reader may see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ViewLevel {
    /// State, token and times, but not the outcome: for a caller without the matching fingerprint or the reader role.
    Outline,
    /// Everything except outcome and checkpoint: the rows of a listing.
    Summary,
    /// Everything.
    Full,
}

impl Record {
    /// The visible part of this record at `now`.
    #[must_use]
    pub fn view(&self, now: LogTime, level: ViewLevel) -> View {
        self.settle(now).map_or_else(View::absent, |settled| settled.view_as_stored(level))
    }

    /// The visible part of a record whose deadlines have already been applied.
    fn view_as_stored(&self, level: ViewLevel) -> View {
        let (until, marked, class) = match &self.state {
            State::Claimed(claimed) => (Some(claimed.deadline), claimed.marked, None),
            State::Open(open) => {
                let until = if self.never_expires() {
                    self.window_ends_at(open)
                } else {
                    Some(self.open_ends_at(open))
                };
                (until, open.marked, None)
            }
            State::InDoubt(doubt) => (None, doubt.marked, None),
            State::Completed(completed) => (Some(completed.expires_at), false, Some(completed.outcome.class)),
            State::Spent(_) if self.is_erased_doubt() => (None, false, None),
            State::Spent(spent) => (Some(spent.forgotten_at), false, spent.class),
        };
        View {
            state: self.state.kind(),
            token: self.token,
            attempt: self.attempt,
            since: Some(self.state.since()),
            until,
            marked,
            class: class.filter(|_| level != ViewLevel::Outline),
            detail: self.detail(level),
            revisions: self.revisions(),
            imported: self.imported.is_some(),
        }
    }

    fn detail(&self, level: ViewLevel) -> Option<ViewDetail> {
        let (outcome, checkpoint) = match (level, &self.state) {
            (ViewLevel::Outline, _) => return None,
            (ViewLevel::Summary, _) => (None, Blob::default()),
            (ViewLevel::Full, State::Completed(completed)) => {
                (Some(completed.outcome.clone()), Blob::default())
            }
            (ViewLevel::Full, State::Claimed(claimed)) => (None, claimed.checkpoint.clone()),
            (ViewLevel::Full, State::Open(open)) => (None, open.checkpoint.clone()),
            (ViewLevel::Full, State::InDoubt(doubt)) => (None, doubt.checkpoint.clone()),
            (ViewLevel::Full, State::Spent(_)) => (None, Blob::default()),
        };
        Some(ViewDetail {
            outcome,
            release_reason: self.release_reason.clone().filter(|_| self.state.kind().has_release_reason()),
            checkpoint,
            label: self.label.clone(),
            first_trace: self.first_trace.clone(),
            value: self.value,
            resolution: self.resolution.clone(),
            flow: self.flow_view(),
            holder: self.holder.clone(),
        })
    }
}

impl View {
    /// Whether it shows a doubt that was erased: spent, and without an end.
    #[must_use]
    pub fn is_erased_doubt(&self) -> bool {
        self.state == StateKind::Spent && self.until.is_none()
    }

    /// Removes what this level does not include.
    pub fn limit(&mut self, level: ViewLevel) {
        match level {
            ViewLevel::Full => {}
            ViewLevel::Summary => {
                if let Some(detail) = &mut self.detail {
                    detail.outcome = None;
                    detail.checkpoint = Blob::default();
                }
            }
            ViewLevel::Outline => (self.class, self.detail) = (None, None),
        }
    }

    /// Removes what a client of the last release cannot read.
    pub fn drop_flow(&mut self) {
        if let Some(detail) = &mut self.detail {
            (detail.flow, detail.holder) = (None, None);
        }
    }

    /// The view of an address without a record.
    #[must_use]
    pub fn absent() -> Self {
        Self {
            state: StateKind::Absent,
            token: Token::NONE,
            attempt: 0,
            since: None,
            until: None,
            marked: false,
            class: None,
            detail: None,
            revisions: None,
            imported: false,
        }
    }
}
