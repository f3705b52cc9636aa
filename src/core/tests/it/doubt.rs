//! Into doubt by the holder's own word, and what was decided wrongly made right.

use crate::stages::{Stage, stage};
use crate::world::*;
use hapax_core::policy::OnLapse;
use hapax_core::record::State;
use hapax_core::reply::InDoubtReply;
use hapax_core::{Blob, LogTime, OutcomeClass, Reply, StateKind, Token};

#[test]
fn a_holder_that_does_not_know_leaves_the_key_in_doubt_at_once_under_every_policy() {
    for on_lapse in [OnLapse::TakeoverUnlessMarked, OnLapse::AlwaysInDoubt, OnLapse::AlwaysTakeover] {
        let mut world = World::new();
        let token = world.grant(1000, &claim_with(1, |claim| claim.terms.on_lapse = on_lapse));
        world.run(1010, &checkpoint(token, 1, "asked the bank"));
        assert_eq!(world.run(1020, &release_unknown(token)), Reply::Released);
        let doubt = InDoubtReply {
            token,
            attempt: 1,
            since: LogTime(1020),
            checkpoint: Blob::from("asked the bank"),
            revision: None,
            flow: None,
        };
        for (n, time) in [(1, 1021), (2, 1021), (2, 1100), (2, 1 << 40)] {
            assert_eq!(world.step(time, &claim(n)), (Reply::InDoubt(doubt.clone()), false), "{on_lapse:?}");
        }
    }
}

#[test]
fn the_holder_may_still_say_what_it_finds_out() {
    let unknown = || {
        let mut staged = stage(Stage::Claimed);
        staged.world.run(staged.now, &release_unknown(staged.token));
        (staged.world, staged.token)
    };
    let (mut world, token) = unknown();
    let Reply::Completed(completed) = world.run(5000, &complete(token)) else { panic!() };
    assert!(completed.late);
    let (mut world, token) = unknown();
    assert_eq!(world.run(5000, &release(token)), Reply::Released);
    let reply = world.run(5010, &claim(2));
    assert!(granted(&reply).prior_mark, "look before doing it again");
    // A delayed copy of the first word does not take the second back.
    let (mut world, token) = unknown();
    world.run(5000, &release(token));
    assert_eq!(world.step(5010, &release_unknown(token)), (Reply::Released, false));
    assert_eq!(world.kind(5010), StateKind::Open);
}

#[test]
fn a_lapsed_holder_that_does_not_know_stops_the_next_one_only_before_it_began() {
    let mut staged = stage(Stage::Lapsed);
    assert_eq!(staged.world.run(staged.now, &release_unknown(staged.token)), Reply::Released);
    assert_eq!(staged.world.kind(staged.now), StateKind::InDoubt);
    let mut taken = stage(Stage::Lapsed);
    taken.world.grant(taken.now, &claim(2));
    assert_eq!(taken.world.step(taken.now, &release_unknown(taken.token)), (Reply::Fenced, false));
}

fn replayed(world: &mut World, now: u64) -> hapax_core::Payload {
    match world.run(now, &claim(9)) {
        Reply::Replayed(replayed) => replayed.result,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_wrong_resolution_is_corrected_by_whoever_names_it() {
    let right = || outcome(OutcomeClass::Success, "reference 4712");
    let mut staged = stage(Stage::ResolvedComplete);
    let (now, token) = (staged.now, staged.token);
    let unnamed = resolve_to(token, verdict(right()));
    assert_eq!(staged.world.step(now, &unnamed), (Reply::NotInDoubt, false));
    let misnamed = correct(token, &outcome(OutcomeClass::Success, "other"), right());
    assert_eq!(staged.world.step(now, &misnamed), (Reply::NotInDoubt, false));
    assert_eq!(staged.world.step(now, &correct(token, &success(), right())), (Reply::Resolved, true));
    assert_eq!(replayed(&mut staged.world, now + 1), right().result);
    let resolution = staged.world.record().unwrap().resolution.clone().unwrap();
    assert_eq!((resolution.at, resolution.reason.as_str()), (LogTime(now), "checked the ledger"));
    // Its copy, late: nothing more. And the wrong one does not come back by a copy of its own.
    assert_eq!(staged.world.step(now + 5, &correct(token, &success(), right())), (Reply::Resolved, false));
    assert_eq!(staged.world.step(now + 5, &resolve_complete(token)), (Reply::NotInDoubt, false));
    // A correction may itself be corrected.
    let last = outcome(OutcomeClass::Rejected, "declined after all");
    assert_eq!(staged.world.run(now + 6, &correct(token, &right(), last.clone())), Reply::Resolved);
    assert_eq!(replayed(&mut staged.world, now + 7), last.result);
}

#[test]
fn only_what_a_resolve_put_there_can_be_corrected() {
    let right = outcome(OutcomeClass::Rejected, "declined");
    for at in [Stage::Completed, Stage::Spent, Stage::Erased, Stage::Claimed, Stage::ResolvedRelease] {
        let mut staged = stage(at);
        let step = staged.world.step(staged.now, &correct(staged.token, &success(), right.clone()));
        assert_eq!(step, (Reply::NotInDoubt, false), "{at:?}");
    }
    let mut staged = stage(Stage::ResolvedComplete);
    let other = Token::from(staged.token.as_u64() + 1);
    assert_eq!(staged.world.step(staged.now, &correct(other, &success(), right.clone())).0, Reply::Fenced);
    let gone = staged.now + RETENTION;
    assert_eq!(staged.world.step(gone, &correct(staged.token, &success(), right)).0, Reply::NotInDoubt);
}

#[test]
fn a_correction_never_brings_a_second_run_nearer() {
    let mut staged = stage(Stage::ResolvedComplete);
    let expires = |world: &World| match &world.record().unwrap().state {
        State::Completed(completed) => completed.expires_at,
        other => panic!("{other:?}"),
    };
    let before = expires(&staged.world);
    let mut brief = correct(staged.token, &success(), outcome(OutcomeClass::Error, "unclear"));
    let hapax_core::Verb::Resolve(resolve) = &mut brief.verb else { panic!() };
    let hapax_core::command::Verdict::Correct(correction) = &mut resolve.verdict else { panic!() };
    correction.complete.retention_ms = 1;
    assert_eq!(staged.world.run(staged.now, &brief), Reply::Resolved);
    assert_eq!(expires(&staged.world), before);
}
