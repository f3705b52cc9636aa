//! The stand-ins for [the hashes of callers](caller_hash) in metrics and reports. Pure.

use hapax_core::caller_hash;
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher24;
use std::borrow::Cow;

/// A secret of the nodes. They agree on the least, which is the oldest, so a new node changes no stand-in.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PseudonymKey {
    /// When it was drawn, ms since 1970.
    pub made_ms: u64,
    /// Its random bytes.
    pub secret: [u8; 16],
}

impl PseudonymKey {
    /// The text with a keyed digest for each hash, except in the tenants that its reader `may_see`.
    pub fn hide<'a>(&self, text: &'a str, may_see: impl Fn(&str) -> bool) -> Cow<'a, str> {
        let hasher = SipHasher24::new_with_key(&self.secret);
        caller_hash::replace(text, |tenant| {
            (!may_see(tenant)).then(|| format!("{:016x}", hasher.hash(tenant.as_bytes())))
        })
    }
}
