//! A short-lived local cache of completed results.
//!
//! Off unless configured. An entry answers only a claim with the same address **and** the same fingerprint, is kept for
//! at most the configured time (never over 60 s) and never past its retention, and its replies are labelled `cached`.
//! The cache does not notice that another client deleted a record: it keeps replaying the result until the entry
//! expires.

use crate::config::CacheConfig;
use crate::env::{Env, Instant};
use hapax_core::reply::Replayed;
use hapax_core::{Address, Ask, Forms, Witness};
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

/// An entry's overhead beyond its payload: a generous estimate of what the maps use.
const ENTRY_BYTES: usize = 256;

/// The cache; without a configuration it stores nothing.
pub(crate) struct Cache {
    bounds: Option<CacheConfig>,
    kept: Mutex<Kept>,
}

#[derive(Default)]
struct Kept {
    entries: HashMap<Address, Entry>,
    /// Entries by age, oldest first, for eviction.
    order: BTreeMap<u64, Address>,
    last: u64,
    bytes: usize,
    /// The time of the last change: a result requested before it may be stale.
    changed: Option<Instant>,
}

/// What a claim must have in common with the one whose result is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CachedRequest {
    pub(crate) forms: Forms,
    /// The digest of its types.
    pub(crate) types: Option<[u8; 32]>,
}

struct Entry {
    number: u64,
    bytes: usize,
    forms: CachedRequest,
    until: Instant,
    replayed: Replayed,
    witness: Option<Witness>,
}

impl Cache {
    pub(crate) fn new(bounds: Option<CacheConfig>) -> Self {
        Self { bounds, kept: Mutex::default() }
    }

    /// The cached result of this exact request.
    pub(crate) fn get(
        &self,
        address: &Address,
        forms: Option<CachedRequest>,
        now: Instant,
    ) -> Option<(Replayed, Option<Witness>)> {
        self.bounds?;
        let mut kept = self.kept.lock();
        let entry = kept.entries.get(address)?;
        if now >= entry.until {
            kept.remove(address);
            return None;
        }
        let same = forms == Some(entry.forms);
        same.then(|| (entry.replayed.clone(), entry.witness))
    }

    /// Stores a replayed result whose request was sent at `asked`.
    pub(crate) fn put(
        &self,
        address: &Address,
        forms: Option<CachedRequest>,
        replayed: &Replayed,
        witness: Option<Witness>,
        asked: Instant,
        wall_ms: u64,
    ) {
        let (Some(bounds), Some(forms), Some(seen)) = (self.bounds, forms, witness) else {
            return;
        };
        // The witness may carry the time of a write long before this read, so the wall clock counts too: the shorter
        // remaining time wins.
        let left_ms = replayed.expires_at.0.saturating_sub(seen.time.0.max(wall_ms));
        let until = asked + bounds.keep.min(Duration::from_millis(left_ms));
        let payload = replayed.result.size_bytes() + replayed.metadata.size_bytes();
        let bytes = ENTRY_BYTES + 2 * address.canonical().len() + payload;
        let mut kept = self.kept.lock();
        kept.remove(address);
        if kept.changed.is_some_and(|changed| asked <= changed) {
            return;
        }
        if left_ms == 0 || bytes > bounds.bytes || bounds.entries == 0 {
            return;
        }
        kept.make_room(bounds.entries - 1, bounds.bytes - bytes);
        kept.last += 1;
        let number = kept.last;
        kept.bytes += bytes;
        kept.order.insert(number, address.clone());
        let entry = Entry { number, bytes, forms, until, replayed: replayed.clone(), witness };
        kept.entries.insert(address.clone(), entry);
    }

    /// Drops the entry of an address whose outcome changed before `now`. Also rejects results requested before that:
    /// their replies may still be in flight.
    pub(crate) fn forget(&self, address: &Address, now: Instant) {
        if self.bounds.is_some() {
            let mut kept = self.kept.lock();
            kept.remove(address);
            kept.changed = kept.changed.max(Some(now));
        }
    }

    /// Returns a guard to hold while `ask` is in flight.
    pub(crate) fn watch<'a>(&'a self, ask: &Ask, env: &'a Env) -> Watch<'a> {
        let changes = matches!(ask, Ask::Forget(_) | Ask::Correct(_)) && self.bounds.is_some();
        Watch { cache: self, env, address: ask.address().filter(|_| changes).cloned() }
    }
}

/// Drops the entry of an address when a verb that changes its outcome ends in any way, cancellation included.
pub(crate) struct Watch<'a> {
    cache: &'a Cache,
    env: &'a Env,
    address: Option<Address>,
}

impl Drop for Watch<'_> {
    fn drop(&mut self) {
        if let Some(address) = &self.address {
            self.cache.forget(address, self.env.now());
        }
    }
}

impl Kept {
    fn make_room(&mut self, entries: usize, bytes: usize) {
        while self.entries.len() > entries || self.bytes > bytes {
            let Some((_, oldest)) = self.order.first_key_value() else { return };
            let oldest = oldest.clone();
            self.remove(&oldest);
        }
    }

    fn remove(&mut self, address: &Address) {
        if let Some(entry) = self.entries.remove(address) {
            self.order.remove(&entry.number);
            self.bytes -= entry.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::{LogTime, Metadata, OutcomeClass};

    fn address(key: &str) -> Address {
        crate::address("t", "o", key).expect("well formed")
    }

    fn replayed(result: &str, expires_at: u64) -> Replayed {
        Replayed {
            class: OutcomeClass::Success,
            result: result.into(),
            metadata: Metadata::default(),
            completed_at: LogTime(500),
            expires_at: LogTime(expires_at),
            attempt: 1,
            first_trace: None,
        }
    }

    fn witness(time: u64) -> Option<Witness> {
        Some(Witness { shard: 0, index: 1, position: 0, time: LogTime(time), basis: hapax_core::Basis::Read })
    }

    fn print(byte: u8) -> Option<CachedRequest> {
        Some(CachedRequest {
            forms: Forms {
                fingerprint: hapax_core::Fingerprint { algorithm: 1, digest: [byte; 32] },
                exact: None,
            },
            types: None,
        })
    }

    fn cache(entries: usize, bytes: usize) -> (Cache, Instant) {
        let bounds = CacheConfig { entries, bytes, keep: Duration::from_secs(10) };
        (Cache::new(Some(bounds)), Instant::now())
    }

    #[test]
    fn it_answers_the_same_request_only() {
        let (cache, now) = cache(10, 1 << 20);
        cache.put(&address("a"), print(1), &replayed("r", 90_000), witness(1000), now, 1000);
        assert_eq!(cache.get(&address("a"), print(1), now).map(|(r, _)| r), Some(replayed("r", 90_000)));
        assert!(cache.get(&address("a"), print(2), now).is_none());
        assert!(cache.get(&address("a"), None, now).is_none());
        let rounded_alike =
            print(1).map(|it| CachedRequest { forms: Forms { exact: Some([2; 16]), ..it.forms }, ..it });
        assert!(cache.get(&address("a"), rounded_alike, now).is_none());
        assert!(cache.get(&address("b"), print(1), now).is_none());
        cache.forget(&address("a"), now);
        assert!(cache.get(&address("a"), print(1), now).is_none());
    }

    #[test]
    fn a_reply_that_was_asked_for_before_a_change_is_not_kept() {
        let (cache, now) = cache(10, 1 << 20);
        let (changed, after) = (now + Duration::from_secs(1), now + Duration::from_secs(2));
        cache.forget(&address("a"), changed);
        for (asked, is_kept) in [(now, false), (changed, false), (after, true)] {
            cache.put(&address("a"), print(1), &replayed("r", 90_000), witness(1000), asked, 1000);
            assert_eq!(cache.get(&address("a"), print(1), after).is_some(), is_kept);
        }
    }

    #[test]
    fn it_keeps_nothing_past_its_time_or_its_retention() {
        let (cache, now) = cache(10, 1 << 20);
        let held = |expires_at, seen, wall_ms, after_ms| {
            cache.put(&address("a"), print(1), &replayed("r", expires_at), witness(seen), now, wall_ms);
            cache.get(&address("a"), print(1), now + Duration::from_millis(after_ms)).is_some()
        };
        assert!(held(90_000, 1000, 1000, 9_999));
        assert!(!held(90_000, 1000, 1000, 10_000));
        assert!(held(3000, 1000, 1000, 1_999));
        assert!(!held(3000, 1000, 1000, 2_000));
        assert!(!held(3000, 1000, 2500, 500));
        assert!(!held(3000, 2500, 1000, 500));
        assert!(!held(3000, 3000, 0, 0));
    }

    #[test]
    fn it_stays_within_its_bounds_and_drops_the_oldest() {
        let (cache, now) = cache(3, 10_000);
        for i in 0..50 {
            cache.put(&address(&format!("{i}")), print(1), &replayed("r", 90_000), witness(1), now, 1);
        }
        let kept = |i: u32| cache.get(&address(&format!("{i}")), print(1), now).is_some();
        assert_eq!((0..50).filter(|i| kept(*i)).collect::<Vec<_>>(), [47, 48, 49]);
        let big = "x".repeat(9_000);
        cache.put(&address("big"), print(1), &replayed(&big, 90_000), witness(1), now, 1);
        assert!(cache.get(&address("big"), print(1), now).is_some());
        let held = cache.kept.lock();
        assert!(held.bytes <= 10_000 && held.entries.len() == held.order.len());
        drop(held);
        cache.put(&address("big"), print(1), &replayed(&"x".repeat(10_000), 90_000), witness(1), now, 1);
        assert!(cache.get(&address("big"), print(1), now).is_none());
    }

    #[test]
    fn without_a_configuration_it_keeps_nothing() {
        let (cache, now) = (Cache::new(None), Instant::now());
        cache.put(&address("a"), print(1), &replayed("r", 90_000), witness(1), now, 1);
        assert!(cache.get(&address("a"), print(1), now).is_none());
    }
}
