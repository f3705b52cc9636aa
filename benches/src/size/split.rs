//! What callers notice while the shards of the full cluster double.

use super::Session;
use crate::curves::bench::as_f64;
use crate::curves::report::number;
use anyhow::{Result, ensure};
use hapax_nodes::http::metric;
use std::time::Duration;
use tokio::time::Instant;

/// The longest load between two looks at the map.
const SLICE_MAX: Duration = Duration::from_secs(1);
/// Loads before and after the doubling, whose median counts.
const SLICES: usize = 7;
/// How long a doubling may take.
const SPLIT_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

pub(super) async fn run(session: &mut Session<'_>) -> Result<()> {
    let slice = session.plan.measured.min(SLICE_MAX);
    session.run_load("split", session.plan.warm_up).await?;
    let before = median_rate(session, slice).await?;

    let client = session.bench.nodes.client().await?;
    let shards = 2 * client.map(Vec::new()).await?.modulus();
    let began = Instant::now();
    session.bench.nodes.command().succeeds(&["cluster", "set", "--shards", &shards.to_string()]).await?;

    let (mut rates, mut slowest_us, mut errors) = (Vec::new(), 0, 0);
    while rates.is_empty() || client.map(Vec::new()).await?.modulus() < shards {
        ensure!(began.elapsed() < SPLIT_TIMEOUT, "the shards have not doubled");
        let report = session.run_load("split", slice).await?;
        rates.push(report.all.ops_per_s);
        slowest_us = slowest_us.max(report.all.max_us);
        errors += report.errors.values().map(|errors| errors.count).sum::<u64>();
    }
    let seconds = began.elapsed().as_secs_f64();
    let during = rates.iter().sum::<f64>() / as_f64(rates.len() as u64) / before;
    let after = median_rate(session, slice).await? / before;

    let mut pause_ms: f64 = 0.0;
    for i in 0..session.bench.nodes.len() {
        let metrics = session.bench.nodes.metrics(i).await?;
        pause_ms = pause_ms.max(1000.0 * metric(&metrics, "hapax_split_pause_seconds", &[]));
    }

    let slowest_ms = as_f64(slowest_us) / 1000.0;
    let line = format!(
        "{shards} shards after {seconds:.1} s; {during:.2} of {} operations/s meanwhile, and {after:.2} afterwards; \
         longest pause {pause_ms:.0} ms, slowest call {slowest_ms:.0} ms, {errors} errors",
        number(before, 0)
    );
    let figures = [
        ("seconds", seconds),
        ("ops_per_s_before", before),
        ("rate_during", during),
        ("rate_after", after),
        ("pause_ms", pause_ms),
        ("slowest_ms", slowest_ms),
        ("errors", as_f64(errors)),
    ];
    session.found("split", &line, figures);
    session.read_back("split").await;
    Ok(())
}

async fn median_rate(session: &mut Session<'_>, slice: Duration) -> Result<f64> {
    let mut rates = Vec::new();
    for _ in 0..SLICES {
        rates.push(session.run_load("split", slice).await?.all.ops_per_s);
    }
    rates.sort_by(f64::total_cmp);
    ensure!(rates[SLICES / 2] > 0.0, "nothing was answered");
    Ok(rates[SLICES / 2])
}
