//! Conversion between values and stored results.

use super::result_shape::{has_renamed_member, read_back};
use crate::error::Error;
use hapax_core::limits::{METADATA_BYTES, RESULT_BYTES};
use hapax_core::{Blob, Invalid, Metadata, Outcome, OutcomeClass};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A result in bytes, for work that does not use JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Raw {
    /// The result's bytes, at most 256 KiB.
    pub result: Blob,
    /// The result's metadata, at most 8 KiB.
    pub metadata: Metadata,
}

impl<B: Into<Blob>> From<B> for Raw {
    fn from(result: B) -> Self {
        Self { result: result.into(), metadata: Metadata::default() }
    }
}

/// The encoder and the decoder of a value.
pub(crate) struct Payload<T> {
    pub(super) encode: fn(&T) -> Result<(hapax_core::Payload, Metadata), Error>,
    pub(crate) decode: fn(&Blob, &Metadata) -> Result<T, Error>,
}

impl<T> Payload<T> {
    /// The outcome to record for a value. A value that cannot be stored, because it is too large or has no byte form,
    /// is recorded without its result: the cluster must know that the work ended, or the next caller would run it
    /// again.
    pub(crate) fn outcome(&self, class: OutcomeClass, value: &T) -> Outcome {
        // The effect has happened nevertheless.
        let omitted = || Outcome { class, result: crate::omitted(&[]), metadata: Metadata::default() };
        self.encoded(class, value).unwrap_or_else(omitted)
    }

    /// The outcome of what a lookup has found. Without a form it has none, so its key stays in doubt.
    pub(crate) fn found(&self, class: OutcomeClass, value: &T) -> Option<Outcome> {
        let outcome = self.encoded(class, value);
        if outcome.is_none() {
            tracing::error!("the result of a lookup cannot be encoded, so its key stays in doubt");
        }
        outcome
    }

    /// `None` if the encoder fails or panics.
    fn encoded(&self, class: OutcomeClass, value: &T) -> Option<Outcome> {
        let (result, metadata) = catch_unwind(AssertUnwindSafe(|| (self.encode)(value))).ok()?.ok()?;
        let fits = result.size_bytes() <= RESULT_BYTES && metadata.size_bytes() <= METADATA_BYTES;
        let mut outcome = Outcome { class, result, metadata };
        if !fits {
            omit_result(&mut outcome);
        }
        Some(outcome)
    }
}

/// Replaces the result by its length and digest, and drops metadata that is itself too large.
pub(crate) fn omit_result(outcome: &mut Outcome) {
    if let Some(bytes) = outcome.result.kept() {
        outcome.result = crate::omitted(bytes.as_slice());
    }
    if outcome.metadata.size_bytes() > METADATA_BYTES {
        outcome.metadata = Metadata::default();
    }
}

pub(crate) fn json<T: Serialize + DeserializeOwned>() -> Payload<T> {
    Payload {
        encode: |value| {
            // NaN would be replayed as `null`.
            let bytes = serde_json::to_vec(value).ok().filter(|_| crate::fingerprint::is_finite(value));
            let bytes = bytes.ok_or(Invalid::new("result", "has no JSON form"))?;
            read_back::<T>(&bytes);
            let content_type = Some("application/json".to_owned());
            Ok((bytes.into(), Metadata { content_type, ..Metadata::default() }))
        },
        decode: |result, _| {
            let value =
                serde_json::from_slice(result.as_slice()).ok().filter(|it| fits(result.as_slice(), it));
            value.ok_or_else(|| Invalid::new("result", "is not the JSON of the requested type").into())
        },
    }
}

/// Whether `value` still has what was `stored`. Optional members would hide a rename as `None`.
fn fits<T: Serialize>(stored: &[u8], value: &T) -> bool {
    let Some(read) = serde_json::to_vec(value).ok().filter(|read| read != stored) else { return true };
    match (serde_json::from_slice(stored), serde_json::from_slice(&read)) {
        (Ok(stored), Ok(read)) => !has_renamed_member(&stored, &read),
        _ => true,
    }
}

pub(super) fn raw() -> Payload<Raw> {
    Payload {
        encode: |raw| Ok((raw.result.clone().into(), raw.metadata.clone())),
        decode: |result, metadata| Ok(Raw { result: result.clone(), metadata: metadata.clone() }),
    }
}

/// A result in its stored form; the work itself may omit it.
#[cfg(feature = "tower")]
#[derive(Clone, Debug)]
pub(crate) struct Stored {
    pub(crate) result: hapax_core::Payload,
    pub(crate) metadata: Metadata,
}

#[cfg(feature = "tower")]
pub(crate) fn stored() -> Payload<Stored> {
    Payload {
        encode: |stored| Ok((stored.result.clone(), stored.metadata.clone())),
        decode: |result, metadata| Ok(Stored { result: result.clone().into(), metadata: metadata.clone() }),
    }
}
