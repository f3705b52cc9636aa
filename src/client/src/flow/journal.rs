//! One attempt's conversation with the node about the steps of its flow.
//!
//! The node holds the rules. This side counts the steps that it has passed, and carries the end of each to the next call. An end
//! that it does not know is left out, and the node then stops the flow.

use super::crash_points::CrashPlan;
use super::error::FlowError;
use super::failure::{Failure, Rejection};
use crate::error::Error;
use crate::execute::{FlowClaim, may_pass};
use futures_util::future::BoxFuture;
use hapax_core::flow::{Begin, Finish, LookedUp, Next, Provider, StepCall, StepEnd, StepKey, StepKind};
use hapax_core::flow::{StepReply, Stop};
use hapax_core::{Blob, Outcome, OutcomeClass, Reason, Reply, StepName};
use std::sync::Arc;

/// Asks a provider about a step's key. Gives the step's outcome, or what the node must hear instead.
pub(super) type Lookup<'a> = Box<dyn FnOnce(StepKey) -> BoxFuture<'a, Result<Outcome, LookedUp>> + Send + 'a>;

/// The state of an attempt.
pub(super) struct Journal {
    claim: FlowClaim,
    crash_plan: Option<Arc<CrashPlan>>,
    is_of_worker: bool,
    /// How many steps it has passed.
    position: u32,
    /// How the last of them has ended, if this attempt ran it and knows.
    end: Option<StepEnd>,
    /// The arguments, until the first begin has stored them.
    unstored: Blob,
    /// A begin that the node may have recorded, although its step does not run.
    unanswered: Option<StepCall>,
    /// The step that has not returned to the function yet.
    current: Option<(StepName, StepKind)>,
    /// Why the last step has no outcome. It has no text of the application's errors, which may hold secrets.
    cause: Option<String>,
    halt: Option<Halt>,
}

/// Why an attempt cannot go on, whatever its function does.
enum Halt {
    /// It must release its claim.
    Stopped(Stop),
    /// The row of a transaction is another request's.
    #[cfg(feature = "sqlx")]
    OtherRequest(Stop),
    /// The node has ended the claim with this reply.
    Ended(Reply),
    /// A test lets it crash.
    Crashed,
}

/// What the function's step must do.
pub(super) enum Action {
    /// Call its work with this key, and report to [`Journal::ran`].
    Run(StepKey),
    /// Take this success.
    Take(Outcome),
}

impl Journal {
    pub(super) fn new(claim: FlowClaim, crash_plan: Option<Arc<CrashPlan>>, is_of_worker: bool) -> Self {
        Self {
            claim,
            crash_plan,
            is_of_worker,
            position: 0,
            end: None,
            unstored: Blob::default(),
            unanswered: None,
            current: None,
            cause: None,
            halt: None,
        }
    }

    pub(super) fn claim(&self) -> &FlowClaim {
        &self.claim
    }

    /// The arguments that the flow has stored, or else the given ones, which its first step will store.
    pub(super) async fn arguments(&mut self, given: Option<Blob>) -> Result<Blob, Failure> {
        if let Some(given) = given.filter(|_| !self.claim.grant().has_arguments) {
            self.unstored = given.clone();
            return Ok(given);
        }
        let answer = self.claim.send(self.call(Next::Arguments)).await;
        match self.obey(answer)? {
            StepReply::Arguments(stored) => Ok(stored),
            _ => Err(self.block("the node has not sent the arguments")),
        }
    }

    /// Asks the node about the step that the function has reached.
    pub(super) async fn reach(
        &mut self,
        (name, kind): (&str, StepKind),
        provider: Provider,
        lookup: Option<Lookup<'_>>,
    ) -> Result<Action, Failure> {
        self.check()?;
        let name = StepName::new(name).map_err(|invalid| self.block(&invalid.to_string()))?;
        self.current = Some((name.clone(), kind));

        // No call is on its way after a test's crash.
        let lookup_after_ms =
            provider.lookup_after_ms.map(|ms| if self.crash_plan.is_some() { 0 } else { ms });
        let provider = Provider { lookup_after_ms, ..provider };
        let begin = Begin { name, kind, provider, looked_up: None, arguments: Blob::default() };
        let mut reply = self.begin(begin.clone()).await?;
        if let (StepReply::LookUp(key), Some(lookup)) = (&reply, lookup) {
            match lookup(*key).await {
                Ok(found) => {
                    self.position += 1;
                    return self.ran(Ok(found)).map(Action::Take);
                }
                Err(answer) => reply = self.begin(Begin { looked_up: Some(answer), ..begin }).await?,
            }
        }

        self.position += 1;
        match reply {
            StepReply::Run(key) => self.may_run().map(|()| Action::Run(key)),
            StepReply::Replay(outcome) => self.returned(Ok(outcome)).map(Action::Take),
            StepReply::Fail(reason) => {
                self.returned(Err(Failure::nothing_happened(reason.as_str()))).map(Action::Take)
            }
            StepReply::LookUp(_) | StepReply::Arguments(_) => {
                Err(self.block("the node's reply fits no step"))
            }
        }
    }

    /// F1: no step runs before its begin is confirmed.
    async fn begin(&mut self, begin: Begin) -> Result<StepReply, Failure> {
        if self.is_of_worker && self.claim.is_draining() {
            return Err(self.stop("its worker has stopped"));
        }
        self.pass_crash_point(|name| format!("before {name} is recorded as begun"))?;

        // It is noted first, since the function may drop the step during the call.
        let call = self.call(Next::Begin(Begin { arguments: self.unstored.clone(), ..begin }));
        self.unanswered = Some(call.clone());
        let answer = self.claim.send(call).await;
        if answer.as_ref().err().is_none_or(Error::is_definite) {
            self.unanswered = None;
        }

        let reply = self.obey(answer)?;
        self.end = None;
        self.cause = None;
        self.unstored = Blob::default();
        Ok(reply)
    }

    fn obey(&mut self, answer: Result<Reply, Error>) -> Result<StepReply, Failure> {
        match answer {
            Ok(Reply::Step(reply)) => Ok(*reply),
            Ok(reply) => Err(self.halt_with(Halt::Ended(reply))),
            Err(error) if may_pass(&error) => Err(self.stop(&format!("a step could not begin: {error}"))),
            Err(error) => Err(self.block(error.text())),
        }
    }

    /// The reply may have taken longer than the lease.
    fn may_run(&mut self) -> Result<(), Failure> {
        if self.claim.is_lost() {
            self.end = Some(StepEnd::NothingHappened(Reason::cut("its lease had ended")));
            return Err(self.stop("its lease has ended"));
        }
        self.note_for_test();
        self.pass_crash_point(|name| format!("before {name}"))
    }

    /// Keeps the end of the current step for the next call. Returns what it means for the function.
    pub(super) fn ran(&mut self, result: Result<Outcome, Failure>) -> Result<Outcome, Failure> {
        self.check_halt()?;
        let result = match result {
            Err(Failure::Rejected(rejection)) => Ok(*rejection.outcome),
            result => result,
        };
        self.end = match &result {
            Ok(outcome) => Some(StepEnd::Outcome(outcome.clone())),
            Err(Failure::NothingHappened { reason, .. }) => {
                Some(StepEnd::NothingHappened(Reason::cut(reason)))
            }
            Err(_) => None,
        };
        self.note_for_test();
        self.pass_crash_point(|name| format!("after {name}"))?;

        if result.as_ref().is_ok_and(|outcome| outcome.result.kept().is_none()) {
            return Err(self.stop(&format!("the result of the step {} cannot be stored", self.name())));
        }
        self.returned(result)
    }

    fn returned(&mut self, result: Result<Outcome, Failure>) -> Result<Outcome, Failure> {
        self.cause = match &result {
            Ok(_) => None,
            Err(Failure::NothingHappened { reason, .. }) => {
                Some(format!("the step {} has failed: {reason}", self.name()))
            }
            Err(_) => Some(format!("the step {} has returned an error", self.name())),
        };
        self.current = None;

        let outcome = result?;
        if outcome.class == OutcomeClass::Success {
            return Ok(outcome);
        }
        Err(Failure::Rejected(Rejection { outcome: Box::new(outcome), is_of_step: true }))
    }

    /// Completes the flow with the function's result.
    pub(super) async fn succeed(self, outcome: Outcome) -> Result<(), FlowError> {
        self.complete(outcome, false).await
    }

    /// Ends the attempt of a function that has failed. Returns what its caller gets.
    pub(super) async fn fail(mut self, failure: Failure) -> FlowError {
        if let Failure::Rejected(rejection) = failure {
            let completed = self.complete((*rejection.outcome).clone(), rejection.is_of_step).await;
            return completed
                .err()
                .unwrap_or(FlowError::Rejected(Rejection { is_of_step: false, ..rejection }));
        }

        let reason = match (self.cause.take(), &failure) {
            (Some(cause), _) => cause,
            (None, Failure::NothingHappened { reason, .. }) => reason.clone(),
            (None, _) => "the flow has returned an error".to_owned(),
        };
        let _keeps_a_halt = self.check();
        self.stop(&reason);
        self.release(failure).await
    }

    async fn complete(mut self, outcome: Outcome, is_of_step: bool) -> Result<(), FlowError> {
        let checked = self.check();
        let checked =
            checked.and_then(|()| self.pass_crash_point(|_| "before the flow is recorded as ended".into()));
        if let Err(failure) = checked {
            return Err(self.release(failure).await);
        }

        let finish = Finish { outcome, retention_ms: self.claim.retention_ms(), is_of_step };
        let call = self.call(Next::Complete(finish));
        let address = self.claim.address().clone();
        match self.claim.end(None, call).await {
            Ok(Reply::Completed(_) | Reply::AlreadyCompleted) => Ok(()),
            Ok(reply) => Err(FlowError::of_stop(&address, reply, None)),
            Err(error) => Err(FlowError::unfinished("its end is not confirmed", Some(error.into()))),
        }
    }

    /// Ends an attempt that has halted.
    async fn release(mut self, failure: Failure) -> FlowError {
        let address = self.claim.address().clone();
        let source = failure.into_source();
        let (stop, is_other_request) = match self.halt.take() {
            Some(Halt::Stopped(stop)) => (stop, false),
            #[cfg(feature = "sqlx")]
            Some(Halt::OtherRequest(stop)) => (stop, true),
            Some(Halt::Ended(reply)) => {
                self.claim.abandon();
                return FlowError::of_stop(&address, reply, Some(source));
            }
            Some(Halt::Crashed) | None => {
                self.claim.abandon();
                return FlowError::unfinished("a test has let it crash", None);
            }
        };

        let reason = stop.reason.to_string();
        let call = self.call(Next::Release(stop));
        match self.claim.end(self.unanswered, call).await {
            _ if is_other_request => FlowError::other_request(false),
            Ok(Reply::Released) => FlowError::Failed(source),
            Ok(reply) => FlowError::of_stop(&address, reply, Some(source)),
            Err(error) => FlowError::unfinished(format!("{reason}; then: {error}"), Some(source)),
        }
    }

    /// Fails if the attempt cannot go on. The function has not seen how a dropped step ends, so it cannot choose to do without it.
    fn check(&mut self) -> Result<(), Failure> {
        if self.current.is_some() {
            self.stop(&format!("the step {} was dropped, or has panicked", self.name()));
        }
        self.check_halt()
    }

    fn check_halt(&self) -> Result<(), Failure> {
        self.halt.as_ref().map_or(Ok(()), |halt| Err(halt.failure()))
    }

    fn stop(&mut self, why: &str) -> Failure {
        self.halt_with(Halt::Stopped(Stop { reason: Reason::cut(why), is_blocked: false }))
    }

    /// Stops the attempt for a mistake in its code.
    pub(super) fn block(&mut self, why: &str) -> Failure {
        self.halt_with(Halt::Stopped(Stop { reason: Reason::cut(why), is_blocked: true }))
    }

    /// The same for the row of another request.
    #[cfg(feature = "sqlx")]
    pub(super) fn block_as_mismatch(&mut self, why: &str) -> Failure {
        self.halt_with(Halt::OtherRequest(Stop { reason: Reason::cut(why), is_blocked: true }))
    }

    /// The first halt counts.
    fn halt_with(&mut self, halt: Halt) -> Failure {
        self.halt.get_or_insert(halt).failure()
    }

    /// Lets a test crash the attempt here. `place` gets the name of the current step.
    pub(super) fn pass_crash_point(&mut self, place: impl FnOnce(&str) -> String) -> Result<(), Failure> {
        match self.crash_plan.as_ref().is_some_and(|plan| plan.crashes_at(place(self.name()))) {
            true => Err(self.halt_with(Halt::Crashed)),
            false => Ok(()),
        }
    }

    fn note_for_test(&self) {
        if let (Some(plan), Some((name, StepKind::Step | StepKind::Transaction))) =
            (&self.crash_plan, &self.current)
        {
            plan.note_step(name, self.end.clone());
        }
    }

    fn name(&self) -> &str {
        self.current.as_ref().map_or("", |(name, _)| name.as_str())
    }

    fn call(&self, next: Next) -> StepCall {
        StepCall { token: self.claim.token(), position: self.position, end: self.end.clone(), next }
    }
}

impl Halt {
    /// What each further step returns.
    fn failure(&self) -> Failure {
        match self {
            Self::Stopped(stop) => stop.reason.as_str().into(),
            #[cfg(feature = "sqlx")]
            Self::OtherRequest(stop) => stop.reason.as_str().into(),
            Self::Ended(reply) => format!("the node has ended the attempt: {}", reply.name()).into(),
            Self::Crashed => "a test has let it crash".into(),
        }
    }
}
