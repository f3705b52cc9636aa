//! Finds the rows of a file that have the same key and revision.
//!
//! Contract: among the rows of a table, a success beats a doubt and a doubt a failure, in any order. A beaten row is not
//! sent, since the cluster would keep it if it came first. The cluster decides what becomes of every other row; here a
//! repeat is only told from a record that was there before, and its answer in a dry run is predicted.

use super::sorted::{Sorted, Sorter};
use hapax_core::portable::{PortableRequest, PortableState};
use hapax_core::{Address, LogTime, OutcomeClass, Payload, Portable};
use sha2::{Digest as _, Sha256};
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::io;

/// How many entries are sorted in memory.
const ENTRIES_MAX: usize = 1 << 17;

/// A row that repeats an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Repeat {
    /// The line of the earlier row.
    pub(super) of: u64,
    pub(super) is_equal: bool,
}

/// What a row is to the others with its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    Repeats(Repeat),
    /// The row in this line is kept instead.
    IsBeatenBy(u64),
    /// It beats others, of which the latest has this time.
    Beats(LogTime),
}

/// What is compared of a row. A digest of 0 stands for what is not known, and agrees with all.
#[derive(Clone, Copy)]
struct Digests {
    key: [u64; 2],
    /// The lowest wins.
    rank: u64,
    line: u64,
    class: u64,
    request: u64,
    result: u64,
    time: u64,
}

/// Collects the rows of a file.
pub(super) struct Keys {
    rows: Sorter<64>,
    /// Whether outcomes decide between rows. In an export, the first row stays.
    is_ranked: bool,
}

/// The rows of one key so far, which come by rank and then by line.
struct Group {
    standing: Digests,
    /// The first doubt that the standing row ends.
    doubt: Option<u64>,
    /// The time of the latest row that it beats.
    beaten_at: Option<u64>,
}

/// The relations in a file, by line.
pub(super) struct Repeats {
    pub(super) count: u64,
    lines: Sorted<24>,
}

impl Keys {
    pub(super) fn new(is_ranked: bool) -> Self {
        Self { rows: Sorter::new(ENTRIES_MAX), is_ranked }
    }

    pub(super) fn add(&mut self, line: u64, address: &Address, record: &Portable) -> io::Result<()> {
        let revision = record.revisions.map_or(u64::MAX, |it| it.last).to_be_bytes();
        let [first, second] =
            numbers(&Sha256::new_with_prefix(revision).chain_update(address.canonical()).finalize());
        let (class, result) = match &record.state {
            PortableState::Completed(it) => (Some(it.outcome.class), Some(&it.outcome.result)),
            PortableState::Spent(it) => (it.class, None),
            PortableState::InDoubt(_) | PortableState::Open(_) | PortableState::Flow(_) => (None, None),
        };
        // With a revision, an error is a doubt.
        let class = class.filter(|it| *it != OutcomeClass::Error || record.revisions.is_none());
        let request = match record.request {
            PortableRequest::Known(forms) => Some((forms.fingerprint, forms.exact)),
            PortableRequest::Unknown | PortableRequest::Any => None,
        };
        let is_kept = class.is_some() && record.request != PortableRequest::Unknown;
        let result = result.and_then(Payload::kept).filter(|_| is_kept).map(|it| it.as_slice());

        let rank = match class {
            _ if !self.is_ranked => 0,
            Some(OutcomeClass::Success) => 0,
            None => 1,
            Some(_) => 2,
        };
        let time = record.state.since().0;
        self.rows.push(bytes(&[
            first,
            second,
            rank,
            line,
            digest(class),
            digest(request),
            digest(result),
            time,
        ]))
    }

    pub(super) fn repeats(self) -> io::Result<Repeats> {
        let mut rows = self.rows.finish()?;
        let mut relations = Sorter::new(ENTRIES_MAX);
        let mut group: Option<Group> = None;
        let mut count = 0;
        loop {
            let row = rows.pop()?.map(|entry| {
                let [first, second, rank, line, class, request, result, time] = numbers(&entry);
                Digests { key: [first, second], rank, line, class, request, result, time }
            });

            let ended = group.take_if(|it| row.is_none_or(|row| row.key != it.standing.key));
            if let Some(Group { standing, beaten_at: Some(time), .. }) = ended {
                relations.push(Relation::Beats(LogTime(time)).entry(standing.line))?;
            }

            let Some(row) = row else { return Ok(Repeats { count, lines: relations.finish()? }) };
            match group.as_mut().map(|it| it.add(row)) {
                None => group = Some(Group { standing: row, doubt: None, beaten_at: None }),
                Some(Some(relation)) => {
                    relations.push(relation.entry(row.line))?;
                    count += 1;
                }
                Some(None) => {}
            }
        }
    }
}

impl Group {
    fn add(&mut self, row: Digests) -> Option<Relation> {
        let agree = |a: u64, b: u64| a == b || a == 0 || b == 0;
        let standing = self.standing;
        let is_same_request = agree(standing.request, row.request);

        if row.rank > standing.rank && (row.class != 0 || !is_same_request) {
            self.beaten_at = self.beaten_at.max(Some(row.time));
            return Some(Relation::IsBeatenBy(standing.line));
        }

        // An outcome ends the doubt of an earlier row, and is no repeat.
        if row.line < standing.line {
            let first = *self.doubt.get_or_insert(row.line);
            return (first != row.line).then_some(Relation::Repeats(Repeat { of: first, is_equal: true }));
        }
        if standing.class == 0 && row.class != 0 && is_same_request {
            self.standing = row;
            return None;
        }

        let is_equal =
            agree(standing.class, row.class) && is_same_request && agree(standing.result, row.result);
        Some(Relation::Repeats(Repeat { of: standing.line, is_equal }))
    }
}

impl Relation {
    fn entry(self, line: u64) -> [u8; 24] {
        bytes(&match self {
            Self::Repeats(Repeat { of, is_equal }) => [line, is_equal.into(), of],
            Self::IsBeatenBy(other) => [line, 2, other],
            Self::Beats(time) => [line, 3, time.0],
        })
    }

    fn of_entry(kind: u64, number: u64) -> Self {
        match kind {
            0 | 1 => Self::Repeats(Repeat { of: number, is_equal: kind == 1 }),
            2 => Self::IsBeatenBy(number),
            _ => Self::Beats(LogTime(number)),
        }
    }
}

impl Repeats {
    /// The relation of this line, if it has one. Lines must be asked in ascending order.
    pub(super) fn at(&mut self, line: u64) -> io::Result<Option<Relation>> {
        let mut found = None;
        while let Some([at, kind, number]) =
            self.lines.peek().map(|it| numbers::<3>(it)).filter(|[at, ..]| *at <= line)
        {
            self.lines.pop()?;
            found = (at == line).then(|| Relation::of_entry(kind, number));
        }
        Ok(found)
    }
}

fn digest(value: Option<impl Hash>) -> u64 {
    value.map_or(0, |value| {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        hasher.finish().max(1)
    })
}

/// Numbers as bytes that sort like them.
fn bytes<const N: usize>(numbers: &[u64]) -> [u8; N] {
    let mut bytes = [0; N];
    bytes.as_chunks_mut().0.iter_mut().zip(numbers).for_each(|(it, number)| *it = number.to_be_bytes());
    bytes
}

fn numbers<const N: usize>(bytes: &[u8]) -> [u64; N] {
    std::array::from_fn(|at| u64::from_be_bytes(bytes.as_chunks().0[at]))
}
