//! Runs the trials of [`hapax_tests::bad_machines`] with seeded errors, and ends with status 0 if the judges accept all.

use anyhow::{Result, ensure};
use clap::Parser;
use hapax_tests::bad_machines::{clocks, disks, links, slowness};
use hapax_tests::regions::{EU, NAMES, US};
use hapax_tests::rng::Rng;
use hapax_tests::{not_checked, note};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;

/// Runs clusters on machines that are bad, but not dead.
#[derive(Debug, Parser)]
struct Arguments {
    /// What the errors of the clocks are drawn from.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// A `hapax-under-test`; by default the one beside this program.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Only the trials whose names contain this.
    #[arg(long, default_value = "")]
    only: String,
}

#[tokio::main]
async fn main() -> Result<ExitCode> {
    let arguments = Arguments::parse();
    let beside = std::env::current_exe()?.with_file_name("hapax-under-test");
    let (program, mut rng) = (arguments.program.as_ref().unwrap_or(&beside), Rng::new(arguments.seed));
    let mut error_ms =
        |sign: i64, from_ms, to_ms| sign * i64::try_from(rng.span(from_ms, to_ms).as_millis()).unwrap_or(0);

    let mut trials: Vec<(String, futures_util::future::LocalBoxFuture<'_, Result<()>>)> = Vec::new();
    for sign in [-1, 1] {
        for nodes in [1, 3] {
            // More than the retention, and less than a cold start may jump.
            let error_ms = error_ms(sign, 2 * DAY_MS, 6 * DAY_MS);
            let name = format!("split of {nodes} nodes, clocks {error_ms:+} ms");
            trials.push((name, Box::pin(clocks::split(program, nodes, error_ms))));
        }
        for (wrong, horizon_ms) in [(EU, 10_000), (US, 10_000), (EU, 5 * MINUTE_MS), (US, 5 * MINUTE_MS)] {
            // More than a lease, and between the two horizons.
            let error_ms = error_ms(sign, 130_000, 3 * MINUTE_MS);
            let name = format!(
                "handover with a horizon of {horizon_ms} ms, clock of {} {error_ms:+} ms",
                NAMES[wrong]
            );
            trials.push((name, Box::pin(clocks::handover(program, wrong, error_ms, horizon_ms))));
        }
    }
    for sync_ms in [300, 1_000] {
        trials.push((format!("syncs of {sync_ms} ms"), Box::pin(slow_disks(program, sync_ms))));
    }
    trials.push(("slow voter".to_owned(), Box::pin(slowness::slow_voter(program, 2_100))));
    trials.push(("starved leader".to_owned(), Box::pin(slowness::starved_leader(program))));
    trials.push(("one-way links".to_owned(), Box::pin(links::one_way(program))));
    trials.push(("filled disk".to_owned(), Box::pin(filled_disk(program))));

    let mut status = ExitCode::SUCCESS;
    for (name, trial) in trials.into_iter().filter(|(name, _)| name.contains(&arguments.only)) {
        match trial.await {
            Ok(()) => note!("ok: {name}"),
            Err(error) => {
                note!("FAILED (seed {}): {name}: {error:#}", arguments.seed);
                status = ExitCode::FAILURE;
            }
        }
    }
    Ok(status)
}

/// The default timeouts must give 0.8 of what tuned ones do.
async fn slow_disks(program: &Path, sync_ms: u64) -> Result<()> {
    let with = |config| slowness::slow_disks(program, sync_ms, Duration::from_secs(40), config);
    let (default, tuned) = tokio::try_join!(with(""), with(slowness::TUNED))?;
    note!("syncs of {sync_ms} ms: by default {default:?}; tuned {tuned:?}");
    ensure!(5 * default.keys >= 4 * tuned.keys, "the default timeouts cost more than a fifth");
    Ok(())
}

async fn filled_disk(program: &Path) -> Result<()> {
    match disks::filled(program, 25).await? {
        Some(stops) => note!("{stops} of 25 fills stopped the engine"),
        None => not_checked("a filled disk, since this process may not mount a file system"),
    }
    Ok(())
}
