//! Real peers under a short load, where they are installed and their drivers built in.

use hapax_bench::load::draw::Mix;
use hapax_bench::load::key_order::KeyOrder;
use hapax_bench::load::{Marking, Options};
use hapax_bench::peers::{Peer, Plan, run};
use std::time::Duration;

fn plan(peers: Vec<Peer>) -> Plan {
    Plan {
        peers,
        workers: vec![1, 12],
        rounds: 1,
        program: "/no/such/program".into(),
        dir: None,
        load: Options {
            workers: 0,
            rate: None,
            warm_up: Duration::from_millis(200),
            measured: Duration::from_millis(700),
            mix: Mix { replays: 30.0, duplicates: 20.0, skew: 0.0 },
            marking: Marking::Never,
            value_bytes: 0..=3000,
            seed: 5,
            key_order: KeyOrder::Random,
            read_back: 50,
            tell: false,
        },
    }
}

/// Claims at once, too: each peer must grant a key to one.
#[tokio::test(flavor = "multi_thread")]
async fn peers_that_are_here_answer_rightly_and_the_others_are_told() {
    let peers = vec![Peer::Redis, Peer::RedisEverySecond, Peer::Valkey, Peer::ValkeyApart, Peer::Postgres];
    let missing: Vec<_> = peers.iter().filter_map(|peer| peer.missing()).collect();
    let (present, mut told) = (peers.len() - missing.len(), Vec::new());
    let measured = run(&plan(peers), |line| told.push(line.to_owned())).await;
    eprintln!("{}", told.join("\n"));
    assert!(measured.failures.is_empty() && measured.wrong.is_empty(), "{}", measured.markdown());
    assert_eq!(told[..missing.len()], missing);
    let points: Vec<_> = measured.curves.iter().flat_map(|curve| &curve.points).collect();
    assert_eq!(points.len(), 2 * present);
    for point in points {
        let figure = |name: &str| point.figures.get(name).copied();
        assert!(figure("errors") == Some(0.0) && figure("ops_per_s") > Some(1.0), "{point:?}");
        assert!(
            figure("cpu_us_per_op") >= Some(0.0) && figure("bytes_written_per_op").is_some(),
            "{point:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_execute_with_as_many_requests_as_hapax() {
    for (marking, requests) in [(Marking::WithinClaim, 2.0), (Marking::Apart, 3.0)] {
        let peers = vec![Peer::Redis, Peer::Valkey, Peer::Postgres];
        let mut plan = Plan { workers: vec![4], ..plan(peers) };
        plan.load = Options {
            marking,
            warm_up: Duration::ZERO,
            mix: Mix { replays: 0.0, duplicates: 0.0, skew: 0.0 },
            ..plan.load
        };
        let measured = run(&plan, |_| {}).await;
        assert!(measured.failures.is_empty() && measured.wrong.is_empty(), "{}", measured.markdown());
        let points: Vec<_> = measured.curves.iter().flat_map(|curve| &curve.points).collect();
        assert_eq!(points.len(), plan.peers.iter().filter(|peer| peer.missing().is_none()).count());
        for point in points {
            let executions = point.figures["executions"];
            assert!(executions > 0.0 && point.figures["ops"] == requests * executions, "{point:?}");
        }
    }
}

#[tokio::test]
async fn a_peer_that_cannot_be_run_is_a_failure_and_no_figure() {
    let measured = run(&plan(vec![Peer::HapaxOne]), |_| {}).await;
    assert!(measured.curves.is_empty());
    let [failure] = measured.failures.as_slice() else { panic!("{:?}", measured.failures) };
    assert!(failure.starts_with("hapax-1, round 1: cannot run /no/such/program"), "{failure}");
}
