//! The shares that are judged, and the alarm for each.

use super::figures::Figure::{self, *};
use crate::telemetry::report::AlarmKind as Kind;

/// Each key counts once, however often it is retried.
pub(super) const KEYS: &[Figure] = &[Requests, Duplicates, Mismatches];
const CLAIMS: &[Figure] = &[Requests, Retries, Mismatches, OutOfOrder];
/// What is never too high by itself, or never compared with what is usual.
const NONE: f32 = f32::INFINITY;

/// A share that should not rise.
#[derive(Clone, Copy)]
pub(super) struct Measure {
    pub(super) kind: Kind,
    pub(super) cases: Figure,
    pub(super) base: &'static [Figure],
    /// The share that is too high, whatever is usual. At 0, one case is too many.
    pub(super) limit: f32,
    /// The least that counts as its usual share.
    pub(super) floor: f32,
    /// Whether it must last for two and a half minutes: elections and restarts of clients raise it briefly.
    pub(super) must_last: bool,
}

const fn share(kind: Kind, cases: Figure, base: &'static [Figure], limit: f32) -> Measure {
    Measure { kind, cases, base, limit, floor: 0.001, must_last: false }
}

impl Measure {
    const fn lasting(self) -> Self {
        Self { must_last: true, ..self }
    }

    const fn floor(self, floor: f32) -> Self {
        Self { floor, ..self }
    }
}

/// The hit rate, which is also judged for a fall.
pub(super) const HIT_RATE: Measure = share(Kind::Duplicates, Duplicates, KEYS, NONE).floor(0.01).lasting();

/// Retries that outnumber the other claims.
pub(super) const STORM: Measure = share(Kind::Storm, Retries, CLAIMS, 0.5).floor(NONE).lasting();

/// Of two with one kind and subject, the later one names the cause.
pub(super) const MEASURES: [Measure; 22] = [
    share(Kind::Refused, Outages, CLAIMS, 0.5).floor(0.01).lasting(),
    share(Kind::Refused, OutOfOrder, CLAIMS, 0.9).floor(NONE),
    share(Kind::Refused, HolderRefusals, &[Ends, HolderRefusals], 0.1),
    share(Kind::Refused, Refusals, CLAIMS, 0.1),
    share(Kind::Mismatch, Mismatches, KEYS, 0.25),
    share(Kind::LateRetry, Late, CLAIMS, 0.2),
    share(Kind::Failed, EndedInDoubt, &[Ends], 0.1),
    share(Kind::Failed, Failed, &[Ends], 0.1),
    share(Kind::Rejected, Rejected, &[Ends], 0.5),
    share(Kind::Released, Released, &[Ends], 0.5).lasting(),
    share(Kind::Released, Released, &[Ends], 0.5).floor(NONE),
    share(Kind::Abandoned, Lapsed, &[Ends], 0.2).lasting(),
    share(Kind::Abandoned, Lapsed, &[Ends], 0.5).floor(NONE),
    share(Kind::Takeover, Takeovers, &[Requests], NONE).lasting(),
    share(Kind::Fenced, Fenced, &[Ends, Fenced], 0.02),
    share(Kind::Unprotected, WithoutKey, &[Requests], 0.5),
    share(Kind::Unprotected, Unenforced, &[Requests], 0.0).floor(NONE),
    share(Kind::Unprotected, Observed, &[Requests], 0.0).floor(NONE),
    share(Kind::SameContent, SameContent, &[Sampled], 0.15),
    share(Kind::ClockKeys, ClockKeys, &[Requests], 0.5),
    STORM,
    HIT_RATE,
];

/// The states that are judged, and the alarm for each.
pub(super) const STATES: [(Kind, Figure); 6] = [
    (Kind::Stuck, Running),
    (Kind::Stuck, Stuck),
    (Kind::Stuck, Unproven),
    (Kind::Stuck, RunningMs),
    (Kind::InDoubt, Doubts),
    (Kind::InDoubt, DoubtMs),
];

/// The kind of the alarms for which a figure is evidence.
pub(super) fn kind_of(figure: Figure) -> Option<Kind> {
    MEASURES.iter().find(|measure| measure.cases == figure).map(|measure| measure.kind)
}
