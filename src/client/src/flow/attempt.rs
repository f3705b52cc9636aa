//! One attempt at a flow: it calls the function, and ends the claim however that ends.

use super::error::FlowError;
use super::failure::{Failure, success};
use super::journal::Journal;
use super::run::Run;
use super::{Flow, Storable, arguments};
use crate::execute::FlowClaim;
use crate::trace::in_callers_span;
use futures_util::FutureExt as _;
use hapax_core::Blob;
use std::panic::{AssertUnwindSafe, resume_unwind};
use tokio::sync::oneshot;

impl<A: Storable, T: Storable> Flow<A, T> {
    /// A caller's attempt, in a task of its own.
    pub(super) async fn attempt_apart(self, claim: FlowClaim, given: Blob) -> Result<T, FlowError> {
        let env = self.settings.client.env().clone();
        let (sender, result) = oneshot::channel();
        let task = env.start(in_callers_span(async move {
            let _caller_may_be_gone = sender.send(self.attempt(claim, Some(given)).await);
        }));
        if let Ok(result) = result.await {
            return result;
        }

        match task.await {
            Err(ended) if ended.is_panic() => resume_unwind(ended.into_panic()),
            _ => Err(FlowError::unfinished("the runtime was shut down", None)),
        }
    }

    /// `given` are a caller's arguments; a worker has none.
    pub(super) async fn attempt(&self, claim: FlowClaim, given: Option<Blob>) -> Result<T, FlowError> {
        let crash_plan = self.settings.crash_points.plan_of(&claim);
        let mut journal = Journal::new(claim, crash_plan, given.is_none());

        // Every attempt gets the same arguments, or a later step might not fit an earlier one.
        let restored = journal.arguments(given).await.and_then(|stored| {
            arguments::restore(&stored)
                .ok_or_else(|| journal.block("the stored arguments do not fit the function's type"))
        });
        let arguments = match restored {
            Ok(arguments) => arguments,
            Err(failure) => return Err(journal.fail(failure).await),
        };

        // After a panic too, the node must hear how the last step has ended.
        let (run, lent) = Run::lend(journal);
        let ended = AssertUnwindSafe(async { (self.function)(run, arguments).await }).catch_unwind().await;
        let journal = lent.take_back().await;
        match ended {
            Ok(Ok(value)) => journal.succeed(success(&value)).await.map(|()| value),
            Ok(Err(failure)) => Err(journal.fail(failure).await),
            Err(panic) => {
                journal.fail(Failure::from("the flow has panicked")).await;
                resume_unwind(panic)
            }
        }
    }
}
