//! Which work is due for a space. Pure.
//!
//! Contract: work that was done is not due again at the same log time, so a space comes to rest. No job writes more than the
//! disk has room for.

use super::WindowConfig;
use super::list::{Entry, List};
use hapax_core::LogTime;
use std::cmp::Reverse;
use std::ops::Range;

/// With more windows, neighbours are joined: each new key is looked up in a filter of each.
pub(super) const WINDOWS_MAX: usize = 32;

/// With this many new tables the head is sealed. fjall would merge 16, and so write each row once more.
const HEAD_TABLES_MAX: usize = 12;

/// Ended rows may take one part in this many, and so may a joined window: it is reclaimed as a whole.
const WASTE_ONE_IN: u64 = 10;

/// A job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Job {
    /// Moves the head's rows into a new window.
    Seal,
    /// Rewrites some parts of a window, without what has ended.
    Reclaim { window: usize, parts: Range<usize> },
    /// Rewrites neighbours into one window.
    Join(Range<usize>),
    /// Moves the next rows from before the space had windows.
    Convert,
}

/// The unsealed rows of the head.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) bytes: u64,
    /// The tables that wait for a merge.
    pub(super) tables: usize,
    /// Whether a seal was begun and not finished.
    pub(super) is_sealing: bool,
}

/// What decides the next job.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts<'a> {
    pub(super) config: &'a WindowConfig,
    pub(super) list: &'a List,
    pub(super) head: Head,
    /// The log time by which rows may be reclaimed.
    pub(super) now: LogTime,
    /// What a job may write.
    pub(super) room_bytes: u64,
    /// What it may write without making the node refuse claims.
    pub(super) spare_bytes: u64,
}

/// Whether the jobs of a space lag so far that none may pause.
pub(super) fn is_behind(config: &WindowConfig, head_bytes: u64, windows: usize) -> bool {
    head_bytes / 2 > config.head_bytes || windows > WINDOWS_MAX + 8
}

impl Facts<'_> {
    pub(super) fn next(&self) -> Option<Job> {
        let seal = (self.is_seal_due() && self.head.bytes <= self.room_bytes).then_some(Job::Seal);
        let may_convert =
            self.list.moved.unconverted_after.is_some() && self.config.part_bytes <= self.room_bytes;
        seal.or_else(|| self.due_reclaim()).or_else(|| self.join()).or(may_convert.then_some(Job::Convert))
    }

    /// What a job writes at most if it can be done in steps. The room for one part is always kept free.
    pub(super) fn job_bytes_max(&self) -> u64 {
        self.spare_bytes.min(2 * self.config.head_bytes).max(self.config.part_bytes).min(self.room_bytes)
    }

    fn is_seal_due(&self) -> bool {
        let Head { bytes, tables, is_sealing } = self.head;
        let would_merge = tables >= HEAD_TABLES_MAX
            && bytes >= self.config.head_bytes / 16
            && self.list.moved.unconverted_after.is_none();
        let is_old = bytes > 0 && self.list.opened_at.after(self.config.head_age_ms) <= self.now;
        is_sealing || bytes >= self.config.head_bytes || would_merge || is_old
    }

    fn waste_bytes(&self, part: &Entry) -> u64 {
        part.bytes.min(part.ends.ended_bytes(self.now) + part.superseded_bytes)
    }

    /// At most this much is left of it: a row may be both ended and superseded.
    fn live_bytes(&self, part: &Entry) -> u64 {
        part.bytes.saturating_sub(part.ends.ended_bytes(self.now).max(part.superseded_bytes))
    }

    /// In 1024ths.
    fn waste_share(&self, part: &Entry) -> u64 {
        self.waste_bytes(part) * 1024 / part.bytes.max(1)
    }

    /// Whether waiting would gain nothing, or would keep a deleted result for too long.
    fn is_ripe(&self, part: &Entry) -> bool {
        let since = part.ends.first_result().into_iter().chain(part.erased_at).min();
        let is_overdue = since.is_some_and(|since| since.after(self.config.linger_ms) <= self.now);
        let has_lost_its_results = part.ends.last_result().is_some_and(|last| last <= self.now);
        is_overdue
            || self.waste_bytes(part) == part.bytes
            || has_lost_its_results && self.waste_share(part) >= 128
    }

    fn due_reclaim(&self) -> Option<Job> {
        self.reclaim(|part| self.is_ripe(part)).or_else(|| {
            let all_bytes: u64 = self.list.entries().map(|part| part.bytes).sum();
            let waste_bytes: u64 = self.list.entries().map(|part| self.waste_bytes(part)).sum();
            let is_wasteful = waste_bytes > (all_bytes / WASTE_ONE_IN).max(self.config.part_bytes);
            let best =
                self.list.entries().map(|part| self.waste_share(part)).max().filter(|_| is_wasteful)?;
            self.reclaim(|part| self.waste_share(part) > best / 4 * 3)
        })
    }

    /// A job for whatever can be reclaimed, however little.
    pub(super) fn any_reclaim(&self) -> Option<Job> {
        self.reclaim(|part| self.waste_bytes(part) > 0 || part.erased_at.is_some())
    }

    /// A job for the most wasteful of the chosen parts, and for its neighbours if they are chosen or small.
    fn reclaim(&self, is_chosen: impl Fn(&Entry) -> bool) -> Option<Job> {
        let windows = self.list.windows.iter().enumerate();
        let all = windows
            .flat_map(|(window, parts)| parts.iter().enumerate().map(move |(at, it)| (window, at, it)));
        let possible = all.filter(|(_, _, part)| is_chosen(part) && self.live_bytes(part) <= self.room_bytes);
        // Of equal ones the oldest: a newer one may need tombstones until that is gone.
        let (window, at, first) =
            possible.max_by_key(|(window, _, part)| (self.waste_share(part), Reverse(*window)))?;

        let mut left_bytes = self.job_bytes_max().saturating_sub(self.live_bytes(first));
        let mut takes = |part: &&Entry| {
            let is_wanted = is_chosen(part) || part.bytes < self.config.part_bytes / 4;
            let left = left_bytes.checked_sub(self.live_bytes(part)).filter(|_| is_wanted);
            left_bytes = left.unwrap_or(left_bytes);
            left.is_some()
        };
        let parts = &self.list.windows[window];
        let before = parts[..at].iter().rev().take_while(&mut takes).count();
        let after = parts[at + 1..].iter().take_while(&mut takes).count();
        debug_assert!(
            parts[at - before..=at + after].iter().map(|part| self.live_bytes(part)).sum::<u64>()
                <= self.room_bytes,
            "no job writes more than the disk has room for"
        );
        Some(Job::Reclaim { window, parts: at - before..at + 1 + after })
    }

    /// Joins the neighbours that make a window the most times larger than the largest of them: a row is then rewritten
    /// the fewest times.
    fn join(&self) -> Option<Job> {
        if self.list.windows.len() <= WINDOWS_MAX {
            return None;
        }
        let size = |parts: &Vec<Entry>| parts.iter().map(|part| self.live_bytes(part)).sum::<u64>().max(1);
        let sizes: Vec<u64> = self.list.windows.iter().map(size).collect();
        let share_bytes = sizes.iter().sum::<u64>() / WASTE_ONE_IN;
        let bytes_max = share_bytes.min(self.spare_bytes).max(self.config.part_bytes).min(self.room_bytes);

        let runs = (0..sizes.len()).flat_map(|from| (from + 2..=sizes.len()).map(move |to| from..to));
        let gain = |run: Range<usize>| {
            let bytes: u64 = sizes[run.clone()].iter().sum();
            let largest = sizes[run.clone()].iter().max()?;
            (bytes <= bytes_max).then(|| (bytes * 16 / largest, Reverse(bytes), run))
        };
        runs.filter_map(gain)
            .max_by_key(|(growth, bytes, _)| (*growth, *bytes))
            .map(|(_, _, run)| Job::Join(run))
    }
}

#[cfg(test)]
mod tests;
