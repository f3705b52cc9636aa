//! Converts the result of a run to a protocol result and back.
//!
//! The result is the standard output followed by the standard error; the header `hapax-run-stdout-bytes` contains the
//! length of the first part, the status is the exit status.

use super::capture::Own;
use super::job::{Attended, End};
use super::signals::name;
use crate::exit::Exit;
use crate::render::{Screen, json_text};
use hapax_core::Blob;
use hapax_core::outcome::{Metadata, Outcome, OutcomeClass};
use hapax_core::reply::Replayed;
use serde_json::Map;

const CONTENT_TYPE: &str = "application/vnd.hapax.run";
const STDOUT_BYTES: &str = "hapax-run-stdout-bytes";
const SIGNALLED: &str = "hapax-run-signalled";

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Ran {
    /// The exit status as reported by a shell.
    pub(super) status: u8,
    /// Whether a signal ended it. Such results are no longer stored, but exist in older records.
    pub(super) signalled: bool,
    /// The standard output.
    pub(super) stdout: Vec<u8>,
    /// The standard error.
    pub(super) stderr: Vec<u8>,
}

impl Ran {
    /// The result of a command, and what interrupted it if it did not exit by itself.
    pub(super) fn of(attended: Attended) -> (Self, Option<String>) {
        let (status, signal) = match (attended.end, attended.asked) {
            (End::Signal(signal), _) => (128 + signal, Some(signal)),
            (End::Status(0), _) => (0, None),
            (End::Status(status), Some(asked)) => (status, Some(asked.as_raw())),
            (End::Status(status), None) => (status, signal_of_shell_status(status)),
        };
        let ran = Self {
            status: u8::try_from(status).unwrap_or(255),
            signalled: matches!(attended.end, End::Signal(_)),
            stdout: attended.stdout,
            stderr: attended.stderr,
        };
        (ran, signal.map(name))
    }

    /// The outcome to store.
    pub(super) fn outcome(&self) -> Outcome {
        let class = match (self.signalled, self.status) {
            (true, _) => OutcomeClass::Error,
            (false, 0) => OutcomeClass::Success,
            (false, _) => OutcomeClass::Rejected,
        };
        let mut headers = vec![(STDOUT_BYTES.to_owned(), self.stdout.len().to_string())];
        if self.signalled {
            headers.push((SIGNALLED.to_owned(), "yes".to_owned()));
        }
        let metadata = Metadata {
            content_type: Some(CONTENT_TYPE.to_owned()),
            status: Some(self.status.into()),
            headers,
        };
        Outcome { class, result: [&self.stdout[..], &self.stderr].concat().into(), metadata }
    }

    /// The same result without the output, for policies that allow only small results.
    pub(super) fn without_output(&self) -> Self {
        let left_out = format!("[hapax: {} bytes left out]\n", self.stdout.len() + self.stderr.len());
        Self { stdout: Vec::new(), stderr: left_out.into_bytes(), ..self.clone() }
    }

    /// Converts an outcome back. If another caller stored it (with `complete` or `resolve`), all of it is standard
    /// output, and the exit status follows from the class.
    pub(super) fn from_replayed(replayed: &Replayed) -> Self {
        let result = replayed.result.kept().map_or(&[][..], Blob::as_slice);
        let header = |name: &str| {
            let found = replayed.metadata.headers.iter().find(|(known, _)| known == name);
            found.map(|(_, value)| value.as_str())
        };
        let stdout_bytes = header(STDOUT_BYTES).and_then(|text| text.parse().ok()).unwrap_or(result.len());
        let (stdout, stderr) = result.split_at(stdout_bytes.min(result.len()));
        let by_class = u8::from(replayed.class != OutcomeClass::Success);
        let status =
            replayed.metadata.status.and_then(|status| u8::try_from(status).ok()).unwrap_or(by_class);
        Self {
            status,
            signalled: header(SIGNALLED).is_some(),
            stdout: stdout.to_vec(),
            stderr: stderr.to_vec(),
        }
    }

    /// Repeats the command's output, and returns its exit status.
    pub(super) fn show(&self, screen: Screen, reply: &str, attempt: u32) -> anyhow::Result<Exit> {
        if !screen.json {
            let written = Own::Out.write(&self.stdout).and_then(|()| Own::Err.write(&self.stderr));
            if let Err(error) = written {
                let _unread =
                    Own::Err.write(format!("hapax: the result cannot be shown: {error}\n").as_bytes());
                return Ok(with_cut_output(Exit::Command(self.status)));
            }
        }
        self.ended(screen, reply, attempt)
    }

    /// Returns the command's exit status after its output was shown; in JSON mode, everything is printed here.
    pub(super) fn ended(&self, screen: Screen, reply: &str, attempt: u32) -> anyhow::Result<Exit> {
        if screen.json {
            let mut object = Map::new();
            object.insert("reply".into(), reply.into());
            object.insert("attempt".into(), attempt.into());
            object.insert("outcome".into(), self.outcome().class.name().into());
            object.insert("exit_status".into(), self.status.into());
            json_text(&mut object, "stdout", &self.stdout);
            json_text(&mut object, "stderr", &self.stderr);
            screen.json(&object.into())?;
        }
        Ok(Exit::Command(self.status))
    }
}

/// The exit status if output could not be written. It is never 0, or `hapax run … > dump && rotate` would keep half a dump.
pub(super) fn with_cut_output(exit: Exit) -> Exit {
    if exit == Exit::Command(0) { Exit::RunFailed } else { exit }
}

/// The signal that ended a shell's last command, from the shell's exit status. Lower statuses than that of SIGINT are
/// also used by programs for their own errors.
pub(super) fn signal_of_shell_status(status: i32) -> Option<i32> {
    (130..160).contains(&status).then_some(status - 128)
}
