//! The Raft groups as their nodes report them: each replica's role, and what a new one still lacks.

use hapax_client::Client;
use hapax_client::map::{Map, Row};
use hapax_client::status::{NodeStatus, ShardRole, ShardStatus};
use hapax_raft::status::SNAPSHOT_RECEIVED;
use hapax_wire::ids::{NodeId, ReplicaId};
use serde::Serialize;
use std::time::Duration;

/// Timeout for the statuses: a lost node must not delay the output for long.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The statuses of the nodes that answered.
pub(super) struct Groups(Vec<NodeStatus>);

/// One replica of a row, as it is now.
#[derive(Serialize)]
pub(super) struct Progress {
    node: String,
    /// Its role; `silent` if its node did not answer, `absent` if the node does not run it.
    role: &'static str,
    /// The committed entries that it lacks, if it answered and the leader replicates to it.
    lacks_entries: Option<u64>,
    /// The bytes so far of a snapshot that it is receiving.
    snapshot_bytes: Option<u64>,
}

impl Groups {
    /// Asks all nodes.
    pub(super) async fn ask(client: &Client) -> Self {
        let reports = client.within(STATUS_TIMEOUT).status().await;
        Self(reports.into_iter().filter_map(|report| report.status.ok()).collect())
    }

    /// Whether a node has sent its status; unknown if none has, as to a client without the role monitor.
    pub(super) fn has_answered(&self, node: NodeId) -> Option<bool> {
        (!self.0.is_empty()).then(|| self.0.iter().any(|it| it.node == node.as_u64()))
    }

    /// Each replica of a row.
    pub(super) fn of(&self, map: &Map, row: &Row) -> Vec<Progress> {
        row.members.iter().map(|member| self.progress(map, row.shard, member.replica)).collect()
    }

    /// The replicas of a row, in one line.
    pub(super) fn line(&self, map: &Map, row: &Row) -> String {
        self.of(map, row).iter().map(Progress::to_string).collect::<Vec<_>>().join(", ")
    }

    fn progress(&self, map: &Map, shard: u32, replica: ReplicaId) -> Progress {
        let group = || self.0.iter().flat_map(|node| &node.shards).filter(|it| it.shard == shard);
        let leader = group().filter(|it| it.role == ShardRole::Leader).max_by_key(|it| it.term);
        let lacks = |leader: &ShardStatus| {
            let matched = leader.matches.iter().find(|it| it.replica == replica.as_u64())?;
            Some(leader.committed_index.saturating_sub(matched.index))
        };
        let node = self.0.iter().find(|it| it.node == replica.node().as_u64());
        let own = group().find(|it| it.replica == replica.as_u64());
        let figure = format!("{SNAPSHOT_RECEIVED}{shard}");
        Progress {
            node: map.node(replica.node()).map_or_else(|| replica.node().to_string(), |it| it.name.clone()),
            role: own.map_or(if node.is_some() { "absent" } else { "silent" }, |it| it.role.name()),
            lacks_entries: own.and(leader).and_then(lacks),
            snapshot_bytes: own
                .and(node)
                .and_then(|it| it.log.iter().find(|it| it.name == figure))
                .map(|it| it.value),
        }
    }
}

impl std::fmt::Display for Progress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.node, self.role)?;
        match (self.snapshot_bytes, self.lacks_entries) {
            (Some(bytes), _) => write!(f, " (snapshot: {} MiB received)", bytes >> 20),
            (None, Some(entries @ 1..)) => write!(f, " (lacks {entries} entries)"),
            (None, _) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_client::status::{EngineStatus, Figure, Match};
    use hapax_wire::ids::NodeId;

    fn status(replica: ReplicaId, role: ShardRole) -> NodeStatus {
        NodeStatus {
            node: replica.node().as_u64(),
            name: String::new(),
            software: String::new(),
            uptime_ms: 0,
            shards: vec![ShardStatus { role, ..hapax_raft::status::stopped(0, replica) }],
            engine: EngineStatus { name: String::new(), figures: Vec::new() },
            log: Vec::new(),
        }
    }

    #[test]
    fn a_learner_shows_what_it_lacks_or_its_snapshot() {
        let nodes = [1, 2, 3].map(|n| (NodeId::from_u64(n << 16), format!("n{n}")));
        let row: Vec<ReplicaId> = nodes.iter().map(|(node, _)| node.replica(0)).collect();
        let mut groups = Groups(vec![status(row[0], ShardRole::Leader), status(row[1], ShardRole::Learner)]);
        groups.0[0].shards[0].committed_index = 90;
        groups.0[0].shards[0].matches = vec![Match { replica: row[1].as_u64(), index: 20 }];
        let map = Map::founded(hapax_client::ClusterId([0; 16]), 3, &nodes, &[row]);
        assert_eq!(groups.line(&map, &map.rows[0]), "n1 leader, n2 learner (lacks 70 entries), n3 silent");
        groups.0[1].log.push(Figure { name: format!("{SNAPSHOT_RECEIVED}0"), value: 5 << 20 });
        assert!(groups.line(&map, &map.rows[0]).contains("n2 learner (snapshot: 5 MiB received)"));
        assert_eq!(groups.line(&map, &map.rows[1]), "n1 absent, n2 absent, n3 silent");
    }
}
