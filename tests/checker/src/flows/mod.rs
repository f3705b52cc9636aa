//! The model of a flow's journal, which judges its address in place of the replay.
//!
//! It reads the answers in the order of the log. What was answered counts as known. A call without an answer only excuses: it may
//! have taken effect before any answer that came after its sending. The rules have the numbers of `docs/internals/flows.md`.

mod journal;
mod lease;

use crate::history::{Call, Operation, Reply, Step};
use crate::index::{Group, Index};
use crate::report::Report;
use crate::violation::{Tier, Violation, brief};
use journal::Journal;

/// The rule that an answer breaks, and how.
type Judged = Result<(), (&'static str, &'static str)>;

/// Judges each address that has had a flow, up to its first wrong answer.
pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for group in index.groups.iter().filter(|group| index.flows.contains(group.address)) {
        let mut answers: Vec<&Operation> = group.answers().map(|(operation, _)| operation).collect();
        answers.sort_by_key(|operation| index.place(operation));

        let mut journal = Journal::default();
        let wrong = answers.into_iter().find_map(|operation| {
            Some((operation, journal.take(&Answer::new(index, group, operation)).err()?))
        });
        if let Some((operation, (rule, what))) = wrong {
            let (about, what) = (group.address.to_string(), format!("{what}: {}", brief(operation)));
            report.add(Violation { tier: Tier::Witness, rule, about, operations: vec![operation.id], what });
        }
    }
}

/// An answered call, and what may have taken effect up to it.
struct Answer<'h> {
    operation: &'h Operation,
    time_ms: u64,
    /// This call, those that stand before it in the log, and those without an answer that were sent before it returned.
    earlier: Vec<&'h Operation>,
}

impl<'h> Answer<'h> {
    fn new(index: &Index<'h>, group: &Group<'h>, operation: &'h Operation) -> Self {
        let is_earlier = |other: &&Operation| match other.is_success() {
            true => index.place(other) <= index.place(operation),
            false => other.is_indefinite() && Some(other.invoke_us) <= operation.return_us,
        };
        Self { operation, time_ms: time_ms(operation), earlier: group.calls().filter(is_earlier).collect() }
    }

    /// The earlier calls of holders.
    fn steps(&self) -> impl Iterator<Item = (&'h Operation, &'h Step)> {
        self.earlier
            .iter()
            .filter_map(|it| if let Call::Step(step) = &it.call { Some((*it, &**step)) } else { None })
    }

    /// Whether a call of this holder may have taken effect at a time that nobody knows.
    fn has_unanswered_step(&self, token: u64) -> bool {
        self.steps().any(|(operation, step)| step.token == token && operation.is_indefinite())
    }

    /// Whether the flow may have ended, so that another one may have its address.
    fn may_have_ended(&self) -> bool {
        self.earlier.iter().any(|it| {
            let ends = match &it.call {
                Call::Step(step) => matches!(step.next, crate::history::Next::Complete(_)),
                Call::ResolveFlow(verdict) => verdict.step.is_none() && verdict.outcome.is_some(),
                call => matches!(call, Call::Forget(_)),
            };
            ends && may_have_changed(it)
        })
    }
}

/// Whether a completion, a verdict or a forget may have done what it asked for.
fn may_have_changed(operation: &Operation) -> bool {
    operation.is_indefinite()
        || matches!(operation.reply, Reply::Completed { .. } | Reply::Resolved | Reply::Forgotten)
}

fn time_ms(operation: &Operation) -> u64 {
    operation.witness.map_or(0, |witness| witness.log_time_ms)
}

/// Breaks a rule unless something holds.
fn require(holds: bool, rule: &'static str, otherwise: &'static str) -> Judged {
    if holds { Ok(()) } else { Err((rule, otherwise)) }
}
