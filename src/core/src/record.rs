//! The stored state of an address.
//!
//! A record is stored as of its last change. Its state at a log time τ follows from that and τ alone (see
//! [`Record::settle`]): a deadline takes effect as soon as it passes, whether or not anything was written or reclaimed.

pub mod ancestry;
mod bytes;
mod conflict;
mod expiry;
mod flow;
mod history;
mod show;

pub use ancestry::Ancestry;
pub use expiry::Settled;
pub use flow::Standstill;
pub use history::{History, Success};
pub use show::ViewLevel;

use crate::bytes::Blob;
use crate::fingerprint::{Fields, Fingerprint};
use crate::flow::Flow;
use crate::forms::{Exact, Forms};
use crate::holder::Holder;
use crate::money::Money;
use crate::nonce::Nonce;
use crate::outcome::{Outcome, OutcomeClass};
use crate::policy::Terms;
pub use crate::resolution::Resolution;
use crate::tagged;
use crate::text::{Label, Principal, Reason, Trace};
use crate::time::LogTime;
use crate::token::Token;
use bincode::{Decode, Encode};

/// The record of an address, from its first grant until it is absent again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Identifies the granted request.
    pub fingerprint: Fingerprint,
    /// Per-field digests of the granted request; empty once erased.
    pub fields: Fields,
    /// The token of the incarnation's first grant, which identifies the incarnation.
    pub incarnation: Token,
    /// The last token granted.
    pub token: Token,
    /// The nonce of that grant.
    pub nonce: Nonce,
    /// The attempt of that grant, from 1.
    pub attempt: u32,
    /// The last client that claimed; empty if authentication is off.
    pub principal: Principal,
    /// The trace of the incarnation's first grant.
    pub first_trace: Option<Trace>,
    /// The value stated by the last claim.
    pub value: Option<Money>,
    /// The label of the last claim.
    pub label: Option<Label>,
    /// The policy values of the last grant.
    pub terms: Terms,
    /// The last resolution by an operator or reconciler in this incarnation.
    pub resolution: Option<Resolution>,
    /// The exact form of the granted request. Unlike `fields`, it lasts as long as the record.
    pub exact: Option<Exact>,
    /// Why the holder released its claim, while the record is open or in doubt because of that.
    pub release_reason: Option<Reason>,
    /// Whether its value has been counted as [protected](crate::protect) in this incarnation.
    pub is_protected: bool,
    /// The revisions of the entity, if its claims have them.
    pub history: Option<Box<History>>,
    /// Which claims are retries of its request, if it was imported and nothing has been granted since.
    pub imported: Option<Matching>,
    /// Whether its claim may be given up: from a grant that set the mark, until it is renewed or changes its state. A lapse
    /// into doubt does not end this.
    pub may_give_up: bool,
    /// Its changes in both regions, if it was changed under a route.
    pub routed: Option<Box<Ancestry>>,
    /// When its claims are too old, if they say when they were first sent. Once it has ended, it is remembered until then.
    /// Left out if it lasts that long anyway.
    pub too_old_at: Option<LogTime>,
    /// The journal of its steps, until it ends.
    pub flow: Option<Box<Flow>>,
    /// Who got the last grant, if its claim has said so; until it ends.
    pub holder: Option<Box<Holder>>,
    /// The state.
    pub state: State,
}

impl Record {
    /// The forms of the granted request. A grant of format 1 or 2 leaves the exact form among the fields.
    #[must_use]
    pub fn forms(&self) -> Forms {
        let sent = Forms::of(self.fingerprint, &self.fields);
        Forms { exact: self.exact.or(sent.exact), ..sent }
    }

    /// Whether it was erased while it may have happened. It is spent for claims, and is listed with the doubts.
    #[must_use]
    pub fn is_erased_doubt(&self) -> bool {
        matches!(self.state, State::Spent(Spent { class: None, forgotten_at: Spent::NEVER, .. }))
    }
}

/// Which claims are retries of an imported record's request. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Matching {
    /// Those with its fingerprint.
    Fingerprint,
    /// Any of them may be: none runs, and none gets the result.
    Unknown,
    /// All of them.
    Any,
}
tagged!(Matching { 1 => Fingerprint, 2 => Unknown, 3 => Any });

/// The state of a stored record. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// A caller holds it, or held it until its deadline passed.
    Claimed(Claimed),
    /// No caller holds it; the next claim takes it over.
    Open(Open),
    /// The holder's lease lapsed after its effect may have happened.
    InDoubt(InDoubt),
    /// It ran, and the result is stored.
    Completed(Completed),
    /// It ran; the result has expired, but the store remembers that the key was used.
    Spent(Spent),
}
tagged!(State { 1 => Claimed(Claimed), 2 => Open(Open), 3 => InDoubt(InDoubt), 4 => Completed(Completed), 5 => Spent(Spent) });

/// A claim.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Claimed {
    /// When it was granted.
    pub claimed_at: LogTime,
    /// When the lease ends; never moves backwards.
    pub deadline: LogTime,
    /// The last lease granted, ms.
    pub lease_ms: u64,
    /// The recovery point, at most 4 KiB; empty if there is none.
    pub checkpoint: Blob,
    /// The highest renewal sequence number applied; 0 before the first.
    pub renewal_seq: u64,
    /// The no-return mark: the holder declared that the effect may have happened from here on.
    pub marked: bool,
    /// What is known of earlier attempts.
    pub prior: Prior,
    /// The trace of this claim.
    pub trace: Option<Trace>,
}

/// What is known of the earlier attempts of an incarnation. The tags are frozen; the first two are the encoding of the
/// original `bool`, "was the last one marked".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prior {
    /// The last one was not marked, or there was none.
    Unmarked,
    /// The last one was marked: its effect may have happened.
    Marked,
    /// Each holder [vouched](OpenCause::Vouched) that nothing happened; the last one was not marked.
    Vouched,
    /// Each holder vouched that nothing happened; the last one did so after its mark.
    VouchedMarked,
}
tagged!(Prior { 0 => Unmarked, 1 => Marked, 2 => Vouched, 3 => VouchedMarked });

impl Prior {
    /// Whether the last attempt was marked.
    pub(crate) fn is_marked(self) -> bool {
        matches!(self, Self::Marked | Self::VouchedMarked)
    }
}

/// The reason why an open record has no holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenCause {
    /// Its holder released it, but an attempt of the incarnation may have had an effect.
    Released,
    /// Its holder's lease lapsed.
    Lapsed,
    /// It was in doubt and was resolved as not having happened.
    Resolved,
    /// Every holder of the incarnation released its running claim, and none left a checkpoint with a mark: they vouched that
    /// nothing happened, so the next request may be a different one.
    Vouched,
}
tagged!(OpenCause { 1 => Released, 2 => Lapsed, 3 => Resolved, 4 => Vouched });

/// A record without a holder.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Open {
    /// The reason.
    pub cause: OpenCause,
    /// When it became open.
    pub since: LogTime,
    /// The recovery point of the last attempt; empty if there is none.
    pub checkpoint: Blob,
    /// Whether the last attempt was marked.
    pub marked: bool,
}

/// A record that no caller may run again until it is resolved.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct InDoubt {
    /// When the claim was granted; if only the end of the lease is known, that time.
    pub claimed_at: LogTime,
    /// When the lease lapsed, or the holder reported that it does not know the outcome.
    pub since: LogTime,
    /// The recovery point; empty if there is none.
    pub checkpoint: Blob,
    /// Whether the holder declared that the effect may have happened. (Under `always_in_doubt` it may not have.)
    pub marked: bool,
}

/// An operation that ran, with its result.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Completed {
    /// The outcome, as replayed.
    pub outcome: Outcome,
    /// The digest of outcome class, result and metadata.
    pub digest: [u8; 16],
    /// When it completed.
    pub completed_at: LogTime,
    /// When its retention ends.
    pub expires_at: LogTime,
}

/// An operation that ran, of which only the memory is left.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Spent {
    /// How it ended; `None` if it was forgotten before it ended.
    pub class: Option<OutcomeClass>,
    /// The digest of outcome class, result and metadata; zero if there was none.
    pub digest: [u8; 16],
    /// When it completed, or was forgotten.
    pub completed_at: LogTime,
    /// When the memory ends; the record is absent from then on.
    pub forgotten_at: LogTime,
}

impl Spent {
    /// The end of the memory of a doubt that was erased: like any doubt, it does not expire.
    pub const NEVER: LogTime = LogTime(u64::MAX / 2);
    /// What a correction replaces to end such a doubt. No caller sends it by chance.
    pub const ERASED: [u8; 16] = [0xff; 16];
}
