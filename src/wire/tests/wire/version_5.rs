//! Samples of the calls that version 5 has added.

use crate::samples::{address, forward};
use hapax_core::request::ResolveAsk;
use hapax_core::seen_doubt::{IfUnchanged, SeenDoubt};
use hapax_core::{Ask, LogTime, Reason};
use hapax_wire::peer::Forward;

pub(crate) fn resolve_seen() -> (&'static str, Ask) {
    let reason = Reason::new("no answer").unwrap();
    let seen = SeenDoubt { since: LogTime(9), evidence: Some((true, Some(reason.clone()))) };
    let resolve =
        ResolveAsk { address: address(), token: 7.into(), outcome: None, retention_ms: None, reason };
    ("resolve_seen", Ask::ResolveSeen(Box::new(IfUnchanged { resolve, seen })))
}

pub(crate) fn forward_trace_state() -> Forward {
    let mut forward = forward();
    forward.calls[0].from = Some([10, 0, 3, 7].into());
    forward.calls[0].trace_state = Some("shop=1".to_owned());
    forward
}
