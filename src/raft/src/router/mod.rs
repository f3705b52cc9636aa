//! Routing: finds the node that answers a call, and takes the call there.
//!
//! A call goes to the local leader of its shard; if another node leads, it is forwarded once (`forward`). Every call is
//! answered exactly once, through its connection's sink. A call for a route whose home is another region goes to [`OtherRegions`].
//! During and after splits, `owner` chooses the shard, `follow` repeats calls that were moved, and `merged_page` serves listings.

mod follow;
pub(crate) mod forward;
pub mod http_hint;
mod merged_page;
mod owner;
mod shared_tenants;

use crate::base::call::{Call, Caller};
use crate::base::cluster_history::KnownHistory;
use crate::base::policies::ActivePolicies;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use crate::shard::serve::call::{QueuedCall, RangeRead, Work};
use crate::shard::serve::outbox::Outbox;
use crate::shard::serve::scheduler::refusals;
use crate::shard::serve::stale::{self, Stale};
use crate::shard::serve::stopwatch::Stopwatch;
use crate::shard::tasks::health_watch;
use follow::Proxy;
use futures_util::future::BoxFuture;
use hapax_core::formats::FormatRules;
use hapax_core::{
    Access, Answer, Command, Dated, ErrorCode, LeaderHint, LogTime, META_SHARD, Prepared, ReadRights,
    Refusal, Reply, Trace, Verb, WallTime, prepare_request,
};
use hapax_store::address_map::AddressSet;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::Map;
use hapax_wire::peer::routes::{RoutesAsk, RoutesReply};
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The most exports that a node runs at once.
const CONCURRENT_EXPORTS_MAX: usize = 16;
/// The refusal of a cluster that has stopped for another one: see [`crate::founding_record`].
const SECOND_CLUSTER: &str =
    "this is a second cluster with this cluster.id, and has stopped: see `hapax status`";

/// What deals with other regions.
pub trait OtherRegions: Send + Sync + 'static {
    /// Takes calls, allowed by `access`, for routes whose home is another region; never blocks.
    fn submit(self: Arc<Self>, calls: Vec<Call>, caller: &Arc<Caller>, access: Arc<Access>);
    /// Answers a peer's request about routes.
    fn answer(self: Arc<Self>, ask: RoutesAsk) -> BoxFuture<'static, RoutesReply>;
}

/// Finds the node that answers a call.
pub struct Router {
    replicas: Arc<Replicas>,
    /// The leaders of shards of which this node has no replica, as other nodes named them.
    named: Mutex<HashMap<u32, NodeId>>,
    /// Counts how often a node that was asked for a shard did not lead it. Selects the node to ask next.
    turn: AtomicUsize,
    forwarding: forward::Queues,
    /// Until when the calls for the slice of each child are paused.
    paused_until: Mutex<HashMap<u32, Instant>>,
    /// Where callers over HTTP are served best.
    pub http_hint: http_hint::HttpHint,
    /// The slots for exports of shards.
    pub exports: Arc<Semaphore>,
    other_regions: OnceLock<Weak<dyn OtherRegions>>,
}

/// The rules for the calls of one frame.
#[derive(Clone)]
struct Rules {
    access: Arc<Access>,
    /// Whether calls may be forwarded to other leaders. Calls that a peer has forwarded are refused instead.
    may_forward: bool,
    /// Set for the copies that a [`Proxy`] sends.
    turn: Option<Turn>,
}

/// Where a copy of a call goes while a split moves its address.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    /// To the owner, as far as this node knows.
    Owner,
    /// To the child, which may have opened unknown to this node.
    Child,
}

impl Router {
    /// Routes calls for a node with these replicas.
    #[must_use]
    pub fn new(replicas: Arc<Replicas>) -> Self {
        let exports = Arc::new(Semaphore::new(CONCURRENT_EXPORTS_MAX));
        Self {
            replicas,
            named: Mutex::default(),
            turn: AtomicUsize::new(0),
            forwarding: forward::Queues::default(),
            paused_until: Mutex::default(),
            http_hint: http_hint::HttpHint::default(),
            exports,
            other_regions: OnceLock::new(),
        }
    }

    /// Sets who takes the calls that other regions answer.
    pub fn set_other_regions(&self, other_regions: Weak<dyn OtherRegions>) {
        self.other_regions.get_or_init(|| other_regions);
    }

    /// Who takes those calls, until the node stops.
    pub fn other_regions(&self) -> Option<Arc<dyn OtherRegions>> {
        self.other_regions.get()?.upgrade()
    }

    /// The replicas of this node.
    #[must_use]
    pub fn replicas(&self) -> &Arc<Replicas> {
        &self.replicas
    }

    /// The context that all replicas share.
    #[must_use]
    pub fn context(&self) -> &Arc<Context> {
        self.replicas.context()
    }

    /// Takes calls of a client; never blocks.
    pub fn submit(self: &Arc<Self>, calls: Vec<Call>, caller: &Arc<Caller>) {
        self.submit_judged(calls, caller, self.context().config.security.access());
    }

    /// The same, with grants that the caller of this function has already read: both must come to the same decision.
    pub fn submit_judged(self: &Arc<Self>, calls: Vec<Call>, caller: &Arc<Caller>, access: Arc<Access>) {
        self.route(calls, caller, &Rules { access, may_forward: true, turn: None });
    }

    /// Submits calls that a peer has forwarded: they are served here or refused.
    pub fn submit_here(self: &Arc<Self>, calls: Vec<Call>, caller: &Arc<Caller>) {
        let access = self.context().config.security.access();
        self.route(calls, caller, &Rules { access, may_forward: false, turn: None });
    }

    /// Hands the calls that may need several shards to a [`Proxy`].
    fn take_split(self: &Arc<Self>, calls: &mut Vec<Call>, caller: &Arc<Caller>, rules: &Rules, map: &Map) {
        if !map.grows() || !rules.may_forward || rules.turn.is_some() {
            return;
        }

        let proxy = Proxy {
            router: Arc::clone(self),
            caller: Arc::clone(caller),
            rules: rules.clone(),
            arrived: Instant::now(),
        };
        let is_of_founded =
            |call: &mut Call| call.request.ask.range().is_some_and(|it| it.shard < map.founded_shards());
        for call in calls.extract_if(.., is_of_founded) {
            hapax_host::task::spawn(proxy.clone().merge_pages(call));
        }

        // A call that waits may outlast a whole split that has not begun yet.
        let is_ordered = map.target_shards() > map.modulus();
        let waiting =
            calls.iter().map(|call| &call.request.ask).filter(|ask| is_ordered && follow::may_wait(ask));
        let waited_for: AddressSet = waiting.filter_map(|ask| ask.address().cloned()).collect();
        let may_move = |call: &mut Call| {
            call.request.ask.address().is_some_and(|it| map.owner(it).1.is_some() || waited_for.contains(it))
        };
        proxy.follow(calls.extract_if(.., may_move).collect());
    }

    fn route(self: &Arc<Self>, mut calls: Vec<Call>, caller: &Arc<Caller>, rules: &Rules) {
        let map = self.context().map.now();
        self.take_split(&mut calls, caller, rules, &map);

        let mut local: BTreeMap<u32, Vec<QueuedCall>> = BTreeMap::new();
        let mut remote: HashMap<NodeId, Vec<Call>> = HashMap::new();
        let (commanded, grants) = (commanded(&calls), rules.access.grants(caller.principal()));
        // Once for all calls, so that none of them takes a lock for it.
        let (policies, known) = (self.context().map.policies(), self.context().cluster_history.now());
        let is_stopped = self.context().founding.is_stopped();
        // A call that has come from a peer or a region is refused by its shard instead.
        let routes =
            self.context().routes.applied.table().filter(|_| rules.may_forward && !caller.is_of_region());
        let (other_regions, mut leaving) = (routes.as_ref().and_then(|_| self.other_regions()), Vec::new());
        // By parent: the calls of a frame all go the same way.
        let mut chosen = BTreeMap::new();
        for call in calls {
            let (shard, attempt) = owner::by_map(&map, &call.request.ask);
            let choose = |attempt| *chosen.entry(shard).or_insert_with(|| self.during(attempt, rules.turn));
            let Some(shard) = attempt.map_or(Some(shard), choose) else {
                caller.deliver(vec![(call.id, Answer::refused(hapax_core::split::moved()))]);
                continue;
            };
            // Before any lookup, so that a refusal reveals nothing about what is stored.
            let reads = match grants.check(&call.request.ask) {
                Ok(permit) => permit.reads,
                Err(refusal) => {
                    self.context().config.security.denied_call(caller, &call.request.ask, &refusal);
                    self.answer_now(caller, shard, &call, Reply::Error(refusal));
                    continue;
                }
            };
            // Listings and exports show which keys may have run twice.
            if is_stopped && call.request.ask.range().is_none() {
                let refusal = Refusal::definite(ErrorCode::Unavailable, SECOND_CLUSTER);
                self.answer_now(caller, shard, &call, Reply::Error(refusal));
                continue;
            }
            if shard >= map.shards() && shard != META_SHARD {
                let invalid = hapax_core::Invalid::new("shard", "there is no such shard");
                self.answer_now(caller, shard, &call, Reply::Error(invalid.into()));
                continue;
            }
            let route = routes.as_ref().and_then(|routes| routes.find(call.request.ask.address()?));
            if other_regions.is_some() && route.is_some_and(|route| route.remote_home().is_some()) {
                leaving.push(call);
                continue;
            }
            let may_wait = call.request.ask.address().is_none_or(|address| !commanded.contains(address));
            let Some(call) = self.answer_stale((shard, reads), call, caller, (rules, may_wait)) else {
                continue;
            };
            if self.leads(shard) || !rules.may_forward {
                if let Some(queued) = self.prepare((shard, reads), call, caller, (&policies, &known)) {
                    local.entry(shard).or_default().push(queued);
                }
            } else {
                match self.leader_node(shard) {
                    Some(node) if node != self.context().config.node => {
                        remote.entry(node).or_default().push(call)
                    }
                    _ => self.answer_now(caller, shard, &call, Reply::Error(no_leader())),
                }
            }
        }
        for (shard, queued) in local {
            self.submit_to(shard, queued);
        }
        for (node, calls) in remote {
            forward::forward(self, node, calls, caller);
        }
        if let Some(other_regions) = other_regions.filter(|_| !leaving.is_empty()) {
            other_regions.submit(leaving, caller, Arc::clone(&rules.access));
        }
    }

    /// Prepares a request under its policy; answers it at once if it needs neither an entry nor a read.
    fn prepare(
        &self,
        (shard, reads): (u32, ReadRights),
        call: Call,
        caller: &Arc<Caller>,
        (policies, known): (&Arc<ActivePolicies>, &KnownHistory),
    ) -> Option<QueuedCall> {
        let arrived = Instant::now();
        let deadline = arrived + Duration::from_millis(u64::from(call.deadline_ms));
        let verb = call.request.ask.name();
        if shard == META_SHARD && self.is_before_recovery(&call) {
            let refusal = Refusal::definite(
                ErrorCode::Unavailable,
                "this version of the map is from before a recovery",
            );
            self.answer_now(caller, shard, &call, Reply::Error(refusal));
            return None;
        }
        if let Some(refusal) = shared_tenants::refusal(self.context(), known, &call.request.ask) {
            self.answer_now(caller, shard, &call, Reply::Error(refusal));
            return None;
        }
        let share = match self.context().payloads.take(&call.request.ask) {
            Ok(share) => share,
            Err(refusal) => {
                self.answer_now(caller, shard, &call, Reply::Error(refusal));
                return None;
            }
        };
        let principal = caller.principal();
        let format = self.context().format();
        let (work, wait_ms) = match prepare_request(&call.request, principal, reads, &policies.index, format)
        {
            Ok(Prepared::Command { mut command, wait_ms, quota }) => {
                // The record keeps the trace of its first run, so that a replay can link to it.
                if let (Verb::Claim(claim), Some(trace)) = (&mut command.verb, call.trace) {
                    claim.trace = claim.trace.take().or_else(|| Trace::new(trace.to_string()).ok());
                }
                if let Verb::Claim(claim) = &mut command.verb
                    && FormatRules::of(format).notes_forgotten_keys()
                {
                    let forgotten_at = |sent| known.forgotten_at(&command.address, sent, policies);
                    let earlier = claim.first_sent.and_then(forgotten_at);
                    claim.forgotten_at = earlier.into_iter().chain(claim.forgotten_at).min();

                    let wall = || WallTime(self.context().env.clock.wall_ms());
                    if claim.first_sent.is_some()
                        && let Some(table) = self.context().routes.applied.table()
                        && table.may_have_forgotten(&command.address, claim, wall())
                    {
                        claim.forgotten_at = Some(LogTime::ZERO);
                    }
                }
                if FormatRules::of(format).every_loss_is_a_gap()
                    && let Err(refusal) = self.note_gaps(shard, &mut command, (policies, known))
                {
                    self.answer_now(caller, shard, &call, Reply::Error(refusal));
                    return None;
                }
                (Work::Command { command: Box::new(command), quota }, wait_ms)
            }
            Ok(Prepared::Get { address, fingerprint, wait_ms, reads, stale: _ }) => {
                (Work::Get { address, fingerprint, reads }, wait_ms)
            }
            Ok(Prepared::List(ask)) => (Work::List(Box::new(RangeRead::List(ask))), 0),
            Ok(Prepared::Flows(ask, owner)) => (Work::List(Box::new(RangeRead::Flows(ask, owner))), 0),
            Ok(Prepared::Export(ask)) => (Work::List(Box::new(RangeRead::Export(ask))), 0),
            Ok(Prepared::Answer(reply)) => {
                self.answer_now(caller, shard, &call, reply);
                return None;
            }
            Err(refusal) => {
                self.answer_now(caller, shard, &call, Reply::Error(refusal));
                return None;
            }
        };
        let wait_until = (wait_ms > 0).then(|| wait_until(arrived, deadline, wait_ms));
        let caller = Arc::clone(caller);
        let (id, trace, stopwatch) = (call.id, call.trace, Stopwatch::start(arrived));
        Some(QueuedCall { caller, id, verb, arrived, deadline, wait_until, share, trace, stopwatch, work })
    }

    /// Adds to a command what only the leader knows: the gaps over a claim, and how the wall clocks differ from log time.
    fn note_gaps(
        &self,
        shard: u32,
        command: &mut Command,
        (policies, known): (&Arc<ActivePolicies>, &KnownHistory),
    ) -> Result<(), Refusal> {
        let replica = || self.replicas.of(shard);
        let wall = || WallTime(self.context().env.clock.wall_ms());
        match &mut command.verb {
            Verb::Step(step) => step.wall = wall(),
            Verb::Claim(claim) => {
                claim.flow.iter_mut().for_each(|flow| flow.wall = wall());

                let address = &command.address;
                claim.gaps = replica().and_then(|it| it.state().known_gaps(address)).map(|gaps| {
                    let retention_max_ms =
                        policies.index.find(address.tenant(), address.operation()).retention_max_ms;
                    Box::new(hapax_core::regions::KnownGaps { retention_max_ms, ..gaps })
                });

                // Log time may be held, or a shorter memory may have ended the record.
                if let Some(Dated::Queued(queued)) = &mut claim.dated {
                    let end = queued.after(claim.terms.retention_success_ms).after(claim.terms.memory_ms);
                    let end =
                        known.forgotten_at(&command.address, *queued, policies).map_or(end, |it| it.min(end));
                    if end.as_wall_time().has_passed_at(wall()) {
                        *queued = LogTime::ZERO;
                    }
                }
            }
            Verb::Import(import) => {
                if let Some(lag) = replica().and_then(|it| it.state().lag()) {
                    import.allow_for(lag);
                }
                if let Some(ahead) = replica().map_or(Ok(None), |it| it.state().far_ahead())? {
                    import.record = import.record.clone().by_log_time(ahead);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether a call is for a version of the map that the meta shard has lost. Answered as absent, it would prove an old map
    /// to be the newest, or give the version a second content.
    fn is_before_recovery(&self, call: &Call) -> bool {
        let key = call.request.ask.address().and_then(|address| str::from_utf8(address.key()).ok());
        let version = key.and_then(|key| key.parse::<u64>().ok());
        version.is_some() && version <= self.context().map.now().recoveries.last().copied()
    }

    /// Answers a stale read if this follower can, now or after reading the record from disk. Returns the calls that are
    /// for the leader.
    fn answer_stale(
        self: &Arc<Self>,
        (shard, reads): (u32, ReadRights),
        call: Call,
        caller: &Arc<Caller>,
        (rules, may_wait): (&Rules, bool),
    ) -> Option<Call> {
        let hapax_core::Ask::Get(ask) = &call.request.ask else { return Some(call) };
        if !ask.stale || self.leads(shard) {
            return Some(call);
        }
        let Some(replica) = self.replicas.of(shard) else {
            return Some(call);
        };
        match stale::look(replica.state(), ask, reads) {
            Stale::ForLeader => return Some(call),
            Stale::Answer(answer) => self.deliver_now(caller, shard, &call, answer),
            Stale::OnDisk(_) if !may_wait => return Some(call),
            Stale::OnDisk(permit) => {
                let read = stale::read(Arc::clone(replica.state()), ask.clone(), reads, permit);
                let (node, caller, rules) = (Arc::clone(self), Arc::clone(caller), rules.clone());
                hapax_host::task::spawn(
                    async move { node.finish_stale(shard, call, caller, rules, read).await },
                );
            }
        }
        None
    }

    async fn finish_stale(
        self: &Arc<Self>,
        shard: u32,
        mut call: Call,
        caller: Arc<Caller>,
        rules: Rules,
        read: impl Future<Output = Option<Answer>> + Send,
    ) {
        let deadline = Instant::now() + Duration::from_millis(u64::from(call.deadline_ms));
        match tokio::time::timeout_at(deadline, read).await {
            Ok(Some(answer)) => self.deliver_now(&caller, shard, &call, answer),
            Ok(None) => {
                if let hapax_core::Ask::Get(ask) = &mut call.request.ask {
                    ask.stale = false;
                }
                let left = deadline.saturating_duration_since(Instant::now());
                call.deadline_ms = u32::try_from(left.as_millis()).unwrap_or(u32::MAX);
                self.route(vec![call], &caller, &rules);
            }
            Err(_) => {
                let late =
                    Refusal::definite(ErrorCode::Unavailable, "timed out reading the record from disk");
                self.answer_now(&caller, shard, &call, Reply::Error(late));
            }
        }
    }

    fn submit_to(&self, shard: u32, queued: Vec<QueuedCall>) {
        let replica = self.replicas.of(shard);
        let submitted = match replica {
            Some(replica) => replica.queue().submit(queued),
            None => Err((queued, refusals::not_leader(self.leader_hint(shard)))),
        };
        let Err((refused, refusal)) = submitted else { return };
        let mut outbox = Outbox::new(shard, &*self.context().observer);
        for call in refused {
            outbox.refuse(call, refusal.clone());
        }
    }

    /// Answers a call that needs no replica.
    fn answer_now(&self, caller: &Caller, shard: u32, call: &Call, reply: Reply) {
        self.deliver_now(caller, shard, call, Answer { reply, witness: None });
    }

    fn deliver_now(&self, caller: &Caller, shard: u32, call: &Call, answer: Answer) {
        self.context().observer.served(&[caller.served(shard, (&call.request.ask, call.trace), &answer)]);
        caller.deliver(vec![(call.id, answer)]);
    }

    /// Whether this node's replica leads and may propose. Without a recent sign of a quorum it does not.
    #[must_use]
    pub fn leads(&self, shard: u32) -> bool {
        self.replicas
            .of(shard)
            .is_some_and(|replica| replica.state().lead().is_some() && !self.is_orphaned(&replica))
    }

    /// Whether the leader known to a replica shows no sign of life. Every call asks this, so the exact check runs only
    /// if the last regular one found it so.
    fn is_orphaned(&self, replica: &Replica) -> bool {
        let was = replica.state().is_orphaned.load(Ordering::Relaxed);
        was && health_watch::of_group(self.context(), replica).is_orphaned()
    }

    /// Notes that a node leads a shard, as reported in a peer's refusal.
    pub fn note_leader(&self, shard: u32, node: NodeId) {
        self.named.lock().insert(shard, node);
    }

    /// The node that leads a shard, for display and for clients: as known to the local replica, if there is one.
    #[must_use]
    pub fn shown_leader(&self, shard: u32) -> Option<NodeId> {
        match self.replicas.of(shard) {
            Some(replica) if self.is_orphaned(&replica) => None,
            _ => self.leader_node(shard),
        }
    }

    /// The node to ask for a shard's leader. This is the leader known to the local replica, unless it shows no sign of
    /// life; else the one reported by other nodes; else a reachable node with a replica, the preferred one first.
    #[must_use]
    pub fn leader_node(&self, shard: u32) -> Option<NodeId> {
        if let Some(replica) = self.replicas.of(shard)
            && !self.is_orphaned(&replica)
        {
            let leader = replica.raft().server_metrics().borrow_watched().current_leader;
            // A replica that is joining or has left may know no leader although there is one.
            if leader.is_some() || !replica.has_no_vote() {
                return leader.map(|leader| ReplicaId::from_u64(leader).node());
            }
        }
        let named = self.named.lock().get(&shard).copied();
        if let Some(named) = named.filter(|named| self.context().links.is_up(*named)) {
            return Some(named);
        }
        let replicas = self.context().map.row(shard)?.by_preference();
        let others = replicas.iter().map(|replica| replica.node());
        let others: Vec<NodeId> = others.filter(|node| self.context().links.is_up(*node)).collect();
        let turn = self.turn.load(Ordering::Relaxed);
        others.get(turn.checked_rem(others.len())?).copied()
    }

    /// Notes that a node did not lead a shard, or did not answer: another one is asked next time.
    pub fn forget_leader(&self, shard: u32, node: NodeId) {
        let mut named = self.named.lock();
        if named.get(&shard) == Some(&node) {
            named.remove(&shard);
        }
        self.turn.fetch_add(1, Ordering::Relaxed);
    }

    /// The leader of a shard, for a caller that asked the wrong node; never this node itself, which has just refused.
    #[must_use]
    pub fn leader_hint(&self, shard: u32) -> Option<LeaderHint> {
        let node = self.leader_node(shard)?;
        if node == self.context().config.node {
            return None;
        }
        Some(LeaderHint { node: node.as_u64(), client_addr: self.context().links.client_addr(node)? })
    }
}

/// The addresses of a frame's commands, if the frame has a stale read as well. A stale read of such an address does not
/// wait for the disk: if it then had to go to the leader, it would see the command that follows it.
fn commanded(calls: &[Call]) -> AddressSet {
    use hapax_core::Ask;
    if !calls.iter().any(|call| matches!(&call.request.ask, Ask::Get(ask) if ask.stale)) {
        return AddressSet::default();
    }
    let commands = calls.iter().filter(|call| !matches!(call.request.ask, Ask::Get(_)));
    commands.filter_map(|call| call.request.ask.address().cloned()).collect()
}

/// A wait ends early enough before the deadline for its answer to arrive.
fn wait_until(arrived: Instant, deadline: Instant, wait_ms: u64) -> Instant {
    let wait = Duration::from_millis(wait_ms);
    let margin = Duration::from_millis(200).min(wait / 4);
    (arrived + wait).min(deadline.checked_sub(margin).unwrap_or(deadline))
}

/// No leader is known, and nothing was proposed.
pub fn no_leader() -> Refusal {
    Refusal::definite(ErrorCode::Unavailable, "no leader of the shard is known")
}

/// Whether a call had no effect only because its shard, or its address, was between two leaders.
#[must_use]
pub fn is_between_leaders(reply: &Reply) -> bool {
    let Reply::Error(refusal) = reply else { return false };
    refusal.definite
        && (refusal.code == ErrorCode::NotLeader
            || [no_leader(), forward::just_moved(), refusals::unconfirmed()].contains(refusal))
}
