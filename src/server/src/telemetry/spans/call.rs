//! The spans of one call: one for the call, and a child for each part of its time. Pure.
//!
//! Contract: nothing of the key, the request, the result or an error's text is kept. The children follow each other and
//! fill their parent exactly; a stage that the call passed twice is one span with the sum of both times.

use crate::telemetry::moment::Moment;
use hapax_core::{Address, ErrorCode, Reply, TraceParent};
use hapax_raft::base::served::{Served, Stage, Timing};
use opentelemetry::trace::{Link, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use std::time::{Duration, UNIX_EPOCH};

/// Whether the caller records this call.
pub(super) fn is_sampled(served: &Served<'_>) -> bool {
    served.trace.is_some_and(|trace| trace.is_sampled()) && !served.address.is_some_and(Address::is_reserved)
}

/// The number of spans of a call.
pub(super) fn span_count(timing: &Timing) -> u64 {
    parts(timing).fold(1, |count, _| count + 1)
}

/// The name and time (µs) of each part that a call passed. A call is held once its record is known.
fn parts(timing: &Timing) -> impl Iterator<Item = (&'static str, u32)> {
    let with_held = move |stage: Stage| {
        [(stage.name(), timing.of(stage)), ("held", if stage == Stage::Load { timing.held_us } else { 0 })]
    };
    Stage::ALL.into_iter().flat_map(with_held).filter(|(_, us)| *us > 0)
}

/// What the spans of a call are made from.
pub(super) struct SampledCall {
    parent: TraceParent,
    trace_state: Option<String>,
    verb: &'static str,
    shard: u32,
    /// [`Address::pair_bytes`]; `None` for a listing.
    pair: Option<Box<[u8]>>,
    reply: &'static str,
    /// In policy mode `observe`: what `enforce` would have answered.
    would: Option<&'static str>,
    attempt: Option<u32>,
    /// The code of an error, and whether it is definite.
    error: Option<(ErrorCode, bool)>,
    /// The trace of the run that is replayed.
    first_run: Option<TraceParent>,
    answered_ms: u64,
    pub(super) timing: Timing,
}

impl SampledCall {
    /// `None` for a call without a trace.
    pub(super) fn of(served: &Served<'_>, now: Moment) -> Option<Self> {
        let reply = &served.answer.reply;
        let mut call = Self {
            parent: served.trace?,
            trace_state: served.trace_state.map(str::to_owned),
            verb: served.verb,
            shard: served.shard,
            pair: served.address.map(|address| address.pair_bytes().into()),
            reply: reply.name(),
            would: None,
            attempt: None,
            error: None,
            first_run: None,
            answered_ms: now.wall_ms,
            timing: served.timing,
        };
        match reply {
            Reply::Granted(granted) => {
                call.attempt = Some(granted.attempt);
                call.would = granted.shadow_of.as_deref().map(Reply::name);
            }
            Reply::Replayed(replayed) => {
                call.attempt = Some(replayed.attempt);
                call.first_run = replayed.first_trace.as_ref().and_then(|it| TraceParent::parse(it.as_str()));
            }
            Reply::InFlight(running) => call.attempt = Some(running.attempt),
            Reply::InDoubt(doubt) => call.attempt = Some(doubt.attempt),
            Reply::Error(refusal) => call.error = Some((refusal.code, refusal.definite)),
            _ => {}
        }
        Some(call)
    }

    /// The call's span, then its children. `random` gives their ids.
    pub(super) fn spans(&self, scope: &InstrumentationScope, random: &impl Fn() -> u64) -> Vec<SpanData> {
        let state: TraceState = self.trace_state.as_ref().and_then(|it| it.parse().ok()).unwrap_or_default();
        let span = |name: &str, parent_span_id, start: Duration, us: u64| SpanData {
            span_context: context(self.parent, random().max(1).to_be_bytes(), false, state.clone()),
            parent_span_id,
            parent_span_is_remote: false,
            span_kind: SpanKind::Internal,
            name: format!("hapax.{name}").into(),
            start_time: UNIX_EPOCH + start,
            end_time: UNIX_EPOCH + start + Duration::from_micros(us),
            attributes: Vec::new(),
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: SpanLinks::default(),
            status: Status::Unset,
            instrumentation_scope: scope.clone(),
        };
        let total_us = self.timing.total_us();
        let mut start =
            Duration::from_millis(self.answered_ms).saturating_sub(Duration::from_micros(total_us));
        let mut whole = SpanData {
            parent_span_is_remote: true,
            span_kind: SpanKind::Server,
            attributes: self.attributes(),
            status: self.status(),
            ..span(self.verb, SpanId::from_bytes(self.parent.span_id()), start, total_us)
        };
        let link =
            |first: TraceParent| Link::with_context(context(first, first.span_id(), true, TraceState::NONE));
        whole.links.links.extend(self.first_run.map(link));
        let id = whole.span_context.span_id();
        let mut spans = vec![whole];
        for (name, us) in parts(&self.timing) {
            spans.push(span(name, id, start, us.into()));
            start += Duration::from_micros(us.into());
        }
        spans
    }

    fn attributes(&self) -> Vec<KeyValue> {
        let mut attributes = vec![
            KeyValue::new("hapax.reply", self.reply),
            KeyValue::new("hapax.shard", i64::from(self.shard)),
        ];
        if let Some((tenant, operation)) = self.pair.as_deref().and_then(Address::pair_of) {
            attributes
                .push(KeyValue::new("hapax.tenant", hapax_core::caller_hash::hide(tenant).into_owned()));
            attributes.push(KeyValue::new("hapax.operation", operation.to_owned()));
        }
        attributes.extend(self.attempt.map(|attempt| KeyValue::new("hapax.attempt", i64::from(attempt))));
        attributes.extend(self.would.map(|reply| KeyValue::new("hapax.would", reply)));
        if let Some((code, definite)) = self.error {
            attributes.push(KeyValue::new("error.type", code.name()));
            attributes.push(KeyValue::new("hapax.definite", definite));
        }
        attributes
    }

    fn status(&self) -> Status {
        match self.error {
            // The client follows the redirect: nothing has failed.
            None | Some((ErrorCode::NotLeader, _)) => Status::Unset,
            Some((code, _)) => Status::error(code.name()),
        }
    }
}

/// A span in the trace of `parent`.
fn context(parent: TraceParent, span_id: [u8; 8], is_remote: bool, state: TraceState) -> SpanContext {
    let (trace_id, span_id) = (TraceId::from_bytes(parent.trace_id()), SpanId::from_bytes(span_id));
    SpanContext::new(trace_id, span_id, TraceFlags::new(parent.flags()), is_remote, state)
}
