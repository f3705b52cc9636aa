//! Lets only as many claims run at once as the node has processor time for. The others wait unread, in order of arrival.

use hapax_client::throttle::{CLAIMS_MAX, Throttle};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

/// How long a claim waits for its turn: half of the time that callers give a call. One that has run for as long waits for a holder,
/// and needs its turn no more.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// How late a connection beyond the limit is refused: this much for each that is waiting for that, within bounds. Its caller may
/// open the next at once, and each costs as much processor time as a claim.
const SURPLUS_INTERVAL: Duration = Duration::from_millis(10);
const SURPLUS_BACKOFF_MIN: Duration = Duration::from_millis(250);
const SURPLUS_BACKOFF_MAX: Duration = Duration::from_secs(9);

/// The claims of a port.
pub(super) struct Intake {
    free: Semaphore,
    state: Mutex<State>,
    /// Each connection that backs off holds a copy.
    surplus: Arc<()>,
}

struct State {
    throttle: Throttle,
    /// The permits that are free or taken.
    turns: usize,
}

impl Intake {
    pub(super) fn new() -> Self {
        Self {
            free: Semaphore::new(CLAIMS_MAX),
            state: Mutex::new(State { throttle: Throttle::default(), turns: CLAIMS_MAX }),
            surplus: Arc::new(()),
        }
    }

    /// Waits for the turn of a claim; `None` if it does not come in time.
    pub(super) async fn turn(&self, is_overloaded: bool) -> Option<Turn<'_>> {
        if let Some(turn) = self.free_turn(is_overloaded) {
            return Some(turn);
        }
        timeout(TURN_TIMEOUT, self.free.acquire()).await.ok()?.ok()?.forget();
        Some(Turn(self))
    }

    /// A turn that is free now.
    pub(super) fn free_turn(&self, is_overloaded: bool) -> Option<Turn<'_>> {
        self.follow(is_overloaded, 0);
        self.free.try_acquire().ok()?.forget();
        Some(Turn(self))
    }

    /// Waits until a connection beyond the limit may be refused.
    pub(super) async fn back_off(&self) {
        let surplus = Arc::clone(&self.surplus);
        let count = u32::try_from(Arc::strong_count(&surplus)).unwrap_or(u32::MAX);
        sleep(SURPLUS_INTERVAL.saturating_mul(count).clamp(SURPLUS_BACKOFF_MIN, SURPLUS_BACKOFF_MAX)).await;
    }

    /// Takes `ended` turns back, and makes the permits follow the throttle.
    fn follow(&self, is_overloaded: bool, ended: usize) {
        let (mut state, now) = (self.state.lock(), Instant::now());
        if is_overloaded {
            let running = state.turns - self.free.available_permits();
            state.throttle.note_overload(running, now);
        }

        let limit = state.throttle.limit(now);
        state.turns -= ended;
        if state.turns < limit {
            self.free.add_permits(limit - state.turns);
            state.turns = limit;
        } else {
            state.turns -= self.free.forget_permits(state.turns - limit);
        }
    }
}

/// The turn of one claim, until it is dropped.
pub(super) struct Turn<'a>(&'a Intake);

impl Turn<'_> {
    /// Runs a claim in this turn.
    pub(super) async fn run<T>(self, claim: impl Future<Output = T>) -> T {
        let mut claim = std::pin::pin!(claim);
        tokio::select! {
            biased;
            answer = &mut claim => return answer,
            () = sleep(TURN_TIMEOUT) => drop(self),
        }
        claim.await
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.follow(false, 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn under_overload_a_claim_waits_until_a_quarter_of_the_running_ones_has_ended() {
        use futures_util::FutureExt as _;

        let (intake, mut running) = (Intake::new(), Vec::new());
        for _ in 0..100 {
            running.push(intake.turn(false).await.unwrap());
        }
        let mut next = std::pin::pin!(intake.turn(true));
        assert!(next.as_mut().now_or_never().is_none());
        running.truncate(75);
        assert!(next.as_mut().now_or_never().is_none());
        running.pop();
        let _next = next.now_or_never().unwrap().unwrap();
        assert!(intake.turn(false).await.is_none(), "none has ended");
    }
}
