//! A second process that kills the command if `hapax run` dies.
//!
//! Contract: the watcher starts before the command, and reads a pipe that only `hapax run` writes to. The pipe closes however
//! that process ends. The watcher then kills the command's group, so that nothing pays after an operator has looked at the
//! ledger. A watcher that is dropped is killed first, and kills nothing.

use crate::exit::Exit;
use nix::unistd::{self, getpgid, getsid};
use rustix::process::{Pid, Signal, kill_process_group};
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Stdio};

/// The name that a watcher is started under. It lacks the program's, so that a kill by name spares it.
pub(crate) const NAME: &str = "run-watcher";
/// The variable that tells a watcher the processes of its command.
const VARIABLE: &str = "HAPAX_RUN_WATCHER";

/// A running watcher.
pub(crate) struct Watcher(Child);

impl Watcher {
    /// Starts it in a group of its own, which signals for `hapax run` do not reach.
    pub(crate) fn start() -> io::Result<Self> {
        let mut command = std::process::Command::new("/proc/self/exe");
        command.arg0(NAME).env_remove(VARIABLE).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self)
    }

    /// The variable that the command must have.
    pub(crate) fn variable(&self) -> (&'static str, String) {
        (VARIABLE, self.0.id().to_string())
    }

    /// Names the command's group.
    pub(crate) fn watch(&mut self, group: Pid) {
        let line = group.as_raw_nonzero().to_string();
        if let Some(Err(error)) = self.0.stdin.as_mut().map(|pipe| pipe.write_all(line.as_bytes())) {
            tracing::warn!(%error, "the watcher of the command has ended");
        }
    }

    /// Kills the groups that the command has made, as the watcher would.
    pub(crate) fn kill_other_groups(&self) {
        groups_with_variable(self.0.id()).into_iter().for_each(kill);
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        let _ended_before = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// The life of a watcher.
pub(crate) fn run() -> Exit {
    let named = io::read_to_string(io::stdin()).ok().and_then(|text| Pid::from_raw(text.parse().ok()?));
    named.into_iter().for_each(kill);

    // `hapax run` may have died before it named the group, and programs such as `timeout` make groups of their own.
    groups_with_variable(std::process::id()).into_iter().for_each(kill);
    Exit::Ok
}

fn kill(group: Pid) {
    let _ended_before = kill_process_group(group, Signal::KILL);
}

/// The groups of the processes that have a watcher's variable. A daemon has left the session, and is left alone.
///
/// A session or a group whose leader is outside this container has the id 0, which nix can return and rustix cannot.
fn groups_with_variable(watcher: u32) -> Vec<Pid> {
    let own = format!("{VARIABLE}={watcher}");
    let session = getsid(None).ok();
    let group = |entry: std::fs::DirEntry| {
        let process = Some(unistd::Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
        let environment = std::fs::read(entry.path().join("environ")).ok()?;
        environment.split(|byte| *byte == 0).find(|variable| *variable == own.as_bytes())?;
        let group = getpgid(process).ok().filter(|_| getsid(process).ok() == session)?;
        Pid::from_raw(group.as_raw())
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(group).collect()
}
