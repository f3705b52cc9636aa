//! The metrics by tenant and operation, on real nodes, against what the client counted.

use crate::charges::{claim, claim_and_complete, complete, granted};
use anyhow::{Context as _, Result, bail, ensure};
use futures_util::future::try_join_all;
use hapax_client::request::ReleaseAsk;
use hapax_client::{ClaimReply, Client, OutcomeClass, address, fingerprint};
use hapax_tests::http::metric;
use hapax_tests::leaders::spread;
use hapax_tests::{Spec, TestCluster, program, until};
use std::collections::BTreeMap;
use std::time::Duration;

const SHOWN_TIMEOUT: Duration = Duration::from_secs(60);
const WAIT_MAX: Duration = Duration::from_secs(1);

const CONFIG: &str = r#"
[metrics]
pairs = 4
named = ["acme:pay", "trial:pay"]
round_ms = 100

[[policies.rules]]
tenant = "trial"
mode = "observe"
"#;

/// Adds up increases as Prometheus does: the first sample of a series counts for nothing.
#[derive(Default)]
struct Scraper {
    /// The last scrape of each node.
    last: [BTreeMap<String, f64>; 3],
    increase: BTreeMap<String, f64>,
}

impl Scraper {
    async fn scrape(&mut self, cluster: &TestCluster) -> Result<()> {
        for (i, last) in self.last.iter_mut().enumerate() {
            let mut samples = BTreeMap::new();
            for line in cluster.metrics(i).await?.lines().filter(|line| line.starts_with("hapax_")) {
                let (series, value) = line.rsplit_once(' ').context("a sample")?;
                let value: f64 = value.parse()?;
                let before = last.get(series).copied().unwrap_or(value);
                ensure!(
                    value >= before || !series.contains("_total{"),
                    "{series} fell from {before} to {value}"
                );
                *self.increase.entry(series.to_owned()).or_default() += value - before;
                samples.insert(series.to_owned(), value);
            }
            *last = samples;
        }
        Ok(())
    }

    /// The increase on all nodes of the series of a family that have these labels.
    fn sum(&self, name: &str, labels: &[&str]) -> f64 {
        let series = self.increase.iter().filter(|(series, _)| series.starts_with(name));
        metric(&series.map(|(series, value)| format!("{series} {value}\n")).collect::<String>(), name, labels)
    }

    fn is_shown_by_all(&self, tenant: &str) -> bool {
        let start = format!("hapax_claims_total{{tenant=\"{tenant}\"");
        self.last.iter().all(|samples| samples.keys().any(|series| series.starts_with(&start)))
    }
}

/// A client that counts the keys that it has run and replayed.
struct Shop {
    client: Client,
    keys: u32,
}

impl Shop {
    async fn run_and_replay(&mut self, tenant: &str, keys: u32) -> Result<()> {
        let one = async |n| {
            let at = address(tenant, "pay", format!("order-{n}"))?;
            claim_and_complete(&self.client, &at, "paid").await?;
            let reply = self.client.claim(claim(&at)).await?.reply;
            ensure!(matches!(reply, ClaimReply::Replayed(_)), "{reply:?}");
            Ok(())
        };
        try_join_all((self.keys..self.keys + keys).map(one)).await?;
        self.keys += keys;
        Ok(())
    }

    /// Compares at once: a caller that has its answer finds it counted.
    fn check(&self, scraper: &Scraper) -> Result<()> {
        let keys = f64::from(self.keys);
        // On a loaded machine an answer may get lost, and the call is then answered again.
        let resent = self.client.counters().retries as f64;
        for (name, labels, expected) in [
            ("hapax_claims_total", &["reply=\"granted\""][..], keys),
            ("hapax_claims_total", &["reply=\"replayed\""], keys),
            ("hapax_claim_ends_total", &["how=\"success\""], keys),
            ("hapax_duplicates_stopped_total", &[], keys),
            ("hapax_run_duration_seconds_count", &[], keys),
            ("hapax_slo_calls_total", &[], 3.0 * keys),
            ("hapax_serve_duration_seconds_count", &[], 3.0 * keys),
        ] {
            let sum = scraper.sum(name, labels);
            ensure!(
                (sum - expected).abs() <= resent,
                "{name} {labels:?}: {sum}, not {expected}; {resent} resent"
            );
        }
        Ok(())
    }
}

async fn sums_hold_while_labels_change(cluster: &TestCluster, scraper: &mut Scraper) -> Result<()> {
    let mut shop = Shop { client: cluster.client().await?, keys: 0 };
    // The two free labels go to the first two tenants. The third needs twice the traffic of the least busy one.
    for (tenant, keys) in [("small", 1), ("medium", 20), ("large", 20)] {
        shop.run_and_replay(tenant, keys).await?;
        let mut failure = Ok(());
        until(&format!("all nodes to show {tenant}"), SHOWN_TIMEOUT, async || {
            let round = async {
                shop.run_and_replay(tenant, u32::from(tenant == "large")).await?;
                scraper.scrape(cluster).await?;
                shop.check(scraper)
            };
            failure = round.await;
            (failure.is_err() || scraper.is_shown_by_all(tenant))
                .then_some(())
                .ok_or("it is missing".to_owned())
        })
        .await?;
        failure?;
    }

    // With one list, a tenant's claims count under its label on every node or on none.
    let tenants = ["acme", "small", "medium", "large", "OTHER"];
    let grants = |scraper: &Scraper, tenant: &str| {
        scraper.sum("hapax_claims_total", &[&format!("tenant=\"{tenant}\""), "operation=\"pay\"", "granted"])
    };
    let (before, resent) = (tenants.map(|tenant| grants(scraper, tenant)), shop.client.counters().retries);
    for (tenant, keys) in [("acme", 10), ("medium", 11), ("large", 12), ("small", 13)] {
        shop.run_and_replay(tenant, keys).await?;
    }
    scraper.scrape(cluster).await?;
    shop.check(scraper)?;
    let resent = (shop.client.counters().retries - resent) as f64;
    for ((tenant, before), expected) in tenants.into_iter().zip(before).zip([10.0, 0.0, 11.0, 12.0, 13.0]) {
        let increase = grants(scraper, tenant) - before;
        ensure!((expected..=expected + resent).contains(&increase), "{tenant}: {increase}, not {expected}");
    }
    Ok(())
}

async fn the_time_held_is_no_latency(cluster: &TestCluster, client: &Client) -> Result<()> {
    let at = address("acme", "pay", "held")?;
    let token = granted(client, &at).await?;
    let mut scraper = Scraper::default();
    scraper.scrape(cluster).await?;
    let started = tokio::time::Instant::now();
    let reply = client.claim(claim(&at).wait(WAIT_MAX)).await?.reply;
    let elapsed = started.elapsed().as_secs_f64();
    ensure!(matches!(reply, ClaimReply::InFlight(_)), "{reply:?}");
    scraper.scrape(cluster).await?;
    let held = scraper.sum("hapax_held_duration_seconds_sum", &[]);
    let served = scraper.sum("hapax_serve_duration_seconds_sum", &[]);
    // Had the time held counted twice, the two would exceed what the client saw.
    ensure!(held > 0.0 && served > 0.0 && held + served <= elapsed, "{held} s and {served} s of {elapsed} s");
    let in_stages = scraper.sum("hapax_stage_duration_seconds_sum", &[]);
    ensure!((in_stages - served).abs() < 1e-6, "{in_stages} s in stages, {served} s served");
    client.complete(complete(&at, token, "paid")).await?;
    Ok(())
}

async fn shadows_and_ends_are_told_apart(cluster: &TestCluster, client: &Client) -> Result<()> {
    let mut scraper = Scraper::default();
    scraper.scrape(cluster).await?;
    let observed = address("trial", "pay", "order")?;
    claim_and_complete(client, &observed, "paid").await?;
    for request in [claim(&observed), claim(&observed).fingerprint(fingerprint::bytes(b"another"))] {
        let reply = client.claim(request).await?.reply;
        let ClaimReply::Granted(shadow) = &reply else { bail!("{reply:?}") };
        ensure!(shadow.token.is_none(), "{reply:?}");
    }

    let at = |key: &str| address("acme", "pay", key);
    let release = |address, token| ReleaseAsk { address, token, reason: None };
    let mut rejection = complete(&at("rejected")?, granted(client, &at("rejected")?).await?, "no");
    rejection.outcome.class = OutcomeClass::Rejected;
    client.complete(rejection.clone()).await?;
    client.complete(complete(&rejection.address, rejection.token, "yes")).await?;
    let released = granted(client, &at("released")?).await?;
    client.release(release(at("released")?, released)).await?;
    granted(client, &at("released")?).await?;
    client.complete(complete(&at("released")?, released, "too late")).await?;
    client.release_unknown(release(at("unknown")?, granted(client, &at("unknown")?).await?)).await?;

    // A series of shadows is 0 at its first scrape.
    scraper.scrape(cluster).await?;
    scraper.scrape(cluster).await?;
    let resent = client.counters().retries as f64;
    for (name, tenant, label, expected) in [
        ("hapax_claims_total", "trial", "granted", 3.0),
        ("hapax_shadow_claims_total", "trial", "replayed", 1.0),
        ("hapax_shadow_claims_total", "trial", "mismatch", 1.0),
        ("hapax_duplicates_stopped_total", "trial", "pay", 0.0),
        ("hapax_claim_ends_total", "acme", "rejected", 1.0),
        ("hapax_claim_ends_total", "acme", "conflict", 1.0),
        ("hapax_claim_ends_total", "acme", "released", 1.0),
        ("hapax_claim_ends_total", "acme", "fenced", 1.0),
        ("hapax_claim_ends_total", "acme", "unknown", 1.0),
        ("hapax_claim_ends_total", "acme", "taken_over", 0.0),
    ] {
        let sum = scraper.sum(name, &[&format!("\"{tenant}\""), &format!("\"{label}\"")]);
        ensure!((sum - expected).abs() <= resent, "{name} {tenant} {label}: {sum}, not {expected}");
    }
    until("the claim in doubt to be shown", SHOWN_TIMEOUT, async || {
        scraper.scrape(cluster).await.map_err(|error| error.to_string())?;
        let series = r#"hapax_in_doubt_claims{tenant="acme",operation="pay"}"#;
        let claims: f64 = scraper.last.iter().filter_map(|samples| samples.get(series)).sum();
        (claims == 1.0).then_some(()).ok_or(format!("{claims} are"))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_count_what_the_client_counts() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(3).extra(CONFIG)).await?;
    spread(&cluster.client().await?, 3).await?;
    let mut scraper = Scraper::default();
    scraper.scrape(&cluster).await?;
    ensure!(scraper.is_shown_by_all("acme"), "a named pair has its label from the start");
    sums_hold_while_labels_change(&cluster, &mut scraper).await?;
    the_time_held_is_no_latency(&cluster, &cluster.client().await?).await?;
    shadows_and_ends_are_told_apart(&cluster, &cluster.client().await?).await?;
    cluster.finish()
}
