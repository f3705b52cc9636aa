//! What the ledger notes about the records of a route: a sweep has ended, or the other region has lost some.

use super::entry::{Entry, Phase};
use super::known::Known;
use super::ledger::Ledger;
use hapax_core::regions::{Extension, Gap};
use hapax_core::{Token, WallTime};
use hapax_wire::peer::routes::Chore;

pub(super) fn end_sweep(entry: &mut Entry, chore: Chore, stood: u64, now: WallTime) {
    // Records may have come in between.
    if entry.chore() != Some(chore) || entry.stood != stood {
        return;
    }

    match entry.phase {
        Phase::Emptying => {
            entry.restart_copy(now);
            entry.phase = Phase::Standby;
            entry.copy.must_empty = false;
            entry.gap = None;
        }
        Phase::Retired { .. } => entry.phase = Phase::Retired { is_empty: true },
        _ => entry.must_clear = false,
    }
}

/// Rule 17: a source shard was recovered or restored at `seeded`. What it had not shipped by then may be lost for ever, although
/// its feed will end with a seal.
pub(super) fn note_loss(ledger: &mut Ledger, id: u64, seeded: WallTime, position: Token, known: &Known) {
    let Some(entry) = ledger.entry(id) else { return };
    let theirs = entry.theirs();

    // Only a home that cannot have been deposed knows the other region's last extension.
    let is_only_voter = entry.route.witness.is_none() && matches!(entry.phase, Phase::Home(_));
    let may_have_forgotten = entry.has_assumed_gap() || entry.added.restarts.own.is_some();
    let knows_last = (is_only_voter || entry.holds_at(seeded)) && !may_have_forgotten;
    let lost = match knows_last {
        true if entry.is_drained() => return,
        true => Extension { horizon: theirs.horizon.min(seeded), ..theirs },
        false => Extension { horizon: seeded, ceiling: entry.ceiling().max(position), ..theirs },
    };
    let mut gap = lost.gap(entry.route.settings.max_skew_ms);
    let prefix = entry.route.prefix.clone();

    // Each new copy meets the same loss again, under a higher ceiling.
    let covers = |known: &Gap| known.end >= gap.end && position <= known.floor.max(theirs.ceiling);
    if ledger.lasting_gaps.iter().any(|(under, known)| *under == prefix && covers(known)) {
        return;
    }
    // A loss from before the route: all that was granted since has the epoch of today's tokens.
    if entry.copy.number == 0 && gap.end < entry.copy.began {
        gap.floor = Token::of_grant(position.epoch(), 0, 0).unwrap_or(gap.floor);
    } else if (!entry.is_drained() || entry.has_assumed_gap()) && gap.end >= entry.copy.began {
        // Rule 30: the other region may have been home since this one last drained it.
        gap = known.showing(gap);
    }

    // Rule 7 lifts its tokens only above the other region's ceiling.
    if gap.floor > theirs.ceiling {
        ledger.floor = ledger.floor.max(gap.floor);
        ledger.next_floor = ledger.next_floor.max(gap.floor);
    }
    ledger.add_lasting_gap(&prefix, gap);
}
