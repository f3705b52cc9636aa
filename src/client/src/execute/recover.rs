//! Executions that ask the application about a key in doubt.
//!
//! Contract: the lookup is called at most once. Whatever becomes of its resolution, the key is claimed again and that
//! reply is obeyed, so callers that race agree.

use super::doubt::{self, Doubt, Finding};
use super::payload::{self, Payload};
use super::{Acquired, Ending, Execute, ExecuteError, Executed, Execution, Raw, without_revision};
use crate::error::Error;
use crate::reply::ClaimReply;
use crate::revised::Revised;
use hapax_core::Revision;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;
use std::future::Future;
use std::time::Duration;

/// A prepared execution with a lookup for a key in doubt; returned by [`Execute::recover`].
#[must_use = "nothing happens before `run`"]
#[derive(Clone, Debug)]
pub struct RecoveringExecute<L> {
    execute: Execute,
    after: Duration,
    lookup: L,
}

impl Execute {
    /// Calls `lookup` if the key has been in doubt for `after`, and resolves the key by its finding. An error of the
    /// lookup is logged, and counts as [`Finding::Unknown`]. Needs the role `resolver`, and must be the last setting
    /// before `run`.
    ///
    /// `after` must be long enough that the first attempt cannot arrive at the bank any more: before that, "not found"
    /// proves nothing.
    ///
    /// ```no_run
    /// use hapax_client::{Ending, Execute, Finding};
    /// use std::time::Duration;
    /// # type Error = Box<dyn std::error::Error + Send + Sync>;
    /// # async fn charge() -> Result<String, Error> { Ok(String::new()) }
    /// # async fn find_charge(order: &[u8]) -> Result<Option<String>, Error> { Ok(None) }
    /// # async fn example(execute: Execute) -> Result<(), Error> {
    /// let executed = execute
    ///     .recover(Duration::from_secs(15 * 60), |doubt| async move {
    ///         let found = find_charge(doubt.address.key()).await?;
    ///         Ok::<_, Error>(found.map_or(Finding::NothingHappened, Finding::Success))
    ///     })
    ///     .run(|_| async { Ok::<_, Error>(Ending::Success(charge().await?)) })
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn recover<L: FnOnce(Doubt) -> A, A>(self, after: Duration, lookup: L) -> RecoveringExecute<L> {
        RecoveringExecute { execute: self, after, lookup }
    }
}

impl<L, A, T, X> RecoveringExecute<L>
where
    L: FnOnce(Doubt) -> A,
    A: Future<Output = Result<Finding<T>, X>>,
    X: Display,
{
    /// As [`Execute::run`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run<E, W, F>(self, work: W) -> Result<Executed<T>, ExecuteError<T, E>>
    where
        T: Serialize + DeserializeOwned + Send + 'static,
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>> + Send + 'static,
    {
        let payload = payload::json();
        self.acquire(&payload).await.map_err(ExecuteError::Claim)?.run_apart(payload, work).await
    }

    async fn acquire(self, payload: &Payload<T>) -> Result<Acquired, Error> {
        without_revision(self.acquire_revised(payload).await?)
    }

    /// The doubt of another revision is left alone: the lookup would answer for the wrong request.
    pub(super) async fn acquire_revised(self, payload: &Payload<T>) -> Result<Revised<Acquired>, Error> {
        let Self { execute, after, lookup } = self;
        let first = execute.clone().acquire_revised().await?;
        let Revised::Own(Acquired::Not(replied)) = &first else { return Ok(first) };
        let ClaimReply::InDoubt(reply) = &replied.reply else { return Ok(first) };
        let revision = execute.claim.revision.map(Revision::number);
        let doubt = Doubt { revision, ..Doubt::of_reply(&execute.claim.address, reply) };
        if !doubt.is_due(after, replied.witness) {
            return Ok(first);
        }
        let finding = doubt.unless_failed(lookup(doubt.clone()).await).unwrap_or(Finding::Unknown);
        let outcome = |class, value| payload.found(class, &value);
        let Some(mut ask) = doubt.resolution(finding, "recover", outcome) else { return Ok(first) };
        ask.retention_ms = ask.outcome.as_ref().and(execute.retention_ms());
        let client = execute.client.with_trace(execute.client.trace.parent(execute.claim.trace.as_ref()));
        doubt.unless_failed(doubt::resolve(&client, ask, doubt.since).await);
        execute.acquire_revised().await
    }
}

impl<L, A, X> RecoveringExecute<L>
where
    L: FnOnce(Doubt) -> A,
    A: Future<Output = Result<Finding<Raw>, X>>,
    X: Display,
{
    /// As [`Execute::run_raw`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run_raw<E, W, F>(self, work: W) -> Result<Executed<Raw>, ExecuteError<Raw, E>>
    where
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<Raw>, E>> + Send + 'static,
    {
        let payload = payload::raw();
        self.acquire(&payload).await.map_err(ExecuteError::Claim)?.run_apart(payload, work).await
    }
}
