//! A shop whose callers take new orders all the time, and retry each call in either region.
//!
//! Contract: every grant that arrives is one charge in the ledger. Leases outlast a drill, so no second charge is a takeover.

use super::ledger::{Charge, Ledger};
use super::orders::{ROUTE, WITHIN};
use super::world::{EU, US, World, opposite};
use crate::until;
use anyhow::{Result, bail, ensure};
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use hapax_client::request::CompleteAsk;
use hapax_client::{
    Address, ClaimReply, ClaimRequest, Client, CompleteReply, Error, ErrorCode, LogTime, Metadata, Nonce,
    Outcome, OutcomeClass, Payload, Token, address, fingerprint,
};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const CALLERS: usize = 12;
/// How many orders are sent again at once.
const RESENDERS: usize = 32;
/// A caller's rest between two orders.
const ORDER_INTERVAL: Duration = Duration::from_millis(20);
/// How long a caller tries one region before it turns to the other.
const REGION_TIMEOUT: Duration = Duration::from_secs(1);
const LEASE: Duration = Duration::from_secs(3_600);

#[derive(Clone, Copy, Debug)]
struct Order {
    first_sent: LogTime,
    /// For each of its two copies, the nonces used up. A copy keeps its nonce until it has a grant, to recover a lost reply.
    nonces: [u8; 2],
}

/// A shop with an operation and a ledger of its own.
#[derive(Debug)]
pub(super) struct Shop {
    operation: String,
    sends_first_sent: bool,
    clients: [Client; 2],
    orders: Mutex<Vec<Order>>,
    pub(super) ledger: Mutex<Ledger>,
}

impl Shop {
    pub(super) fn new(world: &World, operation: &str, sends_first_sent: bool) -> Result<Self> {
        Ok(Self {
            operation: operation.to_owned(),
            sends_first_sent,
            clients: [world.client(EU, REGION_TIMEOUT)?, world.client(US, REGION_TIMEOUT)?],
            orders: Mutex::default(),
            ledger: Mutex::default(),
        })
    }

    pub(super) fn orders(&self) -> usize {
        self.orders.lock().len()
    }

    /// Takes orders while `events` runs, and then finishes those that have begun.
    pub(super) async fn during<T>(&self, events: impl Future<Output = Result<T>>) -> Result<T> {
        let is_closed = AtomicBool::new(false);
        let caller = async || {
            while !is_closed.load(Ordering::Relaxed) {
                Box::pin(self.take_order()).await?;
                sleep(ORDER_INTERVAL).await;
            }
            anyhow::Ok(())
        };
        let events = async { events.await.inspect(|_| is_closed.store(true, Ordering::Relaxed)) };
        Ok(tokio::try_join!(events, try_join_all((0..CALLERS).map(|_| caller())))?.0)
    }

    /// Waits for so many further charges.
    pub(super) async fn goes_on(&self, charges: usize) -> Result<()> {
        let before = self.ledger.lock().charges.len();
        until("further charges", WITHIN, async || match self.ledger.lock().charges.len() - before {
            made if made >= charges => Ok(()),
            made => Err(format!("{made} of {charges}")),
        })
        .await
    }

    /// Of three orders, one is sent to each region, and one to both at once.
    async fn take_order(&self) -> Result<()> {
        let order = {
            let mut orders = self.orders.lock();
            orders.push(Order { first_sent: LogTime(self.clients[EU].env().wall_ms()), nonces: [0; 2] });
            orders.len() - 1
        };
        match order % 3 {
            region @ (EU | US) => self.send(order, 0, region).await.map(drop),
            _ => tokio::try_join!(self.send(order, 0, EU), self.send(order, 1, US)).map(drop),
        }
    }

    /// Sends the first `orders` again, beginning in this region.
    pub(super) async fn resend(&self, orders: usize, region: usize) -> Result<()> {
        let sends = stream::iter(0..orders).map(|order| self.send(order, 0, region));
        sends.buffer_unordered(RESENDERS).try_for_each(async |_| Ok(())).await
    }

    /// Once no gap is open: stores the results that were fenced, and retries each order until it is replayed.
    pub(super) async fn settle(&self, home: usize) -> Result<()> {
        let fenced = self.ledger.lock().fenced.clone();
        for charge in fenced {
            self.complete(charge, home).await?;
        }
        let settle = async |order: usize| {
            until(&format!("the replay of order {order}"), WITHIN, async || {
                // Either copy may hold a grant that it has not heard of.
                let mut last = String::new();
                for copy in 0..2 {
                    match self.send(order, copy, home).await {
                        Ok(ClaimReply::Replayed(_)) => return Ok(Ok(())),
                        Ok(other) => last = format!("{other:?}"),
                        Err(error) => return Ok(Err(error)),
                    }
                }
                Err(last)
            })
            .await?
        };
        stream::iter(0..self.orders()).map(settle).buffer_unordered(RESENDERS).try_collect().await
    }

    fn address(&self, order: usize) -> Result<Address> {
        Ok(address(ROUTE, &self.operation, order.to_string())?)
    }

    /// Claims one copy of an order, and charges it if that is granted.
    async fn send(&self, order: usize, copy: u8, region: usize) -> Result<ClaimReply> {
        let Order { first_sent, nonces } = self.orders.lock()[order];
        let mut nonce = [1; 16];
        nonce[..8].copy_from_slice(&(order as u64).to_le_bytes());
        (nonce[8], nonce[9]) = (copy, nonces[usize::from(copy)]);
        let mut claim =
            ClaimRequest::new(self.address(order)?).manual_mark().fingerprint(fingerprint::bytes(b"1 EUR"));
        claim = claim.lease(LEASE).nonce(Nonce::try_from(nonce)?);
        if self.sends_first_sent {
            claim = claim.first_sent(first_sent);
        }
        let claiming = self.anywhere(region, async |client| {
            let sent = Instant::now();
            let replied = Box::pin(client.claim(claim.clone())).await;
            if replied.as_ref().is_err_and(|error| !error.is_definite()) {
                self.ledger.lock().unanswered.insert(order);
            }
            Ok((replied?.reply, sent))
        });
        let ((reply, sent), region) = claiming.await?;
        match &reply {
            ClaimReply::Granted(granted) => {
                let (token, is_recovered) = (granted.token.as_u64(), granted.recovered);
                let charge = Charge { order, token, sent, received: Instant::now(), is_recovered };
                self.orders.lock()[order].nonces[usize::from(copy)] += 1;
                self.ledger.lock().charges.push(charge);
                if !self.complete(charge, region).await? {
                    self.ledger.lock().fenced.push(charge);
                }
            }
            ClaimReply::Replayed(replayed) => {
                let is_its =
                    |it: &Charge| it.order == order && replayed.result == Payload::from(&*it.result());
                let is_known = self.ledger.lock().charges.iter().rev().any(is_its);
                ensure!(is_known, "order {order} has the result of none of its charges: {replayed:?}");
            }
            ClaimReply::InDoubt(_) => drop(self.ledger.lock().in_doubt.insert(order)),
            // The nonce was that of a placeholder, which was released when the gap closed.
            ClaimReply::Ended(_) => self.orders.lock()[order].nonces[usize::from(copy)] += 1,
            ClaimReply::InFlight(_) => {}
            other => bail!("order {order}: {other:?}"),
        }
        Ok(reply)
    }

    /// Returns whether the result is stored, and not fenced.
    async fn complete(&self, charge: Charge, region: usize) -> Result<bool> {
        let result = Payload::from(&*charge.result());
        let outcome = Outcome { class: OutcomeClass::Success, result, metadata: Metadata::default() };
        let (address, token) = (self.address(charge.order)?, Token::from(charge.token));
        let ask = CompleteAsk { address, token, outcome, retention_ms: None };
        let completing = self.anywhere(region, async |client| Box::pin(client.complete(ask.clone())).await);
        match completing.await?.0.reply {
            CompleteReply::Completed(_) | CompleteReply::AlreadyCompleted => Ok(true),
            CompleteReply::Fenced => Ok(false),
            other => bail!("{charge:?}: {other:?}"),
        }
    }

    /// Tries the regions in turn; returns the reply and the region that gave it.
    async fn anywhere<T>(
        &self,
        mut region: usize,
        call: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> Result<(T, usize)> {
        use ErrorCode::{Deadline, NotLeader, Overloaded, Unavailable};
        let began = Instant::now();
        loop {
            match call(&self.clients[region]).await {
                Ok(reply) => {
                    let mut ledger = self.ledger.lock();
                    ledger.longest_wait = ledger.longest_wait.max(began.elapsed());
                    return Ok((reply, region));
                }
                Err(error) => {
                    let may_pass = matches!(error.code(), Unavailable | Deadline | Overloaded | NotLeader);
                    ensure!(may_pass && began.elapsed() < WITHIN, "after {:?}: {error}", began.elapsed());
                    region = opposite(region);
                    sleep(ORDER_INTERVAL).await;
                }
            }
        }
    }
}
