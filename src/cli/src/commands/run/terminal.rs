//! Lends the terminal to the command when it needs it.
//!
//! The command has its own process group, and a terminal belongs to one group at a time. While the command does not use
//! the terminal, that makes no difference: Ctrl-C and Ctrl-Z reach this process, which passes them on. When the command
//! reads from the terminal, or configures it to ask for a password, the kernel stops it; this process then lends it the
//! terminal, if it has it, and continues it. Lending only on demand keeps `hapax run … | less` working.

use nix::sys::signal::{SigSet, Signal, raise};
use nix::unistd::{Pid, getpgrp, tcgetpgrp, tcsetpgrp};
use std::cell::Cell;
use std::fs::File;

/// This process's terminal, if it has one.
pub(super) struct Terminal {
    own: Pid,
    is_lent: Cell<bool>,
}

impl Terminal {
    pub(super) fn new() -> Self {
        Self { own: getpgrp(), is_lent: Cell::new(false) }
    }

    /// Gives the terminal to `group`; returns false if another process group has it, or there is none.
    pub(super) fn lend(&self, group: Pid) -> bool {
        let Some(tty) = open() else { return false };
        let is_ours = tcgetpgrp(&tty).is_ok_and(|holder| holder == self.own || holder == group);
        let lent = is_ours && give(&tty, group);
        self.is_lent.set(self.is_lent.get() || lent);
        lent
    }

    /// Takes the terminal back for this process's group.
    pub(super) fn take_back(&self) {
        if self.is_lent.replace(false)
            && let Some(tty) = open()
        {
            give(&tty, self.own);
        }
    }

    /// Stops this process after its command was stopped, so that the shell shows its prompt. Returns when the shell
    /// continues it; immediately if there is no shell to do so.
    pub(super) fn stop(&self) {
        self.take_back();
        // SIGTSTP is handled by this process, and SIGSTOP would need a shell to continue it; SIGTTIN stops a process
        // only if a shell controls it.
        let _cannot_fail = raise(Signal::SIGTTIN);
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.take_back();
    }
}

fn open() -> Option<File> {
    File::options().read(true).write(true).open("/dev/tty").ok()
}

/// Gives the terminal to `group`. A background process that does this is stopped by SIGTTOU unless it blocks that
/// signal.
fn give(tty: &File, group: Pid) -> bool {
    let mut set = SigSet::empty();
    set.add(Signal::SIGTTOU);
    set.thread_block().is_ok() && tcsetpgrp(tty, group).is_ok()
}
