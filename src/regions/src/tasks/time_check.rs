//! Asks the coordinator what the other regions' clocks show, while a log time on this node is ahead of the wall clock.
//!
//! Either may be wrong. By a log time that is ahead, a horizon has passed before it is granted, for twenty times the error.

use crate::leaders::TASK_TIMEOUT;
use crate::local::LocalRegion;
use hapax_core::formats::FormatRules;
use hapax_core::{Ahead, META_SHARD};
use hapax_wire::peer::routes::{RoutesReply, Task};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The pause between two questions.
const ASK_INTERVAL: Duration = Duration::from_millis(250);
/// The pause between two looks at whether the cluster has to do with regions.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the node stops.
pub(crate) async fn run(region: Arc<LocalRegion>) {
    while !region.is_involved() {
        sleep(LOOK_INTERVAL).await;
    }

    let context = region.context();
    loop {
        let is_ahead = Ahead::between(region.latest_log_time(), region.now()).is_noticed();
        if is_ahead && FormatRules::of(context.links.format()).every_loss_is_a_gap() {
            let asked_boot_ms = context.env.clock.boot_ms();
            if let Ok(RoutesReply::Time(time)) = region.ask(META_SHARD, Task::Time, TASK_TIMEOUT).await {
                context.routes.confirmed.note(time, asked_boot_ms);
            }
        }
        sleep(ASK_INTERVAL).await;
    }
}
