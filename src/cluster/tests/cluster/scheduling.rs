//! Runs the stories of `src/raft/tests/scripts`: what the scheduler of one shard decides, event by event. `UPDATE_GOLDENFILES=1`
//! writes the decisions again, to be read before they are kept.
//!
//! A story starts at 0 with a leader in term 1. Calls are written `NAME=VERB/KEY`, and with `/MS` if they wait for a
//! holder; their deadline is 30 s. A lease lasts 5 s. Tokens need not be given. `applied` and
//! `lost` are about the oldest entry on its way, `confirmed` about the last round. Calls of one command share a frame.
//! `flood N` sends that many claims of another tenant, all named `noisy`; `flood N VERB/KEY` sends that call as often.
//! `verdict` releases a doubt that was seen just now. `gap MS` says that attempts after today's may have run unrecorded until then.
//! `neighbour READY PROPOSED` is the report of another shard of the node to the group commit. Equal lines in a row are counted.

use crate::asks::{address, claim_for, complete, get, list, release};
use goldenscript::{Command as Line, Context, Runner};
use hapax_core::command::FORMAT;
use hapax_core::policy::Policies;
use hapax_core::quota::QuotaLimits;
use hapax_core::regions::{Admission, Gap};
use hapax_core::request::{RenewAsk, ResolveAsk};
use hapax_core::seen_doubt::{GapsOver, unless_later};
use hapax_core::{
    Address, Answer, Ask, Command, ErrorCode, LeaderHint, LogTime, Prepared, Principal, ReadRights, Record,
    Records, Refusal, Reply, Request, ShardState, Token, apply_batch_with, prepare_request,
};
use hapax_raft::base::call::{Caller, ReplySink};
use hapax_raft::base::types::{Applied, Proposal};
use hapax_raft::shard::consensus::leadership::Unconfirmed;
use hapax_raft::shard::serve::call::{QueuedCall, RangeRead, Work};
use hapax_raft::shard::serve::group_commit::{Backlog, GroupCommit};
use hapax_raft::shard::serve::scheduler::decide::Seen;
use hapax_raft::shard::serve::scheduler::waiting::CallId;
use hapax_raft::shard::serve::scheduler::{
    Action, AppliedEntry, EntryError, Event, Limits, Now, ReplicaView, Scheduler,
};
use hapax_store::codec::batch::decode_batch;
use hapax_store::log::Purpose;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::convert::Infallible;
use std::error::Error;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

type Failure = Box<dyn Error>;

/// Callers that never hear an answer: the scheduler gives it as an action.
struct Silent;

impl ReplySink for Silent {
    fn deliver(&self, _: Vec<(u64, Answer)>) {}
}

/// The replica, as far as a story needs it.
struct Fake {
    state: ShardState,
    records: BTreeMap<Address, Arc<Record>>,
    on_disk: BTreeSet<Address>,
    started: Instant,
    now: Duration,
    term: Option<u64>,
    has_own_vote: bool,
    is_full: bool,
    /// By the wall clock.
    has_horizon_passed: bool,
    gap: Option<Gap>,
}

struct Map<'a>(&'a mut BTreeMap<Address, Arc<Record>>);

impl Records for Map<'_> {
    type Error = Infallible;

    fn get(&mut self, address: &Address) -> Result<Option<Arc<Record>>, Infallible> {
        Ok(self.0.get(address).cloned())
    }

    fn put(&mut self, address: &Address, record: Option<Arc<Record>>) -> Result<(), Infallible> {
        match record {
            Some(record) => self.0.insert(address.clone(), record),
            None => self.0.remove(address),
        };
        Ok(())
    }
}

impl Fake {
    fn time(&self) -> LogTime {
        LogTime(u64::try_from(self.now.as_millis()).unwrap())
    }

    fn seen(&self, address: &Address) -> Seen {
        let (index, time) = self.applied();
        Seen { found: self.records.get(address).cloned(), index, time, is_owned: true }
    }
}

impl ReplicaView for Fake {
    fn look(&self, address: &Address) -> Option<Seen> {
        (!self.on_disk.contains(address)).then(|| self.seen(address))
    }

    fn applied(&self) -> (u64, LogTime) {
        (self.state.index, self.state.time)
    }

    fn gaps(&self, _: &Address) -> GapsOver {
        GapsOver::of(self.gap)
    }

    fn admission(&self, _: &Address, _: LogTime) -> Admission {
        let refusal = Refusal::definite(ErrorCode::Unavailable, "the horizon has passed");
        if self.has_horizon_passed { Admission::OnlyComplete(refusal) } else { Admission::All }
    }

    fn refuse_by_quota(&self, _: &Command, _: Option<&Record>, _: QuotaLimits, _: u64) -> Option<Reply> {
        None
    }

    fn check_room(&self, purpose: Purpose) -> Result<(), Refusal> {
        let is_refused = self.is_full && purpose == Purpose::Begin;
        if is_refused { Err(Refusal::definite(ErrorCode::Unavailable, "the disk is full")) } else { Ok(()) }
    }

    fn has_own_vote(&self, _: u64) -> bool {
        self.has_own_vote
    }

    fn leader_hint(&self) -> Option<LeaderHint> {
        None
    }

    fn instant_of(&self, time: LogTime) -> Option<Instant> {
        Some(self.started + Duration::from_millis(time.0))
    }
}

struct Story {
    scheduler: Scheduler,
    group_commit: Arc<Mutex<GroupCommit>>,
    replica: Fake,
    policies: Policies,
    names: Vec<String>,
    tokens: HashMap<Address, Token>,
    loads: HashMap<String, (CallId, Address)>,
    entries: BTreeMap<u64, Proposal>,
    round: Option<u64>,
    is_timed: bool,
    callers: HashMap<String, Arc<Caller>>,
}

impl Story {
    fn new() -> Self {
        let group_commit = Arc::new(Mutex::new(GroupCommit::new(2)));
        let limits = Limits {
            queued: 100,
            entries: 2,
            entry_commands: 16,
            waiters_per_address: 3,
            waiters_per_node: 100,
        };
        Self {
            scheduler: Scheduler::new(0, limits, Arc::default(), Arc::clone(&group_commit)),
            group_commit,
            replica: Fake {
                state: ShardState::new(0, 0),
                records: BTreeMap::new(),
                on_disk: BTreeSet::new(),
                started: Instant::now(),
                now: Duration::ZERO,
                term: Some(1),
                has_own_vote: true,
                is_full: false,
                has_horizon_passed: false,
                gap: None,
            },
            policies: Policies::new(&hapax_core::PolicyTable::default()).unwrap(),
            names: Vec::new(),
            tokens: HashMap::new(),
            loads: HashMap::new(),
            entries: BTreeMap::new(),
            round: None,
            is_timed: false,
            callers: HashMap::new(),
        }
    }

    /// A call as the node hands it over: its policy is applied.
    fn call(&mut self, name: &str, what: &str) -> Result<QueuedCall, Failure> {
        let mut parts = what.split('/');
        let (verb, key) = (parts.next().unwrap_or(""), parts.next().unwrap_or(""));
        let wait_ms = parts.next().map_or(Ok(0), str::parse)?;
        let id = self.names.len() as u64;
        let token = self.tokens.get(&address(key)).copied().unwrap_or(Token::NONE);
        let ask = match verb {
            "claim" => claim_for(key, id, wait_ms, Some(5_000)),
            "charge" => {
                let Ask::Claim(mut ask) = claim_for(key, id, wait_ms, Some(5_000)) else { unreachable!() };
                ask.value = Some(hapax_core::Money::new(1234, *b"EUR")?);
                Ask::Claim(ask)
            }
            _ if let Some(number) = verb.strip_prefix("marking-revision-") => {
                let Ask::Claim(ask) = claim_for(key, id, wait_ms, Some(5_000)) else { unreachable!() };
                let revision = Some(hapax_core::Revision::new(number.parse()?, None)?);
                Ask::Claim(hapax_core::request::ClaimAsk { mark: true, revision, ..ask })
            }
            _ if let Some(number) = verb.strip_prefix("revision-") => {
                let Ask::Claim(mut ask) = claim_for(key, id, wait_ms, Some(5_000)) else { unreachable!() };
                ask.revision = Some(hapax_core::Revision::new(number.parse()?, None)?);
                Ask::Claim(ask)
            }
            "get" => get(key, wait_ms),
            "complete" => complete(key, token, "done"),
            "complete-large" => complete(key, token, &"x".repeat(60_000)),
            "release" => release(key, token),
            "renew" => Ask::Renew(RenewAsk {
                address: address(key),
                token,
                seq: id,
                lease_ms: Some(5_000),
                checkpoint: None,
                mark: false,
            }),
            "verdict" => {
                let (address, reason) = (address(key), hapax_core::Reason::new("not charged")?);
                let resolve = ResolveAsk { address, token, outcome: None, retention_ms: None, reason };
                unless_later(resolve, Some(self.replica.time()))
            }
            "list" => list(),
            _ => return Err(format!("{verb}: no such verb").into()),
        };
        let request = Request { not_after: verb.starts_with("marking").then_some(LogTime(u64::MAX)), ask };
        let principal = Principal::default();
        let prepared = prepare_request(&request, &principal, ReadRights::READER, &self.policies, FORMAT);
        let work = match prepared.map_err(|refusal| refusal.to_string())? {
            Prepared::Command { command, quota, .. } => Work::Command { command: Box::new(command), quota },
            Prepared::Get { address, fingerprint, reads, .. } => Work::Get { address, fingerprint, reads },
            Prepared::List(ask) => Work::List(Box::new(RangeRead::List(ask))),
            Prepared::Export(ask) => Work::List(Box::new(RangeRead::Export(ask))),
            Prepared::Flows(ask, owner) => Work::List(Box::new(RangeRead::Flows(ask, owner))),
            Prepared::Answer(reply) => return Err(format!("answered at once: {}", reply.name()).into()),
        };
        self.names.push(name.to_owned());
        let caller = Caller::new(principal, Box::new(Silent));
        self.callers.insert(name.to_owned(), Arc::clone(&caller));
        let arrived = self.replica.started + self.replica.now;
        Ok(QueuedCall {
            caller,
            id,
            verb: "any",
            arrived,
            deadline: arrived + Duration::from_secs(30),
            wait_until: (wait_ms > 0).then(|| arrived + Duration::from_millis(wait_ms)),
            share: None,
            trace: None,
            stopwatch: hapax_raft::shard::serve::stopwatch::Stopwatch::start(arrived),
            work,
        })
    }

    /// Applies an entry as a replica does, in the log's order.
    fn apply(&mut self, proposal: &Proposal) -> Result<AppliedEntry, Failure> {
        let batch = decode_batch(&proposal.0)?;
        let index = self.replica.state.index + 1;
        let (mut facts, mut records) = (Vec::new(), Map(&mut self.replica.records));
        let replies = apply_batch_with(&mut self.replica.state, &batch, index, &mut records, |step| {
            facts.push(hapax_core::facts::Facts::of(step.found, step.command, step.reply, step.at.time));
        })?;
        for (command, reply) in batch.commands.iter().zip(&replies) {
            self.replica.on_disk.remove(&command.address);
            if let Reply::Granted(granted) = reply {
                self.tokens.insert(command.address.clone(), granted.token);
            }
        }
        Ok(AppliedEntry {
            index,
            applied: Applied { replies, time: self.replica.state.time, facts, ..Applied::default() },
        })
    }

    fn turn(&mut self, events: Vec<Event>) -> String {
        let leads = self.replica.term.map(|term| (term, self.replica.time()));
        let now = Now { at: self.replica.started + self.replica.now, leads, replica: &self.replica };
        let actions = self.scheduler.handle(events, &now);
        self.show(actions)
    }

    /// Reports for another shard, which proposes as soon as it is due.
    fn report_neighbour(&mut self, backlog: Backlog) -> String {
        let advice = self.group_commit.lock().report(1, backlog, self.replica.started + self.replica.now);
        let mut text = String::new();
        if advice.is_due {
            self.group_commit.lock().proposed(1);
            text.push_str("the neighbour proposes\n");
        }
        if advice.wakes_others && self.scheduler.is_delayed() {
            text.push_str(&self.turn(Vec::new()));
        }
        text
    }

    fn show(&mut self, actions: Vec<Action>) -> String {
        let mut text = String::new();
        for action in actions {
            let name = |id: u64| &self.names[usize::try_from(id).unwrap()];
            let _infallible = match action {
                Action::Answer(call, ..) if call.is_note() => Ok(()),
                Action::Answer(call, answer, _) => {
                    let reply = match &answer.reply {
                        Reply::State(view) => format!("state {:?}", view.state).to_lowercase(),
                        Reply::Error(refusal) => {
                            let kind = if refusal.definite { "definite" } else { "outcome unknown" };
                            format!("refused, {kind}: {}", refusal.text)
                        }
                        Reply::Granted(granted) if granted.marked => "granted, marked".to_owned(),
                        reply => reply.name().to_owned(),
                    };
                    let times = if self.is_timed { times(&call.stopwatch.timing()) } else { String::new() };
                    writeln!(text, "{}: {reply}{times}", name(call.id))
                }
                Action::LoadRecord(id, address, _) => {
                    let key = String::from_utf8_lossy(address.key()).into_owned();
                    self.loads.insert(key.clone(), (id, address));
                    writeln!(text, "load the record of {key}")
                }
                Action::WakeShards => writeln!(text, "wake the other shards"),
                Action::LoadPage(..) => writeln!(text, "load a page"),
                Action::ConfirmLeadership(round, term) => {
                    self.round = Some(round);
                    writeln!(text, "round {round}: ask the voters about term {term}")
                }
                Action::Propose { entry, proposal, commands, .. } => {
                    self.entries.insert(entry, proposal);
                    writeln!(text, "entry {entry}: {commands} proposed")
                }
            };
        }
        count_equal_lines(&text)
    }
}

fn times(timing: &hapax_raft::base::served::Timing) -> String {
    let stages = hapax_raft::base::served::Stage::ALL.map(|stage| (stage.name(), timing.of(stage)));
    let taken = stages.into_iter().chain([("held", timing.held_us)]).filter(|(_, us)| *us > 0);
    format!(" ({})", taken.map(|(name, us)| format!("{name} {}ms", us / 1000)).collect::<Vec<_>>().join(", "))
}

fn count_equal_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let counted = |equal: &[&str]| match equal.len() {
        1 => format!("{}\n", equal[0]),
        times => format!("{} ({times} times)\n", equal[0]),
    };
    lines.chunk_by(|one, next| one == next).map(counted).collect()
}

impl Runner for Story {
    type Command = Line;

    fn run(&mut self, line: &Line, _: &Context) -> Result<String, Failure> {
        let mut args = line.consume_args();
        let output = match line.name.as_str() {
            "arrive" => {
                let mut calls = Vec::new();
                while let Some((name, what)) = args.next_key() {
                    calls.push(self.call(name, what)?);
                }
                self.turn(vec![Event::Arrived(calls)])
            }
            "neighbour" => {
                let ready = args.next_pos().ok_or("how many are ready?")?.parse()?;
                let proposed = args.next_pos().ok_or("how many are proposed?")?.parse()?;
                self.report_neighbour(Backlog { ready, proposed })
            }
            "flood" => {
                let count: usize = args.next_pos().ok_or("how many?")?.parse()?;
                let same = args.next_pos();
                let what =
                    |n| same.map_or_else(|| format!("claim/{n}@noisy"), |what| format!("{what}@noisy"));
                let calls = (0..count).map(|n| self.call("noisy", &what(n)));
                let calls = calls.collect::<Result<_, _>>()?;
                self.turn(vec![Event::Arrived(calls)])
            }
            "applied" => {
                let (entry, proposal) = self.entries.pop_first().ok_or("no entry is on its way")?;
                let applied = self.apply(&proposal)?;
                self.turn(vec![Event::EntryEnded(entry, Ok(applied))])
            }
            "lost" => {
                let (entry, _) = self.entries.pop_first().ok_or("no entry is on its way")?;
                let error =
                    if args.next_pos().is_some() { EntryError::NotTaken } else { EntryError::Unknown };
                self.turn(vec![Event::EntryEnded(entry, Err(error))])
            }
            "confirmed" | "unconfirmed" => {
                let round = self.round.take().ok_or("no round is under way")?;
                let result = if line.name == "confirmed" { Ok(()) } else { Err(Unconfirmed::NoQuorum) };
                self.turn(vec![Event::RoundEnded(round, result)])
            }
            "evict" => {
                self.replica.on_disk.insert(address(args.next_pos().ok_or("which key?")?));
                String::new()
            }
            "loaded" => {
                let key = args.next_pos().ok_or("which key?")?;
                let (id, address) = self.loads.remove(key).ok_or("nothing was asked for it")?;
                let seen = self.replica.seen(&address);
                self.turn(vec![Event::RecordLoaded(id, address, Some(Ok(seen)))])
            }
            "leaves" => {
                let name = args.next_pos().ok_or("who?")?;
                self.callers.get(name).ok_or("no such caller")?.close();
                String::new()
            }
            "at" => {
                let ms: u64 = args.next_pos().ok_or("when?")?.trim_end_matches("ms").parse()?;
                self.replica.now = Duration::from_millis(ms);
                self.turn(Vec::new())
            }
            "lead" => {
                self.replica.term = args.next_pos().map(str::parse).transpose()?;
                self.turn(Vec::new())
            }
            "vote" => {
                self.replica.has_own_vote = false;
                String::new()
            }
            "timed" => {
                self.is_timed = true;
                String::new()
            }
            "past_horizon" => {
                self.replica.has_horizon_passed = true;
                String::new()
            }
            "gap" => {
                let end = hapax_core::WallTime(args.next_pos().ok_or("until when?")?.parse()?);
                let newest = self.tokens.values().max().ok_or("nothing was granted")?;
                self.replica.gap = Some(Gap::assumed(end, (newest.as_u64() + 1).into()));
                String::new()
            }
            "full" => {
                self.replica.is_full = true;
                String::new()
            }
            "close" => {
                let actions = self.scheduler.close();
                self.show(actions)
            }
            "load" => {
                let (queued, for_holder) = self.scheduler.load();
                format!("{queued} queued, {for_holder} wait for a holder\n")
            }
            name => return Err(format!("{name}: no such command").into()),
        };
        args.reject_next()?;
        Ok(output)
    }
}

#[tokio::test(start_paused = true)]
async fn every_story() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../raft/tests/scripts");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    assert!(paths.len() >= 10, "only {} stories", paths.len());
    for path in paths {
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("# "), "{} does not say what it shows", path.display());
        goldenscript::run(&mut Story::new(), &path).unwrap_or_else(|error| {
            panic!("{}: {error}", path.display());
        });
    }
}
