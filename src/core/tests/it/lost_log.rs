//! Claims and doubts after a restore, a recovery or a failover has lost the end of a log.

use crate::world::*;
use hapax_core::regions::Gap;
use hapax_core::seen_doubt::{GapsOver, date_doubt};
use hapax_core::{
    Ahead, Command, LogTime, ReadAt, ReadRights, Reply, StateKind, Token, Verb, WallTime, read_get,
    read_lost, read_outdated,
};

const END: u64 = 10 * LEASE;

/// The claim of a cluster that is held. From format 5, the scripts `loss_*` apply.
fn dated(call: u8, sent: u64) -> Command {
    let claim = claim_with(call, |claim| {
        claim.first_sent = Some(LogTime(sent));
        claim.terms.memory_ms = 100 * END;
        claim.terms.abandoned_ms = 100 * END;
    });
    Command { format: 4, ..claim }
}

/// All up to this token is from before the loss.
fn lost_after(token: Token) -> Gap {
    Gap::assumed(WallTime(END), (token.as_u64() + 1).into())
}

fn at(time: u64) -> ReadAt {
    ReadAt { applied: LogTime(time), stamp: LogTime(time) }
}

#[test]
fn an_open_record_from_before_the_loss_clears_no_dated_claim() {
    for is_released in [false, true] {
        let mut world = World::new();
        let token = world.grant(1, &dated(1, 1));
        if is_released {
            world.run(2, &release(token));
        }
        let lost = |command| read_lost(world.record(), &command, at(END + 1), lost_after(token));
        assert_eq!(lost(dated(2, 1)), Some(Reply::TooOld));
        assert_eq!((lost(dated(2, END)), lost(claim(2))), (None, None));
    }
}

#[test]
fn a_verdict_or_a_grant_since_the_loss_clears_it_and_a_release_does_not() {
    let after = |ends: fn(Token) -> Command| {
        let mut world = World::new();
        let token = world.grant(1, &dated(1, 1));
        world.run(2, &mark(token, 1));
        world.run(END + 1, &ends(token));
        (world, lost_after(token))
    };
    let lost = |world: &World, gap| read_lost(world.record(), &dated(3, 1), at(END + 5), gap);

    let (released, gap) = after(release);
    assert_eq!(lost(&released, gap), Some(Reply::TooOld));

    let (mut resolved, gap) = after(resolve_release);
    assert_eq!(lost(&resolved, gap), None);
    let token = resolved.grant(END + 2, &dated(2, 1));
    resolved.run(END + 3, &release(token));
    assert_eq!(lost(&resolved, gap), None);
}

#[test]
fn a_doubt_from_before_a_gap_is_no_older_than_its_end() {
    let mut world = World::new();
    let token = world.grant(1, &claim(1));
    world.run(1, &mark(token, 1));
    let claimed = world.run(END + 1, &claim(2));
    let got = read_get(world.record(), None, ReadRights::READER, at(END + 1)).unwrap();

    let since = |mut reply: Reply, gap: Gap| {
        date_doubt(&mut reply, || GapsOver::of([gap]));
        match reply {
            Reply::InDoubt(doubt) => doubt.since.0,
            Reply::State(view) => view.since.unwrap().0,
            other => panic!("{other:?}"),
        }
    };
    for reply in [claimed, got] {
        assert_eq!(since(reply.clone(), lost_after(token)), END);
        assert_eq!(since(reply, Gap::assumed(WallTime(END), token)), 1 + LEASE);
    }
}

#[test]
fn a_doubt_that_was_seen_before_the_loss_has_changed() {
    let mut world = World::new();
    let token = world.grant(1, &claim(1));
    world.run(1, &mark(token, 1));

    let lost = |since| {
        let gaps = || GapsOver::of([lost_after(token)]);
        read_outdated(world.record(), &resolve_release_since(token, since), at(END + 1), gaps)
    };
    assert_eq!((lost(1 + LEASE), lost(END)), (Some(Reply::Changed), None));
}

#[test]
fn the_date_of_a_doubt_holds_still_while_log_time_falls_back_to_the_clocks() {
    const AHEAD: u64 = 3_600_500;
    let mut world = World::new();
    let token = world.grant(AHEAD, &claim(1));
    world.run(AHEAD, &mark(token, 1));
    let doubt = world.run(AHEAD + END, &claim(2));

    for (elapsed, error) in [(0, 0), (20_000, 300), (600_000, 7)] {
        let now = END + AHEAD + elapsed * 19 / 20 + error;
        let ahead = Ahead::between(LogTime(now), WallTime(END + elapsed));
        let gaps = || GapsOver { gaps: vec![lost_after(token)], ahead };
        let mut dated = doubt.clone();
        date_doubt(&mut dated, gaps);
        let shown = END + AHEAD + 1_500;
        assert!(matches!(&dated, Reply::InDoubt(it) if it.since.0 == shown), "{dated:?}");

        let verdict =
            |since| read_outdated(world.record(), &resolve_release_since(token, since), at(now), gaps);
        assert_eq!((verdict(AHEAD + LEASE), verdict(shown)), (Some(Reply::Changed), None));
    }
}

/// A doubt, as a restore brings it back.
fn restored_doubt() -> (World, Token) {
    let mut world = World::new();
    let token = world.grant(1, &claim(1));
    world.run(1, &mark(token, 1));
    world.state.epoch += 1;
    (world, token)
}

#[test]
fn a_release_by_a_token_from_before_the_loss_needs_a_second_look() {
    let (mut world, token) = restored_doubt();
    assert_eq!(world.run(END + 1, &resolve_release(token)), Reply::Resolved);

    let Reply::InDoubt(doubt) = world.run(END + 2, &claim(2)) else { panic!("the key has run again") };
    let reason = world.record().unwrap().release_reason.clone().unwrap();
    assert_eq!(reason.as_str(), "it may have run before a restore or a recovery");
    assert_eq!(world.run(END + 3, &resolve_release(token)), Reply::Fenced);

    assert_eq!(world.run(END + 4, &resolve_release(doubt.token)), Reply::Resolved);
    assert!(world.grant(END + 5, &claim(2)) > doubt.token);
}

#[test]
fn a_holder_from_before_the_loss_does_not_free_its_key() {
    let marking = claim_with(1, |claim| claim.mark = true);
    for (now, gives_up) in [(2, false), (2, true), (END, false), (END, true)] {
        let mut world = World::new();
        let token = world.grant(1, &marking);
        world.state.epoch += 1;

        let end = if gives_up { command(Verb::GiveUp(nonce(1))) } else { release(token) };
        assert_eq!(world.run(now, &end), Reply::Released);
        let _repeated = world.run(now, &end);
        let Reply::InDoubt(doubt) = world.run(now, &claim(2)) else { panic!("the key has run again") };
        assert_eq!(world.run(now, &end), Reply::Fenced);

        world.run(now, &resolve_release(doubt.token));
        let later = world.grant(now, &claim(3));
        world.run(now, &release(later));
        assert!(world.grant(now, &claim(4)) > later);
    }
}

#[test]
fn a_release_that_names_its_date_needs_no_second_look() {
    let (mut world, token) = restored_doubt();
    world.run(END + 1, &resolve_release_since(token, END));

    assert!(world.grant(END + 2, &claim(2)) > token);
}

#[test]
fn the_holder_from_before_the_loss_still_ends_the_second_doubt() {
    let (mut world, token) = restored_doubt();
    world.run(END + 1, &resolve_release(token));
    world.run(END + 2, &claim(2));

    assert!(matches!(world.run(END + 3, &complete(token)), Reply::Completed(_)));
    assert_eq!(world.kind(END + 3), StateKind::Completed);
}
