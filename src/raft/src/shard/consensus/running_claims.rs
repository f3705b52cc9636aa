//! The running claims of one replica, in memory, for telemetry. Pure.
//!
//! Contract: every replica follows its own apply, so a new leader knows the claims that another has granted. After a start or a
//! snapshot, an earlier claim is known from its next renewal on. No reply depends on this index.

use crate::base::grant_event::{GrantEnd, GrantEvent};
use hapax_core::{Address, Change, LogTime, Record, State, StateKind, Step};
use hapax_store::address_map::AddressMap;
use std::sync::Arc;

/// Further claims are not followed.
const CLAIMS_MAX: usize = 1 << 18;

/// The record of each running claim.
#[derive(Default)]
pub struct RunningClaims(AddressMap<Arc<Record>>);

impl RunningClaims {
    /// Follows the change of a record by an entry of this log time.
    pub(super) fn follow(&mut self, address: &Address, record: Option<&Arc<Record>>, now: LogTime) {
        let is_running = |record: &&Arc<Record>| matches!(&record.state, State::Claimed(it) if !it.deadline.has_passed_at(now));
        match record.filter(is_running) {
            Some(record) if self.0.len() < CLAIMS_MAX || self.0.contains_key(address) => {
                self.0.insert(address.clone(), Arc::clone(record))
            }
            _ => self.0.remove(address),
        };
    }

    /// The lapse of the claim that a command replaces, unless [`RunningClaims::take_lapsed`] has had it.
    pub(super) fn lapse_before(&mut self, step: &Step<'_>) -> Option<GrantEvent> {
        let replaced = step.found.filter(|_| !matches!(step.change, Change::Keep))?;
        lapse(replaced, step.at.time).filter(|_| self.0.remove(&step.command.address).is_some())
    }

    /// Removes the claims whose lease has ended by this time, and returns their ends in address order.
    pub fn take_lapsed(&mut self, now: LogTime) -> Vec<(Address, GrantEvent)> {
        let mut lapsed = Vec::new();
        self.0.retain(|address, record| {
            let event = lapse(record, now);
            lapsed.extend(event.map(|event| (address.clone(), event)));
            event.is_none()
        });
        self.0.shrink_to(4 * self.0.len().max(256));
        lapsed.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        lapsed
    }

    /// Each claim with the time of its grant, in no order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Address, LogTime)> {
        self.0.iter().map(|(address, record)| (address, record.state.since()))
    }

    /// Whether there may be more claims than these.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.0.len() >= CLAIMS_MAX
    }
}

/// The end of a stored claim whose lease is over.
fn lapse(record: &Record, now: LogTime) -> Option<GrantEvent> {
    let State::Claimed(claimed) = &record.state else { return None };
    claimed.deadline.has_passed_at(now).then(|| {
        let is_in_doubt = record.kind_at(claimed.deadline) == StateKind::InDoubt;
        let end = if is_in_doubt { GrantEnd::InDoubt } else { GrantEnd::Lapsed };
        GrantEvent::Ended(end, claimed.deadline.0.saturating_sub(claimed.claimed_at.0))
    })
}
