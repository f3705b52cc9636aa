//! Random histories of one entity: it never goes back, and what is stored does not depend on when it is reclaimed.

use crate::world::*;
use hapax_core::policy::OnLapse;
use hapax_core::{Command, LogTime, OutcomeClass, Record, Reply, Revision, Token, WallTime};
use proptest::prelude::*;
use std::sync::Arc;

/// One step: a claim, a verb with one of the tokens so far, or time that passes.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    Claim { revision: u64, expect: Option<u64>, request: u8, takes_over: bool },
    Verb { kind: u8, back: usize },
    Wait(u64),
}

pub(crate) fn steps() -> impl Strategy<Value = Vec<Step>> {
    let claim = (0..8u64, prop::option::weighted(0.2, 0..8u64), 1..3u8, any::<bool>()).prop_map(
        |(revision, expect, request, takes_over)| Step::Claim { revision, expect, request, takes_over },
    );
    let verb = (0..8u8, prop_oneof![4 => Just(0), 1 => 1..3usize])
        .prop_map(|(kind, back)| Step::Verb { kind, back });
    let wait = prop::sample::select(vec![LEASE, ABANDONED, RETENTION]).prop_map(Step::Wait);
    prop::collection::vec(prop_oneof![4 => claim, 4 => verb, 1 => wait], 1..60)
}

/// Plays steps on a world.
pub(crate) struct Player {
    pub(crate) world: World,
    pub(crate) now: u64,
    /// Each token with its revision.
    grants: Vec<(Token, u64)>,
    calls: u8,
}

impl Player {
    pub(crate) fn new() -> Self {
        Self { world: World::new(), now: 1, grants: Vec::new(), calls: 0 }
    }

    /// The reply, and the revision that the step was about.
    pub(crate) fn play(&mut self, step: &Step) -> Option<(Reply, u64)> {
        let (command, revision) = self.command(step)?;
        let reply = self.world.run(self.now, &command);
        if let Reply::Granted(granted) = &reply {
            self.grants.push((granted.token, revision));
        }
        Some((reply, revision))
    }

    fn command(&mut self, step: &Step) -> Option<(Command, u64)> {
        match *step {
            Step::Wait(ms) => {
                self.now += ms;
                None
            }
            Step::Claim { revision, expect, request, takes_over } => {
                self.calls += 1;
                let claim = claim_with(self.calls, |claim| {
                    claim.revision = Revision::new(revision, expect.filter(|it| *it < revision)).ok();
                    claim.fingerprint = fingerprint(request);
                    if takes_over {
                        claim.terms.on_lapse = OnLapse::AlwaysTakeover;
                    }
                });
                Some((claim, revision))
            }
            Step::Verb { kind, back } => {
                let (token, revision) = *self.grants.iter().rev().nth(back)?;
                let command = match kind {
                    0 => complete(token),
                    1 => resolve_complete(token),
                    2 => complete_with(token, outcome(OutcomeClass::Rejected, "no")),
                    3 => complete_with(token, outcome(OutcomeClass::Error, "failed")),
                    4 => release(token),
                    5 => resolve_release(token),
                    6 => release_unknown(token),
                    _ => mark(token, 1),
                };
                Some((command, revision))
            }
        }
    }
}

proptest! {
    #[test]
    fn nothing_at_or_below_a_success_is_granted_for_retention_and_memory(steps in steps()) {
        let mut player = Player::new();
        let mut successes: Vec<(Token, u64, u64)> = Vec::new();
        for step in &steps {
            let Some((reply, revision)) = player.play(step) else { continue };
            successes.retain(|(.., at)| player.now < at + RETENTION + MEMORY);
            let highest = successes.iter().map(|(_, revision, _)| *revision).max();
            match (step, reply) {
                (_, Reply::Granted(granted)) => {
                    prop_assert!(Some(revision) > highest, "{revision} was granted after {highest:?}");
                    prop_assert!(highest.is_none() || granted.previous == highest);
                }
                (Step::Verb { kind: 0 | 1, .. }, Reply::Completed(_) | Reply::Resolved) => {
                    let token = player.world.record().unwrap().token;
                    if successes.iter().all(|(known, ..)| *known != token) {
                        successes.push((token, revision, player.world.record().unwrap().state.since().0));
                    }
                }
                _ => {}
            }
        }
    }

    #[test]
    fn a_replica_that_reclaims_at_once_gives_the_same_replies_and_digest(steps in steps()) {
        let (mut lazy, mut eager) = (Player::new(), Player::new());
        for step in &steps {
            prop_assert_eq!(lazy.play(step), eager.play(step));
            prop_assert_eq!(lazy.world.state, eager.world.state);
            let Some(stored) = eager.world.records.0.remove(&address()) else { continue };
            let settled = stored.settle(LogTime(eager.now));
            prop_assert_eq!(settled.is_none(), stored.absent_at().is_some_and(|at| at.0 <= eager.now));
            if let Some(settled) = settled {
                let bytes = bincode::encode_to_vec(&*settled, bincode::config::standard()).unwrap();
                let (read, _): (Record, _) = bincode::decode_from_slice(&bytes, bincode::config::standard()).unwrap();
                eager.world.records.0.insert(address(), Arc::new(read));
            }
        }
    }
}

#[test]
fn a_revision_fits_a_signed_column_and_expects_a_lower_one() {
    let field = |number, expect| Revision::optional(number, expect).err().map(|invalid| invalid.field);
    assert_eq!(field(Some(0), None), None);
    assert_eq!(field(Some(Revision::MAX), Some(Revision::MAX - 1)), None);
    assert_eq!(field(Some(Revision::MAX + 1), None), Some("revision"));
    assert_eq!(field(Some(5), Some(5)), Some("expect"));
    assert_eq!(field(None, Some(5)), Some("expect"));
}

#[test]
fn a_revision_stops_a_replica_of_an_earlier_format() {
    let claim = in_format(2, claim_with(1, |claim| claim.revision = Revision::new(1, None).ok()));
    let at = hapax_core::At { shard: 0, epoch: 0, index: 1, position: 0, time: LogTime(1) };
    assert_eq!(hapax_core::transition(None, &claim, at), Err(hapax_core::UnknownFormat(2)));
}

#[test]
fn after_a_restore_a_revision_that_was_first_sent_before_it_is_too_old() {
    let claim = |call, revision, sent| {
        claim_with(call, |claim| {
            (claim.revision, claim.first_sent) = (Revision::new(revision, None).ok(), Some(LogTime(sent)));
        })
    };
    let mut world = World::new();
    let token = world.grant(1, &claim(1, 7, 1));
    world.run(1, &complete(token));
    let seeded = hapax_core::regions::Gap::assumed(WallTime(5), u64::MAX.into());
    let at = hapax_core::ReadAt { applied: LogTime(6), stamp: LogTime(6) };
    let lost = |command| {
        hapax_core::read_lost(world.record(), &hapax_core::Command { format: 4, ..command }, at, seeded)
    };
    assert_eq!(lost(claim(2, 8, 4)), Some(Reply::TooOld));
    assert_eq!((lost(claim(2, 8, 5)), lost(claim(2, 7, 1))), (None, None));
}
