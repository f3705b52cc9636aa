//! The metrics of alarms.
//!
//! Contract: a pair without a label at or below it counts as the tenant `OTHER` under its operation, and beyond
//! [`OTHERS_MAX`] such series also as the operation `OTHER`; all tenants are `*`. An alarm about the node has empty labels.
//! Every kind has one series from the start.

use super::book::Book;
use crate::telemetry::metrics::{Families, Kind};
use crate::telemetry::report::{ALL_TENANTS, Alarm, AlarmKind, OTHER, Pair};
use crate::telemetry::traffic::LabelList;
use std::collections::BTreeMap;

/// The most counters of the tenant `OTHER`, and the most in all, beside the first of each kind.
const OTHERS_MAX: usize = 64;
pub(super) const COUNTERS_MAX: usize = 256;

type Labels = (AlarmKind, Pair);

/// The number of alarms that began.
pub(super) struct Totals(BTreeMap<Labels, u64>);

impl Totals {
    pub(super) fn new() -> Self {
        Self(AlarmKind::ALL.into_iter().map(|kind| (first_of(kind), 0)).collect())
    }

    /// Counts the alarms that began, and drops the counters of pairs that have lost their label.
    pub(super) fn end_step(&mut self, began: &[Alarm], list: &LabelList) {
        self.0.retain(|(kind, pair), _| kind.is_about_node() || is_group(pair) || list.has_below(pair));
        for alarm in began {
            let own = labels(alarm, list);
            let others = self.0.keys().filter(|it| is_group(&it.1) && it.1.operation != OTHER).count();
            let has_room = self.0.len() < COUNTERS_MAX + AlarmKind::ALL.len()
                && (!is_group(&own.1) || others < OTHERS_MAX);
            let counted = if has_room || self.0.contains_key(&own) { own } else { first_of(alarm.kind) };
            *self.0.entry(counted).or_default() += 1;
        }
    }

    pub(super) fn scrape(&self, book: &Book, list: &LabelList, families: &mut Families) {
        let mut gauges = Self::new().0;
        gauges.extend(book.ended_within_the_hour().map(|alarm| (labels(alarm, list), 0)));
        gauges.extend(book.active().map(|alarm| (labels(alarm, list), 1)));
        families.labelled(
            Kind::Gauge,
            "hapax_anomaly",
            "Is 1 while an alarm of this kind is active on this node, and then 0 for an hour. The tenant and the \
             operation are empty for an alarm about the node.",
            gauges.iter().map(sample),
        );
        families.labelled(
            Kind::Counter,
            "hapax_anomalies_total",
            "Counts the alarms that began on this node, by kind, tenant and operation.",
            self.0.iter().map(sample),
        );
    }
}

fn is_group(pair: &Pair) -> bool {
    pair.tenant == OTHER || pair.tenant == ALL_TENANTS
}

fn first_of(kind: AlarmKind) -> Labels {
    let name = if kind.is_about_node() { "" } else { OTHER };
    (kind, Pair { tenant: name.to_owned(), operation: name.to_owned() })
}

fn labels(alarm: &Alarm, list: &LabelList) -> Labels {
    match &alarm.pair {
        Some(pair) if list.has_below(pair) || pair.tenant == ALL_TENANTS => (alarm.kind, pair.clone()),
        Some(pair) => (alarm.kind, Pair { tenant: OTHER.to_owned(), operation: pair.operation.clone() }),
        None => first_of(alarm.kind),
    }
}

fn sample(((kind, pair), value): (&Labels, &u64)) -> (Vec<(&'static str, String)>, f64) {
    let kind = ("kind", kind.name().to_owned());
    (vec![kind, ("tenant", pair.tenant.clone()), ("operation", pair.operation.clone())], *value as f64)
}
