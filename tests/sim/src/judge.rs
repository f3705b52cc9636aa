//! What is said of a run to the history checker, and what it says of the run.

use crate::fault;
use crate::plan::Plan;
use crate::run::Verdict;
use crate::site::{Site, Struck};
use hapax_checker::history::{Fault, Header, History, Phase, PlannedFault, Reply};
use hapax_checker::{Options, check};
use hapax_tests::workload::recorder::policies;

/// Log time runs at most so much faster than a node's own clock, permille.
const RATE_PERMILLE: i64 = 1050;
/// What ticks and rounding add to or take from a span, ms.
const SLACK_MS: u64 = 20;
/// Clocks may drift apart for so long until a follower is told its leader's time again, ms.
const UNTOLD_MS: u64 = 1_500;
/// Operations that must have succeeded before and after the faults: without them a seed shows nothing. During the faults
/// a quorum may never last long enough; [`Verdict::is_starved`] says so, and a run allows few such seeds.
const SUCCESSES: [(Phase, u64); 2] = [(Phase::WarmUp, 10), (Phase::Healed, 10)];

/// The header of a plan's history.
///
/// # Errors
/// Never: the load's policies keep their rules.
pub fn header(plan: &Plan) -> anyhow::Result<Header> {
    let mut header = Header::new("a simulation", plan.seed);
    header.nodes = u32::try_from(plan.nodes)?;
    header.shards = plan.shards;
    header.shards_max = plan.splits.iter().map(|it| it.shards).max().unwrap_or(0);
    header.has_old_nodes = plan.begins_old;
    header.has_wrong_clocks = plan
        .faults
        .iter()
        .any(|it| matches!(it.fault, fault::Fault::ClockStep(..) | fault::Fault::ClockFrozen(_)));
    header.policies = policies(plan.scale)?;
    let drift = plan.drifts.iter().copied().max().unwrap_or(0).max(0);
    let slowest = plan.drifts.iter().copied().min().unwrap_or(0).min(0);
    header.clock.rate_max = f64::from(i32::try_from(RATE_PERMILLE * (1000 + drift))?) / 1e6;
    let apart_ms = (drift - slowest).unsigned_abs() * UNTOLD_MS / 1000;
    header.clock.slack_ms = SLACK_MS + plan.tick_ms + apart_ms;
    header.expect.successes = SUCCESSES.into_iter().collect();
    Ok(header)
}

/// Adds to the history what is known of the run only at its end: its faults, but for those that could
/// not strike, and when log time may have jumped.
pub fn complete(history: &mut History, site: &Site<'_>) {
    history.header.clock.jumps = site.jumps();
    let struck = (0..).zip(&site.struck).filter(|(_, struck)| struck.skipped.is_none());
    for (id, struck) in struck {
        let planned = planned(id, struck);
        history.faults.push(fault(&planned, struck));
        history.header.planned.push(planned);
    }
    if let Some(ms) = site.disaster_ms {
        cut(history, ms * 1000);
    }
}

/// Ends a history at a time: calls that are under way then have no answer.
fn cut(history: &mut History, at_us: u64) {
    history.header.expect.successes.retain(|phase, _| *phase == Phase::WarmUp);
    history.operations.retain(|operation| operation.invoke_us <= at_us);
    for operation in history.operations.iter_mut().filter(|operation| operation.return_us > Some(at_us)) {
        (operation.return_us, operation.witness) = (None, None);
        operation.reply = Reply::None;
    }
}

fn planned(id: u32, struck: &Struck) -> PlannedFault {
    let fault = &struck.planned.fault;
    PlannedFault { id, kind: fault.kind().to_owned(), target: format!("{fault:?}") }
}

fn fault(planned: &PlannedFault, struck: &Struck) -> Fault {
    Fault {
        planned: Some(planned.id),
        kind: planned.kind.clone(),
        target: planned.target.clone(),
        at_us: struck.span_ms.map_or(struck.planned.at_ms, |(from, _)| from) * 1000,
        proved: struck.proved.is_some(),
        evidence: struck.proved.clone().unwrap_or_default(),
        healed_at_us: struck.span_ms.map(|(_, to)| to * 1000),
        served_again_us: None,
    }
}

/// What the checker says of the history.
pub fn judge(history: &History, final_scan: bool, verdict: &mut Verdict) {
    let began = cpu_ms();
    let judged = check(history, &Options { final_scan, ..Options::default() });
    verdict.checked_ms = cpu_ms() - began;
    verdict.operations = judged.operations;
    verdict.addresses = judged.addresses;
    verdict.indefinite = judged.indefinite;
    (verdict.revisions, verdict.imports) = (judged.revisions, judged.imports);
    verdict.marks = judged.marks;
    verdict.changes.extend((judged.moved > 0).then(|| {
        ("addresses followed into a child".to_owned(), usize::try_from(judged.moved).unwrap_or(usize::MAX))
    }));
    verdict.replies = judged.replies;
    // A history that was cut may end before the faults have begun.
    verdict.is_starved =
        final_scan && !history.operations.iter().any(|it| it.phase == Phase::Faults && it.is_success());
    verdict.void.extend(judged.void);
    // Too many calls on one address of which nobody knows: nothing is wrong, and nothing shown.
    verdict.void.extend(judged.unknown.into_iter().map(|what| format!("undecided: {what}")));
    verdict.failures.extend(judged.violations.iter().map(|violation| {
        let (tier, rule, about) = (violation.tier.name(), violation.rule, &violation.about);
        format!("checker: {tier}: {rule}: {about}: {:?} {}", violation.operations, violation.what)
    }));
}

/// Ms of a processor that this process has used.
#[must_use]
pub fn cpu_ms() -> u64 {
    let used = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    u64::try_from(used.tv_sec * 1000 + used.tv_nsec / 1_000_000).unwrap_or(0)
}
