//! The headers of W3C Trace Context.

use axum::http::HeaderMap;
use hapax_core::TraceParent;

/// What the standard asks everyone to pass on.
const STATE_BYTES_MAX: usize = 512;

/// The trace of a request.
#[derive(Clone, Default)]
pub(super) struct TraceContext {
    /// One that is invalid or repeated counts as absent.
    pub(super) parent: Option<TraceParent>,
    /// The first members of `tracestate` that fit, if the caller records the trace.
    pub(super) state: Option<String>,
}

impl TraceContext {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let mut values = headers.get_all("traceparent").iter();
        let (Some(only), None) = (values.next(), values.next()) else { return Self::default() };
        let parent = only.to_str().ok().and_then(TraceParent::parse);
        Self { parent, state: parent.filter(|it| it.is_sampled()).and_then(|_| state_in(headers)) }
    }
}

fn state_in(headers: &HeaderMap) -> Option<String> {
    let lines = headers.get_all("tracestate").iter().filter_map(|line| line.to_str().ok());
    let members = lines.flat_map(|line| line.split(',')).map(str::trim).filter(|it| !it.is_empty());
    let mut bytes = 0;
    let fits = |member: &&str| {
        bytes += member.len() + 1;
        bytes <= STATE_BYTES_MAX + 1
    };
    Some(members.take_while(fits).collect::<Vec<_>>().join(",")).filter(|it| !it.is_empty())
}
