//! Claims and doubts after a restore, a recovery or a failover has lost the end of a log.

use crate::world::*;
use hapax_core::regions::{Gap, date_doubt};
use hapax_core::seen_doubt::{IfUnchanged, SeenDoubt};
use hapax_core::{Command, LogTime, ReadAt, ReadRights, Reply, Token, Verb, read_get, read_lost};

const END: u64 = 10 * LEASE;

fn dated(call: u8, sent: u64) -> Command {
    claim_with(call, |claim| {
        claim.first_sent = Some(LogTime(sent));
        claim.terms.memory_ms = 100 * END;
        claim.terms.abandoned_ms = 100 * END;
    })
}

/// All up to this token is from before the loss.
fn lost_after(token: Token) -> Gap {
    Gap { end: LogTime(END), floor: (token.as_u64() + 1).into() }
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
        date_doubt(&mut reply, || vec![gap]);
        match reply {
            Reply::InDoubt(doubt) => doubt.since.0,
            Reply::State(view) => view.since.unwrap().0,
            other => panic!("{other:?}"),
        }
    };
    for reply in [claimed, got] {
        assert_eq!(since(reply.clone(), lost_after(token)), END);
        assert_eq!(since(reply, Gap { end: LogTime(END), floor: token }), 1 + LEASE);
    }
}

#[test]
fn a_doubt_that_was_seen_before_the_loss_has_changed() {
    let mut world = World::new();
    let token = world.grant(1, &claim(1));
    world.run(1, &mark(token, 1));

    let lost = |since| {
        let Verb::Resolve(resolve) = resolve_release(token).verb else { panic!() };
        let seen = SeenDoubt { since: LogTime(since), evidence: None };
        let verdict = command(Verb::ResolveSeen(Box::new(IfUnchanged { resolve, seen })));
        read_lost(world.record(), &verdict, at(END + 1), lost_after(token))
    };
    assert_eq!((lost(1 + LEASE), lost(END)), (Some(Reply::Changed), None));
}
