//! Finishes the flows that their callers have left.
//!
//! Contract: its claim names the token that it saw, so it never starts a flow anew. Any number may run beside each other.

use super::error::{Claimed, FlowError};
use super::{Flow, Storable};
use crate::env;
use crate::error::Error;
use crate::execute::OTHER_WORKER;
use crate::listing::ListRequest;
use hapax_core::flow::FlowAsk;
use hapax_core::view::Row;
use hapax_core::{Address, Revision, Token, caller_hash, limits};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

pub(super) const DEFAULT_CONCURRENCY: usize = 8;
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl<A: Storable, T: Storable> Flow<A, T> {
    /// Finishes the unfinished flows of this operation, in its tenant and those below. Spawn it when the service starts.
    ///
    /// It ends when its client [drains](crate::Client::drain). Running steps then end, and their flows are left to other workers.
    pub fn worker(&self) -> impl Future<Output = ()> + Send + use<A, T> {
        let flow = self.clone();
        async move {
            let client = &flow.settings.client;
            let slots = Arc::new(Semaphore::new(flow.settings.concurrency.min(Semaphore::MAX_PERMITS)));
            let mut was_listed = true;
            while !client.inner().executions.is_draining() {
                let (rows, failure) = flow.due().await;
                if let Some(error) = failure.as_ref().filter(|_| was_listed) {
                    let operation = flow.settings.operation.as_str();
                    tracing::error!(operation, %error, "a worker cannot list the unfinished flows");
                }
                was_listed = failure.is_none();

                // A full listing may have left some out.
                let has_more = rows.len() == limits::LIST_ROWS as usize;
                for row in rows {
                    let Ok(slot) = Arc::clone(&slots).acquire_owned().await else { return };
                    let flow = flow.clone();
                    client.env().spawn_on(async move {
                        flow.take(row).await;
                        drop(slot);
                    });
                }
                env::sleep(if has_more { POLL_INTERVAL / 10 } else { POLL_INTERVAL }).await;
            }
        }
    }

    /// The flows that are due, and the error of a shard that could not be listed.
    async fn due(&self) -> (Vec<Row>, Option<Error>) {
        let settings = &self.settings;
        // A client that connects at its first call knows no shard to list.
        if settings.client.founded_shards() == 0
            && let Err(error) = settings.client.refresh_table().await
        {
            return (Vec::new(), Some(error));
        }

        let due = ListRequest::new(settings.tenant.clone()).operation(settings.operation.clone()).due_flows();
        let (rows, mut failed) = settings.client.list(due).rows(limits::LIST_ROWS as usize).await;
        (rows, failed.pop().map(|(_, error)| error))
    }

    async fn take(&self, Row { address, view }: Row) {
        let tenant = &*caller_hash::hide(address.tenant());
        let operation = address.operation();
        let revision = view.revisions.map(|it| it.last);

        match self.resume(&address, view.token, revision).await {
            Ok(_) | Err(FlowError::Rejected(_)) => {
                tracing::info!(tenant, operation, "a worker has finished a flow")
            }
            Err(FlowError::Claim(error)) if error.field() == Some(OTHER_WORKER) => {}
            Err(error) => {
                let source = std::error::Error::source(&error).map(tracing::field::display);
                tracing::warn!(tenant, operation, %error, source, "a flow is still unfinished");
            }
        }
    }

    /// A worker's attempt at the flow whose last token is `token`.
    pub(crate) async fn resume(
        &self,
        address: &Address,
        token: Token,
        revision: Option<u64>,
    ) -> Result<T, FlowError> {
        let mut execute =
            self.settings.execute(address.clone(), FlowAsk::Resume(token), None).wait(Duration::ZERO);
        execute.claim.revision =
            Revision::optional(revision, None).map_err(|it| FlowError::Claim(it.into()))?;

        match Claimed::of(address, execute.acquire_revised().await)? {
            Claimed::Granted(claim) => self.attempt(*claim, None).await,
            Claimed::Replayed(value) => Ok(value),
        }
    }
}
