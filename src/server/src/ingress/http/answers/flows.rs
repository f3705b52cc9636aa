//! What flows add to answers.

use super::Kept;
use crate::ingress::http::encoding::{self, Shown};
use hapax_core::flow::{self, Form, StepKey, StepReply};
use hapax_core::{Address, Ask, Reply};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

/// What the holder of a flow must do about the step that it has reached.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct StepAction {
    /// `run` it; `look_up` what became of an earlier attempt; `replay` its outcome; `fail`, since nothing happened; or `arguments`.
    action: &'static str,
    /// With `run` and `look_up`: the key for the provider, or for the transaction's row.
    #[serde(skip_serializing_if = "Option::is_none")]
    step_key: Option<String>,
    /// With `replay`: `success` or `rejected`.
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<&'static str>,
    #[serde(flatten)]
    #[cfg_attr(test, schema(value_type = Kept))]
    result: Option<Kept>,
    /// With `fail`: the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// With `arguments`: those that were stored, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Value>))]
    arguments: Option<Shown>,
}

/// What the holder of a flow or of a one-step form must know.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct FlowGrant {
    /// When it was first granted, ms since 1970.
    started_ms: u64,
    /// Whether its arguments are stored.
    has_arguments: bool,
    /// Its request, for the rows of its transactions: 64 hex digits.
    fingerprint: String,
    /// For how long such a row must outlast the flow, ms.
    keep_rows_ms: u64,
}

/// Why a flow stands still.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Stopped {
    /// The step that is in doubt, open or spent. A doubt without one is about the whole flow.
    #[serde(skip_serializing_if = "Option::is_none")]
    step: Option<String>,
    /// The cause.
    cause: String,
    /// Whether the same code would stop at the same place again.
    blocked: bool,
}

/// A flow that has not ended.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Journal {
    /// `steps` or `one_step`.
    form: &'static str,
    /// When it was first granted, ms since 1970.
    started_ms: u64,
    /// Its steps, in order.
    steps: Vec<JournalStep>,
    /// Whether the same code would stop at the same place again.
    blocked: bool,
    /// The step that is in doubt. A doubt without one is about the whole flow.
    #[serde(skip_serializing_if = "Option::is_none")]
    step_in_doubt: Option<String>,
    /// When a worker should try it, ms since 1970; absent if none will.
    #[serde(skip_serializing_if = "Option::is_none")]
    due_ms: Option<u64>,
}

/// One step of a flow.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct JournalStep {
    /// Its name.
    name: String,
    /// `step`, `transaction` or `read`.
    kind: &'static str,
    /// `open`, `success`, `rejected`, `spent` or `nothing_happened`.
    status: &'static str,
}

/// The process that got the last grant.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct LastHolder {
    /// Its host and process.
    name: String,
    /// When it was granted, ms since 1970.
    granted_at_ms: u64,
}

/// The key for the provider, which a grant and a doubt have.
#[derive(Serialize)]
pub(in crate::ingress::http) struct WithStepKey {
    #[serde(skip_serializing_if = "Option::is_none")]
    step_key: Option<String>,
}

impl WithStepKey {
    /// What is needed of a claim or a step to make it, since the call itself is sent on.
    pub(in crate::ingress::http) fn subject(ask: &Ask) -> Option<(Address, Option<u64>)> {
        match ask {
            Ask::Claim(claim) => Some((claim.address.clone(), claim.revision.map(|it| it.number()))),
            // A step gets no grant, and a doubt has its own revision.
            Ask::Step(step) => Some((step.address.clone(), None)),
            _ => None,
        }
    }

    /// That of the reply to a call for this address and revision.
    pub(in crate::ingress::http) fn of(subject: Option<&(Address, Option<u64>)>, reply: &Reply) -> Self {
        let key = subject.and_then(|(address, revision)| match reply {
            Reply::Granted(_) => Some(StepKey::of(address, *revision, "")),
            Reply::InDoubt(doubt) => {
                let step = doubt.flow.as_ref().and_then(|it| it.step.as_ref());
                Some(StepKey::of(address, doubt.revision, step.map_or("", |name| name.as_str())))
            }
            _ => None,
        });
        Self { step_key: key.map(|key| key.to_string()) }
    }
}

impl From<&StepReply> for StepAction {
    fn from(reply: &StepReply) -> Self {
        let only = |action| Self {
            action,
            step_key: None,
            outcome: None,
            result: None,
            reason: None,
            arguments: None,
        };
        match reply {
            StepReply::Run(key) => Self { step_key: Some(key.to_string()), ..only("run") },
            StepReply::LookUp(key) => Self { step_key: Some(key.to_string()), ..only("look_up") },
            StepReply::Replay(it) => Self {
                outcome: Some(it.class.name()),
                result: Some(Kept::of(&it.result, &it.metadata)),
                ..only("replay")
            },
            StepReply::Fail(reason) => Self { reason: Some(reason.to_string()), ..only("fail") },
            StepReply::Arguments(bytes) => {
                let shown = (!bytes.is_empty())
                    .then(|| encoding::typed(bytes.as_slice(), Some("application/json")).0);
                Self { arguments: shown, ..only("arguments") }
            }
        }
    }
}

impl From<&flow::FlowGrant> for FlowGrant {
    fn from(it: &flow::FlowGrant) -> Self {
        let fingerprint = hex::encode(it.fingerprint.digest);
        Self {
            started_ms: it.started.0,
            has_arguments: it.has_arguments,
            fingerprint,
            keep_rows_ms: it.keep_rows_ms,
        }
    }
}

impl From<&flow::Stopped> for Stopped {
    fn from(it: &flow::Stopped) -> Self {
        Self {
            step: it.step.as_ref().map(ToString::to_string),
            cause: it.cause.to_string(),
            blocked: it.is_blocked,
        }
    }
}

impl From<&flow::FlowView> for Journal {
    fn from(it: &flow::FlowView) -> Self {
        let step = |it: &flow::EntryView| JournalStep {
            name: it.name.to_string(),
            kind: it.kind.name(),
            status: it.status.name(),
        };
        Self {
            form: if it.form == Form::Steps { "steps" } else { "one_step" },
            started_ms: it.started.0,
            steps: it.steps.iter().map(step).collect(),
            blocked: it.is_blocked,
            step_in_doubt: it.step_in_doubt().map(ToString::to_string),
            due_ms: it.due_at.map(|time| time.0),
        }
    }
}

impl From<&hapax_core::Holder> for LastHolder {
    fn from(it: &hapax_core::Holder) -> Self {
        Self { name: it.name.to_string(), granted_at_ms: it.granted_at.0 }
    }
}
