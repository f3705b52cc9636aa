//! One node, from its configuration to its end.
//!
//! Contract: every port is bound before anything else, so that a wrong address is reported immediately; metrics and
//! health are served from then on. The data directory is locked and must belong to this node. A panic, a failed log or
//! a failed record store ends the process immediately, and it restarts from durable state. A graceful stop first
//! reports that the node is not ready, then transfers leadership, answers calls in flight, and flushes.

mod front;
mod health;
mod open_files;
mod ports;
mod preflight;
mod raft_config;
mod records;
mod restore;
mod startup;
mod storage;
#[cfg(test)]
mod tests;
mod world;

use hapax_host::files::hide_new_files;
pub use open_files::open_files_needed;
pub use ports::Ports;
pub use preflight::{Findings, check_on_disk};
pub use restore::{Restore, RestoreProgress};
pub use startup::Running;
pub use world::{Ended, Fatal, Tuning, World, Writers};

use crate::config::Config;
use anyhow::Context as _;
use rustix::process::{DumpableBehavior, set_dumpable_behavior};

/// Runs a node in its world until it is stopped by SIGTERM, SIGINT or, with `end_with_stdin`, the end of standard
/// input. Logs the `warnings` about its configuration first. Blocks.
///
/// # Errors
/// The reason why the node could not start, or what could not be flushed at the end.
pub fn run(
    mut config: Config,
    warnings: &[String],
    mut world: World,
    end_with_stdin: bool,
) -> anyhow::Result<()> {
    let _flushed_at_the_end = crate::process::logging::start(&config.log)?;
    crate::process::panic::abort_on_panic();
    hide_new_files();
    if config.security.dir.is_some() {
        // A core dump, or a debugger of the same user, would expose keys and results.
        set_dumpable_behavior(DumpableBehavior::NotDumpable).context("cannot disable core dumps")?;
    }
    open_files::fit_node(&mut config, &mut world.tuning);
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    if let Some(threads) = config.node.threads {
        runtime.worker_threads(threads.into());
    }
    let runtime = runtime.enable_all().thread_name("hapax").build().context("cannot start the runtime")?;
    let ended = runtime.block_on(async {
        let stop = crate::process::signals::on_signals(end_with_stdin)?;
        let ports = Ports::bind(&config).await?;
        let Some(running) = Running::start(config, world, ports, stop.clone()).await? else {
            tracing::info!("stopped before the cluster was complete");
            return Ok(());
        };
        stop.raised().await;
        running.stop().await
    });
    // Only a compaction may still be running, which can take minutes. Interrupting it loses nothing.
    runtime.shutdown_background();
    ended
}
