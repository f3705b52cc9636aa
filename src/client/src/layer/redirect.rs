//! The memory of redirects that repeat a request (307, 308).
//!
//! The redirect has done nothing, so its key is released for the request that follows it. A later retry of the first
//! request must still reach the stored answer, although the key now belongs to another path. So the redirect is stored
//! in a record of its own before the key is released, and replayed from there.
//!
//! That record has the same tenant and operation. Its key begins with a zero byte, which no header can carry. If it is
//! lost, a retry gets a mismatch: nothing runs twice.

use super::fingerprint::{Target, digest_of};
use crate::claim::ClaimRequest;
use crate::client::Client;
use crate::digest::base32;
use crate::error::Error;
use crate::reply::ClaimReply;
use hapax_core::request::{CompleteAsk, GetAsk, ReleaseAsk};
use hapax_core::{Address, Fingerprint, Metadata, Outcome, OutcomeClass, StateKind, Token, View};

/// The record that stores the redirect of one request with one key, if it got one.
#[derive(Clone, Debug)]
pub(super) struct Redirect {
    address: Address,
    fingerprint: Fingerprint,
    target: Target,
}

impl Redirect {
    /// The record for the request at `address` with the exact fingerprint `exact`.
    pub(super) fn new(address: &Address, exact: &[u8; 32], target: Target) -> Self {
        let key = format!("\0redirect:{}", base32(&digest_of([address.key(), exact])));
        let address = crate::address(address.tenant(), address.operation(), key);
        Self {
            address: address.expect("tenant and operation are those of an address, and the key is short"),
            fingerprint: crate::fingerprint::bytes(exact),
            target,
        }
    }

    /// Stores the status and headers of the redirect, unless one is stored. Clients do not read its body.
    pub(super) async fn store(&self, client: &Client, metadata: Metadata) -> Result<(), Error> {
        // After a redirect to HTTPS or to another port, the next request is the same one: it would be redirected for good.
        if metadata.headers.iter().any(|(name, value)| name == "location" && self.target.is_named_by(value)) {
            return Ok(());
        }
        let ClaimReply::Granted(granted) = self.claim(client).await? else { return Ok(()) };
        let outcome = Outcome { class: OutcomeClass::Success, result: Vec::new().into(), metadata };
        let (address, token) = (self.address.clone(), granted.token);
        let completed = client.complete(CompleteAsk { address, token, outcome, retention_ms: None }).await;
        if completed.as_ref().is_err_and(Error::is_definite) {
            self.release(client, token).await;
        }
        completed.map(drop)
    }

    /// The stored redirect as `Replayed`, or `Spent` once it has expired; `None` if the request got none.
    pub(super) async fn find(&self, client: &Client) -> Result<Option<ClaimReply>, Error> {
        if !matches!(look_up(client, &self.address).await?.state, StateKind::Completed | StateKind::Spent) {
            return Ok(None);
        }
        // Only a claim obeys the policy's mode: under `observe` nothing is replayed.
        match self.claim(client).await? {
            found @ (ClaimReply::Replayed(_) | ClaimReply::Spent(_)) => return Ok(Some(found)),
            ClaimReply::Granted(granted) => self.release(client, granted.token).await,
            _ => {}
        }
        Ok(None)
    }

    async fn claim(&self, client: &Client) -> Result<ClaimReply, Error> {
        Ok(client.claim(ClaimRequest::new(self.address.clone()).fingerprint(self.fingerprint)).await?.reply)
    }

    async fn release(&self, client: &Client, token: Token) {
        if !token.is_none() {
            let ask = ReleaseAsk { address: self.address.clone(), token, reason: None };
            let _lapses_otherwise = client.release(ask).await;
        }
    }
}

/// The state of a record.
pub(super) async fn look_up(client: &Client, address: &Address) -> Result<View, Error> {
    let ask = GetAsk { address: address.clone(), fingerprint: None, wait_ms: 0, stale: false };
    let crate::reply::GetReply::State(view) = client.get(ask).await?.reply;
    Ok(*view)
}
