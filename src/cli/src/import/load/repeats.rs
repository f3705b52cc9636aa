//! Finds the rows whose key, and revision, an earlier row of the file has.
//!
//! The cluster decides what becomes of each row. This only tells a repeat from a record that was there before, and
//! predicts the answer in a dry run, where the earlier row leaves nothing behind.

use super::sorted::{Sorted, Sorter};
use hapax_core::portable::{PortableRequest, PortableState};
use hapax_core::{Address, OutcomeClass, Payload, Portable};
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

/// What is compared of a row. A digest of 0 stands for what is not known, and agrees with all.
#[derive(Clone, Copy)]
struct Digests {
    key: [u64; 2],
    line: u64,
    class: u64,
    request: u64,
    result: u64,
}

/// Collects the rows of a file.
pub(super) struct Keys(Sorter<48>);

/// The repeats of a file, by line.
pub(super) struct Repeats {
    pub(super) count: u64,
    lines: Sorted<24>,
}

impl Keys {
    pub(super) fn new() -> Self {
        Self(Sorter::new(ENTRIES_MAX))
    }

    pub(super) fn add(&mut self, line: u64, address: &Address, record: &Portable) -> io::Result<()> {
        let revision = record.revisions.map_or(u64::MAX, |it| it.last).to_be_bytes();
        let [first, second] =
            numbers(&Sha256::new_with_prefix(revision).chain_update(address.canonical()).finalize());
        let (class, result) = match &record.state {
            PortableState::Completed(it) => (Some(it.outcome.class), Some(&it.outcome.result)),
            PortableState::Spent(it) => (it.class, None),
            PortableState::InDoubt(_) | PortableState::Open(_) => (None, None),
        };
        // With a revision, an error is a doubt.
        let class = class.filter(|it| *it != OutcomeClass::Error || record.revisions.is_none());
        let request = match record.request {
            PortableRequest::Known(forms) => Some((forms.fingerprint, forms.exact)),
            PortableRequest::Unknown | PortableRequest::Any => None,
        };
        let is_kept = class.is_some() && record.request != PortableRequest::Unknown;
        let result = result.and_then(Payload::kept).filter(|_| is_kept).map(|it| it.as_slice());
        self.0.push(bytes(&[first, second, line, digest(class), digest(request), digest(result)]))
    }

    pub(super) fn repeats(self) -> io::Result<Repeats> {
        let (mut rows, mut repeats) = (self.0.finish()?, Sorter::new(ENTRIES_MAX));
        let (mut standing, mut count): (Option<Digests>, u64) = (None, 0);
        while let Some(entry) = rows.pop()? {
            let [first, second, line, class, request, result] = numbers(&entry);
            let row = Digests { key: [first, second], line, class, request, result };
            let agree = |a: u64, b: u64| a == b || a == 0 || b == 0;
            match standing.filter(|it| it.key == row.key) {
                // An outcome ends the doubt of an earlier row, and is no repeat.
                Some(it) if it.class != 0 || row.class == 0 || !agree(it.request, request) => {
                    let is_equal =
                        agree(it.class, class) && agree(it.request, request) && agree(it.result, result);
                    repeats.push(bytes(&[line, it.line, is_equal.into()]))?;
                    count += 1;
                }
                _ => standing = Some(row),
            }
        }
        Ok(Repeats { count, lines: repeats.finish()? })
    }
}

impl Repeats {
    /// The repeat in this line, if it is one. Lines must be asked in ascending order.
    pub(super) fn at(&mut self, line: u64) -> io::Result<Option<Repeat>> {
        let mut found = None;
        while let Some([at, of, is_equal]) =
            self.lines.peek().map(|it| numbers::<3>(it)).filter(|[at, ..]| *at <= line)
        {
            self.lines.pop()?;
            found = (at == line).then_some(Repeat { of, is_equal: is_equal == 1 });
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
