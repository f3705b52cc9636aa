//! Claims with a revision: the address names an entity, which only moves forwards.

use crate::claim::ClaimRequest;
use crate::client::Client;
use crate::env::Instant;
use crate::error::Error;
use crate::lease::act_until;
use crate::replies::{InDoubtReply, InFlight};
use crate::reply::{ClaimReply, Replied};
use crate::verbs::{typed, unexpected_reply};
use hapax_core::request::GetAsk;
use hapax_core::{Address, Reply, Revision, Revisions};

/// The answer to a claim or an execution with a [`Revision`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Revised<T> {
    /// The answer about this revision, as for a key without revisions.
    Own(T),
    /// A later revision has happened, or may have: drop this one.
    Superseded {
        /// The highest revision that succeeded, if any.
        current: Option<u64>,
    },
    /// The current revision is not the expected one: read the entity again.
    RevisionConflict {
        /// The highest revision that succeeded.
        current: u64,
    },
    /// Another revision is running, and the wait is over. This one has not run.
    OtherInFlight {
        /// That revision.
        revision: u64,
        /// Its claim.
        in_flight: InFlight,
    },
    /// Another revision is in doubt. This one has not run, and cannot until that is resolved.
    OtherInDoubt {
        /// That revision.
        revision: u64,
        /// Its doubt, without the checkpoint.
        doubt: InDoubtReply,
    },
    /// The key was used without a revision.
    WithoutRevisions,
}

/// The reply to the claim of one's own revision.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RevisionClaim {
    /// The reply.
    pub reply: ClaimReply,
    /// For a grant: the highest revision that succeeded before, if the cluster knows one.
    pub previous: Option<u64>,
}

impl<T> Revised<T> {
    /// The answer about this revision; or else the other answer, which fits any type.
    pub(crate) fn own<U>(self) -> Result<T, Revised<U>> {
        Err(match self {
            Self::Own(own) => return Ok(own),
            Self::Superseded { current } => Revised::Superseded { current },
            Self::RevisionConflict { current } => Revised::RevisionConflict { current },
            Self::OtherInFlight { revision, in_flight } => Revised::OtherInFlight { revision, in_flight },
            Self::OtherInDoubt { revision, doubt } => Revised::OtherInDoubt { revision, doubt },
            Self::WithoutRevisions => Revised::WithoutRevisions,
        })
    }
}

impl Revised<RevisionClaim> {
    /// Sorts the reply to a claim. One without a revision always gets [`Revised::Own`].
    pub(crate) fn of(reply: Reply, asked: Option<Revision>) -> Result<Self, Error> {
        let own = |reply: Reply| {
            let previous = if let Reply::Granted(granted) = &reply { granted.previous } else { None };
            Ok(Self::Own(RevisionClaim { reply: typed(reply)?, previous }))
        };
        let Some(asked) = asked.map(Revision::number) else { return own(reply) };
        let other = match &reply {
            Reply::InFlight(it) => it.revision,
            Reply::InDoubt(it) => it.revision,
            _ => None,
        };
        Ok(match (reply, other.filter(|other| *other != asked)) {
            (Reply::Superseded(it), _) => Self::Superseded { current: it.current },
            (Reply::RevisionConflict(it), _) => Self::RevisionConflict { current: it.current },
            (Reply::Mismatch(it), _) if it.revision => Self::WithoutRevisions,
            (Reply::InFlight(it), Some(revision)) => Self::OtherInFlight { revision, in_flight: it },
            (Reply::InDoubt(it), Some(revision)) => Self::OtherInDoubt { revision, doubt: it },
            (reply, _) => return own(reply),
        })
    }
}

impl Replied<Revised<RevisionClaim>> {
    /// For a grant: until when its holder may act without a renewal, counted from the first sending of the claim.
    #[must_use]
    pub fn act_until(&self) -> Option<Instant> {
        match &self.reply {
            Revised::Own(RevisionClaim { reply: ClaimReply::Granted(granted), .. }) => {
                Some(act_until(self.sent, granted.lease_left_ms))
            }
            _ => None,
        }
    }
}

impl Client {
    /// Requests the right to apply a revision of an entity; otherwise like [`Client::claim`]. The cache is not used.
    ///
    /// # Errors
    /// `version`, definite, until every node of the cluster supports revisions; otherwise the error returned by the node,
    /// or a timeout error.
    pub async fn claim_revision(
        &self,
        claim: ClaimRequest,
        revision: Revision,
    ) -> Result<Replied<Revised<RevisionClaim>>, Error> {
        let revision = Some(revision);
        self.claim_reply(ClaimRequest { revision, ..claim })
            .await?
            .try_map(|reply| Revised::of(reply, revision))
    }

    /// The revisions of an entity; `None` if there is no record, or one without revisions.
    ///
    /// # Errors
    /// Definite: the error returned by the node, or a timeout error.
    pub async fn revisions(&self, address: Address) -> Result<Option<Revisions>, Error> {
        match self.get_reply(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false }).await?.reply {
            Reply::State(view) => Ok(view.revisions),
            other => Err(unexpected_reply(other)),
        }
    }
}
