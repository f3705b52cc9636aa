//! The key that a step gives to its provider, and under which a transaction inserts its row.
//!
//! Contract: it follows from address, revision and name alone, and never changes.

use crate::address::Address;
use bincode::{Decode, Encode};
use sha2::{Digest, Sha256};
use std::fmt;

/// A UUID. It has the form of version 4, since some providers take no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct StepKey([u8; 16]);

impl StepKey {
    /// The key of a step. Work without steps has the empty name.
    #[must_use]
    pub fn of(address: &Address, revision: Option<u64>, name: &str) -> Self {
        let revision = revision.map(|it| it.to_string()).unwrap_or_default();
        let (tenant, operation) = address.tenant_and_operation();

        let mut hash = Sha256::new_with_prefix("hapax step key");
        for part in [tenant, operation, address.key(), revision.as_bytes(), name.as_bytes()] {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }

        let hash = hash.finalize();
        Self(uuid::Builder::from_random_bytes(std::array::from_fn(|at| hash[at])).into_uuid().into_bytes())
    }
}

impl fmt::Display for StepKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        uuid::Uuid::from_bytes(self.0).fmt(f)
    }
}
