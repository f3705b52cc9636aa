//! A cluster gains shards and nodes under load, while the programs of a release that knows no splits stay connected.

use anyhow::{Context as _, Result, bail, ensure};
use clap::Parser;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use hapax_checker::history::{Header, Phase};
use hapax_client::map::{Change, Standing};
use hapax_client::request::CompleteAsk;
use hapax_client::{ClaimReply, ClaimRequest, Metadata, Outcome, OutcomeClass, address, fingerprint};
use hapax_tests::chaos::cold_starts;
use hapax_tests::http::metric;
use hapax_tests::ledger::replicas_agree;
use hapax_tests::rng::Rng;
use hapax_tests::shop::Steady;
use hapax_tests::spec::name;
use hapax_tests::workload::{
    Recorder, Settings, Targets, Workload, WorkloadWorld, final_scan, policy, recorder, run_clock,
};
use hapax_tests::{Hapax, Spec, TestCluster, note, until};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, sleep};

const NODES: usize = 6;
const CALLERS: usize = 32;
/// Records from before the first split, so that each has many pages.
const OLD_RECORDS: usize = 20_000;
/// Between two looks for a phase of a split.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);
/// Deadlines of the load's policies, as multiples of the shortest.
const SCALE: u64 = 4;
const WITHIN: Duration = Duration::from_secs(240);

/// Grows one node with one shard to six nodes with eight, while nodes are killed in each phase of a split, and at random
///
/// The history checker judges the load. A shop buys through a gateway of the released program all the time: each order must be
/// charged once, and listed once by the released `hapax export`.
#[derive(Debug, Parser)]
struct Arguments {
    /// The `hapax` of the last release
    #[arg(long, value_name = "FILE")]
    released: PathBuf,
    /// The seed of the load and of the kills
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Grow from 3 shards to 12 and replace all three nodes, without kills; no order of the shop may fail
    #[arg(long)]
    replace: bool,
    /// Copy the logs of the nodes to this directory
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
}

struct Run<'a> {
    cluster: &'a TestCluster,
    /// None where nothing is killed.
    kills: Option<Rng>,
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let program = std::env::current_exe()?.with_file_name("hapax-under-test");
    let (founders, shards) = if arguments.replace { (3, (3, 12)) } else { (1, (1, 8)) };
    // Tiny windows and a short log, so that records are on disk and replicas catch up by snapshots.
    let spec = Spec::nodes(founders)
        .joining(NODES - founders)
        .shards(shards.0)
        .environment("HAPAX_LIMITS_LOG_ENTRIES_PER_SHARD", "500")
        .extra("window_bytes = 16384");
    let cluster = TestCluster::start(program, spec.extra(&policy::toml(SCALE)?)).await?;
    let ended = run(&cluster, &arguments, founders, shards).await;
    if let Some(dir) = &arguments.logs {
        std::fs::create_dir_all(dir)?;
        (0..NODES).try_for_each(|i| std::fs::write(dir.join(name(i)), cluster.log(i)))?;
    }
    ended.with_context(|| format!("repeat with --seed {}", arguments.seed))?;
    cluster.finish()
}

async fn run(
    cluster: &TestCluster,
    arguments: &Arguments,
    founders: usize,
    shards: (u32, u32),
) -> Result<()> {
    let mut header = Header::new("a cluster that gains shards and nodes", arguments.seed);
    (header.nodes, header.policies) = (u32::try_from(NODES)?, recorder::policies(SCALE)?);
    (header.shards, header.shards_max) = shards;
    header.clock.slack_ms = 50;
    header.expect.successes = [(Phase::Faults, 5_000)].into();
    store_old_records(cluster).await?;
    let began = SystemTime::now();
    let (world, recorder) = (WorkloadWorld::real(arguments.seed), Recorder::in_memory(header, run_clock()));
    let addresses = |nodes: &[usize]| Vec::from_iter(nodes.iter().map(|i| cluster.client_addr(*i)));
    let targets = |nodes: &[usize]| Targets { nodes: addresses(nodes), shards: shards.0 };
    let settings = Settings { workers: CALLERS, ..Settings::real() };
    let all = targets(&Vec::from_iter(0..NODES));
    let load = Workload::start(world.clone(), all, settings, Arc::clone(&recorder));
    let seeds = addresses(&Vec::from_iter(0..founders)).join(",");
    let shop = Steady::open(&arguments.released, cluster, &seeds).await?;

    recorder.set_phase(Phase::Faults);
    let changes = async {
        let mut run = Run { cluster, kills: (!arguments.replace).then(|| Rng::new(arguments.seed)) };
        let left = if arguments.replace { run.replace().await } else { run.grow().await };
        shop.close();
        left
    };
    let (left, orders) = tokio::try_join!(changes, shop.serve(arguments.seed, !arguments.replace))?;
    recorder.set_phase(Phase::Healed);
    load.stop().await;

    let released = Hapax::new(&arguments.released, &addresses(&left).join(","));
    lists_once(&released, &["--operation", "payments.charge"], usize::try_from(orders)?).await?;
    lists_once(&released, &["--tenant", "old"], OLD_RECORDS).await?;
    let compared = replicas_agree(&cluster.client().await?, 3).await?;
    let read = final_scan(&world, &targets(&left), &recorder, WITHIN).await?;
    let mut history = recorder.finish()?.context("the history is in memory")?;

    // Each kill of the only node is followed by a cold start.
    let (jumps, wrong) = cold_starts::jumps(cluster, &history.operations, began)?;
    ensure!(wrong.is_empty() && (jumps.is_empty() || !arguments.replace), "{jumps:?} {wrong:?}");
    history.header.clock.jumps = jumps;
    let verdict = hapax_checker::check(&history, &hapax_checker::Options::default());
    note!(
        "{verdict}\n{compared} replicas agree; {read} final reads; {orders} orders at the released gateway"
    );
    ensure!(verdict.is_accepted(), "the checker rejects the history");
    ensure!(verdict.moved > 0, "no address was seen in two shards");
    Ok(())
}

async fn store_old_records(cluster: &TestCluster) -> Result<()> {
    let client = &cluster.client().await?;
    let store = |n: usize| async move {
        let address = address("old", "orders.ship", format!("order-{n}"))?;
        let request =
            ClaimRequest::new(address.clone()).manual_mark().fingerprint(fingerprint::bytes(b"ship"));
        let ClaimReply::Granted(granted) = client.claim(request).await?.reply else { bail!("{n} is taken") };
        let outcome =
            Outcome { class: OutcomeClass::Success, result: "sent".into(), metadata: Metadata::default() };
        client.complete(CompleteAsk { address, token: granted.token, outcome, retention_ms: None }).await?;
        Ok(())
    };
    stream::iter(0..OLD_RECORDS).map(store).buffer_unordered(256).try_collect().await
}

async fn lists_once(released: &Hapax, filter: &[&str], records: usize) -> Result<()> {
    let text = released.succeeds(&[&["export"], filter].concat()).await?.text();
    let rows: Vec<Value> = text.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let mut keys: Vec<&str> = rows.iter().filter_map(|row| row["key"].as_str()).collect();
    let listed = keys.len();
    keys.sort_unstable();
    keys.dedup();
    let distinct = keys.len();
    ensure!([listed, distinct] == [records; 2], "{records} records, {listed} rows, {distinct} keys");
    Ok(())
}

impl Run<'_> {
    /// Both return the nodes that have the replicas at the end.
    async fn grow(&mut self) -> Result<Vec<usize>> {
        let mut nodes = vec![0];
        for (size, shards) in [(1, 2), (3, 4), (NODES, 8)] {
            (nodes.len()..size).try_for_each(|i| self.cluster.launch(i))?;
            nodes = (0..size).collect();
            self.order(shards).await?;
            self.settle(&nodes, shards).await?;
        }
        Ok(nodes)
    }

    async fn replace(&mut self) -> Result<Vec<usize>> {
        let (cluster, old, new) = (self.cluster, [0, 1, 2], vec![3, 4, 5]);
        self.order(6).await?;
        self.settle(&old, 6).await?;
        new.iter().try_for_each(|i| cluster.launch(*i))?;
        self.order(12).await?;
        self.settle(&Vec::from_iter(0..NODES), 12).await?;
        let client = cluster.client().await?;
        let map = client.map(Vec::new()).await?;
        let drained = map.nodes.iter().filter(|node| old.iter().any(|i| node.name == name(*i)));
        let stand = |standing| drained.clone().map(|node| Change::Stand { id: node.id, standing }).collect();
        client.map(stand(Standing::Drains)).await?;
        self.settle(&new, 12).await?;
        for i in old {
            cluster.stop(i).await?;
        }
        let client = cluster.client().await?;
        client.map(stand(Standing::Leaves)).await?;
        until("the old nodes to leave the map", WITHIN, async || match client.map(Vec::new()).await {
            Ok(map) if map.nodes.len() == new.len() => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await?;
        Ok(new)
    }

    async fn order(&self, shards: u32) -> Result<()> {
        let (hapax, shards) = (self.cluster.command(), shards.to_string());
        until("the order to be taken", WITHIN, async || {
            let set = hapax.succeeds(&["cluster", "set", "--shards", &shards]).await;
            set.map(drop).map_err(|error| format!("{error:#}"))
        })
        .await
    }

    /// Kills and restarts one node after the other until there are so many shards, and they have settled on these nodes.
    async fn settle(&mut self, nodes: &[usize], shards: u32) -> Result<()> {
        let (cluster, began, mut kills) = (self.cluster, Instant::now(), 0);
        let settled = async || {
            until("the shards to split", WITHIN, async || {
                let map = cluster.settled(nodes).await.map_err(|error| format!("{error:#}"))?;
                (map.modulus() == shards && map.shards() == shards).then_some(()).ok_or(format!("{map:?}"))
            })
            .await
        };

        let mut struck = BTreeSet::new();
        while let Some(rng) = &mut self.kills
            && began.elapsed() < WITHIN
        {
            let any = nodes[rng.index(nodes.len())];
            let victim = tokio::select! {
                ended = settled() => {
                    ended?;
                    break;
                }
                driver = driver_in_new_phase(cluster, nodes, &mut struck) => driver,
                () = sleep(rng.span(2_000, 10_000)) => any,
            };
            cluster.kill(victim)?;
            sleep(rng.span(0, 1_500)).await;
            cluster.launch(victim)?;
            cluster.ready(victim).await?;
            kills += 1;
        }

        settled().await?;
        ensure!(began.elapsed() < WITHIN, "{shards} shards settled only after the kills had ended");
        ensure!(self.kills.is_none() || !struck.is_empty(), "no split was interrupted");
        note!(
            "{shards} shards on {} nodes: {:.1?}, {kills} kills, in {struck:?}",
            nodes.len(),
            began.elapsed()
        );
        Ok(())
    }
}

/// Waits for a node that drives a split in a phase that is not among `struck`, and adds that.
async fn driver_in_new_phase(cluster: &TestCluster, nodes: &[usize], struck: &mut BTreeSet<&str>) -> usize {
    loop {
        for i in nodes {
            let metrics = cluster.metrics(*i).await.unwrap_or_default();
            let is_in =
                |phase: &&str| metric(&metrics, "hapax_splits", &[&format!("phase=\"{phase}\"")]) > 0.0;
            if ["copying", "switching", "dropping"]
                .into_iter()
                .filter(is_in)
                .any(|phase| struck.insert(phase))
            {
                return *i;
            }
        }
        sleep(LOOK_INTERVAL).await;
    }
}
