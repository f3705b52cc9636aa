//! The refusal of a tenant that may have run in another region before this cluster was founded.

use crate::base::cluster_history::KnownHistory;
use crate::shard::context::Context;
use hapax_core::{Ask, ErrorCode, Refusal};

/// The answer to a call on a key of such a tenant.
pub(super) fn refusal(context: &Context, known: &KnownHistory, ask: &Ask) -> Option<Refusal> {
    let peers = &context.config.region.as_ref()?.peers;
    let blocked =
        known.cluster_history.shared.blocks(ask.address()?.tenant(), |region| peers.contains_key(region))?;
    Some(Refusal::definite(ErrorCode::Unavailable, blocked.to_string()))
}
