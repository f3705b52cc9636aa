//! What a StatefulSet needs: nodes that learn their zones at the start, and `hapax node trim`.

use super::WITHIN;
use crate::charges::keep;
use anyhow::{Result, ensure};
use hapax_client::map::{Change, SettingsUpdate};
use hapax_tests::{Spec, TestCluster, program, until};
use std::fs;

#[tokio::test(flavor = "multi_thread")]
async fn founders_report_their_zones_and_the_last_ones_are_trimmed() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(5).shards(2))?;
    for (i, zone) in ["A", "b", "c", "a", "b"].into_iter().enumerate() {
        let file = cluster.config_file(i);
        fs::write(&file, fs::read_to_string(&file)?.replace("[node]", &format!("[node]\nzone = '{zone}'")))?;
    }
    cluster.launch_all()?;
    cluster.init().await?;
    let (hapax, client) = (cluster.command(), cluster.client().await?);
    keep(&client, "before").await?;
    until("each shard is in three zones", WITHIN * 2, async || {
        let map = client.map(Vec::new()).await.map_err(|error| error.to_string())?;
        let zone = |id| map.node(id).and_then(|node| node.site.clone()).map(|site| site.zone);
        let is_spread = map.rows.iter().all(|row| {
            let mut zones: Vec<_> = row.members.iter().filter_map(|it| zone(it.replica.node())).collect();
            zones.sort();
            zones == ["a", "b", "c"]
        });
        if is_spread { Ok(()) } else { Err(format!("{map:?}")) }
    })
    .await?;

    // The names begin with node-1, so a count of 4 keeps three.
    hapax.fails(&["node", "trim", "nod-", "4"], "no node is named").await?;
    hapax.fails(&["node", "trim", "node-", "3"], "would be left").await?;
    let map = client.map(Vec::new()).await?;
    ensure!(map.nodes.iter().all(|node| node.standing.name() == "serves"), "{map:?}");
    for _ in 0..2 {
        hapax.succeeds(&["node", "trim", "node-", "4"]).await?;
    }
    // A plain read may reach a removed node that does not know it yet. An empty change returns the newest map.
    let newest = client.map(vec![Change::Set(SettingsUpdate::default())]).await?;
    let mut names: Vec<String> = newest.nodes.into_iter().map(|it| it.name).collect();
    names.sort();
    ensure!(names == ["node-1", "node-2", "node-3"], "{names:?}");
    // A removed node has its last map for good, so it must refer a reader to the others.
    for removed in 3..5 {
        let alone = hapax_tests::Hapax::new(cluster.program(), &cluster.client_addr(removed));
        until("a list through a removed node has three nodes", WITHIN, async || {
            let listed = alone.succeeds(&["node", "list", "--json"]).await.and_then(|ran| ran.json());
            match listed {
                Ok(listed) if listed["nodes"].as_array().is_some_and(|nodes| nodes.len() == 3) => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await?;
    }
    (3..5).try_for_each(|i| cluster.kill(i).map(drop))?;
    hapax.succeeds(&["node", "wait", "--timeout", "30s"]).await?;
    cluster.finish()
}
