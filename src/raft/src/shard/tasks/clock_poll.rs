//! Polls the peers for their wall clocks, and for the log time of the shards that they lead.
//!
//! A follower that received the last entry long after it was stamped (it was down, and caught up) would be behind if it
//! became leader next. So it also uses its leader's time. After each round, the lags of all replicas are saved.

use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use crate::transport::link::PeerLink;
use futures_util::future::join_all;
use hapax_host::stop::Stopping;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::peer::{Clock, PeerBody};
use openraft::async_runtime::WatchReceiver;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How often every peer is asked; well below the time for which a reading is valid.
const CLOCK_POLL_INTERVAL: Duration = Duration::from_millis(1_000);

/// Polls until `stop`.
pub async fn run(replicas: Arc<Replicas>, mut stop: Stopping) {
    loop {
        let links = replicas.context().links.all();
        join_all(links.iter().map(|link| ask(&replicas, link))).await;
        replicas.running().iter().for_each(|replica| replica.state().note_lag());
        tokio::select! {
            () = sleep(CLOCK_POLL_INTERVAL) => {}
            () = stop.wait() => return,
        }
    }
}

async fn ask(replicas: &Replicas, link: &PeerLink) {
    let (context, replicas, peer) = (replicas.context(), replicas.running(), link.peer());
    let followed = replicas.iter().filter_map(|replica| Some((replica, term_led_by(replica, peer)?)));
    let followed: Vec<(&Arc<Replica>, u64)> = followed.collect();
    let shards: Vec<u32> = followed.iter().map(|(replica, _)| replica.placement().shard).collect();
    let sent_boot_ms = context.env.clock.boot_ms();
    let size = 64 + 4 * shards.len();
    let Ok(PeerBody::ClockReply(reply)) =
        link.ask(Clock { shards: shards.clone() }, size, CLOCK_POLL_INTERVAL).await
    else {
        return;
    };
    let now = context.env.clock.boot_ms();
    context.readings.lock().note(peer, reply.wall_ms, sent_boot_ms, now);
    for reported in &reply.times {
        let followed = shards.binary_search(&reported.shard).ok().and_then(|at| followed.get(at));
        // A peer that no longer leads answers with the earliest time that it can be.
        if let (Some((replica, term)), Some(time)) = (followed, reported.time)
            && term_led_by(replica, peer) == Some(*term)
        {
            replica.state().update_clock(|clock| clock.note_leader_time(*term, time, sent_boot_ms, now));
        }
    }
}

/// The group's current term, if a replica on `peer` leads it.
fn term_led_by(replica: &Replica, peer: NodeId) -> Option<u64> {
    let metrics = replica.raft().server_metrics();
    let metrics = metrics.borrow_watched();
    let leads = metrics.current_leader.is_some_and(|leader| ReplicaId::from_u64(leader).node() == peer);
    leads.then(|| metrics.vote.leader_id.term)
}
