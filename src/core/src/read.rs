//! Replies that need no log entry.
//!
//! A read may answer only if the reply is the same at the applied log time and at the leader's stamp, and nothing
//! changes: no entry appended now could then give a different answer. Everything else must be proposed. The caller has
//! confirmed leadership (ReadIndex) after the call arrived, and reads a state that includes everything up to that
//! index.

use crate::access::ReadRights;
use crate::command::{Command, Verb};
use crate::fingerprint::Fingerprint;
use crate::formats::FormatRules;
use crate::policy::Mode;
use crate::record::Record;
use crate::regions::Gap;
use crate::reply::Reply;
use crate::seen_doubt::GapsOver;
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::{At, Change, Transition, decide, known_format};
use crate::verbs;

/// The two log times between which a read takes place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadAt {
    /// The applied log time τ.
    pub applied: LogTime,
    /// The leader's stamp, taken after the call arrived; not earlier than `applied`.
    pub stamp: LogTime,
}

impl ReadAt {
    /// The stamp, but never earlier than the applied log time, in case a clock is behind.
    fn latest(self) -> LogTime {
        self.stamp.max(self.applied)
    }
}

/// The reply of a mutating verb that changes nothing, or `None` if it must be proposed.
///
/// The remaining lease is counted from the stamp.
#[must_use]
pub fn read_verb(found: Option<&Record>, command: &Command, at: ReadAt) -> Option<Reply> {
    known_format(command).ok()?;
    // Its caller needs a log time after which no copy of its claim can be granted, and only an entry fixes one.
    // A command about routes depends on the table at its own position.
    // So does one about a flow, whose journal a loss may have cut short.
    if matches!(command.verb, Verb::GiveUp(_) | Verb::Region(_) | Verb::Step(_) | Verb::ResolveFlow(_)) {
        return None;
    }
    if found.is_some_and(|record| crate::regions::apply::may_change_ancestry(record, &command.verb)) {
        return None;
    }
    let stamp = at.latest();
    let first = answer_at(found, command, at.applied, stamp)?;
    let second = answer_at(found, command, stamp, stamp)?;
    (first == second).then_some(first)
}

/// The reply to a verdict on a doubt that was seen before one of the `gaps`. `None` for every other command.
#[must_use]
pub fn read_outdated(
    found: Option<&Record>,
    command: &Command,
    at: ReadAt,
    gaps: impl FnOnce() -> GapsOver,
) -> Option<Reply> {
    let Verb::ResolveSeen(verdict) = &command.verb else { return None };
    let settled = found.and_then(|record| record.settle(at.latest()));
    verdict.is_outdated(settled.as_deref(), &gaps()).then_some(Reply::Changed)
}

/// The reply to a claim that may have run in a part of the log that a restore or a recovery has `lost`: it was first sent before
/// that, and would be granted. `None` for every other command.
///
/// As in the gap of a route, only a record that was granted or resolved since then clears it. From command format 5, apply
/// judges such a claim.
#[must_use]
pub fn read_lost(found: Option<&Record>, command: &Command, at: ReadAt, lost: Gap) -> Option<Reply> {
    let Verb::Claim(claim) = &command.verb else { return None };
    if FormatRules::of(command.format).every_loss_is_a_gap() || claim.first_sent?.as_wall_time() >= lost.end {
        return None;
    }

    let now = at.latest();
    let decided = decide(found, command, anywhere(now), now);
    let is_granted = matches!(decided, Transition { reply: Reply::Granted(_), change: Change::Put(_) });
    let settled = found.and_then(|record| record.settle(now));
    if !is_granted || lost.is_cleared(claim, settled.as_deref(), 4, crate::Ahead::default()) == Some(true) {
        return None;
    }

    match claim.terms.mode {
        Mode::Enforce => Some(Reply::TooOld),
        Mode::Observe => Some(verbs::claim::shadow(claim, Some(Reply::TooOld))),
        Mode::Off => None,
    }
}

/// Stands for any later position in the log: a grant there would have a higher token than all others.
fn anywhere(time: LogTime) -> At {
    At { shard: 0, epoch: Token::EPOCH_MAX, index: Token::INDEX_MAX, position: Token::POSITION_MAX, time }
}

/// The reply at `time`, if it changes nothing.
fn answer_at(found: Option<&Record>, command: &Command, time: LogTime, stamp: LogTime) -> Option<Reply> {
    let transition = decide(found, command, anywhere(time), stamp);
    matches!(transition.change, Change::Keep).then_some(transition.reply)
}

/// The reply to a get, or `None` if a deadline lies between the two times; the caller must then propose a tick and read
/// the record again.
#[must_use]
pub fn read_get(
    found: Option<&Record>,
    fingerprint: Option<&Fingerprint>,
    reads: ReadRights,
    at: ReadAt,
) -> Option<Reply> {
    let first = verbs::get::answer(found, fingerprint, reads, at.applied);
    let second = verbs::get::answer(found, fingerprint, reads, at.latest());
    (first == second).then_some(first)
}
