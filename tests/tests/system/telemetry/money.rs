//! The money that a cluster reports as protected equals its clients' own ledger.

use crate::charges::{claim, complete};
use anyhow::{Context as _, Result, bail, ensure};
use futures_util::future::try_join_all;
use hapax_client::{Address, ClaimReply, Client, Money, address};
use hapax_server::telemetry::report::ClusterState;
use hapax_tests::leaders::spread;
use hapax_tests::{Spec, TestCluster, http, program, until};
use std::collections::BTreeMap;
use std::time::Duration;

const FAMILY: &str = "hapax_protected_value_minor_units_total{";
const CURRENCIES: [[u8; 3]; 3] = [*b"EUR", *b"JPY", *b"USD"];
const COUNTED_TIMEOUT: Duration = Duration::from_secs(30);

type Sums = BTreeMap<String, u128>;

/// The charges of a shop, and which of them it has retried.
#[derive(Default)]
struct Ledger {
    charges: Vec<(Address, Money)>,
    retried: BTreeMap<Address, Money>,
}

impl Ledger {
    async fn charge(&mut self, client: &Client, tenant: &str, count: u64) -> Result<()> {
        let first = self.charges.len() as u64;
        let charge = async |n: u64| {
            let at = address(tenant, "payments.charge", format!("order-{n}"))?;
            let value = Money::new(1000 + 37 * n, CURRENCIES[usize::try_from(n % 3)?])?;
            let reply = client.claim(claim(&at).value(value)).await?.reply;
            let ClaimReply::Granted(granted) = reply else { bail!("{reply:?}") };
            client.complete(complete(&at, granted.token, "paid")).await?;
            Ok((at, value))
        };
        self.charges.extend(try_join_all((first..first + count).map(charge)).await?);
        Ok(())
    }

    /// Retries every `step`th charge three times at once, whether or not it was retried before.
    async fn retry(&mut self, client: &Client, step: usize) -> Result<()> {
        let chosen: Vec<_> = self.charges.iter().step_by(step).cloned().collect();
        let retries = chosen.iter().flat_map(|charge| [charge; 3]);
        for replied in try_join_all(retries.map(|(at, value)| client.claim(claim(at).value(*value)))).await? {
            ensure!(matches!(replied.reply, ClaimReply::Replayed(_)), "{:?}", replied.reply);
        }
        self.retried.extend(chosen);
        Ok(())
    }

    fn protected(&self) -> Sums {
        let mut sums = Sums::new();
        for value in self.retried.values() {
            *sums.entry(value.currency().to_owned()).or_default() += u128::from(value.minor_units());
        }
        sums
    }
}

/// Adds up increases as Prometheus does: the first sample of a series counts for nothing, and a lower one is a restart.
#[derive(Default)]
struct Scraper {
    last: BTreeMap<(usize, String), u128>,
    increase: Sums,
}

impl Scraper {
    async fn scrape(&mut self, cluster: &TestCluster) -> Result<()> {
        for i in (0..cluster.len()).filter(|i| cluster.runs(*i)) {
            for line in cluster.metrics(i).await?.lines().filter(|line| line.starts_with(FAMILY)) {
                let (series, value) = line.rsplit_once(' ').context("a sample")?;
                let currency = series.split_once("currency=\"").context("a currency")?.1[..3].to_owned();
                let value: u128 = value.parse()?;
                let before = self.last.insert((i, series.to_owned()), value).unwrap_or(value);
                let increase = value.checked_sub(before).unwrap_or(value);
                if increase > 0 {
                    *self.increase.entry(currency).or_default() += increase;
                }
            }
        }
        Ok(())
    }

    async fn reaches(&mut self, cluster: &TestCluster, ledger: &Ledger) -> Result<()> {
        let expected = ledger.protected();
        until("the metrics to show the ledger's sums", COUNTED_TIMEOUT, async || {
            self.scrape(cluster).await.map_err(|error| error.to_string())?;
            (self.increase == expected)
                .then_some(())
                .ok_or_else(|| format!("{:?}, not {expected:?}", self.increase))
        })
        .await
    }

    fn has_label(&self, tenant: &str) -> bool {
        self.last.keys().any(|(_, series)| series.contains(&format!("tenant=\"{tenant}\"")))
    }
}

async fn page_shows(cluster: &TestCluster, ledger: &Ledger) -> Result<()> {
    let expected = ledger.protected();
    until("the page to show the ledger's sums", COUNTED_TIMEOUT, async || {
        let (_, json) = http::get(&cluster.http_addr(0), "/state.json").await.map_err(|it| it.to_string())?;
        let state: ClusterState = serde_json::from_str(&json).map_err(|_| json)?;
        let shown: Sums = state.day.protected.into_iter().map(|it| (it.currency, it.minor_units)).collect();
        (shown == expected).then_some(()).ok_or_else(|| format!("{shown:?}, not {expected:?}"))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_key_counts_once_over_restarts_leader_changes_and_label_changes() -> Result<()> {
    let extra = "[metrics]\npairs = 1\nround_ms = 100\n".to_owned();
    let cluster = TestCluster::start(program!(), Spec { extra, ..Spec::nodes(3).shards(3) }).await?;
    let client = cluster.client().await?;
    spread(&client, 3).await?;
    until("all nodes to support the note", COUNTED_TIMEOUT, async || {
        for i in 0..3 {
            let metrics = cluster.metrics(i).await.map_err(|error| error.to_string())?;
            if http::metric(&metrics, "hapax_command_format", &[]) < 3.0 {
                return Err(format!("node {i} does not know that yet"));
            }
        }
        Ok(())
    })
    .await?;
    let (mut ledger, mut scraper) = (Ledger::default(), Scraper::default());

    // The only label goes to the first tenant, and then to a busier one.
    for (tenant, count) in [("small", 5), ("large", 60)] {
        let mut rounds = 0;
        while !scraper.has_label(tenant) {
            rounds += 1;
            ensure!(rounds < 500, "{tenant} got no label");
            ledger.charge(&client, tenant, count).await?;
            ledger.retry(&client, 7).await?;
            scraper.reaches(&cluster, &ledger).await?;
        }
    }

    // Each stop moves leaders, and the new ones see retries of keys that were counted and of keys that were not.
    for (i, step) in [(0, 5), (1, 3), (2, 2)] {
        ensure!(cluster.stop(i).await?.success());
        ledger.retry(&client, step).await?;
        scraper.reaches(&cluster, &ledger).await?;
        cluster.launch(i)?;
        cluster.all_ready().await?;
    }
    page_shows(&cluster, &ledger).await?;

    // The notes are in the log: no node needs its memory for them.
    for i in 0..3 {
        cluster.kill(i)?;
    }
    cluster.launch_all()?;
    cluster.all_ready().await?;
    ledger.retry(&client, 1).await?;
    scraper.reaches(&cluster, &ledger).await?;
    cluster.finish()
}
