//! The counts for quotas, as rows beside the records, so that a start need not count those again.
//!
//! Each batch writes the sections that have changed, and a **mark** with its own number. The rows count only if the mark is
//! that of the last batch: a release that does not know them writes batches without it. Rows that cannot be read
//! are no loss, since the records can be counted again.

use super::engine::{BatchRow, EngineView};
use super::error::StoreError;
use super::keys;
use crate::codec;
use bytes::Bytes;
use hapax_core::quota::{Counted, Covered, SECTION_SLOTS, Section};
use hapax_core::{LogTime, Quotas};
use std::collections::BTreeMap;
use std::ops::Bound;

const WHAT: &str = "the counts for quotas";

/// The batch, the ledger's log time, and [`Covered`]: `None` for all records.
type Mark = (u64, u64, Option<Option<Vec<u8>>>);

/// A replica's ledger, and whether the engine's rows belong to it.
#[derive(Debug, Default)]
pub(super) struct StoredQuotas {
    /// `None` while no policy has a quota.
    pub(super) quotas: Option<Quotas>,
    /// Whether the engine may have rows of another ledger.
    has_stale_rows: bool,
}

/// What one batch stores of a ledger.
#[derive(Debug)]
pub(super) struct QuotaChanges {
    sections: Vec<Section>,
    mark: Option<Mark>,
    /// Whether all earlier rows go.
    pub(super) replaces_all: bool,
}

impl StoredQuotas {
    /// Loads the ledger that belongs to a space's last batch, if there is one.
    pub(super) fn load(view: &dyn EngineView, batch: u64) -> Result<Self, StoreError> {
        let Some(mark) = view.get(keys::QUOTAS)? else { return Ok(Self::default()) };
        let stale = Self { quotas: None, has_stale_rows: true };
        let mut quotas = match codec::decode_checksummed::<Mark>(&mark, keys::QUOTAS, WHAT) {
            Ok((marked, now, up_to)) if marked == batch => {
                Quotas::stored(LogTime(now), up_to.map_or(Covered::All, Covered::UpTo))
            }
            _ => return Ok(stale),
        };
        for row in view.rows(Bound::Excluded(keys::QUOTAS), Bound::Excluded(keys::QUOTAS_END)) {
            let (key, value) = row?;
            let Some(section) = decode(&key, &value) else { return Ok(stale) };
            quotas.restore(&section);
        }
        Ok(Self { quotas: Some(quotas), has_stale_rows: false })
    }

    /// Forgets the ledger, and with the next batch its rows.
    pub(super) fn discard(&mut self) {
        self.has_stale_rows |= self.quotas.take().is_some();
    }

    /// What has changed since the last call.
    pub(super) fn take_changes(&mut self, batch: u64) -> QuotaChanges {
        let mark = self.quotas.as_ref().map(|quotas| match quotas.covered() {
            Covered::All => (batch, quotas.now().0, None),
            Covered::UpTo(address) => (batch, quotas.now().0, Some(address)),
        });
        let sections = self.quotas.as_mut().map(Quotas::take_changed).unwrap_or_default();
        QuotaChanges { sections, mark, replaces_all: std::mem::take(&mut self.has_stale_rows) }
    }
}

impl QuotaChanges {
    /// The rows, ascending, with a removal for each `stale` key that they do not replace.
    pub(super) fn rows(&self, stale: Vec<Bytes>) -> Vec<BatchRow> {
        let mut rows: BTreeMap<_, _> = stale.into_iter().map(|key| (key, None)).collect();
        rows.extend(self.sections.iter().map(encode));
        if let Some(mark) = &self.mark {
            rows.insert(
                Bytes::from_static(keys::QUOTAS),
                Some(codec::encode_checksummed(mark, keys::QUOTAS).into()),
            );
        }
        rows.into_iter().collect()
    }
}

/// The keys of all rows.
pub(super) fn stored_keys(view: &dyn EngineView) -> Result<Vec<Bytes>, StoreError> {
    let rows = view.rows(Bound::Included(keys::QUOTAS), Bound::Excluded(keys::QUOTAS_END));
    rows.map(|row| row.map(|(key, _)| Bytes::copy_from_slice(&key))).collect()
}

fn encode(section: &Section) -> BatchRow {
    let kind = match section.counted {
        Counted::Running => 0,
        Counted::Records => 1,
    };
    let key = [keys::QUOTAS, &[kind], &section.number.to_be_bytes(), &section.scope].concat();
    let value = (section.counts != [0; SECTION_SLOTS])
        .then(|| codec::encode_checksummed(&section.counts, &key).into());
    (key.into(), value)
}

fn decode(key: &[u8], value: &[u8]) -> Option<Section> {
    let (counted, rest) = match key.strip_prefix(keys::QUOTAS)?.split_first()? {
        (0, rest) => (Counted::Running, rest),
        (1, rest) => (Counted::Records, rest),
        _ => return None,
    };
    let (number, scope) = rest.split_first_chunk()?;
    let counts = codec::decode_checksummed(value, key, WHAT).ok()?;
    Some(Section { scope: scope.into(), counted, number: u64::from_be_bytes(*number), counts })
}
