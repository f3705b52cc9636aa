//! A key in doubt, and its resolution by what the application finds out.
//!
//! Contract: only [`Finding::NothingHappened`] lets the work run again. The age of a doubt is taken from the log time of
//! the reply that showed it, never from this machine's clock.

use super::payload::omit_result;
use crate::client::Client;
use crate::error::Error;
use crate::replies::InDoubtReply;
use crate::reply::ResolveReply;
use hapax_core::flow::StepKey;
use hapax_core::request::ResolveAsk;
use hapax_core::view::Row;
use hapax_core::{
    Address, Blob, ErrorCode, Label, LogTime, Money, Outcome, OutcomeClass, Reason, Token, Witness,
    caller_hash,
};
use std::fmt::Display;
use std::time::Duration;

/// An attempt whose effect may have happened.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Doubt {
    /// Its tenant, operation and key.
    pub address: Address,
    /// Its fencing token.
    pub token: Token,
    /// Its number, from 1.
    pub attempt: u32,
    /// When it became in doubt.
    pub since: LogTime,
    /// Its recovery point. Only `recover` has it.
    pub checkpoint: Option<Blob>,
    /// The label of its claim. Only `reconcile` has it.
    pub label: Option<Label>,
    /// The value at stake. Only `reconcile` has it.
    pub value: Option<Money>,
    /// Why its holder gave it up. Only `reconcile` has it.
    pub release_reason: Option<String>,
    /// Its revision, if the key names an entity.
    pub revision: Option<u64>,
    /// The step of a flow that it is about.
    pub step: Option<String>,
}

/// What the application has found out about a [`Doubt`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Finding<T> {
    /// It succeeded, with this result.
    Success(T),
    /// It was definitely refused, with this result.
    Rejected(T),
    /// It had no effect and can have none any more: the work may run again.
    NothingHappened,
    /// The key stays in doubt.
    Unknown,
}

impl Doubt {
    /// The key that the work, or that step, got for its provider.
    #[must_use]
    pub fn step_key(&self) -> StepKey {
        StepKey::of(&self.address, self.revision, self.step.as_deref().unwrap_or_default())
    }

    pub(crate) fn of_reply(address: &Address, reply: &InDoubtReply) -> Self {
        Self {
            address: address.clone(),
            token: reply.token,
            attempt: reply.attempt,
            since: reply.since,
            checkpoint: Some(reply.checkpoint.clone()).filter(|point| !point.is_empty()),
            label: None,
            value: None,
            release_reason: None,
            revision: reply.revision,
            step: reply.flow.as_ref().and_then(|flow| flow.step.as_ref()).map(ToString::to_string),
        }
    }

    pub(super) fn of_row(Row { address, view }: Row) -> Option<Self> {
        Some(Self {
            address,
            token: view.token,
            attempt: view.attempt,
            since: view.since?,
            checkpoint: None,
            label: view.detail.as_ref().and_then(|detail| detail.label.clone()),
            value: view.detail.as_ref().and_then(|detail| detail.value),
            release_reason: view.release_reason().map(str::to_owned),
            revision: view.revisions.map(|revisions| revisions.last),
            step: None,
        })
    }

    /// Whether it had been in doubt for `after` at the time of `witness`.
    pub(crate) fn is_due(&self, after: Duration, witness: Option<Witness>) -> bool {
        witness.is_some() && self.due_in(after, witness).is_zero()
    }

    /// How much of `after` was left then.
    pub(crate) fn due_in(&self, after: Duration, witness: Option<Witness>) -> Duration {
        after.saturating_sub(Duration::from_millis(witness.map_or(0, |at| at.time.left_at(self.since))))
    }

    /// The call that records a finding; `None` if it decides nothing.
    pub(crate) fn resolution<T>(
        &self,
        finding: Finding<T>,
        reason: &str,
        outcome: impl FnOnce(OutcomeClass, T) -> Option<Outcome>,
    ) -> Option<ResolveAsk> {
        let outcome = match finding {
            Finding::Success(value) => Some(outcome(OutcomeClass::Success, value)?),
            Finding::Rejected(value) => Some(outcome(OutcomeClass::Rejected, value)?),
            Finding::NothingHappened => None,
            Finding::Unknown => return None,
        };
        let (address, reason) = (self.address.clone(), Reason::new(reason).unwrap_or_default());
        Some(ResolveAsk { address, token: self.token, outcome, retention_ms: None, reason })
    }

    /// Logs why a step towards its resolution failed.
    pub(crate) fn unless_failed<T>(&self, step: Result<T, impl Display>) -> Option<T> {
        let tenant = &*caller_hash::hide(self.address.tenant());
        let (operation, token) = (self.address.operation(), self.token);
        step.inspect_err(|error| {
            tracing::warn!(tenant, operation, %token, %error, "could not resolve a key in doubt");
        })
        .ok()
    }
}

/// Sends a resolution, and returns whether it was taken. If the result exceeds the policy's size limit, records the end without
/// the result.
pub(crate) async fn resolve(client: &Client, mut ask: ResolveAsk, since: LogTime) -> Result<bool, Error> {
    // A doubt whose time has moved on during the lookup stands for a run that the lookup may not have seen.
    if ask.outcome.is_none() {
        return client.resolve_unless_later(ask, since).await;
    }

    let replied = match (client.resolve(ask.clone()).await, &mut ask.outcome) {
        (Err(error), Some(outcome)) if error.code() == ErrorCode::TooLarge => {
            omit_result(outcome);
            client.resolve(ask).await?
        }
        (replied, _) => replied?,
    };
    Ok(replied.reply == ResolveReply::Resolved)
}
