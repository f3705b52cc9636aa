//! Reads the checkpoints of doubts, which no listing has.
//!
//! Contract: each read is audited, so a search or a CSV reads a checkpoint once, and only while few are missing.

use super::inbox::SharedInbox;
use super::item::Kind;
use super::query::Query;
use super::verdict::get;
use super::{Console, roles};
use anyhow::{bail, ensure};
use futures_util::{StreamExt as _, stream};
use hapax_core::{Address, Reply, Token};
use hapax_server::telemetry::report::InboxRanges;
use hapax_server::text::printable;

const READ_MAX: usize = 1000;
const READ_AT_ONCE: usize = 64;

impl Console {
    /// A record's token, and its checkpoint as text.
    pub(super) async fn checkpoint(
        &self,
        address: &Address,
        ranges: &InboxRanges,
    ) -> anyhow::Result<(Token, String)> {
        ensure!(roles::is_readable(ranges, address), "needs the role reader");
        let Reply::State(view) = self.session.call(get(address)).await?.reply else { bail!("not read") };
        let bytes = view.detail.map(|detail| detail.checkpoint).unwrap_or_default();
        Ok((view.token, printable::bytes(bytes.as_slice()).to_string()))
    }

    /// Adds their checkpoints to the doubts that match, and returns how many of those that the user may read still lack one.
    pub(super) async fn read_checkpoints(&self, inbox: &SharedInbox, query: &Query) -> usize {
        let _one_at_a_time = self.reading_checkpoints.lock().await;
        let (unread, ranges) = {
            let inbox = inbox.borrow();
            if inbox.is_reading {
                return 0;
            }
            let lacking = inbox.items.values().filter(|it| {
                it.kind == Kind::Doubt
                    && it.checkpoint.is_none()
                    && roles::is_readable(&inbox.ranges, &it.address)
            });
            let found = query.select(lacking, self.session.wall_ms());
            if found.len() > READ_MAX {
                return found.len();
            }
            (Vec::from_iter(found.into_iter().map(|it| it.address.clone())), inbox.ranges.clone())
        };

        let ranges = &ranges;
        let reads = stream::iter(unread).map(|address| async move {
            let Ok((token, text)) = Box::pin(self.checkpoint(&address, ranges)).await else { return 1 };
            if let Some(item) = inbox.borrow_mut().items.get_mut(&(address, None)) {
                item.checkpoint =
                    Some(if item.token == token { text } else { "the record has changed".to_owned() });
            }
            0
        });
        reads.buffer_unordered(READ_AT_ONCE).fold(0, async |failed, it| failed + it).await
    }
}
