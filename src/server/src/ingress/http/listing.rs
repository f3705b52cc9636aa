//! Listing of records over all shards.
//!
//! Contract: a page starts where the previous one ended, identified by an opaque string. A page may have fewer records
//! than requested without being the last; the listing ends when there is no next page.

use super::answers::{Body, Page, Row};
use super::shared_fields::TENANT;
use super::strict_json::{invalid, shown};
use super::trace_context::TraceContext;
use super::{Api, calls, status_codes};
use crate::security::Identified;
use crate::text::values;
use axum::extract::{Extension, Request, State};
use axum::response::Response;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use hapax_core::flow::FlowsAsk;
use hapax_core::request::{Ask, ListAsk};
use hapax_core::{Address, Answer, ErrorCode, Operation, Refusal, Reply, StateKind, Tenant, limits};
use std::sync::Arc;

/// The default number of records in a page.
const DEFAULT_PAGE_ROWS: u32 = 100;
/// The maximum number of reads for one page, so that a listing with few matches still answers in time.
const PAGE_READS_MAX: usize = 64;

/// The position from which a listing continues.
struct ListCursor {
    shard: u32,
    after: Option<Address>,
}

/// The parameters of a listing.
struct Query {
    tenant: Tenant,
    operation: Option<Operation>,
    state: Option<StateKind>,
    /// For a listing of unfinished flows: whether only of those that are due.
    flows: Option<bool>,
    limit: u32,
    cursor: ListCursor,
}

/// Serves `GET /v1/records` and `GET /v1/flows`.
pub(super) async fn serve(
    State(api): State<Arc<Api>>,
    Extension(caller): Extension<Identified>,
    request: Request,
) -> Response {
    let trace = TraceContext::of(request.headers());
    let query = Query::read(request.uri().query().unwrap_or_default(), request.uri().path() == "/v1/flows");
    let (query, service) = match query.and_then(|query| Ok((query, api.service()?))) {
        Ok(read) => read,
        Err(refusal) => return api.refuse(&refusal),
    };
    api.room.respond(match list(&api.as_caller(&*service, caller, trace, request.version()), query).await {
        Ok(page) => status_codes::success(Body::Page(page)),
        Err(answer) => status_codes::render(&answer, false),
    })
}

/// Reads the shards one after another; the error is the answer of an unreadable one.
async fn list(line: &calls::Line<'_>, query: Query) -> Result<Page, Box<Answer>> {
    let shards = u32::try_from(line.service.table().shards.len()).unwrap_or(u32::MAX);
    let Query { tenant, operation, state, flows, limit, mut cursor } = query;
    let mut failed_shards = Vec::new();
    let mut rows: Vec<Row> = Vec::new();
    let left = |rows: &[Row]| limit.saturating_sub(u32::try_from(rows.len()).unwrap_or(u32::MAX));
    for _ in 0..PAGE_READS_MAX {
        if cursor.shard >= shards || left(&rows) == 0 {
            break;
        }
        let list = ListAsk {
            shard: cursor.shard,
            tenants: tenant.clone().into(),
            operation: operation.clone(),
            state,
            after: cursor.after.clone(),
            limit: left(&rows),
        };
        let ask = match flows {
            Some(only_due) => Ask::Flows(FlowsAsk { list, only_due }),
            None => Ask::List(list),
        };
        let answer = calls::answer(line, hapax_core::Request { not_after: None, ask }, 0).await;
        // One shard must not keep a worker from the flows of all others.
        let is_away =
            |code| matches!(code, ErrorCode::Unavailable | ErrorCode::NotLeader | ErrorCode::Deadline);
        if flows == Some(true) && matches!(&answer.reply, Reply::Error(refusal) if is_away(refusal.code)) {
            failed_shards.push(cursor.shard);
            cursor = ListCursor { shard: cursor.shard + 1, after: None };
            continue;
        }
        let Reply::Page(page) = &answer.reply else { return Err(Box::new(answer)) };
        rows.extend(page.rows.iter().map(|row| Row::witnessed(row, answer.witness)));
        cursor = match &page.next {
            Some(next) => ListCursor { shard: cursor.shard, after: Some(next.clone()) },
            None => ListCursor { shard: cursor.shard + 1, after: None },
        };
    }
    let next_page = (cursor.shard < shards).then(|| cursor.show());
    Ok(Page {
        rows,
        more: next_page.is_some(),
        failed_shards: Some(failed_shards).filter(|it| !it.is_empty()),
        next_page,
    })
}

impl ListCursor {
    fn show(&self) -> String {
        let after = self.after.as_ref().map_or(&[][..], Address::canonical);
        BASE64_URL_SAFE_NO_PAD.encode([&self.shard.to_be_bytes(), after].concat())
    }

    fn read(text: &str) -> Option<Self> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let (shard, after) = bytes.split_first_chunk::<4>()?;
        let after = if after.is_empty() { None } else { Some(Address::from_canonical(after).ok()?) };
        Some(Self { shard: u32::from_be_bytes(*shard), after })
    }
}

impl Query {
    fn read(query: &str, is_of_flows: bool) -> Result<Self, Refusal> {
        let (mut tenant, mut operation, mut state, mut limit, mut page) = (None, None, None, None, None);
        let mut due = None;
        for (name, value) in form_urlencoded::parse(query.as_bytes()) {
            let slot = match &*name {
                "tenant" => &mut tenant,
                "operation" => &mut operation,
                "state" if !is_of_flows => &mut state,
                "due" if is_of_flows => &mut due,
                "limit" => &mut limit,
                "page" => &mut page,
                _ => return Err(invalid(&shown(&name), "is not a parameter of this path")),
            };
            if slot.replace(value.into_owned()).is_some() {
                return Err(invalid(&shown(&name), "is given twice"));
            }
        }
        let rows = |text: String| text.parse().ok().filter(|rows| (1..=limits::LIST_ROWS).contains(rows));
        let limit = limit.map(|text| rows(text).ok_or_else(|| invalid("limit", "is not between 1 and 1000")));
        // The first page of a client that always sends the parameter.
        let page = page.filter(|text| !text.is_empty());
        let cursor =
            page.map(|text| ListCursor::read(&text).ok_or_else(|| invalid("page", "is not a next_page")));
        let due =
            due.map(|text| text.parse().map_err(|_| invalid("due", "is not true or false"))).transpose()?;
        Ok(Self {
            flows: is_of_flows.then(|| due.unwrap_or_default()),
            tenant: Tenant::new(tenant.as_deref().unwrap_or(TENANT))?,
            operation: operation.map(Operation::new).transpose()?,
            state: state
                .map(|text| values::state(&text))
                .transpose()
                .map_err(|_| invalid("state", "is not claimed, open, in_doubt, completed or spent"))?,
            limit: limit.transpose()?.unwrap_or(DEFAULT_PAGE_ROWS),
            cursor: cursor.transpose()?.unwrap_or(ListCursor { shard: 0, after: None }),
        })
    }
}
