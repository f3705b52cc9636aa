//! The claim of a flow, or of one transaction: its lease is kept as any other, and its calls are steps.

use super::OwnClaim;
use super::conclusion::{Conclusion, deliver, may_pass};
use super::guard::Running;
use super::holding::Holding;
use super::payload::omit_result;
use crate::error::Error;
use hapax_core::flow::{FlowGrant, Next, StepAsk, StepCall, StepEnd};
use hapax_core::reply::Granted;
use hapax_core::{Address, Answer, Ask, ErrorCode, Reason, Reply, Request, Revision, Token};
use std::time::Duration;

/// The nodes have the rest of the lease to answer a step, and at least this.
const STEP_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// A granted claim that has a flow. If it is dropped, it ends without closing a step.
pub(crate) struct FlowClaim {
    running: Running,
    granted: Granted,
    grant: FlowGrant,
    revision: Option<u64>,
    retention_ms: Option<u64>,
}

/// The call that ends an attempt.
#[derive(Clone, Debug)]
pub(super) struct LastStep {
    /// A begin without an answer, whose step has not run.
    unanswered: Option<StepCall>,
    call: StepCall,
}

impl OwnClaim {
    pub(crate) fn into_flow(self) -> Result<FlowClaim, Error> {
        let Self { execute, granted, mut running, .. } = self;
        let lacks_flow = || Error::definite(ErrorCode::Version, "the node has granted no flow");
        let grant = *granted.flow.as_deref().ok_or_else(lacks_flow)?;
        running.work_begins();
        let revision = execute.claim.revision.map(Revision::number);
        Ok(FlowClaim { running, granted, grant, revision, retention_ms: execute.retention_ms() })
    }
}

impl FlowClaim {
    pub(crate) fn address(&self) -> &Address {
        self.running.holding().address()
    }

    pub(crate) fn token(&self) -> Token {
        self.granted.token
    }

    pub(crate) fn attempt(&self) -> u32 {
        self.granted.attempt
    }

    pub(crate) fn grant(&self) -> &FlowGrant {
        &self.grant
    }

    pub(crate) fn revision(&self) -> Option<u64> {
        self.revision
    }

    pub(crate) fn retention_ms(&self) -> Option<u64> {
        self.retention_ms
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.running.holding().is_lost()
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.running.holding().client().inner().executions.is_draining()
    }

    /// Sends a call that does not end the attempt.
    pub(crate) async fn send(&self, call: StepCall) -> Result<Reply, Error> {
        let holding = self.running.holding();
        Ok(send(holding, call, holding.lease_left().max(STEP_TIMEOUT_MIN)).await?.reply)
    }

    /// Ends the attempt, and takes back a begin that got no answer.
    pub(crate) async fn end(self, unanswered: Option<StepCall>, call: StepCall) -> Result<Reply, Error> {
        let last = Conclusion::Step(Box::new(LastStep { unanswered, call }));
        Ok(deliver(self.running, last).await?.reply)
    }

    /// Stops the heartbeat without a call, as when the node has ended the claim.
    pub(crate) fn abandon(mut self) {
        self.running.work_ended();
    }
}

#[cfg(feature = "sqlx")]
impl FlowClaim {
    pub(crate) fn env(&self) -> &crate::env::Env {
        self.running.holding().client().env()
    }

    pub(crate) fn lease_ms(&self) -> u64 {
        self.granted.lease_ms
    }

    pub(crate) async fn complete_one_step(self, outcome: hapax_core::Outcome) {
        let address = self.address().clone();
        let ask = hapax_core::request::CompleteAsk {
            address,
            token: self.token(),
            outcome,
            retention_ms: self.retention_ms,
        };
        let _a_retry_finds_the_row = deliver(self.running, Conclusion::Outcome(ask)).await;
    }

    /// Returns whether the node has taken the release. Otherwise another attempt may have the key.
    pub(crate) async fn release_one_step(self, why: &str, has_no_effect: bool) -> bool {
        let release = if has_no_effect { Conclusion::nothing } else { Conclusion::unknown };
        let conclusion = release(self.running.holding(), why);
        deliver(self.running, conclusion).await.is_ok_and(|answer| answer.reply == Reply::Released)
    }
}

impl LastStep {
    pub(super) async fn send(&mut self, holding: &Holding) -> Result<Answer, Error> {
        let timeout = holding.client().timeout();

        // The node may have recorded that begin, or may still do so. Sending it again keeps it from arriving after its end.
        if let Some(begin) = &self.unanswered {
            match send(holding, begin.clone(), timeout).await {
                Err(error) if may_pass(&error) => return Err(error),
                Err(_) => {}
                Ok(_) => {
                    self.call.position = begin.position + 1;
                    self.call.end =
                        Some(StepEnd::NothingHappened(Reason::cut("its attempt stopped before it")));
                }
            }
            self.unanswered = None;
        }

        // A result over the policy's limit is left out: the flow has ended all the same.
        let answer = send(holding, self.call.clone(), timeout).await;
        match (&answer, &mut self.call.next) {
            (Err(error), Next::Complete(finish))
                if error.code() == ErrorCode::TooLarge && finish.outcome.result.kept().is_some() =>
            {
                omit_result(&mut finish.outcome);
                send(holding, self.call.clone(), timeout).await
            }
            _ => answer,
        }
    }
}

async fn send(holding: &Holding, call: StepCall, timeout: Duration) -> Result<Answer, Error> {
    if holding.client().is_of_other_process() {
        return Err(crate::fork::other_process());
    }
    let ask = Ask::Step(Box::new(StepAsk { address: holding.address().clone(), call }));
    Box::pin(holding.client().within(timeout).call(Request { not_after: None, ask })).await
}
