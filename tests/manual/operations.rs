//! Checks that the manual, alerts and dashboard only query metrics and labels that exist.

use std::collections::BTreeSet;

use gorums_runtime::metrics::{Description, Kind};

const TROUBLESHOOTING: &str = include_str!("../../docs/troubleshooting.md");
const OPERATIONS: &str = include_str!("../../docs/operations.md");
const ALERTS: &str = include_str!("../../docs/alerts.yaml");
const DASHBOARD: &str = include_str!("../../docs/grafana-dashboard.json");

/// A metric's name in Prometheus.
fn prometheus_name(metric: &Description) -> String {
    let name = metric.name.replace('.', "_");
    let unit = match metric.unit {
        "s" => "_seconds",
        "ms" => "_milliseconds",
        "By" => "_bytes",
        _ => "",
    };
    let total = match metric.kind {
        Kind::Counter => "_total",
        _ => "",
    };
    format!("{name}{unit}{total}")
}

/// The names of a metric's series.
fn series(metric: &Description) -> Vec<String> {
    let name = prometheus_name(metric);
    match metric.kind {
        Kind::Histogram => ["_bucket", "_sum", "_count"]
            .map(|suffix| format!("{name}{suffix}"))
            .into(),
        _ => vec![name],
    }
}

/// Returns the identifiers in a query, excluding quoted label values.
fn words(query: &str) -> BTreeSet<&str> {
    let outside_quotes = query.split('"').step_by(2);
    let words = outside_quotes.flat_map(|part| {
        part.split(|it: char| !it.is_ascii_alphanumeric() && it != '_' && it != '$')
    });
    words.filter(|word| word.contains('_')).collect()
}

/// Built-in identifiers of PromQL and Grafana.
const BUILT_INS: [&str; 5] = [
    "histogram_quantile",
    "last_over_time",
    "max_over_time",
    "min_over_time",
    "$__rate_interval",
];

/// Checks that each word of the queries is a series or a label, and returns the metrics that they
/// name.
fn check<'a>(queries: impl Iterator<Item = &'a str>) -> BTreeSet<&'static str> {
    let mut named = BTreeSet::new();
    for query in queries {
        let metrics = Description::all().iter();
        let of_query: Vec<_> = metrics
            .filter(|metric| {
                let words = words(query);
                series(metric).iter().any(|name| words.contains(&**name))
            })
            .collect();
        assert!(!of_query.is_empty(), "{query} names no metric");
        named.extend(of_query.iter().map(|metric| metric.name));
        for word in words(query) {
            let is_series = of_query
                .iter()
                .any(|metric| series(metric).iter().any(|it| it == word));
            let is_label = of_query
                .iter()
                .any(|metric| metric.labels.iter().any(|it| it.replace('.', "_") == word));
            let is_known = is_series || is_label || BUILT_INS.contains(&word);
            assert!(
                is_known,
                "{word} of {query} is neither a series nor a label"
            );
        }
    }
    named
}

#[test]
fn documented_queries_use_exported_metrics() {
    let blocks = TROUBLESHOOTING.split("```promql\n").skip(1);
    let blocks = blocks.filter_map(|block| block.split_once("```"));
    let queries: Vec<&str> = blocks
        .flat_map(|(block, _)| block.trim().split("\n\n"))
        .collect();
    assert!(queries.len() >= 5, "{}", queries.len());
    check(queries.into_iter());
    // Also check the metric names in the prose.
    let inline = OPERATIONS.split('`').skip(1).step_by(2);
    let names: Vec<&str> = inline
        .filter(|it| it.starts_with("gorums_client") || it.starts_with("rpc_"))
        .collect();
    assert!(!names.is_empty());
    check(names.into_iter());
}

#[test]
fn alerts_use_exported_metrics() {
    let rules = ALERTS.split("expr:").skip(1);
    let queries: Vec<&str> = rules
        .map(|rule| rule.split_once("for:").expect("a duration").0)
        .collect();
    assert!(queries.len() >= 5, "{}", queries.len());
    check(queries.into_iter());
}

fn dashboard() -> serde_json::Value {
    serde_json::from_str(DASHBOARD).expect("it is JSON")
}

fn queries_of(dashboard: &serde_json::Value) -> Vec<&str> {
    let panels = dashboard["panels"].as_array().expect("panels");
    let targets = panels
        .iter()
        .filter_map(|panel| panel["targets"].as_array())
        .flatten();
    targets
        .map(|target| target["expr"].as_str().expect("a query"))
        .collect()
}

#[test]
fn the_dashboard_shows_all_metrics_and_no_others() {
    let named = check(queries_of(&dashboard()).into_iter());
    let all: BTreeSet<_> = Description::all().iter().map(|it| it.name).collect();
    assert_eq!(named, all);
}

#[test]
fn each_query_of_the_dashboard_keeps_clusters_apart() {
    let dashboard = dashboard();
    let variables = dashboard["templating"]["list"].as_array().expect("a list");
    for label in ["job", "namespace", "instance"] {
        let variable = variables.iter().find(|variable| variable["name"] == label);
        // Unlike a list of all values, this also matches a series without the label.
        assert_eq!(variable.expect(label)["allValue"], ".*");
    }

    let filter = r#"{job=~"$job", namespace=~"$namespace", instance=~"$instance""#;
    for query in queries_of(&dashboard) {
        for name in Description::all().iter().flat_map(series) {
            let mut uses = query.split(&name).skip(1);
            let is_filtered = |rest: &str| rest.starts_with(filter) || rest.starts_with('_');
            assert!(uses.all(is_filtered), "{name} in {query}");
        }

        for rest in query.split("sum by (").skip(1) {
            let (labels, _) = rest.split_once(')').expect("a list of labels");
            assert!(labels.contains("job, namespace"), "{query}");
        }
    }
}
