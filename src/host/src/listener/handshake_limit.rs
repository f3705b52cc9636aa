//! Limits connections that have not identified themselves yet.
//!
//! Contract: they have slots of their own, so that silent ones take none from clients or peers: 256 at once, 32 per
//! address (except this machine's), and 1000 new ones a second, since a TLS handshake costs processor time. Up to 64
//! more from an address wait; the rest are closed at once. When all slots are taken, the oldest connection is closed:
//! a client that has something to send has sent it by then.

use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::future::Future;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep_until, timeout_at};

const HANDSHAKES_MAX: usize = 256;
const HANDSHAKES_PER_ADDRESS_MAX: usize = 32;
const WAITING_PER_ADDRESS_MAX: usize = 64;
/// Interval between handshakes under load.
const HANDSHAKE_INTERVAL: Duration = Duration::from_millis(1);
/// A burst of this length is not delayed, as after a restart.
const BURST_MAX: Duration = Duration::from_millis(250);
/// How long a connection may wait for a slot.
const SLOT_TIMEOUT: Duration = Duration::from_secs(2);

/// The handshake slots of one port.
pub(super) struct HandshakeLimit {
    addresses: Mutex<HashMap<IpAddr, Address>>,
    next: Mutex<Instant>,
    /// Closes each handshake, the oldest first.
    ends: Mutex<VecDeque<oneshot::Sender<()>>>,
}

struct Address {
    slots: Arc<Semaphore>,
    here: usize,
}

/// Counts a connection of an address until it is dropped.
struct Leaving {
    limit: Arc<HandshakeLimit>,
    from: IpAddr,
}

impl HandshakeLimit {
    /// With all slots free.
    #[must_use]
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            addresses: Mutex::default(),
            next: Mutex::new(Instant::now()),
            ends: Mutex::default(),
        })
    }

    /// Runs the handshake of a new connection when its turn comes; `None` if the connection must be closed.
    pub(super) async fn greet<T>(
        self: &Arc<Self>,
        from: IpAddr,
        handshake: impl Future<Output = Option<T>>,
    ) -> Option<T> {
        let from = source(from);
        let own = self.arrive(from)?;
        let _address = Leaving { limit: Arc::clone(self), from };
        let deadline = Instant::now() + SLOT_TIMEOUT;
        let _slot = if from.is_loopback() {
            None
        } else {
            timeout_at(deadline, own.acquire_owned()).await.ok()?.ok()
        };
        sleep_until(self.turn(deadline)?).await;
        let needed = self.take_slot();
        tokio::select! {
            biased;
            greeted = handshake => greeted,
            Ok(()) = needed => None,
        }
    }

    /// Takes a slot. The receiver is notified when another connection needs it.
    fn take_slot(&self) -> oneshot::Receiver<()> {
        let mut ends = self.ends.lock();
        if ends.len() >= HANDSHAKES_MAX {
            ends.retain(|end| !end.is_closed());
        }
        if ends.len() >= HANDSHAKES_MAX
            && let Some(oldest) = ends.pop_front()
        {
            let _ended_by_itself = oldest.send(());
        }
        let (end, needed) = oneshot::channel();
        ends.push_back(end);
        needed
    }

    fn arrive(&self, from: IpAddr) -> Option<Arc<Semaphore>> {
        let mut addresses = self.addresses.lock();
        let address = addresses.entry(from).or_insert_with(|| Address {
            slots: Arc::new(Semaphore::new(HANDSHAKES_PER_ADDRESS_MAX)),
            here: 0,
        });
        if address.here >= HANDSHAKES_PER_ADDRESS_MAX + WAITING_PER_ADDRESS_MAX && !from.is_loopback() {
            return None;
        }
        address.here += 1;
        Some(Arc::clone(&address.slots))
    }

    /// Takes the time at which the next handshake may begin; `None` if that is after `deadline`. A connection that is
    /// turned away takes none: otherwise a flood would keep the port shut for long after its end.
    fn turn(&self, deadline: Instant) -> Option<Instant> {
        let (mut next, now) = (self.next.lock(), Instant::now());
        let earliest = now.checked_sub(BURST_MAX).unwrap_or(now);
        *next = Some((*next).max(earliest) + HANDSHAKE_INTERVAL).filter(|turn| *turn <= deadline)?;
        Some(*next)
    }
}

/// The address that a connection counts for: a machine has a whole network of IPv6 addresses to itself.
fn source(from: IpAddr) -> IpAddr {
    match from.to_canonical() {
        IpAddr::V6(address) if !address.is_loopback() => {
            Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into()
        }
        other => other,
    }
}

impl Drop for Leaving {
    fn drop(&mut self) {
        let mut addresses = self.limit.addresses.lock();
        if let Some(address) = addresses.get_mut(&self.from) {
            address.here -= 1;
            if address.here == 0 {
                addresses.remove(&self.from);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    async fn silence() -> Option<()> {
        std::future::pending().await
    }

    /// A connection that sends nothing until it is closed.
    fn silent(limit: &Arc<HandshakeLimit>, from: IpAddr) -> tokio::task::JoinHandle<Option<()>> {
        let limit = Arc::clone(limit);
        tokio::spawn(async move { limit.greet(from, silence()).await })
    }

    #[tokio::test(start_paused = true)]
    async fn one_address_has_few_places_and_does_not_affect_the_others() {
        let limit = HandshakeLimit::new();
        let mut inside: Vec<_> =
            (0..HANDSHAKES_PER_ADDRESS_MAX).map(|_| silent(&limit, address(1))).collect();
        tokio::time::sleep(Duration::from_millis(500)).await;
        let greet = async |last| limit.greet(address(last), async { Some(()) }).await;
        assert_eq!(greet(1).await, None, "its wait timed out");
        assert_eq!(greet(2).await, Some(()));
        inside.pop().unwrap().abort();
        assert_eq!(greet(1).await, Some(()));
        for one in inside {
            one.abort();
            assert!(one.await.is_err());
        }
        assert!(limit.addresses.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn connections_beyond_the_queue_are_closed_at_once() {
        let limit = HandshakeLimit::new();
        let waiting: Vec<_> = (0..HANDSHAKES_PER_ADDRESS_MAX + WAITING_PER_ADDRESS_MAX)
            .map(|_| silent(&limit, address(1)))
            .collect();
        tokio::time::sleep(Duration::from_millis(500)).await;
        let before = Instant::now();
        assert_eq!(limit.greet(address(1), async { Some(()) }).await, None);
        assert_eq!(before.elapsed(), Duration::ZERO);
        waiting.iter().for_each(tokio::task::JoinHandle::abort);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_connections_give_way_to_one_that_sends_something() {
        let limit = HandshakeLimit::new();
        let all: Vec<_> = (0..=255).map(|last| silent(&limit, address(last))).collect();
        tokio::time::sleep(Duration::from_millis(500)).await;
        assert!(all.iter().all(|one| !one.is_finished()));
        let speaks = limit.greet(IpAddr::from([10, 0, 1, 1]), async { Some(()) });
        assert_eq!(speaks.await, Some(()));
        tokio::task::yield_now().await;
        assert_eq!(all.iter().filter(|one| one.is_finished()).count(), 1, "the oldest");
        all.iter().for_each(tokio::task::JoinHandle::abort);
    }

    #[tokio::test(start_paused = true)]
    async fn more_than_a_burst_is_paced() {
        let (limit, begun) = (HandshakeLimit::new(), Instant::now());
        for last in (0..=255).chain(0..=255) {
            limit.greet(address(last), async { Some(()) }).await;
        }
        let took = begun.elapsed();
        assert!((Duration::from_millis(250)..Duration::from_millis(520)).contains(&took), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_leaves_no_debt_behind() {
        let (limit, local) = (HandshakeLimit::new(), IpAddr::from([127, 0, 0, 1]));
        let flood: Vec<_> = (0..20_000).map(|_| silent(&limit, local)).collect();
        tokio::time::sleep(SLOT_TIMEOUT).await;
        assert_eq!(limit.greet(address(1), async { Some(()) }).await, Some(()));
        flood.iter().for_each(tokio::task::JoinHandle::abort);
    }

    #[test]
    fn a_network_of_ipv6_is_one_address() {
        let source = |text: &str| source(text.parse().unwrap());
        assert_eq!(source("2001:db8:1:2::1"), source("2001:db8:1:2:ffff::9"));
        assert_ne!(source("2001:db8:1:2::1"), source("2001:db8:1:3::1"));
        assert_eq!(source("::ffff:10.0.0.1"), address(1));
        assert!(source("::1").is_loopback());
    }
}
