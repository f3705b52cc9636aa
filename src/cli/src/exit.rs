//! Exit statuses, for use in scripts. They never change.
//!
//! `hapax run` exits with the status of its command, so its own failures need statuses that commands do not use: 124 to
//! 127, as in `timeout` and `env`. The replies to a claim (10 to 18) keep their statuses there too, because scripts
//! depend on them; `--json` distinguishes them from a command's own exit status.

use hapax_core::{Answer, Reply};
use std::process::ExitCode;

/// The result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Granted, or done.
    Ok,
    /// It failed, or the reply is none of those below.
    Error,
    /// The command line is invalid.
    Usage,
    /// It ran before; this is its result.
    Replayed,
    /// Another caller is running it.
    InFlight,
    /// It may have happened.
    InDoubt,
    /// The key was used for a different request.
    Mismatch,
    /// It ran before; its result has expired.
    Spent,
    /// The token is fenced.
    Fenced,
    /// A different outcome is stored.
    Conflict,
    /// This call's own claim has ended.
    Ended,
    /// First sent longer ago than keys are remembered.
    TooOld,
    /// `hapax run` lost its lease, and stopped the command.
    LeaseLost,
    /// `hapax run` itself failed, and the key is not in doubt.
    RunFailed,
    /// The command was found, but could not be started.
    NotExecutable,
    /// The command was not found.
    NotFound,
    /// The exit status of a command that was run or replayed.
    Command(u8),
}

impl Exit {
    /// The numeric status.
    #[must_use]
    pub fn status(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Error => 1,
            Self::Usage => 2,
            Self::Replayed => 10,
            Self::InFlight => 11,
            Self::InDoubt => 12,
            Self::Mismatch => 13,
            Self::Spent => 14,
            Self::Fenced => 15,
            Self::Conflict => 16,
            Self::Ended => 17,
            Self::TooOld => 18,
            Self::LeaseLost => 124,
            Self::RunFailed => 125,
            Self::NotExecutable => 126,
            Self::NotFound => 127,
            Self::Command(status) => status,
        }
    }

    /// The exit status for an answer.
    #[must_use]
    pub fn of(answer: &Answer) -> Self {
        match &answer.reply {
            Reply::Granted(_)
            | Reply::Renewed(_)
            | Reply::Completed(_)
            | Reply::AlreadyCompleted
            | Reply::Released
            | Reply::Resolved
            | Reply::Ignored
            | Reply::Forgotten
            | Reply::State(_)
            | Reply::Page(_) => Self::Ok,
            Reply::Replayed(_) => Self::Replayed,
            Reply::InFlight(_) => Self::InFlight,
            Reply::InDoubt(_) => Self::InDoubt,
            Reply::Mismatch(_) => Self::Mismatch,
            Reply::Spent(_) => Self::Spent,
            Reply::Fenced => Self::Fenced,
            Reply::Conflict => Self::Conflict,
            Reply::Ended(_) => Self::Ended,
            Reply::TooOld => Self::TooOld,
            Reply::NotInDoubt | Reply::Changed | Reply::Error(_) => Self::Error,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.status())
    }
}
