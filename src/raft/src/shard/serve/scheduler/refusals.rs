//! The refusals of calls that cannot be served.
//!
//! Contract: a refusal is definite if and only if the call was not proposed, or was proposed and changed nothing.

use super::waiting::Stage;
use hapax_core::{ErrorCode, LeaderHint, Refusal};

/// This node does not lead the shard; the call was not proposed.
#[must_use]
pub fn not_leader(hint: Option<LeaderHint>) -> Refusal {
    Refusal { hint, ..Refusal::definite(ErrorCode::NotLeader, "this node does not lead the shard") }
}

/// This replica leads no longer or not yet, and knows no other leader; the call was not proposed.
#[must_use]
pub fn unconfirmed() -> Refusal {
    Refusal::definite(ErrorCode::Unavailable, "leadership of the shard is not confirmed")
}

/// The replica is stopping; the call was not proposed.
#[must_use]
pub fn stopping() -> Refusal {
    Refusal::definite(ErrorCode::Unavailable, "the replica is stopping")
}

/// The client sends more than its rate allows.
#[must_use]
pub fn over_rate() -> Refusal {
    overloaded("this client sends more calls a second than its rate in access.toml")
}

/// The client has more calls in flight on one connection than it may.
#[must_use]
pub fn over_calls_in_flight() -> Refusal {
    overloaded("too many calls in flight on this connection")
}

/// The call's deadline has passed at this stage.
#[must_use]
pub fn too_late(stage: &Stage) -> Refusal {
    match stage {
        Stage::New | Stage::Queued => {
            Refusal::definite(ErrorCode::Deadline, "the deadline passed before the command was proposed")
        }
        Stage::Holder => {
            Refusal::definite(ErrorCode::Deadline, "the deadline passed while another caller held the key")
        }
        Stage::Loading => Refusal::definite(ErrorCode::Unavailable, "timed out reading the record from disk"),
        Stage::Tick => {
            Refusal::definite(ErrorCode::Unavailable, "no quorum advanced log time before the deadline")
        }
        Stage::Leadership(_) => {
            let text = "no quorum confirmed leadership before the deadline";
            Refusal::definite(ErrorCode::Unavailable, text)
        }
        Stage::Proposed(_) => {
            indefinite(ErrorCode::Deadline, "the deadline passed before the outcome was known")
        }
    }
}

/// The caller has gone or given up; the call was not proposed.
#[must_use]
pub fn gave_up() -> Refusal {
    Refusal::definite(ErrorCode::Deadline, "the caller gave up while waiting")
}

/// A queue is full.
#[must_use]
pub fn overloaded(text: &str) -> Refusal {
    Refusal::definite(ErrorCode::Overloaded, text)
}

/// The command may have taken effect, or may do so later.
#[must_use]
pub fn indefinite(code: ErrorCode, text: &str) -> Refusal {
    Refusal::indefinite(code, text)
}
