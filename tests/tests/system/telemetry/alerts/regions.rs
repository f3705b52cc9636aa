//! The alerts and the dashboard of regions. One Prometheus scrapes both data regions, each under a job of its own.

use super::prometheus::Prometheus;
use super::queries::{OF_REGIONS, lint, of_dashboards};
use crate::charges::{charge, claim};
use anyhow::{Context as _, Result};
use hapax_client::{ClaimReply, Token};
use hapax_tests::ports::Ports;
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;
use std::time::Duration;

pub(super) const ALERTS: [&str; 10] = [
    "HapaxRegionClockSkew",
    "HapaxRegionNoHome",
    "HapaxRegionVoterDown",
    "HapaxRegionLag",
    "HapaxRegionForced",
    "HapaxRegionTwoHomes",
    "HapaxRegionGapOpen",
    "HapaxGapOpen",
    "HapaxRegionConflicts",
    "HapaxRegionPoliciesDiffer",
];
const NAMES: [&str; 2] = ["eu", "us"];
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Two clusters of one node, in the order of [`NAMES`]: only a route without a witness can be forced.
struct Regions {
    clusters: Vec<TestCluster>,
    /// Their files without `[region]`.
    files: Vec<String>,
    ports: Ports,
}

impl Regions {
    async fn start() -> Result<Self> {
        let (mut clusters, mut files) = (Vec::new(), Vec::new());
        for _ in NAMES {
            let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).faulty()).await?;
            files.push(fs::read_to_string(cluster.config_file(0))?);
            clusters.push(cluster);
        }
        let own = Self { clusters, files, ports: Ports::take()? };
        own.restart(true).await?;
        Ok(own)
    }

    /// Restarts all as regions. Unless they are linked, they dial a port of this test on which nothing listens.
    async fn restart(&self, are_linked: bool) -> Result<()> {
        let address = |n: u16| format!("127.0.0.1:{}", self.ports.base() + n);
        for (own, cluster) in (0..).zip(&self.clusters) {
            let (file, name) = (&self.files[usize::from(own)], NAMES[usize::from(own)]);
            let mut config = format!("{file}[region]\nname = {name:?}\nlisten = {:?}\n", address(own));
            for (other, (name, file)) in (0..).zip(NAMES.iter().zip(&self.files)).filter(|it| it.0 != own) {
                let id = file.parse::<toml::Table>()?["cluster"]["id"].clone();
                let at = address(if are_linked { other } else { 3 });
                config +=
                    &format!("peers.{name} = {{ cluster = {id}, addresses = [{at:?}], tenants = ['*'] }}\n");
            }
            cluster.stop(0).await?;
            fs::write(cluster.config_file(0), config)?;
        }
        for cluster in &self.clusters {
            cluster.launch(0)?;
            cluster.ready(0).await?;
        }
        Ok(())
    }
}

/// Repeats `hapax region …` until it succeeds: a node that has just started may not be able to yet.
async fn order(cluster: &TestCluster, words: &str) -> Result<()> {
    let words: Vec<&str> = std::iter::once("region").chain(words.split(' ')).collect();
    let run = async || cluster.command().succeeds(&words).await.map(drop).map_err(|it| format!("{it:#}"));
    until(&words.join(" "), WAIT_TIMEOUT, run).await
}

async fn granted(cluster: &TestCluster, key: &str) -> Result<Token> {
    let (client, address) = (cluster.client().await?, charge(key)?);
    let ask = async || match client.claim(claim(&address)).await.map(|answer| answer.reply) {
        Ok(ClaimReply::Granted(granted)) => Ok(granted.token),
        other => Err(format!("{other:?}")),
    };
    until("a grant", WAIT_TIMEOUT, ask).await.context(key.to_owned())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_clock_is_wrong_all_links_are_cut_and_both_regions_are_forced() -> Result<()> {
        let regions = Regions::start().await?;
        let [eu, us] = [0, 1].map(|i| &regions.clusters[i]);
        order(eu, "route add acme --standby us").await?;
        granted(us, "forwarded").await?;
        let mut prometheus = Prometheus::start_for(&[("eu", eu), ("us", us)], None).await?;
        prometheus.all_hold(of_dashboards(|name| name == OF_REGIONS)?.into_iter().collect()).await?;
        lint(&us.metrics(0).await?, &us.path("scrape"))?;
        prometheus.silent(&ALERTS).await?;

        us.order_now(0, |orders| orders.clock.offset_ms = 1900).await?;
        prometheus.firing(&ALERTS[..1]).await?;
        us.order_now(0, |orders| orders.clock.offset_ms = 0).await?;

        regions.restart(false).await?;
        prometheus.firing(&ALERTS[1..4]).await?;
        order(us, "failover acme --force").await?;
        order(eu, "failover acme --force").await?;
        prometheus.firing(&ALERTS[4..8]).await?;
        us.command().succeeds(&crate::gaps::ACCEPTED).await?;

        let tokens = [granted(eu, "order-991").await?, granted(us, "order-991").await?];
        regions.restart(true).await?;
        prometheus.firing(&ALERTS[8..9]).await?;
        // Only the home takes it, and only for the run that was not kept.
        let acknowledge = async || {
            let mut said = String::new();
            for (cluster, token) in [(eu, tokens[1]), (us, tokens[0])] {
                let words =
                    format!("region ack acme payments.charge order-991 --token {token} --reason drill");
                match cluster.command().succeeds(&words.split(' ').collect::<Vec<_>>()).await {
                    Ok(_) => return Ok(()),
                    Err(error) => said += &format!("{error:#}\n"),
                }
            }
            Err(said)
        };
        until("the conflict to be acknowledged", WAIT_TIMEOUT, acknowledge).await?;
        prometheus.silent(&ALERTS).await?;

        let file = us.path("policies.toml");
        fs::write(&file, "[policies.default]\nmode = 'observe'\n")?;
        let set = ["policy", "set", &file.display().to_string(), "--replaces", "0", "--weaken"];
        us.command().succeeds(&set).await?;
        prometheus.firing(&ALERTS[9..]).await?;
        eu.command().succeeds(&set).await?;
        prometheus.silent(&ALERTS[9..]).await?;
        prometheus.finish("regions").await?;
        regions.clusters.into_iter().try_for_each(TestCluster::finish)
    }
}
