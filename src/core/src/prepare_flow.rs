//! The part of [`prepare_request`](crate::prepare_request()) that is about flows.

use crate::access::ReadRights;
use crate::command::{Claim, Resolve};
use crate::error::{Invalid, Refusal};
use crate::fingerprint::Fingerprint;
use crate::flow::{
    Begin, FlowAsk, FlowClaim, FlowVerdict, Next, Provider, Step, StepCall, StepEnd, StepKind,
};
use crate::limits;
use crate::outcome::{Metadata, Omitted, Outcome, OutcomeClass, Payload};
use crate::policy::{DURATION_MAX_MS, Mode, OnGap, OnLapse, Policy};
use crate::prepare_request::{self, check_first_sent, check_outcome, fingerprint_of};
use crate::request::{ClaimAsk, ResolveAsk};
use crate::time::WallTime;

pub(crate) fn claim(
    ask: &ClaimAsk,
    flow: FlowAsk,
    reads: ReadRights,
    (policy, format): (&Policy, u8),
) -> Result<Claim, Refusal> {
    if ask.mark {
        return Err(Invalid::new("mark", "a flow has none: its steps say what may have happened").into());
    }
    if let FlowAsk::RepeatWithin(ms) = flow {
        check_window(Some(ms))?;
    }

    // A shadow has no journal, and a takeover by policy would run a step again.
    let policy = Policy { mode: Mode::Enforce, on_lapse: OnLapse::TakeoverUnlessMarked, ..policy.clone() };
    let is_of_worker = matches!(flow, FlowAsk::Resume(_));
    let fingerprint = if is_of_worker {
        ask.fingerprint.unwrap_or(Fingerprint::EMPTY)
    } else {
        check_first_sent(ask, &policy)?;
        fingerprint_of(ask, &policy)?
    };

    let mut claim = prepare_request::claim(ask, fingerprint, &policy, format);
    claim.terms.on_lapse = policy.on_lapse;
    claim.on_gap = policy.on_gap.filter(|it| *it != OnGap::Grant);
    claim.flow = Some(FlowClaim {
        ask: flow,
        takes_request: is_of_worker && ask.fingerprint.is_none(),
        reads_others: reads == ReadRights::READER,
        wall: WallTime::ZERO,
    });
    Ok(claim)
}

pub(crate) fn step(call: &StepCall, policy: &Policy) -> Result<Step, Refusal> {
    let mut call = call.clone();
    if let Some(StepEnd::Outcome(outcome)) = &mut call.end {
        check_class(outcome)?;
        // The end is kept all the same, and leaves the step spent.
        if check_outcome(outcome, policy).is_err() {
            let omitted = Omitted { length: outcome.result.size_bytes() as u64, digest: [0; 32] };
            (outcome.result, outcome.metadata) = (Payload::Omitted(omitted), Metadata::default());
        }
    }

    match &mut call.next {
        Next::Begin(begin) => check_begin(begin, policy)?,
        Next::Complete(finish) => {
            check_class(&finish.outcome)?;
            check_outcome(&finish.outcome, policy)?;
            finish.retention_ms = Some(policy.clamp_retention(finish.outcome.class, finish.retention_ms));
        }
        Next::Arguments if call.end.is_some() => {
            return Err(Invalid::new("ended", "needs begin, complete or release").into());
        }
        Next::Arguments | Next::Release(_) => {}
    }
    Ok(Step { call, journal_bytes_max: policy.max_result_bytes, wall: WallTime::ZERO })
}

pub(crate) fn verdict(
    ask: &FlowVerdict<ResolveAsk>,
    policy: &Policy,
) -> Result<FlowVerdict<Resolve>, Refusal> {
    ask.resolve.outcome.as_ref().map(check_class).transpose()?;
    Ok(FlowVerdict { resolve: prepare_request::resolve(&ask.resolve, policy)?, step: ask.step.clone() })
}

fn check_begin(begin: &Begin, policy: &Policy) -> Result<(), Refusal> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-:/".contains(&byte);
    if begin.name.is_empty() || !begin.name.as_str().bytes().all(is_plain) {
        return Err(Invalid::new("name", "a step's name has 1 to 64 of `A-Z a-z 0-9 . _ - : /`").into());
    }
    if begin.kind != StepKind::Step && begin.provider != Provider::default() {
        return Err(Invalid::new("kind", "a transaction or a read has no window and no lookup").into());
    }
    if begin.provider.lookup_after_ms > Some(DURATION_MAX_MS) {
        return Err(Invalid::new("lookup_after_ms", "longer than ten years").into());
    }

    // The other half is for the steps.
    let arguments_max = policy.max_result_bytes.min(limits::RESULT_BYTES as u64) / 2;
    if begin.arguments.len() as u64 > arguments_max {
        return Err(Refusal::too_large("arguments", arguments_max));
    }
    Ok(check_window(begin.provider.repeat_within_ms)?)
}

fn check_window(ms: Option<u64>) -> Result<(), Invalid> {
    match ms {
        Some(ms) if !(1..=DURATION_MAX_MS).contains(&ms) => {
            Err(Invalid::new("repeat_within_ms", "not between 1 ms and ten years"))
        }
        _ => Ok(()),
    }
}

/// A failure that may have had an effect is no outcome: it leaves the flow unfinished.
fn check_class(outcome: &Outcome) -> Result<(), Invalid> {
    if outcome.class == OutcomeClass::Error {
        return Err(Invalid::new("outcome", "a flow or a step ends as success or rejected"));
    }
    Ok(())
}
