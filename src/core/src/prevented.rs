//! Counts what the protocol prevented, for metrics: derived from a record, a command and its reply.
//!
//! A prevented run is counted once for each logical call (incarnation and nonce), however often that call is retried.
//! It is an estimate: each replica remembers the counted calls on its own, in bounded memory. The value that was
//! protected is counted once for each key instead: see [`crate::protect`].

use crate::command::{Command, Complete, Resolve, Verb, Verdict};
use crate::money::Money;
use crate::nonce::Nonce;
use crate::record::{Record, State};
use crate::reply::{Granted, Reply};
use crate::revision::Revision;
use crate::time::LogTime;
use crate::token::Token;
use crate::verbs::complete::leaves_doubt;

/// An event to count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A claim took over the record of an earlier attempt.
    Takeover {
        /// The earlier attempt was marked.
        prior_mark: bool,
    },
    /// A retry recovered a grant whose reply was lost.
    Recovered,
    /// A second call for a key while the first ran.
    DuplicateInFlight(Prevented),
    /// A call for a key that had already ended, whether its result or only the memory of it is left.
    Replay(Prevented),
    /// A call for a key whose last attempt is in doubt.
    BlockedInDoubt(Prevented),
    /// A key was reused for a different request.
    Mismatch,
    /// An outcome arrived with a fenced token: a second run that had to be stopped.
    FencedComplete,
    /// Another verb arrived with a fenced token.
    Fenced,
    /// An outcome arrived after its lease had lapsed, and was stored.
    LateComplete,
    /// An outcome arrived that differs from the stored one, or after a verdict had released its claim.
    Conflict {
        /// The stored one was decided by a resolve: an operator must look at this.
        resolved: bool,
    },
    /// The holder's own outcome arrived after a resolve had decided the same.
    CompleteAfterResolve,
    /// A claim was let through that enforce would have refused.
    Shadow,
    /// An outcome decided by a resolve was replaced: replays before and after differ.
    Corrected,
}

impl Event {
    /// The second run that was prevented, if one was.
    #[must_use]
    pub fn prevented(&self) -> Option<&Prevented> {
        match self {
            Self::DuplicateInFlight(it) | Self::Replay(it) | Self::BlockedInDoubt(it) => Some(it),
            _ => None,
        }
    }
}

/// A second run that was prevented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prevented {
    /// The first token of the incarnation, which identifies it.
    pub incarnation: Token,
    /// The call that was kept from running.
    pub nonce: Nonce,
    /// The value at stake, from the record.
    pub value: Option<Money>,
    /// Whether that value has already been counted as protected.
    pub is_protected: bool,
}

/// The event to count for a command that found this record (as stored) at `now` and got this reply.
#[must_use]
pub fn event(found: Option<&Record>, command: &Command, reply: &Reply, now: LogTime) -> Option<Event> {
    let settled = found.and_then(|record| record.settle(now));
    let record = settled.as_deref();
    match &command.verb {
        // A worker is no second caller, and repeats its claim to compare the request.
        Verb::Claim(claim) if claim.is_of_worker() => {
            claim_event(reply, None).filter(|event| matches!(event, Event::Takeover { .. }))
        }
        Verb::Claim(claim) => {
            // Another revision only waits for its turn: it is no second run.
            let is_retry = |record: &&Record| {
                record.revisions().map(|kept| kept.last) == claim.revision.map(Revision::number)
            };
            let prevented = record.filter(is_retry).map(|record| Prevented {
                incarnation: record.incarnation,
                nonce: claim.nonce,
                value: record.value,
                is_protected: record.is_protected,
            });
            claim_event(reply, prevented)
        }
        // Most claims that are given up were never granted, so `fenced` is no news.
        Verb::Import(_) | Verb::GiveUp(_) | Verb::Region(_) | Verb::Split(_) | Verb::Protect(_) => None,
        Verb::Complete(complete) if refutes_release(complete, reply, record) => {
            Some(Event::Conflict { resolved: true })
        }
        Verb::Complete(complete) => complete_event(reply, record.filter(|it| it.token == complete.token)),
        Verb::Resolve(resolve) if is_correction(resolve, reply, record) => Some(Event::Corrected),
        Verb::Renew(_)
        | Verb::Release(_)
        | Verb::ReleaseUnknown(_)
        | Verb::Resolve(_)
        | Verb::ResolveSeen(_)
        | Verb::ResolveFlow(_)
        | Verb::Step(_)
        | Verb::Forget(_) => matches!(reply, Reply::Fenced).then_some(Event::Fenced),
    }
}

/// Whether a resolve replaced the outcome of the record that it found.
fn is_correction(resolve: &Resolve, reply: &Reply, record: Option<&Record>) -> bool {
    let (Verdict::Correct(correction), Reply::Resolved) = (&resolve.verdict, reply) else { return false };
    let replaced = |digest| digest == correction.replaces && digest != correction.complete.outcome.digest();
    record.is_some_and(
        |record| matches!(&record.state, State::Completed(completed) if replaced(completed.digest)),
    )
}

/// Whether a holder has an outcome, although a verdict says that nothing happened.
fn refutes_release(complete: &Complete, reply: &Reply, record: Option<&Record>) -> bool {
    let record = record.filter(|record| !leaves_doubt(record, &complete.outcome));
    let verdict =
        record.and_then(|record| record.resolution.as_ref()).filter(|it| it.token == complete.token);
    matches!(reply, Reply::Completed(_) | Reply::Fenced)
        && verdict.is_some_and(|it| it.verdict_digest == Verdict::Release.digest())
}

fn claim_event(reply: &Reply, prevented: Option<Prevented>) -> Option<Event> {
    match reply {
        Reply::Granted(Granted { token, .. }) if token.is_none() => Some(Event::Shadow),
        Reply::Granted(Granted { recovered: true, .. }) => Some(Event::Recovered),
        Reply::Granted(Granted { takeover: true, prior_mark, .. }) => {
            Some(Event::Takeover { prior_mark: *prior_mark })
        }
        Reply::InFlight(_) => prevented.map(Event::DuplicateInFlight),
        Reply::Replayed(_) | Reply::Spent(_) => prevented.map(Event::Replay),
        Reply::InDoubt(_) => prevented.map(Event::BlockedInDoubt),
        Reply::Mismatch(_) => Some(Event::Mismatch),
        _ => None,
    }
}

fn complete_event(reply: &Reply, record: Option<&Record>) -> Option<Event> {
    let resolved = record.is_some_and(|record| {
        matches!(record.state, State::Completed(_) | State::Spent(_))
            && record.resolution.as_ref().is_some_and(|resolution| resolution.token == record.token)
    });
    match reply {
        Reply::Fenced => Some(Event::FencedComplete),
        Reply::Completed(completed) if completed.late => Some(Event::LateComplete),
        Reply::Conflict => Some(Event::Conflict { resolved }),
        Reply::AlreadyCompleted if resolved => Some(Event::CompleteAfterResolve),
        _ => None,
    }
}
