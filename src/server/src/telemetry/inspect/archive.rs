//! The archive in the state of the cluster.

use crate::telemetry::report::{ArchiveRow, ClusterState};
use crate::text::times::span;
use hapax_cluster::node::Node;
use hapax_wire::client::archive::ArchiveProgress;

/// An archive that is this far behind needs attention, as in the alert `HapaxArchiveBehind`.
const LAG_MAX_MS: u64 = 60_000;

/// The archive as this node knows it; `None` if it knows of none.
pub(crate) fn of_node(node: &Node) -> Option<ArchiveRow> {
    let now_ms = node.context().env.clock.wall_ms();
    match node.regions().archive()? {
        ArchiveProgress::Unfollowed => None,
        ArchiveProgress::NoBase => Some(ArchiveRow { lag_ms: None }),
        ArchiveProgress::WholeUntil(time) => Some(ArchiveRow { lag_ms: Some(now_ms.saturating_sub(time.0)) }),
    }
}

/// What a restore would lack, as a short clause.
#[must_use]
pub fn describe_archive(archive: ArchiveRow) -> String {
    match archive.lag_ms {
        Some(lag_ms) => format!("the archive is {} behind", span(lag_ms.next_multiple_of(1000))),
        None => "the archive has no base yet".to_owned(),
    }
}

/// Why the archive makes a cluster degraded, if it does.
#[must_use]
pub fn archive_reason(state: &ClusterState) -> Option<String> {
    state.archive.filter(|it| it.lag_ms.is_none_or(|lag_ms| lag_ms > LAG_MAX_MS)).map(describe_archive)
}
