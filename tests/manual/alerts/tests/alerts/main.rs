//! Evaluates `docs/alerts.yaml` with promtool, on the metrics of clusters on the paused clock.
//! Without promtool, the scenarios are skipped.

mod healthy;
mod incidents;
mod promtool;
mod site;
mod tls_server;

use std::future::pending;
use std::time::Duration;

use futures::future::join_all;
use site::Site;

const RULES: &str = include_str!("../../../../../docs/alerts.yaml");

const MINUTE: Duration = Duration::from_secs(60);

/// The time at which an incident starts.
const ONSET: Duration = Duration::from_secs(2 * 60);

/// Scrapes `site` while `script` runs, and asserts that exactly the `expected` alerts fire.
async fn assert_alerts(site: &Site, script: impl Future<Output = ()>, expected: &[&str]) {
    assert_alerts_among(&[site], script, expected).await;
}

/// Like [`assert_alerts`], with one Prometheus for all `sites`.
async fn assert_alerts_among(sites: &[&Site], script: impl Future<Output = ()>, expected: &[&str]) {
    if !promtool::is_installed() {
        eprintln!("skipping, because promtool is not installed");
        return;
    }

    let script = async {
        script.await;
        pending().await
    };
    let mut of_sites = tokio::select! {
        biased;
        scrapes = join_all(sites.iter().map(|site| site.scrape())) => scrapes,
        never = script => never,
    };

    let mut scrapes = of_sites.remove(0);
    for of_site in of_sites {
        for (scrape, samples) in scrapes.iter_mut().zip(of_site) {
            scrape.extend(samples);
        }
    }
    promtool::assert_alerts(&scrapes, expected);
}

#[test]
fn each_alert_has_a_severity_a_summary_an_entry_and_an_incident() {
    let troubleshooting = include_str!("../../../../../docs/troubleshooting.md");
    let incidents = include_str!("incidents.rs");

    let rules: Vec<&str> = RULES.split("- alert: ").skip(1).collect();
    assert!(!rules.is_empty());
    for rule in rules {
        let name = rule.lines().next().expect("a name");
        assert!(rule.contains("severity: "), "{name}");
        assert!(rule.contains("summary: "), "{name}");
        assert!(
            troubleshooting.contains(&format!("\n### {name}\n")),
            "{name}"
        );
        assert!(incidents.contains(&format!("\"{name}\"")), "{name}");
    }
}
