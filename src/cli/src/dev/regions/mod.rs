//! Two regions and a witness on one machine.
//!
//! Contract: each is a cluster of one node, with a [`Plan`] of its own below `DIR/regions`, so the same `DIR` can also hold a
//! single cluster. They reach each other only through the proxies of [`links`]. A start heals all links, and keeps records, route
//! and home.

mod links;
mod walkthrough;

pub(crate) use links::cut;

use super::supervise::Cluster;
use super::{Plan, READY_TIMEOUT, files, found, wait_ready};
use crate::args::ms;
use crate::render::span;
use crate::session::ask;
use anyhow::{Context as _, bail};
use futures_util::future::{join_all, try_join_all};
use hapax_client::{Client, ClientConfig};
use hapax_core::regions::orders::{RegionStatus, RouteChange, RouteRole, RouteStatus};
use hapax_core::regions::{Prefix, RouteSettings};
use hapax_server::config::{RegionPeerSection, RegionSection};
use hapax_server::telemetry::report::{Question, RegionQuestion};
use links::Links;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

/// The first home, the standby and the witness.
pub(crate) const NAMES: [&str; 3] = ["eu", "us", "ap"];
/// What each adds to the base port. Of the default `--cluster`, only the first port is used, so a command reaches one region.
const PORT_OFFSETS: [u16; 3] = [0, 3, 4];
/// What the first region port adds to the base port.
const REGION_PORT_OFFSET: u16 = 17;
/// The folder of all regions.
const FOLDER: &str = "regions";
/// How often the route is read while it is not ready.
const ROUTE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// One of the three clusters.
struct Region {
    name: &'static str,
    plan: Plan,
    /// Its region port.
    listen: SocketAddr,
}

/// Whether a path is the folder of regions, as this command has created it.
pub(super) fn is_folder(path: &Path) -> bool {
    path.ends_with(FOLDER) && path.join(links::IN_FORCE_FILE).exists()
}

/// The plan of the first region in the latest run in a directory, if there was one.
#[must_use]
pub(crate) fn plan_in(dir: &Path) -> Option<Plan> {
    files::plan_in(&dir.join(FOLDER).join(NAMES[0]))
}

/// Runs the regions until SIGINT or SIGTERM. Each is like `model`, which has one node. A new route gets this `horizon`.
///
/// # Errors
/// If a port is in use, the directory was not created by this command or has other parameters, or a node keeps failing.
pub(crate) async fn run(
    model: &Plan,
    (reset, horizon): (bool, Option<Duration>),
    ask_within: Duration,
    say: &dyn Fn(&str),
) -> anyhow::Result<()> {
    let settings = settings(horizon)?;
    let (folder, regions) = (model.dir.join(FOLDER), regions(model));
    let _only_one = prepare(&model.dir, &regions, reset)?;
    let mut links = Links::open(&folder, &regions).await?;
    configure(&regions, &links)?;
    let mut interrupts = signal(SignalKind::interrupt())?;
    let mut terms = signal(SignalKind::terminate())?;
    let program = std::env::current_exe().context("cannot find this program's own file")?;
    say(&format!("starting the regions eu and us, and the witness ap, in {}", folder.display()));
    let says = NAMES.map(|name| move |text: &str| say(&format!("{name}: {text}")));
    let start =
        regions.iter().zip(&says).map(|(region, say)| Cluster::start(&region.plan, program.clone(), say));
    let mut clusters = start.collect::<anyhow::Result<Vec<_>>>()?;
    let ready = async {
        match Box::pin(make_ready(&regions, settings, ask_within)).await {
            Ok(route) => {
                if horizon.is_some_and(|it| ms(it) != route.settings.horizon_ms) {
                    say(&format!(
                        "the route keeps its horizon of {}; --reset starts anew",
                        span(route.settings.horizon_ms)
                    ));
                }
                say(&walkthrough::welcome(&regions, &route, &model.dir, &program));
            }
            Err(error) => say(&format!("{error:#}")),
        }
        std::future::pending::<()>().await;
    };
    let supervised =
        clusters.iter_mut().zip(NAMES).map(async |(cluster, name)| cluster.supervise().await.context(name));
    let ended = tokio::select! {
        ended = try_join_all(supervised) => ended.map(drop),
        ended = links.follow_orders(say) => ended,
        () = ready => Ok(()),
        _ = interrupts.recv() => Ok(()),
        _ = terms.recv() => Ok(()),
    };
    say("stopping the nodes");
    tokio::select! {
        _ = join_all(clusters.iter_mut().map(Cluster::stop)) => {}
        // A second signal stops immediately: dropping the clusters kills the remaining nodes.
        _ = interrupts.recv() => {}
        _ = terms.recv() => {}
    }
    ended
}

fn settings(horizon: Option<Duration>) -> anyhow::Result<RouteSettings> {
    let usual = RouteSettings::default();
    let horizon_ms = horizon.map_or(usual.horizon_ms, ms);
    let settings = RouteSettings { horizon_ms, max_skew_ms: usual.max_skew_ms.min(horizon_ms / 5), ..usual };
    settings.check()?;
    Ok(settings)
}

fn regions(model: &Plan) -> Vec<Region> {
    let region = |((name, offset), i): ((&'static str, u16), u16)| Region {
        name,
        plan: Plan {
            dir: model.dir.join(FOLDER).join(name),
            base_port: model.base_port + offset,
            ..model.clone()
        },
        listen: SocketAddr::from((Ipv4Addr::LOCALHOST, model.base_port + REGION_PORT_OFFSET + i)),
    };
    NAMES.into_iter().zip(PORT_OFFSETS).zip(0..).map(region).collect()
}

/// Creates or checks the directories, and checks the ports. The locks are held while the returned files are open.
fn prepare(dir: &Path, regions: &[Region], reset: bool) -> anyhow::Result<Vec<File>> {
    let folder = dir.join(FOLDER);
    if !is_folder(&folder) {
        let is_used = |dir: &Path| fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some());
        if is_used(&folder) || is_used(dir) && files::plan_in(dir).is_none() {
            bail!("{} is not empty and was not created by this command; choose another --dir", dir.display());
        }
        fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        files::write(&folder.join(links::IN_FORCE_FILE), "")?;
    }
    let mut locks = vec![files::lock(&folder.join("lock"))?];
    for Region { name, plan, listen } in regions {
        locks.push(files::prepare(plan, reset)?);
        plan.check_ports(&[1]).context(*name)?;
        if let Err(error) = TcpListener::bind(listen) {
            bail!("port {} (regions of {name}): {error}; choose others with --base-port", listen.port());
        }
    }
    Ok(locks)
}

/// Rewrites each node's configuration with its `[region]`.
fn configure(regions: &[Region], links: &Links) -> anyhow::Result<()> {
    for own in regions {
        let mut peers = BTreeMap::new();
        for (other, proxy) in
            regions.iter().filter_map(|other| Some((other, links.proxy(own.name, other.name)?)))
        {
            let (addresses, tenants) = (vec![proxy.to_string()], vec![Prefix::ALL.to_string()]);
            let peer = RegionPeerSection { cluster: files::cluster_id(&other.plan)?, addresses, tenants };
            peers.insert(other.name.to_owned(), peer);
        }
        let mut config = own.plan.config(1, &files::cluster_id(&own.plan)?, 1);
        config.region =
            Some(RegionSection { name: own.name.to_owned(), listen: own.listen.to_string(), peers });
        files::write(&own.plan.config_file(1), &config.to_toml())?;
    }
    Ok(())
}

/// Founds the clusters and adds the route, unless that was done; returns it once it could be handed over.
async fn make_ready(
    regions: &[Region],
    settings: RouteSettings,
    ask_within: Duration,
) -> anyhow::Result<RouteStatus> {
    let mut clients = Vec::new();
    for Region { name, plan, .. } in regions {
        found(plan, &[1]).await.context(*name)?;
        wait_ready(plan, ask_within).await.context(*name)?;
        clients.push(Client::connect_later(ClientConfig::new([plan.cluster_flag()]))?.within(READY_TIMEOUT));
    }
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        match route(&clients, settings).await {
            Ok(route) => return Ok(route),
            Err(error) if Instant::now() < deadline => drop(error),
            Err(error) => {
                return Err(
                    error.context("the regions run, but the route '*' is not ready; --reset starts anew")
                );
            }
        }
        sleep(ROUTE_POLL_INTERVAL).await;
    }
}

/// The route as its home sees it, if that serves and the standby is up to date. Adds it if the first region has no route.
async fn route(clients: &[Client], settings: RouteSettings) -> anyhow::Result<RouteStatus> {
    let answer = async |client: &Client, question| {
        ask::<RegionStatus>(&mut client.inspect().await?, &Question::Region(question)).await
    };
    let mut routes = answer(&clients[0], RegionQuestion::Status).await?.routes;
    if routes.iter().all(|it| it.role == RouteRole::Adding) {
        let [_, standby, witness] = NAMES.map(str::to_owned);
        let change = RouteChange::Add { standby, witness: Some(witness), settings };
        routes = answer(&clients[0], RegionQuestion::Change { route: Prefix::ALL, change }).await?.routes;
    }
    routes.extend(answer(&clients[1], RegionQuestion::Status).await?.routes);
    let is_ready = |it: &RouteStatus| {
        it.is_serving && it.voters.iter().all(|voter| voter.is_up) && it.lag_ms.is_some_and(|ms| ms < 1_000)
    };
    routes
        .into_iter()
        .find(is_ready)
        .context("no home serves with all votes and a standby that is up to date")
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_server::config::Engine;

    fn model(dir: &Path) -> Plan {
        let (dir, engine) = (dir.to_owned(), Engine::Fjall);
        Plan {
            nodes: 1,
            dir,
            base_port: 65_500,
            shards: 1,
            engine,
            threads: 1,
            secure: false,
            demo: false,
            listen_all: false,
        }
    }

    #[test]
    fn all_ports_differ_and_fit_the_highest_base() {
        let of = |it: &Region| {
            let ports = it.plan.ports(1);
            [ports.client, ports.peer, ports.http, ports.api, it.listen]
        };
        let all: std::collections::BTreeSet<_> =
            regions(&model(Path::new("x"))).iter().flat_map(of).collect();
        assert_eq!(all.len(), 15);
    }

    #[test]
    fn regions_and_a_single_cluster_share_a_directory_but_nobody_else_does() {
        let dir = tempfile::tempdir().unwrap();
        drop(prepare(dir.path(), &[], false).unwrap());
        drop(files::prepare(&model(dir.path()), true).unwrap());
        let _held = prepare(dir.path(), &[], true).unwrap();
        assert!(prepare(dir.path(), &[], false).unwrap_err().to_string().contains("in use"));
        let theirs = tempfile::tempdir().unwrap();
        fs::create_dir_all(theirs.path().join("regions/eu")).unwrap();
        assert!(prepare(theirs.path(), &[], true).unwrap_err().to_string().contains("not created by"));
        assert!(files::prepare(&model(theirs.path()), true).is_err());
    }
}
