//! Makes the JSON of each report: merges the nodes' parts, hides keys, and cuts what does not fit. Pure.

use super::{Named, SeesKeys};
use crate::telemetry::hub::fit;
use crate::telemetry::hub::parts::{AlarmsPart, cut_watched};
use crate::telemetry::report::{
    Alarm, Anomalies, ClusterState, Lines, Missing, OTHER, Pair, TenantReport, Top, Watched,
};
use crate::telemetry::{anomaly, balance, journal};
use hapax_core::{Blob, Policies, Refusal};

/// The pairs of a tenant whose policies are shown.
const POLICIES_MAX: usize = 50;

/// The sign that a node has cut its part, or the whole report.
pub(super) fn was_cut(node: &str) -> Missing {
    let why = "has more to report than fits an answer: some rows are left out".to_owned();
    Missing { node: node.to_owned(), why }
}

pub(super) fn state_json(mut state: ClusterState, sees: SeesKeys<'_>) -> Result<Blob, Refusal> {
    hide_keys(&mut state.alarms, sees);
    fit::json(state, |state| {
        fit::note(&mut state.missing, was_cut(&state.node));
        fit::cut_balances(&mut state.balances) || fit::cut_longer(&mut state.alarms, &mut state.shards)
    })
}

pub(super) fn top_json(mut top: Top, me: &str, sees: SeesKeys<'_>) -> Result<Blob, Refusal> {
    top.keys.iter_mut().filter(|it| !sees(Some(&it.pair))).for_each(|it| it.key.hide());
    fit::json(top, |top| {
        fit::note(&mut top.missing, was_cut(me));
        fit::cut_balances(&mut top.balances) || fit::cut_longer(&mut top.pairs, &mut top.keys)
    })
}

pub(super) fn anomalies_json(
    parts: Vec<Named<AlarmsPart>>,
    at_ms: u64,
    me: &str,
    sees: SeesKeys<'_>,
) -> Result<Blob, Refusal> {
    let (parts, mut missing) = split(parts);
    missing.extend(parts.iter().filter(|(_, part)| part.is_cut).map(|(node, _)| was_cut(node)));
    let learning = parts.iter().filter(|(_, part)| part.is_learning).map(|(node, _)| node.clone()).collect();
    let mut alarms = anomaly::merge(parts.into_iter().flat_map(|(_, part)| part.alarms).collect());
    hide_keys(&mut alarms, sees);
    fit::json(Anomalies { at_ms, alarms, learning, missing }, |it| {
        fit::note(&mut it.missing, was_cut(me));
        fit::cut_end(&mut it.alarms) > 0
    })
}

pub(super) fn tenant_json(
    parts: Vec<Named<TenantReport>>,
    tenant: &str,
    policies: &Policies,
    sees: SeesKeys<'_>,
) -> Result<Blob, Refusal> {
    let (parts, missing) = split(parts);
    let mut report = balance::merge_tenant(parts.into_iter().map(|(_, part)| part).collect());
    report.missing = missing;
    report.oldest.iter_mut().filter(|it| !sees(Some(&it.pair))).for_each(|it| it.key.hide());

    let named = report.balances.rows.iter().map(|row| row.pair.clone()).filter(|it| it.tenant != OTHER);
    let others = Pair { tenant: tenant.to_owned(), operation: OTHER.to_owned() };
    let with_policy = |pair: Pair| {
        let policy = policies.find(&pair.tenant, &pair.operation).clone();
        (pair, policy)
    };
    report.policies =
        named.take(POLICIES_MAX).chain([others]).filter(|it| sees(Some(it))).map(with_policy).collect();
    fit::json(report, |it| {
        it.balances.is_partial = true;
        fit::cut_end(&mut it.doubts) > 0
    })
}

pub(super) fn explanation_json(parts: Vec<Named<Lines>>, me: &str) -> Result<Blob, Refusal> {
    let (parts, missing) = split(parts);
    let mut explanation = journal::merge(parts.into_iter().map(|(_, lines)| lines).collect());
    explanation.missing.extend(missing);
    fit::json(explanation, |it| {
        fit::note(&mut it.missing, was_cut(me));
        fit::cut_start(&mut it.lines) > 0
    })
}

pub(super) fn watched_json(parts: Vec<Named<Watched>>) -> Result<Blob, Refusal> {
    let (mut parts, mut missing) = split(parts);
    missing.extend(parts.iter_mut().flat_map(|(_, part)| std::mem::take(&mut part.missing)));
    let dropped = parts.iter().map(|(_, part)| part.dropped).sum();
    let mut lines: Vec<_> = parts.into_iter().flat_map(|(_, part)| part.lines).collect();
    lines.sort_by_key(|line| line.at_ms);
    fit::json(Watched { lines, dropped, missing }, cut_watched)
}

/// The answers and the nodes without one, both by name.
fn split<T>(mut answers: Vec<Named<T>>) -> (Vec<(String, T)>, Vec<Missing>) {
    answers.sort_by(|a, b| a.0.cmp(&b.0));
    let (mut parts, mut missing) = (Vec::new(), Vec::new());
    for (node, answer) in answers {
        match answer {
            Ok(part) => parts.push((node, part)),
            Err(absence) => missing.push(Missing { node, why: absence.why() }),
        }
    }
    (parts, missing)
}

fn hide_keys(alarms: &mut [Alarm], sees: SeesKeys<'_>) {
    let hidden = alarms.iter_mut().filter(|alarm| !sees(alarm.pair.as_ref()));
    hidden.flat_map(|alarm| &mut alarm.examples).for_each(|example| example.key.hide());
}
