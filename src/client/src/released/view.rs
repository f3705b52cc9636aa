//! The parts of a record that get and list return.

use super::converts;
use bincode::{Decode, Encode};
use hapax_core::{Address, LogTime, Outcome, OutcomeClass, Token, ViewLevel, view as protocol};

pub use hapax_core::view::{StateKind, ViewDetail};

/// A record as returned by get: state, token and times; the rest only for a caller with the same fingerprint or the
/// reader role.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct View {
    /// The state.
    pub state: StateKind,
    /// The last token; [`Token::NONE`] if absent.
    pub token: Token,
    /// The number of the last attempt; 0 if absent.
    pub attempt: u32,
    /// When that state began; for a spent record, when it completed or was forgotten.
    pub since: Option<LogTime>,
    /// When that state ends without a command: the end of the lease, the retention or the memory.
    pub until: Option<LogTime>,
    /// Claimed, open, in doubt: whether the (last) attempt was marked.
    pub marked: bool,
    /// How it ended, once completed or spent; only if the caller may see the detail.
    pub class: Option<OutcomeClass>,
    /// The part that only authorised callers see.
    pub detail: Option<ViewDetail>,
}
converts!(View <=> protocol::View {
    state, token, attempt, since, until, marked, class, detail
} added { revisions, imported });

impl View {
    /// The view of an address without a record.
    #[must_use]
    pub fn absent() -> Self {
        protocol::View::absent().into()
    }

    /// Removes what this level does not include.
    pub fn limit(&mut self, level: ViewLevel) {
        let mut view = protocol::View::from(self.clone());
        view.limit(level);
        *self = view.into();
    }

    /// Why the last holder released its claim, if the record is open or in doubt because of that, and the client
    /// [asks for it](crate::Client::with_release_reasons).
    #[must_use]
    pub fn release_reason(&self) -> Option<&str> {
        self.detail.as_ref()?.release_reason(self.state)
    }

    /// The outcome of the operation, if it is stored and the caller may see it.
    #[must_use]
    pub fn outcome(&self) -> Option<&Outcome> {
        self.detail.as_ref()?.own_outcome(self.state)
    }
}

/// One row of a listing.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Row {
    /// The record's address.
    pub address: Address,
    /// The record, without outcome and checkpoint.
    pub view: View,
}
converts!(Row <=> protocol::Row { address, view });

/// One page of one shard's listing, in canonical order.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Page {
    /// The rows; at most 1000.
    pub rows: Vec<Row>,
    /// Where the next page starts; `None` at the end. (A filtered page may be short without being the last.)
    pub next: Option<Address>,
}

impl From<Page> for protocol::Page {
    fn from(Page { rows, next }: Page) -> Self {
        Self { rows: rows.into_iter().map(Into::into).collect(), next }
    }
}

impl From<protocol::Page> for Page {
    fn from(protocol::Page { rows, next }: protocol::Page) -> Self {
        Self { rows: rows.into_iter().map(Into::into).collect(), next }
    }
}
