//! The note that a value was protected, and how the ends of claims are counted.

use crate::stages::{Stage, stage};
use crate::world::*;
use hapax_core::command::{Command, FORMAT, ForgetMode};
use hapax_core::command::{Renew, Verb};
use hapax_core::facts::{ClaimEnd, Facts, How};
use hapax_core::prevented::Prevented;
use hapax_core::{LogTime, Money, OutcomeClass, Principal, Record, Reply, Token, protect};

fn euros(minor_units: u64) -> Option<Money> {
    Some(Money::new(minor_units, *b"EUR").unwrap())
}

fn stopped(incarnation: Token) -> Prevented {
    Prevented { incarnation, nonce: nonce(9), value: euros(1234), is_protected: false }
}

fn note(incarnation: Token) -> Command {
    protect::command(&address(), &stopped(incarnation), FORMAT).unwrap()
}

fn facts_of(world: &mut World, time: u64, command: &Command) -> Facts {
    let mut facts = Facts::default();
    world.batch(time, vec![command.clone()], |step| {
        facts = Facts::of(step.found, step.command, step.reply, step.at.time);
    });
    facts
}

#[test]
fn a_note_changes_only_its_bit_and_only_once() {
    for at in Stage::ALL.into_iter().filter(|at| *at != Stage::Absent) {
        let staged = stage(at);
        let mut world = staged.world.clone();
        assert_eq!(world.step(staged.now, &note(staged.token)), (Reply::Ignored, true), "{at:?}");
        assert_eq!(world.step(staged.now, &note(staged.token)), (Reply::Ignored, false), "{at:?}");
        for later in [0, 100, RETENTION, 100 * RETENTION] {
            let at_time = |world: &World| {
                world.record().unwrap().settle(LogTime(staged.now + later)).map(|it| it.into_owned())
            };
            let expected = at_time(&staged.world).map(|record| Record { is_protected: true, ..record });
            assert_eq!(at_time(&world), expected, "{at:?}, {later} ms later");
        }
    }
}

#[test]
fn a_note_lasts_as_long_as_its_incarnation() {
    let mut world = World::new();
    let first = world.grant(0, &claim_with(1, |claim| claim.value = euros(1234)));
    let needs_note = |world: &mut World, time| {
        let event = facts_of(world, time, &claim(7)).event.unwrap();
        protect::command(&address(), event.prevented().unwrap(), FORMAT).is_some()
    };
    assert!(needs_note(&mut world, 1));
    world.run(2, &note(first));
    world.run(3, &release(first));
    let second = world.grant(4, &claim_with(2, |claim| claim.value = euros(1234)));
    world.run(5, &complete(second));
    assert!(!needs_note(&mut world, 6), "a later attempt of the same key");

    world.run(7, &forget(second, ForgetMode::Reset, true));
    assert_eq!(world.step(8, &note(first)), (Reply::Ignored, false), "a note makes no record");
    world.grant(9, &claim_with(3, |claim| claim.value = euros(1234)));
    assert_eq!(
        world.step(10, &note(first)),
        (Reply::Ignored, false),
        "a delayed note of the last incarnation"
    );
    assert!(needs_note(&mut world, 11));
}

#[test]
fn only_the_leader_makes_notes_and_only_for_values_that_all_nodes_can_keep() {
    let staged = stage(Stage::Completed);
    let prevented = stopped(staged.token);
    assert_eq!(protect::command(&address(), &prevented, 2), None);
    for value in [None, euros(0)] {
        assert_eq!(protect::command(&address(), &Prevented { value, ..prevented }, FORMAT), None);
    }
}

#[test]
fn a_note_has_the_bytes_of_a_renewal_and_no_caller_can_make_them_one() {
    let config = bincode::config::standard();
    let bytes = |command: &Command| bincode::encode_to_vec(command, config).unwrap();
    let read_back =
        |command: &Command| bincode::decode_from_slice::<Command, _>(&bytes(command), config).unwrap().0;

    let note = note(Token::from(77));
    let renew = Renew { token: Token::NONE, seq: 77, lease_ms: 0, checkpoint: None, mark: false };
    let renewal = Command { verb: Verb::Renew(renew), ..note.clone() };
    assert_eq!(bytes(&note), bytes(&renewal));
    assert_eq!(read_back(&renewal), note);

    for other in [Command { principal: Principal::default(), ..renewal.clone() }, in_format(2, renewal)] {
        assert_eq!(read_back(&other), other);
    }
}

#[test]
fn each_end_of_a_claim_counts_once() {
    let ends = |at, command: &dyn Fn(Token) -> Command| {
        let mut staged = stage(at);
        let command = command(staged.token);
        [0, 1].map(|_| facts_of(&mut staged.world, staged.now, &command).end)
    };
    let once = |how, ran_ms| [Some(ClaimEnd { how, ran_ms }), None];
    assert_eq!(ends(Stage::Claimed, &complete), once(How::Success, Some(30)));
    for (class, how) in [(OutcomeClass::Rejected, How::Rejected), (OutcomeClass::Error, How::Error)] {
        assert_eq!(
            ends(Stage::Claimed, &|token| complete_with(token, outcome(class, "x"))),
            once(how, Some(30))
        );
    }
    assert_eq!(ends(Stage::Claimed, &release), once(How::Released, Some(30)));
    assert_eq!(ends(Stage::Marked, &release_unknown), once(How::Unknown, Some(30)));
    assert_eq!(ends(Stage::InDoubt, &complete), once(How::Late, Some(300)));
    assert_eq!(ends(Stage::Lapsed, &|_| claim(2)), once(How::TakenOver, None));
    assert_eq!(ends(Stage::Released, &|_| claim(2)), [None, None], "a retry after a release");
    assert_eq!(ends(Stage::Released, &complete)[0], once(How::Fenced, None)[0]);
    let other = |token| complete_with(token, outcome(OutcomeClass::Error, "x"));
    assert_eq!(ends(Stage::Completed, &other)[0], once(How::Conflict, None)[0]);
}
