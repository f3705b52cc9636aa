//! The node's only access to clocks and randomness, and the calls that may block.
//!
//! No other code of a node reads a clock or draws a random number in another way, so that a simulation can
//! replace both.

use hapax_core::Nonce;
use parking_lot::Mutex;
use std::sync::Arc;

/// Runs a call that may block on the disk. On a runtime with several threads, the others take over this one's tasks in
/// the meantime; on a single thread (a simulation) it simply runs.
pub fn blocking<T>(call: impl FnOnce() -> T) -> T {
    match tokio::runtime::Handle::try_current().map(|handle| handle.runtime_flavor()) {
        Ok(tokio::runtime::RuntimeFlavor::MultiThread) => tokio::task::block_in_place(call),
        _ => call(),
    }
}

/// Runs a call that may wait for the disk while other tasks continue: on a blocking thread, or, on a single-threaded
/// runtime (a simulation), after yielding once. `None` if it panicked. A call that has begun runs to its end, even if
/// no caller waits for it any more.
pub async fn aside<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    match tokio::runtime::Handle::current().runtime_flavor() {
        tokio::runtime::RuntimeFlavor::MultiThread => tokio::task::spawn_blocking(call).await.ok(),
        _ => {
            tokio::task::yield_now().await;
            Some(call())
        }
    }
}

/// The two clocks that a node reads.
pub trait Clock: Send + Sync + 'static {
    /// Wall time, ms since 1970. It may jump.
    fn wall_ms(&self) -> u64;
    /// Time since boot including suspend, ms. It never goes back and is not stepped.
    fn boot_ms(&self) -> u64;
    /// The boot of the machine that [`Clock::boot_ms`] counts from; `None` if it is unknown.
    fn boot_id(&self) -> Option<BootId>;
}

/// Identifies one boot of a machine.
pub type BootId = [u8; 16];

/// Randomness for nonces of nodes and jitter; never for anything that replicas must agree on.
pub trait Entropy: Send + Sync + 'static {
    /// Fills `bytes`.
    fn fill(&self, bytes: &mut [u8]);
}

/// The environment of a node; cheap to clone.
#[derive(Clone)]
pub struct Env {
    /// The clocks.
    pub clock: Arc<dyn Clock>,
    /// The randomness.
    pub entropy: Arc<dyn Entropy>,
}

impl Env {
    /// The machine's own clocks and randomness.
    #[must_use]
    pub fn real() -> Self {
        Self { clock: Arc::new(SystemClock), entropy: Arc::new(SystemEntropy::default()) }
    }

    /// A number that no other call has.
    #[must_use]
    pub fn nonce(&self) -> Nonce {
        let mut bytes = [0; 16];
        loop {
            self.entropy.fill(&mut bytes);
            // All zeros is no nonce.
            if let Ok(nonce) = Nonce::try_from(bytes) {
                return nonce;
            }
        }
    }

    /// A random number.
    #[must_use]
    pub fn random_u64(&self) -> u64 {
        let mut bytes = [0; 8];
        self.entropy.fill(&mut bytes);
        u64::from_le_bytes(bytes)
    }
}

struct SystemClock;

impl Clock for SystemClock {
    fn wall_ms(&self) -> u64 {
        millis(rustix::time::clock_gettime(rustix::time::ClockId::Realtime))
    }

    fn boot_ms(&self) -> u64 {
        millis(rustix::time::clock_gettime(rustix::time::ClockId::Boottime))
    }

    fn boot_id(&self) -> Option<BootId> {
        let boot = parse_uuid(&std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?)?;
        let offsets = std::fs::read_to_string("/proc/self/timens_offsets").unwrap_or_default();
        Some(in_time_namespace(boot, &offsets))
    }
}

/// The identity of a boot whose clock a time namespace has shifted: containers share the kernel's boot id, and may each
/// have a boot clock of their own.
fn in_time_namespace(boot: BootId, offsets: &str) -> BootId {
    let line = offsets.lines().find_map(|line| line.strip_prefix("boottime")).unwrap_or_default();
    let mut numbers = line.split_whitespace().map(|number| number.parse::<i128>().unwrap_or(0));
    let (seconds, nanos) = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    let offset = (seconds * 1_000_000_000 + nanos).to_be_bytes();
    std::array::from_fn(|i| boot[i] ^ offset[i])
}

/// The bytes of a UUID in its usual form.
fn parse_uuid(text: &str) -> Option<BootId> {
    let digits: String = text.trim_end().split('-').collect();
    let is_one = digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_one.then(|| u128::from_str_radix(&digits, 16).ok()).flatten().map(u128::to_be_bytes)
}

fn millis(time: rustix::time::Timespec) -> u64 {
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    let nanos = u64::try_from(time.tv_nsec).unwrap_or(0);
    seconds.saturating_mul(1000).saturating_add(nanos / 1_000_000)
}

/// The operating system's randomness. If it fails, which Linux does only before the pool is ready, the call is retried:
/// a node without randomness cannot have an identity.
#[derive(Default)]
struct SystemEntropy {
    serial: Mutex<()>,
}

impl Entropy for SystemEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        let _one_at_a_time = self.serial.lock();
        while getrandom::fill(bytes).is_err() {
            tracing::error!("the operating system returned no randomness; retrying");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shifted_boot_clock_is_that_of_another_boot() {
        let boot = [7; 16];
        assert_eq!(in_time_namespace(boot, ""), boot);
        assert_eq!(
            in_time_namespace(boot, "monotonic           9         0\nboottime           0         0\n"),
            boot
        );
        let moved = |seconds: i64| in_time_namespace(boot, &format!("monotonic 0 0\nboottime {seconds} 0\n"));
        assert_ne!(moved(3600), boot);
        assert_ne!(moved(3600), moved(-3600));
    }

    #[test]
    fn a_boot_has_an_id() {
        let id = parse_uuid("01020304-0506-0708-090a-0b0c0d0e0f10\n");
        assert_eq!(id, Some([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16]));
        assert_eq!(parse_uuid("01020304"), None);
        assert_eq!(parse_uuid("+1020304-0506-0708-090a-0b0c0d0e0f1"), None);
        assert!(Env::real().clock.boot_id().is_some_and(|id| Some(id) == Env::real().clock.boot_id()));
    }
}
