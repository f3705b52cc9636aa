//! Each kind begins with its cause, has its evidence and ends; what only looks like it raises nothing.

use super::*;
use crate::telemetry::report::Unit;
use hapax_core::reply::{Renewed, SpentReply};
use hapax_core::{ErrorCode, Refusal};
use xxhash_rust::xxh3::xxh3_64;

fn usual(rig: &mut Rig) {
    rig.usual("acme");
    rig.usual("quiet");
}

fn learned() -> Rig {
    let mut rig = Rig::new();
    assert!(rig.alarms.is_learning());
    rig.pass_quietly(12, usual);
    assert!(!rig.alarms.is_learning());
    rig
}

/// Has the client `culprit` make 30 troubles a minute beside the usual traffic. Checks the alarm and its end.
#[track_caller]
fn provoke(kind: AlarmKind, trouble: impl FnMut(&mut Rig) -> Address) -> Alarm {
    provoke_often(kind, 30, trouble)
}

#[track_caller]
fn provoke_often(kind: AlarmKind, per_minute: u32, mut trouble: impl FnMut(&mut Rig) -> Address) -> Alarm {
    let (mut rig, mut keys) = (learned(), Vec::new());
    let mut minute = |rig: &mut Rig| {
        usual(rig);
        let innocent = std::mem::replace(&mut rig.client, Principal::new("culprit").unwrap());
        keys.extend((0..per_minute).map(|_| trouble(rig).key().to_vec()));
        rig.client = innocent;
    };
    let began_ms = rig.now.wall_ms;
    rig.pass_quietly(2, &mut minute);
    rig.pass(5, &mut minute);
    let alarm = rig.only(kind);
    assert_eq!((&alarm.pair, &alarm.nodes[..]), (&Some(pair("acme")), &["node-1".to_owned()][..]));
    assert!((began_ms..=began_ms + 4 * MINUTE_MS).contains(&alarm.since_ms), "{alarm:#?}");
    assert_eq!(
        (alarm.clients[0].client.as_str(), alarm.clients[0].from.as_deref()),
        ("culprit", Some("10.0.3.7"))
    );
    assert_eq!((alarm.unit, alarm.examples.len()), (Unit::Share, 5));
    for example in &alarm.examples {
        assert!(keys.contains(&example.key.text.clone().unwrap().into_bytes()), "{example:?}");
        assert_eq!(example.trace, Some("ab".repeat(16)));
    }
    assert!(alarm.advice.contains("`hapax "), "{}", alarm.advice);

    rig.pass(14, usual);
    rig.only(kind);
    rig.pass(7, usual);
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
    let reply = Reply::Granted(Granted { takeover: true, attempt: 2, ..granted(Token::from(u64::MAX)) });
    rig.send(&address, reply, how, (None, None));
    address
}

#[test]
fn mismatches_are_found_also_in_observe_mode() {
    let shadow = Reply::Granted(Granted { shadow_of: Some(Box::new(mismatch())), ..granted(Token::NONE) });
    for reply in [mismatch(), shadow] {
        let alarm = provoke(AlarmKind::Mismatch, then_refused(reply));
        assert_eq!(alarm.summary, "19 % mismatches, usually 0 %");
        assert_eq!((alarm.now, alarm.usual, alarm.keys), (30.0 / 160.0, Some(0.0), 150));
        assert_eq!(alarm.clients[0].calls, 210);
        assert!(alarm.advice.ends_with("`hapax --tenant acme watch pay --reply mismatch`"));
    }
}

#[test]
fn more_duplicates_are_found() {
    let alarm = provoke_often(AlarmKind::Duplicates, 120, then_refused(in_flight()));
    assert_eq!(alarm.summary, "36 % duplicates, usually 3 %");
}

#[test]
fn fewer_duplicates_are_found_after_a_longer_time_of_learning() {
    let without = |rig: &mut Rig| (0..100).for_each(|_| drop(rig.run("acme")));
    learned().pass_quietly(30, without);

    let mut rig = Rig::new();
    rig.pass_quietly(130, |rig| rig.usual("acme"));
    rig.pass(60, without);
    let alarm = rig.only(AlarmKind::NoDuplicates);
    assert_eq!(alarm.summary, "only 0 % duplicates, usually 3 %");
    assert_eq!((alarm.clients[0].client.as_str(), alarm.examples.len()), ("checkout", 5));
    rig.pass(30, |rig| rig.usual("acme"));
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
    // Half of the grants are sampled.
    assert!((alarm.now - 30.0 / 157.0).abs() < 0.05, "{}", alarm.now);
}

#[test]
fn popular_and_empty_fingerprints_and_those_of_other_tenants_are_no_repeats() {
    learned().pass_quietly(20, |rig| {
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
    assert_eq!(alarm.summary, "24 % of grants take over a lapsed claim, usually 0 %");
    learned().pass_quietly(10, |rig| (0..100).for_each(|_| drop(second_attempt(rig, None))));
}

#[test]
fn grants_that_lapse_are_found() {
    let alarm = provoke(AlarmKind::Abandoned, |rig| {
        let address = rig.fresh("acme");
        rig.grant(&address);
        address
    });
    assert!((alarm.now - 30.0 / 127.0).abs() < 0.03, "{}", alarm.now);
}

#[test]
fn a_renewed_grant_lapses_only_when_its_renewals_stop() {
    let mut rig = learned();
    let addresses: Vec<_> = (0..100).map(|_| rig.fresh("acme")).collect();
    let tokens: Vec<_> = addresses.iter().map(|address| rig.grant(address)).collect();
    rig.pass_quietly(20, |rig| {
        let deadline = LogTime(rig.now.wall_ms + 2 * MINUTE_MS);
        for (address, token) in addresses.iter().zip(&tokens) {
            let reply = Reply::Renewed(Renewed { deadline, lease_left_ms: 2 * MINUTE_MS, marked: false });
            rig.send(address, reply, None, (None, Some(*token)));
        }
        usual(rig);
    });
    rig.pass(5, usual);
    let alarm = rig.only(AlarmKind::Abandoned);
    assert!((90..=100).contains(&alarm.keys), "{alarm:#?}");
    assert_eq!(alarm.examples.len(), 5, "the evidence is from before the alarm");
}

#[test]
fn fenced_outcomes_are_found() {
    let alarm = provoke(AlarmKind::Fenced, |rig| {
        let address = rig.fresh("acme");
        rig.send(&address, Reply::Fenced, Some(How::Fenced), (None, Some(Token::from(u64::MAX))));
        address
    });
    assert_eq!(alarm.summary, "24 % of outcomes are fenced, usually 0 %");
}

#[test]
fn late_retries_are_found() {
    let spent = Reply::Spent(SpentReply { class: None, completed_at: LogTime(0) });
    let mut count = 0;
    let alarm = provoke(AlarmKind::LateRetry, |rig| {
        count += 1;
        let address = rig.fresh("acme");
        rig.refuse(&address, if count % 6 == 0 { spent.clone() } else { Reply::TooOld });
        address
    });
    assert_eq!(alarm.summary, "23 % of claims come after their result has expired, usually 0 %");
}

#[test]
fn one_client_in_a_loop_is_a_hot_key_and_no_spike_of_any_share() {
    for (reply, advice) in [(in_flight(), "in a loop"), (mismatch(), "probably a constant")] {
        let mut rig = Rig::new();
        rig.label("acme");
        rig.pass_quietly(62, |rig| rig.usual("acme"));
        let key = address("acme", "undefined");
        let looping = |claims: u32| {
            let (key, reply) = (&key, &reply);
            move |rig: &mut Rig| {
                rig.usual("acme");
                (0..claims).for_each(|_| rig.refuse(key, reply.clone()));
            }
        };
        rig.pass_quietly(5, looping(119));
        rig.pass_quietly(1, looping(2000));
        rig.pass(8, looping(2000));
        let alarm = rig.only(AlarmKind::HotKey);
        assert_eq!(alarm.summary, "one key has 2000 refused or replayed claims a minute");
        assert!(alarm.advice.contains(advice), "{}", alarm.advice);
        assert_eq!((alarm.keys, alarm.examples.len()), (1, 1));
        assert_eq!(alarm.examples[0].key.text.as_deref(), Some("undefined"));
        rig.pass(15, looping(0));
        assert_eq!(rig.active(), []);
    }
}

#[test]
fn a_storm_of_a_tenant_without_a_label_has_its_real_name() {
    let mut rig = Rig::new();
    rig.label("acme");
    rig.pass(2, |rig| {
        for n in 0..600 {
            rig.refuse(&address("small", &(n % 50).to_string()), in_flight());
            rig.refuse(&address("acme", &(n % 50).to_string()), in_flight());
            rig.refuse(&address(".cluster", "map"), in_flight());
            for code in [ErrorCode::NotLeader, ErrorCode::Unavailable] {
                rig.refuse(&address("innocent", "key"), Reply::Error(Refusal::definite(code, "")));
            }
        }
    });
    let alarm = rig.only(AlarmKind::Storm);
    assert_eq!((alarm.pair, alarm.now, alarm.keys), (Some(pair("small")), 600.0, 50));
    assert_eq!((alarm.clients[0].client.as_str(), alarm.examples.len()), ("checkout", 5));
    rig.pass(15, |_| {});
    assert_eq!(rig.active(), []);
}

#[test]
fn claims_in_doubt_are_found_by_their_age_or_their_number() {
    let mut rig = Rig::with(&AnomalySection { minute_ms: 1000, ..AnomalySection::default() });
    rig.doubts = vec![doubts("acme", 9, rig.now, 4999)];
    rig.pass_quietly(3, |_| {});
    for (claims, age_ms, summary) in [(1, 5000, "1 claim in doubt"), (10, 1, "10 claims in doubt")] {
        rig.doubts = vec![doubts("acme", claims, rig.now, age_ms)];
        let reported = rig.fresh("acme");
        rig.send(&reported, Reply::Released, Some(How::Unknown), (None, Some(Token::from(1))));
        rig.pass(1, |_| {});
        let alarm = rig.only(AlarmKind::InDoubt);
        assert_eq!((alarm.summary.as_str(), alarm.since_ms), (summary, rig.doubts[0].oldest_since_ms));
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
    for offset_ms in [Some(500), Some(-500), Some(9000), None, Some(-2500)] {
        rig.clock_offset_ms = offset_ms;
        rig.pass_quietly(1, |_| {});
    }
    rig.pass(1, |_| {});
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
        for second in 0..60 {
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
        assert_eq!(
            (alarm.summary.as_str(), alarm.examples.len()),
            ("100 % of new keys are the current time", 5)
        );
        rig.pass(20, |_| {});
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
