//! A released key and the next request: a corrected one may run where every holder vouched that
//! nothing happened, and nowhere else.

use crate::world::*;
use hapax_core::command::{Command, ForgetMode, Verb};
use hapax_core::policy::{Mode, OnLapse};
use hapax_core::reply::Mismatch;
use hapax_core::{Blob, LogTime, Reply, Token};

fn corrected(n: u8) -> Command {
    claim_with(n, |claim| claim.fingerprint = fingerprint(2))
}

fn mismatch() -> (Reply, bool) {
    (Reply::Mismatch(Mismatch { algorithm: false, fields: vec![], revision: false }), false)
}

/// A world in which the last holder has just released its claim, at 1050.
fn released(first: &[Command]) -> (World, Token) {
    let mut world = World::new();
    let token = world.grant(1000, &claim(1));
    for command in first {
        world.run(1020, command);
    }
    assert_eq!(world.run(1050, &release(token)), Reply::Released);
    (world, token)
}

#[test]
fn a_corrected_request_runs_as_if_the_key_were_new() {
    let mut world = World::new();
    let first = world.grant(1000, &claim(1));
    world.run(1010, &checkpoint(first, 1, "the wrong amount was checked"));
    world.run(1050, &release(first));
    let reply = world.run(1060, &corrected(2));
    let fresh = granted(&reply);
    assert!(fresh.token > first);
    assert_eq!((fresh.attempt, fresh.takeover, fresh.prior_mark), (1, false, false));
    assert_eq!(fresh.checkpoint, None, "the recovery point was of another request");
    let record = world.record().unwrap();
    assert_eq!((record.incarnation, record.fingerprint), (fresh.token, fingerprint(2)));
    assert_eq!(record.first_trace.as_ref().unwrap().as_str(), "trace-2");
    // The first request is now the other one, and its token is dead.
    assert_eq!(world.step(1070, &claim(1)), mismatch());
    assert_eq!(world.step(1070, &complete(first)), (Reply::Fenced, false));
}

#[test]
fn the_same_request_still_takes_over() {
    let (mut world, _) = released(&[checkpoint(Token::from(1 << 56 | 1 << 12), 1, "half")]);
    let reply = world.run(1060, &claim(2));
    let next = granted(&reply);
    assert_eq!((next.attempt, next.takeover), (2, true));
    assert_eq!(next.checkpoint, Some(Blob::from("half")));
}

#[test]
fn a_request_that_has_called_a_flow_keeps_its_key() {
    let flows = checkpoint(Token::from(1 << 56 | 1 << 12), 1, r#"{"hapax_flows":["acme pay 6b"]}"#);
    let (mut world, _) = released(&[flows]);
    assert_eq!(world.step(1060, &corrected(2)), mismatch());
}

#[test]
fn after_many_attempts_that_were_all_released_it_may_still_be_corrected() {
    let (mut world, _) = released(&[]);
    for n in 2..6 {
        let now = 1000 + u64::from(n) * 100;
        let token = world.grant(now, &claim(n));
        assert_eq!(world.run(now + 10, &release(token)), Reply::Released);
    }
    assert_eq!(granted(&world.run(2000, &corrected(9))).attempt, 1);
}

/// Three attempts that are all released; `act` gives what the one with this number does before.
fn three_attempts(format: u8, acting: u8, act: impl Fn(Token) -> Vec<Command>) -> World {
    let mut world = World::new();
    for n in 1..4 {
        let now = 1000 + u64::from(n) * 100;
        let token = world.grant(now, &in_format(format, claim(n)));
        for command in if n == acting { act(token) } else { Vec::new() } {
            world.run(now + 5, &in_format(format, command));
        }
        world.run(now + 10, &in_format(format, release(token)));
    }
    world
}

#[test]
fn a_mark_keeps_the_request_only_beside_a_checkpoint_or_in_format_2() {
    for acting in [1, 2, 3] {
        let mut world = three_attempts(3, acting, |token| vec![mark(token, 1)]);
        assert_eq!(granted(&world.clone().run(1500, &claim(8))).prior_mark, acting == 3);
        assert_eq!(granted(&world.run(1500, &corrected(9))).attempt, 1, "marked in attempt {acting}");
        let mut world = three_attempts(3, acting, |token| vec![mark(token, 1), checkpoint(token, 2, "half")]);
        assert_eq!(world.step(1500, &corrected(9)), mismatch(), "half done in attempt {acting}");
        let mut world = three_attempts(2, acting, |token| vec![mark(token, 1)]);
        assert_eq!(world.step(1500, &corrected(9)), mismatch(), "marked in attempt {acting} of format 2");
    }
}

#[test]
fn the_reason_of_a_release_lasts_until_the_state_changes() {
    let reason = hapax_core::Reason::new("the bank timed out").unwrap();
    let said = |token| hapax_core::command::Release { token, reason: Some(reason.clone()) };
    for verb in [Verb::Release, Verb::ReleaseUnknown] {
        for (format, kept) in [(2, None), (3, Some(&reason))] {
            let mut world = World::new();
            let token = world.grant(1000, &claim(1));
            world.run(1010, &in_format(format, command(verb(said(token)))));
            assert_eq!(world.record().unwrap().release_reason.as_ref(), kept);
            world.run(1020, &forget(token, ForgetMode::Erase, true));
            assert_eq!(world.record().unwrap().release_reason, None);
        }
    }
}

#[test]
fn one_lapse_in_any_attempt_keeps_the_request() {
    // Released in time, after the lapse, and after the lapse of an earlier attempt.
    for (released_at, expected) in [(1099, "granted"), (1100, "mismatch")] {
        let mut world = World::new();
        let token = world.grant(1000, &claim(1));
        world.run(released_at, &release(token));
        assert_eq!(world.run(1200, &corrected(9)).name(), expected, "released at {released_at}");
    }
    let mut world = World::new();
    world.grant(1000, &claim(1));
    let second = world.grant(1200, &claim(2));
    world.run(1210, &release(second));
    assert_eq!(world.step(1220, &corrected(9)), mismatch());
}

#[test]
fn what_was_in_doubt_keeps_the_request_whoever_says_that_it_did_not_happen() {
    let lapsing = claim_with(1, |claim| claim.terms.on_lapse = OnLapse::AlwaysInDoubt);
    for end in [release, resolve_release] {
        let mut world = World::new();
        let token = world.grant(1000, &lapsing);
        world.run(1200, &end(token));
        assert_eq!(world.step(1210, &corrected(9)), mismatch());
        let mut world = World::new();
        let token = world.grant(1000, &claim(1));
        world.run(1010, &release_unknown(token));
        world.run(1020, &end(token));
        assert_eq!(world.step(1030, &corrected(9)), mismatch());
    }
}

#[test]
fn what_ended_otherwise_keeps_the_request() {
    for end in [complete, |token| forget(token, ForgetMode::Erase, true)] {
        let mut world = World::new();
        let token = world.grant(1000, &claim(1));
        world.run(1010, &end(token));
        assert_eq!(world.step(1020, &corrected(9)), mismatch());
    }
}

#[test]
fn a_corrected_request_sent_twice_is_granted_once() {
    let (mut world, _) = released(&[]);
    let first = granted(&world.run(1060, &corrected(2))).clone();
    let (reply, changed) = world.step(1070, &corrected(2));
    assert_eq!((granted(&reply).token, granted(&reply).recovered, changed), (first.token, true, false));
}

#[test]
fn the_rows_before_it_and_the_modes_hold_for_a_corrected_request() {
    let (world, _) = released(&[]);
    let old = claim_with(2, |claim| {
        claim.fingerprint = fingerprint(2);
        claim.first_sent = Some(LogTime(1));
    });
    assert_eq!(world.clone().step(1 + RETENTION + MEMORY, &old), (Reply::TooOld, false));
    let watched = claim_with(2, |claim| {
        claim.fingerprint = fingerprint(2);
        claim.terms.mode = Mode::Observe;
    });
    assert!(!granted(&world.clone().run(1060, &watched)).token.is_none(), "enforce would grant it too");
}

/// Replicas of both versions apply the commands of the older one, and must agree.
#[test]
fn commands_of_format_1_know_nothing_of_corrected_requests() {
    let (mut world, _) = released(&[]);
    assert_eq!(world.step(1060, &in_format(1, corrected(2))), mismatch());
    // Nor does what they leave behind vouch for anything.
    let second = world.grant(1070, &in_format(1, claim(2)));
    world.run(1080, &release(second));
    assert_eq!(world.step(1090, &corrected(3)), mismatch());
    let mut world = World::new();
    let token = world.grant(1000, &claim(1));
    world.run(1010, &in_format(1, release(token)));
    assert_eq!(world.step(1020, &corrected(2)), mismatch());
}
