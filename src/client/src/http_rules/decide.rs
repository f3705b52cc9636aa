//! Decides whether a request runs or what it gets instead, from its claim and the redirect that it may have got before.

use super::calls::{Calls, look_up};
use super::fingerprint::may_differ_in_target;
use super::redirect::Redirect;
use super::route::Route;
use crate::env;
use crate::error::Error;
use hapax_core::{Address, Reply, StateKind, Witness};
use std::future::Future;
use std::time::Duration;

/// The pause while another request holds the key only to look for its redirect.
const LOOKUP_BACKOFF: Duration = Duration::from_millis(10);
/// How long a request waits for such lookups.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// What the application must hear of a delivery whose id has a record of another path.
pub(crate) const OTHER_PATH: &str = "an event arrived at another path than its first delivery, and is not handled there: give each \
    endpoint an operation of its own, or set `any_path` for an endpoint that has moved";

/// The result of a claim.
pub(crate) enum Decision<G> {
    /// The request runs under this grant.
    Run(G),
    /// It gets this instead.
    Answer(Reply, Option<Witness>),
    /// It must not run, even unprotected, but the cluster did not say what it gets instead.
    Undecided(Error),
}

/// Claims the key of one request.
pub(crate) trait Claimant: Sync {
    /// A claim that was granted.
    type Grant: Send;

    /// Whether a takeover runs while it is unknown whether its request was redirected before.
    const RUNS_IF_LOOKUP_FAILS: bool;

    fn claim(&self) -> impl Future<Output = Result<Decision<Self::Grant>, Error>> + Send;

    /// Whether an earlier attempt started and did not complete.
    fn is_takeover(grant: &Self::Grant) -> bool;

    /// Releases a grant. If that fails, it lapses.
    fn release(&self, grant: Self::Grant, why: &str) -> impl Future<Output = ()> + Send;
}

/// What is needed to decide about one request.
pub(crate) struct Deciding<'a, C, K> {
    pub(crate) calls: &'a C,
    pub(crate) claimant: &'a K,
    pub(crate) route: &'a Route,
    pub(crate) address: &'a Address,
    pub(crate) redirect: &'a Redirect,
}

impl<C: Calls, K: Claimant> Deciding<'_, C, K> {
    /// Claims the key. Adds what the application must hear to `warnings`.
    ///
    /// # Errors
    /// Only while nothing is known about the key.
    pub(crate) async fn decide(&self, warnings: &mut Vec<&'static str>) -> Result<Decision<K::Grant>, Error> {
        if self.route.webhook.is_some() {
            return self.decide_delivery(warnings).await;
        }
        let decision = self.claim().await?;
        Ok(self.unless_redirected(decision).await.unwrap_or_else(Decision::Undecided))
    }

    /// Deliveries differ only in their path.
    async fn decide_delivery(&self, warnings: &mut Vec<&'static str>) -> Result<Decision<K::Grant>, Error> {
        let decision = self.claimant.claim().await?;
        if !self.route.any_path && matches!(decision, Decision::Answer(Reply::Mismatch(_), _)) {
            warnings.push(OTHER_PATH);
        }
        Ok(decision)
    }

    /// A takeover may be the retry of a request that was redirected. It gets the same redirect.
    async fn claim(&self) -> Result<Decision<K::Grant>, Error> {
        let grant = match self.claimant.claim().await? {
            Decision::Run(grant) if K::is_takeover(&grant) => grant,
            decision => return Ok(decision),
        };
        match self.redirect.find(self.calls).await {
            Ok(Some(redirect @ Reply::Replayed(_))) => {
                self.claimant.release(grant, "redirected again").await;
                Ok(Decision::Answer(redirect, None))
            }
            Err(error) if !K::RUNS_IF_LOOKUP_FAILS => Err(error.weakened(true)),
            _ => Ok(Decision::Run(grant)),
        }
    }

    /// A mismatch is not final for two requests: one that was redirected, and one that follows a redirect while a
    /// duplicate of the redirected request holds the key for its lookup.
    async fn unless_redirected(&self, mut decision: Decision<K::Grant>) -> Result<Decision<K::Grant>, Error> {
        let until = env::after(self.calls.now(), LOOKUP_TIMEOUT);
        let (mut seen, mut is_looked_up) = (None, false);
        loop {
            let Decision::Answer(Reply::Mismatch(mismatch), _) = &decision else { return Ok(decision) };
            // Read first: the sooner, the more surely it is the state that caused the mismatch.
            let view = match may_differ_in_target(&mismatch.fields) {
                true => Some(look_up(self.calls, self.address).await?),
                false => None,
            };
            if !std::mem::replace(&mut is_looked_up, true)
                && let Some(redirect) = self.redirect.find(self.calls).await?
            {
                return Ok(Decision::Answer(redirect, None));
            }
            let Some(view) = view.filter(|it| matches!(it.state, StateKind::Claimed | StateKind::Open))
            else {
                return Ok(decision);
            };
            let is_lookup = view.state == StateKind::Claimed && view.attempt > 1 && !view.marked;
            let has_changed = seen.replace((view.token, view.state)) != Some((view.token, view.state));
            if !(is_lookup || has_changed) || self.calls.now() >= until {
                return Ok(decision);
            }
            if is_lookup {
                env::sleep(LOOKUP_BACKOFF).await;
            }
            decision = self.claim().await?;
        }
    }
}
