//! Imports are repeatable in any order, and take back all that an export gives.

use crate::revisions::{Player, steps};
use crate::world::*;
use hapax_core::command::{FORMAT, Verb};
use hapax_core::policy::OnLapse;
use hapax_core::portable::{PortableCompleted, PortableDoubt, PortableOpen, PortableRequest, PortableState};
use hapax_core::request::ImportAsk;
use hapax_core::{
    Ask, Blob, Command, Forms, LogTime, OutcomeClass, Policies, Policy, PolicyTable, Portable, Prepared,
    Principal, ReadRights, Refusal, Reply, Request, Revision, Revisions, StateKind, prepare_request,
};
use proptest::prelude::*;

const DAY: u64 = 86_400_000;
const NOW: u64 = 20 * DAY;

/// The command that a leader with this policy makes of an import.
pub(crate) fn prepared(ask: ImportAsk, policy: &Policy) -> Result<Command, Refusal> {
    let policies = Policies::new(&PolicyTable { default: policy.clone(), rules: Vec::new() }).unwrap();
    let request = Request { not_after: None, ask: Ask::Import(ask) };
    match prepare_request(&request, &Principal::default(), ReadRights::CALLER, &policies, FORMAT)? {
        Prepared::Command { command, .. } => Ok(command),
        other => panic!("{other:?}"),
    }
}

fn ask(record: &Portable) -> ImportAsk {
    ImportAsk { address: address(), record: record.clone(), remember_ms: None, dry_run: false }
}

pub(crate) fn any_ask() -> ImportAsk {
    ask(&row(None, NOW, None))
}

fn import(record: &Portable) -> Command {
    prepared(ask(record), &Policy::default()).unwrap()
}

fn row(class: Option<OutcomeClass>, at: u64, revision: Option<u64>) -> Portable {
    let at = LogTime(at);
    let state = class.map_or(
        PortableState::InDoubt(PortableDoubt { since: at, checkpoint: Blob::default() }),
        |class| {
            let outcome = outcome(class, "result");
            PortableState::Completed(PortableCompleted { outcome, at, expires_at: None, forgotten_at: None })
        },
    );
    let request = PortableRequest::Known(Forms { fingerprint: fingerprint(1), exact: Some([2; 16]) });
    Portable { state, request, revisions: revision.map(Revisions::first), label: None, value: None }
}

/// The rows of one entity, each with a revision of its own.
fn rows() -> impl Strategy<Value = Vec<Portable>> {
    let classes =
        vec![None, Some(OutcomeClass::Success), Some(OutcomeClass::Rejected), Some(OutcomeClass::Error)];
    prop::collection::btree_map(0..12u64, (prop::sample::select(classes), 0..10u64), 1..6).prop_map(|rows| {
        rows.into_iter()
            .map(|(revision, (class, days))| row(class, NOW - days * DAY, Some(revision)))
            .collect()
    })
}

fn exported(world: &World, now: u64) -> Option<Portable> {
    world.record()?.portable(LogTime(now))
}

proptest! {
    #[test]
    fn neither_the_order_of_rows_nor_a_second_import_matters(
        (rows, shuffled) in rows().prop_flat_map(|rows| (Just(rows.clone()), Just(rows).prop_shuffle())),
    ) {
        let (mut one, mut other) = (World::new(), World::new());
        for (row, shuffled) in rows.iter().zip(&shuffled) {
            one.run(NOW, &import(row));
            other.run(NOW, &import(shuffled));
        }
        prop_assert_eq!(exported(&one, NOW), exported(&other, NOW));
        for row in &shuffled {
            let (reply, changed) = one.step(NOW, &import(row));
            prop_assert!(!changed && (reply == Reply::TooOld || matches!(reply, Reply::Exists(it) if it.same)));
        }
    }

    #[test]
    fn an_exported_record_is_imported_without_loss(steps in steps()) {
        let mut player = Player::new();
        for step in &steps {
            player.play(step);
            let kept = player.world.record().and_then(|record| record.settle(LogTime(player.now)));
            let current = kept.and_then(|record| record.revisions()?.current);
            let first = exported(&player.world, player.now);
            prop_assert_eq!(first.as_ref().and_then(|it| it.revisions?.current), current);
            let Some(first) = first else { continue };
            let mut empty = World::new();
            prop_assert_eq!(empty.run(player.now, &import(&first)), Reply::Imported(first.state.kind()));
            prop_assert_eq!(exported(&empty, player.now), Some(first.clone()));
            prop_assert!(!empty.step(player.now, &import(&first)).1, "a second import changed it");
        }
    }
}

#[test]
fn a_running_claim_is_exported_only_after_its_mark() {
    let mut world = World::new();
    let token = world.grant(1, &claim(1));
    assert_eq!(exported(&world, 1), None);
    world.run(1, &mark(token, 1));
    assert_eq!(exported(&world, 1).unwrap().state.kind(), StateKind::InDoubt);
    world.run(1, &release(token));
    assert_eq!(exported(&world, 1), None);
}

#[test]
fn a_result_over_the_policy_s_limit_leaves_the_key_spent() {
    let policy = Policy { max_result_bytes: 3, ..Policy::default() };
    let command = prepared(ask(&row(Some(OutcomeClass::Success), NOW, None)), &policy).unwrap();
    assert_eq!(World::new().run(NOW, &command), Reply::Imported(StateKind::Spent));
}

#[test]
fn a_record_that_breaks_a_rule_is_refused_by_its_field() {
    let field = |change: fn(&mut ImportAsk)| {
        let mut ask = ask(&row(Some(OutcomeClass::Success), NOW, None));
        change(&mut ask);
        prepared(ask, &Policy::default()).unwrap_err().field.unwrap()
    };
    fn completed(ask: &mut ImportAsk) -> &mut PortableCompleted {
        let PortableState::Completed(completed) = &mut ask.record.state else { panic!() };
        completed
    }
    assert_eq!(field(|ask| ask.remember_ms = Some(u64::MAX)), "remember");
    assert_eq!(field(|ask| ask.record.revisions = Some(Revisions::first(Revision::MAX + 1))), "revision");
    assert_eq!(field(|ask| completed(ask).expires_at = Some(LogTime(NOW - 1))), "expires_at");
    assert_eq!(field(|ask| completed(ask).forgotten_at = Some(LogTime(NOW - 1))), "forgotten_at");
    assert_eq!(
        field(|ask| completed(ask).outcome.metadata.content_type = Some("x".repeat(9000))),
        "metadata"
    );
    assert_eq!(
        field(|ask| {
            let (since, until, checkpoint) = (LogTime(NOW), LogTime(NOW + 1), vec![0; 5000].into());
            let open = PortableOpen { since, until, is_void: false, is_marked: false, checkpoint };
            ask.record.state = PortableState::Open(open);
        }),
        "checkpoint"
    );
}

#[test]
fn a_running_claim_is_exported_as_a_doubt_if_its_policy_needs_no_mark() {
    let mut world = World::new();
    world.grant(1, &claim_with(1, |claim| claim.terms.on_lapse = OnLapse::AlwaysInDoubt));
    assert_eq!(exported(&world, 1).unwrap().state.kind(), StateKind::InDoubt);
}

#[test]
fn the_next_attempt_gets_checkpoint_and_mark_after_an_export_too() {
    for revision in [None, Revision::new(7, None).ok()] {
        let claim = |call| {
            claim_with(call, |claim| {
                (claim.revision, claim.terms.on_lapse) = (revision, OnLapse::AlwaysTakeover)
            })
        };
        let mut source = World::new();
        let token = source.grant(NOW, &claim(1));
        let mut marked = mark(token, 1);
        let Verb::Renew(renew) = &mut marked.verb else { panic!() };
        renew.checkpoint = Some(b"half".to_vec().into());
        source.run(NOW, &marked);
        let (later, mut target) = (NOW + LEASE, World::new());
        let record = exported(&source, later).unwrap();
        assert_eq!(target.run(later, &import(&record)), Reply::Imported(StateKind::Open));
        assert_eq!(exported(&target, later), Some(record));
        for mut world in [source, target] {
            let Reply::Granted(next) = world.run(later, &claim(2)) else { panic!() };
            assert_eq!(
                (next.attempt, next.prior_mark, next.checkpoint),
                (2, true, Some(b"half".to_vec().into()))
            );
        }
    }
}
