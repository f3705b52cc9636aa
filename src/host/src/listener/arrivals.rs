//! Limits the sockets that a port has accepted, but not yet admitted as connections.
//!
//! Contract: a port takes a slot for each socket before it accepts the next one, and keeps it until the socket has a
//! connection slot or is closed. So a port never has more sockets than its [`PortLimits`] and one; further ones wait in
//! the kernel, where they need no file descriptor. If all slots are taken, the oldest socket is closed for a new one.
//! Each admission also waits for its turn among the handshakes of its address and of the port.

use super::handshake_limit::HandshakeLimit;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};

/// More slots are of no use: the limit of handshakes turns further sockets away.
pub const ARRIVALS_MAX: usize = 2560;
/// How long a socket keeps its slot although another one needs it, so that clients that come together do not close each other.
const GRACE_TIMEOUT: Duration = Duration::from_millis(100);

/// The numbers of sockets that a port may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortLimits {
    /// Admitted connections.
    pub connections: usize,
    /// Sockets that wait for their handshake, are in it, or are being refused.
    pub arrivals: usize,
}

impl PortLimits {
    /// The limits for this number of connections, if files are plentiful.
    #[must_use]
    pub const fn of(connections: usize) -> Self {
        Self { connections, arrivals: ARRIVALS_MAX }
    }
}

/// The slots of one port.
pub struct Arrivals {
    count: usize,
    free: Arc<Semaphore>,
    /// When each socket arrived, and what closes it; the oldest first.
    open: VecDeque<(Instant, oneshot::Sender<()>)>,
    handshakes: Arc<HandshakeLimit>,
}

/// The slot of one socket.
pub struct Arrival {
    _slot: OwnedSemaphorePermit,
    needed: oneshot::Receiver<()>,
    handshakes: Arc<HandshakeLimit>,
}

impl Arrivals {
    /// With `count` free slots, at least one.
    #[must_use]
    pub fn new(count: usize) -> Self {
        let count = count.max(1);
        Self {
            count,
            free: Arc::new(Semaphore::new(count)),
            open: VecDeque::new(),
            handshakes: HandshakeLimit::new(),
        }
    }

    /// Takes a slot. If none is free, waits for one, and closes the oldest socket once that has had its time.
    pub async fn take(&mut self) -> Arrival {
        let slot = match Arc::clone(&self.free).try_acquire_owned() {
            Ok(slot) => slot,
            Err(_) => self.make_room().await,
        };
        if self.open.len() >= 2 * self.count {
            self.open.retain(|(_, close)| !close.is_closed());
        }
        let (close, needed) = oneshot::channel();
        self.open.push_back((Instant::now(), close));
        Arrival { _slot: slot, needed, handshakes: Arc::clone(&self.handshakes) }
    }

    async fn make_room(&mut self) -> OwnedSemaphorePermit {
        let free = Arc::clone(&self.free);
        let freed = || async { Arc::clone(&free).acquire_owned().await.expect("it is never closed") };
        self.open.retain(|(_, close)| !close.is_closed());
        if let Some((arrived, _)) = self.open.front()
            && let Ok(slot) = timeout_at(*arrived + GRACE_TIMEOUT, freed()).await
        {
            return slot;
        }
        if let Some((_, close)) = self.open.pop_front() {
            let _ended_by_itself = close.send(());
        }
        freed().await
    }
}

impl Arrival {
    /// Runs `admission`, which owns the socket, and frees the slot. `None` if it fails, if its turn does not come in time,
    /// or if another socket needs the slot.
    pub async fn admit<T>(mut self, from: IpAddr, admission: impl Future<Output = Option<T>>) -> Option<T> {
        tokio::select! {
            biased;
            admitted = self.handshakes.greet(from, admission) => admitted,
            Ok(()) = &mut self.needed => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCAL: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    #[tokio::test(start_paused = true)]
    async fn one_address_cannot_take_the_handshakes_of_a_port() {
        let mut arrivals = Arrivals::new(ARRIVALS_MAX);
        let flooder = IpAddr::from([192, 0, 2, 1]);
        for _ in 0..32 {
            tokio::spawn(arrivals.take().await.admit(flooder, std::future::pending::<Option<()>>()));
        }
        assert_eq!(arrivals.take().await.admit([192, 0, 2, 2].into(), async { Some(()) }).await, Some(()));
        assert_eq!(arrivals.take().await.admit(flooder, async { Some(()) }).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_sockets_never_exceed_the_slots_and_the_oldest_gives_way() {
        let (mut arrivals, sockets) = (Arrivals::new(4), Arc::new(()));
        let mut silent = Vec::new();
        for _ in 0..100 {
            let (arrival, socket) = (arrivals.take().await, Arc::clone(&sockets));
            silent.push(tokio::spawn(arrival.admit(LOCAL, async move {
                let _open = socket;
                std::future::pending::<Option<()>>().await
            })));
            assert!(Arc::strong_count(&sockets) - 1 <= 4);
        }
        assert_eq!(arrivals.take().await.admit(LOCAL, async { Some(()) }).await, Some(()));
        assert_eq!(silent.iter().position(|it| !it.is_finished()), Some(97));
    }

    #[tokio::test(start_paused = true)]
    async fn clients_that_come_together_do_not_close_each_other() {
        let (mut arrivals, mut clients) = (Arrivals::new(4), Vec::new());
        for _ in 0..100 {
            clients.push(tokio::spawn(arrivals.take().await.admit(LOCAL, async {
                tokio::time::sleep(GRACE_TIMEOUT / 2).await;
                Some(())
            })));
        }
        for client in clients {
            assert_eq!(client.await.unwrap(), Some(()));
        }
    }
}
