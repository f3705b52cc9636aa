//! Limits the memory for what callers send, from a call's arrival to its answer.
//!
//! Queues are bounded by the number of calls, but one call may bring a result of 256 KiB: a few thousand of them take
//! all the memory of a machine. So large payloads share one limit, over all shards and connections of a node.
//!
//! Contract: over the limit, a call is refused as `overloaded`, definite. A payload of up to [`UNCOUNTED_BYTES_MAX`] bytes
//! never is: the limits on the number of calls suffice for it, and large results must not block small ones, renewals and
//! claims.

use hapax_core::{Ask, Blob, ErrorCode, Outcome, Refusal};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Payloads up to this size are not counted, bytes: the maximum size of a checkpoint.
pub const UNCOUNTED_BYTES_MAX: usize = hapax_core::limits::CHECKPOINT_BYTES;

/// The memory that large payloads may take together.
#[derive(Debug)]
pub struct Payloads {
    used: AtomicUsize,
    max: usize,
}

/// A large payload's share of that memory, returned when this is dropped.
#[derive(Debug)]
pub struct Share {
    of: Arc<Payloads>,
    bytes: usize,
}

impl Payloads {
    /// A limit of `max` bytes, none of them used.
    #[must_use]
    pub fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { used: AtomicUsize::new(0), max })
    }

    /// Reserves memory for a call's payload; a small one needs none.
    ///
    /// # Errors
    /// `overloaded`, definite.
    pub fn take(self: &Arc<Self>, ask: &Ask) -> Result<Option<Share>, Refusal> {
        let bytes = size_bytes(ask);
        if bytes <= UNCOUNTED_BYTES_MAX {
            return Ok(None);
        }
        let fits = |used: usize| used.checked_add(bytes).filter(|used| *used <= self.max);
        match self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, fits) {
            Ok(_) => Ok(Some(Share { of: Arc::clone(self), bytes })),
            Err(_) => {
                let text = "the results that wait to be written have reached their memory limit";
                Err(Refusal::definite(ErrorCode::Overloaded, text))
            }
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.of.used.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// The size of a call's payload, without its address and short texts, bytes.
#[must_use]
pub fn size_bytes(ask: &Ask) -> usize {
    match ask {
        Ask::Complete(ask) => ask.outcome.size_bytes(),
        Ask::Resolve(ask) => ask.outcome.as_ref().map_or(0, Outcome::size_bytes),
        Ask::ResolveSeen(ask) => ask.resolve.outcome.as_ref().map_or(0, Outcome::size_bytes),
        Ask::ResolveFlow(ask) => ask.resolve.outcome.as_ref().map_or(0, Outcome::size_bytes),
        Ask::Step(ask) => ask.call.payload_bytes(),
        Ask::Correct(ask) => ask.outcome.size_bytes(),
        Ask::Renew(ask) => ask.checkpoint.as_ref().map_or(0, Blob::len),
        Ask::Import(ask) => ask.record.payload_bytes(),
        Ask::Claim(_)
        | Ask::Release(_)
        | Ask::ReleaseUnknown(_)
        | Ask::GiveUp(_)
        | Ask::Forget(_)
        | Ask::Get(_)
        | Ask::List(_)
        | Ask::Flows(_)
        | Ask::Export(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::request::CompleteAsk;
    use hapax_core::{Address, Key, Metadata, Operation, OutcomeClass, Tenant, Token};

    fn complete(bytes: usize) -> Ask {
        let (tenant, operation) = (Tenant::new("t").unwrap(), Operation::new("op").unwrap());
        let address = Address::new(&tenant, &operation, &Key::new("k").unwrap());
        let result = vec![7; bytes].into();
        let outcome = Outcome { class: OutcomeClass::Success, result, metadata: Metadata::default() };
        Ask::Complete(CompleteAsk { address, token: Token::from(1), outcome, retention_ms: None })
    }

    #[test]
    fn large_payloads_share_a_bound_and_small_ones_always_get_through() {
        let payloads = Payloads::new(100_000);
        let first = payloads.take(&complete(60_000)).unwrap();
        let refusal = payloads.take(&complete(60_000)).unwrap_err();
        assert_eq!((refusal.code, refusal.definite), (ErrorCode::Overloaded, true));
        let second = payloads.take(&complete(30_000)).unwrap();
        assert!(first.is_some() && second.is_some());
        for _ in 0..1_000 {
            assert!(payloads.take(&complete(1_000)).unwrap().is_none());
        }
        drop(first);
        assert!(payloads.take(&complete(60_000)).unwrap().is_some());
        drop(second);
        assert_eq!(payloads.used.load(Ordering::Relaxed), 0);
    }
}
