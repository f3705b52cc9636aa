//! From requests to commands: bounds, clamps and defaults, each named when it is broken.

use crate::world::*;
use hapax_core::command::{Claim, Command, FORMAT, ForgetMode, Verb, Verdict};
use hapax_core::policy::{DURATION_MAX_MS, FingerprintRule, Mode, OnLapse, PolicyRule};
use hapax_core::request::{
    Ask, ClaimAsk, CompleteAsk, CorrectAsk, ForgetAsk, GetAsk, ListAsk, ReleaseAsk, RenewAsk, ResolveAsk,
};
use hapax_core::{
    Address, Blob, Dated, ErrorCode, Fingerprint, Key, LogTime, Metadata, Operation, Outcome, OutcomeClass,
    Policies, Policy, PolicyTable, Prepared, Principal, QuotaLimits, ReadRights, Reason, Refusal, Reply,
    Request, Tenant, Token, prepare_request,
};

fn policy() -> Policy {
    Policy {
        max_result_bytes: 10,
        max_inflight: Some(7),
        max_records: Some(9),
        retention_rejected_ms: 50_000,
        ..Policy::default()
    }
}

fn prepare_with(policy: Policy, principal: &str, ask: Ask) -> Result<Prepared, Refusal> {
    let rule = PolicyRule { tenant: "acme".to_owned(), operation: None, policy };
    let table = PolicyTable { default: Policy::default(), rules: vec![rule] };
    let request = Request { not_after: Some(LogTime(5)), ask };
    prepare_request(
        &request,
        &Principal::new(principal).unwrap(),
        ReadRights::READER,
        &Policies::new(&table).unwrap(),
        FORMAT,
    )
}

fn prepare(ask: Ask) -> Result<Prepared, Refusal> {
    prepare_with(policy(), "", ask)
}

fn command_of(ask: Ask) -> Command {
    match prepare(ask).unwrap() {
        Prepared::Command { command, .. } => command,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn claim_ask() -> ClaimAsk {
    ClaimAsk {
        address: address(),
        fingerprint: Some(fingerprint(1)),
        fields: fields(&[("amount", 1)]),
        nonce: nonce(1),
        lease_ms: None,
        wait_ms: 0,
        first_sent: Some(LogTime(3)),
        label: None,
        trace: None,
        value: None,
        revision: None,
        mark: false,
        resumable: false,
        dated: None,
        is_lasting: false,
        flow: None,
        holder: None,
    }
}

pub(crate) fn renew_ask() -> RenewAsk {
    RenewAsk {
        address: address(),
        token: Token::from(5),
        seq: 1,
        lease_ms: None,
        checkpoint: None,
        mark: false,
    }
}

pub(crate) fn complete_ask(class: OutcomeClass, retention_ms: Option<u64>) -> CompleteAsk {
    let outcome = Outcome { class, result: "0123456789".into(), metadata: Metadata::default() };
    CompleteAsk { address: address(), token: Token::from(5), outcome, retention_ms }
}

#[test]
fn a_claim_carries_all_that_apply_needs() {
    let resolved =
        prepare_with(policy(), "ann", Ask::Claim(ClaimAsk { wait_ms: 9, resumable: true, ..claim_ask() }))
            .unwrap();
    let Prepared::Command { command, wait_ms, quota } = resolved else { panic!() };
    assert_eq!((command.format, command.principal.as_str()), (FORMAT, "ann"));
    assert_eq!((command.not_after, command.address), (Some(LogTime(5)), address()));
    assert_eq!((wait_ms, quota), (9, QuotaLimits { max_inflight: Some(7), max_records: Some(9) }));
    let Verb::Claim(claim) = command.verb else { panic!() };
    assert_eq!((claim.fingerprint, claim.nonce, claim.lease_ms), (fingerprint(1), nonce(1), 30_000));
    assert_eq!((claim.first_sent, claim.fields), (Some(LogTime(3)), fields(&[("amount", 1)])));
    assert!(claim.name_fields);
    assert_eq!(claim.terms, policy().terms());
    assert_eq!(claim.terms.max_hold_ms, policy().max_hold_ms);
    assert_eq!(claim.terms.memory_ms, policy().memory_ms);
    assert_eq!(claim.terms.abandoned_ms, policy().abandoned_ms);
    assert_eq!(claim.terms.retention_success_ms, policy().retention_success_ms);
}

fn claim_in(format: u8, policy: Policy, ask: ClaimAsk) -> Claim {
    let policies = Policies::new(&PolicyTable { default: policy, rules: Vec::new() }).unwrap();
    let request = Request { not_after: Some(LogTime(5)), ask: Ask::Claim(ask) };
    match prepare_request(&request, &Principal::default(), ReadRights::READER, &policies, format).unwrap() {
        Prepared::Command { command: Command { verb: Verb::Claim(claim), .. }, .. } => claim,
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_a_claim_that_knows_the_mark_or_a_policy_allows_a_takeover() {
    use OnLapse::{AlwaysInDoubt, AlwaysTakeover, TakeoverUnlessMarked};
    for (on_lapse, mark, resumable, expected) in [
        (TakeoverUnlessMarked, false, false, AlwaysInDoubt),
        (TakeoverUnlessMarked, true, false, TakeoverUnlessMarked),
        (TakeoverUnlessMarked, false, true, TakeoverUnlessMarked),
        (AlwaysTakeover, false, false, AlwaysTakeover),
        (AlwaysInDoubt, false, true, AlwaysInDoubt),
    ] {
        let claim =
            claim_in(FORMAT, Policy { on_lapse, ..policy() }, ClaimAsk { mark, resumable, ..claim_ask() });
        assert_eq!(claim.terms.on_lapse, expected, "{on_lapse:?} {mark} {resumable}");
    }
}

#[test]
fn a_lasting_key_gets_the_longest_memory_unless_the_policy_shortens_it() {
    let lasting = || ClaimAsk { is_lasting: true, ..claim_ask() };
    let claim = claim_in(FORMAT, policy(), lasting());
    assert_eq!(claim.terms.memory_ms, DURATION_MAX_MS);
    assert_eq!(
        claim.forgotten_at,
        Some(LogTime(3 + 8 * 86_400_000)),
        "an earlier record had the usual memory"
    );
    let longer = Policy { memory_ms: 30 * 86_400_000, ..policy() };
    assert_eq!(claim_in(FORMAT, longer, lasting()).terms.memory_ms, DURATION_MAX_MS);
    assert_eq!(claim_in(FORMAT, Policy { memory_ms: 9_000, ..policy() }, lasting()).terms.memory_ms, 9_000);
}

#[test]
fn until_all_nodes_know_format_5_a_claim_is_one_of_format_4() {
    let address = Address::new(
        &Tenant::new("acme").unwrap(),
        &Operation::new("pay").unwrap(),
        &Key::new("None").unwrap(),
    );
    let plain = ClaimAsk { address, ..claim_ask() };
    let dated = Some(Dated::Queued(LogTime(2)));
    let claim = claim_in(4, policy(), ClaimAsk { resumable: true, dated, is_lasting: true, ..plain.clone() });

    assert_eq!(claim, claim_in(4, policy(), plain));
    assert_eq!(claim.terms, policy().terms());
    assert!(Verb::Claim(claim).format() <= 4);
}

#[test]
fn leases_are_clamped() {
    let cases = [(None, 30_000), (Some(0), 1000), (Some(5000), 5000), (Some(u64::MAX), 3_600_000)];
    for (lease_ms, given) in cases {
        let command = command_of(Ask::Claim(ClaimAsk { lease_ms, ..claim_ask() }));
        let Verb::Claim(claim) = command.verb else { panic!() };
        assert_eq!(claim.lease_ms, given);
        let Verb::Renew(renew) = command_of(Ask::Renew(RenewAsk { lease_ms, ..renew_ask() })).verb else {
            panic!()
        };
        assert_eq!(renew.lease_ms, given);
    }
}

#[test]
fn retentions_are_the_class_s_or_clamped() {
    use OutcomeClass::{Error, Rejected, Success};
    let day = 86_400_000;
    let cases = [
        (Success, None, day),
        (Rejected, None, 50_000),
        (Error, None, 300_000),
        (Error, Some(1), 1000),
        (Success, Some(77_000), 77_000),
        (Success, Some(hapax_core::Retention::AtLeast(77_000).to_request()), day),
        (Success, Some(hapax_core::Retention::AtLeast(31 * day).to_request()), 31 * day),
        (Success, Some(u64::MAX), 365 * day),
    ];
    for (class, asked, given) in cases {
        let Verb::Complete(complete) = command_of(Ask::Complete(complete_ask(class, asked))).verb else {
            panic!()
        };
        assert_eq!(complete.retention_ms, given);
        let ask = ResolveAsk {
            address: address(),
            token: Token::from(5),
            outcome: Some(complete_ask(class, None).outcome),
            retention_ms: asked,
            reason: Reason::default(),
        };
        let Verb::Resolve(resolve) = command_of(Ask::Resolve(ask)).verb else { panic!() };
        let Verdict::Complete(verdict) = resolve.verdict else { panic!() };
        assert_eq!(verdict.retention_ms, given);
    }
}

fn refused(result: Result<Prepared, Refusal>, code: ErrorCode, field: &str) {
    let refusal = result.unwrap_err();
    assert_eq!((refusal.code, refusal.field.as_deref(), refusal.definite), (code, Some(field), true));
}

#[test]
fn what_is_too_large_is_refused_by_its_field() {
    let too_large = |ask, field| refused(prepare(ask), ErrorCode::TooLarge, field);
    let mut long = complete_ask(OutcomeClass::Success, None);
    assert!(prepare(Ask::Complete(long.clone())).is_ok(), "exactly as long as allowed");
    long.outcome.result = "0123456789a".into();
    too_large(Ask::Complete(long.clone()), "result");
    let resolve_ask = |outcome| ResolveAsk {
        address: address(),
        token: Token::from(5),
        outcome: Some(outcome),
        retention_ms: None,
        reason: Reason::default(),
    };
    too_large(Ask::Resolve(resolve_ask(long.outcome)), "result");

    let mut wordy = complete_ask(OutcomeClass::Success, None);
    let header = |length: usize| vec![("h".to_owned(), "v".repeat(length))];
    // Status (2), the header's name (1) and overhead (2) leave 8187 of 8192.
    wordy.outcome.metadata.headers = header(8187);
    assert!(prepare(Ask::Complete(wordy.clone())).is_ok());
    wordy.outcome.metadata.headers = header(8188);
    too_large(Ask::Complete(wordy.clone()), "metadata");
    too_large(Ask::Resolve(resolve_ask(wordy.outcome)), "metadata");

    let point = |length: usize| RenewAsk { checkpoint: Some(Blob::from(vec![0; length])), ..renew_ask() };
    assert!(prepare(Ask::Renew(point(4096))).is_ok());
    too_large(Ask::Renew(point(4097)), "checkpoint");
}

#[test]
fn a_missing_fingerprint_is_invalid_empty_or_a_shadow_as_policy_says() {
    let ask = || Ask::Claim(ClaimAsk { fingerprint: None, ..claim_ask() });
    refused(prepare(ask()), ErrorCode::Invalid, "fingerprint");
    let empty = |policy| match prepare_with(policy, "", ask()).unwrap() {
        Prepared::Command { command, .. } => match command.verb {
            Verb::Claim(claim) => assert_eq!(claim.fingerprint, Fingerprint::EMPTY),
            other => panic!("{other:?}"),
        },
        other => panic!("{other:?}"),
    };
    empty(Policy { fingerprint: FingerprintRule::Optional, ..policy() });
    empty(Policy { mode: Mode::Off, ..policy() });
    empty(Policy { mode: Mode::Observe, fingerprint: FingerprintRule::Optional, ..policy() });
    let observed = prepare_with(Policy { mode: Mode::Observe, ..policy() }, "", ask()).unwrap();
    let Prepared::Answer(reply) = observed else { panic!("{observed:?}") };
    assert!(granted(&reply).token.is_none());
    let Some(Reply::Error(refusal)) = granted(&reply).shadow_of.as_deref() else { panic!("{reply:?}") };
    assert_eq!((refusal.code, refusal.field.as_deref()), (ErrorCode::Invalid, Some("fingerprint")));
}

#[test]
fn a_given_fingerprint_is_kept_in_every_mode() {
    for mode in [Mode::Enforce, Mode::Observe, Mode::Off] {
        let resolved = prepare_with(Policy { mode, ..policy() }, "", Ask::Claim(claim_ask())).unwrap();
        let Prepared::Command { command, .. } = resolved else { panic!() };
        let Verb::Claim(claim) = command.verb else { panic!() };
        assert_eq!((claim.fingerprint, claim.terms.mode), (fingerprint(1), mode));
    }
}

#[test]
fn a_renewal_numbered_zero_can_carry_nothing() {
    let zero = || RenewAsk { seq: 0, ..renew_ask() };
    assert!(prepare(Ask::Renew(zero())).is_ok());
    refused(prepare(Ask::Renew(RenewAsk { mark: true, ..zero() })), ErrorCode::Invalid, "seq");
    let point = RenewAsk { checkpoint: Some(Blob::default()), ..zero() };
    refused(prepare(Ask::Renew(point)), ErrorCode::Invalid, "seq");
}

#[test]
fn the_other_verbs_pass_through() {
    let token = Token::from(5);
    let reason = Reason::new("because").unwrap();
    let renew = RenewAsk { seq: 4, mark: true, checkpoint: Some(Blob::from("p")), ..renew_ask() };
    let Verb::Renew(renewed) = command_of(Ask::Renew(renew)).verb else { panic!() };
    assert_eq!((renewed.token, renewed.seq, renewed.mark), (token, 4, true));
    assert_eq!(renewed.checkpoint, Some(Blob::from("p")));
    let release = ReleaseAsk { address: address(), token, reason: Some(reason.clone()) };
    let Verb::Release(released) = command_of(Ask::Release(release)).verb else { panic!() };
    assert_eq!((released.token, released.reason), (token, Some(reason.clone())));
    let forget =
        ForgetAsk { address: address(), token, mode: ForgetMode::Reset, force: true, reason: reason.clone() };
    let resolved = prepare(Ask::Forget(forget)).unwrap();
    let Prepared::Command { command, wait_ms, quota } = resolved else { panic!() };
    assert_eq!((wait_ms, quota), (0, QuotaLimits::default()));
    let Verb::Forget(forgot) = command.verb else { panic!() };
    assert_eq!((forgot.token, forgot.mode, forgot.force), (token, ForgetMode::Reset, true));
    let ask =
        ResolveAsk { address: address(), token, outcome: None, retention_ms: None, reason: reason.clone() };
    let Verb::Resolve(resolved) = command_of(Ask::Resolve(ask)).verb else { panic!() };
    assert_eq!((resolved.verdict, resolved.reason), (Verdict::Release, reason));
}

pub(crate) fn correct_ask(outcome: Outcome) -> CorrectAsk {
    CorrectAsk {
        address: address(),
        token: Token::from(5),
        replaces: [9; 16],
        outcome,
        retention_ms: None,
        reason: Reason::new("the ledger was misread").unwrap(),
    }
}

#[test]
fn a_correction_is_a_resolve_that_names_what_is_wrong() {
    let outcome = complete_ask(OutcomeClass::Rejected, None).outcome;
    let Verb::Resolve(resolve) = command_of(Ask::Correct(correct_ask(outcome.clone()))).verb else {
        panic!()
    };
    let Verdict::Correct(correction) = resolve.verdict else { panic!() };
    assert_eq!((correction.replaces, correction.complete.outcome), ([9; 16], outcome.clone()));
    assert_eq!(correction.complete.retention_ms, 50_000);
    assert_eq!(resolve.reason.as_str(), "the ledger was misread");
    let long = Outcome { result: "0123456789a".into(), ..outcome };
    refused(prepare_with(policy(), "", Ask::Correct(correct_ask(long))), ErrorCode::TooLarge, "result");
}

#[test]
fn an_omitted_result_is_never_too_large() {
    let mut ask = complete_ask(OutcomeClass::Success, None);
    ask.outcome.result = omitted(u64::MAX).result;
    let Verb::Complete(complete) = command_of(Ask::Complete(ask.clone())).verb else { panic!() };
    assert_eq!(complete.outcome, ask.outcome);
}

/// While a node of the previous version may still be a member, what it knows goes on in the form
/// that it knows, and the rest is refused with a reason.
#[test]
fn what_a_node_of_the_cluster_does_not_know_is_refused_and_the_rest_goes_on() {
    let token = Token::from(5);
    let omits = omitted(7);
    let complete = |outcome| CompleteAsk { outcome, ..complete_ask(OutcomeClass::Success, None) };
    let resolve = |outcome| {
        let (retention_ms, reason) = (None, Reason::default());
        Ask::Resolve(ResolveAsk { address: address(), token, outcome: Some(outcome), retention_ms, reason })
    };
    let release = || ReleaseAsk { address: address(), token, reason: None };
    let resolved = |ask: &Ask, format| {
        let request = Request { not_after: None, ask: ask.clone() };
        let policies = Policies::new(&PolicyTable::default()).unwrap();
        prepare_request(&request, &Principal::default(), ReadRights::READER, &policies, format)
    };
    let new = [
        Ask::Complete(complete(omits.clone())),
        resolve(omits.clone()),
        Ask::ReleaseUnknown(release()),
        Ask::Correct(correct_ask(success())),
    ];
    for ask in new {
        let refusal = resolved(&ask, 1).unwrap_err();
        assert_eq!((refusal.code, refusal.definite), (ErrorCode::Version, true), "{ask:?}");
        assert!(resolved(&ask, 2).is_ok(), "{ask:?}");
    }
    let known = [
        Ask::Claim(claim_ask()),
        Ask::Renew(renew_ask()),
        Ask::Complete(complete(success())),
        resolve(success()),
        Ask::Release(release()),
    ];
    for (ask, format) in known.iter().flat_map(|ask| [(ask, 1), (ask, 2)]) {
        let Prepared::Command { command, .. } = resolved(ask, format).unwrap() else { panic!() };
        assert_eq!(command.format, format, "{ask:?}");
    }
}

#[test]
fn waits_are_clamped_to_a_minute() {
    let claim = Ask::Claim(ClaimAsk { wait_ms: u64::MAX, ..claim_ask() });
    let Prepared::Command { wait_ms, .. } = prepare(claim).unwrap() else { panic!() };
    assert_eq!(wait_ms, 60_000);
    let get = GetAsk { address: address(), fingerprint: None, wait_ms: u64::MAX, stale: true };
    let Prepared::Get { wait_ms, stale, .. } = prepare(Ask::Get(get)).unwrap() else { panic!() };
    assert_eq!((wait_ms, stale), (60_000, true));
}

#[test]
fn a_listing_is_bounded_and_goes_on_only_inside_its_range() {
    let list = |limit, after: Option<(&str, &str)>| {
        Ask::List(ListAsk {
            shard: 3,
            tenants: Tenant::new("acme").unwrap().into(),
            operation: Some(Operation::new("pay").unwrap()),
            state: None,
            after: after.map(|(tenant, operation)| address_of(tenant, operation, "k")),
            limit,
        })
    };
    for (asked, given) in [(0, 1), (10, 10), (1000, 1000), (u32::MAX, 1000)] {
        let Prepared::List(ask) = prepare(list(asked, Some(("acme", "pay")))).unwrap() else { panic!() };
        assert_eq!((ask.limit, ask.shard), (given, 3));
    }
    assert!(prepare(list(1, None)).is_ok(), "the first page");
    refused(prepare(list(1, Some(("acme", "refund")))), ErrorCode::Invalid, "after");
    refused(prepare(list(1, Some(("zeta", "pay")))), ErrorCode::Invalid, "after");
    let all = Ask::List(ListAsk {
        shard: 0,
        tenants: Tenant::new("acme").unwrap().into(),
        operation: None,
        state: None,
        after: Some(address_of("acme", "refund", "k")),
        limit: 1,
    });
    assert!(prepare(all).is_ok());
}

#[test]
fn a_listing_of_all_tenants_continues_anywhere_and_needs_nodes_that_know_it() {
    let all = ListAsk { after: Some(address_of("zeta", "pay", "k")), ..ListAsk::of_all_tenants(0) };
    assert!(matches!(prepare(Ask::List(all.clone())), Ok(Prepared::List(ask)) if ask == all));
    assert_eq!(Ask::List(all).check_format(2).unwrap_err().code, ErrorCode::Version);
    let of_meta = Ask::List(ListAsk::of_all_tenants(hapax_core::META_SHARD));
    refused(prepare(of_meta), ErrorCode::Invalid, "shard");
}
