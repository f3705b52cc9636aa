//! Executions that are cancelled with their caller.

use super::payload::{self, Payload};
use super::{Acquired, Ending, Execute, ExecuteError, Executed, Execution, Raw, not_granted};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::future::Future;

/// A prepared execution that is dropped with the future that runs it; returned by [`Execute::cancel_with_caller`].
#[must_use = "nothing happens before `run`"]
#[derive(Clone, Debug)]
pub struct AttachedExecute(pub(super) Execute);

impl AttachedExecute {
    /// Runs `work` unless it has run before, with results as JSON.
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run<T, E, W, F>(self, work: W) -> Result<Executed<T>, ExecuteError<T, E>>
    where
        T: Serialize + DeserializeOwned,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>>,
    {
        self.0.acquire().await.map_err(ExecuteError::Claim)?.run_here(&payload::json(), work).await
    }

    /// Runs `work` unless it has run before, with results as bytes.
    ///
    /// # Errors
    /// See [`ExecuteError`].
    pub async fn run_raw<E, W, F>(self, work: W) -> Result<Executed<Raw>, ExecuteError<Raw, E>>
    where
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<Raw>, E>>,
    {
        self.0.acquire().await.map_err(ExecuteError::Claim)?.run_here(&payload::raw(), work).await
    }
}

impl Acquired {
    /// Runs `work` within the caller's own future if the claim was granted, and closes the claim with the result.
    pub(super) async fn run_here<T, E, W, F>(
        self,
        payload: &Payload<T>,
        work: W,
    ) -> Result<Executed<T>, ExecuteError<T, E>>
    where
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>>,
    {
        match self {
            Self::Ours(claim) => {
                claim.mark_first().await.map_err(ExecuteError::Claim)?;
                let (execute, running, execution) = claim.begin();
                execute.conclude(running, work(execution), payload).await
            }
            Self::Not(replied) => not_granted(*replied, payload),
        }
    }
}
