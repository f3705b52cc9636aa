//! `hapax region`: the routes between this cluster and other regions, and their conflicts.
//!
//! Contract: an order is sent once. If its answer is lost, the error says that it may have taken effect.

mod ack;
pub(super) mod conflicts;
pub(super) mod order;
pub(super) mod status;
#[cfg(test)]
mod tests;

use crate::args::{Globals, ms, paste};
use crate::exit::Exit;
use crate::render::Screen;
use crate::session::Session;
use ack::{AckAllArgs, AckArgs};
use clap::{Args, Subcommand};
use conflicts::RunArgs;
use hapax_core::regions::orders::{RegionStatus, RouteChange, RouteRole};
use hapax_core::regions::{Prefix, RouteSettings};
use hapax_server::telemetry::report::{Question, RegionQuestion};
use hapax_server::text::values;
use std::time::Duration;

const FORCED_FAILOVER: &str = "--force lets this region serve without a second vote. Never force while the other region \
     is forced: both would grant the same keys";
const FORCED_REMOVAL: &str = "--force removes the route without the members that do not answer. They must be \
     destroyed: until one reaches this region, it may grant the same keys. Records that this region lacks are lost";

/// Show and change the routes between regions, and settle their conflicts
///
/// A route covers a tenant and all tenants below it, or all tenants as '*'. Its home grants, its standby follows, and a witness
/// only votes. A change waits up to 50 s, or for --timeout if that is longer. After an error that says "it may or may not have
/// taken effect", read the status before you repeat the command.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax region route add acme --standby us --witness ap
  hapax region status
  hapax region handover acme --to us
  hapax region conflicts acme
  hapax region ack acme payments.charge order-991 --token 8113 --reason refunded
  hapax dev --regions 2
      two regions and a witness on this machine, with a walkthrough

With TLS, status needs the role monitor, result reader, conflicts and ack operator, and a change of a
route admin for the tenant .cluster.")]
pub(super) struct RegionArgs {
    #[command(subcommand)]
    command: RegionCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum RegionCommand {
    /// Show the routes as this region sees them, and what is wrong with them
    Status,
    /// Add or remove a route
    #[command(subcommand)]
    Route(RouteCommand),
    /// Move the home of a route, and lose nothing
    ///
    /// Run it in either data region. It needs a lag under 1 s, and equal policies under the route.
    Handover {
        /// Move this route
        #[arg(value_parser = prefix)]
        route: Prefix,
        /// Make this data region its home
        #[arg(long, value_name = "REGION")]
        to: String,
    },
    /// Make this region the home of a route, even if it lacks recent records
    ///
    /// It serves once the former home has sent its records, or that home's horizon has passed. Until the records arrive, claims
    /// that may have run there are in doubt.
    Failover {
        /// Take over this route
        #[arg(value_parser = prefix)]
        route: Prefix,
        /// Serve a route that has no witness without a second vote. Never force while the other region is forced
        #[arg(long)]
        force: bool,
        /// Serve although this region's policies protect less than the home's
        #[arg(long)]
        weaker_policies: bool,
    },
    /// List the keys that may have run in both regions
    Conflicts {
        /// List those of this route, or of this tenant and all below it
        #[arg(value_parser = prefix)]
        route: Prefix,
    },
    /// Print the stored result of one run of a conflict
    Result(RunArgs),
    /// Acknowledge a run that was not kept, once you have dealt with its effect
    ///
    /// Run it in the home. It deletes the result of that run; the conflict ends with its last such run. If the kept run has no
    /// outcome, the key is then in doubt.
    Ack(AckArgs),
    /// Acknowledge all runs of a listing that were not kept
    AckAll(AckAllArgs),
}

#[derive(Subcommand, Clone, Debug)]
enum RouteCommand {
    /// Add a route, with this region as its home
    ///
    /// All members must answer, and the standby must have no records under the route. Its times cannot change later.
    Add(AddArgs),
    /// Remove a route: its home keeps the records, and its standby drops them
    ///
    /// Run it in the home. Standby and witness go on refusing the route's tenants, and can join a new route.
    Remove {
        /// Remove this route
        #[arg(value_parser = prefix)]
        route: Prefix,
        /// Remove it without the members that do not answer, after they were destroyed
        #[arg(long)]
        force: bool,
        /// In the former standby or witness, or a new cluster that waits for other regions: serve the tenants without any of their records. Keys that have run can run again
        #[arg(long, conflicts_with = "force")]
        serve_empty: bool,
    },
}

#[derive(Args, Clone, Debug)]
struct AddArgs {
    /// Route this tenant and all below it, or '*' for all tenants
    #[arg(value_parser = prefix)]
    route: Prefix,
    /// Copy the records to this region of region.peers
    #[arg(long, value_name = "REGION")]
    standby: String,
    /// Let this third region vote; without one, the loss of either region stops the route
    #[arg(long, value_name = "REGION")]
    witness: Option<String>,
    /// Let the home grant for this long after its last vote; a failover waits for it: 1s to 1h
    #[arg(long, value_name = "SPAN", default_value = "10s", value_parser = values::duration)]
    horizon: Duration,
    /// Assume that the clocks of all nodes and callers differ by at most this
    #[arg(long, value_name = "SPAN", default_value = "2s", value_parser = values::duration)]
    max_skew: Duration,
    /// Fail over automatically only if the standby lacks no more than this; 0 means never
    #[arg(long, value_name = "SPAN", default_value = "60s", value_parser = values::duration)]
    max_auto_lag: Duration,
    /// Let the standby replay results itself while it lags less than this; 0 means never
    #[arg(long, value_name = "SPAN", default_value = "30s", value_parser = values::duration)]
    max_stale: Duration,
    /// Keep each record for this long after its last change; a standby that lags more copies everything again
    #[arg(long, value_name = "SPAN", default_value = "24h", value_parser = values::duration)]
    grace: Duration,
}

impl AddArgs {
    fn change(&self) -> RouteChange {
        let settings = RouteSettings {
            horizon_ms: ms(self.horizon),
            max_skew_ms: ms(self.max_skew),
            max_auto_lag_ms: ms(self.max_auto_lag),
            max_stale_ms: ms(self.max_stale),
            grace_ms: ms(self.grace),
        };
        RouteChange::Add { standby: self.standby.clone(), witness: self.witness.clone(), settings }
    }
}

impl RegionArgs {
    /// Runs the subcommand.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let (route, change) = match &self.command {
            RegionCommand::Status => return status::run(&session, screen).await,
            RegionCommand::Conflicts { route } => {
                return conflicts::list(&session, route, globals, screen).await;
            }
            RegionCommand::Result(run) => return run.print_result(&session, screen).await,
            RegionCommand::Ack(args) => return args.run(&session, globals, screen).await,
            RegionCommand::AckAll(args) => return args.run(&session, globals, screen).await,
            RegionCommand::Route(RouteCommand::Add(args)) => (&args.route, args.change()),
            RegionCommand::Route(RouteCommand::Remove { route, serve_empty: true, .. }) => {
                (route, RouteChange::Free)
            }
            RegionCommand::Route(RouteCommand::Remove { route, force, .. }) => {
                (route, RouteChange::Remove { force: *force })
            }
            RegionCommand::Handover { route, to } => (route, RouteChange::Handover { to: to.clone() }),
            RegionCommand::Failover { route, force, weaker_policies: true } => {
                (route, RouteChange::FailoverToWeaker { force: *force })
            }
            RegionCommand::Failover { route, force, .. } => (route, RouteChange::Failover { force: *force }),
        };
        screen.warn(warning(&change).map(str::to_owned).as_slice())?;
        let question =
            Question::Region(RegionQuestion::Change { route: route.clone(), change: change.clone() });
        let status: RegionStatus = match order::send(session.client(), &question, globals.timeout).await? {
            Ok(status) => status,
            Err(error) => return order::refused(&error, "region status", globals, screen),
        };
        screen.show(
            &serde_json::to_value(&status)?,
            &(outcome(route, &change, &status, session.wall_ms()) + "\n"),
        )?;
        Ok(Exit::Ok)
    }
}

/// What the operator must know before a change.
fn warning(change: &RouteChange) -> Option<&'static str> {
    match change {
        RouteChange::Failover { force: true } | RouteChange::FailoverToWeaker { force: true } => {
            Some(FORCED_FAILOVER)
        }
        RouteChange::Remove { force: true } => Some(FORCED_REMOVAL),
        RouteChange::Add { witness: None, .. } => {
            Some("without a witness, the loss of either region stops the route until a failover is forced")
        }
        _ => None,
    }
}

/// What a change has led to.
fn outcome(prefix: &Prefix, change: &RouteChange, status: &RegionStatus, now_ms: u64) -> String {
    let Some(route) = status.routes.iter().find(|it| it.route == *prefix) else {
        if *change == RouteChange::Free {
            return format!("this region serves the tenants under {prefix} by itself");
        }
        return format!("this region no longer has the route {prefix}");
    };
    let (home, standby) = (&route.home, &route.standby);
    match (change, route.gap_end_ms) {
        (RouteChange::Add { .. }, _) => {
            format!("added the route {prefix}: {home} is home, {standby} is standby")
        }
        (RouteChange::Remove { .. }, _) if route.role == RouteRole::Retired => {
            format!(
                "the route {prefix} was removed; this region refuses its tenants, since their records are in {home}"
            )
        }
        // This region may learn of the new home only with the next vote.
        (RouteChange::Handover { to }, None) => format!("{to} is home; no gap"),
        (_, gap) => {
            let gap = gap
                .map_or_else(|| "no gap".to_owned(), |end| format!("gap {}", status::open_gap(end, now_ms)));
            format!("{home} is home{}; {gap}", if route.is_forced { ", forced" } else { "" })
        }
    }
}

/// A route as one shell word.
fn typed(route: &Prefix) -> String {
    paste::word(route.as_str())
}

pub(super) fn prefix(text: &str) -> Result<Prefix, String> {
    Prefix::new(text).map_err(|invalid| invalid.to_string())
}
