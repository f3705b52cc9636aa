//! S6, S7: no byte of a record reaches a caller with another fingerprint or tenant.
//!
//! Results and checkpoints say in their own bytes whose they are. Where a record was imported for any request, only the
//! replay can tell which fingerprint may see them.

use super::Found;
use crate::history::{Call, Name, Operation, Outcome, Payload, Reply, Row, StateKind};
use crate::index::Index;

const TENANT: &str = "S7 tenant isolation";

/// What an answer shows to somebody whose it is not.
pub(super) fn wrong(index: &Index<'_>, operation: &Operation) -> Found {
    if let (Call::List(list), Reply::Page { rows, .. }) = (&operation.call, &operation.reply) {
        let outside = |row: &Row| {
            let mut parts = row.address.as_str().split('|');
            parts.next() != Some(list.tenant.as_str())
                || list.operation.as_ref().is_some_and(|wanted| parts.next() != Some(wanted.as_str()))
        };
        return rows.iter().any(outside).then_some((TENANT, "a row outside of what was listed"));
    }
    // The results of a flow name no owner: the model of its journal knows who has sent them.
    if operation.call.address().is_some_and(|address| index.flows.contains(address)) {
        return None;
    }
    let (outcome, checkpoint) = shown(&operation.reply);
    // What was not kept cannot say whose it was.
    let result = outcome.filter(|outcome| !outcome.omitted).map(|outcome| &outcome.result);
    result.into_iter().chain(checkpoint).find_map(|payload| wrong_owner(index, operation, payload))
}

fn wrong_owner(index: &Index<'_>, operation: &Operation, payload: &Payload) -> Found {
    let everyone_reads = index.history.header.everyone_reads;
    let Some(owner) = &payload.owner else {
        return (payload.len > 0).then_some(("S12 damage", "bytes that name no owner"));
    };
    let address = operation.call.address()?;
    if owner.address != *address {
        let rule = if tenant(&owner.address) == tenant(address) { "S6 address" } else { TENANT };
        return Some((rule, "bytes of another record"));
    }
    let asked = match &operation.call {
        Call::Claim(claim) => claim.fingerprint,
        Call::Get(get) if !everyone_reads => get.fingerprint,
        _ => return None,
    };
    let is_other = asked.unwrap_or_default() != owner.fingerprint && !index.unchecked.contains(address);
    is_other.then_some(("S6 fingerprint isolation", "bytes made for another request"))
}

/// The outcome and the checkpoint that a reply shows, also one that stands beside a shadow.
fn shown(reply: &Reply) -> (Option<&Outcome>, Option<&Payload>) {
    match reply {
        Reply::Replayed(replayed) => (Some(&replayed.outcome), None),
        Reply::Granted(granted) => match granted.shadow_of.as_deref() {
            Some(refusal) => shown(refusal),
            None => (None, granted.checkpoint.as_ref()),
        },
        Reply::InDoubt { checkpoint, .. } => (None, checkpoint.as_ref()),
        Reply::State(view) => match &view.detail {
            // These have no result: what stands in its place is the reason of a release or an error.
            Some(detail) if matches!(view.state, StateKind::Open | StateKind::InDoubt) => {
                (None, detail.checkpoint.as_ref())
            }
            Some(detail) => (detail.outcome.as_ref(), detail.checkpoint.as_ref()),
            None => (None, None),
        },
        _ => (None, None),
    }
}

fn tenant(address: &Name) -> &str {
    address.as_str().split('|').next().unwrap_or_default()
}
