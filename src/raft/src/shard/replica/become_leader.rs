//! From a won election to a leader that may stamp and propose, and back.
//!
//! A new leader first waits until an entry of its own term is applied, and all earlier ones with it. Then it sets its
//! clock:
//! - from its own last entry, if it received one since its machine booted (see `log_time::clock_file`), or from what
//!   its peers know if that is later: this replica may only just have caught up, on old entries;
//! - from the previous leader, if that answers: its time is the shard's. A replica that has not heard from it for a
//!   while may be ahead of it, because the leader's clock is slower and was slewing back;
//! - from the median wall clock (a cold start), if no replica knows the time because a quorum has been down since the
//!   last entry. If a quorum may have been running, log time is held: it continues from the last entry.
//!
//! Only then does it propose, and its first entry is a tick.

use crate::base::observe::Anomaly;
use crate::base::own_replicas::Placement;
use crate::base::types::log_id;
use crate::log_time::process_start::{had_entry, started_after};
use crate::log_time::stamp::ColdStart;
use crate::shard::consensus::leadership::Leadership;
use crate::shard::consensus::log_store::{newest_stamped, term_before};
use crate::shard::consensus::roles::Roles;
use crate::shard::consensus::state::{Lead, ReplicaState};
use crate::shard::consensus::state_machine::RaftGroup;
use crate::shard::consensus::voters::Voters;
use crate::shard::context::Context;
use futures_util::future::join_all;
use hapax_core::{ClockLag, LogTime};
use hapax_host::stop::Stopping;
use hapax_store::log::LogPosition;
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{Clock, PeerBody, ProcessStart, ShardTime};
use openraft::async_runtime::WatchReceiver;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a cold start waits for replicas that do not answer.
const COLD_START_ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a leader waits for nodes that it has never connected to, since the oldest of them decides in which format
/// it may propose. It need not wait once a command in the newest format was applied.
const FIRST_CONTACT_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval between attempts to set the clock.
const SET_CLOCK_INTERVAL: Duration = Duration::from_millis(50);

/// The last leader that this replica followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PreviousLeader {
    replica: ReplicaId,
    term: u64,
}

/// Follows the group's elections until `stop`.
pub async fn watch(
    context: Arc<Context>,
    placement: Placement,
    raft: RaftGroup,
    mut roles: Roles,
    shard: Arc<ReplicaState>,
    leadership: Arc<Leadership>,
    mut stop: Stopping,
) {
    let mut previous = None;
    loop {
        let led = {
            let roles = roles.borrow();
            let term = roles.vote.leader_id.term;
            let other = roles.current_leader.map(ReplicaId::from_u64).filter(|it| *it != placement.replica);
            previous = other.map(|replica| PreviousLeader { replica, term }).or(previous);
            (roles.current_leader == Some(placement.replica.as_u64()) && roles.state.is_leader())
                .then(|| roles.vote.leader_id.term)
        };
        if led != shard.lead().map(|lead| lead.term) {
            resign(&shard);
            if let Some(term) = led {
                tokio::select! {
                    () = take_over(&context, &placement, &raft, &shard, &leadership, term, previous) => {}
                    _ = roles.changed() => continue,
                    () = stop.wait() => break,
                }
            }
        }
        tokio::select! {
            changed = roles.changed() => if changed.is_err() { break },
            () = stop.wait() => break,
        }
    }
    resign(&shard);
}

fn resign(shard: &ReplicaState) {
    if shard.lead().is_some() {
        tracing::info!(shard = shard.shard, "lost leadership");
        shard.lead.send_replace(None);
    }
}

async fn take_over(
    context: &Context,
    placement: &Placement,
    raft: &RaftGroup,
    shard: &ReplicaState,
    leadership: &Leadership,
    term: u64,
    previous: Option<PreviousLeader>,
) {
    // Earlier leaders acknowledged only entries before the first entry of this term. Reads rely on these being applied
    // here.
    let first = log_id(LogPosition { term, index: 0 });
    if raft.watch_apply_progress().wait_until_ge(&Some(first)).await.is_err() {
        return;
    }
    while leadership.confirm(term).await.is_err() {
        sleep(SET_CLOCK_INTERVAL).await;
    }
    context.links.note_format(shard.applied.lock().format);
    let meeting = Instant::now();
    while !context.links.is_format_final() && meeting.elapsed() < FIRST_CONTACT_TIMEOUT {
        sleep(SET_CLOCK_INTERVAL).await;
    }
    let began = Instant::now();
    let log = context.log.group(placement.log_group());
    // Only if no other replica has led since.
    let previous =
        previous.filter(|previous| term_before(&log, term).is_ok_and(|it| it == Some(previous.term)));
    while !set_clock(context, placement, raft, shard, began.elapsed() < COLD_START_ANSWER_TIMEOUT, previous)
        .await
    {
        sleep(SET_CLOCK_INTERVAL).await;
    }
    shard.clock.lock().lead(term);
    // Before the first stamp, so that the next cold start knows of a hold.
    shard.note_lag();
    tracing::info!(shard = shard.shard, term, "became leader");
    shard.led_term.store(term, std::sync::atomic::Ordering::Relaxed);
    shard.lead.send_replace(Some(Lead { term }));
    // A tick, so that the followers know this leader's time from now on.
    if let Some(time) = shard.stamp() {
        let _best_effort = raft.write(crate::base::types::Proposal::tick(time)).await;
    }
}

/// Sets the clock if that is possible now; returns whether it is set.
async fn set_clock(
    context: &Context,
    placement: &Placement,
    raft: &RaftGroup,
    shard: &ReplicaState,
    patient: bool,
    previous: Option<PreviousLeader>,
) -> bool {
    // P9 of splits: a cold start could take a child far ahead of its parent.
    if !shard.applied.lock().split.is_open() {
        shard.clock.lock().unset();
        shard.note_unknown_lag();
        return true;
    }

    let (last, index) = {
        let applied = shard.applied.lock();
        (applied.state.time, applied.position.map_or(0, |position| position.index))
    };
    let (has_heard, heard_term) = {
        let mut clock = shard.clock.lock();
        clock.catch_up(last, shard.env.clock.boot_ms());
        (clock.anchor().is_some(), clock.term())
    };
    let previous = previous.filter(|previous| has_heard && previous.term == heard_term);
    let within = Duration::from_millis(context.config.timing.rpc_ms);
    let within = if has_heard { within.min(catch_up(context)) } else { within };
    // A replica that lacks entries applied here may remember a leader before the last one, whose time is no longer the
    // shard's. Its answer counts only if no other replica knows better.
    let is_behind = is_behind(raft, index);
    let voters = Voters::of(raft);
    let asked = voters.iter().filter(|voter| *voter != placement.replica);
    let asked = asked.map(|voter| (voter, is_behind(voter))).filter(|(replica, behind)| {
        !(has_heard && *behind) || previous.is_some_and(|previous| previous.replica == *replica)
    });
    let asked_boot_ms = shard.env.clock.boot_ms();
    let answers = ask_replicas(context, placement.shard, asked.collect(), within).await;
    let boot_ms = shard.env.clock.boot_ms();
    if let Some((previous, time)) = previous.and_then(|it| Some((it, time_of(it, &answers)?))) {
        let mut clock = shard.clock.lock();
        clock.note_leader_time(previous.term, time.max(last), asked_boot_ms, boot_ms);
        return true;
    }
    let best = |of_those_behind: bool| {
        let known = answers.iter().filter(|answer| of_those_behind || !answer.is_behind);
        known.filter_map(|answer| answer.time).max()
    };
    if let Some(latest) = best(false).or_else(|| if patient { None } else { best(true) }) {
        shard.clock.lock().known_elsewhere(latest.max(last), boot_ms);
        return true;
    }
    if has_heard {
        return true;
    }
    // This replica has no time either. Is there a quorum that has none?
    let Some(median) = shard.median_wall_ms() else { return false };
    let has_answered =
        |voter| voter == placement.replica || answers.iter().any(|answer| answer.replica == voter);
    if !voters.is_quorum(has_answered) {
        return false;
    }
    // A replica that is still running may be unreachable only for a moment, and knows the time better than wall clocks
    // do.
    if patient && (!voters.iter().all(has_answered) || best(true).is_some()) {
        return false;
    }
    let read_ms = boot_ms.saturating_sub(asked_boot_ms);
    let start = if last == LogTime::ZERO {
        shard.clock.lock().cold_start(last, median, boot_ms)
    } else if may_jump(context, placement, shard, &voters, &answers, read_ms) {
        // A smaller lag is not noted, so there may have been one.
        let lag_ms = shard.clock_lags.lag_ms(placement.shard).max(ClockLag::HELD_MIN_MS);
        shard.clock.lock().cold_start(last, median.saturating_sub(lag_ms), boot_ms)
    } else {
        shard.clock.lock().hold(last, boot_ms)
    };
    log_cold_start(shard, index, start);
    true
}

/// How long a new leader that has a clock asks others for theirs: a fraction of what an election takes anyway.
fn catch_up(context: &Context) -> Duration {
    Duration::from_millis(context.config.timing.election_min_ms * 2 / 5)
}

/// Whether no quorum can have been running since the last stamped entry: enough voters prove that they were started
/// after it. The others' answers were read within `read_ms`. A leader that got that entry only since its own start does not know
/// how far log time was behind then.
fn may_jump(
    context: &Context,
    placement: &Placement,
    shard: &ReplicaState,
    voters: &Voters,
    answers: &[Answer],
    read_ms: u64,
) -> bool {
    let own = shard.clock.lock().begun(context.clocks.up_ms(shard.env.clock.boot_ms()));
    let answered = answers.iter().map(|answer| (answer.replica, answer.begun));
    let begun: Vec<(ReplicaId, ProcessStart)> = answered.chain([(placement.replica, own)]).collect();
    // All of the log is applied, and this leader has not stamped an entry yet.
    let newest = newest_stamped(&context.log.group(placement.log_group())).ok().flatten();
    let started = newest.map(|newest| started_after(newest, &begun, read_ms)).unwrap_or_default();
    newest.is_some_and(|newest| had_entry(&own, newest))
        && !voters.is_quorum(|voter| !started.contains(&voter))
}

/// Logs the result of a cold start; `index` is that of the last entry before it.
fn log_cold_start(shard: &ReplicaState, index: u64, start: ColdStart) {
    let why = match start {
        ColdStart::Jumped { by_ms } => {
            tracing::info!(shard = shard.shard, by_ms, index, "log time continues after a cold start");
            return;
        }
        ColdStart::TooLong { asked_ms } => format!("the wall clocks require a jump of {asked_ms} ms"),
        ColdStart::Held => "a quorum may have run since the last entry, or its lag is unknown".to_owned(),
    };
    tracing::error!(shard = shard.shard, why, index, "log time is held: it continues from the last entry");
    shard.observer.anomaly(shard.shard, Anomaly::JumpHeld);
}

/// Whether a replica may lack some of the entries up to `index`, as far as this leader knows.
fn is_behind(raft: &RaftGroup, index: u64) -> impl Fn(ReplicaId) -> bool {
    let matched = raft.metrics().borrow_watched().replication.clone().unwrap_or_default();
    move |replica| {
        let matched = matched.get(&replica.as_u64()).and_then(Option::as_ref);
        matched.is_none_or(|matched| matched.index < index)
    }
}

/// The time of the previous leader, if it answered and is still the process that led: one started since may know less
/// than it had reported as the leader.
fn time_of(previous: PreviousLeader, answers: &[Answer]) -> Option<LogTime> {
    let led = |answer: &&Answer| answer.replica == previous.replica && answer.begun.term < previous.term;
    answers.iter().find(led)?.time
}

/// A replica's answer about the shard's log time.
struct Answer {
    replica: ReplicaId,
    is_behind: bool,
    time: Option<LogTime>,
    begun: ProcessStart,
}

/// Asks replicas for the log time; the flag of each says whether it is behind. Those that do not answer are left out.
async fn ask_replicas(
    context: &Context,
    shard: u32,
    replicas: Vec<(ReplicaId, bool)>,
    within: Duration,
) -> Vec<Answer> {
    let asks = replicas.into_iter().map(|(replica, is_behind)| async move {
        let ShardTime { time, begun, .. } = ask_time(context, shard, replica, within).await?;
        Some(Answer { replica, is_behind, time, begun })
    });
    join_all(asks).await.into_iter().flatten().collect()
}

/// The shard's log time as a peer knows it; `None` if it did not answer or has no running replica.
async fn ask_time(context: &Context, shard: u32, replica: ReplicaId, within: Duration) -> Option<ShardTime> {
    let link = context.links.get(replica.node())?;
    let sent_boot_ms = context.env.clock.boot_ms();
    let reply = link.ask(Clock { shards: vec![shard] }, 64, within).await.ok()?;
    let PeerBody::ClockReply(reply) = reply else { return None };
    let now = context.env.clock.boot_ms();
    context.readings.lock().note(replica.node(), reply.wall_ms, sent_boot_ms, now);
    reply.times.iter().find(|time| time.shard == shard).copied()
}
