//! The command line.

mod gateway;
mod load;
mod peers;
mod regions;
mod size;
mod steady;

use anyhow::{Context as _, Result, bail};
use clap::{Args, Parser};
use hapax_bench::curves::plot;
use hapax_bench::curves::report::Measured;
use hapax_bench::load::Marking;
use std::io::Write as _;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Measure how fast Hapax is
///
/// Times are noisy on shared machines: compare within one run, and prefer ratios.
#[derive(Parser, Debug)]
#[command(name = "hapax-bench", version)]
pub(crate) enum Command {
    /// Load a cluster with callers that check what they are answered
    ///
    /// A fresh call claims a new key and completes it; a replay claims a completed key and must get the bytes that
    /// were kept; a duplicate claims a new key twice at once, of which one must be granted. Each request is an
    /// operation. Exit status 1 when an answer was wrong, 2 when the load could not be run.
    #[command(after_help = "\
Examples:
  hapax-bench load
      64 callers for 10 s on a three-node cluster of its own, of the `hapax` beside this program
  hapax-bench load --workers 512 --replays 80 --json replays.json
  hapax-bench load --rate 5000 --workers 512
      an open loop: 5000 calls a second, timed from when each was to begin
  hapax-bench load --workers 512 --secure
      the same with TLS, certificates and an audit log
  hapax-bench load --execute --tenants 300 --via http
      claim, mark and complete for 300 tenants, over HTTP
  hapax-bench load --workers 512 --quiet-tenant 20
      what a second tenant with 20 calls a second costs the first, and how long its own calls take
  hapax-bench load --cluster 10.0.0.1:7401,10.0.0.2:7401 --security-dir payments
      on a cluster that runs, as one of its clients")]
    Load(Box<load::LoadArgs>),
    /// Compare with the stores that people use for this today, side by side
    ///
    /// Starts Redis, Valkey, PostgreSQL and Hapax in turn, each afresh and at the durability that people
    /// would need, and loads each with the same callers, which check what they are answered. Redis that syncs each
    /// second is marked as not durable. What is not installed is left out, with a note. Exit status 1 when
    /// an answer was wrong, 2 when a peer could not be run.
    #[command(after_help = "\
The drivers of the others are built with a feature that is off by default:
  cargo build --profile dist -p hapax-cli -p hapax-bench --features hapax-bench/peers
  apt-get install redis-server postgresql

Examples:
  hapax-bench peers --json peers.json
  hapax-bench peers --only hapax,redis --workers 64 --rounds 1
  hapax-bench peers --only hapax,redis,postgres --execute --replays 0")]
    Peers(peers::PeersArgs),
    /// Measure what `hapax gateway` adds to a request
    ///
    /// Each caller asks a service directly, claims and completes a key, and asks the service through the gateway, in turn.
    /// Exit status 2 when something could not be run, or an answer was wrong.
    #[command(after_help = "\
Examples:
  hapax-bench gateway
  hapax-bench gateway --nodes 3 --workers 8")]
    Gateway(gateway::GatewayArgs),
    /// Measure what a route costs its home, and how far the standby lags
    ///
    /// An unrouted cluster and the home of a route get the same load of new keys in turn; each round is a row. The standby
    /// and a witness run on this machine too, and take processor time from the home. Exit status 1 when an answer was wrong,
    /// 2 when something could not be run.
    #[command(after_help = "\
Examples:
  hapax-bench regions --json regions.json
  hapax-bench regions --rate 2000
      the same rate for both, which compares the times of claims while cores are left for the standby")]
    Regions(regions::RegionsArgs),
    /// Fill a cluster, and measure what its size costs
    ///
    /// Compares rate, p99, disk and memory of the empty cluster with those at a tenth of the records and at all of them.
    /// Then times a restart, the replacement of a node, a backup, a split and a restore. Each figure is printed as soon as
    /// it is known. Exit status 1 when an answer was wrong, 2 when a step could not be run.
    #[command(after_help = "\
Examples:
  hapax-bench size --records 1000000
  hapax-bench size --records 20000000 --only rate,space --json size.json")]
    Size(size::SizeArgs),
    /// Keep three nodes under a constant load while records come and go, and see whether they stay as they are
    ///
    /// Retention and memory are shortened to one life, in the default policy's ratio. In the third life a node is killed, and
    /// in the fourth one loses its disk. Prints a row for each life; from the second on, the rows should be alike. Retries of
    /// keys of every age are checked. Exit status 1 when an answer was wrong, 2 when it could not be run.
    #[command(after_help = "\
Examples:
  hapax-bench steady --plot steady.svg
      about 23 minutes
  hapax-bench steady --pattern ascending --json steady.json")]
    Steady(steady::SteadyArgs),
}

/// The program of this name that was built with this one.
fn beside(name: &str) -> PathBuf {
    std::env::current_exe().unwrap_or_default().with_file_name(name)
}

/// The options that turn new keys into executions.
#[derive(Args, Debug)]
struct ExecuteArgs {
    /// Claim, mark and complete each new key, and count that as one execution. The claim carries the mark where the store
    /// can do that
    #[arg(long)]
    execute: bool,
    /// Always set the mark with a request of its own
    #[arg(long, requires = "execute")]
    mark_apart: bool,
}

impl ExecuteArgs {
    fn marking(&self) -> Marking {
        match (self.execute, self.mark_apart) {
            (false, _) => Marking::Never,
            (true, false) => Marking::WithinClaim,
            (true, true) => Marking::Apart,
        }
    }
}

impl Command {
    /// Runs it; false when an answer was wrong.
    pub(crate) async fn run(&self) -> Result<bool> {
        match self {
            Self::Load(args) => args.run().await,
            Self::Peers(args) => args.run().await,
            Self::Gateway(args) => args.run().await,
            Self::Regions(args) => args.run().await,
            Self::Size(args) => args.run().await,
            Self::Steady(args) => args.run().await,
        }
    }
}

/// Writes a file, where one is asked for.
fn write(file: Option<&Path>, text: &str) -> Result<()> {
    let Some(file) = file else { return Ok(()) };
    std::fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
}

/// Draws each curve as NAME.svg, if a directory was named.
fn draw(plots: Option<&Path>, measured: &Measured) -> Result<()> {
    let Some(plots) = plots else { return Ok(()) };
    std::fs::create_dir_all(plots).with_context(|| format!("cannot make {}", plots.display()))?;
    for curve in &measured.curves {
        write(Some(&plots.join(format!("{}.svg", curve.shape.name))), &plot::svg(curve)?)?;
    }
    Ok(())
}

/// Tells a line on standard error.
fn tell(line: &str) {
    // Whoever closed it does not want to know.
    let _gone = writeln!(std::io::stderr(), "{line}");
}

/// Shows what was measured; false when an answer was wrong, and an error where something could not be run.
fn show(measured: &Measured) -> Result<bool> {
    std::io::stdout().write_all(measured.markdown().as_bytes())?;
    if measured.wrong.is_empty() && !measured.failures.is_empty() {
        bail!("not everything could be run");
    }
    Ok(measured.wrong.is_empty())
}

/// Says why nothing was measured.
pub(crate) fn fail(error: &anyhow::Error) -> ExitCode {
    let _gone = writeln!(std::io::stderr(), "hapax-bench: {error:#}");
    ExitCode::from(2)
}

fn number(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(number) if number.is_finite() && number <= 1e9 => Ok(number),
        _ => Err("a number up to a thousand million".to_owned()),
    }
}

fn positive(text: &str) -> Result<f64, String> {
    number(text).and_then(|number| if number > 0.0 { Ok(number) } else { Err("more than 0".to_owned()) })
}

fn not_negative(text: &str) -> Result<f64, String> {
    number(text).and_then(|number| if number >= 0.0 { Ok(number) } else { Err("0 or more".to_owned()) })
}

fn sizes(text: &str) -> Result<RangeInclusive<usize>, String> {
    let (from, to) = text.split_once('-').unwrap_or((text, text));
    match (from.parse::<usize>(), to.parse::<usize>()) {
        (Ok(from), Ok(to)) if from <= to && to <= hapax_core::limits::RESULT_BYTES => Ok(from..=to),
        _ => Err(format!("BYTES or FROM-TO, up to {}", hapax_core::limits::RESULT_BYTES)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_is_sound() {
        Command::command().debug_assert();
    }

    #[test]
    fn sizes_are_one_or_from_to() {
        assert_eq!(sizes("256"), Ok(256..=256));
        assert_eq!(sizes("0-4096"), Ok(0..=4096));
        for bad in ["", "x", "9-8", "1-999999999", "-1"] {
            assert!(sizes(bad).is_err(), "{bad}");
        }
        assert!(positive("0").is_err() && positive("inf").is_err() && not_negative("0").is_ok());
    }
}
