//! A cluster that takes requests: one shard that can be restored, or two regions.

use crate::regions::pair::{EU, Pair, US};
use crate::world::{self, Map, address, fingerprint, outcome};
use hapax_core::command::FORMAT;
use hapax_core::flow::{
    Begin, Finish, FlowAsk, FlowVerdict, Next, Provider, StepAsk, StepCall, StepEnd, StepKind, StepReply,
    Stop,
};
use hapax_core::regions::{Gap, KnownGaps, RouteSettings};
use hapax_core::request::{ClaimAsk, ResolveAsk};
use hapax_core::{
    Ask, Batch, Blob, Fields, LogTime, Nonce, Outcome, OutcomeClass, Policies, Policy, PolicyTable, Prepared,
    Principal, ReadRights, Reason, Record, Reply, Request, ShardState, State, StepName, Token, Verb,
    WallTime, apply_batch, prepare_request,
};
use std::borrow::Cow;
use std::sync::Arc;

pub(super) const START: u64 = 1_800_000_000_000;
pub(super) const LEASE: u64 = 1_000;
pub(super) const WINDOW: u64 = 20_000;
pub(super) const AFTER: u64 = 5_000;
pub(super) const YEAR: u64 = 365 * 86_400_000;

pub(super) const PLAIN: Provider = Provider { repeat_within_ms: None, lookup_after_ms: None };
pub(super) const REPEAT: Provider = Provider { repeat_within_ms: Some(WINDOW), lookup_after_ms: None };
pub(super) const LOOKUP: Provider = Provider { repeat_within_ms: None, lookup_after_ms: Some(AFTER) };
pub(super) const BOTH: Provider = Provider { repeat_within_ms: Some(WINDOW), lookup_after_ms: Some(AFTER) };

#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) policy: Policy,
    pub(super) now: u64,
    /// How far the leader's wall clock is ahead of log time.
    pub(super) wall_ahead: u64,
    pub(super) client: &'static str,
    pub(super) reads: ReadRights,
    pub(super) regions: Option<Pair>,
    state: ShardState,
    records: Map,
    lost: Option<Gap>,
    nonces: u64,
}

impl Cluster {
    pub(super) fn new() -> Self {
        Self {
            policy: Policy { lease_ms: LEASE, ..Policy::default() },
            now: START,
            wall_ahead: 0,
            client: "shop",
            reads: ReadRights::CALLER,
            regions: None,
            state: ShardState::new(0, 0),
            records: Map::default(),
            lost: None,
            nonces: 0,
        }
    }

    pub(super) fn with_regions() -> Self {
        let mut pair =
            Pair::new(RouteSettings { max_skew_ms: 50, grace_ms: YEAR, ..RouteSettings::default() });
        (pair[EU].now, pair[US].now) = (LogTime(START), LogTime(START));
        Self { regions: Some(pair), ..Self::new() }
    }

    pub(super) fn wait(&mut self, ms: u64) {
        self.now += ms;
        self.regions.iter_mut().for_each(|pair| pair.wait(ms));
    }

    pub(super) fn fail_over(&mut self) {
        let pair = self.regions.as_mut().unwrap();
        pair.fail_over();
        self.now = pair[pair.home].now.0;
    }

    /// Goes back to a backup, as a restore does.
    pub(super) fn restore(&mut self, backup: &Self) {
        self.wait(1);
        let epoch = self.state.epoch + 1;
        self.state = ShardState { epoch, ..self.state };
        self.records = backup.records.clone();
        for record in self.records.0.values_mut() {
            if let State::Claimed(claimed) = &mut Arc::make_mut(record).state {
                claimed.marked |= !claimed.deadline.has_passed_at(LogTime(backup.now));
            }
        }
        self.lost = Some(Gap::assumed(WallTime(self.now), Token::of_grant(epoch, 0, 0).unwrap()).shown());
    }

    /// An operator has closed the gap as imported.
    pub(super) fn close_gap(&mut self) {
        self.lost = None;
    }

    pub(super) fn send(&mut self, ask: Ask) -> Reply {
        let policies =
            Policies::new(&PolicyTable { default: self.policy.clone(), rules: Vec::new() }).unwrap();
        let request = through_bytes(&Request { not_after: Some(LogTime(self.now + LEASE)), ask });
        let mut command = match prepare_request(
            &request,
            &Principal::new(self.client).unwrap(),
            self.reads,
            &policies,
            FORMAT,
        ) {
            Ok(Prepared::Command { command, .. }) => command,
            Err(refusal) => return Reply::Error(refusal),
            Ok(other) => panic!("{other:?}"),
        };

        let wall = WallTime(self.now + self.wall_ahead);
        match &mut command.verb {
            Verb::Step(step) => step.wall = wall,
            Verb::Claim(claim) => {
                claim.flow.iter_mut().for_each(|flow| flow.wall = wall);
                claim.gaps = self
                    .lost
                    .map(|lost| Box::new(KnownGaps { wall, lost: Some(lost), ..KnownGaps::default() }));
            }
            _ => {}
        }

        let command = through_bytes(&command);
        let reply = match &mut self.regions {
            Some(pair) => {
                let home = pair.home;
                pair[home].apply(command)
            }
            None => {
                let (batch, index) =
                    (Batch { time: LogTime(self.now), commands: vec![command] }, self.state.index + 1);
                apply_batch(&mut self.state, &batch, index, &mut self.records).unwrap().remove(0)
            }
        };
        self.record().iter().for_each(|record| drop(through_bytes(record)));
        through_bytes(&reply)
    }

    pub(super) fn stored(&self) -> Option<&Record> {
        self.records.0.get(&address()).map(Arc::as_ref)
    }

    pub(super) fn record(&self) -> Option<Record> {
        match &self.regions {
            Some(pair) => pair[pair.home].record(&address()),
            None => self.stored()?.settle(LogTime(self.now)).map(Cow::into_owned),
        }
    }

    pub(super) fn token(&self) -> Token {
        self.record().unwrap().token
    }

    pub(super) fn claim_with(&mut self, flow: Option<FlowAsk>, with: impl FnOnce(&mut ClaimAsk)) -> Reply {
        self.nonces += 1;
        let mut ask = ClaimAsk {
            address: address(),
            fingerprint: Some(fingerprint(1)),
            fields: Fields::default(),
            nonce: Nonce::try_from(u128::from(self.nonces).to_be_bytes()).unwrap(),
            lease_ms: None,
            wait_ms: 0,
            first_sent: None,
            label: None,
            trace: None,
            value: None,
            revision: None,
            mark: false,
            resumable: false,
            dated: None,
            is_lasting: false,
            holder: None,
            flow,
        };
        with(&mut ask);
        self.send(Ask::Claim(ask))
    }

    pub(super) fn claim(&mut self, flow: FlowAsk) -> Reply {
        self.claim_with(Some(flow), |_| ())
    }

    /// A new attempt at the flow.
    pub(super) fn grant(&mut self) -> Token {
        world::granted(&self.claim(FlowAsk::Steps)).token
    }

    pub(super) fn call(&mut self, token: Token, position: u32, end: Option<StepEnd>, next: Next) -> Reply {
        self.send(step_ask(StepCall { token, position, end, next }))
    }

    /// The same, with the reply in a few words.
    pub(super) fn step(&mut self, token: Token, position: u32, end: Option<StepEnd>, next: Next) -> String {
        told(&self.call(token, position, end, next))
    }

    pub(super) fn resolve(&mut self, step: Option<&str>, outcome: Option<Outcome>) -> Reply {
        let step = step.map(|name| StepName::new(name).unwrap());
        self.send(Ask::ResolveFlow(Box::new(FlowVerdict { resolve: self.verdict(outcome), step })))
    }

    pub(super) fn verdict(&self, outcome: Option<Outcome>) -> ResolveAsk {
        ResolveAsk {
            address: address(),
            token: self.token(),
            outcome,
            retention_ms: None,
            reason: Reason::cut("looked"),
        }
    }
}

fn through_bytes<T: bincode::Encode + bincode::Decode<()> + PartialEq + std::fmt::Debug>(value: &T) -> T {
    let config = bincode::config::standard();
    let (read, _): (T, _) =
        bincode::decode_from_slice(&bincode::encode_to_vec(value, config).unwrap(), config).unwrap();
    assert_eq!(read, *value, "its bytes lose something");
    read
}

pub(super) fn step_ask(call: StepCall) -> Ask {
    Ask::Step(Box::new(StepAsk { address: address(), call }))
}

pub(super) fn reached(name: &str, kind: StepKind, provider: Provider) -> Begin {
    Begin {
        name: StepName::new(name).unwrap(),
        kind,
        provider,
        looked_up: None,
        arguments: Blob::from("[991]"),
    }
}

pub(super) fn begin(name: &str, provider: Provider) -> Next {
    Next::Begin(reached(name, StepKind::Step, provider))
}

pub(super) fn transaction(name: &str) -> Next {
    Next::Begin(reached(name, StepKind::Transaction, PLAIN))
}

pub(super) fn finish(class: OutcomeClass, result: &str, is_of_step: bool) -> Next {
    Next::Complete(Finish { outcome: outcome(class, result), retention_ms: None, is_of_step })
}

pub(super) fn complete() -> Next {
    finish(OutcomeClass::Success, "paid", false)
}

pub(super) fn release() -> Next {
    Next::Release(Stop { reason: Reason::cut("it failed"), is_blocked: false })
}

pub(super) fn ok(result: &str) -> Option<StepEnd> {
    Some(StepEnd::Outcome(outcome(OutcomeClass::Success, result)))
}

pub(super) fn refused() -> Option<StepEnd> {
    Some(StepEnd::Outcome(outcome(OutcomeClass::Rejected, "declined")))
}

pub(super) fn nothing() -> Option<StepEnd> {
    Some(StepEnd::NothingHappened(Reason::cut("no connection")))
}

/// A reply in a few words.
pub(super) fn told(reply: &Reply) -> String {
    match reply {
        Reply::Step(step) => match &**step {
            StepReply::Run(_) => "run".to_owned(),
            StepReply::LookUp(_) => "look up".to_owned(),
            StepReply::Replay(it) => {
                format!("replay {}", String::from_utf8_lossy(it.result.kept().unwrap().as_slice()))
            }
            StepReply::Fail(why) => format!("fail: {why}"),
            StepReply::Arguments(it) => String::from_utf8_lossy(it.as_slice()).into_owned(),
        },
        Reply::InFlight(it) => match &it.flow {
            Some(stopped) if stopped.is_blocked => format!("blocked: {}", stopped.cause),
            Some(_) => "unfinished".to_owned(),
            None => "in_flight".to_owned(),
        },
        Reply::InDoubt(it) => match it.flow.as_ref().map(|stopped| &stopped.step) {
            Some(Some(step)) => format!("in doubt at {step}"),
            Some(None) => "wholly in doubt".to_owned(),
            None => "in_doubt".to_owned(),
        },
        Reply::Error(refusal) => {
            format!("{} {}", refusal.code.name(), refusal.field.as_deref().unwrap_or(&refusal.text))
        }
        other => other.name().to_owned(),
    }
}
