//! The bytes on disk and in the log. A golden value that changes means that old data can no longer be read.

use crate::records_support::{address, batch, claim, command, complete, release, renew, terms};
use hapax_core::command::{
    Correction, Forget, ForgetMode, Import, Release, Resolve, Verdict, VerdictComplete,
};
use hapax_core::record::{
    Claimed, Completed, History, InDoubt, Matching, Open, OpenCause, Prior, Resolution, Spent,
};
use hapax_core::seen_doubt::{IfUnchanged, SeenDoubt};
use hapax_core::{
    Batch, Blob, Command, FieldDigest, Fields, Fingerprint, Label, LogTime, Metadata, Money, Nonce, Omitted,
    Outcome, OutcomeClass, Payload, Principal, Reason, Record, Revision, Revisions, State, Terms, Token,
    Trace, Verb, content_digest,
};
use hapax_store::codec::CodecError;
use hapax_store::codec::batch::{command_bytes_max, decode_batch, encode_batch};
use hapax_store::codec::meta::{decode_meta, encode_meta};
use hapax_store::codec::record::{RowForm, decode_record, encode_record};
use hapax_store::log::LogPosition;
use hapax_store::records::AppliedMeta;
use proptest::prelude::*;

pub(crate) fn outcome() -> Outcome {
    let metadata = Metadata {
        content_type: Some("text/plain".to_owned()),
        status: Some(201),
        headers: vec![("etag".to_owned(), "7".to_owned())],
    };
    Outcome { class: OutcomeClass::Rejected, result: "declined".into(), metadata }
}

fn omitted() -> Outcome {
    let result = Payload::Omitted(Omitted { length: 300_000, digest: [0xCD; 32] });
    Outcome { result, ..outcome() }
}

pub(crate) fn record(state: State) -> Record {
    let fields = vec![FieldDigest { name: "amount".to_owned(), digest: [9; 32] }];
    Record {
        fingerprint: Fingerprint { algorithm: 1, digest: [0xAB; 32] },
        fields: Fields::new(fields).expect("valid"),
        incarnation: Token::from(0x1001),
        token: Token::from(0x2002),
        nonce: Nonce::try_from([7; 16]).expect("valid"),
        attempt: 2,
        principal: Principal::new("svc").expect("valid"),
        first_trace: Some(Trace::new("00-aa").expect("valid")),
        value: Some(Money::new(1_234, *b"EUR").expect("valid")),
        label: Some(Label::new("order").expect("valid")),
        terms: terms(),
        exact: None,
        release_reason: None,
        is_protected: false,
        resolution: Some(Resolution {
            token: Token::from(0x1001),
            verdict_digest: [3; 16],
            at: LogTime(5),
            principal: Principal::default(),
            reason: Reason::new("seen").expect("valid"),
        }),
        state,
        history: None,
        imported: None,
        may_give_up: false,
        too_old_at: None,
        routed: None,
        flow: None,
        holder: None,
    }
}

fn states() -> Vec<(&'static str, State)> {
    let claimed = Claimed {
        claimed_at: LogTime(100),
        deadline: LogTime(30_100),
        lease_ms: 30_000,
        checkpoint: Blob::from("step 3"),
        renewal_seq: 4,
        marked: true,
        prior: Prior::Unmarked,
        trace: None,
    };
    let open = Open {
        cause: OpenCause::Released,
        since: LogTime(200),
        checkpoint: Blob::from("step 3"),
        marked: false,
    };
    let in_doubt =
        InDoubt { claimed_at: LogTime(100), since: LogTime(300), checkpoint: Blob::default(), marked: true };
    let completed = Completed {
        outcome: outcome(),
        digest: outcome().digest(),
        completed_at: LogTime(400),
        expires_at: LogTime(2_400),
    };
    let spent = Spent {
        class: Some(OutcomeClass::Success),
        digest: [1; 16],
        completed_at: LogTime(500),
        forgotten_at: LogTime(9_500),
    };
    vec![
        ("claimed", State::Claimed(claimed)),
        ("open", State::Open(open)),
        ("in_doubt", State::InDoubt(in_doubt)),
        ("completed", State::Completed(completed)),
        ("spent", State::Spent(spent)),
    ]
}

/// What only commands since format 2 leave behind.
fn newer_states() -> Vec<(&'static str, State)> {
    let states = states();
    let state = |name: &str| states.iter().find(|(its, _)| *its == name).expect("it is there").1.clone();
    let (State::Claimed(claimed), State::Open(open), State::Completed(completed)) =
        (state("claimed"), state("open"), state("completed"))
    else {
        unreachable!("other states under these names")
    };
    vec![
        ("claimed_vouched", State::Claimed(Claimed { prior: Prior::Vouched, ..claimed })),
        ("open_vouched", State::Open(Open { cause: OpenCause::Vouched, ..open })),
        (
            "completed_omitted",
            State::Completed(Completed { outcome: omitted(), digest: omitted().digest(), ..completed }),
        ),
    ]
}

/// The verbs in the bytes that they had when format 1 was the newest.
fn verbs() -> Vec<(&'static str, Command)> {
    let token = Token::from(0x2002);
    let reason = Reason::new("seen").expect("valid");
    let verdict = Verdict::Complete(VerdictComplete { outcome: outcome(), retention_ms: 60_000 });
    [
        ("claim", claim(1, 2, 30_000)),
        ("renew", renew(1, token, 3, 30_000, true)),
        ("complete", complete(1, token, b"paid", 60_000)),
        ("release", release(1, token)),
        ("resolve", command(1, Verb::Resolve(Resolve { token, verdict, reason: reason.clone() }))),
        ("forget", command(1, Verb::Forget(Forget { token, mode: ForgetMode::Reset, force: true, reason }))),
    ]
    .map(|(name, command)| (name, Command { format: 1, ..command }))
    .to_vec()
}

/// What format 2 added.
fn newer_verbs() -> Vec<(&'static str, Command)> {
    let token = Token::from(0x2002);
    let reason = Reason::new("seen").expect("valid");
    let complete = VerdictComplete { outcome: outcome(), retention_ms: 60_000 };
    let verdict = Verdict::Correct(Correction { replaces: [5; 16], complete });
    let omits = hapax_core::command::Complete { token, outcome: omitted(), retention_ms: 60_000 };
    vec![
        ("claim", claim(1, 2, 30_000)),
        ("complete_omitted", command(1, Verb::Complete(omits))),
        ("release_unknown", command(1, Verb::ReleaseUnknown(Release { token, reason: None }))),
        ("correct", command(1, Verb::Resolve(Resolve { token, verdict, reason }))),
    ]
}

fn meta() -> AppliedMeta {
    AppliedMeta {
        position: Some(LogPosition { term: 3, index: 1_000 }),
        time: LogTime(1_700_000_000_000),
        digest: u128::MAX / 3,
        epoch: 2,
        membership: vec![1, 2, 3].into(),
        format: 1,
        routes: Default::default(),
        split: Default::default(),
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Compares with the file of golden values, one `name hex` a line. With `UPDATE_GOLDEN` set, writes it again.
pub(crate) fn golden(file: &str, values: &[(&str, Vec<u8>)]) {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(file);
    let found: String = values.iter().map(|(name, bytes)| format!("{name} {}\n", hex(bytes))).collect();
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::create_dir_all(path.parent().expect("it has one")).expect("made");
        std::fs::write(&path, &found).expect("written");
    }
    let expected = std::fs::read_to_string(&path).expect("the golden file");
    assert_eq!(found, expected, "the bytes of {file} changed");
}

#[test]
fn records_have_their_golden_bytes_in_every_state() {
    let values: Vec<_> = states()
        .into_iter()
        .map(|(name, state)| (name, encode_record(&address(1), &record(state))))
        .collect();
    golden("records.txt", &values);
    for ((_, state), (_, bytes)) in states().into_iter().zip(&values) {
        assert_eq!(decode_record(address(1).canonical(), bytes), Ok(record(state)));
    }
    let newer: Vec<_> = newer_states()
        .into_iter()
        .map(|(name, state)| (name, encode_record(&address(1), &record(state))))
        .collect();
    golden("records_2.txt", &newer);
    for ((_, state), (_, bytes)) in newer_states().into_iter().zip(&newer) {
        assert_eq!(decode_record(address(1).canonical(), bytes), Ok(record(state)));
    }
}

/// A record as most are: the first attempt of a JSON request under the default policy, with a result of 64 bytes.
fn usual() -> Record {
    let fingerprint = Fingerprint::paired(&[1; 32], &[2; 32]);
    let metadata = Metadata { content_type: Some("application/json".to_owned()), ..Metadata::default() };
    let outcome = Outcome { class: OutcomeClass::Success, result: vec![b'x'; 64].into(), metadata };
    let (day_ms, completed_at) = (86_400_000, LogTime(1_800_000_000_000));
    let expires_at = completed_at.after(day_ms);
    let state = State::Completed(Completed { digest: outcome.digest(), outcome, completed_at, expires_at });
    let token = Token::of_grant(0, 5_000_000, 9).expect("in range");
    let (max_hold_ms, abandoned_ms, retention_success_ms) = [day_ms; 3].into();
    Record {
        fingerprint,
        exact: Some([2; 16]),
        fields: Fields::default(),
        incarnation: token,
        token,
        attempt: 1,
        principal: Principal::default(),
        first_trace: None,
        value: None,
        label: None,
        resolution: None,
        terms: Terms { max_hold_ms, abandoned_ms, retention_success_ms, memory_ms: 7 * day_ms, ..terms() },
        ..record(state)
    }
}

#[test]
fn packed_records_have_their_golden_bytes_and_no_flipped_bit_passes() {
    let spent = usual().settle(LogTime(1_800_100_000_000)).expect("remembered").into_owned();
    let unusual = states().into_iter().chain(newer_states()).map(|(name, state)| (name, record(state)));
    let all: Vec<_> = [("usual", usual()), ("usual_spent", spent)].into_iter().chain(unusual).collect();
    let key = address(1).canonical().to_vec();
    let values: Vec<_> =
        all.iter().map(|(name, record)| (*name, RowForm::Packed.encode(&key, record))).collect();
    golden("records_packed.txt", &values);
    assert_eq!([values[0].1.len(), values[1].1.len()], [132, 82]);

    for ((name, record), (_, bytes)) in all.into_iter().zip(values) {
        assert_eq!(decode_record(&key, &bytes), Ok(record), "{name}");
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(
                decode_record(&key, &flipped),
                Err(CodecError::Checksum("a record")),
                "{name}, bit {bit}"
            );
        }
    }
}

/// The usual record, with the fields that the bits of `unusual` name changed.
fn varied(unusual: u32, [a, b, c]: [u64; 3]) -> Record {
    let full = record(states().remove(3).1);
    let imported = filled(3).into_iter().find_map(|command| match command.verb {
        Verb::Import(import) => Some(import.record),
        _ => None,
    });
    let imported = imported.expect("an import");
    let mut it = usual();
    let State::Completed(mut done) = it.state.clone() else { unreachable!("it is completed") };
    let mut class = Some(OutcomeClass::Success);
    let mut is_spent = false;
    for bit in (0..29).filter(|bit| unusual >> bit & 1 == 1) {
        match bit {
            0 => it.fingerprint = Fingerprint::EMPTY,
            1 => it.exact = None,
            2 => it.exact = Some([9; 16]),
            3 => it.nonce = Nonce::try_from([0xff; 16]).expect("valid"),
            4 => it.token = Token::from(a),
            5 => it.attempt = 0,
            6 => {
                it.terms = Terms {
                    max_hold_ms: a,
                    abandoned_ms: b,
                    retention_success_ms: c,
                    memory_ms: a,
                    ..terms()
                }
            }
            7 => it.principal = full.principal.clone(),
            8 => it.fields = Fields::default().with_exact([4; 32]),
            9 => it.first_trace = full.first_trace.clone(),
            10 => it.value = full.value,
            11 => it.label = Some(Label::default()),
            12 => it.resolution = full.resolution.clone(),
            13 => it.release_reason = Some(Reason::default()),
            14 => it.history = imported.history.clone(),
            15 => it.imported = Some(Matching::Any),
            16 => it.is_protected = true,
            17 => it.may_give_up = true,
            18 => done.completed_at = LogTime(b),
            19 => done.expires_at = LogTime(c),
            20 => done.outcome.result = omitted().result,
            21 => done.outcome.metadata.content_type = None,
            22 => done.outcome.metadata = outcome().metadata,
            23 => done.outcome.metadata.status = Some(0),
            24 => done.outcome.class = OutcomeClass::Error,
            25 => done.digest = done.outcome.digest(),
            26 => class = None,
            27 => class = Some(OutcomeClass::Rejected),
            _ => is_spent = true,
        }
    }
    let spent =
        Spent { class, digest: done.digest, completed_at: done.completed_at, forgotten_at: done.expires_at };
    Record { state: if is_spent { State::Spent(spent) } else { State::Completed(done) }, ..it }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn packing_loses_nothing(
        bits in any::<[u32; 2]>(),
        numbers in proptest::array::uniform3(prop_oneof![
            any::<u64>(), Just(0), Just(u64::MAX), (0u64..500, 0usize..3).prop_map(|(n, unit)| n * [1_000, 60_000, 86_400_000][unit]),
        ]),
    ) {
        let record = varied(bits[0] & bits[1], numbers);
        prop_assert_eq!(decode_record(b"k", &RowForm::Packed.encode(b"k", &record)), Ok(record));
    }
}

#[test]
fn batches_have_their_golden_bytes_for_every_verb() {
    let one = |command| encode_batch(&batch(1_700_000_000_000, vec![command])).to_vec();
    let mut values: Vec<_> = verbs().into_iter().map(|(name, command)| (name, one(command))).collect();
    values.push(("tick", encode_batch(&Batch { time: LogTime(5), commands: vec![] }).to_vec()));
    golden("batches.txt", &values);
    for ((_, command), (_, bytes)) in verbs().into_iter().zip(&values) {
        assert_eq!(decode_batch(bytes), Ok(batch(1_700_000_000_000, vec![command])));
    }
    let of_format_2 =
        || newer_verbs().into_iter().map(|(name, command)| (name, Command { format: 2, ..command }));
    let newer: Vec<_> = of_format_2().map(|(name, command)| (name, one(command))).collect();
    golden("batches_2.txt", &newer);
    for ((_, command), (_, bytes)) in of_format_2().zip(&newer) {
        assert_eq!(decode_batch(bytes), Ok(batch(1_700_000_000_000, vec![command])));
    }
}

#[test]
fn applied_state_has_its_golden_bytes() {
    let values =
        [("meta", encode_meta(&meta(), b"place")), ("new", encode_meta(&AppliedMeta::default(), b"p"))];
    golden("meta.txt", &values);
    assert_eq!(decode_meta(&values[0].1, b"place"), Ok(meta()));
    assert_eq!(decode_meta(&values[1].1, b"p"), Ok(AppliedMeta::default()));
}

#[test]
fn every_flipped_bit_of_a_stored_value_is_found() {
    for (name, state) in states().into_iter().chain(newer_states()) {
        let bytes = encode_record(&address(1), &record(state));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let found = decode_record(address(1).canonical(), &flipped);
            assert!(found.is_err(), "{name}: bit {bit}");
        }
        for cut in 0..bytes.len() {
            assert!(decode_record(address(1).canonical(), &bytes[..cut]).is_err(), "{name}: cut at {cut}");
        }
    }
    let bytes = encode_meta(&meta(), b"place");
    for bit in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(decode_meta(&flipped, b"place").is_err(), "applied state: bit {bit}");
    }
}

#[test]
fn a_value_under_another_address_is_found() {
    let (_, state) = states().remove(3);
    let bytes = encode_record(&address(1), &record(state));
    assert_eq!(decode_record(address(2).canonical(), &bytes), Err(CodecError::Checksum("a record")));
}

#[test]
fn a_later_version_is_named() {
    let mut bytes = encode_batch(&batch(1, vec![claim(1, 1, 1_000)])).to_vec();
    bytes[0] = 2;
    assert_eq!(decode_batch(&bytes), Err(CodecError::Version { what: "a batch", found: 2 }));
    assert_eq!(decode_batch(&[]), Err(CodecError::Short("a batch")));
}

#[test]
fn a_batch_of_more_commands_than_an_entry_holds_is_refused() {
    let commands = |n: u64| (0..n).map(|key| claim(key, key + 1, 1_000)).collect();
    assert!(decode_batch(&encode_batch(&batch(1, commands(512)))).is_ok());
    assert!(decode_batch(&encode_batch(&batch(1, commands(513)))).is_err());
}

#[test]
fn the_largest_command_fits_the_bound_of_decoding() {
    let header = ("h".repeat(100), "v".repeat(8 * 1024 - 130));
    let metadata = Metadata { content_type: None, status: None, headers: vec![header] };
    let outcome = Outcome { class: OutcomeClass::Success, result: vec![7; 256 * 1024].into(), metadata };
    let token = Token::from(1);
    let verb = Verb::Complete(hapax_core::command::Complete { token, outcome, retention_ms: 1 });
    let batch = batch(1, vec![command(1, verb)]);
    assert_eq!(decode_batch(&encode_batch(&batch)), Ok(batch));
}

/// The largest record that an import of this request and outcome carries.
fn imported(claim: &hapax_core::command::Claim, outcome: &Outcome, principal: &str) -> Record {
    let (end, number) = (LogTime(u64::MAX), Some(Revision::MAX));
    let completed =
        Completed { outcome: outcome.clone(), digest: [255; 16], completed_at: end, expires_at: end };
    let revisions = Revisions { last: Revision::MAX, current: number, floor: number };
    Record {
        fingerprint: claim.fingerprint,
        fields: Fields::default(),
        incarnation: Token::NONE,
        token: Token::NONE,
        nonce: claim.nonce,
        attempt: 1,
        principal: Principal::new(principal).expect("valid"),
        first_trace: None,
        value: claim.value,
        label: claim.label.clone(),
        terms: claim.terms,
        resolution: None,
        exact: Some([255; 16]),
        release_reason: None,
        is_protected: false,
        history: Some(Box::new(History { kept_until: end, ..History::new(revisions) })),
        imported: Some(Matching::Fingerprint),
        state: State::Completed(completed),
        may_give_up: false,
        too_old_at: None,
        routed: None,
        flow: None,
        holder: None,
    }
}

/// Every verb with the largest numbers and texts of these lengths.
fn filled(length: usize) -> Vec<Command> {
    let text = |max: usize| "x".repeat(length.min(max));
    let token = Token::from(u64::MAX);
    let header = |n: usize| (format!("{n}{}", text(260)), text(300));
    let metadata = Metadata {
        content_type: Some(text(300)),
        status: Some(u16::MAX),
        headers: (0..length.min(12)).map(header).collect(),
    };
    let outcome = Outcome { class: OutcomeClass::Error, result: vec![7; length].into(), metadata };
    let digest = |n: usize| FieldDigest { name: format!("{n:0>2}{}", text(62)), digest: [9; 32] };
    let claim = hapax_core::command::Claim {
        fingerprint: Fingerprint { algorithm: 255, digest: [0xAB; 32] },
        fields: Fields::new((0..length.min(16)).map(digest).collect()).expect("valid"),
        nonce: Nonce::try_from([255; 16]).expect("valid"),
        lease_ms: u64::MAX,
        first_sent: Some(LogTime(u64::MAX)),
        label: Some(Label::new(text(256)).expect("valid")),
        trace: Some(Trace::new(text(128)).expect("valid")),
        value: Some(Money::new(u64::MAX, *b"EUR").expect("valid")),
        name_fields: true,
        terms: hapax_core::Terms {
            max_hold_ms: u64::MAX,
            abandoned_ms: u64::MAX,
            retention_success_ms: u64::MAX,
            memory_ms: u64::MAX,
            ..terms()
        },
        revision: None,
        mark: false,
        on_gap: None,
        forgotten_at: None,
        dated: None,
        lacks_id: false,
        gaps: None,
        flow: None,
        holder: None,
    };
    let reason = Reason::new(text(512)).expect("valid");
    let verdict = Verdict::Complete(VerdictComplete { outcome: outcome.clone(), retention_ms: u64::MAX });
    let result = Payload::Omitted(Omitted { length: u64::MAX, digest: [255; 32] });
    let omits = VerdictComplete { outcome: Outcome { result, ..outcome.clone() }, retention_ms: u64::MAX };
    let correction = Verdict::Correct(Correction { replaces: [255; 16], complete: omits });
    let checkpoint = Some(vec![3; length.min(4096)].into());
    let revision = Revision::new(Revision::MAX, Some(Revision::MAX - 1)).ok();
    let verbs = vec![
        Verb::Import(Box::new(Import { record: imported(&claim, &outcome, &text(128)), dry_run: true })),
        Verb::Claim(hapax_core::command::Claim { revision, mark: true, ..claim.clone() }),
        Verb::GiveUp(claim.nonce),
        Verb::Claim(claim),
        Verb::Renew(hapax_core::command::Renew {
            token,
            seq: u64::MAX,
            lease_ms: u64::MAX,
            checkpoint,
            mark: true,
        }),
        Verb::Complete(hapax_core::command::Complete { token, outcome, retention_ms: u64::MAX }),
        Verb::Release(Release { token, reason: Some(reason.clone()) }),
        Verb::ResolveSeen(Box::new(IfUnchanged {
            resolve: Resolve { token, verdict: verdict.clone(), reason: reason.clone() },
            seen: SeenDoubt { since: LogTime(u64::MAX), evidence: Some((true, Some(reason.clone()))) },
        })),
        Verb::Resolve(Resolve { token, verdict, reason: reason.clone() }),
        Verb::Resolve(Resolve { token, verdict: Verdict::Release, reason: reason.clone() }),
        Verb::ReleaseUnknown(Release { token, reason: Some(reason.clone()) }),
        Verb::Resolve(Resolve { token, verdict: correction, reason: reason.clone() }),
        Verb::Forget(Forget { token, mode: ForgetMode::Reset, force: true, reason }),
    ];
    let (tenant, operation) =
        (hapax_core::Tenant::new("t").expect("valid"), "o".repeat(length.clamp(1, 128)));
    let key = hapax_core::Key::new(vec![255; length.clamp(1, 255)]).expect("valid");
    let operation = hapax_core::Operation::new(operation).expect("valid");
    let address = hapax_core::Address::new(&tenant, &operation, &key);
    let principal = Principal::new(text(128)).expect("valid");
    let of = |verb| Command {
        format: 255,
        principal: principal.clone(),
        not_after: Some(LogTime(u64::MAX)),
        address: address.clone(),
        verb,
    };
    verbs.into_iter().map(of).collect()
}

/// Whoever fills entries trusts this bound: an entry over the bound of decoding would stop every replica that it
/// reaches, for good.
#[test]
fn no_command_takes_more_than_it_is_counted_for() {
    for length in [0, 1, 250, 251, 300, 4_096, 65_536, 256 * 1024] {
        for command in filled(length) {
            let counted = command_bytes_max(&command);
            let name = command.verb.name();
            let taken = encode_batch(&batch(u64::MAX, vec![command])).len();
            assert!(taken <= counted, "{name} of {length}: {taken} bytes, counted for {counted}");
            assert!(counted < taken + 256, "{name} of {length}: {taken} bytes, counted for {counted}");
        }
    }
}

#[test]
fn a_changed_record_has_another_content_digest() {
    let now = LogTime(450);
    let digests: std::collections::BTreeSet<_> =
        states().into_iter().map(|(_, state)| content_digest(&address(1), &record(state), now)).collect();
    assert_eq!(digests.len(), 5);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn garbage_is_refused_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        let mut versioned = vec![1];
        versioned.extend_from_slice(&bytes);
        if let Ok(batch) = decode_batch(&versioned) {
            prop_assert_eq!(decode_batch(&encode_batch(&batch)), Ok(batch));
        }
        prop_assert!(decode_record(b"k", &versioned).is_err());
        prop_assert!(decode_meta(&versioned, b"k").is_err());
    }

    #[test]
    fn a_batch_with_a_flipped_bit_never_panics(verb in 0usize..6, bit in 0usize..4_000) {
        let (_, command) = verbs().remove(verb);
        let mut bytes = encode_batch(&batch(1, vec![command])).to_vec();
        let bit = bit % (bytes.len() * 8);
        bytes[bit / 8] ^= 1 << (bit % 8);
        let _decoded = decode_batch(&bytes);
    }
}
