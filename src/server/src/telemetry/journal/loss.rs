//! Counts of the answers that the journal left out. They are stored with the lines, so a gap is reported for as long as
//! the journal reaches back to it.

use super::recent::LINES_PER_SECOND_MAX;
use crate::text::times::utc;

/// Why answers were left out. The numbers are stored, and frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// There were too many in a second.
    Flood = 0,
    /// Free space was below twice the reserve.
    NoRoom = 1,
    /// The disk failed or was too slow.
    Disk = 2,
}

impl Cause {
    /// All of them, by number.
    pub(super) const ALL: [Self; 3] = [Self::Flood, Self::NoRoom, Self::Disk];

    /// The stable name.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Flood => "flood",
            Self::NoRoom => "no_room",
            Self::Disk => "disk",
        }
    }
}

/// Answers that were left out, of any keys. The times mean nothing if there are none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Loss {
    pub(super) answers: u64,
    pub(super) from_ms: u64,
    pub(super) until_ms: u64,
}

/// The loss by each cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Losses([Loss; 3]);

impl Losses {
    pub(super) fn of(&self, cause: Cause) -> Loss {
        self.0[cause as usize]
    }

    /// The causes by which anything was lost.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Cause, Loss)> + use<> {
        Cause::ALL.into_iter().zip(self.0).filter(|(_, loss)| loss.answers > 0)
    }

    pub(super) fn add(&mut self, cause: Cause, loss: Loss) {
        let own = &mut self.0[cause as usize];
        if own.answers == 0 {
            *own = loss;
        } else if loss.answers > 0 {
            own.answers = own.answers.saturating_add(loss.answers);
            (own.from_ms, own.until_ms) = (own.from_ms.min(loss.from_ms), own.until_ms.max(loss.until_ms));
        }
    }

    pub(super) fn add_all(&mut self, other: &Self) {
        other.iter().for_each(|(cause, loss)| self.add(cause, loss));
    }

    /// Each loss as the rest of a sentence that begins with the node's name.
    pub(super) fn gaps(&self) -> impl Iterator<Item = String> + use<> {
        self.iter().map(|(cause, Loss { answers, from_ms, until_ms })| {
            let why = match cause {
                Cause::Flood => format!("there were more than {LINES_PER_SECOND_MAX} a second"),
                Cause::NoRoom => "disk space was low".to_owned(),
                Cause::Disk => "its disk failed or was too slow".to_owned(),
            };
            let (from, until) = (utc(from_ms), utc(until_ms));
            format!(
                "left out up to {answers} of its answers, for any keys, between {from} and {until}: {why}"
            )
        })
    }
}
