//! What a scraper sees.

use super::*;
use hapax_core::facts::{ClaimEnd, How};
use hapax_raft::shard::serve::scheduler::refusals;

const CLAIMS: &str = "hapax_claims_total";
const MONEY: &str = "hapax_protected_value_minor_units_total";

fn granted(scrape: &Scrape, tenant: &str, operation: &str) -> Option<f64> {
    scrape.get(&format!("{CLAIMS}{{tenant={tenant},operation={operation},reply=granted}}"))
}

fn amount(scrape: &Scrape, tenant: &str, operation: &str, currency: &str) -> Option<f64> {
    scrape.get(&format!("{MONEY}{{tenant={tenant},operation={operation},currency={currency}}}"))
}

#[test]
fn a_label_counts_from_the_scrape_that_shows_it_until_one_that_retires_it() {
    let mut node = Node::new(1, &[]);
    let (a, b) = (Answered::granted("a", "pay"), Answered::granted("b", "pay"));
    let rows = |node: &Node| {
        let scrape = node.scrape();
        [("a", "pay"), ("b", "pay"), ("OTHER", "pay"), ("OTHER", "OTHER")]
            .map(|it| granted(&scrape, it.0, it.1))
    };
    node.take(1, &a);
    node.relabel(false);
    node.take(1, &a);
    assert_eq!(rows(&node), [Some(0.0), None, Some(0.0), Some(2.0)]);
    node.take(3, &a);
    node.take(50, &b);
    node.relabel(true);
    node.take(1, &a);
    assert_eq!(rows(&node), [Some(4.0), Some(0.0), Some(50.0), Some(2.0)]);
    node.take(1, &a);
    node.take(7, &b);
    node.pass(HOUR_MS);
    node.relabel(false);
    assert_eq!(rows(&node), [Some(4.0), Some(7.0), Some(51.0), Some(2.0)]);
    node.take(1, &b);
    assert_eq!(rows(&node), [None, Some(8.0), Some(51.0), Some(2.0)]);
    node.take(1, &b);
    node.take(500, &a);
    node.relabel(true);
    assert_eq!(rows(&node), [Some(0.0), Some(9.0), Some(551.0), Some(2.0)]);
}

#[test]
fn increases_equal_the_calls_at_every_scrape_while_labels_change() {
    let (mut node, mut draws) = (Node::new(4, &[]), Draws(0));
    let families = [CLAIMS, "hapax_slo_calls_total", "hapax_serve_duration_seconds_count"];
    let delayed = [MONEY, "hapax_shadow_claims_total"];
    let (mut before, mut versions) = (node.scrape(), std::collections::BTreeSet::new());
    let (mut calls, mut all_calls, mut delayed_sums) = (0, 0, [0.0; 2]);
    for step in 0..120 {
        for _ in 0..8 {
            // The busy names move on.
            let (tenant, operation) = (format!("t{}", step / 2 + draws.below(3)), format!("o{}", step / 20));
            let times = 1 + draws.below(9);
            node.take(times, &Answered::claim(&tenant, &operation, grant(Some(in_flight()))));
            node.protect(&tenant, &operation, money(times as u64, ["EUR", "JPY"][draws.below(2)]));
            (calls, all_calls) = (calls + times, all_calls + times);
        }
        node.pass(12 * HOUR_MS);
        versions.insert(node.relabel(true).version());
        // Labels also change twice between two scrapes. The last two scrapes have no calls between them.
        for _ in 0..if step == 119 { 2 } else { draws.below(2) } {
            let scrape = node.scrape();
            assert_eq!(families.map(|name| scrape.increase(&before, name)), [calls as f64; 3], "step {step}");
            delayed_sums
                .iter_mut()
                .zip(delayed)
                .for_each(|(sum, name)| *sum += scrape.increase(&before, name));
            (before, calls) = (scrape, 0);
        }
    }
    assert_eq!(delayed_sums, [all_calls as f64; 2]);
    assert!(versions.len() > 60, "{} lists", versions.len());
    assert!(before.family("hapax_duplicates_stopped_total").count() < 20, "retired rows are kept");
}

#[test]
fn retired_rows_are_bounded_however_fast_labels_change() {
    let node = Node::new(1, &[]);
    for n in 1..=60 {
        let json =
            format!(r#"{{"version":{n},"pairs":[{{"tenant":"t{n}","operation":"pay"}}],"operations":[]}}"#);
        node.traffic.set_labels(serde_json::from_str(&json).unwrap());
        node.text(&[]);
    }
    let scrape = node.scrape();
    assert_eq!(scrape.family("hapax_duplicates_stopped_total").count(), 32 + 2);
    assert_eq!([granted(&scrape, "t27", "pay"), granted(&scrape, "t28", "pay")], [None, Some(0.0)]);
}

#[test]
fn an_amount_is_first_shown_at_0_unless_its_grant_made_the_row() {
    let node = Node::new(1, &["acme:pay"]);
    node.scrape();
    node.take(1, &Answered::granted("acme", "pay").worth(money(1234, "EUR")));
    assert_eq!(amount(&node.scrape(), "acme", "pay", "EUR"), Some(0.0));
    let currencies = ["EUR", "JPY", "KWD", "CLF", "BTC"];
    currencies.iter().for_each(|currency| node.protect("acme", "pay", money(5, currency)));
    let (first, second) = (node.scrape(), node.scrape());
    assert_eq!(currencies.map(|it| amount(&first, "acme", "pay", it).unwrap()), [5.0, 0.0, 0.0, 0.0, 0.0]);
    assert_eq!(currencies.map(|it| amount(&second, "acme", "pay", it).unwrap()), [5.0; 5]);
    let units = currencies.map(|it| first.get(&format!("hapax_currency_minor_units{{currency={it}}}")));
    assert_eq!(units, [Some(100.0), Some(1.0), Some(1000.0), Some(10_000.0), None]);
}

#[test]
fn amounts_beyond_the_bounds_keep_their_currency_and_do_not_wrap() {
    let node = Node::new(4, &["t0:pay", "t1:pay", "t2:pay", "t3:pay"]);
    node.scrape();
    for tenant in ["t0", "t1", "t2", "t3"] {
        for (currency, _) in currency::listed().take(130) {
            node.protect(tenant, "pay", money(u64::MAX, currency.name()));
        }
    }
    (0..40).for_each(|n| node.protect("t0", "pay", money(1, &unlisted(n))));
    node.scrape();
    let scrape = node.scrape();
    assert_eq!(scrape.family(MONEY).filter(|(series, _)| !series.contains("tenant=OTHER")).count(), 512);
    let last = currency::listed().nth(129).unwrap().0;
    assert_eq!(amount(&scrape, "OTHER", "OTHER", last.name()), Some(u64::MAX as f64));
    assert_eq!(amount(&scrape, "OTHER", "OTHER", &unlisted(31)), Some(1.0));
    assert_eq!(amount(&scrape, "OTHER", "OTHER", "OTHER"), Some(8.0));
    let day = node.merged().day.protected;
    let of = |currency: &str| {
        day.iter().find(|it| it.currency == currency).map(|it| (it.minor_units, it.decimals))
    };
    assert_eq!([of("EUR"), of("OTHER")], [Some((4 * u128::from(u64::MAX), Some(2))), Some((8, None))]);
    assert_eq!(day.len(), 130 + 32 + 1);
}

#[test]
fn service_levels_judge_only_what_the_cluster_is_to_blame_for() {
    let node = Node::new(1, &["acme:pay"]);
    node.scrape();
    let claim = |reply| Answered::claim("acme", "pay", reply);
    let good =
        [claim(grant(None)).queued_us(50_000), claim(in_flight()).held_us(9_000_000), claim(mismatch())];
    let definite =
        [ErrorCode::Unavailable, ErrorCode::Overloaded, ErrorCode::Deadline].map(refused).map(claim);
    let own_fault = [ErrorCode::Invalid, ErrorCode::Forbidden, ErrorCode::Quota].map(refused).map(claim);
    let waited = [claim(refused(ErrorCode::Deadline)).held_us(9), claim(Reply::Error(refusals::gave_up()))];
    let exceeded = [refusals::over_rate(), refusals::over_calls_in_flight()].map(Reply::Error).map(claim);
    exceeded.iter().for_each(|answered| node.take(1, answered));
    node.take(1, &claim(unclear()).queued_us(2000));
    let nowhere = [claim(refused(ErrorCode::NotLeader)), Answered::granted(".cluster", "map")];
    for answered in good.iter().chain(&definite).chain(&own_fault).chain(&waited).chain(&nowhere) {
        node.take(1, answered);
    }
    node.take(2, &claim(grant(None)).queued_us(50_001));
    node.take(4, &Answered { verb: "complete", ..claim(unclear()).queued_us(900_000) });
    let scrape = node.scrape();
    let bad =
        |level| scrape.get(&format!("hapax_slo_bad_calls_total{{operation=pay,level={level}}}")).unwrap();
    assert_eq!(["indefinite", "definite", "slow"].map(bad), [4.0, 3.0, 2.0]);
    assert_eq!(scrape.sum("hapax_slo_calls_total"), 12.0);
    assert_eq!(scrape.get("hapax_claims_total{tenant=acme,operation=pay,reply=error}"), Some(11.0));
    assert_eq!(scrape.sum(CLAIMS), 16.0);
    assert_eq!(node.merged().day.unclear_calls, 4);
}

#[test]
fn durations_count_where_the_time_went() {
    let node = Node::new(1, &["acme:pay"]);
    node.scrape();
    node.take(1, &Answered::claim("acme", "pay", in_flight()).queued_us(500).held_us(20_000_000));
    let mut complete = Answered { verb: "complete", ..Answered::claim("acme", "pay", Reply::Released) };
    complete.timing = Timing { stages_us: [100, 0, 0, 20_000_000, 50, 10], held_us: 0, is_write: true };
    complete.facts.end = Some(ClaimEnd { how: How::Late, ran_ms: Some(1_800_000) });
    node.take(2, &complete);
    let scrape = node.scrape();
    for (series, value) in [
        ("serve_duration_seconds_bucket{operation=pay,path=read,le=0.0005}", 1.0),
        ("serve_duration_seconds_sum{operation=pay,path=read}", 0.0005),
        ("serve_duration_seconds_bucket{operation=pay,path=write,le=10}", 0.0),
        ("serve_duration_seconds_bucket{operation=pay,path=write,le=+Inf}", 2.0),
        ("held_duration_seconds_bucket{le=10}", 0.0),
        ("held_duration_seconds_bucket{le=30}", 1.0),
        ("held_duration_seconds_count", 1.0),
        ("stage_duration_seconds_count{stage=queue}", 3.0),
        ("stage_duration_seconds_count{stage=load}", 0.0),
        ("stage_duration_seconds_sum{stage=replicate}", 40.0),
        ("run_duration_seconds_bucket{operation=pay,le=600}", 0.0),
        ("run_duration_seconds_bucket{operation=pay,le=3600}", 2.0),
        ("claim_ends_total{tenant=acme,operation=pay,how=late}", 2.0),
        ("duplicates_stopped_total{tenant=acme,operation=pay}", 1.0),
    ] {
        assert_eq!(scrape.get(&format!("hapax_{series}")), Some(value), "{series}");
    }
}

#[test]
fn claims_in_doubt_are_added_under_their_labels() {
    let node = Node::new(2, &["acme:pay", "calm:pay"]);
    let doubts = [("acme", "pay", 9), ("acme", "pay", 7), ("a", "pay", 5), ("b", "pay", 6), ("c", "ship", 3)];
    let doubts = doubts.map(|(tenant, operation, since)| Doubts {
        pair: pair(tenant, operation),
        claims: 2,
        oldest_since_ms: since * 1000,
        oldest_age_ms: 0,
    });
    let figures = |scrape: &Scrape, labels: &str| {
        ["claims", "oldest_timestamp_seconds"]
            .map(|name| scrape.get(&format!("hapax_in_doubt_{name}{{{labels}}}")))
    };
    let scrape = Scrape::of(&node.text(&doubts));
    assert_eq!(figures(&scrape, "tenant=acme,operation=pay"), [Some(4.0), Some(7.0)]);
    assert_eq!(figures(&scrape, "tenant=OTHER,operation=pay"), [Some(4.0), Some(5.0)]);
    assert_eq!(figures(&scrape, "tenant=OTHER,operation=OTHER"), [Some(2.0), Some(3.0)]);
    assert_eq!(figures(&scrape, "tenant=calm,operation=pay"), [None, None]);
    assert_eq!(figures(&node.scrape(), "tenant=OTHER,operation=OTHER"), [Some(0.0), None]);
}

#[test]
fn shard_details_are_left_out_only_on_request() {
    for shard_details in [true, false] {
        let node = Node::at(MetricsSection { shard_details, ..MetricsSection::default() }, START);
        let mut families = Families::new();
        node.traffic.scrape(&[], &mut families);
        let names = ["hapax_shard_term", "hapax_shard_replication_lag_entries", "hapax_shard_leader"];
        for name in names {
            families.single(crate::telemetry::metrics::Kind::Gauge, name, "A figure.", 1.0);
        }
        let scrape = Scrape::of(&Metrics::new("test").unwrap().render(families).unwrap());
        assert_eq!(names.map(|name| scrape.get(name).is_some()), [shard_details, true, true]);
    }
}

/// With names of ordinary length, and every row in the mode observe and with claims in doubt.
#[test]
fn a_scrape_at_all_bounds_is_under_1_mib() {
    let node = Node::new(100, &[]);
    let names = (0..400).map(|n| (format!("acme/shop-{n:03}"), format!("payments.op-{:02}", n % 70)));
    let names: Vec<_> = names.collect();
    for (tenant, operation) in &names {
        node.take(1, &Answered::granted(tenant, operation));
    }
    let list = node.relabel(false);
    assert_eq!((list.pairs.len(), list.operations.len()), (100, 64));
    node.text(&[]);
    let mut doubts = Vec::new();
    for (tenant, operation) in &names {
        node.take(100, &Answered::claim(tenant, operation, grant(Some(mismatch()))));
        for currency in ["EUR", "USD", "JPY", "GBP"] {
            node.protect(tenant, operation, money(123_456_789, currency));
        }
        let pair = pair(tenant, operation);
        doubts.push(Doubts { pair, claims: 1, oldest_since_ms: START.wall_ms + 1, oldest_age_ms: 0 });
    }
    node.text(&[]);
    let text = node.text(&doubts);
    let scrape = Scrape::of(&text);
    assert!(scrape.family(MONEY).count() >= 512);
    assert_eq!(scrape.family("hapax_shadow_claims_total").count(), 165 * 11);
    // As if every count had seven digits.
    let short = text.lines().filter(|it| !it.starts_with('#')).flat_map(|it| it.rsplit_once(' '));
    let grown = text.len() + short.map(|(_, value)| 7usize.saturating_sub(value.len())).sum::<usize>();
    println!("{} samples, {} bytes, {grown} with counts of seven digits", scrape.0.len(), text.len());
    assert!(grown < 1 << 20, "{grown} bytes");
}
