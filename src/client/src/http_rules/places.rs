//! Finds options that name a member or a header which no request has: a misspelt one silently protects nothing.
//!
//! Contract: a place is unseen until one request of its operation has had it, in the life of this process. The memory is
//! bounded; further places count as seen.

use parking_lot::RwLock;
use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// How many places a process watches.
const PLACES_MAX: usize = 16_384;

/// A member or a header that an option names, and whether one request has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The name of the option.
    pub option: &'static str,
    pub(crate) name: String,
    pub(crate) is_present: bool,
}

/// The places that requests have had.
#[derive(Debug, Default)]
pub struct SeenPlaces {
    hasher: BuildHasherDefault<DefaultHasher>,
    is_seen: RwLock<HashMap<u64, bool>>,
}

impl Place {
    /// The options that name places.
    pub const OPTIONS: [&str; 5] = ["key_from", "first_sent_from", "only", "ignore", "fingerprint_headers"];
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` names {:?}, which no request has had yet: check its spelling", self.option, self.name)
    }
}

impl SeenPlaces {
    /// Notes the places of one request, and returns those that are still unseen. Logs each of these once.
    pub fn unseen(&self, operation: &str, mut places: Vec<Place>) -> Vec<Place> {
        places.retain(|place| self.is_unseen(operation, place));
        places
    }

    fn is_unseen(&self, operation: &str, place: &Place) -> bool {
        let id = self.hasher.hash_one((operation, place.option, &place.name));
        if self.is_seen.read().get(&id) == Some(&true) {
            return false;
        }

        let mut all = self.is_seen.write();
        if all.len() >= PLACES_MAX && !all.contains_key(&id) {
            return false;
        }
        let is_seen = all.entry(id).or_insert_with(|| {
            if !place.is_present {
                tracing::warn!(operation, "{place}");
            }
            false
        });
        *is_seen |= place.is_present;
        !*is_seen
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_unseen_until_a_request_of_its_operation_has_it() {
        let seen = SeenPlaces::default();
        let is_unseen = |operation: &str, is_present| {
            !seen
                .unseen(operation, vec![Place { option: "only", name: "/a".to_owned(), is_present }])
                .is_empty()
        };
        assert_eq!([false, false, true, false].map(|it| is_unseen("pay", it)), [true, true, false, false]);
        assert!(is_unseen("refund", false));

        let watched = (0..PLACES_MAX).filter(|n| is_unseen(&n.to_string(), false)).count();
        assert_eq!(watched, PLACES_MAX - 2);
    }
}
