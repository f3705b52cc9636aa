//! The verbs that carry a token, as the page tells them.

use super::status::{Status, Why, deadline, progress, since_grant};
use super::{Answered, Question, What, happens, says};
use hapax_core::command::{Complete, Forget, ForgetMode, Release, Renew, Resolve, Verdict};
use hapax_core::reply::{CompletedReply, Renewed};
use hapax_core::{LogTime, Outcome, Reply, Token};

/// The answers that need no look at the state: a shadow's token, no record, another's token.
fn not_own(token: Token, q: &Question<'_>, absent: Reply, other: Reply) -> Option<Answered> {
    if token == Token::NONE {
        return Some(says(Reply::Ignored));
    }
    if matches!(q.status, Status::Absent) {
        return Some(says(absent));
    }
    let own = q.last.as_ref().is_some_and(|last| last.token == token.as_u64());
    if own { None } else { Some(says(other)) }
}

pub(super) fn renew(renew: &Renew, q: &Question<'_>) -> Answered {
    if let Some(answer) = not_own(renew.token, q, Reply::Fenced, Reply::Fenced) {
        return answer;
    }
    let Status::Running { .. } = q.status else { return says(Reply::Fenced) };
    let what = What::Renewed {
        seq: renew.seq,
        lease_ms: renew.lease_ms,
        checkpoint: renew.checkpoint.clone(),
        mark: renew.mark,
    };
    let mut later = q.history.to_vec();
    later.push(super::Fact { at: q.now, what: what.clone() });
    let (deadline, (_, _, marked)) = (deadline(&later), progress(&later));
    let reply = Renewed { deadline: LogTime(deadline), lease_left_ms: deadline - q.now, marked };
    happens(Reply::Renewed(reply), what)
}

pub(super) fn complete(complete: &Complete, q: &Question<'_>) -> Answered {
    if let Some(answer) = not_own(complete.token, q, Reply::Fenced, Reply::Fenced) {
        return answer;
    }
    let repeated = |kept: Option<&Outcome>| {
        says(if kept == Some(&complete.outcome) { Reply::AlreadyCompleted } else { Reply::Conflict })
    };
    let late = match &q.status {
        Status::Running { .. } => false,
        Status::Doubt { .. } | Status::Open { why: Why::Lapsed, .. } => true,
        Status::Open { why: Why::Resolved, .. } if q.command.format > 3 => true,
        Status::Gone { until: u64::MAX, .. } if q.command.format > 3 => {
            let what =
                What::Completed { outcome: complete.outcome.clone(), retention_ms: complete.retention_ms };
            return happens(
                Reply::Completed(CompletedReply { late: true, expires_at: LogTime(q.now) }),
                what,
            );
        }
        Status::Done { outcome, .. } => return repeated(Some(outcome)),
        Status::Gone { outcome, .. } => return repeated(outcome.as_ref()),
        Status::Open { .. } | Status::Absent => return says(Reply::Fenced),
    };
    let expires_at = LogTime(q.now + complete.retention_ms);
    let what = What::Completed { outcome: complete.outcome.clone(), retention_ms: complete.retention_ms };
    happens(Reply::Completed(CompletedReply { late, expires_at }), what)
}

pub(super) fn release(release: &Release, q: &Question<'_>) -> Answered {
    if let Some(answer) = not_own(release.token, q, Reply::Fenced, Reply::Fenced) {
        return answer;
    }
    match &q.status {
        Status::Running { .. } | Status::Doubt { .. } | Status::Open { why: Why::Lapsed, .. } => {
            happens(Reply::Released, What::Released(q.command.format))
        }
        Status::Open { why: Why::Released, .. } => says(Reply::Released),
        _ => says(Reply::Fenced),
    }
}

pub(super) fn release_unknown(release: &Release, q: &Question<'_>) -> Answered {
    if let Some(answer) = not_own(release.token, q, Reply::Fenced, Reply::Fenced) {
        return answer;
    }
    match &q.status {
        Status::Running { .. } | Status::Open { why: Why::Lapsed, .. } => {
            happens(Reply::Released, What::Unknown)
        }
        Status::Doubt { .. } | Status::Open { why: Why::Released, .. } => says(Reply::Released),
        _ => says(Reply::Fenced),
    }
}

pub(super) fn resolve(resolve: &Resolve, q: &Question<'_>) -> Answered {
    if let Some(answer) = not_own(resolve.token, q, Reply::NotInDoubt, Reply::Fenced) {
        return answer;
    }
    if matches!(q.status, Status::Doubt { .. }) {
        return happens(Reply::Resolved, What::Resolved(resolve.verdict.clone()));
    }
    if matches!(q.status, Status::Gone { until: u64::MAX, .. }) && q.command.format > 3 {
        return says(Reply::NotInDoubt);
    }
    // The holder's outcome takes the place of a verdict.
    let facts = since_grant(q.history).iter().rev();
    let decided = facts.take_while(|fact| !matches!(fact.what, What::Completed { .. })).find_map(|fact| {
        match &fact.what {
            What::Resolved(verdict) => Some(verdict),
            _ => None,
        }
    });
    let Some(decided) = decided else { return says(Reply::NotInDoubt) };
    if decided.outcome() == resolve.verdict.outcome() {
        return says(Reply::Resolved);
    }
    match (&q.status, &resolve.verdict) {
        (Status::Done { outcome, .. }, Verdict::Correct(right)) if outcome.digest() == right.replaces => {
            happens(Reply::Resolved, What::Resolved(resolve.verdict.clone()))
        }
        _ => says(Reply::NotInDoubt),
    }
}

pub(super) fn forget(forget: &Forget, q: &Question<'_>) -> Answered {
    if let Some(answer) = not_own(forget.token, q, Reply::Forgotten, Reply::Changed) {
        return answer;
    }
    if matches!(q.status, Status::Running { .. }) && !forget.force {
        return says(Reply::Changed);
    }
    match (forget.mode, &q.status) {
        (ForgetMode::Reset, _) => happens(Reply::Forgotten, What::Reset),
        (ForgetMode::Erase, Status::Gone { .. }) => says(Reply::Forgotten),
        (ForgetMode::Erase, _) => happens(Reply::Forgotten, What::Erased(q.command.format)),
    }
}
