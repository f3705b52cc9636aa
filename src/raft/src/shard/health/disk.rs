//! The state of the disk, derived from readings of the log.
//!
//! Trouble counts at once, its end only after a while: leadership must not move back and forth with a disk that is at
//! its limit.

use std::fmt;
use std::time::Duration;
use tokio::time::Instant;

/// How long nothing is written, although something waits, before the disk counts as stalled; beyond three of its last syncs.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the disk must be healthy before it is trusted again.
const HEALTHY_TIME_MIN: Duration = Duration::from_secs(3);
/// The same after a shortage: longer than the record store collects a batch, with which the space that it needs rises and falls.
const HEALTHY_AFTER_SHORTAGE_MIN: Duration = Duration::from_secs(5);

/// The state of the disk, by what it allows this node to do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Disk {
    /// Everything.
    #[default]
    Writes,
    /// The reserve is in use, or the space that the record store is about to use: new claims are refused.
    Short,
    /// There is no space for another segment of the log: nothing is written.
    Full,
    /// It does not finish its writes.
    Stalled,
}

impl fmt::Display for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Writes => "the disk is healthy",
            Self::Short => {
                "the disk has less free space than storage.reserve_bytes and the record store need: \
                 new claims are refused"
            }
            Self::Full => "the disk has no space for another segment of the log: nothing is written",
            Self::Stalled => "the disk does not finish its writes",
        })
    }
}

/// One reading of the log.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// Whether the reserve is in use.
    pub is_short: bool,
    /// Whether the log waits for space to begin a segment.
    pub waits_for_room: bool,
    /// Whether something waits to be written, or is being written.
    pub has_queued: bool,
    /// The number of writes finished since the start.
    pub writes: u64,
    /// How long the current write of a small file beside the log has taken. There is one now and then, even without
    /// calls.
    pub writes_file_for: Duration,
    /// How long the last syncs have taken.
    pub sync: Duration,
}

/// Derives the state of the disk from the readings.
#[derive(Debug)]
pub struct DiskWatch {
    disk: Disk,
    /// When it last was in trouble.
    trouble_at: Instant,
    /// When something was last written, or nothing waited.
    progress_at: Instant,
    writes: u64,
}

impl DiskWatch {
    /// A disk without readings yet.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self { disk: Disk::Writes, trouble_at: now, progress_at: now, writes: 0 }
    }

    /// Adds a reading.
    pub fn read(&mut self, reading: Reading, now: Instant) {
        if !reading.has_queued || reading.writes != self.writes {
            self.progress_at = now;
        }
        self.writes = reading.writes;
        let stall = STALL_TIMEOUT + 3 * reading.sync;
        let found = if reading.waits_for_room {
            Disk::Full
        } else if now - self.progress_at >= stall || reading.writes_file_for >= stall {
            Disk::Stalled
        } else if reading.is_short {
            Disk::Short
        } else {
            Disk::Writes
        };
        let recovery = if self.disk == Disk::Short { HEALTHY_AFTER_SHORTAGE_MIN } else { HEALTHY_TIME_MIN };
        if found != Disk::Writes {
            (self.disk, self.trouble_at) = (found, now);
        } else if now - self.trouble_at >= recovery {
            self.disk = Disk::Writes;
        }
    }

    /// The current state.
    #[must_use]
    pub fn disk(&self) -> Disk {
        self.disk
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WELL: Reading = Reading {
        is_short: false,
        waits_for_room: false,
        has_queued: false,
        writes: 5,
        writes_file_for: Duration::ZERO,
        sync: Duration::ZERO,
    };

    /// The state after each reading; they are half a second apart.
    fn follow(readings: &[Reading]) -> Vec<Disk> {
        let start = Instant::now();
        let mut watch = DiskWatch::new(start);
        let mut seen = Vec::new();
        for (n, reading) in (1..).zip(readings) {
            watch.read(*reading, start + n * Duration::from_millis(500));
            seen.push(watch.disk());
        }
        seen
    }

    #[test]
    fn trouble_counts_at_once_and_its_end_after_a_while() {
        use Disk::{Full, Short, Writes};
        let (short, full) = (Reading { is_short: true, ..WELL }, Reading { waits_for_room: true, ..WELL });
        assert_eq!(follow(&[WELL, short, full, short]), [Writes, Short, Full, Short]);
        let mut seen = follow(&[[short].as_slice(), &[WELL; 11]].concat());
        assert_eq!(seen.split_off(10), [Writes, Writes]);
        assert_eq!(seen, [Short; 10], "it may fall below again the next moment");
    }

    #[test]
    fn a_disk_that_finishes_nothing_is_stalled_and_an_idle_one_is_not() {
        let busy = |writes| Reading { has_queued: true, writes, ..WELL };
        assert_eq!(follow(&[WELL; 20]), [Disk::Writes; 20]);
        assert_eq!(follow(&(0..20).map(busy).collect::<Vec<_>>()), [Disk::Writes; 20]);
        let seen = follow(&[busy(1); 6]);
        assert_eq!(seen[..4], [Disk::Writes; 4]);
        assert_eq!(seen[4..], [Disk::Stalled; 2]);
        let idle = |seconds| Reading { writes_file_for: Duration::from_secs(seconds), ..WELL };
        assert_eq!(follow(&[idle(1), idle(2)]), [Disk::Writes, Disk::Stalled]);
    }
}
