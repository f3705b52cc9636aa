//! An explanation as text: the record, its history, and what that history lacks.
//!
//! Contract: the journal has no ordinary ends, first grants only for revisions, and only some imports. The others are added
//! from the record, and with a time only if the record has it.

use crate::args::paste;
use crate::render::figures::{UNKNOWN, age, instant, known, second};
use crate::render::grid::Column::{Rest, Text};
use crate::render::grid::Grid;
use crate::render::reports;
use crate::render::sheet::{Sheet, Span, Tone};
use hapax_core::flow::{FlowView, Form};
use hapax_core::revision::Revisions;
use hapax_core::view::View;
use hapax_core::{Address, Money, StateKind, TraceParent};
use hapax_server::telemetry::report::{AnswerLine, Explanation, Reach};
use hapax_server::text::values::show_money;

/// In place of the client of an event that is taken from the record.
const FROM_RECORD: &str = "(record)";

/// A row of the history.
struct Event {
    at_ms: Option<u64>,
    verb: String,
    reply: String,
    caller: String,
    detail: String,
}

/// The whole text; `record` is the record, or why it could not be read.
pub(super) fn sheet(
    address: &Address,
    record: Result<&View, &str>,
    explanation: &Explanation,
    now_ms: u64,
) -> Sheet {
    let mut sheet = Sheet::default();
    match record {
        Ok(view) if view.state == StateKind::Absent => {
            let (key, tenant, operation) = (paste::key(address.key()), address.tenant(), address.operation());
            sheet.say(format!("absent: no record of {key} in operation {operation} of tenant {tenant}"));
        }
        Ok(view) => add_record(&mut sheet, view, now_ms),
        Err(why) => sheet.headline(Tone::Warning.of("the record could not be read"), why),
    }
    let mut events: Vec<Event> = explanation.lines.iter().map(|line| of_line(line, now_ms)).collect();
    for event in record.map(|view| of_record(view, &explanation.lines)).unwrap_or_default() {
        // The grant of the last revision has no time, but follows the grants of the others.
        let is_grant_of_last = event.at_ms.is_none() && record.is_ok_and(|view| view.revisions.is_some());
        let at_ms =
            if is_grant_of_last { record.ok().and_then(|view| Some(view.since?.0)) } else { event.at_ms };
        let later = events.iter().position(|it| it.at_ms >= at_ms && it.caller != FROM_RECORD);
        events.insert(later.unwrap_or(events.len()), event);
    }
    if !events.is_empty() {
        let row = |it: Event| -> [Span; 5] {
            let time = known(it.at_ms, |at_ms| instant(at_ms, now_ms));
            [time.into(), it.verb.into(), reports::reply(&it.reply), it.caller.into(), it.detail.into()]
        };
        let columns = [Text("TIME (UTC)"), Text("VERB"), Text("REPLY"), Text("CLIENT"), Rest("DETAIL")];
        Grid::new(&columns, events.into_iter().map(row)).add_to(&mut sheet);
    }
    sheet.blank();
    if explanation.lines.is_empty() {
        sheet.say("found no replay, refusal or error for this key");
        if record.is_ok_and(|view| view.state == StateKind::Absent) {
            sheet.say("the tenant and the operation must be exact; `hapax top` shows those in use");
        }
    }
    add_reach(&mut sheet, &explanation.reach, now_ms);
    reports::missing(&mut sheet, &explanation.missing, "lines");
    sheet
}

fn add_record(sheet: &mut Sheet, view: &View, now_ms: u64) {
    let age = known(view.since, |since| age(now_ms.saturating_sub(since.0)));
    let (state, until) = match view.state {
        StateKind::Claimed => (format!("claimed {age} ago").into(), "lease ends"),
        StateKind::InDoubt => (Tone::Bad.of(format!("in doubt for {age}")), "until"),
        StateKind::Completed => (format!("completed {age} ago").into(), "kept until"),
        StateKind::Spent => (format!("spent, ended {age} ago").into(), "kept until"),
        StateKind::Open | StateKind::Absent => (format!("open for {age}").into(), "kept until"),
    };
    let detail = view.detail.as_ref();
    let facts = [
        view.class.map(|class| class.name().to_owned()),
        detail.and_then(|it| it.value.as_ref()).map(value),
        Some(if view.imported { "imported".to_owned() } else { format!("attempt {}", view.attempt) }),
        view.marked.then(|| "marked".to_owned()),
    ];
    sheet.headline(state, &facts.into_iter().flatten().collect::<Vec<_>>().join(", "));
    sheet.field("token", [view.token.to_string()]);
    sheet.field("revision", view.revisions.map(revisions));
    sheet.field(until, view.until.map(|until| format!("{} UTC", second(until.0, now_ms))));
    sheet.field("label", detail.and_then(|it| it.label.as_ref()).map(ToString::to_string));
    let holder = detail.and_then(|it| it.holder.as_ref());
    sheet.field(
        "holder",
        holder.map(|it| format!("{}, since {} UTC", it.name, second(it.granted_at.0, now_ms))),
    );
    sheet.field("steps", view.flow().filter(|flow| flow.form == Form::Steps).map(steps));
    sheet.field("reason", view.release_reason());
    sheet.field(
        "resolved",
        detail.and_then(|it| it.resolution.as_ref()).map(|it| {
            let by = if it.principal.as_str().is_empty() {
                String::new()
            } else {
                format!(" by {}", it.principal)
            };
            format!("{} UTC{by}: {}", second(it.at.0, now_ms), it.reason)
        }),
    );
}

fn steps(flow: &FlowView) -> String {
    let steps = flow.steps.iter().map(|it| format!("{} ({})", it.name, it.status.name()));
    steps.chain(flow.is_blocked.then(|| "blocked".to_owned())).collect::<Vec<_>>().join(", ")
}

fn revisions(Revisions { last, current, floor }: Revisions) -> String {
    let numbers = [("last", Some(last)), ("current", current), ("floor", floor)];
    numbers
        .iter()
        .filter_map(|(name, number)| Some(format!("{name} {}", (*number)?)))
        .collect::<Vec<_>>()
        .join(", ")
}

/// With the decimals by which `hapax claim` reads it and `hapax get` shows it.
fn value(value: &Money) -> String {
    format!("{} {}", show_money(value).trim_end_matches(value.currency()), value.currency())
}

fn of_line(line: &AnswerLine, now_ms: u64) -> Event {
    let until = (line.count > 1).then(|| format!("until {}", second(line.until_ms, now_ms)));
    let trace = line.trace.as_ref().map(|trace| format!("trace {trace}"));
    let details = [Some(line.detail.clone()).filter(|it| !it.is_empty()), until, trace];
    let caller = reports::caller(&line.client, line.from.as_deref());
    Event {
        at_ms: Some(line.at_ms),
        verb: reports::verb(line),
        reply: line.reply.clone(),
        caller: if caller.is_empty() { UNKNOWN.to_owned() } else { caller },
        detail: details.into_iter().flatten().collect::<Vec<_>>().join("; "),
    }
}

/// The events that the record shows and the lines do not, the oldest first.
fn of_record(view: &View, lines: &[AnswerLine]) -> Vec<Event> {
    let Some(since) = view.since else { return Vec::new() };
    let event = |at_ms, verb: &str, reply: &str, detail: &str| Event {
        at_ms,
        verb: verb.to_owned(),
        reply: reply.to_owned(),
        caller: FROM_RECORD.to_owned(),
        detail: detail.to_owned(),
    };
    let is_kept = |at_ms: u64, reply: &str| lines.iter().any(|it| it.at_ms == at_ms && it.reply == reply);
    let detail = view.detail.as_ref();
    let resolution = detail.and_then(|it| it.resolution.as_ref());
    let is_first = view.state == StateKind::Claimed && view.attempt == 1;

    let last = view.revisions.map(|it| it.last);
    let of_last = last.map(|last| format!("revision {last}: ")).unwrap_or_default();
    let has_grant = match last {
        Some(_) => lines.iter().any(|it| it.reply == "granted" && it.revision() == last),
        None => is_first && is_kept(since.0, "granted"),
    };

    let mut events = Vec::new();
    if view.imported {
        if !lines.iter().any(|it| it.reply == "imported") {
            events.push(event(None, "import", "imported", ""));
        }
    } else if view.attempt > 0 && !has_grant {
        let trace = detail.and_then(|it| it.first_trace.as_ref()).map(|trace| {
            let id = TraceParent::parse(trace.as_str()).map(|parent| parent.trace_id_text());
            format!("; trace {}", id.as_deref().unwrap_or(trace.as_str()))
        });
        let detail = format!("{of_last}attempt 1{}", trace.unwrap_or_default());
        events.push(event(is_first.then_some(since.0), "claim", "granted", &detail));
    }
    if let Some(resolution) = resolution.filter(|it| !is_kept(it.at.0, "resolved")) {
        events.push(event(Some(resolution.at.0), "resolve", "resolved", resolution.reason.as_str()));
    }
    let at_ms = Some(since.0);
    events.extend(match (view.state, view.class) {
        _ if is_first || resolution.is_some_and(|it| it.at == since && it.token == view.token) => None,
        _ if view.imported && view.class.is_some() => view
            .class
            .map(|class| event(at_ms, UNKNOWN, class.name(), &format!("{of_last}ran before the import"))),
        (StateKind::Claimed, _) if is_kept(since.0, "granted") => None,
        (StateKind::Claimed, _) => {
            Some(event(at_ms, "claim", "granted", &format!("{of_last}attempt {}", view.attempt)))
        }
        (StateKind::Open, _) if is_kept(since.0, "released") => None,
        (StateKind::Open, _) => Some(event(at_ms, UNKNOWN, "open", "ended without an outcome")),
        (StateKind::InDoubt, _) => Some(event(at_ms, UNKNOWN, "in_doubt", "it may have happened")),
        _ if is_kept(since.0, "completed") => None,
        (_, Some(class)) => Some(event(at_ms, "complete", class.name(), "")),
        (StateKind::Completed, None) => Some(event(at_ms, "complete", "completed", "")),
        (_, None) => Some(event(at_ms, UNKNOWN, "spent", "completed or forgotten")),
    });
    events
}

/// Any node may have answered, so the lines are complete only from the latest start of a journal.
fn add_reach(sheet: &mut Sheet, reach: &[Reach], now_ms: u64) {
    let starts = || reach.iter().filter_map(|it| it.since_ms).map(|ms| (ms, second(ms, now_ms)));
    if let (Some((_, earliest)), Some((latest_ms, latest))) = (starts().min(), starts().max()) {
        let some = if earliest == latest { String::new() } else { format!(", on some nodes to {earliest}") };
        sheet.say(format!("reaches back to {latest} UTC ({}){some}", age(now_ms.saturating_sub(latest_ms))));
    }
    for Reach { node, since_ms, gaps } in reach {
        if since_ms.is_none() && gaps.is_empty() {
            sheet.say(Tone::Warning.of(format!("{node} keeps no lines")));
        }
        for gap in gaps {
            sheet.say(Tone::Warning.of(format!("{node} {gap}")));
        }
    }
}
