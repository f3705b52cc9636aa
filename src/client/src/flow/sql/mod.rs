//! Transactions that commit once, through sqlx: as the step of a flow, or alone.
//!
//! The work is `AsyncFnOnce + Clone`: the compiler cannot prove that the future of an `AsyncFnMut` that borrows is `Send`.

mod driver;
mod once;
mod prune;
mod row;

pub use driver::Driver;

use super::error::{Claimed, FlowError, result_of};
use super::failure::{Failure, success};
use super::journal::Action;
use super::run::{Run, stored_value};
use crate::execute::{Execute, RevisedExecute};
use hapax_core::flow::{FlowAsk, Provider, StepKey, StepKind};
use once::{BadRow, Once};
use row::Row;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sqlx::Pool;

impl Run {
    /// Calls `work` in a transaction that commits once, or returns what it returned before. It is never in doubt: the transaction
    /// also writes a row into the table that `hapax sql` prints.
    ///
    /// The work must not commit or roll back. A clone of it is called again after a deadlock or a serialization failure.
    ///
    /// # Errors
    /// After [`Failure::reject`] the work is rolled back, and the refusal is committed. Any other error of the work is
    /// [`Failure::NothingHappened`].
    pub async fn transaction<D: Driver, T: Serialize + DeserializeOwned>(
        &mut self,
        name: &str,
        pool: &Pool<D>,
        work: impl AsyncFnOnce(&mut D::Connection) -> Result<T, Failure> + Clone,
    ) -> Result<T, Failure> {
        let mut journal = self.journal().await?;
        let outcome = match journal.reach((name, StepKind::Transaction), Provider::default(), None).await? {
            Action::Take(outcome) => outcome,
            Action::Run(key) => {
                let mut once = Once::new(pool, Row::of(key, journal.claim()));
                let result = loop {
                    let Some(mut open) = once.next_try().await else { break once.result() };
                    let result = work.clone()(&mut open).await.map(|value| success(&value));
                    let crash = journal.pass_crash_point(|name| format!("before the commit of {name}"));
                    once.finish(open, crash.and(result)).await;
                };
                match result {
                    Ok(result) => journal.ran(result)?,
                    Err(BadRow::OtherRequest) => {
                        return Err(journal.block_as_mismatch(&BadRow::OtherRequest.to_string()));
                    }
                    Err(broken) => return Err(journal.block(&broken.to_string())),
                }
            }
        };
        stored_value(&mut journal, name, &outcome)
    }
}

impl Execute {
    /// Runs `work` in one transaction that commits once, as [`Run::transaction`] does, without a flow. After any failure or a crash,
    /// the next call runs it again, and meets no doubt. It is rolled back if this future is dropped.
    ///
    /// # Errors
    /// See [`FlowError`].
    pub async fn transaction<D: Driver, T: Serialize + DeserializeOwned>(
        self,
        pool: &Pool<D>,
        work: impl AsyncFnOnce(&mut D::Connection) -> Result<T, Failure> + Clone,
    ) -> Result<T, FlowError> {
        let address = self.claim.address.clone();
        let claim = match Claimed::of(
            &address,
            Box::pin(self.with_flow(FlowAsk::Transaction).acquire_revised()).await,
        )? {
            Claimed::Granted(claim) => claim,
            Claimed::Replayed(value) => return Ok(value),
        };

        let mut once = Once::new(pool, Row::of(StepKey::of(&address, claim.revision(), ""), &claim));
        while let Some(mut open) = once.next_try().await {
            let result = work.clone()(&mut open).await.map(|value| success(&value));
            once.finish(open, result).await;
        }

        // An earlier attempt may have committed.
        let is_first = claim.attempt() == 1;
        match once.result() {
            Ok(Ok(outcome)) => {
                // The row has the outcome, so no retry can run the work again, whatever becomes of this call.
                claim.complete_one_step(outcome.clone()).await;
                result_of(outcome)
            }
            Ok(Err(Failure::NothingHappened { reason, source })) => {
                let is_released = claim.release_one_step(&reason, true).await;
                let source = source.unwrap_or_else(|| reason.as_str().into());
                Err(if is_first && is_released {
                    FlowError::Failed(source)
                } else {
                    FlowError::unfinished(reason, Some(source))
                })
            }
            Ok(Err(failure)) => {
                let reason = "it is unknown whether its transaction has committed";
                claim.release_one_step(reason, false).await;
                Err(FlowError::unfinished(reason, Some(failure.into_source())))
            }
            Err(BadRow::OtherRequest) => {
                claim.release_one_step(&BadRow::OtherRequest.to_string(), true).await;
                Err(FlowError::other_request(false))
            }
            Err(broken) => {
                claim.release_one_step(&broken.to_string(), false).await;
                Err(FlowError::unfinished(broken.to_string(), None))
            }
        }
    }
}

impl RevisedExecute {
    /// As [`Execute::transaction`].
    ///
    /// # Errors
    /// See [`FlowError`].
    pub async fn transaction<D: Driver, T: Serialize + DeserializeOwned>(
        self,
        pool: &Pool<D>,
        work: impl AsyncFnOnce(&mut D::Connection) -> Result<T, Failure> + Clone,
    ) -> Result<T, FlowError> {
        self.0.transaction(pool, work).await
    }
}
