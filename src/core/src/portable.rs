//! A record outside of a cluster: what an export returns, and what an import takes.
//!
//! Contract: importing an exported record gives the same state, outcome, request, revisions and times. Tokens, attempts,
//! nonces and traces belong to a cluster, and do not travel.

use crate::address::Address;
use crate::bytes::Blob;
use crate::error::{Invalid, Refusal};
use crate::fingerprint::{Fields, Fingerprint};
use crate::flow::{Flow, Form, Turn};
use crate::forms::Forms;
use crate::limits;
use crate::money::Money;
use crate::nonce::Nonce;
use crate::outcome::{Outcome, OutcomeClass};
use crate::policy::{DURATION_MAX_MS, OnLapse, Policy, Terms};
use crate::record::{Completed, History, InDoubt, Matching, Open, OpenCause, Prior, Record, Spent, State};
use crate::revision::{Revision, Revisions};
use crate::tagged;
use crate::text::{Label, Principal};
use crate::time::LogTime;
use crate::token::Token;
use crate::view::StateKind;
use bincode::{Decode, Encode};
use std::borrow::Cow;

/// A record without what ties it to a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Portable {
    /// What became of the request.
    pub state: PortableState,
    /// Which claims are retries of it.
    pub request: PortableRequest,
    /// Its numbers, if it has revisions. An imported success makes `last` the current one.
    pub revisions: Option<Revisions>,
    /// Free text for operators.
    pub label: Option<Label>,
    /// The value at stake.
    pub value: Option<Money>,
}

/// The request of a portable record. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortableRequest {
    /// It is known, and compared as usual.
    Known(Forms),
    /// It is not known: no claim runs, and none gets the result.
    Unknown,
    /// It is not known, and every claim gets the result.
    Any,
}
tagged!(PortableRequest { 1 => Known(Forms), 2 => Unknown, 3 => Any });

/// The state of a portable record. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PortableState {
    /// It ran, and this is its result.
    Completed(PortableCompleted),
    /// It ran, and there is no result.
    Spent(PortableSpent),
    /// It may have happened.
    InDoubt(PortableDoubt),
    /// No caller holds it, but the next one needs its numbers, its checkpoint or its mark.
    Open(PortableOpen),
    /// A flow that has not ended. It may go further after the export, so an import puts it in doubt as a whole.
    Flow(PortableFlow),
}
tagged!(PortableState {
    1 => Completed(PortableCompleted), 2 => Spent(PortableSpent), 3 => InDoubt(PortableDoubt), 4 => Open(PortableOpen),
    5 => Flow(PortableFlow),
});

/// An operation that ran, with its result.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PortableCompleted {
    /// The outcome.
    pub outcome: Outcome,
    /// When it completed.
    pub at: LogTime,
    /// When its retention ends; by default as the policy says.
    pub expires_at: Option<LogTime>,
    /// When its memory ends; by default as the policy says.
    pub forgotten_at: Option<LogTime>,
}

/// An operation that ran, without its result.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PortableSpent {
    /// How it ended; `None` if it was erased before it ended.
    pub class: Option<OutcomeClass>,
    /// When it completed, or was erased.
    pub at: LogTime,
    /// When its memory ends; by default as the policy says.
    pub forgotten_at: Option<LogTime>,
}

/// An operation that may have happened.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PortableDoubt {
    /// Since when.
    pub since: LogTime,
    /// The recovery point; empty if there is none.
    pub checkpoint: Blob,
}

/// A request without an outcome or a holder.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PortableOpen {
    /// Since when.
    pub since: LogTime,
    /// When the record ends.
    pub until: LogTime,
    /// Whether it has revisions, and the last one certainly changed nothing.
    pub is_void: bool,
    /// Whether the last attempt was marked.
    pub is_marked: bool,
    /// The recovery point; empty if there is none.
    pub checkpoint: Blob,
}

/// A flow that has not ended.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PortableFlow {
    /// Since when it is in its state.
    pub since: LogTime,
    /// Its journal.
    pub flow: Box<Flow>,
}

/// One page of one shard's export, in canonical order.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ExportPage {
    /// The records; at most 1000.
    pub rows: Vec<(Address, Portable)>,
    /// Where the next page starts; `None` at the end. A page may be empty without being the last.
    pub next: Option<Address>,
}

impl PortableState {
    /// The kind of this state.
    #[must_use]
    pub fn kind(&self) -> StateKind {
        match self {
            Self::Completed(_) => StateKind::Completed,
            Self::Spent(_) => StateKind::Spent,
            Self::InDoubt(_) | Self::Flow(_) => StateKind::InDoubt,
            Self::Open(_) => StateKind::Open,
        }
    }

    /// When this state began.
    #[must_use]
    pub fn since(&self) -> LogTime {
        match self {
            Self::Completed(PortableCompleted { at, .. }) | Self::Spent(PortableSpent { at, .. }) => *at,
            Self::InDoubt(PortableDoubt { since, .. })
            | Self::Open(PortableOpen { since, .. })
            | Self::Flow(PortableFlow { since, .. }) => *since,
        }
    }

    fn class(&self) -> Option<OutcomeClass> {
        match self {
            Self::Completed(completed) => Some(completed.outcome.class),
            Self::Spent(spent) => spent.class,
            Self::InDoubt(_) | Self::Open(_) | Self::Flow(_) => None,
        }
    }
}

impl Record {
    /// This record at `now` as an export has it; `None` if it is absent, or if nothing would be lost without it.
    #[must_use]
    pub fn portable(&self, now: LogTime) -> Option<Portable> {
        let mut record = self.settle(now)?;
        // The other runs of a conflict do not travel.
        for run in self.conflicts().iter().flat_map(|conflicts| &conflicts.losers) {
            let since = record.state.since();
            record = Cow::Owned(record.into_owned().standing_for(run, since));
        }
        if let Some(doubt) = record.doubt_of_next_revision(now) {
            return Some(doubt);
        }

        let request = match record.imported {
            None | Some(Matching::Fingerprint) => PortableRequest::Known(record.forms()),
            Some(Matching::Unknown) => PortableRequest::Unknown,
            Some(Matching::Any) => PortableRequest::Any,
        };
        let (revisions, label, value) = (record.revisions(), record.label.clone(), record.value);
        Some(Portable { state: record.portable_state()?, request, revisions, label, value })
    }

    /// What an export has of an entity that stands for a run of an unknown revision: the doubt that its next claim would get.
    fn doubt_of_next_revision(&self, now: LogTime) -> Option<Portable> {
        let own = self.revisions().filter(|_| self.doubts_next_revision())?;
        let highest = own.last.max(own.current.unwrap_or(0));
        let next = (highest + 1).max(own.floor.unwrap_or(0)).min(Revision::MAX);
        Some(Portable {
            state: PortableState::InDoubt(PortableDoubt { since: now, checkpoint: Blob::default() }),
            request: PortableRequest::Unknown,
            revisions: Some(self.history_of_next_request(next, now)?.revisions),
            label: Label::new("this or a later revision may have run in another region").ok(),
            value: None,
        })
    }

    fn portable_state(&self) -> Option<PortableState> {
        let travels = |flow: &&Flow| match self.state {
            State::InDoubt(_) => flow.form == Form::Steps,
            State::Open(_) => flow.has_begun(),
            State::Claimed(_) | State::Completed(_) | State::Spent(_) => true,
        };
        if let Some(flow) = self.flow.as_deref().filter(travels) {
            let mut flow = Box::new(Flow { is_step_in_doubt: false, ..flow.clone() });
            flow.resumed.iter_mut().for_each(|resumed| resumed.position = Token::NONE);
            if let Some(open) = flow.open_step_mut() {
                (open.turn, open.is_repeated) = (Turn::NotReached, true);
            }
            return Some(PortableState::Flow(PortableFlow { since: self.state.since(), flow }));
        }

        let doubt = |since, checkpoint: &Blob| {
            Some(PortableState::InDoubt(PortableDoubt { since, checkpoint: checkpoint.clone() }))
        };
        // A mark counts unless every holder has vouched that nothing happened.
        let open = |open: PortableOpen, mark_counts: bool| {
            let has_numbers =
                self.revisions().is_some_and(|it| it.current.or(it.floor).is_some() || !open.is_void);
            let is_needed = has_numbers || mark_counts || !open.checkpoint.is_empty();
            let is_void = open.is_void && self.history.is_some();
            is_needed.then_some(PortableState::Open(PortableOpen { is_void, ..open }))
        };
        match &self.state {
            State::Claimed(it) if it.marked || self.terms.on_lapse == OnLapse::AlwaysInDoubt => {
                doubt(it.claimed_at, &it.checkpoint)
            }
            State::Claimed(it) => {
                let released = PortableOpen {
                    since: it.claimed_at,
                    until: it.deadline.after(self.terms.abandoned_ms).max(self.kept_until()),
                    is_void: !self.is_uncertain(),
                    is_marked: it.prior.is_marked(),
                    checkpoint: it.checkpoint.clone(),
                };
                open(released, it.prior == Prior::Marked)
            }
            State::Open(it) => {
                let left = PortableOpen {
                    since: it.since,
                    until: self.open_ends_at(it),
                    is_void: self.is_void(),
                    is_marked: it.marked,
                    checkpoint: it.checkpoint.clone(),
                };
                open(left, it.marked && it.cause != OpenCause::Vouched)
            }
            State::InDoubt(it) => doubt(it.since, &it.checkpoint),
            State::Completed(completed) => Some(PortableState::Completed(PortableCompleted {
                outcome: completed.outcome.clone(),
                at: completed.completed_at,
                expires_at: Some(completed.expires_at),
                forgotten_at: self.absent_at(),
            })),
            State::Spent(spent) => Some(PortableState::Spent(PortableSpent {
                class: spent.class,
                at: spent.completed_at,
                forgotten_at: Some(if self.is_erased_doubt() {
                    spent.completed_at.after(DURATION_MAX_MS)
                } else {
                    spent.forgotten_at
                }),
            })),
        }
    }
}

impl Portable {
    /// The size of its result and metadata, or of its checkpoint, in bytes.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        match &self.state {
            PortableState::Completed(completed) => completed.outcome.size_bytes(),
            PortableState::InDoubt(PortableDoubt { checkpoint, .. })
            | PortableState::Open(PortableOpen { checkpoint, .. }) => checkpoint.len(),
            PortableState::Flow(it) => it.flow.size_bytes(),
            PortableState::Spent(_) => 0,
        }
    }

    /// The record that an import by `principal` makes under this policy; apply gives it its token. `remember_ms`
    /// lengthens the memory.
    pub(crate) fn record(
        &self,
        policy: &Policy,
        remember_ms: Option<u64>,
        principal: &Principal,
    ) -> Result<Record, Refusal> {
        self.check(remember_ms)?;
        let mut terms = policy.terms();
        terms.memory_ms = terms.memory_ms.max(remember_ms.unwrap_or(0));
        let state = self.state(policy, remember_ms, &mut terms);
        let unknown = Forms { fingerprint: Fingerprint::EMPTY, exact: None };
        let (forms, matching) = match self.request {
            PortableRequest::Known(forms) => (forms, Matching::Fingerprint),
            PortableRequest::Unknown => (unknown, Matching::Unknown),
            PortableRequest::Any => (unknown, Matching::Any),
        };
        let mut record = Record {
            fingerprint: forms.fingerprint,
            fields: Fields::default(),
            incarnation: Token::NONE,
            token: Token::NONE,
            nonce: Nonce::OF_IMPORT,
            attempt: 1,
            principal: principal.clone(),
            first_trace: None,
            value: self.value,
            label: self.label.clone().filter(|_| !matches!(state, State::Spent(_))),
            terms,
            resolution: None,
            exact: forms.exact,
            release_reason: None,
            is_protected: false,
            history: None,
            imported: Some(matching),
            may_give_up: false,
            state,
            routed: None,
            too_old_at: None,
            flow: if let PortableState::Flow(it) = &self.state { Some(it.flow.clone()) } else { None },
            holder: None,
        };
        record.history = self.revisions.map(|revisions| Box::new(self.history(revisions, &record)));
        Ok(record)
    }

    fn check(&self, remember_ms: Option<u64>) -> Result<(), Refusal> {
        let invalid = |field, why| Err(Invalid::new(field, why).into());
        if remember_ms > Some(DURATION_MAX_MS) {
            return invalid("remember", "longer than ten years");
        }
        // The floor above an imported doubt is one more than a revision.
        let is_too_high = |it: Revisions| {
            it.current.max(Some(it.last)) > Some(Revision::MAX) || it.floor > Some(Revision::MAX + 1)
        };
        if self.revisions.is_some_and(is_too_high) {
            return invalid("revision", "above 2^63-1");
        }
        let is_before = |end: Option<LogTime>, begin| end.is_some_and(|end| end < begin);
        match &self.state {
            PortableState::Completed(it) if it.outcome.metadata.size_bytes() > limits::METADATA_BYTES => {
                Err(Refusal::too_large("metadata", limits::METADATA_BYTES as u64))
            }
            PortableState::Completed(it) if is_before(it.expires_at, it.at) => {
                invalid("expires_at", "before the completion")
            }
            PortableState::Completed(it) if is_before(it.forgotten_at, it.expires_at.unwrap_or(it.at)) => {
                invalid("forgotten_at", "before the end of the retention")
            }
            PortableState::Spent(it) if is_before(it.forgotten_at, it.at) => {
                invalid("forgotten_at", "before the completion")
            }
            PortableState::InDoubt(_) | PortableState::Open(_)
                if self.payload_bytes() > limits::CHECKPOINT_BYTES =>
            {
                Err(Refusal::too_large("checkpoint", limits::CHECKPOINT_BYTES as u64))
            }
            PortableState::Flow(it) if !it.flow.is_valid() || it.flow.is_step_in_doubt => {
                invalid("flow", "is not the journal of an export")
            }
            _ => Ok(()),
        }
    }

    /// The state to store. Times that the record brings win over the policy's, and `terms` follow them.
    fn state(&self, policy: &Policy, remember_ms: Option<u64>, terms: &mut Terms) -> State {
        let (at, class) = (self.state.since(), self.state.class());
        let doubt =
            |checkpoint| State::InDoubt(InDoubt { claimed_at: at, since: at, checkpoint, marked: true });
        let usual_expiry = at.after(policy.clamp_retention(class.unwrap_or(OutcomeClass::Success), None));
        let memory_ms = terms.memory_ms;
        let end = |given: Option<LogTime>, expires_at: LogTime| match given {
            Some(given) => given.max(remember_ms.map_or(given, |ms| expires_at.after(ms))),
            None => expires_at.after(memory_ms),
        };
        let spent =
            |forgotten_at| State::Spent(Spent { class, digest: [0; 16], completed_at: at, forgotten_at });
        match &self.state {
            // As for a holder's outcome: an error may have changed the entity.
            _ if self.revisions.is_some() && class == Some(OutcomeClass::Error) => doubt(Blob::default()),
            PortableState::Completed(it) => {
                let expires_at = it.expires_at.unwrap_or(usual_expiry);
                let forgotten_at = end(it.forgotten_at, expires_at);
                // No claim would get the result. An export has one only if it was resolved, and then has its times.
                let is_unreachable = self.request == PortableRequest::Unknown && it.expires_at.is_none();
                if is_unreachable || it.outcome.result.size_bytes() as u64 > policy.max_result_bytes {
                    return spent(forgotten_at);
                }
                terms.memory_ms = forgotten_at.left_at(expires_at);
                let (outcome, digest) = (it.outcome.clone(), it.outcome.digest());
                State::Completed(Completed { outcome, digest, completed_at: at, expires_at })
            }
            PortableState::Spent(it) => spent(end(it.forgotten_at, usual_expiry)),
            PortableState::InDoubt(it) => doubt(it.checkpoint.clone()),
            // Its row or its provider knows of any later run.
            PortableState::Flow(it) if it.flow.form == Form::OneStep && self.revisions.is_none() => {
                State::Open(Open {
                    cause: OpenCause::Lapsed,
                    since: at,
                    checkpoint: Blob::default(),
                    marked: false,
                })
            }
            PortableState::Flow(_) => doubt(Blob::default()),
            PortableState::Open(it) => {
                terms.abandoned_ms = it.until.left_at(at);
                let (cause, checkpoint) = (OpenCause::Released, it.checkpoint.clone());
                State::Open(Open { cause, since: at, checkpoint, marked: it.is_marked })
            }
        }
    }

    fn history(&self, mut revisions: Revisions, record: &Record) -> History {
        if self.state.class() == Some(OutcomeClass::Success) {
            revisions.current = revisions.current.max(Some(revisions.last));
        }
        let mut history = History::new(revisions);
        if let PortableState::Open(open) = &self.state {
            history.is_uncertain = !open.is_void;
            history.keep_until(open.until);
        } else if revisions.current.is_some() || revisions.floor.is_some() {
            history.keep_until(record.memory_ends_at());
        }
        history
    }
}
