//! A record as its region sends it to the other one.

use super::table::ShardRoute;
use crate::record::Record;

impl ShardRoute {
    /// What a feed sends for a record that this region has changed, if anything.
    #[must_use]
    pub fn outgoing(&self, record: Record) -> Option<Record> {
        let record = if self.set_back_at.is_some() { self.of_copy(record)? } else { record };

        // Rule 19.
        Some(if self.format < 4 { record.in_format_3() } else { record })
    }

    /// Rule 26: the doubt of a copy must not replace the result that the copy lacks. The lasting gap raises it again if need be.
    fn of_copy(&self, mut record: Record) -> Option<Record> {
        let doubt = record.gap_doubt().filter(|it| it.route == self.route.id && record.conflicts().is_none());
        let Some(doubt) = doubt else { return Some(record) };
        record.revisions()?;

        // The other region may lack an entity's earlier revisions. If none has run under the gap, it goes as of its last change
        // before that.
        if let Some(ancestry) = &mut record.routed
            && let Some(order) = ancestry.order.as_ref().filter(|order| order.before.side == self.side)
            && (!doubt.is_placeholder || order.lowest == u64::MAX)
        {
            ancestry.vector.0[self.side.index()] = order.before.at;
        }
        Some(record)
    }
}
