//! The native client of Hapax, a distributed idempotency store: it lets a service perform an operation once, no matter
//! how often and from where it is requested.
//!
//! # Five minutes
//! ```no_run
//! use hapax_client::{Client, ClientConfig, Ending, Executed, address, fingerprint};
//!
//! # async fn ask_the_bank(amount: u64) -> Result<String, std::io::Error> { Ok(String::new()) }
//! # type Error = Box<dyn std::error::Error + Send + Sync>;
//! # async fn example() -> Result<(), Error> {
//! // Any node will do; the client discovers the others and goes straight to each shard's leader.
//! let client = Client::connect(ClientConfig::from_list("127.0.0.1:7401,127.0.0.1:7402")).await?;
//!
//! // Which operation it is (tenant, operation, key), and what it was asked to do (fingerprint).
//! let charge = address("acme", "payments.charge", "order-991:v3")?;
//! let request = fingerprint::json(br#"{"amount": 1234, "currency": "EUR"}"#)?;
//!
//! let executed = client
//!     .execute(charge, request)
//!     .run(|_| async { Ok::<_, Error>(Ending::Success(ask_the_bank(1234).await?)) })
//!     .await?;
//!
//! match executed {
//!     Executed::Fresh(fresh) => println!("charged now: {}", fresh.value),
//!     Executed::Replayed(replay) => println!("charged before: {}", replay.value),
//!     Executed::Mismatch(_) => println!("that key was used for another charge"),
//!     Executed::InDoubt(doubt) => println!("it may have happened; resolve token {}", doubt.token),
//!     other => println!("not now: {}", other.name()),
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Overview
//! | for | see |
//! |---|---|
//! | running an operation once | [`Client::execute`], [`Execution`], [`Ending`], [`Executed`] |
//! | work with several effects | [`flow`]; its transactions need a cargo feature such as `sqlx-postgres` |
//! | the individual verbs | [`Client::claim`], [`Client::renew`], [`Client::complete`], [`Client::release`], [`Client::get`], [`Client::list`], [`Client::resolve`], [`Client::forget`], [`Client::batch`] |
//! | an entity that only moves forwards | [`Execute::revision`], [`Client::claim_revision`], [`Revised`] |
//! | a good key | [`keys`] |
//! | when a request was first sent | [`Execute::first_sent`], [`Execute::first_sent_from_key`], [`first_sent`] |
//! | recognising the same request | [`fingerprint`] |
//! | errors | [`Error`]: definite or indefinite |
//! | limits and timeouts | [`ClientConfig`] |
//! | axum, hyper and tower services | `layer`, with the cargo feature `tower` |
//! | distributed traces | [`Client::with_trace`], or the cargo feature `otel` |
//! | custom clocks, randomness and sockets | [`mod@env`] |
//!
//! # Features
//! - **Routing**: it caches the shard table, follows redirects, and finds the new leader when a node
//!   dies.
//! - **Retries**: every verb is idempotent and may be resent verbatim, so a transient error
//!   is retried until the call's deadline (10 s unless [`Client::within`] says otherwise), with the
//!   same nonce or token. A permanent error is returned at once.
//! - **Pipelining**: calls share one connection per node; queued calls are sent as one frame. At most
//!   3584 claims and reads are in flight per connection; one more is `overloaded`, definite. Verbs that end or extend a
//!   claim have 512 slots of their own. A node that lacks processor time gets fewer claims: the others are tried again for half of
//!   their time, and are then `overloaded`.
//! - **Disconnected callers**: work whose claim was granted runs to completion and is recorded, even if the
//!   future of its caller is dropped, as a web framework does when a customer closes the tab. A
//!   service waits for it with [`Client::drain`] when it shuts down.
//! - **Forks**: in a forked process it reconnects and does not touch what belongs to its parent: calls
//!   in flight and held claims. The child needs a tokio runtime of its own.
//! - **Leases**: counted from the first sending on this process's own clock and given up after nine
//!   tenths, so that a holder stops before another caller may begin.
//!
//! # Limits
//! It cannot make the effect itself happen exactly once: a process may die between the effect and its completion.
//! The mark turns that case into a record in doubt instead of a second run, [`Execution::token`] lets the
//! target system reject a holder that was replaced, and [`Execution::checkpoint`] lets the next attempt continue where
//! the last one stopped.

mod backoff;
mod batch;
mod cache;
mod call;
mod claim;
mod client;
mod config;
mod digest;
pub mod env;
mod error;
mod execute;
pub mod fingerprint;
pub mod first_sent;
pub mod flow;
mod fork;
#[cfg(feature = "tower")]
#[doc(hidden)]
pub mod http_rules;
mod inspect;
pub mod keys;
#[cfg(feature = "tower")]
pub mod layer;
mod lease;
mod link;
mod listing;
mod pool;
mod reply;
mod revised;
mod routes;
mod security;
#[cfg(feature = "testing")]
pub mod testing;
#[doc(hidden)]
pub mod throttle;
mod trace;
mod verbs;

pub use claim::ClaimRequest;
pub use client::{Client, Counters, NodeReport};
pub use config::{CACHE_KEEP_MAX, CacheConfig, ClientConfig};
pub use error::Error;
pub use execute::{
    AttachedExecute, Doubt, Ending, Execute, ExecuteError, Executed, Execution, Finding, Fresh, HoldError,
    Raw, Reconcile, Reconciled, Recorded, RecoveringExecute, Replay, RevisedExecute,
};
#[doc(hidden)]
#[doc(hidden)]
pub use fork::promise_no_forks;
pub use inspect::Inspector;
pub use listing::{ListRequest, Listing, ShardPage};
pub use reply::{
    ClaimReply, CompleteReply, ForgetReply, GetReply, ReleaseReply, RenewReply, Replied, ResolveReply,
};
pub use revised::{Revised, RevisionClaim};

pub use hapax_core::{
    Address, Answer, Ask, Basis, Blob, Dated, ErrorCode, FieldDigest, Fields, Fingerprint, Invalid, Key,
    Label, LogTime, Metadata, Money, Nonce, Omitted, Operation, Outcome, OutcomeClass, Payload, Reason,
    Refusal, Reply, Request, Revision, Revisions, StateKind, Tenant, Token, Trace, TraceParent, View,
    Witness,
};
pub use hapax_core::{command, limits, reply as replies, request, view};
pub use hapax_wire::client::{ShardTable, admin};
pub use hapax_wire::{ClusterId, map, status};

/// A placeholder for a result that is not stored: its length and SHA-256, which identify the result if it is stored
/// elsewhere.
#[must_use]
pub fn omitted(result: &[u8]) -> Payload {
    let length = u64::try_from(result.len()).unwrap_or(u64::MAX);
    Payload::Omitted(Omitted { length, digest: fingerprint::bytes(result).digest })
}

/// Creates an address and checks its three parts.
///
/// # Errors
/// [`Invalid`] names the invalid field.
pub fn address(tenant: &str, operation: &str, key: impl Into<Vec<u8>>) -> Result<Address, Invalid> {
    Ok(Address::new(&Tenant::new(tenant)?, &Operation::new(operation)?, &Key::new(key)?))
}

/// The examples of the guides are compiled, and run if they need no cluster.
#[cfg(all(doctest, feature = "testing", feature = "tower"))]
mod guides {
    #[doc = include_str!("../../../docs/reference/rust.md")]
    struct Reference;
    #[doc = include_str!("../../../docs/guides/layer.md")]
    struct Layer;
    #[doc = include_str!("../../../docs/guides/testing.md")]
    struct Testing;
    #[cfg(feature = "sqlx-postgres")]
    #[doc = include_str!("../../../docs/guides/rust.md")]
    struct Rust;
}
