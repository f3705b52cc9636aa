//! Guards for an execution that is dropped before its end.

use super::conclusion::{Conclusion, may_pass, offer};
use super::holding::Holding;
use super::slots::Slot;
use crate::claim::ClaimRequest;
use crate::client::Client;
use crate::error::Error;
use crate::reply::Replied;
use hapax_core::Reply;
use hapax_core::request::ReleaseAsk;
use std::sync::Arc;
use std::time::Duration;

/// Armed while the reply to a claim is pending. If dropped armed, it finds out in the background whether the claim was
/// granted (the same nonce gets the same grant) and releases it.
pub(super) struct Claiming(Option<(Client, ClaimRequest, Arc<Slot>)>);

impl Claiming {
    pub(super) fn new(client: &Client, claim: &ClaimRequest, slot: &Arc<Slot>) -> Self {
        Self(Some((client.clone(), claim.clone().wait(Duration::ZERO), Arc::clone(slot))))
    }

    /// Disarms the guard: the claim verb has ended. A claim that may have been granted despite an error is released:
    /// nothing would run under it.
    pub(super) fn ended(mut self, replied: &Result<Replied<Reply>, Error>) {
        if replied.as_ref().map_or_else(Error::is_definite, |_| true) {
            self.0 = None;
        }
    }
}

impl Drop for Claiming {
    fn drop(&mut self) {
        let Some((client, claim, slot)) = self.0.take() else { return };
        if client.is_of_other_process() {
            return;
        }
        let env = client.env().clone();
        env.spawn_on(async move {
            let address = claim.address.clone();
            let Ok(replied) = client.claim_reply(claim).await else { return };
            if let Reply::Granted(granted) = replied.reply
                && !granted.token.is_none()
            {
                let ask = ReleaseAsk { address, token: granted.token, reason: None };
                let _lapses_otherwise = client.at_any_time().release(ask).await;
            }
            drop(slot);
        });
    }
}

/// Exists while a claim is held, and stops its heartbeat when dropped. If dropped before the work ended, it closes the
/// claim in the background: see [`Conclusion::without_result`].
pub(super) struct Running {
    holding: Arc<Holding>,
    slot: Arc<Slot>,
    has_begun: bool,
    ended: bool,
}

impl Running {
    pub(super) fn new(holding: Arc<Holding>, slot: Arc<Slot>) -> Self {
        Self { holding, slot, has_begun: false, ended: false }
    }

    pub(super) fn holding(&self) -> &Arc<Holding> {
        &self.holding
    }

    /// Notes that the work is about to begin: from now on, the mark means that its effect may have happened.
    pub(super) fn work_begins(&mut self) {
        self.has_begun = true;
    }

    /// Notes that the work ended: the owner of this value closes the claim.
    pub(super) fn work_ended(&mut self) {
        self.ended = true;
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let holding = &self.holding;
        if holding.client().is_of_other_process() {
            // The claim belongs to the parent process, which continues.
            return;
        }
        holding.stop();
        if self.ended || holding.is_shadow() {
            return;
        }
        let is_marked_in_vain = !self.has_begun && holding.mark_was_asked();
        let conclusion = match is_marked_in_vain {
            true => Some(Conclusion::nothing(holding, "the work never began")),
            false => Conclusion::without_result(holding, "the work was cut off"),
        };
        let Some(mut conclusion) = conclusion else { return };
        let (holding, slot) = (Arc::clone(holding), Arc::clone(&self.slot));
        let env = holding.client().env().clone();
        env.spawn_on(async move {
            let said = conclusion.send(&holding).await;
            drop(slot);
            // Any other claim lapses into the right state.
            if is_marked_in_vain && said.is_err_and(|error| may_pass(&error)) {
                offer(&holding, conclusion).await;
            }
        });
    }
}
