//! What a region stores about its routes, and the steps that it takes. Pure.

pub(super) mod ledger;
pub(super) mod plan;
