//! Decides the next step of `hapax init` from the answers of all nodes. Pure.

use super::Survey;
use anyhow::{Context as _, bail, ensure};
use hapax_server::text::times::utc;
use hapax_wire::founding::{Founder, FoundingId, NodeState, Side, Winner};
use std::cmp::Reverse;

/// What to do next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step<'a> {
    /// There is one cluster.
    Done { id: FoundingId, warnings: Vec<String> },
    /// Nothing can be decided yet, for this reason.
    Wait(String),
    /// These nodes found the cluster, or this restored one begins to serve.
    Found(Vec<Founder>),
    /// The cluster of the `kept` nodes continues, and the others stop.
    Choose { winner: Winner, kept: Vec<&'a NodeState>, others: Vec<&'a NodeState> },
    /// The operator's choice is in force.
    Chosen,
}

/// One cluster among the nodes that have answered.
#[derive(Debug)]
pub(crate) struct Cluster<'a> {
    /// What `--keep` takes: the id of its founding, or another one if a second cluster has the same.
    pub(crate) id: FoundingId,
    side: &'a Side,
    pub(crate) nodes: Vec<&'a NodeState>,
}

impl Cluster<'_> {
    fn serves(&self) -> bool {
        self.nodes.iter().any(|node| node.serving().is_some())
    }

    fn is_stopped(&self) -> bool {
        self.sides().all(|side| side.stopped_for().is_some())
    }

    fn sides(&self) -> impl Iterator<Item = &Side> {
        self.nodes.iter().filter_map(|node| node.side.as_ref())
    }

    /// An id that distinguishes clusters of one founding.
    fn branch_id(&self) -> FoundingId {
        let node = self.side.members.iter().min().filter(|_| self.side.recoveries.is_empty());
        FoundingId(self.side.id().0 ^ node.map_or(self.side.recovery(), |node| node.as_u64()))
    }
}

impl std::fmt::Display for Cluster<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<&str> = self.nodes.iter().map(|node| node.name.as_str()).collect();
        let when = match self.side.rank.founding.time_ms {
            0 => "from an earlier version".to_owned(),
            time_ms => format!("of {}", utc(time_ms)),
        };
        let state = match (self.serves(), self.is_stopped()) {
            (true, _) if self.sides().any(|side| side.has_quorum) => "serves",
            (true, _) => "has no quorum",
            (false, true) => "has stopped",
            (false, false) => "was restored, and waits for `hapax init`",
        };
        write!(f, "founding {} {when} on {}: {state}", self.id, names.join(", "))
    }
}

/// The clusters that these nodes belong to.
pub(crate) fn clusters<'a>(nodes: impl IntoIterator<Item = &'a NodeState>) -> Vec<Cluster<'a>> {
    let mut nodes: Vec<_> = nodes.into_iter().filter_map(|node| Some((node, node.side.as_ref()?))).collect();
    // The node that knows most speaks for its cluster.
    nodes.sort_by_key(|(_, side)| (side.id() == FoundingId::FIRST, Reverse(side.recoveries.len())));
    let mut clusters: Vec<Cluster<'a>> = Vec::new();
    for (node, side) in nodes {
        match clusters.iter_mut().find(|cluster| !cluster.side.is_rival_of(side)) {
            Some(cluster) => cluster.nodes.push(node),
            None => clusters.push(Cluster { id: side.id(), side, nodes: vec![node] }),
        }
    }
    let ids: Vec<FoundingId> = clusters.iter().map(|cluster| cluster.id).collect();
    for cluster in &mut clusters {
        if ids.iter().filter(|id| **id == cluster.id).count() > 1 {
            cluster.id = cluster.branch_id();
        }
    }
    clusters.sort_by_key(|cluster| cluster.side.rank.founding);
    clusters
}

/// The next step, if the operator wants to `keep` this cluster or has not chosen.
///
/// # Errors
/// A conflict that only the operator can decide.
pub(super) fn decide(survey: &Survey, keep: Option<FoundingId>, now_ms: u64) -> anyhow::Result<Step<'_>> {
    let clusters = clusters(&survey.nodes);
    let silent = [survey.silent_named.as_slice(), &survey.silent_listed].concat();
    let wait = || Step::Wait(format!("every node must answer first\n  {}", silent.join("\n  ")));
    if let Some(id) = keep {
        // The other cluster may be gone for good, and its nodes still be listed.
        return if survey.silent_named.is_empty() { choose(&clusters, id, now_ms) } else { Ok(wait()) };
    }
    let (serving, others): (Vec<_>, Vec<_>) = clusters.iter().partition(|cluster| cluster.serves());
    ensure!(serving.len() <= 1, "{}", several("there are several clusters with this cluster.id", &clusters));
    if let Some(cluster) = serving.first() {
        let unused =
            others.iter().map(|it| format!("not a part of it: {it}; see docs/runbooks/two-clusters.md"));
        return Ok(Step::Done { id: cluster.id, warnings: unused.chain(silent).collect() });
    }
    let waiting: Vec<_> = clusters.iter().filter(|cluster| !cluster.is_stopped()).collect();
    ensure!(waiting.len() <= 1, "{}", several("a backup was restored on more than one node", &clusters));
    if !silent.is_empty() {
        return Ok(wait());
    }
    match waiting.first() {
        Some(restored) => Ok(Step::Found(restored.nodes.iter().copied().map(founder).collect())),
        None if clusters.is_empty() => founders(&survey.nodes).map(Step::Found),
        None => bail!(
            "{}",
            several("these nodes have stopped for a cluster that none of them reaches", &clusters)
        ),
    }
}

fn several(what: &str, clusters: &[Cluster<'_>]) -> String {
    format!(
        "{what}:\n{}\nnext: choose one with `hapax init --keep ID`, and start the other nodes with empty data directories; see \
         docs/runbooks/two-clusters.md",
        list(clusters)
    )
}

fn list(clusters: &[Cluster<'_>]) -> String {
    clusters.iter().map(|cluster| format!("  {cluster}")).collect::<Vec<_>>().join("\n")
}

fn choose<'a>(clusters: &[Cluster<'a>], id: FoundingId, now_ms: u64) -> anyhow::Result<Step<'a>> {
    let (kept, others): (Vec<_>, Vec<_>) =
        clusters.iter().partition(|it| it.id == id || it.branch_id() == id);
    let [kept] = kept.as_slice() else {
        bail!("no cluster of these nodes has the id {id}\n{}", list(clusters))
    };
    let latest =
        |side: &Side| side.yielded_to.as_ref().map_or(0, |it| it.rank.kept_ms).max(side.rank.kept_ms);
    let own_ms = kept.sides().map(|side| side.rank.kept_ms).max().unwrap_or(0);
    let is_newest = own_ms > 0
        && kept.sides().all(|side| latest(side) <= own_ms)
        && others
            .iter()
            .flat_map(|it| it.sides())
            .all(|side| side.rank.kept_ms < own_ms && latest(side) <= own_ms);
    let has_won = kept.sides().all(|side| side.stopped_for().is_none());
    if is_newest && has_won && others.iter().all(|cluster| cluster.is_stopped()) {
        return Ok(Step::Chosen);
    }
    // Later than every choice before, whatever this machine's clock says.
    let before_ms = clusters.iter().flat_map(Cluster::sides).map(latest).max().unwrap_or(0);
    let speaker = kept.nodes.first().and_then(|node| node.as_winner());
    let mut winner = speaker.context("a cluster has a node")?;
    winner.rank.kept_ms = if is_newest && has_won { own_ms } else { now_ms.max(before_ms.saturating_add(1)) };
    let others = others.iter().flat_map(|cluster| cluster.nodes.iter().copied()).collect();
    Ok(Step::Choose { winner, kept: kept.nodes.clone(), others })
}

/// The founders among empty nodes: those whose files list exactly each other. The others join them. If there are several such
/// groups, every run chooses the same: one without `cluster.join`, then the largest, then the first by name.
fn founders(nodes: &[NodeState]) -> anyhow::Result<Vec<Founder>> {
    if let Some([twin, _]) = nodes.array_windows().find(|[a, b]| a.name == b.name) {
        bail!("two nodes are named {}", twin.name);
    }
    let group = |node: &NodeState| -> Option<Vec<&NodeState>> {
        let agreeing = |name: &String| nodes.iter().find(|it| it.name == *name && it.listed == node.listed);
        node.listed.iter().map(agreeing).collect()
    };
    // Two nodes would keep one replica of each shard, however the cluster grows.
    let groups = nodes.iter().filter_map(group).filter(|group| !matches!(group.len(), 0 | 2));
    let best = groups.min_by_key(|group| (group.iter().any(|node| node.joins), Reverse(group.len())));
    let Some(best) = best else {
        let lists: Vec<String> =
            nodes.iter().map(|it| format!("  {}: {}", it.name, it.listed.join(", "))).collect();
        bail!(
            "the founders must have the same cluster.nodes, with one node or at least three; these nodes have\n{}",
            lists.join("\n")
        );
    };
    Ok(best.into_iter().map(founder).collect())
}

fn founder(node: &NodeState) -> Founder {
    Founder { node: node.node, peer_addr: node.peer_addr.clone() }
}
