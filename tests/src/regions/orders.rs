//! What an operator asks of the regions, and what a test waits for.

use super::world::{AP, EU, NAMES, US, World};
use crate::until;
use anyhow::{Context as _, Result};
use hapax_core::regions::orders::{RegionStatus, RouteChange, RouteStatus};
use hapax_core::regions::{Closing, GapStatus, Prefix, RouteSettings};
use hapax_server::telemetry::report::{ConflictPage, ConflictRow, Question, RegionQuestion};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// The prefix that is routed.
pub const ROUTE: &str = "acme";
/// How long anything that must happen may take, on a crowded machine.
pub const WITHIN: Duration = Duration::from_secs(90);
/// Longer than a node takes for any order.
const ORDER_TIMEOUT: Duration = Duration::from_secs(45);

impl World {
    /// Asks a region once.
    ///
    /// # Errors
    /// Its refusal, as a [`hapax_client::Error`].
    pub async fn ask<T: DeserializeOwned>(&self, region: usize, question: RegionQuestion) -> Result<T> {
        let question = serde_json::to_vec(&Question::Region(question))?;
        let client = self.client(region, ORDER_TIMEOUT)?;
        let report = Box::pin(async { client.inspect().await?.ask(&question).await }).await?;
        Ok(serde_json::from_slice(&report)?)
    }

    /// Orders a change of the route once.
    ///
    /// # Errors
    /// The region's refusal.
    pub async fn change(&self, region: usize, change: RouteChange) -> Result<RegionStatus> {
        self.ask(region, RegionQuestion::Change { route: Prefix::new(ROUTE)?, change }).await
    }

    /// Repeats an order until it succeeds.
    ///
    /// # Errors
    /// If it does not in time.
    pub async fn insist(&self, region: usize, change: RouteChange) -> Result<RegionStatus> {
        until(&format!("{change:?} in {}", NAMES[region]), WITHIN, async || {
            self.change(region, change.clone()).await.map_err(|error| format!("{error:#}"))
        })
        .await
    }

    /// Lets undated keys run in the gaps of a region.
    ///
    /// # Errors
    /// If that does not succeed in time.
    pub async fn accept_loss(&self, region: usize) -> Result<()> {
        let (how, reason) = (Closing::Accepted, "a drill".to_owned());
        let close = RegionQuestion::CloseGaps { under: Prefix::ALL, how, reason };
        until(&format!("the gaps of {} to close", NAMES[region]), WITHIN, async || {
            self.ask::<Vec<GapStatus>>(region, close.clone())
                .await
                .map(drop)
                .map_err(|error| format!("{error:#}"))
        })
        .await
    }

    /// Repeats an order until it is refused with these words.
    ///
    /// # Errors
    /// If it succeeds, or has only other refusals.
    pub async fn refuses(&self, region: usize, change: RouteChange, why: &str) -> Result<()> {
        let what = format!("{} to refuse {change:?} with {why:?}", NAMES[region]);
        until(&what, WITHIN, async || match self.change(region, change.clone()).await {
            Ok(status) => Ok(Err(anyhow::anyhow!("{change:?} has succeeded: {status:?}"))),
            Err(error) if error.to_string().contains(why) => Ok(Ok(())),
            Err(error) => Err(format!("{error:#}")),
        })
        .await?
    }

    /// The order that adds the route in [`EU`], with the witness if there is one.
    #[must_use]
    pub fn addition(&self, settings: RouteSettings) -> RouteChange {
        let witness = self.others(EU).contains(&AP).then(|| NAMES[AP].to_owned());
        RouteChange::Add { standby: NAMES[US].to_owned(), witness, settings }
    }

    /// Adds the route, and waits until it is [`Self::steady`]; returns its home.
    ///
    /// # Errors
    /// If that does not happen in time.
    pub async fn add(&self, settings: RouteSettings) -> Result<usize> {
        self.insist(EU, self.addition(settings)).await?;
        self.steady().await
    }

    /// The route as a region sees it.
    ///
    /// # Errors
    /// If the region does not answer, or has no route.
    pub async fn route(&self, region: usize) -> Result<RouteStatus> {
        let status: RegionStatus = self.ask(region, RegionQuestion::Status).await?;
        status.routes.into_iter().next().with_context(|| format!("{} has no route", NAMES[region]))
    }

    /// Waits until a region sees the route as expected.
    ///
    /// # Errors
    /// If it does not in time.
    pub async fn sees(
        &self,
        region: usize,
        what: &str,
        is: impl Fn(&RouteStatus) -> bool,
    ) -> Result<RouteStatus> {
        until(&format!("{} to see {what}", NAMES[region]), WITHIN, async || match self.route(region).await {
            Ok(route) if is(&route) => Ok(route),
            other => Err(format!("{other:?}")),
        })
        .await
    }

    /// Waits until one region serves without a gap, hears all voters, and has a standby less than 1 s behind; returns it.
    ///
    /// # Errors
    /// If that does not happen in time.
    pub async fn steady(&self) -> Result<usize> {
        let leads = |home: &RouteStatus, standby: &RouteStatus| {
            home.is_serving
                && home.gap_end_ms.is_none()
                && home.voters.iter().all(|voter| voter.is_up)
                && standby.generation == home.generation
                && standby.lag_ms.is_some_and(|lag_ms| lag_ms < 1_000)
        };
        until("a home with a standby that has caught up", WITHIN, async || {
            match (self.route(EU).await, self.route(US).await) {
                (Ok(eu), Ok(us)) if leads(&eu, &us) => Ok(EU),
                (Ok(eu), Ok(us)) if leads(&us, &eu) => Ok(US),
                other => Err(format!("{other:?}")),
            }
        })
        .await
    }

    /// All conflicts of the route that a region lists.
    ///
    /// # Errors
    /// If it does not answer.
    pub async fn conflicts(&self, region: usize) -> Result<Vec<ConflictRow>> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let question = RegionQuestion::Conflicts { under: Prefix::new(ROUTE)?, after };
            let page: ConflictPage = self.ask(region, question).await?;
            all.extend(page.conflicts);
            after = page.next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }
}
