//! F12: flows after a restore, an import or a failover.

use super::cluster::*;
use crate::regions::pair::{EU, US};
use crate::world::{address, success};
use hapax_core::flow::FlowAsk;
use hapax_core::request::ImportAsk;
use hapax_core::{Ask, LogTime, Reply, Revision, StateKind, Token};

/// A flow whose first step has succeeded, and that stands still.
fn charged(mut cluster: Cluster) -> Cluster {
    let token = cluster.grant();
    cluster.step(token, 0, None, begin("a", REPEAT));
    cluster.step(token, 1, ok("ch_1"), release());
    cluster
}

/// What a flow that was resumed does about its second step.
fn second_step(cluster: &Cluster, next: hapax_core::flow::Next) -> String {
    let mut cluster = cluster.clone();
    let token = cluster.grant();
    cluster.step(token, 1, None, next)
}

#[test]
fn f12_a_restored_flow_is_in_doubt_and_its_later_steps_count_as_begun() {
    for is_gap_closed in [false, true] {
        let mut cluster = charged(Cluster::new());
        cluster.restore(&cluster.clone());
        if is_gap_closed {
            cluster.close_gap();
        }
        assert_eq!(told(&cluster.claim(FlowAsk::Steps)), "wholly in doubt");
        assert!(!cluster.record().unwrap().is_only_suspect(), "no import has its lost steps");
        assert_eq!(told(&cluster.resolve(Some("a"), None)), "invalid step");
        assert_eq!(cluster.resolve(None, None), Reply::Resolved);

        assert_eq!(second_step(&cluster, transaction("b")), "run");
        assert_eq!(second_step(&cluster, begin("b", REPEAT)), "run");
        assert_eq!(second_step(&cluster, begin("b", LOOKUP)), "unfinished");
        assert_eq!(second_step(&cluster, begin("b", PLAIN)), "in doubt at b");
        cluster.wait(START + WINDOW - cluster.now);
        assert_eq!(second_step(&cluster, begin("b", REPEAT)), "in doubt at b");
    }
}

#[test]
fn a_verdict_on_a_step_from_before_a_loss_needs_the_whole_flow_resumed() {
    let mut cluster = Cluster::new();
    let token = cluster.grant();
    cluster.step(token, 0, None, begin("mail", PLAIN));
    cluster.wait(LEASE);
    cluster.restore(&cluster.clone());

    assert_eq!(told(&cluster.resolve(Some("mail"), Some(success()))), "invalid step");
    assert_eq!(cluster.resolve(None, None), Reply::Resolved);
    assert_eq!(cluster.resolve(Some("mail"), Some(success())), Reply::Resolved);
    assert_eq!(second_step(&cluster, begin("sms", PLAIN)), "in doubt at sms");
}

#[test]
fn a_holder_from_before_a_restore_begins_nothing() {
    let mut cluster = Cluster::new();
    let token = cluster.grant();
    cluster.step(token, 0, None, begin("a", PLAIN));
    cluster.restore(&cluster.clone());

    assert_eq!(cluster.clone().step(token, 3, ok("c"), begin("d", PLAIN)), "wholly in doubt");
    assert_eq!(cluster.step(token, 1, ok("sent"), begin("b", PLAIN)), "wholly in doubt");
    cluster.resolve(None, None);
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", PLAIN)), "replay sent");
}

#[test]
fn only_a_one_step_form_that_is_safe_to_repeat_runs_in_a_gap() {
    let claim = |form, sent_ago: Option<u64>, revision: Option<u64>| {
        let mut cluster = Cluster::new();
        cluster.restore(&Cluster::new());
        told(&cluster.claim_with(Some(form), |ask| {
            ask.first_sent = sent_ago.map(|ago| LogTime(START - ago));
            ask.revision = revision.map(|number| Revision::new(number, None).unwrap());
        }))
    };
    let repeat = FlowAsk::RepeatWithin(WINDOW);
    assert_eq!(claim(FlowAsk::Transaction, None, None), "granted");
    assert_eq!(claim(FlowAsk::Transaction, Some(1), Some(3)), "in_doubt");
    assert_eq!(claim(repeat, Some(WINDOW / 2), None), "granted");
    assert_eq!(claim(repeat, Some(WINDOW), None), "in_doubt");
    assert_eq!(claim(repeat, None, None), "unavailable gap");
    assert_eq!(claim(FlowAsk::Steps, Some(1), None), "wholly in doubt");
    assert_eq!(claim(FlowAsk::Steps, None, None), "unavailable gap");
}

#[test]
fn an_imported_flow_keeps_its_journal_and_is_in_doubt() {
    let source = charged(Cluster::new());
    let record = source.stored().unwrap().portable(LogTime(source.now)).unwrap();
    let import = Ask::Import(ImportAsk { address: address(), record, remember_ms: None, dry_run: false });

    let mut cluster = Cluster::new();
    assert_eq!(cluster.send(import.clone()), Reply::Imported(StateKind::InDoubt));
    assert_eq!(told(&cluster.claim(FlowAsk::Steps)), "wholly in doubt");
    cluster.resolve(None, None);
    assert_eq!(told(&cluster.send(import.clone())), "exists", "an operator has answered it");

    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", REPEAT)), "replay ch_1");
    assert_eq!(cluster.step(token, 1, None, begin("b", PLAIN)), "in doubt at b");

    // The same flow elsewhere may have gone further than this one.
    let mut other = charged(Cluster::new());
    assert_eq!(other.send(import), Reply::Imported(StateKind::InDoubt));
}

#[test]
fn a_flow_goes_on_by_itself_once_the_old_home_has_sent_its_steps() {
    let mut cluster = charged(Cluster::with_regions());
    cluster.regions.as_mut().unwrap().ship(EU);
    let token = cluster.grant();
    cluster.step(token, 1, None, begin("mail", PLAIN));
    cluster.step(token, 2, ok("sent"), release());

    cluster.fail_over();
    assert_eq!(told(&cluster.claim(FlowAsk::Steps)), "wholly in doubt");
    cluster.regions.as_mut().unwrap().heal();
    assert_eq!(second_step(&cluster, begin("mail", PLAIN)), "replay sent");
}

#[test]
fn a_holder_goes_on_across_a_handover() {
    let mut cluster = Cluster::with_regions();
    let token = cluster.grant();
    cluster.step(token, 0, None, begin("a", PLAIN));
    cluster.regions.as_mut().unwrap().hand_over();
    assert_eq!(cluster.step(token, 1, ok("sent"), begin("b", PLAIN)), "run");
}

#[test]
fn a_region_of_the_last_release_gets_a_plain_doubt_and_no_new_flow() {
    let mut cluster = charged(Cluster::with_regions());
    let pair = cluster.regions.as_mut().unwrap();
    pair[EU].route.format = 4;
    pair[EU].publish();
    pair.ship(EU);

    let copy = pair[US].record(&address()).unwrap();
    assert!(!copy.needs_format_5() && copy.state.kind() == StateKind::InDoubt && copy.token != Token::NONE);
    assert!(told(&cluster.claim(FlowAsk::Steps)).starts_with("version"));
}
