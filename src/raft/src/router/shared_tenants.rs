//! The refusal of a tenant that may have run in another region before this cluster was founded.

use crate::base::past::KnownPast;
use crate::shard::context::Context;
use hapax_core::past::Held;
use hapax_core::{Ask, ErrorCode, Refusal};

/// The answer to a call on a key of such a tenant.
pub(super) fn refusal(context: &Context, known: &KnownPast, ask: &Ask) -> Option<Refusal> {
    let peers = &context.config.region.as_ref()?.peers;
    let Held { region, prefix, is_named } =
        known.past.shared.holds(ask.address()?.tenant(), |region| peers.contains_key(region))?;

    let text = if is_named {
        format!(
            "this cluster has lost its part in the route {prefix}: call the region {region}, and remove the route and add it again there"
        )
    } else {
        format!(
            "this cluster is new, and the region {region} has not yet said that no route under {prefix} names it. \
             If none does, run `hapax region route remove '{prefix}' --serve-empty`"
        )
    };
    Some(Refusal::definite(ErrorCode::Unavailable, text))
}
