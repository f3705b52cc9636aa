//! Customers of a shop behind the gateway, or with the layer, while its processes are killed: each order must be charged once.
//!
//! `gateway --orders 2500 --kills 12` sends some 10,000 requests; it ends with status 0 when the ledger is right.

use clap::Parser;
use hapax_tests::note;
use hapax_tests::shop::{Door, Options, backend, run};
use std::process::ExitCode;
use std::time::Duration;

/// Customers of a shop behind the gateway, or with the layer, while its processes are killed: each order must be charged once.
#[derive(Debug, Parser)]
struct Arguments {
    /// Orders, with four requests or more each.
    #[arg(long, default_value_t = 2500)]
    orders: u32,
    /// Customers at the same time.
    #[arg(long, default_value_t = 32)]
    at_once: usize,
    /// The client's layer inside the backend, in place of the gateway in front of it.
    #[arg(long)]
    layer: bool,
    /// Processes to kill: gateway, backend and node in turn.
    #[arg(long, default_value_t = 12)]
    kills: u32,
    /// What the customers' choices are drawn from.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

fn main() -> ExitCode {
    // Nodes, gateway and backend are this program too, so that one build makes them all.
    if hapax_tests::command::is_called_by_cluster() {
        return hapax_cli::run(std::env::args_os()).into();
    }
    if std::env::args_os().nth(1).is_some_and(|first| first == "shop") {
        return backend::main();
    }
    let Arguments { orders, at_once, layer, kills, seed } = Arguments::parse();
    let door = if layer { Door::Layer } else { Door::Gateway };
    let options = Options { door, orders, at_once, kills, seed, lease: Duration::from_secs(10) };
    match measure(&options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            note!("{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn measure(options: &Options) -> anyhow::Result<()> {
    let program = std::env::current_exe()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let report = runtime.block_on(run(&program, options))?;
    note!("{report:?}");
    Ok(())
}
