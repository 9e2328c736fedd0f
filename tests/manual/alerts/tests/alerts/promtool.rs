//! Writes scrapes as Prometheus's unit tests for rules, and runs them.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::RULES;
use crate::site::{JOB, NAMESPACE, SCRAPE_INTERVAL, Scrape};

/// The rules are tested on every scrape, and on every fourth. The latter is one a minute, which is
/// Prometheus's default.
const STRIDES: [usize; 2] = [1, 4];

/// The alerts that must end as soon as discovery drops their target.
const ALERTS_OF_TARGETS: &str =
    "ServerDown|MostServersDown|ServerRestarts|ConnectionsRefused|CertificateExpires";

pub(crate) fn is_installed() -> bool {
    Command::new("promtool").arg("--version").output().is_ok()
}

/// Asserts, for each interval, that the `expected` alerts fire at the end, and no other ever has.
/// They must have the labels of their target.
pub(crate) fn assert_alerts(scrapes: &[Scrape], expected: &[&str]) {
    let dir = tempfile::tempdir().expect("a directory");
    fs::write(dir.path().join("alerts.yaml"), RULES).expect("a writable directory");

    let mut promtool = Command::new("promtool");
    promtool.current_dir(&dir).args(["test", "rules"]);
    for stride in STRIDES {
        let seconds = SCRAPE_INTERVAL.as_secs() as usize * stride;
        let scrapes: Vec<&Scrape> = scrapes.iter().step_by(stride).collect();
        let test = unit_test(&scrapes, seconds, expected);

        // JSON is YAML.
        let file = format!("every-{seconds}s.yaml");
        fs::write(dir.path().join(&file), test.to_string()).expect("a writable directory");
        promtool.arg(file);
    }

    let output = promtool.output().expect("promtool runs");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stdout}{stderr}");
}

fn unit_test(scrapes: &[&Scrape], interval_seconds: usize, expected: &[&str]) -> Value {
    let all_series: BTreeSet<&String> = scrapes.iter().flat_map(|scrape| scrape.keys()).collect();
    let input = |series: &String| json!({ "series": series, "values": values(scrapes, series) });
    let inputs: Vec<Value> = all_series.into_iter().map(input).collect();

    let interval = format!("{interval_seconds}s");
    let end = format!("{}s", interval_seconds * (scrapes.len() - 1));
    let labels = |name| format!(r#"{{alertname="{name}", job="{JOB}", namespace="{NAMESPACE}"}}"#);
    let sample = |name| json!({ "labels": labels(name), "value": 1 });
    let samples: Vec<Value> = expected.iter().map(sample).collect();
    let firing = r#"ALERTS{alertstate="firing"}"#;
    let [at_end, ever] = [firing, &format!("last_over_time({firing}[{end}])")].map(|alerts| {
        let query = format!("group by (alertname, job, namespace) ({alerts})");
        json!({ "expr": query, "eval_time": end, "exp_samples": samples })
    });

    let after_drop = json!({
        "expr": format!(r#"ALERTS{{alertname=~"{ALERTS_OF_TARGETS}"}}"#),
        "eval_time": format!("{}s", interval_seconds * scrapes.len()),
        "exp_samples": [],
    });

    let checks = [at_end, ever, after_drop];
    json!({
        "rule_files": ["alerts.yaml"],
        "evaluation_interval": interval,
        "tests": [{ "interval": interval, "input_series": inputs, "promql_expr_test": checks }],
    })
}

/// Returns the values of `series`. Prometheus marks a series as stale if a scrape lacks it, or
/// if discovery drops its target. The latter happens after the last scrape.
fn values(scrapes: &[&Scrape], series: &str) -> String {
    let values = scrapes.iter().map(|scrape| match scrape.get(series) {
        Some(value) => value.as_str(),
        None => "stale",
    });
    values.chain(["stale"]).collect::<Vec<_>>().join(" ")
}
