//! A load on Hapax, by one of the ways that users take: the native client, HTTP, or the gateway.
//!
//! Contract: with a quiet tenant the load runs twice, first alone. Each run starts a new cluster, unless one is given, so
//! that both meet the same state. The quiet tenant has an open loop with the same mix, on connections of its own.

mod callers;
pub mod nodes;
mod outcome;

pub use outcome::{Outcome, Sharing};

use crate::load::tenants::Tenants;
use crate::load::{Options, Report};
use crate::servers;
use crate::servers::slow::{Delays, Slowed};
use anyhow::Result;
use callers::Callers;
use hapax_client::ClientConfig;
use hapax_nodes::Spec;
use nodes::Role;
use serde::Serialize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How callers reach the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Via {
    /// The Rust client
    Native,
    /// The HTTP API, with a connection for each caller
    Http,
    /// `hapax gateway` in front of a service that answers at once; each request with a new key is an execution
    Gateway,
}

/// The cluster under load.
#[derive(Clone, Debug)]
pub enum Cluster {
    /// One that runs.
    Running {
        /// How to connect. Over HTTP, the seeds are addresses of the HTTP API.
        config: ClientConfig,
        /// Its processes, if they are known.
        pids: Vec<u32>,
    },
    /// One that is started for the load.
    Own {
        /// What it is made of.
        spec: Spec,
        /// What slows it down.
        delays: Delays,
    },
}

/// What to run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The program that is both node and gateway.
    pub program: PathBuf,
    /// The cluster.
    pub cluster: Cluster,
    /// The way to it.
    pub via: Via,
    /// Over HTTP, the one node that is called; all where absent.
    pub node: Option<Role>,
    /// Native clients that the callers share.
    pub clients: u32,
    /// Whose keys are used.
    pub tenants: Arc<Tenants>,
    /// The calls a second of a quiet tenant.
    pub quiet_rate: Option<f64>,
    /// After which a call counts as failed.
    pub timeout: Duration,
    /// The load.
    pub load: Options,
}

/// Runs it.
///
/// # Errors
/// When a cluster or a gateway cannot be started or reached; wrong answers are in the outcome.
pub async fn run(plan: &Plan) -> Result<Outcome> {
    let mut warnings = Vec::new();
    let (mut report, _) = run_once(plan, None, &mut warnings).await?;
    let mut sharing = None;
    if plan.quiet_rate.is_some()
        && let (busy, Some(quiet)) = run_once(plan, plan.quiet_rate, &mut warnings).await?
    {
        sharing = Some(Sharing::new(report, &busy, quiet));
        report = busy;
    }
    Ok(Outcome { report, via: plan.via, tenants: plan.tenants.count(), sharing, warnings })
}

/// Returns the report of the load, and that of the quiet tenant if it has a rate.
async fn run_once(
    plan: &Plan,
    quiet_rate: Option<f64>,
    warnings: &mut Vec<String>,
) -> Result<(Report, Option<Report>)> {
    let (_own, config, api, pids) = match &plan.cluster {
        Cluster::Running { config, pids } => (None, config.clone(), config.seeds.clone(), pids.clone()),
        Cluster::Own { spec, delays } => {
            let own = Slowed::start(&plan.program, spec.clone(), *delays).await?;
            let api = (0..own.nodes.len()).map(|i| own.nodes.api_addr(i)).collect();
            let (config, pids) = (own.nodes.client_config(), servers::pids(&own.nodes));
            (Some(own), config, api, pids)
        }
    };
    let config = ClientConfig { timeout: plan.timeout, ..config };
    let api = if plan.via == Via::Http { nodes::choose(&api, plan.node).await? } else { Vec::new() };
    let busy = Callers::connect(plan, (&config, &api), &plan.tenants, plan.load.clone()).await?;
    let reports = match quiet_rate {
        Some(rate) => {
            let tenant = Arc::new(plan.tenants.quiet()?);
            let quiet =
                Callers::connect(plan, (&config, &api), &tenant, quiet_load(&plan.load, rate)).await?;
            let (busy, quiet) = tokio::try_join!(busy.run(pids), quiet.run(Vec::new()))?;
            (busy, Some(quiet))
        }
        None => (busy.run(pids).await?, None),
    };
    if let (Some(role), Some(address)) = (plan.node, api.first())
        && let Err(error) = nodes::check(*address, role).await
    {
        warnings.push(format!("the leaders moved during the load: {error:#}; with one shard they stay"));
    }
    Ok(reports)
}

/// An open loop with enough callers for half a second without answers.
fn quiet_load(busy: &Options, rate: f64) -> Options {
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is within the bounds")]
    let workers = (rate / 2.0).clamp(4.0, 512.0) as usize;
    Options { workers, rate: Some(rate), seed: busy.seed.wrapping_add(1), tell: false, ..busy.clone() }
}
