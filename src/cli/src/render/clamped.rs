//! Reports values that differ from those requested: policies clamp leases and retention.

use super::span;
use crate::args::ms;
use hapax_core::{Answer, Reply};
use std::time::Duration;

const SHORTEST: &str = "the policy's minimum";
const NEVER_SHORTENED: &str = "a renewal does not shorten a lease, and the policy has a minimum";

/// The values that a command requested.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Asked {
    /// The lease.
    pub(crate) lease: Option<Duration>,
    /// The retention of the result.
    pub(crate) retention: Option<Duration>,
}

impl Asked {
    /// A note if a value differs from the requested one.
    pub(crate) fn differs(&self, answer: &Answer) -> Option<String> {
        match &answer.reply {
            Reply::Granted(it) if !it.token.is_none() => lease(self.lease, it.lease_ms),
            // The lease is counted from the renewal, which may be a moment ago.
            Reply::Renewed(it) => said("the lease is", self.lease?, it.lease_left_ms, NEVER_SHORTENED),
            Reply::Completed(it) => {
                let kept_ms = it.expires_at.0.saturating_sub(answer.witness?.time.0);
                said("the result is kept for", self.retention?, kept_ms, SHORTEST)
            }
            Reply::State(it) => {
                let kept_ms = it.until?.0.saturating_sub(it.since?.0);
                said("the result is kept for", self.retention?, kept_ms, SHORTEST)
            }
            _ => None,
        }
    }
}

/// A note if the granted lease differs from the requested one.
pub(crate) fn lease(asked: Option<Duration>, given_ms: u64) -> Option<String> {
    said("the lease is", asked?, given_ms, SHORTEST)
}

/// `longer` explains why the value is higher than requested.
fn said(what: &str, asked: Duration, given_ms: u64, longer: &str) -> Option<String> {
    let asked_ms = ms(asked);
    // Ignore small differences caused by latency.
    let is_alike = given_ms.abs_diff(asked_ms) <= (asked_ms / 100).max(1000).min(asked_ms / 2);
    let why = if given_ms < asked_ms { "the policy's maximum" } else { longer };
    (!is_alike).then(|| format!("{what} {}, not {}: {why}", span(given_ms), span(asked_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::reply::{CompletedReply, Renewed};
    use hapax_core::{Basis, LogTime, Witness};

    #[test]
    fn only_a_difference_is_said() {
        let second = Duration::from_secs(1);
        let said = lease(Some(5 * 86_400 * second), 3_600_000).unwrap();
        assert_eq!(said, "the lease is 60 min, not 5 d: the policy's maximum");
        assert!(lease(Some(second / 10), 1000).unwrap().contains("minimum"));
        assert_eq!(lease(Some(30 * second), 30_000), None);
        assert_eq!(lease(None, 30_000), None);
    }

    #[test]
    fn a_retention_counts_from_the_completion() {
        let completed = |kept_ms: u64| Answer {
            reply: Reply::Completed(CompletedReply { late: false, expires_at: LogTime(5000 + kept_ms) }),
            witness: Some(Witness {
                shard: 0,
                index: 1,
                position: 0,
                time: LogTime(5000),
                basis: Basis::Applied,
            }),
        };
        let asked = Asked { retention: Some(Duration::from_secs(3600)), lease: None };
        assert_eq!(asked.differs(&completed(3_600_000)), None);
        assert!(asked.differs(&completed(60_000)).unwrap().contains("60 s, not 60 min"));
        let renewed = Renewed { deadline: LogTime(9), lease_left_ms: 29_990, marked: false };
        let renewed = Answer { reply: Reply::Renewed(renewed), witness: None };
        let asked = |seconds| Asked { lease: Some(Duration::from_secs(seconds)), retention: None };
        assert_eq!(asked(30).differs(&renewed), None);
        assert!(asked(60).differs(&renewed).unwrap().contains("maximum"));
        assert!(asked(1).differs(&renewed).unwrap().contains("does not shorten"));
    }
}
