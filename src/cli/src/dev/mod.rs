//! A whole cluster on one machine.
//!
//! Contract: every node is a process of this program with its own directory below the plan's. While its configuration is
//! there, a node that exits is restarted after an increasing delay.
//!
//! All nodes stop when this process ends, however it ends: each holds one end of a
//! pipe to it, and stops when the pipe closes. Only directories created by this command are used and emptied.

mod demo;
mod files;
mod plan;
mod ready;
pub(crate) mod regions;
mod resize;
mod supervise;

pub(crate) use files::{is_running, plan_in};
pub(crate) use plan::Plan;

use crate::init::Init;
use anyhow::Context as _;
use demo::Demo;
use hapax_client::{Client, ClientConfig};
use hapax_host::env::Env;
use hapax_tls::{Directory, Tls};
use std::time::Duration;
use supervise::Cluster;
use tokio::signal::unix::{SignalKind, signal};

/// How long the nodes may take to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the cluster until SIGINT or SIGTERM. `say` prints a line for the user.
///
/// # Errors
/// If a port is in use, the directory was not created by this command or has other parameters, or the nodes do not
/// become ready.
pub(crate) async fn run(
    plan: &Plan,
    reset: bool,
    ask_within: Duration,
    say: &dyn Fn(&str),
) -> anyhow::Result<()> {
    let _only_one = files::prepare(plan, reset)?;
    let present = plan.present();
    plan.check_ports(&present)?;
    let mut interrupts = signal(SignalKind::interrupt())?;
    let mut terms = signal(SignalKind::terminate())?;
    let program = std::env::current_exe().context("cannot find this program's own file")?;
    let demo = plan.demo.then(|| Demo::new(plan)).transpose()?;
    say(&format!("starting {} nodes in {}", present.len(), plan.dir.display()));
    let mut cluster = Cluster::start(plan, program.clone(), say)?;
    let ready = async {
        let ready = match found(plan, &present).await {
            Ok(()) if plan.numbers().eq(present) => wait_ready(plan, ask_within).await,
            Ok(()) => resize::resize(plan, ask_within, say).await,
            Err(error) => Err(error),
        };
        say(&ready.as_ref().map_or_else(|error| format!("{error:#}"), |()| plan.welcome(&program)));
        if let (Ok(()), Some(demo)) = (ready, &demo) {
            demo.run(plan, say).await;
        }
        std::future::pending::<()>().await;
    };
    let ended = tokio::select! {
        ended = cluster.supervise() => ended,
        () = ready => Ok(()),
        _ = interrupts.recv() => Ok(()),
        _ = terms.recv() => Ok(()),
    };
    say("stopping the nodes");
    let stop = async {
        if let Some(demo) = &demo {
            demo.close().await;
        }
        cluster.stop().await;
    };
    tokio::select! {
        () = stop => {}
        // A second signal stops immediately: dropping the cluster kills the remaining nodes.
        _ = interrupts.recv() => {}
        _ = terms.recv() => {}
    }
    ended
}

/// Brings the cluster that another command runs to the plan's nodes.
///
/// # Errors
/// If a port is in use, a new node does not become ready, or the replicas do not move.
pub(crate) async fn change(plan: &Plan, ask_within: Duration, say: &dyn Fn(&str)) -> anyhow::Result<()> {
    resize::resize(plan, ask_within, say).await?;
    say(&format!("ready: {} nodes, {} shards", plan.nodes, plan.shards));
    Ok(())
}

/// Founds the cluster with these nodes, unless they have one.
async fn found(plan: &Plan, numbers: &[u16]) -> anyhow::Result<()> {
    let addrs: Vec<String> = numbers.iter().map(|number| plan.ports(*number).client.to_string()).collect();
    let config = ClientConfig { security: plan.secure.then(|| plan.user()), ..ClientConfig::new(addrs) };
    let init =
        Init { client: &Client::connect_later(config)?, within: READY_TIMEOUT, keep: None, decided_ms: None };
    let failed =
        || format!("the cluster was not founded; the logs of its nodes are in {}", plan.dir.display());
    init.run(&|_| ()).await.map(drop).with_context(failed)
}

async fn wait_ready(plan: &Plan, ask_within: Duration) -> anyhow::Result<()> {
    let tls = if plan.secure {
        Some(Tls::new(
            &Directory::new(plan.user()).read()?,
            hapax_server::security::wall_clock(&Env::real()),
        )?)
    } else {
        None
    };
    // Only shown on a terminal.
    let spinner = indicatif::ProgressBar::new_spinner();
    spinner.enable_steady_tick(Duration::from_millis(100));
    let waits = |why| spinner.set_message(why);
    let waited =
        tokio::time::timeout(READY_TIMEOUT, ready::all(plan, tls.as_ref(), ask_within, &waits)).await;
    spinner.finish_and_clear();
    let (seconds, dir) = (READY_TIMEOUT.as_secs(), plan.dir.display());
    waited.ok().with_context(|| format!("the nodes are not ready after {seconds} s; their logs are in {dir}"))
}
