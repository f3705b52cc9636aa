//! The context passed to the work.

use super::ending::HoldError;
use super::holding::Holding;
use crate::replies::Granted;
use crate::{Address, Blob, Invalid, Reply, Revision, Token};
use hapax_core::flow::StepKey;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The work's hold on its claim; cheap to clone.
#[derive(Clone, Debug)]
pub struct Execution {
    granted: Arc<Granted>,
    revision: Option<Revision>,
    previous: Option<u64>,
    holding: Arc<Holding>,
    /// Whether the checkpoint is taken, since it names the flows of a request.
    refuses_checkpoints: bool,
}

impl Execution {
    #[cfg(feature = "tower")]
    pub(crate) fn granted(&self) -> &Granted {
        &self.granted
    }

    pub(super) fn new(
        granted: Granted,
        (revision, previous): (Option<Revision>, Option<u64>),
        holding: Arc<Holding>,
    ) -> Self {
        Self { granted: Arc::new(granted), revision, previous, holding, refuses_checkpoints: false }
    }

    #[cfg(feature = "tower")]
    pub(crate) fn without_checkpoints(self, refuses_checkpoints: bool) -> Self {
        Self { refuses_checkpoints, ..self }
    }

    /// The address that the work runs for.
    #[must_use]
    pub fn address(&self) -> &Address {
        self.holding.address()
    }

    /// The fencing token. Pass it to every system that the work writes to; that system must reject a token lower than
    /// the highest it has seen. [`Token::NONE`] for a shadow.
    #[must_use]
    pub fn token(&self) -> Token {
        self.holding.token()
    }

    /// The key to give to a provider. It is the same for every attempt, and [a doubt](super::Doubt::step_key) has it too.
    #[must_use]
    pub fn step_key(&self) -> StepKey {
        StepKey::of(self.address(), self.revision.map(Revision::number), "")
    }

    /// The number of this attempt, from 1; 0 for a shadow.
    #[must_use]
    pub fn attempt(&self) -> u32 {
        self.granted.attempt
    }

    /// For a revision: the highest one that succeeded before, if the cluster knows one.
    #[must_use]
    pub fn previous(&self) -> Option<u64> {
        self.previous
    }

    /// Whether an earlier attempt started and did not complete.
    #[must_use]
    pub fn is_takeover(&self) -> bool {
        self.granted.takeover
    }

    /// Whether the earlier attempt was marked: its effect may have happened, so check before repeating it.
    #[must_use]
    pub fn prior_mark(&self) -> bool {
        self.granted.prior_mark
    }

    /// Whether this is a shadow run, under observe or off: the work runs, but nothing is stored and no claim is held.
    #[must_use]
    pub fn is_shadow(&self) -> bool {
        self.holding.is_shadow()
    }

    /// For a shadow run under observe: the reply that enforce would have returned instead of running the work. `None`
    /// if enforce would have run it, too.
    #[must_use]
    pub fn shadow_of(&self) -> Option<&Reply> {
        self.granted.shadow_of.as_deref()
    }

    /// The last attempt's recovery point: where to continue.
    #[must_use]
    pub fn last_checkpoint(&self) -> Option<&Blob> {
        self.granted.checkpoint.as_ref().filter(|checkpoint| !checkpoint.is_empty())
    }

    /// The last attempt's recovery point as stored by [`Execution::checkpoint_json`].
    ///
    /// # Errors
    /// [`Invalid`] names `checkpoint` if it is not the JSON of the requested type.
    pub fn last_checkpoint_json<T: DeserializeOwned>(&self) -> Result<Option<T>, Invalid> {
        let unlike = |_| Invalid::new("checkpoint", "is not the JSON of the requested type");
        self.last_checkpoint()
            .map(|bytes| serde_json::from_slice(bytes.as_slice()).map_err(unlike))
            .transpose()
    }

    /// Stores a recovery point (at most 4 KiB) and renews the lease. Once this returned, a later attempt continues from
    /// here.
    ///
    /// # Errors
    /// [`HoldError::Lost`], or the call's own error: the stored recovery point may then be the old or the new one.
    pub async fn checkpoint(&self, point: impl Into<Blob>) -> Result<(), HoldError> {
        if self.refuses_checkpoints {
            let invalid = Invalid::new("checkpoint", "is not for a route with `only_flows`: use a step");
            return Err(crate::Error::from(invalid).into());
        }
        self.holding.has_begun.store(true, Ordering::Release);
        self.holding.renew_in_time(Some(point.into()), false).await
    }

    /// Stores a recovery point as JSON.
    ///
    /// # Errors
    /// As [`Execution::checkpoint`], and `invalid{checkpoint}` for a value without JSON form.
    pub async fn checkpoint_json<T: Serialize>(&self, point: &T) -> Result<(), HoldError> {
        let unlike = |_| crate::Error::from(Invalid::new("checkpoint", "has no JSON form"));
        self.checkpoint(serde_json::to_vec(point).map_err(unlike)?).await
    }

    /// For [`super::Execute::manual_mark`]: marks the point from which the effect may have happened. Returns only once the mark is stored. If the worker
    /// dies later, the record is in doubt instead of going to the next caller. Only completing, or ending with
    /// [`super::Ending::TryAgain`], takes the mark back.
    ///
    /// # Errors
    /// [`HoldError::Lost`], or the call's own error: do not begin the effect then.
    pub async fn mark(&self) -> Result<(), HoldError> {
        self.holding.has_begun.store(true, Ordering::Release);
        self.holding.set_mark().await
    }

    /// Sets the mark for work that has yet to be called.
    #[cfg(feature = "tower")]
    pub(crate) async fn mark_ahead(&self) -> Result<(), HoldError> {
        self.holding.set_mark().await
    }

    /// Whether the work itself has asked for a mark or a checkpoint.
    #[cfg(feature = "tower")]
    pub(crate) fn has_begun(&self) -> bool {
        self.holding.has_begun.load(Ordering::Acquire)
    }

    /// How long the work may still act without a renewal; zero once the lease is lost. A shadow has no lease: returns
    /// [`Duration::MAX`].
    #[must_use]
    pub fn lease_left(&self) -> Duration {
        if self.is_shadow() { Duration::MAX } else { self.holding.lease_left() }
    }

    /// Whether the lease is lost.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.holding.is_lost()
    }

    /// Completes when the lease is lost, for a `select!` beside the work. Stop acting then. The result may still be
    /// returned, and is stored if no other attempt has taken over.
    pub async fn lost(&self) {
        self.holding.lost().await;
    }
}
