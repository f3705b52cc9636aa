//! The load of the runtime that serves calls.

use super::{Families, Kind};
use tokio::runtime::Handle;

/// Adds the figures of the runtime in which it is called; none outside of one.
pub(super) fn of_runtime(families: &mut Families) {
    let Ok(runtime) = Handle::try_current().map(|handle| handle.metrics()) else { return };
    let workers = runtime.num_workers();
    let busy = (0..workers).map(|worker| runtime.worker_total_busy_duration(worker).as_secs_f64()).sum();
    let help = "Counts the time that the runtime's worker threads were busy, in seconds. Its rate divided by \
                hapax_runtime_workers is their load.";
    families.single(Kind::Counter, "hapax_runtime_busy_seconds_total", help, busy);
    let help = "Shows how many worker threads the runtime has.";
    families.single(Kind::Gauge, "hapax_runtime_workers", help, workers as f64);
    let help = "Shows how many tasks wait in the queue that the runtime's worker threads share.";
    families.single(Kind::Gauge, "hapax_runtime_queued_tasks", help, runtime.global_queue_depth() as f64);
}
