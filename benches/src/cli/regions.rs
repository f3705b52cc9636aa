//! `hapax-bench regions`.

use super::{beside, not_negative, positive, write};
use anyhow::Result;
use clap::Args;
use hapax_bench::load::draw::Mix;
use hapax_bench::load::key_order::KeyOrder;
use hapax_bench::load::{Marking, Options, Report};
use hapax_bench::regions::{Plan, Round, run};
use hapax_bench::servers;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

const HEADER: &str = "\
     operations/s                 claim p50 ms              lag ms        cores
unrouted    home  ratio   unrouted    home  ratio      p50     max   unrouted  home  standby";

#[derive(Args, Debug)]
pub(crate) struct RegionsArgs {
    /// Callers at once
    #[arg(long, value_name = "NUMBER", default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..=4096))]
    workers: u16,
    /// Calls a second, as an open loop; as many as the callers can make where absent
    #[arg(long, value_name = "CALLS", value_parser = positive)]
    rate: Option<f64>,
    /// How many nodes each cluster but the witness has: 1, 3, 5 or 7
    #[arg(long, value_name = "NUMBER", default_value_t = 3)]
    nodes: u16,
    /// Milliseconds from one region to another and back
    #[arg(long, value_name = "MS", default_value_t = 100)]
    round_trip_ms: u16,
    /// How often each of the two clusters gets the load
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    /// Seconds that are measured in each load
    #[arg(long, value_name = "SECONDS", default_value_t = 8.0, value_parser = positive)]
    seconds: f64,
    /// Seconds before that
    #[arg(long, value_name = "SECONDS", default_value_t = 2.0, value_parser = not_negative)]
    warm_up: f64,
    /// The program of the nodes
    #[arg(long, value_name = "FILE", default_value_os_t = beside("hapax"))]
    program: PathBuf,
    /// Where the clusters' data goes, and is removed from at the end; the system's temporary directory where absent
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Write all figures to this file, as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

impl RegionsArgs {
    pub(crate) async fn run(&self) -> Result<bool> {
        let load = Options {
            workers: usize::from(self.workers),
            rate: self.rate,
            warm_up: Duration::from_secs_f64(self.warm_up),
            measured: Duration::from_secs_f64(self.seconds),
            mix: Mix { replays: 0.0, duplicates: 0.0, skew: 0.0 },
            marking: Marking::Never,
            value_bytes: 256..=256,
            seed: 1,
            key_order: KeyOrder::Random,
            read_back: 100,
            tell: false,
        };
        let plan = Plan {
            program: self.program.clone(),
            cluster: servers::hapax(self.nodes, None, self.dir.clone()),
            round_trip: Duration::from_millis(self.round_trip_ms.into()),
            rounds: self.rounds,
            load,
        };
        let rounds = Box::pin(run(&plan)).await?;
        write(self.json.as_deref(), &serde_json::to_string_pretty(&rounds)?)?;
        let mut out = std::io::stdout();
        writeln!(out, "{HEADER}")?;
        rounds.iter().try_for_each(|round| writeln!(out, "{}", row(round)))?;
        let reports = || rounds.iter().flat_map(|round| [&round.unrouted, &round.routed]);
        for report in reports().filter(|report| !report.is_right() || !report.errors.is_empty()) {
            writeln!(out, "\nA load with errors or wrong answers:\n{}", report.table())?;
        }
        Ok(reports().all(Report::is_right))
    }
}

fn row(round: &Round) -> String {
    let Round { unrouted, routed, home_cores, standby_cores, lags_ms } = round;
    let claim_ms = |report: &Report| {
        let claims = report.kinds.iter().find(|row| row.kind == "claim");
        claims.map_or(f64::NAN, |row| Duration::from_micros(row.p50_us).as_secs_f64() * 1000.0)
    };
    let (rate, home_rate) = (unrouted.all.ops_per_s, routed.all.ops_per_s);
    let (p50, home_p50) = (claim_ms(unrouted), claim_ms(routed));
    let (lag_p50, lag_max) = (lags_ms[lags_ms.len() / 2], lags_ms[lags_ms.len() - 1]);
    let cores: f64 = unrouted.server_cores.iter().sum();
    format!(
        "{rate:8.0}{home_rate:8.0}{:7.2}{p50:11.2}{home_p50:8.2}{:7.2}{lag_p50:9}{lag_max:8}\
         {cores:11.2}{home_cores:6.2}{standby_cores:9.2}",
        home_rate / rate,
        home_p50 / p50,
    )
}
