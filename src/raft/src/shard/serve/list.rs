//! One page of a listing, from one shard's applied state.

use crate::shard::consensus::state::ReplicaState;
use hapax_core::request::ListAsk;
use hapax_core::view::{Page, Row};
use hapax_core::{Address, Basis, ErrorCode, Refusal, Reply, StateKind, View, Witness, limits};
use hapax_store::codec::meta::AppliedMeta;
use hapax_store::records::StoreError;

/// Maximum number of records scanned for one page: a selective filter continues with the next page.
const SCANNED_RECORDS_MAX: usize = 4 * limits::LIST_ROWS as usize;

/// Estimated limit of the rows in one page, bytes: a page must fit into a client's frame.
const PAGE_BYTES_MAX: usize = 512 * 1024;

/// The page that `ask` requests. Every record is shown as of the log time of the position that was read, which also
/// labels the page, and not as of the leader's stamp: if a claim's deadline lies between the two, another leader might
/// still find it running. May wait for the disk.
///
/// # Errors
/// When the store cannot be read; the refusal is definite.
pub fn page(shard: &ReplicaState, ask: &ListAsk) -> Result<(Reply, Witness), Refusal> {
    let after = ask.after.as_ref().map(Address::canonical);
    let failed = |error: StoreError| {
        tracing::error!(shard = shard.shard, %error, "a range of records could not be read");
        shard.note(&error);
        Refusal::definite(ErrorCode::Unavailable, "the records could not be read")
    };
    let limit = usize::try_from(ask.limit.clamp(1, limits::LIST_ROWS)).unwrap_or(1);
    // One scan for all of them: the witness also says that the ranges without rows were empty at its position.
    let prefixes = prefixes(ask);
    let scanned = if ask.state == Some(StateKind::InDoubt) {
        // Only the filter for an operation can reject what the index names.
        let records = if ask.operation.is_some() { SCANNED_RECORDS_MAX } else { limit };
        shard.records.scan_doubts_at(&prefixes, after, records)
    } else {
        shard.records.scan_at(&prefixes, after, SCANNED_RECORDS_MAX)
    };
    let (scanned, at) = scanned.map_err(failed)?;
    let next = scanned.next.as_deref().map(Address::from_canonical).transpose().map_err(Refusal::from)?;
    let is_wanted = |address: &Address, view: &View| {
        view.state != StateKind::Absent
            && ask.state.is_none_or(|wanted| wanted == view.state)
            && ask.operation.as_ref().is_none_or(|wanted| wanted.as_str() == address.operation())
    };
    let mut rows = Vec::new();
    let mut bytes = 0;
    for (address, record) in scanned.rows {
        let view = record.view(at.time, hapax_core::ViewLevel::Summary);
        if is_wanted(&address, &view) {
            bytes += size_bytes(&address, &view);
            rows.push(Row { address: address.clone(), view });
        }
        if rows.len() == limit || bytes >= PAGE_BYTES_MAX {
            return Ok((Reply::Page(Page { rows, next: Some(address) }), witness(shard, &at)));
        }
    }
    Ok((Reply::Page(Page { rows, next }), witness(shard, &at)))
}

/// The prefixes of the addresses that `ask` covers, in order.
fn prefixes(ask: &ListAsk) -> Vec<Vec<u8>> {
    if ask.is_of_all_tenants() {
        return vec![Vec::new()];
    }
    let own = match &ask.operation {
        Some(operation) => Address::operation_prefix(&ask.tenant, operation),
        None => Address::tenant_prefix(&ask.tenant),
    };
    std::iter::once(own).chain(Address::prefixes_below(&ask.tenant)).collect()
}

/// The witness of a page read at `at`.
fn witness(shard: &ReplicaState, at: &AppliedMeta) -> Witness {
    let index = at.position.map_or(0, |position| position.index);
    Witness { shard: shard.shard, index, position: 0, time: at.time, basis: Basis::Read }
}

/// Upper estimate of a row's size, bytes.
fn size_bytes(address: &Address, view: &View) -> usize {
    let detail = view.detail.as_ref().map_or(0, |detail| {
        let text = |text: Option<usize>| text.unwrap_or(0);
        text(detail.label.as_ref().map(|label| label.as_str().len()))
            + text(detail.first_trace.as_ref().map(|trace| trace.as_str().len()))
            + text(detail.resolution.as_ref().map(|resolution| {
                resolution.reason.as_str().len() + resolution.principal.as_str().len() + 64
            }))
    });
    address.canonical().len() + detail + view.release_reason().map_or(0, |reason| reason.len() + 16) + 128
}
