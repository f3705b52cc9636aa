//! One attempt at a transaction. It inserts a row under its step's key first, and stores its outcome there before it commits.
//!
//! The row is the witness (F5): whoever finds it uses its outcome, and a refusal commits a row too (F6). There are no savepoints:
//! after a duplicate or a refusal, another transaction reads or inserts the row.

use super::driver::{Driver, Fault, SQL, Value, fault_of};
use super::row::{self, Row};
use crate::backoff::Backoff;
use crate::env;
use crate::flow::BoxError;
use crate::flow::failure::Failure;
use futures_util::future::BoxFuture;
use hapax_core::Outcome;
use sqlx::{Pool, Transaction};
use std::time::Duration;

const TRIES_MAX: u32 = 8;
const RETRY_BACKOFF: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

/// A row that cannot be used.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum BadRow {
    #[error("its row in hapax_steps is of another request with this key")]
    OtherRequest,
    #[error("its row in hapax_steps has no outcome, since its work has committed by itself")]
    WithoutOutcome,
}

/// How an attempt has ended: with the row's outcome, with a failure, or at a bad row.
type Ended = Result<Result<Outcome, Failure>, BadRow>;

/// Its caller runs the work in each transaction of [`Once::next_try`], and hands that to [`Once::finish`].
pub(super) struct Once<D: Driver> {
    pool: Pool<D>,
    row: Row,
    tries: u32,
    backoff: Backoff,
    /// The outcome of a refusal and its column, which the next try commits without the work.
    refusal: Option<(Outcome, String)>,
    /// The error for which the next try is needed.
    last_error: Option<BoxError>,
    may_have_committed: bool,
    ended: Option<Ended>,
}

impl<D: Driver> Once<D> {
    pub(super) fn new(pool: &Pool<D>, row: Row) -> Self {
        Self {
            pool: pool.clone(),
            row,
            tries: 0,
            backoff: Backoff::new(RETRY_BACKOFF),
            refusal: None,
            last_error: None,
            may_have_committed: false,
            ended: None,
        }
    }

    /// A transaction that has the row and needs the work; `None` once the attempt has its [result](Self::result).
    pub(super) fn next_try(&mut self) -> BoxFuture<'_, Option<Transaction<'static, D>>> {
        Box::pin(async move {
            while self.ended.is_none() && self.tries < TRIES_MAX {
                self.tries += 1;
                if self.last_error.is_some() {
                    env::sleep(self.backoff.next(&self.row.env)).await;
                }
                match (self.insert().await, &self.refusal) {
                    (Ok(open), None) => return Some(open),
                    (Ok(open), Some((refusal, _))) => self.commit(open, refusal.clone()).await,
                    (Err(error), _) => self.after_failed_insert(error).await,
                }
            }
            None
        })
    }

    /// Commits what the work has done, or rolls it back.
    pub(super) fn finish(
        &mut self,
        mut open: Transaction<'static, D>,
        result: Result<Outcome, Failure>,
    ) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let failure = match self.store(&mut open, result).await {
                Ok(outcome) => return self.commit(open, outcome).await,
                Err(failure) => failure,
            };
            // If that fails, the connection is broken, and the database rolls back.
            let _rolled_back = open.rollback().await;

            match failure {
                Failure::Rejected(rejection) => match row::text_of(&rejection.outcome) {
                    Some(text) => self.refusal = Some((*rejection.outcome, text)),
                    None => self.end_unless_found(no_stored_form()).await,
                },
                Failure::Unknown(error) if fault_of::<D>(&*error) == Some(Fault::Collision) => {
                    self.last_error = Some(error);
                }
                failure => self.end_unless_found(failure.without_effect()).await,
            }
        })
    }

    pub(super) fn result(self) -> Ended {
        self.ended.unwrap_or(Ok(Err(match self.last_error {
            Some(error) if self.may_have_committed => Failure::Unknown(error),
            source => Failure::NothingHappened {
                reason: "the transaction met other ones too often".to_owned(),
                source,
            },
        })))
    }

    /// Takes the step's row (F5). It waits at most a lease for a frozen holder that has it.
    async fn insert(&mut self) -> sqlx::Result<Transaction<'static, D>> {
        let row = &self.row;
        let mut open = self.pool.begin().await?;
        let limit = SQL.limit_wait.get(D::DIALECT).filter(|_| row.is_repeat || self.may_have_committed);
        if let Some(limit) = limit {
            let limit = limit.replace("{ms}", &row.lease_ms.to_string());
            D::execute(&mut open, &limit.replace("{s}", &(row.lease_ms / 1000).max(1).to_string()), &[])
                .await?;
        }

        let values = [
            Value::Text(Some(&row.step_key)),
            Value::Text(Some(&row.fingerprint)),
            Value::Text(self.refusal.as_ref().map(|(_, text)| text.as_str())),
            Value::Text(Some(&row.flow)),
            Value::Number(row.keep_ms),
            Value::Number(row::now_ms(&row.env).saturating_add(row.keep_ms)),
        ];
        let mut inserted = D::execute(&mut open, &SQL.insert, &values).await;
        if let Some(restore) = SQL.restore_wait.get(D::DIALECT).filter(|_| limit.is_some()) {
            inserted = inserted.and(D::execute(&mut open, restore, &[]).await);
        }
        if let Err(error) = inserted {
            let _rolled_back = open.rollback().await;
            return Err(error);
        }

        // There is no other row.
        self.may_have_committed = false;
        Ok(open)
    }

    async fn after_failed_insert(&mut self, error: sqlx::Error) {
        let reason = match fault_of::<D>(&error) {
            Some(Fault::Duplicate) => {
                self.ended = self.find().await;
                self.last_error = Some(error.into());
                return;
            }
            fault if self.may_have_committed || fault == Some(Fault::Collision) => {
                self.last_error = Some(error.into());
                return;
            }
            Some(Fault::NoTable) => {
                let reason =
                    format!("the table hapax_steps is missing: `hapax sql {}` prints it", D::DIALECT);
                self.ended = Some(Ok(Err(Failure::nothing_happened(reason))));
                return;
            }
            _ => "its database has returned an error".to_owned(),
        };
        self.ended = Some(Ok(Err(Failure::NothingHappened { reason, source: Some(error.into()) })));
    }

    /// Stores a success in the row.
    async fn store(
        &self,
        open: &mut Transaction<'static, D>,
        result: Result<Outcome, Failure>,
    ) -> Result<Outcome, Failure> {
        let outcome = result?;
        let text = row::text_of(&outcome).ok_or_else(no_stored_form)?;
        let values = [Value::Text(Some(&text)), Value::Text(Some(&self.row.step_key))];
        match D::execute(open, &SQL.store, &values).await? {
            1 => Ok(outcome),
            _ => Err(Failure::nothing_happened("the work must not roll back, or go on after an error")),
        }
    }

    async fn commit(&mut self, open: Transaction<'static, D>, outcome: Outcome) {
        let Err(error) = open.commit().await else {
            self.ended = Some(Ok(Ok(outcome)));
            return;
        };
        match fault_of::<D>(&error) {
            // A deferred check has failed the work, and rolled it back.
            Some(Fault::Constraint | Fault::Duplicate) => {
                self.end_unless_found(Failure::from(error).without_effect()).await;
            }
            fault => {
                self.may_have_committed |= fault != Some(Fault::Collision);
                self.last_error = Some(error.into());
            }
        }
    }

    /// Ends an attempt that was rolled back. The work may have committed by itself, or another attempt may have since.
    async fn end_unless_found(&mut self, failure: Failure) {
        self.ended = match self.find().await {
            Some(Ok(Err(_))) | None => Some(Ok(Err(failure))),
            found => found,
        };
    }

    /// What the committed row says; `None` if there is none.
    async fn find(&self) -> Option<Ended> {
        let read = async { D::read(&mut *self.pool.acquire().await?, &self.row.step_key).await };
        let (fingerprint, outcome) = match read.await {
            Ok(row) => row?,
            Err(error) => return Some(Ok(Err(error.into()))),
        };
        if fingerprint != self.row.fingerprint {
            return Some(Err(BadRow::OtherRequest));
        }
        Some(outcome.as_deref().and_then(row::outcome_of).map(Ok).ok_or(BadRow::WithoutOutcome))
    }
}

fn no_stored_form() -> Failure {
    Failure::nothing_happened("its result is too large, or has no JSON form: return an id")
}
