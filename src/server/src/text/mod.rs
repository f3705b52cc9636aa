//! Values, times and digests as text, for people and for the HTTP API.

pub(crate) mod currencies;
pub mod printable;
pub(crate) mod quantity;
pub mod times;
pub mod values;

use sha2::{Digest as _, Sha256};

/// The SHA-256 of the bytes, as hex digits.
#[must_use]
pub fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}
