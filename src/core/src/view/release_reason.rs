//! The reason of a release, in a view.
//!
//! Contract: [`ViewDetail`] cannot gain a field, because callers build and match it exhaustively. The reason therefore
//! travels in `outcome`, which an open record and one in doubt do not have. Only callers that ask for it receive it:
//! the client hides it from its other callers.

use super::{StateKind, View, ViewDetail};
use crate::outcome::{Metadata, Outcome, OutcomeClass};
use crate::reply::Reply;
use crate::text::Reason;

impl ViewDetail {
    /// The reason of the release, in the view of a record in this state.
    #[doc(hidden)]
    #[must_use]
    pub fn release_reason(&self, state: StateKind) -> Option<&str> {
        let carrier = self.outcome.as_ref().filter(|_| may_carry_reason(state))?;
        std::str::from_utf8(carrier.result.kept()?.as_slice()).ok()
    }

    /// The outcome of the operation, in the view of a record in this state.
    #[doc(hidden)]
    #[must_use]
    pub fn own_outcome(&self, state: StateKind) -> Option<&Outcome> {
        self.outcome.as_ref().filter(|_| !may_carry_reason(state))
    }
}

fn may_carry_reason(state: StateKind) -> bool {
    matches!(state, StateKind::Open | StateKind::InDoubt)
}

impl View {
    /// Why the last holder released its claim, if the record is open or in doubt because of that.
    #[must_use]
    pub fn release_reason(&self) -> Option<&str> {
        self.detail.as_ref()?.release_reason(self.state)
    }

    /// The outcome of the operation, if it is stored and the caller may see it.
    #[must_use]
    pub fn outcome(&self) -> Option<&Outcome> {
        self.detail.as_ref()?.own_outcome(self.state)
    }

    /// Adds the reason, if the view has a detail.
    pub(crate) fn with_release_reason(mut self, reason: Option<&Reason>) -> Self {
        if let (true, Some(detail), Some(reason)) = (self.may_carry_reason(), &mut self.detail, reason) {
            let (result, metadata) = (reason.as_str().into(), Metadata::default());
            detail.outcome = Some(Outcome { class: OutcomeClass::Error, result, metadata });
        }
        self
    }

    pub(crate) fn may_carry_reason(&self) -> bool {
        may_carry_reason(self.state)
    }

    fn hide_release_reason(&mut self) {
        if let (true, Some(detail)) = (self.may_carry_reason(), &mut self.detail) {
            detail.outcome = None;
        }
    }
}

impl Reply {
    /// Removes the reasons of releases from the reply to a get or a list.
    pub fn hide_release_reasons(&mut self) {
        match self {
            Self::State(view) => view.hide_release_reason(),
            Self::Page(page) => page.rows.iter_mut().for_each(|row| row.view.hide_release_reason()),
            _ => {}
        }
    }
}
