//! An answer in words, and which answers are notable.
//!
//! Contract: the words come from fixed texts, numbers and the names of fields. The text of an error, a label and a
//! reason are left out, because they might quote a key or a payload. Equal answers get equal words.

use crate::telemetry::meaning::{goes_to_leader, is_transfer, other_revision, revision_of};
use crate::telemetry::moment::Moment;
use crate::telemetry::report::AnswerLine;
use crate::text::times::span;
use hapax_core::facts::How;
use hapax_core::reply::{Ended, Granted, Mismatch};
use hapax_core::{Basis, Event, Refusal, Reply};
use hapax_raft::base::served::Served;
use std::borrow::Cow;
use std::fmt::{self, Write as _};
use std::net::IpAddr;

/// The longest detail: its length is stored in one byte.
const DETAIL_BYTES_MAX: usize = 255;
const ELLIPSIS: char = '…';

/// What is known of an answer, apart from its address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::telemetry) struct Line {
    pub(super) at_ms: u64,
    pub(super) index: Option<u64>,
    pub(super) verb: Cow<'static, str>,
    pub(super) reply: Cow<'static, str>,
    pub(super) detail: String,
    pub(super) client: String,
    pub(super) from: Option<IpAddr>,
    pub(super) trace: Option<[u8; 16]>,
}

impl Line {
    /// The line of an answer that is given now.
    pub(in crate::telemetry) fn of(served: &Served<'_>, now: Moment) -> Self {
        let mut detail = String::new();
        describe(served, &mut detail);
        Self {
            at_ms: time_of(served, now),
            index: served.answer.witness.map(|witness| witness.index),
            verb: served.verb.into(),
            reply: served.answer.reply.name().into(),
            detail,
            client: served.principal.as_str().to_owned(),
            from: served.from,
            trace: served.trace.map(|trace| trace.trace_id()),
        }
    }

    /// The line as a report shows a single answer of `node`.
    pub(in crate::telemetry) fn shown(self, node: &str) -> AnswerLine {
        AnswerLine {
            node: node.to_owned(),
            at_ms: self.at_ms,
            until_ms: self.at_ms,
            count: 1,
            index: self.index,
            verb: self.verb.into_owned(),
            reply: self.reply.into_owned(),
            detail: self.detail,
            client: self.client,
            from: self.from.map(|from| from.to_string()),
            trace: self.trace.map(|id| format!("{:032x}", u128::from_be_bytes(id))),
            pair: None,
            key: None,
        }
    }
}

/// Whether an answer is about a client's record, and is not one that the client silently retries at the leader.
pub(in crate::telemetry) fn is_shown(served: &Served<'_>) -> bool {
    !goes_to_leader(&served.answer.reply) && served.address.is_some_and(|address| !address.is_reserved())
}

/// Whether the record does not show this reply to a live call, or soon forgets it.
pub(super) fn is_notable(reply: &Reply) -> bool {
    match reply {
        Reply::Granted(granted) => granted.takeover || granted.recovered || granted.shadow_of.is_some(),
        Reply::Completed(completed) => completed.late,
        Reply::Renewed(_)
        | Reply::Ignored
        | Reply::State(_)
        | Reply::Page(_)
        | Reply::Imported(_)
        | Reply::Exists(_)
        | Reply::Step(_)
        | Reply::Exported(_) => false,
        Reply::InFlight(_)
        | Reply::Mismatch(_)
        | Reply::Ended(_)
        | Reply::InDoubt(_)
        | Reply::Replayed(_)
        | Reply::Spent(_)
        | Reply::TooOld
        | Reply::Superseded(_)
        | Reply::RevisionConflict(_)
        | Reply::AlreadyCompleted
        | Reply::Conflict
        | Reply::Released
        | Reply::Resolved
        | Reply::NotInDoubt
        | Reply::Fenced
        | Reply::Forgotten
        | Reply::Changed
        | Reply::Error(_) => true,
    }
}

/// When an answer is given. The witness of a read has the time of the last entry, which may be long ago.
pub(super) fn time_of(served: &Served<'_>, now: Moment) -> u64 {
    match served.answer.witness {
        Some(witness) if witness.basis == Basis::Applied => witness.time.0,
        Some(witness) => witness.time.0.max(now.wall_ms),
        None => now.wall_ms,
    }
}

/// Replaces `out` with what is known of an answer beyond the name of its reply.
pub(super) fn describe(served: &Served<'_>, out: &mut String) {
    out.clear();
    let _infallible = revision(served, out).and_then(|()| words(served, &served.answer.reply, out));
    if let Some(ran_ms) = served.facts.end.and_then(|end| end.ran_ms) {
        let comma = if out.is_empty() { "" } else { ", " };
        let _infallible = write!(out, "{comma}after {}", span(ran_ms));
    }
    if out.len() > DETAIL_BYTES_MAX {
        let end = (0..=DETAIL_BYTES_MAX - ELLIPSIS.len_utf8()).rfind(|end| out.is_char_boundary(*end));
        out.truncate(end.unwrap_or(0));
        out.push(ELLIPSIS);
    }
}

/// The start of the detail of a claim with a revision.
fn revision(served: &Served<'_>, out: &mut String) -> fmt::Result {
    let Some(revision) = served.claim.and_then(|claim| claim.revision) else { return Ok(()) };
    write!(out, "{}{}", AnswerLine::REVISION, revision.number())?;
    if let Some(expect) = revision.expect() {
        write!(out, ", expecting {expect}")?;
    }
    out.write_str(": ")
}

fn words(served: &Served<'_>, reply: &Reply, out: &mut String) -> fmt::Result {
    let (how, event) = (served.facts.end.map(|end| end.how), served.facts.event);
    let holder = |attempt: u32, out: &mut String| match other_revision(served, reply) {
        Some(other) => write!(out, "revision {other} "),
        None => write!(out, "attempt {attempt} "),
    };
    let text = match reply {
        Reply::Granted(it) => return granted(served, it, out),
        Reply::InFlight(it) => holder(it.attempt, out).map(|()| "is running")?,
        Reply::InDoubt(it) if served.claim.is_some_and(|claim| claim.gaps.is_some()) => {
            holder(it.attempt, out).map(|()| "may have happened, perhaps before records were lost")?
        }
        Reply::InDoubt(it) => holder(it.attempt, out).map(|()| "may have happened")?,
        Reply::Mismatch(it) if it.revision && revision_of(served).is_some() => "the record has no revisions",
        Reply::Mismatch(it) if it.revision => "the record has revisions, and the claim has none",
        Reply::Mismatch(it) => return mismatch(it, out),
        Reply::Superseded(it) => match it.current.filter(|_| it.current >= revision_of(served)) {
            Some(current) => return write!(out, "the current one is {current}"),
            None => "a later one may have happened",
        },
        Reply::RevisionConflict(it) => return write!(out, "the current one is {}", it.current),
        Reply::Imported(state) => return write!(out, "the record is now {}", state.name().replace('_', " ")),
        Reply::Exists(it) if it.same => "the record agrees",
        Reply::Exists(_) => "the record has another request or outcome, and stays",
        Reply::Error(it) if it.field.as_deref() == Some("gap") => {
            error(it, out).map(|()| "; it waits until the gap after a loss of records is closed")?
        }
        Reply::Error(it) => return error(it, out),
        Reply::Ended(Ended::Released) => "its claim was released",
        Reply::Ended(Ended::Lapsed) => "its lease had lapsed",
        Reply::Replayed(it) => it.class.name(),
        Reply::Spent(_) => "the result is no longer stored",
        Reply::TooOld if is_transfer(served.verb) => "it ran longer ago than keys are remembered",
        Reply::TooOld => "first sent longer ago than keys are remembered",
        Reply::Renewed(it) if it.marked => "marked",
        Reply::Completed(it) if it.late => "late: the lease had lapsed",
        Reply::Completed(_) => how.map_or("", How::name),
        Reply::AlreadyCompleted if event == Some(Event::CompleteAfterResolve) => "a resolve decided the same",
        Reply::Conflict if event == Some(Event::Conflict { resolved: true }) => "a resolve decided otherwise",
        Reply::Conflict => "another outcome is stored",
        Reply::Released if how == Some(How::Unknown) => "outcome unknown, so it is in doubt",
        Reply::Resolved if event == Some(Event::Corrected) => "corrects an earlier resolve",
        Reply::Fenced => "its token no longer holds the key",
        Reply::State(view) => view.state.name(),
        Reply::Renewed(_)
        | Reply::AlreadyCompleted
        | Reply::Released
        | Reply::Resolved
        | Reply::NotInDoubt
        | Reply::Ignored
        | Reply::Forgotten
        | Reply::Changed
        | Reply::Page(_)
        | Reply::Step(_)
        | Reply::Exported(_) => "",
    };
    out.write_str(text)
}

fn granted(served: &Served<'_>, granted: &Granted, out: &mut String) -> fmt::Result {
    if let Some(refusal) = &granted.shadow_of {
        write!(out, "shadow; enforce would answer {}: ", refusal.name())?;
        return words(served, refusal, out);
    }
    if granted.token.is_none() {
        return out.write_str("shadow");
    }
    write!(out, "attempt {}", granted.attempt)?;
    if let Some(previous) = granted.previous {
        write!(out, " (follows {previous})")?;
    }
    if granted.recovered {
        return out.write_str(" again, for a lost reply");
    }
    if granted.takeover {
        let has_lapsed = served.facts.end.is_some_and(|end| end.how == How::TakenOver);
        let how = if has_lapsed { "lapsed" } else { "was released or resolved" };
        write!(out, " takes over; the one before {how}")?;
    }
    out.write_str(if granted.prior_mark { " after its mark" } else { "" })
}

fn mismatch(mismatch: &Mismatch, out: &mut String) -> fmt::Result {
    match mismatch.fields.as_slice() {
        _ if mismatch.algorithm => out.write_str("another fingerprint algorithm"),
        [] => out.write_str("the request differs"),
        [field] => write!(out, "{field} differs"),
        fields => write!(out, "{} differ", fields.join(", ")),
    }
}

fn error(refusal: &Refusal, out: &mut String) -> fmt::Result {
    out.write_str(refusal.code.name())?;
    if let Some(field) = &refusal.field {
        write!(out, " ({field})")?;
    }
    out.write_str(if refusal.definite { ", no effect" } else { ", may have taken effect" })
}
