//! The commands on a record that lists other runs.
//!
//! Contract: nothing new runs while a run is listed. A listed run takes its holder's outcome. Acknowledging a run frees no key.

use super::ancestry::{Run, RunDetail};
use super::apply::{Site, held_back};
use super::early;
use super::seen_runs::SettleSeen;
use crate::command::Complete;
use crate::error::{ErrorCode, Invalid, Refusal};
use crate::fingerprint::Fields;
use crate::nonce::Nonce;
use crate::outcome::OutcomeClass;
use crate::record::{Matching, OpenCause, Record, State};
use crate::reply::{CompletedReply, Reply};
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::{Change, Transition};
use crate::verbs::complete::compare;
use crate::view::StateKind;

/// The answer to a claim that would be granted.
pub(super) fn refusal() -> Transition {
    held_back("conflict", "the key may have run in two regions: see `hapax region conflicts`")
}

/// A first mark announces an effect, as a grant does. A claim that has arrived after a run of its revision was acknowledged gets none.
pub(super) fn hold_first_mark(decided: Transition, found: Option<&Record>, site: Site<'_>) -> Transition {
    let is_marked = matches!(&decided.reply, Reply::Renewed(renewed) if renewed.marked);
    match found
        .filter(|record| site.rules().conflict_stops_first_mark() && is_marked && !record.state.is_marked())
    {
        Some(record) if record.conflicts().is_some() => refusal(),
        Some(record)
            if record.routed.is_some() && record.revisions().is_some_and(|it| it.supersede(it.last)) =>
        {
            Transition::keep(Reply::Fenced)
        }
        _ => decided,
    }
}

/// An import is no verdict. If the next revision of an entity is in doubt, so is an open one that an import brings.
pub(super) fn keep_doubt(decided: Transition, found: Option<&Record>, now: LogTime) -> Transition {
    match &decided.change {
        Change::Put(record)
            if matches!(record.state, State::Open(_)) && found.is_some_and(Record::doubts_next_revision) =>
        {
            Transition::put(Reply::Imported(StateKind::InDoubt), Record::clone(record).needing_verdict(now))
        }
        _ => decided,
    }
}

/// A run that its holder completes at `now`.
pub(super) fn ended(run: Run, complete: &Complete, now: LogTime) -> Run {
    Run {
        state: StateKind::Completed,
        since: now,
        ending: Some((complete.outcome.class, complete.outcome.digest())),
        outcome: Some(complete.outcome.clone()),
        detail: RunDetail {
            expires_at: Some(now.after(complete.retention_ms)),
            is_unmarked: false,
            ..run.detail
        },
        ..run
    }
}

/// The reply to a complete whose outcome is stored beside the record.
pub(super) fn late(complete: &Complete, now: LogTime) -> Reply {
    Reply::Completed(CompletedReply { late: true, expires_at: now.after(complete.retention_ms) })
}

/// Gives a listed run the outcome of its holder. Returns `None` if the token is not listed.
pub(super) fn complete(complete: &Complete, found: Option<&Record>, site: Site<'_>) -> Option<Transition> {
    let now = site.at.time;
    let run = found?.conflicts()?.losers.iter().find(|run| run.token == complete.token)?;
    if let Some((_, digest)) = run.ending {
        return Some(Transition::keep(compare(complete, Some(digest))));
    }

    let mut record = found?.clone();
    let mut run = ended(run.clone(), complete, now);
    if let (Some((revision, current)), Some(history), OutcomeClass::Success) =
        (&mut run.revisions, &mut record.history, complete.outcome.class)
    {
        *current = Some(*revision).max(*current);
        if *current > history.revisions.current {
            history.revisions.current = *current;
            history.success = None;
        }
        history.keep_until(now.after(complete.retention_ms).after(record.terms.memory_ms));
    }

    let ancestry = record.routed.as_mut()?;
    ancestry.conflicts.as_mut()?.add(run);
    ancestry.drop_forgotten();
    Some(Transition::put(late(complete, now), record))
}

/// The record without the runs that have this token, and these runs. Returns `None` if there is none.
fn without(token: Token, found: Option<&Record>) -> Option<(Record, Vec<Run>)> {
    let mut record = found?.clone();
    let runs = record.take_runs(|run| run.token == token);
    (!runs.is_empty()).then_some((record, runs))
}

pub(super) fn settle_seen(verdict: &SettleSeen, found: Option<&Record>, site: Site<'_>) -> Transition {
    if found.is_some_and(|record| verdict.is_outdated(record)) {
        Transition::keep(Reply::Changed)
    } else if verdict.keeps {
        keep(verdict.token, found, site)
    } else {
        acknowledge(verdict.token, found, site)
    }
}

pub(super) fn acknowledge(token: Token, found: Option<&Record>, site: Site<'_>) -> Transition {
    let Some((mut record, runs)) = without(token, found) else { return Transition::keep(Reply::NotInDoubt) };

    // An early outcome alone shows no second run. An entity cannot keep it, so it gets a doubt instead.
    let is_only_result = record.history.is_none() && record.ending().is_none();
    if is_only_result && runs.iter().any(|run| run.detail.is_early) {
        let why = "this run has the key's only result: do not undo it, but use --keep, or wait while the gap is open";
        return Transition::keep(Reply::Error(Invalid::new("token", why).into()));
    }

    if site.rules().keeps_unseen_runs() {
        record = runs.iter().fold(record, |record, run| record.standing_for(run, site.at.time));
    }
    Transition::put(Reply::Resolved, record)
}

/// Makes a listed run the kept one. The run that was kept counts as acknowledged if it has ended, and is listed otherwise.
fn keep(token: Token, found: Option<&Record>, site: Site<'_>) -> Transition {
    let now = site.at.time;
    if !site.rules().describes_lost_runs() {
        let why = "the other region of the route runs an earlier version";
        return Transition::keep(Reply::Error(Refusal::definite(ErrorCode::Version, why)));
    }
    let Some((former, runs)) = without(token, found) else { return Transition::keep(Reply::NotInDoubt) };
    let invalid = |why| Transition::keep(Reply::Error(Invalid::new("token", why).into()));
    let [run] = &runs[..] else { return invalid("this token has several outcomes") };
    if run.revisions.is_some_and(|(last, _)| Some(last) != former.revisions().map(|it| it.last)) {
        return invalid("this run is of another revision than the kept one");
    }

    if run.detail.is_early && former.history.is_some() {
        return invalid("the revision of this run is not known before its claim arrives");
    }

    let mut base = Record { token, nonce: Nonce::OF_IMPORT, ..former.clone() };
    if let Some(request) =
        run.detail.request.filter(|it| former.imported.is_some() || !it.is_same(&former.forms()))
    {
        base.fingerprint = request.fingerprint;
        base.exact = request.exact;
        base.fields = Fields::default();
        base.imported = None;
    }
    // The record may be that of another request.
    if run.detail.is_early && !former.is_placeholder() {
        base.imported = Some(Matching::Unknown);
    }
    let Some(mut record) = base.with_outcome_of(run, now.after(former.terms.retention_success_ms)) else {
        return invalid("this run has no outcome to replay");
    };

    let may_be_running = match &former.state {
        State::Claimed(_) | State::InDoubt(_) => !former.is_placeholder() && former.token != token,
        State::Open(open) => open.cause == OpenCause::Lapsed && former.token != token,
        State::Completed(_) | State::Spent(_) => false,
    };
    if let Some(ancestry) = &mut record.routed {
        ancestry.suspect = run.detail.is_early.then_some(early::STANDS_IN);
        if may_be_running {
            ancestry.conflicts.get_or_insert_default().add(former.lost_run(site.format));
        }
    }
    Transition::put(Reply::Resolved, record)
}
