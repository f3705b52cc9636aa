//! The memory of redirects that repeat a request (307, 308).
//!
//! The redirect has done nothing, so its key is released for the request that follows it. A later retry of the first
//! request must still reach the stored answer, although the key now belongs to another path. So the redirect is stored
//! in a record of its own before the key is released, and replayed from there.
//!
//! That record has the same tenant and operation. Its key begins with a zero byte, which no request's key does. If it is
//! lost, a retry gets a mismatch: nothing runs twice.

use super::calls::{Calls, look_up};
use super::fingerprint::{Target, digest_of};
use super::first_sent_from::is_required_by;
use crate::claim::ClaimRequest;
use crate::digest::base32;
use crate::error::Error;
use crate::verbs::check_outcome;
use hapax_core::request::{CompleteAsk, ReleaseAsk};
use hapax_core::{
    Address, Ask, Fingerprint, LogTime, Metadata, Outcome, OutcomeClass, Reply, StateKind, Token,
};

/// The record that stores the redirect of one request with one key, if it got one.
#[derive(Clone, Debug)]
pub(crate) struct Redirect {
    address: Address,
    fingerprint: Fingerprint,
    target: Target,
}

impl Redirect {
    /// The record for the request at `address` with the exact fingerprint `exact`.
    pub(crate) fn new(address: &Address, exact: &[u8; 32], target: Target) -> Self {
        let key = format!("\0redirect:{}", base32(&digest_of([address.key(), exact])));
        let address = crate::address(address.tenant(), address.operation(), key);
        Self {
            address: address.expect("tenant and operation are those of an address, and the key is short"),
            fingerprint: crate::fingerprint::bytes(exact),
            target,
        }
    }

    /// Stores the status and headers of the redirect, unless one is stored. Clients do not read its body.
    pub(crate) async fn store(&self, calls: &impl Calls, metadata: Metadata) {
        if let Err(error) = self.try_store(calls, metadata).await {
            tracing::warn!(%error, "a redirect was not stored: a retry of its request may be a mismatch");
        }
    }

    async fn try_store(&self, calls: &impl Calls, metadata: Metadata) -> Result<(), Error> {
        // After a redirect to HTTPS or to another port, the next request is the same one: it would be redirected for good.
        if metadata.headers.iter().any(|(name, value)| name == "location" && self.target.is_named_by(value)) {
            return Ok(());
        }
        let outcome = Outcome { class: OutcomeClass::Success, result: Vec::new().into(), metadata };
        check_outcome(&outcome)?;
        let Reply::Granted(granted) = self.claim(calls).await? else { return Ok(()) };
        let (address, token) = (self.address.clone(), granted.token);
        let completed =
            calls.ask(Ask::Complete(CompleteAsk { address, token, outcome, retention_ms: None })).await;
        if completed.as_ref().is_err_and(Error::is_definite) {
            self.release(calls, token).await;
        }
        completed.map(drop)
    }

    /// The stored redirect as `Replayed`, or `Spent` once it has expired; `None` if the request got none.
    pub(crate) async fn find(&self, calls: &impl Calls) -> Result<Option<Reply>, Error> {
        if !matches!(look_up(calls, &self.address).await?.state, StateKind::Completed | StateKind::Spent) {
            return Ok(None);
        }
        // Only a claim obeys the policy's mode: under `observe` nothing is replayed.
        match self.claim(calls).await? {
            found @ (Reply::Replayed(_) | Reply::Spent(_)) => return Ok(Some(found)),
            Reply::Granted(granted) => self.release(calls, granted.token).await,
            _ => {}
        }
        Ok(None)
    }

    async fn claim(&self, calls: &impl Calls) -> Result<Reply, Error> {
        let claim = ClaimRequest::new(self.address.clone()).manual_mark().fingerprint(self.fingerprint);
        let mut answer = calls.ask(Ask::Claim(claim.ask(calls.nonce()?))).await;
        if answer.as_ref().is_err_and(is_required_by) {
            // This record guards no effect, so each claim of it is a new request.
            let dated = claim.first_sent(LogTime(calls.wall_ms()));
            answer = calls.ask(Ask::Claim(dated.ask(calls.nonce()?))).await;
        }
        Ok(answer?.reply)
    }

    async fn release(&self, calls: &impl Calls, token: Token) {
        if !token.is_none() {
            let ask = ReleaseAsk { address: self.address.clone(), token, reason: None };
            let _lapses_otherwise = calls.ask(Ask::Release(ask)).await;
        }
    }
}
