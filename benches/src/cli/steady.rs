//! `hapax-bench steady`.

use super::{beside, tell, write};
use anyhow::Result;
use clap::{Args, value_parser};
use hapax_bench::curves::plot;
use hapax_bench::steady::{self, Findings, Pattern, Plan};
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Args, Debug)]
pub(crate) struct SteadyArgs {
    /// The keys, tenants and policies
    #[arg(long, value_name = "PATTERN", value_enum, default_value_t)]
    pattern: Pattern,
    /// Executions a second
    #[arg(long, value_name = "NUMBER", default_value_t = 2000, value_parser = value_parser!(u32).range(1..=1_000_000))]
    rate: u32,
    /// Seconds from the completion of a key until it is forgotten. A node writes its records every 4 s, so with less than the
    /// default a life has fewer than 64 windows
    #[arg(long, value_name = "SECONDS", default_value_t = 270, value_parser = value_parser!(u32).range(1..=1_000_000))]
    life: u32,
    /// How many lives to run
    #[arg(long, value_name = "NUMBER", default_value_t = 5, value_parser = value_parser!(u32).range(1..=1000))]
    lives: u32,
    /// Leave `storage.window_bytes` as it is, as a program before 0.3.0 requires. Otherwise it is scaled down with the life
    #[arg(long)]
    unscaled: bool,
    /// The server to start
    #[arg(long, value_name = "FILE", default_value_os_t = beside("hapax"))]
    program: PathBuf,
    /// Where all data goes, and is removed from at the end; the system's temporary directory where absent
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Also write all samples here, after each one
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Draw disk, memory, rate and p99 into this SVG file
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
}

impl SteadyArgs {
    pub(crate) async fn run(&self) -> Result<bool> {
        // Found out before the run, not after it.
        self.keep(&Findings::default())?;
        write(self.plot.as_deref(), "")?;

        let mut progress = |findings: &Findings| {
            tell(&format!("{:.1} of {} lives", findings.samples.last().map_or(0.0, |it| it.x), self.lives));
            self.keep(findings).unwrap_or_else(|error| tell(&format!("{error:#}")));
        };
        let findings = Box::pin(steady::run(&self.plan(), &mut progress)).await?;

        let mut out = std::io::stdout();
        out.write_all(findings.by_life().markdown().as_bytes())?;
        findings.wrong.iter().try_for_each(|wrong| writeln!(out, "WRONG: {wrong}"))?;
        write(self.plot.as_deref(), &plot::svg(&findings.curve())?)?;
        Ok(findings.wrong.is_empty())
    }

    fn keep(&self, findings: &Findings) -> Result<()> {
        write(self.json.as_deref(), &(serde_json::to_string_pretty(findings)? + "\n"))
    }

    fn plan(&self) -> Plan {
        Plan {
            pattern: self.pattern,
            rate: self.rate,
            life: Duration::from_secs(self.life.into()),
            lives: self.lives,
            scales_windows: !self.unscaled,
            program: self.program.clone(),
            dir: self.dir.clone(),
        }
    }
}
