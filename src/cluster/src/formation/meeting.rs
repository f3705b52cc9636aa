//! Decides when the nodes of a new cluster may found it.
//!
//! Pure. In rounds, each node asks every other for its id and the nodes that it has met, and announces the nodes that
//! it met itself in its last complete round. It founds the cluster with the ids of one round if all have met exactly
//! these.
//!
//! This can only make one cluster. A node whose disk was wiped has a new id, and the old one never answers again.
//! Suppose that A founds the cluster with C's old id, and B with the new one. Then A has announced to B that it met the
//! new one, in a round after the one in which it still met the old one. But in that one it founded the cluster, and
//! from then on it only reports the cluster.

use hapax_wire::ids::NodeId;

/// One peer's answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Answer {
    node: NodeId,
    /// The nodes that it has met; absent if its version does not report them.
    met: Option<Vec<NodeId>>,
}

/// One node's part in the meeting. Nodes are numbered in the order of their names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Meeting {
    me: usize,
    node: NodeId,
    /// The answers of this round.
    answers: Vec<Option<Answer>>,
    announced: Vec<NodeId>,
}

impl Meeting {
    /// For the node `node`, number `me` of `nodes`.
    #[must_use]
    pub fn new(node: NodeId, me: usize, nodes: usize) -> Self {
        Self { me, node, answers: vec![None; nodes], announced: Vec::new() }
    }

    /// The nodes that this one announces to have met, itself included; none before its first complete round.
    #[must_use]
    pub fn announced(&self) -> &[NodeId] {
        &self.announced
    }

    /// Notes a peer's answer in this round.
    pub fn note_answer(&mut self, peer: usize, node: NodeId, met: Option<Vec<NodeId>>) {
        if let Some(answer) = self.answers.get_mut(peer) {
            *answer = Some(Answer { node, met });
        }
    }

    /// Ends a round. Returns all ids if the cluster may be founded with them.
    pub fn end_round(&mut self) -> Option<Vec<NodeId>> {
        let nodes = self.answers.len();
        let answers = std::mem::replace(&mut self.answers, vec![None; nodes]);
        let met = answers.iter().enumerate().map(|(i, answer)| {
            if i == self.me { Some(self.node) } else { answer.as_ref().map(|answer| answer.node) }
        });
        let met: Vec<NodeId> = met.collect::<Option<_>>()?;
        let agrees = |answer: &Answer| answer.met.as_ref().is_none_or(|theirs| *theirs == met);
        let all_agree = answers.iter().flatten().all(agrees);
        self.announced.clone_from(&met);
        all_agree.then_some(met)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    const NODES: usize = 3;

    /// The current step of a node's process.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    enum Task {
        /// It asks the next peer, or ends its round.
        Ask(usize),
        /// It is about to save its layout.
        Write(Vec<NodeId>),
        /// It has a layout, or found one that it is not in.
        Done,
    }

    /// Node `i` asks the next peer from `peer` on, skipping itself.
    fn ask(i: usize, peer: usize) -> Task {
        Task::Ask(if peer == i { peer + 1 } else { peer })
    }

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Node {
        id: NodeId,
        layout: Option<Vec<NodeId>>,
        meeting: Meeting,
        task: Task,
    }

    impl Node {
        /// Node `i`, whose disk was wiped this many times.
        fn new(i: usize, wiped: u64) -> Self {
            let id = NodeId::from_u64((u64::try_from(i).unwrap() + 1 + 10 * wiped) << 16);
            Self { id, layout: None, meeting: Meeting::new(id, i, NODES), task: ask(i, 0) }
        }
    }

    /// Three nodes that meet, of which some are wiped or crash at any moment.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct World {
        nodes: Vec<Node>,
        wipes: u64,
        crashes: u64,
        /// Whether nodes announce whom they have met.
        announces: bool,
    }

    impl World {
        fn new(wipes: u64, crashes: u64, announces: bool) -> Self {
            Self { nodes: (0..NODES).map(|i| Node::new(i, 0)).collect(), wipes, crashes, announces }
        }

        /// Takes node `i`'s process one step further.
        fn step(&mut self, i: usize) {
            match self.nodes[i].task.clone() {
                Task::Ask(NODES) => {
                    let node = &mut self.nodes[i];
                    node.task = node.meeting.end_round().map_or(ask(i, 0), Task::Write);
                }
                Task::Ask(peer) => {
                    let other = self.nodes[peer].clone();
                    let node = &mut self.nodes[i];
                    match other.layout {
                        Some(layout) if layout.contains(&node.id) => node.task = Task::Write(layout),
                        Some(_) => node.task = Task::Done,
                        None => {
                            let met = self.announces.then(|| other.meeting.announced().to_vec());
                            node.meeting.note_answer(peer, other.id, met);
                            node.task = ask(i, peer + 1);
                        }
                    }
                }
                Task::Write(layout) => {
                    self.nodes[i].layout = Some(layout);
                    self.nodes[i].task = Task::Done;
                }
                Task::Done => {}
            }
        }

        fn next(&self) -> Vec<Self> {
            let mut all = Vec::new();
            for i in 0..NODES {
                let mut next = self.clone();
                next.step(i);
                all.push(next);
                if self.wipes > 0 {
                    let mut next = self.clone();
                    next.nodes[i] = Node::new(i, self.wipes);
                    next.wipes -= 1;
                    all.push(next);
                }
                if self.crashes > 0 {
                    let mut next = self.clone();
                    let Node { id, layout, .. } = next.nodes[i].clone();
                    let task = if layout.is_some() { Task::Done } else { ask(i, 0) };
                    next.nodes[i] = Node { id, layout, meeting: Meeting::new(id, i, NODES), task };
                    next.crashes -= 1;
                    all.push(next);
                }
            }
            all
        }

        fn layouts(&self) -> HashSet<&Vec<NodeId>> {
            self.nodes.iter().filter_map(|node| node.layout.as_ref()).collect()
        }
    }

    /// Every state that can be reached, and a state with two layouts, if there is one.
    fn explore(start: World) -> (HashSet<World>, Option<World>) {
        let (mut seen, mut open) = (HashSet::from([start.clone()]), vec![start]);
        while let Some(world) = open.pop() {
            if world.layouts().len() > 1 {
                return (seen, Some(world));
            }
            for next in world.next() {
                if seen.insert(next.clone()) {
                    open.push(next);
                }
            }
        }
        (seen, None)
    }

    #[test]
    fn wipes_and_crashes_at_any_moment_leave_one_cluster() {
        let (seen, two) = explore(World::new(1, 1, true));
        assert_eq!(two, None);
        // Left alone, every state leads on to a cluster of all nodes that were not wiped too late.
        let ends = seen.iter().filter(|world| world.nodes.iter().all(|node| node.task == Task::Done));
        assert!(ends.clone().count() > 10);
        for end in ends {
            assert_eq!(end.layouts().len(), 1, "{end:?}");
        }
        assert!(seen.len() > 1_000, "{} states", seen.len());
    }

    #[test]
    fn without_announcing_whom_they_met_nodes_found_two_clusters() {
        let (_, two) = explore(World::new(1, 0, false));
        assert!(two.is_some(), "the model detects what it is there for");
    }

    #[test]
    fn undisturbed_nodes_found_their_cluster_in_two_rounds_each() {
        let mut world = World::new(0, 0, true);
        for _ in 0..2 * NODES + 1 {
            (0..NODES).for_each(|i| world.step(i));
        }
        assert!(world.nodes.iter().all(|node| node.layout.is_some()), "{world:?}");
    }
}
