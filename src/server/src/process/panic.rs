//! Ends the process after an unrecoverable error.

use super::logging;
use std::time::Duration;

/// How long writing the last log lines may take: the reader of stderr may be blocked.
const FINAL_LOG_TIMEOUT: Duration = Duration::from_secs(2);

/// From now on a panic is logged and then ends the process. A panic of a storage engine is caught where the engine is
/// called, and treated as damage of that store.
pub(crate) fn abort_on_panic() {
    let default = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        if hapax_store::records::is_guarded() {
            tracing::error!(panic = %info, "the engine panicked; its store counts as damaged");
            return;
        }
        abort_soon();
        default(info);
        tracing::error!("panicked: exiting, to restart from durable state");
        logging::flush();
        std::process::abort();
    }));
}

/// Ends the process immediately: whatever is not durable is lost.
pub(crate) fn end(why: &str) -> ! {
    abort_soon();
    tracing::error!(why, "exiting immediately, to restart from durable state");
    logging::flush();
    std::process::abort()
}

/// Ends the process even if the last log lines cannot be written.
fn abort_soon() {
    let watch = std::thread::Builder::new().name("last-words".to_owned());
    // If the thread cannot be started, try to write the lines anyway.
    let _none = watch.spawn(|| {
        let (_nobody_ends_it, end) = std::sync::mpsc::channel::<()>();
        let _late = end.recv_timeout(FINAL_LOG_TIMEOUT);
        std::process::abort();
    });
}
