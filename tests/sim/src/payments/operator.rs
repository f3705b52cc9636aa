//! An operator who decides doubts by the ledger, erases some orders, and sends other requests to their keys.
//!
//! Contract: each verdict is true, and stays so, since the providers first cancel the order's calls that are on their way.

use super::ledger::{Effect, Order};
use super::process::Process;
use super::{Payments, pause, program};
use crate::random::Random;
use futures_util::{StreamExt as _, stream};
use hapax_client::{ClaimReply, ClaimRequest, Error, Revised, fingerprint};
use hapax_core::command::ForgetMode;
use hapax_core::flow::FlowVerdict;
use hapax_core::request::{ForgetAsk, GetAsk, ReleaseAsk, ResolveAsk};
use hapax_core::{
    Ask, LogTime, Metadata, Outcome, OutcomeClass, Reason, Reply, Request, StateKind, StepName, View,
};

/// How long workers are alone with the unfinished flows, ms.
const WORKERS_ALONE_MS: u64 = 10_000;
/// A worker takes a flow so soon after it is due, ms.
const TAKEN_WITHIN_MS: u64 = 8_000;
/// The orders that one process of the operator looks at, and that it finishes at a time.
const ORDERS_A_ROUND: usize = 12;

struct Operator<'a> {
    payments: &'a Payments,
    process: Process<'a>,
}

/// Returns when every order has ended.
pub(super) async fn run(payments: &Payments) {
    let mut random = Random::of(payments.seed, "operator");
    while !payments.is_finishing() {
        let Some(operator) = Operator::start(payments, &mut random).await else { return };
        for _ in 0..ORDERS_A_ROUND {
            pause(100).await;
            if !operator.process.must_stop() && !payments.is_finishing() {
                operator.meddle(&mut random).await;
            }
        }
        operator.process.die().await;
    }

    pause(WORKERS_ALONE_MS).await;
    let mut orders: Vec<Order> = payments.ledger.lock().accounts.iter().map(|it| it.order).collect();
    while !orders.is_empty() {
        let Some(operator) = Operator::start(payments, &mut random).await else { return };
        let flow = operator.process.flow(random.permille(500), false);
        let finish = async |order| {
            operator.look_at(order).await;
            operator.process.pay(&flow, order).await;
        };
        stream::iter(orders).for_each_concurrent(ORDERS_A_ROUND, |order| Box::pin(finish(order))).await;
        operator.process.die().await;
        orders = payments.ledger.lock().unfinished().map(|it| it.order).collect();
    }
}

impl<'a> Operator<'a> {
    async fn start(payments: &'a Payments, random: &mut Random) -> Option<Self> {
        Some(Self { payments, process: Process::start(payments, "operator", random).await? })
    }

    async fn meddle(&self, random: &mut Random) {
        let unfinished: Vec<Order> = self.payments.ledger.lock().unfinished().map(|it| it.order).collect();
        let Some(order) = unfinished.get(random.index(unfinished.len().max(1))).copied() else { return };
        let Some(view) = self.look_at(order).await else { return };

        match random.below(60) {
            0 if view.flow().is_some() => {
                self.payments.ledger.lock().accounts[order.number].is_given_up = true;
                let (address, token, mode) = (order.address(), view.token, ForgetMode::Erase);
                self.send(
                    Ask::Forget(ForgetAsk { address, token, mode, force: false, reason: reason() }),
                    "erased",
                )
                .await;
            }
            1..=20 => self.intrude(order, random).await,
            _ => {}
        }
    }

    /// Reads an order's record, and decides its doubt.
    async fn look_at(&self, order: Order) -> Option<View> {
        let get = GetAsk { address: order.address(), fingerprint: None, wait_ms: 0, stale: false };
        let answer =
            Box::pin(self.process.client.call(Request { not_after: None, ask: Ask::Get(get) })).await.ok()?;
        let (Reply::State(view), Some(witness)) = (answer.reply, answer.witness) else { return None };

        let is_overdue = |due: LogTime| due.after(TAKEN_WITHIN_MS) < witness.time;
        if self.payments.is_finishing() && view.flow().and_then(|it| it.due_at).is_some_and(is_overdue) {
            self.payments.ledger.lock().complaints.push(format!("no worker takes {order:?}: {view:?}"));
        }
        if view.state == StateKind::InDoubt {
            let step = view.flow().and_then(|flow| flow.step_in_doubt()).cloned();
            let (verdict, what) = self.decide(order, &view, step);
            // After a loss, the node wants a verdict on the whole flow first.
            if self.send(verdict, what).await.is_some_and(|error| error.field() == Some("step")) {
                let (verdict, what) = self.decide(order, &view, None);
                self.send(verdict, what).await;
            }
        }
        Some(*view)
    }

    fn decide(&self, order: Order, view: &View, step: Option<StepName>) -> (Ask, &'static str) {
        let mut ledger = self.payments.ledger.lock();
        let account = &mut ledger.accounts[order.number];
        account.fence += 1;

        // A flow that is resumed may take another branch than its lost run.
        let can_go_on = view.flow().map_or(account.effects.is_empty(), |flow| {
            account.receipt(Effect::Pickup).is_none()
                || flow.steps.iter().any(|it| it.name.as_str() == "pickup")
        });
        let (result, what) = match &step {
            Some(step) => {
                let receipt = program::effect_of(step.as_str()).and_then(|effect| account.receipt(effect));
                (receipt.map(|it| it.to_string()), "verdicts on a step")
            }
            None if can_go_on => (None, "verdicts on a whole flow"),
            None => {
                account.is_given_up = true;
                (Some("[]".to_owned()), "ended by hand")
            }
        };

        let outcome = result.map(|result| Outcome {
            class: OutcomeClass::Success,
            result: result.as_str().into(),
            metadata: Metadata::default(),
        });
        let resolve = ResolveAsk {
            address: order.address(),
            token: view.token,
            outcome,
            retention_ms: None,
            reason: reason(),
        };
        match view.flow() {
            Some(_) => (Ask::ResolveFlow(Box::new(FlowVerdict { resolve, step })), what),
            None => (Ask::Resolve(resolve), what),
        }
    }

    /// Claims the key as no flow, perhaps for another request or revision. It does nothing with a grant.
    async fn intrude(&self, order: Order, random: &mut Random) {
        let own = fingerprint::of(&(order.number + random.index(2))).expect("a number has one");
        let claim =
            ClaimRequest::new(order.address()).manual_mark().fingerprint(own).first_sent(order.first_sent);

        let client = &self.process.client;
        let reply = match order.revision(random.below(2)) {
            None => Box::pin(client.claim(claim)).await.map(|it| Some(it.reply)),
            Some(revision) => {
                Box::pin(client.claim_revision(claim, revision)).await.map(|it| match it.reply {
                    Revised::Own(own) => Some(own.reply),
                    _ => None,
                })
            }
        };
        match reply {
            Ok(Some(ClaimReply::Granted(granted))) => {
                let release = ReleaseAsk { address: order.address(), token: granted.token, reason: None };
                self.send(Ask::Release(release), "intruders granted").await;
            }
            Ok(_) => self.payments.ledger.lock().count("intruders refused"),
            Err(_) => {}
        }
    }

    /// Counts a call if it has had its effect.
    async fn send(&self, ask: Ask, what: &'static str) -> Option<Error> {
        let answer = Box::pin(self.process.client.call(Request { not_after: None, ask: ask.clone() })).await;
        tracing::debug!(target: "shop", ?ask, ?answer);
        if answer
            .as_ref()
            .is_ok_and(|it| matches!(it.reply, Reply::Resolved | Reply::Forgotten | Reply::Released))
        {
            self.payments.ledger.lock().count(what);
        }
        answer.err()
    }
}

fn reason() -> Reason {
    Reason::new("the ledger says so").expect("it is short")
}
