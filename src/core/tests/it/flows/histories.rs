//! Random histories of one flow, judged by its effects.
//!
//! Attempts freeze, wake and die; calls come twice; effects fail and lose their answers; the code changes; an honest operator gives
//! verdicts; the cluster is restored, or fails over. The one assumption: a provider's call arrives within [`MARGIN`], or never.

use super::cluster::*;
use crate::world::outcome;
use hapax_core::flow::{Begin, FlowAsk, LookedUp, Next, Provider, StepCall, StepEnd, StepKind, StepReply};
use hapax_core::regions::RegionVerb;
use hapax_core::{LogTime, OutcomeClass, Reply, Revision, State, Token};
use proptest::prelude::RngExt as _;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, contextualize_config};
use std::collections::BTreeMap;

const MARGIN: u64 = AFTER / 2;
const KINDS: [(StepKind, Provider); 6] = [
    (StepKind::Transaction, PLAIN),
    (StepKind::Read, PLAIN),
    (StepKind::Step, PLAIN),
    (StepKind::Step, REPEAT),
    (StepKind::Step, LOOKUP),
    (StepKind::Step, BOTH),
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Loss {
    None,
    Restore,
    Failover,
}

/// A step of the program. A fallback runs only if the step before it has failed or was refused.
#[derive(Clone, Copy, Debug)]
struct Line {
    kind: StepKind,
    provider: Provider,
    is_fallback: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Phase {
    Ask(Option<LookedUp>),
    Run { allowed_at: u64 },
    LookUp,
}

#[derive(Clone, Debug)]
struct Attempt {
    token: Token,
    is_new_code: bool,
    line: usize,
    position: u32,
    end: Option<StepEnd>,
    phase: Phase,
    /// One digit for each line so far: whether it has succeeded.
    result: String,
    gives_up: bool,
}

struct History {
    rng: TestRng,
    loss: Loss,
    cluster: Cluster,
    backup: Cluster,
    revision: Option<Revision>,
    program: Vec<Line>,
    attempts: Vec<Attempt>,
    sent: Vec<StepCall>,
    effects: Vec<u32>,
    /// The rows and the providers' memories, by the name of their step: the outcome, and when it was saved.
    saved: BTreeMap<String, (bool, u64)>,
    is_calm: bool,
    has_lost: bool,
    /// Whether a caller has had the flow's result.
    has_ended: bool,
    log: Vec<String>,
}

fn name(line: usize, is_new_code: bool) -> String {
    format!("{}{line}", if is_new_code && line == 1 { "renamed" } else { "s" })
}

impl History {
    fn new(seed: u64, loss: Loss) -> Self {
        let mut rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed.to_le_bytes(); 4].concat());
        let line = |at| {
            let (kind, provider) = KINDS[rng.random_range(0..KINDS.len())];
            Line { kind, provider, is_fallback: at > 0 && rng.random_ratio(1, 3) }
        };
        let program: Vec<_> = (0..3).map(line).collect();
        let cluster = if loss == Loss::Failover { Cluster::with_regions() } else { Cluster::new() };
        Self {
            revision: rng.random_ratio(1, 4).then(|| Revision::new(7, None).unwrap()),
            rng,
            loss,
            backup: cluster.clone(),
            cluster,
            effects: vec![0; program.len()],
            log: vec![format!("seed {seed}, {loss:?}: {program:?}")],
            program,
            attempts: Vec::new(),
            sent: Vec::new(),
            saved: BTreeMap::new(),
            is_calm: false,
            has_lost: false,
            has_ended: false,
        }
    }

    fn happens(&mut self, one_in: u32) -> bool {
        !self.is_calm && self.rng.random_ratio(1, one_in)
    }

    fn note(&mut self, text: String) {
        self.log.push(format!("{}: {text}", self.cluster.now - START));
    }

    fn require(&self, holds: bool, what: &str) {
        assert!(holds, "{what}\n{}\n{:?}", self.log.join("\n"), self.cluster.record());
    }

    fn claim(&mut self, is_new_code: bool) {
        let seen = self.cluster.record().map(|it| it.token).filter(|_| self.happens(2));
        let reply = self.cluster.claim_with(Some(seen.map_or(FlowAsk::Steps, FlowAsk::Resume)), |ask| {
            (ask.revision, ask.first_sent) = (self.revision, Some(LogTime(START)));
        });
        self.note(format!("claim: {}", told(&reply)));
        if let Reply::Granted(granted) = reply {
            let (phase, result) = (Phase::Ask(None), String::new());
            self.attempts.push(Attempt {
                token: granted.token,
                is_new_code,
                line: 0,
                position: 0,
                end: None,
                phase,
                result,
                gives_up: false,
            });
        }
    }

    /// Another request must never get in beside a flow that has had an effect.
    fn intrude(&mut self) {
        let revision = self.revision.map(|_| Revision::new(8, None).unwrap());
        let is_unfinished =
            self.cluster.record().is_some_and(|it| it.state.kind() != hapax_core::StateKind::Completed);
        let reply = self
            .cluster
            .clone()
            .claim_with(None, |ask| (ask.revision, ask.first_sent) = (revision, Some(LogTime(START))));
        let has_effect = self.effects.iter().any(|count| *count > 0);
        self.require(
            !(is_unfinished && has_effect && !self.has_lost && matches!(reply, Reply::Granted(_))),
            "another claim was granted",
        );
    }

    /// Moves an attempt by one call or effect. Returns it unless it is over.
    fn advance(&mut self, mut it: Attempt) -> Option<Attempt> {
        match it.phase {
            Phase::Ask(looked_up) => return self.ask(it, looked_up),
            Phase::LookUp if self.happens(5) => it.phase = Phase::Ask(Some(LookedUp::Unknown)),
            Phase::LookUp if self.effects[it.line] == 0 => it.phase = Phase::Ask(Some(LookedUp::Nothing)),
            Phase::LookUp => self.pass(&mut it, ok("1"), true),
            Phase::Run { allowed_at } => {
                let end = self.run(&it, allowed_at);
                let has_succeeded =
                    matches!(&end, Some(StepEnd::Outcome(it)) if it.class == OutcomeClass::Success);
                it.gives_up = !matches!(end, Some(StepEnd::Outcome(_))) && self.happens(2);
                self.pass(&mut it, end, has_succeeded);
            }
        }
        Some(it)
    }

    fn pass(&self, it: &mut Attempt, end: Option<StepEnd>, has_succeeded: bool) {
        it.result.push(if has_succeeded { '1' } else { '0' });
        (it.line, it.position, it.end, it.phase) = (it.line + 1, it.position + 1, end, Phase::Ask(None));
        if has_succeeded && self.program.get(it.line).is_some_and(|line| line.is_fallback) {
            it.result.push('0');
            it.line += 1;
        }
    }

    fn ask(&mut self, mut it: Attempt, looked_up: Option<LookedUp>) -> Option<Attempt> {
        let next = match self.program.get(it.line) {
            _ if it.gives_up => release(),
            Some(line) => Next::Begin(Begin {
                looked_up,
                ..reached(&name(it.line, it.is_new_code), line.kind, line.provider)
            }),
            None => finish(OutcomeClass::Success, &it.result, false),
        };
        let call = StepCall { token: it.token, position: it.position, end: it.end.clone(), next };
        let reply = self.cluster.send(step_ask(call.clone()));
        self.note(format!("{} at line {} {looked_up:?}: {}", it.token, it.line, told(&reply)));
        self.sent.push(call);
        self.has_ended |= matches!(reply, Reply::Completed(_));
        if self.happens(8) {
            return Some(it);
        }

        let Reply::Step(reply) = reply else { return None };
        it.end = None;
        match *reply {
            StepReply::Run(_) => it.phase = Phase::Run { allowed_at: self.cluster.now },
            StepReply::LookUp(_) => it.phase = Phase::LookUp,
            StepReply::Replay(stored) => self.pass(&mut it, None, stored.class == OutcomeClass::Success),
            StepReply::Fail(_) => self.pass(&mut it, None, false),
            StepReply::Arguments(_) => unreachable!(),
        }
        Some(it)
    }

    /// Makes the call of a step. Returns what its caller learns.
    fn run(&mut self, it: &Attempt, allowed_at: u64) -> Option<StepEnd> {
        let (line, now, name) = (self.program[it.line], self.cluster.now, name(it.line, it.is_new_code));
        if line.provider != PLAIN && now > allowed_at + MARGIN {
            return None;
        }
        if self.happens(5) {
            return if self.happens(2) { nothing() } else { None };
        }

        let is_transaction = line.kind == StepKind::Transaction;
        let kept = self
            .saved
            .get(&name)
            .filter(|(_, at)| is_transaction || now <= at + WINDOW + MARGIN)
            .map(|it| it.0);
        let has_succeeded = kept.unwrap_or_else(|| !self.happens(4));
        if kept.is_none() && line.kind != StepKind::Read {
            self.effects[it.line] += u32::from(has_succeeded);
            if is_transaction || line.provider.repeat_within_ms.is_some() {
                self.saved.insert(name, (has_succeeded, now));
            }
        }
        self.note(format!("{} runs line {}: {has_succeeded}, saved {kept:?}", it.token, it.line));
        (if has_succeeded { ok("1") } else { refused() }).filter(|_| !self.happens(4))
    }

    /// An honest operator, who first stops all attempts.
    fn decide(&mut self) {
        let Some(record) = self.cluster.record() else { return };
        if let Some(run) = record.conflicts().and_then(|it| it.losers.first()).filter(|_| self.is_calm) {
            let pair = self.cluster.regions.as_mut().unwrap();
            let home = pair.home;
            pair[home].apply(RegionVerb::Acknowledge(run.token).on(crate::world::address()));
            return;
        }
        let (State::InDoubt(_), Some(flow)) = (&record.state, &record.flow) else { return };
        self.attempts.clear();
        self.cluster.wait(MARGIN + 1);

        let step = flow.steps.last().filter(|_| flow.is_step_in_doubt);
        let line =
            step.map(|it| it.name.as_str().trim_start_matches(char::is_alphabetic).parse::<usize>().unwrap());
        let needless = line.is_some_and(|line| {
            self.program[line].kind != StepKind::Step || self.program[line].provider.lookup_after_ms.is_some()
        });
        self.require(!needless && (step.is_some() || self.has_lost), "a needless doubt");

        let mut reply = Reply::NotInDoubt;
        if let Some((step, line)) = step.zip(line) {
            reply = self.cluster.resolve(
                Some(step.name.as_str()),
                (self.effects[line] > 0).then(|| outcome(OutcomeClass::Success, "1")),
            );
            if reply == Reply::Resolved && self.effects[line] == 0 {
                self.saved.remove(step.name.as_str());
            }
        }
        if reply != Reply::Resolved {
            // A lost run may have taken any branch that a failure or a read has led to.
            let has_branches = self.program.iter().any(|line| line.is_fallback);
            let ending = (self.has_ended || (has_branches && self.effects.iter().any(|count| *count > 0)))
                .then(|| outcome(OutcomeClass::Rejected, "ended"));
            reply = self.cluster.resolve(None, ending);
        }
        self.note(format!("verdict on {line:?}: {}", told(&reply)));
    }

    fn lose(&mut self) {
        let (choice, now) = (self.rng.random_range(0..5), self.cluster.now);
        self.note(format!("loss {choice}"));
        match (&mut self.cluster.regions, self.loss) {
            (None, Loss::Restore) if choice < 3 => self.backup = self.cluster.clone(),
            (None, Loss::Restore) => {
                self.cluster.restore(&self.backup);
                self.has_lost = true;
            }
            (Some(pair), _) => {
                let (home, has_gap) = (pair.home, pair[pair.home].route.gap.is_some());
                match choice {
                    0 if has_gap => drop(pair.heal()),
                    0 => pair.hand_over(),
                    1 | 2 if !has_gap => drop(pair.ship(home)),
                    3 if !has_gap && now > START => {
                        self.cluster.fail_over();
                        self.has_lost = true;
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }

    fn judge(&self) {
        self.require(self.effects.iter().all(|count| *count <= 1), "an effect happened twice");
        let is_read = |at: usize| self.program[at].kind == StepKind::Read;
        let has_both = (1..self.program.len())
            .any(|at| self.program[at].is_fallback && self.effects[at] + self.effects[at - 1] > 1);
        self.require(!has_both, "a step and its fallback both happened");

        if let Some(State::Completed(done)) = self.cluster.record().map(|it| it.state)
            && done.outcome.class == OutcomeClass::Success
        {
            let digits = done.outcome.result.kept().unwrap().as_slice().to_vec();
            let is_true = (0..self.program.len())
                .all(|at| is_read(at) || u32::from(digits[at] == b'1') == self.effects[at]);
            self.require(is_true, "the result does not tell what happened");
        }
    }

    fn play(mut self) -> bool {
        for _ in 0..60 {
            match self.rng.random_range(0..20) {
                0..=2 => {
                    let is_new_code = self.loss == Loss::None && self.happens(5);
                    self.claim(is_new_code);
                }
                3 | 4 => {
                    let spans = [1, LEASE / 2, LEASE, LEASE, AFTER, WINDOW / 2];
                    let span = spans[self.rng.random_range(0..spans.len())];
                    self.cluster.wait(span);
                }
                5 if !self.sent.is_empty() => {
                    let call = self.sent[self.rng.random_range(0..self.sent.len())].clone();
                    self.note(format!("again: {call:?}"));
                    self.cluster.send(step_ask(call));
                }
                6 if self.happens(2) => self.decide(),
                7 => self.intrude(),
                8 | 9 if self.loss != Loss::None => self.lose(),
                _ if !self.attempts.is_empty() => {
                    let attempt = self.attempts.swap_remove(self.rng.random_range(0..self.attempts.len()));
                    let advanced = self.advance(attempt);
                    self.attempts.extend(advanced);
                }
                _ => {}
            }
            self.judge();
        }
        self.finish()
    }

    /// Without faults, the flow ends. Returns whether a later attempt has finished what an earlier one began.
    fn finish(mut self) -> bool {
        let had_effect = self.effects.iter().any(|count| *count > 0);
        self.is_calm = true;
        self.attempts.clear();
        if let Some(pair) = &mut self.cluster.regions {
            pair.heal();
        }
        for round in 0..20 {
            if let Some(record) = self.cluster.record().filter(|it| matches!(it.state, State::Completed(_))) {
                return had_effect && record.attempt > 1;
            }
            self.cluster.wait(AFTER + LEASE);
            self.decide();
            self.claim(self.loss == Loss::None && round % 2 == 1);
            while let Some(attempt) = self.attempts.pop() {
                let advanced = self.advance(attempt);
                self.attempts.extend(advanced);
                self.judge();
            }
        }
        self.require(false, "the flow never ends");
        false
    }
}

fn play(loss: Loss) {
    let seeds = u64::from(contextualize_config(Config::with_cases(1_500)).cases);
    // With these, two homes have journals that contradict each other, and a refusal or an outcome comes after a lost repeat.
    let resumed =
        (0..seeds).chain([4528, 11966, 17314]).filter(|seed| History::new(*seed, loss).play()).count();
    assert!(resumed as u64 > seeds / 10, "only {resumed} flows were finished by a later attempt");
}

#[test]
fn no_effect_happens_twice_and_each_flow_ends() {
    play(Loss::None);
}

#[test]
fn the_same_with_restores() {
    play(Loss::Restore);
}

#[test]
fn the_same_with_handovers_and_failovers() {
    play(Loss::Failover);
}
