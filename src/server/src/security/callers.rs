//! Identifies callers by certificate or token, and monitors whether they are still accepted.

use hapax_core::{Access, ErrorCode, Principal, Refusal};
use hapax_raft::base::call::Origin;
use hapax_raft::base::security::Security;
use hapax_raft::shard::serve::scheduler::refusals;
use hapax_tls::Peer;
use sha2::{Digest as _, Sha256};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// How often open connections are checked again even without changes: certificates also expire.
const CALLER_RECHECK_INTERVAL: Duration = Duration::from_secs(60);

/// An accepted caller.
#[derive(Clone, Debug, Default)]
pub(crate) struct Identified {
    /// Its name; empty on a node without security.
    pub(crate) principal: Principal,
    /// The address that it connected from.
    from: Option<SocketAddr>,
    /// The certificate of its connection.
    peer: Option<Arc<Peer>>,
    /// The SHA-256 of its token, if it was identified by one.
    token: Option<[u8; 32]>,
}

/// Identifies the caller with this certificate and token. A token takes precedence over the connection's certificate,
/// which may belong to a proxy.
///
/// # Errors
/// `unauthenticated`, definite.
pub(crate) fn identify(
    security: &Security,
    (from, peer): (Option<SocketAddr>, Option<&Arc<Peer>>),
    token: Option<&[u8]>,
) -> Result<Identified, Refusal> {
    let Some(tls) = security.tls() else { return Ok(Identified { from, ..Identified::default() }) };
    let refused = |why: &str| Refusal::definite(ErrorCode::Unauthenticated, why);
    let access = security.access();
    if peer.is_some_and(|peer| access.is_revoked(&peer.digest)) {
        return Err(refused("the certificate was revoked"));
    }
    // An HTTP connection may outlast the certificate that opened it.
    if peer.is_some_and(|peer| !tls.still_trusts(peer)) {
        return Err(refused("the certificate has expired, or its authority is no longer trusted"));
    }
    let token = token.map(|token| Sha256::digest(token).into());
    let principal = match (&token, peer) {
        (Some(digest), _) => {
            access.client_of_token(digest).cloned().ok_or_else(|| refused("unknown token"))?
        }
        (None, Some(peer)) => Principal::new(peer.identity.name.as_str())?,
        (None, None) => return Err(refused("a certificate or a token is required")),
    };
    access.check_listed(&principal)?;
    Ok(Identified { principal, from, peer: peer.cloned(), token })
}

impl Identified {
    /// The connection's data for the audit log.
    pub(crate) fn origin(&self) -> Origin {
        Origin { from: self.from, certificate: self.peer.as_ref().map(|peer| peer.digest) }
    }

    /// Counts one request against this caller's rate.
    ///
    /// # Errors
    /// `overloaded`, definite, if it is beyond the rate.
    pub(crate) fn count_request(&self, security: &Security) -> Result<(), Refusal> {
        match (security.usage(&self.principal), security.access().rate(&self.principal)) {
            (Some(usage), Some(rate)) if usage.may_call(1, rate, tokio::time::Instant::now()) == 0 => {
                Err(refusals::over_rate())
            }
            _ => Ok(()),
        }
    }

    /// Completes when this caller would no longer be accepted, or has lost permissions; returns the reason. Never
    /// completes on a node without security.
    pub(crate) async fn until_distrusted(self, security: Arc<Security>) -> Refusal {
        if security.tls().is_none() {
            return std::future::pending().await;
        }
        let (began, mut changes) = (security.access(), security.changes());
        loop {
            // Whichever happens first.
            let _changed = tokio::time::timeout(CALLER_RECHECK_INTERVAL, changes.changed()).await;
            if let Err(why) = self.check(&security, &began) {
                return Refusal::indefinite(ErrorCode::Unauthenticated, why);
            }
        }
    }

    fn check(&self, security: &Security, began: &Access) -> Result<(), &'static str> {
        let access = security.access();
        if !access.keeps(began, &self.principal) {
            return Err("some of this client's roles were revoked");
        }
        if self.token.is_some_and(|token| access.client_of_token(&token) != Some(&self.principal)) {
            return Err("the token is no longer accepted");
        }
        let trusts = |peer: &Peer| {
            !access.is_revoked(&peer.digest) && security.tls().is_some_and(|tls| tls.still_trusts(peer))
        };
        if !self.peer.as_deref().is_none_or(trusts) {
            return Err("the certificate is no longer accepted");
        }
        Ok(())
    }
}
