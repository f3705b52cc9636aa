//! Evens out the replicas and the preferred leaders.
//!
//! Each step takes one from a node with many and gives it to a node with at least two fewer. If there is no direct way, it goes
//! over a chain of nodes that each pass one on. Every step lowers the sum of the squared loads, so the steps end.

use super::draft::{Draft, stays};
use hapax_core::META_SHARD;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::{Change, Row};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Chains of leader changes in one edit. Each change interrupts its shard for an election.
const LEADER_CHAINS_MAX: usize = 32;

/// One exchange of a chain.
#[derive(Clone, Copy)]
struct Link<'a> {
    row: &'a Row,
    from: ReplicaId,
    to: NodeId,
}

/// A node that takes part.
#[derive(Default)]
struct Share<'a> {
    load: usize,
    /// The replicas, or the leaderships, that it can pass on.
    offers: Vec<(&'a Row, ReplicaId)>,
}

type Shares<'a> = BTreeMap<NodeId, Share<'a>>;

/// Starts as many moves towards even loads as the nodes' limits allow.
pub(super) fn replicas(draft: &mut Draft<'_>) {
    let share = |node| (node, Share { load: draft.load(node), offers: Vec::new() });
    let mut shares: Shares<'_> = draft.usable().into_iter().map(share).collect();
    for row in draft.rows_without_move() {
        for replica in stays(row) {
            shares.entry(replica.node()).and_modify(|share| share.offers.push((row, replica)));
        }
    }
    loop {
        let is_allowed = |&Link { row, from, to }: &Link<'_>| {
            row.members_on(to) == 0
                && draft.in_zone(row, Some(from), to) <= draft.in_zone(row, Some(from), from.node())
        };
        let can_start = |link: &Link<'_>| draft.can_give(link.from.node()) && draft.can_receive(link.to);
        let Some(chain) = next_chain(&shares, is_allowed, can_start) else { return };
        for link in chain {
            pass_on(&mut shares, link);
            draft.exchange(link.row, Some(link.from), Some(link.to));
        }
    }
}

/// Changes preferred leaders towards even numbers. The meta shard has little work, and does not count.
pub(super) fn leaders(draft: &mut Draft<'_>) {
    let mut shares: Shares<'_> = draft.usable().into_iter().map(|node| (node, Share::default())).collect();
    for row in draft.rows_without_move().into_iter().filter(|row| row.shard != META_SHARD) {
        if let Some(leader) = stays(row).next()
            && let Some(share) = shares.get_mut(&leader.node())
        {
            share.load += 1;
            share.offers.push((row, leader));
        }
    }
    let is_allowed = |link: &Link<'_>| stays(link.row).any(|it| it.node() == link.to);
    for _ in 0..LEADER_CHAINS_MAX {
        let Some(chain) = next_chain(&shares, is_allowed, |_| true) else { return };
        for link in chain {
            pass_on(&mut shares, link);
            draft.changes.push(Change::Prefer { shard: link.row.shard, leader: link.to });
        }
    }
}

/// Counts an exchange. Its shard takes part in no other one of this edit.
fn pass_on(shares: &mut Shares<'_>, link: Link<'_>) {
    shares.entry(link.from.node()).and_modify(|share| share.load -= 1);
    shares.entry(link.to).and_modify(|share| share.load += 1);
    for replica in stays(link.row) {
        shares
            .entry(replica.node())
            .and_modify(|it| it.offers.retain(|(row, _)| row.shard != link.row.shard));
    }
}

/// A chain from one of the fullest nodes that have any to one of the emptiest that it reaches. If all such chains must wait,
/// there is none: what moved between other nodes in the meantime would have to move again.
fn next_chain<'a>(
    shares: &Shares<'a>,
    is_allowed: impl Fn(&Link<'a>) -> bool,
    can_start: impl Fn(&Link<'a>) -> bool,
) -> Option<Vec<Link<'a>>> {
    let load = |node: &NodeId| shares.get(node).map_or(0, |share| share.load);
    let mut fullest: Vec<NodeId> = shares.keys().copied().collect();
    fullest.sort_by_key(|node| Reverse(load(node)));
    let mut floor = load(fullest.last()?) + 2;
    // Nodes that a fuller one reached in vain: they reach no others than it did.
    let mut even = BTreeSet::new();
    for from in fullest {
        if load(&from) < floor || even.contains(&from) {
            continue;
        }
        let chains = chains_from(from, shares, &is_allowed);
        let Some(least) = chains.keys().map(load).min().filter(|least| least + 2 <= load(&from)) else {
            even.extend(chains.into_keys());
            continue;
        };
        let best = chains.into_iter().filter(|(to, _)| load(to) == least).map(|(_, chain)| chain);
        if let Some(chain) = best.filter(|chain| chain.iter().all(&can_start)).min_by_key(Vec::len) {
            return Some(chain);
        }
        floor = load(&from);
    }
    None
}

/// The shortest chain to each node that `start` reaches. No chain has a shard twice.
fn chains_from<'a>(
    start: NodeId,
    shares: &Shares<'a>,
    is_allowed: impl Fn(&Link<'a>) -> bool,
) -> BTreeMap<NodeId, Vec<Link<'a>>> {
    let mut chains = BTreeMap::new();
    let mut unreached: Vec<NodeId> = shares.keys().copied().filter(|node| *node != start).collect();
    let mut queue = VecDeque::from([(start, Vec::<Link<'a>>::new())]);
    while let Some((node, chain)) = queue.pop_front() {
        let offers = shares.get(&node).map_or(&[][..], |share| &share.offers);
        let is_new = |link: &Link<'a>| chain.iter().all(|it| it.row.shard != link.row.shard);
        unreached.retain(|&to| {
            let mut links = offers.iter().map(|&(row, from)| Link { row, from, to });
            let Some(link) = links.find(|link| is_allowed(link) && is_new(link)) else { return true };
            queue.push_back((to, [&chain[..], &[link]].concat()));
            false
        });
        chains.insert(node, chain);
    }
    chains
}
