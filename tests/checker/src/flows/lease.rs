//! What the answers say of the time for which a token has held its flow.

use super::{Answer, time_ms};
use crate::history::{Call, Reply};

/// The bounds of one token's lease, log time.
#[derive(Debug, Default)]
pub(super) struct Lease {
    /// The first answer that names the token, or 0 if its grant may be older.
    pub(super) granted_ms: u64,
    /// The latest deadline that was answered.
    deadline_ms: u64,
    /// The last answer that its holder got while it ran.
    seen_ms: u64,
    /// A renewal without an answer may have moved the deadline.
    may_last_longer: bool,
    /// A call without an answer may have stopped it.
    may_have_stopped: bool,
    /// A call was answered by the state that its claim has left.
    has_stopped: bool,
    /// A later token was granted.
    is_replaced: bool,
}

impl Lease {
    /// The lease of `token`, by what is known at this answer.
    pub(super) fn of(token: u64, answer: &Answer<'_>) -> Self {
        let mut lease = Self { may_have_stopped: answer.has_unanswered_step(token), ..Self::default() };
        for operation in &answer.earlier {
            let now = time_ms(operation);
            match (&operation.call, &operation.reply) {
                (_, Reply::Granted(it)) if it.token == token => {
                    lease.granted_ms = if it.recovered { lease.granted_ms } else { now };
                    lease.deadline_ms = lease.deadline_ms.max(now + it.lease_left_ms);
                }
                (_, Reply::Granted(it)) => lease.is_replaced |= it.token > token,
                (Call::Renew(it), Reply::Renewed { deadline_ms, .. }) if it.token == token => {
                    lease.deadline_ms = lease.deadline_ms.max(*deadline_ms);
                }
                (Call::Renew(it), _) if it.token == token => {
                    lease.may_last_longer |= operation.is_indefinite()
                }
                (Call::Step(it), Reply::Step(_)) if it.token == token => {
                    lease.seen_ms = lease.seen_ms.max(now)
                }
                (Call::Step(it), _) if it.token == token => lease.has_stopped |= operation.is_success(),
                _ => {}
            }
        }
        lease
    }

    /// Whether it may still run at this time.
    pub(super) fn may_run_at(&self, time_ms: u64) -> bool {
        !self.is_replaced && !self.has_stopped && (self.may_last_longer || time_ms <= self.deadline_ms)
    }

    /// It has not ended before this time.
    pub(super) fn ended_from_ms(&self) -> u64 {
        if self.has_stopped || self.may_have_stopped { self.seen_ms } else { self.deadline_ms }
    }
}
