//! The snapshots that a node sends and receives: their shared rate limit, and their progress.

use hapax_wire::map::Settings;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The longest delay of a chunk, well below the peer's timeout for it. So very many snapshots under a very low limit exceed
/// the limit instead of failing.
const DELAY_MAX: Duration = Duration::from_secs(10);

/// The snapshot transfers of one node.
#[derive(Debug)]
pub struct Transfers {
    bytes_per_s: AtomicU64,
    next_send: Mutex<Instant>,
    next_receive: Mutex<Instant>,
    /// Bytes received so far, by shard.
    received: Mutex<BTreeMap<u32, u64>>,
}

impl Default for Transfers {
    fn default() -> Self {
        Self {
            bytes_per_s: AtomicU64::new(Settings::default().snapshot_bytes_per_s),
            next_send: Mutex::new(Instant::now()),
            next_receive: Mutex::new(Instant::now()),
            received: Mutex::default(),
        }
    }
}

impl Transfers {
    /// Sets the limit for each direction, also for transfers under way.
    pub fn set_limit(&self, bytes_per_s: u64) {
        self.bytes_per_s.store(bytes_per_s.max(1), Ordering::Relaxed);
    }

    /// Waits until a chunk may be sent.
    pub async fn send(&self, bytes: usize) {
        self.take_turn(&self.next_send, bytes).await;
    }

    /// Registers a snapshot that is being received.
    #[must_use]
    pub fn receiving(&self, shard: u32) -> Receiving<'_> {
        Receiving { transfers: self, shard }
    }

    /// The bytes so far of each snapshot that is being received, by shard.
    #[must_use]
    pub fn received(&self) -> BTreeMap<u32, u64> {
        self.received.lock().clone()
    }

    async fn take_turn(&self, next: &Mutex<Instant>, bytes: usize) {
        let takes =
            Duration::from_micros(bytes as u64 * 1_000_000 / self.bytes_per_s.load(Ordering::Relaxed));
        let now = Instant::now();
        let turn = {
            let mut next = next.lock();
            let turn = (*next).clamp(now, now + DELAY_MAX);
            *next = turn + takes;
            turn
        };
        if turn > now {
            sleep_until(turn).await;
        }
    }
}

/// A snapshot that is being received.
#[derive(Debug)]
pub struct Receiving<'a> {
    transfers: &'a Transfers,
    shard: u32,
}

impl Receiving<'_> {
    /// Counts a chunk, and waits until it may be stored.
    pub async fn chunk(&self, bytes: usize) {
        *self.transfers.received.lock().entry(self.shard).or_default() += bytes as u64;
        self.transfers.take_turn(&self.transfers.next_receive, bytes).await;
    }
}

impl Drop for Receiving<'_> {
    fn drop(&mut self) {
        self.transfers.received.lock().remove(&self.shard);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;

    /// The time that concurrent snapshots take, with chunks of 1000 bytes.
    async fn sending(transfers: &Transfers, snapshots: usize, chunks: usize) -> Duration {
        let began = Instant::now();
        let one = async |_| {
            for _ in 0..chunks {
                transfers.send(1_000).await;
            }
        };
        join_all((0..snapshots).map(one)).await;
        began.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn snapshots_share_the_limit_and_no_chunk_times_out() {
        let transfers = Transfers::default();
        transfers.set_limit(1_000);
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!(sending(&transfers, 3, 10).await.as_secs(), 29, "idle time earns no burst");
        assert_eq!(sending(&transfers, 100, 1).await, DELAY_MAX);
    }
}
