//! Running an operation once.
//!
//! [`Client::execute`] claims the address (waiting while another caller runs), renews the lease while the work runs,
//! completes the claim with the work's result, and returns either that or the result of an earlier run.
//!
//! **Callers may disconnect.** Once the claim is granted, the work runs in a task of its own and is
//! completed even if the future of its caller is dropped; see [`apart`]. A service that shuts down
//! waits for such work with [`Client::drain`]. With [`Execute::cancel_with_caller`] the work is
//! dropped with its caller instead.
//!
//! **The mark** is stored before the work is called, usually with the claim. With [`Execute::manual_mark`] the work sets it.
//!
//! **The record after an early end**
//! - The work returned an error, panicked or was dropped before the mark: the claim is released,
//!   and the next caller runs it.
//! - The same after the mark: the record is in doubt at once, until it is resolved. If nodes run a version that
//!   does not support this yet, or do not answer, it is in doubt when the lease ends.
//! - The same while it is unknown whether the mark is stored: nothing is sent. When the lease ends, the record is in
//!   doubt if it is marked, and the next caller runs it if not.
//! - The process died: the lease lapses; before the mark the next caller takes over, after it the
//!   record is in doubt.
//! - The result is too large to be stored, or has no byte form: its end is recorded without it, and
//!   retries get [`Executed::ReplayedWithoutResult`].
//! - The caller is dropped, or the call's deadline passes, while the outcome is being sent: it is sent nevertheless,
//!   for up to an hour.
//! - The lease was lost while the work ran: the work is notified ([`Execution::lost`]); its result
//!   is still sent, and stored as `late` if no other attempt has taken over.

mod apart;
mod attached;
mod conclusion;
mod context;
mod doubt;
mod ending;
mod flow_claim;
mod guard;
mod holding;
mod marking;
pub(crate) mod payload;
mod reconcile;
mod recover;
mod result_shape;
mod revised;
mod slots;

pub use attached::AttachedExecute;
pub(crate) use conclusion::may_pass;
pub use context::Execution;
#[cfg(feature = "tower")]
pub(crate) use doubt::resolve;
pub use doubt::{Doubt, Finding};
pub use ending::{Ending, ExecuteError, Executed, Fresh, HoldError, Recorded, Replay};
pub(crate) use flow_claim::FlowClaim;
pub(crate) use marking::Marking;
#[cfg(feature = "tower")]
pub(crate) use marking::is_outage;
pub use payload::Raw;
#[cfg(feature = "tower")]
pub(crate) use payload::{Stored, omit_result, stored};
pub use reconcile::{Reconcile, Reconciled};
pub use recover::RecoveringExecute;
pub use revised::RevisedExecute;
pub(crate) use slots::Slots;

use crate::claim::ClaimRequest;
use crate::client::Client;
use crate::error::Error;
use crate::fingerprint::Print;
use crate::replies::{Granted, Replayed};
use crate::reply::{ClaimReply, Replied};
use crate::revised::{Revised, RevisionClaim};
use crate::{Address, Answer, ErrorCode, Label, LogTime, Money, OutcomeClass, Reply, Trace, Witness};
use conclusion::Conclusion;
use guard::{Claiming, Running};
use hapax_core::Retention;
use hapax_core::flow::FlowAsk;
use hapax_core::request::CompleteAsk;
use holding::Holding;
use payload::Payload;
use serde::Serialize;
use serde::de::DeserializeOwned;
use slots::Slot;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

/// How long execute waits for another run to end by default.
const DEFAULT_WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The number of claims to try when each grant arrives after its lease has lapsed.
const CLAIMS_MAX: u32 = 3;
/// The field of the error for a worker whose flow has changed since it was listed.
pub(crate) const OTHER_WORKER: &str = "resumes";

/// A prepared execution, returned by [`Client::execute`].
#[must_use = "nothing happens before `run`"]
#[derive(Clone, Debug)]
pub struct Execute {
    client: Client,
    pub(crate) claim: ClaimRequest,
    pub(crate) retention: Option<Retention>,
    marks_first: bool,
    runs_in_outage: bool,
}

impl Client {
    /// Prepares work that is to run once for `address`; a request with another fingerprint is a mismatch. Waits up to
    /// 30 s for another run to end, unless set otherwise. Work that fails or dies leaves the key in doubt.
    ///
    /// ```no_run
    /// use hapax_client::{Client, Ending, Executed, address, fingerprint};
    /// # async fn charge(amount: u64) -> Result<String, std::io::Error> { Ok(String::new()) }
    /// # type Error = Box<dyn std::error::Error + Send + Sync>;
    /// # async fn example(client: Client) -> Result<(), Error> {
    /// let address = address("acme", "payments.charge", "order-991")?;
    /// let executed = client
    ///     .execute(address, fingerprint::of(&("order-991", 1234))?)
    ///     .run(|_| async { Ok::<_, Error>(Ending::Success(charge(1234).await?)) })
    ///     .await?;
    /// match executed {
    ///     Executed::Fresh(fresh) => println!("charged now: {}", fresh.value),
    ///     Executed::Replayed(replay) => println!("charged before: {}", replay.value),
    ///     other => println!("not charged here: {}", other.name()),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn execute(&self, address: Address, print: impl Into<Print>) -> Execute {
        self.execute_any(address, Some(print.into()))
    }

    /// The same for a claim that may have no request.
    pub(crate) fn execute_any(&self, address: Address, print: Option<Print>) -> Execute {
        let mut claim = ClaimRequest::new(address).manual_mark().wait(DEFAULT_WAIT_TIMEOUT);
        if let Some(print) = print {
            claim = claim.fingerprint(print);
        }
        Execute { client: self.clone(), claim, retention: None, marks_first: true, runs_in_outage: false }
    }
}

impl Execute {
    /// The requested lease; the policy's by default. It is renewed after every third of it while the work runs, so it
    /// does not limit the work's duration: it determines how soon a dead worker is replaced.
    pub fn lease(mut self, lease: Duration) -> Self {
        self.claim = self.claim.lease(lease);
        self
    }

    /// How long to wait while another caller runs.
    pub fn wait(mut self, wait: Duration) -> Self {
        self.claim = self.claim.wait(wait);
        self
    }

    /// Free text for operators.
    pub fn label(mut self, label: Label) -> Self {
        self.claim = self.claim.label(label);
        self
    }

    /// The caller's trace parent, which the record keeps. If it is a valid W3C `traceparent`, every call of this execution
    /// is part of that trace.
    pub fn trace(mut self, trace: Trace) -> Self {
        self.claim = self.claim.trace(trace);
        self
    }

    /// The value at stake.
    pub fn value(mut self, value: Money) -> Self {
        self.claim = self.claim.value(value);
        self
    }

    /// When this logical request was first sent; see [`ClaimRequest::first_sent`].
    pub fn first_sent(mut self, time: LogTime) -> Self {
        self.claim = self.claim.first_sent(time);
        self
    }

    /// Takes that time from the key; see [`ClaimRequest::first_sent_from_key`].
    pub fn first_sent_from_key(mut self) -> Self {
        self.claim = self.claim.first_sent_from_key();
        self
    }

    /// How long the result is replayed; by default as the policy says for its class.
    pub fn retention(mut self, retention: Duration) -> Self {
        self.retention = Some(Retention::Exactly(u64::try_from(retention.as_millis()).unwrap_or(u64::MAX)));
        self
    }

    /// The timestamp that a broker has for this request; see [`ClaimRequest::queued_at`].
    pub fn queued_at(mut self, time: LogTime) -> Self {
        self.claim = self.claim.queued_at(time);
        self
    }

    /// A time that the request itself shows.
    #[cfg(feature = "tower")]
    pub(crate) fn dated(mut self, dated: Option<hapax_core::Dated>) -> Self {
        self.claim.dated = dated;
        self
    }

    /// Stores the mark before the work is called, usually with the claim. This is the default.
    pub fn mark_with_claim(mut self) -> Self {
        self.marks_first = true;
        self
    }

    /// Leaves the mark to the work, which calls [`Execution::mark`] before any effect that must not be repeated. Until then, a
    /// failure or a crash lets the next caller run the work.
    pub fn manual_mark(mut self) -> Self {
        self.marks_first = false;
        self
    }

    /// Says that the work is one call to a provider, which takes [`Execution::step_key`] again for this long after the first call,
    /// without a second effect. After a failure or a crash, the next caller then runs it again, and meets no doubt. A window that ends
    /// without an outcome leaves one.
    ///
    /// Make it shorter than the provider's memory, by the longest time that a call can be on its way.
    pub fn repeat_within(self, window: Duration) -> Self {
        self.with_flow(FlowAsk::RepeatWithin(u64::try_from(window.as_millis()).unwrap_or(u64::MAX)))
    }

    /// Makes it the claim of a flow, whose steps stand in for the mark.
    pub(crate) fn with_flow(mut self, ask: FlowAsk) -> Self {
        self.claim.flow = Some(ask);
        self
    }

    /// Whether the caller runs its work unprotected after an [outage](is_outage). A lost grant is then not given up.
    #[cfg(feature = "tower")]
    pub(crate) fn runs_in_outage(mut self, runs: bool) -> Self {
        self.runs_in_outage = runs;
        self
    }

    /// Drops the work when the caller's future is dropped, instead of running it to completion: for work that borrows
    /// from its caller, or whose caller is never cancelled. Work dropped after its mark leaves the record in doubt;
    /// work that had ended is recorded. Must be the last setting before `run`.
    pub fn cancel_with_caller(self) -> AttachedExecute {
        AttachedExecute(self)
    }

    /// Runs `work` unless it has run before, with results as JSON.
    ///
    /// Once the claim is granted, the work runs in a task of its own: it is completed even if this future is
    /// dropped. That task has the caller's tracing span and OpenTelemetry context, but not its task-locals.
    ///
    /// # Errors
    /// See [`ExecuteError`].
    ///
    /// # Panics
    /// If the work panics.
    pub async fn run<T, E, W, F>(self, work: W) -> Result<Executed<T>, ExecuteError<T, E>>
    where
        T: Serialize + DeserializeOwned + Send + 'static,
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>> + Send + 'static,
    {
        // Until the claim is granted nothing has happened: that part is cancelled with its caller.
        self.acquire().await.map_err(ExecuteError::Claim)?.run_apart(payload::json(), work).await
    }

    /// Runs `work` unless it has run before, with results as bytes; otherwise like [`Execute::run`].
    ///
    /// # Errors
    /// See [`ExecuteError`].
    ///
    /// # Panics
    /// If the work panics.
    pub async fn run_raw<E, W, F>(self, work: W) -> Result<Executed<Raw>, ExecuteError<Raw, E>>
    where
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<Raw>, E>> + Send + 'static,
    {
        self.acquire().await.map_err(ExecuteError::Claim)?.run_apart(payload::raw(), work).await
    }

    /// Runs granted work and closes its claim with the result.
    async fn conclude<T, E>(
        &self,
        running: Running,
        work: impl Future<Output = Result<Ending<T>, E>>,
        payload: &Payload<T>,
    ) -> Result<Executed<T>, ExecuteError<T, E>> {
        let ended = work.await;
        let in_doubt = running.holding().mark_was_asked();
        if self.client.is_of_other_process() {
            return Err(ExecuteError::Interrupted { in_doubt });
        }
        match ended {
            Ok(ending) => self.end(running, ending, payload).await,
            Err(error) => {
                // Not the error's own text: it may contain data that must not be stored.
                if let Some(conclusion) = Conclusion::without_result(running.holding(), "the work failed")
                    && let Err(error) = conclusion::deliver(running, conclusion).await
                {
                    tracing::warn!(%error, "the claim of work that failed ends with its lease");
                }
                Err(ExecuteError::Work { error, in_doubt })
            }
        }
    }

    /// Claims until the claim is granted with enough of its lease left to begin, or definitely not granted.
    pub(crate) async fn acquire(self) -> Result<Acquired, Error> {
        without_revision(self.acquire_revised().await?)
    }

    /// The same for a claim that may have a revision.
    pub(crate) async fn acquire_revised(mut self) -> Result<Revised<Acquired>, Error> {
        // Other tasks renew and end the claim, so its trace is decided here.
        let claimant = self.client.bound().with_trace(self.client.trace.parent(self.claim.trace.as_ref()));
        // A limit on log time applies to the claim only: a verb that ends or extends it is valid whenever it arrives.
        self.client = claimant.at_any_time();
        let env = self.client.env().clone();
        self.claim.holder = env.holder();
        let slot = self.client.inner().executions.take(&self.claim.address)?;
        let whole_wait = crate::env::after(env.now(), self.claim.wait);
        for _ in 0..CLAIMS_MAX {
            let suspended = env.suspended();
            let Replied { reply, witness, cached, sent } = self.claim_once(&claimant, &slot).await?;
            if reply == Reply::Changed {
                return Err(Error::invalid(OTHER_WORKER, "another attempt has taken the flow".to_owned()));
            }
            let RevisionClaim { reply, previous } = match Revised::of(reply, self.claim.revision)?.own() {
                Ok(own) => own,
                Err(other) => return Ok(other),
            };
            self.claim.wait = whole_wait.saturating_duration_since(env.now());
            match reply {
                ClaimReply::Granted(granted) => {
                    let holding =
                        Holding::begin(&self.client, &self.claim, &granted, (sent, suspended), witness);
                    let running = Running::new(holding, Arc::clone(&slot));
                    match running.holding().freshen().await {
                        Ok(()) => {
                            let claim = OwnClaim { execute: self, granted, previous, running };
                            return Ok(Revised::Own(Acquired::Ours(Box::new(claim))));
                        }
                        Err(HoldError::Lost) => {
                            // Otherwise the next claim would wait for this one.
                            let late = Conclusion::nothing(running.holding(), "the grant arrived too late");
                            let _lapses_otherwise = conclusion::deliver(running, late).await;
                        }
                        Err(HoldError::Call(error)) => return Err(error),
                    }
                }
                ClaimReply::Ended(_) => {}
                reply => {
                    return Ok(Revised::Own(Acquired::Not(Box::new(Replied {
                        reply,
                        witness,
                        cached,
                        sent,
                    }))));
                }
            }
        }
        Err(Error::definite(ErrorCode::Unavailable, "each claim's lease lapsed before its grant arrived"))
    }

    /// Claims with a nonce of this attempt's own: after a claim whose reply was permanently lost, a new claim takes a new one.
    async fn claim_once(
        &self,
        claimant: &Client,
        slot: &Arc<Slot>,
    ) -> Result<Replied<hapax_core::Reply>, Error> {
        if self.marks_first
            && self.claim.flow.is_none()
            && let Some(replied) = marking::claim(claimant, &self.claim, slot, self.runs_in_outage).await?
        {
            return Ok(replied);
        }
        let claim = self.claim.clone().nonce(claimant.env().nonce()?);
        let claiming = Claiming::new(claimant, &claim, slot);
        let replied = claimant.claim_reply(claim).await;
        claiming.ended(&replied);
        replied
    }

    /// Sends the work's result.
    async fn end<T, E>(
        &self,
        running: Running,
        ending: Ending<T>,
        payload: &Payload<T>,
    ) -> Result<Executed<T>, ExecuteError<T, E>> {
        let holding = Arc::clone(running.holding());
        let (class, value) = match ending {
            Ending::Success(value) => (OutcomeClass::Success, value),
            Ending::Rejected(value) => (OutcomeClass::Rejected, value),
            Ending::Error(value) => (OutcomeClass::Error, value),
            Ending::TryAgain(why) => {
                if let Err(error) = conclusion::deliver(running, Conclusion::nothing(&holding, &why)).await {
                    tracing::warn!(%error, "a claim was not released, and ends with its lease");
                }
                return Ok(Executed::TryAgain(why));
            }
            Ending::Unknown(why) => {
                return match conclusion::deliver(running, Conclusion::unknown(&holding, &why)).await {
                    Ok(Answer { reply: Reply::Fenced, .. }) => Err(ExecuteError::Undoubted(HoldError::Lost)),
                    Ok(_) => Ok(Executed::Unknown(why)),
                    Err(error) => Err(ExecuteError::Undoubted(error.into())),
                };
            }
        };
        let mut fresh = holding.fresh(class, value);
        if holding.is_shadow() {
            return Ok(Recorded::Fresh(fresh).into());
        }
        let outcome = Conclusion::Outcome(self.complete(&holding, &fresh, payload));
        match conclusion::deliver(running, outcome).await {
            Ok(Answer { reply, witness }) => {
                fresh.witness = witness;
                Ok(match reply {
                    Reply::Conflict => Executed::Conflict(fresh),
                    Reply::Fenced => Executed::Fenced(fresh),
                    Reply::Completed(kept) => {
                        fresh.late = kept.late;
                        fresh.expires_at = Some(kept.expires_at);
                        Recorded::Fresh(fresh).into()
                    }
                    _ => Recorded::Fresh(fresh).into(),
                })
            }
            Err(error) => Err(ExecuteError::Unrecorded { fresh: Box::new(fresh), error }),
        }
    }

    fn complete<T>(&self, holding: &Holding, fresh: &Fresh<T>, payload: &Payload<T>) -> CompleteAsk {
        CompleteAsk {
            address: holding.address().clone(),
            token: holding.token(),
            outcome: payload.outcome(fresh.class, &fresh.value),
            retention_ms: self.retention_ms(),
        }
    }

    fn retention_ms(&self) -> Option<u64> {
        self.retention.map(Retention::to_request)
    }
}

/// The result of a claim.
pub(crate) enum Acquired {
    /// The caller may run.
    Ours(Box<OwnClaim>),
    /// The caller may not run, for this reason.
    Not(Box<Replied<ClaimReply>>),
}

/// The result of a claim that had no revision.
fn without_revision(acquired: Revised<Acquired>) -> Result<Acquired, Error> {
    let text = "unexpected reply: the claim had no revision";
    acquired.own::<()>().map_err(|_| Error::indefinite(ErrorCode::Version, text))
}

impl Acquired {
    /// Runs `work` if the claim was granted.
    async fn run_apart<T, E, W, F>(
        self,
        payload: Payload<T>,
        work: W,
    ) -> Result<Executed<T>, ExecuteError<T, E>>
    where
        T: Send + 'static,
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>> + Send + 'static,
    {
        match self {
            Self::Ours(claim) => {
                claim.mark_first().await.map_err(ExecuteError::Claim)?;
                claim.run_apart(payload, work).await
            }
            Self::Not(replied) => not_granted(*replied, &payload),
        }
    }
}

/// A granted claim whose work has not begun. Released when dropped.
pub(crate) struct OwnClaim {
    execute: Execute,
    granted: Granted,
    previous: Option<u64>,
    running: Running,
}

impl OwnClaim {
    /// Whether an earlier attempt started and did not complete.
    #[cfg(feature = "tower")]
    pub(crate) fn is_takeover(&self) -> bool {
        self.granted.takeover
    }

    /// Runs `work` in a task of its own and closes the claim with the result.
    pub(crate) async fn run_apart<T, E, W, F>(
        self,
        payload: Payload<T>,
        work: W,
    ) -> Result<Executed<T>, ExecuteError<T, E>>
    where
        T: Send + 'static,
        E: Send + 'static,
        W: FnOnce(Execution) -> F,
        F: Future<Output = Result<Ending<T>, E>> + Send + 'static,
    {
        let (execute, running, execution) = self.begin();
        apart::run(execute, running, work(execution), payload).await
    }

    /// Stores the mark if the work leaves that to the client. A takeover and a grant after a wait come without it.
    async fn mark_first(&self) -> Result<(), Error> {
        if !self.execute.marks_first {
            return Ok(());
        }
        self.running.holding().set_mark().await.map_err(|error| match error {
            HoldError::Lost => {
                Error::definite(ErrorCode::Unavailable, "the lease lapsed before the work could begin")
            }
            HoldError::Call(error) => error,
        })
    }

    /// Hands the claim to the work.
    fn begin(self) -> (Execute, Running, Execution) {
        let Self { execute, granted, previous, mut running } = self;
        running.work_begins();
        let execution =
            Execution::new(granted, (execute.claim.revision, previous), Arc::clone(running.holding()));
        (execute, running, execution)
    }
}

/// Converts the reply of a claim that was not granted.
fn not_granted<T, E>(
    replied: Replied<ClaimReply>,
    payload: &Payload<T>,
) -> Result<Executed<T>, ExecuteError<T, E>> {
    let Replied { reply, witness, cached, .. } = replied;
    Ok(match reply {
        ClaimReply::Replayed(replayed) => match &replayed.result {
            hapax_core::Payload::Kept(result) => match (payload.decode)(result, &replayed.metadata) {
                Ok(value) => Recorded::Replayed(replay(replayed, value, cached, witness)).into(),
                Err(error) => return Err(ExecuteError::Undecoded { replayed: Box::new(replayed), error }),
            },
            hapax_core::Payload::Omitted(omitted) => {
                let omitted = *omitted;
                Executed::ReplayedWithoutResult(replay(replayed, omitted, cached, witness))
            }
        },
        ClaimReply::InFlight(running) => Executed::InFlight(running),
        ClaimReply::Mismatch(mismatch) => Executed::Mismatch(mismatch),
        ClaimReply::InDoubt(doubt) => Executed::InDoubt(doubt),
        ClaimReply::Spent(spent) => Executed::Spent(spent),
        ClaimReply::TooOld => Executed::TooOld,
        ClaimReply::Granted(_) | ClaimReply::Ended(_) => {
            let text = "unexpected reply: the claim was granted or has ended";
            return Err(ExecuteError::Claim(Error::indefinite(ErrorCode::Version, text)));
        }
    })
}

fn replay<T>(replayed: Replayed, value: T, cached: bool, witness: Option<Witness>) -> Replay<T> {
    Replay {
        class: replayed.class,
        value,
        completed_at: replayed.completed_at,
        expires_at: replayed.expires_at,
        attempt: replayed.attempt,
        first_trace: replayed.first_trace,
        cached,
        witness,
    }
}
