//! resolve, for a flow that nobody holds: a verdict on its last step, or on the whole of it.
//!
//! After a verdict on a step, the flow goes on. So it does after a release of the whole; if that was in doubt, each later step then
//! counts as begun (F12). The outcome of a step that blocks its flow can be replaced. An outcome for the whole ends it, whatever its steps have done.

use super::step::{ended, invalid};
use super::{Owner, complete};
use crate::command::{Resolve, Verdict};
use crate::digest::Hasher;
use crate::error::Refusal;
use crate::flow::{EntryState, Flow, FlowVerdict, Form, Resumed, StepKind};
use crate::limits;
use crate::record::{OpenCause, Record, Resolution, State};
use crate::reply::Reply;
use crate::text::StepName;
use crate::transition::{Transition, VerbInput};

pub(crate) fn apply(verdict: &FlowVerdict<Resolve>, input: &VerbInput<'_>) -> Transition {
    let resolve = &verdict.resolve;
    let record = match input.owner(resolve.token) {
        Owner::Shadow => return Transition::keep(Reply::Ignored),
        Owner::Other => return Transition::keep(Reply::Fenced),
        Owner::Absent => return Transition::keep(Reply::NotInDoubt),
        Owner::Own(record) => record,
    };

    let mut hasher = Hasher::new();
    hasher.add(&(resolve.verdict.digest(), &verdict.step));
    let verdict_digest = hasher.finish().to_le_bytes();
    let is_same = |last: &Resolution| (last.token, last.verdict_digest) == (resolve.token, verdict_digest);
    if record.resolution.as_ref().is_some_and(is_same) && !record.is_wholly_in_doubt() {
        return Transition::keep(Reply::Resolved);
    }

    let flow = match (&record.state, record.flow.as_deref()) {
        (State::InDoubt(_), Some(flow)) => flow.clone(),
        (State::Open(_), Some(flow)) if flow.has_begun() => flow.clone(),
        _ => return Transition::keep(Reply::NotInDoubt),
    };
    let decided = match &verdict.step {
        Some(_) if record.is_wholly_in_doubt() => Err(invalid(
            "step",
            "the whole flow is in doubt, since it may have gone further: resume it first, with `--flow --release`",
        )),
        Some(name) => decide_step(name, resolve, flow).map(|flow| go_on(record, flow, input)),
        None => decide_whole(&resolve.verdict, (record, flow), input),
    };

    let (token, reason) = (resolve.token, resolve.reason.clone());
    let resolution = Some(Resolution {
        token,
        verdict_digest,
        at: input.now(),
        principal: input.principal.clone(),
        reason,
    });
    decided.map_or_else(
        |refused| refused,
        |record| Transition::put(Reply::Resolved, Record { resolution, ..record }),
    )
}

#[expect(clippy::result_large_err, reason = "it is returned at once")]
fn decide_step(name: &StepName, resolve: &Resolve, mut flow: Flow) -> Result<Flow, Transition> {
    let room = limits::RESULT_BYTES.saturating_sub(flow.size_bytes()) as u64;
    let is_blocked = flow.is_blocked;
    let Some(entry) = flow.steps.last_mut().filter(|entry| entry.name == *name) else {
        return Err(Transition::keep(Reply::NotInDoubt));
    };

    // No later step has used it. A transaction's outcome is its row's.
    let may_replace = is_blocked && entry.kind == StepKind::Step && resolve.verdict.outcome().is_some();

    entry.state = match (&entry.state, resolve.verdict.outcome()) {
        (EntryState::NotHappened(_), _) => return Err(Transition::keep(Reply::NotInDoubt)),
        (EntryState::Ended(_), _) if !may_replace => return Err(Transition::keep(Reply::NotInDoubt)),
        // F6: a frozen holder could still commit.
        (EntryState::Open(_), _) if entry.kind != StepKind::Step => {
            return Err(invalid("step", "a transaction or a read needs no verdict: it runs again"));
        }
        (EntryState::Spent(_), None) => {
            return Err(invalid("verdict", "the step has ended: give its result"));
        }
        (_, None) => EntryState::NotHappened(resolve.reason.clone()),
        (_, Some(outcome)) => match ended(outcome, room) {
            EntryState::Spent(_) => {
                return Err(Transition::keep(Reply::Error(Refusal::too_large("result", room))));
            }
            state => state,
        },
    };
    Ok(flow)
}

#[expect(clippy::result_large_err, reason = "it is returned at once")]
fn decide_whole(
    verdict: &Verdict,
    (record, mut flow): (&Record, Flow),
    input: &VerbInput<'_>,
) -> Result<Record, Transition> {
    match verdict {
        Verdict::Complete(it) => {
            Ok(record.with_outcome(complete::completed(&it.outcome, it.retention_ms, input.now())))
        }
        Verdict::Correct(_) => Err(Transition::keep(Reply::NotInDoubt)),
        Verdict::Release if flow.is_step_in_doubt => {
            Err(invalid("step", "missing: the doubt is about a step"))
        }
        Verdict::Release => {
            if record.is_wholly_in_doubt() && flow.form == Form::Steps {
                flow.resume(Resumed { position: input.at.token().unwrap_or_default(), at: input.now() });
            }
            Ok(go_on(record, flow, input))
        }
    }
}

fn go_on(record: &Record, mut flow: Flow, input: &VerbInput<'_>) -> Record {
    flow.note_progress();
    record.left(flow, OpenCause::Resolved, input.now())
}
