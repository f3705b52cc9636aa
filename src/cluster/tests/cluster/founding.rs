//! A node looks for other clusters with its id.

use crate::harness::Cluster;
use hapax_raft::transport::connection::{dial, write_out};
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Map, Site};
use hapax_wire::peer::{Channel, MapReply, PeerFrame};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(30);

/// That is all that a cluster of an earlier version shows to a wiped founder which has founded again.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_asks_the_nodes_of_a_map_that_it_is_not_in_and_keeps_its_own() {
    let cluster = Cluster::form(1).await;
    let (node, other) = (&cluster.node(0).node, NodeId::from_u64(77 << 16));
    let (me, own) = (node.context().links.me(), node.map());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer_addr = listener.local_addr().unwrap().to_string();
    let mut map = Map::founded(me.cluster, 1, &[(other, "other".to_owned())], &[vec![other.replica(0)]]);
    map.nodes[0].site = Some(Site { zone: String::new(), peer_addr, client_addr: String::new() });
    map.version = 9;

    let (mut stream, ..) = dial(cluster.peer_addr(0), me, Channel::Control, WITHIN).await.unwrap();
    let (body, mut out) =
        (MapReply { map: Some(map.to_bytes().unwrap().into()) }.into(), bytes::BytesMut::new());
    PeerFrame { rpc: 0, body }.put(&mut out).unwrap();
    write_out(&mut stream, &out).await.unwrap();
    tokio::time::timeout(WITHIN, listener.accept()).await.expect("it dials that node").unwrap();
    assert_eq!(node.map(), own);
}
