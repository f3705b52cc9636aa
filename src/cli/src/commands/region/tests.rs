use super::super::{Cli, Command};
use super::*;
use crate::render::sheet::checks::{hostile, plain, unwrapped};
use clap::Parser as _;
use hapax_server::telemetry::report::ConflictRow;
use serde_json::json;

const NOW_MS: u64 = 50_543_000;

fn parse(line: &str) -> Result<RegionCommand, clap::Error> {
    let Command::Region(args) = Cli::try_parse_from(line.split(' '))?.command else { panic!("{line}") };
    Ok(args.command)
}

/// The home after a forced failover.
fn failed_over(error: &str) -> RegionStatus {
    let route = json!({
        "route": "acme", "role": "home", "home": "eu", "standby": "us", "settings": RouteSettings::default(),
        "generation": 3, "is_serving": true, "horizon_left_ms": 9000, "gap_end_ms": NOW_MS, "is_forced": true,
        "has_lost_votes": false, "policies_differ": false, "in_doubt": 312, "conflicts": 0, "feed_error": error,
        "voters": [{"region": "us", "is_up": false, "error": error}],
    });
    let gaps = json!([{"prefix": "old", "end_ms": 0}]);
    serde_json::from_value(json!({"region": "eu", "routes": [route], "lasting_gaps": gaps})).unwrap()
}

fn conflict(tenant: &str, key: &[u8]) -> ConflictRow {
    let run = |region, token| json!({"region": region, "token": token, "state": "completed", "outcome": "success", "is_verdict": false, "since_ms": NOW_MS});
    serde_json::from_value(json!({
        "tenant": tenant, "operation": "pay", "key_hex": hex::encode(key), "kept": run("eu", "9000"),
        "others": [run("us", "8113")], "unlisted": 2,
    }))
    .unwrap()
}

#[test]
fn the_flags_of_a_route_have_the_defaults_of_the_engine() {
    let settings =
        |flags: &str| match parse(&format!("hapax region route add * --standby us{flags}")).unwrap() {
            RegionCommand::Route(RouteCommand::Add(args)) => args.change(),
            other => panic!("{other:?}"),
        };
    let add = |settings| RouteChange::Add { standby: "us".to_owned(), witness: None, settings };
    assert_eq!(settings(""), add(RouteSettings::default()));
    assert_eq!(
        settings(" --horizon 1s --max-skew 2ms --max-auto-lag 0 --max-stale 4ms --grace 5s"),
        add(RouteSettings {
            horizon_ms: 1000,
            max_skew_ms: 2,
            max_auto_lag_ms: 0,
            max_stale_ms: 4,
            grace_ms: 5000
        })
    );
    assert!(parse("hapax region failover .cluster").is_err());
}

#[test]
fn the_status_explains_what_is_wrong() {
    let text = unwrapped(&status::sheet(&failed_over("connection refused"), NOW_MS));
    for part in [
        "acme eu (forced) us (silent) - open, to 14:02:23 312 0",
        "route acme: us is silent (connection refused)",
        "records of the other region do not arrive (connection refused)",
        "never force the other region now",
        "route old: no region can close the gap up to 1970-01-01",
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
    assert!(plain(&status::sheet(&failed_over(&hostile()), NOW_MS)).contains("\\u001b[2J"));
    let (acme, forced) = (prefix("acme").unwrap(), RouteChange::Failover { force: true });
    assert_eq!(
        outcome(&acme, &forced, &failed_over(""), NOW_MS),
        "eu is home, forced; gap open, to 14:02:23"
    );
}

#[test]
fn a_listing_has_the_tokens_and_keeps_keys_from_the_terminal() {
    assert_eq!(
        plain(&conflicts::sheet(&[conflict("acme", b"\x1b[2J")], NOW_MS)),
        "acme pay --key-hex 1b5b324a\n  kept        eu, success 14:02:23, token 9000\n  \
         other       us, success 14:02:23, token 8113\n  not stored  2 further runs\n"
    );
}

#[test]
fn the_suggested_command_names_the_same_run() {
    for tenant in ["acme/m-1", "-a"] {
        for key in ["order-991", "-k"] {
            let row = conflict(tenant, key.as_bytes());
            let line = conflicts::command(("ack", "--reason TEXT"), (&row, &row.others[0]), "--open");
            let RegionCommand::Ack(AckArgs { run, .. }) = parse(&line).unwrap() else { panic!("{line}") };
            let (pair, key_hex) = run.address();
            assert_eq!(
                (pair.tenant.as_str(), pair.operation.as_str(), key_hex),
                (tenant, "pay", row.key_hex)
            );
        }
    }
}
