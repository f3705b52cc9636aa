//! Finds the HTTP address of the node that leads most shards, for callers that cannot route by themselves.
//!
//! Contract: only a hint, and up to a second old. There is none unless one other node leads more than half of the data shards:
//! where leaders are spread, every node forwards about as much, and callers should stay spread too.

use crate::router::Router;
use hapax_host::stop::Stopping;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{HttpAsk, HttpReply, PeerBody};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// How often the hint is renewed.
const HINT_INTERVAL: Duration = Duration::from_secs(1);

/// The HTTP addresses of this node and of the main leader, each `host:port`.
#[derive(Debug, Default)]
pub struct HttpHint {
    own: OnceLock<String>,
    leader: Mutex<Option<Arc<str>>>,
}

impl HttpHint {
    /// Sets the address that peers name when this node leads.
    pub fn set_own(&self, addr: String) {
        let _set_before = self.own.set(addr);
    }

    /// The address of the other node that leads most shards.
    #[must_use]
    pub fn leader(&self) -> Option<Arc<str>> {
        self.leader.lock().clone()
    }

    /// The reply to a peer's [`HttpAsk`].
    pub fn answer(&self) -> HttpReply {
        HttpReply { addr: self.own.get().cloned().unwrap_or_default() }
    }
}

/// Renews the hint until `stop`.
pub async fn run(router: Arc<Router>, mut stop: Stopping) {
    let renewing = async {
        loop {
            let addr = find(&router).await;
            *router.http_hint.leader.lock() = addr;
            tokio::time::sleep(HINT_INTERVAL).await;
        }
    };
    tokio::select! {
        () = renewing => {}
        () = stop.wait() => {}
    }
}

async fn find(router: &Router) -> Option<Arc<str>> {
    let context = router.context();
    let leaders: Vec<_> = context.map.now().slices().map(|it| router.shown_leader(it.shard())).collect();
    let node = majority(leaders.into_iter())?;
    // This node has no link to itself.
    let link = context.links.get(node)?;
    match link.ask(HttpAsk, 16, HINT_INTERVAL).await {
        Ok(PeerBody::HttpReply(HttpReply { addr })) if !addr.is_empty() => Some(addr.into()),
        _ => None,
    }
}

/// The node that leads more than half of these shards.
fn majority(leaders: impl ExactSizeIterator<Item = Option<NodeId>>) -> Option<NodeId> {
    let (shards, mut led) = (leaders.len(), BTreeMap::<NodeId, usize>::new());
    leaders.flatten().for_each(|node| *led.entry(node).or_default() += 1);
    led.into_iter().find(|(_, count)| 2 * count > shards).map(|(node, _)| node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leader_of_more_than_half_is_named() {
        let [a, b, c] = [1, 2, 3].map(|number: u64| Some(NodeId::from_u64(number << 48)));
        assert_eq!(majority([a, b, a].into_iter()), a);
        assert_eq!(majority([a, b, c].into_iter()), None);
        assert_eq!(majority([a, a, None, None].into_iter()), None);
    }
}
