//! Lets a leader keep its lease while the answers to its heartbeats are late.
//!
//! openraft gives a heartbeat up when the next is due, and takes no proposal half a second after the last one that a quorum has
//! answered. But a follower that answers late follows all the same.
//!
//! Contract: only availability depends on the lease ([`super::leadership`]).

use crate::transport::link_error::LinkError;
use hapax_wire::peer::AppendOutcome;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::sync::oneshot::{self, error::TryRecvError};
use tokio::time::Instant;

/// How many heartbeats may still be answered after their time.
const OPEN_MAX: usize = 32;

/// The answer to a heartbeat.
pub(super) type BeatReply = oneshot::Receiver<Result<AppendOutcome, LinkError>>;

/// The heartbeats to one follower.
#[derive(Default)]
pub(super) struct LateBeats {
    /// Those that were not answered in time, the oldest first.
    open: VecDeque<BeatReply>,
    /// When the last answer was seen, if that was a success.
    succeeded_at: Option<Instant>,
}

impl LateBeats {
    /// Notes an answer in time.
    pub(super) fn note_answer(&mut self, outcome: &AppendOutcome, now: Instant) {
        self.open.clear();
        self.succeeded_at = matches!(outcome, AppendOutcome::Success(_)).then_some(now);
    }

    /// Keeps a heartbeat for later, and returns the newest answer to such a one.
    pub(super) fn keep(&mut self, reply: Option<BeatReply>, now: Instant) -> Option<AppendOutcome> {
        let mut newest = None;
        self.open.extend(reply);
        self.open.retain_mut(|reply| match reply.try_recv() {
            // Any other answer is about the position that was sent then.
            Ok(Ok(outcome @ (AppendOutcome::Success(_) | AppendOutcome::HigherBallot(_)))) => {
                self.succeeded_at = matches!(outcome, AppendOutcome::Success(_)).then_some(now);
                newest = Some(outcome);
                false
            }
            other => matches!(other, Err(TryRecvError::Empty)),
        });
        if self.open.len() > OPEN_MAX {
            self.open.pop_front();
        }
        newest
    }

    /// Takes a heartbeat as answered at once, if the follower's silence is within the `slack` of this node's own slowness.
    pub(super) fn assume(
        &mut self,
        reply: &mut Option<BeatReply>,
        slack: Duration,
        now: Instant,
    ) -> Option<AppendOutcome> {
        self.succeeded_at.filter(|at| now - *at < slack)?;
        Some(self.keep(reply.take(), now).unwrap_or(AppendOutcome::Success(None)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_answer_counts_once_and_silence_is_excused_only_within_the_slack() {
        let (mut beats, start, ms) = (LateBeats::default(), Instant::now(), Duration::from_millis);
        let (answer, reply) = oneshot::channel();
        assert_eq!(beats.keep(Some(reply), start), None);
        assert_eq!(beats.assume(&mut None, ms(800), start), None, "it has never answered");

        answer.send(Ok(AppendOutcome::Success(None))).unwrap();
        assert_eq!([0, 1].map(|_| beats.keep(None, start).is_some()), [true, false]);
        assert_eq!(
            [799, 800].map(|after| beats.assume(&mut None, ms(800), start + ms(after)).is_some()),
            [true, false]
        );
    }
}
