//! Flows: work with several effects, whose record keeps a journal of its steps.
//!
//! Contract: the journal alone decides whether a step may run. A record's state only shows why a flow stands still, so no state
//! can make an open step run again. `docs/internals/flows.md` has the rules F1 to F13.
//!
//! Reading order: `journal` (what a record keeps), `calls` (what holders, workers and operators send), `replies`, `step_key`; then
//! `verbs/step.rs`, `verbs/begin_step.rs`, `verbs/claim_flow.rs` and `verbs/resolve_flow.rs`; and `regions/flows.rs` for losses.

mod calls;
mod journal;
mod replies;
mod step_key;

pub use calls::{
    Begin, Finish, FlowAsk, FlowClaim, FlowVerdict, FlowsAsk, LookedUp, Next, Step, StepAsk, StepCall,
    StepEnd, Stop,
};
pub use journal::{Entry, EntryState, Flow, Form, Moment, OpenStep, Provider, Resumed, StepKind, Turn};
pub use replies::{EntryView, FlowGrant, FlowView, StepReply, StepStatus, Stopped};
pub use step_key::StepKey;

/// The first command format that has flows.
pub const FORMAT: u8 = 5;

/// Whether a checkpoint is that of a request which has called flows. They have records of their own, so its holder cannot vouch
/// that nothing happened.
#[must_use]
pub fn names_flows(checkpoint: &crate::Blob) -> bool {
    checkpoint.as_slice().starts_with(br#"{"hapax_flows""#)
}
