//! Fingerprints: they decide whether two requests with one key are the same request.
//!
//! A key reused with another fingerprint is refused as a mismatch, never answered with the other request's result.
//! Include everything that identifies the operation (amount, payee, version), and leave out what may differ between
//! genuine retries (a timestamp, a trace id).
//!
//! - [`bytes()`]: over raw bytes.
//! - [`json`]: over a JSON text's meaning: key order, whitespace and the spelling of numbers and
//!   escapes do not matter. Numbers are never rounded.
//! - [`json_fields`]: over chosen fields of one, with a digest of each, so that a mismatch names
//!   the fields that differ.
//!
//! Fingerprints are stored. A plain SHA-256 does not protect data that can be guessed; [`Print::keyed`] does.

mod canonical;
mod decimal;
pub(crate) mod document;
mod fields;
mod finite;
mod rewrite;
mod strict;
mod type_names;

pub use canonical::canonical;
pub use fields::{Print, json_fields};
pub(crate) use finite::is_finite;

use crate::digest::sha256;
use document::Document;
use hapax_core::{Fields, Fingerprint, Invalid};
use serde::Serialize;

/// Computes a fingerprint over raw bytes.
///
/// ```
/// use hapax_client::fingerprint::bytes;
/// assert_eq!(bytes(b"charge 12.34 EUR"), bytes(b"charge 12.34 EUR"));
/// assert_ne!(bytes(b"charge 12.34 EUR"), bytes(b"charge 12.35 EUR"));
/// ```
#[must_use]
pub fn bytes(bytes: &[u8]) -> Fingerprint {
    Fingerprint { algorithm: Fingerprint::ALGORITHM_SHA256_BYTES, digest: sha256(bytes) }
}

/// Computes a fingerprint over the canonical form of a JSON text.
///
/// ```
/// use hapax_client::fingerprint::json;
/// assert_eq!(json(br#"{"a": 1, "b": "x"}"#)?, json(br#"{ "b":"\u0078", "a":1.0 }"#)?);
/// assert_ne!(json(br#"{"a": 1}"#)?, json(br#"{"a": "1"}"#)?);
/// # Ok::<(), hapax_client::Invalid>(())
/// ```
///
/// Numbers are compared as exact decimals of any size, and text as code points: `é` written as one code point and as two
/// are different. A byte order mark is skipped.
///
/// # Errors
/// [`Invalid`] names `body` if it is not JSON, is nested more than 128 deep, or has an object with a duplicate key.
pub fn json(text: &[u8]) -> Result<Fingerprint, Invalid> {
    Ok(Digests::of_text(text)?.paired())
}

/// The canonical form of a JSON text, within the limits of [`canonical`].
fn canonical_text(text: &[u8]) -> Result<Vec<u8>, Invalid> {
    Ok(Document::rounded(text)?.root().within_limits()?.0.to_vec())
}

/// Computes the fingerprint of a value's JSON, as [`json`] does, and a digest of the names of its types. So `Debit(5)` is not
/// `Credit(5)`. Those names are the ones that serde reports, and are compared only with a record that has them too.
///
/// A field that is `None` differs from an absent one, since it may be all that tells two variants of an untagged enum apart. Give a
/// new optional field `#[serde(skip_serializing_if = "Option::is_none")]`, so that retries match across its deployment.
///
/// # Errors
/// [`Invalid`] names `body` if the value has no JSON form, as NaN and infinities have none, is nested too deep, or is only
/// `null`.
pub fn of<T: Serialize + ?Sized>(value: &T) -> Result<Print, Invalid> {
    // A `Value` widens `f32`, as stored fingerprints do; only a text holds integers beyond 64 bits.
    let text = match serde_json::to_value(value) {
        Ok(value) => serde_json::to_vec(&value),
        Err(_) => serde_json::to_vec(value),
    };
    let text = text.ok().filter(|_| is_finite(value)).ok_or(Invalid::new("body", "has no JSON form"))?;
    let fingerprint = json(&text)?;

    let fields = match type_names::digest(value) {
        Some(digest) => Fields::default().with_types("rust", digest)?,
        // A lookup that has missed would make all requests the same.
        None if text == b"null" => {
            return Err(Invalid::new(
                "body",
                "is null: pass the request, or a constant if there is nothing to compare",
            ));
        }
        None => Fields::default(),
    };
    Ok(Print { fingerprint, fields })
}

/// The digests of the two [forms](hapax_core::forms) of a JSON value. They differ only if a double rounds one of its
/// numbers.
#[derive(Clone, Copy)]
struct Digests {
    rounded: [u8; 32],
    exact: [u8; 32],
}

impl Digests {
    fn of_text(text: &[u8]) -> Result<Self, Invalid> {
        let document = Document::exact(text)?;
        Ok(Self::of(sha256(document.root().0), document, || Ok(sha256(&canonical_text(text)?))))
    }

    /// Those of a part of a document. One beyond the limits of the rounded form has the exact one in its place.
    fn of(exact: [u8; 32], document: Document, rounded: impl FnOnce() -> Result<[u8; 32], Invalid>) -> Self {
        let may_round = document.may_round;
        drop(document);
        Self { rounded: may_round.then(rounded).and_then(Result::ok).unwrap_or(exact), exact }
    }

    /// The first form, which nodes and callers of every version compare.
    fn first(self) -> Fingerprint {
        Fingerprint { algorithm: Fingerprint::ALGORITHM_SHA256_JSON, digest: self.rounded }
    }

    /// Both forms in one fingerprint.
    fn paired(self) -> Fingerprint {
        if self.rounded == self.exact {
            self.first()
        } else {
            Fingerprint::paired(&self.rounded, &self.exact)
        }
    }
}

#[cfg(test)]
mod tests;
