//! Deadlines of a shard whose log time is behind, as another shard gets them.

use crate::world::*;
use hapax_core::command::Command;
use hapax_core::{ClockLag, LogTime, Record, Revision, StateKind, Token, WallTime};

const NOW: u64 = 1_000_000;

/// A record in each state, changed at [`NOW`].
fn records() -> Vec<Record> {
    let endings: [fn(Token) -> Command; 5] =
        [|token| renew(token, 1), |token| mark(token, 1), complete, release, release_unknown];
    let mut all = Vec::new();
    for revision in [None, Revision::new(3, None).ok()] {
        for ending in endings {
            let mut world = World::new();
            let token = world.grant(NOW, &claim_with(1, |claim| claim.revision = revision));
            world.run(NOW, &ending(token));
            all.push(world.record().unwrap().clone());
        }
    }
    all
}

#[test]
fn no_state_ends_earlier_than_in_the_shard_that_catches_up() {
    for (record, ms) in records().iter().flat_map(|it| [1, 90, 2_000, 900_000].map(|ms| (it, ms))) {
        for sent in [0, LEASE / 2, LEASE + 1, RETENTION + 1].map(|after| LogTime(NOW + after)) {
            let Some(record) = record.settle(sent) else { continue };
            let copy = record.clone().into_owned().by_wall_clock(ClockLag { now: sent, ms });

            // The shard's log time and the wall clock, in steps of 20 ms.
            for step in 0..4_000 {
                let wall = sent.after(ms + step * 20);
                let own = sent.after(step * 21).min(wall);
                let has_left = |record: &Record, now| record.kind_at(now) != copy.state.kind();
                assert!(has_left(&record, own) || !has_left(&copy, wall), "{ms}, {step}: {copy:?}");
                assert!(
                    record.settle(own).is_none() || copy.settle(wall).is_some(),
                    "{ms}, {step}: {copy:?}"
                );
            }
        }
    }
}

#[test]
fn a_deadline_that_comes_after_the_shard_has_caught_up_stays() {
    let completed = records().into_iter().find(|it| it.state.kind() == StateKind::Completed).unwrap();
    let with_lag = |ms| completed.clone().by_wall_clock(ClockLag { now: LogTime(NOW), ms });
    assert_eq!(with_lag(RETENTION / 21), completed);
    assert_eq!(with_lag(RETENTION / 21 + 7).absent_at(), completed.absent_at().map(|end| end.after(7)));
}

#[test]
fn a_doubt_keeps_its_age() {
    let doubt = records().into_iter().find(|it| it.state.kind() == StateKind::InDoubt).unwrap();
    let copy = doubt.by_wall_clock(ClockLag { now: LogTime(NOW + 30), ms: 900_000 });
    assert_eq!(copy.state.since(), LogTime(NOW + 900_000));
}

#[test]
fn a_holder_can_renew_its_claim_in_the_new_home() {
    let (mut old, mut new, ms) = (World::new(), World::new(), 900_000);
    let token = old.grant(NOW, &claim(1));
    let copy = old.record().unwrap().clone().by_wall_clock(ClockLag { now: LogTime(NOW), ms });
    new.records.0.insert(address(), copy.into());

    old.run(NOW + LEASE / 2, &renew(token, 1));
    new.run(NOW + ms + LEASE / 2, &renew(token, 1));
    assert_eq!(old.kind(NOW + LEASE + 10), StateKind::Claimed);
    assert_eq!(new.kind(NOW + ms + LEASE + 10), StateKind::Claimed);
}

#[test]
fn a_running_claim_is_exported_as_a_young_doubt() {
    let (mut old, ms) = (World::new(), 900_000);
    let token = old.grant(NOW, &claim(1));
    old.run(NOW, &mark(token, 1));

    let copy = old.record().unwrap().clone().by_wall_clock(ClockLag { now: LogTime(NOW), ms });
    let row = copy.portable(LogTime(NOW)).unwrap();
    assert_eq!((row.state.kind(), row.state.since()), (StateKind::InDoubt, LogTime(NOW + ms)));
}

#[test]
fn a_doubt_that_a_held_standby_exports_can_be_imported() {
    // The home has dated it by the wall clock.
    let doubt = records().into_iter().find(|it| it.state.kind() == StateKind::InDoubt).unwrap();
    let lag = ClockLag { now: LogTime(NOW - 900_000), ms: 900_000 };
    let record = doubt.by_wall_clock(lag).portable(lag.now).unwrap();

    let ask = hapax_core::request::ImportAsk { record, ..crate::imports::any_ask() };
    let import = crate::imports::prepared(ask, &hapax_core::Policy::default()).unwrap();
    assert_eq!(World::new().run(NOW, &import), hapax_core::Reply::Imported(StateKind::InDoubt));
}

#[test]
fn an_unnoticed_lag_counts_until_its_shard_would_have_caught_up() {
    let after = |ms| ClockLag::unnoticed(WallTime(NOW), WallTime(NOW + ms));
    assert_eq!(after(0), Some(ClockLag { now: LogTime(NOW - 4_999), ms: 4_999 }));
    assert_eq!([after(21 * 4_999 - 1), after(21 * 4_999)], [after(0), None]);
}

#[test]
fn a_past_log_time_was_further_ahead_than_the_present_one() {
    let ahead = |ms| hapax_core::Ahead::between(LogTime(NOW + ms), WallTime(NOW));
    // 20 s of the wall clock have taken 19 s of log time.
    assert_eq!(ahead(60_000).earliest_wall_time(LogTime(NOW + 60_000 - 19_000)), WallTime(NOW - 20_000));
    assert_eq!(ahead(999).earliest_wall_time(LogTime(NOW - 19_000)), WallTime(NOW - 19_000));
}
