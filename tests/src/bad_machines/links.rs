//! Followers that hear their leader, but cannot connect to it.

use super::slowness::{gathered, spec};
use super::traffic::{Traffic, check_results};
use crate::proxy::{Direction, Link};
use crate::spec::name;
use crate::{TestCluster, until};
use anyhow::{Result, ensure};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Longer than a link takes to notice that its peer is silent.
const WITHIN: Duration = Duration::from_secs(30);

/// Stalls the connections that the followers open to the leader. They must say so, while the leader serves.
///
/// # Errors
/// If they are ready, if the cluster is shown as down, or what the judges find.
pub async fn one_way(program: &Path) -> Result<()> {
    let cluster = TestCluster::prepare(program, spec())?;
    let dialled: [Arc<Direction>; 3] = Default::default();
    let mut links = Vec::new();
    for (node, direction) in dialled.iter().enumerate() {
        links.push(
            Link::open("127.0.0.1", cluster.peer_addr(node), Arc::clone(direction), Arc::clone(direction))
                .await?,
        );
    }
    for node in 0..3 {
        cluster.reroute(node, |peer| links[peer].addr().to_owned(), |peer| cluster.client_addr(peer))?;
    }
    cluster.launch_all()?;
    cluster.all_ready().await?;

    let (leader, client) = (gathered(&cluster).await?, cluster.client().await?);
    let traffic = Traffic::start(&client, "one-way", 3);
    dialled[leader].change(|rule| rule.cuts = 1);
    let broken = format!("cannot connect to its leader, {}", name(leader));
    for follower in (0..3).filter(|node| *node != leader) {
        until("a follower that cannot forward to be not ready", WITHIN, async || {
            let (status, why) = cluster.readiness(follower).await.map_err(|error| error.to_string())?;
            (status == 503 && why.contains(&broken)).then_some(()).ok_or(why)
        })
        .await?;

        let status =
            crate::Hapax::new(program, &cluster.client_addr(follower)).run(&["status"]).await?.text();
        ensure!(!status.contains("down") && status.contains(&broken), "{status}");
    }

    let keys = traffic.finish(Duration::from_secs(14), Duration::from_secs(5)).await?;
    dialled[leader].change(|rule| rule.cuts = 0);
    cluster.all_ready().await?;
    check_results(&client, &keys).await?;
    cluster.finish()
}
