//! The slots of running executions: limited in number, and drained when a service shuts down.
//!
//! An execution takes a slot before it claims, so that no granted claim has to be given up for lack of a slot. It keeps
//! the slot until nothing is left to be sent for it, even if its caller has disconnected.

use crate::env::{self, Instant};
use crate::error::Error;
use hapax_core::{Address, ErrorCode};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::watch;

/// The executions of one client.
#[derive(Debug)]
pub(crate) struct Slots {
    state: watch::Sender<State>,
    limit: usize,
}

#[derive(Debug, Default)]
struct State {
    /// The addresses of running executions, by slot number.
    taken: HashMap<u64, Address>,
    /// The number of the next slot.
    next: u64,
    draining: bool,
}

/// One execution's slot, freed when dropped.
#[derive(Debug)]
pub(crate) struct Slot {
    slots: Arc<Slots>,
    number: u64,
}

impl Slots {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { state: watch::Sender::default(), limit })
    }

    /// Takes a slot for an execution at `address`.
    ///
    /// # Errors
    /// Always definite: `overloaded` over the limit, `unavailable` once the client is draining.
    pub(crate) fn take(self: &Arc<Self>, address: &Address) -> Result<Arc<Slot>, Error> {
        let (mut refusal, mut number) = (None, 0);
        self.state.send_if_modified(|state| {
            if state.draining {
                refusal = Some((ErrorCode::Unavailable, "the client is draining and starts no execution"));
            } else if state.taken.len() >= self.limit {
                refusal = Some((ErrorCode::Overloaded, "too many executions of this client are running"));
            } else {
                number = state.next;
                state.next += 1;
                state.taken.insert(number, address.clone());
            }
            false
        });
        match refusal {
            None => Ok(Arc::new(Slot { slots: Arc::clone(self), number })),
            Some((code, text)) => Err(Error::definite(code, text)),
        }
    }

    /// Refuses new executions and waits until `deadline` for the running ones to end. Returns how many still run.
    pub(crate) async fn drain(&self, deadline: Instant) -> usize {
        self.state.send_modify(|state| state.draining = true);
        let mut state = self.state.subscribe();
        // The sender lives as long as `self` does.
        let _ended_or_late = env::by(deadline, state.wait_for(|state| state.taken.is_empty())).await;
        self.state.borrow().taken.len()
    }

    /// Whether the client is draining and refuses new executions.
    pub(crate) fn is_draining(&self) -> bool {
        self.state.borrow().draining
    }

    /// The addresses of all running executions.
    pub(crate) fn addresses(&self) -> Vec<Address> {
        self.state.borrow().taken.values().cloned().collect()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots.state.send_if_modified(|state| {
            state.taken.remove(&self.number);
            state.taken.is_empty()
        });
    }
}
