//! A cluster grows from one node to seven and shrinks again, under load and with kills; the history checker judges the load.

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use hapax_checker::history::{Header, Phase};
use hapax_client::map::{Change, Standing};
use hapax_tests::chaos::watch::Probe;
use hapax_tests::ledger::replicas_agree;
use hapax_tests::rng::Rng;
use hapax_tests::spec::name;
use hapax_tests::workload::{
    Recorder, Settings, Targets, Workload, WorkloadWorld, final_scan, policy, recorder, run_clock,
};
use hapax_tests::{Spec, TestCluster, note, until};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const NODES: usize = 7;
const SHARDS: u32 = 8;
const CALLERS: usize = 64;
/// Deadlines of the load's policies, as multiples of the shortest.
const SCALE: u64 = 4;
const WITHIN: Duration = Duration::from_secs(120);

/// Grows a cluster from 1 node to 3, 5 and 7, drains two, removes one that was killed, and wipes a disk
///
/// Random nodes are killed and restarted all the time. Each key must be granted once, every result must be there, and every
/// group must end as its row, with equal digests.
#[derive(Debug, Parser)]
struct Arguments {
    /// The seed of the load and of the kills
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The longest time for which a shard with a quorum may serve nothing, ms; it depends on the machine
    #[arg(long, default_value_t = 3_000)]
    gap_ms: u64,
    /// Copy the logs of the nodes to this directory
    #[arg(long, value_name = "DIR")]
    logs: Option<std::path::PathBuf>,
}

struct Run<'a> {
    cluster: &'a TestCluster,
    probe: Probe,
    rng: Rng,
    /// The longest gap in the steps in which no kill can have cost a quorum.
    gap: Duration,
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let program = std::env::current_exe()?.with_file_name("hapax-under-test");
    // A short log, so that replicas move by snapshots.
    let spec = Spec::nodes(1)
        .joining(NODES - 1)
        .shards(SHARDS)
        .environment("HAPAX_LIMITS_LOG_ENTRIES_PER_SHARD", "500");
    let cluster = TestCluster::start(program, spec.extra(&policy::toml(SCALE)?)).await?;
    let ended = run(&cluster, &arguments).await;
    if let Some(dir) = &arguments.logs {
        std::fs::create_dir_all(dir)?;
        (0..NODES).try_for_each(|i| std::fs::write(dir.join(name(i)), cluster.log(i)))?;
    }
    ended.with_context(|| format!("repeat with --seed {}", arguments.seed))?;
    cluster.finish()
}

async fn run(cluster: &TestCluster, arguments: &Arguments) -> Result<()> {
    let mut header = Header::new("a cluster that grows and shrinks", arguments.seed);
    (header.nodes, header.shards, header.policies) =
        (u32::try_from(NODES)?, SHARDS, recorder::policies(SCALE)?);
    header.clock.slack_ms = 50;
    header.expect.successes = [(Phase::Faults, 10_000)].into();
    let (world, recorder) = (WorkloadWorld::real(arguments.seed), Recorder::in_memory(header, run_clock()));
    let targets = |nodes: &[usize]| Targets {
        nodes: nodes.iter().map(|i| cluster.client_addr(*i)).collect(),
        shards: SHARDS,
    };
    let (all, settings) =
        (targets(&Vec::from_iter(0..NODES)), Settings { workers: CALLERS, ..Settings::real() });
    let load = Workload::start(world.clone(), all.clone(), settings, Arc::clone(&recorder));
    let probe = Probe::start(all.nodes, SHARDS).await?;
    let mut run = Run { cluster, probe, rng: Rng::new(arguments.seed), gap: Duration::ZERO };
    recorder.set_phase(Phase::Faults);
    let left = run.changes().await?;
    recorder.set_phase(Phase::Healed);
    load.stop().await;
    run.probe.stop().await;
    let compared = replicas_agree(&cluster.client().await?, 3).await?;
    let read = final_scan(&world, &targets(&left), &recorder, WITHIN).await?;
    let history = recorder.finish()?.context("the history is in memory")?;
    let verdict = hapax_checker::check(&history, &hapax_checker::Options::default());
    note!(
        "{verdict}\n{compared} replicas agree; {read} final reads; longest gap with a quorum: {:.1?}",
        run.gap
    );
    ensure!(verdict.is_accepted(), "the checker rejects the history");
    ensure!(run.gap <= Duration::from_millis(arguments.gap_ms), "a shard served nothing for {:.1?}", run.gap);
    Ok(())
}

impl Run<'_> {
    /// Makes all changes; returns the nodes that have the replicas at the end.
    async fn changes(&mut self) -> Result<Vec<usize>> {
        let (cluster, mut nodes) = (self.cluster, vec![0]);
        for size in [3, 5, 7] {
            (nodes.len()..size).try_for_each(|i| cluster.launch(i))?;
            nodes = (0..size).collect();
            self.settle(&format!("grow to {size}"), &nodes, size > 3).await?;
        }
        // The founder is one of them: its file lists no other node.
        for drained in [nodes.remove(0), nodes.remove(self.rng.index(nodes.len()))] {
            self.stand(drained, Standing::Drains).await?;
        }
        self.settle("drain two", &nodes, true).await?;

        let dead = nodes.remove(self.rng.index(nodes.len()));
        cluster.kill(dead)?;
        self.stand(dead, Standing::Leaves).await?;
        self.settle("remove a dead node", &nodes, false).await?;

        let wiped = nodes[self.rng.index(nodes.len())];
        cluster.kill(wiped)?;
        std::fs::remove_dir_all(cluster.data_dir(wiped))?;
        cluster.launch(wiped)?;
        self.settle("wipe a disk", &nodes, false).await?;
        Ok(nodes)
    }

    async fn stand(&self, node: usize, standing: Standing) -> Result<()> {
        let client = self.cluster.client().await?;
        let map = client.map(Vec::new()).await?;
        let id = map.nodes.iter().find(|it| it.name == name(node)).context("no such node")?.id;
        until("a change of the map", WITHIN, async || {
            client
                .map(vec![Change::Stand { id, standing }])
                .await
                .map(drop)
                .map_err(|error| error.to_string())
        })
        .await
    }

    /// Kills and restarts one node after the other until the replicas have settled on these nodes. `keeps_quorum` is false
    /// where shards lack a replica already, so that a kill can stop them.
    async fn settle(&mut self, step: &str, nodes: &[usize], keeps_quorum: bool) -> Result<()> {
        let (cluster, began, mut kills) = (self.cluster, Instant::now(), 0);
        while timeout(self.rng.span(500, 3_000), cluster.settled(nodes)).await.ok().transpose()?.is_none() {
            // Kills must not keep it from settling. This reports what is left.
            if began.elapsed() > WITHIN {
                cluster.settled(nodes).await?;
                anyhow::bail!("{step}: it settled only after the kills had ended");
            }
            let running: Vec<usize> = (0..NODES).filter(|i| cluster.runs(*i)).collect();
            let victim = running[self.rng.index(running.len())];
            cluster.kill(victim)?;
            sleep(self.rng.span(0, 1_500)).await;
            cluster.launch(victim)?;
            cluster.ready(victim).await?;
            kills += 1;
        }
        self.probe.served(Instant::now(), WITHIN).await?;
        let gap = self.probe.longest_gap(began);
        note!("{step}: {:.1?}, {kills} kills, longest gap {gap:.1?}", began.elapsed());
        if keeps_quorum {
            self.gap = self.gap.max(gap);
        }
        Ok(())
    }
}
