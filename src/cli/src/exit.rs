//! Exit statuses, for use in scripts. They never change.
//!
//! `hapax run` exits with the status of its command, so its own failures need statuses that commands do not use: 124 to
//! 127, as in `timeout` and `env`. The replies to a claim (10 to 20) keep their statuses there too, because scripts
//! depend on them; `--json` distinguishes them from a command's own exit status.

use hapax_core::{Answer, Reply};
use std::process::ExitCode;

/// The result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// The claim is granted, or the command did what it was asked to.
    Ok,
    /// An error, or a reply that has no status of its own (`not_in_doubt`, `changed`).
    Error,
    /// The command line or the configuration is invalid.
    Usage,
    /// `replayed`: the operation ran before, and this is its result.
    Replayed,
    /// `in_flight`: another caller is running the operation.
    InFlight,
    /// `in_doubt`: the operation may have had its effect, and does not run again until the claim is resolved.
    InDoubt,
    /// `mismatch`: the key was used for a different request.
    Mismatch,
    /// `spent`: the operation ran before, and its result has expired or was erased.
    Spent,
    /// `fenced`: the token no longer holds the key.
    Fenced,
    /// `conflict`: a different outcome is stored.
    Conflict,
    /// `ended`: the claim that this nonce was granted has ended.
    Ended,
    /// `too_old`: the request was first sent longer ago than keys are remembered; it may or may not have run.
    TooOld,
    /// `superseded`: a later revision has happened, or may have.
    Superseded,
    /// `revision_conflict`: the current revision is not the expected one.
    RevisionConflict,
    /// `hapax run` lost its lease, and stopped the command.
    LeaseLost,
    /// `hapax run` itself failed, and the key is not in doubt.
    RunFailed,
    /// `hapax run` found the command, but could not start it.
    NotExecutable,
    /// `hapax run` did not find the command.
    NotFound,
    /// The exit status of a command that was run or replayed.
    Command(u8),
}

impl Exit {
    /// Each status that `hapax` chooses itself, with its name in the help. A test compares it with the variants.
    pub const NAMED: [(Self, &'static str); 18] = [
        (Self::Ok, "granted or done"),
        (Self::Error, "error"),
        (Self::Usage, "usage"),
        (Self::Replayed, "replayed"),
        (Self::InFlight, "in flight"),
        (Self::InDoubt, "in doubt"),
        (Self::Mismatch, "mismatch"),
        (Self::Spent, "spent"),
        (Self::Fenced, "fenced"),
        (Self::Conflict, "conflict"),
        (Self::Ended, "ended"),
        (Self::TooOld, "too old"),
        (Self::Superseded, "superseded"),
        (Self::RevisionConflict, "revision conflict"),
        (Self::LeaseLost, "run: lease lost"),
        (Self::RunFailed, "run: failed"),
        (Self::NotExecutable, "run: not executable"),
        (Self::NotFound, "run: not found"),
    ];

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
            Self::Superseded => 19,
            Self::RevisionConflict => 20,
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
            | Reply::Page(_)
            | Reply::Imported(_)
            | Reply::Exists(_)
            | Reply::Step(_)
            | Reply::Exported(_) => Self::Ok,
            Reply::Replayed(_) => Self::Replayed,
            Reply::InFlight(_) => Self::InFlight,
            Reply::InDoubt(_) => Self::InDoubt,
            Reply::Mismatch(_) => Self::Mismatch,
            Reply::Spent(_) => Self::Spent,
            Reply::Fenced => Self::Fenced,
            Reply::Conflict => Self::Conflict,
            Reply::Ended(_) => Self::Ended,
            Reply::TooOld => Self::TooOld,
            Reply::Superseded(_) => Self::Superseded,
            Reply::RevisionConflict(_) => Self::RevisionConflict,
            Reply::NotInDoubt | Reply::Changed | Reply::Error(_) => Self::Error,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.status())
    }
}
