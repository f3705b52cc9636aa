//! The deterministic simulator: whole clusters of whole nodes over a simulated network, simulated
//! disks and simulated clocks, on one thread a seed.
//!
//! What is simulated: sockets (turmoil), disks (`SimDisk`, with an engine in memory that loses what
//! was not synced), clocks, timers and randomness. What is real: everything of the product from the
//! configuration upwards (`Running::start`). The load is that of the whole-system tests, judged by the
//! history checker, and callers with the product's own client beside it. A seed decides everything;
//! running it twice gives the same trace, which `determinism` checks. With `--regions`, a seed runs several
//! clusters that share a route, under a load and a judge of their own. `--flows` adds [`payments`] to either.

mod clock;
mod entropy;
mod event;
mod fault;
mod gate;
mod host;
mod invariants;
mod judge;
mod load;
mod machine;
mod network;
mod oracle;
mod payments;
mod plan;
mod random;
mod regions;
mod replay;
mod run;
mod runner;
mod secure;
mod site;
mod trace;

#[cfg(not(tokio_unstable))]
compile_error!("build it in its own directory, whose .cargo/config.toml sets what it needs: cd tests/sim");

use anyhow::Context as _;
use clap::{Parser, Subcommand};
use run::Setup;
use runner::Work;
use std::fs::OpenOptions;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

/// As in a node.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs clusters under simulated faults.
#[derive(Debug, Parser)]
#[command(name = "hapax-sim")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs seeds, and fails if one of them does, or proves nothing.
    Run {
        /// Which, `from..to`.
        #[arg(long, value_parser = seeds)]
        seeds: (u64, u64),
        /// Processes at a time.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
        #[command(flatten)]
        setup: Setup,
        /// No seed is begun after so long, `15m` or `240s`.
        #[arg(long, value_parser = span)]
        budget: Option<Duration>,
    },
    /// Runs each seed twice, and fails if it is not the same twice, to the byte.
    Determinism {
        /// Which, `from..to`.
        #[arg(long, value_parser = seeds)]
        seeds: (u64, u64),
        /// Processes at a time.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
        #[command(flatten)]
        setup: Setup,
    },
    /// Runs one seed and shows what happens.
    Replay {
        /// The seed.
        seed: u64,
        #[command(flatten)]
        setup: Setup,
        /// Where its history goes, for `hapax-check`.
        #[arg(long, conflicts_with = "regions")]
        history: Option<PathBuf>,
    },
    /// Runs one seed and writes its verdict as JSON: what the others start for each seed.
    #[command(hide = true)]
    One {
        /// The seed.
        seed: u64,
        #[command(flatten)]
        setup: Setup,
        /// Every byte and every event of the product's log counts for the trace.
        #[arg(long)]
        exact: bool,
        /// Where the events go.
        #[arg(long)]
        events: Option<PathBuf>,
    },
    /// Runs seeds until it is stopped, each told in a ledger.
    Soak {
        /// One JSON line a seed is added to this file.
        #[arg(long)]
        ledger: PathBuf,
        /// The first seed.
        #[arg(long, default_value_t = 1_000_000)]
        from: u64,
        /// Processes at a time.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
        #[command(flatten)]
        setup: Setup,
    },
}

fn seeds(text: &str) -> Result<(u64, u64), String> {
    let (from, to) = text.split_once("..").ok_or("not from..to")?;
    let number = |text: &str| text.parse::<u64>().map_err(|error| error.to_string());
    Ok((number(from)?, number(to)?))
}

fn span(text: &str) -> Result<Duration, String> {
    let (number, unit) = text.split_at_checked(text.len().saturating_sub(1)).ok_or("neither 15m nor 240s")?;
    let number = number.parse::<u64>().map_err(|error| error.to_string())?;
    match unit {
        "m" => Ok(Duration::from_secs(number * 60)),
        "s" => Ok(Duration::from_secs(number)),
        _ => Err("neither 15m nor 240s".to_owned()),
    }
}

fn main() -> anyhow::Result<ExitCode> {
    run::keep_panics();
    let work = match Arguments::parse().command {
        Command::Replay { seed, setup, history } => {
            return replay::replay(seed, setup, history.as_deref());
        }
        Command::One { seed, setup, exact, events } => return one(seed, setup, exact, events),
        Command::Run { seeds: (from, to), jobs, setup, budget } => {
            Work { from, to, jobs, setup, budget, twice: false, ledger: None }
        }
        Command::Determinism { seeds: (from, to), jobs, setup } => {
            Work { from, to, jobs, setup, budget: None, twice: true, ledger: None }
        }
        Command::Soak { ledger, from, jobs, setup } => {
            let ledger = Some(OpenOptions::new().create(true).append(true).open(ledger)?);
            Work { from, to: u64::MAX, jobs, setup, budget: None, twice: false, ledger }
        }
    };
    let mut summary = runner::run(work)?;
    summary.tell();
    let is_good = summary.failed.is_empty() && !summary.is_void();
    Ok(if is_good { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

#[expect(clippy::print_stdout, reason = "the verdict is for the process that started this one")]
fn one(seed: u64, setup: Setup, exact: bool, events: Option<PathBuf>) -> anyhow::Result<ExitCode> {
    tracing::subscriber::set_global_default(trace::Watch { exact })?;
    let (done, verdict) = std::sync::mpsc::channel();
    std::thread::spawn(move || done.send(run::seed(seed, setup, exact)).is_ok());
    let limit = Duration::from_secs(60 + setup.seconds * if exact { 10 } else { 1 });
    let verdict = wait(&verdict, limit).with_context(|| format!("seed {seed} did not end"))?;
    if let Some(path) = events {
        let lines: Vec<String> =
            verdict.events.iter().map(|(hash, text)| format!("{hash:x} {text}")).collect();
        std::fs::write(path, lines.join("\n"))?;
    }
    println!("{}", serde_json::to_string(&verdict)?);
    Ok(ExitCode::SUCCESS)
}

/// Waits for the thread of a seed. A task that spins or blocks stops the simulation's time, so only a real clock can end it. That
/// is the processor's: on a busy machine a seed is slow, but not wrong.
fn wait<T>(result: &Receiver<T>, limit: Duration) -> anyhow::Result<T> {
    loop {
        let before_ms = judge::cpu_ms();
        match result.recv_timeout(limit) {
            Err(RecvTimeoutError::Timeout) => {}
            ended => return Ok(ended?),
        }

        let used_ms = judge::cpu_ms();
        anyhow::ensure!(used_ms > before_ms, "it has been blocked for {limit:?}");
        anyhow::ensure!(Duration::from_millis(used_ms) < limit, "it has computed for over {limit:?}");
    }
}
