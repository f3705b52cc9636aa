//! Ends the process after an unrecoverable error.

use super::logging;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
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

/// Ends the process immediately: whatever is not durable is lost. After a full disk the program starts again in its place, since
/// that is no fault of the node, and nothing may be there to restart it.
pub(crate) fn end(why: &str) -> ! {
    abort_soon();
    if hapax_store::records::names_full_disk(why) {
        tracing::warn!(why, "starting again in this process, from durable state");
        logging::flush();
        let error = start_again();
        tracing::error!(%error, "cannot start again");
    }
    tracing::error!(why, "exiting immediately, to restart from durable state");
    logging::flush();
    std::process::abort()
}

/// Replaces this process by a new run of its program. Returns only if that fails.
fn start_again() -> std::io::Error {
    let mut args = std::env::args_os();
    let name = args.next().unwrap_or_default();

    // An upgrade may have replaced its file. The link still leads to this version, but would rename the process.
    let program =
        std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    Command::new(program).arg0(name).args(args).exec()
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
