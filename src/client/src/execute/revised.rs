//! Executions that apply a revision of an entity.

use super::doubt::{Doubt, Finding};
use super::payload;
use super::{
    Acquired, AttachedExecute, Ending, Execute, ExecuteError, Executed, Execution, Raw, RecoveringExecute,
};
use crate::error::Error;
use crate::revised::Revised;
use hapax_core::Revision;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;
use std::future::Future;
use std::time::Duration;

type Outcome<T, E> = Result<Revised<Executed<T>>, ExecuteError<T, E>>;

/// A prepared execution with a revision; returned by [`Execute::revision`].
#[must_use = "nothing happens before `run`"]
#[derive(Clone, Debug)]
pub struct RevisedExecute<X = Execute>(pub(crate) X);

impl Execute {
    /// Takes the address for an entity, and runs the work only if this revision moves it forwards. Only `recover` or
    /// `cancel_with_caller` may follow before `run`.
    pub fn revision(mut self, revision: Revision) -> RevisedExecute {
        self.claim.revision = Some(revision);
        RevisedExecute(self)
    }
}

impl RevisedExecute {
    /// As [`Execute::recover`]. `lookup` is called only for a doubt of this revision.
    pub fn recover<L: FnOnce(Doubt) -> A, A>(
        self,
        after: Duration,
        lookup: L,
    ) -> RevisedExecute<RecoveringExecute<L>> {
        RevisedExecute(self.0.recover(after, lookup))
    }

    /// As [`Execute::cancel_with_caller`].
    pub fn cancel_with_caller(self) -> RevisedExecute<AttachedExecute> {
        RevisedExecute(self.0.cancel_with_caller())
    }

    /// As [`Execute::run`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run<T, E, W, F>(self, work: W) -> Outcome<T, E>
    where
        T: Serialize + DeserializeOwned + Send + 'static,
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>> + Send + 'static,
    {
        let payload = payload::json();
        if_own(self.0.acquire_revised().await, |own| own.run_apart(payload, work)).await
    }

    /// As [`Execute::run_raw`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run_raw<E, W, F>(self, work: W) -> Outcome<Raw, E>
    where
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<Raw>, E>> + Send + 'static,
    {
        let payload = payload::raw();
        if_own(self.0.acquire_revised().await, |own| own.run_apart(payload, work)).await
    }
}

impl RevisedExecute<AttachedExecute> {
    /// As [`Execute::run`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run<T, E, W, F>(self, work: W) -> Outcome<T, E>
    where
        T: Serialize + DeserializeOwned,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>>,
    {
        let payload = payload::json();
        if_own(self.0.0.acquire_revised().await, |own| own.run_here(&payload, work)).await
    }

    /// As [`Execute::run_raw`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run_raw<E, W, F>(self, work: W) -> Outcome<Raw, E>
    where
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<Raw>, E>>,
    {
        let payload = payload::raw();
        if_own(self.0.0.acquire_revised().await, |own| own.run_here(&payload, work)).await
    }
}

impl<L, A, T, X> RevisedExecute<RecoveringExecute<L>>
where
    L: FnOnce(Doubt) -> A,
    A: Future<Output = Result<Finding<T>, X>>,
    X: Display,
{
    /// As [`Execute::run`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run<E, W, F>(self, work: W) -> Outcome<T, E>
    where
        T: Serialize + DeserializeOwned + Send + 'static,
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>> + Send + 'static,
    {
        let payload = payload::json();
        if_own(self.0.acquire_revised(&payload).await, |own| own.run_apart(payload, work)).await
    }
}

impl<L, A, X> RevisedExecute<RecoveringExecute<L>>
where
    L: FnOnce(Doubt) -> A,
    A: Future<Output = Result<Finding<Raw>, X>>,
    X: Display,
{
    /// As [`Execute::run_raw`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run_raw<E, W, F>(self, work: W) -> Outcome<Raw, E>
    where
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<Raw>, E>> + Send + 'static,
    {
        let payload = payload::raw();
        if_own(self.0.acquire_revised(&payload).await, |own| own.run_apart(payload, work)).await
    }
}

/// Continues with `run` if the answer is about the execution's own revision.
async fn if_own<T, E, F>(
    acquired: Result<Revised<Acquired>, Error>,
    run: impl FnOnce(Acquired) -> F,
) -> Outcome<T, E>
where
    F: Future<Output = Result<Executed<T>, ExecuteError<T, E>>>,
{
    match acquired.map_err(ExecuteError::Claim)?.own() {
        Ok(own) => run(own).await.map(Revised::Own),
        Err(other) => Ok(other),
    }
}
