//! Each verb is answered by its own replies, and each error code is used as the protocol says.

use super::Found;
use crate::history::{Basis, Call, Class, ErrorCode, FlowClaim, Granted, Operation, Reply, StateKind};
use crate::index::Index;
use crate::model::PLACE_MAX;

/// What an answer says that no state allows.
pub(super) fn wrong(index: &Index<'_>, operation: &Operation) -> Found {
    wrong_kind(operation)
        .or_else(|| wrong_error(index, operation))
        .or_else(|| wrong_time(operation))
        .or_else(|| wrong_witness(operation))
        .or_else(|| wrong_token(index, operation))
}

fn wrong_kind(operation: &Operation) -> Found {
    let own: &[&str] = match &operation.call {
        Call::Claim(claim) if claim.flow == Some(FlowClaim::Resume) && operation.reply == Reply::Changed => {
            return None;
        }
        Call::Claim(_) => &[
            "granted",
            "in_flight",
            "mismatch",
            "ended",
            "in_doubt",
            "replayed",
            "spent",
            "too_old",
            "superseded",
            "revision_conflict",
        ],
        Call::Renew(_) => &["renewed", "fenced", "ignored"],
        Call::Complete(_) => &["completed", "already_completed", "conflict", "fenced", "ignored"],
        Call::Release(_) => &["released", "fenced", "ignored"],
        Call::GiveUp(_) => &["released", "fenced"],
        Call::Step(_) => &[
            "step",
            "completed",
            "already_completed",
            "conflict",
            "released",
            "in_flight",
            "in_doubt",
            "fenced",
        ],
        Call::Resolve(_) | Call::ResolveFlow(_) => &["resolved", "not_in_doubt", "fenced", "ignored"],
        Call::Forget(_) => &["forgotten", "changed", "ignored"],
        Call::Import(_) => &["imported", "exists", "too_old"],
        Call::Get(_) => &["state"],
        Call::List(_) => &["page"],
    };
    let fits = own.contains(&operation.reply.kind()) || !operation.is_success();
    (!fits).then_some(("kinds", "a reply of another verb"))
}

fn wrong_error(index: &Index<'_>, operation: &Operation) -> Found {
    let Reply::Error { code, definite } = operation.reply else { return None };
    let always_definite =
        !matches!(code, ErrorCode::NotLeader | ErrorCode::Unavailable | ErrorCode::Deadline);
    if always_definite && !definite {
        return Some(("errors", "an error that is always definite is said not to be"));
    }
    match code {
        ErrorCode::TooLate if operation.not_after_ms.is_none() => {
            Some(("errors", "too late for a call that has no end"))
        }
        ErrorCode::TooLate => {
            let time = operation.witness.map(|witness| witness.log_time_ms);
            let early = time.is_some_and(|time| operation.not_after_ms.is_some_and(|end| time <= end));
            early.then_some(("errors", "too late before it was late"))
        }
        ErrorCode::Quota => {
            let limited = operation.call.address().is_some_and(|address| index.policy(address).has_quota);
            let claim = matches!(operation.call, Call::Claim(_));
            (!limited || !claim).then_some(("errors", "over a quota where there is none"))
        }
        ErrorCode::Unauthenticated | ErrorCode::Forbidden if operation.principal.is_empty() => {
            Some(("errors", "refused for its credentials where nobody has any"))
        }
        _ => None,
    }
}

/// Past `not_after` nothing has an effect, and a marking claim must have one.
fn wrong_time(operation: &Operation) -> Found {
    let marks = matches!(&operation.call, Call::Claim(claim) if claim.mark);
    if marks && operation.not_after_ms.is_none() && operation.is_success() {
        return Some(("mark without limit", "a marking claim without not_after was not refused"));
    }
    let (end, witness) = (operation.not_after_ms?, operation.witness?);
    let reads = matches!(operation.call, Call::Get(_) | Call::List(_));
    let late = operation.is_success() && !reads && witness.log_time_ms > end;
    late.then_some(("S10 too late", "answered past its not_after"))
}

/// What changes a record went through the log, and stale answers come only to those who allow them.
fn wrong_witness(operation: &Operation) -> Found {
    let basis = operation.witness?.basis;
    if matches!(operation.call, Call::GiveUp(_)) && operation.is_success() && basis != Basis::Applied {
        return Some(("give-up read", "a give-up that did not go through the log"));
    }
    let changes = match &operation.reply {
        // A late error may find its revision in doubt already; the replay knows whether it did.
        Reply::Completed { late, .. } => {
            !(*late && matches!(&operation.call, Call::Complete(it) if it.outcome.class == Class::Error))
        }
        Reply::Imported { .. } => !matches!(&operation.call, Call::Import(import) if import.dry_run),
        Reply::Granted(granted) => granted.token != 0 && !granted.recovered,
        _ => false,
    };
    if changes && basis != Basis::Applied {
        return Some(("S11 durable", "a change that did not go through the log"));
    }
    let allowed = matches!(&operation.call, Call::Get(get) if get.stale);
    let completed = matches!(&operation.reply, Reply::State(view) if view.state == StateKind::Completed);
    (basis == Basis::Stale && !(allowed && completed))
        .then_some(("S9 stale", "a stale answer where none may be"))
}

/// S1: a token says where it was granted, above its shard's one lift, and a shadow has none, nor anything else of a claim.
fn wrong_token(index: &Index<'_>, operation: &Operation) -> Found {
    let Reply::Granted(granted) = &operation.reply else { return None };
    let witness = operation.witness?;
    if granted.token == 0 {
        let (lease_ms, lease_left_ms) = (granted.lease_ms, granted.lease_left_ms);
        let shadow_of = granted.shadow_of.clone();
        let marked = granted.marked.and(Some(false));
        let shadow = Granted { lease_ms, lease_left_ms, shadow_of, marked, ..Granted::default() };
        return (**granted != shadow).then_some(("kinds", "a shadow with the parts of a claim"));
    }
    let place = witness.index << 12 | u64::from(witness.position);
    let lifted = index.births.lift(witness.shard).and_then(|lift| place.checked_add(lift));
    let fits = granted.recovered || Some(granted.token & PLACE_MAX) == lifted;
    (!fits).then_some(("S1 tokens", "a token that names another place in the log"))
}
