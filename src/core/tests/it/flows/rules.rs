//! The rules F1 to F11, verdicts, workers and limits.

use super::cluster::*;
use crate::world::{self, address, address_of, fingerprint, omitted, outcome, success};
use hapax_core::command::ForgetMode;
use hapax_core::flow::{Begin, FlowAsk, LookedUp, Next, Provider, StepEnd, StepKey, StepKind, StepReply};
use hapax_core::request::{CompleteAsk, ForgetAsk, ReleaseAsk};
use hapax_core::{
    Ask, HolderName, LogTime, Mode, OnLapse, OutcomeClass, ReadRights, Reason, Reply, Revision, StateKind,
    Token, ViewLevel,
};

/// A flow whose holder has begun the step `a`.
fn begun(provider: Provider) -> (Cluster, Token) {
    let mut cluster = Cluster::new();
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", provider)), "run");
    (cluster, token)
}

/// The same once that holder has died, with the token of the next.
fn taken_over(provider: Provider) -> (Cluster, Token) {
    let (mut cluster, _) = begun(provider);
    cluster.wait(LEASE);
    let token = cluster.grant();
    (cluster, token)
}

fn looked_up(provider: Provider, answer: LookedUp) -> Next {
    Next::Begin(Begin { looked_up: Some(answer), ..reached("a", StepKind::Step, provider) })
}

fn revision(number: u64) -> Option<Revision> {
    Some(Revision::new(number, None).unwrap())
}

#[test]
fn a_later_attempt_gets_the_stored_results_and_goes_on() {
    let (mut cluster, first) = begun(REPEAT);
    assert_eq!(cluster.step(first, 1, ok("ch_1"), transaction("b")), "run");
    cluster.wait(LEASE);

    let second = cluster.grant();
    assert_eq!(cluster.step(second, 0, None, Next::Arguments), "[991]");
    assert_eq!(cluster.step(second, 0, None, begin("a", REPEAT)), "replay ch_1");
    assert_eq!(cluster.step(second, 1, None, transaction("b")), "run");
    assert_eq!(cluster.step(second, 2, ok("row"), complete()), "completed");
    assert_eq!(cluster.step(second, 2, ok("row"), complete()), "already_completed");
    assert_eq!(told(&cluster.claim(FlowAsk::Steps)), "replayed");
    assert!(!cluster.record().unwrap().needs_format_5(), "arguments and steps go with the end");
}

#[test]
fn a_steps_key_follows_from_address_revision_and_name() {
    let key = |address, revision, name| StepKey::of(&address, revision, name).to_string();
    assert_eq!(key(address(), None, "psp"), "93c78570-3df0-4823-8673-6da924d6c268");
    assert_eq!(key(address(), Some(7), ""), "c693fa18-0fba-4bd5-9281-0e4793b48592");
    assert_ne!(key(address_of("t", "o", "k1"), None, "a"), key(address_of("t", "o", "k"), Some(1), "a"));

    let (mut cluster, token) = begun(REPEAT);
    let run = Reply::Step(Box::new(StepReply::Run(StepKey::of(&address(), None, "b"))));
    assert_eq!(cluster.call(token, 1, ok("x"), begin("b", PLAIN)), run);
}

#[test]
fn f1_a_holder_without_a_lease_begins_nothing_but_its_end_is_kept() {
    let (mut cluster, first) = begun(PLAIN);
    cluster.wait(LEASE);
    assert_eq!(cluster.step(first, 1, ok("sent"), begin("b", PLAIN)), "unfinished");

    let second = cluster.grant();
    assert_eq!(cluster.step(first, 1, ok("sent"), begin("b", PLAIN)), "fenced");
    assert_eq!(cluster.step(second, 0, None, begin("a", PLAIN)), "replay sent");
}

#[test]
fn f2_a_plain_step_is_in_doubt_whatever_the_policy_says() {
    let mut cluster = Cluster::new();
    (cluster.policy.mode, cluster.policy.on_lapse) = (Mode::Off, OnLapse::AlwaysTakeover);
    let token = cluster.grant();
    cluster.step(token, 0, None, begin("mail", PLAIN));
    cluster.wait(LEASE);
    assert_eq!(told(&cluster.claim(FlowAsk::Steps)), "in doubt at mail");
    assert_eq!(cluster.stored().unwrap().doubt_begins_at(), Some(LogTime(START + LEASE)));

    // Its holder may still finish.
    assert_eq!(cluster.step(token, 1, ok("sent"), complete()), "completed");
}

#[test]
fn f3_the_window_counts_from_the_first_begin_by_either_clock() {
    let (mut cluster, second) = taken_over(REPEAT);
    cluster.wait(LEASE / 2);
    assert_eq!(cluster.step(second, 0, None, begin("a", REPEAT)), "run");

    let mut held = cluster.clone();
    held.wait(LEASE);
    held.wall_ahead = WINDOW;
    cluster.wait(START + WINDOW - cluster.now);
    for mut cluster in [cluster, held] {
        let third = cluster.grant();
        let longer = Provider { repeat_within_ms: Some(YEAR), ..REPEAT };
        assert_eq!(cluster.step(third, 0, None, begin("a", longer)), "in doubt at a");
    }
}

#[test]
fn f4_nothing_happened_vouches_only_for_its_own_attempt() {
    let (mut cluster, token) = begun(REPEAT);
    assert_eq!(cluster.step(token, 1, nothing(), begin("fallback", PLAIN)), "run");

    let (mut cluster, token) = taken_over(REPEAT);
    cluster.step(token, 0, None, begin("a", REPEAT));
    assert_eq!(cluster.step(token, 1, nothing(), begin("fallback", PLAIN)), "unfinished");
}

#[test]
fn f7_nothing_follows_an_open_step() {
    for next in [begin("b", PLAIN), complete(), release()] {
        let (mut cluster, token) = begun(REPEAT);
        assert_eq!(cluster.step(token, 1, None, next.clone()), "unfinished");
        assert_eq!(cluster.step(token, 1, None, next), "unfinished", "a repeated call gets the same");
        assert_eq!(cluster.record().unwrap().flow.unwrap().steps.len(), 1);
    }

    let (mut cluster, token) = begun(REPEAT);
    let plain =
        Ask::Complete(CompleteAsk { address: address(), token, outcome: success(), retention_ms: None });
    assert_eq!(told(&cluster.send(plain)), "invalid token");
    assert_eq!(
        told(&cluster.send(Ask::Release(ReleaseAsk { address: address(), token, reason: None }))),
        "released"
    );
    assert!(cluster.record().unwrap().unfinished().is_some());
}

#[test]
fn f8_a_failure_is_replayed_once_the_flow_has_gone_past_it() {
    let (mut cluster, token) = begun(PLAIN);
    assert_eq!(cluster.step(token, 1, nothing(), release()), "unfinished");
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", PLAIN)), "run");
    assert_eq!(cluster.step(token, 1, nothing(), transaction("fallback")), "run");

    cluster.wait(LEASE);
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", PLAIN)), "fail: no connection");
}

#[test]
fn f9_a_lookup_waits_from_the_end_of_the_last_attempt() {
    let (mut cluster, token) = taken_over(LOOKUP);
    assert_eq!(cluster.step(token, 0, None, begin("a", LOOKUP)), "unfinished");
    assert_eq!(cluster.record().unwrap().standstill().unwrap().due_at, Some(LogTime(START + LEASE + AFTER)));

    cluster.wait(AFTER - 1);
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", LOOKUP)), "unfinished");

    cluster.wait(1);
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", LOOKUP)), "look up");
    assert_eq!(cluster.clone().step(token, 1, ok("found"), complete()), "completed");
    assert_eq!(cluster.clone().step(token, 0, None, looked_up(LOOKUP, LookedUp::Unknown)), "unfinished");
    assert_eq!(cluster.step(token, 0, None, looked_up(LOOKUP, LookedUp::Nothing)), "run");
}

#[test]
fn a_lookup_is_asked_within_the_window_although_repeats_go_on() {
    let (mut cluster, mut token) = taken_over(BOTH);
    while cluster.now < START + AFTER {
        assert_eq!(cluster.step(token, 0, None, begin("a", BOTH)), "run");
        cluster.wait(LEASE);
        token = cluster.grant();
    }
    assert_eq!(cluster.step(token, 0, None, begin("a", BOTH)), "look up");

    // So early, "nothing" does not vouch for the earlier calls.
    assert_eq!(cluster.step(token, 0, None, looked_up(BOTH, LookedUp::Nothing)), "run");
    assert_eq!(cluster.step(token, 1, nothing(), begin("fallback", PLAIN)), "unfinished");
}

#[test]
fn a_refused_repeat_counts_only_after_the_lookup() {
    let (mut cluster, token) = taken_over(BOTH);
    cluster.step(token, 0, None, begin("a", BOTH));
    assert_eq!(
        cluster.step(token, 1, refused(), finish(OutcomeClass::Rejected, "declined", true)),
        "unfinished"
    );

    cluster.wait(AFTER);
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", BOTH)), "look up");
    assert_eq!(cluster.step(token, 0, None, looked_up(BOTH, LookedUp::Nothing)), "run");
    assert_eq!(
        cluster.step(token, 1, refused(), finish(OutcomeClass::Rejected, "declined", true)),
        "completed"
    );
}

#[test]
fn f10_changed_code_blocks_the_flow_until_fitting_code_comes() {
    let (mut cluster, token) = begun(REPEAT);
    cluster.step(token, 1, ok("ch_1"), release());

    let token = cluster.grant();
    let renamed = "blocked: the code has the step `b` where the journal has the step `a`";
    assert_eq!(cluster.step(token, 0, None, begin("b", REPEAT)), renamed);
    let token = cluster.grant();
    assert!(
        cluster
            .step(token, 0, None, transaction("a"))
            .starts_with("blocked: the code has the transaction `a`")
    );
    let token = cluster.grant();
    assert_eq!(
        cluster.step(token, 0, None, complete()),
        "blocked: the code has ended where the journal has the step `a`"
    );
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 1, None, begin("a", REPEAT)), "blocked: two steps have the name `a`");
    assert!(cluster.record().unwrap().standstill().unwrap().is_blocked);

    let token = cluster.grant();
    assert_eq!(cluster.step(token, 1, None, complete()), "completed");
}

#[test]
fn f11_an_unfinished_flow_never_expires_and_lets_nothing_else_in() {
    let mut cluster = Cluster::new();
    let token =
        world::granted(&cluster.claim_with(Some(FlowAsk::Steps), |ask| ask.revision = revision(5))).token;
    cluster.step(token, 0, None, transaction("row"));
    cluster.step(token, 1, nothing(), release());
    cluster.wait(9 * YEAR);

    assert_eq!(cluster.stored().unwrap().absent_at(), None);
    let mut claim = |flow, number, request| {
        told(&cluster.claim_with(flow, |ask| {
            (ask.revision, ask.fingerprint) = (revision(number), Some(fingerprint(request)))
        }))
    };
    assert_eq!(claim(Some(FlowAsk::Steps), 6, 1), "in_flight");
    assert_eq!(claim(Some(FlowAsk::Steps), 5, 2), "mismatch");
    assert_eq!(claim(Some(FlowAsk::Transaction), 5, 1), "in_flight");
    assert_eq!(claim(None, 5, 1), "in_flight");
    assert_eq!(claim(Some(FlowAsk::Steps), 5, 1), "granted");
}

#[test]
fn a_failure_before_the_first_effect_releases_the_key_and_keeps_no_arguments() {
    let mut cluster = Cluster::new();
    let token = cluster.grant();
    cluster.step(token, 0, None, Next::Begin(reached("price", StepKind::Read, PLAIN)));
    assert_eq!(cluster.step(token, 1, ok("12"), release()), "released");

    let record = cluster.record().unwrap();
    assert_eq!((record.standstill(), record.payload_bytes()), (None, 0));
    assert_eq!(told(&cluster.claim(FlowAsk::Resume(token))), "changed");
    assert_eq!(told(&cluster.claim_with(None, |ask| ask.fingerprint = Some(fingerprint(2)))), "granted");
}

#[test]
fn only_the_functions_own_refusal_hides_a_charge() {
    let refuse = |first: Next, is_of_step| {
        let mut cluster = Cluster::new();
        let token = cluster.grant();
        cluster.step(token, 0, None, first);
        cluster.step(token, 1, ok("done"), transaction("b"));
        cluster.step(token, 2, refused(), finish(OutcomeClass::Rejected, "declined", is_of_step))
    };
    assert_eq!(refuse(transaction("a"), true), "completed");
    assert_eq!(refuse(begin("a", REPEAT), false), "completed");
    assert!(
        refuse(begin("a", REPEAT), true).starts_with("blocked: a step was refused after `a` has succeeded")
    );
}

#[test]
fn the_flow_goes_on_after_a_verdict_that_names_its_step() {
    let (mut cluster, first) = begun(PLAIN);
    cluster.wait(LEASE);
    assert_eq!(told(&cluster.send(Ask::Resolve(cluster.verdict(Some(success()))))), "invalid step");
    assert_eq!(told(&cluster.resolve(None, None)), "invalid step");
    assert_eq!(told(&cluster.resolve(Some("b"), None)), "not_in_doubt");

    let mut released = cluster.clone();
    for _ in 0..2 {
        assert_eq!(cluster.resolve(Some("a"), Some(success())), Reply::Resolved);
    }
    assert_eq!(told(&cluster.resolve(Some("a"), None)), "not_in_doubt", "it blocks nothing");
    assert_eq!(
        cluster.step(first, 1, refused(), complete()),
        "unfinished",
        "its result rests on another outcome"
    );
    let token = cluster.grant();
    assert_eq!(cluster.step(token, 0, None, begin("a", PLAIN)), "replay paid");

    assert_eq!(released.resolve(Some("a"), None), Reply::Resolved);
    let mut refuted = released.clone();
    let token = released.grant();
    assert_eq!(released.step(token, 0, None, begin("a", PLAIN)), "run");
    refuted.step(first, 1, ok("late"), release());
    let token = refuted.grant();
    assert_eq!(refuted.step(token, 0, None, begin("a", PLAIN)), "replay late");
}

#[test]
fn an_operator_can_end_or_erase_a_flow_but_not_decide_an_open_transaction() {
    let mut cluster = Cluster::new();
    let token = cluster.grant();
    cluster.step(token, 0, None, transaction("row"));
    assert_eq!(told(&cluster.resolve(None, Some(success()))), "not_in_doubt", "it is held");
    cluster.wait(LEASE);
    assert_eq!(told(&cluster.resolve(Some("row"), None)), "invalid step");

    let mut erased = cluster.clone();
    erased.send(Ask::Forget(ForgetAsk {
        address: address(),
        token,
        mode: ForgetMode::Erase,
        force: false,
        reason: Reason::default(),
    }));
    let record = erased.record().unwrap();
    assert!(record.is_erased_doubt() && record.flow.is_none());

    assert_eq!(cluster.resolve(None, Some(outcome(OutcomeClass::Rejected, "refunded"))), Reply::Resolved);
    assert_eq!(told(&cluster.claim(FlowAsk::Steps)), "replayed");
}

#[test]
fn a_result_that_cannot_be_stored_leaves_its_step_spent() {
    for result in [omitted(9), outcome(OutcomeClass::Success, &"x".repeat(200_000))] {
        let (mut cluster, token) = begun(PLAIN);
        assert!(
            cluster
                .step(token, 1, Some(StepEnd::Outcome(result)), begin("b", PLAIN))
                .starts_with("blocked: the step `a` has ended")
        );
        assert_eq!(told(&cluster.resolve(Some("a"), None)), "invalid verdict");
        assert_eq!(cluster.resolve(Some("a"), Some(success())), Reply::Resolved);

        let token = cluster.grant();
        assert_eq!(cluster.step(token, 1, None, begin("b", PLAIN)), "run");
    }
}

#[test]
fn a_step_that_does_not_fit_is_refused_before_it_begins() {
    let mut cluster = Cluster::new();
    let token = cluster.grant();
    let large = Begin { arguments: vec![b'1'; 129 << 10].into(), ..reached("a", StepKind::Step, PLAIN) };
    assert_eq!(cluster.step(token, 0, None, Next::Begin(large)), "too_large arguments");
    assert_eq!(cluster.step(token, 0, None, begin("a b", PLAIN)), "invalid name");
    assert_eq!(cluster.step(token, 1, None, begin("a", PLAIN)), "invalid position");

    for position in 0..64 {
        assert_eq!(cluster.step(token, position, ok(""), transaction(&format!("t{position}"))), "run");
    }
    let mut full = cluster.clone();
    assert!(
        cluster
            .step(token, 64, ok(""), transaction("more"))
            .starts_with("blocked: the step `more` is one more than the 64")
    );
    assert_eq!(full.step(token, 64, ok(""), complete()), "completed");

    let (mut cluster, token) = begun(PLAIN);
    cluster.policy.max_result_bytes = (5 + outcome(OutcomeClass::Success, "x").size_bytes()) as u64;
    assert!(
        cluster.step(token, 1, ok("x"), begin("b", PLAIN)).starts_with("blocked: the step `b` has no room")
    );
}

#[test]
fn a_worker_gets_only_the_flow_that_it_saw_and_may_read() {
    let (mut cluster, token) = begun(REPEAT);
    let resume = |cluster: &mut Cluster, token| {
        cluster.claim_with(Some(FlowAsk::Resume(token)), |ask| ask.fingerprint = None)
    };
    assert_eq!(told(&resume(&mut Cluster::new(), token)), "changed");
    assert_eq!(told(&resume(&mut cluster, token)), "changed", "it is held");

    cluster.wait(LEASE);
    cluster.client = "other";
    assert!(told(&resume(&mut cluster, token)).starts_with("forbidden"));
    cluster.reads = ReadRights::READER;
    assert_eq!(
        world::granted(&resume(&mut cluster, token)).flow.as_ref().unwrap().fingerprint,
        fingerprint(1)
    );

    // It compares the request that it has restored by claiming again.
    let nonce = cluster.record().unwrap().nonce;
    let mut again = |request| {
        told(&cluster.claim_with(Some(FlowAsk::Resume(token)), |ask| {
            (ask.nonce, ask.fingerprint) = (nonce, Some(fingerprint(request)))
        }))
    };
    assert_eq!([again(1), again(2)], ["granted", "mismatch"]);
    cluster.wait(LEASE);
    assert_eq!(told(&resume(&mut cluster, token)), "changed");
}

#[test]
fn pauses_grow_and_ten_lapses_leave_the_flow_to_an_operator() {
    let pause = |cluster: &Cluster| {
        cluster.record().unwrap().standstill().unwrap().due_at.map(|due| due.0 - cluster.now)
    };
    let (mut cluster, mut token) = begun(REPEAT);
    let mut pauses = Vec::new();
    for _ in 0..11 {
        cluster.step(token, 1, None, release());
        pauses.push(pause(&cluster).unwrap() / 1000);
        token = cluster.grant();
    }
    assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);

    let (mut cluster, _) = begun(REPEAT);
    cluster.wait(LEASE);
    assert_eq!(pause(&cluster), Some(0));
    for _ in 1..10 {
        assert!(pause(&cluster).is_some());
        cluster.grant();
        cluster.wait(LEASE);
    }
    assert_eq!(pause(&cluster), None);
    cluster.resolve(None, None);
    assert_eq!(pause(&cluster), Some(0));
}

#[test]
fn a_one_step_form_runs_again_at_once_and_only_its_window_ends_in_doubt() {
    for form in [FlowAsk::Transaction, FlowAsk::RepeatWithin(WINDOW)] {
        let mut cluster = Cluster::new();
        let release = |cluster: &mut Cluster| {
            cluster.send(Ask::Release(ReleaseAsk {
                address: address(),
                token: cluster.token(),
                reason: None,
            }))
        };
        cluster.claim(form);

        let mut vouched = cluster.clone();
        release(&mut vouched);
        assert_eq!(told(&vouched.claim_with(None, |ask| ask.fingerprint = Some(fingerprint(2)))), "granted");

        cluster.wait(LEASE);
        assert_eq!(told(&cluster.claim(form)), "granted");
        release(&mut cluster);
        assert_eq!(told(&cluster.claim_with(None, |_| ())), "in_flight", "F4");

        let mut held = cluster.clone();
        held.wall_ahead = WINDOW;
        cluster.wait(WINDOW);
        if form == FlowAsk::Transaction {
            assert_eq!(told(&cluster.clone().claim(form)), "granted");
            cluster.wait(YEAR);
            assert_eq!(cluster.record(), None);
            continue;
        }
        assert_eq!(cluster.stored().unwrap().doubt_begins_at(), Some(LogTime(START + WINDOW)));
        assert_eq!([told(&held.claim(form)), told(&cluster.claim(form))], ["in_doubt", "in_doubt"]);
        assert_eq!(cluster.send(Ask::Resolve(cluster.verdict(None))), Reply::Resolved);
        assert_eq!(told(&cluster.claim(form)), "granted");
    }
}

#[test]
fn a_record_names_its_holder_until_it_ends() {
    let mut cluster = Cluster::new();
    cluster.claim_with(None, |ask| ask.holder = Some(HolderName::new("web-1 pid 7").unwrap()));
    cluster.wait(LEASE);

    let view = cluster.stored().unwrap().view(LogTime(cluster.now), ViewLevel::Summary);
    let holder = view.detail.unwrap().holder.unwrap();
    assert_eq!(
        (view.state, holder.name.as_str(), holder.granted_at),
        (StateKind::InDoubt, "web-1 pid 7", LogTime(START))
    );

    cluster.send(Ask::Resolve(cluster.verdict(Some(success()))));
    assert_eq!(cluster.record().unwrap().holder, None);
}
