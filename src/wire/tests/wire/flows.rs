//! Samples of what flows add to calls and replies.

use crate::samples::{address, claim_ask, granted, outcome, view};
use hapax_core::flow::{
    EntryView, FlowAsk, FlowGrant, FlowVerdict, FlowView, Form, Next, StepAsk, StepCall, StepEnd,
};
use hapax_core::flow::{StepKey, StepKind, StepReply, StepStatus, Stopped};
use hapax_core::reply::{Granted, InDoubtReply, InFlight};
use hapax_core::request::{ClaimAsk, ResolveAsk};
use hapax_core::{
    Ask, Blob, Fingerprint, Holder, HolderName, LogTime, Reason, Reply, StepName, Token, WallTime,
};

fn name() -> StepName {
    StepName::new("psp").unwrap()
}

pub(crate) fn asks() -> Vec<(&'static str, Ask)> {
    let (token, holder) = (Token::from(0x2002), HolderName::new("web-1").ok());
    let call = StepCall { token, position: 1, end: Some(StepEnd::Outcome(outcome())), next: Next::Arguments };
    let reason = Reason::new("seen").unwrap();
    let resolve = ResolveAsk { address: address(), token, outcome: None, retention_ms: None, reason };
    vec![
        (
            "claim_flow",
            Ask::Claim(ClaimAsk { flow: Some(FlowAsk::RepeatWithin(900)), holder, ..claim_ask() }),
        ),
        ("step", Ask::Step(Box::new(StepAsk { address: address(), call }))),
        ("resolve_flow", Ask::ResolveFlow(Box::new(FlowVerdict { resolve, step: Some(name()) }))),
    ]
}

pub(crate) fn replies() -> Vec<(&'static str, Reply)> {
    let (started, since) = (WallTime(5), LogTime(9));
    let grant = FlowGrant {
        started,
        has_arguments: true,
        fingerprint: Fingerprint::EMPTY,
        keep_rows_ms: 900,
        is_repeat: true,
    };
    let stopped = || {
        Some(Box::new(Stopped { step: Some(name()), cause: Reason::new("down").unwrap(), is_blocked: true }))
    };
    let in_flight =
        InFlight { attempt: 1, lease_left_ms: 0, retry_after_ms: 100, revision: None, flow: stopped() };
    let (token, checkpoint) = (Token::from(0x2002), Blob::default());
    let in_doubt = InDoubtReply { token, attempt: 1, since, checkpoint, revision: None, flow: stopped() };

    let mut view = view();
    let detail = view.detail.as_mut().unwrap();
    detail.holder = Some(Box::new(Holder { name: HolderName::new("web-1").unwrap(), granted_at: since }));
    detail.flow = Some(Box::new(FlowView {
        form: Form::Steps,
        started,
        steps: vec![EntryView { name: name(), kind: StepKind::Step, status: StepStatus::Open }],
        is_blocked: false,
        is_step_in_doubt: true,
        due_at: Some(since),
    }));
    vec![
        ("step", Reply::Step(Box::new(StepReply::Run(StepKey::of(&address(), None, "psp"))))),
        ("granted_flow", Reply::Granted(Granted { flow: Some(Box::new(grant)), ..granted() })),
        ("in_flight_flow", Reply::InFlight(in_flight)),
        ("in_doubt_flow", Reply::InDoubt(in_doubt)),
        ("state_flow", Reply::State(Box::new(view))),
    ]
}
