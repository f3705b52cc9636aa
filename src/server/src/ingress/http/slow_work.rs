//! Keeps the parsing of large requests off the threads that send heartbeats.

use hapax_core::{ErrorCode, Refusal};
use tokio::sync::Semaphore;

/// A larger request takes milliseconds to parse.
pub(super) const INLINE_BYTES_MAX: usize = 16 << 10;

/// Runs work, on another thread if it `is_slow`. Few at a time: the replicas need those threads and the processor too.
/// A holder does not wait behind claims.
pub(super) async fn run<T: Send + 'static>(
    is_slow: bool,
    is_of_holder: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    static SLOTS: [Semaphore; 2] = [const { Semaphore::const_new(4) }; 2];
    if !is_slow {
        return Ok(work());
    }

    let slot = SLOTS[usize::from(is_of_holder)].acquire().await;
    let done = hapax_host::env::aside(move || {
        let _until_done = slot;
        work()
    });
    done.await.ok_or_else(|| Refusal::definite(ErrorCode::Unavailable, "the node is stopping"))
}
