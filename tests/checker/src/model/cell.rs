//! What may be known of one address.

use super::revisions::Order;
use crate::history::{
    Claim, Class, Field, Fingerprint, Import, Name, Outcome, Payload, Request, Resolve, StateKind,
};
use std::hash::{Hash, Hasher};
use std::ops::Deref;

/// A part of the history, the same only if it is the same place in it.
#[derive(Debug)]
pub(crate) struct Ref<'h, T>(pub(crate) &'h T);

impl<T> Clone for Ref<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Ref<'_, T> {}

impl<T> PartialEq for Ref<'_, T> {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.0, other.0)
    }
}

impl<T> Eq for Ref<'_, T> {}

impl<T> Hash for Ref<'_, T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::ptr::from_ref(self.0).addr().hash(state);
    }
}

impl<T> Deref for Ref<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0
    }
}

/// A moment of log time, known within bounds: at `lo` or later, at `hi` or earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Instant {
    pub(crate) lo: u64,
    pub(crate) hi: u64,
}

impl Instant {
    /// The end of an erased doubt.
    pub(crate) const NEVER: Self = Self { lo: u64::MAX, hi: u64::MAX };

    pub(crate) fn exactly(moment: u64) -> Self {
        Self { lo: moment, hi: moment }
    }

    pub(crate) fn between(lo: u64, hi: u64) -> Self {
        Self { lo, hi }
    }

    /// The later of two.
    pub(crate) fn max(self, other: Self) -> Self {
        Self { lo: self.lo.max(other.lo), hi: self.hi.max(other.hi) }
    }

    /// The earlier of two.
    pub(crate) fn min(self, other: Self) -> Self {
        Self { lo: self.lo.min(other.lo), hi: self.hi.min(other.hi) }
    }

    /// When a duration that begins then is over.
    pub(crate) fn after(self, ms: u64) -> Self {
        Self::between(self.lo.saturating_add(ms), self.hi.saturating_add(ms))
    }

    /// When a duration that ends then began.
    pub(crate) fn before(self, ms: u64) -> Self {
        Self::between(self.lo.saturating_sub(ms), self.hi.saturating_sub(ms))
    }

    /// The same moment, the server having said when it was; none if it cannot be so.
    pub(crate) fn said(self, log_ms: u64) -> Option<Self> {
        (self.lo <= log_ms && log_ms <= self.hi).then(|| Self::exactly(log_ms))
    }

    /// The same deadline, the server having said at `now` that so much is left until it; looked at some time
    /// after, unless `exact`.
    pub(crate) fn left(self, now: Self, left_ms: u64, exact: bool) -> Option<Self> {
        let least = now.lo.saturating_add(left_ms);
        if exact {
            return self.said(least);
        }
        let lo = self.lo.max(least);
        (lo <= self.hi).then(|| Self::between(lo, self.hi))
    }
}

/// An address: what it may hold, and how high its tokens have come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Cell<'h> {
    /// No token of it so far is known to be above this one.
    pub(crate) floor: u64,
    pub(crate) record: Option<Record<'h>>,
}

impl<'h> Cell<'h> {
    pub(crate) const ABSENT: Self = Self { floor: 0, record: None };

    pub(crate) fn with(&self, record: Record<'h>) -> Self {
        Self { floor: self.floor, record: Some(record) }
    }

    pub(crate) fn without(&self) -> Self {
        Self { floor: self.floor, record: None }
    }

    /// The same, its last token having turned out to be this one; unless it cannot be.
    pub(crate) fn bound(&self, token: u64) -> Option<Self> {
        let record = self.record?;
        match record.token {
            Token::Known(known) => (known == token).then_some(*self),
            Token::Unknown { .. } => {
                let fits = token > self.floor && record.token.may_be(token);
                let record = Record { token: Token::Known(token), ..record };
                fits.then_some(Self { floor: token, record: Some(record) })
            }
        }
    }
}

/// The bits of a token below its epoch.
pub(crate) const PLACE_MAX: u64 = (1 << 56) - 1;

/// A position in the entry of a log index, as a token names it.
pub(crate) fn place(index: u64, position: u32) -> u64 {
    index << 12 | u64::from(position.min(0xfff))
}

/// A token, or that nobody was told it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Token {
    Known(u64),
    /// It names a place from the one to the other.
    Unknown {
        places: (u64, u64),
    },
}

impl Token {
    pub(crate) fn may_be(self, token: u64) -> bool {
        match self {
            Self::Known(known) => known == token,
            Self::Unknown { places } => (places.0..=places.1).contains(&(token & PLACE_MAX)),
        }
    }
}

/// What brought a record its last token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Origin<'h> {
    Claim(Ref<'h, Claim>),
    Import(Ref<'h, Import>),
}

impl<'h> Origin<'h> {
    pub(crate) fn is_import(self) -> bool {
        matches!(self, Self::Import(_))
    }

    /// Whether it was imported without its request, so that nobody is given its result.
    pub(crate) fn is_unknown(self) -> bool {
        matches!(self, Self::Import(import) if import.request == Request::Unknown)
    }

    /// Whether a request with this fingerprint counts as its own.
    pub(crate) fn is_request(self, fingerprint: Option<Fingerprint>) -> bool {
        self.fingerprint() == fingerprint || self.is_import() && self.fingerprint().is_none()
    }

    /// Whether it is the same logical call.
    pub(crate) fn is_call(self, claim: &Claim) -> bool {
        matches!(self, Self::Claim(own) if own.nonce == claim.nonce)
    }

    pub(crate) fn fingerprint(self) -> Option<Fingerprint> {
        match self {
            Self::Claim(claim) => claim.fingerprint,
            Self::Import(Ref(Import { request: Request::Known(fingerprint), .. })) => Some(*fingerprint),
            Self::Import(_) => None,
        }
    }

    pub(crate) fn fields(self) -> &'h [Field] {
        match self {
            Self::Claim(Ref(claim)) => &claim.fields,
            Self::Import(_) => &[],
        }
    }

    pub(crate) fn label(self) -> Option<&'h Name> {
        match self {
            Self::Claim(Ref(claim)) => claim.label.as_ref(),
            Self::Import(Ref(import)) => import.label.as_ref(),
        }
    }
}

/// A record, from the last grant or import on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Record<'h> {
    pub(crate) origin: Origin<'h>,
    pub(crate) principal: Ref<'h, Name>,
    /// The trace of the claim whose grant began the incarnation.
    pub(crate) trace: Option<Ref<'h, Name>>,
    pub(crate) token: Token,
    pub(crate) attempt: u32,
    /// Whether every attempt so far released its claim, or still may: none lapsed, or left a checkpoint with a mark.
    pub(crate) vouched: bool,
    /// The last resolve that decided this very token, if there was one.
    pub(crate) verdict: Option<Ref<'h, Resolve>>,
    /// Whether its holder left it in doubt by an error. While that lasts, a view says so in place of an outcome.
    pub(crate) has_failed: bool,
    /// Whether its last release gave a reason. While the state that it left lasts, a view says so in place of an outcome.
    pub(crate) has_reason: bool,
    /// Whether its claim marked it, and nothing but time has changed it since. It counts while it is claimed or in doubt.
    pub(crate) is_unused: bool,
    /// The policy's memory, unless an import gave another.
    pub(crate) memory_ms: u64,
    /// Once it has ended, it is remembered until its claims are too old.
    pub(crate) too_old: Instant,
    pub(crate) order: Option<Order<'h>>,
    pub(crate) stage: Stage<'h>,
}

pub(crate) type Checkpoint<'h> = Option<Ref<'h, Payload>>;

/// Where a record stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stage<'h> {
    Claimed {
        since: Instant,
        deadline: Instant,
        hold_ends: Instant,
        checkpoint: Checkpoint<'h>,
        seq: u64,
        marked: bool,
        prior_mark: bool,
    },
    Open {
        cause: Cause,
        since: Instant,
        ends: Instant,
        checkpoint: Checkpoint<'h>,
        checkpoint_ends: Instant,
        marked: bool,
    },
    InDoubt {
        since: Instant,
        checkpoint: Checkpoint<'h>,
        marked: bool,
    },
    Completed {
        outcome: Ref<'h, Outcome>,
        since: Instant,
        expires: Instant,
    },
    Spent {
        class: Option<Class>,
        outcome: Option<Ref<'h, Outcome>>,
        since: Instant,
        /// From here on a retry begins the memory again.
        late_from: Instant,
        forgotten: Instant,
    },
}

impl Stage<'_> {
    pub(crate) fn kind(&self) -> StateKind {
        match self {
            Self::Claimed { .. } => StateKind::Claimed,
            Self::Open { .. } => StateKind::Open,
            Self::InDoubt { .. } => StateKind::InDoubt,
            Self::Completed { .. } => StateKind::Completed,
            Self::Spent { .. } => StateKind::Spent,
        }
    }

    /// How it ended, if it did.
    pub(crate) fn class(&self) -> Option<Class> {
        match self {
            Self::Completed { outcome, .. } => Some(outcome.class),
            Self::Spent { class, .. } => *class,
            _ => None,
        }
    }
}

/// Why nobody holds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Cause {
    Released,
    Lapsed,
    Resolved,
}

impl Cell<'_> {
    /// A few words for a report.
    pub(crate) fn describe(&self) -> String {
        let Some(record) = self.record else { return format!("it absent, tokens up to {}", self.floor) };
        let between = |moment: &Instant| {
            if moment.lo == moment.hi {
                moment.lo.to_string()
            } else {
                format!("{}..{}", moment.lo, moment.hi)
            }
        };
        let stage = match &record.stage {
            Stage::Claimed { deadline, marked, .. } => {
                format!("claimed until {}, marked {marked}", between(deadline))
            }
            Stage::Open { cause, since, .. } => format!("open ({cause:?}) since {}", between(since)),
            Stage::InDoubt { since, .. } => format!("in doubt since {}", between(since)),
            Stage::Completed { outcome, expires, .. } => {
                format!("completed with {} until {}", outcome.result.digest, between(expires))
            }
            Stage::Spent { forgotten, .. } => format!("spent until {}", between(forgotten)),
        };
        let numbers = record.order.map(|order| format!(", {:?}", order.shown())).unwrap_or_default();
        format!("it {stage} (token {:?}, attempt {}{numbers})", record.token, record.attempt)
    }
}
