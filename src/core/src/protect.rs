//! Notes in a record that a second run was stopped, so that its value counts as protected once, whichever node leads.
//!
//! Contract: the note changes no reply and no deadline, and lasts as long as the incarnation. The leader proposes it
//! beside the reply that stopped the second run; no caller can send it, and no reply depends on its success.
//!
//! [`Verb`] is part of the client's frozen interface and cannot get a new variant. So the note travels as a renewal of
//! the shadow token, which has no effect, under a principal that no client can have. `seq` carries the incarnation.

use crate::address::Address;
use crate::command::{Command, Renew, Verb};
use crate::formats::FormatRules;
use crate::prevented::Prevented;
use crate::record::Record;
use crate::reply::Reply;
use crate::text::Principal;
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::Transition;

/// The command that notes a stopped run in its record. `None` if the record has no value or has the note already, or if
/// not all nodes support it: `format` is the newest that they do.
#[must_use]
pub fn command(address: &Address, prevented: &Prevented, format: u8) -> Option<Command> {
    let has_value = prevented.value.is_some_and(|value| value.minor_units() > 0);
    (has_value && !prevented.is_protected && FormatRules::of(format).notes_protection()).then(|| {
        let seq = prevented.incarnation.as_u64();
        let renew = Renew { token: Token::NONE, seq, lease_ms: 0, checkpoint: None, mark: false };
        let (principal, address) = (Principal::of_protection(), address.clone());
        Command { format, principal, not_after: None, address, verb: Verb::Renew(renew) }
    })
}

/// Whether a command is such a note.
#[must_use]
pub fn is_note(command: &Command) -> bool {
    incarnation(command).is_some()
}

fn incarnation(command: &Command) -> Option<u64> {
    let Verb::Renew(renew) = &command.verb else { return None };
    let is_note = renew.token.is_none()
        && FormatRules::of(command.format).notes_protection()
        && command.principal.is_protection();
    is_note.then_some(renew.seq)
}

/// Applies a note to the record as stored; `None` for every other command.
pub(crate) fn apply(stored: Option<&Record>, command: &Command, now: LogTime) -> Option<Transition> {
    let incarnation = incarnation(command)?;
    // From the record with expiry applied: replicas differ in what they have already shrunk or reclaimed.
    Some(match stored.and_then(|record| record.settle(now)) {
        Some(record) if record.incarnation.as_u64() == incarnation && !record.is_protected => {
            Transition::put(Reply::Ignored, Record { is_protected: true, ..record.into_owned() })
        }
        _ => Transition::keep(Reply::Ignored),
    })
}
