//! Sorts any number of entries in little memory, through temporary files that have no name.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Read as _, Seek as _, Write as _};

/// How many runs of one size are merged into one of the next.
const MERGED_RUNS: usize = 32;

/// Collects entries of `N` bytes.
pub(super) struct Sorter<const N: usize> {
    entries: Vec<[u8; N]>,
    entries_max: usize,
    /// The sorted runs, by how often they were merged.
    levels: Vec<Vec<File>>,
}

/// Entries in ascending order.
pub(super) struct Sorted<const N: usize> {
    runs: Vec<Run<N>>,
    heads: BinaryHeap<Reverse<([u8; N], usize)>>,
}

enum Run<const N: usize> {
    File(BufReader<File>),
    Memory(std::vec::IntoIter<[u8; N]>),
}

impl<const N: usize> Sorter<N> {
    /// Keeps at most `entries_max` entries in memory.
    pub(super) fn new(entries_max: usize) -> Self {
        Self { entries: Vec::new(), entries_max, levels: Vec::new() }
    }

    pub(super) fn push(&mut self, entry: [u8; N]) -> io::Result<()> {
        self.entries.push(entry);
        if self.entries.len() < self.entries_max {
            return Ok(());
        }
        self.entries.sort_unstable();
        let mut run = tempfile::tempfile()?;
        run.write_all(self.entries.as_flattened())?;
        self.entries.clear();
        for level in &mut self.levels {
            level.push(run);
            if level.len() < MERGED_RUNS {
                return Ok(());
            }
            run = Sorted::<N>::new(std::mem::take(level), Vec::new())?.into_file()?;
        }
        self.levels.push(vec![run]);
        Ok(())
    }

    pub(super) fn finish(mut self) -> io::Result<Sorted<N>> {
        self.entries.sort_unstable();
        Sorted::new(self.levels.into_iter().flatten().collect(), self.entries)
    }
}

impl<const N: usize> Sorted<N> {
    fn new(files: Vec<File>, rest: Vec<[u8; N]>) -> io::Result<Self> {
        let mut sorted = Self { runs: vec![Run::Memory(rest.into_iter())], heads: BinaryHeap::new() };
        for mut file in files {
            file.rewind()?;
            sorted.runs.push(Run::File(BufReader::new(file)));
        }
        (0..sorted.runs.len()).try_for_each(|run| sorted.advance(run))?;
        Ok(sorted)
    }

    fn advance(&mut self, run: usize) -> io::Result<()> {
        let entry = match &mut self.runs[run] {
            Run::Memory(entries) => entries.next(),
            Run::File(file) => {
                let (mut entry, has_more) = ([0; N], !file.fill_buf()?.is_empty());
                has_more.then(|| file.read_exact(&mut entry)).transpose()?.map(|()| entry)
            }
        };
        self.heads.extend(entry.map(|entry| Reverse((entry, run))));
        Ok(())
    }

    pub(super) fn peek(&self) -> Option<&[u8; N]> {
        self.heads.peek().map(|Reverse((entry, _))| entry)
    }

    pub(super) fn pop(&mut self) -> io::Result<Option<[u8; N]>> {
        let Some(Reverse((entry, run))) = self.heads.pop() else { return Ok(None) };
        self.advance(run).map(|()| Some(entry))
    }

    fn into_file(mut self) -> io::Result<File> {
        let mut file = BufWriter::new(tempfile::tempfile()?);
        while let Some(entry) = self.pop()? {
            file.write_all(&entry)?;
        }
        Ok(file.into_inner()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_come_back_in_order_from_few_files() {
        let mut sorter = Sorter::new(2);
        (0..2311u32).for_each(|at| sorter.push((at * 1009 % 2311 / 2).to_be_bytes()).unwrap());
        assert_eq!(sorter.levels.iter().map(Vec::len).collect::<Vec<_>>(), [3, 4, 1]);
        let mut sorted = sorter.finish().unwrap();
        let all: Vec<u32> = std::iter::from_fn(|| sorted.pop().unwrap()).map(u32::from_be_bytes).collect();
        assert_eq!(all, (0..2311).map(|at| at / 2).collect::<Vec<_>>());
    }
}
