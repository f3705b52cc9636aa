//! The leader of each shard, as known to this client.
//!
//! There are three sources: the shard table of any node, tables that nodes push when leaders change, and the hints of
//! `not_leader`. All are only hints: a wrong guess costs a redirect, never a wrong answer.

use hapax_core::limits::SHARDS;
use hapax_core::split::Slice;
use hapax_core::{Ask, LeaderHint};
use hapax_wire::client::{ChildTable, ShardTable};
use parking_lot::RwLock;
use std::collections::HashMap;
use std::sync::Arc;

/// A node's address for clients.
pub(crate) type Addr = Arc<str>;

/// The latest known shard table.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    state: RwLock<State>,
}

#[derive(Debug, Default)]
struct State {
    table: Option<Arc<ShardTable>>,
    /// The same with the shards that splits have added.
    whole: Option<Arc<ShardTable>>,
    /// As in the [`ChildTable`] that `whole` was made with; 0 without one.
    modulus: u32,
    /// The newest such table. It takes effect with the table that follows it.
    children: Option<Arc<ChildTable>>,
    /// The leaders' addresses by shard.
    leaders: Vec<Option<Addr>>,
    replicas: Vec<Vec<Addr>>,
    nodes: Vec<Addr>,
    /// Incremented with every adopted table.
    generation: u64,
}

impl Routes {
    /// Adopts a table unless it is older than the current one or invalid.
    pub(crate) fn learn(&self, table: &ShardTable) {
        if table.shards.is_empty() {
            // The cluster is still forming.
            return;
        }
        if !is_whole(table) {
            tracing::warn!(version = table.version, "ignored a shard table with missing shards");
            return;
        }
        let mut state = self.state.write();
        if let Some(known) = &state.table {
            if known.shards.len() != table.shards.len() {
                tracing::warn!("ignored a shard table with a different number of shards");
                return;
            }
            if known.version > table.version {
                return;
            }
        }
        *state = State::of(table, &state);
    }

    /// Keeps the children for the next table, unless they are older than the known ones or invalid.
    pub(crate) fn learn_children(&self, children: ChildTable) {
        let is_valid = (1..=SHARDS).contains(&children.modulus)
            && children.shards.is_sorted_by(|one, next| one.shard < next.shard)
            && children.shards.iter().all(|it| it.shard < SHARDS);
        let mut state = self.state.write();
        if is_valid && state.children.as_ref().is_none_or(|known| known.version <= children.version) {
            state.children = Some(Arc::new(children));
        }
    }

    /// The table with the shards that splits have added, once there is one.
    pub(crate) fn whole_table(&self) -> Option<Arc<ShardTable>> {
        self.state.read().whole.clone()
    }

    /// The shard whose leader is best asked. Any node passes a call on to the right one.
    pub(crate) fn shard_of(&self, ask: &Ask) -> u32 {
        let state = self.state.read();
        if let Some(range) = ask.range() {
            return Slice::from_number(range.shard).map_or(range.shard, Slice::shard);
        }
        if state.modulus == 0 {
            return ask.shard(state.founded());
        }

        let is_known = |shard: &u32| state.replicas.get(*shard as usize).is_some_and(|it| !it.is_empty());
        let shards = [2 * state.modulus, state.modulus].map(|modulus| ask.shard(modulus));
        shards.into_iter().find(is_known).unwrap_or_else(|| ask.shard(state.founded()))
    }

    /// The table, once there is one.
    pub(crate) fn table(&self) -> Option<Arc<ShardTable>> {
        self.state.read().table.clone()
    }

    /// The number of data shards at the founding; 0 until a table is known.
    pub(crate) fn shards(&self) -> u32 {
        self.state.read().founded()
    }

    /// Incremented with every adopted table.
    pub(crate) fn generation(&self) -> u64 {
        self.state.read().generation
    }

    /// Every node of the table.
    pub(crate) fn nodes(&self) -> Vec<Addr> {
        self.state.read().nodes.clone()
    }

    /// The node to ask about `shard`: its leader; if unknown, its replicas in turn and then any node, since nodes
    /// forward calls. Avoids `avoid`, which just failed, if there is another: a table may name a dead leader until a
    /// new one is elected.
    pub(crate) fn pick(&self, shard: u32, tries: usize, avoid: Option<&Addr>) -> Option<Addr> {
        let state = self.state.read();
        let at = usize::try_from(shard).ok()?;
        if let Some(leader) = state.leaders.get(at)?
            && avoid != Some(leader)
        {
            return Some(Arc::clone(leader));
        }
        let others: Vec<&Addr> =
            (state.replicas.get(at)?.iter().chain(&state.nodes)).filter(|addr| avoid != Some(addr)).collect();
        match others.get(tries % others.len().max(1)) {
            Some(addr) => Some(Arc::clone(addr)),
            None => avoid.cloned(),
        }
    }

    /// The node to ask if any replica can answer: each in turn, avoiding `avoid` if there is another.
    pub(crate) fn any_replica(&self, shard: u32, turn: usize, avoid: Option<&Addr>) -> Option<Addr> {
        let state = self.state.read();
        let replicas = state.replicas.get(usize::try_from(shard).ok()?)?;
        let others: Vec<&Addr> = replicas.iter().filter(|addr| avoid != Some(addr)).collect();
        let picked = others.get(turn % others.len().max(1)).copied().cloned();
        drop(state);
        picked.or_else(|| self.pick(shard, turn, avoid))
    }

    /// Adopts a node's hint about the leader.
    pub(crate) fn hint(&self, shard: u32, hint: &LeaderHint) {
        self.set_leader(shard, |leader| *leader = Some(hint.client_addr.as_str().into()));
    }

    /// Notes that the node at `addr` does not lead `shard` or is unreachable.
    pub(crate) fn not_there(&self, shard: u32, addr: &Addr) {
        self.set_leader(shard, |leader| {
            if leader.as_ref() == Some(addr) {
                *leader = None;
            }
        });
    }

    fn set_leader(&self, shard: u32, set: impl FnOnce(&mut Option<Addr>)) {
        let mut state = self.state.write();
        if let Some(leader) = usize::try_from(shard).ok().and_then(|at| state.leaders.get_mut(at)) {
            set(leader);
        }
    }
}

impl State {
    fn of(table: &ShardTable, known: &Self) -> Self {
        let mut whole = table.clone();
        let children = known.children.iter().flat_map(|it| &it.shards);
        whole.shards.extend(children.filter(|it| it.shard as usize >= table.shards.len()).cloned());

        let addrs: HashMap<u64, Addr> =
            table.nodes.iter().map(|node| (node.id, node.client_addr.as_str().into())).collect();
        let count = whole.shards.last().map_or(0, |last| last.shard as usize + 1);
        let mut leaders = vec![None; count];
        let mut replicas = vec![Vec::new(); count];
        for shard in &whole.shards {
            // A table without a leader does not override another node's hint.
            let at = shard.shard as usize;
            let hinted = || known.leaders.get(at).cloned().flatten();
            leaders[at] = shard.leader.and_then(|leader| addrs.get(&leader).cloned()).or_else(hinted);
            replicas[at] =
                shard.replicas.iter().filter_map(|replica| addrs.get(&replica.node).cloned()).collect();
        }

        Self {
            leaders,
            replicas,
            nodes: table.nodes.iter().filter_map(|node| addrs.get(&node.id).cloned()).collect(),
            table: Some(Arc::new(table.clone())),
            whole: Some(Arc::new(whole)),
            modulus: known.children.as_ref().map_or(0, |it| it.modulus),
            children: known.children.clone(),
            generation: known.generation + 1,
        }
    }

    fn founded(&self) -> u32 {
        self.table.as_ref().and_then(|table| u32::try_from(table.shards.len()).ok()).unwrap_or(0)
    }
}

/// Whether the table has each shard once, in order.
fn is_whole(table: &ShardTable) -> bool {
    let numbered = (0_u32..).zip(&table.shards).all(|(number, shard)| shard.shard == number);
    numbered && u32::try_from(table.shards.len()).is_ok_and(|count| count <= SHARDS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_wire::client::{NodeEntry, ReplicaRef, ShardEntry};

    fn table(version: u64, leaders: &[Option<u64>]) -> ShardTable {
        let node = |id: u64| NodeEntry {
            id,
            name: format!("n{id}"),
            client_addr: format!("n{id}:1"),
            zone: String::new(),
        };
        let shard = |(shard, leader): (u32, &Option<u64>)| ShardEntry {
            shard,
            leader: *leader,
            replicas: vec![ReplicaRef { node: 1, replica: 1 }, ReplicaRef { node: 2, replica: 2 }],
        };
        ShardTable {
            version,
            shards: (0..).zip(leaders).map(shard).collect(),
            nodes: (1..=3).map(node).collect(),
        }
    }

    fn leader(routes: &Routes, shard: u32) -> String {
        routes.pick(shard, 0, None).expect("somebody").to_string()
    }

    #[test]
    fn the_leader_is_asked_first_then_replicas_then_anybody() {
        let routes = Routes::default();
        assert_eq!(routes.pick(0, 0, None), None);
        routes.learn(&table(1, &[Some(2), None]));
        assert_eq!(leader(&routes, 0), "n2:1");
        let asked: Vec<String> =
            (0..6).filter_map(|turn| routes.pick(1, turn, None)).map(|a| a.to_string()).collect();
        assert_eq!(asked, ["n1:1", "n2:1", "n1:1", "n2:1", "n3:1", "n1:1"]);
        assert_eq!(routes.pick(2, 0, None), None);
        // The node that just failed is skipped while there is another one.
        let failed = Some(Addr::from("n2:1"));
        let asked: Vec<_> = (0..3).filter_map(|turn| routes.pick(0, turn, failed.as_ref())).collect();
        assert_eq!(asked.iter().map(|addr| &**addr).collect::<Vec<_>>(), ["n1:1", "n1:1", "n3:1"]);
    }

    #[test]
    fn hints_count_until_the_hinted_node_disappoints() {
        let routes = Routes::default();
        routes.learn(&table(1, &[Some(2)]));
        routes.hint(0, &LeaderHint { node: 3, client_addr: "n3:1".to_owned() });
        assert_eq!(leader(&routes, 0), "n3:1");
        routes.learn(&table(1, &[None]));
        assert_eq!(leader(&routes, 0), "n3:1");
        // A late failure of the node before it says nothing about this one.
        routes.not_there(0, &"n2:1".into());
        assert_eq!(leader(&routes, 0), "n3:1");
        routes.not_there(0, &"n3:1".into());
        assert_eq!(leader(&routes, 0), "n1:1");
        routes.hint(7, &LeaderHint { node: 3, client_addr: "n3:1".to_owned() });
    }

    #[test]
    fn a_call_goes_to_the_child_that_has_its_address() {
        let routes = Routes::default();
        let get_in = |shard| {
            let address = |n: u32| {
                let key = hapax_core::Key::new(n.to_string()).unwrap();
                hapax_core::Address::new(
                    &hapax_core::Tenant::new("acme").unwrap(),
                    &hapax_core::Operation::new("pay").unwrap(),
                    &key,
                )
            };
            let address = (0..).map(address).find(|it| it.shard(4) == shard).unwrap();
            Ask::Get(hapax_core::request::GetAsk { address, fingerprint: None, wait_ms: 0, stale: false })
        };
        let asked = || [0, 1, 2, 3].map(|shard| leader(&routes, routes.shard_of(&get_in(shard))));
        let children = |version, modulus, shards: &[usize]| ChildTable {
            version,
            modulus,
            shards: shards
                .iter()
                .map(|it| table(0, &[None, None, Some(2), Some(3)]).shards.remove(*it))
                .collect(),
        };

        routes.learn_children(children(2, 2, &[3]));
        routes.learn(&table(2, &[Some(1), Some(1)]));
        assert_eq!(asked(), ["n1:1", "n1:1", "n1:1", "n3:1"]);

        for children in
            [children(3, 4, &[2, 3]), children(1, 2, &[]), children(4, 0, &[]), children(4, 4, &[3, 2])]
        {
            routes.learn_children(children);
            routes.learn(&table(4, &[Some(1), Some(1)]));
            assert_eq!(asked(), ["n1:1", "n1:1", "n2:1", "n3:1"]);
        }
        assert_eq!((routes.shards(), routes.whole_table().unwrap().shards.len()), (2, 4));
    }

    #[test]
    fn older_broken_and_foreign_tables_are_ignored() {
        let routes = Routes::default();
        routes.learn(&table(5, &[Some(2), Some(2)]));
        routes.learn(&table(4, &[Some(1), Some(1)]));
        routes.learn(&table(9, &[Some(1)]));
        routes.learn(&table(9, &[]));
        let mut holes = table(9, &[Some(1), Some(1)]);
        holes.shards[1].shard = 2;
        routes.learn(&holes);
        assert_eq!((leader(&routes, 0), routes.generation()), ("n2:1".to_owned(), 1));
        routes.learn(&table(6, &[Some(1), Some(9)]));
        assert_eq!(leader(&routes, 0), "n1:1");
        assert_eq!(routes.table().map(|table| table.version), Some(6));
        assert_eq!(routes.shards(), 2);
    }
}
