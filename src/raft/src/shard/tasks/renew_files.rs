//! Replaces the files that keep deleted results until something overwrites them: the log's segments, and the engine's journal.
//!
//! A result leaves a node's files within a day of its expiry or erasure. These times add up to less:
//!
//! | file | hours |
//! |---|---|
//! | log | 1 until an idle shard's log time moves (`replica::expiry`), 12 until the purge (`replica::purge`), 6 until the renewal |
//! | journal | 6 until the renewal |
//! | tables | 4 until the head is sealed and 16 until the part is rewritten, each after 1 for log time |

use crate::shard::context::Context;
use hapax_host::env;
use hapax_host::stop::Stopping;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The hours between two renewals. The first comes after one, so that restarts do not put it off.
const RENEWAL_HOURS: u32 = 5;

/// Renews the files until `stop`.
pub async fn run(context: Arc<Context>, mut stop: Stopping) {
    let hour = Duration::from_millis(context.config.timing.erasure_hour_ms);
    let renew_on = async {
        sleep(hour).await;
        loop {
            context.log.renew();
            let records = context.records.clone();
            // An error has ended the process.
            let _renewed = env::aside(move || records.renew_journal()).await;
            sleep(hour * RENEWAL_HOURS).await;
        }
    };
    tokio::select! {
        () = renew_on => {}
        () = stop.wait() => {}
    }
}
