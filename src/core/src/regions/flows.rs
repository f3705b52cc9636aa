//! Flows whose record may lack the end of their journal, after a restore, a recovery or a failover (F12).
//!
//! Contract: such a flow begins no step until its gap has closed with nothing missing, or a verdict has resumed it. A one-step form
//! without a revision needs neither, since its row or its provider knows of the lost run.

use super::ancestry::Suspect;
use super::apply::Site;
use super::{conflict, gap};
use crate::command::{Claim, Command, Resolve};
use crate::error::{ErrorCode, Refusal};
use crate::flow::{Flow, FlowVerdict, Form, Moment, Next, Step, StepKind};
use crate::record::{OpenCause, Record, State};
use crate::reply::{Granted, Reply};
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::{Change, Transition, VerbInput};
use crate::verbs;
use std::sync::Arc;

/// Tokens from this one on have seen all that the flow's record stands for.
fn known_until(record: &Record) -> Token {
    let resumed = record.flow.as_ref().and_then(|flow| flow.resumed);
    resumed.map_or(record.token, |it| it.position.max(record.token))
}

/// Whether it is from before a loss that no feed will make good.
fn is_cut_for_good(record: &Record, command: &Command, site: Site<'_>) -> bool {
    let mut lasting = site.table.gaps(&command.address).filter(|(route, _)| *route == 0);
    known_until(record) < site.lost.below || lasting.any(|(_, gap)| known_until(record) < gap.floor)
}

fn may_be_cut(record: &Record, command: &Command, site: Site<'_>) -> bool {
    record.has_steps()
        && (known_until(record) < site.lost.below
            || site.table.gaps(&command.address).any(|(_, gap)| known_until(record) < gap.floor))
}

fn input<'a>(found: Option<&'a Record>, command: &'a Command, site: Site<'_>) -> VerbInput<'a> {
    let (address, principal) = (&command.address, &command.principal);
    VerbInput { found, format: site.format, address, principal, at: site.at, stamp: site.at.time }
}

/// The refusal of a flow under a route whose other region could not read its record.
pub(super) fn too_new() -> Transition {
    let why = "flows are not supported until the other region of the route runs a version that knows them";
    Transition::keep(Reply::Error(Refusal::definite(ErrorCode::Version, why)))
}

/// What the claim of a flow gets, given what it would get without gaps. Expiry must have been applied to `found`.
pub(super) fn check_claim(
    decided: Transition,
    (claim, command): (&Claim, &Command),
    found: Option<&Record>,
    site: Site<'_>,
) -> Transition {
    let (Reply::Granted(_), Change::Put(granted)) = (&decided.reply, &decided.change) else { return decided };
    let mut judged = gap::check(decided.clone(), (claim, command), found, site);
    let unfinished = found.filter(|record| record.unfinished().is_some());

    if judged != decided
        && let Some(record) = run_at_once(claim, granted, unfinished.is_some(), site.at.time)
    {
        let mut reply = decided.reply;
        if let Reply::Granted(Granted { flow: Some(flow), .. }) = &mut reply {
            flow.is_repeat = true;
        }
        return Transition::put(reply, record);
    }

    // An unfinished flow outlasts the memory after which a gap is forgotten, and no import has its lost steps.
    let is_cut = unfinished.is_some_and(|it| it.has_steps() && is_cut_for_good(it, command, site));
    if is_cut && judged == decided {
        judged = gap::doubt((claim, granted), found, 0, gap::LOST_REASON, site.at.time);
    }

    if let (Reply::InDoubt(reply), Change::Put(record)) = (&mut judged.reply, &mut judged.change) {
        let record = Arc::make_mut(record);
        let suspect = record.routed.as_mut().and_then(|it| it.suspect.as_mut());
        if let Some(suspect) =
            suspect.filter(|it| is_cut || (unfinished.is_some() && it.route == Suspect::UNTIL_IMPORTED))
        {
            suspect.route = 0;
        }
        if let Some(flow) = record.flow.as_mut().filter(|_| unfinished.is_none()) {
            flow.started = earliest_start(claim, site.at.time).unwrap_or_default();
        }
        reply.flow = record.stopped();
    }
    judged
}

/// No run of the claim's request has begun before this.
fn earliest_start(claim: &Claim, now: LogTime) -> Option<Moment> {
    claim.first_sent.filter(|sent| *sent <= now).map(|sent| Moment { log: sent, wall: sent.as_wall_time() })
}

/// The grant of a one-step form as the repeat of a lost run, if that can have no second effect.
fn run_at_once(claim: &Claim, granted: &Record, has_record: bool, now: LogTime) -> Option<Record> {
    let is_one_step = granted.flow.as_ref()?.form == Form::OneStep;
    if !is_one_step || claim.revision.is_some() || gap::is_queued_before_memory(claim, now) {
        return None;
    }

    let mut record = granted.clone();
    let flow = record.flow.as_mut()?;
    let (kind, _) = flow.open_step()?;
    let open = flow.open_step_mut()?;
    open.is_repeated = true;
    if kind == StepKind::Step && !has_record {
        open.first = earliest_start(claim, now)?;
    }
    (kind == StepKind::Transaction || open.is_in_window(Moment::new(now, claim.flow?.wall))).then_some(record)
}

/// A holder's call. Expiry must have been applied to `found`.
pub(super) fn step(
    step: &Step,
    command: &Command,
    found: Option<&Record>,
    site: Site<'_>,
    decided: impl FnOnce() -> Transition,
) -> Transition {
    match found.filter(|record| record.token == step.call.token && record.has_steps()) {
        Some(record) if may_be_cut(record, command, site) => {
            verbs::step::after_loss(step, record, &input(found, command, site))
        }
        Some(record) if record.conflicts().is_some() && matches!(step.call.next, Next::Begin(_)) => {
            conflict::refusal()
        }
        _ => decided(),
    }
}

/// A verdict. A flow that may have gone further is in doubt as a whole, whatever its record says.
pub(super) fn resolve(
    verdict: &FlowVerdict<Resolve>,
    command: &Command,
    found: Option<&Record>,
    site: Site<'_>,
) -> Transition {
    let stands_still = |record: &&Record| {
        matches!(record.state, State::InDoubt(_))
            || (matches!(record.state, State::Open(_)) && record.unfinished().is_some())
    };
    let cut = found.filter(stands_still).filter(|record| may_be_cut(record, command, site));
    let whole = cut.map(|record| record.wholly_in_doubt(site.at.time));
    verbs::resolve_flow::apply(verdict, &input(whole.as_ref().or(found), command, site))
}

/// Gives the unfinished winner of a merge what the loser's flow has begun. Returns whether it must be in doubt as a whole.
pub(super) fn join(winner: &mut Record, loser: &Record, now: LogTime) -> bool {
    let Some(theirs) = loser.unfinished().filter(|_| winner.state.checkpoint().is_some()) else {
        return false;
    };
    let ours = winner.flow.as_deref();
    let is_same_attempt =
        winner.token == loser.token && !(loser.is_wholly_in_doubt() && loser.gap_doubt().is_none());
    if is_same_attempt && ours.is_some_and(|ours| ours.includes(theirs)) {
        return false;
    }

    if let Some(ours) = ours.filter(|ours| is_same_attempt && theirs.includes(ours)) {
        let mut flow = Flow { is_step_in_doubt: false, ..theirs.clone() };
        flow.leave(now);
        *winner = if ours.is_step_in_doubt {
            winner.left(flow, OpenCause::Lapsed, winner.state.since())
        } else {
            Record { flow: Some(Box::new(flow)), ..winner.clone() }
        };
        return false;
    }

    if theirs.form == Form::Steps {
        let ours = ours.filter(|ours| ours.form == Form::Steps).unwrap_or(theirs);
        winner.flow = Some(Box::new(ours.joined(theirs, now)));
    }
    true
}
