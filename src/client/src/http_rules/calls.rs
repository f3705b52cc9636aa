//! The way to the cluster: a client's connections, or a node's own router.

use crate::env::Instant;
use crate::error::Error;
use crate::verbs::unexpected_reply;
use hapax_core::request::GetAsk;
use hapax_core::{Address, Answer, Ask, Nonce, Reply, View};
use std::future::Future;

/// Makes calls for one request.
pub trait Calls: Sync {
    /// Makes one call. An error of the protocol is returned as `Err`.
    fn ask(&self, ask: Ask) -> impl Future<Output = Result<Answer, Error>> + Send;

    /// A new random nonce.
    ///
    /// # Errors
    /// If the machine's random source fails.
    fn nonce(&self) -> Result<Nonce, Error>;

    /// Now, on the monotonic clock.
    fn now(&self) -> Instant;

    /// Now, in milliseconds since 1970.
    fn wall_ms(&self) -> u64;
}

/// The state of a record.
pub(crate) async fn look_up(calls: &impl Calls, address: &Address) -> Result<View, Error> {
    let ask = GetAsk { address: address.clone(), fingerprint: None, wait_ms: 0, stale: false };
    match calls.ask(Ask::Get(ask)).await?.reply {
        Reply::State(view) => Ok(*view),
        other => Err(unexpected_reply(other)),
    }
}
