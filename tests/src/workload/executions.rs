//! Callers of the product's `execute`, each with a client and keys of its own.
//!
//! Some mark by a renewal and some within the claim, under the same faults and cancellations, so that one run compares
//! the two. A cancellation comes after a drawn number of sendings and answers, and so at every point of a call.

use super::caller::UNKNOWN_MOST;
use super::mix::Shared;
use super::payload::{address_name, owned};
use super::rng::Rng;
use super::tap::Tap;
use futures_util::future::poll_immediate;
use hapax_checker::history::{self, Name};
use hapax_client::env::{Clock, Entropy, Env};
use hapax_client::{Client, ClientConfig, Ending, Execution, HoldError, Raw};
use hapax_core::{Address, Fingerprint};
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Its policy is the default one: a doubt stays, and so does a result.
const TENANT: &str = "executions";
const FINGERPRINT: Fingerprint =
    Fingerprint { algorithm: Fingerprint::ALGORITHM_SHA256_BYTES, digest: [0xe5; 32] };
/// The timeout of a call, which is also the life of a marking claim.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(900);
/// Long, so that an outage leaves few copies of unknown effect.
const RETRY_BACKOFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(500));
/// How long a caller that stops waits for its client's calls in the background.
const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest pause between two keys, beyond the workers' own.
const PAUSE_MAX: Duration = Duration::from_millis(60);
/// Executions of one key, as long as its work has not begun.
const TRIES: u32 = 3;
/// How many executions of a thousand are to be cancelled, and how many lose an answer.
const CANCELLED: u64 = 300;
const UNHEARD: u64 = 150;
/// The most sendings and answers before a cancellation: two calls, or one and its resend.
const STEPS_MAX: u64 = 4;

struct Executor {
    shared: Arc<Shared>,
    client: Client,
    tap: Tap,
    rng: Rng,
    marks_with_claim: bool,
}

/// Executes until the load is over.
pub(super) async fn run(shared: Arc<Shared>, number: usize, marks_with_claim: bool) {
    let (network, nodes) = (Arc::clone(&shared.world.network), shared.targets.nodes.clone());
    let tap =
        Tap::new(network, nodes, Arc::clone(&shared.recorder), Name::from(format!("executor-{number}")));
    if let Some(client) = connect(&shared, &tap).await {
        let rng = shared.rng();
        Executor { shared, client, tap: tap.clone(), rng, marks_with_claim }.run(number).await;
    }
    tap.close().await;
}

async fn connect(shared: &Shared, tap: &Tap) -> Option<Client> {
    let clock = WorldClock { wall_ms: shared.world.wall_ms, start: Instant::now() };
    let env = Env::new(clock, Drawn(Mutex::new(shared.rng())), tap.clone());
    let config = ClientConfig {
        // The world's network brings TLS where the run has it.
        open: true,
        timeout: CALL_TIMEOUT,
        attempt_timeout: ATTEMPT_TIMEOUT,
        retry_backoff: RETRY_BACKOFF,
        ..ClientConfig::new(shared.targets.nodes.clone())
    };
    while !shared.is_over() {
        match Client::connect_in(config.clone(), env.clone()).await {
            Ok(client) => return Some(client),
            Err(_) => sleep(RETRY_BACKOFF.0).await,
        }
    }
    None
}

impl Executor {
    async fn run(mut self, number: usize) {
        for key in 0u64.. {
            let Ok(address) = hapax_client::address(TENANT, "pay", format!("{number}-{key}")) else { break };
            for _ in 0..TRIES {
                let is_spoilt = self.shared.recorder.unknown(&address) >= UNKNOWN_MOST;
                if self.shared.is_over() || is_spoilt || self.execute(&address).await {
                    break;
                }
            }
            if self.shared.is_over() {
                break;
            }
            let longest = PAUSE_MAX + 2 * self.shared.settings.pause;
            sleep(longest * u32::try_from(self.rng.between(25, 100)).unwrap_or(100) / 100).await;
        }
        let mut seen = self.tap.seen();
        let background = async {
            self.client.drain(BACKGROUND_TIMEOUT).await;
            seen.wait_for(|seen| seen.giving_up.is_empty()).await.is_ok()
        };
        // What is still being given up then may be counted as in doubt.
        let _has_ended = timeout(BACKGROUND_TIMEOUT, background).await;
    }

    /// Executes once and records it; returns whether the work began.
    async fn execute(&mut self, address: &Address) -> bool {
        let wait = Duration::from_millis(if self.rng.chance(500) { self.rng.between(20, 300) } else { 0 });
        let execute = self.client.execute(address.clone(), FINGERPRINT).wait(wait);
        let execute = if self.marks_with_claim { execute } else { execute.manual_mark() };
        let began = &OnceLock::new();
        let work = |execution: Execution| async move {
            execution.mark().await?;
            let token = *began.get_or_init(|| execution.token());
            Ok::<_, HoldError>(Ending::Success(Raw::from(owned(address, &FINGERPRINT, token, &[]))))
        };
        if self.rng.chance(UNHEARD) {
            self.tap.lose_next_answer();
        }
        let mut seen = self.tap.seen();
        let steps = self.rng.chance(CANCELLED).then(|| self.rng.between(0, STEPS_MAX));
        let last = steps.map_or(u64::MAX, |steps| seen.borrow().steps + steps);
        let mut running = Box::pin(execute.cancel_with_caller().run_raw(work));
        let cancelled = poll_immediate(&mut running).await.is_none()
            && tokio::select! {
                biased;
                _ = async { seen.wait_for(|seen| seen.steps >= last).await.is_ok() } => true,
                _ = &mut running => false,
            };
        drop(running);
        let (marks_with_claim, began) = (self.marks_with_claim, began.get().map(|token| token.as_u64()));
        let execution =
            history::Execution { address: address_name(address), marks_with_claim, cancelled, began };
        self.shared.recorder.execution(address, execution);
        began.is_some()
    }
}

struct WorldClock {
    wall_ms: fn() -> u64,
    start: Instant,
}

impl Clock for WorldClock {
    fn wall_ms(&self) -> u64 {
        (self.wall_ms)()
    }

    fn boot_ms(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

/// Randomness from the load's seed.
struct Drawn(Mutex<Rng>);

impl Entropy for Drawn {
    fn fill(&self, bytes: &mut [u8]) -> std::io::Result<()> {
        let mut rng = self.0.lock();
        bytes.fill_with(|| rng.bytes::<1>()[0]);
        Ok(())
    }
}
