//! Per-request reports of a layer, for metrics.

use super::service::Shared;
use crate::env::Instant;
use crate::execute::{Ending, Stored};
use crate::http_rules::{KeyPresence, Place, Problem};
use hapax_core::{Payload, Reply};
use std::sync::Arc;
use std::time::Duration;

/// The way in which a request was handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handled {
    /// It ran; its retries get the same response.
    Success,
    /// It ran and was permanently refused; its retries get the same response.
    Rejected,
    /// It ran and failed; its retries get the same response for a short time.
    Error,
    /// It ran and did nothing; its retry runs again.
    Released,
    /// It ran, and it is unknown whether its effect happened: the key is in doubt.
    Unknown,
    /// It got the response of an earlier run.
    Replayed,
    /// It had run before, and its response is not stored.
    Gone,
    /// Another request with its key was running.
    InFlight,
    /// Its key was in doubt.
    InDoubt,
    /// Its key was used with another request.
    Mismatch,
    /// Its key, its caller or its body was not acceptable.
    Refused,
    /// The cluster did not answer, and it did not run.
    Unavailable,
    /// The cluster did not answer, and it ran unprotected.
    Unprotected,
    /// It had no key and needed none, and ran unprotected.
    WithoutKey,
    /// It was gRPC without a key, and ran unprotected.
    Grpc,
}

impl Handled {
    /// All variants.
    pub const ALL: [Self; 15] = [
        Self::Success,
        Self::Rejected,
        Self::Error,
        Self::Released,
        Self::Unknown,
        Self::Replayed,
        Self::Gone,
        Self::InFlight,
        Self::InDoubt,
        Self::Mismatch,
        Self::Refused,
        Self::Unavailable,
        Self::Unprotected,
        Self::WithoutKey,
        Self::Grpc,
    ];

    /// The stable name in snake_case.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Success => "success",
            Self::Rejected => "rejected",
            Self::Error => "error",
            Self::Released => "released",
            Self::Unknown => "unknown",
            Self::Replayed => "replayed",
            Self::Gone => "gone",
            Self::InFlight => "in_flight",
            Self::InDoubt => "in_doubt",
            Self::Mismatch => "mismatch",
            Self::Refused => "refused",
            Self::Unavailable => "unavailable",
            Self::Unprotected => "unprotected",
            Self::WithoutKey => "without_key",
            Self::Grpc => "grpc",
        }
    }

    /// The variant for a request that is not run.
    pub(super) fn by_reply(reply: &Reply) -> Self {
        match reply {
            Reply::Replayed(replayed) if matches!(replayed.result, Payload::Kept(_)) => Self::Replayed,
            Reply::Replayed(_) | Reply::Spent(_) | Reply::TooOld => Self::Gone,
            Reply::InFlight(_) => Self::InFlight,
            Reply::InDoubt(_) => Self::InDoubt,
            Reply::Mismatch(_) => Self::Mismatch,
            _ => Self::Unavailable,
        }
    }

    pub(super) fn by_ending(ending: &Ending<Stored>) -> Self {
        match ending {
            Ending::Success(_) => Self::Success,
            Ending::Rejected(_) => Self::Rejected,
            Ending::Error(_) => Self::Error,
            Ending::TryAgain(_) => Self::Released,
            Ending::Unknown(_) => Self::Unknown,
        }
    }
}

/// The report on one request; see [`IdempotencyLayer::watch`](super::IdempotencyLayer::watch).
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Report {
    /// How the request was handled.
    pub handled: Handled,
    /// If it ran: the latency that the layer added to the service's own time, measured from the last byte of the
    /// request.
    pub added: Option<Duration>,
    /// If it ran under the policy's mode `observe`: the reply that `enforce` would have given instead.
    pub would: Option<&'static str>,
    /// If its whole body was compared although members are chosen or ignored: the reason. A retry that differs in an
    /// ignored member is then a mismatch.
    pub fallback: Option<&'static str>,
    /// Whether it had a key; `None` for gRPC, and if it was refused for another reason than its key before any claim.
    pub key: Option<KeyPresence>,
    /// An option, such as `only`, that names a member or a header which no request has had yet.
    pub unseen: Option<&'static str>,
}

/// Collects a report and sends it when dropped, so that requests of disconnected clients are counted, too.
pub(super) struct Reporter {
    shared: Arc<Shared>,
    begun: Option<Instant>,
    served: Option<Duration>,
    handled: Option<Handled>,
    would: Option<&'static str>,
    fallback: Option<&'static str>,
    key_fault: Option<KeyPresence>,
    unseen: Option<&'static str>,
    first_byte: Option<Instant>,
}

impl Reporter {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        Self {
            shared: Arc::clone(shared),
            begun: None,
            served: None,
            handled: None,
            would: None,
            fallback: None,
            key_fault: None,
            unseen: None,
            first_byte: None,
        }
    }

    /// Notes when the request had arrived completely, and whether its whole body was compared as a fallback.
    pub(super) fn begin(&mut self, arrived: Instant, fallback: Option<&'static str>) {
        self.begun = Some(arrived);
        self.fallback = fallback;
    }

    /// Sets the result; the last call applies.
    pub(super) fn handled(&mut self, handled: Handled) {
        self.handled = Some(handled);
    }

    /// Sets the result of a request that is refused before its claim.
    pub(super) fn refused(&mut self, problem: &Problem) {
        (self.handled, self.key_fault) = (Some(Handled::Refused), problem.key_fault());
    }

    /// Sets the result of a request with a key that is refused for the time at which it was first sent.
    pub(super) fn refused_for_time(&mut self) {
        (self.handled, self.key_fault) = (Some(Handled::Refused), Some(KeyPresence::Present));
    }

    /// Sets the service's own time.
    pub(super) fn served(&mut self, span: Duration) {
        self.served = Some(span);
    }

    /// Notes that the response begins now, before its claim has ended.
    pub(super) fn first_byte(&mut self) {
        self.first_byte = Some(self.shared.now());
    }

    pub(super) fn unseen(&mut self, places: &[Place]) {
        self.unseen = places.first().map(|place| place.option);
    }

    pub(super) fn would(&mut self, reply: &'static str) {
        self.would = Some(reply);
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        // Without a result, the client disconnected before anything had happened.
        let (Some(watch), Some(handled)) = (self.shared.watch(), self.handled) else { return };
        let first_byte = self.first_byte.unwrap_or_else(|| self.shared.now());
        let waited = self.begun.map(|begun| first_byte.saturating_duration_since(begun));
        let added = waited.zip(self.served).map(|(waited, served)| waited.saturating_sub(served));
        let key = match handled {
            Handled::Grpc => None,
            Handled::Refused => self.key_fault,
            Handled::WithoutKey => Some(KeyPresence::Missing),
            _ => Some(KeyPresence::Present),
        };
        let Self { would, fallback, unseen, .. } = *self;
        watch(&Report { handled, added, would, fallback, key, unseen });
    }
}
