//! Merges what the nodes have said into the state of the cluster. Pure.
//!
//! Contract: of two nodes that both believe to lead a shard, the one with the later term counts, for every figure of that
//! shard. A node that has said nothing adds nothing, and is named.

use super::reports::was_cut;
use crate::telemetry::hub::parts::{DOUBTS_MAX, StatePart};
use crate::telemetry::hub::peers::Absence;
use crate::telemetry::report::{
    ClusterState, Condition, Doubts, Flows, HeavyKey, Missing, NodeRow, NodeState, Pair, ReplicaRow,
    ShardRow, SplitRow, Top,
};
use crate::telemetry::{anomaly, balance, traffic};
use hapax_core::META_SHARD;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Map, MapNode, Row, SplitStage};
use hapax_wire::status::{NodeStatus, ShardRole, ShardStatus};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The busiest pairs in the state.
const PAIRS_MAX: usize = 20;
/// The busiest keys in the top.
const KEYS_MAX: usize = 50;
/// An unfinished flow of this age needs attention, as in the alert `HapaxFlowOld`.
const FLOW_AGE_MAX_MS: u64 = 3_600_000;

/// What one node has said.
pub(super) struct Heard {
    pub(super) status: Option<NodeStatus>,
    pub(super) part: Result<StatePart, Absence>,
}

impl Heard {
    /// Its replicas of data shards.
    fn replicas(&self) -> impl Iterator<Item = &ShardStatus> {
        self.status.iter().flat_map(|it| &it.shards).filter(|it| it.shard != META_SHARD)
    }
}

/// The nodes of the map by name, each with what it has said.
type Nodes<'a> = [(&'a MapNode, &'a Heard)];
/// The leader of each shard that has one.
type Leaders<'a> = BTreeMap<u32, (&'a MapNode, &'a ShardStatus)>;

/// The state and the top; `heard` is in the order of the map's nodes.
pub(super) fn merge(map: &Map, heard: &[Heard], me: String, at_ms: u64) -> (ClusterState, Top) {
    let mut nodes: Vec<(&MapNode, &Heard)> = map.nodes.iter().zip(heard).collect();
    nodes.sort_by_key(|(node, _)| &node.name);

    // The records of a child that is not open are also its parent's.
    let mut leaders = leaders(&nodes);
    leaders.retain(|shard, _| map.unopened(*shard).is_none());

    let parts = || heard.iter().filter_map(|it| it.part.as_ref().ok());
    let reports: Vec<_> = parts().map(|it| it.traffic.clone()).collect();
    let heavy: Vec<_> = parts().map(|it| it.heavy.clone()).collect();
    let traffic = traffic::merge(&reports, &heavy);
    let missing: Vec<Missing> = nodes.iter().filter_map(|(node, heard)| missing(node, heard)).collect();
    let roles = heard.iter().flat_map(Heard::replicas).map(|it| ((it.shard, it.replica), it.role)).collect();
    let balances = heard.iter().map(|it| it.part.as_ref().ok()?.balances.as_ref());
    let balances = balances.clone().any(|it| it.is_some()).then(|| balance::merge(balances));
    let mut state = ClusterState {
        at_ms,
        node: me,
        client_addr: None,
        balances: balances.clone(),
        condition: Condition::Healthy,
        reasons: Vec::new(),
        claims_per_second: traffic.claims_per_second,
        day: traffic.day.clone(),
        in_doubt: leaders.values().map(|(_, it)| it.in_doubt).sum(),
        doubts: doubts(&nodes, &leaders),
        flows: Some(flows(map, &nodes, &leaders)),
        alarms: anomaly::merge(parts().flat_map(|it| it.alarms.clone()).collect()),
        operations: traffic.operations,
        pairs: traffic.pairs.iter().take(PAIRS_MAX).cloned().collect(),
        nodes: nodes.iter().map(|(node, heard)| node_row(node, heard, &leaders)).collect(),
        shards: serving(map).map(|row| shard_row(row, &nodes, &roles, &leaders)).collect(),
        splits: splits(map, &nodes, &leaders),
        missing: missing.clone(),
        regions: None,
        regions_error: None,
        gaps: Vec::new(),
        undated: super::gaps::undated(parts()),
        archive: parts().filter_map(|it| it.archive).min_by_key(|it| it.lag_ms.unwrap_or(u64::MAX)),
    };
    (state.condition, state.reasons) = judge(&state, &nodes);
    let keys = keys(heavy.into_iter().flat_map(|it| it.keys));
    (state, Top { at_ms, pairs: traffic.pairs, keys, balances, day: Some(traffic.day), missing })
}

/// The data shards that serve.
fn serving(map: &Map) -> impl Iterator<Item = &Row> {
    map.rows.iter().filter(|row| row.shard != META_SHARD && map.unopened(row.shard).is_none())
}

fn leaders<'a>(nodes: &Nodes<'a>) -> Leaders<'a> {
    let mut leaders = Leaders::new();
    for &(node, heard) in nodes {
        for led in heard.replicas().filter(|it| it.role == ShardRole::Leader) {
            if leaders.get(&led.shard).is_none_or(|(_, known)| known.term < led.term) {
                leaders.insert(led.shard, (node, led));
            }
        }
    }
    leaders
}

fn leads(leaders: &Leaders<'_>, node: NodeId, shard: u32) -> bool {
    leaders.get(&shard).is_some_and(|(leader, _)| leader.id == node)
}

/// Each running split as its leader sees it, and the next one if that waits.
fn splits(map: &Map, nodes: &Nodes<'_>, leaders: &Leaders<'_>) -> Vec<SplitRow> {
    let reported = |shard: u32, is_driven: bool| {
        let mut rows = nodes.iter().flat_map(|(node, heard)| {
            let rows = heard.part.iter().flat_map(|part| &part.splits);
            rows.filter(move |_| !is_driven || leads(leaders, node.id, shard))
        });
        rows.find(|row| row.shard == shard && row.activity.is_some() == is_driven).cloned()
    };

    let running = map.splits().filter(|it| matches!(it.stage, SplitStage::Filling | SplitStage::Open));
    let running = running.map(|split| {
        let shard = split.order.attempt.parent().shard();
        reported(shard, true).unwrap_or_else(|| SplitRow {
            shard,
            child: split.order.attempt.child().shard(),
            activity: None,
            percent: None,
            left_ms: None,
            waits_for: Some("its leader".to_owned()),
        })
    });
    running.chain(map.next_parent().and_then(|shard| reported(shard, false))).collect()
}

fn missing(node: &MapNode, heard: &Heard) -> Option<Missing> {
    match &heard.part {
        Ok(part) => part.is_cut.then(|| was_cut(&node.name)),
        Err(absence) => Some(Missing { node: node.name.clone(), why: absence.why() }),
    }
}

fn doubts(nodes: &Nodes<'_>, leaders: &Leaders<'_>) -> Vec<Doubts> {
    let mut pairs = BTreeMap::<Pair, Doubts>::new();
    for (node, heard) in nodes {
        let reported = heard.part.iter().flat_map(|part| &part.doubts);
        for doubts in reported.filter_map(|it| it.sum(|shard| leads(leaders, node.id, shard))) {
            let sum = pairs.entry(doubts.pair.clone()).or_insert(Doubts { claims: 0, ..doubts.clone() });
            sum.claims += doubts.claims;
            if doubts.oldest_age_ms > sum.oldest_age_ms {
                *sum = Doubts { claims: sum.claims, ..doubts };
            }
        }
    }
    let mut doubts: Vec<Doubts> = pairs.into_values().collect();
    doubts.sort_by_key(|it| Reverse(it.oldest_age_ms));
    doubts.truncate(DOUBTS_MAX);
    doubts
}

fn flows(map: &Map, nodes: &Nodes<'_>, leaders: &Leaders<'_>) -> Flows {
    let reported = |shard: u32| {
        let (_, leader) = nodes.iter().find(|(node, _)| leads(leaders, node.id, shard))?;
        leader.part.as_ref().ok()?.flows.iter().find(|it| it.shard == shard)
    };

    let mut sum = Flows::default();
    for row in serving(map) {
        let Some(flows) = reported(row.shard) else {
            sum.unknown_shards += 1;
            continue;
        };
        sum.unfinished += flows.unfinished;
        sum.blocked += flows.blocked;
        sum.overdue += flows.overdue;
        sum.oldest_age_ms = sum.oldest_age_ms.max(flows.oldest_ms);
    }
    sum
}

/// Why the unfinished flows make a cluster degraded, if they do. A young one that a worker will finish does not.
#[must_use]
pub fn flow_reason(state: &ClusterState) -> Option<String> {
    let Flows { unfinished, blocked, overdue, oldest_age_ms, .. } = state.flows?;
    let troubles = [
        (blocked > 0).then(|| format!(", {blocked} blocked")),
        (overdue > 0).then(|| format!(", {overdue} without a worker")),
        (oldest_age_ms >= FLOW_AGE_MAX_MS).then(|| format!(", the oldest for {}", age(oldest_age_ms))),
    ];
    let troubles: String = troubles.into_iter().flatten().collect();

    let noun = if unfinished == 1 { "flow" } else { "flows" };
    (!troubles.is_empty())
        .then(|| format!("{unfinished} unfinished {noun}{troubles} (hapax list --all --unfinished)"))
}

/// The busiest keys. Two nodes have the same one after a change of leader.
fn keys(reported: impl Iterator<Item = HeavyKey>) -> Vec<HeavyKey> {
    let mut sums = BTreeMap::new();
    for it in reported {
        let name = (it.pair.clone(), it.key.text.clone(), it.key.hex.clone());
        let sum = sums.entry(name).or_insert(HeavyKey { claims: 0, mismatches: 0, ..it.clone() });
        sum.claims += it.claims;
        sum.mismatches += it.mismatches;
    }
    let mut keys: Vec<HeavyKey> = sums.into_values().collect();
    keys.sort_by_key(|it| Reverse(it.claims));
    keys.truncate(KEYS_MAX);
    keys
}

fn node_row(node: &MapNode, heard: &Heard, leaders: &Leaders<'_>) -> NodeRow {
    let (status, part) = (heard.status.as_ref(), heard.part.as_ref().ok());
    NodeRow {
        name: node.name.clone(),
        state: match &heard.part {
            Ok(part) if part.not_ready.is_none() => NodeState::Up,
            Ok(_) | Err(Absence::Refused(_)) => NodeState::NotReady,
            Err(_) => NodeState::Silent,
        },
        software: status.map(|it| it.software.clone()),
        uptime_ms: status.map(|it| it.uptime_ms),
        leads: status.map(|_| leaders.values().filter(|(leader, _)| leader.id == node.id).count() as u64),
        records: status.map(|_| heard.replicas().map(|it| it.records).sum()),
        free_bytes: part.and_then(|it| it.free_bytes),
        sync_p99_ms: part.and_then(|it| it.sync_p99_ms),
        clock_offset_ms: part.and_then(|it| it.clock_offset_ms),
    }
}

fn shard_row(
    row: &Row,
    nodes: &Nodes<'_>,
    roles: &BTreeMap<(u32, u64), ShardRole>,
    leaders: &Leaders<'_>,
) -> ShardRow {
    let replica_row = |(node, heard): &(&MapNode, &Heard), replica: ReplicaId| {
        let role = match roles.get(&(row.shard, replica.as_u64())) {
            // It has yet to learn of its successor.
            Some(ShardRole::Leader) if !leads(leaders, node.id, row.shard) => ShardRole::Candidate,
            Some(role) => *role,
            None => ShardRole::Stopped,
        };
        ReplicaRow { node: node.name.clone(), role: heard.status.as_ref().map(|_| role.name().to_owned()) }
    };
    let replicas = nodes.iter().flat_map(|it| {
        let own = row.members.iter().filter(move |member| member.replica.node() == it.0.id);
        own.map(move |member| replica_row(it, member.replica))
    });
    let (node, status) = leaders.get(&row.shard).copied().unzip();
    let lag = |it: &ShardStatus| it.matches.iter().map(|to| it.last_index.saturating_sub(to.index)).max();
    ShardRow {
        shard: row.shard,
        leader: node.map(|it| it.name.clone()),
        replicas: replicas.collect(),
        records: status.map(|it| it.records),
        lag: status.map(|it| lag(it).unwrap_or(0)),
        in_doubt: status.map(|it| it.in_doubt),
    }
}

/// The condition, and its reasons with the gravest first.
fn judge(state: &ClusterState, nodes: &Nodes<'_>) -> (Condition, Vec<String>) {
    // This node may only lack a connection to a leader that others still hear.
    let is_silent = |id: u64| nodes.iter().any(|(node, heard)| node.id.as_u64() == id && heard.part.is_err());
    let is_led_unseen = |shard: u32| {
        let mut replicas = nodes.iter().flat_map(|(_, heard)| heard.replicas());
        replicas.any(|it| it.shard == shard && it.leader.is_some_and(is_silent))
    };
    let unled = state.shards.iter().filter(|it| it.leader.is_none() && !is_led_unseen(it.shard));
    let leaderless: Vec<u32> = unled.map(|it| it.shard).collect();
    let mut reasons = match leaderless[..] {
        [] => Vec::new(),
        [shard] => vec![format!("shard {shard} has no leader")],
        _ => vec![format!("{} of {} shards have no leader", leaderless.len(), state.shards.len())],
    };
    // The absent nodes are why the others are not ready.
    let answers = || nodes.iter().map(|(node, heard)| (&node.name, heard.part.as_ref()));
    reasons.extend(answers().filter_map(|(name, part)| Some(format!("{name} {}", part.err()?.why()))));
    reasons.extend(answers().filter_map(|(name, part)| {
        Some(format!("{name} is not ready ({})", part.ok()?.not_ready.as_ref()?))
    }));
    let oldest = state.doubts.first().map(|it| age(it.oldest_age_ms));
    reasons.extend(match (state.in_doubt, oldest) {
        (0, _) => None,
        (1, None) => Some("1 claim in doubt".to_owned()),
        (1, Some(age)) => Some(format!("1 claim in doubt, for {age}")),
        (claims, None) => Some(format!("{claims} claims in doubt")),
        (claims, Some(age)) => Some(format!("{claims} claims in doubt, the oldest for {age}")),
    });
    reasons.extend(flow_reason(state));
    reasons.extend(super::archive_reason(state));
    reasons.extend(match state.alarms.len() {
        0 => {
            let parts = || answers().filter_map(|(_, part)| part.ok());
            (parts().next().is_some() && parts().all(|part| part.is_unsure))
                .then(|| "alarms were active before the restart, and are being judged again".to_owned())
        }
        1 => Some("1 active alarm".to_owned()),
        alarms => Some(format!("{alarms} active alarms")),
    });
    let condition = match (leaderless.is_empty(), reasons.is_empty()) {
        (false, _) => Condition::Down,
        (true, false) => Condition::Degraded,
        (true, true) => Condition::Healthy,
    };
    (condition, reasons)
}

/// An age in its largest whole unit, such as `17m`.
fn age(ms: u64) -> String {
    match ms / 1000 {
        seconds @ ..60 => format!("{seconds}s"),
        seconds @ 60..3_600 => format!("{}m", seconds / 60),
        seconds @ 3_600..86_400 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}
