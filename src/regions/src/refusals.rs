//! The refusals that all parts of regions give.

use hapax_core::{ErrorCode, Refusal};

pub(super) fn unavailable(why: impl Into<String>) -> Refusal {
    Refusal::definite(ErrorCode::Unavailable, why)
}

pub(super) fn invalid(why: impl Into<String>) -> Refusal {
    Refusal::definite(ErrorCode::Invalid, why)
}

/// The field of the refusal that a member gets for a route which the other data region has removed by force.
const REMOVED: &str = "removed";

pub(super) fn removed_by_force() -> Refusal {
    let why = "it has removed the route by force, and serves those tenants alone. This region has stopped, and keeps its records";
    Refusal { field: Some(REMOVED.to_owned()), ..unavailable(why) }
}

pub(super) fn is_removed_by_force(refusal: &Refusal) -> bool {
    refusal.field.as_deref() == Some(REMOVED)
}

pub(super) fn unexpected_reply() -> Refusal {
    Refusal::indefinite(ErrorCode::Unavailable, "the reply does not fit the request")
}
