//! Decides whether two fingerprints stand for the same request.
//!
//! A request has up to two forms. Every caller sends the *first*, its [`Fingerprint`]. That form may round a number or
//! depend on spelling, but it can never change: stored records have it. A caller may also send the *exact* form, a digest
//! of what the request means. The newest form that both sides have decides, so callers with and without the exact form
//! replay each other's results.
//!
//! The exact form travels in [`Fields`], which nodes of any version accept, or as the second half of a
//! [paired](Fingerprint::paired) fingerprint.

use crate::fingerprint::{Fields, Fingerprint};
use bincode::{Decode, Encode};

/// The first half of the digest of a request's exact form.
pub type Exact = [u8; 16];

/// The forms of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Forms {
    /// The first form.
    pub fingerprint: Fingerprint,
    /// The exact form, if the caller sent one.
    pub exact: Option<Exact>,
}

impl Forms {
    /// The forms that a caller sent.
    #[must_use]
    pub fn of(fingerprint: Fingerprint, fields: &Fields) -> Self {
        let paired = fingerprint.digest.last_chunk().filter(|_| is_paired(&fingerprint));
        Self {
            fingerprint,
            exact: fields.exact().and_then(|digest| digest.first_chunk()).or(paired).copied(),
        }
    }

    /// Whether both stand for the same request.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        if let (Some(ours), Some(theirs)) = (self.exact, other.exact) {
            return ours == theirs;
        }
        let (ours, theirs) = (&self.fingerprint, &other.fingerprint);
        let bytes = if is_paired(ours) || is_paired(theirs) { size_of::<Exact>() } else { ours.digest.len() };
        self.is_comparable(other) && ours.digest[..bytes] == theirs.digest[..bytes]
    }

    /// The digest of a typed request without its fields that are null. One that has none sends no digest of its own for that.
    pub(crate) fn without_nulls<'a>(&'a self, fields: &'a Fields) -> &'a [u8] {
        let whole = self.exact.as_ref().map_or(&self.fingerprint.digest[..], |exact| &exact[..]);
        &fields.without_nulls().map_or(whole, |digest| &digest[..])[..size_of::<Exact>()]
    }

    /// Whether both have a form of the same algorithm.
    #[must_use]
    pub fn is_comparable(&self, other: &Self) -> bool {
        self.exact.is_some() && other.exact.is_some() || self.first_algorithm() == other.first_algorithm()
    }

    fn first_algorithm(&self) -> u8 {
        if is_paired(&self.fingerprint) {
            Fingerprint::ALGORITHM_SHA256_JSON
        } else {
            self.fingerprint.algorithm
        }
    }
}

fn is_paired(fingerprint: &Fingerprint) -> bool {
    fingerprint.algorithm == Fingerprint::ALGORITHM_SHA256_JSON_PAIRED
}
