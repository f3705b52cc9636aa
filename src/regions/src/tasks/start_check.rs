//! Asks the coordinator which routes this node may serve after its start (rule 20).
//!
//! A region whose disks were set back to a copy has the tables of that copy, and their horizons may not have passed.

use crate::leaders::TASK_TIMEOUT;
use crate::local::LocalRegion;
use hapax_core::META_SHARD;
use hapax_wire::peer::routes::{RoutesReply, Task};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The pause between two questions.
const ASK_BACKOFF: Duration = Duration::from_millis(100);
/// The pause between two looks at whether the cluster has to do with regions.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until all routes are checked.
pub(crate) async fn run(region: Arc<LocalRegion>) {
    while !region.is_involved() {
        sleep(LOOK_INTERVAL).await;
    }

    let unchecked = &region.context().routes.unchecked;
    while !unchecked.is_empty() {
        match ask(&region).await {
            Some(ids) => unchecked.narrow_to(ids),
            None => tracing::debug!("the leader of the meta shard has not said which routes may be served"),
        }
        sleep(ASK_BACKOFF).await;
    }
}

async fn ask(region: &Arc<LocalRegion>) -> Option<Vec<u64>> {
    match region.ask(META_SHARD, Task::Unchecked, TASK_TIMEOUT).await {
        Ok(RoutesReply::Unchecked(ids)) => Some(ids),
        _ => None,
    }
}
