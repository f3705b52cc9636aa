//! What makes the mark within a claim safe.
//!
//! - No work begins under a grant whose claim is given up, whenever that is sent and however it is answered.
//! - A claim that was given up to the end leaves its key neither claimed nor in doubt, unless somebody used its token.

use super::violation;
use crate::history::{Call, Hash16, Name, Operation, Reply, StateKind, View};
use crate::index::{Group, Index};
use crate::report::Report;
use std::collections::HashSet;

pub(super) fn scan(index: &Index<'_>, report: &mut Report) {
    let executions = index.history.executions.iter();
    let begun: HashSet<(&Name, u64)> = executions.filter_map(|it| Some((&it.address, it.began?))).collect();
    for group in &index.groups {
        let give_ups: Vec<&Operation> =
            group.calls().filter(|it| matches!(it.call, Call::GiveUp(_))).collect();
        if give_ups.is_empty() {
            continue;
        }
        for claim in group.calls() {
            let Reply::Granted(granted) = &claim.reply else { continue };
            if begun.contains(&(group.address, granted.token))
                && let Some(give_up) = give_ups.iter().find(|give_up| gives_up(give_up, claim))
            {
                report.add(violation("work given up", &[claim, give_up], "work began under this grant"));
            }
        }
        let placed = group.touches.iter().map(|touch| (touch, true));
        for (touch, is_placed) in placed.chain(group.sightings.iter().map(|touch| (touch, false))) {
            let view = match (touch.row, &touch.operation.reply) {
                (Some(row), _) => row,
                (None, Reply::State(view)) => view,
                _ => continue,
            };
            let is_before = |give_up: &Operation| match is_placed {
                true => index.place(give_up) < index.place(touch.operation),
                false => give_up.return_us.is_some_and(|at| at < touch.operation.invoke_us),
            };
            if let Some(give_up) = ended_before(group, &give_ups, is_before, view) {
                let what = "a claim that was given up to the end still holds its key";
                report.add(violation("left by a give-up", &[give_up, touch.operation], what));
            }
        }
    }
}

/// A give-up that came to its end before a reader saw the claim's own mark, if every claim that can have set it has one.
fn ended_before<'h>(
    group: &Group<'h>,
    give_ups: &[&'h Operation],
    is_before: impl Fn(&Operation) -> bool,
    view: &View,
) -> Option<&'h Operation> {
    let is_held =
        matches!(view.state, StateKind::Claimed | StateKind::InDoubt) && view.marked && !view.imported;
    if !is_held || group.calls().any(|it| used_token(it) == Some(view.token)) {
        return None;
    }
    let marking = || group.calls().filter(|it| matches!(&it.call, Call::Claim(claim) if claim.mark));
    let is_grant = |claim: &&Operation| matches!(&claim.reply, Reply::Granted(granted) if granted.token == view.token && !granted.recovered);
    let end_of = |claim: &Operation| {
        let ends = |give_up: &&Operation| gives_up(give_up, claim) && is_past(give_up, claim);
        give_ups.iter().copied().filter(ends).find(|give_up| is_before(give_up))
    };
    match marking().find(is_grant) {
        Some(claim) => end_of(claim),
        None => marking().filter(|it| it.is_indefinite()).map(end_of).collect::<Option<Vec<_>>>()?.pop(),
    }
}

/// The token of a verb that can mark a record or leave it in doubt.
fn used_token(operation: &Operation) -> Option<u64> {
    match &operation.call {
        Call::Renew(renew) => Some(renew.token),
        Call::Complete(complete) => Some(complete.token),
        Call::Release(release) if release.unknown => Some(release.token),
        _ => None,
    }
}

fn nonce(operation: &Operation) -> Option<Hash16> {
    match &operation.call {
        Call::Claim(claim) => Some(claim.nonce),
        Call::GiveUp(give_up) => Some(give_up.nonce),
        _ => None,
    }
}

fn gives_up(give_up: &Operation, claim: &Operation) -> bool {
    nonce(give_up) == nonce(claim) && give_up.principal == claim.principal
}

/// Whether it was answered when the claim could no longer be granted.
fn is_past(give_up: &Operation, claim: &Operation) -> bool {
    let times = give_up.witness.zip(claim.not_after_ms);
    give_up.is_success() && times.is_some_and(|(witness, limit)| witness.log_time_ms > limit)
}
