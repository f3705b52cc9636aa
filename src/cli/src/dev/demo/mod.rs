//! `hapax dev --demo`: the traffic of a made-up shop, with retries and an occasional trouble.
//!
//! Contract: the shop is a client like any other, inside this process. A failed call is reported and ends only its own
//! job. The jobs in progress are bounded, and end when the future that runs them is dropped.

mod script;
mod shop;

pub(super) use script::MINUTE_MS;

use super::Plan;
use hapax_client::{Client, ClientConfig};
use hapax_host::env::Env;
use script::{CHARGES, EXPLAINED_KEY, Job, TENANT, TICK_INTERVAL};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};

/// While this many jobs are in progress, new orders are left out.
const JOBS_MAX: usize = 256;
/// Failed calls are reported at most this often.
const COMPLAINT_INTERVAL: Duration = Duration::from_secs(30);
/// How long resolving the shop's claims in doubt may delay a stop.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The shop.
pub(super) struct Demo {
    client: Client,
}

impl Demo {
    /// Connects when the first call is made.
    pub(super) fn new(plan: &Plan) -> anyhow::Result<Self> {
        let seeds = plan.numbers().map(|number| plan.ports(number).client.to_string());
        let config = ClientConfig { security: plan.secure.then(|| plan.user()), ..ClientConfig::new(seeds) };
        Ok(Self { client: Client::connect_later(config)? })
    }

    /// Makes the traffic, and never returns.
    pub(super) async fn run(&self, plan: &Plan, say: &dyn Fn(&str)) {
        say(&introduction(plan));
        // The second of the start, which repeats after 194 days.
        let run = u32::try_from(Env::real().clock.wall_ms() / 1000 % (1 << 24)).unwrap_or_default();
        let mut ticks = tokio::time::interval(TICK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut jobs = JoinSet::<anyhow::Result<()>>::new();
        let mut complained: Option<Instant> = None;
        for tick in 0..u64::MAX {
            ticks.tick().await;
            while let Some(ended) = jobs.try_join_next() {
                if let Ok(Err(error)) = ended
                    && complained.is_none_or(|at| at.elapsed() >= COMPLAINT_INTERVAL)
                {
                    say(&format!("demo: a call failed, and the shop carries on: {error:#}"));
                    complained = Some(Instant::now());
                }
            }
            for job in script::jobs(run, tick) {
                if jobs.len() < JOBS_MAX || job == Job::Resolve {
                    let client = self.client.clone();
                    jobs.spawn(async move { Box::pin(shop::work(&client, job)).await });
                }
            }
        }
    }

    /// Resolves what the shop has left in doubt, so that a later run does not begin degraded.
    pub(super) async fn close(&self) {
        // If the nodes do not answer, the next demo resolves it at its start.
        let _left =
            tokio::time::timeout(CLOSE_TIMEOUT, Box::pin(shop::work(&self.client, Job::Resolve))).await;
    }
}

fn introduction(plan: &Plan) -> String {
    format!(
        "\ndemo: a made-up shop now sends traffic, as tenants below {TENANT}.\n\
         Its troubles are made up too, and a minute of the alarms lasts {} s.\n\
         Open {}; the first alarm comes within a minute. Then try:\n  \
         hapax anomalies\n  \
         hapax top\n  \
         hapax --tenant {} explain {} {EXPLAINED_KEY}",
        MINUTE_MS / 1000,
        plan.page(),
        CHARGES.tenant,
        CHARGES.operation
    )
}
