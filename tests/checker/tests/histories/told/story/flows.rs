//! The lines about flows.
//!
//! - `claim n1 flow`, or a worker's `claim n1 resume`.
//! - `step T1 at N [r1 | nothing] NEXT`: the holder has passed N steps, of which the last has ended so. NEXT is `release`,
//!   `complete r1`, or `begin NAME [read | transaction] [within MS] [after MS] [not_found]`.
//! - its replies: `run`, `look_up`, each with `key NAME` for another key than the step's; `replay r1`; `fail`.
//! - `verdict T1 [on NAME] [r1]`.

use super::{Teller, number};
use hapax_checker::history::*;

fn after<'a>(words: &[&'a str], word: &str) -> Option<&'a str> {
    words.iter().skip_while(|it| **it != word).nth(1).copied()
}

impl Teller {
    pub(super) fn step(&self, address: Name, words: &[&str]) -> Step {
        let next = words.iter().position(|word| ["begin", "complete", "release"].contains(word)).unwrap();
        let (ended, next) = words.split_at(next);
        let nothing = ended.contains(&"nothing").then_some(StepEnd::NothingHappened);
        Step {
            address,
            token: self.token(ended),
            position: u32::try_from(number(ended, "at").unwrap()).unwrap(),
            end: self.outcome(ended).map(StepEnd::Outcome).or(nothing),
            next: match next[0] {
                "begin" => Next::Begin(Begin {
                    name: next[1].into(),
                    kind: match next.get(2) {
                        Some(&"read") => StepKind::Read,
                        Some(&"transaction") => StepKind::Transaction,
                        _ => StepKind::Step,
                    },
                    repeat_within_ms: number(next, "within"),
                    lookup_after_ms: number(next, "after"),
                    has_found_nothing: next.contains(&"not_found"),
                }),
                "complete" => Next::Complete(self.outcome(next).unwrap()),
                _ => Next::Release,
            },
        }
    }

    pub(super) fn verdict(&self, address: Name, words: &[&str]) -> ResolveFlow {
        let step = after(words, "on").map(Name::from);
        ResolveFlow { address, token: self.token(words), step, outcome: self.outcome(words) }
    }

    pub(super) fn step_reply(&self, words: &[&str], call: &Call) -> StepReply {
        let Call::Step(step) = call else { panic!("the reply of a step to another verb") };
        let key = Hash16::of(after(words, "key").unwrap_or(step.begin().unwrap().name.as_str()).as_bytes());
        match words[0] {
            "run" => StepReply::Run(key),
            "look_up" => StepReply::LookUp(key),
            "replay" => StepReply::Replay(self.outcome(words).unwrap()),
            _ => StepReply::Fail,
        }
    }
}
