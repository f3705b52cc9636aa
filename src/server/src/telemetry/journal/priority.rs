//! Which answers give way when the journal has too many.
//!
//! Contract: beyond a first [`IMPORT_LINES_MAX`] lines, imports get one line for every [`LINES_PER_IMPORT`] of live calls. So
//! however large or slow an import is, it displaces only a small part of the journal.

use super::line::is_notable;
use crate::telemetry::meaning::{Import, is_transfer, revision_of};
use hapax_core::Reply;
use hapax_raft::base::served::Served;

/// The most lines that imports can save up.
pub(super) const IMPORT_LINES_MAX: u32 = 1000;
/// The lines of live calls that earn imports one more.
pub(super) const LINES_PER_IMPORT: u32 = 16;
const CREDIT_MAX: u32 = IMPORT_LINES_MAX * LINES_PER_IMPORT;

/// Why the journal keeps an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Priority {
    /// The record does not show it, or soon forgets it.
    Notable,
    /// It is the ordinary grant of a revision, which the next one replaces in the record.
    Revision,
    /// An import that differs from the record, or has failed.
    ImportTrouble,
    /// An import that has changed the record, which shows that until its next grant.
    Import,
}

impl Priority {
    /// `None` if the journal does not keep the answer.
    pub(super) fn of(served: &Served<'_>) -> Option<Self> {
        if is_transfer(served.verb) {
            return match Import::of(served)? {
                Import::Imported => Some(Self::Import),
                Import::Differs | Import::Error => Some(Self::ImportTrouble),
                Import::Exists | Import::TooOld => None,
            };
        }
        match &served.answer.reply {
            reply if is_notable(reply) => Some(Self::Notable),
            Reply::Granted(granted) if !granted.token.is_none() => {
                revision_of(served).map(|_| Self::Revision)
            }
            _ => None,
        }
    }
}

/// The lines that imports may still take, in parts of [`LINES_PER_IMPORT`].
pub(super) struct ImportCredit(u32);

impl ImportCredit {
    pub(super) fn full() -> Self {
        Self(CREDIT_MAX)
    }

    /// Notes a line of a live call.
    pub(super) fn earn(&mut self) {
        self.0 = CREDIT_MAX.min(self.0 + 1);
    }

    /// Takes a line if there is one. The last half is only for trouble.
    pub(super) fn spend(&mut self, priority: Priority) -> bool {
        let reserve = if priority == Priority::ImportTrouble { 0 } else { CREDIT_MAX / 2 };
        let has_line = self.0 >= reserve + LINES_PER_IMPORT;
        if has_line {
            self.0 -= LINES_PER_IMPORT;
        }
        has_line
    }
}
