//! Providers that fail before or after an effect, and that a call may reach after its caller has given up.
//!
//! Contract: they keep to what the steps of the program assume. Only the provider of charges knows keys, and only for a while.

use super::ledger::{Effect, Ledger};
use super::pause;
use crate::clock::ClientClock;
use hapax_client::Finding;
use hapax_client::env::Clock as _;
use hapax_client::flow::{Failure, StepKey};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The longest time that a call is on its way, ms.
pub(super) const ON_ITS_WAY_MS: u64 = 400;
/// How long the key of a charge is known, ms.
pub(super) const KEYS_KEPT_MS: u64 = 12_000;

/// The providers, as one attempt at an order reaches them.
#[derive(Clone)]
pub(super) struct Providers {
    ledger: Arc<Mutex<Ledger>>,
    is_dead: Arc<AtomicBool>,
    order: usize,
    fence: u64,
}

/// What becomes of a call.
enum Fate {
    Answered,
    Unreachable,
    Lost,
    AnswerLost,
    /// It arrives after its caller has given up.
    Late,
}

impl Providers {
    pub(super) fn new(ledger: &Arc<Mutex<Ledger>>, is_dead: &Arc<AtomicBool>, order: usize) -> Self {
        let fence = ledger.lock().accounts[order].fence;
        Self { ledger: Arc::clone(ledger), is_dead: Arc::clone(is_dead), order, fence }
    }

    /// Asks for an effect, and returns its receipt.
    pub(super) async fn call(&self, effect: Effect, key: StepKey) -> Result<u64, Failure> {
        let (fate, way_ms) = self.draw();
        match fate {
            _ if self.is_dead.load(Ordering::Relaxed) => {}
            Fate::Unreachable => return Err(Failure::nothing_happened("no connection")),
            Fate::Lost => {}
            Fate::Answered => return self.clone().arrive(effect, key, way_ms).await,
            Fate::AnswerLost => drop(self.clone().arrive(effect, key, way_ms).await),
            Fate::Late => drop(tokio::spawn(self.clone().arrive(effect, key, way_ms))),
        }
        Err("no answer".into())
    }

    pub(super) fn look_up(&self, effect: Effect) -> Finding<u64> {
        let (fate, _) = self.draw();
        let mut ledger = self.ledger.lock();
        let (finding, what) = match (fate, ledger.accounts[self.order].receipt(effect)) {
            (Fate::Lost, _) => (Finding::Unknown, "lookups that failed"),
            (_, Some(receipt)) => (Finding::Success(receipt), "lookups that found it"),
            (_, None) => (Finding::NothingHappened, "lookups that found nothing"),
        };
        ledger.count(what);
        finding
    }

    /// A value that differs each time.
    pub(super) fn quote(&self) -> u64 {
        self.ledger.lock().random.below(1 << 20)
    }

    fn draw(&self) -> (Fate, u64) {
        let mut ledger = self.ledger.lock();
        let fate = match ledger.random.below(20) {
            _ if ledger.is_calm => Fate::Answered,
            0..=2 => Fate::Unreachable,
            3 | 4 => Fate::Lost,
            5 => Fate::AnswerLost,
            6 => Fate::Late,
            _ => Fate::Answered,
        };
        let longest_ms = if ledger.has_wrong_clocks || ledger.is_calm { 1 } else { ON_ITS_WAY_MS };
        (fate, ledger.random.below(longest_ms))
    }

    async fn arrive(self, effect: Effect, key: StepKey, way_ms: u64) -> Result<u64, Failure> {
        pause(way_ms).await;
        let (now_ms, mut ledger) = (ClientClock.boot_ms(), self.ledger.lock());
        let receipt = ledger.random.below(1 << 20);
        let until_ms = if ledger.has_wrong_clocks { u64::MAX } else { now_ms + KEYS_KEPT_MS };

        let account = &mut ledger.accounts[self.order];
        if account.fence != self.fence {
            return Err("it is cancelled".into());
        }
        if effect == Effect::Charge {
            if account.order.is_declined() {
                return Err(Failure::reject("declined"));
            }
            if let Some((.., known)) = account.keys.iter().copied().find(|it| it.0 == key && now_ms < it.1) {
                ledger.count("repeats that the provider knew");
                return Ok(known);
            }
            account.keys.push((key, until_ms, receipt));
        }

        account.effects.push((effect, receipt));
        ledger.count(if effect == Effect::Pickup { "pickups" } else { "other effects" });
        Ok(receipt)
    }
}
