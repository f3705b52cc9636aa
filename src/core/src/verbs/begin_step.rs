//! What the running attempt of a flow must do about the step that it has reached.
//!
//! A step that has ended is replayed, and a new one runs. One that an earlier attempt has left open runs again only if that can have
//! no second effect. A repeated call gets the same reply.

use super::step::{blocked, spent, stop, waiting, why_not_passed};
use crate::flow::{Begin, Entry, EntryState, Flow, LookedUp, Moment, OpenStep, Provider, Step};
use crate::flow::{StepKey, StepKind, StepReply, Stop, Turn};
use crate::limits;
use crate::record::Record;
use crate::reply::Reply;
use crate::transition::{Transition, VerbInput};

/// `flow` is the record's, with the end of the step before.
pub(super) fn apply(
    begin: &Begin,
    step: &Step,
    (record, mut flow): (&Record, Flow),
    input: &VerbInput<'_>,
) -> Transition {
    let key = StepKey::of(input.address, record.revisions().map(|it| it.last), begin.name.as_str());
    let reply = match reach(begin, step, &mut flow, key, Moment::new(input.now(), step.wall)) {
        Ok(reply) => Reply::Step(Box::new(reply)),
        Err(why) => return stop(record, flow, why, input),
    };
    if record.flow.as_deref() == Some(&flow) {
        return Transition::keep(reply);
    }
    Transition::put(reply, Record { flow: Some(Box::new(flow)), ..record.with_state(record.state.clone()) })
}

fn reach(begin: &Begin, step: &Step, flow: &mut Flow, key: StepKey, now: Moment) -> Result<StepReply, Stop> {
    let (name, position) = (&begin.name, step.call.position as usize);
    let passed = &flow.steps[..position];
    if let Some(why) = passed.last().and_then(why_not_passed) {
        return Err(why);
    }
    if passed.iter().any(|entry| entry.name == *name) {
        return Err(blocked(format!("two steps have the name `{name}`")));
    }

    // F8: a failure counts once the flow has gone on past it.
    let is_new = flow.steps.get(position).is_none_or(|it| it.is_void() && position + 1 == flow.steps.len());
    if is_new {
        add(begin, step, flow, now)?;
    }

    let entry = &mut flow.steps[position];
    // F10.
    if (&entry.name, entry.kind) != (name, begin.kind) {
        let (ours, theirs) = (begin.kind.name(), entry.kind.name());
        return Err(blocked(format!(
            "the code has the {ours} `{name}` where the journal has the {theirs} `{}`",
            entry.name
        )));
    }
    match &mut entry.state {
        EntryState::Open(open) => take_turn(open, begin, key, now),
        EntryState::Ended(outcome) => Ok(StepReply::Replay(outcome.clone())),
        EntryState::NotHappened(reason) => Ok(StepReply::Fail(reason.clone())),
        EntryState::Spent(_) => Err(spent(name)),
    }
}

/// Makes the step the journal's last one.
fn add(begin: &Begin, step: &Step, flow: &mut Flow, now: Moment) -> Result<(), Stop> {
    let (name, position) = (&begin.name, step.call.position as usize);
    if position >= limits::STEPS {
        return Err(blocked(format!(
            "the step `{name}` is one more than the {} that a flow may have",
            limits::STEPS
        )));
    }
    let is_known_void = flow.steps.get(position).is_some_and(|it| it.name == *name && it.kind == begin.kind);
    let replaced = flow.steps.split_off(position);
    let arguments = if flow.arguments.is_empty() { begin.arguments.len() } else { 0 };
    if (flow.size_bytes() + arguments) as u64 >= step.journal_bytes_max {
        flow.steps.extend(replaced);
        let limit = step.journal_bytes_max;
        return Err(blocked(format!(
            "the step `{name}` has no room: arguments and results may have {limit} bytes together"
        )));
    }
    if flow.arguments.is_empty() {
        flow.arguments = begin.arguments.clone();
    }

    let open = match flow.resumed {
        // F12: the lost run may have begun it, at any time since the start.
        Some(resumed) if !is_known_void && begin.kind != StepKind::Read => OpenStep {
            left_at: resumed.at,
            turn: Turn::NotReached,
            is_repeated: true,
            ..OpenStep::new(begin.provider, flow.started)
        },
        _ => OpenStep::new(begin.provider, now),
    };
    flow.steps.push(Entry { name: name.clone(), kind: begin.kind, state: EntryState::Open(open) });
    Ok(())
}

/// Decides what this attempt does with an open step.
fn take_turn(open: &mut OpenStep, begin: &Begin, key: StepKey, now: Moment) -> Result<StepReply, Stop> {
    match (open.turn, begin.looked_up) {
        (Turn::Running, _) => return Ok(StepReply::Run(key)),
        (Turn::LookingUp | Turn::LookingUpEarly, None) => return Ok(StepReply::LookUp(key)),
        (Turn::LookingUp, Some(LookedUp::Nothing)) => {
            *open = OpenStep::new(begin.provider, now);
            return Ok(StepReply::Run(key));
        }
        (Turn::LookingUp | Turn::LookingUpEarly, Some(_)) => {}
        (Turn::NotReached, _) => {
            open.take_up(begin.provider);
            if let Some(turn) = lookup_turn(open, now) {
                open.turn = turn;
                return Ok(StepReply::LookUp(key));
            }
        }
    }

    if begin.kind != StepKind::Step || can_repeat(open, now) {
        open.turn = Turn::Running;
        return Ok(StepReply::Run(key));
    }
    if open.provider.lookup_after_ms.is_some() {
        return Err(waiting(format!(
            "the outcome of the step `{}` is unknown until its lookup tells",
            begin.name
        )));
    }
    open.provider = Provider::default();
    Err(waiting(format!(
        "the step `{}` may have happened, and a repeat could have a second effect",
        begin.name
    )))
}

fn can_repeat(open: &OpenStep, now: Moment) -> bool {
    open.is_in_window(now) && !(open.needs_lookup && open.provider.lookup_after_ms.is_some())
}

/// Whether to ask the provider now. Repeats keep moving the time from which a lookup can be trusted to find nothing (F9), but a find
/// is right at any time, and a provider may repeat a saved failure for the whole window.
fn lookup_turn(open: &OpenStep, now: Moment) -> Option<Turn> {
    if open.lookup_due_at()?.has_passed_at(now.log) {
        return Some(Turn::LookingUp);
    }
    let is_worth_it = open.first.log.after(open.provider.lookup_after_ms?).has_passed_at(now.log);
    (is_worth_it && can_repeat(open, now)).then_some(Turn::LookingUpEarly)
}
