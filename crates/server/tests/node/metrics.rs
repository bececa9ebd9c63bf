//! Metrics, alert rules and the dashboard, checked with a node that has just started.

use crate::process::Process;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const DASHBOARD: &str = "deploy/grafana/muster.json";

fn file(path: &str) -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    fs::read_to_string(root.join(path)).unwrap()
}

/// Returns the names of the metrics in a text.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let of_metrics = words.filter(|word| word.starts_with("muster_") || word.starts_with("process_"));
    of_metrics.collect()
}

/// If a counter appears only with its first event, an alert on its increase misses this event.
#[test]
fn every_metric_of_the_page_the_alert_rules_and_the_dashboard_exists_from_the_start() {
    // These parts have metrics only if they are switched on. Nothing listens on the discard port.
    let node = Process::start(
        &[
            "--set=collector.enabled=true",
            "--set=tracing.zipkin=http://127.0.0.1:9",
        ]
        .map(str::to_owned),
    );
    let metrics = node.ask("GET", "/metrics", "");
    node.stop();
    let exported: BTreeSet<&str> = metrics
        .lines()
        .filter(|line| !line.starts_with('#'))
        .flat_map(names)
        .collect();
    for path in ["docs/reference/metrics.md", "deploy/prometheus/rules.yaml", DASHBOARD] {
        let text = file(path);
        let named = names(&text);
        let missing: Vec<_> = named
            .iter()
            .filter(|name| !exported.contains(**name) && !exported.contains(format!("{name}_bucket").as_str()))
            .collect();
        assert!(named.len() > 10 && missing.is_empty(), "{path}: {missing:?}");
    }
}

#[test]
fn every_panel_of_the_dashboard_has_a_query() {
    let dashboard: Value = serde_json::from_str(&file(DASHBOARD)).unwrap();
    let panels = dashboard["panels"].as_array().unwrap();
    let has_query = |panel: &Value| panel["targets"][0]["expr"].is_string();
    assert!(!panels.is_empty() && panels.iter().all(has_query), "{panels:?}");
}

#[test]
fn the_runbook_says_what_to_do_for_each_alert() {
    let (rules, runbook) = (file("deploy/prometheus/rules.yaml"), file("docs/operations/runbook.md"));
    let alerts = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: "));
    let alerts: Vec<&str> = alerts.collect();
    let missing: Vec<_> = alerts
        .iter()
        .filter(|alert| !runbook.contains(&format!("\n| `{alert}` | ")))
        .collect();
    assert!(alerts.len() > 10 && missing.is_empty(), "{missing:?}");
}

#[test]
fn a_new_node_has_fewer_than_a_thousand_series_and_a_route_gets_its_own_with_its_first_request() {
    let node = Process::start(&[]);
    let before = node.ask("GET", "/metrics", "");
    node.ask("PUT", "/nacos/v1/ns/instance/beat", "");
    let after = node.ask("GET", "/metrics", "");
    node.stop();
    let series = before.lines().filter(|line| !line.starts_with('#')).count();
    assert!(series < 1_000, "{series}");
    assert!(!before.contains(r#"route="instance_beat""#));
    assert!(after.contains(r#"muster_http_requests_total{outcome="refused",route="instance_beat"} 1"#));
}
