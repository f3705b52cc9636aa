//! What this node's own answers show of the shards that it leads.
//!
//! Contract: within one *stint*, this node gave all answers of the shard. A stint may also end although leadership did not
//! move, which only costs samples.

use hapax_core::{Basis, LogTime, Witness};

/// Leadership that moves away and back with a command in between leaves at least this many entries that this node did not
/// answer: one of each new leader, and the command's.
const FOREIGN_ENTRIES_MIN: u64 = 3;
/// The highest number of shards that a cluster can have.
pub(super) const SHARDS_MAX: usize = 1024;
/// A shard counts as led for this many minutes after an answer.
const LED_MINUTES: u32 = 10;

/// The newest answer of a shard.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Progress {
    pub(super) time: LogTime,
    pub(super) stint: u32,
    index: u64,
    led_minutes_left: u32,
}

#[derive(Default)]
pub(super) struct Shards {
    progress: Vec<Progress>,
    usually_led: f64,
    minutes: u32,
}

impl Shards {
    /// Notes an answer.
    pub(super) fn advance(&mut self, witness: &Witness) {
        let shard = witness.shard as usize;
        if witness.basis == Basis::Stale || shard >= SHARDS_MAX {
            return;
        }
        if shard >= self.progress.len() {
            self.progress.resize(shard + 1, Progress::default());
        }
        let progress = &mut self.progress[shard];
        if witness.index.saturating_sub(progress.index) > FOREIGN_ENTRIES_MIN {
            progress.stint = progress.stint.wrapping_add(1);
        }
        progress.index = progress.index.max(witness.index);
        progress.time = progress.time.max(witness.time);
        progress.led_minutes_left = LED_MINUTES;
    }

    pub(super) fn progress(&self, shard: u32) -> Progress {
        self.progress.get(shard as usize).copied().unwrap_or_default()
    }

    /// Ends a minute, and returns how many times as many shards as usual this node leads; at least 1.
    pub(super) fn end_minute(&mut self) -> f64 {
        let mut led = 0.0;
        for progress in self.progress.iter_mut().filter(|progress| progress.led_minutes_left > 0) {
            progress.led_minutes_left -= 1;
            led += 1.0;
        }
        if led < 1.0 {
            return 1.0;
        }
        self.minutes = (self.minutes + 1).min(1440);
        self.usually_led += (led - self.usually_led) / f64::from(self.minutes);
        (led / self.usually_led).max(1.0)
    }
}
