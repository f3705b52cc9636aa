//! The runs of a conflict as they were seen, which is the condition of a verdict on one of them.
//!
//! Its token is not enough: a run can end after the look, and the verdict would delete the only trace of its effect.

use super::ancestry::{Conflicts, Run};
use crate::outcome::OutcomeClass;
use crate::record::Record;
use crate::token::Token;
use bincode::{Decode, Encode};

/// A verdict on a listed run. It is answered with `changed` if that run or the kept one is no longer as it was seen.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SettleSeen {
    pub(super) token: Token,
    pub(super) keeps: bool,
    /// The kept run, and then those with the token.
    seen: Vec<SeenRun>,
}

/// It has no state, since a verdict on another run can put the kept one in doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
struct SeenRun {
    token: Token,
    ending: Option<(OutcomeClass, [u8; 16])>,
}

impl SettleSeen {
    /// Acknowledges the run with this token, or `keeps` it.
    #[must_use]
    pub fn new(token: Token, keeps: bool, kept: &Run, others: &Conflicts) -> Self {
        let runs = std::iter::once(kept).chain(others.losers.iter().filter(|run| run.token == token));
        Self {
            token,
            keeps,
            seen: runs.map(|run| SeenRun { token: run.token, ending: run.ending }).collect(),
        }
    }

    /// Whether its run is still listed, but not as it was seen. Expiry must have been applied.
    pub(super) fn is_outdated(&self, record: &Record) -> bool {
        let listed = record.conflicts().filter(|it| it.losers.iter().any(|run| run.token == self.token));
        listed.is_some_and(|others| *self != Self::new(self.token, self.keeps, &record.run(), others))
    }
}
