//! The rules by which a region votes, stands, serves and leaves. Pure.
//!
//! Contract: the ledger changes only by [`apply`], and its result depends on its arguments alone. The caller commits that
//! result before anything follows from it. "Rule 7" is a safety rule of `docs/internals/regions.md`.
//!
//! Reading order: `ledger`, `entry` and `start` (what is stored), `known` (what is not), `cursors` (how far the feeds have come), `plan`
//! (the steps that a region takes by itself), `quorum` (which votes it counts), `votes` (what it does for the other members),
//! `changes` (and for operators), `copies` (the ends of sweeps, and lost records), `event`, `invariants`.

mod changes;
mod copies;
mod cursors;
mod entry;
mod event;
pub(super) mod fork;
mod invariants;
mod known;
mod ledger;
mod plan;
mod quorum;
mod start;
mod votes;

pub(super) use changes::{
    check_failover, check_handover, check_removal, check_removal_alone, side_that_may_stand,
};
pub(super) use cursors::{Feed, FeedCursors, SavedCursors};
pub(super) use entry::{Entry, Phase, WantedFeeds};
pub(super) use event::Event;
pub(super) use known::{FeedProgress, Known, KnownRoute, LastReport};
pub(super) use ledger::Ledger;
pub(super) use votes::Sender;

use hapax_core::Refusal;

/// Returns the ledger after an event, or `None` if it stays as it is.
///
/// # Errors
/// A definite refusal if the rules do not allow what the event asks for.
pub(super) fn apply(before: &Ledger, event: Event, known: &Known) -> Result<Option<Ledger>, Refusal> {
    let mut after = before.clone();
    change(&mut after, event, known)?;
    if after == *before {
        return Ok(None);
    }

    after.version += 1;
    debug_assert_eq!(invariants::check(before, &after, known), Ok(()), "from {before:?} to {after:?}");
    Ok(Some(after))
}

fn change(ledger: &mut Ledger, event: Event, known: &Known) -> Result<(), Refusal> {
    let now = known.now;
    match event {
        Event::Started { origin, meta_seeded } => {
            ledger.entries.iter_mut().filter(|it| known.has_started(it)).for_each(|it| it.note_start(now));
            ledger.start(origin, meta_seeded, now);
        }
        Event::Tick => plan::step(ledger, known),
        Event::FoundTable(table) => ledger.adopt(&table, now),

        Event::SawGeneration { id, generation } => ledger.change_entry(id, |it| it.observe(generation, now)),
        Event::BothSupport { id, format } => ledger.change_entry(id, |it| it.raise_format(format)),
        Event::SetBack { id } => ledger.change_entry(id, |it| it.set_back(now)),
        Event::RemovedElsewhere { id } => ledger.change_entry(id, |it| it.be_left_behind(now)),
        Event::AskedToVote { id, sender, ballot } => votes::vote(ledger, id, sender, &ballot, known)?,
        Event::AskedToJoin { join, side } => votes::join(ledger, *join, side, known)?,
        Event::AskedToLeave { id, sender } => votes::leave(ledger, id, sender)?,

        Event::Add(route) => changes::add(ledger, *route, known)?,
        Event::AllJoined { id, first } => ledger.change_entry(id, |it| changes::begin_to_serve(it, first)),
        Event::NoneJoined { id } => changes::abandon(ledger, id),
        Event::Remove { id } => ledger.change_entry(id, changes::begin_removal),
        Event::StandbyLeft { id } => changes::end_removal(ledger, id),
        Event::RemoveAlone { id } => changes::remove_alone(ledger, id, known)?,
        Event::Free { id } => changes::free(ledger, id)?,
        Event::TakeOver { id, home_generation } => {
            ledger.change_entry(id, |it| changes::take_over(it, home_generation, now));
        }
        Event::FailOver { id, has_second_vote } => {
            ledger.change_entry(id, |it| changes::fail_over(it, has_second_vote, now));
        }

        Event::Swept { id, chore, stood } => {
            ledger.change_entry(id, |it| copies::end_sweep(it, chore, stood, now));
        }
        Event::SourceSeeded { id, at, position } => copies::note_loss(ledger, id, at, position, known),
    }
    Ok(())
}

#[cfg(test)]
mod tests;
