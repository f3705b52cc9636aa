//! The replies of each verb, and their common envelope.

use crate::env::Instant;
use crate::lease::act_until;
use crate::replies::{
    CompletedReply, Ended, Granted, InDoubtReply, InFlight, Mismatch, Renewed, Replayed, SpentReply,
};
use crate::{Answer, Reply, View, Witness};

/// A reply with its context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replied<T> {
    /// The reply.
    pub reply: T,
    /// The log position and time of the reply.
    pub witness: Option<Witness>,
    /// Whether this client's own cache answered.
    pub cached: bool,
    /// When the first copy of the call was sent, on this process's monotonic clock. A lease counts
    /// from here; see [`Replied::act_until`].
    pub sent: Instant,
}

impl Replied<ClaimReply> {
    /// For a grant: until when its holder may act without a renewal, counted from the **first** sending of the claim.
    /// After a long `wait` that may have passed already: renew first then. A lease keeps running while the machine is
    /// suspended, but this clock does not: see [`Env::suspended`](crate::env::Env::suspended).
    #[must_use]
    pub fn act_until(&self) -> Option<Instant> {
        match &self.reply {
            ClaimReply::Granted(granted) => Some(act_until(self.sent, granted.lease_left_ms)),
            _ => None,
        }
    }
}

impl Replied<RenewReply> {
    /// For a renewed lease: until when its holder may act, counted from the first sending of the renewal; suspensions
    /// count as for a grant.
    #[must_use]
    pub fn act_until(&self) -> Option<Instant> {
        match &self.reply {
            RenewReply::Renewed(renewed) => Some(act_until(self.sent, renewed.lease_left_ms)),
            _ => None,
        }
    }
}

impl<T> Replied<T> {
    /// The same context for the reply in another form.
    pub(crate) fn try_map<U, E>(self, convert: impl FnOnce(T) -> Result<U, E>) -> Result<Replied<U>, E> {
        let Self { reply, witness, cached, sent } = self;
        Ok(Replied { reply: convert(reply)?, witness, cached, sent })
    }
}

impl<T: Into<Reply>> Replied<T> {
    /// Converts it to the answer type common to all verbs.
    #[must_use]
    pub fn into_answer(self) -> Answer {
        Answer { reply: self.reply.into(), witness: self.witness }
    }
}

macro_rules! replies {
    ($(
        $(#[$doc:meta])*
        $name:ident { $( $(#[$variant_doc:meta])* $variant:ident $(($inner:ty))? ),+ $(,)? }
    )+) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum $name {
            $( $(#[$variant_doc])* $variant $(($inner))?, )+
        }

        impl From<$name> for Reply {
            fn from(reply: $name) -> Self {
                match reply {
                    $( replies!(@pattern $name $variant inner $(($inner))?)
                        => replies!(@pattern Reply $variant inner $(($inner))?), )+
                }
            }
        }

        impl TryFrom<Reply> for $name {
            type Error = Reply;

            fn try_from(reply: Reply) -> Result<Self, Reply> {
                match reply {
                    $( replies!(@pattern Reply $variant inner $(($inner))?)
                        => Ok(replies!(@pattern $name $variant inner $(($inner))?)), )+
                    other => Err(other),
                }
            }
        }
    )+};
    (@pattern $name:ident $variant:ident $inner:ident) => { $name::$variant };
    (@pattern $name:ident $variant:ident $inner:ident ($ty:ty)) => { $name::$variant($inner) };
}

replies! {
    /// The reply to a claim.
    ClaimReply {
        /// The caller may run.
        Granted(Granted),
        /// Another caller is running it, and the wait is over.
        InFlight(InFlight),
        /// This key was used for another request.
        Mismatch(Mismatch),
        /// This call's own claim has ended; use a new nonce for a new attempt.
        Ended(Ended),
        /// It may have happened, and must not be silently run again.
        InDoubt(InDoubtReply),
        /// It ran; this is its result.
        Replayed(Replayed),
        /// It ran; the result is no longer stored.
        Spent(SpentReply),
        /// First sent longer ago than the cluster's memory.
        TooOld,
    }

    /// The reply to a renewal.
    RenewReply {
        /// The lease was extended.
        Renewed(Renewed),
        /// The token is no longer valid, or its lease has lapsed.
        Fenced,
        /// The token belongs to a shadow run.
        Ignored,
    }

    /// The reply to a complete.
    CompleteReply {
        /// The outcome is stored.
        Completed(CompletedReply),
        /// The same outcome is already stored.
        AlreadyCompleted,
        /// Another outcome is already stored.
        Conflict,
        /// The token is no longer valid.
        Fenced,
        /// The token belongs to a shadow run.
        Ignored,
    }

    /// The reply to a release.
    ReleaseReply {
        /// The claim has ended.
        Released,
        /// The token is no longer valid.
        Fenced,
        /// The token belongs to a shadow run.
        Ignored,
    }

    /// The reply to a resolve.
    ResolveReply {
        /// The record was resolved as requested.
        Resolved,
        /// Nothing is in doubt under that token.
        NotInDoubt,
        /// The token is not the record's.
        Fenced,
        /// The token belongs to a shadow run.
        Ignored,
    }

    /// The reply to a forget.
    ForgetReply {
        /// The record was deleted or did not exist.
        Forgotten,
        /// The record has changed, or is running.
        Changed,
        /// The token belongs to a shadow run.
        Ignored,
    }

    /// The reply to a get.
    GetReply {
        /// The current state.
        State(Box<View>),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_of_another_verb_is_handed_back() {
        assert_eq!(RenewReply::try_from(Reply::Fenced), Ok(RenewReply::Fenced));
        assert_eq!(RenewReply::try_from(Reply::Released), Err(Reply::Released));
        assert_eq!(Reply::from(ClaimReply::TooOld), Reply::TooOld);
    }
}
