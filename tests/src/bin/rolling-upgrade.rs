//! A rolling upgrade from one real program to another, under load, and the one way back that is promised.

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use hapax_core::command::FORMAT;
use hapax_tests::http::metric;
use hapax_tests::load::{Caller, Load, Running};
use hapax_tests::rng::Rng;
use hapax_tests::spec::name;
use hapax_tests::{Hapax, Spec, TestCluster, note, until};
use hapax_wire::version::{VERSION, format_of};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

const LOAD: Load = Load { keys: 1_000_000, copies: 3, workers: 16, within: Duration::from_secs(1200) };
/// Calls between two restarts.
const CALLS: u32 = 1500;
/// How long the nodes may take to agree on the command format.
const FORMAT_TIMEOUT: Duration = Duration::from_secs(60);
/// A request with more digits than a double holds.
const REQUEST: &[u8] = br#"{"amount": 1.000000000000000001}"#;
/// The protocol version of the older program: a node speaks no earlier one.
const PROTOCOL: u16 = VERSION - 1;
const OPERATION: &str = "upgrade.command";

/// Upgrades three nodes one after another, under load, from an older program to this one
///
/// The nodes are held at the older protocol, upgraded, and rolled back. Then they are upgraded for good. No result may be lost and
/// no key granted twice, and the command lines of both programs must replay each other's results all the time.
#[derive(Debug, Parser)]
#[command(after_help = "\
Example:
  git worktree add /tmp/older c6e97919
  (cd /tmp/older && cargo build --profile quick)
  cargo build -p hapax-tests --features long --bins
  target/debug/rolling-upgrade --from /tmp/older/target/quick/hapax")]
struct Arguments {
    /// The program of the last release
    #[arg(long, value_name = "PROGRAM")]
    from: PathBuf,
    /// The newer program; by default `hapax-under-test`, beside this program
    #[arg(long, value_name = "PROGRAM")]
    to: Option<PathBuf>,
    /// How often a random held node is killed, and started with either program
    #[arg(long, default_value_t = 60)]
    kills: u32,
    /// Decides the nodes, programs and moments of those kills
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

/// How a node is started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    Old,
    /// The newer program, with `cluster.protocol_version`.
    Held,
    New,
}

/// The nodes, their load, and the keys that the command lines have completed.
struct Upgrade<'a> {
    arguments: &'a Arguments,
    to: &'a Path,
    cluster: TestCluster,
    load: Running,
    /// Each node's file as the older program had it.
    configs: Vec<String>,
    /// The older command line, and the newer one.
    commands: [Hapax; 2],
    completed: Vec<String>,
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
                "All nodes were upgraded, rolled back and upgraded again. {keys} keys were completed under load, each \
                 once, and read back from every node."
            );
            ExitCode::SUCCESS
        }
        Err(error) => {
            note!("FAILED with --seed {}: {error:#}", arguments.seed);
            ExitCode::FAILURE
        }
    })
}

async fn run(arguments: &Arguments, to: &Path) -> Result<u32> {
    let mut upgrade = Upgrade::begin(arguments, to).await?;
    let old_format = format_of(PROTOCOL);

    // The map changes beside older nodes, and among held ones only: the older program must read both versions.
    for (i, moves) in [(0, "3"), (1, "4"), (2, "5")] {
        upgrade.restart(i, Start::Held).await?;
        upgrade.commands[1].succeeds(&["cluster", "set", "--moves", moves]).await?;
    }
    upgrade.has_format(old_format).await?;
    for i in 0..3 {
        upgrade.restart(i, Start::Old).await?;
    }
    upgrade.replays_all().await.context("after the rollback")?;
    upgrade.switch_at_random().await?;

    // Two nodes are upgraded without the hold. The third has it, until it is removed.
    for (i, start) in [(0, Start::New), (1, Start::New), (2, Start::Held)] {
        upgrade.restart(i, start).await?;
    }
    upgrade.has_format(old_format).await?;

    // The older command line takes backups as long as the hold lasts.
    let saved = tempfile::tempdir()?;
    let [backup, late] = ["backup", "late"].map(|name| saved.path().join(name).display().to_string());
    upgrade.commands[0].succeeds(&["backup", &backup]).await?;
    let backed_up = upgrade.completed.clone();

    upgrade.restart(2, Start::New).await?;
    upgrade.has_format(FORMAT).await?;
    upgrade.serves().await?;
    upgrade.replays_all().await.context("after the upgrade")?;
    upgrade.commands[0].fails(&["backup", &late], "a newer version of Hapax wrote these records").await?;

    let ledger = upgrade.load.end().await?;
    ledger.is_everywhere(&upgrade.cluster).await?;

    // While the old cluster holds its ports, from which the id is made.
    let restored = TestCluster::prepare(to, Spec::nodes(1).shards(4))?;
    upgrade.cluster.finish()?;
    restores(restored, &backup, &backed_up).await.context("a backup by the older program")?;
    Ok(ledger.keys())
}

impl<'a> Upgrade<'a> {
    /// Three nodes of the older program, under load.
    async fn begin(arguments: &'a Arguments, to: &'a Path) -> Result<Self> {
        let cluster = TestCluster::start(&arguments.from, Spec::nodes(3).shards(4)).await?;
        let configs = (0..cluster.len()).map(|i| std::fs::read_to_string(cluster.config_file(i)));
        let configs = configs.collect::<Result<_, _>>()?;
        let commands = [cluster.command(), Hapax::new(to, &cluster.seeds())];
        let load = LOAD.begin(Caller::of(&cluster).await?);
        let mut upgrade = Self { arguments, to, cluster, load, configs, commands, completed: Vec::new() };
        upgrade.serves().await?;
        Ok(upgrade)
    }

    fn launch(&mut self, i: usize, start: Start) -> Result<()> {
        let hold = format!("[cluster]\nprotocol_version = {PROTOCOL}\n");
        let config = match start {
            Start::Held => self.configs[i].replace("[cluster]\n", &hold),
            Start::Old | Start::New => self.configs[i].clone(),
        };
        std::fs::write(self.cluster.config_file(i), config)?;
        self.cluster.set_program(if start == Start::Old { &self.arguments.from } else { self.to });
        self.cluster.launch(i)
    }

    /// One step of the upgrade page: stop a node, start it, wait until all are ready.
    async fn restart(&mut self, i: usize, start: Start) -> Result<()> {
        let status = self.cluster.stop(i).await?;
        ensure!(status.success(), "{} ended with {status}", name(i));
        self.launch(i, start)?;
        self.cluster.all_ready().await?;
        self.serves().await.with_context(|| format!("after {} was started as {start:?}", name(i)))
    }

    /// Kills nodes at any moment, also while they or others start, and starts them with either program. Ends with the older one.
    async fn switch_at_random(&mut self) -> Result<()> {
        let mut rng = Rng::new(self.arguments.seed);
        for _ in 0..self.arguments.kills {
            tokio::time::sleep(rng.span(0, 2_000)).await;
            let i = rng.index(self.cluster.len());
            self.cluster.kill(i)?;
            self.launch(i, [Start::Old, Start::Held][rng.index(2)])?;
        }
        for i in 0..self.cluster.len() {
            self.cluster.kill(i)?;
            self.launch(i, Start::Old)?;
        }
        self.cluster.all_ready().await?;
        self.serves().await.context("after the kills")
    }

    async fn has_format(&self, format: u8) -> Result<()> {
        for i in 0..self.cluster.len() {
            until(&format!("command format {format} on {}", name(i)), FORMAT_TIMEOUT, async || {
                let metrics = self.cluster.metrics(i).await.map_err(|error| error.to_string())?;
                let found = metric(&metrics, "hapax_command_format", &[]);
                if found == f64::from(format) { Ok(()) } else { Err(format!("format {found}")) }
            })
            .await?;
        }
        Ok(())
    }

    /// The load continues, and each command line completes a key that the other replays.
    async fn serves(&mut self) -> Result<()> {
        self.load.goes_on(CALLS).await?;
        for command in &self.commands {
            let key = format!("key-{}", self.completed.len());
            complete(command, &key).await?;
            self.replays(&key).await?;
            self.completed.push(key);
        }
        Ok(())
    }

    async fn replays(&self, key: &str) -> Result<()> {
        for command in &self.commands {
            let replayed = command.run_with(REQUEST, &claim(key)).await?;
            ensure!(replayed.status == 10 && replayed.field("result")? == key, "{key}: {replayed:?}");
        }
        Ok(())
    }

    async fn replays_all(&self) -> Result<()> {
        for key in &self.completed {
            self.replays(key).await?;
        }
        Ok(())
    }
}

/// Restores a backup of a cluster that has stopped. Each of the keys must replay.
async fn restores(restored: TestCluster, backup: &str, keys: &[String]) -> Result<()> {
    let config = restored.config_file(0).display().to_string();
    restored.command().succeeds(&["restore", backup, "--config", &config]).await?;
    restored.launch_all()?;
    restored.all_ready().await?;

    for key in keys {
        let replayed = restored.command().run_with(REQUEST, &claim(key)).await?;
        ensure!(replayed.status == 10 && replayed.field("result")? == *key, "{key}: {replayed:?}");
    }
    restored.finish()
}

fn claim(key: &str) -> [&str; 8] {
    ["claim", OPERATION, key, "--json-body", "-", "--json", "--lease=10m", "--timeout=60s"]
}

async fn grant(command: &Hapax, key: &str) -> Result<String> {
    let granted = command.run_with(REQUEST, &claim(key)).await?;
    ensure!(granted.status == 0, "{key}: {granted:?}");
    granted.field("token")
}

/// Completes a key in its second attempt. The first one ends with a release after the mark.
async fn complete(command: &Hapax, key: &str) -> Result<()> {
    let token = grant(command, key).await?;
    command.succeeds(&["renew", OPERATION, key, "--token", &token, "--mark"]).await?;
    command.succeeds(&["release", OPERATION, key, "--token", &token, "--reason", "busy"]).await?;
    let token = grant(command, key).await?;
    let complete = ["complete", OPERATION, key, "--token", &token, "--result", "-"];
    let completed = command.run_with(key.as_bytes(), &complete).await?;
    ensure!(completed.status == 0, "{key}: {completed:?}");
    Ok(())
}
