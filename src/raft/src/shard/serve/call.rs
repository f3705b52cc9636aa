//! A call that waits for its answer from the shard's leader.

use crate::base::call::Caller;
use crate::shard::serve::payload_memory::Share;
use crate::shard::serve::stopwatch::Stopwatch;
use hapax_core::flow::FlowsAsk;
use hapax_core::quota::QuotaLimits;
use hapax_core::regions::RegionVerb;
use hapax_core::request::{ExportAsk, ListAsk};
use hapax_core::{
    Address, Command, Fingerprint, Principal, ReadRights, Revision, TraceParent, Verb, protect,
};
use hapax_store::log::Purpose;
use std::sync::Arc;
use tokio::time::Instant;

/// The work that a call asks for, prepared under its policy.
#[derive(Debug)]
pub enum Work {
    /// A verb that may change its record.
    Command {
        /// The command to propose.
        command: Box<Command>,
        /// The quotas that a grant is checked against.
        quota: QuotaLimits,
    },
    /// A read of one record.
    Get {
        /// The record.
        address: Address,
        /// Opens the record's detail when it is the same.
        fingerprint: Option<Fingerprint>,
        /// How much of the record the caller may see.
        reads: ReadRights,
    },
    /// A read of a range.
    List(Box<RangeRead>),
}

/// A read of a range of one shard.
#[derive(Clone, Debug)]
pub enum RangeRead {
    /// A page of a listing.
    List(ListAsk),
    /// A page of an export.
    Export(ExportAsk),
    /// A page of unfinished flows; with a client, only of those that it has begun.
    Flows(FlowsAsk, Option<Principal>),
}

/// An unanswered call; it is answered exactly once.
pub struct QueuedCall {
    /// The connection that waits for the answer.
    pub caller: Arc<Caller>,
    /// The caller's id for this call.
    pub id: u64,
    /// The verb's stable name.
    pub verb: &'static str,
    /// When it arrived at this node.
    pub arrived: Instant,
    /// When its caller stops waiting for an answer.
    pub deadline: Instant,
    /// How long it may wait for another caller's claim to end; `None` if it may not.
    pub wait_until: Option<Instant>,
    /// Its share of the memory for large payloads, held until it is answered.
    pub share: Option<Share>,
    /// The caller's trace.
    pub trace: Option<TraceParent>,
    /// Where its time goes.
    pub stopwatch: Stopwatch,
    /// The work to do.
    pub work: Work,
}

impl QueuedCall {
    /// The address of its record; `None` for a listing.
    #[must_use]
    pub fn address(&self) -> Option<&Address> {
        match &self.work {
            Work::Command { command, .. } => Some(&command.address),
            Work::Get { address, .. } => Some(address),
            Work::List(_) => None,
        }
    }

    /// The address among whose calls it has a position; `None` for a listing or a note.
    #[must_use]
    pub fn ordered_address(&self) -> Option<&Address> {
        self.address().filter(|_| !self.is_note())
    }

    /// The first segment of its tenant path; empty for a listing.
    #[must_use]
    pub fn tenant(&self) -> &[u8] {
        self.address().map_or(&[], Address::tenant_root)
    }

    /// How long a queue with the limit `queued_max` may be for it: a quarter more if it ends or extends a claim.
    #[must_use]
    pub fn queue_limit(&self, queued_max: usize) -> usize {
        if self.purpose() == Purpose::Begin { queued_max } else { queued_max + queued_max / 4 }
    }

    /// Whether it claims its key.
    #[must_use]
    pub fn is_claim(&self) -> bool {
        matches!(&self.work, Work::Command { command, .. } if matches!(command.verb, Verb::Claim(_)))
    }

    /// Whether it must be judged by its record before it is proposed, and so waits for the commands ahead of it on its address.
    #[must_use]
    pub fn looks_first(&self) -> bool {
        self.command().is_none_or(|command| matches!(command.verb, Verb::Claim(_) | Verb::ResolveSeen(_)))
    }

    /// The revision that it claims, if any.
    #[must_use]
    pub fn revision(&self) -> Option<u64> {
        let Work::Command { command, .. } = &self.work else { return None };
        let Verb::Claim(claim) = &command.verb else { return None };
        claim.revision.map(Revision::number)
    }

    /// Makes a claim ask for no mark.
    pub fn drop_mark(&mut self) {
        if let Work::Command { command, .. } = &mut self.work
            && let Verb::Claim(claim) = &mut command.verb
        {
            claim.mark = false;
        }
    }

    /// Whether it is the leader's own note that a value was protected, and not a client's call.
    #[must_use]
    pub fn is_note(&self) -> bool {
        matches!(&self.work, Work::Command { command, .. } if protect::is_note(command))
    }

    /// Whether it is a note or a command about routes, and not a client's call.
    #[must_use]
    pub fn is_of_cluster(&self) -> bool {
        self.command().is_some_and(|command| matches!(command.verb, Verb::Region(_) | Verb::Protect(_)))
    }

    /// Its command, unless it only reads.
    #[must_use]
    pub fn command(&self) -> Option<&Command> {
        let Work::Command { command, .. } = &self.work else { return None };
        Some(command)
    }

    /// Whether it completes a claim.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.command().is_some_and(|command| command.verb.name() == "complete")
    }

    /// The class that decides whether it is refused when the disk or a queue is short of space. Reads are refused like
    /// claims.
    #[must_use]
    pub fn purpose(&self) -> Purpose {
        let Work::Command { command, .. } = &self.work else { return Purpose::Begin };
        match &command.verb {
            // The map must be able to change on full disks: that is how a node with free space joins.
            Verb::Claim(_) if command.address.is_reserved() => Purpose::End,
            Verb::Claim(_) | Verb::Import(_) | Verb::Protect(_) => Purpose::Begin,
            Verb::Renew(_)
            | Verb::Complete(_)
            | Verb::Release(_)
            | Verb::ReleaseUnknown(_)
            | Verb::GiveUp(_)
            | Verb::Resolve(_)
            | Verb::Step(_)
            | Verb::ResolveFlow(_)
            | Verb::ResolveSeen(_) => Purpose::End,
            // Votes and seals must not wait for space.
            Verb::Forget(_)
            | Verb::Region(RegionVerb::SetRoutes(_) | RegionVerb::Store(_) | RegionVerb::Drop(_)) => {
                Purpose::Free
            }
            Verb::Region(RegionVerb::Merge(_)) | Verb::Split(_) => Purpose::Begin,
            Verb::Region(
                RegionVerb::Clear(_)
                | RegionVerb::ClearImported(_)
                | RegionVerb::DeclareLoss(_)
                | RegionVerb::Acknowledge(_)
                | RegionVerb::SettleSeen(_),
            ) => Purpose::End,
        }
    }

    /// Whether its caller still waits for the answer.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.caller.wants(self.id)
    }
}
