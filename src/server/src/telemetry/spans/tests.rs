//! The shape of spans, and the limits of the queue.

use super::call::{SampledCall, is_sampled};
use super::queue::{QUEUED_SPANS, Queue, SPANS_PER_SECOND};
use super::*;
use hapax_core::facts::Facts;
use hapax_core::{Address, Answer, ErrorCode, Principal, Refusal, Reply, TraceParent};
use hapax_raft::base::served::Timing;
use opentelemetry::trace::{SpanId, Status};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_sdk::trace::SpanData;
use std::cell::Cell;
use std::time::UNIX_EPOCH;

/// A call that is held, and passes three stages: five spans.
const TIMING: Timing = Timing { stages_us: [10, 0, 0, 2000, 30, 0], held_us: 500, is_write: true };

/// What a `Served` borrows.
struct Call(Address, Answer, Principal);

impl Call {
    fn answered(reply: Reply) -> Self {
        let address = hapax_client::address("acme", "charge", "secret-key").unwrap();
        Self(address, Answer { reply, witness: None }, Principal::default())
    }

    fn served(&self, flags: u8) -> Served<'_> {
        Served {
            shard: 3,
            verb: "claim",
            address: Some(&self.0),
            address_hash: 0,
            claim: None,
            token: None,
            answer: &self.1,
            facts: Facts::default(),
            stopped_duplicate: false,
            is_dry_run: false,
            principal: &self.2,
            from: None,
            trace: TraceParent::new([1; 16], [2; 8], flags),
            trace_state: None,
            timing: TIMING,
        }
    }

    fn spans(&self) -> Vec<SpanData> {
        let ids = Cell::new(0);
        let call = SampledCall::of(&self.served(1), at(10)).unwrap();
        call.spans(&InstrumentationScope::default(), &|| ids.replace(ids.get() + 2))
    }
}

fn at(ms: u64) -> Moment {
    Moment { wall_ms: ms, steady_ms: ms }
}

#[test]
fn the_children_fill_the_call_which_ends_with_its_answer() {
    let spans = Call::answered(Reply::TooOld).spans();
    let us = |span: &SpanData| {
        [span.start_time, span.end_time].map(|time| time.duration_since(UNIX_EPOCH).unwrap().as_micros())
    };
    let expected = [
        ("hapax.claim", [7460, 10_000]),
        ("hapax.queue", [7460, 7470]),
        ("hapax.held", [7470, 7970]),
        ("hapax.replicate", [7970, 9970]),
        ("hapax.apply", [9970, 10_000]),
    ];
    assert_eq!(spans.iter().map(|span| (&*span.name, us(span))).collect::<Vec<_>>(), expected);
    assert_eq!(spans[0].parent_span_id, SpanId::from_bytes([2; 8]));
    assert!(spans[1..].iter().all(|span| span.parent_span_id == spans[0].span_context.span_id()));
    assert!(spans.iter().all(|span| span.span_context.is_valid()), "also with a random number of 0");
}

#[test]
fn an_error_shows_its_code_and_not_its_text_and_a_redirect_is_no_failure() {
    let refused = |code| Call::answered(Reply::Error(Refusal::indefinite(code, "secret-key"))).spans();
    let spans = refused(ErrorCode::Deadline);
    assert_eq!(spans[0].status, Status::error("deadline"));
    for attribute in [KeyValue::new("error.type", "deadline"), KeyValue::new("hapax.definite", false)] {
        assert!(spans[0].attributes.contains(&attribute), "{attribute:?}");
    }
    assert!(!format!("{spans:?}").contains("secret"));
    assert_eq!(refused(ErrorCode::NotLeader)[0].status, Status::Unset);
}

#[test]
fn only_what_the_caller_sampled_counts() {
    let call = Call::answered(Reply::TooOld);
    assert!(is_sampled(&call.served(1)) && is_sampled(&call.served(3)));
    assert!(!is_sampled(&call.served(2)) && !is_sampled(&Served { trace: None, ..call.served(1) }));
}

#[test]
fn spans_above_either_limit_are_counted_and_calls_stay_whole() {
    let (call, mut queue) = (Call::answered(Reply::TooOld), Queue::default());
    for second in 0..5 {
        (0..210).for_each(|_| queue.offer(&call.served(1), at(second * 1000 + 999)));
        if second == 1 {
            queue.offer(&call.served(1), at(999));
            assert_eq!(
                queue.counts.over_rate,
                2 * (1050 - SPANS_PER_SECOND) + 5,
                "a late reading is no new second"
            );
        }
    }
    assert_eq!(queue.pop(12).len(), 2);
    let queued = 10 + 5 * queue.pop(u64::MAX).len() as u64;
    assert_eq!(queued, QUEUED_SPANS / 5 * 5);
    assert_eq!(queued + queue.counts.over_rate + queue.counts.over_queue, 5 * 1050 + 5);
    queue.offer(&call.served(1), at(5000));
    assert_eq!(queue.pop(u64::MAX).len(), 1, "there is room again");
}

#[tokio::test]
async fn without_an_endpoint_nothing_is_queued() {
    let spans = Spans::start(&TracingSection::default(), "node-1", &Env::real());
    spans.take(&[Call::answered(Reply::TooOld).served(1)], at(0));
    assert!(spans.export.is_none() && spans.queue.lock().is_empty());
}
