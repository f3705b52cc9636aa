//! Leadership confirmation without calls: this node's replicas answer the leaders that they follow, and its own idle
//! leaders are confirmed.

use crate::shard::replica::replicas::Replicas;
use futures_util::future::join_all;
use hapax_host::stop::Stopping;
use hapax_wire::peer::{Follower, FollowsAsk, FollowsOf, FollowsReply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How often an idle leader is confirmed.
const IDLE_CONFIRM_INTERVAL: Duration = Duration::from_millis(500);

/// Answers leaders on other nodes whether this node's replicas follow them.
#[must_use]
pub fn answer(replicas: &Replicas, ask: &FollowsAsk) -> FollowsReply {
    let of = |asked: &FollowsOf| {
        let replica = replicas.by_id(asked.shard, asked.to);
        let follows = replica.is_some_and(|replica| replica.leadership().follows(asked.leader, asked.term));
        Follower { shard: asked.shard, to: asked.to, follows }
    };
    FollowsReply { groups: ask.groups.iter().map(of).collect() }
}

/// Confirms leaders that no call has confirmed recently, so that a lost quorum is noticed. The requests of all groups
/// share one frame to each peer.
pub async fn confirm_idle(replicas: Arc<Replicas>, mut stop: Stopping) {
    loop {
        tokio::select! {
            () = sleep(IDLE_CONFIRM_INTERVAL) => {}
            () = stop.wait() => return,
        }
        let replicas = replicas.running();
        let confirmed = replicas.iter().map(|replica| async {
            let leadership = replica.leadership();
            let is_recent =
                leadership.last_confirmed().is_some_and(|began| began.elapsed() < IDLE_CONFIRM_INTERVAL);
            if let (false, Some(lead)) = (is_recent, replica.state().lead()) {
                let _see_last_confirmed = leadership.confirm(lead.term).await;
            }
        });
        join_all(confirmed).await;
    }
}
