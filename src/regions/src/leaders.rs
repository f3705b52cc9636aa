//! Tasks for the leader of a shard: takes each to that node. There, commits commands and reads records for them.

use super::local::LocalRegion;
use super::refusals::{unavailable, unexpected_reply};
use futures_util::future::BoxFuture;
use hapax_core::regions::RegionVerb;
use hapax_core::split::{ShardSplit, Slice};
use hapax_core::{Answer, Command, ErrorCode, Principal, QuotaLimits, Record, Refusal, Reply, Verb};
use hapax_host::env::aside;
use hapax_raft::base::call::{Caller, ReplySink};
use hapax_raft::router::no_leader;
use hapax_raft::shard::replica::Replica;
use hapax_raft::shard::serve::call::{QueuedCall, Work};
use hapax_raft::shard::serve::scheduler::refusals::not_leader;
use hapax_raft::shard::serve::stopwatch::Stopwatch;
use hapax_wire::ids::NodeId;
use hapax_wire::map::Map;
use hapax_wire::peer::PeerBody;
use hapax_wire::peer::routes::{RoutesAsk, RoutesReply, Task};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

/// How long a leader may take for a task that waits for nothing but its own shard.
pub(super) const TASK_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before a task that changes nothing is sent again.
const TASK_BACKOFF: Duration = Duration::from_millis(100);

/// What comes of a task about a slice.
pub(super) enum OfSlice {
    Reply(RoutesReply),
    Halves([Slice; 2]),
}

impl LocalRegion {
    /// Has the leader of a shard carry out a task. For some tasks, `number` names the slice that it must have.
    pub(super) fn ask(
        self: &Arc<Self>,
        number: u32,
        task: Task,
        within: Duration,
    ) -> BoxFuture<'static, Result<RoutesReply, Refusal>> {
        let (region, ask) = (Arc::clone(self), RoutesAsk { shard: number, task });
        let shard = Slice::from_number(number).map_or(number, Slice::shard);
        Box::pin(async move {
            if !region.router.leads(shard) {
                return region.ask_peer(shard, ask, within).await;
            }
            let late = || Err(Refusal::indefinite(ErrorCode::Deadline, "the leader did not finish in time"));
            timeout(within, region.ask_here(ask)).await.unwrap_or_else(|_| late())
        })
    }

    /// The same for a task that changes nothing: it is repeated while leadership moves.
    pub(super) async fn ask_again(self: &Arc<Self>, shard: u32, task: Task) -> Result<RoutesReply, Refusal> {
        let deadline = Instant::now() + TASK_TIMEOUT;
        loop {
            match self.ask(shard, task.clone(), deadline - Instant::now()).await {
                Err(_) if Instant::now() + TASK_BACKOFF < deadline => sleep(TASK_BACKOFF).await,
                result => return result,
            }
        }
    }

    /// The same for a task about all of a slice. If the map shows that it has split, its halves are returned instead.
    pub(super) async fn ask_slice(self: &Arc<Self>, slice: Slice, task: Task) -> Result<OfSlice, Refusal> {
        let mut maps = self.context().map.subscribe();
        let is_split = |map: &Arc<Map>| map.slices().any(|it| it != slice && slice.includes(it));
        tokio::select! {
            biased;
            true = async { maps.wait_for(is_split).await.is_ok() } => {
                slice.halves().map(OfSlice::Halves).ok_or_else(unexpected_reply)
            }
            reply = self.ask_again(slice.to_request(self.context().shards), task) => reply.map(OfSlice::Reply),
        }
    }

    async fn ask_here(&self, ask: RoutesAsk) -> Result<RoutesReply, Refusal> {
        match self.router.other_regions().ok_or_else(no_leader)?.answer(ask).await {
            RoutesReply::Refused(refusal) => Err(refusal),
            reply => Ok(reply),
        }
    }

    async fn ask_peer(&self, shard: u32, ask: RoutesAsk, within: Duration) -> Result<RoutesReply, Refusal> {
        let node = self.router.leader_node(shard).ok_or_else(no_leader)?;
        let link = self.context().links.get(node);
        let size = match &ask.task {
            Task::Commit(commands) => commands.iter().map(hapax_store::codec::batch::command_bytes_max).sum(),
            _ => 1024,
        };
        let refusal = match link.ok_or_else(no_leader)?.ask(ask, size, within).await {
            Ok(PeerBody::RoutesReply(RoutesReply::Refused(refusal))) => refusal,
            Ok(PeerBody::RoutesReply(reply)) => return Ok(reply),
            Ok(_) => unexpected_reply(),
            Err(error) => {
                self.router.forget_leader(shard, node);
                Refusal::indefinite(ErrorCode::Unavailable, error.to_string())
            }
        };
        if refusal.code != ErrorCode::NotLeader {
            return Err(refusal);
        }
        match refusal.hint {
            Some(hint) => self.router.note_leader(shard, NodeId::from_u64(hint.node)),
            None => self.router.forget_leader(shard, node),
        }
        Err(no_leader())
    }

    /// Commits commands in a shard, and returns each distinct reply once, unless one is an error.
    pub(super) async fn commit(
        self: &Arc<Self>,
        shard: u32,
        commands: Vec<Command>,
    ) -> Result<Vec<Reply>, Refusal> {
        // A leader of an earlier version could not even read them.
        let format = self.context().links.format();
        if commands.iter().any(|command| command.verb.format() > format) {
            return Err(Refusal::definite(ErrorCode::Version, "not every node of the cluster is upgraded"));
        }
        match self.ask(shard, Task::Commit(commands), TASK_TIMEOUT).await? {
            RoutesReply::Replies(replies) => Ok(replies),
            _ => Err(unexpected_reply()),
        }
    }
}

struct Collect(mpsc::UnboundedSender<Vec<(u64, Answer)>>);

impl ReplySink for Collect {
    fn deliver(&self, answers: Vec<(u64, Answer)>) {
        let _gone = self.0.send(answers);
    }
}

/// Proposes commands about routes, and returns each distinct reply once, unless one is an error.
pub(super) async fn commit_here(
    region: &LocalRegion,
    replica: &Replica,
    commands: Vec<Command>,
) -> Result<Vec<Reply>, Refusal> {
    let format = region.context().format();
    if commands.iter().any(|command| command.verb.format() > format) {
        let why = "not every node of the cluster runs a version with this command about routes";
        return Err(Refusal::definite(ErrorCode::Version, why));
    }
    if region.context().founding.is_stopped() || commands.iter().any(|it| !matches!(it.verb, Verb::Region(_)))
    {
        return Err(unavailable("the cluster has stopped, or a command is not about routes"));
    }

    // These pass no router, and would keep a child from catching up.
    let map = region.context().map.now();
    if commands
        .iter()
        .filter_map(|it| map.owner(&it.address).1)
        .any(|attempt| region.router.is_paused(attempt))
    {
        return Err(unavailable("the shard is being split"));
    }

    // One tenant may fill half of a queue, and several feeds share that.
    let part_max = (region.context().config.limits.queued_calls_per_shard / 8).max(1);
    let is_single = commands.len() == 1;
    let has_records = commands.iter().any(|it| matches!(it.verb, Verb::Region(RegionVerb::Merge(_))));
    let ahead = if has_records { replica.state().confirmed_ahead()? } else { Default::default() };
    let mut commands = commands.into_iter().map(|mut command| {
        if let Verb::Region(RegionVerb::Merge(merge)) = &mut command.verb
            && ahead.ms > 0
        {
            *merge.record = Record::clone(&merge.record).by_log_time(ahead);
        }
        Command { format, ..command }
    });
    let mut replies = Vec::new();
    while commands.len() > 0 {
        let committed = commit_part(replica, commands.by_ref().take(part_max).collect(), &mut replies).await;
        // Others of them may have been committed.
        committed.map_err(|refusal| Refusal { definite: refusal.definite && is_single, ..refusal })?;
    }
    Ok(replies)
}

async fn commit_part(
    replica: &Replica,
    commands: Vec<Command>,
    replies: &mut Vec<Reply>,
) -> Result<(), Refusal> {
    let (sink, mut answers) = mpsc::unbounded_channel();
    let (caller, arrived) = (Caller::new(Principal::of_cluster(), Box::new(Collect(sink))), Instant::now());
    let queued = |(id, command): (u64, Command)| QueuedCall {
        caller: Arc::clone(&caller),
        id,
        verb: command.verb.name(),
        arrived,
        deadline: arrived + TASK_TIMEOUT,
        wait_until: None,
        share: None,
        trace: None,
        stopwatch: Stopwatch::start(arrived),
        work: Work::Command { command: Box::new(command), quota: QuotaLimits::default() },
    };
    let count = commands.len();
    replica.queue().submit((0..).zip(commands).map(queued).collect()).map_err(|(_, refusal)| refusal)?;
    drop(caller);
    let mut answered = 0;
    while answered < count {
        for (_, answer) in answers.recv().await.ok_or_else(unexpected_reply)? {
            answered += 1;
            match answer.reply {
                Reply::Error(refusal) => return Err(refusal),
                reply if replies.contains(&reply) => {}
                reply => replies.push(reply),
            }
        }
    }
    Ok(())
}

/// Confirms that a replica leads: what it has applied then includes all that was acknowledged before.
pub(super) async fn confirm(replica: &Replica) -> Result<(), Refusal> {
    let lead = replica.state().lead().ok_or_else(|| not_leader(None))?;
    replica.leadership().confirm(lead.term).await.map_err(|_| not_leader(None))
}

/// P12 of splits: the slice that a request's number names, if a replica in this state serves exactly that.
pub(super) fn check_slice(replica: &Replica, split: &ShardSplit, number: u32) -> Result<Slice, Refusal> {
    let state = replica.state();
    let asked = Slice::of_request(number, state.founded_shards);
    let own = split.served(state.shard, state.founded_shards);
    own.filter(|own| Some(*own) == asked).ok_or_else(|| unavailable("the shard is being split"))
}

/// Reads from a replica's records or log without blocking other tasks.
pub(super) async fn read<T: Send + 'static>(
    reading: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, Refusal> {
    let result = aside(reading).await.unwrap_or_else(|| Err("the reader has stopped".to_owned()));
    result.map_err(|why| unavailable(format!("the shard could not be read: {why}")))
}
