//! The refusals that all parts of regions give.

use hapax_core::{ErrorCode, Refusal};

pub(super) fn unavailable(why: impl Into<String>) -> Refusal {
    Refusal::definite(ErrorCode::Unavailable, why)
}

pub(super) fn invalid(why: impl Into<String>) -> Refusal {
    Refusal::definite(ErrorCode::Invalid, why)
}

pub(super) fn unexpected_reply() -> Refusal {
    Refusal::indefinite(ErrorCode::Unavailable, "the reply does not fit the request")
}
