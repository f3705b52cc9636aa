//! The drill of regions: handovers, kills of the home and cut links, under a shop with a ledger.
//!
//! It ends with status 0 unless a promise is broken. Times are printed beside their aims, and depend on the machine.

use anyhow::{Context as _, Result};
use clap::{Parser, ValueEnum};
use hapax_core::regions::RouteSettings;
use hapax_tests::regions::drill::{self, Cut, Figures};
use hapax_tests::regions::{US, World};
use hapax_tests::{Spec, note};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// No call should wait longer for a handover.
const PAUSE_AIM: Duration = Duration::from_secs(3);
/// The standby should serve so soon after the home is lost, with the default horizon.
const FAILOVER_AIM: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Planned moves of the home.
    Handovers,
    /// The home is killed; claims have `first_sent`.
    Dated,
    /// The same without `first_sent`.
    Undated,
    /// Each link is cut, and each region is cut off.
    Cuts,
}

/// Moves, kills and cuts off the home of a route, under a shop with a ledger.
#[derive(Debug, Parser)]
struct Arguments {
    /// The parts to run.
    #[arg(long, value_delimiter = ',', default_value = "handovers,dated,undated,cuts")]
    parts: Vec<Part>,
    /// The number of handovers.
    #[arg(long, default_value_t = 20)]
    handovers: usize,
    /// The nodes of each region.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// The round trip between two regions.
    #[arg(long, default_value_t = 100)]
    round_trip_ms: u64,
    /// The horizon of the route; its `max_skew` is a fifth of that.
    #[arg(long, default_value_t = RouteSettings::default().horizon_ms)]
    horizon_ms: u64,
    /// The size of the store's windows: with the smallest, each record soon lies in a closed one.
    #[arg(long)]
    window_bytes: Option<u64>,
    /// The program of the region us, such as the last release.
    #[arg(long)]
    us_program: Option<PathBuf>,
}

fn main() -> ExitCode {
    // A node is this program too, so that one build makes both.
    if hapax_tests::command::is_called_by_cluster() {
        return hapax_cli::run(std::env::args_os()).into();
    }
    let arguments = Arguments::parse();
    let runtime = tokio::runtime::Runtime::new().context("no runtime");
    match runtime.and_then(|runtime| runtime.block_on(Box::pin(run(&arguments)))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            note!("FAILED: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &Arguments) -> Result<()> {
    let Arguments { nodes, handovers, horizon_ms, round_trip_ms, .. } = *arguments;
    let spec = |(region, shards): (usize, u32)| match arguments.window_bytes {
        Some(bytes) if region != US || arguments.us_program.is_none() => {
            Spec::nodes(nodes).shards(shards).extra(&format!("window_bytes = {bytes}"))
        }
        _ => Spec::nodes(nodes).shards(shards),
    };
    let specs = [3, 2, 1].into_iter().enumerate().map(spec).collect();
    let mut world =
        World::prepare(std::env::current_exe()?, specs, Duration::from_millis(round_trip_ms)).await?;
    if let Some(program) = &arguments.us_program {
        world.set_program(US, program);
    }
    world.launch_all().await?;
    world.add(RouteSettings { horizon_ms, max_skew_ms: horizon_ms / 5, ..RouteSettings::default() }).await?;
    note!(
        "two regions and a witness of {nodes} nodes each; round trip {round_trip_ms} ms, horizon {horizon_ms} ms"
    );
    for part in &arguments.parts {
        match part {
            Part::Handovers => {
                let figures = drill::hand_over(&world, handovers).await.context("handovers")?;
                tell(&format!("{handovers} handovers"), &figures);
                note!("  longest pause of a call: {}", beside(figures.longest_wait, PAUSE_AIM));
            }
            Part::Dated | Part::Undated => {
                let is_dated = *part == Part::Dated;
                let what =
                    format!("the home is killed, {} first_sent", if is_dated { "with" } else { "without" });
                tell(&what, &drill::kill_home(&world, is_dated).await.context(what.clone())?);
            }
            Part::Cuts => {
                for cut in Cut::ALL {
                    let what = format!("cut {cut:?}");
                    tell(&what, &drill::cut(&world, cut).await.context(what.clone())?);
                }
            }
        }
    }
    world.finish()
}

fn tell(what: &str, figures: &Figures) {
    let Figures { orders, turns, in_doubt, double_charges, lost_grants, .. } = figures;
    note!(
        "{what}: {orders} orders in {turns} turns of a home, never two at once; {in_doubt} were in doubt; \
         {double_charges} charged twice and listed; {lost_grants} listed for a grant that never arrived"
    );
    if let Some(failover) = figures.failover {
        note!("  time to fail over: {}", beside(failover, FAILOVER_AIM));
    }
}

fn beside(time: Duration, aim: Duration) -> String {
    format!("{time:.2?} (aim {aim:?}: {})", if time <= aim { "met" } else { "MISSED" })
}
