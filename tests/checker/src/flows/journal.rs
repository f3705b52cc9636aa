//! What the answers so far say of a flow's journal, and whether the next answer fits.

use super::lease::Lease;
use super::{Answer, Judged, may_have_changed, require};
use crate::history::{Begin, Call, Claim, FlowClaim, Granted, Hash16, Next, Outcome, Reply, StateKind};
use crate::history::{Step, StepEnd, StepKind, StepReply};

/// The steps that an answer has named. All but the last one have ended.
#[derive(Debug, Default)]
pub(super) struct Journal<'h> {
    /// The claim of its last grant to a caller.
    request: Option<&'h Claim>,
    entries: Vec<Entry<'h>>,
}

#[derive(Debug)]
struct Entry<'h> {
    begin: &'h Begin,
    key: Option<Hash16>,
    /// The tokens that were told to run it since it was last known not to have happened.
    runners: Vec<u64>,
    /// When the first of them was.
    first_ms: u64,
    /// What a later attempt was told; `Some(None)` is a failure.
    replayed: Option<Option<&'h Outcome>>,
}

impl<'h> Journal<'h> {
    /// Judges the next answer of the log, and notes what it says.
    pub(super) fn take(&mut self, answer: &Answer<'h>) -> Judged {
        match (&answer.operation.call, &answer.operation.reply) {
            (Call::Claim(claim), Reply::Granted(granted)) => self.grant(claim, granted, answer),
            (Call::Step(step), Reply::Step(reply)) => {
                let may_run = Lease::of(step.token, answer).may_run_at(answer.time_ms);
                require(may_run, "F1 lease", "a holder without a lease goes on")?;
                step.begin().map_or(Ok(()), |begin| self.reach(step, begin, reply, answer))
            }
            (Call::Step(step), Reply::Completed { .. }) => {
                let position = step.position as usize;
                let has_left_out = self.entries.len() > position + 1
                    || self.entries.get(position).is_some_and(|it| !it.may_be_void(position, answer));
                require(!has_left_out, "F10 order", "it completes before a step of its journal")?;
                self.pass(position, answer)
            }
            (Call::Claim(_), Reply::Replayed(replayed)) => {
                let is_its = |call: &Call| match call {
                    Call::Step(step) => matches!(&step.next, Next::Complete(it) if *it == replayed.outcome),
                    Call::ResolveFlow(it) => {
                        it.step.is_none() && it.outcome.as_ref() == Some(&replayed.outcome)
                    }
                    _ => false,
                };
                let was_sent = answer.earlier.iter().any(|it| may_have_changed(it) && is_its(&it.call));
                require(was_sent, "flow result", "an outcome with which nobody has ended it")
            }
            (Call::Get(_), Reply::State(view)) if self.is_unfinished(answer) => {
                let is_kept = matches!(view.state, StateKind::Claimed | StateKind::Open | StateKind::InDoubt);
                require(is_kept, "F11 unfinished", "an unfinished flow is gone")
            }
            _ => Ok(()),
        }
    }

    /// Whether it has begun an effect, and cannot have ended.
    fn is_unfinished(&self, answer: &Answer<'_>) -> bool {
        self.entries.iter().any(|it| it.begin.kind != StepKind::Read) && !answer.may_have_ended()
    }

    fn grant(&mut self, claim: &'h Claim, granted: &Granted, answer: &Answer<'h>) -> Judged {
        let is_of_worker = claim.flow == Some(FlowClaim::Resume);
        require(!is_of_worker || granted.attempt > 1, "F11 unfinished", "a worker starts a flow anew")?;

        if self.is_unfinished(answer) {
            let is_same = |it: &Claim| (it.fingerprint, it.revision) == (claim.fingerprint, claim.revision);
            let fits = is_of_worker || (claim.flow.is_some() && self.request.is_none_or(is_same));
            require(fits, "F11 unfinished", "another request, revision or form gets an unfinished flow")?;
        } else if !granted.recovered && (!is_of_worker || answer.may_have_ended()) {
            // Reads alone are not kept.
            self.entries.clear();
        }
        if !is_of_worker {
            self.request = Some(claim);
        }
        Ok(())
    }

    /// An attempt has passed so many steps, and goes on.
    fn pass(&self, position: usize, answer: &Answer<'h>) -> Judged {
        let Some(last) = self.entries.last().filter(|_| position == self.entries.len()) else {
            return Ok(());
        };
        let has_ended =
            last.outcomes(position - 1, answer).next().is_some() || last.is_denied(position - 1, answer);
        require(has_ended || last.runners.is_empty(), "F7 open step", "it goes on past an open step")
    }

    fn reach(&mut self, step: &Step, begin: &'h Begin, reply: &'h StepReply, answer: &Answer<'h>) -> Judged {
        let (position, length) = (step.position as usize, self.entries.len());
        // The journal was cleared under a running holder only if the flow may have ended.
        if position > length {
            return require(answer.may_have_ended(), "F10 order", "a step behind the end of its journal");
        }
        self.pass(position, answer)?;

        let is_last = position + 1 >= length;
        let is_other = |it: &Entry<'_>| (&it.begin.name, it.begin.kind) != (&begin.name, begin.kind);
        if let Some(entry) = self.entries.get(position).filter(|it| is_other(it)) {
            require(
                is_last && entry.may_be_void(position, answer),
                "F10 order",
                "another step takes its place",
            )?;
            self.entries.pop();
        }
        if position == self.entries.len() {
            self.entries.push(Entry { begin, key: None, runners: Vec::new(), first_ms: 0, replayed: None });
        }

        if let StepReply::Run(key) | StepReply::LookUp(key) = reply {
            require(is_last, "F8 passed step", "a step is open again after the flow has gone past it")?;
            let is_own = self.entries[..position].iter().all(|it| it.key != Some(*key));
            let is_stable = *self.entries[position].key.get_or_insert(*key) == *key;
            require(is_own && is_stable, "step key", "its key is not its own alone")?;
        }

        let entry = &mut self.entries[position];
        match reply {
            StepReply::Run(_) => entry.run(step, begin, answer),
            StepReply::Replay(outcome) => {
                let was_sent = entry.outcomes(position, answer).any(|it| it == outcome);
                require(
                    was_sent && entry.replays(Some(outcome)),
                    "step result",
                    "another outcome than the step's",
                )
            }
            StepReply::Fail => {
                let is_denied = entry.runners.is_empty() || entry.is_denied(position, answer);
                require(
                    is_denied && entry.replays(None),
                    "step result",
                    "a failure of a step that may have happened",
                )
            }
            StepReply::LookUp(_) | StepReply::Arguments => Ok(()),
        }
    }
}

impl<'h> Entry<'h> {
    fn replays(&mut self, outcome: Option<&'h Outcome>) -> bool {
        *self.replayed.get_or_insert(outcome) == outcome
    }

    /// A holder is told to run it.
    fn run(&mut self, step: &Step, begin: &Begin, answer: &Answer<'h>) -> Judged {
        require(self.replayed.is_none(), "F8 passed step", "a step runs that has been replayed")?;
        if self.runners.contains(&step.token) {
            return Ok(());
        }

        let position = step.position as usize;
        if self.is_denied(position, answer) || self.was_not_found(position, answer) {
            self.runners.clear();
        }
        if self.runners.is_empty() {
            self.first_ms = answer.time_ms;
        } else if begin.kind == StepKind::Step {
            let is_exact = !answer.has_unanswered_step(step.token);
            let decided_ms = if is_exact { answer.time_ms } else { Lease::of(step.token, answer).granted_ms };
            let (rule, what) = match (begin.repeat_within_ms, begin.lookup_after_ms) {
                (Some(_), _) => ("F3 window", "a repeat after its window"),
                (None, Some(_)) => ("F9 lookup", "a repeat without a lookup that has waited"),
                (None, None) => ("F2 plain step", "a plain step runs twice"),
            };
            require(begin.repeat_within_ms.is_some_and(|ms| decided_ms <= self.first_ms + ms), rule, what)?;
        }
        self.runners.push(step.token);
        Ok(())
    }

    /// Whether nothing may have come of it, so that another step may take its place.
    fn may_be_void(&self, position: usize, answer: &Answer<'h>) -> bool {
        self.replayed.flatten().is_none()
            && (self.begin.kind == StepKind::Read
                || self.runners.is_empty()
                || self.is_denied(position, answer))
    }

    /// The outcomes that holders and verdicts may have given it.
    fn outcomes(&self, position: usize, answer: &Answer<'h>) -> impl Iterator<Item = &'h Outcome> {
        answer.earlier.iter().filter_map(move |operation| match &operation.call {
            Call::Step(step) if step.position as usize == position + 1 => match &step.end {
                Some(StepEnd::Outcome(outcome)) => Some(outcome),
                _ => None,
            },
            Call::ResolveFlow(it)
                if it.step.as_ref() == Some(&self.begin.name) && may_have_changed(operation) =>
            {
                it.outcome.as_ref()
            }
            _ => None,
        })
    }

    /// Whether a verdict, or the only attempt that ran it (F4), may have said that nothing happened.
    fn is_denied(&self, position: usize, answer: &Answer<'h>) -> bool {
        let Some(last) = self.runners.last().copied() else { return false };
        answer.earlier.iter().any(|operation| match &operation.call {
            Call::Step(step) => {
                (step.position as usize, &step.end) == (position + 1, &Some(StepEnd::NothingHappened))
                    && self.runners == [step.token]
            }
            Call::ResolveFlow(it) => {
                let denies = it.step.as_ref() == Some(&self.begin.name) && it.outcome.is_none();
                denies && it.token >= last && may_have_changed(operation)
            }
            _ => false,
        })
    }

    /// Whether a later attempt has waited long enough (F9), and found nothing.
    fn was_not_found(&self, position: usize, answer: &Answer<'h>) -> bool {
        let Some(last) = self.runners.last().copied() else { return false };
        let left_ms = Lease::of(last, answer).ended_from_ms();
        let has_waited = |token: u64, after_ms: u64| {
            answer.steps().any(|(operation, step)| {
                let is_asked =
                    matches!(&operation.reply, Reply::Step(it) if matches!(**it, StepReply::LookUp(_)));
                is_asked && step.token == token && super::time_ms(operation) >= left_ms + after_ms
            })
        };
        answer.steps().any(|(_, step)| {
            let begin = step.begin().filter(|it| it.has_found_nothing && step.position as usize == position);
            step.token > last
                && begin.and_then(|it| it.lookup_after_ms).is_some_and(|ms| has_waited(step.token, ms))
        })
    }
}
