//! Answers as JSON objects, for the HTTP API and for the command line with `--json`.
//!
//! Contract: `reply` names the answer in each object, and the other fields are those of the protocol. Times are whole
//! milliseconds since 1970, durations whole milliseconds. Tokens and revisions are strings, because they have up to 63 bits and many
//! JSON parsers keep only 53. The OpenAPI document is generated from these types.

mod convert;
mod flows;

pub(super) use flows::WithStepKey;

use super::encoding::{Encoding, Shown};
use flows::{FlowGrant, Journal, LastHolder, StepAction, Stopped};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

/// One reply of the protocol.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = Reply))]
#[serde(tag = "reply", rename_all = "snake_case")]
pub enum Body {
    /// claim: the caller may run.
    Granted(Granted),
    /// claim: another caller is running the operation.
    InFlight(InFlight),
    /// claim: this key was used for a different request.
    Mismatch(Mismatch),
    /// claim: this call's own claim has ended; a new attempt needs a new nonce.
    Ended(Ended),
    /// claim: it may have happened, and will not run again until it is resolved.
    InDoubt(InDoubt),
    /// claim: it ran; this is its result.
    Replayed(Replayed),
    /// claim: it ran; its result has expired.
    Spent(Spent),
    /// claim: first sent longer ago than the store remembers keys.
    TooOld,
    /// claim: a later revision has happened, or may have.
    Superseded(Superseded),
    /// claim: the current revision is not the expected one.
    RevisionConflict(RevisionConflict),
    /// renew: the lease was extended.
    Renewed(Renewed),
    /// step: what to do about the step that the holder has reached.
    Step(Box<StepAction>),
    /// complete: the outcome is stored.
    Completed(Completed),
    /// complete: the same outcome was already stored.
    AlreadyCompleted,
    /// complete: a different outcome was already stored.
    Conflict,
    /// release: the claim has ended.
    Released,
    /// resolve: decided as requested.
    Resolved,
    /// resolve: no claim with that token is in doubt.
    NotInDoubt,
    /// The token is no longer valid.
    Fenced,
    /// A call with the token of a shadow grant.
    Ignored,
    /// forget: the record was deleted, or there was none.
    Forgotten,
    /// forget: the record has a newer token, or its claim is running.
    Changed,
    /// get: the record.
    State(Box<State>),
    /// list: records.
    Page(Page),
    /// An error that is not a problem of its own.
    Error(ErrorBody),
}

/// The right to run.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Granted {
    /// The fencing token, in decimal digits; "0" for a shadow grant.
    token: String,
    /// The number of this attempt, from 1; 0 for a shadow grant.
    attempt: u32,
    /// The lease, ms.
    lease_ms: u64,
    /// The remaining lease, ms.
    lease_left_ms: u64,
    /// An earlier attempt was released, lapsed or resolved.
    takeover: bool,
    /// The earlier attempt was marked: its effect may have happened.
    prior_mark: bool,
    /// The same grant again, because its answer was lost.
    recovered: bool,
    /// The mark of this attempt is stored; absent if not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(test, schema(required = false))]
    marked: bool,
    /// The checkpoint of the last attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<String>))]
    checkpoint: Option<Shown>,
    /// The encoding of `checkpoint`.
    #[serde(skip_serializing_if = "Option::is_none")]
    checkpoint_encoding: Option<Encoding>,
    /// Under the policy mode `observe`: the reply that `enforce` would have given.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Object>))]
    shadow_of: Option<Box<Body>>,
    /// For a claim with a revision: the highest one that succeeded before; absent if none is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    previous: Option<String>,
    /// The key to give to a provider: the same for each attempt, and for a doubt. Only the HTTP API has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    step_key: Option<String>,
    /// For the claim of a flow or of a one-step form.
    #[serde(skip_serializing_if = "Option::is_none")]
    flow: Option<FlowGrant>,
}

/// Another caller is running the operation.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct InFlight {
    /// The number of the running attempt.
    attempt: u32,
    /// The remaining lease, ms.
    lease_left_ms: u64,
    /// When to retry, ms from now.
    retry_after_ms: u64,
    /// The revision that is running, which may be another than the caller's.
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<String>,
    /// For a call of a flow: why that is unfinished, although nobody holds it.
    #[serde(skip_serializing_if = "Option::is_none")]
    unfinished: Option<Stopped>,
}

/// This key was used for a different request.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Mismatch {
    /// Whether the fingerprints were made by different algorithms.
    algorithm: bool,
    /// The named fields that differ.
    fields: Vec<String>,
    /// True if only one of claim and record has revisions.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(test, schema(required = false))]
    revision: bool,
}

/// A later revision has happened, or may have.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Superseded {
    /// The highest revision that succeeded; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    current: Option<String>,
}

/// The current revision is not the expected one.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct RevisionConflict {
    /// The highest revision that succeeded.
    current: String,
}

/// This call's own claim has ended.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Ended {
    /// `released` or `lapsed`.
    cause: &'static str,
}

/// The operation may have happened.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct InDoubt {
    /// The token needed to resolve it.
    token: String,
    /// The number of the attempt in doubt.
    attempt: u32,
    /// When it became in doubt, ms since 1970.
    since_ms: u64,
    /// The checkpoint; empty if there is none.
    #[cfg_attr(test, schema(value_type = String))]
    checkpoint: Shown,
    /// The encoding of `checkpoint`.
    checkpoint_encoding: Encoding,
    /// The revision in doubt, which may be another than the caller's.
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<String>,
    /// The key to give to a provider: the same for each attempt, and for a doubt. Only the HTTP API has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    step_key: Option<String>,
    /// For a call of a flow: what is in doubt.
    #[serde(skip_serializing_if = "Option::is_none")]
    unfinished: Option<Stopped>,
}

/// The operation ran; this is its result.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Replayed {
    /// `success`, `rejected` or `error`.
    outcome: &'static str,
    #[serde(flatten)]
    result: Kept,
    /// When it completed, ms since 1970.
    completed_at_ms: u64,
    /// Until when it is replayed, ms since 1970.
    expires_at_ms: u64,
    /// The attempt that completed it.
    attempt: u32,
    /// The trace parent of the first claim.
    first_trace: Option<String>,
}

/// A result with its metadata.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Kept {
    /// The result; absent if it was not stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Value>))]
    result: Option<Shown>,
    /// The encoding of `result`.
    #[serde(skip_serializing_if = "Option::is_none")]
    result_encoding: Option<Encoding>,
    /// What is known about a result that was not stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    result_omitted: Option<Omitted>,
    /// Metadata of the result; absent if there is none.
    #[cfg_attr(test, schema(required = false))]
    metadata: Metadata,
}

/// A result that was not stored.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Omitted {
    /// Its length, bytes.
    length: u64,
    /// Its SHA-256, 64 hex digits.
    sha256: String,
}

/// Metadata of a result.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Metadata {
    /// The media type of the result.
    content_type: Option<String>,
    /// A status code of the caller's own protocol.
    status: Option<u16>,
    /// Headers, each a name and a value.
    #[cfg_attr(test, schema(value_type = Vec<Vec<String>>))]
    headers: Vec<(String, String)>,
}

/// The operation ran; its result has expired.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Spent {
    /// `success`, `rejected` or `error`; null if it was forgotten before it ended.
    outcome: Option<&'static str>,
    /// When it completed or was forgotten, ms since 1970.
    completed_at_ms: u64,
}

/// The lease was extended.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Renewed {
    /// When the lease ends, ms since 1970.
    deadline_ms: u64,
    /// The remaining lease, ms.
    lease_left_ms: u64,
    /// Whether the no-return mark is set.
    marked: bool,
}

/// The outcome is stored.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Completed {
    /// The lease had lapsed, and no other caller had taken over.
    late: bool,
    /// Until when the outcome is replayed, ms since 1970. The error of a revision is not: it is in doubt since then.
    expires_at_ms: u64,
}

/// A record.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct State {
    /// `absent`, `claimed`, `open`, `in_doubt`, `completed` or `spent`.
    state: &'static str,
    /// The last token; "0" if there is none.
    token: String,
    /// The number of the last attempt; 0 if there is none.
    attempt: u32,
    /// When this state began, ms since 1970.
    since_ms: Option<u64>,
    /// When this state ends without further calls, ms since 1970.
    until_ms: Option<u64>,
    /// Whether the last attempt was marked.
    marked: bool,
    /// `success`, `rejected` or `error`, once there is an outcome.
    outcome: Option<&'static str>,
    /// Its numbers, if it has revisions.
    #[serde(skip_serializing_if = "Option::is_none")]
    revisions: Option<Revisions>,
    /// True if an import made it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(test, schema(required = false))]
    imported: bool,
    #[serde(flatten)]
    #[cfg_attr(test, schema(value_type = Detail))]
    detail: Option<Detail>,
}

/// The numbers of a record with revisions.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Revisions {
    /// The revision of the last grant.
    last: String,
    /// The highest revision that succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    current: Option<String>,
    /// The highest revision that gave way to another although it may have happened.
    #[serde(skip_serializing_if = "Option::is_none")]
    floor: Option<String>,
}

/// The part of a record that requires the matching fingerprint.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Detail {
    #[serde(flatten)]
    #[cfg_attr(test, schema(value_type = Kept))]
    result: Option<Kept>,
    /// The digest of the outcome, needed to correct a wrong resolution.
    #[serde(skip_serializing_if = "Option::is_none")]
    digest: Option<String>,
    /// The checkpoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<String>))]
    checkpoint: Option<Shown>,
    /// The encoding of `checkpoint`.
    #[serde(skip_serializing_if = "Option::is_none")]
    checkpoint_encoding: Option<Encoding>,
    /// The label of the last claim.
    label: Option<String>,
    /// The trace parent of the first claim.
    first_trace: Option<String>,
    /// The value at stake, such as `12.34EUR`.
    value: Option<String>,
    /// The last resolution.
    resolution: Option<Resolution>,
    /// Why the last holder released its claim, while the record is open or in doubt because of that.
    #[serde(skip_serializing_if = "Option::is_none")]
    release_reason: Option<String>,
    /// Its steps, if it is a flow that has not ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    flow: Option<Journal>,
    /// Who got the last grant, until the record ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    holder: Option<LastHolder>,
}

/// The resolution of a claim that was in doubt.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Resolution {
    /// The token that was in doubt.
    token: String,
    /// When it was resolved, ms since 1970.
    at_ms: u64,
    /// The client that resolved it; empty if authentication is off.
    principal: String,
    /// The reason.
    reason: String,
}

/// Records of one or several shards.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Page {
    /// The records, shard by shard.
    pub rows: Vec<Row>,
    /// Whether there are more.
    pub more: bool,
    /// Shards whose records are missing; the HTTP API answers with an error instead, except to a worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_shards: Option<Vec<u32>>,
    /// The value to send as `page` for the next records; absent at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_page: Option<String>,
}

/// One record of a listing.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct Row {
    /// The tenant.
    tenant: String,
    /// The operation.
    operation: String,
    /// The key.
    #[cfg_attr(test, schema(value_type = String))]
    key: Shown,
    /// The encoding of `key`.
    key_encoding: Encoding,
    /// The log time of its shard when it was read, ms since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    time_ms: Option<u64>,
    /// For a doubt: the key that its work got for the provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    step_key: Option<String>,
    #[serde(flatten)]
    state: State,
}

/// An error.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct ErrorBody {
    /// The kind of error, and whether the call had no effect.
    error: ErrorDetail,
}

/// The kind of error, and whether the call had no effect.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct ErrorDetail {
    /// The stable name of the code.
    code: &'static str,
    /// Its stable number.
    number: u16,
    /// Whether the call certainly had no effect.
    definite: bool,
    /// A description.
    text: String,
    /// The invalid field.
    field: Option<String>,
}

/// The log position that an answer is based on.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Witness {
    /// The shard.
    shard: u32,
    /// The log index.
    index: u64,
    /// The position inside that entry; 0 for a read.
    position: u32,
    /// The shard's log time there, ms since 1970.
    time_ms: u64,
    /// `applied`, `read` or `stale`.
    basis: &'static str,
}

/// A reply with its witness, as the command line prints it.
#[derive(Serialize)]
pub struct Witnessed {
    #[serde(flatten)]
    reply: Body,
    witness: Option<Witness>,
}
