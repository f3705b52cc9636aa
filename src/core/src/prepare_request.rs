//! Turns a caller's request into what the leader proposes or reads.
//!
//! This step looks up the policy, checks limits and clamps durations; its result is self-contained.

use crate::access::ReadRights;
use crate::address::{Address, META_SHARD, Operation, Tenant};
use crate::bytes::Blob;
use crate::command::{Claim, Command, Complete, Correction, Forget, Import, Release, Renew, Resolve};
use crate::command::{Verb, Verdict, VerdictComplete};
use crate::error::{Invalid, Refusal};
use crate::fingerprint::Fingerprint;
use crate::flow::FlowsAsk;
use crate::formats::FormatRules;
use crate::limits;
use crate::missing_id::lacks_id;
use crate::outcome::{Outcome, OutcomeClass};
use crate::policy::{
    DURATION_MAX_MS, FingerprintRule, FirstSentRule, Mode, OnLapse, Policies, Policy, Terms,
};
use crate::prepare_flow;
use crate::quota::QuotaLimits;
use crate::reply::Reply;
use crate::request::{Ask, ClaimAsk, CompleteAsk, CorrectAsk, ExportAsk, ListAsk, RenewAsk};
use crate::request::{Request, ResolveAsk};
use crate::retention::Retention;
use crate::seen_doubt::IfUnchanged;
use crate::tenants::Tenants;
use crate::text::Principal;
use crate::time::LogTime;
use crate::verbs::claim::shadow;

/// A checked request, with its policy applied.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "it is matched at once, and never stored")]
pub enum Prepared {
    /// A verb that may change its record: answered by a read if possible, otherwise proposed.
    Command {
        /// The command to propose.
        command: Command,
        /// How long a claim may wait while another caller runs, ms; 0 for other verbs.
        wait_ms: u64,
        /// The quotas to check before a grant.
        quota: QuotaLimits,
    },
    /// A read of one record.
    Get {
        /// The record.
        address: Address,
        /// If it matches the record's, the reply includes the detail.
        fingerprint: Option<Fingerprint>,
        /// How long the call may wait while a claim runs, ms.
        wait_ms: u64,
        /// Whether a follower may answer for a completed record from its own state, labelled stale.
        stale: bool,
        /// How much of the record the caller may see.
        reads: ReadRights,
    },
    /// A read of a range of one shard; the limit is at least 1 and at most 1000.
    List(ListAsk),
    /// The same for an export.
    Export(ExportAsk),
    /// The same for unfinished flows; with a client, only for those that it has begun.
    Flows(FlowsAsk, Option<Principal>),
    /// Already answered: the shadow of a refusal that needs no record.
    Answer(Reply),
}

/// Prepares a request of `principal`, who has the read rights `reads`, under the current policies, for a cluster in
/// which every node supports command formats up to `format`.
///
/// # Errors
/// A definite [`Refusal`]: `invalid` or `too_large`, naming the field; `version` if a node of the cluster does not
/// support the request yet.
pub fn prepare_request(
    request: &Request,
    principal: &Principal,
    reads: ReadRights,
    policies: &Policies,
    format: u8,
) -> Result<Prepared, Refusal> {
    let request = request.in_format(format);
    request.ask.check_format(format)?;
    let policy = |address: &Address| policies.find(address.tenant(), address.operation());
    let verb = match &request.ask {
        Ask::Claim(ask) if let Some(flow) = ask.flow => {
            Verb::Claim(prepare_flow::claim(ask, flow, reads, (policy(&ask.address), format))?)
        }
        Ask::Step(ask) => Verb::Step(Box::new(prepare_flow::step(&ask.call, policy(&ask.address))?)),
        Ask::ResolveFlow(ask) => {
            Verb::ResolveFlow(Box::new(prepare_flow::verdict(ask, policy(&ask.resolve.address))?))
        }
        Ask::Flows(ask) => {
            let owner = (ask.only_due && reads != ReadRights::READER).then(|| principal.clone());
            return Ok(Prepared::Flows(FlowsAsk { list: list(&ask.list)?, ..*ask }, owner));
        }
        Ask::Claim(ask) if ask.mark && request.not_after.is_none() => {
            return Err(Invalid::new("not_after", "missing: a claim with the mark needs it").into());
        }
        Ask::Claim(ask) => {
            let policy = policy(&ask.address);
            match check_first_sent(ask, policy).and_then(|()| fingerprint_of(ask, policy)) {
                Ok(fingerprint) => Verb::Claim(Claim {
                    // Before that format a cluster has no routes.
                    on_gap: policy.on_gap.filter(|_| FormatRules::of(format).has_routes()),
                    ..claim(ask, fingerprint, policy, format)
                }),
                Err(invalid) if policy.mode == Mode::Observe => {
                    let claim = claim(ask, Fingerprint::EMPTY, policy, format);
                    return Ok(Prepared::Answer(shadow(&claim, Some(Reply::Error(invalid.into())))));
                }
                Err(invalid) => return Err(invalid.into()),
            }
        }
        Ask::Renew(ask) => Verb::Renew(renew(ask, policy(&ask.address))?),
        Ask::Complete(ask) => Verb::Complete(complete(ask, policy(&ask.address))?),
        Ask::Release(ask) => Verb::Release(Release { token: ask.token, reason: ask.reason.clone() }),
        Ask::ReleaseUnknown(ask) => {
            Verb::ReleaseUnknown(Release { token: ask.token, reason: ask.reason.clone() })
        }
        Ask::GiveUp(ask) => Verb::GiveUp(ask.nonce),
        Ask::Resolve(ask) => Verb::Resolve(resolve(ask, policy(&ask.address))?),
        Ask::ResolveSeen(ask) => {
            let resolve = resolve(&ask.resolve, policy(&ask.resolve.address))?;
            Verb::ResolveSeen(Box::new(IfUnchanged { resolve, seen: ask.seen.clone() }))
        }
        Ask::Correct(ask) => Verb::Resolve(correct(ask, policy(&ask.address))?),
        Ask::Forget(ask) => {
            let (token, mode, force) = (ask.token, ask.mode, ask.force);
            Verb::Forget(Forget { token, mode, force, reason: ask.reason.clone() })
        }
        Ask::Get(ask) => {
            return Ok(Prepared::Get {
                address: ask.address.clone(),
                fingerprint: ask.fingerprint,
                wait_ms: ask.wait_ms.min(limits::WAIT_MS),
                stale: ask.stale,
                reads,
            });
        }
        Ask::List(ask) => return Ok(Prepared::List(list(ask)?)),
        Ask::Import(ask) => {
            let record = ask.record.record(policy(&ask.address), ask.remember_ms, principal)?;
            Verb::Import(Box::new(Import { record, dry_run: ask.dry_run }))
        }
        Ask::Export(ask) => return Ok(Prepared::Export(ExportAsk { list: list(&ask.list)?, ..*ask })),
    };
    let address = request.ask.address().ok_or(Invalid::new("address", "missing"))?.clone();
    let (wait_ms, quota) = match &request.ask {
        Ask::Claim(ask) => (ask.wait_ms.min(limits::WAIT_MS), QuotaLimits::of(policy(&address))),
        _ => (0, QuotaLimits::default()),
    };
    let (principal, not_after) = (principal.clone(), request.not_after);
    let command = Command { format, principal, not_after, address, verb };
    Ok(Prepared::Command { command, wait_ms, quota })
}

pub(crate) fn check_first_sent(ask: &ClaimAsk, policy: &Policy) -> Result<(), Invalid> {
    if ask.first_sent.is_none() && policy.first_sent == FirstSentRule::Required && policy.mode != Mode::Off {
        return Err(Invalid::new(
            "first_sent",
            "missing: the policy needs the time when the request was first sent",
        ));
    }
    Ok(())
}

/// The fingerprint to compare, if it satisfies the policy. (Under `off` nothing is compared.)
pub(crate) fn fingerprint_of(ask: &ClaimAsk, policy: &Policy) -> Result<Fingerprint, Invalid> {
    match (ask.fingerprint, policy.fingerprint) {
        (Some(fingerprint), _) => Ok(fingerprint),
        (None, FingerprintRule::Optional) => Ok(Fingerprint::EMPTY),
        (None, FingerprintRule::Required) if policy.mode == Mode::Off => Ok(Fingerprint::EMPTY),
        (None, FingerprintRule::Required) => {
            Err(Invalid::new("fingerprint", "missing: send the request or its fingerprint"))
        }
    }
}

pub(crate) fn claim(ask: &ClaimAsk, fingerprint: Fingerprint, policy: &Policy, format: u8) -> Claim {
    // A record from before the key was lasting has ended with the policy's memory.
    let usual_end = |sent: LogTime| sent.after(policy.retention_success_ms).after(policy.memory_ms);
    Claim {
        fingerprint,
        fields: ask.fields.clone(),
        nonce: ask.nonce,
        lease_ms: policy.clamp_lease(ask.lease_ms),
        first_sent: ask.first_sent,
        label: ask.label.clone(),
        trace: ask.trace.clone(),
        value: ask.value,
        name_fields: policy.name_fields,
        terms: terms(ask, policy, format),
        revision: ask.revision,
        mark: ask.mark,
        on_gap: None,
        forgotten_at: ask.first_sent.filter(|_| ask.is_lasting).map(usual_end),
        dated: ask.dated,
        lacks_id: FormatRules::of(format).refuses_missing_ids() && lacks_id(ask.address.key()),
        gaps: None,
        holder: ask.holder.clone(),
        flow: None,
    }
}

fn terms(ask: &ClaimAsk, policy: &Policy, format: u8) -> Terms {
    let mut terms = policy.terms();

    // A missing mark proves that nothing happened only if the holder has said that it sets one.
    let knows_mark = ask.mark || ask.resumable;
    if FormatRules::of(format).doubts_without_mark()
        && !knows_mark
        && terms.on_lapse == OnLapse::TakeoverUnlessMarked
    {
        terms.on_lapse = OnLapse::AlwaysInDoubt;
    }

    // A policy that lengthens the memory must not shorten this one.
    if ask.is_lasting && policy.memory_ms >= Policy::default().memory_ms {
        terms.memory_ms = DURATION_MAX_MS;
    }
    terms
}

fn renew(ask: &RenewAsk, policy: &Policy) -> Result<Renew, Refusal> {
    if ask.checkpoint.as_ref().map_or(0, Blob::len) > limits::CHECKPOINT_BYTES {
        return Err(Refusal::too_large("checkpoint", limits::CHECKPOINT_BYTES as u64));
    }
    if ask.seq == 0 && (ask.mark || ask.checkpoint.is_some()) {
        return Err(Invalid::new("seq", "0 can carry neither checkpoint nor mark").into());
    }
    Ok(Renew {
        token: ask.token,
        seq: ask.seq,
        lease_ms: policy.clamp_lease(ask.lease_ms),
        checkpoint: ask.checkpoint.clone(),
        mark: ask.mark,
    })
}

fn complete(ask: &CompleteAsk, policy: &Policy) -> Result<Complete, Refusal> {
    check_outcome(&ask.outcome, policy)?;
    Ok(Complete {
        token: ask.token,
        outcome: ask.outcome.clone(),
        retention_ms: policy.clamp_retention(ask.outcome.class, ask.retention_ms),
    })
}

pub(crate) fn resolve(ask: &ResolveAsk, policy: &Policy) -> Result<Resolve, Refusal> {
    let verdict = match &ask.outcome {
        None => Verdict::Release,
        Some(outcome) => Verdict::Complete(decided(outcome, ask.retention_ms, policy)?),
    };
    Ok(Resolve { token: ask.token, verdict, reason: ask.reason.clone() })
}

fn correct(ask: &CorrectAsk, policy: &Policy) -> Result<Resolve, Refusal> {
    let complete = decided(&ask.outcome, ask.retention_ms, policy)?;
    let verdict = Verdict::Correct(Correction { replaces: ask.replaces, complete });
    Ok(Resolve { token: ask.token, verdict, reason: ask.reason.clone() })
}

fn decided(
    outcome: &Outcome,
    retention_ms: Option<u64>,
    policy: &Policy,
) -> Result<VerdictComplete, Refusal> {
    check_outcome(outcome, policy)?;
    let retention_ms = policy.clamp_retention(outcome.class, retention_ms);
    Ok(VerdictComplete { outcome: outcome.clone(), retention_ms })
}

fn list(ask: &ListAsk) -> Result<ListAsk, Refusal> {
    // If a listing covers the tenants below too, it includes all their operations, so a page can end at any of them.
    let is_inside = |top: &Tenant, after: &Address| {
        let is_asked = |operation: &Operation| after.operation() == operation.as_str();
        top.covers(after.tenant())
            && (after.tenant() != top.as_str() || ask.operation.as_ref().is_none_or(is_asked))
    };
    match (&ask.tenants, &ask.after) {
        // Its records need the role admin.
        (Tenants::All, _) if ask.shard == META_SHARD => {
            return Err(Invalid::new("shard", "the meta shard has no records of tenants").into());
        }
        (Tenants::Under(top), Some(after)) if !is_inside(top, after) => {
            return Err(Invalid::new("after", "outside of what is listed").into());
        }
        _ => {}
    }
    Ok(ListAsk { limit: ask.limit.clamp(1, limits::LIST_ROWS), ..ask.clone() })
}

pub(crate) fn check_outcome(outcome: &Outcome, policy: &Policy) -> Result<(), Refusal> {
    if outcome.result.size_bytes() as u64 > policy.max_result_bytes {
        return Err(Refusal::too_large("result", policy.max_result_bytes));
    }
    if outcome.metadata.size_bytes() > limits::METADATA_BYTES {
        return Err(Refusal::too_large("metadata", limits::METADATA_BYTES as u64));
    }
    Ok(())
}

impl Policy {
    fn clamp_lease(&self, asked_ms: Option<u64>) -> u64 {
        asked_ms.unwrap_or(self.lease_ms).max(self.lease_min_ms).min(self.lease_max_ms)
    }

    pub(crate) fn clamp_retention(&self, class: OutcomeClass, asked_ms: Option<u64>) -> u64 {
        let usual_ms = match class {
            OutcomeClass::Success => self.retention_success_ms,
            OutcomeClass::Rejected => self.retention_rejected_ms,
            OutcomeClass::Error => self.retention_error_ms,
        };
        let wanted_ms = match asked_ms.map(Retention::of_request) {
            Some(Retention::Exactly(ms)) => ms,
            Some(Retention::AtLeast(ms)) => ms.max(usual_ms),
            None => usual_ms,
        };
        wanted_ms.max(self.retention_min_ms).min(self.retention_max_ms)
    }
}
