use super::check::{Check, Grade, sheet};
use super::{cluster, machine};
use hapax_server::telemetry::report::{NodeRow, NodeState};
use hapax_wire::client::{NodeEntry, ReplicaRef, ShardEntry, ShardTable};

/// One shard, with a replica on each node of these zones.
fn table(zones: &[&str]) -> ShardTable {
    let node = |(id, zone): (u64, &&str)| NodeEntry {
        id,
        name: format!("node-{id}"),
        client_addr: String::new(),
        zone: (*zone).to_owned(),
    };
    let nodes: Vec<NodeEntry> = (1..).zip(zones).map(node).collect();
    let replicas = nodes.iter().map(|node| ReplicaRef { node: node.id, replica: node.id }).collect();
    ShardTable { version: 1, shards: vec![ShardEntry { shard: 0, leader: None, replicas }], nodes }
}

fn row(name: &str, clock_offset_ms: Option<i64>, sync_p99_ms: Option<f64>) -> NodeRow {
    NodeRow {
        name: name.to_owned(),
        state: NodeState::Up,
        software: None,
        uptime_ms: None,
        leads: None,
        records: None,
        free_bytes: None,
        sync_p99_ms,
        clock_offset_ms,
    }
}

#[track_caller]
fn assert_found(check: &Check, grade: Grade, text: &str) {
    assert!(check.grade == grade && check.found.iter().any(|found| found.contains(text)), "{check:?}");
    assert_eq!(check.next.is_some(), grade >= Grade::Warning, "{check:?}");
}

#[test]
fn a_zone_with_half_of_a_shard_is_named() {
    assert_found(&cluster::zones(&table(&["a", "b", "c"])), Grade::Ok, "survives");
    assert_found(&cluster::zones(&table(&["a", "a", "b", "b", "c"])), Grade::Ok, "survives");
    assert_found(&cluster::zones(&table(&["a", "b", "a"])), Grade::Warning, "zone a would stop 1 shard");
    assert_found(&cluster::zones(&table(&["a", "a", "b", "c"])), Grade::Warning, "zone a would");
    assert_found(&cluster::zones(&table(&["a", "", "c"])), Grade::Warning, "no zone is named for node-2");
    assert_found(&cluster::replicas(&table(&["a"])), Grade::Warning, "1 replica");
    assert_found(&cluster::replicas(&table(&["a", "b", "c"])), Grade::Ok, "3 or more");
}

#[test]
fn a_figure_that_is_missing_is_not_fine() {
    let fine = row("a", Some(-3), Some(1.5));
    assert_found(&cluster::clocks(Ok(std::slice::from_ref(&fine))), Grade::Ok, "within 3 ms");
    let partly = [fine.clone(), row("b", None, None)];
    let wrong = [fine, row("b", None, Some(30.0)), row("c", Some(-2000), Some(400.0))];
    for check in [cluster::clocks, cluster::log_syncs] {
        assert_found(&check(Ok(&partly)), Grade::Skipped, "no report from b");
        assert_found(&check(Err("forbidden")), Grade::Skipped, "forbidden");
    }
    assert_found(&cluster::clocks(Ok(&wrong)), Grade::Warning, "c is 2 s behind");
    for node in ["on b", "on c"] {
        assert_found(&cluster::log_syncs(Ok(&wrong)), Grade::Failed, node);
    }
}

#[test]
fn the_limits_of_a_machine() {
    let syncs = |slow_ms: f64, slow: usize| {
        machine::sync_latency([vec![slow_ms; slow], vec![1.0; 200 - slow]].concat())
    };
    assert_found(&syncs(500.0, 2), Grade::Ok, "200 syncs");
    assert_found(&syncs(11.0, 3), Grade::Warning, "11");
    assert_found(&syncs(101.0, 3), Grade::Failed, "101");
    assert_found(&machine::sync_latency(vec![3000.0]), Grade::Failed, "1 syncs");
    assert_found(&machine::open_files(1024, 13_392), Grade::Warning, "1024");
    assert_found(&machine::open_files(13_392, 13_392), Grade::Ok, "13392");
    assert_found(&machine::file_system_of_type(0x0102_1994), Grade::Failed, "memory");
    assert_found(&machine::file_system_of_type(0xef53), Grade::Ok, "neither");
}

#[test]
fn the_earlier_of_certificate_and_authority_counts() {
    let expiry =
        |own: u64, authority: u64| machine::expiry("it", [own * 86_400, authority * 86_400], 100 * 86_400);
    assert_found(&expiry(131, 900), Grade::Ok, "it expires in 31 d");
    assert_found(&expiry(900, 110), Grade::Warning, "its authority expires in 10 d");
    assert_found(&expiry(97, 900), Grade::Failed, "it expired 3 d ago");
}

#[test]
fn the_report_keeps_every_finding_and_escapes_it() {
    let check =
        Check::ok("zones", "fine").fail(["first \x1b[2J".to_owned()], "a").warn(["second".to_owned()], "b");
    let text = sheet(&[Check::ok("clocks", "right"), check]).text(false);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[..2], ["ok       clocks: right", "FAILED   zones: second"]);
    assert!(lines[2].contains("first") && !text.contains('\x1b'), "{text}");
    assert_eq!(lines[3..], ["         next: b. Also a", "", "1 ok, 0 skipped, 0 warnings, 1 failed"]);
}
