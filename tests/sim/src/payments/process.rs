//! A process of the shop: it takes orders and runs a worker for some seconds, may freeze, and dies without a word.

use super::ledger::{OPERATION, Order, TENANT, Told};
use super::providers::Providers;
use super::{Payments, Stage, pause, program};
use crate::clock::ClientClock;
use crate::entropy::Seeded;
use crate::network::SimNetwork;
use crate::random::Random;
use crate::trace;
use hapax_client::env::Env;
use hapax_client::flow::{Flow, FlowError, Run};
use hapax_client::{Client, ClientConfig};
use hapax_tests::workload::Tap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const LEASE_MS: u64 = 1_000;
const TIMEOUT: Duration = Duration::from_secs(2);
/// How often a process looks whether it should live on, ms.
const LOOK_MS: u64 = 100;

pub(super) struct Process<'a> {
    payments: &'a Payments,
    pub(super) client: Client,
    tap: Tap,
    is_dead: Arc<AtomicBool>,
}

impl<'a> Process<'a> {
    /// Waits until a cluster takes payments; `None` once they are finished.
    pub(super) async fn start(payments: &'a Payments, name: &str, random: &mut Random) -> Option<Self> {
        let nodes = loop {
            pause(LOOK_MS).await;
            match (payments.stage.get(), payments.open.get()) {
                (Stage::Finished, _) => return None,
                (_, 0) => {}
                (_, open) => break payments.clusters[random.index(open)].clone(),
            }
        };

        let tap = Tap::new(Arc::new(SimNetwork), nodes.clone(), Arc::clone(&payments.recorder), name.into());
        let mut config = ClientConfig::new(nodes);
        (config.timeout, config.attempt_timeout) = (TIMEOUT, TIMEOUT / 2);
        let env = Env::new(ClientClock, Seeded::new(random.next_u64()), tap.clone());

        payments.living.set(payments.living.get() + 1);
        match Box::pin(Client::connect_in(config, env)).await {
            Ok(client) => Some(Self { payments, client, tap, is_dead: Arc::default() }),
            Err(_) => {
                tap.close().await;
                payments.living.set(payments.living.get() - 1);
                Box::pin(Self::start(payments, name, random)).await
            }
        }
    }

    /// Its tasks may go on for a while, but reach neither a node nor a provider.
    pub(super) async fn die(self) {
        self.is_dead.store(true, Ordering::Relaxed);
        self.tap.close().await;
        self.payments.living.set(self.payments.living.get() - 1);
    }

    pub(super) fn must_stop(&self) -> bool {
        self.payments.stage.get() == Stage::Finished || self.payments.open.get() == 0
    }

    pub(super) fn flow(&self, is_other_version: bool, is_worker: bool) -> Flow<usize, Vec<u64>> {
        let (ledger, is_dead) = (Arc::clone(&self.payments.ledger), Arc::clone(&self.is_dead));
        let function = move |run: Run, order: usize| {
            let (providers, ledger) = (Providers::new(&ledger, &is_dead, order), Arc::clone(&ledger));
            async move {
                let receipts = Box::pin(program::pay(run, providers, is_other_version)).await?;
                ledger.lock().count(if is_worker { "finished by a worker" } else { "finished by a caller" });
                Ok(receipts)
            }
        };
        let flow = self.client.flow(TENANT, OPERATION, function).expect("its names are valid");
        flow.lease(Duration::from_millis(LEASE_MS))
    }

    /// Sends an order once, and notes what its caller hears.
    pub(super) async fn pay(&self, flow: &Flow<usize, Vec<u64>>, order: Order) {
        let mut call =
            flow.execute(order.key(), &order.number).first_sent(order.first_sent).wait(Duration::ZERO);
        if let Some(revision) = order.revision(0) {
            call = call.revision(revision);
        }
        let heard = call.await;
        trace::note(&format!("{order:?} {}", heard.is_ok()));
        tracing::debug!(target: "shop", ?order, ?heard);

        let mut ledger = self.payments.ledger.lock();
        let told = match heard {
            Ok(receipts) => Told::Paid(receipts),
            Err(FlowError::Rejected(_)) => Told::Declined,
            Err(FlowError::Spent) => Told::Erased,
            Err(FlowError::Superseded | FlowError::Mismatch(_)) if ledger.is_calm => Told::Displaced,
            Err(error) => {
                if matches!(&error, FlowError::InFlight(it) if it.is_blocked) {
                    ledger.count("blocked");
                }
                ledger.accounts[order.number].last_error = error.to_string();
                return;
            }
        };
        ledger.accounts[order.number].told.push(told);
    }

    /// Sends new orders and retries of recent ones.
    async fn take_orders(&self, flow: Flow<usize, Vec<u64>>, mut random: Random) {
        while self.payments.stage.get() == Stage::Paying {
            let order = {
                let mut ledger = self.payments.ledger.lock();
                let recent = ledger.accounts.iter().nth_back(random.index(12)).map(|it| it.order);
                recent.filter(|_| random.permille(600)).unwrap_or_else(|| ledger.new_order())
            };
            self.pay(&flow, order).await;
            pause(random.between(1, 300)).await;
        }
        std::future::pending().await
    }

    /// Returns when it is to die.
    async fn suffer(&self, random: &mut Random) {
        while !self.must_stop() && (self.payments.is_finishing() || !random.permille(25)) {
            pause(LOOK_MS).await;
            let is_struck = !self.payments.is_finishing() && random.permille(30);
            if is_struck && (random.permille(500) || self.payments.ledger.lock().has_wrong_clocks) {
                self.tap.lose_next_answer();
            } else if is_struck {
                self.tap.freeze(Duration::from_millis(random.between(LEASE_MS / 2, 3 * LEASE_MS)));
            }
        }
    }
}

/// Runs one process after another.
pub(super) async fn run(payments: Rc<Payments>, number: u64) {
    let name = format!("payer-{number}");
    let mut random = Random::of(payments.seed, &name);
    while let Some(process) = Process::start(&payments, &name, &mut random).await {
        let orders = process.take_orders(process.flow(number == 0, false), Random::new(random.next_u64()));
        tokio::select! {
            biased;
            () = process.suffer(&mut random) => {}
            () = process.flow(number == 0, true).worker() => {}
            () = orders => {}
        }
        process.die().await;
    }
}
