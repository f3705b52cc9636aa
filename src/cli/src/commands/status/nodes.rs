//! What nodes say about themselves, for `hapax status`: their clusters, why they are not ready, their warnings.
//!
//! Contract: every address of the command line is asked, whether or not the shard table has it.

use crate::init::{Answer, ask_each, clusters};
use hapax_client::{Client, ClientConfig};
use hapax_wire::client::init::{InitReply, InitRequest, Report};
use hapax_wire::client::{ShardTable, Welcome};
use std::collections::BTreeSet;

/// The answers of the named nodes, and of those in the shard table.
#[derive(Default)]
pub(crate) struct Nodes {
    /// By client address.
    answers: Vec<(String, Answer)>,
}

impl Nodes {
    /// Asks the seeds of `client`, which has this configuration, and the nodes of its table.
    pub(crate) async fn ask(client: &Client, config: &ClientConfig) -> Self {
        let table = client.table();
        let known = table.nodes.iter().map(|node| &node.client_addr).filter(|addr| !addr.is_empty());
        let addrs: BTreeSet<String> = known.chain(client.seeds()).cloned().collect();
        let client = client.within(config.attempt_timeout);
        let answers = ask_each(&client, &Vec::from_iter(addrs), &InitRequest::Report).await;
        Self { answers }
    }

    #[cfg(test)]
    pub(super) fn of(answers: Vec<(String, Answer)>) -> Self {
        Self { answers }
    }

    fn answered(&self) -> impl Iterator<Item = (&str, &Welcome, Option<&Report>)> {
        self.answers.iter().filter_map(|(addr, answer)| match answer.as_ref().ok()? {
            (welcome, InitReply::Report(report)) => Some((addr.as_str(), welcome, Some(&**report))),
            (welcome, _) => Some((addr.as_str(), welcome, None)),
        })
    }

    /// The reports, one of each node.
    pub(crate) fn reports(&self) -> impl Iterator<Item = &Report> {
        let mut seen = BTreeSet::new();
        self.answered().filter_map(|(_, _, report)| report).filter(move |it| seen.insert(it.state.node))
    }

    /// The report of a node.
    pub(crate) fn report(&self, node: u64) -> Option<&Report> {
        self.reports().find(|report| report.state.node.as_u64() == node)
    }

    /// The protocol version of a node and the level of its cluster, if its peers refuse it for that.
    pub(super) fn version_lock(&self, node: u64) -> Option<(u16, u16)> {
        let (_, welcome, report) = self.answered().find(|(_, welcome, _)| welcome.node == node)?;
        let version = report.map_or(welcome.version, |report| report.protocol_version);
        let level = self.reports().map(|report| report.level).max()?;
        (version < level).then_some((version, level))
    }

    /// Why the nodes that have answered are not one serving cluster.
    pub(crate) fn disagreements(&self) -> Vec<String> {
        let mut found = Vec::new();
        let mut answered = self.answered();
        if let Some((first, own, _)) = answered.next() {
            let others = answered.filter(|(_, welcome, _)| welcome.cluster != own.cluster);
            found.extend(
                others.map(|(addr, ..)| format!("{first} and {addr} have different values of cluster.id")),
            );
        }
        let clusters = clusters(self.reports().map(|report| &report.state));
        if clusters.len() > 1 {
            let list: Vec<String> = clusters.iter().map(|cluster| format!("\n  {cluster}")).collect();
            found.push(format!(
                "the nodes disagree: they belong to {} clusters{}",
                list.len(),
                list.concat()
            ));
        }
        let idle = self.reports().map(|report| &report.state).filter(|state| state.serving().is_none());
        found.extend(idle.map(|state| format!("{} at {} serves no calls", state.name, state.client_addr)));
        found
    }

    /// The named addresses that the table lacks and that do not answer, each with the reason.
    pub(super) fn unanswered<'a>(
        &'a self,
        table: &'a ShardTable,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let others =
            self.answers.iter().filter(|(addr, _)| table.nodes.iter().all(|it| it.client_addr != *addr));
        others.filter_map(|(addr, answer)| Some((addr.as_str(), answer.as_ref().err()?.text())))
    }
}

/// A node's text for a terminal: control characters other than the end of a line are escaped.
pub(crate) fn printable(text: &str) -> String {
    let is_plain = |c: char| matches!(c, '\n' | '"' | '\'' | '\\');
    text.chars().map(|c| if is_plain(c) { c.to_string() } else { c.escape_debug().to_string() }).collect()
}
