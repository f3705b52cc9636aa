//! Keeps this node's [history](crate::base::cluster_history) up to date with its policies, on disk, and known to its peers.
//!
//! It sends the history to a peer that connects, and to all when there is news. It asks a peer with other memories again and again,
//! since that grants under them for as long as it runs.

use crate::base::cluster_history::KnownHistory;
use crate::shard::context::Context;
use crate::transport::link::PeerLink;
use futures_util::future::{join, join_all};
use hapax_core::WallTime;
use hapax_core::cluster_history::ClusterHistory;
use hapax_host::stop::Stopping;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{ClusterHistoryAsk, ClusterHistoryReply, PeerBody};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The pause between two looks at the peers: less than it takes a node that has just connected to become a leader.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout for one exchange.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(1);
/// What a request usually takes at most, bytes.
const ASK_BYTES: usize = 4096;

/// Runs until `stop`.
pub async fn run(context: Arc<Context>, mut stop: Stopping) {
    tokio::select! {
        _never = join(keep(&context), send_to_peers(&context)) => {}
        () = stop.wait() => {}
    }
}

/// Follows the policies, and saves what is known.
async fn keep(context: &Context) {
    let (mut maps, mut news) = (context.map.subscribe(), context.cluster_history.subscribe());
    let mut has_failed = false;
    loop {
        context.cluster_history.change(|known| known.follow(context.map.policies(), now(context)));
        let saved = context.cluster_history.save().await;
        if let (Err(error), false) = (&saved, has_failed) {
            tracing::error!(%error, "the file `past` could not be saved");
        }
        has_failed = saved.is_err();

        tokio::select! {
            _sender_lives = maps.changed() => {}
            _sender_lives = news.changed() => {}
            () = sleep(EXCHANGE_TIMEOUT), if has_failed => {}
        }
    }
}

async fn send_to_peers(context: &Context) {
    let mut news = context.cluster_history.subscribe();
    let mut sent: BTreeMap<NodeId, Arc<KnownHistory>> = BTreeMap::new();
    loop {
        let known = Arc::clone(&news.borrow_and_update());
        sent.retain(|peer, last| context.links.is_up(*peer) && last.cluster_history == known.cluster_history);

        let mut due = connected(context);
        due.retain(|link| !sent.contains_key(&link.peer()));
        let replies = join_all(due.iter().map(|link| exchange(context, link, &known.cluster_history))).await;
        for (link, theirs) in due.iter().zip(replies) {
            if theirs
                .is_some_and(|theirs| theirs.remembered.in_force == known.cluster_history.remembered.in_force)
            {
                sent.insert(link.peer(), Arc::clone(&known));
            }
        }

        tokio::select! {
            _sender_lives = news.changed() => {}
            () = sleep(LOOK_INTERVAL) => {}
        }
    }
}

/// Returns once what this node knows is on its disk, and each connected peer has heard it or had its time.
pub async fn spread(context: &Context) -> io::Result<()> {
    let (known, links) = (context.cluster_history.now(), connected(context));
    let exchanges = join_all(links.iter().map(|link| exchange(context, link, &known.cluster_history)));
    join(context.cluster_history.save(), exchanges).await.0
}

fn connected(context: &Context) -> Vec<Arc<PeerLink>> {
    let mut links = context.links.all();
    links.retain(|link| link.is_up());
    links
}

async fn exchange(context: &Context, link: &PeerLink, own: &ClusterHistory) -> Option<Box<ClusterHistory>> {
    let reply = link.ask(ClusterHistoryAsk(Box::new(own.clone())), ASK_BYTES, EXCHANGE_TIMEOUT).await.ok()?;
    let PeerBody::ClusterHistoryReply(ClusterHistoryReply(theirs)) = reply else { return None };
    context.cluster_history.change(|known| known.merge(&theirs, now(context)));
    Some(theirs)
}

/// Takes what a peer knows, and returns what this node does.
#[must_use]
pub fn answer(context: &Context, ClusterHistoryAsk(theirs): &ClusterHistoryAsk) -> ClusterHistoryReply {
    context.cluster_history.change(|known| known.merge(theirs, now(context)));
    ClusterHistoryReply(Box::new(context.cluster_history.now().cluster_history.clone()))
}

fn now(context: &Context) -> WallTime {
    WallTime(context.env.clock.wall_ms())
}
