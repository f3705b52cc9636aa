//! Listing records over all shards.

use crate::client::Client;
use crate::error::Error;
use crate::verbs::unexpected_reply;
use crate::view::Row;
use futures_util::stream::{FuturesUnordered, StreamExt};
use hapax_core::flow::FlowsAsk;
use hapax_core::request::ListAsk;
use hapax_core::view::Page;
use hapax_core::{Address, Ask, Operation, Reply, StateKind, Tenant, Witness, limits};
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

/// The number of shards queried concurrently.
const ASKED_AT_ONCE: usize = 16;

/// The filter and the page size of a listing.
#[derive(Clone, Debug)]
pub struct ListRequest {
    tenant: Tenant,
    operation: Option<Operation>,
    state: Option<StateKind>,
    page: u32,
    /// Whether it lists the flows that a worker should claim now.
    is_of_due_flows: bool,
}

impl ListRequest {
    /// Lists all records of a tenant and its sub-tenants.
    #[must_use]
    pub fn new(tenant: Tenant) -> Self {
        Self { tenant, operation: None, state: None, page: limits::LIST_ROWS, is_of_due_flows: false }
    }

    /// Lists only one operation.
    #[must_use]
    pub fn operation(mut self, operation: Operation) -> Self {
        self.operation = Some(operation);
        self
    }

    /// Lists only one state.
    #[must_use]
    pub fn state(mut self, state: StateKind) -> Self {
        self.state = Some(state);
        self
    }

    /// The number of rows per page, 1 to 1000 (clamped).
    #[must_use]
    pub fn page(mut self, rows: u32) -> Self {
        self.page = rows.clamp(1, limits::LIST_ROWS);
        self
    }

    pub(crate) fn due_flows(self) -> Self {
        Self { is_of_due_flows: true, ..self }
    }

    fn ask(&self, shard: u32, after: Option<Address>) -> Ask {
        let list = ListAsk {
            shard,
            tenants: self.tenant.clone().into(),
            operation: self.operation.clone(),
            state: self.state,
            after,
            limit: self.page,
        };
        if self.is_of_due_flows { Ask::Flows(FlowsAsk { list, only_due: true }) } else { Ask::List(list) }
    }
}

/// One page of one shard.
#[derive(Clone, Debug)]
pub struct ShardPage {
    /// The shard.
    pub shard: u32,
    /// The witness of the read, with the shard's log time.
    pub witness: Option<Witness>,
    /// The rows, ordered by address.
    pub rows: Vec<Row>,
}

type CoreRows = (u32, Option<Witness>, Vec<hapax_core::view::Row>);

type Asking = Pin<Box<dyn Future<Output = (u32, Result<(Page, Option<Witness>), Error>)> + Send>>;

/// A running listing: returns pages of all shards as they arrive, in order within a shard.
pub struct Listing {
    client: Client,
    request: ListRequest,
    to_ask: VecDeque<(u32, Option<Address>)>,
    asked: FuturesUnordered<Asking>,
}

impl Client {
    /// Lists records of all shards. Sends nothing before the first [`Listing::next`]. Each page is consistent, the
    /// listing as a whole is not.
    #[must_use]
    pub fn list(&self, request: ListRequest) -> Listing {
        let to_ask = (0..self.inner().routes.shards()).map(|shard| (shard, None)).collect();
        Listing { client: self.clone(), request, to_ask, asked: FuturesUnordered::new() }
    }
}

impl Listing {
    /// The next non-empty page; `None` at the end. After an error, that shard is skipped and the others continue.
    pub async fn next(&mut self) -> Option<Result<ShardPage, (u32, Error)>> {
        Some(self.next_rows().await?.map(|(shard, witness, rows)| ShardPage { shard, witness, rows }))
    }

    /// The same with the protocol's own rows, after their shard and witness.
    pub(crate) async fn next_rows(&mut self) -> Option<Result<CoreRows, (u32, Error)>> {
        loop {
            while self.asked.len() < ASKED_AT_ONCE
                && let Some((shard, after)) = self.to_ask.pop_front()
            {
                let ask = self.request.ask(shard, after);
                self.asked.push(Box::pin(fetch(self.client.clone(), shard, ask)));
            }
            let (shard, answer) = self.asked.next().await?;
            let (Page { rows, next }, witness) = match answer {
                Ok(page) => page,
                Err(error) => return Some(Err((shard, error))),
            };
            if let Some(next) = next {
                self.to_ask.push_front((shard, Some(next)));
            }
            if !rows.is_empty() {
                return Some(Ok((shard, witness, rows)));
            }
        }
    }

    /// Up to `max` rows of all pages, and the shards that failed.
    pub async fn rows(mut self, max: usize) -> (Vec<Row>, Vec<(u32, Error)>) {
        let (mut rows, mut failed) = (Vec::new(), Vec::new());
        while rows.len() < max
            && let Some(page) = self.next().await
        {
            match page {
                Ok(page) => rows.extend(page.rows),
                Err(error) => failed.push(error),
            }
        }
        rows.truncate(max);
        (rows, failed)
    }
}

async fn fetch(client: Client, shard: u32, ask: Ask) -> (u32, Result<(Page, Option<Witness>), Error>) {
    let until = client.until(client.inner().env.now(), Duration::ZERO);
    let answer = client.inner().call(client.request(ask), until, &mut false).await;
    let page = answer.map_err(Error::made_definite).and_then(|answer| match answer.reply {
        Reply::Page(page) => Ok((page, answer.witness)),
        other => Err(unexpected_reply(other)),
    });
    (shard, page)
}
