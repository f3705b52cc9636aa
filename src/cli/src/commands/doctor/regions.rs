//! The checks of a cluster that is a region; other clusters have none of them.

use super::check::Check;
use crate::commands::region::status::{advice, refusal, with_cause};
use crate::render::figures::counted;
use crate::session::Session;
use hapax_core::policy::FirstSentRule;
use hapax_core::regions::orders::{RegionStatus, RouteRole};
use hapax_core::{Mode, Policies, Policy, PolicyTable};
use hapax_server::telemetry::inspect::{TroubleKind, troubles};
use hapax_server::telemetry::report::{Question, RegionQuestion};

/// The policies without `first_sent` that are named for one route.
const NAMED_POLICIES_MAX: usize = 5;

/// What a region has answered.
pub(super) struct Routes {
    pub(super) status: Result<RegionStatus, String>,
    /// The policies; `None` if those of the nodes' configurations apply.
    pub(super) policies: Result<Option<PolicyTable>, String>,
}

impl Routes {
    /// Asks for the routes and the policies.
    pub(super) async fn ask(session: &Session) -> Self {
        let question = Question::Region(RegionQuestion::Status);
        let (status, map) = tokio::join!(session.report(&question), session.client().map(Vec::new()));
        let map = map.map_err(|error| format!("the policies cannot be read: {}", error.text()));
        Self {
            status: status.map_err(|error| format!("{error:#}")),
            policies: map.and_then(|map| map.policy_table().map_err(|error| error.to_string())),
        }
    }

    /// All checks; `configured` are the policies of a node's configuration.
    pub(super) fn checks(&self, configured: Option<&PolicyTable>) -> Vec<Check> {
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
            self.first_sent(status, configured),
        ]);
        checks
    }

    fn first_sent(&self, status: &RegionStatus, configured: Option<&PolicyTable>) -> Check {
        const NAME: &str = "region-first-sent";
        let table = match self.policies.as_ref().map(|set| set.as_ref().or(configured)) {
            Ok(Some(table)) => table,
            Ok(None) => {
                return Check::skipped(NAME, "the policies are in the nodes' configurations: give --config");
            }
            Err(why) => return Check::skipped(NAME, why),
        };
        let policies = match Policies::new(table) {
            Ok(policies) => policies,
            Err(error) => return Check::skipped(NAME, error.to_string()),
        };
        let lacks =
            |policy: &Policy| policy.mode != Mode::Off && policy.first_sent != FirstSentRule::Required;
        let found = status.routes.iter().filter(|it| it.role != RouteRole::Witness).filter_map(|route| {
            let under = policies.under(&route.route);
            let rules = under.rules.iter().filter(|rule| lacks(&rule.policy));
            let rules =
                rules.map(|rule| format!("{}:{}", rule.tenant, rule.operation.as_deref().unwrap_or("*")));
            let mut names: Vec<String> = lacks(&under.default)
                .then(|| "its default policy".to_owned())
                .into_iter()
                .chain(rules)
                .collect();
            if names.len() > NAMED_POLICIES_MAX {
                let more = names.split_off(NAMED_POLICIES_MAX).len();
                names.push(format!("{more} more"));
            }
            (!names.is_empty())
                .then(|| format!("route {}: it is optional in {}", route.route, names.join(", ")))
        });
        Check::ok(NAME, "every routed policy requires it").warn(
            found,
            "after a failover, a claim without it can run twice: have callers send it, then set first_sent = \"required\" \
             in both regions; see docs/guides/first-sent.md",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::check::Grade;
    use super::*;
    use hapax_core::policy::PolicyRule;
    use hapax_core::regions::RouteSettings;
    use serde_json::json;

    fn graded(voter: &serde_json::Value, policies: Option<PolicyTable>) -> Vec<(&'static str, Grade)> {
        let route = json!({
            "route": "acme", "role": "home", "home": "eu", "standby": "us", "witness": "ap", "generation": 1,
            "settings": RouteSettings::default(), "is_serving": true, "horizon_left_ms": 9000, "lag_ms": 20,
            "is_forced": false, "has_lost_votes": false, "policies_differ": false, "conflicts": 0, "voters": [voter],
        });
        let status = serde_json::from_value(json!({"region": "eu", "routes": [route], "lasting_gaps": []}));
        let checks = Routes { status: Ok(status.unwrap()), policies: Ok(policies) }.checks(None);
        checks.iter().filter(|it| it.grade != Grade::Ok).map(|it| (it.name, it.grade)).collect()
    }

    #[test]
    fn only_routed_policies_need_first_sent_and_nothing_unknown_is_fine() {
        let up = |ms: u64| json!({"region": "ap", "is_up": true, "clock_skew_ms": ms});
        let policy = Policy { first_sent: FirstSentRule::Required, ..Policy::default() };
        let rules = vec![PolicyRule { tenant: "acme".to_owned(), operation: None, policy }];
        let mut table = PolicyTable { rules, ..PolicyTable::default() };
        assert_eq!(graded(&up(0), Some(table.clone())), []);
        assert_eq!(graded(&up(1500), Some(table.clone())), [("region-clocks", Grade::Warning)]);
        table.rules.push(PolicyRule {
            tenant: "acme/m-1".to_owned(),
            operation: None,
            policy: Policy::default(),
        });
        assert_eq!(graded(&up(0), Some(table)), [("region-first-sent", Grade::Warning)]);
        assert_eq!(
            graded(&json!({"region": "ap", "is_up": false}), None),
            [
                ("region-voters", Grade::Warning),
                ("region-clocks", Grade::Skipped),
                ("region-first-sent", Grade::Skipped)
            ]
        );
    }
}
