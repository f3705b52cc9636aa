//! What no event may do to the ledger. Builds with debug assertions check each change, so the simulator and chaos do.

use super::entry::{Cause, Entry, Phase};
use super::known::Known;
use super::ledger::Ledger;
use super::plan::is_remembered;
use hapax_core::regions::{Extension, Gap, Prefix, Side};

/// Returns the first invariant that a change breaks.
pub(super) fn check(before: &Ledger, after: &Ledger, known: &Known) -> Result<(), &'static str> {
    require(after.version > before.version, "the version rises")?;
    require(after.floor >= before.floor && after.next_floor >= before.next_floor, "rule 7: no floor falls")?;
    for (at, entry) in after.entries.iter().enumerate() {
        let is_apart = |other: &Entry| !other.route.prefix.overlaps(&entry.route.prefix);
        require(after.entries[..at].iter().all(is_apart), "routes do not overlap")?;
        check_entry(entry)?;
    }

    let lasts = |prefix: &Prefix, gap: Gap| {
        let covers = |(under, own): &(Prefix, Gap)| under == prefix && includes(*own, gap);
        !is_remembered(gap, known) || after.lasting_gaps.iter().any(covers)
    };
    require(
        before.lasting_gaps.iter().all(|(prefix, gap)| lasts(prefix, *gap)),
        "rule 17: a lasting gap stays",
    )?;

    for old in &before.entries {
        let prefix = &old.route.prefix;
        match (after.entry(old.route.id), old.phase) {
            (Some(new), _) => {
                check_change(old, new, known)?;
                check_new_home(old, new, after, known)?;
            }
            (None, Phase::Retired { is_empty }) => require(is_empty, "a dropped copy is never served")?,
            (None, phase) => {
                require(old.gap.is_none_or(|gap| lasts(prefix, gap)), "rule 17: a gap outlasts its route")?;
                if let Phase::Inheriting(gap) = phase {
                    require(gap.end.has_passed_at(known.now), "rule 6: an heir waits for the end")?;
                    require(after.floor >= gap.floor, "rule 7: an heir lifts its tokens")?;
                    require(lasts(prefix, gap), "rule 17: an heir keeps the gap")?;
                }
            }
        }
    }
    Ok(())
}

/// What holds of every entry.
fn check_entry(entry: &Entry) -> Result<(), &'static str> {
    require(!entry.is_forced || entry.route.witness.is_none(), "rule 10: no route with a witness is forced")?;
    if !matches!(entry.phase, Phase::Home(_) | Phase::Candidate { .. }) {
        return Ok(());
    }

    let side = Side::of_generation(entry.vote.promised);
    require(
        entry.side == Some(side) && entry.stood == entry.vote.promised,
        "rule 8: it leads its own generation",
    )?;
    require(!entry.has_lost_votes, "rule 4: a region without its votes does not stand")?;
    if let Phase::Home(held) = entry.phase {
        require(
            held.generation == entry.stood && entry.vote.holds(held),
            "rule 1: a home has stored what it holds",
        )?;
        require(!entry.copy.is_partial, "rule 12: no partial copy is home")?;
    }
    Ok(())
}

/// What holds from one version of an entry to the next.
fn check_change(old: &Entry, new: &Entry, known: &Known) -> Result<(), &'static str> {
    require(new.route == old.route && new.side == old.side, "a route keeps its members and times")?;
    require(new.vote.promised >= old.vote.promised && new.stood >= old.stood, "rule 3: no promise falls")?;
    let is_kept = |(old, new): (Extension, Extension)| old.join(new) == new;
    require(old.vote.accepted.into_iter().zip(new.vote.accepted).all(is_kept), "rule 4: no extension falls")?;
    require(new.has_lost_votes || !old.has_lost_votes, "rule 4: lost votes stay lost")?;
    require(new.vote.is_enrolled || !old.vote.is_enrolled, "rule 11: a route stays enrolled")?;
    require(new.copy.number >= old.copy.number, "the number of a copy does not fall")?;

    if let (Some(start), Phase::Home(_)) = (new.added.start, new.phase) {
        let has_gap = new.gap.is_some_and(|gap| includes(gap, start.gap));
        require(has_gap || new.phase == old.phase, "rule 26: an unconfirmed home extends only under a gap")?;
    }
    if let Some(end) =
        new.added.restarts.assumed_end.filter(|end| Some(*end) != old.added.restarts.assumed_end)
    {
        let has_gap = new.gap.is_some_and(|gap| gap.end >= end);
        require(has_gap && end.has_passed_at(known.now), "rule 28: an assumed gap opens after its end")?;
    }
    if let Some(gap) = old.gap.filter(|gap| !new.gap.is_some_and(|new| includes(new, *gap))) {
        let may_close = new.lacks_nothing() || old.phase == Phase::Emptying || !is_remembered(gap, known);
        require(may_close, "rule 9: only a drained gap closes")?;
    }
    Ok(())
}

/// What holds when a region becomes home.
fn check_new_home(old: &Entry, new: &Entry, after: &Ledger, known: &Known) -> Result<(), &'static str> {
    let cause = match (old.phase, new.phase) {
        (Phase::Candidate { cause, .. }, Phase::Home(_)) => cause,
        (Phase::Adding | Phase::Home(_), _) => return Ok(()),
        (_, Phase::Home(_)) => return Err("rule 2: only a candidate becomes home"),
        _ => return Ok(()),
    };

    let gap = new.theirs().gap(new.route.settings.max_skew_ms);
    require(after.floor >= gap.floor, "rule 7: a new home lifts its tokens")?;
    require(
        new.gap.is_none_or(|open| open.floor >= gap.floor),
        "rule 9: a gap covers the other region's tokens",
    )?;
    if !new.is_drained() {
        require(cause != Cause::Handover, "rule 6: a handover serves only drained")?;
        require(gap.end.has_passed_at(known.now), "rule 6: a failover waits for the end")?;
        require(
            new.gap.is_some_and(|open| includes(open, gap)) || !is_remembered(gap, known),
            "rule 9: a failover opens a gap",
        )?;
    }
    Ok(())
}

fn includes(outer: Gap, inner: Gap) -> bool {
    outer.end >= inner.end && outer.floor >= inner.floor
}

fn require(holds: bool, invariant: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(invariant) }
}
