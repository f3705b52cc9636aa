//! The members that flows add to the bodies of calls, and their conversion.
//!
//! Contract: a call of `step` has at most one of `begin`, `complete` and `release`. With none, it asks for the flow's arguments.

use super::encoding::Encoding;
use super::shared_fields::{Class, MetadataBody, OmittedBody, outcome, token, words};
use super::strict_json::{Given, Member, Members, invalid, objects, word};
use hapax_core::flow::{Begin, Finish, FlowAsk, LookedUp, Next, Provider, StepEnd, StepKind, Stop};
use hapax_core::{Reason, Refusal, StepName};
use serde_json::value::RawValue;
#[cfg(test)]
use utoipa::ToSchema;

words! {
    /// The kind of a step.
    KindOfStep: "is not step, transaction or read" {
        /// Any effect.
        Step = "step",
        /// A transaction that also inserts a row under the step's key.
        Transaction = "transaction",
        /// No effect.
        Read = "read",
    }
    /// What a lookup has said that found no outcome.
    LookupAnswer: "is not nothing or unknown" {
        /// The provider has no such call.
        Nothing = "nothing",
        /// It could not tell.
        Unknown = "unknown",
    }
}

objects! {
    /// How the step before has ended. Leave it out if that is unknown, or if the step was replayed.
    StepEnded {
        /// `success` (the default) or `rejected`.
        outcome: Option<Class>,
        /// The result; default: empty.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        result: Option<Box<RawValue>>,
        /// The encoding of `result`; default: `json`.
        result_encoding: Option<Encoding>,
        /// Instead of a result that cannot be stored. It blocks the flow.
        result_omitted: Option<OmittedBody>,
        /// Metadata of the result, at most 8 KiB.
        metadata: Option<MetadataBody>,
        /// Instead of all that: why this attempt at the step had no effect, at most 512 bytes.
        nothing_happened: Option<String>,
    }
    /// The step that the attempt has reached.
    StepBegin {
        /// Its name: 1 to 64 of `A-Z a-z 0-9 . _ - : /`.
        name: String,
        /// Default: `step`.
        kind: Option<KindOfStep>,
        /// For how long after its first call the provider takes the same key without a second effect, ms.
        repeat_within_ms: Option<u64>,
        /// It has a lookup, which is right to find nothing so long after the last call, ms.
        lookup_after_ms: Option<u64>,
        /// After `look_up`, if the lookup has found no outcome.
        looked_up: Option<LookupAnswer>,
        /// What a worker needs to run the flow: any JSON value, at most 128 KiB. It is stored if the flow has none yet.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        arguments: Option<Given>,
    }
    /// The outcome of the flow.
    StepComplete {
        /// `success` (the default) or `rejected`.
        outcome: Option<Class>,
        /// The result, at most 256 KiB; default: empty.
        #[cfg_attr(test, schema(value_type = Option<Value>))]
        result: Option<Box<RawValue>>,
        /// The encoding of `result`; default: `json`.
        result_encoding: Option<Encoding>,
        /// Instead of a result that should not be stored.
        result_omitted: Option<OmittedBody>,
        /// Metadata of the result, at most 8 KiB.
        metadata: Option<MetadataBody>,
        /// How long the outcome is replayed, ms; default: from the policy.
        retention_ms: Option<u64>,
        /// It is the refusal of a step, which the function has not caught.
        of_step: Option<bool>,
    }
    /// The end of an attempt that has failed.
    StepRelease {
        /// The cause, at most 512 bytes.
        reason: Option<String>,
        /// The same code would stop here again.
        blocked: Option<bool>,
    }
}

impl StepEnded {
    pub(super) fn end(self) -> Result<StepEnd, Refusal> {
        let has_outcome = self.outcome.is_some() || self.result.is_some() || self.result_omitted.is_some();
        match self.nothing_happened {
            Some(_) if has_outcome => {
                Err(invalid("ended.nothing_happened", "must not be combined with an outcome"))
            }
            Some(why) => Ok(StepEnd::NothingHappened(Reason::cut(&why))),
            None => {
                let result = (self.result.as_deref(), self.result_encoding);
                outcome(self.outcome, result, self.result_omitted, self.metadata).map(StepEnd::Outcome)
            }
        }
    }
}

/// What comes after the step before.
pub(super) fn next(
    begin: Option<StepBegin>,
    complete: Option<StepComplete>,
    release: Option<StepRelease>,
) -> Result<Next, Refusal> {
    Ok(match (begin, complete, release) {
        (Some(it), None, None) => Next::Begin(Begin {
            name: StepName::new(it.name)?,
            kind: match it.kind {
                None | Some(KindOfStep::Step) => StepKind::Step,
                Some(KindOfStep::Transaction) => StepKind::Transaction,
                Some(KindOfStep::Read) => StepKind::Read,
            },
            provider: Provider { repeat_within_ms: it.repeat_within_ms, lookup_after_ms: it.lookup_after_ms },
            looked_up: it.looked_up.map(|answer| match answer {
                LookupAnswer::Nothing => LookedUp::Nothing,
                LookupAnswer::Unknown => LookedUp::Unknown,
            }),
            arguments: it.arguments.map(|given| given.0.get().into()).unwrap_or_default(),
        }),
        (None, Some(it), None) => Next::Complete(Finish {
            outcome: outcome(
                it.outcome,
                (it.result.as_deref(), it.result_encoding),
                it.result_omitted,
                it.metadata,
            )?,
            retention_ms: it.retention_ms,
            is_of_step: it.of_step.unwrap_or_default(),
        }),
        (None, None, Some(it)) => Next::Release(Stop {
            reason: Reason::cut(&it.reason.unwrap_or_default()),
            is_blocked: it.blocked.unwrap_or_default(),
        }),
        (None, None, None) => Next::Arguments,
        _ => {
            return Err(invalid(
                "begin",
                "must not be combined with complete or release, nor these with each other",
            ));
        }
    })
}

/// The flow that the members of a claim ask for.
pub(super) fn flow_of(
    flow: Option<bool>,
    resumes: Option<&str>,
    transaction: Option<bool>,
    repeat_within_ms: Option<u64>,
) -> Result<Option<FlowAsk>, Refusal> {
    let asked = [
        (flow == Some(true)).then_some(FlowAsk::Steps),
        resumes.map(token).transpose()?.map(FlowAsk::Resume),
        (transaction == Some(true)).then_some(FlowAsk::Transaction),
        repeat_within_ms.map(FlowAsk::RepeatWithin),
    ];
    let mut asked = asked.into_iter().flatten();
    match (asked.next(), asked.next()) {
        (first, None) => Ok(first),
        _ => Err(invalid(
            "flow",
            "is one of flow, resumes, transaction and repeat_within_ms, of which a claim has one at most",
        )),
    }
}
