//! What the function of a flow gets: its steps.

use super::failure::{Failure, success, value_of};
use super::journal::{Action, Journal, Lookup};
use crate::execute::{Finding, FlowClaim, payload};
use futures_util::future::BoxFuture;
use hapax_core::flow::{LookedUp, Provider, StepKey, StepKind};
use hapax_core::{Address, Outcome, OutcomeClass, Token};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard};

type Work<'a, T> = Box<dyn FnOnce(StepKey) -> BoxFuture<'a, Result<T, Failure>> + Send + 'a>;

/// One attempt at a flow. Its steps borrow it, so they run one after another.
pub struct Run {
    /// `None` once the function has ended.
    journal: Arc<Mutex<Option<Journal>>>,
    address: Address,
    token: Token,
    attempt: u32,
    revision: Option<u64>,
    started_ms: u64,
}

/// The journal that a function has.
pub(super) struct Lent(Arc<Mutex<Option<Journal>>>);

/// A step that is about to run, returned by [`Run::step`]. Await it.
#[must_use = "nothing happens before it is awaited"]
pub struct Step<'a, T> {
    run: &'a mut Run,
    name: &'a str,
    kind: StepKind,
    work: Work<'a, T>,
    provider: Provider,
    lookup: Option<Lookup<'a>>,
}

impl Run {
    pub(super) fn lend(journal: Journal) -> (Self, Lent) {
        let claim: &FlowClaim = journal.claim();
        let run = Self {
            address: claim.address().clone(),
            token: claim.token(),
            attempt: claim.attempt(),
            revision: claim.revision(),
            started_ms: claim.grant().started.0,
            journal: Arc::new(Mutex::new(Some(journal))),
        };
        let lent = Lent(Arc::clone(&run.journal));
        (run, lent)
    }

    /// Calls `work` with a key for its provider, or returns what it returned before. The key is the same for every attempt.
    ///
    /// After [an unknown outcome](Failure::Unknown) the step is in doubt, unless it has [`Step::repeat_within`] or [`Step::lookup`].
    /// Dropping a step that has begun, as by a timeout around it, is such an outcome, and stops the attempt.
    pub fn step<'a, T, F>(
        &'a mut self,
        name: &'a str,
        work: impl FnOnce(StepKey) -> F + Send + 'a,
    ) -> Step<'a, T>
    where
        F: Future<Output = Result<T, Failure>> + Send + 'a,
    {
        let work: Work<'a, T> = Box::new(move |key| Box::pin(work(key)));
        Step { run: self, name, kind: StepKind::Step, work, provider: Provider::default(), lookup: None }
    }

    /// Calls `work`, which has no effect, and gives later attempts the same value: a price, the time, a random id. It runs again
    /// until a later step has begun.
    ///
    /// # Errors
    /// [`Failure::NothingHappened`] if the work fails.
    pub fn read<'a, T, F>(
        &'a mut self,
        name: &'a str,
        work: impl FnOnce() -> F + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Failure>>
    where
        T: Serialize + DeserializeOwned + Send + 'a,
        F: Future<Output = Result<T, Failure>> + Send + 'a,
    {
        let step = self.step(name, |_| async move { work().await.map_err(Failure::without_effect) });
        Step { kind: StepKind::Read, ..step }.into_future()
    }

    /// The tenant, the operation and the key.
    #[must_use]
    pub fn address(&self) -> &Address {
        &self.address
    }

    /// The fencing token, which increases with each attempt.
    #[must_use]
    pub fn token(&self) -> Token {
        self.token
    }

    /// The number of this attempt, from 1.
    #[must_use]
    pub fn attempt(&self) -> u32 {
        self.attempt
    }

    /// The revision, if the key names an entity.
    #[must_use]
    pub fn revision(&self) -> Option<u64> {
        self.revision
    }

    /// When the flow was first granted, as the time since 1970. With it, new code can give an old flow its old steps.
    #[must_use]
    pub fn started(&self) -> Duration {
        Duration::from_millis(self.started_ms)
    }

    /// Held for a whole step, so that the attempt does not end under one.
    pub(super) async fn journal(&self) -> Result<MappedMutexGuard<'_, Journal>, Failure> {
        MutexGuard::try_map(self.journal.lock().await, Option::as_mut)
            .map_err(|_| "a step began after its flow had returned".into())
    }
}

impl Lent {
    /// Lets no further step begin, and waits for one that another task is running.
    pub(super) async fn take_back(self) -> Journal {
        let is_in_step = self.0.try_lock().is_err();
        let mut journal = self.0.lock().await.take().expect("only this call takes it");
        if is_in_step {
            journal.block("the flow returned while a step was running");
        }
        journal
    }
}

impl<'a, T: Serialize + DeserializeOwned + Send + 'a> Step<'a, T> {
    /// Says that the provider takes the same key again for this long after the first call, without a second effect. After an
    /// unknown outcome the step then runs again. Make it shorter than the provider's memory, by the longest time that a call can
    /// be on its way.
    pub fn repeat_within(mut self, window: Duration) -> Self {
        self.provider.repeat_within_ms = Some(u64::try_from(window.as_millis()).unwrap_or(u64::MAX));
        self
    }

    /// After an unknown outcome, asks `find` what became of the step's key. `after` must be long enough that the last call cannot
    /// arrive any more: only then does [`Finding::NothingHappened`] let the step run again. An error counts as [`Finding::Unknown`].
    pub fn lookup<F>(mut self, after: Duration, find: impl FnOnce(StepKey) -> F + Send + 'a) -> Self
    where
        F: Future<Output = Result<Finding<T>, Failure>> + Send + 'a,
    {
        let name = self.name;
        let look_up = move |key| async move {
            let found = |class, value| payload::json().found(class, &value).ok_or(LookedUp::Unknown);
            match find(key).await {
                Ok(Finding::Success(value)) => found(OutcomeClass::Success, value),
                Ok(Finding::Rejected(value)) => found(OutcomeClass::Rejected, value),
                Ok(Finding::NothingHappened) => Err(LookedUp::Nothing),
                Ok(Finding::Unknown) => Err(LookedUp::Unknown),
                Err(error) => {
                    tracing::warn!(step = name, %error, "the lookup of a step has failed");
                    Err(LookedUp::Unknown)
                }
            }
        };
        self.provider.lookup_after_ms = Some(u64::try_from(after.as_millis()).unwrap_or(u64::MAX));
        self.lookup = Some(Box::new(move |key| Box::pin(look_up(key))));
        self
    }
}

impl<'a, T: Serialize + DeserializeOwned + Send + 'a> IntoFuture for Step<'a, T> {
    type Output = Result<T, Failure>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { run, name, kind, work, provider, lookup } = self;
        Box::pin(async move {
            let mut journal = run.journal().await?;
            let outcome = match journal.reach((name, kind), provider, lookup).await? {
                Action::Take(outcome) => outcome,
                Action::Run(key) => {
                    let result = work(key).await.map(|value| success(&value));
                    journal.ran(result)?
                }
            };
            stored_value(&mut journal, name, &outcome)
        })
    }
}

/// The attempt that ran a step reads the stored form too, so all attempts go on alike.
pub(super) fn stored_value<T: Serialize + DeserializeOwned>(
    journal: &mut Journal,
    name: &str,
    outcome: &Outcome,
) -> Result<T, Failure> {
    value_of(outcome)
        .map_err(|_| journal.block(&format!("the result of the step {name} does not fit its type")))
}

impl std::fmt::Debug for Run {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Run")
            .field("address", &self.address)
            .field("token", &self.token)
            .finish_non_exhaustive()
    }
}

impl<T> std::fmt::Debug for Step<'_, T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Step").field("name", &self.name).finish_non_exhaustive()
    }
}
