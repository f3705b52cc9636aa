//! Payments as flows of the product's client, in processes that freeze and die, against providers that fail.
//!
//! Contract: no effect happens twice, and each result that a caller hears is the ledger's. Once the faults are over, workers take
//! every flow that is due, and every order ends. Processes of two versions run beside each other, and other requests meet their keys.

mod ledger;
mod operator;
mod process;
mod program;
mod providers;

use crate::random::Random;
use crate::run::Verdict;
use hapax_tests::workload::Recorder;
use ledger::Ledger;
use parking_lot::Mutex;
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// What many seeds must have shown, or they prove too little.
pub const NEEDED: [&str; 9] = [
    "finished by a worker",
    "repeats that the provider knew",
    "lookups that found it",
    "lookups that found nothing",
    "pickups",
    "blocked",
    "verdicts on a step",
    "verdicts on a whole flow",
    "intruders refused",
];
/// How long the orders may take to end once the faults are over, ms.
pub const FINISH_WITHIN_MS: u64 = 120_000;
/// So many processes run at a time. The first one has the other version.
const PROCESSES: u64 = 3;

/// How far the payments are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Paying,
    /// No order is new, and no process or provider fails.
    Finishing,
    Finished,
}

/// What the processes, the operator and the run share.
#[derive(Debug)]
pub struct Payments {
    /// So many of the clusters take payments; none while they rest.
    pub open: Cell<usize>,
    /// The addresses of each.
    clusters: Vec<Vec<String>>,
    seed: u64,
    recorder: Arc<Recorder>,
    ledger: Arc<Mutex<Ledger>>,
    stage: Cell<Stage>,
    /// The processes that live.
    living: Cell<usize>,
}

impl Payments {
    /// With wrong clocks no time can be trusted, so providers then keep their keys for ever, and no call is late.
    #[must_use]
    pub fn new(
        seed: u64,
        has_wrong_clocks: bool,
        recorder: Arc<Recorder>,
        clusters: Vec<Vec<String>>,
    ) -> Rc<Self> {
        let ledger = Arc::new(Mutex::new(Ledger::new(Random::of(seed, "providers"), has_wrong_clocks)));
        Rc::new(Self {
            open: Cell::new(1),
            clusters,
            seed,
            recorder,
            ledger,
            stage: Cell::new(Stage::Paying),
            living: Cell::new(0),
        })
    }

    /// Runs the processes and the operator until every order has ended.
    pub async fn run(self: Rc<Self>) {
        for number in 0..PROCESSES {
            tokio::task::spawn_local(Box::pin(process::run(Rc::clone(&self), number)));
        }
        Box::pin(operator::run(&self)).await;
        self.stage.set(Stage::Finished);
    }

    /// The faults are over.
    pub fn finish(&self) {
        self.stage.set(Stage::Finishing);
        self.ledger.lock().is_calm = true;
    }

    /// Whether the orders are being finished, or have been.
    #[must_use]
    pub fn is_finishing(&self) -> bool {
        self.stage.get() != Stage::Paying
    }

    /// Whether no process lives.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.living.get() == 0
    }

    /// Whether every order has ended, and all calls are recorded.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.stage.get() == Stage::Finished && self.is_at_rest()
    }

    /// Adds what the ledger has seen. An order that has not ended counts only once they were finished.
    pub fn judge(&self, verdict: &mut Verdict) {
        let ledger = self.ledger.lock();
        verdict.failures.extend(ledger.faults().map(|it| format!("payments: {it}")));
        if self.is_finishing() {
            verdict
                .failures
                .extend(ledger.unfinished().next().map(|it| format!("payments: it never ends: {it:?}")));
        }
        verdict.payments = ledger.counts.iter().map(|(what, count)| ((*what).to_owned(), *count)).collect();
    }
}

async fn pause(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}
