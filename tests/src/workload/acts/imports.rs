//! Records from elsewhere, imported onto whatever is there.

use super::Worker;
use super::lifecycle::TRIES;
use crate::workload::asks;
use crate::workload::keys::{Key, recall, remember};
use crate::workload::payload::owned;
use crate::workload::rng::Rng;
use hapax_core::portable::{
    PortableCompleted, PortableDoubt, PortableOpen, PortableRequest, PortableSpent, PortableState,
};
use hapax_core::request::ImportAsk;
use hapax_core::{Ask, Blob, Fields, Fingerprint, Forms, Label, LogTime, Portable, Revisions, Token};

/// About as long as the shortest policies keep anything, ms.
const SPAN_MS: u64 = 3000;
/// Further ahead than clocks differ, or log time is held behind them, ms.
const FAR_AHEAD_MS: u64 = 400 * 24 * 3600 * 1000;
/// Longer ago than anything is remembered, ms.
const LONG_AGO_MS: u64 = 400 * 24 * 3600 * 1000;

impl Worker {
    /// A new row, or one of a file that is imported again; then sometimes a caller who meets it.
    pub(super) async fn import(&mut self, key: &Key) {
        let Some(seen) = self.caller.routes.time(key.address.shard(self.caller.shards)) else { return };
        let rng = &mut self.caller.rng;
        let earlier = recall(&key.known.lock().imports, rng).filter(|_| rng.chance(250));
        let ask = earlier.unwrap_or_else(|| row(key, seen, rng));
        remember(&mut key.known.lock().imports, ask.clone());
        self.caller.insist(&asks::request(Ask::Import(ask)), TRIES).await;
        match self.caller.rng.below(3) {
            0 => self.get(key).await,
            1 => self.lifecycle(key).await,
            _ => {}
        }
    }
}

/// A row from about the log time that was `seen`.
fn row(key: &Key, seen: LogTime, rng: &mut Rng) -> ImportAsk {
    let at = LogTime(match rng.below(100) {
        0..2 => seen.0 + FAR_AHEAD_MS,
        2..5 => seen.0.saturating_sub(LONG_AGO_MS),
        5..20 => seen.0 + rng.below(SPAN_MS),
        20..45 => seen.0.saturating_sub(rng.below(2 * SPAN_MS)),
        _ => seen.0.saturating_sub(rng.below(SPAN_MS / 10)),
    });
    let fingerprint = key.other_fingerprint(u8::from(rng.chance(150)));
    let request = match rng.below(10) {
        0 => PortableRequest::Unknown,
        1 => PortableRequest::Any,
        _ => PortableRequest::Known(Forms::of(fingerprint, &Fields::default())),
    };
    let revisions = key.revision(rng).map(|last| {
        let mut below = |parts| rng.chance(parts).then(|| last.checked_sub(rng.between(1, 3))).flatten();
        Revisions { last, current: below(200), floor: below(150) }
    });
    let state = state(key, &fingerprint, at, revisions.is_some(), rng);
    let label = rng.chance(300).then(|| Label::new("from the old table").unwrap_or_default());
    ImportAsk {
        address: key.address.clone(),
        record: Portable { state, request, revisions, label, value: None },
        remember_ms: rng.chance(150).then(|| rng.below(2 * SPAN_MS)),
        dry_run: rng.chance(100),
    }
}

fn state(key: &Key, fingerprint: &Fingerprint, at: LogTime, is_entity: bool, rng: &mut Rng) -> PortableState {
    let outcome = asks::outcome(key, fingerprint, Token::NONE, 2048, rng);
    // An export has its own times.
    let expires_at = rng.chance(250).then(|| at.after(rng.below(SPAN_MS)));
    let forgotten_at = expires_at.map(|time| time.after(rng.below(SPAN_MS)));
    match rng.below(if is_entity { 11 } else { 9 }) {
        0..5 => PortableState::Completed(PortableCompleted { outcome, at, expires_at, forgotten_at }),
        5..7 => {
            let class = rng.chance(850).then_some(outcome.class);
            PortableState::Spent(PortableSpent { class, at, forgotten_at })
        }
        7..9 => {
            let checkpoint =
                rng.chance(300).then(|| owned(&key.address, fingerprint, Token::NONE, b"half way"));
            PortableState::InDoubt(PortableDoubt {
                since: at,
                checkpoint: checkpoint.map(Blob::from).unwrap_or_default(),
            })
        }
        _ => {
            let until = at.after(rng.below(SPAN_MS));
            PortableState::Open(PortableOpen {
                since: at,
                until,
                is_void: rng.chance(500),
                is_marked: false,
                checkpoint: Blob::default(),
            })
        }
    }
}
