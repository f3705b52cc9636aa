//! Flips a bit in any file of a stopped node, starts it, and reads every acknowledged result; again and again.
//!
//! `flipped-bits --bits 2000 --seed 7` ends with status 0 when each result was there, or the node refused and had kept all
//! of them. What it prints of a bit that failed is enough to try that one again: `--bits 1 --seed SEED --nodes NODES`.

use anyhow::{Context as _, Result, anyhow};
use clap::Parser;
use hapax_tests::rot::{Options, Report, run};
use serde_json::json;
use std::process::ExitCode;

/// Flips a bit in any file of a stopped node, starts it, and reads every acknowledged result; again and again.
#[derive(Debug, Parser)]
struct Arguments {
    /// Bits for each number of nodes.
    #[arg(long, default_value_t = 100)]
    bits: u32,
    /// What they are drawn from; each bit takes the next one.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many nodes the cluster has: 1, 3, or one after the other.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 3])]
    nodes: Vec<usize>,
    /// Clusters that are tried side by side: they wait most of the time.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=64))]
    jobs: u32,
    /// The figures as JSON.
    #[arg(long)]
    json: bool,
}

fn main() -> ExitCode {
    // A node is this program too, so that one build makes both.
    if hapax_tests::command::is_called_by_cluster() {
        return hapax_cli::run(std::env::args_os()).into();
    }
    let arguments = Arguments::parse();
    for nodes in &arguments.nodes {
        match measure(&arguments, *nodes) {
            Ok(report) => tell(&report, *nodes, &arguments),
            Err(error) => {
                hapax_tests::note!("FAILED (seed {}): {error:#}", arguments.seed);
                return ExitCode::FAILURE;
            }
        }
    }
    ExitCode::SUCCESS
}

/// Each job tries a part of the bits on a cluster of its own.
fn measure(arguments: &Arguments, nodes: usize) -> Result<Report> {
    let program = &std::env::current_exe()?;
    let step = arguments.bits.div_ceil(arguments.jobs).max(1);
    let try_from = |from: u32| {
        let bits = step.min(arguments.bits - from);
        let options = Options { nodes, bits, seed: arguments.seed + u64::from(from) };
        tokio::runtime::Runtime::new().context("no runtime")?.block_on(run(program, &options))
    };
    std::thread::scope(|scope| {
        let starts = (0..arguments.bits).step_by(usize::try_from(step)?);
        let jobs: Vec<_> = starts.map(|from| scope.spawn(move || try_from(from))).collect();
        let mut all = Report::default();
        for job in jobs {
            all.add(job.join().map_err(|_| anyhow!("a job panicked"))??);
        }
        Ok(all)
    })
}

fn tell(report: &Report, nodes: usize, arguments: &Arguments) {
    let Report { served, refused, quarantined, files } = report;
    if arguments.json {
        let figures = json!({ "nodes": nodes, "bits": arguments.bits, "seed": arguments.seed, "served": served,
            "refused": refused, "quarantined": quarantined, "files": files });
        return hapax_tests::note!("{figures}");
    }
    hapax_tests::note!(
        "{nodes} nodes, {} bits from seed {}: {served} served everything, {refused} refused and were whole with the bit \
         right again, {quarantined} refused for a damaged log; no result lost. By file: {files:?}",
        arguments.bits,
        arguments.seed
    );
}
