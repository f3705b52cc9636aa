//! Hapax as a store under load, through its own client.

use super::marked_claims::MarkedClaims;
use super::store::{Claimed, Failure, Store};
use super::tenants::Tenants;
use bytes::Bytes;
use hapax_client::{Client, ClientConfig, CompleteReply, Error, RenewReply, fingerprint};
use hapax_core::request::{ClaimAsk, CompleteAsk, RenewAsk};
use hapax_core::{
    Address, Ask, Blob, Fields, LogTime, Metadata, Nonce, Outcome, OutcomeClass, Reply, Request, Token,
};
use std::sync::Arc;
use std::time::Duration;

/// The default tenant of all keys.
pub const TENANT: &str = "bench/load";
/// Under which operation all keys are.
pub(crate) const OPERATION: &str = "payments.charge";

/// A cluster.
#[derive(Clone)]
pub struct Hapax {
    pub(super) client: Client,
    tenants: Arc<Tenants>,
    marked_claims: MarkedClaims,
}

impl Hapax {
    /// Connects to any of the nodes: `host:port,…`.
    ///
    /// # Errors
    /// When none answers.
    pub async fn connect(nodes: &str, timeout: Duration) -> Result<Self, Error> {
        Self::with(ClientConfig { timeout, ..ClientConfig::from_list(nodes) }, Arc::default()).await
    }

    /// Connects as a configuration says, for other tenants.
    ///
    /// # Errors
    /// When no node answers.
    pub async fn with(config: ClientConfig, tenants: Arc<Tenants>) -> Result<Self, Error> {
        let config = ClientConfig { name: "hapax-bench".to_owned(), ..config };
        Ok(Self { client: Client::connect(config).await?, tenants, marked_claims: MarkedClaims::default() })
    }

    /// How many shards it has.
    #[must_use]
    pub fn shards(&self) -> usize {
        self.client.table().shards.len()
    }

    /// On which of them a key is.
    ///
    /// # Errors
    /// When it cannot be a key.
    pub fn shard_of(&self, key: &str) -> Result<usize, Failure> {
        let shards = u32::try_from(self.shards()).unwrap_or(u32::MAX);
        Ok(self.address(key)?.shard(shards) as usize)
    }

    /// A claim, which asks for the mark if it has `not_after`.
    async fn send_claim(
        &self,
        key: &str,
        caller: [u8; 16],
        not_after: Option<LogTime>,
    ) -> Result<Claimed<Token>, Failure> {
        let ask = ClaimAsk {
            address: self.address(key)?,
            fingerprint: Some(fingerprint::bytes(key.as_bytes())),
            fields: Fields::default(),
            nonce: Nonce::try_from(caller).map_err(|invalid| Failure::new("invalid", invalid))?,
            lease_ms: None,
            wait_ms: 0,
            first_sent: None,
            label: None,
            trace: None,
            value: None,
            revision: None,
            mark: not_after.is_some(),
            resumable: true,
            dated: None,
            is_lasting: false,
            flow: None,
            holder: None,
        };
        let answer = self.client.call(Request { not_after, ask: Ask::Claim(ask) }).await;
        Ok(match answer.map_err(|error| failure(&error))?.reply {
            Reply::Granted(granted) if granted.marked => Claimed::Marked(granted.token),
            Reply::Granted(granted) => Claimed::Granted(granted.token),
            Reply::InFlight(_) => Claimed::Running,
            Reply::Replayed(replayed) => {
                Claimed::Done(Bytes::copy_from_slice(replayed.result.kept().map_or(&[][..], Blob::as_slice)))
            }
            other => Claimed::Other(format!("{other:?}")),
        })
    }

    pub(super) fn address(&self, key: &str) -> Result<Address, Failure> {
        hapax_client::address(self.tenants.of(key), OPERATION, key)
            .map_err(|invalid| Failure { code: "invalid".to_owned(), text: invalid.to_string() })
    }
}

pub(super) fn failure(error: &Error) -> Failure {
    let doubt = if error.is_definite() { "" } else { " (indefinite)" };
    Failure { code: format!("{}{doubt}", error.code().name()), text: error.to_string() }
}

pub(crate) fn success(result: Bytes) -> Outcome {
    Outcome { class: OutcomeClass::Success, result: result.into(), metadata: Metadata::default() }
}

impl Store for Hapax {
    type Token = Token;

    async fn claim(&self, key: &str, caller: [u8; 16]) -> Result<Claimed<Token>, Failure> {
        self.send_claim(key, caller, None).await
    }

    async fn claim_marking(&self, key: &str, caller: [u8; 16]) -> Result<Claimed<Self::Token>, Failure> {
        if let Some(not_after) = self.marked_claims.not_after() {
            let answer = self.send_claim(key, caller, Some(not_after)).await;
            if !self.marked_claims.refuses(&answer) {
                return answer;
            }
        }
        self.claim(key, caller).await
    }

    async fn mark(&self, key: &str, token: &Token) -> Result<bool, Failure> {
        let address = self.address(key)?;
        let ask = RenewAsk { address, token: *token, seq: 1, lease_ms: None, checkpoint: None, mark: true };
        let reply = self.client.renew(ask).await.map_err(|error| failure(&error))?.reply;
        Ok(matches!(reply, RenewReply::Renewed(renewed) if renewed.marked))
    }

    async fn complete(&self, key: &str, token: Token, result: Bytes) -> Result<bool, Failure> {
        let outcome = success(result);
        let ask = CompleteAsk { address: self.address(key)?, token, outcome, retention_ms: None };
        let reply = self.client.complete(ask).await.map_err(|error| failure(&error))?.reply;
        // A copy of a lost reply's request finds what the first one kept.
        Ok(matches!(reply, CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted))
    }
}
