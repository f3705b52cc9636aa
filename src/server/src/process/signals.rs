//! Stop requests.

use hapax_host::stop::StopFlag;
use std::io::Read as _;
use tokio::signal::unix::{SignalKind, signal};

/// A stop request triggered by SIGTERM, SIGINT or the end of standard input. A second signal ends the process
/// immediately. SIGHUP, from a closed terminal or a log rotation that signals all processes, is ignored.
pub(crate) fn on_signals(end_with_stdin: bool) -> anyhow::Result<StopFlag> {
    let stop = StopFlag::new();
    let (mut terms, mut interrupts) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let mut hangups = signal(SignalKind::hangup())?;
    hapax_host::task::spawn(async move {
        while hangups.recv().await.is_some() {
            tracing::info!("ignored SIGHUP: the configuration is read only at start");
        }
    });
    let requested = stop.clone();
    hapax_host::task::spawn(async move {
        for first in [true, false] {
            tokio::select! {
                _ = terms.recv() => {}
                _ = interrupts.recv() => {}
            }
            if first {
                requested.raise();
            } else {
                tracing::warn!("second signal to stop: stopping immediately");
                std::process::exit(1);
            }
        }
    });
    if end_with_stdin {
        let requested = stop.clone();
        // On a separate thread, because a blocking read of standard input cannot be cancelled.
        std::thread::Builder::new().name("hapax-stdin".to_owned()).spawn(move || {
            let mut discarded = [0; 64];
            while std::io::stdin().lock().read(&mut discarded).is_ok_and(|read| read > 0) {}
            requested.raise();
        })?;
    }
    Ok(stop)
}
