//! A real change, spoiled in one way, breaks the invariant that is about it.

use super::world::{ACME, EU, US, with_witness};
use crate::rules::entry::{Cause, Phase};
use crate::rules::invariants::check;
use crate::rules::ledger::Ledger;
use crate::rules::{Event, Known, apply};
use hapax_core::regions::Extension;
use hapax_core::{Token, WallTime};

/// The step in which a failover makes us home.
fn failover() -> (Ledger, Ledger, Known) {
    let mut world = with_witness();
    world.isolate(EU);
    loop {
        world.tick();
        let before = world.members[US].ledger.clone();
        let known = world.known(US);
        let after = apply(&before, Event::Tick, &known).unwrap();
        if let Some(after) = after.filter(|it| matches!(it.entries[0].phase, Phase::Home(_))) {
            return (before, after, known);
        }
    }
}

type Spoil = fn(&mut Ledger, &mut Ledger, &mut Known);

#[test]
fn a_wrong_failover_is_found() {
    let cases: [(&str, Spoil); 12] = [
        ("the version rises", |before, after, _| after.version = before.version),
        ("rule 1: a home has stored", |_, after, _| after.entries[0].vote.accepted[1].horizon = WallTime(1)),
        ("rule 2: only a candidate", |before, _, _| before.entries[0].phase = Phase::Standby),
        ("rule 3: no promise falls", |before, _, _| before.entries[0].vote.promised = 9),
        ("rule 4: no extension falls", |_, after, _| {
            after.entries[0].vote.accepted[0] = Extension::default()
        }),
        ("rule 4: lost votes stay", |before, _, _| before.entries[0].has_lost_votes = true),
        ("rule 6: a failover waits", |_, after, known| {
            known.now = WallTime(after.entries[0].gap.unwrap().end.0 - 1)
        }),
        ("rule 6: a handover", |before, _, _| {
            before.entries[0].phase = Phase::Candidate { cause: Cause::Handover, has_promise: true };
        }),
        ("rule 7: a new home lifts", |_, after, _| after.floor = Token::NONE),
        ("rule 9: a failover opens", |_, after, _| after.entries[0].gap = None),
        ("rule 10", |_, after, _| after.entries[0].is_forced = true),
        ("rule 12", |_, after, _| after.entries[0].copy.is_partial = true),
    ];
    let real = failover();
    assert_eq!(check(&real.0, &real.1, &real.2), Ok(()));
    for (invariant, spoil) in cases {
        let (mut before, mut after, mut known) = real.clone();
        spoil(&mut before, &mut after, &mut known);
        let found = check(&before, &after, &known);
        assert!(found.is_err_and(|it| it.starts_with(invariant)), "{invariant}: {found:?}");
    }
}

#[test]
fn a_gap_that_goes_early_is_found() {
    let (_, open, known) = failover();
    let later = |ledger: &Ledger| Ledger { version: ledger.version + 1, ..ledger.clone() };

    let mut closed = later(&open);
    closed.entries[0].gap = None;
    assert_eq!(check(&open, &closed, &known), Err("rule 9: only a drained gap closes"));

    let dropped = Ledger { entries: Vec::new(), ..later(&open) };
    assert_eq!(check(&open, &dropped, &known), Err("rule 17: a gap outlasts its route"));

    let removed = apply(&open, Event::RemoveAlone { id: ACME }, &known).unwrap().unwrap();
    let forgotten = Ledger { lasting_gaps: Vec::new(), ..later(&removed) };
    assert_eq!(check(&removed, &forgotten, &known), Err("rule 17: a lasting gap stays"));
}
