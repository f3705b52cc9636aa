//! Answers and errors as text for people.

use super::{Shown, plain_table};
use crate::args::paste;
use hapax_core::flow::{FlowView, Form};
use hapax_core::outcome::Metadata;
use hapax_core::reply::{Ended, Granted, InDoubtReply, Replayed};
use hapax_core::view::{Row, View};
use hapax_core::{Answer, LogTime, Payload, Reply, StateKind};
use hapax_server::text::printable;
use hapax_server::text::times::{span, utc};
use hapax_server::text::values::show_money;

/// An answer: one sentence, its details, and the unmodified result.
pub(crate) fn answer(answer: &Answer) -> Vec<u8> {
    let mut page = Page::default();
    match (&answer.reply, &answer.witness) {
        (Reply::Completed(it), Some(witness)) if it.expires_at <= witness.time => {
            page.title(
                "in doubt: the error of a revision is not stored, and the key waits until it is resolved",
            );
        }
        _ => reply(&mut page, &answer.reply),
    }
    if let Some(witness) = &answer.witness {
        let how = witness.basis.name();
        page.row("witness", format!("shard {}, index {}, {how}", witness.shard, witness.index));
    }
    page.finish()
}

/// An error: a description, and whether the call may have had an effect.
pub(crate) fn error(error: &Shown<'_>) -> String {
    let effect = if error.definite { "nothing was done" } else { "it may or may not have taken effect" };
    let field = error.field.map_or(String::new(), |field| format!(" [{field}]"));
    format!("error: {}{field}: {} ({effect})\n", error.code.name(), error.text)
}

/// The optional columns of a table of records: they are omitted if they are the same in all rows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Columns {
    pub(crate) tenant: bool,
    pub(crate) operation: bool,
}

/// Records as a table.
pub(crate) fn rows(rows: &[Row], more: bool, columns: Columns) -> String {
    let first = [columns.tenant.then_some("TENANT"), columns.operation.then_some("OPERATION")];
    let first = first.into_iter().flatten();
    let has_reasons = rows.iter().any(|row| row.view.release_reason().is_some());
    let has_revisions = rows.iter().any(|row| row.view.revisions.is_some());
    let header = first.chain(["KEY", "STATE", "TOKEN", "ATTEMPT", "SINCE", "UNTIL"]);
    let header = header.chain(["LAST", "CURRENT", "FLOOR"].into_iter().filter(|_| has_revisions));
    let has_flows = rows.iter().any(|row| row.view.flow().is_some());
    let header = header.chain(has_flows.then_some("STEP"));
    let header: Vec<&str> = header.chain(has_reasons.then_some("REASON")).collect();
    let mut table = plain_table(&header);
    for Row { address, view } in rows {
        let time = |time: Option<LogTime>| time.map_or(String::new(), |time| utc(time.0));
        let state = match view.class {
            Some(class) => format!("{} ({})", view.state.name(), class.name()),
            None => view.state.name().to_owned(),
        };
        let state = if view.imported { format!("{state}, imported") } else { state };
        let revisions = view.revisions.map_or([None; 3], |it| [Some(it.last), it.current, it.floor]);
        let revisions =
            revisions.into_iter().filter(|_| has_revisions).map(|it| digits(it).unwrap_or_default());
        let reason =
            has_reasons.then(|| view.release_reason().map(|it| format!("{it:?}")).unwrap_or_default());
        let last_step = view.flow().and_then(|flow| flow.steps.last()).filter(|step| !step.name.is_empty());
        let step = has_flows.then(|| {
            last_step
                .map(|it| format!("{} ({})", it.name.as_str().escape_debug(), it.status.name()))
                .unwrap_or_default()
        });
        let state =
            if view.flow().is_some_and(|flow| flow.is_blocked) { format!("{state}, blocked") } else { state };
        let tenant = columns.tenant.then(|| address.tenant().to_owned());
        let operation = columns.operation.then(|| address.operation().to_owned());
        table.add_row(
            tenant
                .into_iter()
                .chain(operation)
                .chain([
                    paste::key(address.key()),
                    state,
                    view.token.to_string(),
                    view.attempt.to_string(),
                    time(view.since),
                    time(view.until),
                ])
                .chain(revisions)
                .chain(step)
                .chain(reason),
        );
    }
    let count = match (rows.len(), more) {
        (count, true) => format!("the first {count} records; there are more (--limit)"),
        (1, false) => "1 record".to_owned(),
        (count, false) => format!("{count} records"),
    };
    if rows.is_empty() { format!("{count}\n") } else { format!("{table}\n{count}\n") }
}

fn reply(page: &mut Page, reply: &Reply) {
    match reply {
        Reply::Granted(it) => granted(page, it),
        Reply::InFlight(it) => {
            page.title(match it.lease_left_ms {
                0 => "in flight: it is an unfinished flow, which only its own code goes on with",
                _ => "in flight: another caller is running it",
            });
            page.maybe("revision", digits(it.revision));
            page.row("attempt", it.attempt.to_string());
            page.row("lease left", span(it.lease_left_ms));
            page.row("retry after", span(it.retry_after_ms));
        }
        Reply::Mismatch(it) if it.revision => {
            page.title("mismatch: a key is used either always with a revision, or never; `hapax get` shows which");
        }
        Reply::Superseded(it) => {
            page.title("superseded: a later revision has happened, or may have");
            page.maybe("current", digits(it.current));
        }
        Reply::RevisionConflict(it) => {
            page.title("revision conflict: the current revision is not the expected one");
            page.row("current", it.current.to_string());
        }
        Reply::Imported(_) | Reply::Exists(_) | Reply::Exported(_) | Reply::Step(_) => page.title(reply.name()),
        Reply::Mismatch(it) if it.algorithm => {
            page.title("mismatch: this key was used with another fingerprint algorithm");
            page.row("try", "`hapax get`, or --json-body with the request, as sent by clients in other languages".to_owned());
        }
        Reply::Mismatch(it) => {
            page.title("mismatch: this key was used for a different request");
            if !it.fields.is_empty() {
                page.row("differs in", it.fields.join(", "));
            }
        }
        Reply::Ended(Ended::Released) => {
            page.title("ended: this call's claim was released; claim with a new nonce")
        }
        Reply::Ended(Ended::Lapsed) => {
            page.title("ended: this call's claim has lapsed; claim with a new nonce")
        }
        Reply::InDoubt(it) => in_doubt(page, it),
        Reply::Replayed(it) => replayed(page, it),
        Reply::Spent(it) => {
            page.title("spent: it ran, and its result has expired or was erased");
            page.row(
                "outcome",
                it.class.map_or("forgotten before it ended", |class| class.name()).to_owned(),
            );
            page.row("ended at", utc(it.completed_at.0));
        }
        Reply::TooOld => page.title("too old: first sent longer ago than keys are remembered"),
        Reply::Renewed(it) => {
            page.title("renewed");
            page.row("lease left", span(it.lease_left_ms));
            page.row("deadline", utc(it.deadline.0));
            page.row("marked", yes(it.marked));
        }
        Reply::Completed(it) => {
            page.title(if it.late { "completed, late: the lease had lapsed" } else { "completed" });
            page.row("replayed until", utc(it.expires_at.0));
        }
        Reply::State(it) => view(page, it),
        Reply::Page(it) => page.title(&format!("{} records", it.rows.len())),
        Reply::Error(it) => {
            let field = it.field.as_deref();
            let shown = Shown { code: it.code, definite: it.definite, text: &it.text, field };
            page.title(error(&shown).trim_end());
        }
        Reply::AlreadyCompleted => page.title("already completed: the same outcome is stored"),
        Reply::Conflict => page.title("conflict: a different outcome is stored"),
        Reply::Released => page.title("released"),
        Reply::Resolved => page.title("resolved"),
        Reply::NotInDoubt => page.title("not in doubt: no claim with that token is in doubt; `hapax get` shows the record"),
        Reply::Fenced => {
            page.title("fenced: this token does not hold the key (any more), and nothing was changed; `hapax get` shows the current one")
        }
        Reply::Ignored => page.title("ignored: a shadow grant does not change the record"),
        Reply::Forgotten => page.title("forgotten"),
        Reply::Changed => page.title("changed: the record has changed, or is running (see --force)"),
    }
}

fn granted(page: &mut Page, it: &Granted) {
    let title = match (it.recovered, it.takeover, it.prior_mark) {
        _ if it.token.is_none() => "granted as a shadow: not enforced, nothing is stored",
        (true, _, _) => "granted: the same claim again",
        (_, true, true) => "granted: a takeover, and the last attempt may have had its effect",
        (_, true, false) => "granted: a takeover of an attempt that ended without an outcome",
        _ => "granted: run it now",
    };
    page.title(title);
    page.row("token", it.token.to_string());
    page.row("attempt", it.attempt.to_string());
    page.maybe("previous", digits(it.previous));
    page.row("lease", format!("{} ({} left)", span(it.lease_ms), span(it.lease_left_ms)));
    if let Some(checkpoint) = &it.checkpoint {
        page.row("checkpoint", bytes(checkpoint.as_slice()));
    }
    if let Some(shadow_of) = &it.shadow_of {
        page.row("under enforce", shadow_of.name().to_owned());
    }
}

fn in_doubt(page: &mut Page, it: &InDoubtReply) {
    page.title("in doubt: it may have happened, and will not run again until it is resolved");
    page.maybe("revision", digits(it.revision));
    page.row("token", it.token.to_string());
    page.row("attempt", it.attempt.to_string());
    page.row("since", utc(it.since.0));
    if !it.checkpoint.is_empty() {
        page.row("checkpoint", bytes(it.checkpoint.as_slice()));
    }
}

fn replayed(page: &mut Page, it: &Replayed) {
    page.title(&format!("replayed: it ran before ({})", it.class.name()));
    page.row("attempt", it.attempt.to_string());
    page.row("completed at", utc(it.completed_at.0));
    page.row("replayed until", utc(it.expires_at.0));
    metadata(page, &it.metadata);
    result(page, &it.result);
}

fn view(page: &mut Page, it: &View) {
    page.title(match it.state {
        StateKind::Absent => "absent: there is no record",
        StateKind::Claimed => "claimed: a caller is running it",
        StateKind::Open if it.flow().is_some_and(|flow| flow.is_blocked) => {
            "open: a blocked flow, which needs other code or an operator"
        }
        StateKind::Open if it.flow().is_some() => {
            "open: an unfinished flow, which a retry or a worker goes on with"
        }
        StateKind::Open => "open: no caller holds it, the next claim takes it over",
        StateKind::InDoubt => "in doubt: it may have happened",
        StateKind::Completed => "completed",
        StateKind::Spent if it.is_erased_doubt() => {
            "spent: it was erased while in doubt, and may have happened"
        }
        StateKind::Spent => "spent: it ran, and its result has expired or was erased",
    });
    if it.state == StateKind::Absent {
        return;
    }
    page.row("token", it.token.to_string());
    page.row("attempt", it.attempt.to_string());
    page.maybe("since", it.since.map(|time| utc(time.0)));
    page.maybe("until", it.until.map(|time| utc(time.0)));
    page.maybe("outcome", it.class.map(|class| class.name().to_owned()));
    if matches!(it.state, StateKind::Claimed | StateKind::Open | StateKind::InDoubt) {
        page.row("marked", yes(it.marked));
    }
    if let Some(revisions) = it.revisions {
        page.row("last revision", revisions.last.to_string());
        page.maybe("current", digits(revisions.current));
        page.maybe("floor", digits(revisions.floor));
    }
    page.maybe("imported", it.imported.then(|| yes(true)));
    let Some(detail) = &it.detail else { return };
    page.maybe(
        "holder",
        detail.holder.as_ref().map(|it| format!("{}, since {}", it.name, utc(it.granted_at.0))),
    );
    if let Some(flow) = &detail.flow {
        journal(page, it.state, flow);
    }
    page.maybe("label", detail.label.as_ref().map(ToString::to_string));
    page.maybe("value", detail.value.as_ref().map(show_money));
    page.maybe("trace", detail.first_trace.as_ref().map(ToString::to_string));
    if !detail.checkpoint.is_empty() {
        page.row("checkpoint", bytes(detail.checkpoint.as_slice()));
    }
    if let Some(resolution) = &detail.resolution {
        page.row("resolved", format!("{}: {}", utc(resolution.at.0), resolution.reason));
    }
    page.maybe("reason", it.release_reason().map(str::to_owned));
    if let Some(outcome) = it.outcome() {
        if detail.resolution.as_ref().is_some_and(|resolution| resolution.token == it.token) {
            // Needed to correct a wrong outcome: `resolve --replaces`.
            page.row("digest", hex::encode(outcome.digest()));
        }
        metadata(page, &outcome.metadata);
        result(page, &outcome.result);
    }
}

fn journal(page: &mut Page, state: StateKind, flow: &FlowView) {
    page.row("started", utc(flow.started.0));
    if flow.form == Form::OneStep {
        return;
    }

    for step in &flow.steps {
        page.row(step.kind.name(), format!("{}: {}", step.name, step.status.name().replace('_', " ")));
    }
    match (state, flow.step_in_doubt()) {
        (StateKind::InDoubt, Some(step)) => {
            page.row("in doubt", format!("this step alone: resolve it with --step {step}"))
        }
        (StateKind::InDoubt, None) => page.row(
            "in doubt",
            "the whole flow, which may have gone further: resolve it with --flow".to_owned(),
        ),
        (StateKind::Open, _) => {
            page.row("next try", flow.due_at.map_or("none by a worker".to_owned(), |due| utc(due.0)))
        }
        _ => {}
    }
}

fn result(page: &mut Page, it: &Payload) {
    match it {
        Payload::Kept(bytes) => page.body(bytes.as_slice()),
        Payload::Omitted(it) => {
            page.row(
                "result",
                format!("not stored: {} bytes, SHA-256 {}", it.length, hex::encode(it.digest)),
            );
        }
    }
}

fn metadata(page: &mut Page, it: &Metadata) {
    page.maybe("content type", it.content_type.clone());
    page.maybe("status", it.status.map(|status| status.to_string()));
    for (name, value) in &it.headers {
        page.row("header", format!("{name}: {value}"));
    }
}

fn digits(revision: Option<u64>) -> Option<String> {
    revision.map(|revision| revision.to_string())
}

fn yes(so: bool) -> String {
    if so { "yes" } else { "no" }.to_owned()
}

/// Short byte strings, on one line.
fn bytes(bytes: &[u8]) -> String {
    const SHOWN_BYTES_MAX: usize = 64;
    let shown = bytes[..bytes.len().min(SHOWN_BYTES_MAX)].escape_ascii();
    if bytes.len() > SHOWN_BYTES_MAX {
        format!("{shown}… ({} bytes)", bytes.len())
    } else {
        shown.to_string()
    }
}

/// A title, rows below it, and a body.
#[derive(Default)]
struct Page {
    title: String,
    pub(crate) rows: Vec<(&'static str, String)>,
    body: Option<Vec<u8>>,
}

impl Page {
    fn title(&mut self, title: &str) {
        self.title = printable::text(title).into_owned();
    }

    /// Special characters are escaped: a label must not control the user's terminal.
    fn row(&mut self, name: &'static str, value: String) {
        let plain =
            if value.chars().any(printable::is_special) { value.escape_debug().to_string() } else { value };
        self.rows.push((name, plain));
    }

    fn maybe(&mut self, name: &'static str, value: Option<String>) {
        if let Some(value) = value {
            self.row(name, value);
        }
    }

    fn body(&mut self, body: &[u8]) {
        self.body = Some(body.to_vec());
    }

    fn finish(self) -> Vec<u8> {
        let mut out = format!("{}\n", self.title);
        for (name, value) in self.rows {
            out.push_str(&format!("  {name:<16} {value}\n"));
        }
        let mut out = out.into_bytes();
        match self.body {
            Some(body) if !body.is_empty() => {
                out.push(b'\n');
                out.extend_from_slice(&body);
                if !body.ends_with(b"\n") {
                    out.push(b'\n');
                }
            }
            _ => {}
        }
        out
    }
}
