//! A rolling upgrade from one real program to another, a way back, and the point after which there is none.

use anyhow::{Result, ensure};
use clap::Parser;
use hapax_tests::load::{Caller, Load};
use hapax_tests::rng::Rng;
use hapax_tests::{Hapax, Spec, TestCluster, note, until};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

const LOAD: Load = Load { keys: 1_000_000, copies: 3, workers: 16, within: Duration::from_secs(300) };
/// Calls between two restarts.
const CALLS: u32 = 1500;
/// A change of the map, which only the newer program knows.
const CHANGE: [&str; 4] = ["cluster", "set", "--moves", "3"];

/// Upgrades three nodes one after another, under load, from an older program to this one
///
/// No result may be lost and no key granted twice, and the older command line is served all the time. Nodes may go back until
/// the map changes, which is refused while one of them is old. After that the older program is locked out.
#[derive(Debug, Parser)]
#[command(after_help = "\
Example:
  git worktree add /tmp/older v1.0.0
  (cd /tmp/older && cargo build -p hapax-server)
  cargo build -p hapax-tests --bins
  target/debug/rolling-upgrade --from /tmp/older/target/debug/hapax")]
struct Arguments {
    /// The older program: `hapax` of a version without `hapax node`
    #[arg(long, value_name = "PROGRAM")]
    from: PathBuf,
    /// The newer one; by default `hapax-under-test`, beside this program
    #[arg(long, value_name = "PROGRAM")]
    to: Option<PathBuf>,
    /// How often a random node is killed beforehand, and started with either program
    #[arg(long, default_value_t = 60)]
    kills: u32,
    /// Decides the nodes, programs and moments of those kills
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

fn main() -> Result<ExitCode> {
    let arguments = Arguments::parse();
    let beside = std::env::current_exe()?.with_file_name("hapax-under-test");
    let to = arguments.to.clone().unwrap_or(beside);
    for program in [&arguments.from, &to] {
        ensure!(program.exists(), "{} is not there", program.display());
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    Ok(match runtime.block_on(run(&arguments, &to)) {
        Ok(keys) => {
            note!(
                "All nodes were upgraded. {keys} keys were completed under load, each once, and read back from every node."
            );
            ExitCode::SUCCESS
        }
        Err(error) => {
            note!("FAILED: {error:#}");
            ExitCode::FAILURE
        }
    })
}

async fn run(arguments: &Arguments, to: &Path) -> Result<u32> {
    let from = arguments.from.as_path();
    let mut cluster = TestCluster::start(from, Spec { is_older: true, ..Spec::nodes(3).shards(4) }).await?;
    let (old, new) = (cluster.command(), Hapax::new(to, &cluster.client_addr(0)));
    let load = LOAD.begin(Caller::of(&cluster).await?);
    switch_at_random(&mut cluster, arguments, to).await?;
    for (step, (i, program)) in [(0, to), (1, to), (1, from), (1, to)].into_iter().enumerate() {
        cluster.stop(i).await?;
        launch(&mut cluster, i, program)?;
        cluster.all_ready().await?;
        load.goes_on(CALLS).await?;
        serves(&old, &format!("old-{step}")).await?;
        new.fails(&CHANGE, "version").await?;
    }

    // The last old node is away when the map changes: its peers refuse it.
    cluster.stop(2).await?;
    load.goes_on(CALLS).await?;
    new.succeeds(&CHANGE).await?;
    launch(&mut cluster, 2, from)?;
    let is_refused = async || cluster.log(2).find("no common version").ok_or_else(|| "not yet".to_owned());
    until("the old node to be refused", LOAD.within, is_refused).await?;
    cluster.kill(2)?;
    launch(&mut cluster, 2, to)?;
    cluster.all_ready().await?;

    // Now its own data directory does.
    cluster.stop(2).await?;
    launch(&mut cluster, 2, from)?;
    ensure!(!cluster.stopped(2).await?.success() && cluster.log(2).contains("layout file has version 2"));
    launch(&mut cluster, 2, to)?;
    cluster.all_ready().await?;
    serves(&old, "old-after").await?;
    let ledger = load.end().await?;
    ledger.is_everywhere(&cluster).await?;
    cluster.finish()?;
    Ok(ledger.keys())
}

/// Kills nodes at any moment, also while they or others start, and starts them with either program. Ends with the older one.
async fn switch_at_random(cluster: &mut TestCluster, arguments: &Arguments, to: &Path) -> Result<()> {
    let mut rng = Rng::new(arguments.seed);
    for _ in 0..arguments.kills {
        tokio::time::sleep(rng.span(0, 2_000)).await;
        let i = rng.index(cluster.len());
        cluster.kill(i)?;
        launch(cluster, i, [&arguments.from, to][rng.index(2)])?;
    }
    for i in 0..cluster.len() {
        cluster.kill(i)?;
        launch(cluster, i, &arguments.from)?;
    }
    cluster.all_ready().await
}

fn launch(cluster: &mut TestCluster, i: usize, program: &Path) -> Result<()> {
    cluster.set_program(program);
    cluster.launch(i)
}

/// The older command line claims, completes, and is told of it.
async fn serves(old: &Hapax, name: &str) -> Result<()> {
    let claim = ["claim", "upgrade.command", name, "--json"];
    let granted = old.run(&claim).await?;
    ensure!(granted.status == 0, "{name}: {granted:?}");
    let token = granted.field("token")?;
    let complete =
        ["complete", "upgrade.command", name, "--token", &token, "--outcome", "success", "--result", "-"];
    let completed = old.run_with(b"done", &complete).await?;
    ensure!(completed.status == 0, "{name}: {completed:?}");
    let replayed = old.run(&claim).await?;
    ensure!(replayed.status == 10 && replayed.field("result")? == "done", "{name}: {replayed:?}");
    Ok(())
}
