//! Executions that outlive their caller.
//!
//! A caller may disappear at any moment: the customer closes the tab, and the web framework drops the handler with
//! every future in it. Work interrupted after its mark would leave a record in doubt for a person to resolve, although
//! nothing is wrong. So once the claim is granted, the work runs and completes in a task of its own, and the caller
//! only waits for its result; a retry gets the stored result.

use super::ending::{ExecuteError, Executed};
use super::guard::Running;
use super::payload::Payload;
use super::{Ending, Execute};
use crate::trace::in_callers_span;
use hapax_core::Address;
use std::future::Future;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Runs granted work to completion in a task of its own and waits for its result.
pub(super) async fn run<T, E>(
    execute: Execute,
    running: Running,
    work: impl Future<Output = Result<Ending<T>, E>> + Send + 'static,
    payload: Payload<T>,
) -> Result<Executed<T>, ExecuteError<T, E>>
where
    T: Send + 'static,
    E: Send + 'static,
{
    let holding = Arc::clone(running.holding());
    let env = execute.client.env().clone();
    let (sender, result) = oneshot::channel();
    let task = env.start(in_callers_span(to_the_end(execute, running, work, payload, sender)));
    if let Ok(executed) = result.await {
        return executed;
    }
    match task.await {
        // The work panicked: propagate it to the caller, as if the work had run here.
        Err(ended) if ended.is_panic() => std::panic::resume_unwind(ended.into_panic()),
        _ => Err(ExecuteError::Interrupted { in_doubt: holding.mark_was_asked() }),
    }
}

async fn to_the_end<T, E>(
    execute: Execute,
    running: Running,
    work: impl Future<Output = Result<Ending<T>, E>>,
    payload: Payload<T>,
    sender: oneshot::Sender<Result<Executed<T>, ExecuteError<T, E>>>,
) {
    let holding = Arc::clone(running.holding());
    let executed = execute.conclude(running, work, &payload).await;
    if let Err(unheard) = sender.send(executed) {
        note_unheard(holding.address(), &unheard);
    }
}

/// Logs what the disconnected caller would have received. Only failures matter: the record has everything else.
fn note_unheard<T, E>(address: &Address, unheard: &Result<Executed<T>, ExecuteError<T, E>>) {
    match unheard {
        Ok(executed) => {
            tracing::debug!(
                ?address,
                ended = executed.name(),
                "an execution ended after its caller disconnected"
            );
        }
        Err(ExecuteError::Work { in_doubt, .. }) => {
            tracing::warn!(?address, in_doubt, "the work failed after its caller disconnected");
        }
        Err(ExecuteError::Unrecorded { error, .. }) => {
            tracing::warn!(?address, %error, "an outcome was not recorded, and its caller has disconnected");
        }
        Err(ExecuteError::Undoubted(error)) => {
            tracing::warn!(?address, %error, "a record was not put in doubt, and its caller has disconnected");
        }
        Err(_) => {}
    }
}
