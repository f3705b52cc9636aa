//! The client's copies of the protocol's types keep their released bincode form.

use bincode::config::standard;
use bincode::{BorrowDecode, Decode, Encode};
use hapax_client::{Answer, Request, command, replies, request, view};
use std::fs;

/// The header of a frame, and the id of its answer.
const BEFORE_ANSWER_BYTES: usize = 12 + 8;
/// The header of a frame, and the length, id and deadline of its call.
const BEFORE_REQUEST_BYTES: usize = 12 + 4 + 8 + 4;

fn from_hex(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hex")).collect()
}

fn golden(path: &str) -> String {
    fs::read_to_string(format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))).expect(path)
}

fn frame(name: &str) -> Vec<u8> {
    from_hex(&golden(&format!("wire/tests/golden/{name}.hex")))
}

/// Decodes all of the bytes, and checks that the value has the same ones.
fn round_trip<T: Encode + Decode<()>>(bytes: &[u8]) -> Option<T> {
    let (value, _) = bincode::decode_from_slice(bytes, standard()).ok()?;
    assert_eq!(bincode::encode_to_vec(&value, standard()).expect("it encodes"), bytes);
    Some(value)
}

#[test]
fn each_released_answer_has_its_bytes_and_its_meaning() {
    let names = "already_completed changed completed conflict ended error fenced forgotten granted granted_omitted \
                 ignored in_doubt in_flight mismatch not_in_doubt page released renewed replayed replayed_omitted \
                 resolved spent state state_omitted too_old";
    for name in names.split(' ') {
        let bytes = &frame(&format!("answer_{name}"))[BEFORE_ANSWER_BYTES..];
        let answer: Answer = round_trip(bytes).expect(name);
        assert_eq!(round_trip::<hapax_core::Answer>(bytes), Some(answer.into()), "{name}");
    }
}

#[test]
fn each_released_request_has_its_bytes_and_its_meaning() {
    for name in
        "claim complete complete_omitted correct forget get list release release_unknown renew resolve"
            .split(' ')
    {
        let bytes = &frame(&format!("calls_{name}"))[BEFORE_REQUEST_BYTES..];
        let request: Request = round_trip(bytes).expect(name);
        assert_eq!(round_trip::<hapax_core::Request>(bytes), Some(request.into()), "{name}");
    }
}

#[test]
fn each_released_batch_has_its_bytes_and_its_verbs() {
    let entries = golden("core/tests/golden/format_1.txt") + &golden("core/tests/golden/format_2.txt");
    assert!(entries.lines().count() > 100);
    for line in entries.lines().filter(|line| !line.is_empty()) {
        let bytes = from_hex(line.split(' ').next().expect("a batch"));
        let batch: command::Batch = round_trip(&bytes).expect(line);
        let core: hapax_core::Batch = round_trip(&bytes).expect(line);
        let verbs = batch.commands.into_iter().map(|it| hapax_core::command::Verb::from(it.verb));
        assert!(verbs.eq(core.commands.into_iter().map(|it| it.verb)), "{line}");
    }
}

#[test]
fn a_newer_value_is_refused_and_not_taken_for_another() {
    for name in ["superseded", "granted_marked", "granted_previous", "in_doubt_revision", "state_revisions"] {
        assert_eq!(round_trip::<Answer>(&frame(&format!("answer_{name}"))[BEFORE_ANSWER_BYTES..]), None);
    }
    for name in ["claim_mark", "claim_revision", "give_up", "import"] {
        assert_eq!(round_trip::<Request>(&frame(&format!("calls_{name}"))[BEFORE_REQUEST_BYTES..]), None);
    }

    let reply =
        |name| round_trip::<hapax_core::Answer>(&frame(name)[BEFORE_ANSWER_BYTES..]).expect(name).reply;
    for shadow in ["answer_superseded", "answer_granted"] {
        let hapax_core::Reply::Granted(mut granted) = reply("answer_granted") else { unreachable!() };
        granted.shadow_of = Some(Box::new(reply(shadow)));
        let bytes = bincode::encode_to_vec(granted, standard()).expect("it encodes");
        assert_eq!(round_trip::<replies::Granted>(&bytes), None, "{shadow}");
    }
}

/// Each copy can be a field of a caller's own type that derives the traits.
const _: () = {
    const fn has_bytes<T: Encode + Decode<()> + for<'de> BorrowDecode<'de, ()>>() {}
    has_bytes::<(command::Batch, command::Command, command::Verb, command::Claim)>();
    has_bytes::<(Answer, replies::Reply, replies::Granted)>();
    has_bytes::<(replies::InFlight, replies::Mismatch, replies::InDoubtReply)>();
    has_bytes::<(Request, request::Ask, request::ClaimAsk, view::View, view::Row, view::Page)>();
};
