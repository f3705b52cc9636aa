//! Exchanges boot records between nodes regularly, so that each knows how much the others have written.

use crate::boot_record::BootRecords;
use crate::shard::context::Context;
use crate::transport::link::PeerLink;
use futures_util::future::join_all;
use hapax_host::stop::Stopping;
use hapax_wire::peer::{BootReportAsk, PeerBody};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How often nodes exchange boot records.
pub const EXCHANGE_INTERVAL: Duration = Duration::from_millis(500);

/// Counts what is written, and exchanges boot records with all peers until `stop`.
pub async fn run(context: Arc<Context>, mut stop: Stopping) {
    let mut entries = 0;
    loop {
        tokio::select! {
            () = round(&context, &mut entries) => {}
            () = stop.wait() => return,
        }
        tokio::select! {
            () = sleep(EXCHANGE_INTERVAL) => {}
            () = stop.wait() => return,
        }
    }
}

/// Reports to all peers how much was written by the end of an orderly shutdown.
pub async fn last_round(context: &Context) {
    // A peer that misses this has received nearly the same count before.
    let _some_may_be_away = timeout(EXCHANGE_INTERVAL, round(context, &mut 0)).await;
}

async fn round(context: &Context, entries: &mut u64) {
    let (boot_records, links) = (&context.boot_records, &context.links);
    let written = context.log.stats().entries;
    if *entries != written && boot_records.count_growth() {
        *entries = written;
    }
    // Peers learn only what is durable, so that they never know more of this node than its next process will.
    match boot_records.save().await {
        Ok(()) => drop(join_all(links.all().iter().map(|link| exchange_with(boot_records, link))).await),
        Err(error) => tracing::debug!(%error, "could not save the boot records that peers have reported"),
    }
}

async fn exchange_with(boot_records: &BootRecords, link: &Arc<PeerLink>) {
    let Ok(report) = boot_records.report().await else { return };
    let size = 64 + 32 * (report.own.len() + report.known.len());
    if let Ok(PeerBody::BootReportReply(reply)) =
        link.ask(BootReportAsk { boot_records: report }, size, 2 * EXCHANGE_INTERVAL).await
    {
        boot_records.receive(link.peer(), &reply.boot_records).await;
    }
}
