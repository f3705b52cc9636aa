//! The checks of a cluster that is a region; other clusters have none of them.

use super::check::Check;
use crate::commands::region::status::{advice, refusal, with_cause};
use crate::render::figures::counted;
use crate::session::Session;
use hapax_core::regions::orders::{RegionStatus, RouteRole};
use hapax_server::telemetry::inspect::{TroubleKind, troubles};
use hapax_server::telemetry::report::{Question, RegionQuestion, UndatedRow};

/// What a region has answered.
pub(super) struct Routes {
    pub(super) status: Result<RegionStatus, String>,
    pub(super) undated: Vec<UndatedRow>,
}

impl Routes {
    /// Asks for the routes.
    pub(super) async fn ask(session: &Session, undated: Vec<UndatedRow>) -> Self {
        let status = session.report(&Question::Region(RegionQuestion::Status)).await;
        Self { status: status.map_err(|error| format!("{error:#}")), undated }
    }

    /// All checks.
    pub(super) fn checks(&self) -> Vec<Check> {
        use TroubleKind::{
            Conflicts, Feed, Forced, Gap, LastingGap, LostVotes, NoHome, Policies, Retired, SilentVoter,
            Skew, Unfinished,
        };
        let status = match &self.status {
            Ok(status) => status,
            Err(why) => return vec![Check::failed("routes", why.clone(), "see `hapax status`")],
        };
        let found = troubles(status);
        let judged = |check: Check, kinds: &[TroubleKind]| {
            found.iter().filter(|it| kinds.contains(&it.kind)).fold(check, |check, it| match it.kind {
                NoHome | Conflicts | Gap | LostVotes => check.fail([with_cause(it)], &advice(it)),
                _ => check.warn([with_cause(it)], &advice(it)),
            })
        };
        let routes = counted(status.routes.len() as u64, "route");
        let mut checks = vec![
            judged(
                Check::ok("routes", format!("{routes}, none without a home")).warn(
                    status.refused.iter().map(refusal),
                    "send their callers to the region that has the records",
                ),
                &[NoHome, Forced, Policies, Unfinished, Retired],
            ),
            judged(Check::ok("region-gaps", "none"), &[Gap, LastingGap]),
        ];
        // A witness has no records, and asks no other member.
        let own = || status.routes.iter().filter(|it| it.role != RouteRole::Witness);
        if own().next().is_none() {
            checks.push(judged(Check::ok("region-voters", "this region has lost no votes"), &[LostVotes]));
            return checks;
        }
        let unless = |is_unknown: bool, name, why: &str, fine: &str| {
            if is_unknown { Check::skipped(name, why) } else { Check::ok(name, fine) }
        };
        let alone = own().filter(|it| it.witness.is_none());
        let voters = Check::ok("region-voters", "all members vote").warn(
            alone.map(|it| {
                format!("route {}: it has no witness, so the loss of either region stops it", it.route)
            }),
            "add the route again with --witness",
        );
        let no_skew = own().flat_map(|it| &it.voters).any(|it| it.clock_skew_ms.is_none());
        let clocks = unless(
            no_skew,
            "region-clocks",
            "not every member has reported",
            "all are within half of max_skew",
        );
        let no_lag = own().any(|it| it.lag_ms.is_none());
        let lag = unless(
            no_lag,
            "region-lag",
            "not every standby has reported",
            "no standby lags by more than 30 s",
        );
        let no_count = own().any(|it| it.conflicts.is_none());
        let conflicts = unless(no_count, "region-conflicts", "not every shard has reported", "none");
        checks.extend([
            judged(conflicts, &[Conflicts]),
            judged(voters, &[SilentVoter, LostVotes]),
            judged(clocks, &[Skew]),
            judged(lag, &[Feed]),
            self.undated(status),
        ]);
        checks
    }

    fn undated(&self, status: &RegionStatus) -> Check {
        const NAME: &str = "region-undated";
        let is_routed = |row: &&UndatedRow| status.routes.iter().any(|it| it.route == row.route);
        let rows: Vec<&UndatedRow> = self.undated.iter().filter(is_routed).collect();
        if rows.is_empty() {
            return Check::skipped(NAME, "this region has granted no routed claim since its nodes started");
        }

        let found = rows.iter().filter(|row| row.undated > 0).map(|row| {
            format!("route {}: {} of {} had no date", row.route, row.undated, counted(row.grants, "grant"))
        });
        Check::ok(NAME, "every routed grant had a date").warn(
            found,
            "after a failover, such claims wait for an operator: make keys as UUIDs of version 7, or send first_sent; \
             see docs/guides/first-sent.md",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::check::Grade;
    use super::*;
    use hapax_core::regions::{Prefix, RouteSettings};
    use serde_json::json;

    fn graded(voter: &serde_json::Value, undated: Option<u64>) -> Vec<(&'static str, Grade)> {
        let route = json!({
            "route": "acme", "role": "home", "home": "eu", "standby": "us", "witness": "ap", "generation": 1,
            "settings": RouteSettings::default(), "is_serving": true, "horizon_left_ms": 9000, "lag_ms": 20,
            "is_forced": false, "has_lost_votes": false, "policies_differ": false, "conflicts": 0, "voters": [voter],
        });
        let status = serde_json::from_value(json!({"region": "eu", "routes": [route], "lasting_gaps": []}));
        let row = |undated| UndatedRow { route: Prefix::new("acme").unwrap(), grants: 9, undated };
        let checks =
            Routes { status: Ok(status.unwrap()), undated: Vec::from_iter(undated.map(row)) }.checks();
        checks.iter().filter(|it| it.grade != Grade::Ok).map(|it| (it.name, it.grade)).collect()
    }

    #[test]
    fn undated_grants_are_a_warning_and_nothing_unknown_is_fine() {
        let up = |ms: u64| json!({"region": "ap", "is_up": true, "clock_skew_ms": ms});
        assert_eq!(graded(&up(0), Some(0)), []);
        assert_eq!(graded(&up(1500), Some(0)), [("region-clocks", Grade::Warning)]);
        assert_eq!(graded(&up(0), Some(3)), [("region-undated", Grade::Warning)]);
        assert_eq!(
            graded(&json!({"region": "ap", "is_up": false}), None),
            [
                ("region-voters", Grade::Warning),
                ("region-clocks", Grade::Skipped),
                ("region-undated", Grade::Skipped)
            ]
        );
    }
}
