//! Revisions of one entity on both sides of a gap.
//!
//! They are no conflict if one cluster could have run them too: those of the old home had ended before its horizon, all are below
//! the lowest that the new home has run, and none of those relied on `expect`.

use super::ancestry::{Dot, GapOrder};
use super::apply::Site;
use crate::command::Verb;
use crate::record::Record;

/// Notes a change that a verb has made to the record `before`. Without an open gap, nothing is kept.
pub(super) fn note(record: &mut Record, before: Option<&Record>, verb: &Verb, site: Site<'_>) {
    let order = after(record, before, verb, site);
    if let Some(ancestry) = &mut record.routed {
        ancestry.order = order.map(Box::new);
    }
}

fn after(record: &Record, before: Option<&Record>, verb: &Verb, site: Site<'_>) -> Option<GapOrder> {
    let route = site.route.filter(|_| site.rules().orders_revisions_across_gaps())?;
    let gap = route.gap?;
    let last = record.revisions()?.last;
    let old = before.filter(|before| before.token < gap.floor);

    let mut order = before.and_then(|before| of_gap(before, site)).cloned().unwrap_or_else(|| {
        // An early outcome is no run of this region.
        let vector = before.map(Record::ancestry).map(|it| it.unchanged.unwrap_or(it.vector));
        let at = vector.unwrap_or_default().of(route.side);
        let lowest = if before.is_some() && old.is_none() { 0 } else { u64::MAX };
        let before = Dot { side: route.side, at };
        GapOrder { end: gap.end, generation: route.generation, before, lowest, replaced: None }
    });
    order.generation = route.generation;

    // Settling a conflict runs nothing.
    if !record.is_placeholder() && !matches!(verb, Verb::Region(_)) {
        let expects =
            matches!(verb, Verb::Claim(claim) if claim.revision.is_some_and(|it| it.expect().is_some()));
        order.lowest = order.lowest.min(if expects { 0 } else { last });
    }

    // The floor of a widened gap is also above tokens that were made here under it.
    let is_made_since = |dot: Dot| dot.side == route.side && dot.at > order.before.at;
    if let Some(old) = old.filter(|old| old.token != record.token && !is_made_since(old.ancestry().granted)) {
        order.replaced = old.ending().map(|(_, digest)| (old.token, digest));
    }
    Some(order)
}

/// What this region has noted under its open gap.
fn of_gap<'a>(record: &'a Record, site: Site<'_>) -> Option<&'a GapOrder> {
    let route = site.route?;
    let order = record.routed.as_ref()?.order.as_deref()?;
    let is_same_gap = order.end == route.gap?.end || order.generation == route.generation;
    (order.before.side == route.side && is_same_gap).then_some(order)
}

/// Whether all that the old home has run comes before all that the `local` record has. `may_have_run` is said of the last request
/// of the `incoming` one.
pub(super) fn is_kept(local: &Record, incoming: &Record, may_have_run: bool, site: Site<'_>) -> bool {
    let (Some(order), Some(theirs), Some(route)) = (of_gap(local, site), incoming.revisions(), site.route)
    else {
        return false;
    };

    // The old home has granted nothing that this one does not know.
    let ending = incoming.ending().map(|(_, digest)| digest);
    if order
        .replaced
        .is_some_and(|(token, digest)| token == incoming.token && ending.is_none_or(|it| it == digest))
    {
        return true;
    }

    if !incoming.ancestry().vector.has_seen(order.before) {
        return false;
    }

    // Only conflicts were settled here, so the old home knows the local revision.
    if order.lowest == u64::MAX && !local.is_placeholder() {
        return local.revisions().is_some_and(|ours| ours.last < theirs.last);
    }

    let ended_at = incoming.state.since().as_wall_time().after(route.route.settings.max_skew_ms);
    let has_ended = !may_have_run || (ending.is_some() && ended_at <= order.end);
    has_ended && theirs.last.max(theirs.current.unwrap_or(0)) < order.lowest
}
