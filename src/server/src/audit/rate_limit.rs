//! Rate limits for logged refusals.

use std::collections::BTreeMap;

/// The maximum number of lines per minute from one source.
const SOURCE_LINES_MAX: u32 = 100;
/// The maximum number of lines per minute in total.
const TOTAL_LINES_MAX: u32 = 1000;

/// Whether a refusal is logged or only counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Logged.
    Write,
    /// Counted.
    Count,
}

/// The refusals of the current minute. Memory is bounded by the total number of lines.
#[derive(Debug, Default)]
pub(super) struct Floods {
    minute: u64,
    all: u32,
    sources: BTreeMap<String, u32>,
}

impl Floods {
    /// Counts a refusal of a source.
    pub(super) fn take(&mut self, source: &str, minute: u64) -> Decision {
        if self.minute != minute {
            *self = Self { minute, ..Self::default() };
        }
        if self.all >= TOTAL_LINES_MAX {
            return Decision::Count;
        }
        let own = self.sources.entry(source.to_owned()).or_default();
        if *own >= SOURCE_LINES_MAX {
            return Decision::Count;
        }
        *own += 1;
        self.all += 1;
        Decision::Write
    }
}
