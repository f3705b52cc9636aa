//! Asks one other member of a route for its vote, again and again.
//!
//! A ballot carries this region's generation and its newest extension, both stored already. Only the reply is kept: what
//! follows from it is for the next step of the rules.

use crate::coordinator::Coordinator;
use crate::local::millis;
use crate::refusals::{is_removed_by_force, unexpected_reply};
use crate::rules::{Entry, Event, LastReport, Phase};
use hapax_core::Refusal;
use hapax_wire::region::{Ballot, RegionAsk, RegionReply, Report, RouteRequest};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long another region may take to vote.
pub(super) const VOTE_TIMEOUT: Duration = Duration::from_secs(3);
/// The pause between two ballots after a failure or a start, and while no home is known.
const BALLOT_BACKOFF: Duration = Duration::from_millis(250);

/// Runs for one member until the route is removed.
pub(crate) async fn run(coordinator: Arc<Coordinator>, id: u64, voter: String) {
    let content = |entry: &Entry| {
        let proposal = entry.proposal_to(&voter);
        (entry.vote().promised, proposal, entry.drained(), entry.phase().name(), entry.is_removing())
    };
    while let Some(entry) = coordinator.entry(id) {
        let mut pause = Duration::from_millis(entry.route().settings.extension_interval_ms());
        if entry.phase().is_voting() {
            if entry.is_removing()
                && entry.route().side_of(&voter).is_some()
                && remove(&coordinator, &entry).await.is_ok()
            {
                return;
            }
            if vote(&coordinator, &entry, &voter).await.is_err() {
                sleep(BALLOT_BACKOFF.min(pause)).await;
                continue;
            }
            let has_lapsed = matches!(entry.phase(), Phase::Home(held) if held.horizon.has_passed_at(coordinator.region.now()));
            if has_lapsed || coordinator.region.context().routes.unchecked.contains(id) {
                pause = pause.min(BALLOT_BACKOFF);
            } else if !matches!(entry.phase(), Phase::Home(_)) {
                let left = Duration::from_millis(entry.theirs().horizon.left_at(coordinator.region.now()));
                pause = pause.min(left.max(BALLOT_BACKOFF));
            }
        }
        coordinator
            .wait_for(pause, |ledger| (ledger.entry(id).map(content) != Some(content(&entry))).then_some(()))
            .await;
        if coordinator.stop.is_up() {
            return;
        }
    }
}

/// Sends a request about a route to another member.
pub(super) async fn ask(
    coordinator: &Coordinator,
    entry: &Entry,
    to: &str,
    ask: RegionAsk,
    within: Duration,
) -> Result<RegionReply, Refusal> {
    let route = entry.route();
    let generation = entry.vote().promised;
    let request = RouteRequest { route: route.id, prefix: route.prefix.clone(), generation, ask };
    let reply = coordinator.region.links_to(to, &route.prefix)?.votes.ask(request, within).await;
    reply.map_err(|refusal| Refusal { text: format!("region {to}: {}", refusal.text), ..refusal })
}

/// Sends one ballot, and keeps the reply.
pub(super) async fn vote(coordinator: &Coordinator, entry: &Entry, voter: &str) -> Result<Report, Refusal> {
    let (id, began) = (entry.route().id, Instant::now());
    let ballot = Ballot { extension: entry.proposal_to(voter), report: coordinator.report(entry) };
    let (report, started_at) =
        match ask(coordinator, entry, voter, RegionAsk::Vote(ballot), VOTE_TIMEOUT).await {
            Ok(RegionReply::Voted(report)) => (Ok(report), None),
            Ok(RegionReply::VotedAfterStart((report, at))) => (Ok(report), Some(at)),
            other => (Err(other.err().unwrap_or_else(unexpected_reply)), None),
        };
    let (at, took_ms) = (coordinator.region.now(), millis(began.elapsed()));
    match &report {
        Ok(report) => coordinator.observe(id, report.vote.promised).await?,
        // Rule 21.
        Err(refusal) if is_removed_by_force(refusal) => {
            drop(coordinator.apply(Event::RemovedElsewhere { id }).await?)
        }
        Err(_) => {}
    }
    let mut live = coordinator.live.lock();
    let member = live.entry(id).or_default().members.entry(voter.to_owned()).or_default();
    match &report {
        Ok(report) => {
            // Its clock was read at some time during the exchange.
            let skew_ms = report.time.left_at(at).max(at.left_at(report.time.after(took_ms)));
            (member.heard, member.skew_ms, member.error) =
                (Some(LastReport { report: *report, started_at, at }), Some(skew_ms), None);
            member.asked = Some(began);
            coordinator.wake.notify_one();
        }
        Err(refusal) => {
            if member.error.replace(refusal.text.clone()).is_none() {
                tracing::warn!(route = %entry.route().prefix, voter, why = refusal.text, "a member of a route does not vote");
            }
        }
    }
    report
}

/// Removes a route. Once its standby has left, no other region can become home.
async fn remove(coordinator: &Coordinator, entry: &Entry) -> Result<(), Refusal> {
    let mut others = entry.side().into_iter().flat_map(|side| entry.route().other_voters(side));
    ask(coordinator, entry, others.next().ok_or_else(unexpected_reply)?, RegionAsk::Leave, VOTE_TIMEOUT)
        .await?;
    if let Some(witness) = others.next()
        && let Err(refusal) = ask(coordinator, entry, witness, RegionAsk::Leave, VOTE_TIMEOUT).await
    {
        tracing::warn!(route = %entry.route().prefix, %refusal, "the witness keeps a removed route: remove it there with --force");
    }
    coordinator.apply(Event::StandbyLeft { id: entry.route().id }).await.map(drop)
}
