//! Notes in a record that a second run was stopped, so that its value counts as protected once, whichever node leads.
//!
//! Contract: the note changes no reply and no deadline, and lasts as long as the incarnation. The leader proposes it
//! beside the reply that stopped the second run; no caller can send it, and no reply depends on its success.

use crate::address::Address;
use crate::command::{Command, FORMAT, Renew, Verb};
use crate::formats::FormatRules;
use crate::prevented::Prevented;
use crate::record::Record;
use crate::reply::Reply;
use crate::text::Principal;
use crate::token::Token;
use crate::transition::{Transition, VerbInput};
use bincode::enc::{Encode, Encoder};
use bincode::error::EncodeError;

/// The note. Its bytes are those of a renewal of the shadow token, by a principal that no client can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protect {
    /// The incarnation in which a run was stopped.
    pub incarnation: Token,
}

impl Encode for Protect {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let seq = self.incarnation.as_u64();
        Renew { token: Token::NONE, seq, lease_ms: 0, checkpoint: None, mark: false }.encode(encoder)
    }
}

impl Protect {
    /// The verb of a decoded command: a note, if it has the bytes of one.
    pub(crate) fn recognise(verb: Verb, format: u8, principal: &Principal) -> Verb {
        match verb {
            Verb::Renew(Renew { token: Token::NONE, seq, lease_ms: 0, checkpoint: None, mark: false })
                if principal.is_protection() && FormatRules::of(format).notes_protection() =>
            {
                Verb::Protect(Self { incarnation: Token::from(seq) })
            }
            verb => verb,
        }
    }
}

/// The command that notes a stopped run in its record, in this `format`. `None` if the record has no value, or has the note
/// already.
#[must_use]
pub fn command(address: &Address, prevented: &Prevented, format: u8) -> Option<Command> {
    debug_assert!(format <= FORMAT, "a leader proposes no format that it cannot apply");
    let has_value = prevented.value.is_some_and(|value| value.minor_units() > 0);
    (has_value && !prevented.is_protected && FormatRules::of(format).notes_protection()).then(|| Command {
        format,
        principal: Principal::of_protection(),
        not_after: None,
        address: address.clone(),
        verb: Verb::Protect(Protect { incarnation: prevented.incarnation }),
    })
}

/// Whether a command is such a note.
#[must_use]
pub fn is_note(command: &Command) -> bool {
    matches!(command.verb, Verb::Protect(_))
}

pub(crate) fn apply(note: Protect, input: &VerbInput<'_>) -> Transition {
    match input.found {
        Some(record) if record.incarnation == note.incarnation && !record.is_protected => {
            Transition::put(Reply::Ignored, Record { is_protected: true, ..record.clone() })
        }
        _ => Transition::keep(Reply::Ignored),
    }
}
