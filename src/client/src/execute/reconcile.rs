//! Resolves all keys of an operation that are in doubt, for a scheduled job.
//!
//! Contract: a key or a shard that fails does not stop the others. Each resolution names the token that was listed, so
//! several jobs, and callers that recover, may run at once.

use super::Raw;
use super::doubt::{self, Doubt, Finding};
use super::payload::{self, Payload};
use crate::client::Client;
use crate::error::Error;
use crate::listing::ListRequest;
use hapax_core::flow::Form;
use hapax_core::{Operation, StateKind, Tenant};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;
use std::future::Future;
use std::time::Duration;

/// A prepared reconciliation, returned by [`Client::reconcile`].
#[must_use = "nothing happens before `run`"]
#[derive(Clone, Debug)]
pub struct Reconcile {
    client: Client,
    doubts: ListRequest,
    after: Duration,
}

/// How many keys a reconciliation found in doubt, by what became of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reconciled {
    /// Resolved with a result.
    pub completed: u64,
    /// Resolved as not having happened.
    pub released: u64,
    /// Those keys. Their work has not happened, and nothing starts it again by itself.
    pub released_keys: Vec<Doubt>,
    /// The lookup did not know, or the key is that of a flow.
    pub unknown: u64,
    /// Not in doubt for long enough.
    pub not_due: u64,
    /// Decided otherwise meanwhile, by the holder or another resolver.
    pub changed: u64,
    /// The lookup or the resolution failed; the log has the error.
    pub failed: u64,
}

impl Client {
    /// Prepares to resolve the keys of `operation`, in `tenant` and below, that have been in doubt for `after`; see
    /// [`Execute::recover`](crate::Execute::recover) for that time. Needs the role `resolver`.
    pub fn reconcile(&self, tenant: Tenant, operation: Operation, after: Duration) -> Reconcile {
        let doubts = ListRequest::new(tenant).operation(operation).state(StateKind::InDoubt);
        Reconcile { client: self.clone(), doubts, after }
    }
}

impl Reconcile {
    /// Calls `lookup` for one key after the other, and stores its results as JSON.
    ///
    /// # Errors
    /// That of a shard that could not be listed, after the keys of all others were handled.
    pub async fn run<T, X, A>(self, lookup: impl FnMut(Doubt) -> A) -> Result<Reconciled, Error>
    where
        T: Serialize + DeserializeOwned,
        X: Display,
        A: Future<Output = Result<Finding<T>, X>>,
    {
        self.run_with(&payload::json(), lookup).await
    }

    /// As [`Reconcile::run`], with results as bytes. For the keys of a gateway or a middleware, the metadata holds the
    /// response's status and headers.
    ///
    /// # Errors
    /// As for [`Reconcile::run`].
    pub async fn run_raw<X, A>(self, lookup: impl FnMut(Doubt) -> A) -> Result<Reconciled, Error>
    where
        X: Display,
        A: Future<Output = Result<Finding<Raw>, X>>,
    {
        self.run_with(&payload::raw(), lookup).await
    }

    async fn run_with<T, X, A>(
        self,
        payload: &Payload<T>,
        mut lookup: impl FnMut(Doubt) -> A,
    ) -> Result<Reconciled, Error>
    where
        X: Display,
        A: Future<Output = Result<Finding<T>, X>>,
    {
        let mut counts = Reconciled::default();
        let (due, unlisted) = self.list_due(&mut counts).await;
        for doubt in due {
            let Some(finding) = doubt.unless_failed(lookup(doubt.clone()).await) else {
                counts.failed += 1;
                continue;
            };
            let outcome = |class, value| payload.found(class, &value);
            let Some(ask) = doubt.resolution(finding, "reconcile", outcome) else {
                counts.unknown += 1;
                continue;
            };
            let completes = ask.outcome.is_some();
            match doubt.unless_failed(doubt::resolve(&self.client, ask, doubt.since).await) {
                Some(true) if completes => counts.completed += 1,
                Some(true) => {
                    counts.released += 1;
                    counts.released_keys.push(doubt);
                }
                Some(false) => counts.changed += 1,
                None => counts.failed += 1,
            }
        }
        unlisted.map_or(Ok(counts), Err)
    }

    /// Lists to the end before the first lookup: the calls of a listing that is not polled run into their deadlines.
    async fn list_due(&self, counts: &mut Reconciled) -> (Vec<Doubt>, Option<Error>) {
        let (mut listing, mut due, mut unlisted) = (self.client.list(self.doubts.clone()), Vec::new(), None);
        while let Some(page) = listing.next_rows().await {
            match page {
                Ok((_, witness, rows)) => {
                    for row in rows {
                        // A verdict on a flow names its step.
                        let is_flow = row.view.flow().is_some_and(|flow| flow.form == Form::Steps);
                        match Doubt::of_row(row) {
                            Some(_) if is_flow => counts.unknown += 1,
                            Some(doubt) if doubt.is_due(self.after, witness) => due.push(doubt),
                            Some(_) => counts.not_due += 1,
                            None => {}
                        }
                    }
                }
                Err((_, error)) => unlisted = Some(error),
            }
        }
        (due, unlisted)
    }
}
