//! The flows of a request whose handler has no effect outside them.
//!
//! Contract: a flow counts as unfinished from its call until it has ended or is known not to have begun. A call that is
//! made in a task that the handler spawns is not seen.

use super::called::{CalledFlows, Overruled};
use super::error::FlowError;
use crate::execute::{Execution, HoldError};
use futures_util::TryFutureExt as _;
use hapax_core::{Address, ErrorCode, Fingerprint, Invalid, LogTime, Operation, Refusal};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

tokio::task_local! {
    static OF_HANDLER: Arc<RequestFlows>;
}

/// What a flow without a key takes from its request.
#[derive(Clone, Debug)]
pub(crate) struct RequestKey {
    pub(crate) address: Address,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) first_sent: Option<LogTime>,
}

/// The flows of one run of a handler.
#[derive(Debug)]
pub(crate) struct RequestFlows {
    key: RequestKey,
    execution: Execution,
    /// Its checkpoint. The lock keeps the writes in order.
    called: tokio::sync::Mutex<CalledFlows>,
    /// The operations that have taken that key.
    taken_by: Mutex<Vec<Operation>>,
    unended: Mutex<BTreeMap<Address, Overruled>>,
}

impl RequestFlows {
    /// Those of this task's request.
    pub(super) fn current() -> Option<Arc<Self>> {
        OF_HANDLER.try_with(Arc::clone).ok()
    }

    /// Runs a handler. Returns its response, and one of its flows that has not ended.
    pub(crate) async fn of<T>(
        key: RequestKey,
        execution: &Execution,
        handler: impl Future<Output = T>,
    ) -> (T, Option<Overruled>) {
        let called = CalledFlows::of(execution.last_checkpoint()).into();
        let flows = Arc::new(Self {
            key,
            execution: execution.clone(),
            called,
            taken_by: Mutex::default(),
            unended: Mutex::default(),
        });
        let response = OF_HANDLER.scope(Arc::clone(&flows), handler).await;
        let unended = flows.unended.lock().values().next().copied();
        (response, unended)
    }

    /// Names a flow in the request's checkpoint. The flow must not be claimed before this has succeeded.
    async fn note_call(&self, flow: &Address) -> Result<(), FlowError> {
        let mut called = self.called.lock().await;
        let Some(more) = called.with(flow) else { return Ok(()) };
        self.execution.checkpoint(more.to_bytes()).await.map_err(|error| match error {
            HoldError::Call(error) => FlowError::Claim(error),
            HoldError::Lost => FlowError::Claim(
                Refusal::definite(ErrorCode::Unavailable, "the request's lease is lost").into(),
            ),
        })?;
        *called = more;
        Ok(())
    }
}

/// The key of this task's request, which each operation may take once.
pub(super) fn take_key(operation: &Operation) -> Result<RequestKey, Invalid> {
    let why = "is missing: `execute_in_request` needs the task of a request with a key, under a layer with `only_flows`";
    let flows = RequestFlows::current().ok_or(Invalid::new("key", why))?;
    if flows.key.address.operation() == operation.as_str() {
        return Err(Invalid::new("operation", "is the layer's, so the flow would wait for its own request"));
    }

    let mut taken_by = flows.taken_by.lock();
    if taken_by.contains(operation) {
        return Err(Invalid::new("key", "is taken: a second `execute_in_request` would replay the first"));
    }
    taken_by.push(operation.clone());
    Ok(flows.key.clone())
}

/// Makes the call of a flow, and notes for its request whether it has ended.
pub(super) fn watch<T>(
    flows: Option<Arc<RequestFlows>>,
    address: Address,
    call: impl Future<Output = Result<T, FlowError>>,
) -> impl Future<Output = Result<T, FlowError>> {
    // The handler may drop the call or hand it to another task, while the flow goes on.
    if let Some(flows) = &flows {
        flows.unended.lock().insert(address.clone(), Overruled::InFlight(Duration::ZERO));
    }
    async move {
        let Some(flows) = flows else { return call.await };
        let result = flows.note_call(&address).and_then(|()| call).await;
        note_end(&flows, &address, &result);
        result
    }
}

fn note_end<T>(flows: &RequestFlows, address: &Address, result: &Result<T, FlowError>) {
    let unended = match result {
        Err(FlowError::InFlight(it)) => Some(Overruled::InFlight(it.retry_after)),
        Err(FlowError::InDoubt { .. }) => Some(Overruled::InDoubt),
        Err(FlowError::Mismatch(_)) => Some(Overruled::Mismatch),
        // An earlier attempt may have begun it.
        Err(FlowError::Claim(_)) => Some(Overruled::Unavailable),
        _ => None,
    };
    match unended {
        Some(unended) => flows.unended.lock().insert(address.clone(), unended),
        None => flows.unended.lock().remove(address),
    };
}
