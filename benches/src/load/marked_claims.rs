//! Claims that carry the mark, on a cluster that may not know them.
//!
//! Contract: after the first refusal no claim asks for the mark any more, and the worker marks with a request of its own. A
//! caller whose claim fails does not give it up as a client library would: its key is never used again.

use super::import::now;
use super::store::Failure;
use hapax_core::LogTime;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// How long after it is sent a claim may be granted, ms; enough for clocks that differ.
const GRANT_WITHIN_MS: u64 = 60_000;

/// Whether a cluster has refused the mark; clones share that.
#[derive(Clone, Debug, Default)]
pub(super) struct MarkedClaims {
    is_refused: Arc<AtomicBool>,
}

impl MarkedClaims {
    /// The `not_after` for a claim with the mark; `None` if the cluster takes none.
    pub(super) fn not_after(&self) -> Option<LogTime> {
        (!self.is_refused.load(Ordering::Relaxed)).then(|| now().after(GRANT_WITHIN_MS))
    }

    /// Whether this answer refuses the mark, which is then remembered.
    pub(super) fn refuses<T>(&self, answer: &Result<T, Failure>) -> bool {
        let refuses = answer.as_ref().is_err_and(|failure| matches!(&*failure.code, "version" | "invalid"));
        if refuses {
            self.is_refused.store(true, Ordering::Relaxed);
        }
        refuses
    }
}
