//! What becomes of grants, for the balance of each tenant and operation.
//!
//! Contract: a grant begins once and ends once. What its holder reports after its lease is no second end.

use hapax_core::{Change, OutcomeClass, Record, Reply, State, Step, Verb};

/// How a grant ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantEnd {
    /// It was completed as a success.
    Succeeded,
    /// It was completed as rejected.
    Rejected,
    /// It was completed as an error.
    Failed,
    /// Its holder vouched that nothing happened.
    Released,
    /// Its lease ended, and the next claim may take over.
    Lapsed,
    /// Its lease ended after its mark, or its holder does not know the outcome.
    InDoubt,
    /// An admin made the cluster forget it while it ran.
    Forgotten,
}

impl GrantEnd {
    /// The end that leaves this record; `None` while it is claimed.
    fn leaving(record: Option<&Record>) -> Option<Self> {
        let class = match record.map(|record| &record.state) {
            Some(State::Claimed(_)) => return None,
            Some(State::Open(_)) => return Some(Self::Released),
            Some(State::InDoubt(_)) => return Some(Self::InDoubt),
            Some(State::Completed(completed)) => Some(completed.outcome.class),
            Some(State::Spent(spent)) => spent.class,
            None => None,
        };
        Some(match class {
            Some(OutcomeClass::Success) => Self::Succeeded,
            Some(OutcomeClass::Rejected) => Self::Rejected,
            Some(OutcomeClass::Error) => Self::Failed,
            None => Self::Forgotten,
        })
    }
}

/// A step in the life of a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantEvent {
    /// It was granted, whether or not its caller heard so.
    Began,
    /// It ended, after running for this many ms.
    Ended(GrantEnd, u64),
    /// Its holder reported this after the grant had lapsed or was in doubt.
    Late(GrantEnd),
}

impl GrantEvent {
    /// What a command did to a grant. A lapse needs no command, so it is not among these.
    #[must_use]
    pub fn of(step: &Step<'_>) -> Option<Self> {
        let after = match step.change {
            Change::Keep => return None,
            Change::Put(record) => Some(&**record),
            Change::Remove => None,
        };
        let ran_ms = match step.found.map(|record| &record.state) {
            Some(State::Claimed(claimed)) if !claimed.deadline.has_passed_at(step.at.time) => {
                Some(step.at.time.0.saturating_sub(claimed.claimed_at.0))
            }
            _ => None,
        };

        match (&step.command.verb, step.reply) {
            (Verb::Claim(_), Reply::Granted(it)) if !it.recovered && !it.token.is_none() => Some(Self::Began),
            (Verb::Forget(_), _) => ran_ms.map(|ms| Self::Ended(GrantEnd::Forgotten, ms)),
            (_, Reply::Completed(_) | Reply::Released) => {
                let end = GrantEnd::leaving(after)?;
                Some(ran_ms.map_or(Self::Late(end), |ms| Self::Ended(end, ms)))
            }
            _ => None,
        }
    }
}
