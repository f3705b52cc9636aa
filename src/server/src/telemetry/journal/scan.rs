//! Collects one node's lines for an address, and all that may be missing from them.
//!
//! Contract: it reads the newest file first, so a scan that ends early only reaches back less far, and reports that. It
//! holds one file and a bounded number of lines in memory.

use super::block::{Entry, Head, Secret, blocks};
use super::line::Line;
use super::loss::Losses;
use super::recent::Counted;
use super::ring::{Files, Folder};
use crate::telemetry::report::{AnswerLine, Lines, Reach};
use crate::text::times::utc;
use hapax_core::Address;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::Arc;

/// The most lines that a node returns.
pub(super) const LINES_SHOWN_MAX: usize = 500;

/// Events of one kind in the files: their number, and a time near the last one.
#[derive(Clone, Copy, Default)]
struct Occurrences {
    count: u64,
    last_ms: u64,
}

impl Occurrences {
    fn add(&mut self, at_ms: u64) {
        (self.count, self.last_ms) = (self.count + 1, self.last_ms.max(at_ms));
    }
}

/// What has been found so far.
#[derive(Default)]
pub(super) struct Scan {
    /// By time, log index and id.
    lines: BTreeMap<(u64, Option<u64>, u64), Counted>,
    has_more: bool,
    /// The time of the oldest block that was read; blocks are read from the newest to the oldest.
    since_ms: u64,
    losses: Losses,
    damage: Occurrences,
    kills: Occurrences,
    /// Whether the block read before, which is the next newer one, was the first after a start.
    precedes_start: bool,
    gaps: Vec<String>,
}

impl Scan {
    /// Begins with what the writer knows: the head of its next block, and the losses that no block has.
    pub(super) fn new(next: Head, losses: Losses, gaps: Vec<String>) -> Self {
        Self { since_ms: next.since_ms, precedes_start: next.is_first, losses, gaps, ..Self::default() }
    }

    /// Adds what is in memory.
    pub(super) fn add_unwritten(&mut self, lines: Vec<Counted>, dropped: &Losses) {
        lines.into_iter().for_each(|counted| self.add(counted));
        self.losses.add_all(dropped);
    }

    /// Adds what is in the files, until `is_late`.
    pub(super) fn read(
        &mut self,
        folder: &Folder,
        files: &Files,
        address: &Address,
        is_late: impl Fn() -> bool,
    ) {
        let mut bytes = Vec::new();
        for file in files.list.iter().rev() {
            if is_late() {
                return self.gaps.push("ran out of time before it had read its older lines".to_owned());
            }
            match folder.read(*file, &mut bytes) {
                Ok(()) => self.read_blocks(&bytes, &files.secret, address),
                // It was removed meanwhile, as the oldest.
                Err(error) if error.kind() == ErrorKind::NotFound => return,
                Err(_) => self.damage.add(self.since_ms),
            }
        }
    }

    fn read_blocks(&mut self, file: &[u8], secret: &Secret, address: &Address) {
        let hash = secret.hash(address);
        let blocks: Vec<_> = blocks(file, secret).collect();
        for block in blocks.into_iter().rev() {
            let Some(block) = block else {
                self.damage.add(self.since_ms);
                self.precedes_start = false;
                continue;
            };
            if self.precedes_start && !block.head.is_last {
                self.kills.add(self.since_ms);
            }
            (self.since_ms, self.precedes_start) = (block.head.since_ms, block.head.is_first);
            for entry in block.entries(hash) {
                match entry {
                    Entry::Line(counted) => self.add(counted),
                    Entry::Loss(cause, loss) => self.losses.add(cause, loss),
                }
            }
        }
    }

    /// Keeps the highest count of each line, and the newest lines.
    fn add(&mut self, counted: Counted) {
        let key = (counted.line.at_ms, counted.line.index, counted.id);
        if self.lines.get(&key).is_none_or(|known| known.count < counted.count) {
            self.lines.insert(key, counted);
        }
        if self.lines.len() > LINES_SHOWN_MAX {
            self.lines.pop_first();
            self.has_more = true;
        }
    }

    pub(super) fn into_lines(self, node: &str) -> Lines {
        let Self { lines, has_more, since_ms, losses, damage, kills, mut gaps, .. } = self;
        gaps.extend(
            has_more.then(|| format!("has more lines for this key than the newest {LINES_SHOWN_MAX}")),
        );
        gaps.extend(losses.gaps());
        let when = |it: Occurrences| match it.count {
            1 => format!("before {}", utc(it.last_ms)),
            count => format!("{count} times, last before {}", utc(it.last_ms)),
        };
        gaps.extend(
            (damage.count > 0).then(|| format!("lost lines to a torn or damaged block {}", when(damage))),
        );
        gaps.extend(
            (kills.count > 0)
                .then(|| format!("may have lost its last lines in an unclean stop {}", when(kills))),
        );
        let shown = |Counted { line, count, until_ms, .. }| AnswerLine {
            count,
            until_ms,
            ..Line::shown(Arc::unwrap_or_clone(line), node)
        };
        let reach = Reach { node: node.to_owned(), since_ms: Some(since_ms), gaps };
        Lines { lines: lines.into_values().map(shown).collect(), reach }
    }
}
