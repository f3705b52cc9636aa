//! Which trace a call belongs to.
//!
//! Contract: the first of these that exists is sent with every copy of a call: the trace text of a claim, if it is a
//! valid `traceparent`; the trace of [`Client::with_trace`]; with the feature `otel`, the current OpenTelemetry span.
//! An execution decides once, when it begins, because its later calls are made by other tasks.

use crate::client::Client;
use hapax_core::{Trace, TraceParent};

/// Where a client's calls take their trace from.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TraceSource {
    /// The span that is current when a call begins.
    Current,
    /// This trace, or none.
    Fixed(Option<TraceParent>),
}

impl Client {
    /// The same client, whose calls are part of a trace; with `None`, of no trace. Nodes that export spans report each
    /// call as a child of `parent`, and a record keeps the trace of its first run.
    ///
    /// With the cargo feature `otel`, calls belong to the current OpenTelemetry span without this.
    ///
    /// ```no_run
    /// use hapax_client::{Client, TraceParent};
    /// # fn example(client: Client, header: &str) {
    /// // `header` is the value of a W3C `traceparent` header. An invalid one means no trace.
    /// let client = client.with_trace(TraceParent::parse(header));
    /// # }
    /// ```
    #[must_use]
    pub fn with_trace(&self, parent: impl Into<Option<TraceParent>>) -> Self {
        let mut client = self.clone();
        client.trace = TraceSource::Fixed(parent.into());
        client
    }
}

impl TraceSource {
    /// The trace of a call that begins now. `text` is the trace text of a claim.
    pub(crate) fn parent(self, text: Option<&Trace>) -> Option<TraceParent> {
        text.and_then(|text| TraceParent::parse(text.as_str())).or_else(|| match self {
            Self::Current => current(),
            Self::Fixed(parent) => parent,
        })
    }
}

#[cfg(feature = "otel")]
fn current() -> Option<TraceParent> {
    use opentelemetry::trace::TraceContextExt as _;
    opentelemetry::Context::map_current(|context| {
        let span = context.has_active_span().then(|| context.span())?;
        let ids = span.span_context();
        TraceParent::new(ids.trace_id().to_bytes(), ids.span_id().to_bytes(), ids.trace_flags().to_u8())
    })
}

#[cfg(not(feature = "otel"))]
fn current() -> Option<TraceParent> {
    None
}

/// `task` in the caller's `tracing` span and OpenTelemetry context, for running it apart from the caller.
pub(crate) fn in_callers_span<F: Future>(task: F) -> impl Future<Output = F::Output> {
    let task = tracing::Instrument::in_current_span(task);
    #[cfg(feature = "otel")]
    let task = opentelemetry::context::FutureExt::with_current_context(task);
    task
}
