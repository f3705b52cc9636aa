//! Each kind begins with its cause, has its evidence and ends; what only looks like it raises nothing.

use super::*;
use crate::telemetry::report::Unit;
use hapax_core::reply::SpentReply;
use hapax_core::{ErrorCode, Refusal};
use xxhash_rust::xxh3::xxh3_64;

fn usual(rig: &mut Rig) {
    rig.usual("acme");
    rig.usual("quiet");
}

fn learned() -> Rig {
    let mut rig = Rig::new();
    assert!(rig.alarms.is_learning());
    rig.pass_quietly(6, usual);
    assert!(!rig.alarms.is_learning());
    rig
}

/// Has the client `culprit` make 20 troubles a step beside the usual traffic. Checks the alarm and its end.
#[track_caller]
fn provoke(kind: AlarmKind, mut trouble: impl FnMut(&mut Rig) -> Address) -> Alarm {
    let (mut rig, mut keys) = (learned(), Vec::new());
    let mut step = |rig: &mut Rig| {
        usual(rig);
        let innocent = std::mem::replace(&mut rig.client, Principal::new("culprit").unwrap());
        keys.extend((0..20).map(|_| trouble(rig).key().to_vec()));
        rig.client = innocent;
    };
    let began_ms = rig.now.wall_ms;
    rig.pass(3, &mut step);
    let alarm = rig.only(kind);
    rig.pass(20, &mut step);
    assert_eq!(rig.only(kind).since_ms, alarm.since_ms, "it has not become usual");
    assert_eq!((&alarm.pair, &alarm.nodes[..]), (&Some(pair("acme")), &["node-1".to_owned()][..]));
    assert!((began_ms..=began_ms + 3 * MINUTE_MS).contains(&alarm.since_ms), "{alarm:#?}");
    assert_eq!(
        (alarm.clients[0].client.as_str(), alarm.clients[0].from.as_deref()),
        ("culprit", Some("10.0.3.7"))
    );
    assert_eq!((alarm.unit, alarm.examples.len()), (Unit::Share, 5));
    for example in &alarm.examples {
        assert!(keys.contains(&example.key.text.clone().unwrap().into_bytes()), "{example:?}");
        assert_eq!((&example.tenant, &example.trace), (&None, &Some("ab".repeat(16))));
    }
    assert!(alarm.advice.contains("`hapax "), "{}", alarm.advice);

    // The culprit's calls are replaced, so that none are missed.
    let calm = |rig: &mut Rig| {
        usual(rig);
        (0..20).for_each(|_| drop(rig.run("acme")));
    };
    let ended_ms = rig.now.wall_ms;
    rig.pass(14, calm);
    assert_eq!((alarm.last_seen_ms, rig.only(kind).last_seen_ms), (None, Some(ended_ms)));
    rig.pass(2, calm);
    assert_eq!(rig.active(), []);
    assert_eq!(rig.alarms.list(60 * MINUTE_MS, rig.now).len(), 1);
    alarm
}

fn then_refused(reply: Reply) -> impl FnMut(&mut Rig) -> Address {
    move |rig| {
        let address = rig.run("acme");
        rig.refuse(&address, reply.clone());
        address
    }
}

fn second_attempt(rig: &mut Rig, how: Option<How>) -> Address {
    let address = rig.fresh("acme");
    rig.event(&address, GrantEvent::Began);
    let reply = Reply::Granted(Granted { takeover: true, attempt: 2, ..granted(Token::from(u64::MAX)) });
    rig.send(&address, reply, how, (None, None));
    address
}

#[test]
fn mismatches_are_found() {
    let alarm = provoke(AlarmKind::Mismatch, then_refused(mismatch()));
    assert_eq!((alarm.summary.as_str(), alarm.keys), ("14 % mismatches, usually 0 %", 40));
    assert!(alarm.advice.ends_with("`hapax --tenant acme watch pay --reply mismatch`"));
}

#[test]
fn mismatches_are_found_also_in_observe_mode() {
    let shadow = Reply::Granted(Granted { shadow_of: Some(Box::new(mismatch())), ..granted(Token::NONE) });
    let (mut rig, mut trouble) = (learned(), then_refused(shadow));
    rig.pass(1, |rig| (0..50).for_each(|_| drop(trouble(rig))));
    assert_eq!(
        rig.subjects(),
        [AlarmKind::Mismatch, AlarmKind::Unprotected].map(|kind| (kind, "acme".to_owned()))
    );
}

#[test]
fn more_duplicates_are_found_but_not_those_of_a_restart() {
    let alarm = provoke(AlarmKind::Duplicates, then_refused(in_flight()));
    assert_eq!(alarm.summary, "16 % duplicates, usually 3 %");

    let (mut rig, mut trouble) = (learned(), then_refused(in_flight()));
    rig.pass_quietly(2, |rig| {
        usual(rig);
        (0..40).for_each(|_| drop(trouble(rig)));
    });
    rig.pass_quietly(10, usual);
}

#[test]
fn fewer_duplicates_are_found_after_a_longer_time_of_learning() {
    let without = |rig: &mut Rig| {
        rig.usual("quiet");
        (0..97).for_each(|_| drop(rig.run("acme")));
    };
    learned().pass_quietly(30, without);

    let mut rig = Rig::new();
    rig.pass_quietly(40, usual);
    rig.pass(25, without);
    let alarm = rig.only(AlarmKind::NoDuplicates);
    assert_eq!((&alarm.pair, alarm.now), (&Some(pair("acme")), 0.0), "{alarm:#?}");
    assert_eq!((alarm.clients[0].client.as_str(), alarm.examples.len()), ("checkout", 5));
    rig.pass(20, usual);
    assert_eq!(rig.active(), []);
}

#[test]
fn requests_that_come_again_under_new_keys_are_found() {
    let alarm = provoke(AlarmKind::SameContent, |rig| {
        let (first, again) = (rig.run("acme"), rig.fresh("acme"));
        let token = rig.grant_for(&again, fingerprint(address_hash(&first)));
        rig.complete(&again, token);
        again
    });
    // A quarter of the grants are sampled.
    assert!((alarm.now - 20.0 / 137.0).abs() < 0.08, "{}", alarm.now);
}

#[test]
fn the_sample_estimates_how_many_requests_came_again_unless_that_is_expected() {
    let estimate = |expected: &[&str], tenants: u32, led_share: f64| {
        let expected = expected.iter().map(|it| (*it).to_owned()).collect();
        let mut rig = Rig::with(&AnomalySection { expected, ..AnomalySection::default() });
        rig.running.led_share = led_share;
        rig.pass(1, |rig| (0..1200).for_each(|n| drop(rig.run(&format!("t{}", n % tenants)))));
        rig.pass(10, |rig| {
            for n in 0..1000 {
                let tenant = format!("t{}", n % tenants);
                let (first, again) = (rig.run(&tenant), rig.fresh(&tenant));
                if n % 5 == 0 {
                    rig.grant_for(&again, fingerprint(address_hash(&first)));
                }
            }
        });
        rig.repeated_runs as f64
    };
    for (tenants, led_share) in [(1, 1.0), (101, 1.0), (1, 0.5)] {
        let share = estimate(&[], tenants, led_share) * led_share / 4000.0;
        assert!((0.8..1.2).contains(&share), "{share} with {tenants} tenants, and {led_share} of the shards");
    }
    assert!(estimate(&["same_content:t0"], 1, 1.0) < 1.0);
}

#[test]
fn orders_that_have_always_run_twice_are_found_and_those_that_were_released_first_are_not() {
    let with = |end: (GrantEnd, How)| {
        let mut rig = Rig::new();
        rig.pass(3, |rig| {
            for n in 0..50 {
                let (first, again) = (rig.fresh("acme"), rig.fresh("acme"));
                let token = rig.grant(&first);
                rig.end(&first, token, if n < 15 { end } else { (GrantEnd::Succeeded, How::Success) });
                if n < 15 {
                    rig.grant_for(&again, fingerprint(address_hash(&first)));
                }
            }
        });
        (rig.kinds(), rig.repeated_runs > 0)
    };
    assert_eq!(with((GrantEnd::Succeeded, How::Success)), (vec![AlarmKind::SameContent], true));
    assert_eq!(with((GrantEnd::Released, How::Released)), (vec![], false));
}

#[test]
fn workers_that_release_their_grants_at_a_restart_raise_nothing() {
    let mut rig = learned();
    rig.pass_quietly(1, |rig| {
        usual(rig);
        for _ in 0..8 {
            let address = rig.fresh("acme");
            let token = rig.grant(&address);
            rig.end(&address, token, (GrantEnd::Released, How::Released));
        }
    });
}

#[test]
fn what_an_earlier_release_never_counted_is_not_usually_zero() {
    let mut rig = Rig::new();
    let day = [(1440, 0.0, 288_000.0); 7];
    rig.alarms.restore_learned(vec![(address("acme", "k").pair_bytes().to_vec(), day, 200.0, false)].into());
    rig.pass_quietly(30, |rig| {
        (0..98).for_each(|_| drop(rig.run("acme")));
        rig.count("acme", Entry(crate::telemetry::report::Group::Refused, "invalid"), 2);
    });
}

#[test]
fn requests_that_come_again_under_another_tenant_are_a_trouble_of_the_first() {
    let mut rig = learned();
    rig.pass(2, |rig| {
        usual(rig);
        for _ in 0..30 {
            let first = rig.run("acme");
            let again = address("default", str::from_utf8(first.key()).unwrap());
            let token = rig.grant_for(&again, fingerprint(address_hash(&first)));
            rig.complete(&again, token);
        }
    });
    assert_eq!(rig.only(AlarmKind::SameContent).pair, Some(pair("acme")));
}

#[test]
fn popular_and_empty_fingerprints_and_those_of_other_tenants_are_no_repeats() {
    learned().pass_quietly(20, |rig| {
        usual(rig);
        for n in 0..60 {
            let elsewhere = fingerprint(address_hash(&rig.run("quiet")));
            let address = rig.fresh("acme");
            let token = rig.grant_for(&address, [Fingerprint::EMPTY, fingerprint(999), elsewhere][n % 3]);
            rig.complete(&address, token);
        }
    });
}

#[test]
fn takeovers_are_found_and_a_retry_after_a_release_is_none() {
    let alarm = provoke(AlarmKind::Takeover, |rig| second_attempt(rig, Some(How::TakenOver)));
    assert_eq!(alarm.summary, "17 % of grants take over a lapsed claim, usually 0 %");
    learned().pass_quietly(10, |rig| {
        usual(rig);
        (0..100).for_each(|_| drop(second_attempt(rig, None)));
    });
}

fn lapse(rig: &mut Rig) -> Address {
    let address = rig.fresh("acme");
    rig.grant(&address);
    rig.event(&address, GrantEvent::Ended(GrantEnd::Lapsed, LEASE_MS));
    address
}

#[test]
fn grants_that_lapse_are_found_with_their_holders_and_explain_the_takeovers() {
    let alarm = provoke(AlarmKind::Abandoned, |rig| {
        second_attempt(rig, Some(How::TakenOver));
        lapse(rig)
    });
    assert_eq!(alarm.summary, "17 % of grants lapse without an end, usually 0 %");
}

#[test]
fn fenced_outcomes_are_found_and_explain_the_lapses() {
    let alarm = provoke(AlarmKind::Fenced, |rig| {
        let address = lapse(rig);
        rig.send(&address, Reply::Fenced, Some(How::Fenced), (None, Some(Token::from(u64::MAX))));
        address
    });
    assert_eq!(alarm.summary, "15 % of outcomes are fenced, usually 0 %");
}

#[test]
fn fenced_outcomes_replace_an_alarm_about_lapses() {
    let mut rig = learned();
    let lapses = |rig: &mut Rig| {
        usual(rig);
        Vec::from_iter((0..20).map(|_| lapse(rig)))
    };
    rig.pass(3, |rig| drop(lapses(rig)));
    rig.only(AlarmKind::Abandoned);
    rig.pass(1, |rig| {
        for address in lapses(rig) {
            rig.send(&address, Reply::Fenced, Some(How::Fenced), (None, Some(Token::from(1))));
        }
    });
    rig.only(AlarmKind::Fenced);
}

#[test]
fn a_tenant_that_stops_calling_is_found_but_not_the_end_of_a_sale_or_of_a_nightly_job() {
    let mut rig = learned();
    rig.pass(3, |rig| rig.usual("quiet"));
    let alarm = rig.only(AlarmKind::Silence);
    assert_eq!(alarm.pair, Some(pair("acme")));
    assert!(alarm.summary.starts_with("only 0 requests a minute, after 1"), "{}", alarm.summary);

    let three = |rig: &mut Rig| {
        usual(rig);
        rig.usual("third");
    };
    let mut rig = Rig::new();
    rig.pass_quietly(240, three);
    rig.pass_quietly(20, |rig| (0..4).for_each(|n| if n == 0 { three(rig) } else { rig.usual("acme") }));
    rig.pass_quietly(20, three);

    // Its first end cannot be known.
    rig.pass(120, |_| {});
    rig.pass_quietly(60, three);
    rig.pass_quietly(60, |_| {});
}

#[test]
fn late_retries_are_found() {
    let spent = Reply::Spent(SpentReply { class: None, completed_at: LogTime(0) });
    let mut count = 0;
    let alarm = provoke(AlarmKind::LateRetry, |rig| {
        count += 1;
        let address = rig.fresh("acme");
        rig.refuse(&address, if count % 5 == 0 { spent.clone() } else { Reply::TooOld });
        address
    });
    assert_eq!(
        alarm.summary,
        "17 % of claims are too old, or come after their result has expired, usually 0 %"
    );
}

#[test]
fn one_client_in_a_loop_is_a_hot_key() {
    let cases = [
        (in_flight(), "in a loop", &[AlarmKind::HotKey][..]),
        (mismatch(), "a constant", &[AlarmKind::HotKey, AlarmKind::Mismatch]),
    ];
    for (reply, advice, kinds) in cases {
        let (mut rig, key) = (learned(), address("acme", "undefined"));
        let looping = |claims: u32| {
            let (key, reply) = (&key, &reply);
            move |rig: &mut Rig| {
                usual(rig);
                (0..claims).for_each(|_| rig.refuse(key, reply.clone()));
            }
        };
        rig.pass(5, looping(59));
        assert_eq!(rig.kinds(), kinds[1..]);
        rig.pass(8, looping(1000));
        assert_eq!(rig.kinds(), kinds);
        let alarm = rig.active().remove(0);
        assert_eq!(alarm.summary, "one key has 2000 refused or replayed claims a minute");
        assert!(alarm.advice.contains(advice), "{}", alarm.advice);
        assert_eq!((alarm.keys, alarm.examples.len()), (1, 1));
        assert_eq!(alarm.examples[0].key.text.as_deref(), Some("undefined"));
        rig.pass(16, looping(0));
        assert_eq!(rig.active(), []);
    }
}

#[test]
fn a_storm_is_found_with_or_without_a_label_and_from_the_start() {
    let mut rig = Rig::new();
    rig.label("acme");
    rig.pass(3, |rig| {
        for n in 0..300 {
            rig.refuse(&address("small", &(n % 50).to_string()), in_flight());
            rig.refuse(&address("acme", &(n % 50).to_string()), in_flight());
            rig.refuse(&address(".cluster", "map"), in_flight());
            rig.refuse(
                &address("innocent", "key"),
                Reply::Error(Refusal::definite(ErrorCode::NotLeader, "")),
            );
            rig.run("innocent");
        }
    });
    assert_eq!(rig.subjects(), ["acme", "small"].map(|tenant| (AlarmKind::Storm, tenant.to_owned())));
    let alarm = rig.active().remove(0);
    assert_eq!((alarm.now, alarm.keys), (600.0, 50));
    assert_eq!((alarm.clients[0].client.as_str(), alarm.examples.len()), ("checkout", 5));
}

#[test]
fn claims_in_doubt_are_found_by_their_age_or_their_number() {
    let mut rig = Rig::with(&AnomalySection { minute_ms: 1000, ..AnomalySection::default() });
    rig.doubts = vec![doubts("acme", 9, rig.now, 4999)];
    rig.pass_quietly(3, |_| {});
    for (claims, age_ms, summary) in [(1, 5000, "1 claim in doubt"), (10, 1, "10 claims in doubt")] {
        rig.doubts = vec![doubts("acme", claims, rig.now, age_ms)];
        let reported = rig.fresh("acme");
        let token = rig.grant(&reported);
        rig.end(&reported, token, (GrantEnd::InDoubt, How::Unknown));
        let since_ms = rig.now.wall_ms + MINUTE_MS / 2 - age_ms;
        rig.pass(1, |_| {});
        let alarm = rig.only(AlarmKind::InDoubt);
        assert_eq!((alarm.summary.as_str(), alarm.since_ms), (summary, since_ms));
        assert_eq!(alarm.examples[0].key.text.as_ref().unwrap().as_bytes(), reported.key());
        assert!(alarm.advice.ends_with("`hapax --tenant acme list pay --state in_doubt`"));
        rig.doubts.clear();
        rig.pass(2, |_| {});
        assert_eq!(rig.active(), []);
    }
}

#[test]
fn a_wrong_clock_and_held_time_are_found() {
    let mut rig = Rig::new();
    for offset_ms in [Some(500), Some(-500), Some(9000), None] {
        rig.clock_offset_ms = offset_ms;
        rig.pass_quietly(1, |_| {});
    }
    rig.pass(2, |rig| rig.clock_offset_ms = Some(-2500));
    let alarm = rig.only(AlarmKind::Clock);
    assert_eq!((alarm.summary.as_str(), alarm.pair), ("its clock is 2.5 s behind the quorum's", None));
    (rig.clock_offset_ms, rig.time_held_ms) = (Some(3), Some(8 * 86_400_000));
    rig.pass(2, |_| {});
    assert_eq!(rig.only(AlarmKind::TimeHeld).summary, "log time is held 8 d behind the clocks");
    rig.time_held_ms = None;
    rig.pass(2, |_| {});
    assert_eq!(rig.active(), []);
}

#[test]
fn a_node_is_slow_only_against_all_its_peers_and_for_ten_minutes() {
    let mut rig = Rig::new();
    for harmless in [(15.0, vec![1.0, 1.0]), (90.0, vec![2.0, 50.0]), (900.0, vec![])] {
        rig.sync_p99_ms = (Some(harmless.0), harmless.1);
        rig.pass_quietly(12, |_| {});
    }
    rig.sync_p99_ms = (Some(40.0), vec![2.0, 5.0]);
    rig.pass_quietly(9, |_| {});
    rig.pass(1, |_| {});
    let alarm = rig.only(AlarmKind::SlowNode);
    assert_eq!(alarm.summary, "its log syncs take 40 ms at p99, its peers' at most 5 ms");
    assert!(alarm.advice.ends_with("`hapax node drain node-1`"));
    rig.sync_p99_ms.0 = None;
    rig.pass(15, |_| {});
    assert_eq!(rig.active(), []);
}

/// Makes a key from the time in ms and a serial number.
type Style = fn(u64, u64) -> String;

fn after_keys_of(style: Style) -> Rig {
    let (mut rig, mut serial) = (Rig::new(), 0);
    rig.pass(5, |rig| {
        for second in 0..30 {
            serial += 1;
            let address = address("acme", &style(rig.now.wall_ms + 1001 * second, serial));
            let token = rig.grant(&address);
            rig.complete(&address, token);
        }
    });
    rig
}

#[test]
fn keys_that_are_the_time_are_found() {
    let styles: [Style; 5] = [
        |ms, _| (ms / 1000).to_string(),
        |ms, _| ms.to_string(),
        |ms, _| format!("{ms}000123"),
        |ms, _| format!("{}.{:03}", ms / 1000, ms % 1000),
        |ms, _| format!("v2-charge-{ms}"),
    ];
    for style in styles {
        let mut rig = after_keys_of(style);
        let alarm = rig.only(AlarmKind::ClockKeys);
        assert_eq!((alarm.now, alarm.examples.len()), (1.0, 5));
        rig.pass(16, |rig| rig.usual("acme"));
        assert_eq!(rig.active(), []);
    }
}

#[test]
fn harmless_keys_are_not_taken_for_the_time() {
    fn random(serial: u64) -> u64 {
        xxh3_64(&serial.to_be_bytes())
    }
    let styles: [Style; 9] = [
        |_, serial| format!("order-{serial}"),
        |_, serial| (4_000_000_000 + serial).to_string(),
        |_, serial| format!("{:016x}{:016x}", random(serial), random(!serial)),
        |ms, serial| format!("{:08x}-{:04x}-7{:015x}", ms >> 16, ms & 0xffff, random(serial) >> 4),
        |ms, serial| ((ms - 1_288_834_974_657) << 22 | serial).to_string(),
        |ms, serial| format!("user{}-{ms}", random(serial) % 1000),
        |ms, serial| format!("{ms}-{:x}", random(serial)),
        |ms, _| format!("reading-{}", ms - 86_400_000),
        |_, serial| format!("invoice-2027-01-15-{serial:06}"),
    ];
    for style in styles {
        assert_eq!(after_keys_of(style).active(), [], "{}", style(1_800_000_000_000, 1));
    }
}

#[test]
fn a_storm_that_begins_late_in_a_step_is_one_alarm() {
    let storm = |keys: u32| {
        move |rig: &mut Rig| {
            usual(rig);
            for _ in 0..keys {
                let address = rig.run("acme");
                (0..5).for_each(|_| rig.refuse(&address, in_flight()));
            }
        }
    };
    let (mut rig, mut keys) = (learned(), [0, 15].into_iter());
    rig.pass(1, |rig| storm(keys.next().unwrap())(rig));
    rig.pass(3, storm(100));
    assert_eq!(rig.alarms.list(u64::MAX, rig.now), [rig.only(AlarmKind::Storm)]);
}

#[test]
fn retries_that_take_over_are_not_missed_as_duplicates() {
    let mut rig = Rig::new();
    rig.pass_quietly(40, usual);
    rig.pass(25, |rig| {
        rig.usual("quiet");
        for _ in 0..97 {
            let address = rig.fresh("acme");
            rig.grant(&address);
            rig.event(&address, GrantEvent::Ended(GrantEnd::Lapsed, LEASE_MS));
        }
    });
    assert_eq!(rig.alarms.list(u64::MAX, rig.now), [rig.only(AlarmKind::Abandoned)]);
}
