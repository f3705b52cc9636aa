//! Converts the protocol's replies to their JSON objects.

use super::{
    Body, Completed, Detail, Ended, ErrorBody, ErrorDetail, Granted, InDoubt, InFlight, Kept, Metadata,
    Mismatch, Omitted, Page, Renewed, Replayed, Resolution, RevisionConflict, Revisions, Row, Spent, State,
    Superseded, Witness, Witnessed,
};
use crate::ingress::http::encoding;
use crate::text::values::show_money;
use hapax_core::outcome::{self, Payload};
use hapax_core::view::{self, View, ViewDetail};
use hapax_core::{Answer, ErrorCode, LogTime, Refusal, Reply, reply};

impl From<&Answer> for Witnessed {
    fn from(answer: &Answer) -> Self {
        Self { reply: Body::from(&answer.reply), witness: answer.witness.as_ref().map(Witness::from) }
    }
}

impl From<&hapax_core::Witness> for Witness {
    fn from(it: &hapax_core::Witness) -> Self {
        let (index, position, time_ms) = (it.index, it.position, it.time.0);
        Self { shard: it.shard, index, position, time_ms, basis: it.basis.name() }
    }
}

impl From<&Reply> for Body {
    fn from(reply: &Reply) -> Self {
        match reply {
            Reply::Granted(it) => Self::Granted(it.into()),
            Reply::InFlight(it) => Self::InFlight(InFlight {
                attempt: it.attempt,
                lease_left_ms: it.lease_left_ms,
                retry_after_ms: it.retry_after_ms,
                revision: digits(it.revision),
                unfinished: it.flow.as_deref().map(Into::into),
            }),
            Reply::Mismatch(it) => Self::Mismatch(Mismatch {
                algorithm: it.algorithm,
                fields: it.fields.clone(),
                revision: it.revision,
            }),
            Reply::Ended(reply::Ended::Released) => Self::Ended(Ended { cause: "released" }),
            Reply::Ended(reply::Ended::Lapsed) => Self::Ended(Ended { cause: "lapsed" }),
            Reply::InDoubt(it) => {
                let (checkpoint, checkpoint_encoding) = encoding::text(it.checkpoint.as_slice());
                let (token, attempt, since_ms) = (it.token.to_string(), it.attempt, it.since.0);
                let revision = digits(it.revision);
                Self::InDoubt(InDoubt {
                    token,
                    attempt,
                    since_ms,
                    checkpoint,
                    checkpoint_encoding,
                    revision,
                    step_key: None,
                    unfinished: it.flow.as_deref().map(Into::into),
                })
            }
            Reply::Replayed(it) => Self::Replayed(it.into()),
            Reply::Spent(it) => Self::Spent(Spent {
                outcome: it.class.map(|class| class.name()),
                completed_at_ms: it.completed_at.0,
            }),
            Reply::TooOld => Self::TooOld,
            Reply::Superseded(it) => Self::Superseded(Superseded { current: digits(it.current) }),
            Reply::RevisionConflict(it) => {
                Self::RevisionConflict(RevisionConflict { current: it.current.to_string() })
            }
            Reply::Renewed(it) => Self::Renewed(Renewed {
                deadline_ms: it.deadline.0,
                lease_left_ms: it.lease_left_ms,
                marked: it.marked,
            }),
            Reply::Completed(it) => {
                Self::Completed(Completed { late: it.late, expires_at_ms: it.expires_at.0 })
            }
            Reply::Step(it) => Self::Step(Box::new(it.as_ref().into())),
            Reply::AlreadyCompleted => Self::AlreadyCompleted,
            Reply::Conflict => Self::Conflict,
            Reply::Released => Self::Released,
            Reply::Resolved => Self::Resolved,
            Reply::NotInDoubt => Self::NotInDoubt,
            Reply::Fenced => Self::Fenced,
            Reply::Ignored => Self::Ignored,
            Reply::Forgotten => Self::Forgotten,
            Reply::Changed => Self::Changed,
            Reply::State(it) => Self::State(Box::new(it.as_ref().into())),
            Reply::Page(it) => Self::Page(Page {
                rows: it.rows.iter().map(Row::from).collect(),
                more: it.next.is_some(),
                failed_shards: Some(Vec::new()),
                next_page: None,
            }),
            Reply::Error(refusal) => Self::Error(refusal.into()),
            // No route and no single command has these verbs.
            Reply::Imported(_) | Reply::Exists(_) | Reply::Exported(_) => {
                Self::Error((&Refusal::indefinite(ErrorCode::Version, "the reply is of another verb")).into())
            }
        }
    }
}

fn digits(revision: Option<u64>) -> Option<String> {
    revision.map(|revision| revision.to_string())
}

impl Body {
    /// Whether it says that a flow has no holder, and has not ended.
    pub(in crate::ingress::http) fn is_unfinished_flow(&self) -> bool {
        matches!(self, Self::InFlight(InFlight { unfinished: Some(_), .. }))
    }

    /// A reply without the result that it may have.
    pub(in crate::ingress::http) fn without_result(reply: &Reply) -> Self {
        let Reply::Replayed(it) = reply else { return reply.into() };
        let mut replayed = Replayed::from(&reply::Replayed { result: Vec::new().into(), ..it.clone() });
        (replayed.result.result, replayed.result.result_encoding) = (None, None);
        Self::Replayed(replayed)
    }
}

impl From<&reply::Granted> for Granted {
    fn from(it: &reply::Granted) -> Self {
        let checkpoint = it.checkpoint.as_ref().map(|bytes| encoding::text(bytes.as_slice()));
        let (checkpoint, checkpoint_encoding) = checkpoint.unzip();
        Self {
            token: it.token.to_string(),
            attempt: it.attempt,
            lease_ms: it.lease_ms,
            lease_left_ms: it.lease_left_ms,
            takeover: it.takeover,
            prior_mark: it.prior_mark,
            recovered: it.recovered,
            checkpoint,
            checkpoint_encoding,
            shadow_of: it.shadow_of.as_ref().map(|reply| Box::new(Body::from(reply.as_ref()))),
            marked: it.marked,
            previous: digits(it.previous),
            step_key: None,
            flow: it.flow.as_deref().map(Into::into),
        }
    }
}

impl From<&reply::Replayed> for Replayed {
    fn from(it: &reply::Replayed) -> Self {
        Self {
            outcome: it.class.name(),
            result: Kept::of(&it.result, &it.metadata),
            completed_at_ms: it.completed_at.0,
            expires_at_ms: it.expires_at.0,
            attempt: it.attempt,
            first_trace: it.first_trace.as_ref().map(|trace| trace.as_str().to_owned()),
        }
    }
}

impl Kept {
    pub(super) fn of(result: &Payload, metadata: &outcome::Metadata) -> Self {
        let shown = result
            .kept()
            .map(|bytes| encoding::typed(bytes.as_slice(), metadata.content_type.as_deref()))
            .unzip();
        let result_omitted = match result {
            Payload::Kept(_) => None,
            Payload::Omitted(it) => Some(Omitted { length: it.length, sha256: hex::encode(it.digest) }),
        };
        let metadata = Metadata {
            content_type: metadata.content_type.clone(),
            status: metadata.status,
            headers: metadata.headers.clone(),
        };
        Self { result: shown.0, result_encoding: shown.1, result_omitted, metadata }
    }
}

impl From<&View> for State {
    fn from(it: &View) -> Self {
        let ms = |time: Option<LogTime>| time.map(|time| time.0);
        Self {
            state: it.state.name(),
            token: it.token.to_string(),
            attempt: it.attempt,
            since_ms: ms(it.since),
            until_ms: ms(it.until),
            marked: it.marked,
            outcome: it.class.map(|class| class.name()),
            revisions: it.revisions.map(|it| Revisions {
                last: it.last.to_string(),
                current: digits(it.current),
                floor: digits(it.floor),
            }),
            imported: it.imported,
            detail: it.detail.as_ref().map(|detail| Detail::of(it, detail)),
        }
    }
}

impl Detail {
    fn of(view: &View, it: &ViewDetail) -> Self {
        let checkpoint = Some(&it.checkpoint).filter(|bytes| !bytes.is_empty());
        let (checkpoint, checkpoint_encoding) =
            checkpoint.map(|bytes| encoding::text(bytes.as_slice())).unzip();
        Self {
            result: view.outcome().map(|outcome| Kept::of(&outcome.result, &outcome.metadata)),
            digest: view.outcome().map(|outcome| hex::encode(outcome.digest())),
            checkpoint,
            checkpoint_encoding,
            label: it.label.as_ref().map(|label| label.as_str().to_owned()),
            first_trace: it.first_trace.as_ref().map(|trace| trace.as_str().to_owned()),
            value: it.value.as_ref().map(show_money),
            resolution: it.resolution.as_ref().map(|it| Resolution {
                token: it.token.to_string(),
                at_ms: it.at.0,
                principal: it.principal.as_str().to_owned(),
                reason: it.reason.as_str().to_owned(),
            }),
            release_reason: view.release_reason().map(str::to_owned),
            flow: it.flow.as_deref().map(Into::into),
            holder: it.holder.as_deref().map(Into::into),
        }
    }
}

impl From<&view::Row> for Row {
    fn from(it: &view::Row) -> Self {
        let (key, key_encoding) = encoding::text(it.address.key());
        Self {
            tenant: it.address.tenant().to_owned(),
            operation: it.address.operation().to_owned(),
            key,
            key_encoding,
            time_ms: None,
            step_key: it.step_key().map(|key| key.to_string()),
            state: (&it.view).into(),
        }
    }
}

impl Row {
    /// A row of the page that has this witness.
    pub(in crate::ingress::http) fn witnessed(row: &view::Row, witness: Option<hapax_core::Witness>) -> Self {
        Self { time_ms: witness.map(|it| it.time.0), ..row.into() }
    }
}

impl From<&Refusal> for ErrorBody {
    fn from(it: &Refusal) -> Self {
        let (code, number, text) = (it.code.name(), it.code.number(), it.text.clone());
        Self { error: ErrorDetail { code, number, definite: it.definite, text, field: it.field.clone() } }
    }
}
