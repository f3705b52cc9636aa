//! Deadlines of a shard whose log time is behind, as another shard gets them.

use crate::world::*;
use hapax_core::command::Command;
use hapax_core::{Lag, LogTime, Record, Revision, StateKind, Token};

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
            let copy = record.clone().into_owned().by_wall_clock(Lag { now: sent, ms });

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
    let with_lag = |ms| completed.clone().by_wall_clock(Lag { now: LogTime(NOW), ms });
    assert_eq!(with_lag(RETENTION / 21), completed);
    assert_eq!(with_lag(RETENTION / 21 + 7).absent_at(), completed.absent_at().map(|end| end.after(7)));
}

#[test]
fn a_doubt_keeps_its_age() {
    let doubt = records().into_iter().find(|it| it.state.kind() == StateKind::InDoubt).unwrap();
    let copy = doubt.by_wall_clock(Lag { now: LogTime(NOW + 30), ms: 900_000 });
    assert_eq!(copy.state.since(), LogTime(NOW + 900_000));
}
