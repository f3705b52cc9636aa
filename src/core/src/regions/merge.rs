//! Takes a record of the other region.
//!
//! A newer record replaces the local one, and an older one changes nothing. Concurrent ones are merged only by the home or a
//! candidate, as a new change of its own: so the standby finds the result newer than what it has, and both agree.
//! The standby also merges a [branch](super::branch), whose region cannot: that one drops its records, and copies these.

use super::ancestry::{Ancestry, Branch, Conflicts, Run};
use super::apply::{Site, advance, unavailable};
use super::table::Duty;
use super::verb::Merge;
use super::{branch, early, flows, order};
use crate::bytes::Blob;
use crate::policy::OnLapse;
use crate::record::{InDoubt, OpenCause, Record, State};
use crate::reply::Reply;
use crate::time::LogTime;
use crate::transition::Transition;
use crate::verbs::import::{is_same, joined};
use std::borrow::Cow;
use std::cmp::Ordering;

pub(super) fn apply(stored: Option<&Record>, merge: &Merge, site: Site<'_>) -> Transition {
    let takes = |duty| matches!(duty, Duty::Home(_) | Duty::Candidate | Duty::Standby(_));
    let Some(route) = site.route.filter(|it| it.route.id == merge.route && takes(it.duty)) else {
        return unavailable("this region takes no records of the route");
    };
    let now = site.at.time;
    let mut incoming = Record::clone(&merge.record);
    if let State::Claimed(claimed) = &mut incoming.state {
        claimed.deadline = claimed.deadline.after(route.route.settings.max_skew_ms);
    }
    let local = stored.and_then(|record| record.retained(now));
    let order = local.as_ref().map(|local| incoming.ancestry().vector.partial_cmp(&local.ancestry().vector));
    let in_line = local.as_ref().filter(|_| order != Some(None));
    let branch = in_line.and_then(|local| branch::diverging(local, &incoming, route));
    let record = match (order, local) {
        (Some(Some(Ordering::Less | Ordering::Equal)), _) if branch.is_none() => {
            return Transition::keep(Reply::Ignored);
        }
        (Some(None), Some(_)) if !route.merges() => return Transition::keep(Reply::Changed),
        (Some(order), Some(local)) if order.is_none() || branch.is_some() => {
            let (mut record, mut ancestry) = concurrent(local.into_owned(), &incoming, branch, site);
            if route.merges() {
                advance(&mut ancestry, route, site.at);
            }
            record.routed = Some(Box::new(ancestry));
            record
        }
        _ => incoming,
    };

    debug_assert!(record.ancestry().vector >= merge.record.ancestry().vector, "a merge has seen what came");
    Transition::put(Reply::Imported(record.kind_at(now)), record)
}

/// Merges two records of which each lacks a change of the other.
fn concurrent(
    mut local: Record,
    incoming: &Record,
    branch: Option<Branch>,
    site: Site<'_>,
) -> (Record, Ancestry) {
    let now = site.at.time;
    let mut incoming = incoming.settle(now).map_or_else(|| incoming.tombstone(), Cow::into_owned);
    early::join(&mut incoming, &mut local, now);
    early::join(&mut local, &mut incoming, now);

    // Rule 29: whatever its position, a branch has seen nothing of the lost history.
    let ours = Version::of(&local, now);
    let mut theirs = Version::of(&incoming, now);
    let vector = ours.ancestry.vector.join(theirs.ancestry.vector);
    if let Some(branch) = branch {
        theirs.ancestry.to_mut().vector = branch.base;
    }

    let (record, mut ancestry) = merged(&ours, &theirs, site);
    for branches in [&ours.ancestry.branches, &theirs.ancestry.branches, branch.as_slice()] {
        ancestry.add_branches(branches);
    }
    (record, Ancestry { vector, unchanged: None, ..ancestry })
}

/// One of two concurrent records, with expiry applied.
struct Version<'a> {
    record: &'a Record,
    ancestry: Cow<'a, Ancestry>,
    is_absent: bool,
}

impl<'a> Version<'a> {
    fn of(record: &'a Record, now: LogTime) -> Self {
        Self { record, ancestry: record.ancestry(), is_absent: record.settle(now).is_none() }
    }

    fn has_forgotten(&self, other: &Self) -> bool {
        self.ancestry.forgotten.has_seen(other.ancestry.granted)
    }

    fn is_placeholder(&self) -> bool {
        self.record.is_placeholder()
    }

    /// Whether it only has early outcomes beside a record that the other side knows.
    fn yields_to(&self, other: &Self) -> bool {
        !other.is_absent && self.ancestry.unchanged.is_some_and(|vector| other.ancestry.vector >= vector)
    }

    /// Whether an import has made it, and says the same as the other side.
    fn only_repeats(&self, other: &Self) -> bool {
        let has_own_success = self.record.history.as_ref().is_some_and(|it| it.success.is_some());
        let is_imported = self.record.imported.is_some() && !self.is_placeholder() && !has_own_success;
        is_imported && is_same(self.record, other.record)
    }

    /// Whether it only tells of a run of which the other side has the record.
    fn tells_of(&self, other: &Self) -> bool {
        let last = |it: &Self| it.record.revisions().map(|it| it.last);
        let is_import = self.only_repeats(other) && !other.only_repeats(self) && last(self) == last(other);
        !self.is_absent
            && !other.is_absent
            && (early::stands_in_for(self.record, other.record) || (is_import && !other.is_placeholder()))
    }

    /// Whether it only doubts a lapsed claim that the other side knows, and has carried on from.
    fn only_doubts(&self, other: &Self) -> bool {
        self.record.gap_doubt().is_some_and(|suspect| !suspect.is_placeholder)
            && other.ancestry.vector.has_seen(self.ancestry.granted)
            && other.record.token >= self.record.token
    }

    fn may_have_run(&self, other: &Self) -> bool {
        match &self.record.state {
            _ if self.is_absent || self.only_doubts(other) => false,
            State::Open(open) => {
                open.cause == OpenCause::Lapsed
                    || (self.record.unfinished().is_some() && !self.is_placeholder())
            }
            State::InDoubt(_) => !self.is_placeholder(),
            State::Claimed(_) | State::Completed(_) | State::Spent(_) => true,
        }
    }

    /// The same, or a revision has succeeded here of which the other side does not know.
    fn may_have_run_any(&self, other: &Self) -> bool {
        self.may_have_run(other) || self.has_unseen_success(other)
    }

    fn has_unseen_progress(&self, other: &Self) -> bool {
        self.ancestry.progress.is_some_and(|dot| !other.ancestry.vector.has_seen(dot))
    }

    fn has_unseen_success(&self, other: &Self) -> bool {
        let has_current = self.record.revisions().is_some_and(|it| it.current.is_some());
        has_current && self.ancestry.current.is_some_and(|dot| !other.ancestry.vector.has_seen(dot))
    }
}

/// Whether the local record wins: the rows after the first, in order.
fn local_wins(local: &Version<'_>, incoming: &Version<'_>) -> bool {
    if local.is_absent || incoming.is_absent {
        return incoming.is_absent;
    }
    let (runs_here, runs_there) = (local.may_have_run(incoming), incoming.may_have_run(local));
    if let Some((ours, theirs)) = local.record.revisions().zip(incoming.record.revisions())
        && ours.last != theirs.last
    {
        let is_higher = ours.last > theirs.last;
        let (low, high, high_runs) =
            if is_higher { (theirs, ours, runs_here) } else { (ours, theirs, runs_there) };
        if Some(high.last) <= low.current && Some(low.last) > high.current {
            return !is_higher;
        }
        if Some(low.last) <= high.current || high_runs {
            return is_higher;
        }
    }
    match (local.record.ending(), incoming.record.ending()) {
        (Some(_), _) => true,
        (None, Some(_)) => false,
        // It never ran, so the other one has all that is known of the attempts: their checkpoint, their mark.
        (None, None) if local.is_placeholder() != incoming.is_placeholder() => incoming.is_placeholder(),
        (None, None) if local.only_doubts(incoming) => false,
        (None, None) if local.record.token == incoming.record.token => true,
        (None, None) => runs_here || !runs_there,
    }
}

fn is_conflict(a: &Version<'_>, b: &Version<'_>, site: Site<'_>) -> bool {
    let stands_in = |it: &Version<'_>, other: &Version<'_>| {
        !other.is_absent && early::stands_in_for(it.record, other.record)
    };
    if stands_in(a, b) || stands_in(b, a) {
        return a.record.ending() != b.record.ending();
    }

    let is_same_revision = a.record.revisions().map(|it| it.last) == b.record.revisions().map(|it| it.last);
    // A placeholder with an outcome says how the other side's attempt ended.
    let is_resolved = |it: &Version<'_>, other: &Version<'_>| {
        it.is_placeholder()
            && it.record.ending().is_some()
            && is_same_revision
            && !it.has_unseen_success(other)
    };
    if a.record.token == b.record.token || is_resolved(a, b) || is_resolved(b, a) {
        return a.record.ending().zip(b.record.ending()).is_some_and(|(a, b)| a != b);
    }
    if site.rules().merges_repeated_runs()
        && (a.only_repeats(b)
            || b.only_repeats(a)
            || order::is_kept(a.record, b.record, b.may_have_run(a), site))
    {
        return false;
    }
    a.may_have_run_any(b) && b.may_have_run_any(a)
}

/// The record that replaces two concurrent ones, and its ancestry before this change.
fn merged(local: &Version<'_>, incoming: &Version<'_>, site: Site<'_>) -> (Record, Ancestry) {
    let is_forgotten = local.has_forgotten(incoming) || incoming.has_forgotten(local);
    let has_yielded = local.yields_to(incoming) || incoming.yields_to(local);
    let is_erased_outcome = incoming.has_forgotten(local)
        && incoming.ancestry.forgotten >= local.ancestry.forgotten
        && incoming.record.ending().is_some();
    let keeps_local = match (is_forgotten, has_yielded) {
        // The reset of an erased doubt has not seen this outcome.
        (true, _) if site.rules().resets_only_what_it_saw() && local.is_absent && is_erased_outcome => false,
        // Each has forgotten the other's run, but the local one has outlasted its forget.
        (true, _)
            if site.rules().resets_only_what_it_saw()
                && incoming.has_forgotten(local)
                && !local.has_forgotten(local) =>
        {
            false
        }
        (true, _) => local.has_forgotten(incoming),
        (false, true) => incoming.yields_to(local),
        (false, false) if site.rules().merges_repeated_runs() && local.tells_of(incoming) => false,
        (false, false) if site.rules().merges_repeated_runs() && incoming.tells_of(local) => true,
        (false, false) => local_wins(local, incoming),
    };
    let is_conflict = !has_yielded && is_conflict(local, incoming, site);
    let (winner, loser) = if keeps_local { (local, incoming) } else { (incoming, local) };
    let mut ancestry = Ancestry {
        vector: winner.ancestry.vector.join(loser.ancestry.vector),
        kept_until: winner.ancestry.kept_until.max(loser.ancestry.kept_until),
        forgotten: winner.ancestry.forgotten.join(loser.ancestry.forgotten),
        ..Ancestry::clone(&winner.ancestry)
    };
    if is_forgotten {
        let record = after_forget(winner, loser, &mut ancestry, is_conflict, site);
        return (record, ancestry);
    }
    let mut record =
        if has_yielded { winner.record.clone() } else { joined(winner.record, &as_loser(loser, winner)) };
    if record.revisions().and_then(|it| it.current) != winner.record.revisions().and_then(|it| it.current) {
        ancestry.current = loser.ancestry.current;
    }
    let has_run = !has_yielded && loser.may_have_run(winner);
    let is_flow_in_doubt = has_run && flows::join(&mut record, loser.record, site.at.time);
    if loser.record.token == record.token && !has_yielded {
        record.may_give_up &= loser.record.may_give_up;
        // If the holder has moved its checkpoint in both regions, it has done so here last.
        if loser.has_unseen_progress(winner) && !winner.has_unseen_progress(loser) {
            ancestry.progress = loser.ancestry.progress;
            set_checkpoint(&mut record.state, loser.record.state.checkpoint());
        }
        if loser.record.state.is_marked() && !record.state.is_marked() {
            mark(&mut record);
            ancestry.suspect = None;
        }
        // A mark beside a checkpoint says that a part was done, whatever the holder has vouched for without knowing of it.
        if let State::Open(open) = &mut record.state
            && open.cause == OpenCause::Vouched
            && open.marked
            && !open.checkpoint.is_empty()
        {
            open.cause = OpenCause::Released;
        }
    }
    let mut conflicts: Conflicts = ancestry.conflicts.take().map(|it| *it).unwrap_or_default();
    if let Some(theirs) = &loser.ancestry.conflicts {
        conflicts.unlisted = conflicts.unlisted.max(theirs.unlisted);
        theirs.losers.iter().for_each(|run| conflicts.add(run.clone()));
    }
    // A listed run takes what is newer about it, even if that would not have been a conflict.
    let is_listed = site.rules().keeps_unseen_runs()
        && conflicts.losers.iter().any(|run| run.token == loser.record.token && run.ending.is_none());
    if is_conflict || (is_listed && loser.record.ending().is_some()) {
        conflicts.add(loser.record.lost_run(site.format));
        // The end of a gap answers no doubt that has a conflict.
        ancestry.suspect.iter_mut().for_each(|suspect| suspect.route = 0);
    }
    ancestry.conflicts = (!conflicts.losers.is_empty()).then(|| Box::new(conflicts));
    ancestry.drop_forgotten();

    // The acknowledged run of an entity may be of a revision that has not arrived yet.
    let last = |record: &Record| record.revisions().map(|it| it.last);
    let doubts_next = |it: &Version<'_>| {
        it.record.doubts_next_revision()
            || (it.ancestry.needs_verdict && it.is_placeholder() && last(it.record) > last(&record))
    };
    ancestry.needs_verdict = match record.state {
        State::InDoubt(_) => ancestry.needs_verdict,
        State::Completed(_) | State::Spent(_) => doubts_next(winner) || doubts_next(loser),
        State::Claimed(_) | State::Open(_) => false,
    };
    ancestry.release_misses.take_if(|_| !matches!(record.state, State::Open(_)));
    if (loser.ancestry.needs_verdict || is_flow_in_doubt)
        && !has_yielded
        && record.state.checkpoint().is_some()
    {
        record.routed = Some(Box::new(ancestry));
        record = record.needing_verdict(site.at.time);
        ancestry = record.ancestry().into_owned();
    }

    debug_assert!(record.token == winner.record.token, "a merge makes no token");
    debug_assert!(record.ending() == winner.record.ending(), "a merge changes no outcome");
    (record, ancestry)
}

/// The record of a side that has forgotten the other one's run. Adds to its `ancestry` the runs that the forget does not cover.
fn after_forget(
    winner: &Version<'_>,
    loser: &Version<'_>,
    ancestry: &mut Ancestry,
    is_conflict: bool,
    site: Site<'_>,
) -> Record {
    let mut record = winner.record.clone();
    let is_same_token = record.token == loser.record.token;

    // Erasing a later attempt drops the result of an earlier one, but not the fact that both ran.
    let is_takeover = record.incarnation == loser.record.incarnation && !is_same_token;
    if is_takeover && loser.record.ending().is_some() && is_conflict {
        ancestry.conflicts.get_or_insert_default().add(loser.record.lost_run(site.format));
    }

    // An outcome ends an erased doubt, also if the other region has taken it.
    if site.rules().lists_erased_doubts() && is_same_token && record.is_erased_doubt() {
        let run = Run { outcome: None, ..loser.record.lost_run(site.format) };
        let expires_at = run.since.after(record.terms.retention_success_ms);
        record = record.with_outcome_of(&run, expires_at).unwrap_or(record);
    }

    for run in loser.record.conflicts().iter().flat_map(|it| &it.losers).filter(|run| run.detail.is_early) {
        ancestry.conflicts.get_or_insert_default().add(run.clone());
    }
    if winner.is_absent && ancestry.conflicts.is_some() && site.rules().keeps_unseen_runs() {
        record = early::placeholder(record.token, site.at.time);
        ancestry.suspect = record.gap_doubt();
    }
    ancestry.drop_forgotten();
    record
}

/// The loser as far as the winner's revisions are concerned: a doubt of the gap that never ran raises no floor.
fn as_loser<'a>(loser: &Version<'a>, winner: &Version<'_>) -> Cow<'a, Record> {
    let State::InDoubt(doubt) = &loser.record.state else { return Cow::Borrowed(loser.record) };
    if loser.may_have_run(winner) {
        return Cow::Borrowed(loser.record);
    }
    let (since, checkpoint) = (doubt.since, doubt.checkpoint.clone());
    let open = crate::record::Open { cause: OpenCause::Released, since, checkpoint, marked: false };
    Cow::Owned(loser.record.with_state(State::Open(open)))
}

fn set_checkpoint(state: &mut State, newer: Option<&Blob>) {
    let own = match state {
        State::Claimed(claimed) => &mut claimed.checkpoint,
        State::Open(open) => &mut open.checkpoint,
        State::InDoubt(doubt) => &mut doubt.checkpoint,
        State::Completed(_) | State::Spent(_) => return,
    };
    if let Some(newer) = newer {
        own.clone_from(newer);
    }
}

/// Sets the mark that the holder has set in the other region. A claim that has lapsed without it is in doubt after all.
fn mark(record: &mut Record) {
    let takes_over = record.terms.on_lapse == OnLapse::AlwaysTakeover;
    match &mut record.state {
        State::Open(open) if open.cause == OpenCause::Lapsed && !takes_over => {
            let (since, checkpoint) = (open.since, open.checkpoint.clone());
            record.state = State::InDoubt(InDoubt { claimed_at: since, since, checkpoint, marked: true });
        }
        State::Claimed(claimed) => claimed.marked = true,
        State::Open(open) => open.marked = true,
        State::InDoubt(doubt) => doubt.marked = true,
        State::Completed(_) | State::Spent(_) => {}
    }
}
