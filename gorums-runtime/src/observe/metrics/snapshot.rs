//! Point-in-time snapshots of the metrics.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use super::descriptors::{CERTIFICATE_END, CERTIFICATE_START, Description};

/// A metric and its samples at the time of a snapshot.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Family {
    /// The name, unit and type of the metric.
    pub description: &'static Description,
    /// One sample for each distinct label set, sorted by labels.
    pub samples: Vec<Sample>,
}

/// The value of a metric for one label set.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Sample {
    /// The label names, such as `rpc.method`, and their values.
    pub labels: Labels,
    /// The value.
    pub value: Value,
}

/// The labels of a sample.
pub type Labels = Vec<(&'static str, String)>;

/// The value of a sample.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Value {
    /// A cumulative count of events.
    Counter(u64),
    /// A current value that can go up and down.
    Gauge(u64),
    /// A distribution of durations.
    Histogram(Buckets),
}

/// The value of a histogram.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Buckets {
    /// The upper bound in seconds and the count of each bucket. Counts are not cumulative. The last
    /// bound is infinite.
    pub counts: Vec<(f64, u64)>,
    /// The sum of all durations, in seconds.
    pub sum: f64,
}

impl Buckets {
    /// Returns the total number of recorded durations.
    pub fn count(&self) -> u64 {
        self.counts.iter().map(|(_, count)| count).sum()
    }

    fn add(&mut self, other: &Self) {
        self.sum += other.sum;
        for ((_, count), (_, more)) in self.counts.iter_mut().zip(&other.counts) {
            *count += more;
        }
    }
}

impl Value {
    /// Merges a value that has the same labels, for example from another manager with the same
    /// node.
    fn add(&mut self, other: &Self) {
        match (self, other) {
            (Self::Counter(sum), Self::Counter(more)) | (Self::Gauge(sum), Self::Gauge(more)) => {
                *sum = sum.saturating_add(*more);
            }
            (Self::Histogram(sum), Self::Histogram(more)) => sum.add(more),
            // All values of a metric have the same kind.
            _ => {}
        }
    }
}

/// A snapshot under construction.
#[derive(Debug, Default)]
pub(crate) struct Samples {
    /// The values of each metric, by its position.
    families: BTreeMap<usize, BTreeMap<Labels, Value>>,
    /// The labels of the live nodes, and whether any node with those labels has a node stream.
    nodes: BTreeMap<Labels, bool>,
    /// The validity periods of the servers' certificates.
    certificates: Vec<Range<SystemTime>>,
}

impl Samples {
    /// Asks for the counters and histograms of the nodes with `labels`.
    pub(super) fn list_node(&mut self, labels: Labels, has_stream: bool) {
        *self.nodes.entry(labels).or_default() |= has_stream;
    }

    pub(super) fn take_listed_nodes(&mut self) -> BTreeMap<Labels, bool> {
        std::mem::take(&mut self.nodes)
    }

    pub(super) fn counter(&mut self, metric: &'static Description, labels: Labels, value: u64) {
        self.add(metric, labels, Value::Counter(value));
    }

    pub(crate) fn gauge(&mut self, metric: &'static Description, labels: Labels, value: usize) {
        self.add(metric, labels, Value::Gauge(value as u64));
    }

    pub(super) fn histogram(
        &mut self,
        metric: &'static Description,
        labels: Labels,
        value: Buckets,
    ) {
        self.add(metric, labels, Value::Histogram(value));
    }

    /// Lists the validity period of a certificate in a server's chain.
    #[cfg(feature = "_tls-any")]
    pub(crate) fn certificate(&mut self, validity: Range<SystemTime>) {
        self.certificates.push(validity);
    }

    /// Adds the dates of the certificate that expires first. A sum of dates would mean nothing.
    fn add_first_certificate(&mut self) {
        let certificates = std::mem::take(&mut self.certificates);
        let Some(first) = certificates.into_iter().min_by_key(|validity| validity.end) else {
            return;
        };

        for (metric, time) in [
            (&CERTIFICATE_START, first.start),
            (&CERTIFICATE_END, first.end),
        ] {
            let unix_time = time.duration_since(UNIX_EPOCH).unwrap_or_default();
            self.add(metric, Vec::new(), Value::Gauge(unix_time.as_secs()));
        }
    }

    fn add(&mut self, metric: &'static Description, labels: Labels, value: Value) {
        let family = self.families.entry(metric.position()).or_default();
        match family.get_mut(&labels) {
            Some(sum) => sum.add(&value),
            None => {
                family.insert(labels, value);
            }
        }
    }

    /// Groups the samples by metric, in declaration order. Metrics without samples are omitted.
    pub(super) fn into_families(mut self) -> Vec<Family> {
        self.add_first_certificate();

        let mut families = Vec::new();
        for (position, values) in self.families {
            let Some(description) = Description::all().get(position) else {
                continue;
            };

            let samples = values
                .into_iter()
                .map(|(labels, value)| Sample { labels, value })
                .collect();
            families.push(Family {
                description,
                samples,
            });
        }
        families
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::metrics::descriptors::{NODE_CONNECTED, NODE_ERRORS};

    #[test]
    fn samples_with_equal_labels_are_summed() {
        let mut samples = Samples::default();
        let labels = |node: &str| vec![("gorums.node.id", node.to_owned())];
        samples.counter(&NODE_ERRORS, labels("2"), 5);
        samples.counter(&NODE_ERRORS, labels("1"), 1);
        samples.counter(&NODE_ERRORS, labels("2"), 7);
        samples.gauge(&NODE_CONNECTED, labels("1"), 1);

        let families = samples.into_families();
        let names = families.iter().map(|family| family.description.name);
        assert_eq!(
            names.collect::<Vec<_>>(),
            ["gorums.client.node.errors", "gorums.client.node.connected"]
        );

        let errors = families[0].samples.iter();
        let errors = errors.map(|sample| (&*sample.labels[0].1, sample.value.clone()));
        assert_eq!(
            errors.collect::<Vec<_>>(),
            [("1", Value::Counter(1)), ("2", Value::Counter(12))]
        );
    }
}
