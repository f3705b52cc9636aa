//! Runs the command in its own process group.
//!
//! Contract: everything that the command starts is in its group unless it deliberately leaves it, and every signal is
//! sent to the whole group: `sh -c './job; true'` never leaves `./job` behind. SIGKILL is sent only some time after
//! SIGTERM, and only if the run has lost its lease, or to the remaining processes of a group whose command has no
//! result.
//!
//! A command that succeeds or is rejected may leave processes behind, like any other; they are not touched.

use super::capture::{Streams, copy};
use super::signals::{Signals, asks_for_end};
use super::terminal::Terminal;
use crate::watcher::Watcher;
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, WaitIdStatus, kill_process_group, test_kill_process_group, waitid,
};
use std::cell::Cell;
use std::ffi::OsString;
use std::future::Future;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{ChildStderr, ChildStdout};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// How long the streams are read after the command has ended, if another process still holds them open.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a terminating group is polled.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The pause before a command that waits for an unavailable terminal is continued.
const TERMINAL_BACKOFF: Duration = Duration::from_secs(1);

/// A running command.
pub(super) struct Job {
    group: Group,
    stdout: Option<ChildStdout>,
    stderr: Option<ChildStderr>,
    changes: tokio::signal::unix::Signal,
    watcher: Option<Watcher>,
}

/// The command's process group, whose id is the command's process id.
struct Group {
    id: Pid,
    /// Whether it was asked to terminate.
    is_cut: Cell<bool>,
    is_over: Cell<bool>,
}

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// With this exit status.
    Status(i32),
    /// By this signal.
    Signal(i32),
}

/// The result of a command.
#[derive(Debug)]
pub(super) struct Attended {
    pub(super) end: End,
    pub(super) stdout: Vec<u8>,
    pub(super) stderr: Vec<u8>,
    /// Whether a part of its output could not be written.
    pub(super) is_output_cut: bool,
    /// The signal that asked this process to end it.
    pub(super) asked: Option<Signal>,
    /// Whether it was stopped because the lease was lost.
    pub(super) is_lost: bool,
}

/// The conditions under which a command runs.
pub(super) struct Watch<'a, L, P> {
    /// The destination of its output.
    pub(super) streams: Streams,
    /// The signals to pass on.
    pub(super) signals: &'a mut Signals,
    /// Completes when the lease is lost, with the time that the command may still take to exit.
    pub(super) lost: L,
    /// Called before this process is stopped from the terminal.
    pub(super) pausing: P,
    /// The time between SIGTERM and SIGKILL.
    pub(super) patience: Duration,
    /// The exit statuses other than 0 that are results.
    pub(super) rejected: &'a [u8],
}

enum Change {
    Stopped(i32),
    Ended(End),
}

impl Job {
    /// Starts the command with this process's directory and environment.
    pub(super) fn start(
        command: &[OsString],
        stdin: Stdio,
        mut watcher: Option<Watcher>,
    ) -> io::Result<Self> {
        let (program, arguments) = command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        // Subscribe before the start, so that its exit is not missed.
        let changes = signal(SignalKind::child())?;
        let mut child = std::process::Command::new(program)
            .args(arguments)
            .envs(watcher.as_ref().map(Watcher::variable))
            .stdin(stdin)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .spawn()?;
        let group =
            Group { id: Pid::from_child(&child), is_cut: Cell::new(false), is_over: Cell::new(false) };
        watcher.iter_mut().for_each(|watcher| watcher.watch(group.id));
        let stdout = child.stdout.take().map(ChildStdout::from_std).transpose()?;
        let stderr = child.stderr.take().map(ChildStderr::from_std).transpose()?;
        Ok(Self { group, stdout, stderr, changes, watcher })
    }

    /// Passes on its output and this process's signals, and waits for its exit.
    pub(super) async fn attend<L: Future<Output = Duration>, P: AsyncFn()>(
        self,
        watch: Watch<'_, L, P>,
    ) -> io::Result<Attended> {
        let Self { group, stdout, stderr, mut changes, watcher } = self;
        let Watch { streams, signals, lost, pausing, patience, rejected } = watch;
        let terminal = Terminal::new();
        let (over, is_over) = watch::channel(false);
        let (hurry, hurries) = watch::channel(false);
        let reading = async {
            tokio::try_join!(
                copy(stdout, streams.stdout(), after(is_over.clone()), set(hurries.clone())),
                copy(stderr, streams.stderr(), after(is_over.clone()), set(hurries.clone())),
            )
        };
        let ending = async {
            let end = group.end(&mut changes, &terminal, &pausing).await;
            let has_failed = end.as_ref().is_ok_and(|end| !end.is_result(rejected));
            if has_failed {
                // The command may run again, so nothing that it started may go on.
                group.signal(Signal::TERM);
            }
            if group.is_cut.get() {
                group.clear(patience).await;
            }
            if has_failed {
                watcher.iter().for_each(Watcher::kill_other_groups);
            }
            over.send_replace(true);
            end
        };
        let finish = async {
            let (read, end) = tokio::join!(reading, ending);
            Ok::<_, io::Error>((read?, end?))
        };
        tokio::pin!(finish, lost);
        let (mut asked, mut is_held, mut is_lost, mut kill_at) = (None, true, false, None);
        let ((stdout, stderr), end) = loop {
            tokio::select! {
                ended = &mut finish => break ended?,
                left = &mut lost, if is_held => {
                    is_held = false;
                    // If it exited by itself, its result is still stored.
                    if !*is_over.borrow() {
                        is_lost = true;
                        kill_at = Some(Instant::now() + left.min(patience));
                        group.signal(Signal::TERM);
                    }
                }
                () = at(kill_at) => {
                    kill_at = None;
                    group.signal(Signal::KILL);
                }
                signal = signals.next() => {
                    if asks_for_end(signal) && *is_over.borrow() {
                        // It had already exited by itself; only its output is still being read.
                        hurry.send_replace(true);
                    } else if asks_for_end(signal) {
                        asked.get_or_insert(signal);
                    }
                    group.signal(signal);
                }
            }
        };
        group.is_over.set(true);
        let is_output_cut = stdout.is_cut || stderr.is_cut;
        Ok(Attended { end, stdout: stdout.finish(), stderr: stderr.finish(), is_output_cut, asked, is_lost })
    }
}

impl Group {
    /// Sends a signal to every process of the group, including stopped ones.
    fn signal(&self, signal: Signal) {
        if asks_for_end(signal) || signal == Signal::KILL {
            self.is_cut.set(true);
        }
        // The group may have just ended.
        let _gone = kill_process_group(self.id, signal);
        if signal != Signal::TSTP && signal != Signal::CONT {
            let _gone = kill_process_group(self.id, Signal::CONT);
        }
    }

    /// Waits for the command's exit, and handles stops in between.
    async fn end(
        &self,
        changes: &mut tokio::signal::unix::Signal,
        terminal: &Terminal,
        pausing: &impl AsyncFn(),
    ) -> io::Result<End> {
        loop {
            match self.look()? {
                Some(Change::Ended(end)) => return Ok(end),
                Some(Change::Stopped(signal)) => self.stopped(signal, terminal, pausing).await,
                None => {
                    changes.recv().await;
                }
            }
        }
    }

    /// Checks for a change of the command's state.
    fn look(&self) -> io::Result<Option<Change>> {
        // Do not reap it yet: while it is a zombie, its group id cannot be reused.
        let ended = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        if let Some(status) = waitid(WaitId::Pid(self.id), ended)? {
            return Ok(Some(Change::Ended(End::of(&status))));
        }
        let stopped = waitid(WaitId::Pid(self.id), WaitIdOptions::STOPPED | WaitIdOptions::NOHANG);
        match stopped {
            Ok(status) => Ok(status.and_then(|it| it.stopping_signal()).map(Change::Stopped)),
            // It has just exited, and a zombie cannot be asked whether it was stopped.
            Err(rustix::io::Errno::CHILD) => self.look(),
            Err(error) => Err(error.into()),
        }
    }

    async fn stopped(&self, signal: i32, terminal: &Terminal, pausing: &impl AsyncFn()) {
        let wants_terminal = [Signal::TTIN.as_raw(), Signal::TTOU.as_raw()].contains(&signal);
        if wants_terminal && terminal.lend(nix::unistd::Pid::from_raw(self.id.as_raw_nonzero().get())) {
            self.signal(Signal::CONT);
        } else if wants_terminal || signal == Signal::TSTP.as_raw() {
            pausing().await;
            terminal.stop();
            if wants_terminal {
                sleep(TERMINAL_BACKOFF).await;
            }
            self.signal(Signal::CONT);
        }
        // If another process stopped it, that process must continue it.
    }

    /// Waits for the remaining processes in the group of an ended command, and kills them after `patience`.
    async fn clear(&self, patience: Duration) {
        self.reap();
        let until = Instant::now() + patience;
        while test_kill_process_group(self.id).is_ok() {
            if Instant::now() >= until {
                self.signal(Signal::KILL);
                return;
            }
            sleep(EXIT_POLL_INTERVAL).await;
        }
    }

    fn reap(&self) {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG;
        let _reaped_before = waitid(WaitId::Pid(self.id), options);
    }
}

impl Drop for Group {
    /// A command that is no longer attended to must not keep running.
    fn drop(&mut self) {
        if !self.is_over.get() {
            self.signal(Signal::KILL);
        }
        self.reap();
    }
}

impl End {
    /// Whether it is a success, or one of the `rejected` statuses.
    fn is_result(self, rejected: &[u8]) -> bool {
        matches!(self, Self::Status(status) if status == 0 || rejected.iter().any(|it| i32::from(*it) == status))
    }

    fn of(status: &WaitIdStatus) -> Self {
        match status.terminating_signal() {
            Some(signal) => Self::Signal(signal),
            None => Self::Status(status.exit_status().unwrap_or(255)),
        }
    }
}

async fn at(moment: Option<Instant>) {
    match moment {
        Some(moment) => sleep_until(moment).await,
        None => std::future::pending().await,
    }
}

/// Completes some time after the command's exit. A process that it left behind may keep its streams open for ever; its
/// later output is not part of the result.
async fn after(over: watch::Receiver<bool>) {
    set(over).await;
    sleep(OUTPUT_DRAIN_TIMEOUT).await;
}

async fn set(mut flag: watch::Receiver<bool>) {
    // The sender exists as long as the streams are read.
    let _closed = flag.wait_for(|flag| *flag).await;
}
