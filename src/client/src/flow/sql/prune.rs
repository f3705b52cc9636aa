//! Deletes the rows of transactions whose flows have ended long ago (F13).
//!
//! A row is reviewed twice. The first review that finds its flow ended cuts it loose, and the second comes a whole memory later.

use super::driver::{Driver, SQL, Value};
use super::row::{now_ms, owner_of};
use crate::client::Client;
use crate::flow::BoxError;
use crate::reply::GetReply;
use hapax_core::request::GetAsk;
use hapax_core::{ErrorCode, StateKind};
use sqlx::Pool;

impl Client {
    /// Deletes the rows of `hapax_steps` that no attempt can need any more, and returns their number. Call it daily.
    ///
    /// # Errors
    /// That of the database or the cluster. Calling again goes on.
    pub async fn prune<D: Driver>(&self, pool: &Pool<D>) -> Result<u64, BoxError> {
        let began_ms = now_ms(self.env());
        let mut deleted = 0;
        loop {
            let due = D::due(&mut *pool.acquire().await?, began_ms).await?;
            if due.is_empty() {
                return Ok(deleted);
            }

            let mut reviewed = Vec::new();
            for (step_key, flow, keep_ms) in &due {
                let Some(flow) = flow else { continue };
                let kept = self.is_unfinished(flow).await?.then_some(flow.as_str());
                // The time is read after the record: the flow may have ended just now.
                let review_at_ms = now_ms(self.env()).saturating_add(*keep_ms).max(began_ms + 1);
                reviewed.push([Value::Text(kept), Value::Number(review_at_ms), Value::Text(Some(step_key))]);
            }

            let mut open = pool.begin().await?;
            for (step_key, ..) in due.iter().filter(|(_, flow, _)| flow.is_none()) {
                deleted += D::execute(&mut open, &SQL.delete, &[Value::Text(Some(step_key))]).await?;
            }
            for values in &reviewed {
                D::execute(&mut open, &SQL.postpone, values).await?;
            }
            open.commit().await?;
        }
    }

    async fn is_unfinished(&self, flow: &str) -> Result<bool, BoxError> {
        // A row whose flow cannot be read, such as another service's, is kept, and holds up no other one.
        let Some((address, revision)) = owner_of(flow) else { return Ok(true) };
        let get = GetAsk { address, fingerprint: None, wait_ms: 0, stale: false };
        let GetReply::State(view) = match Box::pin(self.get(get)).await {
            Err(error) if matches!(error.code(), ErrorCode::Forbidden | ErrorCode::Invalid) => {
                return Ok(true);
            }
            replied => replied?.reply,
        };

        let has_no_outcome = matches!(view.state, StateKind::Claimed | StateKind::Open | StateKind::InDoubt);
        Ok(view.revisions.map(|it| it.last) == revision && (has_no_outcome || view.is_erased_doubt()))
    }
}
