//! Replaces the records of a replica that was stopped because its digest differs ([`crate::shard::consensus::halts`]).

use crate::base::codec;
use crate::base::own_replicas::Placement;
use crate::shard::consensus::digests::ENTRIES_PER_DIGEST;
use crate::shard::consensus::halts::Halted;
use crate::shard::consensus::log_store::newest_stamped;
use crate::shard::consensus::voters::Voters;
use crate::shard::context::Context;
use crate::shard::replica::open::drop_overtaken;
use crate::shard::replica::open_error::OpenError;
use crate::shard::replica::rebuild;
use futures_util::future::join_all;
use hapax_store::log::GroupLog;
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{DigestsAsk, DigestsOf, PeerBody, PeerStatusAsk};
use hapax_wire::status::ShardRole;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::sleep;

/// Interval between requests to the other replicas.
const ASK_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for one answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of digests to compare.
const COMPARED_DIGESTS_MAX: u64 = 8;

/// Replaces the records of a stopped replica with those of a correct one, once it is known which one is correct.
///
/// # Errors
/// When the records cannot be replaced now.
pub async fn heal(context: &Context, placement: &Placement, halted: &Halted) -> Result<(), OpenError> {
    let log = context.log.group(placement.log_group());
    let voters = last_voters(context, placement, &log);
    let mut right: BTreeSet<ReplicaId> =
        halted.majority.iter().map(|voter| ReplicaId::from_u64(*voter)).collect();
    while right.is_empty() {
        match majority(context, placement, &voters, halted.index).await {
            Some(agreeing) => right = agreeing,
            None => sleep(ASK_INTERVAL).await,
        }
    }
    let sources: Vec<ReplicaId> = right.into_iter().collect();
    let records = rebuild::replace(context, &sources, &log, halted.index).await?;
    // The clock notes the log that this process found, before the purge: it shows that an earlier process was the leader.
    let newest = newest_stamped(&log)?;
    context.clocks.clock(placement.shard).lock().open(newest);
    // The entry that differs may be in this log: it must never be sent to a follower, nor applied in a rebuild.
    if let Some(position) = records.applied().position {
        drop_overtaken(&log, position).await?;
        log.purge_to(position).await?;
    }
    // Only once the replacement is durable: a replica killed before this starts over.
    context.halts.clear(placement.shard);
    Ok(())
}

/// The voters as of the last entry in the records: the replica has applied none since it was stopped. If the records
/// cannot be read, the replicas named in the layout.
fn last_voters(context: &Context, placement: &Placement, log: &GroupLog) -> BTreeSet<ReplicaId> {
    let records = context.records.shard_from(log.id(), None).ok();
    let membership = records.and_then(|records| codec::decode_membership(&records.applied().membership).ok());
    let voters = Voters::from(membership.unwrap_or_default());
    if !voters.is_empty() {
        return voters.iter().collect();
    }
    context.map.row(placement.shard).map(|row| row.staying()).unwrap_or_default()
}

/// The other replicas that agree at `index` or later, if they are a majority of all voters. A digest covers all earlier
/// entries, so replicas that agree later also agreed at `index`.
async fn majority(
    context: &Context,
    placement: &Placement,
    voters: &BTreeSet<ReplicaId>,
    index: u64,
) -> Option<BTreeSet<ReplicaId>> {
    let others: Vec<ReplicaId> = voters.iter().copied().filter(|it| *it != placement.replica).collect();
    let quorum = voters.len() / 2 + 1;
    let states = join_all(others.iter().map(|voter| state_of(context, placement.shard, *voter))).await;
    let mut applied: Vec<u64> = states.iter().flatten().map(|(index, _)| *index).collect();
    applied.sort_unstable_by(|a, b| b.cmp(a));
    // The last index that a majority has applied.
    let last = applied.get(quorum - 1)? / ENTRIES_PER_DIGEST;
    let indexes: Vec<u64> = (last.saturating_sub(COMPARED_DIGESTS_MAX - 1)..=last)
        .map(|number| number * ENTRIES_PER_DIGEST)
        .collect();
    let reported =
        join_all(others.iter().map(|voter| digests_of(context, placement.shard, *voter, &indexes))).await;
    let mut votes: BTreeMap<(u64, [u8; 16]), BTreeSet<ReplicaId>> = BTreeMap::new();
    for ((voter, state), points) in others.iter().zip(states).zip(reported) {
        for point in state.into_iter().chain(points).filter(|(at, _)| *at >= index) {
            votes.entry(point).or_default().insert(*voter);
        }
    }
    // The newest index at which a majority agrees.
    votes.into_values().rev().find(|agreeing| agreeing.len() >= quorum)
}

async fn state_of(context: &Context, shard: u32, voter: ReplicaId) -> Option<(u64, [u8; 16])> {
    let reply = context.links.get(voter.node())?.ask(PeerStatusAsk, 64, ANSWER_TIMEOUT).await.ok()?;
    let PeerBody::PeerStatus(reply) = reply else { return None };
    let states = reply.status.shards.iter();
    let state = states.filter(|state| state.role != ShardRole::Stopped).find(|state| state.shard == shard)?;
    Some((state.applied_index, state.digest))
}

async fn digests_of(
    context: &Context,
    shard: u32,
    voter: ReplicaId,
    indexes: &[u64],
) -> Vec<(u64, [u8; 16])> {
    let ask = DigestsAsk { shards: vec![DigestsOf { shard, indexes: indexes.to_vec() }] };
    let Some(link) = context.links.get(voter.node()) else { return Vec::new() };
    let Ok(PeerBody::Digests(digests)) = link.ask(ask, 256, ANSWER_TIMEOUT).await else { return Vec::new() };
    let points = digests.shards.into_iter().flat_map(|shard| shard.points);
    points.map(|point| (point.index, point.digest)).collect()
}
