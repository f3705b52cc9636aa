//! The pairs whose shares are compared: the 512 busiest, whether they have a label or not.
//!
//! Contract: a pair gets a free row at once. When there is none, it competes by a vote that allocates nothing, and every
//! ten minutes the winners replace rows that have less than half their traffic.

use super::book::Symptom;
use super::clock_keys::ClockKeys;
use super::compare::{Rule, Share, Unusual, Usual};
use crate::telemetry::report::{AlarmKind, Pair};
use foldhash::HashMap;
use hapax_core::Address;
use std::cmp::Reverse;

pub(super) const ROWS_MAX: usize = 512;
pub(super) const CANDIDATES: usize = 256;
const ELECTION_MINUTES: u32 = 10;
/// A steady pair has at most about this many grants sampled a minute.
const SAMPLES_USUAL: u32 = 128;
/// No pair has more grants sampled in one minute, or followed at once.
pub(super) const SAMPLES_MAX: u32 = 512;

/// What is usual for each pair, as it is saved: its bytes, its shares, its calls a minute, and whether it has revisions.
pub(crate) type Learned = Vec<(Vec<u8>, [Usual; 7], f64, bool)>;

/// A share that is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Measure {
    /// Of claims.
    Mismatch,
    /// Of claims.
    Duplicates,
    /// Of claims.
    LateRetry,
    /// Of sampled first grants.
    SameContent,
    /// Of grants.
    Takeover,
    /// Of followed grants.
    Abandoned,
    /// Of completes.
    Fenced,
}

impl Measure {
    const ALL: [Self; 7] = [
        Self::Mismatch,
        Self::Duplicates,
        Self::LateRetry,
        Self::SameContent,
        Self::Takeover,
        Self::Abandoned,
        Self::Fenced,
    ];

    /// The alarm for too high a share.
    pub(super) fn kind(self) -> AlarmKind {
        match self {
            Self::Mismatch => AlarmKind::Mismatch,
            Self::Duplicates => AlarmKind::Duplicates,
            Self::LateRetry => AlarmKind::LateRetry,
            Self::SameContent => AlarmKind::SameContent,
            Self::Takeover => AlarmKind::Takeover,
            Self::Abandoned => AlarmKind::Abandoned,
            Self::Fenced => AlarmKind::Fenced,
        }
    }

    /// The least that counts as its usual share.
    pub(super) fn floor(self) -> f64 {
        if self == Self::Duplicates { 0.01 } else { 0.001 }
    }
}

/// What is known of one pair.
#[derive(Default)]
pub(super) struct Row {
    hash: u64,
    bytes: Box<[u8]>,
    shares: [Share; Measure::ALL.len()],
    pub(super) clock_keys: ClockKeys,
    /// The grants of the minute in progress.
    pub(super) grants: u32,
    /// Those of them whose fingerprint was sampled.
    pub(super) contents_sampled: u32,
    /// The grants that are being followed.
    pub(super) followed: u32,
    /// Whether its hit rate was too low in the last minute.
    pub(super) lacks_duplicates: bool,
    /// Whether it has had claims with revisions. Their retries are replayed or superseded, depending on how busy their
    /// entity is, so a falling hit rate shows nothing.
    pub(super) has_revisions: bool,
    sample_mask: u64,
    /// The calls of the minute in progress, and their average over at most a day.
    calls: u32,
    usual_calls: f64,
    minutes: u32,
}

impl Row {
    pub(super) fn share(&mut self, measure: Measure) -> &mut Share {
        &mut self.shares[measure as usize]
    }

    /// Whether a hash is in this pair's sample. The sample is thinner for a busier pair, so that it does not crowd out
    /// the others.
    pub(super) fn samples(&self, hash: u64) -> bool {
        hash & self.sample_mask == 0
    }

    fn end_minute(&mut self, rule: &Rule, widening: f64, symptoms: &mut Vec<Symptom>) {
        let mut found = |kind, Unusual { now, usual, keys }, has_usual: bool| {
            let symptom = Symptom::new(kind, Pair::of_bytes(&self.bytes), now, keys.into());
            symptoms.push(Symptom { usual: has_usual.then_some(usual), ..symptom });
        };
        for (measure, share) in Measure::ALL.into_iter().zip(&mut self.shares) {
            // With more shards, a node sees both keys of a repeated request more often.
            share.end_minute(
                rule,
                measure.floor(),
                if measure == Measure::SameContent { widening } else { 1.0 },
            );
            if let Some(unusual) = share.up(rule) {
                found(measure.kind(), unusual, true);
            }
        }
        let fall = self.shares[Measure::Duplicates as usize].down(rule).filter(|_| !self.has_revisions);
        self.lacks_duplicates = fall.is_some();
        if let Some(unusual) = fall {
            found(AlarmKind::NoDuplicates, unusual, true);
        }
        let has_grants = self.shares[Measure::Takeover as usize].has_traffic();
        if let Some((keys, now)) = self.clock_keys.found().filter(|_| has_grants) {
            found(AlarmKind::ClockKeys, Unusual { now, usual: 0.0, keys }, false);
        }
        self.sample_mask = u64::from(self.grants.div_ceil(SAMPLES_USUAL).next_power_of_two() - 1);
        self.minutes = (self.minutes + 1).min(1440);
        self.usual_calls += (f64::from(self.calls) - self.usual_calls) / f64::from(self.minutes);
        (self.grants, self.contents_sampled, self.calls) = (0, 0, 0);
    }
}

/// A pair without a row, and its lead in calls over the others that compete for the same place.
#[derive(Clone)]
pub(super) struct Candidate {
    hash: u64,
    address: Address,
    lead: u32,
}

pub(super) struct Pairs {
    rows: Vec<Row>,
    row_of: HashMap<u64, usize>,
    candidates: Vec<Option<Candidate>>,
    minute: u32,
}

impl Pairs {
    pub(super) fn new() -> Self {
        Self { rows: Vec::new(), row_of: HashMap::default(), candidates: vec![None; CANDIDATES], minute: 0 }
    }

    /// Counts a call of the pair of this address, and returns its row if it has one.
    pub(super) fn enter(&mut self, hash: u64, address: &Address) -> Option<&mut Row> {
        let index = match self.row_of.get(&hash) {
            Some(index) => *index,
            None if self.rows.len() < ROWS_MAX => {
                self.row_of.insert(hash, self.rows.len());
                self.rows.push(Row { hash, bytes: address.pair_bytes().into(), ..Row::default() });
                self.rows.len() - 1
            }
            None => {
                self.vote(hash, address);
                return None;
            }
        };
        let row = &mut self.rows[index];
        row.calls = row.calls.saturating_add(1);
        Some(row)
    }

    pub(super) fn learned(&self) -> Learned {
        let of = |it: &Row| {
            (it.bytes.to_vec(), it.shares.each_ref().map(Share::learned), it.usual_calls, it.has_revisions)
        };
        self.rows.iter().map(of).collect()
    }

    /// Begins with these rows, and returns the minutes of the oldest.
    pub(super) fn restore(&mut self, learned: Learned, hash_of: impl Fn(&[u8]) -> u64) -> usize {
        debug_assert!(self.rows.is_empty(), "nothing is counted before the start");
        for (bytes, usual, usual_calls, has_revisions) in learned.into_iter().take(ROWS_MAX) {
            let hash = hash_of(&bytes);
            let shares = usual.map(Share::with);
            self.row_of.insert(hash, self.rows.len());
            self.rows.push(Row {
                hash,
                bytes: bytes.into(),
                shares,
                usual_calls,
                has_revisions,
                minutes: usual[0].0,
                ..Row::default()
            });
        }
        self.rows.iter().map(|row| row.minutes as usize).max().unwrap_or(0)
    }

    pub(super) fn get(&mut self, hash: u64) -> Option<&mut Row> {
        self.row_of.get(&hash).map(|index| &mut self.rows[*index])
    }

    /// Ends a minute in which this node led `widening` times as many shards as usual.
    pub(super) fn end_minute(&mut self, rule: &Rule, widening: f64, symptoms: &mut Vec<Symptom>) {
        for row in &mut self.rows {
            row.end_minute(rule, widening, symptoms);
        }
        self.minute = (self.minute + 1) % ELECTION_MINUTES;
        if self.minute == 0 {
            self.elect();
        }
    }

    fn vote(&mut self, hash: u64, address: &Address) {
        match &mut self.candidates[(hash >> 32) as usize % CANDIDATES] {
            Some(candidate) if candidate.hash == hash => candidate.lead = candidate.lead.saturating_add(1),
            Some(candidate) if candidate.lead > 0 => candidate.lead -= 1,
            place => *place = Some(Candidate { hash, address: address.clone(), lead: 1 }),
        }
    }

    fn elect(&mut self) {
        let mut candidates: Vec<_> = self.candidates.iter_mut().filter_map(Option::take).collect();
        candidates.sort_by_key(|candidate| Reverse(candidate.lead));
        let mut smallest: Vec<usize> = (0..self.rows.len()).collect();
        smallest.sort_by(|a, b| self.rows[*a].usual_calls.total_cmp(&self.rows[*b].usual_calls));
        for (Candidate { hash, address, lead }, index) in candidates.into_iter().zip(smallest) {
            let row = &mut self.rows[index];
            // The margin keeps a few calls that came by chance from ending a history.
            if f64::from(lead) < 10.0 + 2.0 * row.usual_calls * f64::from(ELECTION_MINUTES) {
                return;
            }
            self.row_of.remove(&row.hash);
            self.row_of.insert(hash, index);
            *row = Row { hash, bytes: address.pair_bytes().into(), ..Row::default() };
        }
    }
}
