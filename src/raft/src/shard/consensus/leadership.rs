//! Leadership, confirmed by a quorum.
//!
//! A replaced leader learns of it late, or not at all while it is cut off. So before it answers from its own state, it
//! asks the group's voters whether their vote is still for its term: one small message to each, in a round of its own.
//! Only answers to the messages of this round count.
//!
//! Once a quorum has said yes, the leader may answer from what it has applied:
//! - openraft answers a candidate or a new leader only after saving its vote, and the log shows a vote as soon as it is
//!   queued to be saved. So a replica that says yes had promised nothing to a later leader when the question arrived,
//!   whether its vote was durable by then or not.
//! - Every later leader has the promises of a quorum, and two quorums share a replica. So there was no later leader
//!   when the round began, and whatever was acknowledged by then was acknowledged by this leader or an earlier one.
//! - An earlier leader's entries come before the first entry of this term, which was applied before this leader began
//!   to serve ([`crate::shard::replica::become_leader`]). This leader applies its own entries before it acknowledges them.
//! - It reads its state only while its own vote is for its term ([`Leadership::follows`]). So this state never contains
//!   entries of a later leader, which that leader may not have applied yet.
//!
//! This relies on no clock, and on nothing that openraft remembers of its messages.

use crate::base::codec;
use crate::shard::consensus::state::ReplicaState;
use crate::shard::consensus::state_machine::RaftGroup;
use crate::shard::consensus::voters::Voters;
use crate::transport::links::Links;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hapax_store::log::GroupLog;
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::FollowsOf;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Timeout of a round.
const ROUND_TIMEOUT: Duration = Duration::from_millis(500);

/// The reason why leadership was not confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unconfirmed {
    /// This replica has voted for another leader.
    Replaced,
    /// Too few voters said yes in time. A later round may succeed.
    NoQuorum,
}

/// Confirms the leadership of one replica.
pub struct Leadership {
    shard: Arc<ReplicaState>,
    /// Holds the vote.
    log: GroupLog,
    raft: RaftGroup,
    links: Arc<Links>,
    /// Term and start of the last successful round.
    last: Mutex<Option<(u64, Instant)>>,
}

impl Leadership {
    /// For the replica that has these parts.
    #[must_use]
    pub fn new(shard: Arc<ReplicaState>, log: GroupLog, raft: RaftGroup, links: Arc<Links>) -> Self {
        Self { shard, log, raft, links, last: Mutex::default() }
    }

    /// When a quorum last confirmed that this replica leads; `None` while it does not lead. While a quorum is
    /// reachable, this is never much more than a second ago.
    #[must_use]
    pub fn last_confirmed(&self) -> Option<Instant> {
        let lead = self.shard.lead()?;
        let last = *self.last.lock();
        last.filter(|(term, _)| *term == lead.term).map(|(_, began)| began)
    }

    /// Whether this replica's vote is for `leader` in `term`.
    #[must_use]
    pub fn follows(&self, leader: u64, term: u64) -> bool {
        let vote = self.log.state().ok().and_then(|state| codec::decode_vote(&state.vote?).ok());
        vote.is_some_and(|vote| vote.leader_id.term == term && vote.leader_id.voted_for == leader)
    }

    /// Confirms that no later leader was elected before this call.
    ///
    /// # Errors
    /// [`Unconfirmed`], after half a second at the latest, unless this node is slow.
    pub async fn confirm(&self, term: u64) -> Result<(), Unconfirmed> {
        let began = Instant::now();
        let me = self.shard.replica.as_u64();
        if !self.follows(me, term) {
            return Err(Unconfirmed::Replaced);
        }
        let within = ROUND_TIMEOUT + self.shard.elections.pace().slack();
        timeout(within, self.ask_voters(me, term)).await.unwrap_or(Err(Unconfirmed::NoQuorum))?;
        let mut last = self.last.lock();
        *last = (*last).max(Some((term, began)));
        Ok(())
    }

    async fn ask_voters(&self, me: u64, term: u64) -> Result<(), Unconfirmed> {
        let voters = Voters::of(&self.raft);
        let others = voters.iter().map(ReplicaId::as_u64).filter(|voter| *voter != me);
        let mut asked: FuturesUnordered<_> = others.map(|voter| self.ask(voter, me, term)).collect();
        let mut following = vec![me];
        while !voters.is_quorum(|voter| following.contains(&voter.as_u64())) {
            match asked.next().await {
                Some(follower) => following.extend(follower),
                None => return Err(Unconfirmed::NoQuorum),
            }
        }
        Ok(())
    }

    /// Whether a voter answers a new question, and still follows this leader. It waits for as long as the link does.
    pub async fn is_followed_by(&self, voter: ReplicaId) -> bool {
        let Some(lead) = self.shard.lead() else { return false };
        self.ask(voter.as_u64(), self.shard.replica.as_u64(), lead.term).await.is_some()
    }

    /// Asks one voter; returns it if it follows this leader.
    async fn ask(&self, voter: u64, me: u64, term: u64) -> Option<u64> {
        let link = self.links.get(ReplicaId::from_u64(voter).node())?;
        let asked = FollowsOf { shard: self.shard.shard, to: voter, term, leader: me };
        let follows = link.follows(asked).ok()?.await.ok()?.ok()?;
        follows.then_some(voter)
    }
}
