//! From what was said about a flow to what histories hold.

use super::translate::outcome;
use hapax_checker::history::{self as to, Hash16, Name};
use hapax_core::flow::{FlowAsk, FlowVerdict, LookedUp, Next, StepCall, StepEnd, StepKind, StepReply};
use hapax_core::request::ResolveAsk;

pub(super) fn claim(ask: FlowAsk) -> to::FlowClaim {
    match ask {
        FlowAsk::Steps => to::FlowClaim::Steps,
        FlowAsk::Resume(_) => to::FlowClaim::Resume,
        FlowAsk::Transaction | FlowAsk::RepeatWithin(_) => {
            unreachable!("no recorded load has a one-step form")
        }
    }
}

pub(super) fn step(address: Name, call: &StepCall) -> to::Step {
    let end = call.end.as_ref().map(|end| match end {
        StepEnd::Outcome(it) => to::StepEnd::Outcome(outcome(it)),
        StepEnd::NothingHappened(_) => to::StepEnd::NothingHappened,
    });
    let next = match &call.next {
        Next::Begin(begin) => to::Next::Begin(to::Begin {
            name: Name::from(begin.name.as_str()),
            kind: match begin.kind {
                StepKind::Step => to::StepKind::Step,
                StepKind::Transaction => to::StepKind::Transaction,
                StepKind::Read => to::StepKind::Read,
            },
            repeat_within_ms: begin.provider.repeat_within_ms,
            lookup_after_ms: begin.provider.lookup_after_ms,
            has_found_nothing: begin.looked_up == Some(LookedUp::Nothing),
        }),
        Next::Complete(finish) => to::Next::Complete(outcome(&finish.outcome)),
        Next::Release(_) => to::Next::Release,
        Next::Arguments => to::Next::Arguments,
    };
    to::Step { address, token: call.token.as_u64(), position: call.position, end, next }
}

pub(super) fn verdict(address: Name, verdict: &FlowVerdict<ResolveAsk>) -> to::ResolveFlow {
    to::ResolveFlow {
        address,
        token: verdict.resolve.token.as_u64(),
        step: verdict.step.as_ref().map(|name| Name::from(name.as_str())),
        outcome: verdict.resolve.outcome.as_ref().map(outcome),
    }
}

pub(super) fn reply(reply: &StepReply) -> to::StepReply {
    match reply {
        StepReply::Run(key) => to::StepReply::Run(Hash16::of(key.to_string().as_bytes())),
        StepReply::LookUp(key) => to::StepReply::LookUp(Hash16::of(key.to_string().as_bytes())),
        StepReply::Replay(it) => to::StepReply::Replay(outcome(it)),
        StepReply::Fail(_) => to::StepReply::Fail,
        StepReply::Arguments(_) => to::StepReply::Arguments,
    }
}
