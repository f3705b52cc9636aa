//! Founds a cluster, once: what `hapax init` and `hapax dev` do.
//!
//! Contract: in each round, every named node queries all nodes that it knows. The command [decides](mod@decide) from
//! the answers, and sends the next order. It sends no order while a node is silent. Every order may be sent again, so
//! the command may be repeated, interrupted, or run several times at once.

mod decide;
#[cfg(test)]
mod tests;

pub(crate) use decide::clusters;

use anyhow::{anyhow, bail, ensure};
use decide::{Step, decide};
use hapax_client::{Client, Error, ErrorCode};
use hapax_server::text::times::utc;
use hapax_wire::client::Welcome;
use hapax_wire::client::init::{InitReply, InitRequest, Report};
use hapax_wire::founding::{FoundingId, NodeState, Stage};
use hapax_wire::ids::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

/// The pause between two rounds: doubled from the first value up to the second.
const ROUND_BACKOFF: (Duration, Duration) = (Duration::from_millis(25), Duration::from_millis(500));
/// How long a node may take to answer; it waits 2 s for its peers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);
/// The shorter limit for an answer when the command's timeout is nearly over.
const LAST_ANSWER_TIMEOUT: Duration = Duration::from_millis(2_500);

/// How long a decision to found a cluster holds, ms.
const DECISION_AGE_MAX_MS: u64 = 24 * 3600 * 1000;

/// A node's answer.
pub(crate) type Answer = Result<(Welcome, InitReply), Error>;

/// Sends a request to all these client addresses at once. The answers are sorted by address.
pub(crate) async fn ask_each(
    client: &Client,
    addrs: &[String],
    request: &InitRequest,
) -> Vec<(String, Answer)> {
    let ask = |addr: &String| {
        let (client, addr, request) = (client.clone(), addr.clone(), request.clone());
        async move {
            let answer = client.ask_init(&addr, request).await;
            (addr, answer)
        }
    };
    let mut answers = addrs.iter().map(ask).collect::<JoinSet<_>>().join_all().await;
    answers.sort_by(|a, b| a.0.cmp(&b.0));
    answers
}

/// One run of the command.
pub(crate) struct Init<'a> {
    /// A client whose seeds are the named nodes.
    pub(crate) client: &'a Client,
    /// How long to wait for nodes.
    pub(crate) within: Duration,
    /// The cluster to keep if there are several.
    pub(crate) keep: Option<FoundingId>,
    /// When the operator decided to found a cluster, if a job runs the command.
    pub(crate) decided_ms: Option<u64>,
}

/// The result of a run.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// Whether this run has ordered the founding, or let a restored node serve.
    pub(crate) has_founded: bool,
    /// The id of the cluster.
    pub(crate) id: FoundingId,
    /// What the operator should know.
    pub(crate) warnings: Vec<String>,
}

/// What one round has found.
#[derive(Default)]
struct Survey {
    /// The nodes that have answered, each with the client address at which this command reaches it.
    nodes: Vec<NodeState>,
    /// The named nodes that have not, each with the reason.
    silent_named: Vec<String>,
    /// The nodes that a named one knows of and has no answer from.
    silent_listed: Vec<String>,
}

impl Init<'_> {
    /// Runs until there is exactly one cluster. `waits` is called with what the command waits for.
    ///
    /// # Errors
    /// A node does not answer in time or refuses this client, or there are several clusters.
    pub(crate) async fn run(&self, waits: &dyn Fn(&str)) -> anyhow::Result<Outcome> {
        let (deadline, mut pause) = (Instant::now() + self.within, ROUND_BACKOFF.0);
        let (mut has_founded, mut keep) = (false, self.keep);
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let client = self.client.within(left.clamp(LAST_ANSWER_TIMEOUT, ANSWER_TIMEOUT));
            let survey = survey(&client).await?;
            let why = match decide(&survey, keep, client.env().wall_ms())? {
                Step::Done { id, warnings } => return Ok(Outcome { has_founded, id, warnings }),
                Step::Wait(why) => why,
                Step::Found(founders) => {
                    self.check_decision(&survey)?;
                    let is_founder = |node: &&NodeState| founders.iter().any(|it| it.node == node.node);
                    let names: Vec<&str> =
                        survey.nodes.iter().filter(is_founder).map(|it| &*it.name).collect();
                    // Nodes pass the permit on, and the next round shows whether it has arrived.
                    let failures = order(&client, survey.nodes.iter(), InitRequest::Found(founders)).await?;
                    has_founded |= failures.len() < survey.nodes.len();
                    let why = format!("{} have yet to found the cluster; see their logs", names.join(", "));
                    [vec![why], failures].concat().join("\n  ")
                }
                Step::Choose { winner, kept, others } => {
                    // The others first: if this is interrupted, at most one cluster serves.
                    let mut failures = order(&client, others, InitRequest::Yield(winner.clone())).await?;
                    failures.extend(order(&client, kept, InitRequest::Keep(winner)).await?);
                    format!("the choice has not reached every node\n  {}", failures.join("\n  "))
                }
                Step::Chosen => {
                    keep = None;
                    continue;
                }
            };
            ensure!(Instant::now() < deadline, "{}", why.trim_end());
            waits(&why);
            sleep_until(deadline.min(Instant::now() + pause)).await;
            pause = (pause * 2).min(ROUND_BACKOFF.1);
        }
    }

    /// Refuses to found a cluster on empty nodes long after the decision: they have probably lost their disks since.
    fn check_decision(&self, survey: &Survey) -> anyhow::Result<()> {
        let are_empty = survey.nodes.iter().all(|node| node.stage == Stage::Empty);
        let Some(decided_ms) = self.decided_ms.filter(|_| are_empty) else { return Ok(()) };
        ensure!(
            self.client.env().wall_ms().abs_diff(decided_ms) <= DECISION_AGE_MAX_MS,
            "all nodes are empty, and {} is not within a day, so no cluster was founded. If they have lost their disks, \
             restore a backup: an empty cluster would run every key again. For a new cluster, give the present time to \
             --within-a-day-of, which is `found` in the Helm chart",
            utc(decided_ms)
        );
        Ok(())
    }

    /// Waits until all named nodes are ready, at most until `deadline`; returns those that are not.
    pub(crate) async fn unready(&self, deadline: Instant) -> Vec<String> {
        let client = self.client.within(LAST_ANSWER_TIMEOUT);
        loop {
            let answers = ask_each(&client, client.seeds(), &InitRequest::Report).await;
            let why = |(addr, answer): (String, Answer)| match answer {
                Ok((_, InitReply::Report(report))) => report
                    .not_ready
                    .first()
                    .map(|why| format!("{} is not ready yet: {why}", report.state.name)),
                Ok(_) => None,
                Err(error) => Some(format!("{addr} does not answer: {}", error.text())),
            };
            let unready: Vec<String> = answers.into_iter().filter_map(why).collect();
            if unready.is_empty() || Instant::now() >= deadline {
                return unready;
            }
            sleep(2 * ROUND_BACKOFF.0).await;
        }
    }
}

/// Whether the same request may succeed later.
fn is_transient(error: &Error) -> bool {
    matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline | ErrorCode::Overloaded)
}

async fn survey(client: &Client) -> anyhow::Result<Survey> {
    let (mut survey, mut reports) = (Survey::default(), Vec::<(String, Report)>::new());
    let mut first = None;
    for (addr, answer) in ask_each(client, client.seeds(), &InitRequest::Survey).await {
        let (welcome, reply) = match answer {
            Ok(answer) => answer,
            Err(error) if is_transient(&error) => {
                let why = error.text().strip_prefix(&format!("node {addr}: ")).unwrap_or(error.text());
                survey.silent_named.push(format!("{addr} does not answer: {why}"));
                continue;
            }
            Err(error) => return Err(anyhow!(error).context(addr)),
        };
        let (at, cluster) = first.get_or_insert_with(|| (addr.clone(), welcome.cluster));
        ensure!(*cluster == welcome.cluster, "{at} and {addr} have different values of cluster.id");
        match reply {
            InitReply::Report(report) => reports.push((addr, *report)),
            InitReply::Identity(_) => bail!("{addr} answered something else"),
        }
    }
    let (mut nodes, mut silent) = (BTreeMap::<NodeId, NodeState>::new(), BTreeMap::new());
    for (client_addr, report) in reports {
        let asker = report.state.name.clone();
        for (node, why) in report.silent {
            silent.entry(node).or_insert(format!("does not answer {asker}: {why}"));
        }
        for peer in report.peers {
            merge(&mut nodes, peer, false);
        }
        merge(&mut nodes, NodeState { client_addr, ..report.state }, true);
    }
    survey.nodes = nodes.into_values().collect();
    survey.nodes.sort_by(|a, b| a.name.cmp(&b.name));
    survey.silent_listed = silent.into_iter().map(|(node, why)| format!("{node} {why}")).collect();
    Ok(survey)
}

/// Adds an answer of a node. The node's `own` answer overrides what others report about it, but a map is never
/// forgotten.
fn merge(nodes: &mut BTreeMap<NodeId, NodeState>, state: NodeState, is_own: bool) {
    let known = nodes.entry(state.node).or_insert_with(|| state.clone());
    let client_addr = if is_own { state.client_addr.clone() } else { known.client_addr.clone() };
    if known.stage == Stage::Empty || (is_own && state.stage != Stage::Empty) {
        *known = state;
    }
    known.client_addr = client_addr;
}

/// Gives an order to these nodes; returns why it did not reach some.
async fn order<'a>(
    client: &Client,
    nodes: impl IntoIterator<Item = &'a NodeState>,
    request: InitRequest,
) -> anyhow::Result<Vec<String>> {
    let addrs: Vec<String> = nodes.into_iter().map(|node| node.client_addr.clone()).collect();
    let mut failures = Vec::new();
    for (addr, answer) in ask_each(client, &addrs, &request).await {
        match answer {
            Ok(_) => {}
            Err(error) if !is_transient(&error) && client.seeds().contains(&addr) => {
                return Err(anyhow!(error).context(addr));
            }
            Err(error) => failures.push(format!("{addr}: {}", error.text())),
        }
    }
    Ok(failures)
}
