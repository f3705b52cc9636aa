//! The callers of a steady load: new keys at a constant rate, and retries of earlier ones.
//!
//! Contract: every fifth execution is followed by a retry of a key of any age within its life. It must get the key's result,
//! or after the retention `spent`. A call that fails is sent again, and its time counts from when it was due.

use super::Plan;
use crate::load::hapax::{OPERATION, success};
use bytes::Bytes;
use hapax_client::{Client, fingerprint};
use hapax_core::request::{ClaimAsk, CompleteAsk};
use hapax_core::{Address, Ask, Fields, Nonce, Reply, Request};
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};

const RESULT_BYTES: usize = 64;
/// One execution in this many is followed by a retry.
const RETRY_ONE_IN: u64 = 5;
/// How often a failed call is sent, and the pause between two tries.
const TRIES_MAX: u32 = 20;
const CALL_BACKOFF: Duration = Duration::from_millis(100);
/// By how much log time may differ from the callers' clock.
const CLOCK_ERROR_MAX: Duration = Duration::from_secs(1);
/// Wrong answers of which a sample keeps the text.
const WRONG_MAX: usize = 10;

/// What the callers have seen since the last sample.
#[derive(Debug)]
pub(super) struct Calls {
    /// The times of the executions, µs.
    pub(super) times: Histogram<u64>,
    /// Calls that were given up.
    pub(super) errors: u64,
    pub(super) wrong: Vec<String>,
}

impl Default for Calls {
    fn default() -> Self {
        let times = Histogram::new_with_max(600_000_000, 3).expect("the bounds are valid");
        Self { times, errors: 0, wrong: Vec::new() }
    }
}

/// The running load. Dropping it ends the load.
pub(super) struct Callers {
    load: Arc<Load>,
    task: JoinHandle<()>,
}

struct Load {
    client: Client,
    plan: Plan,
    began: Instant,
    calls: Mutex<Calls>,
    /// Whether each key was completed.
    completed: Mutex<Vec<bool>>,
}

impl Callers {
    pub(super) fn start(client: Client, plan: &Plan, began: Instant) -> Self {
        let load = Arc::new(Load {
            client,
            plan: plan.clone(),
            began,
            calls: Mutex::default(),
            completed: Mutex::default(),
        });
        let task = tokio::spawn(Arc::clone(&load).run());
        Self { load, task }
    }

    pub(super) fn take(&self) -> Calls {
        std::mem::take(&mut self.load.calls.lock())
    }
}

impl Drop for Callers {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Load {
    async fn run(self: Arc<Self>) {
        let mut running = JoinSet::new();
        for n in 0..u64::MAX {
            sleep_until(self.due(n)).await;
            while running.try_join_next().is_some() {}
            self.completed.lock().push(false);

            let load = Arc::clone(&self);
            running.spawn(async move {
                let executed = load.execute(n).await;
                let retried = if n % RETRY_ONE_IN == 0 { load.retry(n).await } else { Some(()) };
                load.calls.lock().errors += u64::from(executed.is_none()) + u64::from(retried.is_none());
            });
        }
    }

    fn due(&self, n: u64) -> Instant {
        self.began + Duration::from_micros(n * 1_000_000 / u64::from(self.plan.rate))
    }

    fn life_keys(&self) -> u64 {
        u64::try_from(self.plan.life.as_millis()).unwrap_or(0) * u64::from(self.plan.rate) / 1_000
    }

    /// The address of a key, its claim by the caller with this number, and its result.
    fn asks(&self, n: u64, caller: u64) -> Option<(Address, Ask, Bytes)> {
        let key = self.plan.pattern.key(n, self.life_keys());
        let address = hapax_client::address(&key.tenant, OPERATION, key.name.as_str()).ok()?;
        let claim = ClaimAsk {
            address: address.clone(),
            fingerprint: Some(fingerprint::bytes(key.name.as_bytes())),
            fields: Fields::default(),
            nonce: Nonce::try_from((u128::from(n) << 64 | u128::from(caller)).to_le_bytes()).ok()?,
            lease_ms: None,
            wait_ms: 0,
            first_sent: None,
            label: None,
            trace: None,
            value: None,
            revision: None,
            mark: false,
            resumable: true,
            dated: None,
            is_lasting: false,
            flow: None,
            holder: None,
        };
        Some((address, Ask::Claim(claim), key.name.bytes().cycle().take(RESULT_BYTES).collect()))
    }

    async fn send(&self, ask: Ask) -> Option<Reply> {
        for _ in 0..TRIES_MAX {
            match Box::pin(self.client.call(Request { not_after: None, ask: ask.clone() })).await {
                Ok(answer) => return Some(answer.reply),
                Err(_) => sleep(CALL_BACKOFF).await,
            }
        }
        None
    }

    async fn execute(&self, n: u64) -> Option<()> {
        let (address, claim, result) = self.asks(n, u64::MAX)?;
        let token = match self.send(claim).await? {
            Reply::Granted(granted) => granted.token,
            other => return self.wrong(format!("the new key {n} got {other:?}")),
        };

        let complete = CompleteAsk { address, token, outcome: success(result), retention_ms: None };
        let (_, whole) = self.plan.pattern.times(n, self.plan.life);
        let sent = Instant::now();
        match self.send(Ask::Complete(complete)).await? {
            Reply::Completed(_) | Reply::AlreadyCompleted => {}
            // A kill has taken the first answer, and the key's whole life has passed before the repeat found a leader.
            Reply::Fenced if sent.elapsed() + CLOCK_ERROR_MAX.min(whole / 2) >= whole => return Some(()),
            other => return self.wrong(format!("the complete of key {n} got {other:?}")),
        }
        *self.completed.lock().get_mut(usize::try_from(n).ok()?)? = true;
        let took_us = u64::try_from(self.due(n).elapsed().as_micros()).unwrap_or(u64::MAX);
        self.calls.lock().times.saturating_record(took_us);
        Some(())
    }

    /// Retries an earlier key than the `by`th. A key was completed after it was due, so its age is at most that since then.
    async fn retry(&self, by: u64) -> Option<()> {
        let n = by.saturating_sub(by.wrapping_mul(0x9e37_79b9_7f4a_7c15) % self.life_keys().max(1));
        let (retention, whole) = self.plan.pattern.times(n, self.plan.life);
        let is_within = |time| self.due(n).elapsed() + CLOCK_ERROR_MAX < time;
        if !*self.completed.lock().get(usize::try_from(n).ok()?)? || !is_within(whole) {
            return Some(());
        }

        let (_, claim, result) = self.asks(n, by + 1)?;
        match self.send(claim).await? {
            Reply::Replayed(replayed) if replayed.result.kept().is_some_and(|it| it.as_slice() == result) => {
                Some(())
            }
            Reply::Spent(_) if !is_within(retention) => Some(()),
            // It has ended while the retry waited for a leader.
            Reply::Granted(_) | Reply::InFlight(_) if !is_within(whole) => Some(()),
            other => {
                self.wrong(format!("a retry of key {n} got {other:?} after {:?}", self.due(n).elapsed()))
            }
        }
    }

    fn wrong(&self, text: String) -> Option<()> {
        let wrong = &mut self.calls.lock().wrong;
        wrong.extend((wrong.len() < WRONG_MAX).then_some(text));
        Some(())
    }
}
