//! The job that moves rows from before the space had windows into one, a range at a time.

use super::jobs::{Kind, Place, Run};
use super::merge;
use crate::records::engine::EngineSpace as _;
use crate::records::error::StoreError;
use std::ops::Bound;

impl Run<'_> {
    pub(super) fn convert_if_any(&mut self) -> Result<bool, StoreError> {
        let is_converted = self.space.layout().list.moved.unconverted_after.is_none();
        if is_converted { Ok(false) } else { self.convert().map(|()| true) }
    }

    pub(super) fn convert(&mut self) -> Result<(), StoreError> {
        let layout = self.space.layout();
        let rows =
            layout.unconverted_rows(self.space.head.view()?.as_ref(), Bound::Unbounded, Bound::Unbounded);
        let bytes_max = self.facts(&layout.list).job_bytes_max();
        let place = Place { older: 0..0, newer: 0..layout.windows.len(), kind: Kind::Conversion(bytes_max) };
        let (mut draft, parts, stopped_at) =
            self.rewrite(rows.unwrap_or_else(|| merge::newest(Vec::new())), place)?;

        // No window has any of these keys, so they may go into the oldest one if they fit behind its last.
        let oldest = layout.windows.first().and_then(|oldest| Some((oldest.0.len(), oldest.0.last()?)));
        match oldest.zip(parts.first()) {
            Some(((end, last), (_, first))) if last.last_key() < first.first_key() => {
                draft.replace_parts(0, end..end, parts);
            }
            _ => draft.replace_windows(0..0, parts),
        }
        let is_done = stopped_at.is_none();
        draft.list.moved.unconverted_after = stopped_at.map(Vec::from);
        self.space.commit(self.work, draft)?;
        if is_done {
            tracing::info!(space = self.space.name, "converted the records to windows");
        }
        Ok(())
    }
}
