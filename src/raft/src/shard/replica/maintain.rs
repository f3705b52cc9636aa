//! Maintenance of a replica, with or without traffic: the log is purged ([`Purge`]), expired records are compacted
//! ([`Expiry`]), and leadership goes where it belongs ([`HandOver`]).

use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::expiry::Expiry;
use crate::shard::replica::hand_over::HandOver;
use crate::shard::replica::purge::Purge;
use hapax_host::stop::Stopping;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::sleep;

/// Runs until `stop`, or until the replica is gone.
pub async fn run(context: Arc<Context>, replica: Weak<Replica>, mut stop: Stopping) {
    let (mut purge, mut expiry, mut hand_over) = (Purge::default(), Expiry::new(), HandOver::default());
    loop {
        tokio::select! {
            () = sleep(interval(&context)) => {}
            () = stop.wait() => return,
        }
        let Some(replica) = replica.upgrade() else { return };
        let is_short = context.log.is_short_of_room();
        purge.run(&context, &replica, is_short).await;
        tokio::select! {
            () = expiry.run(&context, &replica, is_short) => {}
            () = stop.wait() => return,
        }
        hand_over.run(&context, &replica).await;
    }
}

/// The time until the next run. It has jitter, so that the groups do not all flush at once. It ends on a grid, so that they
/// share wake-ups: waking a thread costs more than an idle group's maintenance.
fn interval(context: &Context) -> Duration {
    let every_ms = context.config.timing.maintain_ms;
    let wait_ms = every_ms + context.env.random_u64() % (every_ms / 4 + 1);
    let grid_ms = (every_ms / 16).max(1);
    Duration::from_millis(wait_ms - (context.env.clock.boot_ms() + wait_ms) % grid_ms)
}
