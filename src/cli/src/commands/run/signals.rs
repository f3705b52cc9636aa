//! The signals that end or control a command, received by this process to pass them on.
//!
//! Signals that this process was started to ignore (by `nohup`, or as a background job of a script) stay ignored, here
//! and in the command.

use rustix::process::Signal;
use std::future::poll_fn;
use std::io;
use std::task::Poll;
use tokio::signal::unix::{SignalKind, signal};

const PASSED_ON: [Signal; 7] =
    [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM, Signal::USR1, Signal::USR2, Signal::TSTP];

/// The signals to pass on, received since this value was created.
pub(super) struct Signals(Vec<(Signal, tokio::signal::unix::Signal)>);

impl Signals {
    /// Starts receiving them; from now on they no longer end this process.
    pub(super) fn listen() -> io::Result<Self> {
        let ignored = ignored();
        let heard = PASSED_ON.into_iter().filter(|it| !is_in(ignored, it.as_raw()));
        let streams = heard.map(|it| Ok((it, signal(SignalKind::from_raw(it.as_raw()))?)));
        Ok(Self(streams.collect::<io::Result<_>>()?))
    }

    /// Receives none: the test process keeps its own handlers.
    #[cfg(test)]
    pub(super) fn none() -> Self {
        Self(Vec::new())
    }

    /// The next signal.
    pub(super) async fn next(&mut self) -> Signal {
        poll_fn(|context| {
            let mut heard = self.0.iter_mut();
            let come =
                heard.find_map(|(signal, stream)| stream.poll_recv(context).is_ready().then_some(*signal));
            come.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// The next signal that requests termination.
    pub(super) async fn end(&mut self) -> Signal {
        loop {
            let signal = self.next().await;
            if asks_for_end(signal) {
                return signal;
            }
        }
    }
}

/// The next signal that requests termination; `None` before signals are received: until then, they end this process
/// directly.
pub(super) async fn end(signals: &mut Option<Signals>) -> Signal {
    match signals {
        Some(signals) => signals.end().await,
        None => std::future::pending().await,
    }
}

/// Whether a signal requests termination.
pub(super) fn asks_for_end(signal: Signal) -> bool {
    [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM].contains(&signal)
}

/// A signal's name as in `kill -l`, with the prefix SIG.
pub(super) fn name(signal: i32) -> String {
    const NAMES: [(Signal, &str); 13] = [
        (Signal::HUP, "SIGHUP"),
        (Signal::INT, "SIGINT"),
        (Signal::QUIT, "SIGQUIT"),
        (Signal::ILL, "SIGILL"),
        (Signal::ABORT, "SIGABRT"),
        (Signal::BUS, "SIGBUS"),
        (Signal::FPE, "SIGFPE"),
        (Signal::KILL, "SIGKILL"),
        (Signal::SEGV, "SIGSEGV"),
        (Signal::PIPE, "SIGPIPE"),
        (Signal::ALARM, "SIGALRM"),
        (Signal::TERM, "SIGTERM"),
        (Signal::XCPU, "SIGXCPU"),
    ];
    let known = NAMES.iter().find(|(known, _)| known.as_raw() == signal);
    known.map_or_else(|| format!("signal {signal}"), |(_, name)| (*name).to_owned())
}

/// The set of signals that this process ignores; empty if it cannot be determined.
fn ignored() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let set = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    set.and_then(|set| u64::from_str_radix(set.trim(), 16).ok()).unwrap_or(0)
}

fn is_in(set: u64, signal: i32) -> bool {
    u32::try_from(signal - 1).ok().and_then(|bit| set.checked_shr(bit)).is_some_and(|set| set & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_and_names() {
        // What `nohup` leaves in a process: only SIGHUP is ignored.
        assert!(is_in(0x1, Signal::HUP.as_raw()) && !is_in(0x1, Signal::INT.as_raw()));
        assert!(is_in(0x4006, Signal::TERM.as_raw()) && !is_in(0, 0));
        assert_eq!((name(9).as_str(), name(33).as_str()), ("SIGKILL", "signal 33"));
    }
}
