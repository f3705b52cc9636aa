//! One replica's way through a range of its records, a page at a time, and what follows from each comparison. Pure.
//!
//! Contract: a difference counts only after [`CONFIRMATIONS`] exact comparisons in a row have shown it. A page that cannot be
//! compared proves nothing: it is tried again in smaller parts. Only a record that keeps changing is left to the next walk.

use crate::shard::consensus::digests::Judgement;
use hapax_store::records::AddressRange;
use std::time::Duration;
use tokio::time::Instant;

/// The records of a page.
pub(super) const PAGE_ROWS_MAX: usize = 1024;
/// By how much a page shrinks after it has changed during its comparison, and grows after it has not.
const PAGE_FACTOR: usize = 4;
/// How often a difference must be seen.
const CONFIRMATIONS: u32 = 3;
/// How long a difference waits for replicas that are connected, but cannot answer.
const UNDECIDED_TIMEOUT: Duration = Duration::from_secs(300);

/// The result of an attempt to compare a page.
#[derive(Clone, Debug)]
pub(super) enum Compared {
    /// Nothing was learned.
    Failed,
    /// An entry changed the page, which ends here.
    Changed(Option<Vec<u8>>),
    /// A peer has more rows in the page, and read only up to here.
    TooLong(Vec<u8>),
    /// The replicas that answered read the same page.
    Judged(Judged),
}

/// How a page compares with those of the other voters.
#[derive(Clone, Debug)]
pub(super) struct Judged {
    /// The end of the page.
    pub(super) through: Option<Vec<u8>>,
    /// The log index at which this replica read it.
    pub(super) index: u64,
    pub(super) judgement: Judgement,
    /// The replicas with another digest.
    pub(super) differing: Vec<u64>,
    /// The replicas that agree on another digest, if they are a majority.
    pub(super) majority: Vec<u64>,
    /// Whether the node of a voter is not connected: it may come back and decide.
    pub(super) has_absent_voter: bool,
}

/// What a replica must do after a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    /// Nothing.
    None,
    /// Report a difference, which was just confirmed.
    Differs,
    /// Report a difference if it is new, and stop.
    MustStop,
}

#[derive(Debug)]
struct Difference {
    judgement: Judgement,
    differing: Vec<u64>,
    rounds: u32,
    /// Since when no voter has been absent.
    complete_since: Instant,
}

/// A walk through a range.
#[derive(Debug)]
pub(super) struct Walk {
    /// What is left; `None` at the end.
    left: Option<AddressRange>,
    /// Where the next page ends at the latest, if that is before the end.
    limit: Option<Vec<u8>>,
    rows: usize,
    difference: Option<Difference>,
}

impl Walk {
    pub(super) fn new(range: AddressRange) -> Self {
        Self { left: Some(range), limit: None, rows: PAGE_ROWS_MAX, difference: None }
    }

    /// The range whose first rows are the next page, and their number; `None` at the end.
    pub(super) fn next(&self) -> Option<(AddressRange, usize)> {
        let AddressRange { after, through } = self.left.clone()?;
        Some((AddressRange { after, through: self.limit.clone().or(through) }, self.rows))
    }

    /// The replicas that differed in the last comparison of the next page.
    pub(super) fn differing(&self) -> &[u64] {
        self.difference.as_ref().map_or(&[], |difference| &difference.differing)
    }

    /// Takes the result for the page that [`Walk::next`] returned.
    pub(super) fn note(&mut self, compared: &Compared, now: Instant) -> Finding {
        match compared {
            Compared::TooLong(through) => self.limit = Some(through.clone()),
            Compared::Changed(through) if self.rows == 1 => self.pass(through.clone()),
            Compared::Changed(_) | Compared::Failed => self.rows = self.rows.div_ceil(PAGE_FACTOR),
            Compared::Judged(judged) if judged.judgement == Judgement::Same => {
                self.pass(judged.through.clone())
            }
            Compared::Judged(judged) => return self.note_difference(judged, now),
        }
        Finding::None
    }

    fn note_difference(&mut self, judged: &Judged, now: Instant) -> Finding {
        let Judged { judgement, differing, .. } = judged.clone();
        let known = self.difference.take().filter(|known| known.judgement == judgement);
        let (rounds, since) = known.map_or((1, now), |it| (it.rounds.saturating_add(1), it.complete_since));
        let complete_since = if judged.has_absent_voter { now } else { since };
        self.difference = Some(Difference { judgement, differing, rounds, complete_since });
        self.limit.clone_from(&judged.through);
        if rounds < CONFIRMATIONS {
            return Finding::None;
        }
        match judgement {
            Judgement::InTheMinority | Judgement::NoMajority => Finding::MustStop,
            Judgement::Open if now - complete_since >= UNDECIDED_TIMEOUT => Finding::MustStop,
            Judgement::Open if rounds > CONFIRMATIONS => Finding::None,
            Judgement::Open => Finding::Differs,
            // The others have been asked to check the page themselves.
            Judgement::OthersDiffer | Judgement::Same => {
                self.pass(judged.through.clone());
                Finding::Differs
            }
        }
    }

    /// Goes on after a page.
    fn pass(&mut self, through: Option<Vec<u8>>) {
        let left = self.left.take().filter(|left| through.is_some() && through != left.through);
        self.left = left.map(|left| AddressRange { after: through, ..left });
        (self.limit, self.difference) = (None, None);
        self.rows = PAGE_ROWS_MAX.min(self.rows * PAGE_FACTOR);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(after: Option<u8>, through: Option<u8>) -> AddressRange {
        AddressRange { after: after.map(|it| vec![it]), through: through.map(|it| vec![it]) }
    }

    fn judged(through: Option<u8>, judgement: Judgement, has_absent_voter: bool) -> Compared {
        let (through, differing) = (through.map(|it| vec![it]), vec![7]);
        Compared::Judged(Judged {
            through,
            index: 1,
            judgement,
            differing,
            majority: vec![],
            has_absent_voter,
        })
    }

    #[test]
    fn a_walk_covers_its_range_and_ends() {
        for end in [Some(9), None] {
            let (mut walk, now) = (Walk::new(range(Some(1), end)), Instant::now());
            walk.note(&judged(Some(5), Judgement::Same, false), now);
            assert_eq!(walk.next(), Some((range(Some(5), end), PAGE_ROWS_MAX)));
            walk.note(&Compared::TooLong(vec![6]), now);
            assert_eq!(walk.next(), Some((range(Some(5), Some(6)), PAGE_ROWS_MAX)));
            walk.note(&judged(Some(6), Judgement::Same, false), now);
            assert_eq!(walk.next(), Some((range(Some(6), end), PAGE_ROWS_MAX)));
            walk.note(&judged(end, Judgement::Same, false), now);
            assert_eq!(walk.next(), None);
        }
    }

    #[test]
    fn a_record_that_keeps_changing_is_left_out_and_nothing_else() {
        let (mut walk, now) = (Walk::new(AddressRange::default()), Instant::now());
        for rows in [1024, 256, 64, 16, 4, 1] {
            assert_eq!(walk.next(), Some((range(None, None), rows)));
            assert_eq!(walk.note(&Compared::Changed(Some(vec![3])), now), Finding::None);
        }
        assert_eq!(walk.next(), Some((range(Some(3), None), 4)));
    }

    #[test]
    fn a_page_that_no_replica_could_read_is_not_passed() {
        let mut walk = Walk::new(AddressRange::default());
        (0..9).for_each(|_| assert_eq!(walk.note(&Compared::Failed, Instant::now()), Finding::None));
        assert_eq!(walk.next(), Some((range(None, None), 1)));
    }

    #[test]
    fn only_a_difference_that_is_seen_three_times_in_a_row_counts() {
        use Judgement::{InTheMinority, NoMajority, Open, OthersDiffer, Same};
        let findings = |judgements: &[Judgement]| {
            let mut walk = Walk::new(AddressRange::default());
            let found = judgements.iter().map(|it| walk.note(&judged(Some(5), *it, false), Instant::now()));
            found.filter(|finding| *finding != Finding::None).collect::<Vec<_>>()
        };
        assert_eq!(findings(&[InTheMinority, InTheMinority, Same, InTheMinority]), []);
        assert_eq!(findings(&[Open, Open, InTheMinority]), []);
        assert_eq!(findings(&[InTheMinority; 3]), [Finding::MustStop]);
        assert_eq!(findings(&[NoMajority; 3]), [Finding::MustStop]);
        assert_eq!(findings(&[OthersDiffer; 3]), [Finding::Differs]);
        assert_eq!(findings(&[Open; 9]), [Finding::Differs]);
    }

    #[test]
    fn an_undecided_difference_stops_no_replica_while_a_voter_is_away() {
        let (mut walk, began) = (Walk::new(AddressRange::default()), Instant::now());
        let mut note = |is_away, timeouts: u32| {
            walk.note(&judged(Some(5), Judgement::Open, is_away), began + timeouts * UNDECIDED_TIMEOUT)
        };
        assert!((0..9).all(|timeouts| note(true, timeouts) != Finding::MustStop));
        assert_eq!(note(false, 8), Finding::None);
        assert_eq!(note(false, 9), Finding::MustStop);
    }
}
