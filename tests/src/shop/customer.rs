//! One customer with one order: sends it in one of several ways until the answer is final, and then again.

use super::request::{Answer, charge, send};
use crate::rng::Rng;
use anyhow::{Result, bail, ensure};
use futures_util::future::try_join_all;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long an order may take until its answer is final: longer than a lease and the start of every process.
const PATIENCE: Duration = Duration::from_secs(120);
/// Before the same request is sent again.
const PAUSE: Duration = Duration::from_millis(50);

/// How an order ended for its customer.
#[derive(Clone, Debug)]
pub(super) enum Ended {
    /// With this receipt, each time.
    Receipt(Answer),
    /// Nobody knows whether it was charged.
    InDoubt,
}

/// An order.
pub(super) struct Customer<'a> {
    /// Where the shop is.
    pub(super) at: &'a str,
    /// The order and its key.
    pub(super) number: u32,
    /// Requests sent by all customers.
    pub(super) sent: &'a AtomicU64,
}

impl Customer<'_> {
    /// Four requests at least.
    pub(super) async fn buy(&self, rng: &mut Rng) -> Result<Ended> {
        let answers = match rng.below(4) {
            0 => {
                let mut answers = try_join_all((0..3).map(|_| self.insist())).await?;
                // They were sent at once, so any of them may have been answered first.
                answers.sort_by_key(|answer| matches!(answer, Ended::Receipt(_)));
                answers
            }
            1 => {
                self.hang_up(rng.span(0, 15)).await;
                vec![self.insist().await?, self.insist().await?]
            }
            2 => {
                let first = self.insist().await?;
                self.try_another_order().await?;
                vec![first, self.insist().await?]
            }
            _ => vec![self.insist().await?, self.insist().await?, self.insist().await?],
        };
        let last = self.insist().await?;
        // A holder whose lease lapsed may still report its outcome: doubt may end in a receipt, but never follow one.
        for answer in answers.iter().skip_while(|answer| matches!(answer, Ended::InDoubt)) {
            match (answer, &last) {
                (Ended::Receipt(answer), Ended::Receipt(last)) if answer.is_same_as(last) => {}
                _ => bail!("order {} got {answer:?} and then {last:?}", self.number),
            }
        }
        Ok(last)
    }

    pub(super) fn order(&self) -> String {
        format!("{{\"order\": {}}}", self.number)
    }

    async fn ask(&self, order: &str) -> Result<Answer> {
        self.sent.fetch_add(1, Ordering::Relaxed);
        charge(self.at, &format!("key-{}", self.number), order).await
    }

    /// Sends the order until it is answered for good.
    pub(super) async fn insist(&self) -> Result<Ended> {
        let begun = Instant::now();
        loop {
            let seen = self.ask(&self.order()).await;
            match &seen {
                Ok(answer) if answer.status == 201 => return Ok(Ended::Receipt(answer.clone())),
                Ok(answer) if answer.is_problem("in_doubt") => return Ok(Ended::InDoubt),
                Ok(answer) if !matches!(answer.status, 409 | 502 | 503 | 504) => {
                    bail!("order {} got {answer:?}", self.number)
                }
                // In flight, or something was killed.
                _ => {}
            }
            ensure!(begun.elapsed() < PATIENCE, "order {} is not answered: {seen:?}", self.number);
            sleep(PAUSE).await;
        }
    }

    async fn hang_up(&self, after: Duration) {
        self.sent.fetch_add(1, Ordering::Relaxed);
        // The gateway may be down.
        if let Ok(stream) = send(self.at, &format!("key-{}", self.number), &self.order()).await {
            sleep(after).await;
            drop(stream);
        }
    }

    /// The same key for something else is refused, whatever became of the order.
    async fn try_another_order(&self) -> Result<()> {
        let begun = Instant::now();
        loop {
            match self.ask("{\"order\": 0}").await {
                Ok(answer) if answer.status == 422 => return Ok(()),
                Ok(answer) if answer.status != 503 => bail!("a used key got {answer:?}"),
                _ => ensure!(begun.elapsed() < PATIENCE, "a used key is not answered"),
            }
            sleep(PAUSE).await;
        }
    }
}
