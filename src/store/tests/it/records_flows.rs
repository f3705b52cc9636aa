//! The bytes of flows, on disk and in the log.

use crate::records_codec::{golden, outcome, record};
use crate::records_support::{address, batch, claim, command};
use hapax_core::command::{Claim, Resolve, Verdict};
use hapax_core::flow::{
    Begin, Entry, EntryState, Finish, Flow, FlowAsk, FlowClaim, FlowVerdict, Form, LookedUp, Moment,
};
use hapax_core::flow::{Next, OpenStep, Provider, Resumed, Step, StepCall, StepEnd, StepKind, Stop, Turn};
use hapax_core::record::{Open, OpenCause};
use hapax_core::time::WallTime;
use hapax_core::{
    Blob, Command, Holder, HolderName, LogTime, Principal, Reason, Record, State, StepName, Token, Verb,
};
use hapax_store::codec::batch::{command_bytes_max, decode_batch, encode_batch};
use hapax_store::codec::record::{RowForm, decode_record};

const PROVIDER: Provider = Provider { repeat_within_ms: Some(9_000), lookup_after_ms: Some(700) };

fn name(text: &str) -> StepName {
    StepName::new(text).expect("valid")
}

fn reason() -> Reason {
    Reason::new("x".repeat(hapax_core::limits::REASON_BYTES)).expect("valid")
}

fn holder() -> HolderName {
    HolderName::new("h".repeat(hapax_core::limits::HOLDER_BYTES)).expect("valid")
}

#[test]
fn the_record_of_a_flow_has_its_golden_bytes() {
    let started = Moment { log: LogTime(100), wall: WallTime(101) };
    let open = OpenStep {
        provider: PROVIDER,
        first: started,
        left_at: LogTime(150),
        turn: Turn::LookingUp,
        is_repeated: true,
        needs_lookup: false,
    };
    let steps = [
        ("a", StepKind::Read, EntryState::Ended(outcome())),
        ("b", StepKind::Transaction, EntryState::NotHappened(Reason::new("down").expect("valid"))),
        ("c", StepKind::Step, EntryState::Open(open)),
    ];
    let flow = Flow {
        form: Form::Steps,
        started,
        owner: Principal::new("svc").expect("valid"),
        arguments: "{}".into(),
        steps: steps.map(|(text, kind, state)| Entry { name: name(text), kind, state }).into(),
        stops: 2,
        lapses: 1,
        is_blocked: true,
        is_step_in_doubt: false,
        resumed: Some(Resumed { position: Token::from(9), at: LogTime(120) }),
    };
    let state =
        Open { cause: OpenCause::Lapsed, since: LogTime(200), checkpoint: Blob::default(), marked: false };
    let holder = Holder { name: HolderName::new("web-1").expect("valid"), granted_at: LogTime(130) };
    let record =
        Record { flow: Some(flow.into()), holder: Some(holder.into()), ..record(State::Open(state)) };

    let key = address(1).canonical().to_vec();
    let bytes = RowForm::Packed.encode(&key, &record);
    assert_eq!(decode_record(&key, &bytes), Ok(record));
    golden("records_flows.txt", &[("open", bytes)]);
}

#[test]
fn the_commands_of_flows_have_their_golden_bytes_and_fit_their_estimates() {
    let (token, wall) = (Token::from(0x2002), WallTime(101));
    let step = |end, next| {
        let call = StepCall { token, position: 2, end, next };
        Verb::Step(Step { call, journal_bytes_max: 1_000, wall }.into())
    };
    let Verb::Claim(plain) = claim(1, 2, 30_000).verb else { unreachable!("it is a claim") };
    let flow =
        Some(FlowClaim { ask: FlowAsk::Resume(token), takes_request: true, reads_others: false, wall });
    let begin = Begin {
        name: name("psp"),
        kind: StepKind::Step,
        provider: PROVIDER,
        looked_up: Some(LookedUp::Unknown),
        arguments: "{}".into(),
    };
    let finish = Finish { outcome: outcome(), retention_ms: Some(60_000), is_of_step: true };
    let resolve = Resolve { token, verdict: Verdict::Release, reason: reason() };
    let verbs = [
        ("claim", Verb::Claim(Claim { flow, holder: Some(holder()), ..plain })),
        ("begin", step(Some(StepEnd::Outcome(outcome())), Next::Begin(begin))),
        ("complete", step(None, Next::Complete(finish))),
        (
            "release",
            step(
                Some(StepEnd::NothingHappened(reason())),
                Next::Release(Stop { reason: reason(), is_blocked: true }),
            ),
        ),
        ("resolve", Verb::ResolveFlow(FlowVerdict { resolve, step: Some(name("psp")) }.into())),
    ];

    let values = verbs.map(|(name, verb)| {
        let batch = batch(5, vec![Command { format: hapax_core::flow::FORMAT, ..command(1, verb) }]);
        let bytes = encode_batch(&batch).to_vec();
        assert!(bytes.len() <= command_bytes_max(&batch.commands[0]), "{name}");
        assert_eq!(decode_batch(&bytes), Ok(batch));
        (name, bytes)
    });
    golden("commands_flows.txt", &values);
}
