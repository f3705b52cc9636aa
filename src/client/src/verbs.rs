//! The verbs other than claim, each with its own replies.
//!
//! The requests are the protocol's own structures; see [`crate::request`].

use crate::client::Client;
use crate::env;
use crate::error::Error;
use crate::reply::{CompleteReply, ForgetReply, GetReply, ReleaseReply, RenewReply, Replied, ResolveReply};
use hapax_core::request::{CompleteAsk, CorrectAsk, ForgetAsk, GetAsk, ReleaseAsk, RenewAsk, ResolveAsk};
use hapax_core::{Ask, Blob, ErrorCode, LogTime, Outcome, Reply, StateKind, limits, seen_doubt};
use std::time::Duration;

/// The pause before a waiting get is resent after a node answered it early.
const GET_RESEND_BACKOFF: Duration = Duration::from_millis(10);

impl Client {
    /// Extends a claim, and optionally stores its recovery point or sets its mark.
    ///
    /// # Errors
    /// `too_large`, definite, for a checkpoint over 4 KiB; otherwise the error returned by the node, or a timeout
    /// error.
    pub async fn renew(&self, renew: RenewAsk) -> Result<Replied<RenewReply>, Error> {
        if renew.checkpoint.as_ref().map_or(0, Blob::len) > limits::CHECKPOINT_BYTES {
            return Err(Error::too_large("checkpoint", limits::CHECKPOINT_BYTES));
        }
        self.verb(Ask::Renew(renew)).await
    }

    /// Ends a claim with an outcome. A result that cannot or must not be stored may be omitted: see
    /// [`omitted`](crate::omitted).
    ///
    /// # Errors
    /// `too_large`, definite, for a result over 256 KiB or metadata over 8 KiB; otherwise the error returned by the
    /// node, or a timeout error.
    pub async fn complete(&self, complete: CompleteAsk) -> Result<Replied<CompleteReply>, Error> {
        check_outcome(&complete.outcome)?;
        self.verb(Ask::Complete(complete)).await
    }

    /// Ends a claim without an outcome: its holder asserts that nothing happened.
    ///
    /// # Errors
    /// The error returned by the node, or a timeout error.
    pub async fn release(&self, release: ReleaseAsk) -> Result<Replied<ReleaseReply>, Error> {
        self.verb(Ask::Release(release)).await
    }

    /// Ends a claim whose holder does not know whether the effect happened: the record is in doubt at once. The holder
    /// may still complete or release it after finding out.
    ///
    /// # Errors
    /// `version`, definite, until every node of the cluster supports it; otherwise the error returned by the node, or a
    /// timeout error.
    pub async fn release_unknown(&self, release: ReleaseAsk) -> Result<Replied<ReleaseReply>, Error> {
        self.verb(Ask::ReleaseUnknown(release)).await
    }

    /// Resolves a claim in doubt.
    ///
    /// # Errors
    /// As for [`Client::complete`].
    pub async fn resolve(&self, resolve: ResolveAsk) -> Result<Replied<ResolveReply>, Error> {
        if let Some(outcome) = &resolve.outcome {
            check_outcome(outcome)?;
        }
        self.verb(Ask::Resolve(resolve)).await
    }

    /// Resolves a doubt unless it is now dated later than `since`, and returns whether it did. Until all nodes have command
    /// format 4, the only condition is the token.
    pub(crate) async fn resolve_unless_later(
        &self,
        resolve: ResolveAsk,
        since: LogTime,
    ) -> Result<bool, Error> {
        let request = self.request(seen_doubt::unless_later(resolve, Some(since)));
        let until = self.until(self.inner().env.now(), Duration::ZERO);
        Ok(self.inner().call(request, until, &mut false).await?.reply == Reply::Resolved)
    }

    /// Replaces the wrong outcome of an earlier resolve. `replaces` is the [`Outcome::digest`] of the wrong one, as
    /// returned by [`Client::get`].
    ///
    /// # Errors
    /// As for [`Client::release_unknown`], and `too_large` as for [`Client::complete`].
    pub async fn correct(&self, correct: CorrectAsk) -> Result<Replied<ResolveReply>, Error> {
        check_outcome(&correct.outcome)?;
        self.verb(Ask::Correct(correct)).await
    }

    /// Deletes the record of an address.
    ///
    /// # Errors
    /// The error returned by the node, or a timeout error.
    pub async fn forget(&self, forget: ForgetAsk) -> Result<Replied<ForgetReply>, Error> {
        self.verb(Ask::Forget(forget)).await
    }

    /// Reads one record. A `wait_ms` above the 60 s that a node lets a call wait is supported: the get is resent until
    /// the time is over or nothing is running.
    ///
    /// # Errors
    /// The error returned by the node, or a timeout error.
    pub async fn get(&self, get: GetAsk) -> Result<Replied<GetReply>, Error> {
        self.get_reply(get).await?.try_map(typed)
    }

    /// Reads until the wait is over, and returns the protocol's own reply.
    pub(crate) async fn get_reply(&self, get: GetAsk) -> Result<Replied<Reply>, Error> {
        let sent = self.inner().env.now();
        let until = self.until(sent, Duration::from_millis(get.wait_ms));
        loop {
            let request = self.request(Ask::Get(get.clone()));
            let answer = self.inner().call(request, until, &mut false).await.map_err(Error::made_definite)?;
            if matches!(&answer.reply, Reply::State(view) if view.state == StateKind::Claimed)
                && until.wait.is_some_and(|wait| self.inner().env.now() < wait)
            {
                env::sleep(GET_RESEND_BACKOFF).await;
                continue;
            }
            return Ok(Replied { reply: answer.reply, witness: answer.witness, cached: false, sent });
        }
    }

    async fn verb<T: TryFrom<crate::Reply, Error = crate::Reply>>(
        &self,
        ask: Ask,
    ) -> Result<Replied<T>, Error> {
        let inner = self.inner();
        let sent = inner.env.now();
        let until = self.until(sent, Duration::ZERO);
        let answer = inner.call(self.request(ask), until, &mut false).await?;
        let reply = typed(answer.reply)?;
        Ok(Replied { reply, witness: answer.witness, cached: false, sent })
    }
}

/// Checks an outcome against the protocol's limits.
pub(crate) fn check_outcome(outcome: &Outcome) -> Result<(), Error> {
    if outcome.result.size_bytes() > limits::RESULT_BYTES {
        return Err(Error::too_large("result", limits::RESULT_BYTES));
    }
    if outcome.metadata.size_bytes() > limits::METADATA_BYTES {
        return Err(Error::too_large("metadata", limits::METADATA_BYTES));
    }
    Ok(())
}

/// A reply as the type of its verb's replies.
pub(crate) fn typed<T: TryFrom<crate::Reply, Error = crate::Reply>>(reply: Reply) -> Result<T, Error> {
    T::try_from(reply).map_err(unexpected_reply)
}

/// The error for a reply that belongs to another verb: it is unknown whether the node did anything.
#[expect(clippy::needless_pass_by_value, reason = "used as a function of map_err")]
pub(crate) fn unexpected_reply(reply: Reply) -> Error {
    let text = format!("the node returned a reply of another verb: {}", reply.name());
    Error::indefinite(ErrorCode::Version, text)
}
