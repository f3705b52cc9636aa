//! Admits a node to the cluster.
//!
//! A node without a map asks one that has one. That one adds it, and answers with the map: from then on the planner may give
//! it replicas. A node that lost its disk comes back in the same way, with a new id under its old name, and takes over what
//! the old one had, unless that one may still run (`namesakes`).

use super::namesakes;
use hapax_core::{ErrorCode, Refusal};
use hapax_host::stop::Stopping;
use hapax_raft::base::config::{NodeConfig, PeerConfig};
use hapax_raft::base::policies;
use hapax_raft::map_edit::{edit_by, edit_version, read_newest};
use hapax_raft::router::Router;
use hapax_raft::shard::health::differing;
use hapax_raft::transport::connection::{Introduction, dial, request};
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Change, Map, Site};
use hapax_wire::peer::{Channel, HealthAsk, JoinAsk, MapReply, PeerBody, PeerFrame, Refused};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How long the change may take.
const MAP_EDIT_TIMEOUT: Duration = Duration::from_secs(15);
/// How often a node compares its site in the map with its configuration.
const SITE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a connection may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Asks the node at `addr` to admit this node to its cluster.
///
/// # Errors
/// Why there is none, for people.
pub async fn ask(me: &Introduction, config: &NodeConfig, addr: &str) -> Result<Map, String> {
    let own = config.peers.iter().find(|peer| peer.name == config.name);
    let own = own.ok_or_else(|| "cluster.nodes does not say where this node is".to_owned())?;
    let ask = JoinAsk {
        node: config.node.as_u64(),
        name: own.name.clone(),
        zone: own.zone.clone(),
        peer_addr: own.peer_addr.clone(),
        client_addr: own.client_addr.clone(),
    };
    let (mut stream, mut decoder, _) =
        dial(addr, me, Channel::Control, CONNECT_TIMEOUT).await.map_err(|error| error.to_string())?;
    let exchange = async {
        // Each shard applies its leader's policies: with laxer ones, this node would grant what the others hold back.
        let health = PeerFrame { rpc: 1, body: HealthAsk.into() };
        let theirs = match request(&mut stream, &mut decoder, health).await? {
            PeerBody::Health(report) => report.settings,
            PeerBody::Refused(refused) => return Err(refused.refusal.text),
            _ => return Err("it answered something else".to_owned()),
        };
        if differing(&config.settings, &theirs).iter().any(|name| name == policies::SETTING) {
            return Err("it has other policies: copy its [policies] to this node's configuration".to_owned());
        }
        match request(&mut stream, &mut decoder, PeerFrame { rpc: 2, body: ask.into() }).await? {
            PeerBody::MapReply(MapReply { map: Some(bytes) }) => {
                Map::from_bytes(bytes.as_slice()).map_err(|error| error.to_string())
            }
            PeerBody::Refused(refused) => Err(refused.refusal.text),
            _ => Err("it answered something else".to_owned()),
        }
    };
    timeout(MAP_EDIT_TIMEOUT + CONNECT_TIMEOUT, exchange)
        .await
        .unwrap_or_else(|_| Err("it did not answer in time".to_owned()))
}

/// Adds a node to the map, or notes where it is now.
pub async fn answer(router: &Arc<Router>, ask: JoinAsk) -> PeerBody {
    let site = Site { zone: ask.zone, peer_addr: ask.peer_addr, client_addr: ask.client_addr };
    let (id, checked) = (NodeId::from_u64(ask.node), router.context().map.now());
    let join = Change::Join { id, name: ask.name.clone(), site };
    for old in namesakes::of(&checked, id, &ask.name).filter(|_| checked.node(id).is_none()) {
        if let Err(why) = namesakes::check(router.context(), old, id).await {
            return refused(why);
        }
    }
    let changes = |map: &Map| {
        // A newer map may have a node of this name that was not checked.
        if namesakes::of(map, id, &ask.name).any(|old| checked.node(old.id).is_none()) {
            return Vec::new();
        }
        // The site of a founder that only an older map has would add it again.
        known_sites(router, map).into_iter().chain([join.clone()]).collect()
    };
    // The first reply may have been lost. The second one needs no quorum: a recovery waits for every node of the map.
    let has_joined = |map: &Arc<Map>| matches!(map.with(std::slice::from_ref(&join)), Ok(None));
    let known = if has_joined(&router.context().map.now()) { Some(read_newest(router).await) } else { None };
    let joined = match known.filter(has_joined) {
        Some(map) => Ok(map),
        None => match edit_by(router, &changes, MAP_EDIT_TIMEOUT).await {
            Ok(map) if !has_joined(&map) => {
                return refused(format!("another node has just joined under the name {:?}", ask.name));
            }
            joined => joined.inspect(|_| router.context().config.security.joined(&ask.name, &join)),
        },
    };
    match joined.map(|map| map.to_bytes()) {
        Ok(Ok(bytes)) => MapReply { map: Some(bytes.into()) }.into(),
        Ok(Err(error)) => refused(error.to_string()),
        Err(error) => refused(error.to_string()),
    }
}

/// Corrects this node's addresses and zone in the map when they are not the configured ones. A process does so once, so that two
/// processes of one node do not take turns forever.
pub async fn announce(router: Arc<Router>, mut stop: Stopping) {
    let context = router.context();
    let correct = async {
        loop {
            sleep(SITE_CHECK_INTERVAL).await;
            let map = context.map.now();
            // On this version only: on a later one, the change could add a node again that was removed.
            if let Some(change) =
                correction(&map, &context.config).filter(|_| !context.boot_records.may_be_copy())
                && matches!(edit_version(&router, &map, &[change]).await, Ok(true))
            {
                return;
            }
        }
    };
    tokio::select! {
        () = correct => {}
        () = stop.wait() => {}
    }
}

/// The change to this node's configured site, if the map has another one.
fn correction(map: &Map, config: &NodeConfig) -> Option<Change> {
    let PeerConfig { name, zone, peer_addr, client_addr } =
        config.peers.iter().find(|peer| peer.name == config.name)?.clone();
    let site = Site { zone, peer_addr, client_addr };
    let differs = map.node(config.node)?.site.as_ref().map_or(config.reports_zone, |known| *known != site);
    differs.then_some(Change::Join { id: config.node, name, site })
}

/// Where the founders are, as this node's configuration has it: the new node need not have them in its own.
fn known_sites(router: &Router, map: &Map) -> Vec<Change> {
    let context = router.context();
    let founders = map.nodes.iter().filter(|node| node.site.is_none());
    let known = founders.filter_map(|node| {
        let PeerConfig { zone, peer_addr, client_addr, .. } = context.links.config_of(node.id)?;
        let site = Site { zone, peer_addr, client_addr };
        Some(Change::Join { id: node.id, name: node.name.clone(), site })
    });
    known.collect()
}

fn refused(why: String) -> PeerBody {
    Refused { refusal: Refusal::definite(ErrorCode::Unavailable, why) }.into()
}
