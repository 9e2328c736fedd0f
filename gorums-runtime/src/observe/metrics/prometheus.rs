//! Export to Prometheus.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Unit;

use super::descriptors::Kind;
use super::registry::Metrics;
use super::snapshot::{Family, Sample, Value};

/// Encodes all metrics at each scrape.
///
/// Names follow the Prometheus conventions: `_` replaces `.`, the unit is appended, and counters
/// end in `_total`. For example, `rpc.client.call.duration` becomes
/// `rpc_client_call_duration_seconds`.
impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for family in self.snapshot() {
            encode_family(&family, &mut encoder)?;
        }
        Ok(())
    }
}

fn encode_family(family: &Family, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let description = family.description;
    let name = underscored(description.name);
    let unit = unit_of(description.unit);
    let kind = match description.kind {
        Kind::Counter => MetricType::Counter,
        Kind::Gauge => MetricType::Gauge,
        Kind::Histogram => MetricType::Histogram,
    };
    let mut metric = encoder.encode_descriptor(&name, description.help, unit.as_ref(), kind)?;

    for Sample { labels, value } in &family.samples {
        let labels: Vec<(String, &str)> = labels
            .iter()
            .map(|(label, text)| (underscored(label), text.as_str()))
            .collect();
        if labels.is_empty() {
            encode_value(value, &mut metric)?;
        } else {
            encode_value(value, &mut metric.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_value(value: &Value, encoder: &mut MetricEncoder<'_>) -> fmt::Result {
    match value {
        Value::Counter(count) => encoder.encode_counter::<NoLabelSet, _, u64>(count, None),
        Value::Gauge(current) => encoder.encode_gauge(current),
        Value::Histogram(buckets) => {
            let count = buckets.count();
            encoder.encode_histogram::<NoLabelSet>(buckets.sum, count, &buckets.counts, None)
        }
    }
}

fn underscored(name: &str) -> String {
    name.replace('.', "_")
}

/// Returns the unit to append to the metric name, if any.
fn unit_of(unit: &str) -> Option<Unit> {
    match unit {
        "s" => Some(Unit::Seconds),
        "ms" => Some(Unit::Other("milliseconds".to_owned())),
        "By" => Some(Unit::Bytes),
        _ => None,
    }
}
