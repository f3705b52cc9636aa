//! `hapax region status`: a table of the routes, then what is wrong and what to do about it.

use super::typed;
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::figures::{UNKNOWN, count, known, second};
use crate::render::grid::Column::{Figure, Text};
use crate::render::grid::Grid;
use crate::render::sheet::{Sheet, Span, Tone};
use crate::render::span;
use crate::session::Session;
use hapax_core::regions::orders::{RefusedTenants, RegionStatus, RouteRole, RouteStatus};
use hapax_server::telemetry::inspect::{Trouble, TroubleKind, troubles};
use hapax_server::telemetry::report::{Question, RegionQuestion};

/// Prints the routes.
pub(super) async fn run(session: &Session, screen: Screen) -> anyhow::Result<Exit> {
    let status: RegionStatus = session.report(&Question::Region(RegionQuestion::Status)).await?;
    if screen.json {
        screen.json(&serde_json::to_value(&status)?)?;
    } else {
        screen.sheet(&sheet(&status, session.wall_ms()))?;
    }
    Ok(Exit::Ok)
}

pub(super) fn sheet(status: &RegionStatus, now_ms: u64) -> Sheet {
    let mut sheet = Sheet::default();
    sheet.say(match (&status.region, status.routes.is_empty()) {
        (Some(region), false) => format!("region {region}"),
        (Some(region), true) => format!("region {region} has no routes; `hapax region route add` adds one"),
        (None, _) => "this cluster is no region: its configuration has no [region]".to_owned(),
    });
    if !status.routes.is_empty() {
        let columns = [
            Text("ROUTE"),
            Text("HOME"),
            Text("STANDBY"),
            Text("WITNESS"),
            Figure("LAG"),
            Text("GAP"),
            Figure("IN DOUBT"),
            Figure("CONFLICTS"),
        ];
        let grid = Grid::new(&columns, status.routes.iter().map(|route| row(route, now_ms)));
        // The troubles name a silent witness, too.
        if grid.fits() { grid } else { grid.only(&[0, 1, 2, 4, 5, 6, 7]) }.add_to(&mut sheet);
    }
    for trouble in troubles(status) {
        sheet.blank();
        let tone = if trouble.kind <= TroubleKind::Gap { Tone::Bad } else { Tone::Warning };
        sheet.say(tone.of(with_cause(&trouble)));
        sheet.say_at(2, advice(&trouble));
    }
    for refused in &status.refused {
        sheet.blank();
        sheet.say(Tone::Warning.of(refusal(refused)));
    }
    sheet
}

fn row(route: &RouteStatus, now_ms: u64) -> [Span; 8] {
    let member = |name: &String| {
        if route.voters.iter().any(|voter| voter.region == *name && !voter.is_up) {
            Tone::Warning.of(format!("{name} (silent)"))
        } else {
            name.into()
        }
    };
    let attention = |number: Option<u64>| {
        if number.is_some_and(|it| it > 0) { Tone::Bad } else { Tone::Plain }.of(known(number, count))
    };
    [
        route.route.as_str().into(),
        if route.is_forced && route.role == RouteRole::Home {
            Tone::Warning.of(format!("{} (forced)", route.home))
        } else {
            member(&route.home)
        },
        member(&route.standby),
        route.witness.as_ref().map_or_else(|| "none".into(), member),
        known(route.lag_ms, span).into(),
        match route.gap_end_ms {
            Some(end_ms) => Tone::Bad.of(open_gap(end_ms, now_ms)),
            None if route.role == RouteRole::Home => "none".into(),
            // Only the home knows.
            None => UNKNOWN.into(),
        },
        attention(route.in_doubt),
        attention(route.conflicts),
    ]
}

/// Tenants that are refused without a route, and why.
pub(in crate::commands) fn refusal(refused: &RefusedTenants) -> String {
    format!("the tenants under {} are refused: {}", refused.prefix, refused.why)
}

/// An open gap and its end.
pub(super) fn open_gap(end_ms: u64, now_ms: u64) -> String {
    format!("open, to {}", second(end_ms, now_ms))
}

/// A trouble, and the error behind it.
pub(in crate::commands) fn with_cause(trouble: &Trouble) -> String {
    trouble.cause.as_ref().map_or_else(|| trouble.to_string(), |cause| format!("{trouble} ({cause})"))
}

/// What a trouble means, and what to do.
pub(in crate::commands) fn advice(trouble: &Trouble) -> String {
    let route = typed(&trouble.route);
    match trouble.kind {
        TroubleKind::NoHome => format!(
            "read the status in the other regions; if none serves, run `hapax region failover {route}` in the one that should"
        ),
        TroubleKind::Conflicts => format!("keys may have run in both regions: see `hapax region conflicts {route}`"),
        TroubleKind::Gap => "bring the former home back with its data, or remove the route with --force if that is lost; until then, \
             claims that may have run there are in doubt, or wait: see `hapax status`"
            .to_owned(),
        TroubleKind::LostVotes => {
            "it was restored, recovered or set back to a copy of its disks, or the other region has removed the route by force. \
             It cannot vote or become home: remove the route in its home, and add it again".to_owned()
        }
        TroubleKind::Forced => {
            "never force the other region now; this ends once another member has voted".to_owned()
        }
        TroubleKind::SilentVoter => "check that region, the link to it, region.peers and the authorities in regions/; \
             the home needs the vote of one other member"
            .to_owned(),
        TroubleKind::Policies => "set the same policies in both regions: no failover to weaker ones is automatic".to_owned(),
        TroubleKind::Skew => "run NTP in all regions: beyond max_skew, two regions may grant at once".to_owned(),
        TroubleKind::Feed => "check the link, and that all shards of both regions have a leader; \
             a failover needs a whole copy, and loses what has not arrived since"
            .to_owned(),
        TroubleKind::Unfinished => format!(
            "if it stays so, repeat the command that began it, or run `hapax region route remove {route}` in this region"
        ),
        TroubleKind::Retired => format!(
            "send their callers to the other region, or add the route again there. \
             `hapax region route remove {route} --serve-empty` lets this one grant their keys anew"
        ),
        TroubleKind::LastingGap => "requests from before then follow the policy on_gap, until the longest retention has passed, \
             or you have imported them: see `hapax gap close --help`"
            .to_owned(),
    }
}
