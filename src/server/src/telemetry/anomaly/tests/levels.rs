//! One alarm names the level that explains a trouble.

use super::*;

/// Each step has 180 runs of 2,000 merchants below `platform`, 90 of 300 below `market`, and 30 of `shop`. Those that `fails` picks fail.
fn subjects(learns: u32, fails: impl Fn(&str, u64) -> bool) -> (Vec<(AlarmKind, String)>, Rig) {
    let (mut rig, mut serial) = (Rig::new(), 0_u64);
    let mut step = |rig: &mut Rig, is_troubled: bool| {
        for _ in 0..300 {
            serial += 1;
            let [kind, merchant, dice] =
                [0, 1, 2].map(|seed| xxhash_rust::xxh3::xxh3_64_with_seed(&serial.to_be_bytes(), seed));
            let tenant = match kind % 10 {
                0 => "platform/big".to_owned(),
                1..6 => format!("platform/m-{}", merchant % 2000),
                6..9 => format!("market/m-{}", merchant % 300),
                _ => "shop".to_owned(),
            };
            if dice.is_multiple_of(200) || (is_troubled && fails(&tenant, dice / 200 % 100)) {
                rig.fail(&tenant);
            } else {
                rig.run(&tenant);
            }
        }
    };
    rig.pass_quietly(learns, |rig| step(rig, false));
    rig.pass(10, |rig| step(rig, true));
    assert_eq!(
        rig.alarms.list(u64::MAX, rig.now).len(),
        rig.active().len(),
        "no alarm has given way to another"
    );
    (rig.subjects(), rig)
}

fn failed<const N: usize>(tenants: [&str; N]) -> Vec<(AlarmKind, String)> {
    tenants.map(|tenant| (AlarmKind::Failed, tenant.to_owned())).into()
}

#[test]
fn a_trouble_of_all_merchants_is_one_alarm_also_in_a_new_cluster() {
    assert_eq!(subjects(6, |_, percent| percent < 8).0, failed(["*"]));

    let (subjects, rig) = subjects(0, |_, _| true);
    assert_eq!(subjects, failed(["*"]));
    let alarm = rig.only(AlarmKind::Failed);
    assert!(alarm.advice.ends_with("`hapax watch pay --all --reply completed`"), "{}", alarm.advice);
    assert!(rig.metrics().contains("hapax_anomaly{kind=\"failed\",tenant=\"*\",operation=\"pay\"} 1"));
}

#[test]
fn a_trouble_below_one_parent_names_it_and_shows_only_its_keys() {
    let (subjects, mut rig) = subjects(6, |tenant, percent| tenant.starts_with("market") && percent < 30);
    assert_eq!(subjects, failed(["market"]));
    for (labelled, shown) in [("market/m-1", "market"), ("marketing", "OTHER")] {
        rig.label(labelled);
        let series = format!("hapax_anomaly{{kind=\"failed\",tenant=\"{shown}\",operation=\"pay\"}} 1");
        assert!(rig.metrics().contains(&series), "{series}");
    }
    let examples = rig.only(AlarmKind::Failed).examples;
    assert!(
        examples.len() == 5 && examples.iter().all(|it| it.tenant.as_ref().unwrap().starts_with("market/"))
    );
}

#[test]
fn a_trouble_of_one_merchant_names_it_although_its_parent_shows_it_too() {
    assert_eq!(subjects(6, |tenant, _| tenant == "platform/big").0, failed(["platform/big"]));
}

#[test]
fn two_tenants_in_trouble_do_not_blame_the_others() {
    assert_eq!(
        subjects(6, |tenant, _| ["platform/big", "shop"].contains(&tenant)).0,
        failed(["platform/big", "shop"])
    );
}

#[test]
fn a_tenant_with_more_of_a_trouble_does_not_hide_another() {
    let mut rig = Rig::new();
    rig.pass(1, |rig| {
        (0..36).for_each(|_| drop(rig.run("well")));
        (0..12).for_each(|_| drop(rig.fail("more")));
        (0..11).for_each(|_| drop(rig.fail("less")));
    });
    assert_eq!(rig.subjects(), ["less", "more"].map(|tenant| (AlarmKind::Failed, tenant.to_owned())));
}

#[test]
fn a_tenant_that_is_as_usual_is_not_named_for_another() {
    let usual = |rig: &mut Rig| {
        (0..184).for_each(|_| drop(rig.run("big")));
        (0..16).for_each(|_| drop(rig.fail("big")));
    };
    let mut rig = Rig::new();
    rig.pass_quietly(10, usual);
    rig.pass(3, |rig| {
        usual(rig);
        (0..10).for_each(|_| drop(rig.fail("small")));
    });
    assert_eq!(rig.subjects(), failed(["small"]));

    let mut rig = Rig::new();
    rig.doubts = vec![doubts("old", 1, rig.now, 10 * MINUTE_MS), doubts("young", 3, rig.now, 1000)];
    rig.pass(2, |rig| (0..50).for_each(|n| drop(rig.run(["old", "young"][n % 2]))));
    assert_eq!(rig.subjects(), [(AlarmKind::InDoubt, "old".to_owned())]);
}

#[test]
fn an_alarm_that_has_calmed_down_does_not_hide_a_new_trouble_below_it() {
    let step = |rig: &mut Rig, failing: usize| {
        for n in 0..200 {
            let tenant = format!("m{}", n % 20);
            if n % 20 < failing {
                rig.fail(&tenant)
            } else {
                rig.run(&tenant)
            };
        }
    };
    let mut rig = Rig::new();
    rig.pass(2, |rig| step(rig, 20));
    rig.pass(4, |rig| step(rig, 0));
    rig.pass(2, |rig| step(rig, 1));
    let fresh = rig.active().into_iter().filter(|alarm| alarm.last_seen_ms.is_none());
    assert_eq!(Vec::from_iter(fresh.map(|alarm| alarm.pair)), [Some(pair("m0"))]);
}

#[test]
fn operations_that_are_long_gone_take_no_room_from_tenants() {
    let mut rig = Rig::new();
    for n in 0..1100 {
        let pair =
            Address::operation_prefix(&Tenant::new("t").unwrap(), &Operation::new(format!("op{n}")).unwrap());
        rig.alarms.count(&pair, Entry::GRANTED);
    }
    rig.pass(5, |rig| {
        (0..500).for_each(|_| drop(rig.run("big")));
        (0..4).for_each(|_| drop(rig.fail("small")));
    });
    assert_eq!(rig.subjects(), failed(["small"]));
}
