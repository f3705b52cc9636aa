//! What a route costs its home, and how far the standby lags.
//!
//! Contract: an unrouted cluster, a home, its standby and a witness run side by side. The same load goes to the first two in
//! turn, and the standby catches up between turns. All share this machine, so the standby's work slows the home too: the
//! processor time of each cluster is reported apart.

use crate::load::hapax::{Hapax, TENANT};
use crate::load::run::run as run_load;
use crate::load::{Options, Report};
use crate::peers::TIMEOUT;
use crate::servers::delay_proxy::DelayProxy;
use crate::servers::pids;
use crate::servers::usage::Servers;
use anyhow::{Context as _, Result};
use hapax_client::{Client, Inspector};
use hapax_core::regions::RouteSettings;
use hapax_core::regions::orders::{RegionStatus, RouteChange};
use hapax_nodes::{Spec, TestCluster, until};
use serde::Serialize;
use serde_json::json;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::sleep;

const NAMES: [&str; 3] = ["home", "standby", "witness"];
/// How long the route may take to be added, and the standby to catch up.
const ROUTE_TIMEOUT: Duration = Duration::from_secs(120);
const LAG_INTERVAL: Duration = Duration::from_millis(100);
/// A standby with less lag has caught up, ms.
const CAUGHT_UP_MS: u64 = 1_000;

/// What to run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The program of the nodes.
    pub program: PathBuf,
    /// The unrouted cluster, the home and the standby.
    pub cluster: Spec,
    /// Between two regions.
    pub round_trip: Duration,
    /// How often each of the two clusters gets the load.
    pub rounds: u16,
    /// The load.
    pub load: Options,
}

/// One load on each of the two clusters.
#[derive(Clone, Debug, Serialize)]
pub struct Round {
    /// On the cluster without a route.
    pub unrouted: Report,
    /// On the home. Its processor time is that of the home's nodes, then the standby's.
    pub routed: Report,
    /// The cores that the home used.
    pub home_cores: f64,
    /// The cores that the standby used.
    pub standby_cores: f64,
    /// The standby's lag at intervals during that load, ms, sorted.
    pub lags_ms: Vec<u64>,
}

/// Starts the clusters, adds the route and runs the rounds.
///
/// # Errors
/// If a cluster cannot be run or the standby does not catch up; wrong answers are in the reports.
pub async fn run(plan: &Plan) -> Result<Vec<Round>> {
    let witness = Spec { nodes: 1, shards: 1, ..plan.cluster.clone() };
    let prepare = |spec: &Spec| TestCluster::prepare(&plan.program, spec.clone());
    let regions = [prepare(&plan.cluster)?, prepare(&plan.cluster)?, prepare(&witness)?];
    let _proxies = connect(&regions, plan.round_trip / 2)?;
    regions.iter().try_for_each(TestCluster::launch_all)?;
    let unrouted = TestCluster::start(&plan.program, plan.cluster.clone()).await?;
    for region in &regions {
        region.all_ready().await?;
    }
    let [home, standby, _] = &regions;
    add_route(&home.client().await?.within(ROUTE_TIMEOUT)).await?;
    let mut inspector = standby.client().await?.within(ROUTE_TIMEOUT).inspect().await?;

    let load = async |cluster: &TestCluster, measured: Vec<u32>| {
        let store = Hapax::connect(&cluster.seeds(), TIMEOUT).await?;
        run_load(&[store], &Servers::new(measured), &plan.load).await
    };
    let mut rounds = Vec::new();
    for _ in 0..plan.rounds {
        until("the standby to catch up", ROUTE_TIMEOUT, async || match lag_ms(&mut inspector).await {
            Ok(lag_ms) if lag_ms < CAUGHT_UP_MS => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await?;
        let unrouted = Box::pin(load(&unrouted, pids(&unrouted))).await?;
        let loading = Box::pin(load(home, [pids(home), pids(standby)].concat()));
        let (routed, lags_ms) = tokio::try_join!(loading, watch_lag(&mut inspector, &plan.load))?;
        let (of_home, of_standby) =
            routed.server_cores.split_at_checked(home.len()).context("a node of the home has ended")?;
        let (home_cores, standby_cores) = (of_home.iter().sum(), of_standby.iter().sum());
        rounds.push(Round { unrouted, routed, home_cores, standby_cores, lags_ms });
    }
    Ok(rounds)
}

/// Configures the clusters as regions that reach each other through these proxies.
fn connect(regions: &[TestCluster; 3], delay: Duration) -> Result<Vec<DelayProxy>> {
    let proxy = |region: &TestCluster| {
        let ports: Vec<String> = (0..region.len()).map(|node| region.region_addr(node)).collect();
        DelayProxy::start(&ports, delay)
    };
    let proxies: Vec<DelayProxy> = regions.iter().map(proxy).collect::<Result<_>>()?;
    for (own, region) in regions.iter().enumerate() {
        for node in 0..region.len() {
            let mut file = std::fs::File::options().append(true).open(region.config_file(node))?;
            writeln!(file, "\n[region]\nname = {:?}\nlisten = {:?}", NAMES[own], region.region_addr(node))?;
            for peer in (0..regions.len()).filter(|peer| *peer != own) {
                let addresses: Vec<String> =
                    proxies[peer].addresses().iter().map(ToString::to_string).collect();
                writeln!(file, "[region.peers.{}]\ncluster = {:?}", NAMES[peer], regions[peer].id())?;
                writeln!(file, "addresses = {addresses:?}\ntenants = [{TENANT:?}]")?;
            }
        }
    }
    Ok(proxies)
}

async fn add_route(home: &Client) -> Result<()> {
    // A standby that falls behind must not end the measurement by taking over.
    let settings = RouteSettings { max_auto_lag_ms: 0, ..RouteSettings::default() };
    let change =
        RouteChange::Add { standby: NAMES[1].to_owned(), witness: Some(NAMES[2].to_owned()), settings };
    let order = json!({ "ask": "region", "about": "change", "route": TENANT, "change": change }).to_string();
    let mut inspector = home.inspect().await?;
    until("the route to be added", ROUTE_TIMEOUT, async || {
        inspector.ask(order.as_bytes()).await.map(drop).map_err(|error| error.to_string())
    })
    .await
}

async fn lag_ms(standby: &mut Inspector) -> Result<u64> {
    let report = standby.ask(br#"{"ask":"region","about":"status"}"#).await?;
    let status: RegionStatus = serde_json::from_slice(&report)?;
    status.routes.first().and_then(|route| route.lag_ms).context("the standby has no whole copy")
}

/// The lags during the measured time of a load that begins now, sorted; at least one.
async fn watch_lag(standby: &mut Inspector, load: &Options) -> Result<Vec<u64>> {
    sleep(load.warm_up).await;
    let (end, mut lags_ms) = (tokio::time::Instant::now() + load.measured, Vec::new());
    while lags_ms.is_empty() || tokio::time::Instant::now() < end {
        let sample = async || lag_ms(standby).await.map_err(|error| format!("{error:#}"));
        lags_ms.push(until("the standby's lag", ROUTE_TIMEOUT, sample).await?);
        sleep(LAG_INTERVAL).await;
    }
    lags_ms.sort_unstable();
    Ok(lags_ms)
}
