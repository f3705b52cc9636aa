//! One page of a listing or an export, from one shard's applied state.

use crate::shard::consensus::state::ReplicaState;
use crate::shard::serve::call::RangeRead;
use hapax_core::flow::FlowsAsk;
use hapax_core::portable::{ExportPage, PortableState};
use hapax_core::request::{ExportAsk, ListAsk};
use hapax_core::split::Slice;
use hapax_core::view::{Page, Row};
use hapax_core::{
    Address, Basis, ErrorCode, LogTime, Portable, Principal, Record, Refusal, Reply, StateKind, View,
    ViewLevel, Witness, limits,
};
use hapax_store::codec::meta::AppliedMeta;
use hapax_store::records::{PageSize, StoreError};

/// What is scanned for one page. Records beyond a full page would be read again for the next one.
const SCAN: PageSize = PageSize { rows: limits::LIST_ROWS as usize, bytes: 2 * PAGE_BYTES_MAX };
/// The same with a filter. A selective one continues with the next page.
const FILTERED_SCAN: PageSize = PageSize { rows: 4 * SCAN.rows, bytes: 4 * SCAN.bytes };

/// Estimated limit of the rows in one page, bytes: with one more row of the largest size, a page must fit into a client's
/// frame.
pub(crate) const PAGE_BYTES_MAX: usize = 512 * 1024;

/// The rows of a page, where the next one starts, and the position that was read.
type Rows<T> = (Vec<T>, Option<Address>, Witness);

/// Where the rows of a page come from.
#[derive(Clone, Copy)]
enum Source {
    Records(PageSize),
    Doubts,
    /// The flows without a holder at a log time, or only those that are due.
    Flows(LogTime, bool),
}

/// The page that `read` requests. Every record is shown as of the log time of the position that was read, which also
/// labels the page, and not as of the leader's stamp: if a claim's deadline lies between the two, another leader might
/// still find it running. May wait for the disk.
///
/// # Errors
/// When the store cannot be read; the refusal is definite.
pub fn page(shard: &ReplicaState, read: &RangeRead) -> Result<(Reply, Witness), Refusal> {
    match read {
        RangeRead::List(ask) => {
            let (rows, next, witness) = listed(shard, ask)?;
            Ok((Reply::Page(Page { rows, next }), witness))
        }
        RangeRead::Flows(ask, owner) => {
            let (rows, next, witness) = flows(shard, ask, owner.as_ref())?;
            Ok((Reply::Page(Page { rows, next }), witness))
        }
        RangeRead::Export(ask) => {
            let (rows, next, witness) = exported(shard, ask)?;
            Ok((Reply::Exported(ExportPage { rows, next }), witness))
        }
    }
}

fn listed(shard: &ReplicaState, ask: &ListAsk) -> Result<Rows<Row>, Refusal> {
    let source = match ask.state {
        Some(StateKind::InDoubt) => Source::Doubts,
        _ => records(ask, None),
    };
    rows(shard, ask, source, |address, record, now| {
        let mut view = record.view(now, ViewLevel::Summary);
        hapax_core::seen_doubt::date_view(&mut view, || shard.gaps(address));
        let is_in = |state| state == view.state || (state == StateKind::InDoubt && view.is_erased_doubt());
        let is_wanted = view.state != StateKind::Absent && ask.state.is_none_or(is_in);
        is_wanted.then(|| (size_bytes(address, &view), Row { address: address.clone(), view }))
    })
}

/// Unlike other pages, it is as of the leader's log time, since that of an idle shard stands still while leases lapse.
fn flows(shard: &ReplicaState, ask: &FlowsAsk, owner: Option<&Principal>) -> Result<Rows<Row>, Refusal> {
    let stamp = shard.lag().map_or(LogTime::ZERO, |lag| lag.now).max(shard.applied.lock().state.time);
    rows(shard, &ask.list, Source::Flows(stamp, ask.only_due), |address, record, now| {
        record.flow.as_ref().filter(|flow| owner.is_none_or(|owner| flow.owner == *owner))?;
        let view = record.view(now.max(stamp), ViewLevel::Summary);
        Some((size_bytes(address, &view), Row { address: address.clone(), view }))
    })
}

fn exported(shard: &ReplicaState, ask: &ExportAsk) -> Result<Rows<(Address, Portable)>, Refusal> {
    let lag = shard.lag().unwrap_or_default();
    let since = ask.since.map(|since| LogTime(since.0.saturating_sub(lag.ms)));

    // Not by the index of doubts: a running claim is exported as one long before it is in doubt.
    rows(shard, &ask.list, records(&ask.list, since), |address, record, now| {
        let portable = record.settle(now)?.into_owned().by_wall_clock(lag).portable(now)?;
        let is_wanted = ask.list.state.is_none_or(|wanted| wanted == portable.state.kind())
            && since <= Some(portable.state.since());
        is_wanted.then(|| (portable_bytes(address, &portable), (address.clone(), portable)))
    })
}

fn records(ask: &ListAsk, since: Option<LogTime>) -> Source {
    let is_filtered = ask.state.is_some() || ask.operation.is_some() || since.is_some();
    Source::Records(if is_filtered { FILTERED_SCAN } else { SCAN })
}

/// Scans the range, or only what an index has of it. `row` gives the row of a record that is wanted, after its estimated size.
fn rows<T>(
    shard: &ReplicaState,
    ask: &ListAsk,
    source: Source,
    row: impl Fn(&Address, &Record, LogTime) -> Option<(usize, T)>,
) -> Result<Rows<T>, Refusal> {
    let after = ask.after.as_ref().map(Address::canonical);
    let failed = |error: StoreError| {
        tracing::error!(shard = shard.shard, %error, "a range of records could not be read");
        shard.note(&error);
        Refusal::definite(ErrorCode::Unavailable, "the records could not be read")
    };
    let limit = usize::try_from(ask.limit.clamp(1, limits::LIST_ROWS)).unwrap_or(1);
    // One scan for all of them: the witness also says that the ranges without rows were empty at its position.
    let prefixes = prefixes(ask);
    let has_operation = |address: &Address| {
        ask.operation.as_ref().is_none_or(|wanted| wanted.as_str() == address.operation())
    };
    let scanned = match source {
        Source::Records(size) => shard.records.scan_page(&prefixes, after, size),
        Source::Doubts => shard.records.scan_doubts_at(&prefixes, after, limit, has_operation),
        Source::Flows(now, only_due) => {
            shard.records.scan_flows_at((&prefixes, after), limit, (now, only_due), has_operation)
        }
    };
    let (scanned, at) = scanned.map_err(failed)?;

    // P12 of splits: a page of a narrower slice would pass for all that was asked.
    let modulus = |slice: Option<Slice>| slice.map_or(shard.founded_shards, Slice::modulus);
    let is_asked = modulus(Slice::from_number(ask.shard)) == modulus(at.split.get().map(|it| it.slice));
    if !at.split.serves_its_slice() || !is_asked {
        return Err(hapax_core::split::moved());
    }
    let next = scanned.next.as_deref().map(Address::from_canonical).transpose().map_err(Refusal::from)?;
    let mut rows = Vec::new();
    let mut bytes = 0;
    for (address, record) in scanned.rows {
        if has_operation(&address)
            && at.split.owns(&address)
            && let Some((size, row)) = row(&address, &record, at.time)
        {
            bytes += size;
            rows.push(row);
        }
        if rows.len() == limit || bytes >= PAGE_BYTES_MAX {
            return Ok((rows, Some(address), witness(shard, &at)));
        }
    }
    Ok((rows, next, witness(shard, &at)))
}

/// The prefixes of the addresses that `ask` covers, in order.
fn prefixes(ask: &ListAsk) -> Vec<Vec<u8>> {
    let Some(tenant) = ask.tenants.top() else { return vec![Vec::new()] };
    let own = match &ask.operation {
        Some(operation) => Address::operation_prefix(tenant, operation),
        None => Address::tenant_prefix(tenant),
    };
    std::iter::once(own).chain(Address::prefixes_below(tenant)).collect()
}

/// The witness of a page read at `at`.
fn witness(shard: &ReplicaState, at: &AppliedMeta) -> Witness {
    let index = at.position.map_or(0, |position| position.index);
    Witness { shard: shard.shard, index, position: 0, time: at.time, basis: Basis::Read }
}

/// Upper estimate of a row's size, bytes.
pub(crate) fn size_bytes(address: &Address, view: &View) -> usize {
    let detail = view.detail.as_ref().map_or(0, |detail| {
        let text = |text: Option<usize>| text.unwrap_or(0);
        text(detail.label.as_ref().map(|label| label.as_str().len()))
            + text(detail.holder.as_ref().map(|holder| holder.name.as_str().len() + 16))
            + text(detail.flow.as_ref().map(|flow| (flow.steps.len() + 1) * (limits::STEP_NAME_BYTES + 4)))
            + text(detail.first_trace.as_ref().map(|trace| trace.as_str().len()))
            + text(detail.resolution.as_ref().map(|resolution| {
                resolution.reason.as_str().len() + resolution.principal.as_str().len() + 64
            }))
    });
    address.canonical().len() + detail + view.release_reason().map_or(0, |reason| reason.len() + 16) + 160
}

/// Upper estimate of an exported row's size, bytes.
pub(crate) fn portable_bytes(address: &Address, portable: &Portable) -> usize {
    let headers = match &portable.state {
        PortableState::Completed(completed) => completed.outcome.metadata.headers.len(),
        PortableState::Flow(it) => (it.flow.steps.len() + 2) * limits::STEP_NAME_BYTES,
        _ => 0,
    };
    let label = portable.label.as_ref().map_or(0, |label| label.as_str().len());
    address.canonical().len() + portable.payload_bytes() + 4 * headers + label + 192
}
