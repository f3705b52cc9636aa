//! Keeps the label list the same on all nodes: one node makes it, and the others fetch it.
//!
//! Contract: the maker is the leader of shard 0. It continues from the newest list that it or a peer has, and uses the candidates
//! of whichever nodes answer. Without a maker, the lists stay as they are and still spread.

use super::Hub;
use super::parts::Ask;
use super::peers::{ask_others, ask_peer};
use crate::telemetry::traffic::{Candidates, LabelList, next_labels};
use hapax_cluster::node::Node;
use hapax_wire::ids::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often free labels are given out and the list is fetched, unless a round is shorter.
const LABELS_INTERVAL: Duration = Duration::from_secs(5);

impl Hub {
    pub(super) async fn share_labels(self: Arc<Self>) {
        let round = Duration::from_millis(self.section.round_ms);
        let mut round_began = Instant::now();
        loop {
            sleep(round.min(LABELS_INTERVAL)).await;
            let Ok(node) = self.node() else { return };
            let maker = maker(&node);
            self.fetch_pseudonym_key(&node, maker.filter(|maker| *maker != node.context().config.node)).await;
            if maker != Some(node.context().config.node) {
                // A new maker waits a round, or each change of leader could cost a label.
                round_began = Instant::now();
                self.fetch_labels(&node, maker).await;
                continue;
            }
            let may_replace = round_began.elapsed() >= round;
            if may_replace {
                round_began = Instant::now();
            }
            self.fetch_labels(&node, None).await;
            self.make_labels(&node, may_replace).await;
        }
    }

    /// Takes a newer list from this peer; from all if there is none or it does not answer.
    async fn fetch_labels(&self, node: &Node, from: Option<NodeId>) {
        let ask = Ask::Labels { newer_than: self.traffic.labels().version() };
        let lists: Vec<Option<LabelList>> = match from {
            Some(peer) => match ask_peer(node, peer, &ask).await {
                Ok(list) => vec![list],
                Err(_) => ask_others(node, &ask).await,
            },
            None => ask_others(node, &ask).await,
        };
        if let Some(newest) = lists.into_iter().flatten().max_by_key(LabelList::version) {
            self.traffic.set_labels(newest);
        }
    }

    /// This node's candidates, if they could change the list: between rounds, a settled cluster sends none.
    pub(super) fn candidates(&self, may_replace: bool) -> Option<Candidates> {
        let (list, own) = (self.traffic.labels(), self.traffic.candidates(self.now()));
        let would_fill = || next_labels(&list, std::slice::from_ref(&own), &self.section, false) != list;
        (may_replace || would_fill()).then_some(own)
    }

    async fn make_labels(&self, node: &Node, may_replace: bool) {
        let list = self.traffic.labels();
        let others: Vec<Option<Candidates>> = ask_others(node, &Ask::Candidates { may_replace }).await;
        let own = self.traffic.candidates(self.now());
        let candidates: Vec<Candidates> = others.into_iter().flatten().chain([own]).collect();
        self.traffic.set_labels(next_labels(&list, &candidates, &self.section, may_replace));
    }
}

/// The node that makes the list.
fn maker(node: &Node) -> Option<NodeId> {
    let leader = node.router().shown_leader(0)?;
    (leader != node.context().config.node || node.leads(0)).then_some(leader)
}
