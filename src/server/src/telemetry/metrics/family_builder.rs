//! Builds metric families from gauges and external counters on request.
//!
//! The values are maintained elsewhere (in a replica, a log, an engine) and read as a whole; copying them to registered
//! metrics would only create stale duplicates.

use super::gauges::is_shard_detail;
use crate::telemetry::pseudonyms::PseudonymKey;
use prometheus::proto::{Bucket, Counter, Gauge, Histogram, LabelPair, Metric, MetricFamily, MetricType};
use std::borrow::Cow;

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A value that only increases.
    Counter,
    /// A value that can go up and down.
    Gauge,
}

/// Metric families under construction.
#[derive(Default)]
pub struct Families {
    families: Vec<MetricFamily>,
    omits_shard_details: bool,
    pseudonym_key: Option<PseudonymKey>,
}

impl Families {
    /// An empty set.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a metric without labels.
    pub fn single(&mut self, kind: Kind, name: &str, help: &str, value: f64) {
        self.labelled(kind, name, help, std::iter::once((Vec::new(), value)));
    }

    /// Adds a family of samples, each with its labels (name and value). It is omitted if there are no samples.
    pub fn labelled<'a>(
        &mut self,
        kind: Kind,
        name: &str,
        help: &str,
        samples: impl Iterator<Item = (Vec<(&'a str, String)>, f64)>,
    ) {
        let metrics: Vec<Metric> = samples.map(|(labels, value)| sample(kind, labels, value)).collect();
        let kind = match kind {
            Kind::Counter => MetricType::COUNTER,
            Kind::Gauge => MetricType::GAUGE,
        };
        self.push(name, help, kind, metrics);
    }

    /// Adds a histogram: upper bounds with the count of each bucket (not cumulative), the count above the last bound,
    /// and the sum of all values.
    pub fn histogram(&mut self, name: &str, help: &str, buckets: &[(f64, u64)], above: u64, sum: f64) {
        self.push(name, help, MetricType::HISTOGRAM, vec![distribution(Vec::new(), buckets, above, sum)]);
    }

    /// Adds a family of histograms, each with its labels and the figures of [`Families::histogram`].
    pub fn histograms<'a>(
        &mut self,
        name: &str,
        help: &str,
        histograms: impl Iterator<Item = (Vec<(&'a str, String)>, (Vec<(f64, u64)>, u64, f64))>,
    ) {
        let metrics =
            histograms.map(|(labels, (buckets, above, sum))| distribution(labels, &buckets, above, sum));
        self.push(name, help, MetricType::HISTOGRAM, metrics.collect());
    }

    /// Leaves out the details of each replica, whether they are added before or after this call.
    pub fn omit_shard_details(&mut self) {
        self.omits_shard_details = true;
    }

    /// Shows stand-ins for the hashes of callers in all labels, whether they are added before or after this call.
    pub fn hide_hashes(&mut self, key: PseudonymKey) {
        self.pseudonym_key = Some(key);
    }

    pub(super) fn into_families(mut self) -> Vec<MetricFamily> {
        if let Some(key) = self.pseudonym_key {
            for metric in self.families.iter_mut().flat_map(|family| family.mut_metric()) {
                let mut labels = metric.take_label();
                for label in &mut labels {
                    if let Cow::Owned(hidden) = key.hide(label.value(), |_| false) {
                        label.set_value(hidden);
                    }
                }
                metric.set_label(labels);
            }
        }
        if self.omits_shard_details {
            self.families.retain(|family| !is_shard_detail(family.name()));
        }
        self.families
    }

    fn push(&mut self, name: &str, help: &str, kind: MetricType, metrics: Vec<Metric>) {
        if metrics.is_empty() {
            return;
        }
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        family.set_metric(metrics);
        self.families.push(family);
    }
}

fn with_labels(labels: Vec<(&str, String)>) -> Metric {
    let pairs = labels.into_iter().map(|(name, value)| {
        let mut pair = LabelPair::default();
        pair.set_name(name.to_owned());
        pair.set_value(value);
        pair
    });
    Metric::from_label(pairs.collect())
}

fn distribution(labels: Vec<(&str, String)>, buckets: &[(f64, u64)], above: u64, sum: f64) -> Metric {
    let mut cumulative = 0;
    let buckets = buckets.iter().map(|&(bound, count)| {
        cumulative += count;
        let mut bucket = Bucket::default();
        bucket.set_upper_bound(bound);
        bucket.set_cumulative_count(cumulative);
        bucket
    });
    let mut histogram = Histogram::default();
    histogram.set_bucket(buckets.collect());
    histogram.set_sample_count(cumulative + above);
    histogram.set_sample_sum(sum);
    let mut metric = with_labels(labels);
    metric.set_histogram(histogram);
    metric
}

fn sample(kind: Kind, labels: Vec<(&str, String)>, value: f64) -> Metric {
    let mut metric = with_labels(labels);
    match kind {
        Kind::Counter => {
            let mut counter = Counter::default();
            counter.set_value(value);
            metric.set_counter(counter);
        }
        Kind::Gauge => {
            let mut gauge = Gauge::default();
            gauge.set_value(value);
            metric.set_gauge(gauge);
        }
    }
    metric
}
