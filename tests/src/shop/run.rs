//! A whole day of the shop: nodes, its door and its backend as processes, customers, and kills.

use super::backend::Backend;
use super::bank::Bank;
use super::customer::{Customer, Ended};
use crate::ports::Ports;
use crate::rng::Rng;
use crate::{Gateway, Spec, TestCluster, until};
use anyhow::{Context as _, Result, ensure};
use futures_util::stream::{StreamExt as _, TryStreamExt as _, iter};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// What keeps the shop from charging an order again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Door {
    /// `hapax gateway` in front of a plain backend.
    Gateway,
    /// The client's layer inside the backend.
    Layer,
}

/// What happens in one run.
#[derive(Clone, Debug)]
pub struct Options {
    /// What customers meet with.
    pub door: Door,
    /// Orders, each with a key of its own; four requests and more each.
    pub orders: u32,
    /// Customers at the same time.
    pub at_once: usize,
    /// Processes that are killed while they buy: gateway (where there is one), backend and node in turn.
    pub kills: u32,
    /// What the customers' choices are drawn from.
    pub seed: u64,
    /// The longest lease: how long the keys of a killed gateway stay in flight.
    pub lease: Duration,
}

/// What came of it.
#[derive(Clone, Copy, Debug)]
pub struct Report {
    /// Requests sent, those that met with nobody among them.
    pub requests: u64,
    /// Orders with a receipt: each was charged once.
    pub charged: usize,
    /// Orders in doubt: each was charged once or not at all.
    pub in_doubt: usize,
    /// Processes killed.
    pub kills: u32,
    /// How long it all took.
    pub took: Duration,
}

struct Shop {
    cluster: TestCluster,
    gateway: Option<Gateway>,
    backend: Backend,
    _ports: Ports,
}

/// Runs it. `program` is both `hapax` and the backend.
///
/// # Errors
/// When an order was charged twice, a customer saw two answers, or something did not come back.
pub async fn run(program: &Path, options: &Options) -> Result<Report> {
    let (bank, at) = Bank::open().await?;
    let mut shop = Shop::open(program, at, options).await?;
    let (front, sent, done) = (shop.at().to_owned(), AtomicU64::new(0), AtomicU32::new(0));
    let begun = Instant::now();
    let buying = iter(1..=options.orders).map(|number| {
        let customer = Customer { at: &front, number, sent: &sent };
        let mut rng = Rng::new(options.seed.wrapping_add(u64::from(number)));
        let done = &done;
        async move {
            let ended = customer.buy(&mut rng).await?;
            done.fetch_add(1, Ordering::Relaxed);
            anyhow::Ok((number, ended))
        }
    });
    let buying = buying.buffer_unordered(options.at_once).try_collect::<Vec<_>>();
    let outcome = tokio::try_join!(buying, shop.kill(options, &done));
    let (ended, ()) = outcome.with_context(|| shop.tail())?;
    let in_doubt = judge(&ended, &bank.charges())?;
    let requests = sent.load(Ordering::Relaxed);
    let (charged, kills, took) = (ended.len() - in_doubt, options.kills, begun.elapsed());
    shop.cluster.finish()?;
    Ok(Report { requests, charged, in_doubt, kills, took })
}

/// Compares what customers were told with the ledger. Returns how many orders are in doubt.
pub(super) fn judge(ended: &[(u32, Ended)], charges: &HashMap<String, u32>) -> Result<usize> {
    let mut in_doubt = 0;
    for (number, ended) in ended {
        let charged = charges.get(&format!("{{\"order\": {number}}}")).copied().unwrap_or_default();
        match ended {
            Ended::Receipt(receipt) => {
                ensure!(charged == 1, "order {number} was charged {charged} times: {receipt:?}")
            }
            Ended::InDoubt => {
                ensure!(charged <= 1, "order {number} is in doubt and was charged {charged} times");
                in_doubt += 1;
            }
        }
    }
    ensure!(charges.len() <= ended.len(), "the bank charged orders that nobody made");
    Ok(in_doubt)
}

/// A gateway's configuration, but for the addresses on which it listens.
pub(super) fn gateway_config(backend: &str, seeds: &str) -> String {
    format!(
        "backend = \"http://{backend}\"\ncluster = \"{seeds}\"\ntenant = \"shop\"\ncaller = \"header:x-merchant\"\n\n\
         [[route]]\nmatch = \"POST /charges\"\noperation = \"payments.charge\"\n"
    )
}

impl Shop {
    async fn open(program: &Path, bank: SocketAddr, options: &Options) -> Result<Self> {
        let lease_ms = options.lease.as_millis();
        let policy = format!("\n[policies.default]\nlease_ms = {lease_ms}\nlease_max_ms = {lease_ms}");
        let cluster = TestCluster::start(program, Spec::nodes(3).shards(3).extra(&policy)).await?;
        let ports = Ports::take()?;
        let at = |port| format!("127.0.0.1:{}", ports.base() + port);
        // Only the backend with the layer needs the cluster's nodes.
        let nodes = (options.door == Door::Layer).then(|| cluster.seeds());
        let backend =
            Backend::start(cluster.program(), cluster.path("backend.log"), at(2), bank, nodes).await?;
        let gateway = match options.door {
            Door::Layer => None,
            Door::Gateway => {
                let config = gateway_config(&at(2), &cluster.seeds());
                let dir = cluster.path("gateway");
                Some(Gateway::start(cluster.program(), &dir, at(0), at(1), &config).await?)
            }
        };
        Ok(Self { cluster, gateway, backend, _ports: ports })
    }

    /// Where customers go.
    fn at(&self) -> &str {
        self.gateway.as_ref().map_or(self.backend.at(), Gateway::at)
    }

    /// The end of the log of the process that customers reach.
    fn tail(&self) -> String {
        self.gateway.as_ref().map_or_else(|| self.backend.tail(), Gateway::tail)
    }

    /// Kills one process after another, evenly over the orders, and starts it again.
    async fn kill(&mut self, options: &Options, done: &AtomicU32) -> Result<()> {
        for kill in 0..options.kills {
            let after = options.orders * (kill + 1) / (options.kills + 2);
            until("customers to be served", Duration::from_secs(600), async || {
                match done.load(Ordering::Relaxed) {
                    done if done >= after => Ok(()),
                    done => Err(format!("{done} orders of {after}")),
                }
            })
            .await?;
            match (kill % 3, &mut self.gateway) {
                (0, Some(gateway)) => gateway.restart().await?,
                (0 | 1, _) => self.backend.restart().await?,
                _ => {
                    let node = usize::try_from(kill / 3)? % self.cluster.len();
                    self.cluster.kill(node)?;
                    self.cluster.launch(node)?;
                    self.cluster.ready(node).await?;
                }
            }
        }
        Ok(())
    }
}
