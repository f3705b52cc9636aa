//! What this region lacks of the records of its routes, for the commands that read records.

use crate::session::Session;
use hapax_core::regions::Prefix;
use hapax_core::regions::orders::{RegionStatus, RouteRole};
use hapax_core::{Address, Reply, StateKind};
use hapax_server::backup::routes::RouteCopy;
use hapax_server::telemetry::report::{Question, RegionQuestion};
use std::time::Duration;
use tokio::time::timeout;

/// How long a remark may delay a command.
const REMARK_TIMEOUT: Duration = Duration::from_secs(1);

/// The routes over some tenants, as far as the client may see them.
async fn status(session: &Session, under: &Prefix) -> anyhow::Result<RegionStatus> {
    session.report(&Question::Region(RegionQuestion::Visible { under: under.clone() })).await
}

/// The same for a remark that may be left out.
pub(super) async fn status_for_remark(session: &Session, under: &Prefix) -> RegionStatus {
    timeout(REMARK_TIMEOUT, status(session, under)).await.ok().and_then(Result::ok).unwrap_or_default()
}

/// The copies that a long read finds.
pub(super) struct Copies {
    /// `Err` if the routes are not known.
    found: Result<Vec<RouteCopy>, String>,
    /// The tenants that it refuses, and so has no records of.
    refused: Vec<Prefix>,
    under: Prefix,
    began_ms: u64,
}

impl Copies {
    /// Before the first record under a prefix is read.
    pub(super) async fn before(session: &Session, under: &Prefix, began_ms: u64) -> Self {
        let status = status(session, under).await.map_err(|error| format!("{error:#}"));
        let retired = status.iter().flat_map(|it| &it.routes).filter(|it| it.role == RouteRole::Retired);
        let refused = status.iter().flat_map(|it| &it.refused).map(|it| &it.prefix);
        let refused = refused.chain(retired.map(|it| &it.route)).cloned().collect();
        Self {
            found: status.map(|status| RouteCopy::all(&status, began_ms)),
            refused,
            under: under.clone(),
            began_ms,
        }
    }

    /// After the last one: a copy may have been dropped meanwhile.
    pub(super) async fn look_again(&mut self, session: &Session) {
        let Some(found) = self.found.as_mut().ok().filter(|found| !found.is_empty()) else { return };
        let later = Self::before(session, &self.under, self.began_ms).await.found.unwrap_or_default();
        for copy in found {
            copy.reached_ms
                .take_if(|_| later.iter().any(|it| it.route == copy.route && it.reached_ms.is_none()));
        }
    }

    pub(super) fn all(&self) -> Vec<RouteCopy> {
        self.found.clone().unwrap_or_default()
    }

    pub(super) fn are_known(&self) -> bool {
        self.found.is_ok()
    }

    /// What may be missing.
    pub(super) fn shortfalls(&self) -> Vec<String> {
        match &self.found {
            Ok(found) => {
                let refused = self.refused.iter().map(|it| {
                    format!("this region refuses the tenants under {it}: their records may be in another one")
                });
                found.iter().flat_map(|copy| copy.shortfalls(self.began_ms)).chain(refused).collect()
            }
            Err(why) => {
                vec![format!("the routes between regions are not known, so a copy may be behind: {why}")]
            }
        }
    }

    /// Fails if a copy is partial.
    pub(super) fn check_whole(&self) -> anyhow::Result<()> {
        match self.found.iter().flatten().find(|copy| copy.reached_ms.is_none()) {
            Some(copy) => anyhow::bail!(
                "this region has no whole copy of the route {}: read its home, or wait until `hapax region status` shows a lag",
                copy.route
            ),
            None => Ok(()),
        }
    }
}

/// Says so if a route over these tenants has an open gap.
pub(super) async fn open_gap(session: &Session, under: &Prefix) -> Option<String> {
    let routes = status_for_remark(session, under).await.routes;
    let route = routes.iter().find(|it| it.gap_end_ms.is_some())?;
    Some(format!(
        "the gap of the route {} is open: more may arrive when {} returns",
        route.route, route.standby
    ))
}

/// The same for the reply to a get, unless that has an outcome.
pub(super) async fn gap_advice(
    session: &Session,
    address: Option<&Address>,
    reply: &Reply,
) -> Option<String> {
    let is_final =
        matches!(reply, Reply::State(view) if matches!(view.state, StateKind::Completed | StateKind::Spent));
    let tenant = Prefix::new(address.filter(|_| !is_final)?.tenant()).ok()?;
    Some(format!("read it again later; {}", open_gap(session, &tenant).await?))
}
