//! `hapax-bench load` on real nodes, by each way.

use crate::program::{bench, node, report};
use hapax_bench::servers;
use hapax_nodes::TestCluster;
use hapax_nodes::http::{get, post};
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;

/// An open loop makes exactly this many calls, however fast the machine is.
const CALLS: u64 = 100;
const LOAD: &str =
    "load --quiet --rate 200 --seconds 0.5 --warm-up 0 --workers 8 --read-back 20 --timeout 60";

fn load(program: &Path, arguments: &str) -> Value {
    let (report, text) = report(program, &format!("{LOAD} {arguments}"));
    assert!(report["errors"] == json!({}) && report["read_back"].as_u64() > Some(0), "{arguments}: {text}");
    report
}

fn count(report: &Value, kind: &str) -> u64 {
    let mut rows = report["kinds"].as_array().into_iter().flatten();
    rows.find(|row| row["kind"] == kind).and_then(|row| row["ops"].as_u64()).unwrap_or(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_executes_through_any_one_node_and_for_every_tenant() -> anyhow::Result<()> {
    let Some(program) = node() else { return Ok(()) };
    let cluster = TestCluster::start(&program, servers::hapax(3, Some(1), None)).await?;
    let port = |address: String| address.replace("127.0.0.1:", "");
    let closed = servers::free_ports(1)?[0];
    for (via, nodes, tenants) in [
        (
            "native",
            format!("{},{}", cluster.client_addr(2), port(cluster.client_addr(0))),
            ["native/x", "native-3/x"],
        ),
        ("http", format!("{closed},{}", port(cluster.api_addr(1))), ["http/x", "http-3/x"]),
        ("gateway", cluster.client_addr(0), ["gateway/x/m-1", "gateway/x/m-3"]),
    ] {
        let execute = if via == "gateway" { "" } else { "--execute --mark-apart" };
        let report =
            load(&program, &format!("--via {via} --cluster {nodes} --tenant {via}/x --tenants 3 {execute}"));
        let executions = CALLS - count(&report, "replay");
        assert!(executions < CALLS && report["executions"]["ops"] == executions, "{report}");
        let counts = ["request", "claim", "mark", "complete"].map(|kind| count(&report, kind));
        let each = if via == "gateway" { [1, 0, 0, 0] } else { [0, 1, 1, 1] };
        assert_eq!(counts, each.map(|each| each * executions), "{report}");
        for tenant in tenants {
            let (_, page) = get(&cluster.api_addr(0), &format!("/v1/records?tenant={tenant}")).await?;
            assert!(page.contains(r#""completed""#), "{tenant}: {page}");
        }
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn claims_carry_the_mark_exactly_if_the_cluster_takes_it() -> anyhow::Result<()> {
    let Some(program) = node() else { return Ok(()) };
    let cluster = TestCluster::start(&program, servers::hapax(1, None, None)).await?;
    let probe = json!({
        "operation": "probe", "key": "probe", "request": 1, "nonce": "00000000-0000-4000-8000-000000000001",
        "mark": true, "not_after_ms": 1_u64 << 45,
    });
    let answer = post(&cluster.api_addr(0), "/v1/claim", &probe.to_string(), Duration::from_secs(60)).await?;
    let marks = if answer.body["marked"] == true { 0 } else { CALLS };
    for (via, address) in [("native", cluster.client_addr(0)), ("http", cluster.api_addr(0))] {
        let report = load(&program, &format!("--via {via} --cluster {address} --execute --replays 0"));
        assert_eq!(
            ["claim", "mark", "complete"].map(|kind| count(&report, kind)),
            [CALLS, marks, CALLS],
            "{via}"
        );
    }
    cluster.finish()
}

#[test]
fn http_goes_to_the_leader_or_to_a_follower() {
    let Some(program) = node() else { return };
    for role in ["leader", "follower"] {
        let report = load(&program, &format!("--via http --node {role} --shards 1 --replays 0"));
        assert_eq!((count(&report, "claim"), count(&report, "complete")), (CALLS, CALLS));
        assert!(report.get("executions").is_none() && report["via"] == "http", "{report}");
    }
}

#[test]
fn a_quiet_tenant_has_its_own_figures_beside_both_busy_loads() {
    let Some(program) = node() else { return };
    let report = load(&program, "--nodes 1 --quiet-tenant 20 --replays 0");
    let sharing = &report["sharing"];
    let claims = [&sharing["alone"], &report, &sharing["quiet"]].map(|report| count(report, "claim"));
    assert_eq!(claims, [CALLS, CALLS, 10]);
    assert!(sharing["rate_of_alone"] == 1.0 && sharing["quiet_p99_of_busy_p50"].is_f64(), "{sharing}");
}

#[test]
fn a_slowed_cluster_answers_every_call() {
    let Some(program) = node() else { return };
    let sync = if servers::find("strace").is_some() { "--sync-delay-ms 5" } else { "" };
    let report = load(&program, &format!("--peer-delay-ms 1 {sync} --shards 1 --execute --replays 0"));
    assert_eq!(report["executions"]["ops"], CALLS);
}

#[test]
fn options_that_cannot_work_are_refused_before_anything_starts() {
    for (arguments, why) in [
        ("--node leader", "needs --via http"),
        ("--via http --secure", "does not support TLS"),
        ("--via http --clients 2", "needs --via native"),
        ("--via gateway --duplicates 5", "does not support --duplicates"),
        ("--via gateway --execute --mark-apart", "cannot change how the gateway marks"),
        ("--mark-apart", "--execute"),
        ("--tenant Upper", "the tenant \"Upper\""),
        ("--cluster no-port", "is not HOST:PORT"),
        ("--cluster no-port --sync-delay-ms 5", "cannot be used with"),
    ] {
        let ran = bench(&format!("load --program /no/such/program {arguments}")).output().expect("it runs");
        let said = String::from_utf8_lossy(&ran.stderr);
        assert!(ran.status.code() == Some(2) && said.contains(why), "{arguments}: {said}");
    }
}
