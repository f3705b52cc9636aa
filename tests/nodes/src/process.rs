//! A process of this run's own: a node, a gateway, or a store that nodes are compared with.
//!
//! Contract: it ends with all that it has started when its handle is dropped. Its standard input closes when this program
//! ends, however that happens; with `--end-with-stdin` a node ends then, too.

use crate::wait::until;
use anyhow::{Context as _, Result, anyhow};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::time::Duration;

/// Lines of its log that an error shows.
const TAIL_LINES: usize = 25;

/// A running process; killed when this is dropped.
#[derive(Debug)]
pub struct NodeProcess {
    child: Child,
    _pipe: Option<ChildStdin>,
    log: PathBuf,
}

impl NodeProcess {
    /// Starts a command, its output appended to `log`.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn start(mut command: Command, log: &Path) -> Result<Self> {
        let output = File::options().create(true).append(true).open(log)?;
        for (name, _) in std::env::vars_os() {
            let is_given = command.get_envs().any(|(given, _)| given == name);
            if !is_given && name.to_str().is_some_and(|name| name.starts_with("HAPAX_")) {
                command.env_remove(name);
            }
        }
        command.stdin(Stdio::piped()).stdout(output.try_clone()?).stderr(output);
        // Its own group: an interrupt from the terminal is for this program, and the system makes a stopped process go on
        // when the shell that started its group has ended.
        command.process_group(0);
        let program = command.get_program().to_string_lossy().into_owned();
        let mut child = command.spawn().with_context(|| format!("cannot run {program}"))?;
        let pipe = child.stdin.take();
        Ok(Self { child, _pipe: pipe, log: log.to_owned() })
    }

    /// The process's id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// SIGKILL to it and its group; waits until it is gone.
    ///
    /// # Errors
    /// When the system refuses.
    pub fn kill(&mut self) -> Result<ExitStatus> {
        if let Some(status) = self.ended()? {
            return Ok(status);
        }
        kill_process_group(self.pid()?, Signal::KILL)?;
        Ok(self.child.wait()?)
    }

    /// Sends a signal by which it ends, and waits until it has.
    ///
    /// # Errors
    /// When the process is gone already.
    pub fn end(&mut self, signal: Signal) -> Result<ExitStatus> {
        self.signal(signal)?;
        Ok(self.child.wait()?)
    }

    /// Sends a signal.
    ///
    /// # Errors
    /// When the process is gone.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(self.pid()?, signal)?)
    }

    fn pid(&self) -> Result<Pid> {
        i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).context("no such process")
    }

    /// How it ended, if it has.
    ///
    /// # Errors
    /// When the system does not say.
    pub fn ended(&mut self) -> Result<Option<ExitStatus>> {
        Ok(self.child.try_wait()?)
    }

    /// Waits until it ends.
    ///
    /// # Errors
    /// When it has not ended `within`.
    pub async fn wait(&mut self, within: Duration) -> Result<ExitStatus> {
        until("the end of a process", within, async || match self.ended() {
            Ok(Some(status)) => Ok(status),
            Ok(None) => Err("it runs".to_owned()),
            Err(error) => Err(error.to_string()),
        })
        .await
    }

    /// Looks until `look` finds something.
    ///
    /// # Errors
    /// When the process ends before that, or nothing was found `within`; then with the end of its log.
    pub async fn until<T>(
        &mut self,
        what: &str,
        within: Duration,
        mut look: impl AsyncFnMut() -> Result<T>,
    ) -> Result<T> {
        let found = until(what, within, async || match self.ended() {
            Ok(Some(status)) => Ok(Err(anyhow!("it ended with {status}"))),
            _ => look().await.map(Ok).map_err(|error| format!("{error:#}")),
        });
        found.await.and_then(|found| found).map_err(|error| anyhow!("{error:#}\n{}", self.tail()))
    }

    /// The end of its log.
    #[must_use]
    pub fn tail(&self) -> String {
        tail(&self.log, TAIL_LINES)
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // It fails only for a process that is gone already.
        let _gone = self.kill();
    }
}

/// The last lines of a log, for a person.
#[must_use]
pub fn tail(log: &Path, lines: usize) -> String {
    let bytes = std::fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let all: Vec<&str> = text.lines().collect();
    all[all.len().saturating_sub(lines)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, log: &Path) -> NodeProcess {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]).arg(log.with_file_name("fifo"));
        NodeProcess::start(command, log).unwrap()
    }

    #[tokio::test]
    async fn one_that_ends_too_early_is_told_with_what_it_said() {
        let dir = tempfile::tempdir().unwrap();
        let mut process = shell("echo the disk is full; exit 3", &dir.path().join("log"));
        let found = process.until("it", Duration::from_secs(60), async || Err::<(), _>(anyhow!("no")));
        let text = format!("{:#}", found.await.unwrap_err());
        assert!(text.contains("exit status: 3") && text.contains("the disk is full"), "{text}");
    }

    #[test]
    fn one_that_is_dropped_takes_what_it_started_along() {
        let dir = tempfile::tempdir().unwrap();
        let fifo = dir.path().join("fifo");
        assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
        let process = shell("sleep 600 > \"$0\" & wait", &dir.path().join("log"));
        // Opened once the child holds the other end, and at its end once nobody does.
        let mut held = File::open(&fifo).unwrap();
        drop(process);
        assert_eq!(std::io::copy(&mut held, &mut std::io::sink()).unwrap(), 0);
    }
}
