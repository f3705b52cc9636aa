//! Applies one command to one record: the heart of the state machine.
//!
//! [`transition`] is total and depends only on its arguments. It first applies expiry up to the command's log time,
//! then tries the verb's rows in the order of the protocol's tables.

use crate::address::Address;
use crate::command::{Command, FORMAT, FORMAT_OLDEST, Verb};
use crate::error::{ErrorCode, Refusal};
use crate::formats::FormatRules;
use crate::record::Record;
use crate::reply::{Basis, Reply, Witness};
use crate::text::Principal;
use crate::time::LogTime;
use crate::token::Token;
use crate::verbs;
use std::sync::Arc;

/// The log position and log time at which a command is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct At {
    /// The shard.
    pub shard: u32,
    /// The shard's lineage, the top field of its tokens.
    pub epoch: u8,
    /// The index of the log entry.
    pub index: u64,
    /// The position inside that entry.
    pub position: u32,
    /// The shard's log time τ, already clamped.
    pub time: LogTime,
}

impl At {
    /// The token of a grant at this position, unless a field of it overflows.
    #[must_use]
    pub fn token(&self) -> Option<Token> {
        Token::of_grant(self.epoch, self.index, self.position)
    }

    /// The witness of the reply to a command applied here.
    #[must_use]
    pub fn witness(&self) -> Witness {
        Witness {
            shard: self.shard,
            index: self.index,
            position: self.position,
            time: self.time,
            basis: Basis::Applied,
        }
    }
}

/// The reply to a command and its effect on the record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    /// The answer.
    pub reply: Reply,
    /// The effect.
    pub change: Change,
}

/// The effect of a command on its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// None.
    Keep,
    /// The record is replaced by this one.
    Put(Arc<Record>),
    /// The record is removed.
    Remove,
}

/// A command in an unsupported format, or in one that cannot carry its verb. The replica must stop: if it skipped the
/// command, it would diverge from replicas that support it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("command format {0} is not supported")]
pub struct UnknownFormat(pub u8);

/// Applies `command` to `found`, the record stored at its address, at this log position.
///
/// # Errors
/// [`UnknownFormat`], on which the replica must stop applying.
pub fn transition(found: Option<&Record>, command: &Command, at: At) -> Result<Transition, UnknownFormat> {
    known_format(command)?;
    Ok(decide(found, command, at, at.time))
}

/// Checks that this version can apply the command.
pub(crate) fn known_format(command: &Command) -> Result<(), UnknownFormat> {
    let is_known = (FORMAT_OLDEST..=FORMAT).contains(&command.format);
    if is_known && command.verb.format() <= command.format {
        Ok(())
    } else {
        Err(UnknownFormat(command.format))
    }
}

/// Like [`transition`], but counts the remaining lease from `stamp`, which for a read is later than the log time at
/// which expiry is applied to the record.
pub(crate) fn decide(found: Option<&Record>, command: &Command, at: At, stamp: LogTime) -> Transition {
    decide_in(command.format, found, command, at, stamp)
}

/// Like [`decide`], by the rules of a format that may be older than the command's.
pub(crate) fn decide_in(
    format: u8,
    found: Option<&Record>,
    command: &Command,
    at: At,
    stamp: LogTime,
) -> Transition {
    let too_late = command.not_after.is_some_and(|not_after| at.time > not_after);
    if too_late {
        let text = "the log time is past not_after";
        return Transition::keep(Reply::Error(Refusal::definite(ErrorCode::TooLate, text)));
    }
    let settled = found.and_then(|record| record.settle(at.time));
    let input = VerbInput {
        found: settled.as_deref(),
        format,
        address: &command.address,
        principal: &command.principal,
        at,
        stamp,
    };
    let transition = match &command.verb {
        Verb::Claim(claim) => verbs::claim::apply(claim, &input),
        Verb::Renew(renew) => verbs::renew::apply(renew, &input),
        Verb::Complete(complete) => verbs::complete::apply(complete, &input),
        Verb::Release(release) => verbs::release::apply(release, &input),
        Verb::Resolve(resolve) => verbs::resolve::apply(resolve, &input),
        Verb::ResolveSeen(it) => verbs::resolve::apply_seen(it, &input),
        Verb::Forget(forget) => verbs::forget::apply(forget, &input),
        Verb::ReleaseUnknown(release) => verbs::release::apply_unknown(release, &input),
        Verb::Import(import) => verbs::import::apply(import, &input),
        Verb::GiveUp(nonce) => verbs::give_up::apply(*nonce, &input),
        Verb::Step(step) => verbs::step::apply(step, &input),
        Verb::ResolveFlow(verdict) => verbs::resolve_flow::apply(verdict, &input),
        Verb::Protect(note) => crate::protect::apply(*note, &input),
        // These need the state of the shard: see `apply_entry`.
        Verb::Region(_) | Verb::Split(_) => Transition::keep(Reply::Ignored),
    };

    if cfg!(debug_assertions) {
        crate::invariants::check(&command.verb, &input, &transition);
    }
    transition
}

/// The input of a verb.
pub(crate) struct VerbInput<'a> {
    /// The record as of the log time, with expiry applied; `None` if absent.
    pub(crate) found: Option<&'a Record>,
    /// The command's format, which decides which rules apply.
    pub(crate) format: u8,
    /// The address of the record.
    pub(crate) address: &'a Address,
    /// The client that sent the command.
    pub(crate) principal: &'a Principal,
    /// Where the command is applied.
    pub(crate) at: At,
    /// The time from which the remaining lease is counted.
    pub(crate) stamp: LogTime,
}

impl VerbInput<'_> {
    /// The rules of its format.
    pub(crate) fn rules(&self) -> FormatRules {
        FormatRules::of(self.format)
    }

    /// The log time at which the command is applied.
    pub(crate) fn now(&self) -> LogTime {
        self.at.time
    }

    /// The token of a record that this command makes. Tokens also increase across incarnations.
    pub(crate) fn next_token(&self) -> Result<Token, Refusal> {
        let token = self.at.token().filter(|token| self.found.is_none_or(|record| *token > record.token));
        token.ok_or_else(|| Refusal::definite(ErrorCode::Unavailable, "the shard's token space is exhausted"))
    }
}

impl Transition {
    /// A reply without an effect.
    pub(crate) fn keep(reply: Reply) -> Self {
        Self { reply, change: Change::Keep }
    }

    /// A reply with a new record.
    pub(crate) fn put(reply: Reply, record: Record) -> Self {
        Self { reply, change: Change::Put(Arc::new(record)) }
    }

    /// A reply with the removal of the record.
    pub(crate) fn remove(reply: Reply) -> Self {
        Self { reply, change: Change::Remove }
    }
}
