//! A record as its region sends it to the other one.

use super::Vector;
use super::table::ShardRoute;
use crate::formats::FormatRules;
use crate::record::Record;
use crate::token::Token;

impl ShardRoute {
    /// What a feed sends for a record that this region has changed, if anything.
    #[must_use]
    pub fn outgoing(&self, record: Record) -> Option<Record> {
        let record = if self.set_back_at.is_some() { self.of_copy(record)? } else { record };

        // Rule 19.
        let rules = FormatRules::of(self.format);
        let record = if rules.has_flows() { record } else { record.in_format_4() };
        Some(if rules.feeds_whole_records() { record } else { record.in_format_3() })
    }

    /// Whether a feed's cursors name the term and the time of their entry (rule 19).
    #[must_use]
    pub fn feeds_positions(&self) -> bool {
        FormatRules::of(self.format).feeds_positions()
    }

    /// Rule 26: the doubt of a copy must not replace the result that the copy lacks. The lasting gap raises it again if need be.
    fn of_copy(&self, mut record: Record) -> Option<Record> {
        let is_of_gap = record.gap_doubt().is_some_and(|it| it.route == self.route.id);
        if !is_of_gap || record.conflicts().is_some() {
            return Some(record);
        }

        // The other region may lack an entity's last success, or a forget, so the record goes as of the later of those changes.
        let has_current = record.revisions().is_some_and(|it| it.current.is_some());
        let ancestry = record.routed.as_mut()?;
        let success = ancestry.current.filter(|dot| has_current && dot.side == self.side).map(|dot| dot.at);
        let mut forgotten = ancestry.forgotten;
        let forget = (forgotten != Vector::default()).then(|| forgotten.advance(self.side, Token::NONE).at);

        ancestry.vector.0[self.side.index()] = success.max(forget)?.min(ancestry.vector.of(self.side));
        Some(record)
    }
}
