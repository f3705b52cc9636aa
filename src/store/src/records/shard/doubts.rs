//! The records in doubt, from their index.
//!
//! Contract: a page reads only the records that it returns, and a count reads none.

use super::ShardRecords;
use crate::codec::meta::AppliedMeta;
use crate::codec::record::decode_record;
use crate::records::error::StoreError;
use crate::records::scan::{Ranges, ScanPage};
use hapax_core::{Address, LogTime, limits};
use std::sync::Arc;

/// The number of addresses in doubt that one page considers: apply waits meanwhile.
const CONSIDERED_MAX: usize = 4 * limits::LIST_ROWS as usize;

impl ShardRecords {
    /// Like [`ShardRecords::scan_at`], but only the records that are in doubt at the log time of that position, and whose
    /// address `is_wanted`.
    ///
    /// # Errors
    /// As for [`ShardRecords::scan`].
    pub fn scan_doubts_at(
        &self,
        prefixes: &[Vec<u8>],
        after: Option<&[u8]>,
        limit: usize,
        is_wanted: impl Fn(&Address) -> bool,
    ) -> Result<(ScanPage, AppliedMeta), StoreError> {
        let ranges = Ranges::new(prefixes, after);
        let (view, (chosen, next, applied)) = self.view_with(|state| {
            let mut chosen = Vec::new();
            let last =
                (1..).zip(state.doubt.within(&ranges, state.applied.time)).find(|(considered, address)| {
                    if is_wanted(address) {
                        chosen.push(((*address).clone(), state.overlay.change(address)));
                    }
                    chosen.len() >= limit.max(1) || *considered >= CONSIDERED_MAX
                });
            (chosen, last.map(|(_, address)| address.canonical().to_vec()), state.applied.clone())
        })?;
        let mut rows = Vec::with_capacity(chosen.len());
        for (address, change) in chosen {
            let record = match change {
                Some(record) => record,
                None => {
                    let value = view.get(address.canonical())?;
                    value.map(|value| decode_record(address.canonical(), &value)).transpose()?.map(Arc::new)
                }
            };
            rows.extend(record.map(|record| (address, record)));
        }
        Ok((ScanPage { rows, next }, applied))
    }

    /// The number of addresses in doubt at a log time, and since when the oldest has been.
    #[must_use]
    pub fn in_doubt(&self, now: LogTime) -> (usize, Option<LogTime>) {
        self.state.lock().doubt.summary(now)
    }

    /// Visits the same for each [pair](Address::pair_bytes) of tenant and operation that has any. Apply waits meanwhile, so
    /// `visit` must be quick and must not use the shard.
    pub fn doubts_by_pair(&self, now: LogTime, mut visit: impl FnMut(&[u8], usize, LogTime)) {
        self.state.lock().doubt.pairs(now).for_each(|(pair, count, since)| visit(pair, count, since));
    }
}
