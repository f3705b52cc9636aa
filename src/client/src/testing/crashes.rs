//! Lets a flow crash at each of its places.

use crate::client::Client;
use crate::error::Error;
use crate::flow::crash_points::{CrashPlan, CrashPoints, Progress};
use crate::flow::{Flow, FlowError, Storable};
use crate::reply::GetReply;
use futures_util::FutureExt as _;
use hapax_core::flow::{FlowVerdict, StepEnd};
use hapax_core::request::{GetAsk, ReleaseAsk, ResolveAsk};
use hapax_core::{Address, Ask, Reason, Request, Token};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

/// One run of [`crash_everywhere`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Crash {
    /// Where the flow has crashed, such as "after psp".
    pub place: String,
    /// The plain step that would have needed an operator. The test has given the true verdict.
    pub step_in_doubt: Option<String>,
}

/// Runs a flow once for each place at which it can crash: before and after each effect and each write. It finishes the flow as a
/// worker would, without waiting for a lease, and calls `check`. At last, it runs without a crash.
///
/// `call` must start the flow with a new key each time, and may ignore its error. `check` asserts that each effect has happened
/// once. An effect between steps happens twice, so the test fails. No worker may serve the flow meanwhile.
///
/// # Panics
/// With the place, if `check` panics or the flow cannot be finished.
pub async fn crash_everywhere<A: Storable, T: Storable>(
    flow: &Flow<A, T>,
    mut call: impl AsyncFnMut(),
    mut check: impl AsyncFnMut(),
) -> Vec<Crash> {
    let mut crashes = Vec::new();
    loop {
        let plan =
            Arc::new(CrashPlan(Mutex::new(Progress { places_left: crashes.len(), ..Progress::default() })));
        let planned = Planned::new(&flow.settings.crash_points, &plan);
        call().await;
        let crash = finish(flow, &plan).await;
        drop(planned);

        let when =
            crash.as_ref().map_or("without a crash".to_owned(), |it| format!("after a crash {}", it.place));
        let has_passed = AssertUnwindSafe(check()).catch_unwind().await.is_ok();
        assert!(has_passed, "the check has failed {when}");
        let Some(crash) = crash else { return crashes };
        crashes.push(crash);
    }
}

/// Finishes the flow if it has crashed.
async fn finish<A: Storable, T: Storable>(flow: &Flow<A, T>, plan: &CrashPlan) -> Option<Crash> {
    let (attempt, place, ends) = {
        let progress = plan.0.lock();
        (progress.attempt.clone(), progress.place.clone(), progress.ends.clone())
    };
    let (address, token, revision) =
        attempt.expect("`call` has not run the flow: give it a new key each time");
    let place = place?;

    let lapsed = Box::pin(lapse(&flow.settings.client, &address, token, ends)).await;
    let step_in_doubt = lapsed.expect("the cluster must answer");
    let resumed = Box::pin(flow.resume(&address, token, revision)).await;
    let error = resumed.err().filter(|error| !matches!(error, FlowError::Rejected(_)));
    assert!(error.is_none(), "after a crash {place}, a worker could not finish the flow: {error:?}");
    Some(Crash { place, step_in_doubt })
}

/// Ends the claim as the end of its lease would, and gives the true verdict on a step in doubt. Returns that step.
async fn lapse(
    client: &Client,
    address: &Address,
    token: Token,
    mut ends: BTreeMap<String, Option<StepEnd>>,
) -> Result<Option<String>, Error> {
    let reason = Reason::cut("a test has let it crash");
    client.release(ReleaseAsk { address: address.clone(), token, reason: Some(reason.clone()) }).await?;
    let get = GetAsk { address: address.clone(), fingerprint: None, wait_ms: 0, stale: false };
    let GetReply::State(view) = client.get(get).await?.reply;
    let Some(step) = view.flow().and_then(|flow| flow.step_in_doubt()) else { return Ok(None) };

    let outcome = match ends.remove(step.as_str()).flatten() {
        Some(StepEnd::Outcome(outcome)) => Some(outcome),
        Some(StepEnd::NothingHappened(_)) | None => None,
    };
    let resolve = ResolveAsk { address: address.clone(), token, outcome, retention_ms: None, reason };
    let ask = Ask::ResolveFlow(Box::new(FlowVerdict { resolve, step: Some(step.clone()) }));
    client.call(Request { not_after: None, ask }).await?;
    Ok(Some(step.to_string()))
}

/// A flow follows a plan until this is dropped.
struct Planned<'a>(&'a CrashPoints);

impl<'a> Planned<'a> {
    fn new(points: &'a CrashPoints, plan: &Arc<CrashPlan>) -> Self {
        let other = points.0.lock().replace(Arc::clone(plan));
        assert!(other.is_none(), "another test is crashing this flow");
        Self(points)
    }
}

impl Drop for Planned<'_> {
    fn drop(&mut self) {
        self.0.0.lock().take();
    }
}
