//! A shop whose gateway is never restarted, whatever happens to the cluster behind it: one customer after another.

use super::backend::Backend;
use super::bank::Bank;
use super::customer::{Customer, Ended};
use super::request::charge;
use super::run::{gateway_config, judge};
use crate::ports::Ports;
use crate::rng::Rng;
use crate::{Gateway, TestCluster};
use anyhow::{Context as _, Result, ensure};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Its processes; killed when this is dropped.
#[derive(Debug)]
pub struct Steady {
    bank: Arc<Bank>,
    gateway: Gateway,
    is_closed: AtomicBool,
    _backend: Backend,
    _ports: Ports,
}

impl Steady {
    /// Starts the gateway of `program`, which is told of the nodes at `seeds` only.
    ///
    /// # Errors
    /// When a process does not come up.
    pub async fn open(program: &Path, cluster: &TestCluster, seeds: &str) -> Result<Self> {
        let ((bank, bank_at), ports) = (Bank::open().await?, Ports::take()?);
        let at = |port| format!("127.0.0.1:{}", ports.base() + port);
        let backend =
            Backend::start(cluster.program(), cluster.path("backend.log"), at(2), bank_at, None).await?;
        let config = gateway_config(backend.at(), seeds);
        let gateway = Gateway::start(program, &cluster.path("gateway"), at(0), at(1), &config).await?;
        Ok(Self { bank, gateway, is_closed: AtomicBool::new(false), _backend: backend, _ports: ports })
    }

    /// Serves customers until [`Steady::close`], and then each of them again. Returns the number of orders.
    ///
    /// # Errors
    /// When an order was charged twice or got two answers; unless `may_fail`, also when its first request fails.
    pub async fn serve(&self, seed: u64, may_fail: bool) -> Result<u32> {
        let (sent, mut rng, mut ended) = (AtomicU64::new(0), Rng::new(seed), Vec::new());
        let customer = |number| Customer { at: self.gateway.at(), number, sent: &sent };
        let mut orders = 0;
        while !self.is_closed.load(Ordering::Relaxed) {
            orders += 1;
            if !may_fail {
                let first =
                    charge(self.gateway.at(), &format!("key-{orders}"), &customer(orders).order()).await?;
                ensure!(first.status == 201, "order {orders} got {first:?}\n{}", self.gateway.tail());
            }
            ended.push((orders, customer(orders).buy(&mut rng).await.with_context(|| self.gateway.tail())?));
        }
        for (number, first) in &ended {
            if let (Ended::Receipt(first), last) = (first, customer(*number).insist().await?) {
                ensure!(
                    matches!(&last, Ended::Receipt(last) if last.is_same_as(first)),
                    "{first:?}, then {last:?}"
                );
            }
        }
        let in_doubt = judge(&ended, &self.bank.charges())?;
        ensure!(may_fail || in_doubt == 0, "{in_doubt} orders are in doubt");
        Ok(orders)
    }

    /// Takes no further order.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }
}
