//! What the surviving nodes have, and which replica a shard is best recovered from.
//!
//! Contract: once [`Survey::lost`] has passed, every node that is not declared lost has answered, and no lost one is
//! known to be running. So the newest map and the newest log found here are the best that are left.

use anyhow::{Context as _, bail, ensure};
use hapax_client::admin::{AdminReply, AdminRequest, Inventory, StoredReplica};
use hapax_client::map::{Map, Row, Standing};
use hapax_client::{Client, ErrorCode};
use hapax_core::WallTime;
use hapax_core::split::Place;
use hapax_server::text::times::span;
use hapax_wire::ids::{NodeId, ReplicaId};
use std::collections::{BTreeMap, BTreeSet};
use tokio::task::JoinSet;

/// How far a node's clock may be from this machine's, ms.
const SKEW_MAX_MS: u64 = 60_000;

/// A node that has answered.
pub(crate) struct Survivor {
    pub(crate) client_addr: String,
    inventory: Inventory,
    /// The shards whose replica was stopped because its digest differs; only after [`Survey::with_halts`].
    halted: Vec<u32>,
    map: Map,
    /// How far its clock is from this machine's, ms.
    skew_ms: u64,
}

/// The answers of all nodes at one moment.
pub(crate) struct Survey {
    /// The newest map that any of them has.
    pub(crate) map: Map,
    survivors: BTreeMap<NodeId, Survivor>,
}

impl Survey {
    /// Asks every node that the command line, the shard table or the newest map names: the first one to answer may have been
    /// removed long ago.
    pub(crate) async fn take(client: &Client) -> anyhow::Result<Self> {
        let table = client.refresh_table().await?;
        let known = table.nodes.iter().map(|node| &node.client_addr);
        let addrs: BTreeSet<String> = known.chain(client.seeds()).cloned().collect();
        let newest = |survivors: &[Survivor]| {
            survivors
                .iter()
                .map(|it| &it.map)
                .max_by_key(|map| map.version)
                .cloned()
                .context("no node answers")
        };
        let mut survivors = ask(client, addrs.iter().cloned()).await?;
        let more = newest(&survivors)?.nodes.into_iter().filter_map(|node| Some(node.site?.client_addr));
        survivors.extend(ask(client, more.filter(|addr| !addrs.contains(addr))).await?);
        let map = newest(&survivors)?;
        if let Some(other) = survivors.iter().find(|it| it.map.has_diverged_from(&map)) {
            bail!(
                "{} comes from another recovery or restore than other nodes: stop one side",
                other.client_addr
            );
        }
        let by_id = survivors.into_iter().map(|it| (it.inventory.node, it));
        let survivors = by_id.filter(|(id, _)| map.node(*id).is_some()).collect();
        Ok(Self { map, survivors })
    }

    /// Also asks the nodes which of their replicas are halted. One that does not answer may have some, so that is an error.
    pub(crate) async fn with_halts(mut self, client: &Client) -> anyhow::Result<Self> {
        for Survivor { client_addr, halted, .. } in self.survivors.values_mut() {
            match client.admin(client_addr, AdminRequest::Halted).await {
                Ok(AdminReply::Halted(shards)) => *halted = shards,
                Err(error) => bail!("{client_addr} did not say which of its replicas are halted: {error}"),
                Ok(_) => bail!("{client_addr} did not say which of its replicas are halted"),
            }
        }
        Ok(self)
    }

    /// The ids of the nodes that are declared lost. A node that has come back with an empty disk has another id.
    pub(crate) fn lost(&self, names: &[String]) -> anyhow::Result<BTreeSet<NodeId>> {
        let is_alive = |id| {
            self.survivors.values().any(|it| it.inventory.node == id || it.inventory.connected.contains(&id))
        };
        let mut lost = BTreeSet::new();
        for name in names {
            let named =
                self.map.nodes.iter().filter(|node| node.name == *name || node.id.to_string() == *name);
            let (alive, silent): (Vec<NodeId>, Vec<NodeId>) =
                named.map(|node| node.id).partition(|id| is_alive(*id));
            ensure!(alive.is_empty() || !silent.is_empty(), "{name} is not lost: it is running");
            ensure!(!silent.is_empty(), "there is no node {name}; `hapax node list` shows all");
            lost.extend(silent);
        }
        for node in self.map.nodes.iter().filter(|node| !self.survivors.contains_key(&node.id)) {
            let is_empty =
                node.standing != Standing::Serves && self.map.replicas_on(node.id).next().is_none();
            if !lost.contains(&node.id) && !is_empty {
                bail!(
                    "{} does not answer, and may have newer data: start it, or add it to --lost",
                    node.name
                );
            }
        }
        Ok(lost)
    }

    /// The replicas of a shard on all nodes, including old ones.
    pub(crate) fn stored(&self, shard: u32) -> impl Iterator<Item = &StoredReplica> {
        let all = self.survivors.values().flat_map(|survivor| &survivor.inventory.replicas);
        all.filter(move |stored| stored.shard == shard)
    }

    /// The stored replicas that belong to a shard's current group.
    fn members<'a>(&'a self, row: &'a Row) -> impl Iterator<Item = &'a StoredReplica> {
        self.stored(row.shard).filter(|stored| !row.is_old(stored.replica))
    }

    /// Whether a shard's present group has a leader.
    pub(crate) fn is_led(&self, row: &Row) -> bool {
        self.members(row).any(|stored| stored.leads)
    }

    /// The member with the newest log. By Raft's rule for elections it has every committed entry that any other one has.
    pub(crate) fn best<'a>(&'a self, row: &'a Row) -> Option<&'a StoredReplica> {
        self.members(row)
            .filter(|stored| stored.last.is_some())
            .max_by_key(|stored| (stored.last, stored.runs))
    }

    /// The newest replica of the child that this shard was filling. A seed on its node begins with its records.
    pub(crate) fn copy_in_child(&self, shard: u32) -> Option<ReplicaId> {
        let Place::Giving(attempt) = self.map.place(shard) else { return None };
        let row = self.map.row(attempt.child().shard())?;
        self.best(row).map(|best| best.replica).filter(|best| self.suspicion(row, *best).is_none())
    }

    /// Why a replica's records may be wrong, if they may: a recovery would copy them to every new replica.
    pub(crate) fn suspicion(&self, row: &Row, replica: ReplicaId) -> Option<&'static str> {
        let node = replica.node();
        // Its successor on the same node clears the halt.
        if row.members_on(node) > 1 && !row.staying().contains(&replica) && !row.is_old(replica) {
            return Some("was being replaced as damaged");
        }
        let is_halted = self.survivors.get(&node).is_some_and(|it| it.halted.contains(&row.shard));
        is_halted.then_some("was stopped because its digest differs")
    }

    /// Whether a majority of the voters runs, so that the shard may come back by itself.
    pub(crate) fn has_quorum(&self, row: &Row) -> bool {
        let runs =
            |voter: &&ReplicaId| self.members(row).any(|stored| stored.replica == **voter && stored.runs);
        let is_majority = |voters: &Vec<ReplicaId>| 2 * voters.iter().filter(runs).count() > voters.len();
        match self.best(row) {
            Some(best) if !best.voters.is_empty() => best.voters.iter().all(is_majority),
            Some(_) => is_majority(&row.by_preference()),
            // Only a seed that is still being written can help.
            None => self
                .members(row)
                .any(|stored| row.lineage.seed.is_some_and(|it| it.replica == stored.replica)),
        }
    }

    /// A node that has the newest map; the same one for two operators who see the same.
    pub(crate) fn newest(&self) -> anyhow::Result<(NodeId, &Survivor)> {
        let found = self.survivors.iter().find(|(_, it)| it.map.version == self.map.version);
        found
            .map(|(id, survivor)| (*id, survivor))
            .context("no node of the cluster has the newest map yet: try again")
    }

    /// The time of the survey by the latest clock. The clocks must agree: one that is ahead expires records early, and one that
    /// is behind lets lost work pass as new.
    pub(crate) fn now(&self) -> anyhow::Result<WallTime> {
        if let Some((node, it)) = self.survivors.iter().find(|(_, it)| it.skew_ms > SKEW_MAX_MS) {
            bail!(
                "the clocks of {} and of this machine differ by {}: correct that first",
                self.name(*node),
                span(it.skew_ms)
            );
        }
        self.survivors.values().map(|it| it.inventory.now).max().context("no node answers")
    }

    /// The name of a node.
    pub(crate) fn name(&self, node: NodeId) -> &str {
        self.map.node(node).map_or("?", |node| &node.name)
    }
}

/// Asks the nodes at these addresses; those that are silent are left out.
async fn ask(client: &Client, addrs: impl Iterator<Item = String>) -> anyhow::Result<Vec<Survivor>> {
    let asked: JoinSet<_> = addrs.map(|addr| ask_node(client.clone(), addr)).collect();
    asked.join_all().await.into_iter().filter_map(Result::transpose).collect()
}

/// Asks one node; `None` if it is silent.
async fn ask_node(client: Client, client_addr: String) -> anyhow::Result<Option<Survivor>> {
    let inventory = match client.admin(&client_addr, AdminRequest::Inventory).await {
        Ok(AdminReply::Inventory(inventory)) => inventory,
        // Another cluster may have the address of a lost node.
        Err(error)
            if matches!(
                error.code(),
                ErrorCode::Unavailable | ErrorCode::Deadline | ErrorCode::WrongCluster
            ) && error.field() != Some("certificate") =>
        {
            return Ok(None);
        }
        // A node that refuses is not lost.
        Err(error) => return Err(anyhow::Error::from(error).context(client_addr)),
        Ok(_) => bail!("{client_addr} did not say which replicas it has"),
    };
    let skew_ms = inventory.now.0.abs_diff(client.env().wall_ms());
    let map = Map::from_bytes(inventory.map.as_slice())?;
    Ok(Some(Survivor { client_addr, inventory, halted: Vec::new(), map, skew_ms }))
}
