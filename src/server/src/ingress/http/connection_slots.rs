//! The connection slots of the HTTP API.
//!
//! Contract: the number of connections is limited. An authenticated client keeps its slot, and has at most half of
//! them. If all slots are taken, the oldest unauthenticated connection is closed for a new one. On a node without
//! security, clients cannot be distinguished. A connection beyond these limits serves only a holder, and is then closed.

use hapax_core::{ErrorCode, Principal, Refusal};
use hapax_raft::base::client_usage::Used;
use hapax_raft::base::security::Security;
use hapax_tls::Peer;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

/// The time limit for closing a connection to free its slot.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(1);

/// An open connection.
#[derive(Default)]
pub(super) struct Connection {
    /// The peer's address.
    pub(super) from: Option<SocketAddr>,
    /// The certificate that the peer has presented.
    pub(super) peer: Option<Arc<Peer>>,
    /// The total number of slots.
    slots: usize,
    /// Whether it has got none of them.
    pub(super) is_spare: bool,
    is_known: AtomicBool,
    used: Mutex<Option<Used>>,
}

impl Connection {
    pub(super) fn new(from: SocketAddr, peer: Option<Peer>, slots: usize) -> Arc<Self> {
        Arc::new(Self { from: Some(from), peer: peer.map(Arc::new), slots, ..Self::default() })
    }

    /// One for which there is no slot.
    pub(super) fn spare(from: SocketAddr, peer: Option<Peer>) -> Arc<Self> {
        Arc::new(Self { from: Some(from), peer: peer.map(Arc::new), is_spare: true, ..Self::default() })
    }

    /// Records the client of the connection. Behind a proxy, every request may be from a different client; the first
    /// one counts.
    ///
    /// # Errors
    /// `overloaded` if it has no slot, or this client already has half of all slots.
    pub(super) fn belongs_to(&self, principal: &Principal, security: &Security) -> Result<(), Refusal> {
        if self.is_spare {
            return Err(Refusal::definite(
                ErrorCode::Overloaded,
                "the node has reached its connection limit",
            ));
        }
        if self.is_known.load(Ordering::Acquire) {
            return Ok(());
        }
        if let Some(usage) = security.usage(principal) {
            let used = usage.connect_http(self.slots).ok_or_else(|| {
                let text = "this client has half of the connections of the node's HTTP API";
                Refusal::definite(ErrorCode::Overloaded, text)
            })?;
            *self.used.lock() = Some(used);
        }
        self.is_known.store(true, Ordering::Release);
        Ok(())
    }
}

/// An unauthenticated connection, which may have to be closed.
struct Stranger {
    connection: Weak<Connection>,
    end: oneshot::Sender<()>,
}

impl Stranger {
    fn is_one(&self) -> bool {
        !self.end.is_closed()
            && self.connection.upgrade().is_some_and(|it| !it.is_known.load(Ordering::Acquire))
    }
}

/// The connection slots of a port.
pub(super) struct ConnectionSlots {
    /// The total number of slots.
    pub(super) count: usize,
    free: Arc<Semaphore>,
    strangers: Mutex<VecDeque<Stranger>>,
}

impl ConnectionSlots {
    pub(super) fn new(count: usize) -> Self {
        Self { count, free: Arc::new(Semaphore::new(count)), strangers: Mutex::default() }
    }

    /// A slot, once one is free.
    pub(super) async fn next_free(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.free).acquire_owned().await.ok()
    }

    /// A free slot.
    fn try_take(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.free).try_acquire_owned().ok()
    }

    /// A slot for a possibly unauthenticated connection, and a notification when it is needed for another one; `None`
    /// if all other connections are authenticated.
    pub(super) async fn take(
        &self,
        connection: &Arc<Connection>,
    ) -> Option<(OwnedSemaphorePermit, oneshot::Receiver<()>)> {
        let slot = match self.try_take() {
            Some(slot) => slot,
            None => {
                let oldest = {
                    let mut strangers = self.strangers.lock();
                    strangers.retain(Stranger::is_one);
                    strangers.pop_front()
                };
                let _ended_by_itself = oldest?.end.send(());
                timeout(EVICTION_TIMEOUT, Arc::clone(&self.free).acquire_owned()).await.ok()?.ok()?
            }
        };
        let (end, needed) = oneshot::channel();
        let mut strangers = self.strangers.lock();
        if strangers.len() > 2 * self.count {
            strangers.retain(Stranger::is_one);
        }
        strangers.push_back(Stranger { connection: Arc::downgrade(connection), end });
        Some((slot, needed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_oldest_stranger_gives_way_and_who_is_known_stays() {
        let (slots, security) = (ConnectionSlots::new(2), Security::open());
        let open = || Connection::new(([127, 0, 0, 1], 1).into(), None, 2);
        let know = |it: &Connection, name: &str| it.belongs_to(&Principal::new(name).unwrap(), &security);
        let [known, stranger, third] = [open(), open(), open()];
        let (_slot, mut is_needed) = slots.take(&known).await.unwrap();
        know(&known, "ann").unwrap();
        assert!(know(&third, "ann").is_err(), "half of the slots are one");
        let (slot, needed) = slots.take(&stranger).await.unwrap();
        let gone = tokio::spawn(async move {
            needed.await.unwrap();
            drop(slot);
        });
        let _third = slots.take(&third).await.unwrap();
        gone.await.unwrap();
        know(&third, "bob").unwrap();
        assert!(slots.take(&open()).await.is_none(), "all are known");
        assert!(is_needed.try_recv().is_err());
    }
}
